"""Calls with a single answer: those that read, and those that record something under a request id."""

from collections.abc import Callable
from typing import Protocol, TypeVar
from uuid import UUID

import grpc

from quorate._connection import Answer, Call
from quorate._errors import OutcomeUnknownError, RefusedError, UnavailableError
from quorate._session import Sessions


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

    def read(
        self,
        method: "Callable[[grpc.Channel], grpc.UnaryUnaryMultiCallable[Request, Answer]]",
        request: Request,
        call: Call | None = None,
    ) -> Answer:
        """Raises `RefusedError` or `UnavailableError`."""
        return self.sessions.call(
            call or Call.within(self.timeout()),
            lambda channel, timeout, metadata: method(channel)(request, timeout=timeout, metadata=metadata),
        )

    def write(
        self,
        method: "Callable[[grpc.Channel], grpc.UnaryUnaryMultiCallable[Write, Written]]",
        request: Write,
        timeout: float | None = None,
    ) -> Written:
        """As `read`, but raises `OutcomeUnknownError` if any attempt may have been recorded."""
        call, request_id = Call.within(timeout or self.timeout()), UUID(request.request_id)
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
