"""The connection to the gateways: which one is called, how often a call is tried, and when.

Invariants: a retry sends the same request, inside the deadline, and only if the budget pays for it; after OVERLOADED, no thread
calls before the delay has passed; if any attempt may have been carried out, the `Call` says so.
"""

import itertools
import logging
import random
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import TypeVar

import grpc

from quorate import _limits as limits
from quorate._channels import Channels
from quorate._context import proxy_address
from quorate._errors import UnavailableError
from quorate._failure import Failure, judge, unreachable
from quorate._forks import CALLS
from quorate._names import NoAddressError
from quorate._per_process import PerProcess

Answer = TypeVar("Answer")

_log = logging.getLogger("quorate")


@dataclass
class Call:
    """The state of one call, over all its attempts."""

    deadline: float
    """Monotonic time."""
    attempt_seconds_max: float = limits.ATTEMPT_SECONDS_MAX
    maybe_done: bool = False

    @classmethod
    def within(cls, seconds: float, attempt_seconds_max: float = limits.ATTEMPT_SECONDS_MAX) -> "Call":
        return cls(time.monotonic() + seconds, attempt_seconds_max)

    def seconds_left(self) -> float:
        return self.deadline - time.monotonic()

    def wait_out_overload(self, until: Callable[[], float]) -> None:
        """Waits until a monotonic time that may move. Raises `UnavailableError` if that leaves no time for an attempt."""
        while (wait := until() - time.monotonic()) > 0:
            if wait + limits.ATTEMPT_SECONDS_MIN > self.seconds_left():
                raise UnavailableError("the gateways are overloaded", "OVERLOADED", wait)
            time.sleep(wait)
        if self.seconds_left() <= 0:
            raise UnavailableError("no answer before the deadline")


class Connection:
    """The connection to one of the gateways. Nothing is dialled before the first call. Threads and forks may share it."""

    def __init__(self, gateways: Sequence[str], ca: bytes, proxy: str | None) -> None:
        self._gateways = gateways
        self._channels = PerProcess(partial(Channels, gateways, ca, proxy_address(proxy, "`proxy`")))
        self._through = f" through the proxy {proxy}" if proxy else ""
        self._lock = PerProcess(threading.Lock)
        self._retries_saved = limits.RETRIES_SAVED_MAX
        self._overloaded_until = 0.0

    def call(self, call: Call, send: Callable[[grpc.Channel, float], Answer]) -> Answer:
        """Calls `send`, with a channel and a timeout, until it returns. Raises the last error if it may not be tried again.

        `send` may raise `TimeoutError` and leave its request running: every channel stays open until the call ends.
        """
        with self._lock.get():
            self._retries_saved = min(self._retries_saved + limits.RETRIES_PER_CALL, limits.RETRIES_SAVED_MAX)
        with CALLS.running(), ExitStack() as links:
            channels, attempts = self._channels.get(), itertools.count(1)
            while True:
                attempt = next(attempts)
                has_untried = attempt < len(self._gateways)
                call.wait_out_overload(lambda: self._overloaded_until)
                link = links.enter_context(channels.current())
                gateway = link.gateway + self._through
                try:
                    return send(channels.channel(link, _timeout(call, has_untried)), _timeout(call, has_untried))
                except NoAddressError as error:
                    failure = unreachable(str(error), gateway, maybe_done=False)
                except TimeoutError:
                    failure = unreachable("no answer in time", gateway, maybe_done=True)
                except grpc.RpcError as error:
                    failure = judge(error, gateway)
                if failure.unreachable and channels.leave(link):
                    _log.info("leaving the gateway: %s", failure.error)
                call.maybe_done |= failure.maybe_done
                self._note_overload(failure)
                time.sleep(self._pause_before_retry(call, failure, attempt))

    def close(self) -> None:
        """Closes the channel, once the calls that use it have ended. A later call opens a new one."""
        with CALLS.running():
            self._channels.get().close()

    def _pause_before_retry(self, call: Call, failure: Failure, attempt: int) -> float:
        """Raises the failure's error if there may be no retry."""
        moves_on = failure.unreachable and attempt < len(self._gateways)
        pause = 0.0 if moves_on else _pause(attempt, failure.retry_after)
        # These attempts add nothing to the load of a cluster.
        is_free = moves_on or (failure.unreachable and not failure.maybe_done)
        has_time = pause + (0 if moves_on else limits.ATTEMPT_SECONDS_MIN) < call.seconds_left()
        if not (failure.retryable and has_time and (is_free or self._pay_for_retry())):
            raise failure.error
        _log.debug("retrying in %.2f s: %s", pause, failure.error)
        return pause

    def _note_overload(self, failure: Failure) -> None:
        if failure.error.reason == "OVERLOADED":
            with self._lock.get():
                self._overloaded_until = max(self._overloaded_until, time.monotonic() + failure.retry_after)

    def _pay_for_retry(self) -> bool:
        with self._lock.get():
            can_pay = self._retries_saved >= 1
            if can_pay:
                self._retries_saved -= 1
            return can_pay


def _timeout(call: Call, has_untried: bool) -> float:
    """The time for one attempt. A silent gateway leaves time for the next one."""
    left = call.seconds_left()
    return min(left, call.attempt_seconds_max, max(left / 2, limits.CONNECT_SECONDS) if has_untried else left)


def _pause(attempt: int, retry_after: float) -> float:
    """The pause after a failed attempt. It is partly random, so that terminals that failed together do not return together."""
    backoff = min(limits.BACKOFF_SECONDS_FIRST * 2.0 ** min(attempt - 1, 32), limits.BACKOFF_SECONDS_MAX)
    return max(backoff * random.uniform(0.5, 1), retry_after * random.uniform(1, 1.25))
