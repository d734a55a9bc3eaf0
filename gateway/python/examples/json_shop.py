"""A shop that records an outage with only HTTPS, JSON and the package `cryptography`; see docs/terminals/https-and-json.md.

Run it in a directory with `shop.json`, one command at a time:

    json_shop.py hand-in                      logs in, stores what an outage needs, and sends the slips
    json_shop.py sell ID QUANTITY             sells online and sends some slips, or writes one if no gateway answers
    json_shop.py overrun ID QUANTITY SALE     records that a pump has given more than a sale with `or_less` had granted

The ID must be valid and normalised. With the scheme CARD, it is the text of a card. This shop neither applies the stored rule nor
checks a card's signature: in an outage, the clerk decides.
"""

import json
import re
import socket
import sqlite3
import ssl
import struct
import sys
import time
from base64 import b32decode, b64decode, b64encode
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from http.client import HTTPConnection, HTTPException
from math import ceil
from pathlib import Path
from typing import Any
from uuid import UUID, uuid4

from cryptography.hazmat.primitives import hpke
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key

Json = dict[str, Any]

# The name in the certificate of every gateway.
GATEWAY_NAME = "gateway.quorate.internal"
# The gateway's own 5 seconds, and the time of a slow line.
TIMEOUT_SECONDS = 10
# A request must arrive within 5 seconds, also on a slow line, and a slip has up to 1 KiB.
SLIPS_PER_CALL = 10
# For this long, a cluster that has lost a slip can record it again.
KEPT_SECONDS = 35 * 86_400

OUTAGES = {"NO_ANSWER", "OUTCOME_UNKNOWN", "INTERNAL", "SHARD_UNAVAILABLE", "DEADLINE_PASSED", "OVERLOADED"}
BANS = {"SITE_SUSPENDED", "DEVICE_REVOKED", "UNKNOWN_DEVICE", "UNKNOWN_SITE"}
# After any other value, also one that a later release adds, the slip is sent again.
RECORDED = {f"SLIP_OUTCOME_{it}" for it in ("ACCEPTED", "DUPLICATE", "OVER_QUOTA_RECORDED", "AWAITS_CONFIRMATION")}
FINAL_REJECTIONS = {f"SLIP_REJECTION_{it}" for it in ("INVALID_QUANTITY", "REQUEST_ID_CONFLICT", "MALFORMED", "NOT_CONFIRMED")}

# Every statement waits for fsync. `final_in` is the `history_id` under which a slip has got its final answer.
TABLES = """
    PRAGMA synchronous = EXTRA; PRAGMA secure_delete = ON;
    CREATE TABLE IF NOT EXISTS facts (name TEXT PRIMARY KEY, value TEXT);
    CREATE TABLE IF NOT EXISTS slips (request_id TEXT PRIMARY KEY, slip TEXT, sold_at INTEGER, final_in TEXT);
"""


class ShopError(Exception):
    """Its text is a reason of docs/reference/errors.md, NO_ANSWER, or a sentence for the clerk."""


class Shop:
    def __init__(self, settings: Json) -> None:
        key = load_pem_private_key(Path(settings["key"]).read_bytes(), None)
        if not isinstance(key, Ed25519PrivateKey):
            raise ShopError("the device key must be an Ed25519 key")
        self.settings, self.key, self.token = settings, key, ""
        self.device = {name: settings[name] for name in ("site_code", "device_id")}
        self.tls = ssl.create_default_context(cafile=settings["ca"])
        self.connection = HTTPConnection(GATEWAY_NAME)
        self.journal = sqlite3.connect("shop.sqlite", isolation_level=None)
        self.journal.executescript(TABLES)

    def sell(self, number: str, quantity: str) -> None:
        sale, citizen = str(uuid4()), {"scheme": self.settings["id_scheme"], "number": number}
        goods = self.goods(quantity)
        request = {"request_id": sale, "citizen": citizen, "program": self.settings["program"]}
        try:
            login = self.log_in(for_slips=False)
            self.keep("ban", None)
            verdict = self.call("Ration/Record", request | ({"lines": goods["lines"]} if goods["lines"] else goods))["verdict"]
        except ShopError as error:
            if str(error) not in OUTAGES:
                raise
            if ban := self.fact("ban"):
                raise ShopError(ban) from None
            # The slip has the id of the attempt, so the sale counts once even if that was recorded.
            self.write_slip(number, quantity, sale)
        else:
            print(f"sold online {sale}" if verdict["decision"] == "DECISION_GRANTED" else f"refused {verdict['reason']}")
            sys.stdout.flush()
            # The clerk has the answer by now. During a pause, the slips wait for a later sale.
            with suppress(ShopError):
                self.send(self.waiting(login)[:SLIPS_PER_CALL], login)

    def write_slip(self, number: str, quantity: str, sale: str) -> None:
        goods, sealing_key, clock = self.goods(quantity), self.fact("sealing_key"), self.fact("clock")
        sold_at = ceil(time.time() + clock["behind"])
        self.keep("sequence", sequence := (self.fact("sequence") or 0) + 1)
        slip = {
            **self.device,
            **goods,
            "sequence": sequence,
            "request_id": str(UUID(sale)),
            "program": self.settings["program"],
            "sold_at": datetime.fromtimestamp(sold_at, UTC).isoformat(),
            "answered_at": datetime.fromtimestamp(clock["answered_at"], UTC).isoformat(),
            "sealing_key_id": sealing_key["id"],
            "sealed_citizen": seal(self.settings["id_scheme"], number, UUID(sale), b64decode(sealing_key["public_key"])),
        }
        slip["signature"] = b64encode(self.key.sign(signed_bytes(slip))).decode()
        self.journal.execute("INSERT INTO slips VALUES (?, ?, ?, NULL)", (slip["request_id"], json.dumps(slip), sold_at))
        print(f"sold on paper {sale}")

    def waiting(self, login: Json) -> list[Json]:
        """A restore changes the history, and so makes every slip wait again."""
        query = "SELECT slip FROM slips WHERE final_in IS NOT ? ORDER BY rowid"
        return [json.loads(it) for (it,) in self.journal.execute(query, (login["history_id"],))]

    def send(self, slips: list[Json], login: Json) -> None:
        history = login["history_id"]
        for first in range(0, len(slips), SLIPS_PER_CALL):
            for answer in self.call("Slips/RecordSlips", {"slips": slips[first : first + SLIPS_PER_CALL]})["answers"]:
                note = "undone elsewhere: tell an operator" if "undone_at" in answer else answer["detail"]
                print(f"{answer['request_id']} {answer['outcome']} {note}".strip(), flush=True)
                if answer["outcome"] in RECORDED or answer["rejection"] in FINAL_REJECTIONS:
                    self.journal.execute("UPDATE slips SET final_in = ? WHERE request_id = ?", (history, answer["request_id"]))

    def hand_in(self) -> None:
        login = self.log_in(for_slips=True)
        self.send(self.waiting(login), login)
        print(f"waiting: {len(self.waiting(login))}")

        rules = self.call("Ration/GetRules", {"program": self.settings["program"]})
        now = seconds(rules["read_at"])
        # Only a device that may sell gets the rules.
        self.keep("ban", None)
        self.keep("sealing_key", login["sealing_key"])
        self.keep("rules", rules["periods"])
        self.keep("clock", {"behind": now - time.time(), "answered_at": now})
        self.keep("program", next(it for it in login["programs"] if it["id"] == self.settings["program"]))
        self.journal.execute("DELETE FROM slips WHERE final_in IS NOT NULL AND sold_at < ?", (now - KEPT_SECONDS,))

    def goods(self, quantity: str) -> Json:
        """A quantity of the program's first product. It is checked here, because a wrong one is rejected for good."""
        if (program := self.fact("program")) is None:
            raise ShopError("run hand-in once before the first sale")
        product = (program["products"] or [{"id": "", "decimals": 0}])[0]
        decimals = rf"(\.[0-9]{{1,{product['decimals']}}})?" if product["decimals"] else ""
        if not (re.fullmatch("[0-9]{1,6}" + decimals, quantity) and Decimal(quantity)):
            raise ShopError("INVALID_QUANTITY")
        lines = [{"product": product["id"], "quantity": quantity}] if program["extended"] else []
        return {"product": product["id"], "quantity": ceil(Decimal(quantity)), "lines": lines}

    def log_in(self, *, for_slips: bool) -> Json:
        challenge = self.call("Sessions/GetChallenge", self.device)["challenge"]
        signature = b64encode(self.key.sign(b"quorate-session-v1" + b64decode(challenge))).decode()
        proof = {"challenge": challenge, "signature": signature, "for_slips": for_slips}
        login = self.call("Sessions/OpenSession", self.device | proof)
        self.token = login["token"]
        return login

    def call(self, name: str, request: Json) -> Json:
        pauses = ["pause", "upload_pause"] if name.startswith("Slips") else ["pause"]
        # A pause also ends if the clock is set back.
        if any(began <= time.time() < end for began, end in filter(None, map(self.fact, pauses))):
            raise ShopError("OVERLOADED")
        headers = {"Content-Type": "application/json", "Connect-Timeout-Ms": "5000"}
        headers |= {"Authorization": f"Bearer {self.token}"} if self.token else {}
        try:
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
        self.pause("pause", int(response.getheader("Quorate-Pause-Ms", 0)) / 1000)
        self.pause("upload_pause", int(response.getheader("Quorate-Upload-Pause-Ms", 0)) / 1000)
        if reason == "OVERLOADED":
            self.pause("pause", int(response.getheader("Retry-After", 0)))
        if reason in BANS:
            self.keep("ban", reason)
        if response.status != 200:
            raise ShopError(reason)
        return dict(json.loads(body))

    def pause(self, name: str, duration: float) -> None:
        if duration:
            self.keep(name, [time.time(), time.time() + duration])

    def fact(self, name: str) -> Any:
        row = self.journal.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
        return json.loads(row[0]) if row else None

    def keep(self, name: str, value: object) -> None:
        self.journal.execute("INSERT OR REPLACE INTO facts VALUES (?, ?)", (name, json.dumps(value)))


def seal(scheme: str, number: str, sale: UUID, public_key: bytes) -> str:
    """Encrypts an ID or a card so that only a gateway can read it."""
    holder, size = number.encode(), 96
    if scheme == "CARD":
        encoded = number.removeprefix("QRT1")
        holder, size = b32decode(encoded + "=" * (-len(encoded) % 8)), 224
    text = b"".join(bytes([len(it)]) + it for it in (scheme.encode(), holder)).ljust(size, b"\0")
    suite = hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.CHACHA20_POLY1305)
    sealed = suite.encrypt(text, X25519PublicKey.from_public_bytes(public_key), info=b"quorate-slip-citizen-v1" + sale.bytes)
    return b64encode(sealed).decode()


def signed_bytes(slip: Json) -> bytes:
    """What the device signs: the number, the length and the value of each field. The times have whole seconds."""
    fields = [
        (1, slip["site_code"].encode()),
        (2, slip["device_id"].encode()),
        (3, struct.pack(">Q", slip["sequence"])),
        (4, slip["request_id"].encode()),
        (5, slip["program"].encode()),
        (6, slip["product"].encode()),
        (7, struct.pack(">I", slip["quantity"])),
        (8, struct.pack(">qi", seconds(slip["sold_at"]), 0)),
        (9, slip.get("proxy_ground", "").encode()),
        (10, slip["sealing_key_id"].encode()),
        (11, b64decode(slip["sealed_citizen"])),
        (13, struct.pack(">qi", seconds(slip["answered_at"]), 0)),
        *((14, f"{it['product']}\0{it['quantity']}".encode()) for it in slip["lines"]),
    ]
    return b"quorate-slip-v1" + b"".join(struct.pack(">BI", number, len(value)) + value for number, value in fields)


def seconds(instant: str) -> int:
    return int(datetime.fromisoformat(instant).timestamp())


if __name__ == "__main__":
    try:
        shop = Shop(json.loads(Path("shop.json").read_text()))
        match sys.argv[1:]:
            case ["hand-in"]:
                shop.hand_in()
            case ["sell", number, quantity]:
                shop.sell(number, quantity)
            case ["overrun", number, quantity, sale]:
                shop.write_slip(number, quantity, sale)
            case _:
                sys.exit(__doc__)
    except ShopError as error:
        sys.exit(f"failed: {error}")
