"""The calls of a registration portal, with only HTTPS and JSON; see docs/operating/registration.md.

    portal.py DIRECTORY PROGRAM SCHEME register ID CLASS     registers a holder, and prints the result, their card and its serial
    portal.py DIRECTORY PROGRAM SCHEME card ID               prints the card again
    portal.py DIRECTORY PROGRAM SCHEME replace ID SERIAL     blocks the card with this serial, and prints the next one

DIRECTORY has the files that `quorate pki issue integration` wrote. A real portal calls `Portal` from its web pages, after it has
made sure that its user is the holder.
"""

import json
import socket
import ssl
import sys
import time
import tomllib
from http.client import HTTPConnection, HTTPException
from itertools import cycle
from pathlib import Path
from typing import Any

Json = dict[str, Any]

# The name in the certificate of every gateway.
GATEWAY_NAME = "gateway.quorate.internal"
TIMEOUT_SECONDS = 10
# How long a user waits before the portal asks them to try again later.
GIVE_UP_SECONDS = 30
# Rejected under load or beyond the rate limit, unavailable, or without a known outcome.
RETRIED_STATUSES = {429, 500, 503, 504}


class PortalError(Exception):
    """The call was refused, or no gateway answered in time."""


class Portal:
    """Serves one program. Each thread needs its own."""

    def __init__(self, directory: Path, program: str, scheme: str) -> None:
        self.program, self.scheme = program, scheme
        context = tomllib.loads((directory / "context.toml").read_text())
        self.gateways = cycle(context["gateways"])
        self.tls = ssl.create_default_context(cafile=directory / "ca.pem")
        certificate, key = ((directory / name).resolve(strict=True) for name in ("integration.pem", "integration.key"))
        self.tls.load_cert_chain(certificate, key)
        self.connection: HTTPConnection | None = None

    def register(self, number: str, holder_class: str) -> Json:
        return self.call("RegisterHolder", number, holder_class=holder_class)

    def card(self, number: str) -> Json:
        return self.call("GetCard", number)

    def replace(self, number: str, lost_serial: int) -> Json:
        """Put the serial from `card` into the form that the user submits. A second click then cannot block the new card."""
        return self.call("ReplaceLostCard", number, lost_serial=lost_serial)

    def call(self, method: str, number: str, **fields: object) -> Json:
        """Every call is idempotent, so it is repeated until it has an answer."""
        body = json.dumps({"citizen": {"scheme": self.scheme, "number": number}, "program": self.program, **fields})
        give_up_at = time.monotonic() + GIVE_UP_SECONDS
        while True:
            try:
                status, delay, answer = self.send(method, body)
            except (OSError, HTTPException) as error:
                self.connection = None
                status, delay, answer = 503, 1, {"message": f"no gateway answers: {error}"}
            if status == 200:
                return answer
            if status not in RETRIED_STATUSES or time.monotonic() + delay > give_up_at:
                raise PortalError(answer["message"])
            time.sleep(delay)

    def send(self, method: str, body: str) -> tuple[int, int, Json]:
        """Returns the status, the seconds to wait before another attempt, and the answer."""
        if self.connection is None:
            host, _, port = next(self.gateways).rpartition(":")
            plain = socket.create_connection((host.strip("[]"), int(port)), TIMEOUT_SECONDS)
            self.connection = HTTPConnection(GATEWAY_NAME)
            # It must not connect again by itself, which it would do without TLS.
            self.connection.auto_open = False
            self.connection.sock = self.tls.wrap_socket(plain, server_hostname=GATEWAY_NAME)
        self.connection.request("POST", f"/quorate.v1.Registration/{method}", body, {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        return response.status, int(response.getheader("Retry-After", "1")), json.load(response)


def main(arguments: list[str]) -> None:
    match arguments:
        case [directory, program, scheme, "register", number, holder_class]:
            answer = Portal(Path(directory), program, scheme).register(number, holder_class)
        case [directory, program, scheme, "card", number]:
            answer = Portal(Path(directory), program, scheme).card(number)
        case [directory, program, scheme, "replace", number, serial] if serial.isdecimal():
            answer = Portal(Path(directory), program, scheme).replace(number, int(serial))
        case _:
            sys.exit(__doc__)
    print(answer["result"])
    if card := answer.get("card"):
        print(card["text"])
        print("serial", card.get("serial", 0))


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except (PortalError, OSError) as error:
        sys.exit(f"portal: {error}")
