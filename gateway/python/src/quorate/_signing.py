"""What a device signs and seals; see docs/terminals/protocol.md and docs/terminals/offline-sales.md."""

import hashlib
import hmac
import struct
from uuid import UUID

from cryptography.hazmat.primitives import hpke
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PublicKey
from google.protobuf.timestamp_pb2 import Timestamp

from quorate import _limits as limits
from quorate._card import Card
from quorate._national_id import NationalId
from quorate.v1.ration_pb2 import SealedCitizen
from quorate.v1.slips_pb2 import Slip

_HPKE = hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.CHACHA20_POLY1305)
# Every ID is padded to this length, so that the length does not reveal its scheme.
_SEALED_TEXT_BYTES = 96
_SEALED_CARD_BYTES = 224


def sign_challenge(key: Ed25519PrivateKey, challenge: bytes) -> bytes:
    """The signature with which a device logs in."""
    return key.sign(b"quorate-session-v1" + challenge)


def sign_slip(key: Ed25519PrivateKey, slip: Slip) -> None:
    """Sets the signature of a slip."""
    values = {
        1: slip.site_code.encode(),
        2: slip.device_id.encode(),
        3: struct.pack(">Q", slip.sequence),
        4: slip.request_id.encode(),
        5: slip.program.encode(),
        6: slip.product.encode(),
        7: struct.pack(">I", slip.quantity),
        8: _instant(slip.sold_at),
        9: slip.proxy_ground.encode(),
        10: slip.sealing_key_id.encode(),
        11: slip.sealed_citizen,
    }
    if slip.HasField("answered_at"):
        values[13] = _instant(slip.answered_at)
    signed = [*values.items(), *((14, f"{line.product}\0{line.quantity}".encode()) for line in slip.lines)]
    if slip.exception:
        signed.append((15, slip.exception.encode()))
    fields = (struct.pack(">BI", number, len(value)) + value for number, value in signed)
    slip.signature = key.sign(b"quorate-slip-v1" + b"".join(fields))


def seal(citizen: NationalId, request_id: UUID, sealing_key: bytes) -> SealedCitizen:
    """Encrypts an ID so that only a gateway can read it, and only for the sale with this request id."""
    number, length = citizen.number.encode(), _SEALED_TEXT_BYTES
    if isinstance(citizen, Card):
        number, length = bytes(citizen), _SEALED_CARD_BYTES
    text = b"".join(bytes([len(part)]) + part for part in (citizen.scheme.encode(), number))
    sealed = _HPKE.encrypt(
        text.ljust(length, b"\0"),
        X25519PublicKey.from_public_bytes(sealing_key),
        info=b"quorate-slip-citizen-v1" + request_id.bytes,
    )
    return SealedCitizen(sealing_key_id=hashlib.sha256(sealing_key).digest()[:8].hex(), sealed=sealed)


def holder_tag(key: Ed25519PrivateKey, citizen: NationalId) -> bytes:
    """A value by which this device, and no other, recognises a card or a typed ID again."""
    text = f"quorate-holder-tag-v1{citizen.scheme}\0{citizen.number}".encode()
    tag = hmac.digest(key.private_bytes_raw(), text, "sha256")
    return tag[: limits.CARD_TAG_BYTES if isinstance(citizen, Card) else limits.ID_TAG_BYTES]


def is_other_holder(first: bytes, second: bytes) -> bool:
    """Whether two tags are of different cards, or of different IDs. A card and an ID cannot be compared."""
    return len(first) == len(second) and first != second


def _instant(at: Timestamp) -> bytes:
    return struct.pack(">qi", at.seconds, at.nanos)
