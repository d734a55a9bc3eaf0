"""What a customer has left without a gateway: the ledger's last answer and today's limits, less this terminal's sales. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

from quorate import _limits as limits
from quorate._card import Card
from quorate._national_id import NationalId
from quorate._products import product_of
from quorate._quantity import Line, counted_lines, messages
from quorate._visits import Customer, Visit
from quorate.v1 import ration_pb2 as ration
from quorate.v1.ration_pb2 import Limit, LimitOfPeriod, ProgramSummary, RulePeriod, Standing, Verdict


@dataclass(frozen=True)
class Bound:
    """What is left of one limit: an amount in the program's unit, or visits."""

    limit: Limit
    left: Fraction
    is_refusal: bool = False


def to_remember(verdict: Verdict, program: ProgramSummary, in_ledger: Sequence[Visit]) -> Verdict:
    """What `Customer.answer` keeps of a verdict. `in_ledger` has this terminal's sales, as the verdict has counted them."""
    kept = Verdict(decided_at=verdict.decided_at, holder_class=verdict.holder_class, members=verdict.members)
    kept.detail = verdict.detail
    kept.allowances.extend(verdict.allowances)
    own = {str(it.sale_id) for it in in_ledger}
    others = [it for it in verdict.purchases if it.request_id not in own]
    for it in kept.allowances:
        # A verdict does not say by how much the ration is exceeded, so an own sale could give back what others have taken.
        in_window = (counted_lines(other) for other in others if other.sold_at.seconds >= it.window_start.seconds)
        most = Fraction(it.allowed) - sum(counted(program, it.limit, lines) for lines in in_window)
        it.remaining = str(min(Fraction(it.remaining) + _used(program, it, in_ledger), most))
    for purchase in others:
        if purchase.own_site and (lines := counted_lines(purchase)):
            kept.purchases.add(request_id=purchase.request_id, sold_at=purchase.sold_at, lines=messages(lines))
    return kept


def is_missing(visit: Visit, verdict: Verdict) -> bool:
    """Whether a verdict lacks a sale that it would list if the ledger counted it."""
    if not verdict.HasField("window_start") or len(verdict.purchases) >= limits.LISTED_PURCHASES_MAX:
        return False
    at = verdict.decided_at.ToMilliseconds() / 1000
    is_in_window = max(verdict.window_start.seconds, at - limits.LISTED_SECONDS) <= visit.sold_at < at
    return is_in_window and all(it.request_id != str(visit.sale_id) for it in verdict.purchases)


def bounds_of(
    customer: Customer, citizen: NationalId, program: ProgramSummary, period: RulePeriod | None, now: float
) -> list[Bound]:
    """All of them apply together."""
    answer, bounds = customer.answer, []
    # The sales that were taken over since are own sales now, so they must not count in the answer too.
    listed = {it.request_id: counted_lines(it) for it in answer.purchases}
    taken_over = [replace(it, lines=listed.get(str(it.sale_id), ())) for it in customer.visits]
    # The register may have changed since the card was printed.
    holder = answer if answer.holder_class else citizen if isinstance(citizen, Card) else None
    of_today = _limits_of(period, holder, citizen.birth_year) if period else ()
    for it in answer.allowances:
        if now * 1000 < it.window_end.ToMilliseconds():
            most = min(Fraction(it.remaining) + _used(program, it, taken_over), Fraction(it.allowed))
            # An allowance of a rolling window begins with a sale that the ledger has. A slip that it lacks may be older.
            same = [today for today in of_today if _identity(today.limit) == _identity(it.limit)]
            used = max([_used(program, it, customer.visits), *(_used(program, today, customer.visits) for today in same)])
            bounds.append(Bound(it.limit, most - used, is_refusal=it.allowed == "0"))
    # An allowance replaces its limit, because it includes what an operator has granted.
    answered = {_identity(it.limit) for it in bounds}
    for today in of_today:
        if _identity(limit := today.limit) not in answered:
            most = Fraction(limit.amount or limit.sales) * (holder.members if holder and limit.per_member else 1)
            bounds.append(Bound(limit, most - _used(program, today, customer.visits)))
    return bounds


def counted(program: ProgramSummary, limit: Limit, lines: Sequence[Line]) -> Fraction:
    """What a sale counts towards a limit. One in which nothing was handed over is no visit."""
    if limit.sales:
        return Fraction(any(it.quantity for it in lines))
    covered = (line for line in lines if covers(program, limit, line))
    return sum((Fraction(it.quantity) * Fraction(product_of(program, it).weight or 1) for it in covered), Fraction())


def covers(program: ProgramSummary, limit: Limit, line: Line) -> bool:
    """Whether the limit is an amount towards which the line counts."""
    return not limit.sales and (not limit.products or product_of(program, line).id in limit.products)


def includes(years: ration.AllowedProxy | ration.LimitByBirthYear, year: int) -> bool:
    return years.born_first <= year <= (years.born_last or year)


def _limits_of(period: RulePeriod, holder: Verdict | Card | None, year: int | None) -> Sequence[LimitOfPeriod]:
    amount = next((it.limit for it in period.birth_year_limits if year is not None and includes(it, year)), period.limit)
    single = LimitOfPeriod(limit=Limit(amount=str(amount)), window_start=period.window_start)
    if not period.limits:
        visit = LimitOfPeriod(limit=Limit(sales=1), window_start=period.window_start)
        return [single, visit] if period.single_visit else [single]
    if holder is not None:
        return [it for it in period.limits if not it.limit.classes or holder.holder_class in it.limit.classes]
    # Rules that release 1.0.0 has stored have no limits for an unknown holder.
    general = [it for it in period.limits if not (it.limit.classes or it.limit.per_member)]
    return period.unknown_holder_limits or (general if len(general) == len(period.limits) else [*general, single])


def _identity(limit: Limit) -> tuple[object, ...]:
    return Fraction(limit.amount or 0), limit.sales, frozenset(limit.products), limit.per_member


def _used(program: ProgramSummary, window: Standing | LimitOfPeriod, visits: Iterable[Visit]) -> Fraction:
    # Without the start of the window, it is not known which sales count.
    since = (it for it in visits if 0 < window.window_start.seconds <= it.sold_at)
    return sum((counted(program, window.limit, it.lines) for it in since), Fraction())
