"""Sends what waits in the background, one batch after each online answer.

Invariants: no customer waits for it; a process sends one batch at a time; what a gateway does not accept blocks nothing else.
"""

import logging
import threading
import time
from collections.abc import Callable
from uuid import UUID

from quorate import _limits as limits
from quorate._call import Call
from quorate._errors import JournalError, QuorateError, UnavailableError, cause_of
from quorate._hand_in import HandInReport
from quorate._journal import Journal
from quorate._terminal import Terminal

_log = logging.getLogger("quorate")


class Uploader:
    """For one process. Threads may share it. `send` makes one attempt at what waits of some sales, within a time."""

    def __init__(self, terminal: Terminal, journal: Journal, send: Callable[[set[UUID], Call], HandInReport]) -> None:
        self._caller = terminal._caller
        self._journal = journal
        self._send = send
        self._is_sending = threading.Lock()
        self._unreported = HandInReport()
        self._tried: set[UUID] = set()
        self._retries_at = self._paused_until = 0.0

    def start(self) -> None:
        """Begins a batch, unless one is being sent, nothing waits, or a gateway has asked for a pause. It never fails."""
        if self._caller.pause.holds_uploads or not self._is_sending.acquire(blocking=False):
            return
        is_started = False
        try:
            if batch := self._next_batch():
                # No daemon, so that a program that ends after one sale still sends its batch.
                threading.Thread(target=self._run, args=(batch,), name="quorate-upload", daemon=False).start()
                is_started = True
        # Python starts no thread while it shuts down, or if the system has none left.
        except (JournalError, RuntimeError) as error:
            _log.warning("cannot send what waits: %s", error)
        finally:
            if not is_started:
                self._is_sending.release()

    def finish(self) -> HandInReport:
        """Waits for the batch that is being sent, and returns the outcomes of the batches since the last call."""
        with self._is_sending:
            report, self._unreported = self._unreported, HandInReport()
            return report

    def _next_batch(self) -> set[UUID]:
        """The sales that were tried in vain get their next turn after all others, and after a pause."""
        now = time.monotonic()
        if now < self._paused_until:
            return set()
        waiting = self._journal.waiting_sales(len(self._tried) + limits.BACKGROUND_BATCH)
        self._tried.intersection_update(waiting)
        if len(self._tried) == len(waiting) and now >= self._retries_at:
            self._tried.clear()
        return set([it for it in waiting if it not in self._tried][: limits.BACKGROUND_BATCH])

    def _run(self, batch: set[UUID]) -> None:
        try:
            time_limit = self._caller.call(transfer_seconds=len(batch) * limits.SLIP_SECONDS)
            # Like a customer, it waits out no pause, and all its calls end by one deadline.
            with time_limit.for_customer():
                report = self._send(batch, time_limit)
            self._unreported._add_outcomes(report, limits.UNREPORTED_MAX)
            self._note(batch, report.error)
        except JournalError as error:
            self._note(batch, error)
        finally:
            self._is_sending.release()

    def _note(self, batch: set[UUID], error: QuorateError | None) -> None:
        now, cause = time.monotonic(), cause_of(error)
        if error is not None:
            _log.warning("what waits is sent again later: %s", error)
        # These failures say nothing about the batch, so it keeps its place in the order.
        if isinstance(cause, UnavailableError) and cause.reason in (None, "OVERLOADED"):
            self._paused_until = now + min(cause.retry_after or 0, limits.UPLOAD_PAUSE_SECONDS_MAX)
        else:
            self._tried |= batch
            self._retries_at = now + limits.BACKGROUND_RETRY_SECONDS
