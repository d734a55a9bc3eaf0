"""The sales with `or_less` of a journal. Each is kept as an unsigned slip, which has all that its settlement needs.

Invariants: a sale is stored before a gateway is asked; once it is closed, it is never open again.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

from quorate._database import Database
from quorate._quantity import Line, text
from quorate._slip import read_lines
from quorate.v1.ration_pb2 import Purchase
from quorate.v1.slips_pb2 import Slip


@dataclass(frozen=True, kw_only=True)
class OpenSale:
    """A sale with `or_less` that is not settled yet. Until then, it counts in full."""

    sale_id: UUID
    program: str
    lines: tuple[Line, ...]
    """What was granted, or what was asked for if it is not `answered`."""
    sold_at: datetime
    on_paper: bool
    answered: bool
    """If false, `sell` is still running, or was cut off by a crash. The ledger may have granted it all the same."""


class OpenSales:
    """The tables `open_sales` and `found_sales` of a journal.

    The first also has the closed ones, for as long as a settlement may be sent again. The second has open sales of other
    terminals as the ledger has listed them, without their buyers.
    """

    def __init__(self, database: Database) -> None:
        self._database = database

    def ask(self, slip: Slip) -> bool:
        """Stores a sale that has no answer yet. False: it is known already."""
        with self._database.writing() as database:
            insert = "INSERT OR IGNORE INTO open_sales VALUES (?, ?, ?, 0, 0, 1)"
            return database.execute(insert, (slip.request_id, slip.SerializeToString(), slip.sold_at.seconds)).rowcount > 0

    def grant(self, slip: Slip, *, on_paper: bool) -> None:
        with self._database.writing() as database:
            database.execute(
                """INSERT INTO open_sales VALUES (:id, :slip, :at, 1, :on_paper, 1) ON CONFLICT (sale_id)
                DO UPDATE SET slip = :slip, sold_at = :at, answered = 1, on_paper = :on_paper""",
                {"id": slip.request_id, "slip": slip.SerializeToString(), "at": slip.sold_at.seconds, "on_paper": on_paper},
            )

    def withdraw(self, sale_id: UUID) -> None:
        """Removes a sale that was asked for, and that the ledger has certainly not granted."""
        with self._database.writing() as database:
            database.execute("DELETE FROM open_sales WHERE sale_id = ? AND is_open AND NOT answered", (str(sale_id),))

    def close(self, sale_id: UUID) -> None:
        with self._database.writing() as database:
            database.execute("UPDATE open_sales SET is_open = 0 WHERE sale_id = ?", (str(sale_id),))

    def follow(self, finished: Iterable[Purchase]) -> None:
        """Closes those that were finished elsewhere. One on paper stays open: its own slip may have settled it in full."""
        rows = [(it.request_id,) for it in finished]
        with self._database.writing() as database:
            database.executemany("UPDATE open_sales SET is_open = 0 WHERE sale_id = ? AND is_open AND NOT on_paper", rows)

    def slip(self, sale_id: UUID) -> Slip | None:
        """The sale, whether it is open or closed."""
        with self._database.reading() as database:
            row = database.execute("SELECT slip FROM open_sales WHERE sale_id = ?", (str(sale_id),)).fetchone()
            return Slip.FromString(row[0]) if row else None

    def note_found(self, sale: OpenSale) -> None:
        """Stores an open sale of another terminal, which this one may take over."""
        line = sale.lines[0]
        with self._database.writing() as database:
            row = (str(sale.sale_id), sale.program, line.product, text(line.quantity), sale.sold_at.timestamp())
            database.execute("INSERT OR REPLACE INTO found_sales VALUES (?, ?, ?, ?, ?)", row)

    def found(self, sale_id: UUID) -> OpenSale | None:
        """The sale of another terminal, as it was when it was found."""
        with self._database.reading() as database:
            query = "SELECT program, product, quantity, sold_at FROM found_sales WHERE sale_id = ?"
            row = database.execute(query, (str(sale_id),)).fetchone()
        if row is None:
            return None
        program, product, quantity, sold_at = row
        lines, at = (Line(product, Decimal(quantity)),), datetime.fromtimestamp(sold_at, UTC)
        return OpenSale(sale_id=sale_id, program=program, lines=lines, sold_at=at, on_paper=False, answered=True)

    def granted(self, sale_id: UUID) -> tuple[Line, ...]:
        """The line of an own or a found sale. Empty: it is not known to have `or_less`."""
        if (slip := self.slip(sale_id)) is not None:
            return read_lines(slip)
        return found.lines if (found := self.found(sale_id)) else ()

    def all(self) -> list[OpenSale]:
        """The open ones, oldest first."""
        with self._database.reading() as database:
            rows = database.execute("SELECT slip, answered, on_paper FROM open_sales WHERE is_open ORDER BY sold_at, rowid")
            return [_of_slip(Slip.FromString(slip), bool(answered), bool(on_paper)) for slip, answered, on_paper in rows]


def _of_slip(slip: Slip, answered: bool, on_paper: bool) -> OpenSale:
    return OpenSale(
        sale_id=UUID(slip.request_id),
        program=slip.program,
        lines=read_lines(slip),
        sold_at=slip.sold_at.ToDatetime(UTC),
        on_paper=on_paper,
        answered=answered,
    )
