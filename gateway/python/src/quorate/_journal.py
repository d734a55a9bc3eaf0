"""The journal: slips, undos, settlements and what a terminal must remember for an outage, in an SQLite database.

Invariants: a change is on disk when its method returns, or when `atomically` ends; nothing is cached; it holds no readable ID; a
slip or an undo that waits for its first outcome is never removed, except a slip that is undone before it can have reached the
ledger; a slip that is undone is not uploaded again, and its undo is kept for as long as the slip; a settlement changes a
slip only before its first upload.
"""

import sqlite3
import time
from collections.abc import Callable, Collection, Generator, Iterable, Iterator
from contextlib import AbstractContextManager, closing
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from uuid import UUID, uuid4

from quorate import _limits as limits
from quorate import _settlements as settlements
from quorate._database import Database
from quorate._denials import Denials
from quorate._open_sales import OpenSales
from quorate._quantity import from_messages
from quorate._settlements import SettlementEntry
from quorate._visits import Visits
from quorate.v1 import slips_pb2 as slips
from quorate.v1.ration_pb2 import (
    SETTLE_REFUSAL_OTHER_PRODUCTS,
    SETTLE_REFUSAL_OTHER_SITE,
    SETTLE_REFUSAL_SALE_NOT_FOUND,
    VOID_REFUSAL_ALREADY_VOIDED,
    SealedCitizen,
    SettleRequest,
    SettleResponse,
    VoidRequest,
    VoidResponse,
)

_TABLES = ("slips", "undos", "settlements")
# Its parameters are the time, and how long a slip is held for its settlement.
_MAY_BE_SENT = "waiting AND (open_since IS NULL OR abs(? - open_since) >= ?)"
_RECORDED = {
    slips.SLIP_OUTCOME_ACCEPTED,
    slips.SLIP_OUTCOME_DUPLICATE,
    slips.SLIP_OUTCOME_OVER_QUOTA_RECORDED,
    slips.SLIP_OUTCOME_AWAITS_CONFIRMATION,
}
# After any other rejection, also one that a later release adds, the slip is kept.
_FINAL_REJECTIONS = {
    slips.SLIP_REJECTION_INVALID_QUANTITY,
    slips.SLIP_REJECTION_REQUEST_ID_CONFLICT,
    slips.SLIP_REJECTION_MALFORMED,
    slips.SLIP_REJECTION_NOT_CONFIRMED,
}
# The site has no sale with the buyer and the products of such a settlement.
_NO_SUCH_SALE = {SETTLE_REFUSAL_SALE_NOT_FOUND, SETTLE_REFUSAL_OTHER_SITE, SETTLE_REFUSAL_OTHER_PRODUCTS}


@dataclass(frozen=True, kw_only=True)
class SlipEntry:
    """A sale on paper."""

    request_id: UUID
    slip: slips.Slip = field(repr=False)
    """As it is uploaded."""
    answer: slips.UploadSlipsResponse | None
    """The answer to the last upload, if there was one."""
    waiting: bool
    """Whether it will be uploaded again."""
    resending: bool = False
    """Whether it waits because the cluster may have lost it."""
    recovered: bool = False
    """Whether the cluster had lost it, and has it again. If it had been undone elsewhere, that must be repeated."""

    @property
    def recorded(self) -> bool:
        """Whether the ledger has confirmed that it has the sale."""
        return self.answer is not None and self.answer.outcome in _RECORDED


@dataclass(frozen=True, kw_only=True)
class UndoEntry:
    """The decision to undo a sale."""

    sale_id: UUID
    request: VoidRequest = field(repr=False)
    """As it is sent."""
    answer: VoidResponse | None
    """`None` while it waits, and if the sale never reached the ledger. It is also `voided` if the void came too late, and a
    settlement with 0 has undone the sale."""
    waiting: bool
    """Whether it must still be sent."""
    resent: bool = False
    """Whether the cluster may have lost the sale or the void, so that it is or was sent again."""

    @property
    def undone(self) -> bool:
        """Whether it is certain that the sale does not count. If not, and it does not wait, `answer` has the refusal."""
        if self.answer is None:
            return not self.waiting
        return self.answer.voided or self.answer.refusal == VOID_REFUSAL_ALREADY_VOIDED


class Journal:
    """An open journal. Threads and processes may share its file. Every method can raise `JournalError`."""

    def __init__(self, path: Path) -> None:
        self._database = Database(path)
        self.open_sales = OpenSales(self._database)
        self.denials = Denials(self._database)
        self.visits = Visits(self._database)

    def atomically(self) -> AbstractContextManager[object]:
        """Makes one transaction of the calls in a block. It excludes all threads and processes, so call no gateway in it."""
        return self._database.writing()

    @property
    def generation(self) -> int:
        """Rises when everything must be sent again. The cluster may have lost what it has answered in an earlier one."""
        return int(self.fact("generation") or 0)

    def add_slip(
        self, slip: slips.Slip, sign: Callable[[slips.Slip], None], *, maybe_recorded: bool, is_open: bool = False
    ) -> None:
        """Gives a slip the next sequence, has it signed, and stores it.

        `maybe_recorded`: the sale was tried online. `is_open`: it is not known yet how much is handed over.
        """
        with self._database.writing() as database:
            insert = "INSERT INTO slips (request_id, slip, maybe_recorded, sold_at, open_since) VALUES (?, x'', ?, ?, ?)"
            row = (slip.request_id, maybe_recorded, slip.sold_at.seconds, int(time.time()) if is_open else None)
            slip.sequence = database.execute(insert, row).lastrowid or 0
            sign(slip)
            database.execute("UPDATE slips SET slip = ? WHERE sequence = ?", (slip.SerializeToString(), slip.sequence))

    def replace_slip(self, slip: slips.Slip) -> None:
        """Replaces a waiting slip with a corrected one."""
        with self._database.writing() as database:
            update = "UPDATE slips SET slip = ?, sold_at = ?, answer = NULL WHERE request_id = ? AND waiting"
            database.execute(update, (slip.SerializeToString(), slip.sold_at.seconds, slip.request_id))

    def slip(self, request_id: UUID) -> SlipEntry | None:
        with self._database.reading() as database:
            return next(_slips(database, "request_id = ?", str(request_id)), None)

    def all_slips(self) -> list[SlipEntry]:
        with self._database.reading() as database:
            return list(_slips(database, "1"))

    def start_upload(self, after_sequence: int, only: Collection[UUID] | None, skipped: Collection[UUID] = ()) -> list[SlipEntry]:
        """The next waiting slips of all sales or `only` of some, without the held ones. From now on, they may be recorded.

        A slip whose settlement or undo waits ends the batch, because that may make room for the next slip.
        """
        with self._database.writing() as database:
            condition, sales = f"{_MAY_BE_SENT} AND sequence > ?", [str(it) for it in only or ()]
            if only is not None:
                condition += f" AND request_id IN ({', '.join('?' * len(sales))})"
            batch = []
            with closing(_slips(database, condition, time.time(), limits.SLIP_OPEN_SECONDS, after_sequence, *sales)) as waiting:
                for slip in islice((it for it in waiting if it.request_id not in skipped), limits.HAND_IN_BATCH):
                    batch.append(slip)
                    if any(it and it.waiting for it in (self.settlement(slip.request_id), self.undo(slip.request_id))):
                        break
            update = "UPDATE slips SET maybe_recorded = 1, open_since = NULL WHERE sequence = ?"
            database.executemany(update, [(it.slip.sequence,) for it in batch])
            return batch

    def settle_slips(self, answers: Iterable[slips.UploadSlipsResponse], generation: int) -> None:
        """Stores the answers to an upload that began in this `generation`."""
        with self._database.writing() as database:
            for answer in answers if generation == self.generation else ():
                _settle_slip(database, answer)

    def release_slip(self, sale_id: UUID) -> bool:
        """Lets a slip be uploaded that is held for its settlement. False: there is none, or an upload has begun."""
        with self._database.writing() as database:
            release = "UPDATE slips SET open_since = NULL WHERE request_id = ? AND open_since IS NOT NULL"
            return database.execute(release, (str(sale_id),)).rowcount > 0

    def give_up_slip(self, sale_id: UUID) -> None:
        """Ends the uploads of a slip that is rejected and undone."""
        with self._database.writing() as database:
            database.execute("UPDATE slips SET waiting = 0, first_answer = NULL WHERE request_id = ?", (str(sale_id),))

    def add_undo(self, sale_id: UUID, program: str, buyer: SealedCitizen, *, has_own_id: bool) -> None:
        """Stores the intent to undo a sale. A slip that cannot have reached the ledger is withdrawn at once.

        `has_own_id`: the buyer is certainly that of the sale. If the ledger does not find it, it does not count.
        """
        sale = str(sale_id)
        request = VoidRequest(request_id=str(uuid4()), sale_request_id=sale, program=program, sealed_citizen=buyer)
        with self._database.writing() as database:
            withdrawn = database.execute("DELETE FROM slips WHERE request_id = ? AND NOT maybe_recorded", (sale,)).rowcount
            insert = "INSERT OR REPLACE INTO undos (sale_id, request, waiting, own_id) VALUES (?, ?, ?, ?)"
            database.execute(insert, (sale, request.SerializeToString(), not withdrawn, has_own_id))
            self.release_slip(sale_id)
            self.open_sales.close(sale_id)
            self.visits.correct(sale_id, ())

    def undo_has_own_id(self, sale_id: UUID) -> bool:
        with self._database.reading() as database:
            return database.execute("SELECT 1 FROM undos WHERE sale_id = ? AND own_id", (str(sale_id),)).fetchone() is not None

    def undo(self, sale_id: UUID) -> UndoEntry | None:
        with self._database.reading() as database:
            return next(_undos(database, "sale_id = ?", str(sale_id)), None)

    def all_undos(self) -> list[UndoEntry]:
        with self._database.reading() as database:
            return list(_undos(database, "1"))

    def settle_undo(self, sale_id: UUID, answer: VoidResponse | None, generation: int) -> None:
        with self._database.writing() as database:
            if generation != self.generation:
                return
            stored = None if answer is None else answer.SerializeToString()
            database.execute("UPDATE undos SET answer = ?, waiting = 0 WHERE sale_id = ? AND waiting", (stored, str(sale_id)))

    def add_settlement(self, request: SettleRequest, now: float, *, on_slip: bool = False) -> None:
        """`on_slip`: it is not sent, because the sale's slip or undo says the same."""
        sale_id = UUID(request.sale_request_id)
        with self._database.writing() as database:
            settlements.store(database, request, now, on_slip=on_slip)
            self.open_sales.close(sale_id)
            self.visits.correct(sale_id, from_messages(request.lines))

    def settlement(self, sale_id: UUID) -> SettlementEntry | None:
        with self._database.reading() as database:
            return next(settlements.select(database, "sale_id = ?", str(sale_id)), None)

    def all_settlements(self) -> list[SettlementEntry]:
        with self._database.reading() as database:
            return list(settlements.select(database, "1"))

    def finish_settlement(
        self, entry: SettlementEntry, answer: SettleResponse | None, generation: int, *, on_slip: bool = False
    ) -> bool:
        """Stores the answer to a request that began in this `generation`. False: it is outdated, or the settlement has ended."""
        with self._database.writing() as database:
            has_ended = generation == self.generation and settlements.finish(database, entry, answer, on_slip=on_slip)
            if has_ended and (answer is None or answer.refusal in _NO_SUCH_SALE):
                self.visits.cancel_takeover(entry.sale_id)
            return has_ended

    def sales_to_correct(self) -> list[UUID]:
        """The sales whose settlement or undo waits for no slip, and those whose slip waits in place of a refused settlement."""
        query = """SELECT sale_id FROM settlements WHERE waiting AND sale_id NOT IN ({slips})
                OR on_slip AND answer IS NOT NULL AND sale_id IN ({slips})
            UNION ALL SELECT sale_id FROM undos WHERE waiting AND sale_id NOT IN ({slips})"""
        with self._database.reading() as database:
            rows = database.execute(query.format(slips="SELECT request_id FROM slips WHERE waiting"))
            return list(dict.fromkeys(UUID(it) for (it,) in rows))

    def waiting_sales(self, count_max: int) -> list[UUID]:
        """The first sales of which something can be sent now, in the order of sending: corrections, and then slips."""
        query = f"SELECT request_id FROM slips WHERE {_MAY_BE_SENT} ORDER BY sequence LIMIT ?"
        with self._database.reading() as database:
            sales = [UUID(it) for (it,) in database.execute(query, (time.time(), limits.SLIP_OPEN_SECONDS, count_max))]
            return list(dict.fromkeys(self.sales_to_correct() + sales))[:count_max]

    def waiting(self) -> int:
        """The number of slips, undos and settlements that wait."""
        with self._database.reading() as database:
            return sum(database.execute(f"SELECT count(*) FROM {it} WHERE waiting").fetchone()[0] for it in _TABLES)

    def is_empty(self) -> bool:
        """Whether it has no slip, undo or settlement, which a cluster could lose."""
        with self._database.reading() as database:
            return not any(database.execute(f"SELECT 1 FROM {it} LIMIT 1").fetchone() for it in _TABLES)

    def note_history(self, history_id: str) -> bool:
        """Stores the cluster's history, and returns whether it is another one. Then what was finished waits again."""
        with self._database.writing() as database:
            if self.fact("history") == history_id.encode():
                return False
            self.keep_fact("history", history_id.encode())
            self._resend(database)
            return True

    def resend_all(self) -> None:
        """Lets what was finished wait again, as if the cluster's history had changed."""
        with self._database.writing() as database:
            self._resend(database)

    def drop_finished(self, now: float | None) -> None:
        """Removes what has had its outcome, if it is too old at `now`, or there is too much. `None`: the time is not certain."""
        values = {"kept": limits.FINISHED_KEPT, "now": now, "seconds": limits.FINISHED_KEPT_SECONDS}
        surplus = "rowid IN (SELECT rowid FROM {} ORDER BY rowid DESC LIMIT -1 OFFSET :kept)"
        with self._database.writing() as database:
            if now is not None:
                database.execute("UPDATE undos SET kept_since = :now WHERE kept_since IS NULL", values)
            database.execute(
                f"""DELETE FROM slips WHERE (sold_at <= :now - :seconds OR {surplus.format("slips")})
                AND (NOT waiting OR first_answer IS NOT NULL)
                AND request_id NOT IN (SELECT sale_id FROM undos WHERE waiting AND NOT resent)""",
                values,
            )
            database.execute(
                f"""DELETE FROM undos WHERE (kept_since <= :now - :seconds OR {surplus.format("undos")})
                AND (NOT waiting OR resent) AND sale_id NOT IN (SELECT request_id FROM slips)""",
                values,
            )
            database.execute(
                f"""DELETE FROM settlements WHERE (decided_at <= :now - :seconds OR {surplus.format("settlements")})
                AND NOT waiting""",
                values,
            )
            database.execute(
                """DELETE FROM open_sales WHERE sold_at <= :now - :seconds
                AND sale_id NOT IN (SELECT sale_id FROM settlements WHERE waiting)
                AND NOT (is_open AND sale_id IN (SELECT request_id FROM slips WHERE waiting))""",
                values,
            )
            database.execute("DELETE FROM denials WHERE kept_until <= :now", values)
            database.execute("DELETE FROM found_sales WHERE sold_at <= :now - :seconds", values)

    def fact(self, name: str) -> bytes:
        """Empty if it is not stored."""
        with self._database.reading() as database:
            row = database.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
            return bytes(row[0]) if row else b""

    def keep_fact(self, name: str, value: bytes) -> None:
        with self._database.writing() as database:
            database.execute("INSERT OR REPLACE INTO facts VALUES (?, ?)", (name, value))

    def close(self) -> None:
        self._database.close()

    def _resend(self, database: sqlite3.Connection) -> None:
        """Of a sale that was undone, only the void is sent again, so that it cannot come back."""
        self.keep_fact("generation", str(self.generation + 1).encode())
        settlements.resend(database)
        recorded = {it.request_id for it in _slips(database, "NOT waiting") if it.recorded}
        for undo in list(_undos(database, "1")):
            was_voided = undo.undone and (undo.answer is not None or undo.resent)
            if undo.sale_id in recorded or was_voided:
                database.execute(
                    "UPDATE undos SET answer = NULL, waiting = 1, resent = 1 WHERE sale_id = ?", (str(undo.sale_id),)
                )
            recorded.discard(undo.sale_id)
        update = "UPDATE slips SET first_answer = answer, answer = NULL, waiting = 1, recovered = 0 WHERE request_id = ?"
        database.executemany(update, [(str(it),) for it in recorded])


def _settle_slip(database: sqlite3.Connection, answer: slips.UploadSlipsResponse) -> None:
    sale = answer.request_id
    row = database.execute("SELECT first_answer FROM slips WHERE request_id = ? AND waiting", (sale,)).fetchone()
    if row is None:
        return
    first = None if row[0] is None else slips.UploadSlipsResponse.FromString(row[0])
    # A slip that is sent again keeps its time, so it stays too old.
    is_lost = first is not None and answer.rejection == slips.SLIP_REJECTION_TOO_OLD
    if not (answer.outcome in _RECORDED or answer.rejection in _FINAL_REJECTIONS or is_lost):
        database.execute("UPDATE slips SET answer = ? WHERE request_id = ?", (answer.SerializeToString(), sale))
        return
    kept, recovered = (answer, False) if first is None else _compare(first, answer)
    update = "UPDATE slips SET answer = ?, waiting = 0, first_answer = NULL, recovered = ? WHERE request_id = ?"
    database.execute(update, (kept.SerializeToString(), recovered, sale))


def _compare(first: slips.UploadSlipsResponse, second: slips.UploadSlipsResponse) -> tuple[slips.UploadSlipsResponse, bool]:
    """The one of two final answers that says more, and whether the cluster had lost the slip between them."""
    was_unconfirmed = first.outcome == slips.SLIP_OUTCOME_AWAITS_CONFIRMATION
    if second.outcome == slips.SLIP_OUTCOME_DUPLICATE:
        # An undo after the first answer was made in knowledge of the slip.
        second.ClearField("undone_at")
        return (second if was_unconfirmed else first), False
    return second, second.outcome in _RECORDED and not (was_unconfirmed and second.outcome == first.outcome)


def _slips(database: sqlite3.Connection, condition: str, *values: object) -> Generator[SlipEntry, None, None]:
    query = f"SELECT request_id, slip, answer, waiting, first_answer, recovered FROM slips WHERE {condition} ORDER BY sequence"
    for request_id, slip, answer, waiting, first_answer, recovered in database.execute(query, values):
        yield SlipEntry(
            request_id=UUID(request_id),
            slip=slips.Slip.FromString(slip),
            answer=None if answer is None else slips.UploadSlipsResponse.FromString(answer),
            waiting=bool(waiting),
            resending=first_answer is not None,
            recovered=bool(recovered),
        )


def _undos(database: sqlite3.Connection, condition: str, *values: object) -> Iterator[UndoEntry]:
    query = f"SELECT sale_id, request, answer, waiting, resent FROM undos WHERE {condition} ORDER BY number"
    for sale_id, request, answer, waiting, resent in database.execute(query, values):
        yield UndoEntry(
            sale_id=UUID(sale_id),
            request=VoidRequest.FromString(request),
            answer=None if answer is None else VoidResponse.FromString(answer),
            waiting=bool(waiting),
            resent=bool(resent),
        )
