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
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from typing import TypeVar

import grpc

from quorate import _limits as limits
from quorate._attempts import Attempts
from quorate._call import Call, RoundTrip
from quorate._channels import Channels, Link
from quorate._context import proxy_address
from quorate._errors import UnavailableError
from quorate._failure import Failure, judge, unreachable
from quorate._forks import CALLS
from quorate._names import NoAddressError
from quorate._per_process import PerProcess

Answer = TypeVar("Answer")

_log = logging.getLogger("quorate")


class Connection:
    """The connection to one of the gateways. Nothing is dialled before the first call. Threads and forks may share it."""

    def __init__(self, gateways: Sequence[str], ca: bytes, proxy: str | None) -> None:
        self.round_trip = RoundTrip()
        self._gateways = gateways
        self._channels = PerProcess(partial(Channels, gateways, ca, proxy_address(proxy, "`proxy`")))
        self._through = f" through the proxy {proxy}" if proxy else ""
        self._lock = PerProcess(threading.Lock)
        self._retries_saved = limits.RETRIES_SAVED_MAX
        self._overloaded_until = 0.0
        self._stays_until = 0.0

    def stream(self, call: Call, send: Callable[[grpc.Channel, float], Answer]) -> Answer:
        """Calls `send`, with a channel and a timeout, until it returns. Raises the last error if it may not be tried again."""

        def attempt(link: Link, channel: grpc.Channel, timeout: float) -> Answer:
            answer = send(channel, timeout)
            self._channels.get().answered(link)
            return answer

        with CALLS.running(), ExitStack() as links:
            return self._retry(call, links, attempt)

    def ask(
        self,
        call: Call,
        start: "Callable[[grpc.Channel, float], grpc.Future[Answer]]",
        read: "Callable[[grpc.Future[Answer]], Answer]" = lambda it: it.result(),
    ) -> Answer:
        """As `stream`, for a single answer. Attempts may overlap, and `read` gets the one that counts."""
        attempts = Attempts[Answer](call, self._note_answer)

        def attempt(link: Link, channel: grpc.Channel, timeout: float) -> Answer:
            attempts.add(link, start(channel, call.seconds_left() + (limits.LINGER_SECONDS if call.lingers else 0)))
            return read(attempts.first(timeout))

        with CALLS.running(), ExitStack() as links, closing(attempts):
            while True:
                try:
                    return self._retry(call, links, attempt)
                except UnavailableError as error:
                    if error.reason or not call.lingers:
                        raise
                    if (late := self._linger(call, attempts, error)) is not None:
                        return late

    def close(self) -> None:
        """Closes the channel, once the calls that use it have ended. A later call opens a new one."""
        with CALLS.running():
            self._channels.get().close()

    def _retry(self, call: Call, links: ExitStack, send: Callable[[Link, grpc.Channel, float], Answer]) -> Answer:
        """`send` may raise `TimeoutError` and leave its request running: `links` keeps every channel open."""
        with self._lock.get():
            self._retries_saved = min(self._retries_saved + limits.RETRIES_PER_CALL, limits.RETRIES_SAVED_MAX)
        channels, attempts = self._channels.get(), itertools.count(1)
        left_after: Failure | None = None
        while True:
            attempt = next(attempts)
            call.wait_out_overload(lambda: self._overloaded_until)
            link = links.enter_context(channels.current())
            # The silence of an idle connection says nothing about its gateway, so that counts as untried.
            is_idle = attempt == 1 and link.is_idle
            has_untried = is_idle or attempt < len(self._gateways)
            gateway, began, longest = link.gateway + self._through, time.monotonic(), self._attempt_seconds_max(call, is_idle)
            least = self.round_trip.stretched(limits.CONNECT_SECONDS, limits.STEP_ROUND_TRIPS)
            try:
                call.waits_for = f"the look-up of {gateway}"
                channel = channels.channel(
                    link, min(_timeout(call, has_untried, least), longest), limits.LINGER_SECONDS if call.lingers else least
                )
                call.waits_for = f"gateway {gateway}"
                return send(link, channel, min(_timeout(call, has_untried, least), longest))
            except NoAddressError as error:
                failure = unreachable(str(error), gateway, maybe_done=False)
            except TimeoutError:
                failure = unreachable("no answer in time", gateway, maybe_done=True)
            except grpc.RpcError as error:
                failure = judge(error, gateway)
            if not failure.unreachable:
                link.answered_at = time.monotonic()
                # A gateway that asks for a longer delay than a whole call knows that the cluster needs it.
                is_lasting = failure.retry_after > call.deadline() - began
                if failure.found_no_shard(link.answered_at - began) and not is_lasting and self._try_next_gateway(link, failure):
                    left_after = failure
            elif channels.leave(link):
                _log.info("leaving the gateway: %s", failure.error)
            call.maybe_done |= failure.maybe_done
            has_waited = call.seconds_left() <= 0 or time.monotonic() - began >= limits.ATTEMPT_SECONDS_MIN
            call.met_silence |= has_waited and failure.error.reason is None
            self._note_overload(failure)
            if left_after and failure.error.reason is None:
                # One gateway has answered, so this is no outage, which would send the next customers to paper.
                failure = replace(failure, error=left_after.error)
            time.sleep(self._pause_before_retry(call, failure, attempt, has_untried))

    def _try_next_gateway(self, link: Link, failure: Failure) -> bool:
        """Leaves a gateway that answers, but fails a call. With one address, the load balancer chooses again."""
        with self._lock.get():
            if time.monotonic() < self._stays_until:
                return False
            self._stays_until = time.monotonic() + limits.LEAVING_PAUSE_SECONDS
        if self._channels.get().leave(link):
            _log.info("leaving gateway %s: %s", link.gateway, failure.error)
        return True

    def _linger(self, call: Call, attempts: Attempts[Answer], error: UnavailableError) -> Answer | None:
        """Waits for the attempts that still run, or raises `error`. `None`: the call has got time for another attempt."""
        given_up = max(call.deadline(), time.monotonic())
        while call.deadline() < given_up + limits.ATTEMPT_SECONDS_MIN:
            if call.is_cancelled() or not attempts.are_running:
                raise error
            try:
                return attempts.first(limits.POLL_SECONDS).result()
            except TimeoutError:
                continue
            except grpc.RpcError as late:
                if (failure := judge(late, gateway="")).error.reason:
                    self._note_overload(failure)
                    raise failure.error from None
        return None

    def _note_answer(self, link: Link, sent_at: float) -> None:
        is_first = link.answered_at is None
        self.round_trip.note(time.monotonic() - (link.dialled_at if is_first else sent_at), is_new_connection=is_first)
        self._channels.get().answered(link)

    def _attempt_seconds_max(self, call: Call, is_idle: bool) -> float:
        if is_idle:
            return max(limits.CONNECT_SECONDS, limits.IDLE_ROUND_TRIPS * self.round_trip.seconds) + call.transfer_seconds
        return call.seconds_left() if call.transfer_seconds else self.round_trip.stretched(limits.ATTEMPT_SECONDS_MAX)

    def _pause_before_retry(self, call: Call, failure: Failure, attempt: int, has_untried: bool) -> float:
        """Raises the failure's error if there may be no retry."""
        moves_on = failure.unreachable and has_untried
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
                self._stays_until = max(self._stays_until, self._overloaded_until + limits.OVERLOAD_REMEMBERED_SECONDS)

    def _pay_for_retry(self) -> bool:
        with self._lock.get():
            can_pay = self._retries_saved >= 1
            if can_pay:
                self._retries_saved -= 1
            return can_pay


def _timeout(call: Call, has_untried: bool, least: float) -> float:
    """The time for one attempt. A silent gateway leaves time for the next one, after the `least` that a connection needs."""
    left = call.seconds_left()
    return min(left, max(left / 2, least) if has_untried else left)


def _pause(attempt: int, retry_after: float) -> float:
    """The pause after a failed attempt. It is partly random, so that terminals that failed together do not return together."""
    backoff = min(limits.BACKOFF_SECONDS_FIRST * 2.0 ** min(attempt - 1, 32), limits.BACKOFF_SECONDS_MAX)
    return max(backoff * random.uniform(0.5, 1), retry_after * random.uniform(1, 1.25))
