"""What a terminal can decide without a gateway. Pure. It knows no earlier purchases, no register and no blocked cards."""

import re
from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction
from math import floor

from quorate import _limits as limits
from quorate._card import Card
from quorate._context import NAME_PATTERN
from quorate._errors import InvalidIdError, RefusedError
from quorate._id_reader import summary_of
from quorate._national_id import NationalId
from quorate._quantity import Line, exact, invalid, needs_lines
from quorate._sale import Decision, Order, denial_name
from quorate.v1 import ration_pb2 as ration


def decide(order: Order, login: ration.OpenSessionResponse | None, period: ration.RulePeriod | None) -> Decision:
    """Denies the order if the ledger would, as far as the last login and the rule in force show that.

    Raises `RefusedError` if a gateway would refuse it as wrong: its slip could never be recorded.
    """
    for field, name in (("proxy.ground", order.proxy_ground), ("exception", order.exception or None)):
        _require_name(field, name)
    is_extended = order.or_less or bool(order.exception) or needs_lines(order.lines)
    program = require_sellable(order.program, order.lines, login, is_extended=is_extended)
    granted = Decision(reason=None, check_digit_fits=order.citizen.check_digit_fits, lines=order.lines)
    if login is not None and program is not None:
        if order.exception and order.exception not in [it.ground for it in program.exceptions]:
            raise RefusedError(f"the last login listed no exception {order.exception}", "INVALID_FIELD", "exception")
        if not _is_accepted(order.citizen, program, login.card_keys):
            detail = "CARD_NOT_VALID" if program.cards == ration.CARD_USE_REQUIRED else None
            return replace(granted, reason="ID_SCHEME_NOT_ACCEPTED", detail=detail)
    if period is None or order.overrides_stored_rule:
        return granted
    rule = _Rule(order, program or ration.ProgramSummary(), period)
    lines = (rule.as_much_as_fits(),) if order.or_less else order.lines
    if reason := rule.denial(lines):
        is_detail = reason == "NOT_ENTITLED"
        return replace(granted, reason="OVER_LIMIT" if is_detail else reason, detail=reason if is_detail else None)
    return replace(granted, lines=lines)


def require_sellable(
    name: str, lines: Sequence[Line], login: ration.OpenSessionResponse | None, *, is_extended: bool
) -> ration.ProgramSummary | None:
    """Raises `RefusedError` for lines that the program cannot have. Returns the program, if the login lists any."""
    _require_name("program", name)
    for line in lines:
        _require_name("product", line.product or None)
    if login is None or not login.programs:
        return None
    if (program := summary_of(login, name)) is None:
        raise RefusedError(f"the last login listed no program {name}", "UNKNOWN_PROGRAM")
    if is_extended and not program.extended:
        raise RefusedError(
            f"{name} takes one whole quantity, without `or_less`, exception or settlement", "INVALID_FIELD", "lines"
        )
    for line in lines:
        product = _product(program, line)
        if line.product and line.product != product.id:
            raise RefusedError(f"the last login listed no product {line.product}", "INVALID_FIELD", "product")
        if (Fraction(line.quantity) * 10**product.decimals).denominator != 1:
            raise invalid(f"of {product.id} has at most {product.decimals} decimals")
        if program.extended and line.quantity > limits.LINE_QUANTITY_MAX:
            raise invalid("is too large")
    if len({_product(program, line).id for line in lines}) < len(lines):
        raise RefusedError("a basket has each product once", "INVALID_FIELD", "lines")
    return program


class _Rule:
    """A rule for one order. Without a card, the holder may be of any class and have the largest household."""

    def __init__(self, order: Order, program: ration.ProgramSummary, period: ration.RulePeriod) -> None:
        self._order, self._program, self._period = order, program, period
        self._is_lifted = any(it.lifts_limits and it.ground == order.exception for it in program.exceptions)
        card = order.citizen if isinstance(order.citizen, Card) else None
        self._members = card.members if card else limits.MEMBERS_MAX
        year = order.citizen.birth_year
        single = next((it.limit for it in period.birth_year_limits if year is not None and _includes(it, year)), period.limit)
        amounts = [it.limit for it in period.limits if it.limit.amount] or [ration.Limit(amount=str(single))]
        classes = [card.holder_class] if card else {"other", *(name for it in amounts for name in it.classes)}
        rations = ([it for it in amounts if not it.classes or name in it.classes] for name in classes)
        # The amounts of each class that has a ration of all products.
        self._rations = [own for own in rations if all(any(self._covers(it, line) for it in own) for line in order.lines)]

    def as_much_as_fits(self) -> Line:
        """The only line, lowered to what the rule allows, but not below the smallest quantity."""
        line, most = self._order.lines[0], Fraction(self._period.largest_sale)
        if not self._is_lifted:
            allowed = (min(self._allowed(it) for it in own if self._covers(it, line)) for own in self._rations)
            most = min(most, max(allowed, default=most))
        product = _product(self._program, line)
        steps = max(floor(most / Fraction(product.weight or 1) * 10**product.decimals), 1)
        return Line(line.product, exact(min(line.quantity, Decimal(f"{steps}e-{product.decimals}"))))

    def denial(self, lines: Sequence[Line]) -> str | None:
        """The first reason against the lines, or the detail NOT_ENTITLED."""
        order, period, year = self._order, self._period, self._order.citizen.birth_year
        if period.closed:
            return denial_name(period.closed)
        if self._counted(lines, ration.Limit()) > period.largest_sale:
            return "QUANTITY_TOO_LARGE"
        grounds = [it.ground for it in period.proxies if year is None or _includes(it, year)]
        if order.proxy_ground is not None and order.proxy_ground not in grounds:
            return "PROXY_NOT_ALLOWED"
        if not self._rations:
            return "NOT_ENTITLED"
        people = [order.citizen, order.buyer] if order.buyer and period.proxy_either_day else [order.citizen]
        if period.HasField("day_digits") and not any(_admits(period.day_digits, person) for person in people):
            return "NOT_YOUR_DAY"
        fits = any(all(self._counted(lines, it) <= self._allowed(it) for it in own) for own in self._rations)
        return None if fits or self._is_lifted else "OVER_LIMIT"

    def _covers(self, limit: ration.Limit, line: Line) -> bool:
        return not limit.products or _product(self._program, line).id in limit.products

    def _allowed(self, limit: ration.Limit) -> Fraction:
        return Fraction(limit.amount) * (self._members if limit.per_member else 1)

    def _counted(self, lines: Sequence[Line], limit: ration.Limit) -> Fraction:
        covered = (line for line in lines if self._covers(limit, line))
        return sum((Fraction(it.quantity) * Fraction(_product(self._program, it).weight or 1) for it in covered), Fraction())


def _is_accepted(citizen: NationalId, program: ration.ProgramSummary, card_keys: Sequence[bytes]) -> bool:
    if not isinstance(citizen, Card):
        return program.cards != ration.CARD_USE_REQUIRED and (not program.id_schemes or citizen.scheme in program.id_schemes)
    if citizen.program != program.id or not citizen.is_signed_by(card_keys):
        raise InvalidIdError("the card is not of this program, or no key of the last login has signed it", "card")
    return program.cards != ration.CARD_USE_UNSPECIFIED


def _require_name(field: str, name: str | None) -> None:
    if name is not None and not re.fullmatch(NAME_PATTERN, name):
        raise RefusedError(f"{field} must be 1 to 32 lower-case letters, digits and hyphens", "INVALID_FIELD", field)


def _product(program: ration.ProgramSummary, line: Line) -> ration.ProductSummary:
    """The product of a line, or else the program's first."""
    products = program.products or [ration.ProductSummary(id=program.id)]
    return next((it for it in products if it.id == line.product), products[0])


def _includes(years: ration.AllowedProxy | ration.LimitByBirthYear, year: int) -> bool:
    return years.born_first <= year <= (years.born_last or year)


def _admits(day: ration.DayDigits, person: NationalId) -> bool:
    number = person.birth_year if day.of_birth_year else person.id_digit
    return number is None or number % 10 in day.digits
