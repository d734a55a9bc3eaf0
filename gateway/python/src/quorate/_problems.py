"""The sales for which the ledger may differ from what was handed over, until a person acts."""

from collections.abc import Iterable
from dataclasses import dataclass
from decimal import Decimal
from uuid import UUID

from google.protobuf.descriptor import EnumDescriptor

from quorate._journal import Journal
from quorate._settlements import SettlementEntry
from quorate.v1 import ration_pb2 as ration
from quorate.v1 import slips_pb2 as slips


@dataclass(frozen=True)
class Problem:
    """A sale that needs a person."""

    sale_id: UUID
    kind: str
    """One of "SLIP_REJECTED", "AWAITS_CONFIRMATION", "UNDONE_ELSEWHERE", "NOT_SETTLED" and "NOT_UNDONE". A later release may
    add more."""
    text: str
    """What is wrong, and what to do, in English."""


def problems(journal: Journal) -> list[Problem]:
    undos, settlements = journal.all_undos(), journal.all_settlements()
    # What else is wrong with a sale does not matter once it is undone.
    undone = {it.sale_id for it in undos if it.waiting or it.undone}
    emptied = {it.sale_id for it in settlements if it.settled and not any(Decimal(line.quantity) for line in it.request.lines)}
    found = []
    for entry in journal.all_slips():
        if entry.answer is None or entry.request_id in undone:
            continue
        if entry.answer.outcome == slips.SLIP_OUTCOME_REJECTED:
            why = entry.answer.detail or _name(slips.SlipRejection.DESCRIPTOR, entry.answer.rejection)
            found.append(Problem(entry.request_id, "SLIP_REJECTED", f"its slip is rejected ({why}): tell an operator"))
        elif entry.answer.outcome == slips.SLIP_OUTCOME_AWAITS_CONFIRMATION:
            found.append(
                Problem(entry.request_id, "AWAITS_CONFIRMATION", "its slip does not count yet: ask an operator to confirm it")
            )
        elif entry.answer.HasField("undone_at") and entry.request_id not in emptied:
            text = "it was undone elsewhere, so its slip does not count: if the customer has kept the goods, tell an operator"
            found.append(Problem(entry.request_id, "UNDONE_ELSEWHERE", text))
    for settlement in settlements:
        if settlement.failed and settlement.sale_id not in undone:
            found.append(Problem(settlement.sale_id, "NOT_SETTLED", f"{_failure(settlement)}: ask an operator to correct it"))
    for undo in undos:
        if undo.answer is not None and undo.sale_id not in undone and undo.sale_id not in emptied:
            why = _name(ration.VoidRefusal.DESCRIPTOR, undo.answer.refusal)
            found.append(Problem(undo.sale_id, "NOT_UNDONE", f"it still counts ({why}): ask an operator to undo it"))
    return found


def _failure(settlement: SettlementEntry) -> str:
    answer = settlement.answer
    if answer is None:
        return "it is not settled (not accepted)"
    why = _name(ration.SettleRefusal.DESCRIPTOR, answer.refusal)
    state = "was settled before" if answer.refusal == ration.SETTLE_REFUSAL_ALREADY_SETTLED else "is not settled"
    if not answer.lines or answer.refusal == ration.SETTLE_REFUSAL_ALREADY_VOIDED:
        return f"it {state} ({why})"
    return f"it {state} ({why}); the ledger counts {_goods(answer.lines)}, but {_goods(settlement.request.lines)} was handed over"


def _goods(lines: Iterable[ration.Line | ration.LineBalance]) -> str:
    return " and ".join(f"{it.quantity} of {it.product}" if it.product else it.quantity for it in lines)


def _name(enum: EnumDescriptor, value: int) -> str:
    """Without the two words of its prefix. A later release may add values."""
    known = enum.values_by_number.get(value)
    return str(known.name.split("_", 2)[2]) if known else f"reason {value}"
