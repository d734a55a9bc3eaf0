"""What a point of sale remembers from its last answers, for the next outage.

Invariant: noting something never fails. A sale that the ledger has granted stays granted if the disk is full.
"""

import json
import logging
import sys
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace

from google.protobuf.timestamp_pb2 import Timestamp

from quorate import _limits as limits
from quorate._clock import KnownClock, LedgerTime
from quorate._context import Context
from quorate._errors import JournalError, UnavailableError
from quorate._journal import Journal
from quorate.v1.ration_pb2 import GetRulesResponse, OpenSessionResponse, RulePeriod

_log = logging.getLogger("quorate")

# The monotonic clock that counts while the machine sleeps, if this system has one.
_BOOT_CLOCK: int | None = getattr(time, "CLOCK_MONOTONIC" if sys.platform == "darwin" else "CLOCK_BOOTTIME", None)


@dataclass(frozen=True)
class _Stopwatch:
    """Carries the ledger's time forward by a monotonic clock."""

    offset: float
    """The ledger's time less the monotonic one: exactly if `is_whole`, and otherwise at least."""
    is_whole: bool
    noted_at: float
    """The time of the journal's answer at the last reading."""


class Memory:
    """The facts of a journal, with their types. They are read each time, because other processes write them too."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        # The last value of each fact, for the time in which the journal fails.
        self._known: dict[str, bytes] = {}
        self._unsaved: set[str] = set()
        self._noted_login: OpenSessionResponse | None = None
        self._stopwatch: _Stopwatch | None = None

    @property
    def login(self) -> OpenSessionResponse | None:
        """The programs and the public keys of the last login."""
        stored = self._get("login")
        return OpenSessionResponse.FromString(stored) if stored else None

    def note_login(self, login: OpenSessionResponse | None) -> None:
        """Stores each login once: another process may have stored a later one since."""
        if login is not None and login is not self._noted_login:
            self._noted_login = login
            kept = OpenSessionResponse(programs=login.programs, sealing_key=login.sealing_key, card_keys=login.card_keys)
            self._keep("login", kept.SerializeToString(deterministic=True))

    def sealing_key(self, context: Context) -> bytes:
        """That of the last login, or else the context's."""
        login = self.login
        key = (login.sealing_key.public_key if login else None) or context.sealing_key
        if not key:
            raise UnavailableError("this terminal has no sealing key yet: call `prepare` once, or set `terminal.sealing_key`")
        return key

    @property
    def clock(self) -> KnownClock | None:
        stored = self._get("clock")
        return KnownClock(**json.loads(stored)) if stored else None

    def now(self) -> float:
        """The ledger's time as far as it is known, in Unix seconds."""
        return self.ledger_time().now

    def ledger_time(self) -> LedgerTime:
        if (clock := self.clock) is None:
            return LedgerTime(time.time())
        seconds, is_whole = self._seconds_since(clock)
        return clock.ledger_time(seconds, time.time(), is_whole=is_whole)

    def certain_time(self) -> float:
        """A time that has passed even if the clock has jumped ahead. What is deleted by it cannot be missed."""
        clock = self.clock
        return clock.answered_at + self._seconds_since(clock)[0] if clock else time.time()

    def note_time(self, answered_at: Timestamp) -> None:
        """Compares the clocks. A slip that is dated last week would leave this week's ration untouched."""
        known, clock = self.clock, KnownClock.of_answer(time.time(), answered_at.ToMilliseconds() / 1000)
        if answered_at.seconds and (known is None or known.is_outdated_by(clock)):
            if clock.ahead:
                _log.warning("this machine's clock differs from the ledger's by %+d s; slips get the ledger's time", clock.ahead)
            self._keep("clock", json.dumps(asdict(clock)).encode())
            known = clock
        if answered_at.seconds and known:
            self._stopwatch = _Stopwatch(clock.answered_at - _steady(), _BOOT_CLOCK is not None, known.answered_at)

    def periods(self, program: str) -> Sequence[RulePeriod]:
        return GetRulesResponse.FromString(self._get(f"rules/{program}")).periods

    def rule(self, program: str, at: float) -> RulePeriod | None:
        periods = self.periods(program)
        return next((it for it in periods if it.start.ToMilliseconds() <= at * 1000 < it.end.ToMilliseconds()), None)

    def open_rule_from(self, program: str, at: float) -> RulePeriod | None:
        """The first rule from this time on that lets the site sell. A closed day has no limits."""
        return next((it for it in self.periods(program) if not it.closed and at * 1000 < it.end.ToMilliseconds()), None)

    def note_rules(self, program: str, rules: GetRulesResponse) -> None:
        self.note_time(rules.read_at)
        self._keep(f"rules/{program}", GetRulesResponse(periods=rules.periods).SerializeToString())

    @property
    def ban(self) -> str:
        """The reason for which the gateways do not let this device sell; empty if they do."""
        return self._get("ban").decode()

    def note_ban(self, reason: str) -> None:
        self._keep("ban", reason.encode())

    @property
    def round_trip(self) -> float:
        """In seconds, so that a new process gives its first customer enough time."""
        return float(self._get("round_trip") or 0)

    def note_round_trip(self, seconds: float) -> None:
        if abs(seconds - self.round_trip) >= limits.ROUND_TRIP_NOTED_SECONDS:
            self._keep("round_trip", f"{seconds:.3f}".encode())

    def _seconds_since(self, clock: KnownClock) -> tuple[float, bool]:
        """A lower bound of the time since that answer, and whether it is an upper bound too."""
        watch, steady, at = self._stopwatch, _steady(), clock.answered_at
        # Another process may have noted an answer that contradicts the count.
        if watch is None or not watch.noted_at <= at <= steady + watch.offset + limits.CLOCK_TOLERANCE_SECONDS:
            watch = self._stopwatch = _Stopwatch(at - steady, is_whole=False, noted_at=at)
        elif watch.noted_at != at:
            self._stopwatch = replace(watch, noted_at=at)
        return max(steady + watch.offset - at, 0), watch.is_whole

    def _get(self, name: str) -> bytes:
        if name not in self._unsaved:
            try:
                self._known[name] = self._journal.fact(name)
            except JournalError as error:
                _log.warning("cannot read `%s`: %s", name, error)
        return self._known.get(name, b"")

    def _keep(self, name: str, value: bytes) -> None:
        if self._get(name) == value and name not in self._unsaved:
            return
        self._known[name] = value
        try:
            self._journal.keep_fact(name, value)
            self._unsaved.discard(name)
        except JournalError as error:
            self._unsaved.add(name)
            _log.warning("cannot store `%s` for the next outage: %s", name, error)


def _steady() -> float:
    return time.monotonic() if _BOOT_CLOCK is None else time.clock_gettime(_BOOT_CLOCK)
