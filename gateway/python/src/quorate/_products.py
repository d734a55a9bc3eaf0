"""The products of a sale, as the last login has listed them. Pure."""

import re
from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction

from quorate import _limits as limits
from quorate._context import NAME_PATTERN
from quorate._errors import RefusedError
from quorate._id_reader import summary_of
from quorate._quantity import Line, invalid
from quorate.v1 import ration_pb2 as ration


def named_as(
    lines: Sequence[Line], sold: Sequence[Line], program: str, login: ration.OpenSessionResponse | None
) -> tuple[Line, ...] | None:
    """The quantities of `lines`, in the order and under the names of `sold`. `None`: they have other products."""
    first = product_of(summary_of(login, program) or ration.ProgramSummary(), Line("", Decimal(0))).id
    quantities = {it.product or first: it.quantity for it in lines}
    if len(lines) != len(sold) or quantities.keys() != {it.product or first for it in sold}:
        return None
    return tuple(Line(it.product, quantities[it.product or first]) for it in sold)


def with_product_ids(lines: Sequence[Line], program: str, login: ration.OpenSessionResponse | None) -> tuple[Line, ...]:
    """Gives a line without a product the id of the program's first one, if the login lists the program."""
    summary = summary_of(login, program) or ration.ProgramSummary()
    return tuple(replace(it, product=it.product or product_of(summary, it).id) for it in lines)


def require_sellable(
    name: str, lines: Sequence[Line], login: ration.OpenSessionResponse | None, *, is_extended: bool
) -> ration.ProgramSummary | None:
    """Raises `RefusedError` for lines that the program cannot have. Returns the program, if the login lists any."""
    require_name("program", name)
    for line in lines:
        require_name("product", line.product or None)
    if login is None or not login.programs:
        return None
    if (program := summary_of(login, name)) is None:
        raise RefusedError(f"the last login listed no program {name}", "UNKNOWN_PROGRAM")
    if is_extended and not program.extended:
        raise RefusedError(
            f"{name} takes one whole quantity, without `or_less`, exception or settlement", "INVALID_FIELD", "lines"
        )
    for line in lines:
        product = product_of(program, line)
        if line.product and line.product != product.id:
            raise RefusedError(f"the last login listed no product {line.product}", "INVALID_FIELD", "product")
        if (Fraction(line.quantity) * 10**product.decimals).denominator != 1:
            raise invalid(f"of {product.id} has at most {product.decimals} decimals")
        if program.extended and line.quantity > limits.LINE_QUANTITY_MAX:
            raise invalid("is too large")
    if len({product_of(program, line).id for line in lines}) < len(lines):
        raise RefusedError("a basket has each product once", "INVALID_FIELD", "lines")
    return program


def require_name(field: str, name: str | None) -> None:
    if name is not None and not re.fullmatch(NAME_PATTERN, name):
        raise RefusedError(f"{field} must be 1 to 32 lower-case letters, digits and hyphens", "INVALID_FIELD", field)


def product_of(program: ration.ProgramSummary, line: Line) -> ration.ProductSummary:
    """The product of a line, or else the program's first."""
    products = program.products or [ration.ProductSummary(id=program.id)]
    return next((it for it in products if it.id == line.product), products[0])
