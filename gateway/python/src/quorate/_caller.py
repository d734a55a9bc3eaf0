"""Calls with a session: those that read, and those that record something under a request id."""

from collections.abc import Callable
from functools import partial
from typing import Protocol, TypeVar, cast
from uuid import UUID

import grpc

from quorate._call import Call
from quorate._connection import Answer
from quorate._errors import OutcomeUnknownError, RefusedError, UnavailableError
from quorate._pause import Pause
from quorate._session import Metadata, Sessions
from quorate.v1.ration_pb2 import CheckRequest, RecordRequest


class _HasRequestId(Protocol):
    @property
    def request_id(self) -> str: ...


Request = TypeVar("Request")
Write = TypeVar("Write", bound=_HasRequestId)
Written = TypeVar("Written", bound=_HasRequestId)


class Caller:
    """`method` picks a method of a stub, for the channel of each attempt."""

    def __init__(self, sessions: Sessions, timeout: Callable[[], float]) -> None:
        self.sessions = sessions
        self.timeout = timeout
        self.pause = Pause()

    def call(self, timeout: float | None = None, transfer_seconds: float = 0.0) -> Call:
        """A call that begins now."""
        return self.sessions.connection.round_trip.call(timeout or self.timeout(), transfer_seconds)

    def read(
        self,
        method: "Callable[[grpc.Channel], grpc.UnaryUnaryMultiCallable[Request, Answer]]",
        request: Request,
        call: Call | None = None,
    ) -> Answer:
        """Raises `RefusedError` or `UnavailableError`."""
        call = call or self.call()
        if isinstance(request, CheckRequest | RecordRequest):
            self.pause.wait_for_customer(call)

        def read(attempt: "grpc.Future[Answer]") -> Answer:
            with self.pause.noting_rejection():
                answer = attempt.result()
            if isinstance(request, RecordRequest):
                self.pause.note(cast(grpc.Call, attempt).initial_metadata())
            return answer

        def ask(metadata: Metadata) -> Answer:
            return self.sessions.connection.ask(
                call, lambda channel, timeout: method(channel).future(request, timeout=timeout, metadata=metadata), read
            )

        return self.sessions.call(call, ask)

    def stream(self, call: Call, send: Callable[[Metadata, grpc.Channel, float], Answer], *, for_slips: bool = False) -> Answer:
        """As `Connection.stream`, with a session."""
        connection = self.sessions.connection
        return self.sessions.call(call, lambda metadata: connection.stream(call, partial(send, metadata)), for_slips=for_slips)

    def write(
        self,
        method: "Callable[[grpc.Channel], grpc.UnaryUnaryMultiCallable[Write, Written]]",
        request: Write,
        timeout: float | None = None,
    ) -> Written:
        """As `read`, but raises `OutcomeUnknownError` if any attempt may have been recorded."""
        call, request_id = self.call(timeout), UUID(request.request_id)
        try:
            answer = self.read(method, request, call)
        except (RefusedError, UnavailableError) as error:
            # After a conflict, the id belongs to another request: no attempt has recorded this one, and none will.
            if call.maybe_done and error.reason != "REQUEST_ID_CONFLICT":
                raise OutcomeUnknownError(request_id, error) from error
            raise
        if answer.request_id != request.request_id:
            raise OutcomeUnknownError(request_id, UnavailableError("the gateway answered another request"))
        return answer
