"""The time of a call, which follows the measured round trip. Times are monotonic seconds."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

from quorate import _limits as limits
from quorate._errors import UnavailableError

_CUSTOMER: "ContextVar[Call | None]" = ContextVar("customer", default=None)


@dataclass(eq=False)
class Call:
    """The state of one call, over all its attempts."""

    deadline: Callable[[], float]
    """It moves when the line turns out to be slow."""
    transfer_seconds: float = 0.0
    """The part of the time that an attempt needs to send its slips."""
    lingers: bool = False
    """Whether attempts that have no answer at the deadline go on."""
    is_cancelled: Callable[[], bool] = lambda: False
    maybe_done: bool = False
    met_silence: bool = False
    """Whether an attempt has run out of time, so that the line may be slower than measured."""
    waits_for: str = "the gateway"

    @classmethod
    def within(cls, seconds: float) -> "Call":
        deadline = time.monotonic() + seconds
        return cls(lambda: deadline)

    def seconds_left(self) -> float:
        return 0.0 if self.is_cancelled() else self.deadline() - time.monotonic()

    def wait_out_overload(self, until: Callable[[], float]) -> None:
        """Waits until a time that may move. Raises `UnavailableError` if that leaves no time for an attempt."""
        while (wait := until() - time.monotonic()) > 0:
            if wait + limits.ATTEMPT_SECONDS_MIN > self.seconds_left():
                raise UnavailableError("the gateways are overloaded", "OVERLOADED", wait)
            time.sleep(wait)
        if self.seconds_left() <= 0:
            raise UnavailableError("no answer before the deadline")

    @contextmanager
    def for_customer(self) -> Iterator[None]:
        """All calls that this thread makes in the block end by this deadline."""
        token = _CUSTOMER.set(self)
        try:
            yield
        finally:
            _CUSTOMER.reset(token)


def is_customer_waiting() -> bool:
    return _CUSTOMER.get() is not None


class RoundTrip:
    """How long the gateways take to answer. Threads and forks may share it: a sample that is lost in a race does no harm."""

    def __init__(self) -> None:
        self.assumed = 0.0
        """What an earlier process has measured."""
        self.measured_at: float | None = None
        self._samples: tuple[float, ...] = ()

    @property
    def seconds(self) -> float:
        """The least of the last samples, because the others include the time of a busy gateway."""
        return min(self._samples, default=self.assumed)

    def note(self, seconds: float, *, is_new_connection: bool) -> None:
        """Notes the time of an answer. A new connection may take another route, so earlier samples do not count for it."""
        if is_new_connection:
            self._samples = (seconds / (limits.HANDSHAKE_ROUND_TRIPS + 1),)
        else:
            self._samples = (*self._samples, seconds)[-limits.ROUND_TRIP_SAMPLES :]
        self.measured_at = time.monotonic()

    def stretched(self, seconds: float, round_trips: float = limits.CALL_ROUND_TRIPS) -> float:
        return max(seconds, min(seconds + round_trips * self.seconds, limits.SLOW_CALL_SECONDS_MAX))

    def call(self, timeout: float, transfer_seconds: float = 0.0) -> Call:
        """A call that begins now. A timeout below the default stays as it is."""
        began, customer = time.monotonic(), _CUSTOMER.get()

        def deadline() -> float:
            own = began + transfer_seconds + (timeout if timeout < limits.CALL_SECONDS else self.stretched(timeout))
            return min(own, customer.deadline()) if customer else own

        return Call(deadline, transfer_seconds)
