"""Turns `host:port` into the addresses to dial.

gRPC's own look-up ends with its channel, so a slow name server would fail every attempt. Here a look-up outlives the attempt
that started it, and its result is kept: while the name server is slow or down, the last addresses are used. That is safe,
because the certificate identifies the gateway.
"""

import ipaddress
import socket
import threading
import time

from quorate import _limits as limits


class NoAddressError(Exception):
    """No look-up of a name has succeeded so far."""


class Name:
    """One `host:port`, in one process. Threads may share it."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._host, _, self._port = address.rpartition(":")
        self._changed = threading.Condition()
        self._target: str | None = None
        self._looking_since: float | None = None
        self._ended = 0
        self._failure = ""

    def target(self, timeout: float) -> str:
        """Starts a look-up unless one is running, and returns a target for gRPC. It can raise `NoAddressError`."""
        if _is_numeric(self._host):
            return f"dns:///{self._address}"
        with self._changed:
            if self._looking_since is None:
                threading.Thread(target=self._look_up, name="quorate-look-up", daemon=True).start()
                self._looking_since = time.monotonic()
            if self._target is not None:
                timeout = min(timeout, self._looking_since + limits.LOOKUP_GRACE_SECONDS - time.monotonic())
            ended = self._ended
            has_ended = self._changed.wait_for(lambda: self._ended > ended, timeout)
            if self._target is None:
                why = f"failed: {self._failure}" if has_ended else "has no answer yet"
                raise NoAddressError(f"the look-up of {self._host} {why}; check the name and the name servers of this machine")
            return self._target

    def _look_up(self) -> None:
        target, failure = None, "it has no address"
        try:
            found = socket.getaddrinfo(self._host, int(self._port), type=socket.SOCK_STREAM)
            target = _target([str(it[4][0]) for it in found], self._port)
        except (OSError, ValueError, OverflowError) as error:
            failure = str(error)
        finally:
            with self._changed:
                self._target, self._failure, self._looking_since = target or self._target, failure, None
                self._ended += 1
                self._changed.notify_all()


def _is_numeric(host: str) -> bool:
    try:
        ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return False
    return True


def _target(addresses: list[str], port: str) -> str | None:
    """gRPC tries them in their order. A target has one family, so IPv4 is mapped into IPv6 if there are both."""
    if any(":" in it for it in addresses):
        return "ipv6:" + ",".join(f"[{it if ':' in it else f'::ffff:{it}'}]:{port}" for it in addresses)
    return "ipv4:" + ",".join(f"{it}:{port}" for it in addresses) if addresses else None
