"""The page on what a customer, a holder, a terminal and a site cost."""

from statistics import mean
from typing import Any

from figures import MIB, columns, seconds, table, whole
from overload import morning
from run import Run
from sizing import Costs, Customer

TITLE = "Size"
NEEDS = ["masks", "fuel", "terminals", "sites"]

# Positions in the morning's lists of processes.
NODES, GATEWAYS = 0, 1
# Of a holder who buys once a week, under the default retention period.
SALES_KEPT = 10


def costs(run: Run) -> Costs:
    masks, fuel, [sites] = morning(run, "masks"), morning(run, "fuel"), run.report("sites")["gateways"]
    return Costs(
        masks=customer(masks),
        fuel=customer(fuel),
        holder_bytes=SALES_KEPT * fuel["state_bytes"] / fuel["past_sales"],
        node_memory_bytes=max(it["morning"]["usage"]["resident_bytes"][NODES] for it in (masks, fuel)) / 3,
        terminal_bytes=1024 * run.report("terminals")["kib_per_connection"],
        site_bytes=sites["resident_bytes"][0] / sites["sites"],
        public_site_bytes=sites["resident_bytes"][1] / sites["sites"],
    )


def customer(run: Any) -> Customer:
    """Over the time for which the morning reports its use of the processor: from the first terminal of a post office on."""
    start = seconds(run["size"]["opening"]) + seconds(run["size"]["calm"])
    rate = mean(it["served_per_second"] for it in run["morning"]["points"] if it["second"] >= start)
    cores = run["morning"]["usage"]["mean"]["by_kind"]
    return Customer(node_seconds=cores[NODES] / rate, gateway_seconds=cores[GATEWAYS] / rate)


def text(run: Run) -> str:
    it = costs(run)
    processor = {
        "time at all three nodes": lambda it: f"{1000 * it.node_seconds:.2f} ms",
        "time at the gateway": lambda it: f"{1000 * it.gateway_seconds:.2f} ms",
    }
    space = [
        ["a holder on each node's disk, calculated for ten sales of fuel", f"{whole(it.holder_bytes)} bytes"],
        ["the process of a node, in memory", f"{whole(it.node_memory_bytes / MIB)} MiB"],
        ["a connected terminal, in a gateway's memory", f"{it.terminal_bytes / 1024:.0f} KiB"],
        ["a site, in the memory of each gateway for terminals", f"{whole(it.site_bytes)} bytes"],
        ["a site, in the memory of each gateway for the public", f"{whole(it.public_site_bytes)} bytes"],
    ]
    return f"""## Processor time for a customer

{columns(["masks", "fuel"], [it.masks, it.fuel], processor)}

These are the means of two [mornings](overload.md#mornings). They include the terminals' logins and the restart of a node.
A busier cluster needs less for each customer, because more sales share a log entry.

## Disk and memory

{table(["", "size"], space)}

[Sizing](../../operating/sizing.md#machines) calculates whole clusters from these figures.
"""
