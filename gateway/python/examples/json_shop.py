"""A shop that sells with only HTTPS, JSON and the package `cryptography`; see docs/terminals/https-and-json.md.

It sells only what the ledger has granted, and so nothing in an outage. Run it in a directory with `shop.json`. It reads one
customer a line, `ID QUANTITY`, and answers `sold` or `refused`. With the scheme CARD, the ID is the text of a card.

If the check digit of a number does not match, the clerk compares it with the card, and repeats the line with `!` at its end.
After a sale that got no answer, the clerk repeats the line with the request id of that sale at its end, so that it counts once.
If the customer has left by then, the sale must be voided.
"""

import json
import socket
import ssl
import sys
import time
from base64 import b64decode, b64encode
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from select import select
from typing import Any
from uuid import uuid4

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key

Json = dict[str, Any]

# The name in the certificate of every gateway.
GATEWAY_NAME = "gateway.quorate.internal"
# The gateway's own 5 seconds, and the time of a slow line.
TIMEOUT_SECONDS = 10
# After these, the sale may be recorded.
UNKNOWN_OUTCOMES = {"NO_ANSWER", "OUTCOME_UNKNOWN", "INTERNAL"}


class ShopError(Exception):
    """Its text is a reason of docs/reference/errors.md, NO_ANSWER, or a sentence for the clerk."""


class Shop:
    def __init__(self, settings: Json) -> None:
        key = load_pem_private_key(Path(settings["key"]).read_bytes(), None)
        if not isinstance(key, Ed25519PrivateKey):
            raise ShopError("the device key must be an Ed25519 key")
        self.settings, self.key, self.paused_until = settings, key, 0.0
        self.login: Json = {}
        self.tls = ssl.create_default_context(cafile=settings["ca"])
        self.connection = HTTPConnection(GATEWAY_NAME)

    def serve(self, line: str) -> str:
        """Sells to one customer, and returns what the clerk sees."""
        try:
            match line.split():
                case [number, quantity]:
                    request = self.request(number, quantity)
                    if "WARNING_ID_CHECKSUM_MISMATCH" in self.ask("Ration/Check", request)["verdict"]["warnings"]:
                        return "refused the check digit does not match: compare the ID with the card"
                    return self.record(request, str(uuid4()))
                case [number, quantity, last]:
                    return self.record(self.request(number, quantity), str(uuid4()) if last == "!" else last)
                case _:
                    return "refused type the ID, a space and the quantity"
        except ShopError as error:
            return f"refused {error}"

    def request(self, number: str, quantity: str) -> Json:
        """Asks for the program's first product. The gateway checks the ID and the quantity."""
        programs = (self.login or self.log_in())["programs"]
        program = next((it for it in programs if it["id"] == self.settings["program"]), None)
        if program is None:
            raise ShopError("UNKNOWN_PROGRAM")
        goods: Json = {"quantity": quantity}
        if program["extended"]:
            goods = {"lines": [goods | {"product": program["products"][0]["id"]}]}
        return goods | {"citizen": {"scheme": self.settings["id_scheme"], "number": number}, "program": program["id"]}

    def record(self, request: Json, sale: str) -> str:
        request = request | {"request_id": sale}
        try:
            answer = self.ask("Ration/Record", request)
        except ShopError as error:
            if str(error) not in UNKNOWN_OUTCOMES:
                raise
            try:
                time.sleep(1)
                answer = self.ask("Ration/Record", request)
            except ShopError:
                return f"refused for now, but the sale may be recorded: keep the goods, and repeat the line with {sale}"
        if "undone_at" in answer or "settled_at" in answer:
            return "refused this sale was undone or settled"
        verdict = answer["verdict"]
        return f"sold {sale}" if verdict["decision"] == "DECISION_GRANTED" else f"refused {verdict['reason']}"

    def ask(self, name: str, request: Json) -> Json:
        """Logs in again if the session has ended."""
        try:
            return self.call(name, request)
        except ShopError as error:
            if not str(error).startswith("SESSION_"):
                raise
        self.log_in()
        return self.call(name, request)

    def log_in(self) -> Json:
        self.login = {}
        device = {name: self.settings[name] for name in ("site_code", "device_id")}
        challenge = self.call("Sessions/GetChallenge", device)["challenge"]
        signature = b64encode(self.key.sign(b"quorate-session-v1" + b64decode(challenge))).decode()
        self.login = self.call("Sessions/OpenSession", device | {"challenge": challenge, "signature": signature})
        return self.login

    def call(self, name: str, request: Json) -> Json:
        if time.monotonic() < self.paused_until:
            raise ShopError("OVERLOADED")
        headers = {"Content-Type": "application/json", "Connect-Timeout-Ms": "5000"}
        headers |= {"Authorization": f"Bearer {self.login['token']}"} if self.login else {}
        try:
            # Between two customers, the gateway may have closed the connection. Such a socket is readable.
            if self.connection.sock and select([self.connection.sock], [], [], 0)[0]:
                self.connection.close()
            if self.connection.sock is None:
                plain = socket.create_connection((self.settings["host"], self.settings["port"]), TIMEOUT_SECONDS)
                self.connection.sock = self.tls.wrap_socket(plain, server_hostname=GATEWAY_NAME)
            self.connection.request("POST", f"/quorate.v1.{name}", json.dumps(request), headers)
            response = self.connection.getresponse()
            body = response.read()
        except (OSError, HTTPException) as error:
            print(f"{name}: {error}", file=sys.stderr)
            self.connection.close()
            raise ShopError("NO_ANSWER") from error
        reason = response.getheader("Quorate-Reason", "NO_ANSWER")
        retry_after = int(response.getheader("Retry-After", 0)) if reason == "OVERLOADED" else 0
        self.paused_until = time.monotonic() + max(retry_after, int(response.getheader("Quorate-Pause-Ms", 0)) / 1000)
        if response.status != 200:
            raise ShopError(reason)
        return dict(json.loads(body))


if __name__ == "__main__":
    shop = Shop(json.loads(Path("shop.json").read_text()))
    for customer in sys.stdin:
        print(shop.serve(customer), flush=True)
