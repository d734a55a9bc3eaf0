"""Finished slips and undos are sent again when the cluster may have lost them."""

import sqlite3
import time
from contextlib import closing
from datetime import UTC, datetime

import pytest
from scripted import CITIZEN, ROOT, changed, error
from test_point_of_sale import on_paper, rejected

import quorate
from quorate import _limits as limits
from quorate.v1 import slips_pb2 as slips

DUPLICATE = changed(outcome="SLIP_OUTCOME_DUPLICATE")
NOT_DECIDED = changed(outcome="SLIP_OUTCOME_NOT_DECIDED")
DAY = 86_400


def refused(refusal):
    def refuse(_context, answer):
        answer.voided, answer.refusal = False, f"VOID_REFUSAL_{refusal}"

    return refuse


@pytest.fixture(autouse=True)
def asks_every_time(monkeypatch):
    monkeypatch.setattr(limits, "HISTORY_SECONDS", 0)
    for name in ("RENEWAL_SECONDS", "RULES_SECONDS"):
        monkeypatch.setattr(limits, name, 30)


def settle(till, gateway, history_id="first"):
    """Hands in three slips and undoes the third."""
    gateway.history_id = history_id
    sales = [on_paper(till, gateway).request_id for _ in range(3)]
    assert not till.hand_in().resent and till.undo(sales[2]).undone
    gateway.received.clear()
    return sales


def sequences(gateway):
    return [it.sequence for it in gateway.requests("UploadSlips")]


@pytest.mark.parametrize("first_history", ["first", ""])
def test_lost_slips_come_back_and_an_undone_one_does_not(till, gateway, first_history):
    settle(till, gateway, first_history)
    gateway.history_id = "second"
    assert not till.sell(CITIZEN).on_paper
    assert [it.resending for it in till.slips()] == [True, True, False]
    gateway.script |= {"UploadSlips": [DUPLICATE], "Void": [refused("SALE_NOT_FOUND")]}
    report = till.hand_in()
    assert (sequences(gateway), report.answers, report.waiting) == ([1, 2], [], 0)
    assert [(it.recovered, it.answer.outcome) for it in report.resent] == [
        (it, slips.SLIP_OUTCOME_ACCEPTED) for it in (False, True)
    ]
    assert [it.undone for it in report.undos] == [True]

    # Neither the same history nor an answer without one is a change.
    for gateway.history_id in ("second", "", "second"):
        assert not till.hand_in().resent
    assert len(gateway.requests("OpenSession")) == 1
    assert len(till.hand_in(again=True).resent) == len(gateway.requests("Void")) == 2


def test_a_refused_session_shows_a_restore(context, gateway, monkeypatch):
    monkeypatch.setattr(limits, "HISTORY_SECONDS", 3600)
    with quorate.PointOfSale.open(context, timeout=30) as till:
        settle(till, gateway)
        on_paper(till, gateway)
        gateway.history_id, gateway.script["UploadSlips"] = "second", [error("SESSION_INVALID")]
        assert till.hand_in().waiting == 0
    assert sequences(gateway) == [4, 4, 1, 2, 4]


def test_a_lost_void_that_comes_too_late_is_shown(till, gateway):
    settle(till, gateway)
    gateway.history_id, gateway.script["Void"] = "second", [refused("TOO_LATE")]
    assert [it.undone for it in till.hand_in().undos] == [False]


def test_sending_again_goes_on_after_a_restart(context, gateway):
    with quorate.PointOfSale.open(context, timeout=30) as till:
        sales = settle(till, gateway)
        gateway.history_id, gateway.script["UploadSlips"] = "second", [NOT_DECIDED, rejected("SLIP_REJECTION_UNREADABLE_ID")]
        assert till.hand_in().waiting == 2
        with pytest.raises(quorate.RefusedError):
            till.correct_time(sales[0], datetime.now(UTC))
    with quorate.PointOfSale.open(context, timeout=30) as till:
        gateway.script["UploadSlips"] = [rejected("SLIP_REJECTION_TOO_OLD"), rejected("SLIP_REJECTION_NOT_CONFIRMED")]
        report = till.hand_in()
        assert (report.waiting, [it.recorded for it in report.resent]) == (0, [False, False])
        gateway.history_id = "third"
        assert not till.hand_in().resent


def test_finished_slips_are_removed_after_35_days_by_two_clocks(context, till, gateway, monkeypatch):
    settle(till, gateway)
    on_paper(till, gateway)
    sealed, now = till.slips()[2].slip.sealed_citizen, time.time()
    gateway.script["UploadSlips"] = [NOT_DECIDED] * 4
    for machine_days, gateway_days, kept in ((36, 34, 4), (34, 36, 4), (36, 36, 1)):
        monkeypatch.setattr(time, "time", lambda days=machine_days: now + days * DAY)
        gateway.ahead = gateway_days * DAY
        till.hand_in()
        assert (len(till.slips()), len(till.undos())) == (kept, kept > 1)
    assert not any(sealed in file.read_bytes() for file in context.parent.glob("slips.journal*"))


def open_fixture(context, name, monkeypatch):
    monkeypatch.setattr(limits, "FINISHED_KEPT_SECONDS", 2**40)
    with closing(sqlite3.connect(quorate.Context.load(context).journal)) as database:
        database.executescript((ROOT / "tests/clients/python/package" / name).read_text())
    return quorate.PointOfSale.open(context, timeout=30)


def test_a_journal_of_format_1_is_converted(context, gateway, monkeypatch):
    with open_fixture(context, "journal-1.sql", monkeypatch) as till:
        assert till.hand_in().waiting == 0
        gateway.history_id = "first"
        assert [it.slip.sequence for it in till.hand_in().resent] == [1]
        monkeypatch.setattr(limits, "FINISHED_KEPT_SECONDS", -(2**40))
        till.hand_in()
        assert not till.slips()


def test_a_journal_of_format_2_opens(context, gateway, monkeypatch):
    gateway.history_id = "second"
    with open_fixture(context, "journal-2.sql", monkeypatch) as till:
        assert [(it.recovered, it.resending) for it in till.slips()] == [(True, False), (False, True), (False, False)]
        assert [it.resent and it.undone for it in till.undos()] == [True]
        assert till.hand_in().waiting == 0
    assert sequences(gateway) == [2]
