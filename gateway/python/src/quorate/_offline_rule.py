"""What a terminal can decide without a gateway. Pure. It does not know what the person has bought before."""

import re

from quorate._context import NAME_PATTERN
from quorate._errors import RefusedError
from quorate._national_id import NationalId
from quorate._sale import Order, denial_name
from quorate.v1.ration_pb2 import AllowedProxy, DayDigits, LimitByBirthYear, OpenSessionResponse, RulePeriod


def denial(order: Order, login: OpenSessionResponse | None, period: RulePeriod | None) -> str | None:
    """The reason for which the ledger would deny the order, as far as the last login and the rule in force show one.

    Raises `RefusedError` if a gateway would refuse it as wrong: its slip could never be recorded.
    """
    for field, name in (("program", order.program), ("product", order.product or None), ("proxy.ground", order.proxy_ground)):
        if name is not None and not re.fullmatch(NAME_PATTERN, name):
            raise RefusedError(f"{field} must be 1 to 32 lower-case letters, digits and hyphens", "INVALID_FIELD", field)
    if login is not None and login.programs:
        program = next((it for it in login.programs if it.id == order.program), None)
        if program is None:
            raise RefusedError(f"the last login listed no program {order.program}", "UNKNOWN_PROGRAM")
        if order.product and order.product not in ([it.id for it in program.products] or [program.id]):
            raise RefusedError(f"the last login listed no product {order.product}", "INVALID_FIELD", "product")
        if program.id_schemes and order.citizen.scheme not in program.id_schemes:
            return "ID_SCHEME_NOT_ACCEPTED"
    return None if period is None or order.overrides_stored_rule else _denial_by_rule(order, period)


def _denial_by_rule(order: Order, period: RulePeriod) -> str | None:
    year = order.citizen.birth_year
    if period.closed:
        return denial_name(period.closed)
    if order.quantity > period.largest_sale:
        return "QUANTITY_TOO_LARGE"
    grounds = [it.ground for it in period.proxies if year is None or _includes(it, year)]
    if order.proxy_ground is not None and order.proxy_ground not in grounds:
        return "PROXY_NOT_ALLOWED"
    people = [order.citizen, order.buyer] if order.buyer and period.proxy_either_day else [order.citizen]
    if period.HasField("day_digits") and not any(_admits(period.day_digits, person) for person in people):
        return "NOT_YOUR_DAY"
    limit = next((it.limit for it in period.birth_year_limits if year is not None and _includes(it, year)), period.limit)
    return "OVER_LIMIT" if order.quantity > limit else None


def _includes(years: AllowedProxy | LimitByBirthYear, year: int) -> bool:
    return years.born_first <= year <= (years.born_last or year)


def _admits(day: DayDigits, person: NationalId) -> bool:
    number = person.birth_year if day.of_birth_year else person.id_digit
    return number is None or number % 10 in day.digits
