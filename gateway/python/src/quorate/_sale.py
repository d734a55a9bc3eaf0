"""What a customer asks for, and what is decided. Pure."""

from dataclasses import dataclass, field
from typing import Self
from uuid import UUID

from quorate import _limits as limits
from quorate._context import Context
from quorate._errors import RefusedError
from quorate._national_id import NationalId
from quorate.v1 import ration_pb2 as ration


@dataclass(frozen=True)
class Proxy:
    """Another person buys for the citizen, on a ground that the rule allows, such as "age"."""

    ground: str
    buyer: NationalId | str | None = field(default=None, repr=False)
    """Needed only if the rule accepts the day of either person. It is never recorded."""


@dataclass(frozen=True, kw_only=True)
class Decision:
    """Whether a person may buy. It is true if it is granted."""

    reason: str | None
    """`None` if granted. Otherwise a denial reason of docs/reference/errors.md, such as "OVER_LIMIT", or "UNDONE"."""
    check_digit_fits: bool
    """If false, read the card again. It does not affect the decision."""
    verdict: ration.Verdict | None = field(default=None, repr=False)
    """The ledger's answer, with the limit and the earlier purchases. `None`: the terminal decided without a gateway."""

    @property
    def granted(self) -> bool:
        """For a sale: whether to hand over the goods."""
        return self.reason is None

    @property
    def remaining(self) -> int | None:
        """Units that the person may still buy. `None`: no gateway answered."""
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
    """The slip is dated before an earlier answer, so the clock has lost its time. See `PointOfSale.correct_time`."""


@dataclass(frozen=True)
class Order:
    """What is asked for, checked, and completed from the context."""

    citizen: NationalId
    quantity: int
    program: str
    product: str
    proxy_ground: str | None
    buyer: NationalId | None
    overrides_stored_rule: bool = False

    @classmethod
    def of(
        cls, context: Context, citizen: NationalId | str, quantity: int, program: str | None, product: str, proxy: Proxy | None
    ) -> Self:
        if isinstance(quantity, bool) or not isinstance(quantity, int) or not 1 <= quantity <= limits.QUANTITY_MAX:
            raise RefusedError(f"the quantity must be a whole number from 1 to {limits.QUANTITY_MAX}", "INVALID_QUANTITY")
        buyer = national_id(context, proxy.buyer) if proxy and proxy.buyer else None
        ground = proxy.ground if proxy else None
        return cls(national_id(context, citizen), quantity, program or context.program, product, ground, buyer)

    def fill(self, request: ration.CheckRequest | ration.RecordRequest) -> None:
        request.citizen.CopyFrom(self.citizen.message())
        request.quantity, request.program, request.product = self.quantity, self.program, self.product
        if self.proxy_ground is not None:
            request.proxy.ground = self.proxy_ground
        if self.buyer is not None:
            request.proxy.buyer.CopyFrom(self.buyer.message())


def national_id(context: Context, citizen: NationalId | str) -> NationalId:
    """Reads a text as an ID of the context's scheme."""
    return citizen if isinstance(citizen, NationalId) else NationalId(citizen, context.id_scheme)


def denial_of(verdict: ration.Verdict) -> str | None:
    """The reason of a verdict; `None` only if it is granted."""
    return None if verdict.decision == ration.DECISION_GRANTED else denial_name(verdict.reason)


def denial_name(reason: ration.DenialReason.ValueType) -> str:
    return ration.DenialReason.Name(reason).removeprefix("DENIAL_REASON_")
