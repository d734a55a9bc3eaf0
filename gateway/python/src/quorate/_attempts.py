"""The running attempts of a call with a single answer.

An attempt that is slow goes on while the next one is made, and the first answer counts. Otherwise a slow link would turn every
refusal into a sale on paper.
"""

import time
from collections.abc import Callable
from queue import Empty, SimpleQueue
from typing import Generic, TypeVar

import grpc

from quorate import _limits as limits
from quorate._call import Call
from quorate._channels import Link
from quorate._errors import RefusedError
from quorate._failure import judge

Answer = TypeVar("Answer")


class Attempts(Generic[Answer]):
    """`answered` gets the link of an attempt that is answered or refused, and the time at which it was sent."""

    def __init__(self, call: Call, answered: Callable[[Link, float], None]) -> None:
        self._call = call
        self._answered = answered
        self._running: dict[grpc.Future[Answer], tuple[Link, float]] = {}
        self._latest: grpc.Future[Answer] | None = None
        self._ended: SimpleQueue[grpc.Future[Answer]] = SimpleQueue()

    @property
    def are_running(self) -> bool:
        return bool(self._running)

    def add(self, link: Link, attempt: "grpc.Future[Answer]") -> None:
        self._running[attempt], self._latest = (link, time.monotonic()), attempt
        attempt.add_done_callback(self._ended.put)

    def first(self, timeout: float) -> "grpc.Future[Answer]":
        """The first attempt that is answered or refused, or the latest if it fails. Raises `TimeoutError`."""
        wait = Call.within(timeout)
        while True:
            try:
                attempt = self._ended.get(timeout=min(max(wait.seconds_left(), 0), limits.POLL_SECONDS))
            except Empty:
                if wait.seconds_left() <= 0 or self._call.is_cancelled():
                    raise TimeoutError from None
                continue
            (link, sent_at), error = self._running.pop(attempt), attempt.exception()
            if not isinstance(error, grpc.RpcError) or isinstance(judge(error, link.gateway).error, RefusedError):
                self._answered(link, sent_at)
                return attempt
            if attempt is self._latest:
                return attempt

    def close(self) -> None:
        for attempt in self._running:
            attempt.cancel()
