"""Sales on paper, their journal, and their undoing."""

import signal
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from datetime import UTC, datetime
from uuid import uuid4

import grpc
import pytest
from scripted import CITIZEN, ROOT, bare, changed, error

import quorate
from quorate import _limits as limits

# The gateway may have recorded the sale, and there is no time for another attempt.
UNKNOWN = error("OUTCOME_UNKNOWN", 99)
NO_LEADER = error("SHARD_UNAVAILABLE", 99)


def rejected(rejection):
    return changed(outcome="SLIP_OUTCOME_REJECTED", rejection=rejection)


def on_paper(till, gateway, failure=NO_LEADER, **options):
    with gateway.failing(failure):
        sale = till.sell(CITIZEN, **options)
    assert sale.granted and sale.on_paper
    return sale


def uploaded(gateways):
    return [slip for gateway in gateways for slip in gateway.requests("UploadSlips")]


def test_an_outage_is_bridged_and_handed_in(till, gateways, outage, monkeypatch):
    monkeypatch.setattr(limits, "HAND_IN_BATCH", 2)
    monkeypatch.setattr(limits, "FINISHED_KEPT", 1)
    with outage():
        sales = [till.sell(CITIZEN) for _ in range(5)]
        assert till.is_offline and all(sale.on_paper for sale in sales)
        report = till.hand_in()
        assert report.waiting == 5 and isinstance(report.error, quorate.UnavailableError)
    report = till.hand_in()
    assert (len(report.answers), report.waiting, report.error, till.is_offline) == (5, 0, None, False)
    assert [(it.sequence, it.request_id) for it in uploaded(gateways)] == [
        (n, str(it.request_id)) for n, it in enumerate(sales, 1)
    ]
    assert [(it.slip.sequence, it.recorded) for it in till.slips()] == [(5, True)]


def test_the_slip_of_an_unknown_sale_has_its_id(till, gateway):
    on_paper(till, gateway, UNKNOWN)
    assert till.slips()[0].slip.request_id == gateway.requests("Record")[0].request_id


def test_a_repeated_sale_has_one_slip(till, gateway):
    sale_id = on_paper(till, gateway, request_id=uuid4()).request_id
    again = till.sell(CITIZEN, request_id=sale_id)
    assert again.on_paper and again.repeated and len(till.slips()) == 1
    with pytest.raises(quorate.RefusedError, match="another slip"):
        till.sell(CITIZEN, 2, request_id=sale_id)


@pytest.mark.parametrize("failure", [error("INVALID_QUANTITY"), error("TOO_MANY_LOOKUPS", 99), error("DEVICE_REVOKED")])
def test_paper_does_not_evade_a_refusal(till, gateway, failure):
    gateway.script["Record"] = [failure]
    with pytest.raises((quorate.RefusedError, quorate.UnavailableError)):
        till.sell(CITIZEN)
    assert not till.slips()


def test_a_request_id_may_be_text_also_in_an_outage(till, outage):
    sale_id = uuid4()
    with outage():
        assert till.sell(CITIZEN, request_id=str(sale_id)).request_id == sale_id
        with pytest.raises(quorate.RefusedError, match="UUID"):
            till.sell(CITIZEN, request_id="sale-17")


def test_the_limit_on_lookups_lasts_until_a_customer_is_served(till, gateway):
    gateway.script["Record"] = [error("TOO_MANY_LOOKUPS", 99), NO_LEADER]
    for _ in range(2):
        with pytest.raises(quorate.UnavailableError, match="too many people"):
            till.sell(CITIZEN)
    assert not till.sell(CITIZEN).on_paper
    on_paper(till, gateway)


def test_a_revocation_lasts_until_a_gateway_accepts_the_device(context, gateway, outage):
    gateway.script["Record"] = [error("DEVICE_REVOKED")]
    with quorate.PointOfSale.open(context, timeout=30) as till, pytest.raises(quorate.RefusedError):
        till.sell(CITIZEN)
    with quorate.PointOfSale.open(context, timeout=30) as till:
        with outage(), pytest.raises(quorate.RefusedError, match="DEVICE_REVOKED"):
            till.sell(CITIZEN)
        till.prepare()
        with outage():
            assert till.sell(CITIZEN).on_paper


@pytest.mark.parametrize(
    ("answer", "waits"),
    [
        (changed(outcome="SLIP_OUTCOME_NOT_DECIDED"), True),
        (changed(outcome=99), True),
        (rejected("SLIP_REJECTION_UNREADABLE_ID"), True),
        (rejected(99), True),
        (rejected("SLIP_REJECTION_MALFORMED"), False),
        (changed(outcome="SLIP_OUTCOME_AWAITS_CONFIRMATION"), False),
    ],
)
def test_a_slip_waits_until_its_outcome_is_final(till, gateway, answer, waits):
    on_paper(till, gateway)
    on_paper(till, gateway)
    gateway.script["UploadSlips"] = [answer]
    assert till.hand_in().waiting == waits
    assert till.hand_in().waiting == 0
    first, _second, *again = gateway.requests("UploadSlips")
    assert again == [first] * waits


def test_a_broken_upload_goes_on_with_the_unanswered_slips(till, gateways):
    for _ in range(3):
        on_paper(till, gateways[0])
    gateways[0].script["UploadSlips"] = [changed(), bare(grpc.StatusCode.UNAVAILABLE)]
    assert till.hand_in().waiting == 0
    assert [it.sequence for it in gateways[1].requests("UploadSlips")] == [2, 3]


def test_a_slip_that_never_left_is_withdrawn(till, gateway):
    sale = on_paper(till, gateway)
    assert till.undo(sale.request_id).undone
    assert till.sell(CITIZEN, request_id=sale.request_id).reason == "UNDONE"
    on_paper(till, gateway)
    till.hand_in()
    assert [it.sequence for it in gateway.requests("UploadSlips")] == [2] and not gateway.requests("Void")


def test_a_slip_that_may_be_recorded_is_handed_in_before_its_void(context, gateway):
    with quorate.PointOfSale.open(context, timeout=30) as till:
        sale = on_paper(till, gateway, UNKNOWN)
        gateway.script["UploadSlips"] = [changed(outcome="SLIP_OUTCOME_NOT_DECIDED")]
        assert till.undo(sale.request_id).waiting and not gateway.requests("Void")
    with quorate.PointOfSale.open(context, timeout=30) as till:
        gateway.script["Void"] = [UNKNOWN]
        assert till.hand_in().waiting == 1
        [undo] = till.hand_in().undos
    first, second = gateway.requests("Void")
    assert undo.undone and first == second and first.sale_request_id == str(sale.request_id)


def test_a_slip_of_a_sale_that_was_undone_elsewhere_is_a_problem_only_at_first(till, gateway):
    lost, _ = (on_paper(till, gateway).request_id for _ in range(2))
    undone = changed(outcome="SLIP_OUTCOME_DUPLICATE", undone_at={"seconds": 1})
    gateway.script["UploadSlips"] = [undone, changed(), undone, undone]
    for again in (False, True):
        till.hand_in(again=again)
        assert [(it.sale_id, it.kind) for it in till.problems()] == [(lost, "UNDONE_ELSEWHERE")]
    assert till.undo(lost).undone and not till.problems()


def test_the_undo_of_a_conflicting_slip_voids_no_other_sale(till, gateway):
    sale = on_paper(till, gateway, UNKNOWN)
    gateway.script["UploadSlips"] = [rejected("SLIP_REJECTION_REQUEST_ID_CONFLICT")]
    assert till.undo(sale.request_id).undone and not gateway.requests("Void")


def test_an_unknown_sale_without_goods_is_undone(till, gateway):
    till.prepare()
    gateway.script["Record"] = [UNKNOWN]
    sale = till.sell(CITIZEN, 3)
    assert sale.reason == "QUANTITY_TOO_LARGE"
    till.hand_in()
    assert [it.sale_request_id for it in gateway.requests("Void")] == [str(sale.request_id)]


OTHER_DAY = {"day_digits": {"of_birth_year": True, "digits": [4, 9]}}
AGE = {"proxies": [{"ground": "age", "born_last": 1940}, {"ground": "family"}]}
FAMILY = {"proxy": quorate.Proxy("family", "990101-2970013")}


@pytest.mark.parametrize(
    ("rule", "order", "reason"),
    [
        ({}, {"quantity": 2}, None),
        ({"closed": "DENIAL_REASON_PROGRAM_CLOSED"}, {}, "PROGRAM_CLOSED"),
        ({"limit": 1}, {"quantity": 2}, "OVER_LIMIT"),
        ({"limit": 1, "birth_year_limits": [{"born_first": 1985, "limit": 2}]}, {"quantity": 2}, None),
        (OTHER_DAY, {}, "NOT_YOUR_DAY"),
        ({"day_digits": {"digits": [1]}}, {}, None),
        (AGE, {"proxy": quorate.Proxy("age")}, "PROXY_NOT_ALLOWED"),
        (AGE | OTHER_DAY, FAMILY, "NOT_YOUR_DAY"),
        (AGE | OTHER_DAY | {"proxy_either_day": True}, FAMILY, None),
        ({}, {"citizen": quorate.NationalId("A123456789", "TW-NID")}, "ID_SCHEME_NOT_ACCEPTED"),
    ],
)
def test_the_stored_rule_decides_offline(context, gateway, outage, rule, order, reason):
    gateway.rule |= rule
    with quorate.PointOfSale.open(context, timeout=30) as till:
        till.prepare()
    order = {"citizen": CITIZEN} | order
    with outage(), quorate.PointOfSale.open(context) as till:
        assert till.check(**order).reason == till.sell(**order).reason == reason
        assert len(till.slips()) == (reason is None)


@pytest.mark.parametrize(
    "order", [{"citizen": "990101-3970011"}, {"program": "soap"}, {"product": "x"}, {"proxy": quorate.Proxy("")}]
)
def test_no_slip_is_written_that_can_never_be_recorded(till, outage, order):
    till.prepare()
    with outage(), pytest.raises(quorate.RefusedError):
        till.sell(**{"citizen": CITIZEN} | order)
    assert not till.slips() and not till.hand_in().error


def test_the_clerk_can_override_the_stored_rule(till, gateway):
    till.prepare()
    on_paper(till, gateway, quantity=9, override_stored_rule=True)


def test_without_a_rule_for_today_the_clerk_decides(till, gateway):
    till.prepare()
    gateway.script["GetRules"] = [lambda _context, answer: answer.ClearField("periods")] * 2
    till.prepare()
    assert till.rule() is None
    on_paper(till, gateway, quantity=9)


def test_a_slip_has_the_time_of_the_ledger(till, gateway):
    gateway.ahead = 7 * 86400
    assert not till.sell(CITIZEN).on_paper
    assert not on_paper(till, gateway).time_is_wrong
    assert till.slips()[0].slip.sold_at.seconds == pytest.approx(time.time() + gateway.ahead, abs=600)


def test_the_time_of_a_slip_can_be_corrected(till, gateway, monkeypatch):
    till.prepare()
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: 86400.0)
        patch.setattr(type(till), "is_offline", True)
        sale = till.sell(CITIZEN)
    assert sale.time_is_wrong
    wrong, now = till.slips()[0].slip, datetime.now(UTC)
    till.correct_time(sale.request_id, now)
    right = till.slips()[0].slip
    assert right.sold_at.ToDatetime(UTC) == now and not right.HasField("answered_at") and right.signature != wrong.signature


def test_slips_survive_a_kill_and_hide_their_ids(context, gateway):
    gateway.script["Record"] = [NO_LEADER] * 3
    command = [sys.executable, ROOT / "gateway/python/examples/till.py"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env={"QUORATE_CONTEXT": str(context)}, **pipes) as process:
        print(f"{CITIZEN} 1\n" * 3, end="", file=process.stdin, flush=True)
        answers = [process.stdout.readline() for _ in range(3)]
        process.send_signal(signal.SIGKILL)
    for file in context.parent.glob("slips.journal*"):
        assert file.stat().st_mode & 0o077 == 0
        assert not any(secret in file.read_bytes() for secret in (b"850303", b"1970011", b"token", b"secret"))
    with quorate.PointOfSale.open(context) as till:
        assert [f"sold on paper {it.request_id}\n" for it in till.slips()] == answers


def test_a_journal_that_cannot_be_written_sells_only_online(till, gateway):
    till._journal._database._connection.execute("PRAGMA query_only = ON")
    assert till.sell(CITIZEN)
    for failure, expected in ((NO_LEADER, quorate.JournalError), (UNKNOWN, quorate.OutcomeUnknownError)):
        gateway.script["Record"] = [failure]
        with pytest.raises(expected):
            till.sell(CITIZEN)


@pytest.mark.parametrize(
    ("change", "message"),
    [("PRAGMA user_version = 5", "format 5"), ("PRAGMA application_id = 1", "not a journal"), (None, "malformed|damaged")],
)
def test_a_journal_that_cannot_be_read_is_left_as_it_is(context, change, message):
    quorate.PointOfSale.open(context).close()
    path = quorate.Context.load(context).journal
    if change:
        with closing(sqlite3.connect(path)) as database:
            database.execute(change)
    else:
        path.write_bytes(path.read_bytes()[:5000])
    before = path.read_bytes()
    with pytest.raises(quorate.JournalError, match=message):
        quorate.PointOfSale.open(context)
    assert path.read_bytes() == before


def test_a_journal_of_format_1_opens(context, gateway):
    with closing(sqlite3.connect(quorate.Context.load(context).journal)) as database:
        database.executescript((ROOT / "tests/clients/python/package/journal-1.sql").read_text())
    with quorate.PointOfSale.open(context, timeout=30) as till:
        report = till.hand_in()
    assert (len(report.answers), len(report.undos), report.waiting) == (2, 1, 0)
    assert [it.quantity for it in gateway.requests("UploadSlips")] == [1, 2]
