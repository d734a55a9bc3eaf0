"""The session of one terminal: opened when it is first needed, and renewed before it ends.

Invariants: at most one login is under way, and it goes on when its caller's time is over; a session that cannot be renewed is
used until a gateway refuses it.
"""

import logging
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial

from quorate import _limits as limits
from quorate._background import Background
from quorate._call import Call
from quorate._connection import Answer, Connection
from quorate._context import Context
from quorate._errors import RefusedError, UnavailableError
from quorate._per_process import PerProcess
from quorate._signing import sign_challenge
from quorate.v1.ration_pb2 import GetChallengeRequest, GetChallengeResponse, OpenSessionRequest, OpenSessionResponse
from quorate.v1.ration_pb2_grpc import SessionsStub

Metadata = tuple[tuple[str, str], ...]

_SESSION_OVER = {"SESSION_MISSING", "SESSION_EXPIRED", "SESSION_INVALID"}

_log = logging.getLogger("quorate")


@dataclass(eq=False, repr=False)
class _Session:
    token: str
    renew_at: float
    """Monotonic time."""


class Sessions:
    """Makes calls with a session. Threads may share it."""

    def __init__(self, context: Context) -> None:
        self.connection = Connection(context.gateways, context.ca, context.proxy)
        self.last_login: OpenSessionResponse | None = None
        """The answer to the last login, without its secrets."""
        self.history_id = ""
        """From the last login that had one."""
        self.gateway_time = 0.0
        """Unix time by a gateway's clock, at the last challenge."""
        self._history_due_at = 0.0
        self._context = context
        self._session: _Session | None = None
        self._logins = PerProcess(Background[OpenSessionResponse])
        self._probes = PerProcess(Background[GetChallengeResponse])

    def call(self, call: Call, send: Callable[[Metadata], Answer], *, for_slips: bool = False) -> Answer:
        """Calls `send` with the headers of a session. If a gateway refuses the session, logs in and repeats the call."""

        def attempt(session: _Session) -> Answer:
            with self._reconnecting(call):
                return send((("authorization", f"Bearer {session.token}"),))

        session = self._current(call, for_slips)
        try:
            return attempt(session)
        except RefusedError as error:
            if error.reason not in _SESSION_OVER:
                raise
        if self._session is session:
            self._session = None
        return attempt(self._current(call, for_slips))

    def log_in(self, call: Call, patience: Call | None = None) -> OpenSessionResponse:
        """Opens a new session, and returns the answer without its secrets. `patience` may wait beyond the call's time."""
        # Another caller's login may be one for slips, which does not show that the site may sell.
        while (login := self._log_in(call, False, patience)) is None:
            if call.seconds_left() <= 0:
                call = patience or call
        return login

    def watch_history(self, call: Call, patience: Call | None = None) -> None:
        """Brings `history_id` up to date. A session outlives a repair, so this asks for a challenge between logins."""
        session = self._current(call, True, patience)
        if time.monotonic() < self._history_due_at:
            return
        # Also if this fails: a gateway that is in trouble must not be asked after every sale.
        self._history_due_at = time.monotonic() + limits.HISTORY_SECONDS
        seconds = self.connection.round_trip.stretched(limits.RENEWAL_SECONDS, limits.STEP_ROUND_TRIPS)
        brief = Call.within(min(call.seconds_left(), seconds))
        try:
            with self._reconnecting(brief):
                announced = self._challenge(brief).history_id
        except UnavailableError as error:
            _log.info("the cluster's history is asked for later: %s", error)
            return
        if announced and announced != self.history_id:
            self._renew(session, call, True, seconds)

    def close(self) -> None:
        """Ends what runs in the background, and closes the connection."""
        self._logins.get().close()
        self._probes.get().close()
        self.connection.close()

    def _current(self, call: Call, for_slips: bool, patience: Call | None = None) -> _Session:
        if (session := self._session) is not None and time.monotonic() >= session.renew_at:
            self._renew(session, call, for_slips, limits.RENEWAL_SECONDS)
        while (session := self._session) is None:
            self._log_in(call, for_slips, patience)
        return session

    def _renew(self, session: _Session, call: Call, for_slips: bool, wait_seconds: float) -> None:
        # Other threads go on with the old session meanwhile, and so does this one if the login fails or takes longer.
        session.renew_at = time.monotonic() + limits.RENEWAL_PAUSE_SECONDS
        try:
            self._log_in(call, for_slips, Call.within(min(call.seconds_left(), wait_seconds)))
        except UnavailableError as error:
            _log.info("the session is not renewed yet: %s", error)

    def _log_in(self, call: Call, for_slips: bool, patience: Call | None) -> OpenSessionResponse | None:
        """`None`: another caller's login was under way, and has ended."""
        return self._logins.get().run(partial(self._open, for_slips), call, patience or call)

    @contextmanager
    def _reconnecting(self, call: Call) -> Iterator[None]:
        """If the call ends in silence, connects in the background, with more time. That also measures the round trip anew."""
        try:
            yield
        except UnavailableError as error:
            if call.met_silence and error.reason is None:
                self._probes.get().start(self._challenge, self._background_call())
            raise

    def _background_call(self) -> Call:
        return Call.within(self.connection.round_trip.stretched(limits.CALL_SECONDS))

    def _challenge(self, call: Call) -> GetChallengeResponse:
        question = GetChallengeRequest(site_code=self._context.site, device_id=self._context.device)
        challenge = self.connection.ask(
            call, lambda channel, timeout: SessionsStub(channel).GetChallenge.future(question, timeout)
        )
        self.gateway_time = challenge.expires_at.seconds - limits.CHALLENGE_SECONDS
        return challenge

    def _open(self, for_slips: bool, call: Call) -> OpenSessionResponse:
        self._history_due_at = time.monotonic() + limits.HISTORY_SECONDS
        site, device, challenge = self._context.site, self._context.device, self._challenge(call)
        if call.seconds_left() < limits.ATTEMPT_SECONDS_MIN:
            self._logins.get().extend(self._background_call())
        request = OpenSessionRequest(
            site_code=site,
            device_id=device,
            challenge=challenge.challenge,
            signature=sign_challenge(self._context.key, challenge.challenge),
            for_slips=for_slips,
        )
        login = self.connection.ask(call, lambda channel, timeout: SessionsStub(channel).OpenSession.future(request, timeout))
        # Both times are the gateway's, so a wrong clock of this machine does not matter.
        lifetime = login.expires_at.seconds - challenge.expires_at.seconds + limits.CHALLENGE_SECONDS
        session = _Session(login.token, time.monotonic() + lifetime * limits.SESSION_PART_USED)
        for secret in ("token", "paper_list_key", "previous_paper_list_key"):
            login.ClearField(secret)
        self.last_login, self.history_id = login, login.history_id or self.history_id
        self._session = session
        return login
