"""Sends what waits in a journal.

Invariants: a slip is uploaded as it was stored; one that is not accepted blocks no other; a slip is always recorded, even after
its void, so an undo is sent only when its slip has a final outcome.
"""

import logging
from dataclasses import dataclass, field
from uuid import UUID

from quorate._errors import QuorateError, RefusedError, UnavailableError
from quorate._history import History
from quorate._journal import Journal, SlipEntry, UndoEntry
from quorate._terminal import Terminal
from quorate.v1.ration_pb2 import VOID_REFUSAL_SALE_NOT_FOUND
from quorate.v1.slips_pb2 import SLIP_OUTCOME_AWAITS_CONFIRMATION, UploadSlipsResponse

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
    waiting: int = 0
    """Slips and undos that still wait."""
    error: QuorateError | None = None
    """Why some of them have no answer."""


def hand_in(terminal: Terminal, journal: Journal, history: History) -> HandInReport:
    """Sends each waiting slip and undo once, and what the cluster may have lost."""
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
    _upload_slips(terminal, journal, report)
    generation = journal.generation
    for undo in journal.all_undos(only_waiting=True):
        try:
            _send_undo(terminal, journal, undo, generation)
        except RefusedError as error:
            report.error = error
        if (ended := journal.undo(undo.sale_id)) and not ended.waiting:
            report.undos.append(ended)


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


def _upload_slips(terminal: Terminal, journal: Journal, report: HandInReport) -> None:
    last_sequence = 0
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
