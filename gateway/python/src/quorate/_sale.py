"""What a customer asks for, and what is decided. Pure."""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from decimal import Decimal
from typing import Self
from uuid import UUID

from quorate._errors import RefusedError
from quorate._id_reader import IdReader
from quorate._national_id import NationalId
from quorate._quantity import Goods, Line, lines_of, messages, needs_lines
from quorate.v1 import ration_pb2 as ration


@dataclass(frozen=True)
class Proxy:
    """Another person buys for the citizen, on a ground that the rule allows, such as "age"."""

    ground: str
    buyer: NationalId | str | None = field(default=None, repr=False)
    """Needed only if the rule accepts the day of either person. It is never recorded."""


@dataclass(frozen=True, kw_only=True)
class Standing:
    """How much of one limit a holder has left: an amount in the program's unit, or visits."""

    limit: ration.Limit
    allowed: Decimal
    remaining: Decimal
    window_start: datetime
    window_end: datetime
    """Exclusive."""
    tightest: bool
    """Whether it leaves the least of the first line."""


@dataclass(frozen=True, kw_only=True)
class Decision:
    """Whether a person may buy. It is true if it is granted."""

    reason: str | None
    """`None` if granted. Otherwise a denial reason of docs/reference/errors.md, such as "OVER_LIMIT". A repeated sale
    may also be "UNDONE" or "SETTLED"."""
    check_digit_fits: bool
    """If false, let the clerk compare the number with the card: a sale needs `id_confirmed`."""
    verdict: ration.Verdict | None = field(default=None, repr=False)
    """The ledger's answer, with the limit and the earlier purchases. `None`: the terminal decided without a gateway."""
    detail: str | None = None
    """Says more than `reason`, such as "NOT_ENTITLED", "CARD_NOT_VALID" or "NOT_OWN_SITE". With "PERIOD_IN_DOUBT", only this
    machine's clock shows that a new ration is due: let the clerk check the date, and sell with `override_stored_rule`."""
    lines: tuple[Line, ...] = ()
    """What is granted, what was asked for if it is denied, or what was handed over if it is "SETTLED". With `or_less`, hand over
    no more than is granted."""

    @property
    def standings(self) -> list[Standing]:
        """Every limit that applies to the holder. Empty without a gateway, and if the program is not extended."""
        return [
            Standing(
                limit=it.limit,
                allowed=Decimal(it.allowed),
                remaining=Decimal(it.remaining),
                window_start=it.window_start.ToDatetime(UTC),
                window_end=it.window_end.ToDatetime(UTC),
                tightest=it.tightest,
            )
            for it in (self.verdict.standings if self.verdict else ())
        ]

    @property
    def granted(self) -> bool:
        """For a sale: whether to hand over the goods."""
        return self.reason is None

    @property
    def remaining(self) -> int | None:
        """Whole units that the person may still buy; `lines` has the decimals. `None`: no gateway answered."""
        return None if self.verdict is None else self.verdict.remaining

    def __bool__(self) -> bool:
        return self.granted


@dataclass(frozen=True, kw_only=True)
class Sale(Decision):
    """The result of selling."""

    request_id: UUID
    """Names the sale, for example to undo it."""
    repeated: bool = False
    """Whether this request was decided before, and this is the same answer again."""
    on_paper: bool = False
    """Whether it was sold on a slip, which is in the journal."""
    time_is_wrong: bool = False
    """The slip is dated before the last answer, or later than it can be. See `PointOfSale.correct_time`."""


@dataclass(frozen=True)
class Order:
    """What is asked for, checked, and completed from the context."""

    citizen: NationalId
    lines: tuple[Line, ...]
    program: str
    proxy_ground: str | None
    buyer: NationalId | None
    or_less: bool
    exception: str
    overrides_stored_rule: bool = False

    @classmethod
    def of(
        cls,
        ids: IdReader,
        citizen: NationalId | str,
        goods: Goods,
        program: str | None,
        product: str,
        proxy: Proxy | None,
        or_less: bool,
        exception: str,
    ) -> Self:
        lines, program = lines_of(goods, product), ids.program(program)
        if or_less and len(lines) > 1:
            raise RefusedError("`or_less` is for a sale of one product", "INVALID_FIELD", "or_less")
        buyer = ids.read(proxy.buyer, program) if proxy and proxy.buyer else None
        return cls(ids.read(citizen, program), lines, program, proxy.ground if proxy else None, buyer, or_less, exception)

    def require_right_ids(self, *, is_confirmed: bool = True) -> None:
        """A mistyped ID would get a ration of its own, and a mistyped proxy another day. A check needs no confirmation."""
        self.citizen._require_check_digit(is_confirmed=is_confirmed)
        if self.buyer is not None:
            self.buyer._require_check_digit(is_confirmed=is_confirmed, whose="the buyer's ID")

    def fill(self, request: ration.CheckRequest | ration.RecordRequest) -> None:
        request.citizen.CopyFrom(self.citizen.message())
        request.program, request.or_less, request.exception = self.program, self.or_less, self.exception
        if needs_lines(self.lines):
            request.lines.extend(messages(self.lines))
        else:
            request.quantity, request.product = int(self.lines[0].quantity), self.lines[0].product
        if self.proxy_ground is not None:
            request.proxy.ground = self.proxy_ground
        if self.buyer is not None:
            request.proxy.buyer.CopyFrom(self.buyer.message())

    def decided_by(self, verdict: ration.Verdict) -> Decision:
        lines = tuple(Line(it.product, Decimal(it.quantity), Decimal(it.remaining or 0)) for it in verdict.lines)
        # A later release may add details.
        is_known = verdict.detail and verdict.detail in ration.DenialDetail.values()
        return Decision(
            reason=denial_of(verdict),
            check_digit_fits=self.citizen.check_digit_fits,
            verdict=verdict,
            detail=ration.DenialDetail.Name(verdict.detail).removeprefix("DENIAL_DETAIL_") if is_known else None,
            lines=lines or (replace(self.lines[0], remaining=Decimal(verdict.remaining)),),
        )


def sale_of(decision: Decision, request_id: UUID) -> Sale:
    return Sale(**vars(decision), request_id=request_id)


def denial_of(verdict: ration.Verdict) -> str | None:
    """The reason of a verdict; `None` only if it is granted."""
    return None if verdict.decision == ration.DECISION_GRANTED else denial_name(verdict.reason)


def denial_name(reason: ration.DenialReason.ValueType) -> str:
    return ration.DenialReason.Name(reason).removeprefix("DENIAL_REASON_")
