"""The calls of a terminal. Nothing here is stored on disk."""

import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from os import PathLike
from typing import Self
from uuid import UUID, uuid4

import grpc

from quorate import _limits as limits
from quorate._call import Call, is_customer_waiting
from quorate._caller import Caller
from quorate._context import Context
from quorate._id_reader import IdReader
from quorate._national_id import NationalId
from quorate._quantity import Goods, from_messages, lines_of, messages
from quorate._sale import Decision, Order, Proxy, Sale, sale_of
from quorate._session import Metadata, Sessions
from quorate._stock import Stock
from quorate.v1 import ration_pb2 as ration
from quorate.v1.ration_pb2_grpc import RationStub
from quorate.v1.slips_pb2 import Slip, UploadSlipsRequest, UploadSlipsResponse
from quorate.v1.slips_pb2_grpc import SlipsStub


class Terminal:
    """A device that calls the gateways. It logs in, retries and changes gateways by itself. Threads and forks may share it.

    `timeout` is the time in seconds for a call, retries included. Unless it is below the default, a slow line adds six round
    trips to it, up to 15 seconds in all. A call raises `RefusedError` or `UnavailableError` if it has no answer; one that records
    something can also raise `OutcomeUnknownError`.
    """

    def __init__(self, context: Context, *, timeout: float = limits.CALL_SECONDS) -> None:
        self.context = context
        self.timeout = timeout
        self._sessions = Sessions(context)
        self._round_trip = self._sessions.connection.round_trip
        self._caller = Caller(self._sessions, lambda: self.timeout)
        self._ids = IdReader(context, lambda: self.last_login, lambda: self._sessions.log_in(self._caller.call()))
        self.stock = Stock(self._caller, self._ids.program)

    @classmethod
    def open(
        cls, path: str | PathLike[str] | None = None, *, timeout: float = limits.CALL_SECONDS, proxy: str | None = None
    ) -> Self:
        """The terminal of a context file; see `Context.load`. It does not connect yet. `proxy` replaces `Context.proxy`."""
        context = Context.load(path)
        return cls(context if proxy is None else replace(context, proxy=proxy), timeout=timeout)

    def log_in(self) -> ration.OpenSessionResponse:
        """Opens a new session now. The answer has the site and its programs, but no secrets."""
        return self._sessions.log_in(self._caller.call(), self._patience())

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
        self._sessions.watch_history(self._caller.call(timeout), None if timeout else self._patience())

    def read_id(self, typed: str, *, program: str | None = None, scheme: str | None = None) -> NationalId:
        """Reads a card, or an ID of another scheme than the context's. It logs in if it needs the scheme's definition."""
        return self._ids.read(typed, program, scheme)

    def check(
        self,
        citizen: NationalId | str,
        quantity: Goods = 1,
        *,
        program: str | None = None,
        product: str = "",
        proxy: Proxy | None = None,
        or_less: bool = False,
        exception: str = "",
        timeout: float | None = None,
    ) -> Decision:
        """Whether the person may buy this now. It records nothing, and reserves nothing."""
        order, request = (
            Order.of(self._ids, citizen, quantity, program, product, proxy, or_less, exception),
            ration.CheckRequest(),
        )
        order.require_right_ids()
        order.fill(request)
        call = self._caller.call(timeout)
        return order.decided_by(self._caller.read(lambda channel: RationStub(channel).Check, request, call).verdict)

    def sell(
        self,
        citizen: NationalId | str,
        quantity: Goods = 1,
        *,
        program: str | None = None,
        product: str = "",
        proxy: Proxy | None = None,
        or_less: bool = False,
        exception: str = "",
        request_id: UUID | None = None,
        id_confirmed: bool = False,
        timeout: float | None = None,
    ) -> Sale:
        """Decides on a sale and records it. Give `request_id` to repeat a sale whose outcome is unknown.

        An extended program also takes a `Decimal`, or a basket of quantities by product. `or_less` grants as much as fits, which
        counts at once; see `settle`. `exception` is a ground that the program lists. `id_confirmed`: see `UnconfirmedIdError`.
        """
        request_id = request_id or uuid4()
        order = Order.of(self._ids, citizen, quantity, program, product, proxy, or_less, exception)
        order.require_right_ids(is_confirmed=id_confirmed)
        request = ration.RecordRequest(request_id=str(request_id))
        order.fill(request)
        answer = self._caller.write(lambda channel: RationStub(channel).Record, request, timeout)
        sale = replace(sale_of(order.decided_by(answer.verdict), request_id), repeated=answer.repeated_answer)
        # A settlement with nothing handed over sets both, to the same time.
        if answer.HasField("undone_at") and answer.undone_at != answer.settled_at:
            return replace(sale, reason="UNDONE")
        if answer.HasField("settled_at"):
            return replace(sale, reason="SETTLED", lines=from_messages(answer.settled_lines))
        return sale

    def settle(
        self,
        sale_id: UUID,
        citizen: NationalId | str | ration.SealedCitizen,
        quantity: Goods,
        *,
        program: str | None = None,
        product: str = "",
        request_id: UUID | None = None,
    ) -> ration.SettleResponse:
        """Lowers a sale of this site to what was handed over, once and within 24 hours. Name the products as in the sale.

        The answer has `settled`, or else a `refusal`. Give `request_id` to repeat a settlement whose outcome is unknown.
        """
        request = ration.SettleRequest(
            request_id=str(request_id or uuid4()),
            sale_request_id=str(sale_id),
            program=self._ids.program(program),
            lines=messages(lines_of(quantity, product, may_be_zero=True)),
        )
        self._name_buyer(request, citizen)
        return self._caller.write(lambda channel: RationStub(channel).Settle, request)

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
            request_id=str(request_id or uuid4()), sale_request_id=str(sale_id), program=self._ids.program(program)
        )
        self._name_buyer(request, citizen)
        return self._caller.write(lambda channel: RationStub(channel).Void, request)

    def history(
        self, citizen: NationalId | str, *, program: str | None = None, timeout: float | None = None
    ) -> ration.ListSalesResponse:
        """What the person has bought in the last 35 days, newest first."""
        person = self._ids.read(citizen, program).message()
        request = ration.ListSalesRequest(citizen=person, program=self._ids.program(program))
        return self._caller.read(lambda channel: RationStub(channel).ListSales, request, self._caller.call(timeout))

    def rules(self, program: str | None = None, *, timeout: float | None = None) -> ration.GetRulesResponse:
        """The program's rules for this site, day by day."""
        request = ration.GetRulesRequest(program=self._ids.program(program))
        return self._caller.read(lambda channel: RationStub(channel).GetRules, request, self._caller.call(timeout))

    def upload(self, slips: Sequence[Slip], answered: Callable[[UploadSlipsResponse], None]) -> None:
        """Uploads slips, and calls `answered` at most once for each. Those without an answer must be uploaded again."""
        unanswered = {slip.request_id: slip for slip in slips}

        def send(metadata: Metadata, channel: grpc.Channel, timeout: float) -> None:
            # A customer does not wait for the end of a pause of uploads.
            self._caller.pause.wait_for_upload(Call.within(limits.ATTEMPT_SECONDS_MIN if is_customer_waiting() else self.timeout))
            permits = threading.Semaphore(limits.SLIPS_IN_FLIGHT)
            requests = _paced(list(unanswered.values()), permits)
            with self._caller.pause.noting_rejection():
                for answer in SlipsStub(channel).UploadSlips(requests, timeout=timeout, metadata=metadata):
                    permits.release()
                    if unanswered.pop(answer.request_id, None) is not None:
                        answered(answer)

        self._caller.stream(self._caller.call(transfer_seconds=len(slips) * limits.SLIP_SECONDS), send, for_slips=True)

    def close(self) -> None:
        """Closes the connection."""
        self._sessions.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _patience(self) -> Call | None:
        """The longer wait for a first login. Until a gateway has answered, a slow line cannot be told from an outage."""
        if self._round_trip.measured_at or is_customer_waiting() or self.timeout < limits.CALL_SECONDS:
            return None
        return Call.within(self.timeout + limits.LINGER_SECONDS)

    def _name_buyer(
        self, request: ration.VoidRequest | ration.SettleRequest, citizen: NationalId | str | ration.SealedCitizen
    ) -> None:
        if isinstance(citizen, ration.SealedCitizen):
            request.sealed_citizen.CopyFrom(citizen)
        else:
            request.citizen.CopyFrom(self._ids.read(citizen, request.program).message())


def _paced(slips: Sequence[Slip], permits: threading.Semaphore) -> Iterator[UploadSlipsRequest]:
    """Keeps a narrow line free for customers. The wait is limited, so slips that stay undecided do not stop the others."""
    for slip in slips:
        permits.acquire(timeout=limits.SLIP_SECONDS)
        yield UploadSlipsRequest(slip=slip)
