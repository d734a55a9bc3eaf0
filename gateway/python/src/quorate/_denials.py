"""The requests that the ledger has not granted, so that a repeat gets the same answer also without a gateway.

Invariant: a row has neither the request id nor the customer's tag, only a hash of both.
"""

from dataclasses import replace
from hashlib import sha256
from uuid import UUID

from quorate import _limits as limits
from quorate._database import Database
from quorate._quantity import from_messages, messages
from quorate._sale import Order, Sale, sale_of
from quorate.v1.ration_pb2 import RecordResponse


class Denials:
    """The table `denials` of a journal. `holder` is the customer's tag, and `asked` describes the rest of the request."""

    def __init__(self, database: Database) -> None:
        self._database = database

    def keep(self, sale: Sale, holder: bytes, asked: str, now: float) -> None:
        answer = RecordResponse(verdict=sale.verdict, settled_lines=messages(sale.lines if sale.reason == "SETTLED" else ()))
        answer.verdict.ClearField("purchases")
        row = (_key(sale.request_id, holder), asked, sale.reason, answer.SerializeToString(), now + limits.FINISHED_KEPT_SECONDS)
        with self._database.writing() as database:
            database.execute("INSERT OR REPLACE INTO denials VALUES (?, ?, ?, ?, ?)", row)

    def get(self, order: Order, sale_id: UUID, holder: bytes) -> tuple[str, Sale] | None:
        """What was asked, and the repeated answer."""
        with self._database.reading() as database:
            row = database.execute("SELECT asked, reason, answer FROM denials WHERE key = ?", (_key(sale_id, holder),)).fetchone()
            if row is None:
                return None
            asked, reason, answer = row[0], row[1], RecordResponse.FromString(row[2])
        sale = sale_of(order.decided_by(answer.verdict), sale_id)
        return asked, replace(sale, reason=reason, lines=from_messages(answer.settled_lines) or sale.lines, repeated=True)


def _key(sale_id: UUID, holder: bytes) -> bytes:
    return sha256(sale_id.bytes + holder).digest()
