"""What a point of sale remembers of its customers for an outage: its own sales, and the ledger's last answer.

Invariants: a customer is known only by a tag; a row is removed when it can count towards no limit any more.
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from uuid import UUID

from quorate import _limits as limits
from quorate._database import Database
from quorate._quantity import Line, text
from quorate.v1.ration_pb2 import DENIAL_DETAIL_CARD_NOT_VALID, Limit, RulePeriod, Verdict

_DAY_SECONDS = 86_400


@dataclass(frozen=True, kw_only=True)
class Visit:
    """A sale that this point of sale has made, or has taken over by settling or undoing it."""

    sale_id: UUID
    program: str
    holder: bytes
    """The customer's tag."""
    sold_at: float
    """Unix seconds, by the ledger's clock."""
    lines: tuple[Line, ...]
    """What the customer has kept: as granted or as settled. Empty if the sale was undone, or has no answer yet."""
    taken_over: bool = False
    """Whether the journal did not have the sale before. Then its customer and its lines are only what the clerk has entered."""


@dataclass(frozen=True)
class Customer:
    """What is remembered of one customer under one program."""

    visits: Sequence[Visit]
    answer: Verdict
    """The ledger's last answer; empty if there is none. The `remaining` of its allowances, which may be written as a fraction,
    is what other terminals have left: this terminal's own sales may yet be settled or undone. Its `purchases` are the site's
    other sales that it has counted, because this terminal may yet take them over."""


class Visits:
    """The tables `visits` and `allowances` of a journal."""

    def __init__(self, database: Database) -> None:
        self._database = database

    def get(self, sale_id: UUID) -> Visit | None:
        """A sale that this point of sale has made."""
        return next(self._select("sale_id = ? AND NOT taken_over", str(sale_id)), None)

    def customer(self, program: str, holder: bytes, now: float) -> Customer:
        condition, values = "program = ? AND holder = ? AND kept_until > ?", (program, holder, now)
        with self._database.reading() as database:
            row = database.execute(f"SELECT verdict FROM allowances WHERE {condition}", values).fetchone()
            return Customer(list(self._select(condition, *values)), _answer_in(row[0]) if row else Verdict())

    def keep(self, visit: Visit, until: float) -> None:
        """Keeps a sale at least for as long as the answer from which it is subtracted."""
        with self._database.writing() as database:
            query = "SELECT kept_until FROM allowances WHERE program = ? AND holder = ?"
            until = max([until, *(it for (it,) in database.execute(query, (visit.program, visit.holder)))])
            row = (str(visit.sale_id), visit.program, visit.holder, visit.sold_at, _encoded(visit.lines), until)
            database.execute("INSERT OR REPLACE INTO visits VALUES (?, ?, ?, ?, ?, ?, ?)", (*row, visit.taken_over))

    def keep_answer(self, program: str, holder: bytes, answer: Verdict, until: float) -> None:
        """Keeps an answer, and the sales that count towards its allowances, at least until those end."""
        windows = [(it.window_start.seconds, it.window_end.ToMilliseconds() / 1000) for it in answer.allowances]
        with self._database.writing() as database:
            row = (program, holder, answer.SerializeToString(), max(until, *(end for _, end in windows)))
            database.execute("INSERT OR REPLACE INTO allowances VALUES (?, ?, ?, ?)", row)
            update = "UPDATE visits SET kept_until = max(kept_until, ?) WHERE program = ? AND holder = ? AND sold_at >= ?"
            database.executemany(update, [(end, program, holder, start) for start, end in windows])

    def correct(self, sale_id: UUID, lines: Sequence[Line]) -> None:
        """Notes what the customer has kept, if the sale is remembered."""
        with self._database.writing() as database:
            database.execute("UPDATE visits SET lines = ? WHERE sale_id = ?", (_encoded(lines), str(sale_id)))

    def cancel_takeover(self, sale_id: UUID) -> None:
        """Forgets a sale that was taken over with a wrong ID or wrong lines."""
        with self._database.writing() as database:
            database.execute("DELETE FROM visits WHERE sale_id = ? AND taken_over", (str(sale_id),))

    def up_to(self, sale_id: UUID) -> set[UUID]:
        """This sale, and the earlier ones that are remembered of its customer."""
        query = """SELECT other.sale_id FROM visits AS this JOIN visits AS other USING (program, holder)
            WHERE this.sale_id = ? AND other.sold_at <= this.sold_at"""
        with self._database.reading() as database:
            return {sale_id, *(UUID(it) for (it,) in database.execute(query, (str(sale_id),)))}

    def expire(self, now: float) -> None:
        with self._database.writing() as database:
            for table in ("visits", "allowances"):
                database.execute(f"DELETE FROM {table} WHERE kept_until <= ?", (now,))

    def _select(self, condition: str, *values: object) -> Iterator[Visit]:
        with self._database.reading() as database:
            query = f"SELECT sale_id, program, holder, sold_at, lines, taken_over FROM visits WHERE {condition}"
            rows = database.execute(query, values).fetchall()
        for sale_id, program, holder, sold_at, encoded, taken_over in rows:
            lines = tuple(Line(product, Decimal(quantity)) for product, quantity in json.loads(encoded))
            yield Visit(
                sale_id=UUID(sale_id), program=program, holder=holder, sold_at=sold_at, lines=lines, taken_over=bool(taken_over)
            )


def window_end(periods: Sequence[RulePeriod], at: float) -> float:
    """When a sale at this time has left the last window of the stored rules. Both are Unix seconds."""
    for period in periods:
        starts = [it.window_start.seconds for it in period.limits] or [period.window_start.seconds]
        if min(starts) > at:
            return period.start.seconds
    # The window lasts beyond the stored days. A block is counted from its start, and a rolling window from the sale.
    ends = [
        (it.window_start.seconds if getattr(it.limit.per, "from") else at)
        + (it.limit.per.days + 31 * it.limit.per.months) * _DAY_SECONDS
        for period in periods[-1:]
        for it in period.limits
    ]
    return end if (end := max(ends, default=at)) > at else at + limits.FINISHED_KEPT_SECONDS


def _answer_in(stored: bytes) -> Verdict:
    """Release 1.0.0 has stored answers without allowances. They get those that their other fields show."""
    answer = Verdict.FromString(stored)
    if answer.allowances:
        return answer
    has_no_ration = answer.holder_class and not any(standing.limit.amount for standing in answer.standings)
    if has_no_ration or answer.detail == DENIAL_DETAIL_CARD_NOT_VALID:
        refusal = answer.allowances.add(limit=Limit(amount="0"), allowed="0", remaining="0", window_start=answer.decided_at)
        refusal.window_end.seconds = answer.decided_at.seconds + limits.REFUSAL_SECONDS
        return answer
    answer.allowances.extend(answer.standings)
    for allowance in answer.allowances:
        allowance.allowed = allowance.allowed or allowance.limit.amount
    return answer


def _encoded(lines: Sequence[Line]) -> str:
    return json.dumps([(it.product, text(it.quantity)) for it in lines])
