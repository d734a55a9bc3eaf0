"""Selling: online if a gateway answers, and on paper if none does.

Invariants: a sale has one request id, also on its slip; a request that a gateway has refused is never sold on paper; if the
goods are not handed over although the sale may have been recorded, an undo is stored; what is decided from the journal is stored
in the same transaction, and no gateway is called during one.
"""

import logging
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from os import PathLike
from typing import Self, TypeVar
from uuid import UUID, uuid4

from quorate import _limits as limits
from quorate._availability import Availability
from quorate._context import Context
from quorate._errors import JournalError, OutcomeUnknownError, QuorateError, RefusedError, UnavailableError
from quorate._hand_in import HandInReport, hand_in
from quorate._history import History
from quorate._id_reader import IdReader
from quorate._journal import Journal, SlipEntry, UndoEntry
from quorate._memory import Memory
from quorate._national_id import NationalId
from quorate._offline_rule import decide, require_sellable
from quorate._quantity import Goods, Line, from_messages, lines_of, messages
from quorate._sale import Decision, Order, Proxy, Sale, sale_of
from quorate._settlements import SettlementEntry
from quorate._signing import seal, sign_slip
from quorate._slip import read_lines, write_lines
from quorate._terminal import Terminal
from quorate.v1.ration_pb2 import OpenSessionResponse, RulePeriod, SealedCitizen, SettleRequest, VoidRequest
from quorate.v1.slips_pb2 import Slip

Answer = TypeVar("Answer", bound=Decision)

_log = logging.getLogger("quorate")


class PointOfSale:
    """A terminal with a journal of slips. Threads and forks may share it, and processes may open the same journal."""

    def __init__(self, terminal: Terminal) -> None:
        self.terminal = terminal
        self._context = terminal.context
        self._journal = Journal(self._context.journal)
        self._memory = Memory(self._journal)
        self._availability = Availability(self._memory)
        self._history = History(terminal, self._journal, self._memory)
        self._ids = IdReader(self._context, lambda: self._memory.login, self._log_in)
        self._rules_due_at: dict[str, float] = {}

    @classmethod
    def open(cls, path: str | PathLike[str] | None = None, *, timeout: float = limits.CALL_SECONDS) -> Self:
        """The point of sale of a context file; see `Context.load`. `timeout` is how long a customer waits for a gateway."""
        return cls(Terminal(Context.load(path), timeout=timeout))

    @property
    def is_offline(self) -> bool:
        """Whether no gateway answered a moment ago, so that the next sale goes on paper at once."""
        return self._availability.is_offline

    def read_id(self, typed: str, *, program: str | None = None, scheme: str | None = None) -> NationalId:
        """As `Terminal.read_id`, but by the stored definitions, so it needs no gateway."""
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
    ) -> Decision:
        """Whether the person may buy this now. Without a gateway, the stored rule decides, and there is no `verdict`."""
        order = Order.of(self._ids, citizen, quantity, program, product, proxy, or_less, exception)
        ask = _asking(self.terminal.check, order)
        decision = self._online(ask, order.program)
        return self._decide_offline(order) if decision is None else decision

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
        request_id: UUID | str | None = None,
        override_stored_rule: bool = False,
    ) -> Sale:
        """Sells. Hand over the goods only if the result is `granted`: the sale is then in the ledger or in the journal.

        Give a `request_id` that you have stored, to repeat a sale safely after a crash of your program.
        `override_stored_rule`: the clerk has decided to sell on paper whatever the stored rule says. It has no effect online.
        With `or_less`, hand over at most the quantity in `lines`, and then call `settle`.
        """
        order = Order.of(self._ids, citizen, quantity, program, product, proxy, or_less, exception)
        order = replace(order, overrides_stored_rule=override_stored_rule)
        request_id = None if request_id is None else _request_id(request_id)
        sale_id = request_id or uuid4()
        ask = partial(_asking(self.terminal.sell, order), request_id=sale_id)
        if request_id and (earlier := self._earlier_sale(order, request_id)) is not None:
            return earlier
        try:
            sale = self._online(ask, order.program)
        except OutcomeUnknownError as unknown:
            return self._resolve(order, unknown)
        # The caller's id may have reached the ledger before a crash.
        return self._sell_on_paper(order, sale_id, maybe_recorded=request_id is not None) if sale is None else sale

    def settle(
        self,
        sale_id: UUID | str,
        citizen: NationalId | str | None,
        quantity: Goods,
        *,
        program: str | None = None,
        product: str = "",
    ) -> SettlementEntry:
        """Says what was handed over of a sale. Name its program and products as in the sale. One on a slip needs no `citizen`.

        It is stored first, so the call may be repeated after a crash. If the result is `waiting`, `hand_in` completes it.
        """
        sale_id, lines = _request_id(sale_id), lines_of(quantity, product, may_be_zero=True)
        citizen = self._read_buyer(sale_id, citizen, program)
        with self._journal.atomically():
            earlier = self._journal.settlement(sale_id)
            if earlier is None or earlier.failed:
                self._store_settlement(sale_id, citizen, lines, program)
            elif list(earlier.request.lines) != messages(lines):
                raise RefusedError("the sale is settled with other quantities", "REQUEST_ID_CONFLICT")
            stored = self._journal.settlement(sale_id)
        assert stored is not None, "only old settlements are removed"
        if stored.waiting and not self.is_offline:
            self.hand_in()
        return self._journal.settlement(sale_id) or stored

    def undo(self, sale_id: UUID | str, citizen: NationalId | str | None = None, *, program: str | None = None) -> UndoEntry:
        """Undoes a sale of today. One that was made online needs the buyer's ID again, and its program.

        The decision is stored first. If the result is `waiting`, `hand_in` completes it.
        """
        sale_id = _request_id(sale_id)
        citizen = self._read_buyer(sale_id, citizen, program)
        with self._journal.atomically():
            undo = self._journal.undo(sale_id)
            if undo is None or not (undo.waiting or undo.undone):
                self._store_undo(sale_id, *self._buyer_of(sale_id, citizen, program))
        if self._stored_undo(sale_id).waiting and not self.is_offline:
            self.hand_in()
        return self._stored_undo(sale_id)

    def hand_in(self, *, again: bool = False) -> HandInReport:
        """Sends each waiting slip, settlement and undo once. Call it every minute or so, also while nothing waits.

        After a restore or a repair of the cluster, it sends those of the last 35 days again. `again` does that now.
        """
        if again:
            self._journal.resend_all()
        report = hand_in(self.terminal, self._journal, self._history)
        self._memory.note_login(self.terminal.last_login)
        if isinstance(report.error, RefusedError):
            self._availability.failed(report.error)
        elif (report.answers or report.resent or any(it.answer for it in report.settlements)) and report.error is None:
            self._availability.reached()
        return report

    def prepare(self) -> None:
        """Logs in, and stores the sealing key, the ledger's time and the rules of all programs. Call it when the shop opens."""
        try:
            for program in self._log_in().programs:
                self._read_rules(program.id, self.terminal.timeout)
        except (RefusedError, UnavailableError) as error:
            self._availability.failed(error)
            raise

    def rule(self, program: str | None = None) -> RulePeriod | None:
        """The stored rule that is in force now. `None`: it is not known, and the clerk decides on sales on paper."""
        return self._memory.rule(program or self._context.program, self._memory.now())

    def slips(self) -> list[SlipEntry]:
        """The slips that wait and the finished ones of the last 35 days, oldest first."""
        return self._journal.all_slips()

    def undos(self) -> list[UndoEntry]:
        """The undos that wait and the finished ones of the last 35 days, oldest first."""
        return self._journal.all_undos()

    def settlements(self) -> list[SettlementEntry]:
        """The settlements that wait and the finished ones of the last 35 days, oldest first."""
        return self._journal.all_settlements()

    def correct_time(self, sale_id: UUID, sold_at: datetime) -> None:
        """Gives a waiting slip its true time, if it was written with a wrong clock. `sold_at` needs a time zone."""
        if sold_at.utcoffset() is None:
            raise RefusedError("the time needs a time zone", "INVALID_FIELD", "sold_at")
        with self._journal.atomically():
            entry = self._journal.slip(sale_id)
            if entry is None or not entry.waiting or entry.resending:
                raise RefusedError("no slip with this request id waits", "INVALID_REQUEST_ID")
            entry.slip.sold_at.FromDatetime(sold_at)
            entry.slip.ClearField("answered_at")
            sign_slip(self._context.key, entry.slip)
            self._journal.replace_slip(entry.slip)

    def close(self) -> None:
        """Closes the connection and the journal. Waiting slips stay in it."""
        self.terminal.close()
        self._journal.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _log_in(self) -> OpenSessionResponse:
        login = self.terminal.log_in()
        self._availability.accepted()
        self._memory.note_login(login)
        return login

    def _online(self, ask: Callable[..., Answer], program: str) -> Answer | None:
        """Asks a gateway, and learns from the result. `None`: none answered, and nothing was recorded."""
        if self.is_offline:
            return None
        try:
            answer = ask(timeout=self._availability.timeout(self.terminal.timeout))
        except OutcomeUnknownError as unknown:
            self._availability.failed(unknown.cause)
            raise
        except (RefusedError, UnavailableError) as error:
            self._availability.failed(error)
            if isinstance(error, RefusedError):
                raise
            _log.warning("no answer from the gateways: %s", error)
            return None
        finally:
            self._memory.note_login(self.terminal.last_login)
        self._availability.served(answer.reason)
        # A repeated answer has the time of the first one.
        if isinstance(answer, Sale) and answer.verdict is not None and not answer.repeated:
            self._memory.note_time(answer.verdict.decided_at)
        self._refresh_rules(program)
        try:
            self._history.watch(limits.RULES_SECONDS)
        except QuorateError as error:
            _log.info("cannot tell whether the cluster still has the finished slips: %s", error)
        return answer

    def _refresh_rules(self, program: str) -> None:
        if time.monotonic() >= self._rules_due_at.get(program, 0):
            try:
                self._read_rules(program, limits.RULES_SECONDS)
            except (RefusedError, UnavailableError) as error:
                _log.info("cannot read the rules of %s: %s", program, error)
                self._rules_due_at[program] = time.monotonic() + limits.RULES_PAUSE_SECONDS

    def _read_rules(self, program: str, timeout: float) -> None:
        try:
            self._memory.note_rules(program, self.terminal.rules(program, timeout=timeout))
        except RefusedError as error:
            # A gateway of an earlier release has no rules to give.
            if error.reason != "UNIMPLEMENTED":
                raise
        self._rules_due_at[program] = time.monotonic() + limits.RULES_FRESH_SECONDS

    def _earlier_sale(self, order: Order, sale_id: UUID) -> Sale | None:
        """The result of a sale that the journal knows already."""
        result = partial(Sale, check_digit_fits=order.citizen.check_digit_fits, request_id=sale_id, repeated=True)
        if (undo := self._journal.undo(sale_id)) and (undo.waiting or undo.undone):
            return result(reason="UNDONE")
        if (settlement := self._journal.settlement(sale_id)) and not settlement.failed:
            return result(reason="SETTLED", lines=from_messages(settlement.request.lines))
        if (entry := self._journal.slip(sale_id)) is None:
            return None
        lines = read_lines(entry.slip)
        # With `or_less`, the slip has what was granted or handed over.
        is_same = [it.product for it in lines] == [order.lines[0].product] if order.or_less else lines == order.lines
        if not is_same or (entry.slip.program, entry.slip.exception) != (order.program, order.exception):
            raise RefusedError("the request id belongs to another slip", "REQUEST_ID_CONFLICT")
        return result(reason=None, on_paper=True, lines=lines)

    def _resolve(self, order: Order, unknown: OutcomeUnknownError) -> Sale:
        """Makes an unknown outcome certain: a slip records the sale, or else an undo removes it."""
        try:
            if isinstance(unknown.cause, RefusedError):
                raise unknown.cause
            sale = self._sell_on_paper(order, unknown.request_id, maybe_recorded=True)
        except QuorateError:
            self._abandon(order, unknown)
            raise
        if not sale.granted:
            self._abandon(order, unknown)
        return sale

    def _abandon(self, order: Order, unknown: OutcomeUnknownError) -> None:
        try:
            self._store_undo(unknown.request_id, order.program, self._seal(order.citizen, unknown.request_id))
        except (JournalError, UnavailableError) as error:
            raise unknown from error

    def _decide_offline(self, order: Order) -> Decision:
        self._availability.require_paper_allowed()
        now = self._memory.now()
        # If the clock has lost its time, the clock is wrong and not the ID.
        if now >= limits.CLOCK_SECONDS_MIN:
            order.citizen.require_born(datetime.fromtimestamp(now, UTC))
        return decide(order, self._memory.login, self._memory.rule(order.program, now))

    def _sell_on_paper(self, order: Order, sale_id: UUID, *, maybe_recorded: bool) -> Sale:
        with self._journal.atomically():
            earlier = self._earlier_sale(order, sale_id)
            return self._write_slip(order, sale_id, maybe_recorded=maybe_recorded) if earlier is None else earlier

    def _write_slip(self, order: Order, sale_id: UUID, *, maybe_recorded: bool) -> Sale:
        sale = sale_of(self._decide_offline(order), sale_id)
        if not sale.granted:
            return sale
        sealed, clock, now = self._seal(order.citizen, sale_id), self._memory.clock, self._memory.now()
        slip = Slip(
            site_code=self._context.site,
            device_id=self._context.device,
            request_id=str(sale_id),
            program=order.program,
            exception=order.exception,
            proxy_ground=order.proxy_ground or "",
            sealing_key_id=sealed.sealing_key_id,
            sealed_citizen=sealed.sealed,
        )
        write_lines(slip, sale.lines)
        slip.sold_at.FromMilliseconds(round(now * 1000))
        if clock:
            slip.answered_at.FromMilliseconds(round(clock.answered_at * 1000))
        self._journal.add_slip(slip, partial(sign_slip, self._context.key), maybe_recorded=maybe_recorded, is_open=order.or_less)
        time_is_wrong = now < limits.CLOCK_SECONDS_MIN or (clock is not None and clock.is_too_early(now))
        return replace(sale, on_paper=True, time_is_wrong=time_is_wrong)

    def _seal(self, citizen: NationalId, sale_id: UUID) -> SealedCitizen:
        login = self._memory.login
        key = (login.sealing_key.public_key if login else None) or self._context.sealing_key
        if not key:
            raise UnavailableError("this terminal has no sealing key yet: call `prepare` once, or set `terminal.sealing_key`")
        return seal(citizen, sale_id, key)

    def _read_buyer(self, sale_id: UUID, citizen: NationalId | str | None, program: str | None) -> NationalId | None:
        """Reading an ID may need a login, so it precedes the transaction."""
        return None if citizen is None or self._journal.slip(sale_id) else self._ids.read(citizen, program)

    def _buyer_of(self, sale_id: UUID, citizen: NationalId | None, program: str | None) -> tuple[str, SealedCitizen]:
        """The program and the buyer of a sale: from its slip, or else as they are given."""
        if (entry := self._journal.slip(sale_id)) is not None:
            return entry.slip.program, SealedCitizen(sealing_key_id=entry.slip.sealing_key_id, sealed=entry.slip.sealed_citizen)
        if citizen is None:
            raise RefusedError("this sale has no slip in the journal, so its buyer's ID is needed", "INVALID_FIELD", "citizen")
        return program or self._context.program, self._seal(citizen, sale_id)

    def _store_settlement(self, sale_id: UUID, citizen: NationalId | None, lines: tuple[Line, ...], program: str | None) -> None:
        program, sealed = self._buyer_of(sale_id, citizen, program)
        require_sellable(program, lines, self._memory.login, is_extended=True)
        instead: Slip | VoidRequest | None = None
        if (entry := self._journal.slip(sale_id)) is not None:
            if {it.product for it in lines} != {it.product for it in read_lines(entry.slip)}:
                raise RefusedError("name the products as the sale has named them", "INVALID_FIELD", "lines")
            instead = self._as_handed_over(entry.slip, lines) or _void(sale_id, program, sealed)
        request = SettleRequest(
            request_id=str(uuid4()), sale_request_id=str(sale_id), program=program, sealed_citizen=sealed, lines=messages(lines)
        )
        self._journal.add_settlement(request, self._memory.now(), instead)

    def _as_handed_over(self, slip: Slip, lines: tuple[Line, ...]) -> Slip | None:
        """`None`: nothing was handed over, which a slip cannot say."""
        if not any(it.quantity for it in lines):
            return None
        write_lines(slip, lines)
        sign_slip(self._context.key, slip)
        return slip

    def _store_undo(self, sale_id: UUID, program: str, sealed: SealedCitizen) -> None:
        self._journal.add_undo(_void(sale_id, program, sealed))

    def _stored_undo(self, sale_id: UUID) -> UndoEntry:
        undo = self._journal.undo(sale_id)
        assert undo is not None, "only old undos are removed"
        return undo


def _asking(call: Callable[..., Answer], order: Order) -> Callable[..., Answer]:
    """A check or a sale of the terminal, with the arguments of an order."""
    basket = {it.product: it.quantity for it in order.lines}
    proxy = None if order.proxy_ground is None else Proxy(order.proxy_ground, order.buyer)
    return partial(
        call, order.citizen, basket, program=order.program, proxy=proxy, or_less=order.or_less, exception=order.exception
    )


def _void(sale_id: UUID, program: str, sealed: SealedCitizen) -> VoidRequest:
    return VoidRequest(request_id=str(uuid4()), sale_request_id=str(sale_id), program=program, sealed_citizen=sealed)


def _request_id(given: UUID | str) -> UUID:
    """Callers often store a request id as text."""
    try:
        return UUID(str(given))
    except ValueError:
        raise RefusedError("a request id must be a UUID", "INVALID_REQUEST_ID") from None
