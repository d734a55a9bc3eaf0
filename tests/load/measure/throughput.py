"""The page on how much a cluster does each second."""

from statistics import median
from typing import Any

from figures import p99, table, whole
from run import Run

TITLE = "Throughput"
NEEDS = ["peers", "growth", "population", "register", "portal", "feed", "sites"]


def text(run: Run) -> str:
    return f"""## Sales

{peers(run.report("peers"))}

Both systems are called through gRPC with TLS, and sync every sale in two copies before they answer.
Quorate has three nodes and a gateway. Each client waits for its answer, and then calls again.
Few clients are expensive, because a sale then has a log entry of its own.

## More nodes and shards

{growth(run.report("growth"))}

## More holders

{population(run.report("population"))}

## Other work

{other_work(run)}

{connected_systems(run.report("portal"), run.report("feed"))}
"""


def peers(report: Any) -> str:
    rows = {(row["load"], row["system"]): row for row in report["rows"]}

    def cells(own: Any) -> list[str]:
        rate, other = own["per_second"], rows.get((own["load"], "postgres-front"))
        compared = [whole(other["per_second"]), f"{rate / other['per_second']:.2f}"] if other else ["not measured", ""]
        return [own["load"], whole(rate), f"{own['p50_ms']:.1f} ms", p99(own["p99_ms"], int(rate * report["seconds"])), *compared]

    heading = ["load", "Quorate, a second", "median", "p99", "PostgreSQL, a second", "ratio"]
    return table(heading, (cells(row) for row in report["rows"] if row["system"] == "quorate"))


def growth(report: Any) -> str:
    def cells(size: Any) -> list[str]:
        rate, cores = median(size["sales_per_second"]), f"{size['share']} cores each" if size["share"] else "no limit"
        return [f"{size['nodes']} nodes, {cores}", str(size["shards"]), whole(rate), whole(rate / size["nodes"])]

    return f"""{table(["nodes", "shards", "sales a second", "for each node"], map(cells, report["sizes"]))}

While a fully loaded cluster grew from 3 to 12 nodes, {whole(report["growth"]["failed_calls"])} calls failed."""


def population(report: Any) -> str:
    rows = (
        [f"{it['millions']} million", whole(median(it["cached"])), whole(median(it["uncached"]))] for it in report["populations"]
    )
    return table(["holders", "sales a second, if the tables are in memory", "if they are read from the disk"], rows)


def other_work(run: Run) -> str:
    register, feed, sites = run.report("register"), run.report("feed"), run.report("sites")["steps"]
    rows, steps = whole(register["rows"]), {step["name"]: step for step in register["steps"]}
    many, of_sites = whole(sites[0]["sites"]), {step["name"]: step for step in sites}
    work = {
        f"an import of a register with {rows} rows": steps["import"],
        "a complete file that changes every row": steps["complete file"],
        "its undo": steps["undo"],
        f"a month's statements of {whole(feed['sites'])} sites": feed["statements"][0],
        f"an import of {many} sites": of_sites["an import"],
        "a changed address among them, until the public sees it": of_sites["one changed address"],
        "the restart of a gateway with them": of_sites["the other gateway's restart"],
    }
    cells = (
        [name, f"{it['seconds']:.1f} s", whole(it["sales"]["failed"]), p99(it["sales"]["p99_ms"], it["sales"]["count"])]
        for name, it in work.items()
    )
    return table([f"beside {register['rate']} sales a second", "takes", "failed sales", "p99 of sales"], cells)


def connected_systems(portal: Any, feed: Any) -> str:
    off, _, read = (median(mode["sales_per_second"]) for mode in feed["throughput"])
    return (
        f"A portal with 64 calls at once registers {whole(portal['registrations_per_second'])} holders a second. "
        f"While the feed is on and read, a cluster sells {read / off:.2f} times as much as without it."
    )
