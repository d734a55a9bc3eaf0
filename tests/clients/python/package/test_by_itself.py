"""What a point of sale does unasked: it uploads in the background, and stops at mistyped IDs."""

import threading
from uuid import uuid4

import pytest
from fuel import NO_LEADER
from scripted import CITIZEN, changed, error

import quorate
from quorate import _limits as limits

OTHER = "850504-1991415"
MISTYPED = "850303-1970013"


def write_slips(till, gateway, count):
    sales = []
    for _ in range(count):
        with gateway.failing(NO_LEADER):
            sales.append(str(till.sell(CITIZEN, override_stored_rule=True).request_id))
    return sales


def uploaded_after_a_sale(till, gateway):
    gateway.received.clear()
    assert not till.sell(OTHER).on_paper
    till._uploader.get().finish()
    return [it.request_id for it in gateway.requests("UploadSlips")]


@pytest.fixture
def slips(till, gateway, monkeypatch):
    """Three waiting slips, and batches of two."""
    monkeypatch.setattr(limits, "BACKGROUND_BATCH", 2)
    return write_slips(till, gateway, 3)


def test_each_online_answer_sends_one_batch_in_order(till, gateway, slips):
    assert [uploaded_after_a_sale(till, gateway) for _ in range(3)] == [slips[:2], slips[2:], []]
    assert all(it.recorded for it in till.slips())


def test_no_customer_waits_for_an_upload_and_hand_in_reports_it(till, gateway, slips):
    has_begun, may_answer = threading.Event(), threading.Event()
    gateway.script["UploadSlips"] = [lambda *_: (has_begun.set(), may_answer.wait(60))]
    assert till.check(OTHER) and has_begun.wait(60)
    assert not till.sell(OTHER).on_paper
    assert all(it.waiting for it in till.slips())
    may_answer.set()
    assert [it.request_id for it in till.hand_in().answers] == slips
    assert len(gateway.requests("UploadSlips")) == 3 and not till.hand_in().answers


@pytest.mark.usefixtures("slips")
def test_a_process_that_only_prepares_sends_a_batch_before_it_closes(context, till):
    with quorate.PointOfSale.open(context, timeout=30) as later:
        later.prepare()
    assert [it.waiting for it in till.slips()] == [False, False, True]


def test_a_pause_of_uploads_is_obeyed(till, gateway, slips):
    gateway.script["Record"] = [lambda context, _: context.send_initial_metadata([("quorate-upload-pause-ms", "60000")])]
    assert [uploaded_after_a_sale(till, gateway) for _ in range(2)] == [[], slips[:2]]


def test_a_failed_batch_keeps_its_place(till, gateway, slips, monkeypatch):
    gateway.script["UploadSlips"] = [error("OVERLOADED", 0)]
    with monkeypatch.context() as patch:
        patch.setattr(till.terminal._sessions.connection, "_pay_for_retry", lambda: False)
        assert uploaded_after_a_sale(till, gateway) == slips[:1]
    assert uploaded_after_a_sale(till, gateway) == slips[:2]


@pytest.mark.parametrize("pause", [0, 3600])
def test_rejected_slips_block_no_others_and_are_repeated_after_a_pause(till, gateway, slips, monkeypatch, pause):
    monkeypatch.setattr(limits, "BACKGROUND_RETRY_SECONDS", pause)
    gateway.script["UploadSlips"] = [changed(outcome="SLIP_OUTCOME_REJECTED", rejection="SLIP_REJECTION_IN_THE_FUTURE")] * 2
    assert [uploaded_after_a_sale(till, gateway) for _ in range(3)] == [slips[:2], slips[2:], [] if pause else slips[:2]]


@pytest.mark.usefixtures("slips")
def test_a_waiting_undo_is_sent_too(till, gateway):
    sale = till.sell(OTHER)
    till.hand_in()
    with gateway.failing(NO_LEADER):
        assert till.undo(sale.request_id, OTHER).waiting
    assert till.check(CITIZEN)
    till._uploader.get().finish()
    assert till.undos()[0].undone


def test_a_korean_number_with_another_check_digit_needs_a_confirmation(till, gateway, outage):
    assert not till.check(MISTYPED).check_digit_fits
    for sell in (till.sell, till.terminal.sell):
        with pytest.raises(quorate.UnconfirmedIdError):
            sell(MISTYPED)
        with pytest.raises(quorate.UnconfirmedIdError):
            sell(CITIZEN, proxy=quorate.Proxy("age", MISTYPED))
    assert not gateway.requests("Record")
    assert till.terminal.sell(MISTYPED, id_confirmed=True)
    assert till.terminal.sell(CITIZEN, proxy=quorate.Proxy("age", MISTYPED), id_confirmed=True)
    with outage():
        with pytest.raises(quorate.UnconfirmedIdError):
            till.sell(MISTYPED, override_stored_rule=True)
        assert not till.slips()
        assert till.sell(MISTYPED, request_id=(sale_id := uuid4()), id_confirmed=True).on_paper
        assert till.sell(MISTYPED, request_id=sale_id).repeated
    assert till.hand_in().waiting == 0


def test_a_mistyped_taiwanese_number_cannot_buy(till, gateway, outage):
    right, wrong = (quorate.NationalId(it, "TW-NID") for it in ("Y199999998", "Y199999990"))

    def is_refused(call, citizen, **options):
        with pytest.raises(quorate.InvalidIdError) as raised:
            call(citizen, program="rice", **options)
        return raised.type is quorate.InvalidIdError and raised.value.fault == "check-digit"

    assert all(is_refused(it.check, wrong) and is_refused(it.sell, wrong, id_confirmed=True) for it in (till, till.terminal))
    assert is_refused(till.sell, right, proxy=quorate.Proxy("age", wrong))
    assert not gateway.received
    assert till.sell(right, program="rice")
    # An earlier sale to such a number can still be undone.
    assert till.undo(uuid4(), wrong, program="rice").undone
    with outage():
        assert is_refused(till.sell, wrong, id_confirmed=True, override_stored_rule=True) and not till.slips()
