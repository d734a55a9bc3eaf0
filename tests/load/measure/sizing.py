"""Calculates the table of `docs/operating/sizing.md`, by the formula on that page. Pure."""

import re
from dataclasses import dataclass
from math import ceil

from figures import GIB, columns, whole

# Every measured need is multiplied by this, which leaves room for a lost node, compactions and uploads.
RESERVE = 2
SECONDS_PER_CUSTOMER = 60
TERMINALS_PER_GATEWAY = 12_000
# The statements of one product at one site.
STATEMENT_BYTES = 35_000
LOG_GB = 10
GATEWAY_PROCESS_BYTES = 100 << 20
# Bloom filters stay in memory, and take about this much for each holder.
FILTER_BYTES = 4
NODES = 3


@dataclass(frozen=True)
class Customer:
    """Processor time."""

    node_seconds: float
    gateway_seconds: float


@dataclass(frozen=True)
class Costs:
    masks: Customer
    fuel: Customer
    holder_bytes: float
    node_memory_bytes: float
    terminal_bytes: float
    site_bytes: float
    public_site_bytes: float


@dataclass(frozen=True)
class Place:
    name: str
    holders: int
    sites: int
    terminals: int
    products: int
    sells_fuel: bool


@dataclass(frozen=True)
class Machines:
    count: int
    cores: int
    memory_gib: int
    disk_gb: int = 0

    def __str__(self) -> str:
        disk = f", {self.disk_gb} GB" if self.disk_gb else ""
        return f"{self.count} with {self.cores} {'core' if self.cores == 1 else 'cores'}, {self.memory_gib} GiB{disk}"


PLACES = [
    Place("a town, with fuel", 300_000, 100, 600, products=2, sells_fuel=True),
    Place("a country of 20 million, with fuel", 7_000_000, 1_500, 12_000, products=2, sells_fuel=True),
    Place("Korea, with masks", 52_000_000, 27_000, 60_000, products=1, sells_fuel=False),
]


def machines(place: Place, costs: Costs) -> dict[str, Machines]:
    peak, customer = place.terminals / SECONDS_PER_CUSTOMER, costs.fuel if place.sells_fuel else costs.masks
    tables = place.holders * costs.holder_bytes + place.sites * place.products * STATEMENT_BYTES
    # One more gateway is a spare.
    gateways = ceil(place.terminals / TERMINALS_PER_GATEWAY)
    connections = place.terminals / gateways * costs.terminal_bytes
    return {
        "nodes": Machines(
            NODES,
            cores(peak * customer.node_seconds / NODES),
            memory_gib(costs.node_memory_bytes + place.holders * FILTER_BYTES, least=2),
            10 * ceil((RESERVE * tables / 1e9 + LOG_GB) / 10),
        ),
        "gateways for terminals": Machines(
            gateways + 1,
            cores(peak * customer.gateway_seconds / gateways),
            memory_gib(GATEWAY_PROCESS_BYTES + connections + place.sites * costs.site_bytes),
        ),
        "gateways for the public": Machines(2, 1, memory_gib(GATEWAY_PROCESS_BYTES + place.sites * costs.public_site_bytes)),
        "the archiver": Machines(1, 1, 1),
    }


def cores(measured: float) -> int:
    """The second core is for background work."""
    return max(2, ceil(RESERVE * measured))


def memory_gib(measured_bytes: float, least: int = 1) -> int:
    return max(least, ceil(RESERVE * measured_bytes / GIB))


def total(kinds: dict[str, Machines]) -> str:
    def of(field: str) -> int:
        return sum(it.count * int(getattr(it, field)) for it in kinds.values())

    count = sum(it.count for it in kinds.values())
    return f"**{count} machines: {of('cores')} cores, {of('memory_gib')} GiB, {of('disk_gb')} GB**"


def with_table(page: str, costs: Costs) -> str:
    """Replaces the first table of the page."""
    rows = {
        "holders": lambda it: whole(it.holders),
        "sites": lambda it: whole(it.sites),
        "products": lambda it: whole(it.products),
        "terminals": lambda it: whole(it.terminals),
        "customers a second, at the peak": lambda it: whole(it.terminals / SECONDS_PER_CUSTOMER),
    }
    for kind in machines(PLACES[0], costs):
        rows[kind] = lambda it, kind=kind: str(machines(it, costs)[kind])
    rows["**total**"] = lambda it: total(machines(it, costs))
    text = columns([it.name for it in PLACES], PLACES, rows)
    return re.sub(r"(?m)(^\|.*\n)+", lambda _: text + "\n", page, count=1)
