"""The calls of a terminal. Nothing here is stored on disk."""

from collections.abc import Callable, Sequence
from os import PathLike
from typing import Self
from uuid import UUID, uuid4

import grpc

from quorate import _limits as limits
from quorate._caller import Caller
from quorate._connection import Call
from quorate._context import Context
from quorate._national_id import NationalId
from quorate._sale import Decision, Order, Proxy, Sale, denial_of, national_id
from quorate._session import Metadata, Sessions
from quorate._stock import Stock
from quorate.v1 import ration_pb2 as ration
from quorate.v1.ration_pb2_grpc import RationStub
from quorate.v1.slips_pb2 import Slip, UploadSlipsRequest, UploadSlipsResponse
from quorate.v1.slips_pb2_grpc import SlipsStub


class Terminal:
    """A device that calls the gateways. It logs in, retries and moves between gateways by itself. Threads may share it.

    `timeout` is the time in seconds for a call, retries included. A call raises `RefusedError` or `UnavailableError` if it
    has no answer; one that records something can also raise `OutcomeUnknownError`.
    """

    def __init__(self, context: Context, *, timeout: float = limits.CALL_SECONDS) -> None:
        self.context = context
        self.timeout = timeout
        self._sessions = Sessions(context)
        self._caller = Caller(self._sessions, timeout)
        self.stock = Stock(self._caller, context.program)

    @classmethod
    def open(cls, path: str | PathLike[str] | None = None, *, timeout: float = limits.CALL_SECONDS) -> Self:
        """The terminal of a context file; see `Context.load`. It does not connect yet."""
        return cls(Context.load(path), timeout=timeout)

    def log_in(self) -> ration.OpenSessionResponse:
        """Opens a new session now. The answer has the site and its programs, but no secrets."""
        return self._sessions.log_in(Call.within(self.timeout).deadline)

    @property
    def last_login(self) -> ration.OpenSessionResponse | None:
        """The answer to the last login, if there was one."""
        return self._sessions.last_login

    @property
    def history_id(self) -> str:
        """Changes when the cluster may have lost what it had acknowledged. Empty until a login has named it."""
        return self._sessions.history_id

    @property
    def gateway_time(self) -> float:
        """Unix time by a gateway's clock at the last login or `watch_history`; 0 before."""
        return self._sessions.gateway_time

    def watch_history(self, *, timeout: float | None = None) -> None:
        """Brings `history_id` up to date, and logs in if necessary. With a session, it asks at most every two minutes."""
        self._sessions.watch_history(Call.within(timeout or self.timeout).deadline)

    def check(
        self,
        citizen: NationalId | str,
        quantity: int = 1,
        *,
        program: str | None = None,
        product: str = "",
        proxy: Proxy | None = None,
        timeout: float | None = None,
    ) -> Decision:
        """Whether the person may buy this now. It records nothing, and reserves nothing."""
        order, request = Order.of(self.context, citizen, quantity, program, product, proxy), ration.CheckRequest()
        order.fill(request)
        call = Call.within(timeout or self.timeout)
        verdict = self._caller.read(lambda channel: RationStub(channel).Check, request, call).verdict
        return Decision(reason=denial_of(verdict), check_digit_fits=order.citizen.check_digit_fits, verdict=verdict)

    def sell(
        self,
        citizen: NationalId | str,
        quantity: int = 1,
        *,
        program: str | None = None,
        product: str = "",
        proxy: Proxy | None = None,
        request_id: UUID | None = None,
        timeout: float | None = None,
    ) -> Sale:
        """Decides on a sale and records it. Give `request_id` to repeat a sale whose outcome is unknown."""
        request_id = request_id or uuid4()
        order = Order.of(self.context, citizen, quantity, program, product, proxy)
        request = ration.RecordRequest(request_id=str(request_id))
        order.fill(request)
        answer = self._caller.write(lambda channel: RationStub(channel).Record, request, timeout)
        return Sale(
            reason="UNDONE" if answer.HasField("undone_at") else denial_of(answer.verdict),
            check_digit_fits=order.citizen.check_digit_fits,
            verdict=answer.verdict,
            request_id=request_id,
            repeated=answer.repeated_answer,
        )

    def void(
        self,
        sale_id: UUID,
        citizen: NationalId | str | ration.SealedCitizen,
        *,
        program: str | None = None,
        request_id: UUID | None = None,
    ) -> ration.VoidResponse:
        """Undoes a sale that this site has made today. The answer has `voided`, or else a `refusal`."""
        request = ration.VoidRequest(
            request_id=str(request_id or uuid4()), sale_request_id=str(sale_id), program=program or self.context.program
        )
        if isinstance(citizen, ration.SealedCitizen):
            request.sealed_citizen.CopyFrom(citizen)
        else:
            request.citizen.CopyFrom(national_id(self.context, citizen).message())
        return self._caller.write(lambda channel: RationStub(channel).Void, request)

    def history(self, citizen: NationalId | str, *, program: str | None = None) -> ration.ListSalesResponse:
        """What the person has bought in the last 35 days, newest first."""
        person = national_id(self.context, citizen).message()
        request = ration.ListSalesRequest(citizen=person, program=program or self.context.program)
        return self._caller.read(lambda channel: RationStub(channel).ListSales, request)

    def rules(self, program: str | None = None, *, timeout: float | None = None) -> ration.GetRulesResponse:
        """The program's rules for this site, day by day. An older gateway refuses with the reason "UNIMPLEMENTED"."""
        request = ration.GetRulesRequest(program=program or self.context.program)
        return self._caller.read(lambda channel: RationStub(channel).GetRules, request, Call.within(timeout or self.timeout))

    def upload(self, slips: Sequence[Slip], answered: Callable[[UploadSlipsResponse], None]) -> None:
        """Uploads slips, and calls `answered` at most once for each. Those without an answer must be uploaded again."""
        unanswered = {slip.request_id: slip for slip in slips}

        def send(channel: grpc.Channel, timeout: float, metadata: Metadata) -> None:
            requests = [UploadSlipsRequest(slip=slip) for slip in unanswered.values()]
            for answer in SlipsStub(channel).UploadSlips(iter(requests), timeout=timeout, metadata=metadata):
                if unanswered.pop(answer.request_id, None) is not None:
                    answered(answer)

        seconds = self.timeout + len(slips) * limits.SLIP_SECONDS
        self._sessions.call(Call.within(seconds, attempt_seconds_max=seconds), send, for_slips=True)

    def close(self) -> None:
        """Closes the connection."""
        self._sessions.connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
