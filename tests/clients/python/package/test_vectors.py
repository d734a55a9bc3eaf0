"""The vectors that all languages share."""

import json
from datetime import datetime
from decimal import Decimal
from uuid import UUID, uuid4

import pytest
from cryptography.hazmat.primitives import hpke
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from google.protobuf.json_format import ParseDict
from scripted import ROOT

from quorate import Card, InvalidIdError, Line, NationalId
from quorate._allowances import to_remember
from quorate._clock import KnownClock
from quorate._offline_rule import decide
from quorate._sale import Order
from quorate._signing import seal, sign_challenge, sign_slip
from quorate._visits import Customer, Visit
from quorate.v1.ration_pb2 import IdCheck, IdSchemeDefinition, OpenSessionResponse, ProgramSummary, RulePeriod, Verdict
from quorate.v1.slips_pb2 import Slip


def vectors(name, cases="cases"):
    """Runs a test for each case, which also has the values that the cases share."""
    shared = json.loads((ROOT / f"proto/vectors/{name}.json").read_text(encoding="utf-8"))
    assert shared[cases]
    return pytest.mark.parametrize("case", [pytest.param(shared | case, id=case.get("note")) for case in shared[cases]])


def device_key(case):
    return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(case["device_private_key"]))


@vectors("ids")
def test_ids(case):
    assert NationalId.normalize(case["typed"]) == case["normalized"]
    try:
        read = NationalId(case["typed"], case["scheme"])
        read.require_born(datetime.fromisoformat(case["now"]))
        result = {"birth_year": read.birth_year, "id_digit": read.id_digit, "check_digit_fits": read.check_digit_fits}
        shown = repr(read)
    except InvalidIdError as error:
        result, shown = {"fault": error.fault}, repr(error)
    assert result == case["result"]
    assert not case["normalized"] or case["normalized"][:6] not in shown


@vectors("defined-ids")
def test_defined_ids(case):
    scheme = case["schemes"][case["scheme"]]
    checks = [
        IdCheck(kind=f"KIND_{it.upper()}") if isinstance(it, str) else IdCheck(kind="KIND_WEIGHTED", **it)
        for it in scheme.get("check", [])
    ]
    try:
        read = NationalId(case["typed"], IdSchemeDefinition(name="TEST", shapes=scheme["shapes"], checks=checks))
        assert read.number == case["normalized"]
        result, shown = {"id_digit": read.id_digit}, repr(read)
    except InvalidIdError as error:
        result, shown = {"fault": error.fault}, repr(error)
    assert result == case["result"]
    assert not case["normalized"] or case["normalized"] not in shown


@vectors("cards")
def test_cards(case):
    card = Card(case["text"])
    assert (card.program, card.holder_class, card.members, card.serial, card.id_digit) == tuple(
        case[name] for name in ("program", "class", "members", "serial", "id_digit")
    )
    assert bytes(card).hex() == case["bytes"] and card.is_signed_by(map(bytes.fromhex, case["public_keys"]))
    assert all(Card.is_meant(it) and Card(it).number == case["cases"][0]["text"] for it in case["typed"])
    assert case["text"][4:12] not in repr(card)


@vectors("cards", "invalid")
def test_invalid_cards(case):
    if case["fault"] == "not-a-card":
        with pytest.raises(InvalidIdError, match="scan it again"):
            Card(case["text"])
    else:
        card = Card(case["text"])
        is_signed = card.is_signed_by(map(bytes.fromhex, case["public_keys"]))
        assert (is_signed, card.program == case["program"]) == (
            (True, False) if case["fault"] == "other-program" else (False, True)
        )


@vectors("login")
def test_login(case):
    assert sign_challenge(device_key(case), bytes.fromhex(case["challenge"])).hex() == case["signature"]


@vectors("slips")
def test_slips(case):
    slip = Slip(**case["slip"] | {"sealed_citizen": bytes.fromhex(case["slip"]["sealed_citizen"])})
    sign_slip(device_key(case), slip)
    assert slip.signature.hex() == case["signature"]


@vectors("sealing")
def test_sealing(case):
    citizen = Card(case["number"]) if case["scheme"] == "CARD" else NationalId(case["number"], case["scheme"])
    ours = seal(citizen, UUID(case["request_id"]), bytes.fromhex(case["gateway_public_key"]))
    assert ours.sealing_key_id == case["sealing_key_id"]
    suite = hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.CHACHA20_POLY1305)
    key = X25519PrivateKey.from_private_bytes(bytes.fromhex(case["gateway_private_key"]))
    for sealed in (bytes.fromhex(case["sealed"]), ours.sealed):
        assert suite.decrypt(sealed, key, info=bytes.fromhex(case["info"])).hex() == case["plaintext"]


@vectors("clock")
def test_clock(case):
    known = KnownClock(case["ahead_ms"] / 1000, case["answered_at_ms"] / 1000)
    found = known.ledger_time(case["steady_ms"] / 1000, case["machine_ms"] / 1000, is_whole=case.get("is_whole", False))
    assert (found.now, found.impossible) == (case["now_ms"] / 1000, case["impossible_ms"] and case["impossible_ms"] / 1000)


@vectors("offline-rule")
def test_offline_rule(case):
    def lines(listed):
        return tuple(Line(it["product"], Decimal(it["quantity"])) for it in listed)

    def seconds(text):
        return datetime.fromisoformat(text).timestamp()

    program = ParseDict(case["program"], ProgramSummary())
    period = case["period"] and ParseDict(case["periods"][case["period"]], RulePeriod())
    answer = to_remember(ParseDict(case["verdicts"].get(case["verdict"], {}), Verdict()), program, [])
    visits = [
        Visit(sale_id=uuid4(), program=program.id, holder=b"", sold_at=seconds(it["soldAt"]), lines=lines(it["lines"]))
        for it in case["sales"]
    ]
    or_less, exception = case.get("orLess", False), case.get("exception", "")
    order = Order(NationalId(case["id"], "KR-RRN"), lines(case["lines"]), program.id, None, None, or_less, exception)
    decision = decide(order, OpenSessionResponse(programs=[program]), period, Customer(visits, answer), seconds(case["now"]))
    assert decision.reason == case["reason"]
    assert case["reason"] or decision.lines == lines(case["granted"])
