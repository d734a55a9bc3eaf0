"""The QR code of a ration card; see docs/terminals/cards.md. Invariant: no error and no `repr` contains a part of its text."""

import base64
import re
import struct
from collections.abc import Iterable
from contextlib import suppress

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from quorate import _limits as limits
from quorate._context import NAME_PATTERN
from quorate._errors import InvalidIdError
from quorate._national_id import NationalId

_PREFIX = "QRT1"
_KEY_ID_BYTES = 4
# Members, serial, the last digit of the ID, the encrypted ID, and the signature.
_TAIL = struct.Struct(">HIB53s64s")
_NO_DIGIT = 255


class Card(NationalId):
    """A card, from its text as it was scanned. It is accepted wherever an ID is. Raises `InvalidIdError` for any other text.

    `program`, `holder_class`, `members` and `serial` are as they were printed. Trust them only if it `is_signed_by` a known key.
    """

    def __init__(self, scanned: str) -> None:
        self.scheme, self.number = "CARD", self.normalize(scanned)
        try:
            self._bytes = _decode(self.number)
            self.program, rest = _name(self._bytes[_KEY_ID_BYTES:])
            self.holder_class, rest = _name(rest)
            members, serial, digit, _, signature = _TAIL.unpack(rest)
            if digit > 9 and digit != _NO_DIGIT:
                raise ValueError
        except (ValueError, IndexError, struct.error):
            raise InvalidIdError("this is not a ration card, or only a part of one: scan it again", "card") from None
        self.members: int = members
        self.serial: int = serial
        self._signature: bytes = signature
        self.id_digit = None if digit == _NO_DIGIT else digit
        self._born = self.birth_year = None
        self.check_digit_fits = True

    @classmethod
    def is_meant(cls, typed: str) -> bool:
        """Whether a text is meant as a card, and not as an ID."""
        text = cls.normalize(typed)
        return text.startswith(_PREFIX) and len(text) > limits.ID_CHARACTERS_MAX

    def is_signed_by(self, keys: Iterable[bytes]) -> bool:
        """Whether one of the `card_keys` of a login has signed it. It may be blocked all the same."""
        signed = b"quorate-card-v1" + self._bytes.removesuffix(self._signature)
        for key in keys:
            if key.startswith(self._bytes[:_KEY_ID_BYTES]):
                with suppress(InvalidSignature):
                    Ed25519PublicKey.from_public_bytes(key).verify(self._signature, signed)
                    return True
        return False

    def __bytes__(self) -> bytes:
        return self._bytes

    def __repr__(self) -> str:
        return f"<Card {self.serial} of {self.program}>"


def _decode(text: str) -> bytes:
    encoded = text.removeprefix(_PREFIX)
    decoded = base64.b32decode(encoded + "=" * (-len(encoded) % 8))
    # Python ignores surplus bits and takes padding; a gateway does neither.
    if _PREFIX + base64.b32encode(decoded).decode().rstrip("=") != text:
        raise ValueError
    return decoded


def _name(data: bytes) -> tuple[str, bytes]:
    """A text after its length, and the rest."""
    end = 1 + data[0]
    name = data[1:end].decode()
    if not re.fullmatch(NAME_PATTERN, name):
        raise ValueError
    return name, data[end:]
