"""Exact quantities, from the caller's numbers to the text of the contract. Pure. No result depends on the decimal context."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from decimal import Context, Decimal
from typing import TypeAlias

from quorate import _limits as limits
from quorate._errors import RefusedError
from quorate.v1 import ration_pb2 as ration

Quantity: TypeAlias = int | Decimal
Goods: TypeAlias = Quantity | Mapping[str, Quantity]
"""A quantity of one product, or a basket: quantities by product."""


@dataclass(frozen=True)
class Line:
    """A quantity of one product."""

    product: str
    """Empty: the program's first product. A point of sale returns its id, once a login has listed it."""
    quantity: Decimal
    remaining: Decimal | None = None
    """What the holder may still get of the product. `None`: no gateway answered."""


def exact(quantity: Quantity) -> Decimal:
    """Checks a number of either sign. A float is refused, because it is not the number that was typed."""
    if isinstance(quantity, float):
        raise invalid('must not be a float, which is inexact: pass a whole number as an int, or a Decimal such as Decimal("1.5")')
    if not (_is_int(quantity) or isinstance(quantity, Decimal)):
        raise invalid("must be an int or a Decimal")
    if not Decimal(quantity).is_finite():
        raise invalid("is not a finite number")
    if not -limits.QUANTITY_MAX <= quantity <= limits.QUANTITY_MAX:
        raise invalid("is too large")
    if Decimal(quantity).quantize(Decimal(f"1e-{limits.DECIMALS_MAX}"), context=Context(prec=28, traps=[])) != quantity:
        raise invalid(f"has more than {limits.DECIMALS_MAX} decimals")
    return Decimal(text(Decimal(quantity)))


def lines_of(goods: Goods, product: str, *, may_be_zero: bool = False) -> tuple[Line, ...]:
    """Checks what is sold or was handed over."""
    if isinstance(goods, Mapping) and (product or not 1 <= len(goods) <= limits.LINES_MAX):
        raise RefusedError(f"a basket has 1 to {limits.LINES_MAX} products, and no further `product`", "INVALID_FIELD", "lines")
    basket = goods if isinstance(goods, Mapping) else {product: goods}
    least = 0 if may_be_zero else 1
    for quantity in basket.values():
        # `exact` says what is wrong with these two types.
        if not isinstance(quantity, Decimal | float) and not (_is_int(quantity) and least <= quantity <= limits.QUANTITY_MAX):
            raise invalid(f"must be a whole number from {least} to {limits.QUANTITY_MAX}, or a Decimal")
    lines = tuple(Line(name, exact(quantity)) for name, quantity in basket.items())
    if any(line.quantity < 0 or not (line.quantity or may_be_zero) for line in lines):
        raise invalid("must not be negative" if may_be_zero else "must be above 0")
    return lines


def is_whole(quantity: Decimal) -> bool:
    return quantity == int(quantity)


def needs_lines(lines: tuple[Line, ...]) -> bool:
    """Whether the fields `quantity` and `product`, which every program takes, cannot hold them."""
    return len(lines) > 1 or not is_whole(lines[0].quantity)


def messages(lines: Iterable[Line]) -> list[ration.Line]:
    return [ration.Line(product=line.product, quantity=text(line.quantity)) for line in lines]


def from_messages(lines: Iterable[ration.Line]) -> tuple[Line, ...]:
    return tuple(Line(line.product, Decimal(line.quantity)) for line in lines)


def counted_lines(purchase: ration.Purchase) -> tuple[Line, ...]:
    """What a purchase counts towards the ration. Empty if it is undone or awaits confirmation."""
    if purchase.HasField("voided_at") or purchase.awaits_confirmation:
        return ()
    return from_messages(purchase.lines) or (Line(purchase.product, Decimal(purchase.quantity)),)


def text(quantity: Decimal) -> str:
    """Without an exponent, and without zeros after the point."""
    digits = format(quantity, "f") if quantity else "0"
    return digits.rstrip("0").rstrip(".") if "." in digits else digits


def invalid(why: str) -> RefusedError:
    return RefusedError(f"the quantity {why}", "INVALID_QUANTITY")


def _is_int(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)
