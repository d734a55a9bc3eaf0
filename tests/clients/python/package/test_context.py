"""Context files and enrollment."""

import pytest
from scripted import CITIZEN, certificate, error

import quorate


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_context_may_be_saved_on_windows(context, encoding, monkeypatch):
    context.write_text(context.read_text(), encoding=encoding, newline="\r\n")
    monkeypatch.setenv("QUORATE_CONTEXT", str(context))
    loaded = quorate.Context.load()
    assert (loaded.program, loaded.device, loaded.journal) == ("mask", "till-1", context.parent / "slips.journal.sqlite")


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("[terminal]", "", r"no \[terminal\]"),
        ('site = "1"', "site = 1", "`terminal.site` must be a text"),
        ('device = "till-1"', "", "`terminal.device` is missing"),
        ("[terminal]", '[terminal]\njurnal = "kept"', "`terminal.jurnal` is not known"),
        ("mask", "Mask", "`program` must be 1 to 32 lower-case"),
        ('"mask"', "mask", "line 3"),
        ("127.0.0.1", "https://127.0.0.1", "`gateways` must be a list"),
        ("ca.pem", "sealing.key", "not a certificate"),
        ("device.key", "ca.pem", "64 hexadecimal digits"),
        ("device.key", "gone.key", "gone.key: cannot be read"),
    ],
)
def test_a_mistake_is_named(context, old, new, message):
    context.write_text(context.read_text().replace(old, new))
    with pytest.raises(quorate.ContextError, match=message):
        quorate.Context.load(context)


@pytest.mark.parametrize(
    ("days", "warning"), [([31], ""), ([-1, 31], ""), ([29], "authority expires on"), ([-1], "authority expired on")]
)
def test_authorities_that_all_end_soon_are_warned_about(context, caplog, days, warning):
    (context.parent / "ca.pem").write_bytes(b"".join(certificate(it)[1] for it in days))
    quorate.Context.load(context)
    assert [warning in it for it in caplog.messages] == ([True] if warning else [])


def test_without_a_program_the_default_is_used_also_in_an_outage(context, gateway, outage):
    context.write_text(context.read_text().replace('program = "mask"', ""))
    with outage(), quorate.PointOfSale.open(context) as till:
        assert till.rule() is None
        with pytest.raises(quorate.UnavailableError):
            till.sell(CITIZEN)
    with quorate.Terminal.open(context, timeout=30) as terminal:
        assert terminal.sell(CITIZEN) and terminal.rules() and terminal.stock.receive(1) is not None
    assert gateway.requests("GetRules")[0].program == gateway.requests("ReceiveStock")[0].product == "rice"
    for _ in range(2):
        with quorate.PointOfSale.open(context, timeout=30) as till:
            assert till.sell(CITIZEN) and till.rule()
        gateway.programs.reverse()
    assert [it.program for it in gateway.requests("Record")] == ["rice", "rice", "mask"]
    with outage(), quorate.PointOfSale.open(context) as till:
        assert till.sell(CITIZEN).on_paper and till.slips()[0].slip.program == "mask"


def test_a_key_that_others_can_read_is_refused(context):
    (context.parent / "device.key").chmod(0o644)
    with pytest.raises(quorate.ContextError, match="chmod 600"):
        quorate.Context.load(context)


def test_an_interrupted_enrollment_is_repeated_with_its_key(context, gateway):
    def enroll():
        return quorate.enroll(
            "code\n", context.parent / "new", gateways=[gateway.address], ca=context.parent / "ca.pem", timeout=30
        )

    gateway.script["EnrollWithCode"] = [error("INTERNAL")]
    with pytest.raises(quorate.UnavailableError):
        enroll()
    enrolled = quorate.Context.load(enroll())
    assert (enrolled.device, enrolled.program) == ("till-2", "rice")
    assert [it.public_key for it in gateway.requests("EnrollWithCode")] == [enrolled.key.public_key().public_bytes_raw()] * 2
    with pytest.raises(quorate.ContextError, match="enrolled already"):
        enroll()
