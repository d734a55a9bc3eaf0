"""The SQLite file of a journal, which threads and processes share.

Invariants: a change is on disk when its outermost transaction ends; the file is locked only during a transaction; no connection
and no transaction crosses a fork; a file that cannot be used is left as it is.
"""

import os
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from weakref import WeakSet

from google.protobuf.message import DecodeError

from quorate import _limits as limits
from quorate._errors import JournalError
from quorate._journal_format import APPLICATION_ID, FORMAT, convert

# Every commit waits for fsync, also that of the directory. The file does not keep the encrypted ID of a slip that was removed.
_SETTINGS = "PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON; PRAGMA secure_delete = ON;"
_LOCKED = "another program keeps it locked"


class Database:
    """Creates the file or converts it to today's format. Everything here can raise `JournalError`."""

    def __init__(self, path: Path) -> None:
        self._path = path.absolute()
        self._lock = threading.RLock()
        self._connection: sqlite3.Connection | None = None
        self._connected_by = 0
        self._depth = 0
        self._is_closed = False
        with DATABASES.lock:
            DATABASES.databases.add(self)
        try:
            with self._errors():
                path.parent.mkdir(parents=True, exist_ok=True)
                # SQLite would make the file readable for everybody.
                with suppress(FileExistsError):
                    os.close(os.open(path, os.O_CREAT | os.O_EXCL, 0o600))
            with self.writing() as connection:
                self._prepare(connection)
        except BaseException:
            self.close()
            raise

    def reading(self) -> AbstractContextManager[sqlite3.Connection]:
        """A transaction that changes nothing. Inside another one, it is a part of that."""
        return self._transaction("BEGIN")

    def writing(self) -> AbstractContextManager[sqlite3.Connection]:
        """A transaction that excludes all other writers, and ends after fsync. Inside another one, it is a part of that."""
        return self._transaction("BEGIN IMMEDIATE")

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            self._disconnect()

    @contextmanager
    def _transaction(self, begin: str) -> Iterator[sqlite3.Connection]:
        if not self._lock.acquire(timeout=limits.JOURNAL_SECONDS):
            raise JournalError(f"{self._path}: {_LOCKED}")
        self._depth += 1
        try:
            with self._errors():
                connection = self._connected()
                if self._depth > 1:
                    yield connection
                    return
                with connection:
                    connection.execute(begin)
                    # A worker with a later release may have converted it since it was opened.
                    if (version := _number(connection, "PRAGMA user_version")) > FORMAT:
                        raise JournalError(f"{self._path}: it has format {version}, which needs a later release of this package")
                    yield connection
        finally:
            self._depth -= 1
            self._lock.release()

    def _connected(self) -> sqlite3.Connection:
        if self._is_closed:
            raise JournalError(f"{self._path}: the point of sale is closed")
        # A server that is written in C may fork without telling Python.
        if self._connected_by != os.getpid():
            self._disconnect()
        if self._connection is None:
            # If the file has gone, an empty one must not take its place.
            uri = f"{self._path.as_uri()}?mode=rw"
            connection = sqlite3.connect(uri, limits.JOURNAL_SECONDS, isolation_level=None, check_same_thread=False, uri=True)
            try:
                connection.executescript(_SETTINGS)
            except BaseException:
                connection.close()
                raise
            self._connection, self._connected_by = connection, os.getpid()
        return self._connection

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()

    def _prepare(self, connection: sqlite3.Connection) -> None:
        application, version = _number(connection, "PRAGMA application_id"), _number(connection, "PRAGMA user_version")
        if (application, _number(connection, "SELECT count(*) FROM sqlite_master")) == (0, 0):
            version = 0
        elif application != APPLICATION_ID or version < 1:
            raise JournalError(f"{self._path}: this is not a journal of slips")
        elif (health := connection.execute("PRAGMA quick_check").fetchone()[0]) != "ok":
            raise JournalError(f"{self._path}: it is damaged, and may hold sales; keep it: {health}")
        convert(connection, version)

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError, DecodeError) as error:
            is_locked = getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_BUSY
            raise JournalError(f"{self._path}: {_LOCKED if is_locked else error}") from error


class _Databases:
    """The databases of this process. A child would inherit SQLite's belief that it holds a lock, but not the lock."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.databases: WeakSet[Database] = WeakSet()
        self._paused: list[Database] = []

    def pause(self) -> None:
        """Waits for the running transactions, and closes the connections. The next transaction opens a new one."""
        self.lock.acquire()
        for database in list(self.databases):
            database._lock.acquire()
            self._paused.append(database)
            database._disconnect()

    def resume(self) -> None:
        while self._paused:
            self._paused.pop()._lock.release()
        self.lock.release()

    def resume_in_child(self) -> None:
        """The locks are replaced, because threads that exist only in the parent may be waiting for them."""
        while self._paused:
            self._paused.pop()._lock = threading.RLock()
        self.lock = threading.Lock()


def _number(connection: sqlite3.Connection, query: str) -> int:
    return int(connection.execute(query).fetchone()[0])


DATABASES = _Databases()
