"""The gRPC channels of one process: which gateway is in use, and how it is dialled.

Invariant: a channel is closed only when no call uses it, so one thread's failure cancels no call of another.
"""

import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

import grpc

from quorate import _limits as limits

_OPTIONS = (
    # The name in the certificate of every gateway, whatever its address is.
    ("grpc.ssl_target_name_override", "gateway.quorate.internal"),
    # gRPC's own retries would hide attempts that may have been carried out.
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    # A new channel dials at once, and does not inherit the backoff of an old one.
    ("grpc.use_local_subchannel_pool", 1),
    # Despite its name, this limits the time to connect.
    ("grpc.min_reconnect_backoff_ms", int(limits.CONNECT_SECONDS * 1000)),
)


@dataclass(eq=False)
class Link:
    """A channel to one gateway."""

    gateway: str
    channel: grpc.Channel
    users: int = 0


class Channels:
    """Threads may share it."""

    def __init__(self, gateways: Sequence[str], ca: bytes) -> None:
        self._gateways = gateways
        self._credentials = grpc.ssl_channel_credentials(ca)
        self._lock = threading.Lock()
        self._in_use = 0
        self._link: Link | None = None

    @contextmanager
    def current(self) -> Iterator[Link]:
        """The link to the gateway in use, for one attempt."""
        with self._lock:
            if self._link is None:
                gateway = self._gateways[self._in_use]
                self._link = Link(gateway, grpc.secure_channel(f"dns:///{gateway}", self._credentials, _OPTIONS))
            link = self._link
            link.users += 1
        try:
            yield link
        finally:
            self._release(link)

    def leave(self, link: Link) -> bool:
        """Moves on to the next gateway, from a link that the caller uses. False: another thread has done so already."""
        with self._lock:
            if link is not self._link:
                return False
            self._link, self._in_use = None, (self._in_use + 1) % len(self._gateways)
            return True

    def close(self) -> None:
        with self._lock:
            link, self._link = self._link, None
            if link is None:
                return
            link.users += 1
        self._release(link)

    def _release(self, link: Link) -> None:
        with self._lock:
            link.users -= 1
            is_unused = link.users == 0 and link is not self._link
        if is_unused:
            link.channel.close()
