"""The page on how long faults interrupt sales."""

from typing import Any

from figures import table, whole
from run import Run

TITLE = "Faults"
NEEDS = ["chaos", "zones"]

NEAR = {
    "kill-node": "the node that leads most shards is killed",
    "pause-node": "it freezes",
    "partition-minority": "it is cut off from the other nodes",
    "power-cut": "the busiest node loses power, three times in a row",
    "hung-disk": "a node's disk hangs",
    "lost-database": "a node loses its database",
    "kill-gateway": "one of two gateways is killed",
    "rolling-restart": "all nodes are restarted in turn",
    "power-cut-all": "all nodes lose power at once",
}
FAR = {
    "far-zone": "one zone is 600 ms away",
    "lossy-line": "a line loses 5 % of its packets",
    "cut-zone": "a zone is cut off",
    "slow-disk": "a node's disk needs 2.8 s for a sync",
}


def text(run: Run) -> str:
    near, far = run.report("chaos"), run.report("zones")
    calls = near["totals"]["calls"] + far["totals"]["calls"]
    return f"""All {whole(calls)} calls of these runs were checked. No acknowledged sale was lost, counted twice,
or exceeded a ration. Each fault was injected once, so expect other times in another run.

## In one data centre

{table(["fault", "longest time without sales at a shard", "normal rate after the fault has ended"], rows(near, NEAR, near_cells))}

Three nodes get about 1,000 calls a second. The first figure can include the half second that its client waits between two sales.

## Across three zones

{table(["fault", "longest time without sales at a shard", "if a node stops too"], rows(far, FAR, far_cells))}

The lines are simulated, with round trips of 20, 50 and 80 ms. Each zone has a node and a gateway.
"""


def rows(report: Any, faults: dict[str, str], cells: Any) -> list[list[str]]:
    steps = {step["kinds"][0]: step for run in report["runs"] for step in run["steps"]}
    return [[description, *cells(steps[kind])] for kind, description in faults.items()]


def near_cells(step: Any) -> list[str]:
    # A gap is measured only if the faults spare a majority. Otherwise the longest failover stands in for the gap.
    gap_ms = step["progress"]["gap_ms"] or max(step["silences_ms"], default=None)
    return ["until the nodes run again" if gap_ms is None else time(gap_ms), time(step["recovery_ms"])]


def far_cells(step: Any) -> list[str]:
    lasting = step["lasting"]
    return [time(lasting["gap_alone_ms"]), time(lasting["stopped"][1]) if lasting["stopped"] else "no majority would be left"]


def time(milliseconds: float) -> str:
    return f"{milliseconds / 1000:.1f} s"
