"""What `make measure` runs. `docs/internals/benchmarks.md` describes the tools."""

import os
from collections.abc import Callable
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import Any

from figures import seconds
from run import read_report

TARGET = os.environ["CARGO_TARGET_DIR"]
# The generators of a valid run start 99 % of the visits within this time.
LATENESS_MAX_SECONDS = 0.1


@dataclass(frozen=True)
class Tool:
    build: tuple[str, ...]
    start: tuple[str, ...]
    # Says where its report goes, with {} for the step's directory.
    report_flag: str = "--report-dir={}"
    # The morning ends with 1 if it misses an aim. That is a result, and no failure.
    exit_codes: tuple[int, ...] = (0,)


@dataclass(frozen=True)
class Step:
    name: str
    minutes: int
    tool: Tool
    flags: str
    # Finds a reason not to publish a report.
    check: Callable[[Any], str | None] = lambda _: None

    def command(self, program: Path, directory: Path) -> list[str]:
        return [*self.tool.start, *self.flags.split(), f"--program={program}", self.tool.report_flag.format(directory)]

    def problem(self, exit_code: int, directory: Path) -> str | None:
        return self.check(read_report(directory)) if exit_code in self.tool.exit_codes else f"exit code {exit_code}"


def binary(name: str, **more: Any) -> Tool:
    return Tool(("cargo", "build", "--locked", "--release", "--workspace", "--bin", name), (f"{TARGET}/release/{name}",), **more)


def check_morning(report: Any) -> str | None:
    [run] = report.values()
    morning, audit = run["morning"], run["audit"]
    if audit is None or audit["differences"] or audit["over_quota"] or morning["faults"]:
        return "the audit has failed, or a terminal got an unexpected answer"
    return check_lateness([part["generator_delay"]["p99"] for part in (morning, morning["outage"]) if part])


def check_curves(report: Any) -> str | None:
    series = [curve["series"]["today"] for curve in report.values()]
    if any(it["first_fault"] for it in series):
        return "a terminal got an unexpected answer"
    return check_lateness([load["generator_delay_p99"] for it in series for loads in it["steps"].values() for load in loads])


def check_growth(report: Any) -> str | None:
    def rate(size: Any) -> float:
        return float(median(size["sales_per_second"]))

    confined = [size for size in report["sizes"] if size["share"]]
    has_collapsed = any(a["share"] == b["share"] and rate(b) < rate(a) for a, b in pairwise(confined))
    return "a cluster with more nodes has sold less" if has_collapsed else None


def check_lateness(delays: list[Any]) -> str | None:
    return "invalid: the generators were starved" if max(map(seconds, delays)) > LATENESS_MAX_SECONDS else None


MORNING = binary("quorate-morning", exit_codes=(0, 1))
CARGO_BENCH = ("cargo", "bench", "--locked", "--profile", "release", "--workspace", "--bench", "bench")
BENCH = Tool((*CARGO_BENCH, "--no-run"), (*CARGO_BENCH, "--"))
CHAOS = binary("quorate-chaos", report_flag="--report={}/chaos.json")
PEERS = Tool(
    ("cargo", "build", "--locked", "--release", "--manifest-path=tests/load/peers/Cargo.toml", f"--target-dir={TARGET}/peers"),
    (f"{TARGET}/peers/release/quorate-peers",),
)

# On a slow processor, even half the terminals of 11 March 2020 would starve the generators.
ONE_CORE = "--arrival-seconds 150 --holders 300000 --shards 3 --limit together --together-share 0.98"
FAULTS = "kill-node,pause-node,partition-minority,power-cut,hung-disk,lost-database,kill-gateway,rolling-restart,power-cut-all"

STEPS = [
    Step("masks", 5, MORNING, f"--ration masks --scale 0.3 --weeks 1 {ONE_CORE}", check_morning),
    Step("fuel", 5, MORNING, f"--ration fuel --scale 0.3 --weeks 5 {ONE_CORE}", check_morning),
    Step(
        "outage",
        16,
        MORNING,
        f"--ration fuel --scale 0.2 --weeks 52 --tills-in-ten 8 --outage-seconds 180 {ONE_CORE}",
        check_morning,
    ),
    Step(
        "curves",
        14,
        MORNING,
        "curves --limits nodes,gateways --search-from 400 --multiples 1,2,5 --runs 1 --measure-seconds 20 --no-audit",
        check_curves,
    ),
    Step("terminals", 1, BENCH, "terminals"),
    Step("sites", 2, BENCH, "sites --sites 533000 --roles apart --step-days 0"),
    Step("restore", 7, BENCH, "restore --people 1000000,5000000"),
    Step("chaos", 3, CHAOS, f"--kinds {FAULTS} --alone --steps 9 --seed 1 --allow-slow"),
    Step("zones", 3, CHAOS, "--profile zones --kinds far-zone,lossy-line,cut-zone,slow-disk --steps 4 --seed 1"),
    Step("peers", 12, PEERS, "--peers quorate,postgres-front --loads sales,separate,checks,fuel --vehicles 5000 --seconds 3"),
    Step("growth", 6, BENCH, "growth --seconds 3", check_growth),
    Step("population", 5, BENCH, "population --millions 1,20"),
    Step("register", 5, BENCH, "register --rows 1000000 --seconds 5"),
    Step("portal", 1, BENCH, "portal --holders 20000 --seconds 4"),
    Step("feed", 2, BENCH, "statements --rounds 3 --seconds 4"),
]
