"""The gRPC channels of one process: which gateway is in use, and how it is dialled.

Invariant: a channel is closed only when no call uses it, so one thread's failure cancels no call of another.
"""

import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field

import grpc

from quorate import _limits as limits
from quorate._names import Name

_OPTIONS = (
    # The name in the certificate of every gateway, whatever its address is.
    ("grpc.ssl_target_name_override", "gateway.quorate.internal"),
    # gRPC's own retries would hide attempts that may have been carried out.
    ("grpc.enable_retries", 0),
    # A proxy in the environment is usually meant for other hosts.
    ("grpc.enable_http_proxy", 0),
    # A new channel dials at once, and does not inherit the backoff of an old one.
    ("grpc.use_local_subchannel_pool", 1),
)


@dataclass(eq=False)
class Link:
    """A channel to one gateway."""

    gateway: str
    channel: grpc.Channel | None = None
    """`None` until its address is known."""
    users: int = 0
    dialled_at: float = field(default_factory=time.monotonic)
    answered_at: float | None = None
    """Monotonic time of the last answer."""

    @property
    def is_idle(self) -> bool:
        return time.monotonic() - (self.answered_at or self.dialled_at) > limits.IDLE_SECONDS


class Channels:
    """Threads may share it. `proxy` is the `host:port` of an HTTP proxy, which then looks up the gateways."""

    def __init__(self, gateways: Sequence[str], ca: bytes, proxy: str | None) -> None:
        self._gateways = gateways
        self._proxy = proxy
        self._names = {it: Name(it) for it in ([proxy] if proxy else gateways)}
        self._credentials = grpc.ssl_channel_credentials(ca)
        self._lock = threading.Lock()
        self._in_use = 0
        self._closed_at = 0.0
        self._link: Link | None = None

    @contextmanager
    def current(self) -> Iterator[Link]:
        """The link to the gateway in use. Its channel stays open until the end of the block."""
        with self._lock:
            if self._link is None:
                self._link = Link(self._gateways[self._in_use])
            link = self._link
            link.users += 1
        try:
            yield link
        finally:
            self._release(link)

    def channel(self, link: Link, timeout: float, connect_seconds: float) -> grpc.Channel:
        """The channel of a link that the caller uses. Raises `NoAddressError` if no address is known within `timeout`."""
        if link.channel is not None:
            return link.channel
        target = self._names[self._proxy or link.gateway].target(timeout)
        # With the option `grpc.http_proxy`, gRPC would look the proxy up itself, and let `no_proxy` overrule the context.
        tunnel = (("grpc.http_connect_server", link.gateway),) if self._proxy else ()
        # Despite its name, this limits the time to connect.
        connect = ("grpc.min_reconnect_backoff_ms", int(connect_seconds * 1000))
        with self._lock:
            if link.channel is None:
                link.channel = grpc.secure_channel(target, self._credentials, (*_OPTIONS, *tunnel, connect))
                link.dialled_at = time.monotonic()
            return link.channel

    def answered(self, link: Link) -> None:
        """Notes an answer on a link that the caller uses. One that was left is taken back, unless its successor works."""
        with self._lock:
            link.answered_at, successor = time.monotonic(), self._link
            if (successor and successor.answered_at) or link.dialled_at < self._closed_at:
                return
            self._link, self._in_use = link, self._gateways.index(link.gateway)
            if successor is None:
                return
            successor.users += 1
        self._release(successor)

    def leave(self, link: Link) -> bool:
        """Moves on to the next gateway, from a link that the caller uses. False: another thread has done so already."""
        with self._lock:
            if link is not self._link:
                return False
            self._link, self._in_use = None, (self._in_use + 1) % len(self._gateways)
            return True

    def close(self) -> None:
        with self._lock:
            link, self._link, self._closed_at = self._link, None, time.monotonic()
            if link is None:
                return
            link.users += 1
        self._release(link)

    def _release(self, link: Link) -> None:
        with self._lock:
            link.users -= 1
            is_unused = link.users == 0 and link is not self._link
        if is_unused and link.channel is not None:
            link.channel.close()
