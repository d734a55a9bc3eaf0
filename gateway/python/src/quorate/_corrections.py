"""Stores settlements and undos, before any gateway is asked. It calls none.

Invariants: the buyer of a sale that the journal knows is taken from there, so no ID is needed and none can be mistyped; a sale
is settled once.
"""

from dataclasses import replace
from decimal import Decimal
from uuid import UUID

from quorate._context import Context
from quorate._errors import RefusedError
from quorate._journal import Journal, UndoEntry
from quorate._memory import Memory
from quorate._national_id import NationalId
from quorate._products import named_as, require_sellable
from quorate._quantity import Line, from_messages
from quorate._sale import Order
from quorate._settlements import SettlementEntry, settle_request
from quorate._signing import holder_tag, is_other_holder, seal, sign_slip
from quorate._slip import read_lines, sealed_of, write_lines
from quorate._visits import Visit, window_end
from quorate.v1.ration_pb2 import SealedCitizen
from quorate.v1.slips_pb2 import Slip


class Corrections:
    """Its methods can raise `JournalError`."""

    def __init__(self, context: Context, journal: Journal, memory: Memory) -> None:
        self._context = context
        self._journal = journal
        self._memory = memory

    def program_of(self, sale_id: UUID) -> str | None:
        """The program of a sale that the journal knows."""
        known = self._as_slip(sale_id) or self._journal.visits.get(sale_id) or self._journal.open_sales.found(sale_id)
        return known.program if known else None

    def settle(self, sale_id: UUID, citizen: NationalId | None, lines: tuple[Line, ...], program: str) -> SettlementEntry:
        with self._journal.atomically():
            earlier = self._journal.settlement(sale_id)
            if earlier is None or earlier.failed:
                self._take_over(sale_id, citizen, program)
                self._store_settlement(sale_id, self._buyer(sale_id, citizen), lines, program)
            elif self._named(lines, kept := from_messages(earlier.request.lines), program) != kept:
                raise RefusedError("the sale is settled with other quantities", "REQUEST_ID_CONFLICT")
            stored = self._journal.settlement(sale_id)
        assert stored is not None, "it was stored or found in the same transaction"
        return stored

    def undo(self, sale_id: UUID, citizen: NationalId | None, program: str) -> UndoEntry:
        with self._journal.atomically():
            if not self._is_undone(sale_id):
                self._take_over(sale_id, citizen, program)
                visit = self._journal.visits.get(sale_id)
                is_remembered = bool(citizen and visit and visit.holder == holder_tag(self._context.key, citizen))
                has_own_id = is_remembered or self._journal.open_sales.slip(sale_id) is not None
                self._journal.add_undo(sale_id, program, self._buyer(sale_id, citizen), has_own_id=has_own_id)
            stored = self._journal.undo(sale_id)
        assert stored is not None, "it was stored or found in the same transaction"
        return stored

    def abandon(self, order: Order, sale_id: UUID) -> None:
        """Takes back a sale that may have been recorded, and of which nothing is handed over."""
        with self._journal.atomically():
            # If an earlier call with this id was granted, its goods may have been handed over.
            was_granted = self._journal.slip(sale_id) or ((visit := self._journal.visits.get(sale_id)) and visit.lines)
            if was_granted or self._journal.settlement(sale_id) or self._is_undone(sale_id):
                return
            # A settlement has 24 hours to arrive, and a void only the rest of the day.
            if (asked := self._journal.open_sales.slip(sale_id)) is not None:
                nothing = tuple(replace(it, quantity=Decimal(0)) for it in read_lines(asked))
                self._journal.add_settlement(
                    settle_request(sale_id, order.program, sealed_of(asked), nothing), self._memory.now()
                )
            else:
                self._journal.add_undo(sale_id, order.program, self._buyer(sale_id, order.citizen), has_own_id=True)

    def _take_over(self, sale_id: UUID, citizen: NationalId | None, program: str) -> None:
        """Makes a visit of a sale that the journal does not have. The settlement or undo that follows sets its lines."""
        journal, now = self._journal, self._memory.now()
        if citizen is None or self._as_slip(sale_id) or journal.visits.get(sale_id):
            return
        holder = holder_tag(self._context.key, citizen)
        answer = journal.visits.customer(program, holder, now).answer
        # If the ledger has never listed the sale here, its time is not known.
        at = next((it.sold_at.ToMilliseconds() / 1000 for it in answer.purchases if it.request_id == str(sale_id)), now)
        if (found := journal.open_sales.found(sale_id)) is not None:
            at = found.sold_at.timestamp()
        visit = Visit(sale_id=sale_id, program=program, holder=holder, sold_at=at, lines=(), taken_over=True)
        journal.visits.keep(visit, window_end(self._memory.periods(program), at))

    def _store_settlement(self, sale_id: UUID, buyer: SealedCitizen, lines: tuple[Line, ...], program: str) -> None:
        slip, visit = self._as_slip(sale_id), self._journal.visits.get(sale_id)
        sold = read_lines(slip) if slip else visit.lines if visit else self._journal.open_sales.granted(sale_id)
        named = self._named(lines, sold, program) if sold else lines
        if named is None:
            raise RefusedError("name the products of the sale, and no others", "INVALID_FIELD", "lines")
        require_sellable(program, named, self._memory.login, is_extended=True)
        is_nothing, is_undone = not any(it.quantity for it in named), self._is_undone(sale_id)
        if is_undone and not is_nothing:
            raise RefusedError("the sale is undone", "REQUEST_ID_CONFLICT")
        is_held = self._journal.release_slip(sale_id)
        if is_held and is_nothing:
            # A slip cannot say that nothing was handed over.
            self._journal.add_undo(sale_id, program, buyer, has_own_id=True)
        elif is_held and slip:
            write_lines(slip, named)
            sign_slip(self._context.key, slip)
            self._journal.replace_slip(slip)
        self._journal.add_settlement(
            settle_request(sale_id, program, buyer, named), self._memory.now(), on_slip=is_held or is_undone
        )

    def _named(self, lines: tuple[Line, ...], sold: tuple[Line, ...], program: str) -> tuple[Line, ...] | None:
        """As `named_as`, but the only product of a sale need not be named."""
        if len(lines) == len(sold) == 1 and not lines[0].product:
            return (Line(sold[0].product, lines[0].quantity),)
        return named_as(lines, sold, program, self._memory.login)

    def _is_undone(self, sale_id: UUID) -> bool:
        undo = self._journal.undo(sale_id)
        return undo is not None and (undo.waiting or undo.undone)

    def _as_slip(self, sale_id: UUID) -> Slip | None:
        entry = self._journal.slip(sale_id)
        return entry.slip if entry else self._journal.open_sales.slip(sale_id)

    def _buyer(self, sale_id: UUID, citizen: NationalId | None) -> SealedCitizen:
        if (slip := self._as_slip(sale_id)) is not None:
            visit = self._journal.visits.get(sale_id)
            if citizen and visit and is_other_holder(visit.holder, holder_tag(self._context.key, citizen)):
                raise RefusedError("this is not the ID or card of that sale", "INVALID_CITIZEN_ID", "citizen")
            return sealed_of(slip)
        if citizen is None:
            raise RefusedError("the journal does not have this sale's buyer, so the ID is needed", "INVALID_FIELD", "citizen")
        return seal(citizen, sale_id, self._memory.sealing_key(self._context))
