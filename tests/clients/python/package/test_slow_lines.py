"""A slow line is not an outage. Answers are held back by events, so that the tests stay short."""

import threading
import time
from dataclasses import replace

import pytest
from scripted import CITIZEN

import quorate
from quorate import _limits as limits
from quorate._call import RoundTrip


@pytest.fixture
def single(context, gateway):
    return replace(quorate.Context.load(context), gateways=[gateway.address])


@pytest.fixture
def released():
    event = threading.Event()
    yield event
    event.set()


def eventually(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


@pytest.mark.parametrize(
    ("timeout", "samples", "expected"), [(4, [], 4), (4, [3, 0.5, 2], 7), (4, [0, 2, 2, 2, 2], 15), (3, [2], 3), (30, [2], 30)]
)
def test_the_time_of_a_call_follows_the_round_trip(timeout, samples, expected, monkeypatch):
    monkeypatch.setattr(time, "monotonic", lambda: 100)
    round_trip = RoundTrip()
    call = round_trip.call(timeout)
    for it in samples:
        round_trip.note(it, is_new_connection=False)
    assert call.seconds_left() == expected


def test_a_login_outlives_its_customer_and_its_connection_is_kept(single, gateway, released):
    peers = set()
    for method in ("GetChallenge", "OpenSession", "Record"):
        gateway.script[method] = [lambda context, _: (peers.add(context.peer()), released.wait(60))]
    with quorate.PointOfSale(quorate.Terminal(single, timeout=0.4)) as till:
        assert till.sell(CITIZEN).on_paper and till.is_offline
        released.set()
        eventually(lambda: till.terminal.last_login)
        till.terminal.timeout = 30
        assert not till.sell(CITIZEN).on_paper
    assert len(peers) == len(gateway.requests("OpenSession")) == 1


def test_a_later_call_does_not_wait_for_a_login_on_a_dead_connection(single, gateway, released):
    gateway.script["GetChallenge"] = [lambda *_: released.wait(60)]
    with quorate.Terminal(single, timeout=0.2) as terminal:
        with pytest.raises(quorate.UnavailableError):
            terminal.check(CITIZEN)
        assert terminal.check(CITIZEN, timeout=limits.LINGER_SECONDS - 1)


def test_closing_ends_a_login(single, gateway, released):
    gateway.script["GetChallenge"] = [lambda *_: released.wait(60)]
    with quorate.Terminal(single, timeout=0.2) as terminal, pytest.raises(quorate.UnavailableError):
        terminal.log_in()
    for thread in (it for it in threading.enumerate() if it.name == "quorate-connect"):
        thread.join(limits.LINGER_SECONDS / 2)
        assert not thread.is_alive()


def test_an_outage_ends_when_a_connection_in_the_background_succeeds(single, gateway, released, monkeypatch):
    monkeypatch.setattr(limits, "OUTAGE_BELIEVED_SECONDS", 600)
    with quorate.PointOfSale(quorate.Terminal(single, timeout=30)) as till:
        till.prepare()
        gateway.script |= {it: [lambda *_: released.wait(60)] for it in ("Record", "GetChallenge")}
        till.terminal.timeout = 0.3
        assert till.sell(CITIZEN).on_paper and till.is_offline
        released.set()
        eventually(lambda: not till.is_offline)


def test_a_connection_that_died_while_idle_is_replaced_in_time(single, gateway, released, monkeypatch):
    with quorate.Terminal(single, timeout=30) as terminal:
        terminal.log_in()
        for name, seconds in (("IDLE_SECONDS", 0), ("CONNECT_SECONDS", 0.3), ("ATTEMPT_SECONDS_MAX", 60)):
            monkeypatch.setattr(limits, name, seconds)
        gateway.script["Record"] = [lambda *_: released.wait(60)]
        assert terminal.sell(CITIZEN)


def test_the_first_login_waits_for_a_slow_line_and_the_next_process_knows_the_line(single, gateway, monkeypatch):
    monkeypatch.setattr(limits, "CALL_SECONDS", 0.3)
    gateway.script |= {"GetChallenge": [lambda *_: time.sleep(0.9)], "OpenSession": [lambda *_: time.sleep(0.3)]}
    with quorate.PointOfSale(quorate.Terminal(single, timeout=0.3)) as till:
        till.prepare()
    with quorate.PointOfSale(quorate.Terminal(single, timeout=0.3)) as till:
        assert till._customer_time().seconds_left() > 0.3
