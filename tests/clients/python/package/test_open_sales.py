"""Sales with `or_less` until their settlement, and the problems that are left for a person."""

import os
import sqlite3
import subprocess
import sys
import threading
import time
from contextlib import closing
from dataclasses import replace
from decimal import Decimal
from uuid import UUID, uuid4

import pytest
from fuel import CAR, NO_LEADER, PLATE, UNKNOWN, open_pump, pairs, refusing
from scripted import CITIZEN, ROOT, changed, error
from test_point_of_sale import on_paper, rejected
from test_resend import refused

import quorate
from quorate import Line
from quorate import _limits as limits

GRANTED_AT = 1_700_000_000
SIX_LITRES = changed(verdict={"lines": [{"product": "petrol", "quantity": "6"}]})


def problems(till):
    return [(it.sale_id, it.kind) for it in till.problems()]


def test_an_open_sale_is_listed_after_a_restart_and_settled_without_the_id(fuel, gateway):
    gateway.script["Record"] = [SIX_LITRES, NO_LEADER]
    with open_pump(fuel) as pump:
        online, paper = (pump.sell(it, 40, or_less=True).request_id for it in (PLATE, CAR))
        assert pump.sell(PLATE, 1)
    assert b"ZZA0004" not in fuel.journal.read_bytes()
    with open_pump(replace(fuel, program="mask")) as pump:
        assert [(it.sale_id, it.program, it.lines[0].quantity, it.on_paper, it.answered) for it in pump.open_sales()] == [
            (online, "fuel", 6, False, True),
            (paper, "fuel", 15, True, True),
        ]
        assert pump.settle(online, None, 4).settled and pump.undo(paper).undone
        assert not pump.open_sales() and not pump.problems()
    (request,) = gateway.requests("Settle")
    assert (request.program, pairs(request), len(request.sealed_citizen.sealed)) == ("fuel", [("petrol", "4")], 144)


def test_a_sale_whose_answer_a_power_cut_has_lost_is_listed(context, fuel, gateway):
    # This terminal has never been online, and has no sealing key yet.
    context.write_text(context.read_text().replace('sealing_key = "sealing.key"', ""))
    program = f"import quorate; quorate.PointOfSale.open(timeout=30).sell({CAR!r}, 40, program='fuel', or_less=True)"
    arrived = threading.Event()
    gateway.script["Record"] = [lambda *_: (arrived.set(), process.wait())]
    with subprocess.Popen([sys.executable, "-c", program], env=os.environ | {"QUORATE_CONTEXT": str(context)}) as process:
        assert arrived.wait(60)
        process.kill()
    with open_pump(fuel) as pump:
        (sale,) = pump.open_sales()
        assert (sale.sale_id, sale.answered) == (UUID(gateway.requests("Record")[0].request_id), False)
        # A repeat that is refused says nothing about the first attempt.
        gateway.script["Record"] = [error("RECORD_SET_ASIDE")]
        with pytest.raises(quorate.RefusedError):
            pump.sell(CAR, 40, or_less=True, request_id=sale.sale_id)
        assert pump.open_sales() == [sale]
        gateway.script |= {"Settle": [refusing("SALE_NOT_FOUND")], "Void": [refused("SALE_NOT_FOUND")]}
        assert not pump.settle(sale.sale_id, None, 0).failed
        assert len(gateway.requests("Void")) == 1 and not pump.problems() and pump.hand_in().waiting == 0


@pytest.mark.parametrize(
    "answer",
    [
        changed(verdict={"decision": "DECISION_DENIED", "reason": "DENIAL_REASON_OVER_LIMIT"}),
        changed(settled_at={"seconds": 1}),
        error("INVALID_QUANTITY"),
        error("TOO_MANY_LOOKUPS", 99),
    ],
)
def test_a_sale_that_is_not_granted_is_not_open(pump, gateway, answer):
    gateway.script["Record"] = [answer]
    try:
        assert not pump.sell(CAR, 40, or_less=True)
    except quorate.QuorateError:
        assert not pump.slips()
    assert not pump.open_sales()


def test_an_unknown_sale_under_which_nothing_is_pumped_is_settled_with_nothing(pump, gateway):
    gateway.rule |= {"closed": "DENIAL_REASON_PROGRAM_CLOSED"}
    pump.prepare()
    gateway.script["Record"] = [UNKNOWN]
    assert not pump.sell(CAR, 40, or_less=True) and not pump.open_sales()
    assert pump.hand_in().waiting == 0 and [pairs(it) for it in gateway.requests("Settle")] == [[("", "0")]]


def test_a_repeat_without_a_gateway_has_the_first_grant(pump, gateway):
    gateway.script["Record"] = [SIX_LITRES, NO_LEADER]
    sale_id = pump.sell(CAR, 40, or_less=True).request_id
    again = pump.sell(CAR, 40, or_less=True, request_id=sale_id)
    assert (again.granted, again.repeated, again.lines) == (True, True, (Line("petrol", Decimal(6)),)) and not pump.slips()


def test_a_sale_that_is_settled_during_its_call_authorises_nothing(pump, gateway):
    gateway.script["Record"] = [lambda *_: pump.settle(pump.open_sales()[0].sale_id, None, 0)]
    assert pump.sell(CAR, 40, or_less=True).reason == "SETTLED" and not pump.open_sales()


def test_no_gateway_is_asked_for_a_sale_that_cannot_be_journalled(pump, gateway):
    pump._journal._database._connection.execute("PRAGMA query_only = ON")
    with pytest.raises(quorate.JournalError):
        pump.sell(CAR, 40, or_less=True)
    assert not gateway.requests("Record")


@pytest.mark.parametrize("refusal", ["TOO_LATE", "MORE_THAN_SOLD", "SALE_NOT_FOUND"])
def test_a_settlement_that_has_waited_becomes_a_slip(pump, gateway, refusal):
    gateway.script |= {"Record": [changed(verdict={"decided_at": {"seconds": GRANTED_AT}})], "Settle": [NO_LEADER]}
    sale_id = pump.sell(PLATE, 40, or_less=True, exception="torn-card").request_id
    assert pump.settle(sale_id, None, Decimal("4.5")).waiting
    gateway.script["Settle"] = [refusing(refusal)]
    report = pump.hand_in()
    (slip,) = gateway.requests("UploadSlips")
    assert (slip.request_id, pairs(slip), slip.exception) == (str(sale_id), [("", "4.5")], "torn-card")
    assert slip.sold_at.seconds == GRANTED_AT and report.waiting == 0 and not pump.problems()


@pytest.mark.parametrize(
    ("or_less", "quantity", "refusal"),
    [(True, 0, "TOO_LATE"), (True, 4, "ALREADY_SETTLED"), (False, 4, "TOO_LATE"), (False, 4, "SALE_NOT_FOUND")],
)
def test_a_settlement_that_no_slip_can_replace_is_a_problem(pump, gateway, or_less, quantity, refusal):
    sale_id = pump.sell(PLATE, 9, or_less=or_less).request_id
    gateway.script["Settle"] = [refusing(refusal)]
    assert pump.settle(sale_id, PLATE, quantity).failed
    assert problems(pump) == [(sale_id, "NOT_SETTLED")] and not pump.slips() and not pump.open_sales()


def test_a_sale_that_another_terminal_has_settled_alike_is_no_problem(pump, gateway):
    sale_id = pump.sell(PLATE, 9, or_less=True).request_id
    counted = changed(lines=[{"product": "petrol", "quantity": "4"}])
    gateway.script["Settle"] = [lambda *step: (refusing("ALREADY_SETTLED")(*step), counted(*step))]
    assert pump.settle(sale_id, None, 4).settled and not pump.problems()


def test_a_mistyped_id_of_an_unknown_sale_gets_no_slip(pump, gateway):
    gateway.script["Settle"] = [refusing("SALE_NOT_FOUND")]
    assert pump.settle(uuid4(), PLATE, 4).failed and not pump.slips()


def test_another_id_does_not_settle_an_open_sale(pump):
    sale_id = pump.sell(PLATE, 9, or_less=True).request_id
    with pytest.raises(quorate.RefusedError, match="not the ID"):
        pump.settle(sale_id, "zza-0005", 4)
    assert pump.settle(sale_id, CAR, 4).settled


@pytest.mark.parametrize("failure", [changed(), NO_LEADER], ids=["online", "on paper"])
@pytest.mark.parametrize(("sold", "settled"), [("", "petrol"), ("petrol", ""), ("can", "")])
def test_a_settlement_need_not_name_the_product_as_its_sale(pump, gateway, failure, sold, settled):
    gateway.script["Record"] = [failure]
    sale_id = pump.sell(CAR, 3, product=sold, or_less=True).request_id
    with pytest.raises(quorate.RefusedError, match="products"):
        pump.settle(sale_id, None, {"petrol": 1, "can": 1})
    for product in (settled, sold):
        entry = pump.settle(sale_id, None, 2, product=product)
        assert not entry.failed and pairs(entry.request) == [(sold, "2")]


def test_an_undone_sale_cannot_be_settled_with_goods(pump, gateway):
    sale_id = pump.sell(CAR, 9, or_less=True).request_id
    assert pump.undo(sale_id).undone
    with pytest.raises(quorate.RefusedError, match="undone"):
        pump.settle(sale_id, None, 4)
    assert pump.settle(sale_id, None, 0).on_slip and not gateway.requests("Settle")


def test_a_settlement_with_nothing_repairs_an_undo_that_came_too_late(pump, gateway):
    sale_id = pump.sell(CAR, 9).request_id
    gateway.script["Void"] = [refused("TOO_LATE")]
    assert not pump.undo(sale_id, CAR).undone and problems(pump) == [(sale_id, "NOT_UNDONE")]
    assert pump.settle(sale_id, CAR, 0).settled and not pump.problems()


@pytest.mark.parametrize("is_own", [True, False])
def test_an_open_sale_that_is_undone_after_midnight_is_settled_with_nothing(pump, gateway, is_own):
    sale_id = (pump if is_own else pump.terminal).sell(CAR, 3, product="can", or_less=True).request_id
    purchase = {"request_id": str(sale_id), "own_site": True, "or_less": True, "lines": [{"product": "can", "quantity": "3"}]}
    gateway.script["ListSales"] = [changed(purchases=[purchase | {"sold_at": {"seconds": int(time.time())}}])]
    assert pump.find_open_sales(CAR)
    gateway.script |= {"Void": [refused("TOO_LATE")] * 3, "Settle": [UNKNOWN]}
    assert pump.undo(sale_id, CAR).waiting and not pump.problems()
    for again in (False, True):
        assert [it.undone for it in pump.hand_in(again=again).undos] == [True] and not pump.problems()
    first, second, third = gateway.requests("Settle")
    assert first == second == third and pairs(first) == [("can", "0")]


@pytest.mark.parametrize("failure", [refusing("TOO_LATE"), refusing("ALREADY_SETTLED"), error("INVALID_QUANTITY")])
def test_an_undo_that_no_settlement_can_replace_is_a_problem(pump, gateway, failure):
    sale_id = pump.sell(CAR, 9, or_less=True).request_id
    gateway.script |= {"Void": [refused("TOO_LATE")], "Settle": [failure]}
    assert not pump.undo(sale_id).undone and problems(pump) == [(sale_id, "NOT_UNDONE")]


def test_a_sale_that_was_settled_otherwise_shows_both_quantities(pump, gateway):
    sale_id = pump.sell(PLATE, 9, or_less=True).request_id
    counted = changed(lines=[{"product": "petrol", "quantity": "4"}])
    gateway.script["Settle"] = [lambda *step: (refusing("ALREADY_SETTLED")(*step), counted(*step))]
    assert pump.settle(sale_id, None, Decimal("6.5")).failed
    assert "the ledger counts 4 of petrol, but 6.5 was handed over" in pump.problems()[0].text


def test_the_product_is_named_without_a_gateway_but_not_on_the_slip(pump, gateway):
    seen = []
    gateway.script |= {"Check": [NO_LEADER], "Record": [lambda *step: (seen.extend(pump.open_sales()), UNKNOWN(*step))]}
    sale = pump.sell(CAR, 40, or_less=True)
    seen += [sale, pump.sell(CAR, 40, or_less=True, request_id=sale.request_id), pump.check(CAR), *pump.open_sales()]
    assert [it.lines[0].product for it in seen] == ["petrol"] * 5
    assert pump.settle(sale.request_id, None, 4, product="petrol").on_slip
    assert pump.slips()[0].slip.product == gateway.requests("Record")[0].product == ""


def test_a_settlement_sends_nothing_of_other_sales_and_finds_an_outage(pump, gateway, outage):
    first, second = (pump.sell(CAR, 9, or_less=True).request_id for _ in range(2))
    gateway.script["Record"] = [NO_LEADER]
    assert pump.sell(PLATE).on_paper
    assert pump.settle(first, None, 4).settled and not gateway.requests("UploadSlips")
    with outage():
        assert pump.settle(second, None, 4).waiting and pump.is_offline


def test_the_open_sales_of_the_site_are_found_from_the_id(pump, gateway, outage):
    finished, own, other = pump.sell(PLATE, 9, or_less=True).request_id, pump.sell(PLATE, 2, or_less=True).request_id, uuid4()
    assert pump.sell(CAR, 9, or_less=True)
    open_sale = {"own_site": True, "or_less": True, "lines": [{"product": "can", "quantity": "3"}], "sold_at": {"seconds": 1}}
    purchases = [
        open_sale | {"request_id": str(other)},
        open_sale | {"request_id": str(finished), "settled_at": {"seconds": 2}},
        open_sale | {"request_id": str(uuid4()), "voided_at": {"seconds": 2}},
        open_sale | {"request_id": str(uuid4()), "or_less": False},
        {"lines": open_sale["lines"]},
    ]
    gateway.script["ListSales"] = [changed(purchases=purchases)] * 2
    found = pump.find_open_sales(PLATE)
    assert [(it.sale_id, it.lines[0].product) for it in found] == [(other, "can"), (own, "petrol")]
    gateway.script["Settle"] = [NO_LEADER]
    assert pump.settle(other, PLATE, 2, product="can").waiting
    assert [it.sale_id for it in pump.find_open_sales(PLATE)] == [own]
    with outage():
        assert [it.sale_id for it in pump.find_open_sales(PLATE)] == [own]
        with pytest.raises(quorate.UnavailableError):
            pump.find_open_sales("zza-0005")


def test_open_sales_are_removed_when_the_ledger_has_forgotten_them(fuel, pump, monkeypatch):
    pump.sell(PLATE, 9, or_less=True)
    monkeypatch.setattr(limits, "FINISHED_KEPT_SECONDS", -60)
    pump.hand_in()
    assert not pump.open_sales()


@pytest.mark.parametrize(
    ("answer", "kind"),
    [
        (changed(outcome="SLIP_OUTCOME_AWAITS_CONFIRMATION"), "AWAITS_CONFIRMATION"),
        (rejected("SLIP_REJECTION_MALFORMED"), "SLIP_REJECTED"),
        (rejected("SLIP_REJECTION_CLOCK_BEHIND"), "SLIP_REJECTED"),
        (changed(outcome="SLIP_OUTCOME_NOT_DECIDED"), None),
        (changed(outcome="SLIP_OUTCOME_OVER_QUOTA_RECORDED"), None),
    ],
)
def test_a_slip_that_does_not_count_is_a_problem(till, gateway, answer, kind):
    sale_id = on_paper(till, gateway).request_id
    gateway.script["UploadSlips"] = [answer]
    till.hand_in()
    assert problems(till) == ([(sale_id, kind)] if kind else [])


@pytest.mark.parametrize("rejection", ["CLOCK_BEHIND", "UNKNOWN_PROGRAM", "MALFORMED"])
@pytest.mark.parametrize("void", [changed(), refused("SALE_NOT_FOUND"), error("UNKNOWN_PROGRAM")])
def test_a_rejected_slip_is_voided_because_its_online_attempt_may_count(till, gateway, rejection, void):
    sale_id = on_paper(till, gateway, UNKNOWN).request_id
    gateway.script |= {"UploadSlips": [rejected(f"SLIP_REJECTION_{rejection}")], "Void": [void]}
    assert till.undo(sale_id).undone and till.hand_in().waiting == 0 and not till.problems()
    assert len(gateway.requests("UploadSlips")) == len(gateway.requests("Void")) == 1


def test_an_undo_that_is_refused_is_a_problem_unless_the_sale_was_never_recorded(till, gateway):
    till.prepare()
    late, mistyped = (till.sell(CITIZEN).request_id for _ in range(2))
    gateway.script |= {"Record": [UNKNOWN], "Void": [refused("TOO_LATE"), *[refused("SALE_NOT_FOUND")] * 2]}
    assert not till.undo(late, CITIZEN).undone and not till.undo(mistyped, "850303-1970012").undone
    assert not till.sell(CITIZEN, 3) and till.hand_in().waiting == 0
    assert problems(till) == [(late, "NOT_UNDONE"), (mistyped, "NOT_UNDONE")]


def test_a_journal_of_format_4_opens(fuel, gateway, outage, monkeypatch):
    with closing(sqlite3.connect(fuel.journal)) as database:
        database.executescript((ROOT / "tests/clients/python/package/journal-4.sql").read_text())
    with outage(), open_pump(fuel) as pump:
        online, paper = pump.open_sales()
        monkeypatch.setattr(time, "time", lambda: paper.sold_at.timestamp() + 60)
        assert [(it.lines[0].quantity, it.on_paper) for it in (online, paper)] == [(6, False), (15, True)]
        assert pump.check(PLATE).reason == pump.check(CAR).reason == "OVER_LIMIT"
        assert pump.settle(online.sale_id, None, 4).waiting and pump.settle(paper.sale_id, None, 5).on_slip
        assert [pump.check(it, 40, or_less=True).lines[0].quantity for it in (PLATE, CAR)] == [2, 10]
