"""The package and the examples of its manual, against `quorate demo`."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import replace
from decimal import Decimal
from pathlib import Path
from uuid import uuid4

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from scripted import PORT_BASE, ROOT, with_check_digit

import quorate
from quorate import _limits as limits
from quorate.v1 import slips_pb2 as slips
from quorate.v1 import stock_pb2 as stock


class Demo:
    def __init__(self, directory, processes):
        self.directory = directory
        self.context = quorate.Context.load(directory / "quorate-demo/context.toml")
        self.gateways = [pid for name, pid in sorted(processes.items()) if name.startswith("gateway")]

    def admin(self, *arguments):
        command = [os.environ["QUORATE"], "--output=json", "--timeout=60s", "admin", *arguments]
        return json.loads(subprocess.run(command, cwd=self.directory, stdout=subprocess.PIPE, check=True).stdout)

    def add_fuel(self):
        """The program of the manual, which is in its YAML block."""
        manual = (ROOT / "docs/terminals/python.md").read_text()
        (self.directory / "fuel.yaml").write_text(re.findall(r"```yaml\n(.*?)```", manual, re.DOTALL)[0])
        self.admin("program", "apply", "fuel.yaml")


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    directory = tmp_path_factory.mktemp("demo")
    command = [os.environ["QUORATE"], "--output=json", "demo", "--gateways=2", "--shards=2", f"--port-base={PORT_BASE}"]
    with subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as process:
        try:
            ready = next(line for line in map(json.loads, process.stdout) if line.get("ready") == "demo")
            demo = Demo(directory, ready["processes"])
            demo.add_fuel()
            yield demo
        finally:
            process.send_signal(signal.SIGINT)
            process.communicate()


@pytest.fixture(autouse=True)
def _the_demo_is_the_default(demo, monkeypatch):
    monkeypatch.chdir(demo.directory)
    monkeypatch.delenv("QUORATE_CONTEXT", raising=False)


def has_stopped(pid):
    return all("State:\tT" in status.read_text() for status in Path(f"/proc/{pid}/task").glob("*/status"))


@contextmanager
def frozen(pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        # On a busy machine, threads run on for a moment.
        deadline = time.monotonic() + 30
        while not all(map(has_stopped, pids)):
            assert time.monotonic() < deadline
            time.sleep(0.01)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def units(terminal, citizen):
    return sum(it.quantity for it in terminal.history(citizen).purchases if not it.HasField("voided_at"))


def test_the_examples_of_the_manual_print_what_they_say(demo, capsys, monkeypatch):
    # The examples use the default time limit, which a busy machine can exceed.
    for function in (quorate.PointOfSale.open, quorate.Terminal.open, quorate.enroll):
        monkeypatch.setitem(function.__kwdefaults__, "timeout", 60)
    code = demo.admin("device", "code", "--site", demo.context.site)["code"]
    examples = re.findall(r"```python\n(.*?)```", (ROOT / "docs/terminals/python.md").read_text(), re.DOTALL)
    assert len(examples) >= 4
    for example in examples:
        exec(example.replace("127.0.0.1:7400", demo.context.gateways[0]), {"input": lambda _prompt: code})
        assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*  # (.*)", example)


def test_sales_voids_and_stock():
    with quorate.Terminal.open(timeout=60) as terminal:
        citizen = "990101-2970013"
        sale = terminal.sell(citizen, 2)
        assert sale.granted and sale.remaining == 0
        assert terminal.sell(citizen, 2, request_id=sale.request_id).repeated
        assert not terminal.check(citizen)
        assert terminal.void(sale.request_id, citizen).voided
        assert terminal.sell(citizen, 2, request_id=sale.request_id).reason == "UNDONE"
        with pytest.raises(quorate.RefusedError) as raised:
            terminal.check(citizen, program="none")
        assert raised.value.reason == "UNKNOWN_PROGRAM"

        received = terminal.stock.receive(10).received
        assert terminal.stock.adjust(-3, stock.ADJUSTMENT_REASON_DAMAGED).adjusted == -3
        assert (terminal.stock.set_held(4).held, terminal.stock.change_held(-1).held) == (4, 3)
        assert terminal.stock.stop_sales().sales_stopped and not terminal.stock.resume_sales().sales_stopped
        terminal.stock.set_notice("Tickets from 08:30")
        site = terminal.stock.get()
        assert (site.notice, site.products[0].received) == ("Tickets from 08:30", received)
        deadline = time.monotonic() + 60
        while str(sale.request_id) not in [it.request_id for it in terminal.stock.sales()]:
            assert time.monotonic() < deadline, "the sale never reached the site's list"
            time.sleep(0.1)


def test_a_silent_gateway_is_left(demo):
    with quorate.Terminal.open(timeout=60) as terminal:
        terminal.log_in()
        with frozen(demo.gateways[:1]):
            assert terminal.sell("990101-5970013")
        assert units(terminal, "990101-5970013") == 1


def test_an_outage_loses_and_doubles_no_sale(demo, tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "OUTAGE_BELIEVED_SECONDS", 600)
    context = replace(demo.context, journal=tmp_path / "journal", sealing_key=None)
    in_flight, kept, withdrawn, voided, online = (with_check_digit(f"70010{day}-197001") for day in range(1, 6))
    with quorate.PointOfSale(quorate.Terminal(context, timeout=60)) as till:
        till.prepare()
        online_sale = till.sell(online)
        till.terminal.timeout = 1
        with frozen(demo.gateways):
            assert till.sell(in_flight).on_paper and till.sell(kept, 2).on_paper
            assert till.sell(kept, 3).reason == "OVER_LIMIT"
            assert till.undo(till.sell(withdrawn).request_id).undone
            assert till.undo(till.sell(voided, request_id=uuid4()).request_id).waiting
            assert till.undo(online_sale.request_id, online).waiting
    with quorate.PointOfSale(quorate.Terminal(context, timeout=60)) as till:
        assert any(till.hand_in().waiting == 0 for _ in range(10))
        assert all(it.answer.outcome in (slips.SLIP_OUTCOME_ACCEPTED, slips.SLIP_OUTCOME_DUPLICATE) for it in till.slips())
        assert [units(till.terminal, it) for it in (in_flight, kept, withdrawn, voided, online)] == [1, 2, 0, 0, 0]


def test_a_pump_settles_online_and_after_an_outage(demo, tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "OUTAGE_BELIEVED_SECONDS", 600)
    context = replace(demo.context, journal=tmp_path / "journal", program="fuel", id_scheme="PLATE")
    lowered, exceeded, in_flight, on_paper, basket = (f"zzb-000{digit}" for digit in range(5))
    with quorate.PointOfSale(quorate.Terminal(context, timeout=60)) as till:
        till.prepare()
        before = quorate.StockFigures.of(till.terminal.stock.receive(Decimal("6600.5")))
        assert before.received == Decimal("6600.5")
        first, second = till.sell(lowered, 40, or_less=True), till.sell(exceeded, 5, or_less=True)
        till.terminal.timeout = 1
        with frozen(demo.gateways):
            third, fourth = till.sell(in_flight, 40, or_less=True), till.sell(on_paper, 40, or_less=True)
            assert third.on_paper and fourth.lines == (quorate.Line("petrol", Decimal(15)),)
            assert till.settle(first.request_id, lowered, Decimal("1.5")).waiting
            assert till.settle(second.request_id, exceeded, Decimal("5.125")).waiting
            assert till.settle(third.request_id, None, Decimal("2.5")).on_slip
            assert till.settle(fourth.request_id, None, Decimal("3.5")).on_slip
            both = till.sell(basket, {"diesel": Decimal("0.5"), "petrol": 20}, exception="ambulance")
            assert till.settle(both.request_id, None, {"diesel": 0, "petrol": 9}).waiting
    with quorate.PointOfSale(quorate.Terminal(context, timeout=60)) as till:
        assert any(till.hand_in().waiting == 0 for _ in range(10))
        assert all(it.recorded for it in till.slips()) and not any(it.failed for it in till.settlements())
        left = [till.check(it).standings[0].remaining for it in (lowered, exceeded, in_flight, on_paper, basket)]
        assert left == [Decimal(it) for it in ("13.5", "9.875", "12.5", "11.5", "6")]


def test_what_a_settlement_gives_back_is_sold_lawfully_in_an_outage(demo, tmp_path):
    context = replace(demo.context, journal=tmp_path / "journal", program="fuel", id_scheme="PLATE")
    own, found, refused = (f"zzc-000{digit}" for digit in range(3))
    with quorate.PointOfSale(quorate.Terminal(context, timeout=60)) as till:
        till.prepare()
        sales = {own: till.sell(own, 40, or_less=True).request_id}
        # The journal does not have these two, as if another terminal had made them.
        sales |= {it: till.terminal.sell(it, 40, or_less=True).request_id for it in (found, refused)}
        assert till.find_open_sales(found) and not till.sell(refused, 1)
    # Nothing listens on this port.
    with quorate.PointOfSale(quorate.Terminal(replace(context, gateways=[f"127.0.0.1:{PORT_BASE + 10}"]), timeout=1)) as till:
        for plate, sale_id in sales.items():
            assert till.settle(sale_id, plate, 4).waiting
            assert not till.sell(plate, 12) and till.sell(plate, 11).on_paper
    with quorate.PointOfSale(quorate.Terminal(context, timeout=60)) as till:
        assert [it.outcome for it in till.hand_in().answers] == [slips.SLIP_OUTCOME_ACCEPTED] * 3
        assert [till.check(it).standings[0].remaining for it in sales] == [0] * 3


def test_a_shop_with_only_json_sells_what_the_ledger_grants(demo, tmp_path):
    page = (ROOT / "docs/terminals/https-and-json.md").read_text()
    settings = json.loads(re.search(r"```json shop.json\n(.*?)```", page, re.DOTALL)[1])
    settings |= {"site_code": demo.context.site, "device_id": demo.context.device, "ca": str(demo.directory / settings["ca"])}
    (tmp_path / settings["key"]).write_bytes(demo.context.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    for forbidden in ("grpc", "google", "quorate"):
        (tmp_path / f"{forbidden}.py").write_text("raise ImportError")

    def shop(*lines, port=PORT_BASE):
        (tmp_path / "shop.json").write_text(json.dumps(settings | {"port": port}))
        command = [sys.executable, ROOT / "gateway/python/examples/json_shop.py"]
        options = {"cwd": tmp_path, "env": {"PYTHONPATH": tmp_path}, "text": True}
        return subprocess.check_output(command, input="\n".join(lines), **options).splitlines()

    citizen, mistyped, sale = "7002011970011", "7002011970012", uuid4()
    assert shop(f"{citizen} 1 {sale}", f"{citizen} 1 {sale}") == [f"sold {sale}"] * 2
    # Nothing listens on this port.
    assert shop(f"{citizen} 1", port=PORT_BASE + 10) == ["refused NO_ANSWER"]
    answers = shop(f"{citizen} 0.5", f"{mistyped} 1", f"{mistyped} 1 !")
    assert [it.split()[0] for it in answers] == ["refused", "refused", "sold"] and "check digit" in answers[1]
    settings |= {"program": "fuel", "id_scheme": "CARD"}
    card = demo.admin("card", "issue", "ZZD0002", "--program", "fuel")["text"]
    assert shop(f"{card} 2.5", f"{card} 14")[1] == "refused DENIAL_REASON_OVER_LIMIT"
    with quorate.Terminal.open(timeout=60) as terminal:
        assert [it.lines[0].quantity for it in terminal.history("ZZD0002", program="fuel").purchases] == ["2.5"]
        assert units(terminal, citizen) == 1
        terminal.void(sale, citizen)
    settings |= {"program": "mask", "id_scheme": "KR-RRN"}
    assert shop(f"{citizen} 1 {sale}") == ["refused this sale was undone or settled"]
