"""Plays the clerk of a terminal with the Python package, for the driver of the scenarios; see README.md."""

import json
import shutil
import sqlite3
import sys
import tempfile
import time
from contextlib import closing, suppress
from dataclasses import replace
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import quorate

Fields = dict[str, Any]


class Clerk:
    """Each public method but `obey` is a command."""

    def __init__(self) -> None:
        self._ahead = 0.0
        # Only the package sees the cluster's time: the deadlines of gRPC need the real one.
        shifted = SimpleNamespace(**vars(time) | {"time": lambda: time.time() + self._ahead})
        for name, module in sys.modules.items():
            if name.startswith("quorate.") and vars(module).get("time") is time:
                vars(module)["time"] = shifted

    def obey(self, command: Fields) -> Fields:
        self._ahead, self._timeout = command["clock_ahead_ms"] / 1000, command["timeout_ms"] / 1000
        if command["do"] != "open":
            self._till.terminal.timeout = self._timeout
        try:
            return getattr(self, command["do"])(command) or {}
        except quorate.QuorateError as error:
            may_refuse = command["do"] in ("order", "settle", "finish", "undo")
            return {"refused" if may_refuse else "error": str(error)}

    def open(self, command: Fields) -> None:
        self._context = replace(quorate.Context.load(command["context"]), program=command["program"])
        self._product = command["product"]
        self._till = quorate.PointOfSale(quorate.Terminal(self._context, timeout=self._timeout))
        with suppress(quorate.UnavailableError):
            self._till.prepare()

    def order(self, command: Fields) -> Fields:
        sale = self._till.sell(
            command["customer"], Decimal(command["quantity"]), product=self._product, or_less=command["or_less"]
        )
        if not sale.granted:
            return {"refused": sale.reason}
        return {"sale": str(sale.request_id), "granted": str(sale.lines[0].quantity), "on_paper": sale.on_paper}

    def settle(self, command: Fields) -> None:
        self._till.settle(command["sale"], None, Decimal(command["quantity"]))

    def finish(self, command: Fields) -> Fields | None:
        for sale in self._till.find_open_sales(command["customer"]):
            self._till.settle(sale.sale_id, command["customer"], Decimal(command["quantity"]))
            return None
        return {"refused": "this customer has no open sale"}

    def undo(self, command: Fields) -> None:
        self._till.undo(command["sale"], command["customer"])

    def hand_in(self, _: Fields) -> None:
        # A login ends an outage also if nothing waits.
        with suppress(quorate.UnavailableError):
            self._till.prepare()
        self._till.hand_in()

    def save(self, command: Fields) -> None:
        with closing(sqlite3.connect(self._context.journal)) as journal, closing(sqlite3.connect(command["file"])) as saved:
            journal.backup(saved)

    def hand_in_file(self, command: Fields) -> Fields | None:
        with tempfile.TemporaryDirectory() as directory:
            copy = Path(shutil.copy(command["file"], directory))
            with quorate.PointOfSale(quorate.Terminal(replace(self._context, journal=copy), timeout=self._timeout)) as till:
                report = till.hand_in()
        return {"error": str(report.error)} if report.error else None

    def look(self, _: Fields) -> Fields:
        till = self._till
        return {
            "open": [str(it.sale_id) for it in till.open_sales()],
            "waiting": sum(it.waiting for entries in (till.slips(), till.settlements(), till.undos()) for it in entries),
            "problems": [{"sale": str(it.sale_id), "text": it.text} for it in till.problems()],
        }


if __name__ == "__main__":
    clerk = Clerk()
    for line in sys.stdin:
        print(json.dumps(clerk.obey(json.loads(line))), flush=True)
