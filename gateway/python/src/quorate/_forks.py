"""Makes a fork wait for a moment at which no thread is in a call or a transaction.

gRPC skips its fork handlers while another thread is in a call. The child then inherits held locks and live sockets: it may
hang or crash, or read its parent's answers.
"""

import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from quorate import _limits as limits
from quorate._database import DATABASES


class _Calls:
    """The calls of this process that are in progress."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """In a child, the threads that made the calls do not exist."""
        self._changed = threading.Condition()
        self._running: set[object] = set()
        self._forks = 0

    @property
    def is_fork_waiting(self) -> bool:
        return self._forks > 0

    @contextmanager
    def running(self) -> Iterator[None]:
        """Keeps forks out of the block. It gives way to a waiting fork, but only briefly, because a customer waits too."""
        call = object()
        with self._changed:
            self._changed.wait_for(lambda: self._forks == 0, limits.CALL_YIELDS_TO_FORK_SECONDS)
            self._running.add(call)
        try:
            yield
        finally:
            with self._changed:
                self._running.discard(call)
                self._changed.notify_all()

    def pause(self) -> None:
        """Waits until no call runs. None can begin before `resume`."""
        self._changed.acquire()
        self._forks += 1
        self._changed.wait_for(lambda: not self._running, limits.FORK_WAITS_SECONDS)

    def resume(self) -> None:
        self._forks -= 1
        self._changed.notify_all()
        self._changed.release()


CALLS = _Calls()

if hasattr(os, "register_at_fork"):
    # The hook that is registered last runs first. An upload writes the journal, so calls must end before that is paused.
    os.register_at_fork(before=DATABASES.pause, after_in_parent=DATABASES.resume, after_in_child=DATABASES.resume_in_child)
    os.register_at_fork(before=CALLS.pause, after_in_parent=CALLS.resume, after_in_child=CALLS.reset)
