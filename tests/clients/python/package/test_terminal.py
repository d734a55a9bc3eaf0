"""Sessions, retries and failover."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from importlib.resources import files

import grpc
import pytest
from scripted import CITIZEN, bare, changed, error

import quorate
from quorate import _connection
from quorate import _limits as limits
from quorate.v1 import ration_pb2 as ration


def test_the_installed_package_has_its_types():
    package = files("quorate")
    assert "site-packages" in str(package)
    assert all((package / name).is_file() for name in ("py.typed", "v1/ration_pb2.pyi", "v1/ration_pb2_grpc.pyi"))


def test_a_sale_sends_what_was_asked_for(terminal, gateway):
    sale = terminal.sell(f" {CITIZEN}\r\n", 2, product="child", proxy=quorate.Proxy("age", "990101-2970013"))
    assert sale and sale.remaining == 1
    assert gateway.requests("Record") == [
        ration.RecordRequest(
            request_id=str(sale.request_id),
            citizen={"scheme": "KR-RRN", "number": "8503031970011"},
            program="mask",
            quantity=2,
            product="child",
            proxy={"ground": "age", "buyer": {"scheme": "KR-RRN", "number": "9901012970013"}},
        )
    ]
    assert not terminal.last_login.token and not terminal.last_login.paper_list_key


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (changed(verdict={"decision": "DECISION_DENIED", "reason": "DENIAL_REASON_OVER_LIMIT"}), "OVER_LIMIT"),
        (changed(undone_at={"seconds": 1}), "UNDONE"),
        (changed(settled_at={"seconds": 1}), "SETTLED"),
        (changed(settled_at={"seconds": 1}, undone_at={"seconds": 1}), "SETTLED"),
        (changed(settled_at={"seconds": 1}, undone_at={"seconds": 2}), "UNDONE"),
    ],
)
def test_denied_settled_and_undone_sales_are_false(terminal, gateway, answer, reason):
    gateway.script["Record"] = [answer]
    sale = terminal.sell(CITIZEN)
    assert (bool(sale), sale.granted, sale.reason) == (False, False, reason)


@pytest.mark.parametrize("quantity", [0, -1, 2**32, 1.5, True, "2"])
def test_an_impossible_quantity_is_not_sent(terminal, gateway, quantity):
    with pytest.raises(quorate.RefusedError, match="whole number"):
        terminal.sell(CITIZEN, quantity)
    assert not gateway.received


@pytest.mark.parametrize(
    "failure",
    [
        error("OUTCOME_UNKNOWN", 0),
        error("SHARD_UNAVAILABLE", 0),
        error("OF_A_LATER_RELEASE", 0),
        error("SESSION_EXPIRED"),
        bare(grpc.StatusCode.UNAVAILABLE),
    ],
)
def test_a_retry_is_the_same_request(terminal, gateways, failure):
    gateways[0].script["Record"] = [failure]
    assert terminal.sell(CITIZEN)
    first, second = [request for gateway in gateways for request in gateway.requests("Record")]
    assert first == second


def test_a_refusal_is_not_repeated(terminal, gateway):
    gateway.script["Record"] = [error("INVALID_FIELD", field="product")]
    with pytest.raises(quorate.RefusedError) as raised:
        terminal.sell(CITIZEN)
    assert (raised.value.reason, raised.value.field, len(gateway.requests("Record"))) == ("INVALID_FIELD", "product", 1)


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ([error("SHARD_UNAVAILABLE", 99)], quorate.UnavailableError),
        ([error("INTERNAL")], quorate.OutcomeUnknownError),
        ([changed(request_id="another")], quorate.OutcomeUnknownError),
        ([error("OUTCOME_UNKNOWN", 0), error("SHARD_UNAVAILABLE", 99)], quorate.OutcomeUnknownError),
        ([error("OUTCOME_UNKNOWN", 0), error("DEVICE_REVOKED")], quorate.OutcomeUnknownError),
        ([error("OUTCOME_UNKNOWN", 0), error("SESSION_EXPIRED"), error("SESSION_EXPIRED")], quorate.OutcomeUnknownError),
        ([error("OUTCOME_UNKNOWN", 0), error("REQUEST_ID_CONFLICT")], quorate.RefusedError),
    ],
)
def test_an_unknown_outcome_is_not_a_failure(terminal, gateways, gateway, script, expected):
    gateways[1].script["Record"] = gateway.script["Record"] = list(script)
    with pytest.raises(expected) as raised:
        terminal.sell(CITIZEN)
    if expected is quorate.OutcomeUnknownError:
        assert str(raised.value.request_id) == gateway.requests("Record")[0].request_id


def test_a_refused_connection_has_recorded_nothing(terminal, outage):
    terminal.log_in()
    terminal.close()
    with outage(), pytest.raises(quorate.UnavailableError):
        terminal.sell(CITIZEN)
    assert terminal.sell(CITIZEN)


def test_the_delay_of_an_overload_is_kept(terminal, gateway):
    gateway.script["Record"] = [error("OVERLOADED", 0.3)]
    assert terminal.sell(CITIZEN)
    first, second = [it.at for it in gateway.received if it.method == "Record"]
    assert second - first >= 0.3


def test_a_long_overload_holds_back_later_calls(terminal, gateways):
    gateways[0].script["Record"] = [error("OVERLOADED", 99)]
    for call in (terminal.sell, terminal.check):
        with pytest.raises(quorate.UnavailableError) as raised:
            call(CITIZEN)
        assert raised.value.reason == "OVERLOADED" and raised.value.retry_after > 30
    with pytest.raises(quorate.UnavailableError) as raised:
        terminal.upload([], print)
    assert raised.value.retry_after > 30
    assert [it.method for it in gateways[0].received + gateways[1].received] == ["GetChallenge", "OpenSession", "Record"]


def test_a_pause_holds_back_customers_and_uploads_but_no_other_call(terminal, gateway):
    gateway.script["Record"] = [lambda context, _: context.send_initial_metadata([("quorate-pause-ms", "999999")])]
    assert terminal.sell(CITIZEN)
    for call in (terminal.sell, terminal.check, lambda _: terminal.upload([], print)):
        with pytest.raises(quorate.UnavailableError) as raised:
            call(CITIZEN)
        assert raised.value.reason == "OVERLOADED" and raised.value.retry_after <= 120
    terminal.rules()
    assert [it.method for it in gateway.received][2:] == ["Record", "GetRules"]


@pytest.mark.parametrize("is_rejected", [True, False])
def test_the_latest_sale_or_rejection_says_how_long_uploads_pause(terminal, gateway, is_rejected):
    headers = [("quorate-upload-pause-ms", "99999999")]
    if is_rejected:
        gateway.script["Check"] = [error("OVERLOADED", 0, headers)]
    else:
        gateway.script["Record"] = [lambda context, _: context.send_initial_metadata(headers)]
        assert terminal.sell(CITIZEN)
    assert terminal.check(CITIZEN)
    with pytest.raises(quorate.UnavailableError) as raised:
        terminal.upload([], print)
    assert 120 < raised.value.retry_after <= 600 and not gateway.requests("UploadSlips")
    assert terminal.sell(CITIZEN)
    terminal.upload([], print)


def test_retries_are_limited_by_a_budget(terminal, gateways, monkeypatch):
    monkeypatch.setattr(limits, "BACKOFF_SECONDS_MAX", 0)
    gateways[0].script["Check"] = gateways[1].script["Check"] = [error("SHARD_UNAVAILABLE", 0)] * 100
    for _ in range(5):
        with pytest.raises(quorate.UnavailableError):
            terminal.check(CITIZEN)
    assert sum(len(it.requests("Check")) for it in gateways) == 5 + limits.RETRIES_SAVED_MAX


@pytest.mark.parametrize("is_stopped", [True, False])
def test_the_session_moves_to_the_next_gateway(terminal, gateways, is_stopped):
    terminal.log_in()
    gateways[0].script["Record"] = [error("SHARD_UNAVAILABLE", 99, gateway_not_ready="true")]
    if is_stopped:
        gateways[0].stop()
    assert terminal.sell(CITIZEN) and terminal.sell(CITIZEN)
    assert [(it.method, it.token) for it in gateways[1].received] == [("Record", "Bearer token-0")] * 2


@pytest.mark.parametrize("reason", ["OUTCOME_UNKNOWN", "SHARD_UNAVAILABLE"])
def test_a_gateway_that_fails_a_sale_is_left_but_not_the_next_one_too(terminal, gateways, reason):
    for gateway in gateways:
        gateway.script["Record"] = [error(reason, 0)]
    sale = terminal.sell(CITIZEN)
    sent = [[it.request_id for it in gateway.requests("Record")] for gateway in gateways]
    assert sale and sent == [[str(sale.request_id)], [str(sale.request_id)] * 2]


def test_a_gateway_that_was_overloaded_is_not_left_for_a_failure(terminal, gateways):
    gateways[0].script["Record"] = [error("OVERLOADED", 0), error("OUTCOME_UNKNOWN", 0)]
    assert terminal.sell(CITIZEN) and not gateways[1].received


def test_a_lost_shard_is_no_outage_although_the_next_gateway_is_down(terminal, gateways, monkeypatch):
    terminal.log_in()
    gateways[0].script["Check"] = [error("SHARD_UNAVAILABLE", 0)]
    gateways[1].stop()
    # No time is left after the pause that follows the second attempt.
    monkeypatch.setattr(_connection, "_pause", lambda attempt, _: 0 if attempt == 1 else 99)
    with pytest.raises(quorate.UnavailableError) as raised:
        terminal.check(CITIZEN)
    assert raised.value.reason == "SHARD_UNAVAILABLE"
    assert terminal.check(CITIZEN)


def test_a_late_refusal_counts_although_the_next_gateway_is_being_asked(terminal, gateways, monkeypatch):
    terminal.log_in()
    second_is_asked, has_ended = threading.Event(), threading.Event()
    deny = changed(verdict={"decision": "DECISION_DENIED", "reason": "DENIAL_REASON_OVER_LIMIT"})
    gateways[0].script["Record"] = [lambda *step: (second_is_asked.wait(60), deny(*step))]
    gateways[1].script["Record"] = [lambda *_: (second_is_asked.set(), has_ended.wait(60))]
    monkeypatch.setattr(_connection, "_timeout", lambda call, has_untried, _: 0.2 if has_untried else call.seconds_left())
    try:
        assert terminal.sell(CITIZEN).reason == "OVER_LIMIT"
    finally:
        has_ended.set()


@pytest.mark.parametrize(("script", "token"), [([], "Bearer token-1"), ([error("SHARD_UNAVAILABLE", 99)], "Bearer token-0")])
def test_a_session_is_renewed_early_and_kept_if_that_fails(terminal, gateway, monkeypatch, script, token):
    monkeypatch.setattr(limits, "RENEWAL_SECONDS", 30)
    gateway.session_seconds = -1
    terminal.log_in()
    gateway.script["OpenSession"] = list(script)
    gateway.session_seconds = 3600
    assert terminal.sell(CITIZEN) and terminal.sell(CITIZEN)
    assert [it.token for it in gateway.received if it.method == "Record"] == [token] * 2
    assert len(gateway.requests("OpenSession")) == 2


def test_threads_share_one_login_even_with_a_wrong_clock(terminal, gateway):
    gateway.ahead = -86400
    gateway.script["OpenSession"] = [lambda *_: time.sleep(0.1)]
    with ThreadPoolExecutor(8) as threads:
        assert all(threads.map(terminal.sell, [CITIZEN] * 16))
    assert len(gateway.requests("OpenSession")) == 1


def test_stock_is_that_of_the_own_program_and_not_of_the_default(terminal, gateway):
    terminal.stock.receive(5)
    assert gateway.requests("ReceiveStock")[0].product == "adult"
