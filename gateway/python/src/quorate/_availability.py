"""What the last errors mean for the next customer: whether to ask a gateway, and whether paper is allowed."""

import time

from quorate import _limits as limits
from quorate._call import RoundTrip
from quorate._errors import RefusedError, UnavailableError
from quorate._memory import Memory

# A slip would evade these decisions of an operator.
_BANS = {"DEVICE_REVOKED", "SITE_SUSPENDED", "UNKNOWN_DEVICE", "UNKNOWN_SITE"}


class Availability:
    """Times are monotonic. Only a ban survives a restart."""

    def __init__(self, memory: Memory, round_trip: RoundTrip) -> None:
        self._round_trip = round_trip
        self._memory = memory
        self._outage_found_at: float | None = None
        self._lookups_limited_until = 0.0

    @property
    def is_offline(self) -> bool:
        """Whether the next sale goes on paper without a wait, because no gateway answered a moment ago."""
        found_at = self._outage_found_at
        # A later answer may also be one to a login or a connection in the background.
        if found_at is None or found_at < (self._round_trip.measured_at or 0):
            return False
        return time.monotonic() < found_at + limits.OUTAGE_BELIEVED_SECONDS and not self._memory.ban

    def reached(self) -> None:
        """Notes that a gateway has answered."""
        self._outage_found_at = None

    def accepted(self, denial: str | None = None) -> None:
        """Notes that a gateway has accepted this device."""
        self.reached()
        self._memory.note_ban(denial if denial in _BANS else "")

    def served(self, denial: str | None) -> None:
        """Notes that a gateway has decided about a person, so the device has look-ups again."""
        self.accepted(denial)
        self._lookups_limited_until = 0.0

    def failed(self, error: RefusedError | UnavailableError) -> None:
        """Notes why a call has no answer."""
        self._outage_found_at = time.monotonic() if error.reason is None else None
        if error.reason in _BANS:
            self._memory.note_ban(error.reason)
        if isinstance(error, UnavailableError) and error.reason == "TOO_MANY_LOOKUPS":
            self._lookups_limited_until = time.monotonic() + max(error.retry_after or 0, limits.CALL_SECONDS)

    def require_paper_allowed(self) -> None:
        """Raises the error of a gateway that a slip would evade."""
        if ban := self._memory.ban:
            raise RefusedError(f"this terminal may not sell until a gateway accepts it again: {ban}", ban)
        if (wait := self._lookups_limited_until - time.monotonic()) > 0:
            raise UnavailableError("this terminal has looked up too many people", "TOO_MANY_LOOKUPS", wait)
