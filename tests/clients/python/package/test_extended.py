"""Decimals, baskets, settlements, defined IDs and cards, against scripted gateways."""

import decimal
import sqlite3
from contextlib import closing
from decimal import Decimal
from uuid import uuid4

import grpc
import pytest
from fuel import CAR, CARDS, CLASSLESS, FUEL, HOUSEHOLD, LIMITS, NO_LEADER, PLATE, UNKNOWN, open_pump, pairs, refusing
from scripted import ROOT, bare, changed, error

import quorate
from quorate import Line
from quorate import _limits as limits
from quorate.v1 import stock_pb2 as stock


def test_only_decimals_and_baskets_are_sent_as_lines(pump, gateway):
    with decimal.localcontext(prec=2):
        pump.sell(PLATE, Decimal("123.450"))
        pump.sell(PLATE, {"can": 2, "petrol": Decimal("1E+2")}, exception="ambulance")
        pump.sell(PLATE, Decimal("12.0"), product="petrol", or_less=True)
    exact, basket, whole = gateway.requests("Record")
    assert (exact.citizen.scheme, exact.citizen.number, exact.quantity, pairs(exact)) == ("PLATE", "ZZA0004", 0, [("", "123.45")])
    assert (pairs(basket), basket.product, basket.exception) == ([("can", "2"), ("petrol", "100")], "", "ambulance")
    assert (whole.quantity, whole.product, whole.or_less, pairs(whole)) == (12, "petrol", True, [])


@pytest.mark.parametrize(
    "quantity",
    [1.5, "2", True, 0, {}, {"petrol": 0}, *map(Decimal, ["NaN", "sNaN", "Infinity", "-1", "0.0001", "1e-99999", "1e99999"])],
)
def test_a_wrong_quantity_is_not_sent(pump, gateway, quantity):
    with pytest.raises(quorate.RefusedError):
        pump.sell(PLATE, quantity)
    assert not gateway.requests("Record") and not pump.slips()


@pytest.mark.parametrize(
    ("quantity", "cause"),
    [(1.5, "float"), (2.0, "float"), (Decimal("NaN"), "not a finite number"), (Decimal("-Infinity"), "not a finite number")],
)
def test_the_error_of_a_wrong_quantity_names_its_cause(pump, quantity, cause):
    with pytest.raises(quorate.RefusedError, match=cause):
        pump.settle(uuid4(), None, quantity)
    with pytest.raises(quorate.RefusedError, match=cause):
        pump.terminal.stock.receive(quantity)


def test_a_verdict_has_exact_lines_and_standings(pump, gateway):
    verdict = {
        "decision": "DECISION_DENIED",
        "reason": "DENIAL_REASON_OVER_LIMIT",
        "detail": "DENIAL_DETAIL_NOT_ENTITLED",
        "lines": [{"product": "petrol", "quantity": "2", "remaining": "0.125"}],
        "standings": [{"limit": LIMITS[0], "allowed": "15", "remaining": "0.125001", "window_end": {"seconds": 86_400}}],
    }
    gateway.script["Check"] = [changed(verdict=verdict)]
    decision = pump.check(PLATE, 2)
    assert (decision.reason, decision.detail) == ("OVER_LIMIT", "NOT_ENTITLED")
    assert decision.lines == (Line("petrol", Decimal(2), Decimal("0.125")),)
    (standing,) = decision.standings
    assert (standing.remaining, standing.window_end.isoformat()) == (Decimal("0.125001"), "1970-01-02T00:00:00+00:00")


def test_a_terminal_logs_in_for_the_definition_of_a_scheme(fuel, gateway):
    with quorate.Terminal(fuel, timeout=30) as terminal:
        with pytest.raises(quorate.InvalidIdError, match="shape") as raised:
            terminal.check("ZZA-004")
        assert "ZZA" not in str(raised.value)
        assert terminal.check(PLATE) and terminal.check(CAR.lower())
    assert [it.citizen.scheme for it in gateway.requests("Check")] == ["PLATE", "CARD"]
    assert len(gateway.requests("OpenSession")) == 1


@pytest.mark.parametrize("kind", [quorate.Terminal, quorate.PointOfSale])
def test_the_only_scheme_of_an_extended_program_need_not_be_named(context, fuel, gateway, kind):
    with kind.open(context, timeout=30) as terminal:
        assert terminal.check(PLATE, program="fuel")
    assert gateway.requests("Check")[0].citizen.scheme == "PLATE"


def test_stock_has_decimals(pump, gateway):
    figures = dict.fromkeys(("received", "adjusted", "sold", "voided", "on_hand", "held", "available"), "0") | {
        "on_hand": "-0.25"
    }
    gateway.script["AdjustStock"] = [changed(stock={"on_hand": -1, "decimal": figures})]
    pump.terminal.stock.receive(Decimal("6600.5"))
    adjusted = pump.terminal.stock.adjust(Decimal("-0.25"), stock.ADJUSTMENT_REASON_DAMAGED)
    assert [(it.quantity, it.decimal_quantity) for it in gateway.requests("ReceiveStock")] == [(0, "6600.5")]
    assert [(it.delta, it.decimal_delta) for it in gateway.requests("AdjustStock")] == [(0, "-0.25")]
    assert quorate.StockFigures.of(adjusted).on_hand == Decimal("-0.25")
    assert quorate.StockFigures.of(stock.ProductStock(on_hand=7)).on_hand == 7


@pytest.mark.parametrize(
    ("holder", "quantity", "options", "expected"),
    [
        (CAR, 15, {}, "15"),
        (CAR, Decimal("15.001"), {}, "OVER_LIMIT"),
        (CAR, {"petrol": Decimal("1.5"), "can": 3}, {}, "1.5"),
        (CAR, {"petrol": 2, "can": 3}, {}, "OVER_LIMIT"),
        (CAR, 40, {"or_less": True}, "15"),
        (CAR, 9, {"or_less": True, "product": "can"}, "3"),
        (CAR, 16, {"exception": "torn-card"}, "OVER_LIMIT"),
        (CAR, 400, {"or_less": True, "exception": "ambulance"}, "100"),
        (CAR, 23, {"product": "can", "exception": "ambulance"}, "QUANTITY_TOO_LARGE"),
        (HOUSEHOLD, 40, {"or_less": True}, "19.98"),
        (HOUSEHOLD, 1, {"product": "can"}, "NOT_ENTITLED"),
        (CLASSLESS, 1, {"or_less": True}, "NOT_ENTITLED"),
        (PLATE, 90, {"or_less": True}, "60"),
    ],
)
def test_without_a_gateway_the_card_chooses_the_limits(pump, gateway, holder, quantity, options, expected):
    gateway.script["Record"] = [NO_LEADER]
    sale = pump.sell(holder, quantity, **options)
    assert (str(sale.lines[0].quantity) if sale else sale.detail or sale.reason) == expected
    assert len(pump.slips()) == sale.granted


def test_cards_and_days_are_checked_after_a_restart_without_a_gateway(fuel, gateway, outage):
    gateway.programs[-1] = FUEL | {"cards": "CARD_USE_REQUIRED"}
    gateway.rule |= {"day_digits": {"digits": [4]}}
    with open_pump(fuel) as pump:
        pump.prepare()
    with outage(), open_pump(fuel) as pump:
        assert (pump.check(PLATE).detail, pump.check(HOUSEHOLD).reason) == ("CARD_NOT_VALID", "NOT_YOUR_DAY")
        for case in CARDS["invalid"]:
            with pytest.raises(quorate.InvalidIdError):
                pump.sell(case["text"])
        for quantity, options in [(Decimal("1.5"), {"product": "can"}), (1, {"exception": "hurry"}), ({"": 1, "petrol": 1}, {})]:
            with pytest.raises(quorate.RefusedError):
                pump.sell(CAR, quantity, **options)
        assert pump.sell(CAR, Decimal("2.25")).on_paper
        (entry,) = pump.slips()
    assert (entry.slip.quantity, pairs(entry.slip), len(entry.slip.sealed_citizen)) == (3, [("", "2.25")], 32 + 224 + 16)
    assert bytes(quorate.Card(CAR))[-64:] not in fuel.journal.read_bytes()


def test_a_terminal_repeats_a_settlement_with_its_request_id(pump, gateways):
    gateways[0].script["Settle"] = [bare(grpc.StatusCode.UNAVAILABLE)]
    assert pump.terminal.settle(uuid4(), PLATE, 0).settled
    first, second = (it for gateway in gateways for it in gateway.requests("Settle"))
    assert first == second and pairs(first) == [("", "0")]


def test_a_settlement_survives_a_restart_and_keeps_its_request_id(fuel, gateway):
    with open_pump(fuel) as pump:
        sale_id = pump.sell(PLATE, 40, or_less=True).request_id
        gateway.script["Settle"] = [UNKNOWN]
        assert pump.settle(sale_id, PLATE, Decimal("11.25")).waiting
    assert b"ZZA0004" not in fuel.journal.read_bytes()
    with open_pump(fuel) as pump:
        with pytest.raises(quorate.RefusedError, match="other quantities"):
            pump.settle(sale_id, PLATE, 3)
        assert pump.settle(sale_id, PLATE, Decimal("11.250")).settled
        assert pump.settle(sale_id, PLATE, Decimal("11.25")).settled
    first, second = gateway.requests("Settle")
    assert first == second and pairs(first) == [("", "11.25")]


@pytest.mark.parametrize("failure", [refusing("OTHER_PRODUCTS"), error("INVALID_QUANTITY")])
def test_a_settlement_that_has_failed_can_be_corrected(pump, gateway, failure):
    sale_id = pump.terminal.sell(PLATE, 40, or_less=True).request_id
    gateway.script["Settle"] = [failure]
    assert pump.settle(sale_id, PLATE, 2, product="can").failed
    assert pump.settle(sale_id, PLATE, 2).settled


def test_a_settlement_waits_for_a_record_that_is_set_aside_and_its_sale_authorises_nothing_more(pump, gateway):
    sale_id = pump.sell(PLATE, 40, or_less=True).request_id
    gateway.script["Settle"] = [error("RECORD_SET_ASIDE")]
    assert pump.settle(sale_id, PLATE, 2).waiting and not pump.is_offline
    again = pump.sell(PLATE, 40, or_less=True, request_id=sale_id)
    assert (again.granted, again.reason, [it.quantity for it in again.lines]) == (False, "SETTLED", [2])
    assert [it.settled for it in pump.hand_in().settlements] == [True]


def test_more_than_was_granted_goes_on_a_slip(pump, gateway):
    sale_id = pump.sell(PLATE, 5, or_less=True).request_id
    gateway.script["Settle"] = [refusing("MORE_THAN_SOLD")]
    assert pump.settle(sale_id, PLATE, Decimal("5.125")).on_slip
    (slip,) = gateway.requests("UploadSlips")
    assert (slip.request_id, slip.quantity, pairs(slip)) == (str(sale_id), 6, [("", "5.125")])
    assert pump.hand_in().waiting == 0


def test_the_slip_of_a_pump_waits_for_what_was_handed_over(pump, gateway):
    gateway.script["Record"] = [UNKNOWN]
    sale = pump.sell(CAR, 40, or_less=True)
    assert pump.hand_in().waiting == 1 and not gateway.requests("UploadSlips")
    assert pump.sell(CAR, 40, or_less=True, request_id=sale.request_id).lines == sale.lines
    assert pump.settle(sale.request_id, None, Decimal("7.5")).on_slip
    assert pump.hand_in().waiting == 0
    assert [pairs(it) for it in gateway.requests("UploadSlips")] == [[("", "7.5")]] and not gateway.requests("Settle")


@pytest.mark.parametrize(("failure", "calls"), [(NO_LEADER, []), (UNKNOWN, ["UploadSlips", "Void"])])
def test_a_pump_that_has_handed_over_nothing_undoes_its_slip(pump, gateway, failure, calls):
    gateway.script["Record"] = [failure]
    assert pump.settle(pump.sell(CAR, 40, or_less=True).request_id, None, 0).on_slip
    assert pump.hand_in().waiting == 0 and pump.undos()[0].undone
    assert [it.method for it in gateway.received if it.method in ("UploadSlips", "Settle", "Void")] == calls


def test_a_slip_that_was_uploaded_is_not_changed_and_its_settlement_waits_for_it(pump, gateway, monkeypatch):
    monkeypatch.setattr(limits, "SLIP_OPEN_SECONDS", 0)
    gateway.script["Record"] = [NO_LEADER]
    sale_id = pump.sell(CAR, 40, or_less=True).request_id
    gateway.script["UploadSlips"] = [changed(outcome="SLIP_OUTCOME_REJECTED", rejection="SLIP_REJECTION_UNKNOWN_PROGRAM")] * 2
    pump.hand_in()
    assert pump.settle(sale_id, None, 7).waiting and not gateway.requests("Settle")
    assert [it.settled for it in pump.hand_in().settlements] == [True]
    assert [it.quantity for it in gateway.requests("UploadSlips")] == [15] * 3


def test_a_settlement_is_sent_again_after_a_restore_and_removed_when_it_is_old(pump, gateway, monkeypatch):
    pump.settle(pump.sell(PLATE, 40, or_less=True).request_id, PLATE, 7)
    assert [it.settled for it in pump.hand_in(again=True).settlements] == [True]
    first, second = gateway.requests("Settle")
    assert first == second
    monkeypatch.setattr(limits, "FINISHED_KEPT_SECONDS", -60)
    pump.hand_in()
    assert not pump.settlements()


def test_a_journal_of_format_3_opens(fuel, gateway, monkeypatch):
    monkeypatch.setattr(limits, "FINISHED_KEPT_SECONDS", 2**40)
    monkeypatch.setattr(limits, "SLIP_OPEN_SECONDS", 2**40)
    with closing(sqlite3.connect(fuel.journal)) as database:
        database.executescript((ROOT / "tests/clients/python/package/journal-3.sql").read_text())
    with open_pump(fuel) as pump:
        assert [(it.settled, it.waiting, it.on_slip) for it in pump.settlements()] == [
            (True, False, False),
            (False, True, False),
            (False, False, True),
        ]
        assert pump.hand_in().waiting == 1
        (still_open,) = pump.open_sales()
        assert (still_open.sale_id, still_open.lines[0].quantity) == (pump.slips()[1].request_id, 15)
        assert pump.settle(still_open.sale_id, None, 4).on_slip
        assert pump.hand_in().waiting == 0
    assert [(it.quantity, pairs(it)) for it in gateway.requests("UploadSlips")] == [(8, [("", "7.5")]), (4, [])]
    assert [pairs(it) for it in gateway.requests("Settle")] == [[("", "11.25")]]
