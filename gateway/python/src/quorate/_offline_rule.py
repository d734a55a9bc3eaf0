"""What a terminal can decide without a gateway. Pure. The result is an upper bound: it does not know what has
happened elsewhere since the ledger last answered about the customer.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from fractions import Fraction
from math import floor

from quorate import _limits as limits
from quorate._card import Card
from quorate._context import NAME_PATTERN
from quorate._errors import InvalidIdError, RefusedError
from quorate._id_reader import summary_of
from quorate._national_id import NationalId
from quorate._quantity import Line, counted_lines, exact, invalid, messages, needs_lines
from quorate._sale import Decision, Order, denial_name
from quorate._visits import Customer, Visit
from quorate.v1 import ration_pb2 as ration


def decide(
    order: Order, login: ration.OpenSessionResponse | None, period: ration.RulePeriod | None, customer: Customer, now: float
) -> Decision:
    """Denies the order if the ledger would, as far as the last login, the rule in force and earlier visits show that.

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
    if order.overrides_stored_rule:
        return granted
    if customer.allowance and customer.allowance.detail == ration.DENIAL_DETAIL_CARD_NOT_VALID:
        return replace(granted, reason="ID_SCHEME_NOT_ACCEPTED", detail="CARD_NOT_VALID")
    if period is None:
        return granted
    rule = _Rule(order, program or ration.ProgramSummary(), period, customer, now)
    lines = (rule.as_much_as_fits(),) if order.or_less else order.lines
    if reason := rule.denial(lines):
        is_detail = reason == "NOT_ENTITLED"
        return replace(granted, reason="OVER_LIMIT" if is_detail else reason, detail=reason if is_detail else None)
    return replace(granted, lines=lines)


def allowance_of(
    verdict: ration.Verdict,
    order: Order,
    login: ration.OpenSessionResponse | None,
    period: ration.RulePeriod | None,
    in_ledger: Sequence[Visit],
) -> ration.Verdict:
    """What `Customer.allowance` keeps of a verdict. `in_ledger` has this terminal's sales, as the verdict has counted them."""
    program = summary_of(login, order.program) or ration.ProgramSummary()
    kept = ration.Verdict(decided_at=verdict.decided_at, holder_class=verdict.holder_class, members=verdict.members)
    if isinstance(order.citizen, Card) and verdict.detail == ration.DENIAL_DETAIL_CARD_NOT_VALID:
        kept.detail = verdict.detail
    kept.standings.extend(verdict.standings)
    own = {str(it.sale_id) for it in in_ledger}
    for purchase in verdict.purchases:
        if purchase.own_site and purchase.request_id not in own and (lines := counted_lines(purchase)):
            kept.purchases.add(request_id=purchase.request_id, sold_at=purchase.sold_at, lines=messages(lines))
    # After the only visit nothing remains, whatever was bought. That would outlast an undo of the sale.
    is_own_visit = (period is None or period.single_visit) and any(it.lines for it in in_ledger)
    if not program.extended and verdict.HasField("window_start") and not is_own_visit:
        window = {"window_start": verdict.window_start, "window_end": verdict.window_end}
        kept.standings.add(
            limit=ration.Limit(amount=str(verdict.limit)), remaining=str(verdict.remaining), tightest=True, **window
        )
    for it in kept.standings:
        left = Fraction(it.remaining or 0)
        # A rolling window ends every day, but a ration that is used up stays so until then.
        if it.tightest and not left and verdict.next_eligible_time.seconds > it.window_end.seconds:
            it.window_end.CopyFrom(verdict.next_eligible_time)
        it.remaining = str(left + _used(program, it.limit, it.window_start.seconds, in_ledger))
        it.limit.ClearField("per")
    return kept


def named_as(
    lines: Sequence[Line], sold: Sequence[Line], program: str, login: ration.OpenSessionResponse | None
) -> tuple[Line, ...] | None:
    """The quantities of `lines`, in the order and under the names of `sold`. `None`: they have other products."""
    first = _product(summary_of(login, program) or ration.ProgramSummary(), Line("", Decimal(0))).id
    quantities = {it.product or first: it.quantity for it in lines}
    if len(lines) != len(sold) or quantities.keys() != {it.product or first for it in sold}:
        return None
    return tuple(Line(it.product, quantities[it.product or first]) for it in sold)


def with_product_ids(lines: Sequence[Line], program: str, login: ration.OpenSessionResponse | None) -> tuple[Line, ...]:
    """Gives a line without a product the id of the program's first one, if the login lists the program."""
    summary = summary_of(login, program) or ration.ProgramSummary()
    return tuple(replace(it, product=it.product or _product(summary, it).id) for it in lines)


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


@dataclass(frozen=True)
class _Share:
    """What is left of one limit: an amount in the program's unit, or visits."""

    limit: ration.Limit
    left: Fraction


class _Rule:
    """A rule for one order. Without a card or an answer, the holder may be of any class and have the largest household."""

    def __init__(
        self, order: Order, program: ration.ProgramSummary, period: ration.RulePeriod, customer: Customer, now: float
    ) -> None:
        self._order, self._program, self._period, self._customer, self._now = order, program, period, customer, now
        self._is_lifted = any(it.lifts_limits and it.ground == order.exception for it in program.exceptions)
        # The register may have changed since the card was printed.
        answer = customer.allowance if customer.allowance and customer.allowance.holder_class else None
        holder = answer or (order.citizen if isinstance(order.citizen, Card) else None)
        shares = [self._share(it, holder.members if holder else limits.MEMBERS_MAX) for it in self._limits()]
        classes = [holder.holder_class] if holder else {"other", *(name for it in shares for name in it.limit.classes)}
        rations = ([it for it in shares if not it.limit.classes or name in it.limit.classes] for name in classes)
        # The shares of each class that has a ration of all products.
        self._rations = [own for own in rations if all(self._covering(own, line) for line in order.lines)]

    def as_much_as_fits(self) -> Line:
        """The only line, lowered to what the rule allows, but not below the smallest quantity."""
        line, most = self._order.lines[0], Fraction(self._period.largest_sale)
        if not self._is_lifted:
            allowed = (min(it.left for it in self._covering(own, line)) for own in self._rations)
            most = min(most, max(allowed, default=most))
        product = _product(self._program, line)
        steps = max(floor(most / Fraction(product.weight or 1) * 10**product.decimals), 1)
        return Line(line.product, exact(min(line.quantity, Decimal(f"{steps}e-{product.decimals}"))))

    def denial(self, lines: Sequence[Line]) -> str | None:
        """The first reason against the lines, or the detail NOT_ENTITLED."""
        order, period, year = self._order, self._period, self._order.citizen.birth_year
        if period.closed:
            return denial_name(period.closed)
        if _counted(self._program, ration.Limit(), lines) > period.largest_sale:
            return "QUANTITY_TOO_LARGE"
        grounds = [it.ground for it in period.proxies if year is None or _includes(it, year)]
        if order.proxy_ground is not None and order.proxy_ground not in grounds:
            return "PROXY_NOT_ALLOWED"
        if not self._rations:
            return "NOT_ENTITLED"
        people = [order.citizen, order.buyer] if order.buyer and period.proxy_either_day else [order.citizen]
        if period.HasField("day_digits") and not any(_admits(period.day_digits, person) for person in people):
            return "NOT_YOUR_DAY"
        if self._is_lifted:
            return None
        exceeded = [[it for it in own if _counted(self._program, it.limit, lines) > it.left] for own in self._rations]
        if not all(exceeded):
            return None
        return "ALREADY_VISITED" if all(any(it.limit.sales for it in own) for own in exceeded) else "OVER_LIMIT"

    def _limits(self) -> Sequence[ration.LimitOfPeriod]:
        """The list of the rule. A rule without one has a single amount, and perhaps a single visit."""
        period, year = self._period, self._order.citizen.birth_year
        if period.limits:
            return period.limits
        amount = next((it.limit for it in period.birth_year_limits if year is not None and _includes(it, year)), period.limit)
        single = [ration.Limit(amount=str(amount)), *([ration.Limit(sales=1)] if period.single_visit else [])]
        return [ration.LimitOfPeriod(limit=it, window_start=period.window_start) for it in single]

    def _share(self, listed: ration.LimitOfPeriod, members: int) -> _Share:
        limit, start, answer = ration.Limit(), listed.window_start.seconds, self._customer.allowance or ration.Verdict()
        limit.CopyFrom(listed.limit)
        # A verdict and a rule may describe one period differently, so the start of the window stands for it.
        limit.ClearField("per")
        allowed = Fraction(limit.amount or limit.sales) * (members if limit.per_member else 1)
        for it in answer.standings:
            has_rolled_on = it.window_start.seconds < start <= answer.decided_at.seconds and self._now < it.window_end.seconds
            if it.limit == limit and (it.window_start.seconds == start or (has_rolled_on and it.tightest)):
                # The sales that were taken over since count as visits now, so they must not count in the answer too.
                left = Fraction(it.remaining) + _used(self._program, limit, it.window_start.seconds, _taken_over(self._customer))
                # A sale may have exceeded the ration.
                allowed = min(left, Fraction(it.allowed or left))
        # Without the start of its window, it is not known which sales count.
        used = _used(self._program, limit, start, self._customer.visits) if start else 0
        return _Share(limit, max(allowed - used, Fraction()))

    def _covering(self, shares: Sequence[_Share], line: Line) -> list[_Share]:
        return [it for it in shares if it.limit.amount and _covers(self._program, it.limit, line)]


def _taken_over(customer: Customer) -> list[Visit]:
    """The visits that the last answer has counted as sales of other terminals, each with what it has counted."""
    counted = {it.request_id: counted_lines(it) for it in customer.allowance.purchases} if customer.allowance else {}
    return [replace(it, lines=counted[str(it.sale_id)]) for it in customer.visits if str(it.sale_id) in counted]


def _used(program: ration.ProgramSummary, limit: ration.Limit, since: float, visits: Sequence[Visit]) -> Fraction:
    return sum((_counted(program, limit, it.lines) for it in visits if it.sold_at >= since), Fraction())


def _counted(program: ration.ProgramSummary, limit: ration.Limit, lines: Sequence[Line]) -> Fraction:
    """What a sale counts towards a limit. One in which nothing was handed over is no visit."""
    if limit.sales:
        return Fraction(any(it.quantity for it in lines))
    covered = (line for line in lines if _covers(program, limit, line))
    return sum((Fraction(it.quantity) * Fraction(_product(program, it).weight or 1) for it in covered), Fraction())


def _covers(program: ration.ProgramSummary, limit: ration.Limit, line: Line) -> bool:
    return not limit.products or _product(program, line).id in limit.products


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
