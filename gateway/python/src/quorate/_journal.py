"""The journal: slips, undos and what a terminal must remember for an outage, in an SQLite database.

Invariants: a change is on disk when its method returns; one `Journal` at a time has the file open; it holds no readable ID; a
slip or an undo that waits is never removed, except a slip that is undone before it can have reached the ledger.
"""

import os
import sqlite3
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from uuid import UUID

from google.protobuf.message import DecodeError

from quorate import _limits as limits
from quorate._errors import JournalError
from quorate.v1 import slips_pb2 as slips
from quorate.v1.ration_pb2 import VOID_REFUSAL_ALREADY_VOIDED, VoidRequest, VoidResponse

# Marks the database as a journal: "Quor".
_APPLICATION_ID = 0x51756F72
# Raise it with every change that an earlier release would misread, and convert the earlier formats.
_FORMAT = 1
_SCHEMA = f"""
    BEGIN;
    CREATE TABLE slips (
        sequence INTEGER PRIMARY KEY AUTOINCREMENT,
        request_id TEXT NOT NULL UNIQUE,
        slip BLOB NOT NULL,
        maybe_recorded INTEGER NOT NULL,
        answer BLOB,
        waiting INTEGER NOT NULL DEFAULT 1
    );
    CREATE TABLE undos (
        number INTEGER PRIMARY KEY,
        sale_id TEXT NOT NULL UNIQUE,
        request BLOB NOT NULL,
        answer BLOB,
        waiting INTEGER NOT NULL
    );
    CREATE TABLE facts (name TEXT PRIMARY KEY, value BLOB NOT NULL);
    PRAGMA application_id = {_APPLICATION_ID};
    PRAGMA user_version = {_FORMAT};
    COMMIT;
"""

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
    """`None` while it waits, and if the sale never reached the ledger."""
    waiting: bool
    """Whether it must still be sent."""

    @property
    def undone(self) -> bool:
        """Whether it is certain that the sale does not count. If not, and it does not wait, `answer` has the refusal."""
        if self.answer is None:
            return not self.waiting
        return self.answer.voided or self.answer.refusal == VOID_REFUSAL_ALREADY_VOIDED


class Journal:
    """An open journal. Threads may share it. Every method can raise `JournalError`."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        with self._errors():
            path.parent.mkdir(parents=True, exist_ok=True)
            # SQLite would make the file readable for everybody.
            with suppress(FileExistsError):
                os.close(os.open(path, os.O_CREAT | os.O_EXCL, 0o600))
            self._database = sqlite3.connect(path, timeout=0, check_same_thread=False)
            try:
                self._prepare()
            except BaseException:
                self._database.close()
                raise

    def add_slip(self, slip: slips.Slip, sign: Callable[[slips.Slip], None], *, maybe_recorded: bool) -> None:
        """Gives a slip the next sequence, has it signed, and stores it. `maybe_recorded`: the sale was tried online."""
        with self._transaction() as database:
            insert = "INSERT INTO slips (request_id, slip, maybe_recorded) VALUES (?, x'', ?)"
            slip.sequence = database.execute(insert, (slip.request_id, maybe_recorded)).lastrowid or 0
            sign(slip)
            database.execute("UPDATE slips SET slip = ? WHERE sequence = ?", (slip.SerializeToString(), slip.sequence))

    def replace_slip(self, slip: slips.Slip) -> None:
        """Replaces a waiting slip with a corrected one."""
        with self._transaction() as database:
            update = "UPDATE slips SET slip = ?, answer = NULL WHERE request_id = ? AND waiting"
            database.execute(update, (slip.SerializeToString(), slip.request_id))

    def slip(self, request_id: UUID) -> SlipEntry | None:
        with self._transaction() as database:
            return next(_slips(database, "request_id = ?", str(request_id)), None)

    def all_slips(self) -> list[SlipEntry]:
        with self._transaction() as database:
            return list(_slips(database, "1"))

    def start_upload(self, after_sequence: int) -> list[slips.Slip]:
        """The next waiting slips. From now on, they may have been recorded."""
        with self._transaction() as database:
            batch = [it.slip for it in islice(_slips(database, "waiting AND sequence > ?", after_sequence), limits.HAND_IN_BATCH)]
            database.executemany("UPDATE slips SET maybe_recorded = 1 WHERE sequence = ?", [(it.sequence,) for it in batch])
            return batch

    def settle_slips(self, answers: Iterable[slips.UploadSlipsResponse]) -> None:
        with self._transaction() as database:
            for answer in answers:
                is_final = answer.outcome in _RECORDED or answer.rejection in _FINAL_REJECTIONS
                update = "UPDATE slips SET answer = ?, waiting = ? WHERE request_id = ? AND waiting"
                database.execute(update, (answer.SerializeToString(), not is_final, answer.request_id))

    def add_undo(self, request: VoidRequest) -> None:
        """Stores the intent to undo a sale. A slip that cannot have reached the ledger is withdrawn at once."""
        sale_id = request.sale_request_id
        with self._transaction() as database:
            withdrawn = database.execute("DELETE FROM slips WHERE request_id = ? AND NOT maybe_recorded", (sale_id,)).rowcount
            insert = "INSERT OR REPLACE INTO undos (sale_id, request, waiting) VALUES (?, ?, ?)"
            database.execute(insert, (sale_id, request.SerializeToString(), not withdrawn))

    def undo(self, sale_id: UUID) -> UndoEntry | None:
        with self._transaction() as database:
            return next(_undos(database, "sale_id = ?", str(sale_id)), None)

    def all_undos(self, *, only_waiting: bool = False) -> list[UndoEntry]:
        with self._transaction() as database:
            return list(_undos(database, "waiting" if only_waiting else "1"))

    def settle_undo(self, sale_id: UUID, answer: VoidResponse | None) -> None:
        with self._transaction() as database:
            stored = None if answer is None else answer.SerializeToString()
            database.execute("UPDATE undos SET answer = ?, waiting = 0 WHERE sale_id = ? AND waiting", (stored, str(sale_id)))

    def waiting(self) -> int:
        """The number of slips and undos that wait."""
        with self._transaction() as database:
            return sum(database.execute(f"SELECT count(*) FROM {it} WHERE waiting").fetchone()[0] for it in ("slips", "undos"))

    def drop_finished(self) -> None:
        """Removes what is finished, except the newest entries, and slips that a waiting undo needs."""
        with self._transaction() as database:
            old = "SELECT rowid FROM {} WHERE NOT waiting ORDER BY rowid DESC LIMIT -1 OFFSET ?"
            is_needed = "request_id IN (SELECT sale_id FROM undos WHERE waiting)"
            kept = (limits.FINISHED_KEPT,)
            database.execute(f"DELETE FROM slips WHERE rowid IN ({old.format('slips')}) AND NOT {is_needed}", kept)
            database.execute(f"DELETE FROM undos WHERE rowid IN ({old.format('undos')})", kept)

    def facts(self) -> dict[str, bytes]:
        with self._transaction() as database:
            return dict(database.execute("SELECT name, value FROM facts"))

    def keep_fact(self, name: str, value: bytes) -> None:
        with self._transaction() as database:
            database.execute("INSERT OR REPLACE INTO facts VALUES (?, ?)", (name, value))

    def close(self) -> None:
        with self._lock:
            self._database.close()

    def _prepare(self) -> None:
        # The lock stays until the connection or its process ends. Every commit waits for fsync, also that of the directory.
        self._database.executescript(
            "PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON; BEGIN EXCLUSIVE; COMMIT;"
        )
        application, version, tables, health = (
            self._database.execute(query).fetchone()[0]
            for query in (
                "PRAGMA application_id",
                "PRAGMA user_version",
                "SELECT count(*) FROM sqlite_master",
                "PRAGMA quick_check",
            )
        )
        if (application, tables) == (0, 0):
            self._database.executescript(_SCHEMA)
        elif application != _APPLICATION_ID:
            raise JournalError(f"{self._path}: this is not a journal of slips")
        elif version != _FORMAT:
            raise JournalError(f"{self._path}: it has format {version}, which needs a later release of this package")
        elif health != "ok":
            raise JournalError(f"{self._path}: it is damaged, and may hold sales; keep it: {health}")

    @contextmanager
    def _transaction(self) -> Iterator[sqlite3.Connection]:
        """Commits at the end of the block, and returns only after fsync."""
        with self._lock, self._errors(), self._database:
            yield self._database

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError, DecodeError) as error:
            is_in_use = getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_BUSY
            raise JournalError(f"{self._path}: {'another point of sale has it open' if is_in_use else error}") from error


def _slips(database: sqlite3.Connection, condition: str, *values: object) -> Iterator[SlipEntry]:
    query = f"SELECT request_id, slip, answer, waiting FROM slips WHERE {condition} ORDER BY sequence"
    for request_id, slip, answer, waiting in database.execute(query, values):
        outcome = None if answer is None else slips.UploadSlipsResponse.FromString(answer)
        yield SlipEntry(request_id=UUID(request_id), slip=slips.Slip.FromString(slip), answer=outcome, waiting=bool(waiting))


def _undos(database: sqlite3.Connection, condition: str, *values: object) -> Iterator[UndoEntry]:
    query = f"SELECT sale_id, request, answer, waiting FROM undos WHERE {condition} ORDER BY number"
    for sale_id, request, answer, waiting in database.execute(query, values):
        outcome = None if answer is None else VoidResponse.FromString(answer)
        yield UndoEntry(sale_id=UUID(sale_id), request=VoidRequest.FromString(request), answer=outcome, waiting=bool(waiting))
