"""The steady sales of recovery.py, at a terminal and at tills in Chromium."""

import contextlib
import itertools
import json
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

# Sells some litres to a card, and returns whether the cluster has acknowledged that.
Seller = Callable[[str, Decimal], bool]


@dataclass(frozen=True)
class Sale:
    """No two sales have the same litres."""

    holder: str
    litres: Decimal
    # Unix seconds.
    acknowledged_at: float


class Tills:
    """Pages that stay open; see tests/clients/web/open-tills.mjs."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process

    def ask(self, *command: str | int) -> str:
        assert self.process.stdin and self.process.stdout
        print(json.dumps(command), file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert answer, f"the tills have failed at {command[0]}"
        return str(json.loads(answer))

    def sell(self, till: int, card: str, litres: Decimal) -> str:
        """Returns the colour of the till's answer, and its text."""
        return self.ask("sell", till, card, str(litres))


@contextlib.contextmanager
def open_tills(web: Path, gateway: str, port: int) -> Iterator[Tills]:
    command = ["node", str(web / "open-tills.mjs"), gateway, str(port)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield Tills(process)


class Load:
    """Sells to the holders in turn. `cards`: the text of each holder's card."""

    def __init__(self, cards: dict[str, str]) -> None:
        self.cards = list(cards.items())
        self.acknowledged: list[Sale] = []
        self.unanswered_at: list[float] = []
        self.numbers = itertools.count(1)
        self.ending = threading.Event()

    @contextlib.contextmanager
    def running(self, *sellers: tuple[Seller, float]) -> Iterator[None]:
        """Each seller comes with its pause between two sales, seconds."""
        with ThreadPoolExecutor(len(sellers)) as threads:
            results = [threads.submit(self.keep_selling, *seller) for seller in sellers]
            try:
                yield
            finally:
                self.ending.set()
                for result in results:
                    result.result()

    def keep_selling(self, sell: Seller, pause_seconds: float) -> None:
        while not self.ending.wait(pause_seconds):
            number = next(self.numbers)
            (holder, card), litres = self.cards[number % len(self.cards)], 1 + Decimal(number) / 1000
            if sell(card, litres):
                self.acknowledged.append(Sale(holder, litres, time.time()))
            else:
                self.unanswered_at.append(time.time())
