"""Threads, forks and worker processes that share one point of sale, or one journal."""

import json
import os
import pickle
import select
import socket
import sqlite3
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from uuid import uuid4

import grpc
import pytest
from scripted import CITIZEN, bare, error, with_check_digit
from test_point_of_sale import NO_LEADER, on_paper, uploaded

import quorate
from quorate import _limits as limits

HERE = Path(__file__).parent


def citizen(number):
    return with_check_digit(f"850303-1{number:05}")


@contextmanager
def gunicorn(context, *options):
    """Yields a function that requests a path."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def get(path):
            with closing(HTTPConnection(*listener.getsockname(), timeout=120)) as connection:
                connection.request("GET", f"/{path}")
                return json.load(connection.getresponse())

        command = [sys.executable, "-m", "gunicorn", f"--bind=fd://{listener.fileno()}", "--no-control-socket", "--timeout=0"]
        environment = os.environ | {"QUORATE_CONTEXT": str(context)}
        with subprocess.Popen(
            [*command, *options, "web_shop"], cwd=HERE, env=environment, pass_fds=[listener.fileno()]
        ) as server:
            try:
                yield get
            finally:
                server.terminate()


@pytest.mark.parametrize("options", [[], ["--preload"], ["--preload", "--threads=3", "--max-requests=7"]], ids=" ".join)
def test_the_workers_of_gunicorn_lose_no_slip(context, gateways, options):
    with gunicorn(context, "--workers=3", *options) as get, ThreadPoolExecutor(6) as clients:
        # Each worker must have a call under way at the same time.
        meeting = threading.Barrier(3, timeout=25)
        gateways[0].script["Record"] = [lambda *_: meeting.wait()] * 3
        assert not any(it["on_paper"] for it in clients.map(get, map(citizen, range(3))))
        for gateway in gateways:
            gateway.script["Record"] = [NO_LEADER] * 30
        sales = list(clients.map(get, map(citizen, range(3, 33))))
        assert all(it["granted"] and it["on_paper"] for it in sales) and len({it["worker"] for it in sales}) > 1
        assert [it["waiting"] for it in clients.map(get, [""] * 3)] == [0] * 3
    assert {it.request_id for it in uploaded(gateways)} == {it["sale"] for it in sales}
    assert {it.sequence for it in uploaded(gateways)} == set(range(1, 31))


FORKS = """
import os, sys, threading, traceback
import quorate

till = quorate.PointOfSale.open(sys.argv[1], timeout=30)
till.prepare()
stop = threading.Event()

def sell():
    sale = till.sell(sys.argv[2], override_stored_rule=True)
    os.write(1, f"{sale.request_id}\\n".encode())

def sell_all_the_time():
    while not stop.is_set():
        sell()

thread = threading.Thread(target=sell_all_the_time)
thread.start()
try:
    for _ in range(8):
        if not (child := os.fork()):
            try:
                with till:
                    sell()
                os._exit(0)
            finally:
                traceback.print_exc()
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
finally:
    stop.set()
    thread.join()
sell()
"""


def test_a_process_may_fork_while_a_thread_sells(context, gateways):
    for gateway in gateways:
        gateway.script["Record"] = [NO_LEADER] * 100_000
    command = [sys.executable, "-c", FORKS, context, CITIZEN]
    sold = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout.split()
    with quorate.PointOfSale.open(context) as till:
        assert len(sold) > 8 and sorted(str(it.request_id) for it in till.slips()) == sorted(sold)


FORKS_DURING_A_CALL = """
import os, sys, threading
import quorate

terminal = quorate.Terminal.open(sys.argv[1], timeout=30)
threading.Thread(target=terminal.check, args=[sys.argv[2]]).start()
input()
if not os.fork():
    os._exit(0)
print("forked", flush=True)
"""


def test_a_fork_waits_for_the_call_of_another_thread(context, gateways):
    arrived, released = threading.Event(), threading.Event()
    for gateway in gateways:
        gateway.script["Check"] = [lambda *_: (arrived.set(), released.wait(60))]
    command = [sys.executable, "-c", FORKS_DURING_A_CALL, context, CITIZEN]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert arrived.wait(60)
        print(file=process.stdin, flush=True)
        has_forked_early = bool(select.select([process.stdout], [], [], 0.5)[0])
        released.set()
        assert not has_forked_early and process.stdout.read() == "forked\n"


def test_a_call_that_waits_holds_up_no_other_customer(till, gateway):
    arrived, released = threading.Event(), threading.Event()
    gateway.script["Record"] = [lambda *_: (arrived.set(), released.wait(60))]
    with ThreadPoolExecutor(1) as thread:
        slow = thread.submit(till.sell, citizen(1))
        assert arrived.wait(60)
        assert till.check(CITIZEN) and till.undo(on_paper(till, gateway).request_id).undone
        assert not slow.done()
        released.set()
    assert not slow.result().on_paper and len(gateway.requests("Record")) == 2


def test_leaving_a_gateway_cancels_no_other_call(terminal, gateways):
    arrived, released = threading.Event(), threading.Event()
    gateways[0].script |= {
        "Record": [lambda *_: (arrived.set(), released.wait(60))],
        "Check": [bare(grpc.StatusCode.UNAVAILABLE)],
    }
    with ThreadPoolExecutor(1) as thread:
        slow = thread.submit(terminal.sell, CITIZEN)
        assert arrived.wait(60) and terminal.check(CITIZEN)
        released.set()
    assert slow.result() and [it.method for it in gateways[1].received] == ["Check"]


def test_one_request_at_several_workers_has_one_slip(context, till, gateway):
    meeting, sale_id = threading.Barrier(4, timeout=25), uuid4()
    gateway.script["Record"] = [lambda *step: (meeting.wait(), NO_LEADER(*step))] * 4

    def sell(_):
        with quorate.PointOfSale.open(context, timeout=30) as worker:
            return worker.sell(CITIZEN, request_id=sale_id)

    with ThreadPoolExecutor(4) as threads:
        assert sorted(it.repeated for it in threads.map(sell, range(4)) if it.on_paper) == [False, True, True, True]
    assert len(till.slips()) == 1


def test_workers_share_what_they_learn(context, till, gateway, outage):
    with quorate.PointOfSale.open(context, timeout=30) as other:
        other.prepare()
        assert till.rule().limit == 2
        gateway.script["Record"] = [error("DEVICE_REVOKED")]
        with pytest.raises(quorate.RefusedError):
            other.sell(CITIZEN)
    with outage(), pytest.raises(quorate.RefusedError, match="DEVICE_REVOKED"):
        till.sell(CITIZEN)


def test_an_answer_from_before_a_restore_that_another_worker_has_seen_is_disregarded(context, till, gateway):
    on_paper(till, gateway)
    with quorate.PointOfSale.open(context, timeout=30) as other:
        gateway.script["UploadSlips"] = [lambda *_: other._journal.note_history("second")]
        assert till.hand_in().waiting == 1


def test_a_worker_with_an_old_session_does_not_turn_the_history_back(context, till, gateway):
    gateway.history_id = "first"
    on_paper(till, gateway)
    till.hand_in()
    gateway.history_id = "second"
    with quorate.PointOfSale.open(context, timeout=30) as other:
        assert other.hand_in().resent
        assert not till.hand_in().resent and not other.hand_in().resent


def test_a_journal_that_stays_locked_is_an_error(context, gateway, monkeypatch):
    monkeypatch.setattr(limits, "JOURNAL_SECONDS", 0.05)
    with quorate.PointOfSale.open(context, timeout=30) as till, closing(sqlite3.connect(till.terminal.context.journal)) as other:
        other.execute("BEGIN EXCLUSIVE")
        assert not till.sell(CITIZEN).on_paper
        with pytest.raises(quorate.JournalError, match="keeps it locked"):
            on_paper(till, gateway)
        other.rollback()
        on_paper(till, gateway)


def test_a_journal_that_a_later_release_has_converted_meanwhile_is_not_written(till, gateway):
    with closing(sqlite3.connect(till.terminal.context.journal)) as later:
        later.execute("PRAGMA user_version = 99")
    with pytest.raises(quorate.JournalError, match="format 99"):
        on_paper(till, gateway)


def test_a_closed_journal_stays_closed(till):
    till.close()
    with pytest.raises(quorate.JournalError, match="closed"):
        till.slips()


@pytest.mark.parametrize(
    "raised",
    [
        quorate.ContextError("no key"),
        quorate.JournalError("full"),
        quorate.RefusedError("wrong", "INVALID_FIELD", "product"),
        quorate.InvalidIdError("short", "shape"),
        quorate.UnavailableError("busy", "OVERLOADED", 2.5),
        quorate.OutcomeUnknownError(uuid4(), quorate.RefusedError("revoked", "DEVICE_REVOKED")),
    ],
    ids=lambda it: type(it).__name__,
)
def test_an_error_can_be_pickled(raised):
    copy = pickle.loads(pickle.dumps(raised))
    assert (type(copy), str(copy), repr(vars(copy))) == (type(raised), str(raised), repr(vars(raised)))


def test_results_can_be_pickled(till, gateway):
    on_paper(till, gateway)
    for result in (till.sell(CITIZEN), till.hand_in(), till.slips()):
        assert pickle.loads(pickle.dumps(result)) == result
