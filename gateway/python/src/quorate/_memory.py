"""What a point of sale remembers from its last answers, for the next outage.

Invariant: noting something never fails. A sale that the ledger has granted stays granted if the disk is full.
"""

import json
import logging
import time
from collections.abc import Sequence
from dataclasses import asdict

from google.protobuf.timestamp_pb2 import Timestamp

from quorate import _limits as limits
from quorate._clock import KnownClock, LedgerTime
from quorate._context import Context
from quorate._errors import JournalError, UnavailableError
from quorate._journal import Journal
from quorate.v1.ration_pb2 import GetRulesResponse, OpenSessionResponse, RulePeriod

_log = logging.getLogger("quorate")


class Memory:
    """The facts of a journal, with their types. They are read each time, because other processes write them too."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        # The last value of each fact, for the time in which the journal fails.
        self._known: dict[str, bytes] = {}
        self._unsaved: set[str] = set()
        self._noted_login: OpenSessionResponse | None = None
        # The last answer, and the steady clock when this process has learned of it.
        self._stopwatch: tuple[KnownClock, float] | None = None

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
        clock = self.clock
        return clock.ledger_time(self._seconds_since(clock), time.time()) if clock else LedgerTime(time.time())

    def certain_time(self) -> float:
        """A time that has passed even if the clock has jumped ahead by some days. What is deleted by it cannot be missed."""
        clock, now = self.clock, self.now()
        return max(clock.answered_at + self._seconds_since(clock), now - limits.CLOCK_DOUBTED_SECONDS) if clock else now

    def note_time(self, answered_at: Timestamp) -> None:
        """Compares the clocks. A slip that is dated last week would leave this week's ration untouched."""
        known, clock = self.clock, KnownClock.of_answer(time.time(), answered_at.ToMilliseconds() / 1000)
        if answered_at.seconds and (known is None or known.is_outdated_by(clock)):
            if clock.ahead:
                _log.warning("this machine's clock differs from the ledger's by %+d s; slips get the ledger's time", clock.ahead)
            self._keep("clock", json.dumps(asdict(clock)).encode())
            self._seconds_since(clock)

    def periods(self, program: str) -> Sequence[RulePeriod]:
        return GetRulesResponse.FromString(self._get(f"rules/{program}")).periods

    def rule(self, program: str, at: float) -> RulePeriod | None:
        periods = self.periods(program)
        return next((it for it in periods if it.start.ToMilliseconds() <= at * 1000 < it.end.ToMilliseconds()), None)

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

    def _seconds_since(self, clock: KnownClock) -> float:
        """A lower bound of the time since that answer. The first call for an answer starts the count."""
        stopwatch = self._stopwatch
        if stopwatch is None or stopwatch[0] != clock:
            stopwatch = self._stopwatch = (clock, time.monotonic())
        return time.monotonic() - stopwatch[1]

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
