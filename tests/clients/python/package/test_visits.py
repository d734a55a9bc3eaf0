"""What a point of sale remembers for an outage: its own sales, and what the ledger last said was left."""

import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from uuid import uuid4

import pytest
from fuel import CAR, HOUSEHOLD, LIMITS, NO_LEADER, PLATE, UNKNOWN, open_pump, refusing
from scripted import CITIZEN, changed

import quorate
from quorate import _memory
from quorate.v1.ration_pb2 import Verdict

DAY = 86_400
MONDAY = {"seconds": int(time.time()) - DAY}
NEXT_MONDAY = {"seconds": MONDAY["seconds"] + 7 * DAY}
WEEK = {"days": 7, "from": "2020-01-06"}
DENIED = {"decision": "DECISION_DENIED", "reason": "DENIAL_REASON_OVER_LIMIT"}
NO_RATION = {"limit": {"amount": "0"}, "allowed": "0", "remaining": "0"}


@pytest.fixture
def weekly(fuel, gateway):
    gateway.rule["limits"] = [{"limit": it | {"per": WEEK}, "window_start": MONDAY} for it in LIMITS]
    gateway.rule["window_start"] = MONDAY
    return fuel


@pytest.fixture
def pump(weekly):
    with open_pump(weekly) as pump:
        pump.prepare()
        yield pump


def offline(pump, gateway, holder, quantity=99, **options):
    """What is granted without an answer, or why not."""
    with gateway.failing(NO_LEADER):
        sale = pump.sell(holder, quantity, **{"or_less": quantity == 99} | options)
    return sale.lines[0].quantity if sale else sale.detail or sale.reason


def allowing(*allowances, **verdict):
    """A step of a script: an answer with allowances, each of which changes a whole week of a car."""
    week = {"limit": {"amount": "15"}, "allowed": "15", "remaining": "15", "window_start": MONDAY, "window_end": NEXT_MONDAY}
    return changed(verdict={"holder_class": "car", "members": 1, "allowances": [week | it for it in allowances]} | verdict)


def left(remaining, **verdict):
    """A step of a script: the ledger says what is left of a car's week."""
    return allowing({"remaining": remaining}, **verdict)


@pytest.mark.parametrize(("holder", "ration"), [(CAR, 15), (PLATE, 60)], ids=["card", "typed"])
def test_own_sales_count_also_after_a_restart(weekly, gateway, holder, ration):
    with open_pump(weekly) as pump:
        assert not pump.sell(holder, 2, product="can").on_paper
    with open_pump(weekly) as pump:
        assert offline(pump, gateway, holder, ration - 8) == "OVER_LIMIT"
        assert offline(pump, gateway, holder.lower()) == ration - 9
        assert offline(pump, gateway, HOUSEHOLD) == Decimal("19.98")


def test_a_settlement_and_an_undo_give_back_and_visits_are_counted(pump, gateway):
    assert offline(pump, gateway, CAR) == 15
    assert offline(pump, gateway, CAR) == "OVER_LIMIT"
    pump.settle(pump.slips()[0].request_id, None, 4)
    assert offline(pump, gateway, CAR, 1) == 1
    assert offline(pump, gateway, CAR, 1) == "ALREADY_VISITED"
    pump.undo(pump.slips()[1].request_id)
    assert offline(pump, gateway, CAR) == 11
    assert offline(pump, gateway, CAR, 30, exception="ambulance") == 30


@pytest.mark.parametrize("or_less", [False, True])
def test_a_repeat_whose_answer_is_lost_never_takes_back_the_first_grant(pump, gateway, or_less):
    # The stored rule would deny this quantity.
    sale_id = pump.sell(CAR, 20, product="can", or_less=or_less).request_id
    repeat = partial(pump.sell, or_less=or_less, request_id=sale_id)
    gateway.script["Record"] = [UNKNOWN] * 3
    again = repeat(CAR, 20, product="can")
    assert again.granted and again.repeated and again.lines[0].quantity == 20
    for holder, product in ((HOUSEHOLD, "can"), (CAR, "")):
        with pytest.raises(quorate.RefusedError, match="belongs to another"):
            repeat(holder, 20, product=product)
    assert not (pump.slips() or pump.undos() or pump.settlements())


@pytest.mark.parametrize("holder", [CAR, PLATE], ids=["card", "typed"])
@pytest.mark.parametrize("method", ["Check", "Record"])
def test_the_last_answer_of_the_ledger_holds(pump, gateway, holder, method):
    ask = pump.check if method == "Check" else pump.sell
    gateway.script[method] = [left("0", **DENIED)]
    assert not ask(holder, 9)
    assert offline(pump, gateway, holder) == "OVER_LIMIT"
    gateway.script[method] = [left("6", **DENIED)]
    assert not ask(holder, 9)
    assert offline(pump, gateway, holder) == 6


def test_a_repeated_answer_is_remembered_unless_a_later_one_is_known(pump, gateway):
    def repeated(step):
        return lambda *both: (step(*both), changed(repeated_answer=True)(*both))

    gateway.script["Record"] = [repeated(left("0", **DENIED)), repeated(left("6", decided_at=MONDAY, **DENIED))]
    assert not pump.sell(CAR, 9) and not pump.sell(CAR, 9)
    assert offline(pump, gateway, CAR) == "OVER_LIMIT"


def test_an_own_sale_in_the_last_answer_is_not_subtracted_twice(pump, gateway):
    gateway.script |= {"Record": [left("0", lines=[{"product": "petrol", "quantity": "6"}])], "Settle": [NO_LEADER] * 2}
    sale_id = pump.sell(PLATE, 40, or_less=True).request_id
    assert pump.settle(sale_id, None, 2).waiting
    # The ledger still counts the grant.
    purchase = {"request_id": str(sale_id), "lines": [{"product": "petrol", "quantity": "6"}]}
    gateway.script["Check"] = [left("0", purchases=[purchase], **DENIED)]
    assert not pump.check(PLATE)
    assert offline(pump, gateway, PLATE) == 4


def test_a_slip_that_the_ledger_lacks_is_subtracted_from_its_answer(pump, gateway):
    assert offline(pump, gateway, PLATE, 5) == 5
    gateway.script |= {"Check": [left("12")], "UploadSlips": [NO_LEADER]}
    assert pump.check(PLATE)
    assert offline(pump, gateway, PLATE) == 7


def test_a_blocked_card_and_a_class_without_a_ration_stay_refused(pump, gateway):
    blocked = DENIED | {"reason": "DENIAL_REASON_ID_SCHEME_NOT_ACCEPTED", "detail": "DENIAL_DETAIL_CARD_NOT_VALID"}
    classless = DENIED | {"detail": "DENIAL_DETAIL_NOT_ENTITLED", "holder_class": "other", "members": 1}
    gateway.script["Record"] = [allowing(NO_RATION, **blocked), allowing(NO_RATION, **classless)]
    assert not pump.sell(CAR) and not pump.sell(PLATE)
    assert (offline(pump, gateway, CAR), offline(pump, gateway, PLATE)) == ("CARD_NOT_VALID", "NOT_ENTITLED")
    assert offline(pump, gateway, CAR, 1, override_stored_rule=True) == 1


def test_workers_cannot_grant_one_ration_twice(weekly, pump, gateway):
    meeting = threading.Barrier(6, timeout=25)
    gateway.script["Record"] = [lambda *step: (meeting.wait(), NO_LEADER(*step))] * 6

    def sell(_):
        with open_pump(weekly) as worker:
            return worker.sell(CAR, 15).granted

    with ThreadPoolExecutor(6) as threads:
        assert sum(threads.map(sell, range(6))) == 1


@pytest.mark.parametrize(("rule", "second"), [({}, 1), ({"single_visit": True}, "ALREADY_VISITED")])
def test_a_program_in_the_older_form_has_the_same_memory(till, gateway, rule, second):
    gateway.rule |= rule | {"window_start": MONDAY}
    gateway.script["Record"] = [changed(verdict={"limit": 2, "window_start": MONDAY, "window_end": NEXT_MONDAY})]
    sale_id = till.sell(CITIZEN).request_id
    assert offline(till, gateway, CITIZEN, 2) in ("OVER_LIMIT", "ALREADY_VISITED")
    assert offline(till, gateway, CITIZEN, 1) == second
    till.undo(sale_id, CITIZEN)
    assert offline(till, gateway, CITIZEN, 1) == 1


def test_a_customer_is_forgotten_after_the_window_and_no_id_is_stored(weekly, pump, gateway, monkeypatch):
    def tags():
        with closing(sqlite3.connect(weekly.journal)) as database:
            return [it for (it,) in database.execute("SELECT holder FROM visits UNION ALL SELECT holder FROM allowances")]

    gateway.script["Record"] = [left("14"), left("14")]
    assert pump.sell(CAR) and pump.sell(PLATE)
    stored = tags()
    assert sorted(map(len, stored)) == [3, 3, 16, 16] and b"ZZA0004" not in weekly.journal.read_bytes()
    # The first jump may be that of a wrong clock.
    monkeypatch.setattr(time, "time", lambda: NEXT_MONDAY["seconds"] + 60)
    pump.hand_in()
    assert tags() == stored
    for seconds, expected in ((-60, stored), (60, [])):
        monkeypatch.setattr(time, "time", lambda seconds=seconds: NEXT_MONDAY["seconds"] + seconds)
        gateway.ahead = time.time() - datetime.now(UTC).timestamp()
        pump.prepare()
        pump.hand_in()
        assert tags() == expected
    assert max(stored, key=len) not in weekly.journal.read_bytes()


def test_a_request_id_cannot_be_repeated_for_another_person(pump, gateway):
    sale_id = uuid4()
    assert offline(pump, gateway, PLATE, 5, request_id=sale_id) == 5
    assert pump.sell(PLATE, 5, product="petrol", request_id=sale_id).repeated
    with pytest.raises(quorate.RefusedError, match="another slip"):
        pump.sell("zza-0005", 5, request_id=sale_id)


def test_the_rules_are_read_again_when_another_one_has_decided(till, gateway):
    gateway.rule["rule_version"] = "first"
    till.prepare()
    gateway.rule |= {"rule_version": "second", "limit": 5}
    for version, limit in (("first", 2), ("second", 5)):
        gateway.script["Record"] = [changed(verdict={"rule_version": version})]
        assert till.sell(CITIZEN) and till.rule().limit == limit


def of_site(sale_id, quantity="15", **fields):
    """An open sale of the same site, as the ledger lists it."""
    lines, at = [{"product": "petrol", "quantity": quantity}], {"seconds": int(time.time()) - 60}
    return {"request_id": str(sale_id), "own_site": True, "or_less": True, "lines": lines, "sold_at": at} | fields


@pytest.mark.parametrize(("sold_at", "expected"), [(MONDAY, 3), ({"seconds": MONDAY["seconds"] - 1}, 15), (None, 3)])
def test_a_sale_that_is_taken_over_counts_in_its_own_window(pump, gateway, sold_at, expected):
    sale_id = uuid4()
    if sold_at:
        gateway.script["ListSales"] = [changed(purchases=[of_site(sale_id, sold_at=sold_at)])]
        assert pump.find_open_sales(CAR)
    pump.hand_in()
    assert pump.settle(sale_id, CAR, 12).settled
    assert offline(pump, gateway, CAR) == expected


@pytest.mark.parametrize("is_asked_again", [False, True])
@pytest.mark.parametrize(("kept", "expected"), [(4, 9), (None, 13)], ids=["settled", "undone"])
def test_a_sale_that_is_taken_over_gives_back_what_an_answer_had_counted(pump, gateway, kept, expected, is_asked_again):
    sale_id = uuid4()
    denial = left("0", purchases=[of_site(sale_id, "13"), of_site(uuid4(), "2")], **DENIED)
    gateway.script |= {"Check": [denial] * 2, "Settle": [NO_LEADER] * 2, "Void": [NO_LEADER] * 2}
    assert not pump.check(CAR)
    assert offline(pump, gateway, CAR) == "OVER_LIMIT"
    assert (pump.settle(sale_id, CAR, kept) if kept else pump.undo(sale_id, CAR)).waiting
    if is_asked_again:
        assert not pump.check(CAR)
    assert offline(pump, gateway, CAR) == expected


def test_a_sale_that_is_later_than_the_last_answer_gives_nothing_back(pump, gateway):
    sale_id = uuid4()
    gateway.script |= {"Check": [left("10")], "ListSales": [changed(purchases=[of_site(sale_id, "10")])]}
    assert pump.check(CAR) and pump.find_open_sales(CAR) and pump.settle(sale_id, CAR, 4).settled
    assert offline(pump, gateway, CAR) == 6


def test_a_sale_above_the_ration_gives_back_no_more_than_the_ration(pump, gateway):
    sale_id = uuid4()
    gateway.script["Check"] = [left("0", purchases=[of_site(sale_id, "40", exception="ambulance")], **DENIED)]
    assert not pump.check(CAR) and pump.settle(sale_id, CAR, 4).settled
    assert offline(pump, gateway, CAR) == 11


def test_a_settlement_with_the_wrong_id_does_not_count_for_that_customer(pump, gateway):
    sale_id = uuid4()
    gateway.script["Settle"] = [refusing("SALE_NOT_FOUND"), refusing("MORE_THAN_SOLD")]
    assert pump.settle(sale_id, PLATE, 12).failed
    assert offline(pump, gateway, PLATE) == 60
    assert pump.settle(sale_id, CAR, 12).on_slip
    assert offline(pump, gateway, CAR) == 3


def test_an_own_sale_counts_as_another_terminal_has_settled_it(pump, gateway):
    sale_id = pump.sell(CAR, 15, or_less=True).request_id
    gateway.script["Check"] = [left("11", purchases=[of_site(sale_id, "4", settled_at=MONDAY)])]
    assert pump.check(CAR)
    assert offline(pump, gateway, CAR) == 11


def test_allowances_hold_until_they_end_also_beyond_the_stored_rules(pump, gateway, monkeypatch):
    def day(number):
        return {"seconds": MONDAY["seconds"] + number * DAY}

    pump.sell(CAR, 1)
    gateway.script["Check"] = [allowing({"remaining": "0.5", "window_end": day(20)}, {"remaining": "6", "window_end": day(30)})]
    pump.check(CAR)
    monkeypatch.setattr(type(pump), "is_offline", True)
    for number, expected in ((1, Decimal("0.5")), (19, "OVER_LIMIT"), (20, Decimal("5.5")), (29, "OVER_LIMIT"), (30, 99)):
        with monkeypatch.context() as patch:
            let_pass(patch, day(number)["seconds"] + 60 - time.time())
            assert offline(pump, gateway, CAR) == expected


def let_pass(monkeypatch, seconds, *, is_counted=True):
    wall, steady = time.time, _memory._steady
    monkeypatch.setattr(time, "time", lambda: wall() + seconds)
    monkeypatch.setattr(_memory, "_steady", lambda: steady() + seconds * is_counted)


@pytest.mark.parametrize(("is_counted", "expected"), [(False, "OVER_LIMIT"), (True, 15)], ids=["jump", "week"])
def test_a_running_terminal_tells_a_jump_from_a_week(pump, gateway, monkeypatch, is_counted, expected):
    gateway.script["Record"] = [left("0")]
    pump.sell(CAR, 15)
    let_pass(monkeypatch, 8 * DAY, is_counted=is_counted)
    monkeypatch.setattr(type(pump), "is_offline", True)
    assert offline(pump, gateway, CAR, 15) == expected
    new = pump.sell(PLATE, 1)
    assert new.on_paper and new.time_is_wrong != is_counted


@pytest.mark.parametrize("days", [8, 100])
def test_after_a_restart_a_new_period_needs_the_clerk(weekly, gateway, monkeypatch, days):
    with open_pump(weekly) as pump:
        gateway.script["Record"] = [left("5")]
        pump.sell(CAR, 10)
    let_pass(monkeypatch, days * DAY)
    monkeypatch.setattr(type(pump), "is_offline", True)
    with open_pump(weekly) as pump:
        assert offline(pump, gateway, PLATE, 15) == 15
        assert [offline(pump, gateway, CAR, it) for it in (6, 99, 5, 1)] == ["PERIOD_IN_DOUBT"] * 2 + [5, "PERIOD_IN_DOUBT"]
        assert offline(pump, gateway, CAR, 6, override_stored_rule=True) == 6


def test_an_allowance_with_a_grant_replaces_its_limit_and_no_other(pump, gateway):
    gateway.script["Check"] = [allowing({"allowed": "40", "remaining": "40"})]
    pump.check(CAR)
    assert [offline(pump, gateway, CAR, it) for it in (30, 11, 5, 1)] == [30, "OVER_LIMIT", 5, "ALREADY_VISITED"]


def test_a_hold_outlasts_an_answer_that_says_nothing_and_no_exception_lifts_it(pump, gateway):
    closed = changed(verdict=DENIED | {"reason": "DENIAL_REASON_PROGRAM_CLOSED"})
    gateway.script["Check"] = [allowing(NO_RATION, **DENIED), closed]
    assert not pump.check(CAR) and not pump.check(CAR)
    assert offline(pump, gateway, CAR, 1, exception="ambulance") == "NOT_ENTITLED"


@pytest.mark.parametrize("stored", [{"holder_class": "other"}, {"detail": "DENIAL_DETAIL_CARD_NOT_VALID"}])
def test_a_refusal_that_was_stored_without_allowances_holds(weekly, pump, gateway, stored):
    gateway.script["Check"] = [left("15")]
    pump.check(CAR)
    with closing(sqlite3.connect(weekly.journal)) as database, database:
        database.execute("UPDATE allowances SET verdict = ?", [Verdict(decided_at=MONDAY, **stored).SerializeToString()])
    assert offline(pump, gateway, CAR, 1) == ("CARD_NOT_VALID" if "detail" in stored else "NOT_ENTITLED")


def test_an_unknown_holder_gets_the_published_ration(pump, gateway):
    gateway.rule["unknown_holder_limits"] = [{"limit": {"amount": "35", "products": ["petrol"]}, "window_start": MONDAY}]
    pump.prepare()
    assert offline(pump, gateway, PLATE, 1, product="can") == "NOT_ENTITLED"
    assert [offline(pump, gateway, it) for it in (PLATE, PLATE, CAR)] == [35, "OVER_LIMIT", 15]


def test_only_the_slips_of_a_customer_are_sent_before_their_sale(pump, gateway):
    assert [offline(pump, gateway, it, 5) for it in (CAR, PLATE)] == [5, 5]
    gateway.received.clear()
    assert not pump.sell(CAR).on_paper
    assert [it.method for it in gateway.received] == ["UploadSlips", "Record"]
    assert [it.waiting for it in pump.slips()] == [False, True]


@pytest.mark.parametrize("is_held", [True, False], ids=["held", "not decided"])
def test_a_slip_that_stays_uncounted_is_subtracted_online(pump, gateway, is_held):
    assert offline(pump, gateway, CAR, 10, or_less=is_held) == 10
    gateway.script |= {"Check": [allowing({})] * 4, "UploadSlips": [changed(outcome="SLIP_OUTCOME_NOT_DECIDED")] * 4}
    assert pump.check(CAR, 6).reason == pump.sell(CAR, 6).reason == "OVER_LIMIT"
    fitting = pump.sell(CAR, 5)
    assert fitting and not fitting.on_paper and pump.undo(fitting.request_id, CAR).undone
    rest = pump.sell(CAR, 15, or_less=True)
    assert rest.on_paper and rest.lines[0].quantity == 5


def test_a_denial_is_repeated_without_a_gateway_and_after_a_restart(weekly, pump, gateway):
    gateway.script["Record"] = [allowing({}, **DENIED | {"reason": "DENIAL_REASON_NOT_YOUR_DAY"})]
    sale_id = pump.sell(CAR, 5).request_id
    with open_pump(weekly) as restarted:
        assert offline(restarted, gateway, CAR, 5, request_id=sale_id) == "NOT_YOUR_DAY"
        with pytest.raises(quorate.RefusedError, match="belongs to another"):
            offline(restarted, gateway, CAR, 4, request_id=sale_id)


def test_a_grant_is_repeated_although_a_restored_ledger_would_give_more(pump, gateway):
    gateway.script["Record"] = [allowing({}, lines=[{"product": "petrol", "quantity": it}]) for it in ("3", "15")]
    sale_id = pump.sell(CAR, 40, or_less=True).request_id
    assert pump.sell(CAR, 40, or_less=True, request_id=sale_id).lines[0].quantity == 3
