"""A slip is uploaded after the settlements and undos that make room for it."""

import grpc
import pytest
from fuel import CAR, HOUSEHOLD, NO_LEADER, PLATE, UNKNOWN, refusing
from scripted import bare, error

from quorate import _limits as limits


def sent(gateway):
    """The uploads, settlements and voids since the last call, each with its sale."""
    calls = [it for it in gateway.received if it.method in ("UploadSlips", "Settle", "Void")]
    gateway.received.clear()
    return [(it.method, getattr(it.request, "sale_request_id", it.request.request_id)) for it in calls]


def on_paper(pump, gateway, holder, quantity, failure=NO_LEADER):
    with gateway.failing(failure):
        sale = pump.sell(holder, quantity)
    assert sale.on_paper
    return str(sale.request_id)


def settled_in_vain(pump, gateway, holder):
    """An online sale whose settlement waits."""
    sale_id = pump.sell(holder, 15, or_less=True).request_id
    gateway.script["Settle"] = [NO_LEADER]
    assert pump.settle(sale_id, None, 4).waiting
    return str(sale_id)


def test_corrections_of_online_sales_precede_the_slips(pump, gateway):
    settled, undone = settled_in_vain(pump, gateway, CAR), str(pump.sell(PLATE, 15).request_id)
    gateway.script["Void"] = [NO_LEADER]
    assert pump.undo(undone, PLATE).waiting
    slips = [("UploadSlips", on_paper(pump, gateway, it, 11)) for it in (CAR, PLATE)]
    sent(gateway)
    assert pump.hand_in().waiting == 0
    assert sent(gateway) == [("Settle", settled), ("Void", undone), *slips]


def test_the_undo_of_a_slip_precedes_the_next_slip(pump, gateway):
    first = on_paper(pump, gateway, CAR, 15, UNKNOWN)
    gateway.script["UploadSlips"] = [NO_LEADER]
    assert pump.undo(first).waiting
    second = on_paper(pump, gateway, CAR, 15)
    sent(gateway)
    assert pump.hand_in().waiting == 0
    assert sent(gateway) == [("UploadSlips", first), ("Void", first), ("UploadSlips", second)]


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_slip_that_replaces_a_settlement_precedes_later_sales(pump, gateway, is_interrupted):
    first, second = settled_in_vain(pump, gateway, CAR), on_paper(pump, gateway, CAR, 11)
    gateway.script["Settle"] = [refusing("TOO_LATE")]
    if is_interrupted:
        gateway.script["UploadSlips"] = [NO_LEADER] * 2
        assert pump.hand_in().waiting == 2
    sent(gateway)
    assert pump.hand_in().waiting == 0
    assert sent(gateway)[-2:] == [("UploadSlips", first), ("UploadSlips", second)]


@pytest.mark.parametrize("failure", [NO_LEADER, UNKNOWN, error("RECORD_SET_ASIDE")])
def test_a_settlement_that_cannot_be_sent_blocks_nothing(pump, gateway, failure):
    sales = [settled_in_vain(pump, gateway, it) for it in (CAR, PLATE, "zza-0005", "zza-0006", HOUSEHOLD)]
    slip = on_paper(pump, gateway, CAR, 11)
    sent(gateway)
    gateway.script["Settle"] = [failure] * 4
    report = pump.hand_in()
    assert report.waiting == 4 and report.error is not None
    assert sent(gateway) == [*(("Settle", it) for it in sales), ("UploadSlips", slip)]


def test_an_outage_is_not_waited_out_for_every_settlement(pump, gateways, gateway, monkeypatch):
    for number in range(limits.HAND_IN_UNANSWERED_MAX + 2):
        settled_in_vain(pump, gateway, f"zza-000{number}")
    slip = on_paper(pump, gateway, CAR, 11)
    sent(gateway)
    monkeypatch.setattr(limits, "ATTEMPT_SECONDS_MIN", 60)
    for it in gateways:
        it.script["Settle"] = [bare(grpc.StatusCode.UNAVAILABLE)] * 99
    assert pump.hand_in().error is not None
    calls = {call for it in gateways for call in sent(it)}
    assert ("UploadSlips", slip) in calls and len(calls) == limits.HAND_IN_UNANSWERED_MAX + 1


def test_settling_a_slip_first_sends_the_corrections_of_its_customer_only(pump, gateway):
    first, _ = (settled_in_vain(pump, gateway, it) for it in (CAR, PLATE))
    second = on_paper(pump, gateway, CAR, 11)
    sent(gateway)
    assert pump.settle(second, None, 10).settled
    assert sent(gateway) == [("Settle", first), ("UploadSlips", second), ("Settle", second)]
