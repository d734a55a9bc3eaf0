"""What a terminal knows about its clock from the answers of gateways. Pure. Times are Unix seconds."""

from dataclasses import dataclass
from typing import Self

from quorate._limits import CLOCK_NOTED_SECONDS, CLOCK_TOLERANCE_SECONDS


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
        return cls(ahead if abs(ahead) > CLOCK_TOLERANCE_SECONDS else 0.0, answered_at)

    def corrected(self, now: float) -> float:
        """The ledger's time. If the correction would make a possible time impossible, the clock has been set right."""
        was_set_right = not self.is_too_early(now) and self.is_too_early(now - self.ahead)
        return now if was_set_right else now - self.ahead

    def is_too_early(self, at: float) -> bool:
        """Whether a sale cannot have been made at this time."""
        return at + CLOCK_TOLERANCE_SECONDS < self.answered_at

    def is_outdated_by(self, newer: Self) -> bool:
        has_changed = abs(newer.ahead - self.ahead) > CLOCK_TOLERANCE_SECONDS
        return has_changed or not 0 <= newer.answered_at - self.answered_at < CLOCK_NOTED_SECONDS
