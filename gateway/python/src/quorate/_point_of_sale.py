"""Selling: online if a gateway answers, and on paper if none does.

Invariants: a sale has one request id, also on its slip; a request that a gateway has refused is never sold on paper; if the
goods are not handed over although the sale may have been recorded, it is taken back; no lock is held while a gateway is asked.
"""

import logging
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from functools import partial
from os import PathLike
from typing import Self, TypeVar
from uuid import UUID, uuid4

from quorate import _limits as limits
from quorate._availability import Availability
from quorate._call import Call
from quorate._corrections import Corrections
from quorate._errors import JournalError, OutcomeUnknownError, QuorateError, RefusedError, UnavailableError, cause_of
from quorate._hand_in import HandInReport, Round
from quorate._history import History
from quorate._id_reader import IdReader
from quorate._journal import Journal, SlipEntry, UndoEntry
from quorate._memory import Memory
from quorate._national_id import NationalId
from quorate._open_sales import OpenSale
from quorate._per_process import PerProcess
from quorate._problems import Problem, problems
from quorate._products import with_product_ids
from quorate._quantity import Goods, lines_of
from quorate._sale import Decision, Order, Proxy, Sale
from quorate._selling import Selling
from quorate._settlements import SettlementEntry
from quorate._terminal import Terminal
from quorate._uploader import Uploader
from quorate.v1.ration_pb2 import OpenSessionResponse, RulePeriod, Verdict

Answer = TypeVar("Answer", bound=Decision)
Result = TypeVar("Result", Sale, Decision, OpenSale)

_log = logging.getLogger("quorate")


class PointOfSale:
    """A terminal with a journal of slips. Threads and forks may share it, and processes may open the same journal."""

    def __init__(self, terminal: Terminal) -> None:
        self.terminal = terminal
        self._context = terminal.context
        self._journal = Journal(self._context.journal)
        self._memory = Memory(self._journal)
        self._round_trip = terminal._round_trip
        self._round_trip.assumed = self._memory.round_trip
        self._availability = Availability(self._memory, self._round_trip)
        self._history = History(terminal, self._journal, self._memory)
        self._ids = IdReader(self._context, lambda: self._memory.login, self._log_in_for_customer)
        self._selling = Selling(self._context, self._journal, self._memory, self._availability)
        self._corrections = Corrections(self._context, self._journal, self._memory)
        self._uploader = PerProcess(lambda: Uploader(terminal, self._journal, self._send))
        self._rules_due_at: dict[str, float] = {}
        self._rules_paused_until = 0.0

    @classmethod
    def open(
        cls, path: str | PathLike[str] | None = None, *, timeout: float = limits.CALL_SECONDS, proxy: str | None = None
    ) -> Self:
        """The point of sale of a context file; see `Terminal.open`. `timeout` is how long a customer waits for a gateway."""
        return cls(Terminal.open(path, timeout=timeout, proxy=proxy))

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
        order = Order.of(self._ids, citizen, quantity, self._program(program), product, proxy, or_less, exception)
        order.require_right_ids()
        wait = self._customer_time()
        has_uncounted_slip = self._send_waiting(order, wait)
        decision = self._check(order, wait)
        if decision is None or (has_uncounted_slip and not self._fits_with_slips(order, decision)):
            decision = self._selling.decide(order)
        self._upload_after(decision)
        return self._named(decision, order.program)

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
        id_confirmed: bool = False,
    ) -> Sale:
        """Sells. Hand over the goods only if the result is `granted`: the sale is then in the ledger or in the journal.

        Give a `request_id` that you have stored, to repeat a sale safely after a crash of your program.
        `override_stored_rule`: the clerk has decided to sell on paper whatever the stored rule says. The ledger's denial holds.
        `id_confirmed`: the clerk has compared the number with the card, after an `UnconfirmedIdError`.
        With `or_less`, hand over at most the quantity in `lines`, and then call `settle`. Until then, it is in `open_sales`.
        """
        order = Order.of(self._ids, citizen, quantity, self._program(program), product, proxy, or_less, exception)
        order = replace(order, overrides_stored_rule=override_stored_rule)
        sale = self._sell(order, None if request_id is None else _request_id(request_id), id_confirmed)
        self._upload_after(sale)
        return self._named(sale, order.program)

    def settle(
        self,
        sale_id: UUID | str,
        citizen: NationalId | str | None,
        quantity: Goods,
        *,
        program: str | None = None,
        product: str = "",
    ) -> SettlementEntry:
        """Says what was handed over of a sale. One of `open_sales`, or one on a slip, needs no `citizen` and no `program`.

        It is stored first, so the call may be repeated after a crash. If the result is `waiting`, it is sent again later.
        """
        sale_id, lines = _request_id(sale_id), lines_of(quantity, product, may_be_zero=True)
        buyer, program = self._buyer(sale_id, citizen, program)
        stored = self._corrections.settle(sale_id, buyer, lines, program)
        if stored.waiting:
            self._send_now({sale_id})
        return self._journal.settlement(sale_id) or stored

    def undo(self, sale_id: UUID | str, citizen: NationalId | str | None = None, *, program: str | None = None) -> UndoEntry:
        """Undoes a sale of today. One that was made online without `or_less` needs the buyer's ID again.

        After midnight, an open sale is settled with 0 instead, which is possible for 24 hours after the sale.
        The decision is stored first. If the result is `waiting`, it is sent again later.
        """
        sale_id = _request_id(sale_id)
        stored = self._corrections.undo(sale_id, *self._buyer(sale_id, citizen, program))
        if stored.waiting:
            self._send_now({sale_id})
        return self._journal.undo(sale_id) or stored

    def open_sales(self) -> list[OpenSale]:
        """The sales with `or_less` that are not settled yet, oldest first: those of every process that uses this journal."""
        return [self._named(it, it.program) for it in self._journal.open_sales.all()]

    def find_open_sales(self, citizen: NationalId | str, *, program: str | None = None) -> list[OpenSale]:
        """The open sales of this site to one person, oldest first. To finish one, give `settle` the same ID.

        Without a gateway, it returns those of this journal, and raises `UnavailableError` if there are none.
        """
        program = self._program(program)
        person = self._ids.read(citizen, program)
        own = [self._named(it, program) for it in self._selling.open_sales(person, program)]
        if own and self.is_offline:
            return own
        try:
            listed = self.terminal.history(person, program=program)
        except (RefusedError, UnavailableError) as error:
            self._availability.failed(error)
            if not own:
                raise
            return own
        self._availability.reached()
        return [self._named(it, program) for it in self._selling.open_sales(person, program, listed.purchases)]

    def problems(self) -> list[Problem]:
        """The sales of the last 35 days for which the ledger may differ from what was handed over. Show them to the clerk."""
        return problems(self._journal)

    def hand_in(self, *, again: bool = False) -> HandInReport:
        """Sends each waiting slip, settlement and undo once. Call it when the shop closes: an online answer sends only a batch.

        After a restore or a repair of the cluster, it sends those of the last 35 days again. `again` does that now.
        """
        earlier = self._uploader.get().finish()
        if again:
            self._journal.resend_all()
        report = self._send(None)
        earlier._add_outcomes(report)
        return replace(earlier, waiting=report.waiting, error=report.error)

    def prepare(self) -> None:
        """Logs in, and stores the sealing key, the ledger's time and the rules of all programs. Call it when the shop opens."""
        try:
            for program in self._log_in().programs:
                self._read_rules(program.id, self.terminal.timeout)
        except (RefusedError, UnavailableError) as error:
            self._availability.failed(error)
            raise
        self._uploader.get().start()

    def rule(self, program: str | None = None) -> RulePeriod | None:
        """The stored rule that is in force now. `None`: it is not known, and the clerk decides on sales on paper."""
        return self._memory.rule(self._stored_program(program), self._memory.now())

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
        self._selling.correct_time(sale_id, sold_at)

    def close(self) -> None:
        """Waits for a batch that is being sent, and closes the connection and the journal. Waiting slips stay in it."""
        self._uploader.get().finish()
        self.terminal.close()
        self._journal.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _log_in(self) -> OpenSessionResponse:
        try:
            login = self.terminal.log_in()
        except (RefusedError, UnavailableError) as error:
            self._availability.failed(error)
            raise
        self._availability.accepted()
        self._note_connection()
        return login

    def _log_in_for_customer(self) -> OpenSessionResponse:
        with self._customer_time().for_customer():
            return self._log_in()

    def _customer_time(self) -> Call:
        return self._round_trip.call(self.terminal.timeout)

    def _note_connection(self) -> None:
        self._memory.note_login(self.terminal.last_login)
        if self._round_trip.measured_at:
            self._memory.note_round_trip(self._round_trip.seconds)

    def _program(self, named: str | None) -> str:
        """The default program may have changed while this terminal was off, so the first call asks for it."""
        if not (named or self._context.program or self.terminal.last_login or self.is_offline):
            try:
                self._log_in_for_customer()
            except UnavailableError:
                if not self._stored_program(None):
                    raise
        return self._ids.program(named)

    def _stored_program(self, named: str | None) -> str:
        """Empty: the default program is not known."""
        login = self._memory.login
        return named or self._context.program or (login.programs[0].id if login and login.programs else "")

    def _buyer(self, sale_id: UUID, citizen: NationalId | str | None, program: str | None) -> tuple[NationalId | None, str]:
        """The given ID, unless the sale has a slip, and the sale's program. This may log in, so it precedes the transaction."""
        program = self._corrections.program_of(sale_id) or self._program(program)
        return None if citizen is None or self._journal.slip(sale_id) else self._ids.read(citizen, program), program

    def _named(self, result: Result, program: str) -> Result:
        """Adds the product's id for the caller only. A slip must name the product as its online attempt did."""
        return replace(result, lines=with_product_ids(result.lines, program, self._memory.login))

    def _sell(self, order: Order, request_id: UUID | None, id_confirmed: bool) -> Sale:
        sale_id = request_id or uuid4()
        if request_id and (earlier := self._selling.earlier(order, request_id)) is not None:
            return earlier
        wait = self._customer_time()
        is_repeat = request_id is not None and self._selling.granted_before(order, request_id)
        if not is_repeat:
            order.require_right_ids(is_confirmed=id_confirmed)
        if not is_repeat and self._send_waiting(order, wait) and not order.overrides_stored_rule:
            decision = self._check(order, wait)
            if decision is None or not self._fits_with_slips(order, decision):
                return self._selling.on_paper(order, sale_id, maybe_recorded=request_id is not None)
        try:
            sale = self._online(partial(self._record, order, sale_id), order.program, wait)
        except OutcomeUnknownError as unknown:
            return self._resolve(order, unknown)
        if sale is None:
            # The caller's id may have reached the ledger before a crash.
            return self._selling.on_paper(order, sale_id, maybe_recorded=request_id is not None)
        return self._selling.sold(order, sale)

    def _upload_after(self, answer: Decision) -> None:
        """Comes last in a call, so that the batch does not share a narrow line with that customer."""
        if answer.verdict is not None and not self.is_offline:
            self._uploader.get().start()

    def _send_waiting(self, order: Order, wait: Call) -> bool:
        """Sends what waits of a customer, so that the ledger counts it. Returns whether one of their slips still waits."""
        try:
            self._history.note()
            if not (sales := self._selling.waiting(order)):
                return False
            with wait.for_customer():
                # The other half is for the sale.
                self._send_now(sales, Call.within(wait.seconds_left() / 2))
            return self._selling.has_waiting_slip(order)
        except JournalError as error:
            _log.warning("cannot tell whether this customer has a waiting slip: %s", error)
            return False

    def _check(self, order: Order, wait: Call) -> Decision | None:
        decision = self._online(_asking(self.terminal.check, order), order.program, wait)
        if decision is not None:
            self._selling.checked(order, decision)
        return decision

    def _fits_with_slips(self, order: Order, checked: Decision) -> bool:
        """Whether the ledger's answer holds although it has not counted a slip. A denial always does."""
        if not checked.granted:
            return True
        own = self._selling.decide(order)
        return own.granted and own.lines[0].quantity >= checked.lines[0].quantity

    def _record(self, order: Order, sale_id: UUID) -> Sale:
        """Asks for a sale. One with `or_less` is journalled first, because a crash may lose the answer."""
        # The ID cannot be sealed without a key.
        if order.or_less and self._memory.login is None:
            self._log_in()
        is_new = order.or_less and self._selling.ask(order, sale_id)
        try:
            return _asking(self.terminal.sell, order)(request_id=sale_id, id_confirmed=True)
        except (RefusedError, UnavailableError):
            # This call has recorded nothing, but an earlier one with the same id may have.
            if is_new:
                self._selling.withdraw(sale_id)
            raise

    def _online(self, ask: Callable[[], Answer], program: str, wait: Call) -> Answer | None:
        """Asks a gateway, and learns from the result. `None`: none answered, and nothing was recorded."""
        if self.is_offline:
            return None
        try:
            with wait.for_customer():
                answer = ask()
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
            self._note_connection()
        self._availability.served(answer.reason)
        # A repeated answer has the time of the first one.
        if answer.verdict is not None and not (isinstance(answer, Sale) and answer.repeated):
            self._memory.note_time(answer.verdict.decided_at)
        self._refresh_rules(program, answer.verdict or Verdict())
        try:
            self._history.watch(self._brief_timeout())
        except QuorateError as error:
            _log.info("cannot tell whether the cluster still has the finished slips: %s", error)
        return answer

    def _brief_timeout(self) -> float:
        """For a call that delays a customer who has an answer already. From the default on, the terminal adds round trips."""
        return min(self._round_trip.stretched(limits.RULES_SECONDS, limits.STEP_ROUND_TRIPS), limits.CALL_SECONDS)

    def _refresh_rules(self, program: str, verdict: Verdict) -> None:
        """Reads the rules again if they are old, or if another rule than the stored one has decided."""
        now, stored = time.monotonic(), self._memory.rule(program, verdict.decided_at.ToMilliseconds() / 1000)
        is_outdated = now >= self._rules_due_at.get(program, 0) or (stored and stored.rule_version != verdict.rule_version)
        if is_outdated and now >= self._rules_paused_until:
            try:
                # On a narrow line, long rules never arrive within the brief time.
                self._read_rules(program, self.terminal.timeout if self._rules_paused_until else self._brief_timeout())
                self._rules_paused_until = 0.0
            except (RefusedError, UnavailableError) as error:
                if isinstance(error, RefusedError):
                    self._availability.failed(error)
                _log.info("cannot read the rules of %s: %s", program, error)
                self._rules_paused_until = time.monotonic() + limits.RULES_PAUSE_SECONDS

    def _read_rules(self, program: str, timeout: float) -> None:
        self._memory.note_rules(program, self.terminal.rules(program, timeout=timeout))
        self._rules_due_at[program] = time.monotonic() + limits.RULES_FRESH_SECONDS

    def _resolve(self, order: Order, unknown: OutcomeUnknownError) -> Sale:
        """Makes an unknown outcome certain: a slip records the sale, or else it is taken back."""
        try:
            if isinstance(unknown.cause, RefusedError):
                raise unknown.cause
            sale = self._selling.on_paper(order, unknown.request_id, maybe_recorded=True)
        except QuorateError:
            self._abandon(order, unknown)
            raise
        if not sale.granted:
            self._abandon(order, unknown)
        return sale

    def _abandon(self, order: Order, unknown: OutcomeUnknownError) -> None:
        try:
            self._corrections.abandon(order, unknown.request_id)
        except (JournalError, UnavailableError) as error:
            raise unknown from error

    def _send_now(self, sales: set[UUID], time_limit: Call | None = None) -> None:
        """Sends what waits of these sales, unless an outage was just found. If it finds one, the next customer does not wait."""
        if not self.is_offline and isinstance(cause := cause_of(self._send(sales, time_limit).error), UnavailableError):
            self._availability.failed(cause)

    def _send(self, only: set[UUID] | None, time_limit: Call | None = None) -> HandInReport:
        report = Round(self.terminal, self._journal, self._history, only, time_limit).run()
        self._note_connection()
        has_answer = any(it.answer for it in report.settlements) or any(it.answer for it in report.undos)
        if isinstance(cause := cause_of(report.error), RefusedError):
            self._availability.failed(cause)
        elif (report.answers or report.resent or has_answer) and report.error is None:
            self._availability.reached()
        return report


def _asking(call: Callable[..., Answer], order: Order) -> Callable[..., Answer]:
    """A check or a sale of the terminal, with the arguments of an order."""
    basket = {it.product: it.quantity for it in order.lines}
    proxy = None if order.proxy_ground is None else Proxy(order.proxy_ground, order.buyer)
    return partial(
        call, order.citizen, basket, program=order.program, proxy=proxy, or_less=order.or_less, exception=order.exception
    )


def _request_id(given: UUID | str) -> UUID:
    """Callers often store a request id as text."""
    try:
        return UUID(str(given))
    except ValueError:
        raise RefusedError("a request id must be a UUID", "INVALID_REQUEST_ID") from None
