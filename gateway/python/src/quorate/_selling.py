"""What a sale leaves in the journal: its slip, its open authorisation, and the memory of its customer. It calls no gateway.

Invariant: what is decided from the journal is stored in the same transaction, so two workers cannot grant one ration.
"""

import json
import logging
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from uuid import UUID

from quorate import _limits as limits
from quorate._allowances import is_missing, to_remember
from quorate._availability import Availability
from quorate._context import Context
from quorate._errors import JournalError, RefusedError
from quorate._id_reader import summary_of
from quorate._journal import Journal, SlipEntry
from quorate._memory import Memory
from quorate._national_id import NationalId
from quorate._offline_rule import decide, was_used_up
from quorate._open_sales import OpenSale
from quorate._products import named_as, with_product_ids
from quorate._quantity import Line, counted_lines, from_messages
from quorate._sale import Decision, Order, Sale, sale_of
from quorate._signing import holder_tag, is_other_holder, seal, sign_slip
from quorate._slip import read_lines, write_lines
from quorate._visits import Customer, Visit, window_end
from quorate.v1.ration_pb2 import ProgramSummary, Purchase, Verdict
from quorate.v1.slips_pb2 import SLIP_OUTCOME_AWAITS_CONFIRMATION, Slip

_log = logging.getLogger("quorate")


class Selling:
    """Its methods can raise `JournalError`, unless they say otherwise."""

    def __init__(self, context: Context, journal: Journal, memory: Memory, availability: Availability) -> None:
        self._context = context
        self._journal = journal
        self._memory = memory
        self._availability = availability

    def earlier(self, order: Order, sale_id: UUID) -> Sale | None:
        """The result of a sale that has ended, has a slip, or was denied by the ledger."""
        if (ended := self._ended(order, sale_id)) is not None:
            return ended
        if (entry := self._journal.slip(sale_id)) is None:
            return self._denied(order, sale_id)
        is_same = (entry.slip.program, entry.slip.exception) == (order.program, order.exception)
        return replace(self._repeat(order, sale_id, read_lines(entry.slip), is_same=is_same), on_paper=True)

    def waiting(self, order: Order) -> set[UUID]:
        """The customer's sales whose slip, settlement or undo waits."""
        reads = (self._journal.slip, self._journal.settlement, self._journal.undo)
        sales = (it.sale_id for it in self._customer(order).visits)
        return {it for it in sales if any((entry := read(it)) and entry.waiting for read in reads)}

    def has_waiting_slip(self, order: Order) -> bool:
        """Whether the customer has goods that the ledger may not count yet."""
        return any(it.lines and (slip := self._journal.slip(it.sale_id)) and slip.waiting for it in self._customer(order).visits)

    def granted_before(self, order: Order, sale_id: UUID) -> tuple[Line, ...]:
        """What this request has got for this customer. Empty: nothing is known."""
        visit = self._journal.visits.get(sale_id)
        return visit.lines if visit and (visit.program, visit.holder) == (order.program, self._tag(order.citizen)) else ()

    def ask(self, order: Order, sale_id: UUID) -> bool:
        """Stores a sale with `or_less` before a gateway is asked. False: it was asked for before."""
        now = self._memory.now()
        with self._journal.atomically():
            is_new = self._journal.open_sales.ask(self._slip(order, sale_id, order.lines, now))
            if is_new:
                self._keep_visit(order, sale_id, (), now)
            return is_new

    def withdraw(self, sale_id: UUID) -> None:
        """Forgets a sale that was asked for in vain. It never fails: if the sale stays listed, it is settled with 0."""
        with suppress(JournalError):
            self._journal.open_sales.withdraw(sale_id)

    def checked(self, order: Order, decision: Decision) -> None:
        """Remembers the answer to a check. It never fails."""
        try:
            with self._journal.atomically():
                self._keep_answer(order, decision.verdict or Verdict())
        except JournalError as error:
            _log.warning("cannot remember an answer for the next outage: %s", error)

    def sold(self, order: Order, sale: Sale) -> Sale:
        """Remembers the answer to a sale, and returns what holds. It never fails: what the ledger has granted stays granted."""
        sale_id, verdict = sale.request_id, sale.verdict or Verdict()
        try:
            with self._journal.atomically():
                # Another thread may have settled or undone it during the call.
                if sale.granted and (ended := self._ended(order, sale_id)) is not None:
                    return ended
                if not sale.repeated and (first := self.granted_before(order, sale_id)):
                    # A restore has lost the sale, so the ledger has decided it again.
                    sale = replace(sale, reason=None, detail=None, lines=first, repeated=True)
                elif sale.granted:
                    at = verdict.decided_at.ToMilliseconds() / 1000
                    self._keep_visit(order, sale_id, sale.lines, at)
                    if order.or_less:
                        self._journal.open_sales.grant(self._slip(order, sale_id, sale.lines, at), on_paper=False)
                else:
                    self._journal.denials.keep(sale, self._tag(order.citizen), self._asked(order), self._memory.now())
                    self._journal.open_sales.withdraw(sale_id)
                    self._journal.open_sales.close(sale_id)
                    self._journal.visits.correct(sale_id, sale.lines if sale.reason == "SETTLED" else ())
                self._keep_answer(order, verdict, is_repeated=sale.repeated)
        except JournalError as error:
            _log.warning("cannot remember a sale for the next outage: %s", error)
        return sale

    def decide(self, order: Order) -> Decision:
        """Applies the stored rule, and what is remembered of the customer."""
        self._availability.require_paper_allowed()
        memory, time = self._memory, self._memory.ledger_time()
        now = time.now
        # If the clock has lost its time, the clock is wrong and not the ID.
        if now >= limits.CLOCK_SECONDS_MIN:
            order.citizen.require_born(datetime.fromtimestamp(now, UTC))
        decision = decide(order, memory.login, memory.rule(order.program, now), self._customer(order, now), now)
        if decision.granted and (proven := time.proven) is not None and not order.overrides_stored_rule:
            program = summary_of(memory.login, order.program) or ProgramSummary()
            period, customer = memory.open_rule_from(order.program, proven), self._customer(order, proven)
            if was_used_up(replace(order, lines=decision.lines), program, period, customer, proven):
                return replace(decision, reason="OVER_LIMIT", detail="PERIOD_IN_DOUBT", lines=order.lines)
        return decision

    def on_paper(self, order: Order, sale_id: UUID, *, maybe_recorded: bool) -> Sale:
        """Decides without a gateway, and writes the slip of a sale that is granted."""
        with self._journal.atomically():
            if (earlier := self.earlier(order, sale_id)) is not None:
                return earlier
            # The ledger has granted it before.
            if (visit := self._journal.visits.get(sale_id)) and visit.lines:
                return self._repeat(order, sale_id, visit.lines, is_same=visit.program == order.program)
            sale = sale_of(self.decide(order), sale_id)
            if not sale.granted:
                return sale
            clock, time = self._memory.clock, self._memory.ledger_time()
            slip = self._slip(order, sale_id, sale.lines, time.now if time.impossible is None else time.impossible)
            self._journal.visits.expire(self._memory.certain_time())
            self._keep_visit(order, sale_id, sale.lines, time.now)
            if order.or_less:
                self._journal.open_sales.grant(slip, on_paper=True)
            if clock:
                slip.answered_at.FromMilliseconds(round(clock.answered_at * 1000))
            self._journal.add_slip(
                slip, partial(sign_slip, self._context.key), maybe_recorded=maybe_recorded, is_open=order.or_less
            )
        time_is_wrong = time.now < limits.CLOCK_SECONDS_MIN or time.impossible is not None
        return replace(sale, on_paper=True, time_is_wrong=time_is_wrong)

    def correct_time(self, sale_id: UUID, sold_at: datetime) -> None:
        with self._journal.atomically():
            entry = self._journal.slip(sale_id)
            if entry is None or not entry.waiting or entry.resending:
                raise RefusedError("no slip with this request id waits", "INVALID_REQUEST_ID")
            entry.slip.sold_at.FromDatetime(sold_at)
            entry.slip.ClearField("answered_at")
            if self._journal.open_sales.slip(sale_id) is not None:
                self._journal.open_sales.grant(entry.slip, on_paper=True)
            sign_slip(self._context.key, entry.slip)
            self._journal.replace_slip(entry.slip)
            if (visit := self._journal.visits.get(sale_id)) is not None:
                at = sold_at.timestamp()
                self._journal.visits.keep(replace(visit, sold_at=at), self._window_end(visit.program, at))

    def open_sales(self, citizen: NationalId, program: str, purchases: Iterable[Purchase] = ()) -> list[OpenSale]:
        """The open sales to one customer, oldest first: this terminal's, and those of its site among the ledger's purchases."""
        journal, listed = self._journal, [it for it in purchases if it.own_site]
        with journal.atomically():
            self._follow(listed)
            visits = {it.sale_id for it in journal.visits.customer(program, self._tag(citizen), self._memory.now()).visits}
            found = {it.sale_id: it for it in journal.open_sales.all() if it.sale_id in visits}
            for it in listed:
                sale_id = UUID(it.request_id)
                is_open = it.or_less and not (it.HasField("settled_at") or it.HasField("voided_at"))
                if is_open and sale_id not in found and self._ending(sale_id) is None:
                    lines, at = from_messages(it.lines), it.sold_at.ToDatetime(UTC)
                    sale = OpenSale(sale_id=sale_id, program=program, lines=lines, sold_at=at, on_paper=False, answered=True)
                    journal.open_sales.note_found(sale)
                    found[sale_id] = sale
        return sorted(found.values(), key=lambda it: it.sold_at)

    def _customer(self, order: Order, at: float | None = None) -> Customer:
        return self._journal.visits.customer(order.program, self._tag(order.citizen), self._memory.now() if at is None else at)

    def _denied(self, order: Order, sale_id: UUID) -> Sale | None:
        if (found := self._journal.denials.get(order, sale_id, self._tag(order.citizen))) is None:
            return None
        asked, sale = found
        if asked != self._asked(order):
            raise RefusedError("the request id belongs to another slip or sale", "REQUEST_ID_CONFLICT")
        return sale

    def _asked(self, order: Order) -> str:
        lines = sorted((it.product, str(it.quantity)) for it in with_product_ids(order.lines, order.program, self._memory.login))
        return json.dumps([order.program, lines, order.or_less, order.exception, order.proxy_ground])

    def _ended(self, order: Order, sale_id: UUID) -> Sale | None:
        if (ending := self._ending(sale_id)) is None:
            return None
        reason, lines = ending
        return Sale(
            reason=reason, check_digit_fits=order.citizen.check_digit_fits, lines=lines, request_id=sale_id, repeated=True
        )

    def _ending(self, sale_id: UUID) -> tuple[str, tuple[Line, ...]] | None:
        """How this terminal has ended a sale, and what was handed over."""
        if (undo := self._journal.undo(sale_id)) and (undo.waiting or undo.undone):
            return "UNDONE", ()
        if (settlement := self._journal.settlement(sale_id)) and not settlement.failed:
            return "SETTLED", from_messages(settlement.request.lines)
        return None

    def _repeat(self, order: Order, sale_id: UUID, lines: tuple[Line, ...], *, is_same: bool) -> Sale:
        """The grant of these lines again, if the order has the same goods and person, and `is_same` in everything else."""
        named, visit = named_as(order.lines, lines, order.program, self._memory.login), self._journal.visits.get(sale_id)
        # With `or_less`, less may have been granted than was asked for.
        has_same_goods = named is not None and (order.or_less or named == lines)
        is_other_person = visit is not None and is_other_holder(visit.holder, self._tag(order.citizen))
        if not (is_same and has_same_goods) or is_other_person:
            raise RefusedError("the request id belongs to another slip or sale", "REQUEST_ID_CONFLICT")
        return Sale(reason=None, check_digit_fits=order.citizen.check_digit_fits, lines=lines, request_id=sale_id, repeated=True)

    def _slip(self, order: Order, sale_id: UUID, lines: tuple[Line, ...], at: float) -> Slip:
        """Without its sequence and signature."""
        sealed = seal(order.citizen, sale_id, self._memory.sealing_key(self._context))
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
        write_lines(slip, lines)
        slip.sold_at.FromMilliseconds(round(at * 1000))
        return slip

    def _keep_visit(self, order: Order, sale_id: UUID, lines: tuple[Line, ...], at: float) -> None:
        visit = Visit(sale_id=sale_id, program=order.program, holder=self._tag(order.citizen), sold_at=at, lines=lines)
        self._journal.visits.keep(visit, self._window_end(order.program, at))

    def _keep_answer(self, order: Order, verdict: Verdict, *, is_repeated: bool = False) -> None:
        self._follow(verdict.purchases)
        holder, at = self._tag(order.citizen), verdict.decided_at.ToMilliseconds() / 1000
        known = self._journal.visits.customer(order.program, holder, at)
        # A repeated answer says what was left at the time of the first one.
        if is_repeated and known.answer.decided_at.ToMilliseconds() >= verdict.decided_at.ToMilliseconds():
            return
        in_ledger = [replace(it, lines=self._in_ledger(it, verdict)) for it in known.visits]
        for undone_elsewhere in [it for it in in_ledger if it.lines and is_missing(it, verdict)]:
            self._journal.visits.correct(undone_elsewhere.sale_id, ())
            in_ledger.remove(undone_elsewhere)
        answer = to_remember(verdict, summary_of(self._memory.login, order.program) or ProgramSummary(), in_ledger)
        if answer.allowances:
            self._journal.visits.keep_answer(order.program, holder, answer, self._window_end(order.program, at))

    def _follow(self, purchases: Iterable[Purchase]) -> None:
        """Notes how this terminal's sales were finished elsewhere. What its own clerk has entered takes precedence."""
        journal = self._journal
        finished = [it for it in purchases if it.own_site and (it.HasField("settled_at") or it.HasField("voided_at"))]
        journal.open_sales.follow(finished)
        for it in finished:
            sale_id = UUID(it.request_id)
            slip = journal.slip(sale_id)
            if not (journal.settlement(sale_id) or journal.undo(sale_id) or (slip and not slip.recorded)):
                journal.visits.correct(sale_id, counted_lines(it))

    def _in_ledger(self, visit: Visit, verdict: Verdict) -> tuple[Line, ...]:
        """What a verdict has counted of an own sale. It lists only the purchases of one window."""
        for it in verdict.purchases:
            if it.request_id == str(visit.sale_id):
                return counted_lines(it)
        slip = self._journal.slip(visit.sale_id)
        is_later = visit.sold_at > verdict.decided_at.ToMilliseconds() / 1000
        return () if is_later or (slip is not None and not _counts(slip)) else visit.lines

    def _tag(self, citizen: NationalId) -> bytes:
        return holder_tag(self._context.key, citizen)

    def _window_end(self, program: str, at: float) -> float:
        return window_end(self._memory.periods(program), at)


def _counts(slip: SlipEntry) -> bool:
    """Whether the ledger counted the slip when it answered it."""
    answer = slip.answer
    return bool(
        answer and slip.recorded and answer.outcome != SLIP_OUTCOME_AWAITS_CONFIRMATION and not answer.HasField("undone_at")
    )
