"""Work that goes on in a thread of its own when the caller's time is over: connecting and logging in.

Invariants: it makes new attempts only within the time of a call that has asked for it; while no caller waits, it gives way to a
fork and to `close`.
"""

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Generic, TypeVar

from quorate import _limits as limits
from quorate._call import Call
from quorate._errors import UnavailableError
from quorate._forks import CALLS

Result = TypeVar("Result")


class Background(Generic[Result]):
    """Runs one piece of work at a time, in one process. Threads may share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._result: Future[Result] | None = None
        self._call = Call.within(0)
        self._callers: list[Call] = []
        self._waiting: set[object] = set()
        self._began = 0.0
        self._is_closed = False

    def start(self, work: Callable[[Call], Result], caller: Call) -> tuple[Future[Result], bool]:
        """Starts the work, or gives the caller's time to the one that runs. Returns its result, and whether it is new."""
        with self._lock:
            self._is_closed = False
            if self._result is not None and not self._result.done():
                # It keeps the channels of all its attempts, so it must end even if callers keep coming.
                if time.monotonic() < self._began + limits.LINGER_SECONDS:
                    self._callers.append(caller)
                return self._result, False
            callers, result = [caller], Future[Result]()
            call = Call(lambda: max(it.deadline() for it in callers), lingers=True, is_cancelled=self._is_unwanted)
            threading.Thread(target=_run, args=(work, call, result), name="quorate-connect", daemon=True).start()
            self._result, self._call, self._callers, self._began = result, call, callers, time.monotonic()
            return result, True

    def extend(self, call: Call) -> None:
        """Gives the running work the time of this call."""
        self._callers.append(call)

    def run(self, work: Callable[[Call], Result], caller: Call, patience: Call) -> Result | None:
        """As `start`, and waits within `patience`. `None`: the work of another caller has ended, with whatever result."""
        self._waiting.add(waiter := object())
        try:
            result, is_own = self.start(work, caller)
            while not result.done():
                if (left := patience.seconds_left()) <= 0:
                    raise UnavailableError(f"no login before the deadline: {self._call.waits_for} has no answer yet")
                wait([result], left)
            return result.result() if is_own else None
        finally:
            self._waiting.discard(waiter)

    def close(self) -> None:
        self._is_closed = True
        if self._result is not None and not self._waiting:
            wait([self._result], limits.BACKOFF_SECONDS_MAX)

    def _is_unwanted(self) -> bool:
        return not self._waiting and (self._is_closed or CALLS.is_fork_waiting)


def _run(work: Callable[[Call], Result], call: Call, result: Future[Result]) -> None:
    with CALLS.running():
        try:
            result.set_result(work(call))
        except Exception as error:
            result.set_exception(error)
