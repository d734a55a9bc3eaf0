"""Sends what waits in a journal.

Invariants: a slip is uploaded as it was stored; one that is not accepted blocks no other; a slip is always recorded, even after
its void, so an undo or a settlement is sent only when its slip has a final outcome.
"""

import logging
from dataclasses import dataclass, field
from functools import partial
from uuid import UUID

from quorate._errors import QuorateError, RefusedError, UnavailableError
from quorate._history import History
from quorate._journal import Journal, SlipEntry, UndoEntry
from quorate._quantity import from_messages
from quorate._settlements import SettlementEntry
from quorate._signing import sign_slip
from quorate._slip import write_lines
from quorate._terminal import Terminal
from quorate.v1.ration_pb2 import SETTLE_REFUSAL_MORE_THAN_SOLD, VOID_REFUSAL_SALE_NOT_FOUND
from quorate.v1.slips_pb2 import SLIP_OUTCOME_AWAITS_CONFIRMATION, Slip, UploadSlipsResponse

_log = logging.getLogger("quorate")


@dataclass(kw_only=True)
class HandInReport:
    """The result of `PointOfSale.hand_in`."""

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


def hand_in(terminal: Terminal, journal: Journal, history: History) -> HandInReport:
    """Sends each waiting slip, settlement and undo once, and what the cluster may have lost."""
    report = HandInReport()
    try:
        _watch(history, journal)
        _send_all(terminal, journal, report)
        # A session that was refused meanwhile is the first sign of a restore.
        if history.note():
            _send_all(terminal, journal, report)
        history.expire()
    except QuorateError as error:
        report.error = error
    report.waiting = journal.waiting()
    return report


def _watch(history: History, journal: Journal) -> None:
    """Learns the history before anything is settled under it. If nothing waits, an outage is no error."""
    try:
        history.watch()
    except (RefusedError, UnavailableError) as error:
        if journal.waiting():
            raise
        _log.warning("cannot tell whether the cluster still has the finished slips: %s", error)


def _send_all(terminal: Terminal, journal: Journal, report: HandInReport) -> None:
    last_sequence = _upload_slips(terminal, journal, report, 0)
    generation = journal.generation
    for settlement in journal.all_settlements(only_waiting=True):
        try:
            _send_settlement(terminal, journal, settlement, generation)
        except RefusedError as error:
            report.error = error
            if error.reason == "INVALID_QUANTITY" or error.field in ("lines", "product"):
                journal.finish_settlement(settlement, None, generation)
        if (finished := journal.settlement(settlement.sale_id)) and not finished.waiting:
            report.settlements.append(finished)
    if any(it.on_slip for it in report.settlements):
        _upload_slips(terminal, journal, report, last_sequence)
    for undo in journal.all_undos(only_waiting=True):
        try:
            _send_undo(terminal, journal, undo, generation)
        except RefusedError as error:
            report.error = error
        if (ended := journal.undo(undo.sale_id)) and not ended.waiting:
            report.undos.append(ended)


def _send_settlement(terminal: Terminal, journal: Journal, entry: SettlementEntry, generation: int) -> None:
    """Settles the sale, unless its slip still waits. If a pump has handed over more than was granted, a slip says so."""
    slip, request, lines = journal.slip(entry.sale_id), entry.request, from_messages(entry.request.lines)
    if slip is not None and not slip.recorded:
        if not slip.waiting:
            journal.finish_settlement(entry, None, generation)
        return
    basket, sealed = {it.product: it.quantity for it in lines}, request.sealed_citizen
    answer = terminal.settle(entry.sale_id, sealed, basket, program=request.program, request_id=UUID(request.request_id))
    if answer.refusal != SETTLE_REFUSAL_MORE_THAN_SOLD or slip is not None or len(lines) > 1:
        journal.finish_settlement(entry, answer, generation)
        return
    larger = Slip(
        site_code=terminal.context.site,
        device_id=terminal.context.device,
        request_id=request.sale_request_id,
        program=request.program,
        sealing_key_id=sealed.sealing_key_id,
        sealed_citizen=sealed.sealed,
    )
    larger.sold_at.FromMilliseconds(round(entry.decided_at * 1000))
    write_lines(larger, lines)
    journal.replace_settlement(entry, answer, larger, partial(sign_slip, terminal.context.key))


def _send_undo(terminal: Terminal, journal: Journal, undo: UndoEntry, generation: int) -> None:
    """Voids the sale, unless its slip still waits."""
    slip, request = journal.slip(undo.sale_id), undo.request
    if slip is None or slip.recorded:
        answer = terminal.void(undo.sale_id, request.sealed_citizen, program=request.program, request_id=UUID(request.request_id))
        # A slip that awaits confirmation is not found either, although the cluster has it.
        is_unconfirmed = slip is not None and slip.answer is not None and slip.answer.outcome == SLIP_OUTCOME_AWAITS_CONFIRMATION
        is_lost = undo.resent and answer.refusal == VOID_REFUSAL_SALE_NOT_FOUND and not is_unconfirmed
        journal.settle_undo(undo.sale_id, None if is_lost else answer, generation)
    elif not slip.waiting:
        # The slip was rejected for good. If its id belongs to another sale, a void would undo that one.
        journal.settle_undo(undo.sale_id, None, generation)


def _upload_slips(terminal: Terminal, journal: Journal, report: HandInReport, last_sequence: int) -> int:
    """Uploads those after a sequence, and returns the last one."""
    while batch := journal.start_upload(last_sequence):
        last_sequence, generation = batch[-1].slip.sequence, journal.generation
        resending = {it.slip.request_id for it in batch if it.resending}
        answers: list[UploadSlipsResponse] = []
        try:
            terminal.upload([it.slip for it in batch], answers.append)
        finally:
            report.answers += [it for it in answers if it.request_id not in resending]
            journal.settle_slips(answers, generation)
            report.resent += filter(None, (journal.slip(UUID(it.request_id)) for it in answers if it.request_id in resending))
    return last_sequence
