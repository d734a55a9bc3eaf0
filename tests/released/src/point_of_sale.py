"""A terminal with the Python package. It runs one command, and prints its journal as JSON.

Fixtures name these commands and hold their output, so only `fill` may change.
"""

import dataclasses
import inspect
import json
import os
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from types import SimpleNamespace

import quorate

# `record/questions.rs` asks for their purchases.
CUSTOMER = "8505041300001"
# Its check digit does not match. Packages up to 1.2.0 ask for no confirmation.
CONFIRMED = {"id_confirmed": True} if "id_confirmed" in inspect.signature(quorate.PointOfSale.sell).parameters else {}
PLATE = "ZZB0001"


def request(number: int) -> str:
    return f"5e1ea5ed-0000-4000-8000-00000001{number:04x}"


def online() -> quorate.PointOfSale:
    return quorate.PointOfSale.open(timeout=60)


@contextmanager
def offline() -> Iterator[quorate.PointOfSale]:
    """Its only gateway is a port that refuses connections."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        context = dataclasses.replace(quorate.Context.load(), gateways=[f"127.0.0.1:{closed.getsockname()[1]}"])
        with quorate.PointOfSale(quorate.Terminal(context, timeout=0.5)) as till:
            yield till


def plate(till: quorate.PointOfSale) -> quorate.NationalId:
    return till.read_id(PLATE, program="fuel", scheme="PLATE")


def grant(till: quorate.PointOfSale, number: int) -> None:
    assert till.sell(plate(till), 4, program="fuel", or_less=True, request_id=request(number)).granted


def fill() -> None:
    """Leaves a recorded slip; a waiting slip, undo and settlement; an open sale online and on a slip; a used ration; a denial."""
    with online() as till:
        till.prepare()
        assert till.sell(CUSTOMER, program="water", request_id=request(1), **CONFIRMED).granted
        grant(till, 2)
        grant(till, 7)
        assert till.sell(CUSTOMER, 2, program="mask", request_id=request(8), **CONFIRMED).granted
        assert not till.sell(CUSTOMER, 1, program="mask", request_id=request(9), **CONFIRMED).granted
    with offline() as till:
        assert till.sell(CUSTOMER, 2, program="water", request_id=request(3), **CONFIRMED).on_paper
    with online() as till:
        assert till.hand_in().waiting == 0
    with offline() as till:
        assert till.sell(CUSTOMER, 3, program="water", request_id=request(4), **CONFIRMED).on_paper
        assert till.undo(request(1), CUSTOMER, program="water").waiting
        assert till.settle(request(2), plate(till), Decimal("2.5"), program="fuel").waiting
        grant(till, 5)


def go_on_offline() -> None:
    """Needs the stored sealing key, rules and open grant."""
    with offline() as till:
        assert till.settle(request(5), None, Decimal("1.125"), program="fuel").on_slip
        assert till.sell(CUSTOMER, 4, program="water", request_id=request(6), **CONFIRMED).on_paper
        assert not till.check(CUSTOMER, 3, program="mask").granted


def remember() -> None:
    """Needs what format 4 stores: the sealed ID of an open online sale, and the ledger's last answer."""
    with offline() as till:
        assert till.settle(request(7), None, Decimal("0.75"), program="fuel").waiting
        assert not till.check(CUSTOMER, 1, program="mask").granted


def repeat_denial() -> None:
    """Needs the table of denials, which release 1.1.0 has added."""
    with offline() as till:
        sale = till.sell(CUSTOMER, 1, program="mask", request_id=request(9))
        assert sale.repeated
        assert sale.reason == "OVER_LIMIT", sale


def hand_in() -> None:
    with online() as till:
        report = till.hand_in()
        assert report.waiting == 0, report


def print_journal() -> None:
    with offline() as till:
        slips = [
            {
                "request_id": it.request_id,
                "sequence": it.slip.sequence,
                "quantity": it.slip.quantity,
                "lines": [line.quantity for line in it.slip.lines],
                "waiting": it.waiting,
                "recorded": it.recorded,
            }
            for it in till.slips()
        ]
        undos = [{"sale_id": it.sale_id, "waiting": it.waiting, "undone": it.undone} for it in till.undos()]
        settlements = [{"sale_id": it.sale_id, "waiting": it.waiting, "settled": it.settled} for it in till.settlements()]
    print(json.dumps({"slips": slips, "undos": undos, "settlements": settlements}, default=str))


def shift_clock(seconds: float) -> None:
    """Only the package sees the date of the fixture: the deadlines of gRPC need the real one."""
    shifted = SimpleNamespace(**vars(time) | {"time": lambda: time.time() + seconds})
    for name, module in sys.modules.items():
        if name.startswith("quorate.") and vars(module).get("time") is time:
            vars(module)["time"] = shifted


COMMANDS = {
    "fill": fill,
    "list": lambda: None,
    "go-on-offline": go_on_offline,
    "remember": remember,
    "repeat-denial": repeat_denial,
    "hand-in": hand_in,
}

if __name__ == "__main__":
    shift_clock(int(os.environ["QUORATE_CLOCK_OFFSET_MS"]) / 1000)
    COMMANDS[sys.argv[1]]()
    print_journal()
