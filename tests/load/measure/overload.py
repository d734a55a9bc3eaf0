"""The page on more customers than a cluster can serve, and on mornings with many terminals."""

from typing import Any

from figures import checked, columns, p99_of, seconds, table, whole
from run import Run

TITLE = "Overload"
NEEDS = ["curves", "masks", "fuel"]
PLOT = "overload.svg"


def text(run: Run) -> str:
    return f"""## Sales against load

{curves(run.report("curves"))}

![Sales against the customers who arrive]({PLOT})

The servers are slowed down on purpose. The first load of each is the best rate that a search has found. Pharmacies always bring
the same number of customers, and post offices bring the rest. A customer who is not checked within 5 s buys on paper.
A sale counts when it ends, so a shrinking queue can give more sales than customers.

## Mornings

{mornings([morning(run, step) for step in ("masks", "fuel")])}

The terminals of pharmacies sell from the start. Four times as many join them within 150 s, and meanwhile a node is killed.
Each terminal has a customer a minute. One in 19 is behind a line with a round trip of 700 ms. One holder in 50 tries to get a
second ration; the ledger granted none, and afterwards all sales and stock added up.
"""


def morning(run: Run, step: str) -> Any:
    [result] = run.report(step).values()
    return result


def curves(report: Any) -> str:
    rows = []
    for limit, curve in report.items():
        loads = sorted((runs[0] for runs in curve["series"]["today"]["steps"].values()), key=lambda it: it["offered_per_second"])
        best = max(curve["capacity"], *(it["sales_per_second"] for it in loads))
        rows += [
            [
                f"{limit}, {curve['setup']['shares']['cores']} cores each",
                whole(it["offered_per_second"]),
                whole(it["sales_per_second"]),
                f"{it['sales_per_second'] / best:.2f}",
                checked(it["pharmacies"]),
                p99_of(it["pharmacies"]),
            ]
            for it in loads
        ]
    heading = ["bottleneck", "customers a second", "sales a second", "of the best rate", "checked at pharmacies", "their p99"]
    return table(heading, rows)


def mornings(runs: list[Any]) -> str:
    rows = {
        "**customers checked within 5 s**": lambda it: checked(it["morning"]["all"]),
        "customers": lambda it: whole(it["morning"]["all"]["came"]),
        "checked at pharmacies": lambda it: checked(it["morning"]["pharmacies"]),
        "their p99": lambda it: p99_of(it["morning"]["pharmacies"]),
        "longest wait of a terminal for its first sale": first_sale,
        "second rations, through slips": lambda it: whole(it["morning"]["second_rations"]),
        "cores of all nodes and gateways": lambda it: str(it["shares"]["cores"]),
        "terminals": lambda it: whole(it["size"]["early_terminals"] + it["size"]["late_terminals"]),
        "browser tills among them": lambda it: f"{10 * it['size']['tills_in_ten']} %",
        "holders": lambda it: whole(it["size"]["holders"]),
        "weeks in which each has bought before": lambda it: str(it["size"]["weeks"]),
    }
    return columns(["masks", "fuel"], runs, rows)


def first_sale(run: Any) -> str:
    if never := run["morning"]["terminals_without_sale"]:
        return f"{whole(never)} made none"
    return f"{seconds(run['morning']['first_sale']['longest']):.0f} s"
