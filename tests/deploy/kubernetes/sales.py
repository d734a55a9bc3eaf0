"""The sales of the suite. The terminal keeps the old binary and its first context throughout."""

import contextlib
import json
import subprocess
from collections.abc import Iterator

from desk import admin
from kubernetes import STATE
from support import DENIED, passed, run, wait_until

TERMINAL = [str(STATE / "old/quorate"), "--context", "quorate-cluster/terminal/context.toml", "--timeout", "60s"]
SALES_PER_SECOND = 5


class Sales:
    """Sells, and counts what the cluster has acknowledged."""

    def __init__(self) -> None:
        self.customers: list[str] = []
        self.granted = 0

    def sell(self) -> None:
        """Sells a whole ration to a new person."""
        # The 9 means that this person was born in 1800.
        self.customers.append(f"000101-9{len(self.customers):06}")
        assert "GRANTED" in run(*TERMINAL, "sell", "-", "--qty", 2, input=self.customers[-1])
        self.granted += 1

    @contextlib.contextmanager
    def without_failure(self) -> Iterator[None]:
        """Sells steadily meanwhile, and checks that every sale is granted."""
        command = [*TERMINAL, "--output", "json", "load", "--rate", str(SALES_PER_SECOND), "--duration", "20m"]
        # The binary is that of the last release, and 1.2.0 lacks this option.
        if "--invent-sales" in run(*TERMINAL, "load", "--help"):
            command.append("--invent-sales")
        # With one seed and separate ranges, no person comes in two loads.
        command += ["--seed", "1", "--first-citizen", str(self.granted * 10_000), "--citizens", "10000"]
        with (STATE / "log/load.log").open("w") as log:
            load = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        try:
            wait_until("the load sells", lambda: load.poll() is not None or recount() > self.granted)
            assert load.poll() is None, "the load has not begun"
            yield
            assert load.poll() is None, "the load has ended early"
        finally:
            load.terminate()
        report = json.loads(load.communicate(timeout=180)[0])
        granted, latency_us = report["sales"]["granted"], report["sales"]["latency_us"]
        self.granted += granted
        assert 0 < granted == report["answered"] and not report["not_answered"] and not report["unknown"]["left"], report
        # On a busy machine, the generator falls behind its schedule and reports no latencies.
        slowest = f"; the slowest took {latency_us['max'] // 1000} ms" if latency_us else ""
        passed(f"meanwhile all {granted} sales were granted{slowest}")

    def verify(self) -> None:
        """Checks that the replicas agree, that each sale counts once, and that no customer can buy again."""
        counted = recount()
        assert counted == self.granted, f"the cluster has {counted} sales, but has granted {self.granted}"
        for person in self.customers:
            assert "DENIED" in run(*TERMINAL, "sell", "-", "--qty", 2, input=person, code=DENIED)


def recount() -> int:
    return int(admin("verify")["totals"]["grants"])
