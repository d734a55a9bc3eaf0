"""The goods and the buyer on a slip. Pure."""

from decimal import Decimal
from math import ceil

from quorate._quantity import Line, from_messages, messages, needs_lines
from quorate.v1.ration_pb2 import SealedCitizen
from quorate.v1.slips_pb2 import Slip


def write_lines(slip: Slip, lines: tuple[Line, ...]) -> None:
    """`product` and `quantity` always describe the first line, as the contract requires."""
    slip.product, slip.quantity = lines[0].product, ceil(lines[0].quantity)
    del slip.lines[:]
    if needs_lines(lines):
        slip.lines.extend(messages(lines))


def read_lines(slip: Slip) -> tuple[Line, ...]:
    return from_messages(slip.lines) or (Line(slip.product, Decimal(slip.quantity)),)


def sealed_of(slip: Slip) -> SealedCitizen:
    return SealedCitizen(sealing_key_id=slip.sealing_key_id, sealed=slip.sealed_citizen)
