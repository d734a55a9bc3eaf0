"""The settlements of a journal: what was handed over of a sale. The journal calls these functions inside its transactions."""

import sqlite3
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from uuid import UUID, uuid4

from quorate._quantity import Line, from_messages, messages
from quorate.v1 import ration_pb2 as ration
from quorate.v1.ration_pb2 import SealedCitizen, SettleRequest, SettleResponse


@dataclass(frozen=True, kw_only=True)
class SettlementEntry:
    """What was handed over of a sale."""

    sale_id: UUID
    request: SettleRequest = field(repr=False)
    """As it is sent."""
    answer: SettleResponse | None
    """`None` while it waits, if it was never sent, and if a gateway has refused its lines as wrong."""
    waiting: bool
    """Whether it must still be sent."""
    on_slip: bool
    """Whether the sale's slip has the quantity instead, or, if it is 0, the sale's undo. Their outcome counts."""
    decided_at: float = field(repr=False)
    """When it was stored, Unix seconds."""

    @property
    def settled(self) -> bool:
        """Whether the ledger counts these quantities: by this request, or because it did already."""
        return self.answer is not None and counts_as_asked(self.request, self.answer)

    @property
    def failed(self) -> bool:
        """Whether it has ended without effect, so that the sale counts as it did. `answer` has the refusal."""
        return not (self.waiting or self.settled or self.on_slip)


def settle_request(sale_id: UUID, program: str, buyer: SealedCitizen, lines: Iterable[Line]) -> SettleRequest:
    return SettleRequest(
        request_id=str(uuid4()), sale_request_id=str(sale_id), program=program, sealed_citizen=buyer, lines=messages(lines)
    )


def counts_as_asked(request: SettleRequest, answer: SettleResponse) -> bool:
    """Whether the ledger counts the sale as the request says, by this request or by an earlier one."""
    return answer.settled or _is_needless(request, answer)


def store(database: sqlite3.Connection, request: SettleRequest, now: float, *, on_slip: bool) -> None:
    insert = "INSERT OR REPLACE INTO settlements (sale_id, request, waiting, on_slip, decided_at) VALUES (?, ?, ?, ?, ?)"
    database.execute(insert, (request.sale_request_id, request.SerializeToString(), not on_slip, on_slip, now))


def finish(database: sqlite3.Connection, entry: SettlementEntry, answer: SettleResponse | None, *, on_slip: bool) -> bool:
    """Returns whether this request was still waiting."""
    update = "UPDATE settlements SET answer = ?, waiting = 0, on_slip = ? WHERE sale_id = ? AND request = ? AND waiting"
    stored = None if answer is None else answer.SerializeToString()
    return database.execute(update, (stored, on_slip, str(entry.sale_id), entry.request.SerializeToString())).rowcount > 0


def resend(database: sqlite3.Connection) -> None:
    """Lets those wait again that the ledger has acknowledged."""
    settled = [(str(it.sale_id),) for it in select(database, "1") if it.settled]
    database.executemany("UPDATE settlements SET answer = NULL, waiting = 1 WHERE sale_id = ?", settled)


def select(database: sqlite3.Connection, condition: str, *values: object) -> Iterator[SettlementEntry]:
    query = f"SELECT sale_id, request, answer, waiting, on_slip, decided_at FROM settlements WHERE {condition} ORDER BY number"
    for sale_id, request, answer, waiting, on_slip, decided_at in database.execute(query, values):
        yield SettlementEntry(
            sale_id=UUID(sale_id),
            request=SettleRequest.FromString(request),
            answer=None if answer is None else SettleResponse.FromString(answer),
            waiting=bool(waiting),
            on_slip=bool(on_slip),
            decided_at=decided_at,
        )


def _is_needless(request: SettleRequest, refused: SettleResponse) -> bool:
    """Whether the sale counts as the request says, for example because another terminal has settled it."""
    lines = from_messages(request.lines)
    if refused.refusal == ration.SETTLE_REFUSAL_ALREADY_VOIDED:
        return not any(it.quantity for it in lines)
    counted = {it.product: Decimal(it.quantity) for it in refused.lines}
    # A line without a product is the one that the others leave.
    unnamed = next(iter(counted.keys() - {it.product for it in lines}), "")
    is_same = counted == {it.product or unnamed: it.quantity for it in lines}
    return is_same and refused.refusal in (ration.SETTLE_REFUSAL_ALREADY_SETTLED, ration.SETTLE_REFUSAL_TOO_LATE)
