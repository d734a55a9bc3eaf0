"""The page on how long it takes to recover from an outage or from the loss of a cluster."""

from typing import Any

from figures import MIB, checked, columns, seconds, table, whole
from overload import morning
from run import Run

TITLE = "Recovery"
NEEDS = ["restore", "outage"]


def text(run: Run) -> str:
    return f"""## Restores and backups

{restores(run.report("restore")["measurements"])}

The cluster has three nodes and no other load, and the archive is a local directory. A restore includes its own verification.
Holders with more sales take longer; the sizes of their records are [on another page](size.md).

## Slips after an outage

{outage(morning(run, "outage"))}

{before_outage(morning(run, "outage"))}
During the outage, all gateways for terminals are down, and customers keep coming at 0.7 of that morning's last rate.
Until a slip has arrived, the ledger would grant its holder a second ration.
"""


def restores(measurements: list[Any]) -> str:
    sizes = list(dict.fromkeys(it["people"] for it in measurements))
    found = {(it["people"], it["command"]): it for it in measurements}

    def takes(command: str) -> Any:
        return lambda people: f"{found[people, command]['seconds']:.0f} s"

    rows = {f"`quorate {command}`": takes(command) for command in ("restore", "admin verify", "admin backup create")}
    rows["memory of a node during the restore"] = lambda it: f"{whole(found[it, 'restore']['node']['peak_bytes'] / MIB)} MiB"
    return columns([f"{whole(people)} holders with one sale each" for people in sizes], sizes, rows)


def before_outage(run: Any) -> str:
    size = run["size"]
    return (
        f"The outage follows [a morning](overload.md#mornings) of fuel on {run['shares']['cores']} cores, with about ten stored "
        f"sales for each holder. It had {whole(size['early_terminals'] + size['late_terminals'])} terminals, of which "
        f"{10 * size['tills_in_ten']} % were tills, and checked {checked(run['morning']['all'])} of its customers."
    )


def outage(run: Any) -> str:
    result = run["morning"]["outage"]
    waiting, most = result["waiting"], max(result["waiting"])

    def time_until(share_left: float) -> str:
        times = (second for second, left in enumerate(waiting) if left <= share_left * most and second >= waiting.index(most))
        second = next(times, None)
        return f"over {len(waiting)} s" if second is None else f"{second} s"

    rows = [
        ["slips that waited", whole(most)],
        ["until half of them were in", time_until(0.5)],
        ["until 99 % were in", time_until(0.01)],
        ["**until the last was in**", time_until(0)],
        ["customers checked in the first minute", checked(result["returning"])],
        ["customers checked from then on", checked(result["later"])],
    ]
    return table([f"after an outage of {seconds(run['size']['outage']):.0f} s", ""], rows)
