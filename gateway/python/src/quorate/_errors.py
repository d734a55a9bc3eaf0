"""Why a call has no answer. A denial is an answer, not an error. No error contains a national ID."""

from typing import Literal
from uuid import UUID


class QuorateError(Exception):
    """The base of all errors of this package. They can be pickled, so a worker process can pass them to its parent."""

    def __reduce__(self) -> tuple[object, ...]:
        # The default would call `__init__` with the message alone.
        return _without_init, (type(self), self.args), vars(self)


class ContextError(QuorateError):
    """The context file, or a file that it names, cannot be used."""


class JournalError(QuorateError):
    """The journal of slips cannot be opened, read or written."""


class RefusedError(QuorateError):
    """The request is wrong or not allowed. Nothing was recorded, and repeating it does not help.

    `reason` is a name of docs/reference/errors.md, or the gRPC code if the gateway gave none. `field` names the invalid field.
    """

    def __init__(self, message: str, reason: str, field: str | None = None) -> None:
        super().__init__(message)
        self.reason = reason
        self.field = field


class InvalidIdError(RefusedError):
    """The number cannot be an ID of its scheme, or the text is not that of a valid card. See also `UnconfirmedIdError`."""

    def __init__(self, message: str, fault: Literal["shape", "impossible-date", "future-date", "check-digit", "card"]) -> None:
        super().__init__(message, "INVALID_CITIZEN_ID")
        self.fault = fault


class UnconfirmedIdError(InvalidIdError):
    """The check digit of a Korean number does not match. It is mistyped, or it was issued without a check digit.

    Let the clerk compare the number with the card. If it is right, sell again with `id_confirmed=True`.
    """

    def __init__(self, whose: str = "the ID") -> None:
        super().__init__(f"the check digit of {whose} does not match: compare it with the card, and confirm it", "check-digit")


class UnavailableError(QuorateError):
    """There was no answer in time. Nothing was recorded.

    `reason` is that of the last error, or `None` if no gateway was reached. `retry_after` is the delay in seconds that the
    gateway asked for.
    """

    def __init__(self, message: str, reason: str | None = None, retry_after: float | None = None) -> None:
        super().__init__(message)
        self.reason = reason
        self.retry_after = retry_after


class OutcomeUnknownError(QuorateError):
    """The request may have been recorded. Repeat it with `request_id`: that is safe, and returns the outcome.

    `cause` is the last error.
    """

    def __init__(self, request_id: UUID, cause: RefusedError | UnavailableError) -> None:
        super().__init__(f"it is unknown whether {request_id} was recorded: {cause}")
        self.request_id = request_id
        self.cause = cause


def cause_of(error: QuorateError | None) -> QuorateError | None:
    """The error of the last attempt."""
    return error.cause if isinstance(error, OutcomeUnknownError) else error


def _without_init(kind: type[QuorateError], arguments: tuple[object, ...]) -> QuorateError:
    return kind.__new__(kind, *arguments)
