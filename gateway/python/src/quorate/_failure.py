"""What a gRPC error means for a request. Pure.

Invariant: a request counts as not done only if no connection was made or the gateway said so.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import cast

import grpc
from google.protobuf.message import DecodeError
from google.rpc.error_details_pb2 import ErrorInfo, RetryInfo
from google.rpc.status_pb2 import Status

from quorate import _limits as limits
from quorate._errors import RefusedError, UnavailableError

_DOMAIN = "quorate.v1"
_MAYBE_DONE = {"OUTCOME_UNKNOWN", "INTERNAL"}
# With these codes, a server refuses a call before it does anything.
_REFUSALS = {"INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED", "UNAUTHENTICATED", "UNIMPLEMENTED"}
# gRPC has no code for a call that found no connection. If these words change, such a call counts as maybe done, which is safe.
_NOT_CONNECTED = ("failed to connect to all addresses", "errors resolving", "DNS resolution failed")


@dataclass(frozen=True)
class Failure:
    """One failed attempt."""

    error: RefusedError | UnavailableError
    maybe_done: bool = False
    """False only if it is certain that the attempt changed nothing."""
    retryable: bool = False
    """Whether the same request may be sent again."""
    unreachable: bool = False
    """Whether to try another gateway: this one cannot be reached or cannot sell."""
    retry_after: float = 0.0
    """The delay that the gateway asked for, in seconds."""

    def found_no_shard(self, seconds: float) -> bool:
        """Whether the gateway has got no answer from the shard, in an attempt that took so long. Another gateway might."""
        if self.error.reason == "DEADLINE_PASSED":
            return seconds >= limits.CONNECT_SECONDS
        return self.error.reason in {"OUTCOME_UNKNOWN", "SHARD_UNAVAILABLE"}


def judge(error: grpc.RpcError, gateway: str) -> Failure:
    """Interprets the error of a call to this gateway."""
    code = error.code().name
    words = error.details() or code
    info, retry_after = _details(error)
    if info is not None:
        maybe_done = info.reason in _MAYBE_DONE
        if retry_after is None and not maybe_done:
            return Failure(RefusedError(words, info.reason, info.metadata.get("field")))
        return Failure(
            UnavailableError(words, info.reason, retry_after),
            maybe_done=maybe_done,
            retryable=retry_after is not None,
            unreachable="gateway_not_ready" in info.metadata,
            retry_after=retry_after or 0.0,
        )
    if code in _REFUSALS:
        return Failure(RefusedError(f"gateway {gateway}: {words}", code))
    never_sent = code == "UNAVAILABLE" and words.startswith(_NOT_CONNECTED)
    return unreachable(words, gateway, maybe_done=not never_sent)


def unreachable(why: str, gateway: str, *, maybe_done: bool) -> Failure:
    """An attempt that this gateway has not answered."""
    return Failure(UnavailableError(f"gateway {gateway}: {why}"), maybe_done=maybe_done, retryable=True, unreachable=True)


def _details(error: grpc.RpcError) -> tuple[ErrorInfo | None, float | None]:
    """The reason that a gateway gave, and its delay in seconds."""
    info, retry = ErrorInfo(), RetryInfo()
    # The published types of gRPC do not say that these are pairs.
    trailers = dict(cast("Iterable[tuple[str, bytes]]", error.trailing_metadata() or ()))
    try:
        for detail in Status.FromString(trailers.get("grpc-status-details-bin", b"")).details:
            detail.Unpack(info)
            detail.Unpack(retry)
    except DecodeError:
        return None, None
    delay = retry.retry_delay.ToTimedelta().total_seconds() if retry.HasField("retry_delay") else None
    return (info if info.domain == _DOMAIN else None), delay
