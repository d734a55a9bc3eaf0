"""Keeps a journal in step with the cluster's history.

What is finished waits again when the cluster may have lost it, and is removed when the cluster can no longer record it.
"""

from quorate._journal import Journal
from quorate._memory import Memory
from quorate._terminal import Terminal


class History:
    """Its methods can raise `JournalError`."""

    def __init__(self, terminal: Terminal, journal: Journal, memory: Memory) -> None:
        self._terminal = terminal
        self._journal = journal
        self._memory = memory
        self._noted = ""

    def watch(self, timeout: float | None = None) -> None:
        """Asks a gateway, if the journal has anything that could be lost. Raises the errors of a call."""
        try:
            if not self._journal.is_empty():
                self._terminal.watch_history(timeout=timeout)
        finally:
            self.expire()
        self.note()

    def note(self) -> bool:
        """Stores the history of the last login, and returns whether it has changed."""
        history_id = self._terminal.history_id
        # Another process may have stored a later history since this one was noted.
        if history_id in ("", self._noted):
            return False
        has_changed = self._journal.note_history(history_id)
        self._noted = history_id
        return has_changed

    def expire(self) -> None:
        """Goes by this machine's clock only as far as a clock of the cluster agrees: a removed slip cannot be sent again."""
        clock = self._memory.clock
        of_cluster = max(self._terminal.gateway_time, clock.answered_at if clock else 0.0)
        now = self._memory.now()
        self._journal.drop_finished(min(now, of_cluster) if of_cluster > 0 else None)
        # Customers are forgotten in time also during a long outage.
        self._journal.visits.expire(max(self._memory.certain_time(), min(now, of_cluster)))
