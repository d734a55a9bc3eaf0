"""Two scripted gateways, and terminals that call them."""

from contextlib import contextmanager
from dataclasses import replace

import pytest
from fuel import CARDS, FUEL, LIMITS, open_pump
from scripted import CERTIFICATE, PORT_BASE, SEALING_KEY, Gateway

import quorate
from quorate import _limits as limits


@pytest.fixture
def gateways(monkeypatch):
    # A batch in the background would take the steps of a script at random moments.
    monkeypatch.setattr(limits, "BACKGROUND_BATCH", 0)
    both = [Gateway(PORT_BASE + 10), Gateway(PORT_BASE + 11)]
    yield both
    for gateway in both:
        gateway.stop()


@pytest.fixture
def gateway(gateways):
    return gateways[0]


@pytest.fixture
def context(gateways, tmp_path):
    (tmp_path / "ca.pem").write_bytes(CERTIFICATE)
    (tmp_path / "sealing.key").write_text(SEALING_KEY.hex())
    (tmp_path / "device.key").write_text("07" * 32 + "\n")
    (tmp_path / "device.key").chmod(0o600)
    path = tmp_path / "context.toml"
    path.write_text(
        f'gateways = {[it.address for it in gateways]}\nca = "ca.pem"\nprogram = "mask"\n'
        '[terminal]\nsite = "1"\ndevice = "till-1"\nkey = "device.key"\nsealing_key = "sealing.key"\n'
    )
    return path


@pytest.fixture
def terminal(context):
    with quorate.Terminal.open(context, timeout=30) as terminal:
        yield terminal


@pytest.fixture
def till(context):
    with quorate.PointOfSale.open(context, timeout=30) as till:
        yield till


@pytest.fixture
def fuel(context, gateways):
    for gateway in gateways:
        gateway.programs.append(FUEL)
        gateway.card_keys = [bytes.fromhex(it) for it in CARDS["public_keys"]]
        gateway.rule = {"limit": 60, "largest_sale": 100, "limits": [{"limit": it} for it in LIMITS]}
    return replace(quorate.Context.load(context), program="fuel", id_scheme="PLATE")


@pytest.fixture
def pump(fuel):
    with open_pump(fuel) as pump:
        pump.prepare()
        yield pump


@pytest.fixture
def outage(gateways, monkeypatch):
    """`with outage():` stops both gateways, and starts them again."""

    @contextmanager
    def stopped():
        with monkeypatch.context() as patch:
            # No time is left for a second round of attempts.
            patch.setattr(limits, "ATTEMPT_SECONDS_MIN", 60)
            for gateway in gateways:
                gateway.stop()
            yield
        for gateway in gateways:
            gateway.start()

    return stopped
