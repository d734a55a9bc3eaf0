"""Sends what waits in a journal.

Invariants: a slip is uploaded as it was stored; one that is not accepted blocks no other; a slip is always recorded, even after
its void, so an undo is sent only when its slip has a final outcome.
"""

from dataclasses import dataclass, field
from uuid import UUID

from quorate._errors import QuorateError, RefusedError
from quorate._journal import Journal, UndoEntry
from quorate._terminal import Terminal
from quorate.v1.slips_pb2 import UploadSlipsResponse


@dataclass(kw_only=True)
class HandInReport:
    """The result of `PointOfSale.hand_in`."""

    answers: list[UploadSlipsResponse] = field(default_factory=list)
    """The answers to slips, in the order in which they arrived."""
    undos: list[UndoEntry] = field(default_factory=list)
    """The undos that have ended."""
    waiting: int = 0
    """Slips and undos that still wait."""
    error: QuorateError | None = None
    """Why some of them have no answer."""


def hand_in(terminal: Terminal, journal: Journal) -> HandInReport:
    """Sends each waiting slip and undo once."""
    report = HandInReport()
    try:
        _upload_slips(terminal, journal, report)
        for undo in journal.all_undos(only_waiting=True):
            try:
                _send_undo(terminal, journal, undo)
            except RefusedError as error:
                report.error = error
            if (ended := journal.undo(undo.sale_id)) and not ended.waiting:
                report.undos.append(ended)
        journal.drop_finished()
    except QuorateError as error:
        report.error = error
    report.waiting = journal.waiting()
    return report


def _send_undo(terminal: Terminal, journal: Journal, undo: UndoEntry) -> None:
    """Voids the sale, unless its slip still waits."""
    slip, request = journal.slip(undo.sale_id), undo.request
    if slip is None or slip.recorded:
        answer = terminal.void(undo.sale_id, request.sealed_citizen, program=request.program, request_id=UUID(request.request_id))
        journal.settle_undo(undo.sale_id, answer)
    elif not slip.waiting:
        # The slip was rejected for good. If its id belongs to another sale, a void would undo that one.
        journal.settle_undo(undo.sale_id, None)


def _upload_slips(terminal: Terminal, journal: Journal, report: HandInReport) -> None:
    last_sequence = 0
    while batch := journal.start_upload(last_sequence):
        last_sequence, answered_before = batch[-1].sequence, len(report.answers)
        try:
            terminal.upload(batch, report.answers.append)
        finally:
            journal.settle_slips(report.answers[answered_before:])
