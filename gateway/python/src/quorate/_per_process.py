"""State that a forked process must not inherit: channels, and locks that another thread may have held at the fork."""

import os
from collections.abc import Callable
from typing import Generic, TypeVar

Value = TypeVar("Value")

# Counted, because a process can get the id of an ancestor that has ended.
_forks = 0


class PerProcess(Generic[Value]):
    """Makes one value in each process. Those of its ancestors are kept unused: finalizing one could close what they still use."""

    def __init__(self, make: Callable[[], Value]) -> None:
        self._make = make
        self._values: dict[tuple[int, int], Value] = {}

    def get(self) -> Value:
        process = (os.getpid(), _forks)
        if process not in self._values:
            self._values.setdefault(process, self._make())
        return self._values[process]


def _count_fork() -> None:
    global _forks
    _forks += 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_count_fork)
