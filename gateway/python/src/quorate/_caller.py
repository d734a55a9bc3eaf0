"""Calls with a single answer: those that read, and those that record something under a request id."""

from collections.abc import Callable
from queue import Empty, SimpleQueue
from typing import Protocol, TypeVar, cast
from uuid import UUID

import grpc

from quorate._connection import Answer, Call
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

    def read(
        self,
        method: "Callable[[grpc.Channel], grpc.UnaryUnaryMultiCallable[Request, Answer]]",
        request: Request,
        call: Call | None = None,
    ) -> Answer:
        """Raises `RefusedError` or `UnavailableError`.

        An attempt that is slow goes on while the next gateway is asked, and the first answer counts. Otherwise a slow link
        would turn every refusal into a sale on paper.
        """
        call = call or Call.within(self.timeout())
        if isinstance(request, CheckRequest | RecordRequest):
            self.pause.wait_for_customer(call)
        attempts: list[grpc.Future[Answer]] = []
        ended: SimpleQueue[grpc.Future[Answer]] = SimpleQueue()

        def send(channel: grpc.Channel, timeout: float, metadata: Metadata) -> Answer:
            wait = Call.within(timeout)
            attempts.append(method(channel).future(request, timeout=call.seconds_left(), metadata=metadata))
            attempts[-1].add_done_callback(ended.put)
            while True:
                try:
                    attempt = ended.get(timeout=max(wait.seconds_left(), 0))
                except Empty:
                    raise TimeoutError from None
                if attempt is attempts[-1] or attempt.exception() is None:
                    with self.pause.noting_rejection():
                        answer = attempt.result()
                    if isinstance(request, RecordRequest):
                        self.pause.note(cast(grpc.Call, attempt).initial_metadata())
                    return answer

        try:
            return self.sessions.call(call, send)
        finally:
            for attempt in attempts:
                attempt.cancel()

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
