"""The session of one terminal: opened when it is first needed, and renewed before it ends.

Invariants: at most one login is under way; a session that cannot be renewed is used until a gateway refuses it.
"""

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import grpc

from quorate import _limits as limits
from quorate._connection import Answer, Call, Connection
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
        self._login_lock = PerProcess(threading.Lock)

    def call(self, call: Call, send: Callable[[grpc.Channel, float, Metadata], Answer], *, for_slips: bool = False) -> Answer:
        """As `Connection.call`. If a gateway refuses the session, logs in and repeats the call."""

        def attempt(session: _Session) -> Answer:
            metadata = (("authorization", f"Bearer {session.token}"),)
            return self.connection.call(call, lambda channel, timeout: send(channel, timeout, metadata))

        session = self._current(call.deadline, for_slips)
        try:
            return attempt(session)
        except RefusedError as error:
            if error.reason not in _SESSION_OVER:
                raise
        if self._session is session:
            self._session = None
        return attempt(self._current(call.deadline, for_slips))

    def log_in(self, deadline: float, *, for_slips: bool = False) -> OpenSessionResponse:
        """Opens a new session, and returns the answer without its secrets."""
        with self._only_login(deadline):
            return self._open(deadline, for_slips)[1]

    def watch_history(self, deadline: float) -> None:
        """Brings `history_id` up to date. A session outlives a repair, so this asks for a challenge between logins."""
        session = self._current(deadline, True)
        if time.monotonic() < self._history_due_at:
            return
        try:
            announced = self._challenge(min(deadline, time.monotonic() + limits.RENEWAL_SECONDS)).history_id
        except UnavailableError as error:
            _log.info("the cluster's history is asked for later: %s", error)
            return
        if announced and announced != self.history_id:
            session.renew_at = 0.0
            self._current(deadline, True)

    def _current(self, deadline: float, for_slips: bool) -> _Session:
        session = self._session
        if session is None:
            with self._only_login(deadline):
                # Another thread may have logged in while this one waited.
                return self._session or self._open(deadline, for_slips)[0]
        now = time.monotonic()
        if now < session.renew_at:
            return session
        # Other threads go on with the old session meanwhile, and so does this one if the login fails.
        session.renew_at = now + limits.RENEWAL_PAUSE_SECONDS
        deadline = min(deadline, now + limits.RENEWAL_SECONDS)
        try:
            with self._only_login(deadline):
                return self._open(deadline, for_slips)[0]
        except UnavailableError as error:
            _log.info("the session is not renewed yet: %s", error)
            return session

    @contextmanager
    def _only_login(self, deadline: float) -> Iterator[None]:
        """A caller that needs a session waits for the login that is under way, but never beyond its own deadline."""
        lock = self._login_lock.get()
        if not lock.acquire(timeout=max(deadline - time.monotonic(), 0)):
            raise UnavailableError("no login before the deadline")
        try:
            yield
        finally:
            lock.release()

    def _challenge(self, deadline: float) -> GetChallengeResponse:
        # Also if this fails: a gateway that is in trouble must not be asked after every sale.
        self._history_due_at = time.monotonic() + limits.HISTORY_SECONDS
        question = GetChallengeRequest(site_code=self._context.site, device_id=self._context.device)
        challenge = self.connection.call(
            Call(deadline), lambda channel, timeout: SessionsStub(channel).GetChallenge(question, timeout=timeout)
        )
        self.gateway_time = challenge.expires_at.seconds - limits.CHALLENGE_SECONDS
        return challenge

    def _open(self, deadline: float, for_slips: bool) -> tuple[_Session, OpenSessionResponse]:
        site, device, challenge = self._context.site, self._context.device, self._challenge(deadline)
        request = OpenSessionRequest(
            site_code=site,
            device_id=device,
            challenge=challenge.challenge,
            signature=sign_challenge(self._context.key, challenge.challenge),
            for_slips=for_slips,
        )
        login = self.connection.call(
            Call(deadline), lambda channel, timeout: SessionsStub(channel).OpenSession(request, timeout=timeout)
        )
        # Both times are the gateway's, so a wrong clock of this machine does not matter.
        lifetime = login.expires_at.seconds - challenge.expires_at.seconds + limits.CHALLENGE_SECONDS
        session = _Session(login.token, time.monotonic() + lifetime * limits.SESSION_PART_USED)
        for secret in ("token", "paper_list_key", "previous_paper_list_key"):
            login.ClearField(secret)
        self._session, self.last_login = session, login
        self.history_id = login.history_id or self.history_id
        return session, login
