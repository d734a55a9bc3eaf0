"""What a terminal can decide without a gateway. Pure. The result is an upper bound: it does not know what has
happened elsewhere since the ledger last answered about the customer.

The Rust library and the till have the same function. `proto/vectors/offline-rule.json` has examples for all three.
"""

from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction
from math import floor

from quorate._allowances import Bound, bounds_of, counted, covers, includes
from quorate._card import Card
from quorate._errors import InvalidIdError, RefusedError
from quorate._national_id import NationalId
from quorate._products import product_of, require_name, require_sellable
from quorate._quantity import Line, exact, needs_lines
from quorate._sale import Decision, Order, denial_name
from quorate._visits import Customer
from quorate.v1 import ration_pb2 as ration


def decide(
    order: Order, login: ration.OpenSessionResponse | None, period: ration.RulePeriod | None, customer: Customer, now: float
) -> Decision:
    """Denies the order if the ledger would, as far as the last login, the rule in force and earlier visits show that.

    Raises `RefusedError` if a gateway would refuse it as wrong: its slip could never be recorded.
    """
    for field, name in (("proxy.ground", order.proxy_ground), ("exception", order.exception or None)):
        require_name(field, name)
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
    return _apply_ration(granted, order, program or ration.ProgramSummary(), period, customer, now)


def was_used_up(
    order: Order, program: ration.ProgramSummary, period: ration.RulePeriod | None, customer: Customer, at: float
) -> bool:
    """Whether a remembered customer had too little left at this time for lines that `decide` grants at a later one."""
    if not (customer.answer.allowances or any(it.lines for it in customer.visits)):
        return False
    is_lifted = _is_lifted(order, program)
    return any(
        it.is_refusal or (not is_lifted and counted(program, it.limit, order.lines) > max(it.left, Fraction()))
        for it in bounds_of(customer, order.citizen, program, period, at)
    )


def _is_lifted(order: Order, program: ration.ProgramSummary) -> bool:
    return any(it.lifts_limits and it.ground == order.exception for it in program.exceptions)


def _apply_ration(
    granted: Decision,
    order: Order,
    program: ration.ProgramSummary,
    period: ration.RulePeriod | None,
    customer: Customer,
    now: float,
) -> Decision:
    bounds = bounds_of(customer, order.citizen, program, period, now)
    is_refused = any(it.is_refusal for it in bounds)
    if is_refused and customer.answer.detail == ration.DENIAL_DETAIL_CARD_NOT_VALID:
        return replace(granted, reason="ID_SCHEME_NOT_ACCEPTED", detail="CARD_NOT_VALID")
    if is_refused and customer.answer.detail == ration.DENIAL_DETAIL_NOT_OWN_SITE:
        return replace(granted, reason="SITE_TYPE_NOT_ALLOWED", detail="NOT_OWN_SITE")
    binding = [] if _is_lifted(order, program) else bounds
    lines = (_as_much_as_fits(order.lines[0], program, period, binding),) if order.or_less else order.lines
    if period and (reason := _objection(order, period, counted(program, ration.Limit(), lines))):
        return replace(granted, reason=reason)
    # Without today's rule, an allowance that has ended still shows that the holder has a ration of its products.
    known = [it.limit for it in bounds] if period else [it.limit for it in customer.answer.allowances]
    is_covered = all(any(covers(program, it, line) for it in known) for line in lines)
    if is_refused or ((period or bounds) and not is_covered):
        return replace(granted, reason="OVER_LIMIT", detail="NOT_ENTITLED")
    if period and not _is_their_day(order, period):
        return replace(granted, reason="NOT_YOUR_DAY")
    if exceeded := [it.limit for it in binding if counted(program, it.limit, lines) > max(it.left, Fraction())]:
        return replace(granted, reason="ALREADY_VISITED" if any(it.sales for it in exceeded) else "OVER_LIMIT")
    return replace(granted, lines=lines)


def _as_much_as_fits(line: Line, program: ration.ProgramSummary, period: ration.RulePeriod | None, bounds: list[Bound]) -> Line:
    """Lowers a line to what is left, but not below the smallest quantity."""
    amounts = [it.left for it in bounds if covers(program, it.limit, line)] + ([Fraction(period.largest_sale)] if period else [])
    if not amounts:
        return line
    product = product_of(program, line)
    steps = max(floor(min(amounts) / Fraction(product.weight or 1) * 10**product.decimals), 1)
    return Line(line.product, exact(min(line.quantity, Decimal(f"{steps}e-{product.decimals}"))))


def _objection(order: Order, period: ration.RulePeriod, amount: Fraction) -> str | None:
    if period.closed:
        return denial_name(period.closed)
    if amount > period.largest_sale:
        return "QUANTITY_TOO_LARGE"
    year = order.citizen.birth_year
    grounds = [it.ground for it in period.proxies if year is None or includes(it, year)]
    return None if order.proxy_ground in (None, *grounds) else "PROXY_NOT_ALLOWED"


def _is_accepted(citizen: NationalId, program: ration.ProgramSummary, card_keys: Sequence[bytes]) -> bool:
    if not isinstance(citizen, Card):
        return program.cards != ration.CARD_USE_REQUIRED and (not program.id_schemes or citizen.scheme in program.id_schemes)
    if citizen.program != program.id or not citizen.is_signed_by(card_keys):
        raise InvalidIdError("the card is not of this program, or no key of the last login has signed it", "card")
    return program.cards != ration.CARD_USE_UNSPECIFIED


def _is_their_day(order: Order, period: ration.RulePeriod) -> bool:
    people = [order.citizen, order.buyer] if order.buyer and period.proxy_either_day else [order.citizen]
    numbers = (it.birth_year if period.day_digits.of_birth_year else it.id_digit for it in people)
    return not period.HasField("day_digits") or any(it is None or it % 10 in period.day_digits.digits for it in numbers)
