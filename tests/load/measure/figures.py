"""Reads and formats the figures of the tools' reports. Pure."""

from collections.abc import Iterable, Sequence
from typing import Any

MIB, GIB = 1 << 20, 1 << 30
# No percentile is published that rests on fewer samples.
SAMPLES_MIN = 100


def seconds(duration: Any) -> float:
    """Of a `Duration`, as serde writes it."""
    return float(duration["secs"] + duration["nanos"] / 1e9)


def whole(number: float) -> str:
    return f"{number:,.0f}"


def checked(service: Any) -> str:
    """The share of customers who were checked in time. It is rounded down, so that only all of them are 100 %."""
    return f"{service['served'] * 10_000 // service['came'] / 100:.2f} %"


def p99(milliseconds: float, samples: int) -> str:
    return f"{whole(milliseconds)} ms" if samples >= SAMPLES_MIN else "too few samples"


def p99_of(service: Any) -> str:
    return p99(1000 * seconds(service["time"]["p99"]), service["served"])


def table(heading: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """All columns but the first are aligned to the right."""
    lines = [f"| {' | '.join(cells)} |" for cells in (heading, *rows)]
    lines.insert(1, "|---|" + "--:|" * (len(heading) - 1))
    return "\n".join(lines)


def columns(heading: Sequence[str], items: Sequence[Any], rows: dict[str, Any]) -> str:
    """A table with a column for each item. `rows` has the function that makes each row's cells."""
    return table(["", *heading], ([name, *map(cell, items)] for name, cell in rows.items()))
