"""The ledger's time at a terminal whose clock may be wrong. Pure. Times are Unix seconds.

Invariant: the time by which a terminal decides is never before the last answer, nor far beyond a count of all the time since.
`proto/vectors/clock.json` has examples.
"""

from dataclasses import dataclass
from typing import Self

from quorate import _limits as limits


@dataclass(frozen=True)
class LedgerTime:
    """The ledger's time, as far as a terminal can tell it."""

    now: float
    """The time by which the terminal decides and remembers."""
    impossible: float | None = None
    """What the corrected clock shows, if that is impossible. A slip gets it, so that the ledger waits for the true time."""
    proven: float | None = None
    """The time that has certainly come, if only the wall clock shows that `now` is much later."""


@dataclass(frozen=True)
class KnownClock:
    """The result of comparing this machine's clock with the ledger's."""

    ahead: float
    """How far this machine's clock is ahead; 0 if it is right."""
    answered_at: float
    """The ledger's time in that answer. Every later sale was made after it."""

    @classmethod
    def of_answer(cls, now: float, answered_at: float) -> Self:
        ahead = now - answered_at
        return cls(ahead if abs(ahead) > limits.CLOCK_TOLERANCE_SECONDS else 0.0, answered_at)

    def ledger_time(self, steady: float, machine: float, *, is_whole: bool) -> LedgerTime:
        """The ledger's time when this machine's clock shows `machine`, at least `steady` seconds after the answer.

        `is_whole`: that count began with an answer and includes sleep, so it is an upper bound too.
        """
        earliest = self.answered_at + steady
        shown = machine if self._was_set_right(earliest, machine) else machine - self.ahead
        is_uncounted = shown - earliest > limits.CLOCK_SET_WITHIN_SECONDS + steady / limits.CLOCK_DRIFT_DIVISOR
        if not _is_possible(self.answered_at, shown) or (is_uncounted and is_whole):
            return LedgerTime(earliest, impossible=shown)
        return LedgerTime(max(shown, earliest), proven=earliest if is_uncounted else None)

    def is_outdated_by(self, newer: Self) -> bool:
        has_changed = abs(newer.ahead - self.ahead) > limits.CLOCK_TOLERANCE_SECONDS
        old_step, new_step = (it.answered_at // limits.CLOCK_NOTED_SECONDS for it in (self, newer))
        return has_changed or newer.answered_at < self.answered_at or new_step != old_step

    def _was_set_right(self, earliest: float, machine: float) -> bool:
        # Setting a slow clock looks like a long outage. The outage is believed only if it gives the customer little.
        is_on_time = machine - earliest <= limits.CLOCK_SET_WITHIN_SECONDS
        has_caught_up = self.ahead < 0 and (is_on_time or self.ahead < -limits.CLOCK_SLOW_SECONDS_MAX)
        is_near = -limits.CLOCK_TOLERANCE_SECONDS <= machine - earliest <= limits.CLOCK_SET_AFTER_SECONDS_MAX
        return is_near and (has_caught_up or not _is_possible(earliest, machine - self.ahead))


def _is_possible(earliest: float, at: float) -> bool:
    return -limits.CLOCK_TOLERANCE_SECONDS <= at - earliest <= limits.OUTAGE_SECONDS_MAX
