"""Sends what waits in a journal.

Invariants: a slip is uploaded as it was stored; one that is not accepted blocks no other; a slip is always recorded, even after
its void, so an undo or a settlement is sent only when no upload of its slip can be recorded after it.

The ledger judges a slip by what the customer has at that moment. So settlements and undos are sent as early as possible, and
the slips in their order. That holds for all customers at once, because a card and a typed ID may be of the same person.
"""

import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from decimal import Decimal
from functools import partial
from hashlib import sha256
from uuid import UUID

from quorate import _limits as limits
from quorate._call import Call
from quorate._errors import OutcomeUnknownError, QuorateError, RefusedError, UnavailableError
from quorate._history import History
from quorate._journal import Journal, SlipEntry, UndoEntry
from quorate._quantity import Line, from_messages
from quorate._settlements import SettlementEntry, counts_as_asked, settle_request
from quorate._signing import sign_slip
from quorate._slip import write_lines
from quorate._terminal import Terminal
from quorate.v1 import ration_pb2 as ration
from quorate.v1 import slips_pb2 as slips
from quorate.v1.slips_pb2 import UploadSlipsResponse

_SLIP_OVERCOMES = {ration.SETTLE_REFUSAL_MORE_THAN_SOLD, ration.SETTLE_REFUSAL_TOO_LATE}
# Every gateway rejects such a slip, so no earlier upload has recorded it.
_WRONG_CONTENT = {
    slips.SLIP_REJECTION_TOO_OLD,
    slips.SLIP_REJECTION_IN_THE_FUTURE,
    slips.SLIP_REJECTION_CLOCK_BEHIND,
    slips.SLIP_REJECTION_INVALID_ID,
    slips.SLIP_REJECTION_UNKNOWN_PROGRAM,
    slips.SLIP_REJECTION_UNKNOWN_PRODUCT,
}

_log = logging.getLogger("quorate")


@dataclass(kw_only=True)
class HandInReport:
    """The result of `PointOfSale.hand_in`. It includes what this process has sent in the background since the last one."""

    answers: list[UploadSlipsResponse] = field(default_factory=list)
    """The answers to slips, in the order in which they arrived. Those to slips that were sent again are not among them."""
    resent: list[SlipEntry] = field(default_factory=list)
    """The slips that were sent again, because the cluster may have lost them. Show the clerk those that are `recovered`."""
    undos: list[UndoEntry] = field(default_factory=list)
    """The undos that have ended."""
    settlements: list[SettlementEntry] = field(default_factory=list)
    """The settlements that have ended. Show the clerk those that have `failed`."""
    waiting: int = 0
    """Slips, undos and settlements that still wait."""
    error: QuorateError | None = None
    """Why some of them have no answer."""

    def _add_outcomes(self, later: "HandInReport", count_max: int | None = None) -> None:
        """Appends the outcomes of a later round. With `count_max`, only so many of each kind stay, the newest."""
        kept = slice(-count_max if count_max else None, None)
        self.answers = (self.answers + later.answers)[kept]
        self.resent = (self.resent + later.resent)[kept]
        self.undos = (self.undos + later.undos)[kept]
        self.settlements = (self.settlements + later.settlements)[kept]


class Round:
    """One attempt at what waits: of all sales, or `only` of some, after the corrections of their customer's earlier sales.

    `time_limit` is the time in which it may begin calls, such as a part of a waiting customer's time.
    """

    def __init__(
        self, terminal: Terminal, journal: Journal, history: History, only: set[UUID] | None, time_limit: Call | None
    ) -> None:
        self._terminal = terminal
        self._journal = journal
        self._history = history
        self._only = only
        self._time_limit = time_limit
        self._report = HandInReport()
        self._uploaded: set[UUID] = set()
        self._unanswered = 0

    def run(self) -> HandInReport:
        """Sends each waiting slip, settlement and undo once, and what the cluster may have lost."""
        try:
            # A short round has no time for this. If the history has changed, a later round sends everything again.
            if self._time_limit is None:
                self._watch()
            self._send_all()
            # A session that was refused meanwhile is the first sign of a restore.
            if self._history.note():
                self._send_all()
            self._history.expire()
        except QuorateError as error:
            self._report.error = error
        self._report.waiting = self._journal.waiting()
        return self._report

    def _watch(self) -> None:
        """Learns the history before anything is settled under it. If nothing waits, an outage is no error."""
        try:
            self._history.watch(None if self._only is None else self._terminal.timeout)
        except (RefusedError, UnavailableError) as error:
            if self._journal.waiting():
                raise
            _log.warning("cannot tell whether the cluster still has the finished slips: %s", error)

    def _send_all(self) -> None:
        journal, only = self._journal, self._only
        self._uploaded.clear()
        related = None if only is None else {it for sale_id in only for it in journal.visits.up_to(sale_id)}
        for sale_id in sorted(journal.sales_to_correct(), key=lambda it: it in (only or ())):
            if related is None or sale_id in related:
                self._correct(sale_id)
        last_sequence = 0
        while self._has_time() and (batch := journal.start_upload(last_sequence, only, self._uploaded)):
            last_sequence = batch[-1].slip.sequence
            self._upload(batch)
            self._correct(batch[-1].request_id)

    def _has_time(self) -> bool:
        return self._time_limit is None or self._time_limit.seconds_left() > 0

    def _correct(self, sale_id: UUID) -> None:
        """Sends the settlement of a sale, the slip that replaces it, and its undo. A failure blocks no other sale."""
        if self._unanswered >= limits.HAND_IN_UNANSWERED_MAX or not self._has_time():
            return
        try:
            self._settle(sale_id)
            self._upload_replacement(sale_id)
            self._undo(sale_id)
        except (OutcomeUnknownError, RefusedError, UnavailableError) as error:
            cause = error.cause if isinstance(error, OutcomeUnknownError) else error
            self._report.error = error
            if cause.reason is None:
                self._unanswered += 1
                # A clerk is waiting, and `hand_in` sends the rest.
                if self._only is not None:
                    raise

    def _settle(self, sale_id: UUID) -> None:
        journal, generation = self._journal, self._journal.generation
        if (entry := journal.settlement(sale_id)) and entry.waiting:
            self._send_settlement(entry, generation)
            if (ended := journal.settlement(sale_id)) and not ended.waiting:
                self._report.settlements.append(ended)

    def _upload_replacement(self, sale_id: UUID) -> None:
        """The slip of a refused settlement has a later sequence than the sales that it makes room for."""
        entry, slip = self._journal.settlement(sale_id), self._journal.slip(sale_id)
        if entry and entry.on_slip and slip and slip.waiting and sale_id not in self._uploaded:
            self._upload(self._journal.start_upload(slip.slip.sequence - 1, {sale_id}))

    def _undo(self, sale_id: UUID) -> None:
        journal, generation = self._journal, self._journal.generation
        if (entry := journal.undo(sale_id)) and entry.waiting:
            self._send_undo(entry, generation)
            if (ended := journal.undo(sale_id)) and not ended.waiting:
                self._report.undos.append(ended)

    def _upload(self, batch: list[SlipEntry]) -> None:
        journal, report, generation = self._journal, self._report, self._journal.generation
        self._uploaded.update(it.request_id for it in batch)
        resending = {it.slip.request_id for it in batch if it.resending}
        answers: list[UploadSlipsResponse] = []
        try:
            self._terminal.upload([it.slip for it in batch], answers.append)
        finally:
            report.answers += [it for it in answers if it.request_id not in resending]
            journal.settle_slips(answers, generation)
            report.resent += filter(None, (journal.slip(UUID(it.request_id)) for it in answers if it.request_id in resending))

    def _send_settlement(self, entry: SettlementEntry, generation: int) -> None:
        """Settles the sale, unless its slip still waits."""
        journal, request, slip = self._journal, entry.request, self._journal.slip(entry.sale_id)
        if slip is not None and slip.waiting:
            return
        if slip is not None and _names_another_sale(slip):
            journal.finish_settlement(entry, None, generation)
            return
        if (answer := self._call_settle(request)) is None:
            journal.finish_settlement(entry, None, generation)
            return
        with journal.atomically():
            replace_it = self._replacement(entry, answer)
            if journal.finish_settlement(entry, answer, generation, on_slip=replace_it is not None) and replace_it:
                replace_it()

    def _call_settle(self, request: ration.SettleRequest) -> ration.SettleResponse | None:
        """`None`: a gateway has refused the lines as wrong, so the request can never succeed."""
        sale_id, basket = UUID(request.sale_request_id), {it.product: it.quantity for it in from_messages(request.lines)}
        try:
            return self._terminal.settle(
                sale_id, request.sealed_citizen, basket, program=request.program, request_id=UUID(request.request_id)
            )
        except RefusedError as error:
            if error.reason != "INVALID_QUANTITY" and error.field not in ("lines", "product"):
                raise
            self._report.error = error
            return None

    def _replacement(self, entry: SettlementEntry, answer: ration.SettleResponse) -> Callable[[], None] | None:
        """Stores what takes the place of a refused settlement: a slip, which the ledger takes late and with any quantity."""
        journal, sale_id, request = self._journal, entry.sale_id, entry.request
        lines, granted = from_messages(request.lines), journal.open_sales.slip(sale_id)
        if answer.refusal == ration.SETTLE_REFUSAL_SALE_NOT_FOUND:
            # With a mistyped ID, a slip would be a second sale. With the sale's own, it was never recorded, or a restore lost it.
            may_replace = granted is not None and journal.undo(sale_id) is None
        else:
            is_without_or_less = granted is None and journal.visits.get(sale_id) is not None
            may_replace = answer.refusal in _SLIP_OVERCOMES and not is_without_or_less
        if not may_replace or len(lines) > 1 or journal.slip(sale_id) is not None:
            return None
        if lines[0].quantity:
            return partial(self._write_slip, entry, granted)
        # A slip cannot say that nothing was handed over. A void also stops a request that is still on its way.
        void = partial(journal.add_undo, sale_id, request.program, request.sealed_citizen, has_own_id=True)
        return void if answer.refusal == ration.SETTLE_REFUSAL_SALE_NOT_FOUND else None

    def _write_slip(self, entry: SettlementEntry, granted: slips.Slip | None) -> None:
        request, context = entry.request, self._terminal.context
        slip = granted or slips.Slip(request_id=request.sale_request_id, program=request.program)
        if granted is None:
            slip.sold_at.FromMilliseconds(round(entry.decided_at * 1000))
        slip.sealing_key_id, slip.sealed_citizen = request.sealed_citizen.sealing_key_id, request.sealed_citizen.sealed
        # The journal may be a copy of another device's.
        slip.site_code, slip.device_id = context.site, context.device
        write_lines(slip, from_messages(request.lines))
        self._journal.add_slip(slip, partial(sign_slip, context.key), maybe_recorded=True)

    def _send_undo(self, undo: UndoEntry, generation: int) -> None:
        """Voids the sale, unless its slip may yet be recorded. A rejected slip is voided too: its online attempt may count."""
        journal, request = self._journal, undo.request
        with journal.atomically():
            slip = journal.slip(undo.sale_id)
            if slip is not None and slip.waiting:
                if slip.answer is None or slip.answer.rejection not in _WRONG_CONTENT:
                    return
                journal.give_up_slip(undo.sale_id)
        if slip is not None and _names_another_sale(slip):
            journal.settle_undo(undo.sale_id, None, generation)
            return
        is_rejected = slip is not None and not slip.recorded
        try:
            answer = self._terminal.void(
                undo.sale_id, request.sealed_citizen, program=request.program, request_id=UUID(request.request_id)
            )
        except RefusedError as error:
            if is_rejected and error.reason in ("INVALID_CITIZEN_ID", "UNKNOWN_PROGRAM"):
                journal.settle_undo(undo.sale_id, None, generation)
            else:
                self._report.error = error
            return
        if answer.refusal == ration.VOID_REFUSAL_TOO_LATE:
            answer = self._settle_with_nothing(undo) or answer
        # A slip that awaits confirmation is not found either, although the cluster has it.
        is_unconfirmed = bool(slip and slip.answer and slip.answer.outcome == slips.SLIP_OUTCOME_AWAITS_CONFIRMATION)
        may_be_absent = not is_unconfirmed and (undo.resent or is_rejected or journal.undo_has_own_id(undo.sale_id))
        is_absent = may_be_absent and answer.refusal == ration.VOID_REFUSAL_SALE_NOT_FOUND
        journal.settle_undo(undo.sale_id, None if is_absent else answer, generation)

    def _settle_with_nothing(self, undo: UndoEntry) -> ration.VoidResponse | None:
        """Undoes an open sale after midnight: a settlement has 24 hours. `None`: the sale still counts."""
        void, granted = undo.request, self._journal.open_sales.granted(undo.sale_id)
        if not granted:
            return None
        request = settle_request(undo.sale_id, void.program, void.sealed_citizen, [Line(granted[0].product, Decimal(0))])
        # The undo waits until this is answered, so every attempt must have the same id.
        request.request_id = str(UUID(bytes=sha256(f"settle/{void.request_id}".encode()).digest()[:16], version=4))
        answer = self._call_settle(request)
        if answer is None or not counts_as_asked(request, answer):
            return None
        return ration.VoidResponse(
            request_id=void.request_id, voided=True, decided_at=answer.decided_at, position=answer.position
        )


def _names_another_sale(slip: SlipEntry) -> bool:
    """A void or a settlement under the request id of such a slip would change that other sale."""
    return slip.answer is not None and slip.answer.rejection == slips.SLIP_REJECTION_REQUEST_ID_CONFLICT
