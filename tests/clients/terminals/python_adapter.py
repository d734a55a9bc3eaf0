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


# As in the manual.
DEFAULT_TIMEOUT_MS = 4000


class WatchedTerminal(quorate.Terminal):
    """Notes that a verdict has arrived, also if the point of sale then decides by itself."""

    has_verdict = False

    def check(self, *arguments: Any, **options: Any) -> quorate.Decision:
        decision = super().check(*arguments, **options)
        self.has_verdict = True
        return decision

    def sell(self, *arguments: Any, **options: Any) -> quorate.Sale:
        sale = super().sell(*arguments, **options)
        self.has_verdict = True
        return sale


class Clerk:
    """Each public method but `obey` is a command."""

    def __init__(self) -> None:
        self._ahead = self._skipped = 0.0
        # Only the package sees the cluster's time: the deadlines of gRPC need the real one.
        shifted = SimpleNamespace(**vars(time) | {"time": lambda: time.time() + self._ahead})
        shifted.clock_gettime = lambda clock: time.clock_gettime(clock) + self._skipped
        for name, module in sys.modules.items():
            if name.startswith("quorate.") and vars(module).get("time") is time:
                vars(module)["time"] = shifted

    def obey(self, command: Fields) -> Fields:
        self._ahead, self._timeout = command["clock_ahead_ms"] / 1000, (command["timeout_ms"] or DEFAULT_TIMEOUT_MS) / 1000
        self._skipped = command["skipped_ms"] / 1000
        if command["do"] != "open":
            self._till.terminal.timeout = self._timeout
        try:
            return getattr(self, command["do"])(command) or {}
        except quorate.QuorateError as error:
            may_refuse = command["do"] in ("settle", "finish", "undo")
            return {"refused" if may_refuse else "error": str(error)}

    def open(self, command: Fields) -> Fields:
        self._context = replace(quorate.Context.load(command["context"]), program=command["program"])
        self._product = command["product"]
        self._terminal = WatchedTerminal(self._context, timeout=self._timeout)
        self._till = quorate.PointOfSale(self._terminal)
        self._prepare()
        return {"takes_request_ids": True}

    def order(self, command: Fields) -> Fields:
        self._terminal.has_verdict = False
        options = {"product": self._product, "or_less": command["or_less"], "request_id": command["request"]}
        try:
            sale = self._till.sell(command["customer"], Decimal(command["quantity"]), **options)
        except quorate.QuorateError as error:
            reason, answer = getattr(error, "reason", None), {"refused": str(error)}
        else:
            reason, answer = sale.reason, {"refused": sale.detail or sale.reason}
            if sale.granted:
                answer = {"sale": str(sale.request_id), "granted": str(sale.lines[0].quantity), "on_paper": sale.on_paper}
        return answer | {"checked": self._terminal.has_verdict, "barred": reason == "SITE_SUSPENDED"}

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
        self._prepare()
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

    def _prepare(self) -> None:
        try:
            with suppress(quorate.UnavailableError):
                self._till.prepare()
        except quorate.RefusedError as error:
            if error.reason != "SITE_SUSPENDED":
                raise


if __name__ == "__main__":
    clerk = Clerk()
    for line in sys.stdin:
        print(json.dumps(clerk.obey(json.loads(line))), flush=True)
