"""How a national ID is read; see docs/terminals/ids.md. Invariant: no error and no `repr` contains a part of the number."""

import re
from datetime import date, datetime, timedelta, timezone

from quorate._defined_id import require_valid
from quorate._errors import InvalidIdError, UnconfirmedIdError
from quorate.v1.ration_pb2 import CitizenId, IdSchemeDefinition

KR_RRN = "KR-RRN"
TW_NID = "TW-NID"
VOUCHER = "VOUCHER"

_SHAPES = {
    KR_RRN: ("[0-9]{13}", "the number must have 13 digits"),
    TW_NID: ("[A-Z][0-9A-D][0-9]{8}", "the number must be one letter and nine digits, or two letters and eight digits"),
    VOUCHER: ("[0-9A-Z]{20}", "a voucher has 20 letters and digits"),
}

BUILT_IN_SCHEMES = tuple(_SHAPES)

# Full-width characters, and the two sets of Arabic digits.
_NARROW = {0xFF01 + at: ord("!") + at for at in range(94)} | {
    zero + at: ord("0") + at for zero in (0x660, 0x6F0) for at in range(10)
}
# Defined schemes also take Devanagari digits, and drop points and slashes.
_OF_DEFINED = {0x966 + at: str(at) for at in range(10)} | {ord("."): "", ord("/"): ""}
_DASHES = r"\-\u2010-\u2015\u2212\u30fc\u3161\ufe58\ufe63"
_INVISIBLE = r"\s\x00-\x1f\x7f-\x9f\xad\u200b-\u200f\u202a-\u202e\u2060\u2066-\u2069\ufeff"

_KOREA = timezone(timedelta(hours=9))
# By the seventh digit.
_KOREAN_CENTURIES = (1800, 1900, 1900, 2000, 2000, 1900, 1900, 2000, 2000, 1800)
_KOREAN_WEIGHTS = (2, 3, 4, 5, 6, 7, 8, 9, 2, 3, 4, 5)
# Numbers that were issued from this day on end in random digits.
_NO_KOREAN_CHECK_DIGIT_FROM = date(2020, 10, 1)

# In the order of their values in the check sum, from 0.
_TAIWANESE_CHARACTERS = "0123456789ABCDEFGHJKLMNPQRSTUVXYWZIO"
_TAIWANESE_WEIGHTS = (8, 7, 6, 5, 4, 3, 2, 1, 1)


class NationalId:
    """A well-formed ID, from a number as it was typed, pasted or scanned. Raises `InvalidIdError` for any other.

    `birth_year` and `id_digit` are what rules may use; `None` if the scheme does not contain them. If `check_digit_fits` is
    false, a Taiwanese number cannot buy, and a Korean one needs the clerk's confirmation. Either still names the buyer of an
    earlier sale. `scheme` is the name of a built-in scheme, or one of a program's `id_scheme_definitions`, in which a wrong check
    digit is an error.
    """

    scheme: str
    number: str
    birth_year: int | None
    id_digit: int | None
    check_digit_fits: bool
    _born: date | None

    def __init__(self, typed: str, scheme: str | IdSchemeDefinition = KR_RRN) -> None:
        if isinstance(scheme, IdSchemeDefinition):
            self._read_defined(typed, scheme)
        else:
            self._read_built_in(typed, scheme)

    def _read_defined(self, typed: str, scheme: IdSchemeDefinition) -> None:
        self.scheme, self.number = scheme.name, self.normalize(typed).translate(_OF_DEFINED)
        require_valid(self.number, scheme)
        self.id_digit = next((int(it) for it in reversed(self.number) if it.isdigit()), None)
        self._born = self.birth_year = None
        self.check_digit_fits = True

    def _read_built_in(self, typed: str, scheme: str) -> None:
        if scheme not in _SHAPES:
            raise InvalidIdError(f"the scheme must be one of {', '.join(_SHAPES)}", "shape")
        pattern, expected = _SHAPES[scheme]
        number = self.normalize(typed)
        if not re.fullmatch(pattern, number):
            raise InvalidIdError(expected, "shape")
        self.scheme = scheme
        self.number = number
        self._born = _korean_birth(number) if scheme == KR_RRN else None
        self.birth_year = self._born.year if self._born else None
        self.id_digit = None if scheme == VOUCHER else int(number[-1])
        if self._born:
            self.check_digit_fits = self._born >= _NO_KOREAN_CHECK_DIGIT_FROM or _has_korean_check_digit(number)
        else:
            self.check_digit_fits = scheme == VOUCHER or _has_taiwanese_check_digit(number)

    @staticmethod
    def normalize(typed: str) -> str:
        """The number in narrow upper-case characters, without dashes and without what cannot be seen."""
        kept = re.sub(f"[{_DASHES}{_INVISIBLE}]", "", typed.translate(_NARROW))
        return "".join(character.upper() if character.isascii() else character for character in kept)

    def _require_check_digit(self, *, is_confirmed: bool, whose: str = "the ID") -> None:
        """Raises `InvalidIdError` if the number may be mistyped. Only a Korean one can be confirmed: new ones lack the digit."""
        if self.check_digit_fits:
            return
        if self.scheme != KR_RRN:
            raise InvalidIdError("the check digit is wrong: read the number again", "check-digit")
        if not is_confirmed:
            raise UnconfirmedIdError(whose)

    def require_born(self, now: datetime) -> None:
        """Raises `InvalidIdError` if the number names a date of birth after `now`."""
        if self._born and self._born > now.astimezone(_KOREA).date():
            raise InvalidIdError("the number's first seven digits name a date of birth in the future", "future-date")

    def message(self) -> CitizenId:
        """The ID as the contract has it."""
        return CitizenId(scheme=self.scheme, number=self.number)

    def __repr__(self) -> str:
        return f"<NationalId {self.scheme}>"


def _korean_birth(number: str) -> date:
    try:
        return date(_KOREAN_CENTURIES[int(number[6])] + int(number[:2]), int(number[2:4]), int(number[4:6]))
    except ValueError:
        raise InvalidIdError("the number's first seven digits name an impossible date of birth", "impossible-date") from None


def _has_korean_check_digit(number: str) -> bool:
    of_citizen = (11 - sum(int(digit) * weight for digit, weight in zip(number[:-1], _KOREAN_WEIGHTS, strict=True)) % 11) % 10
    # Public validators add 2 for foreign residents. No official text confirms that, so both digits count.
    return int(number[-1]) == of_citizen or (number[6] in "5678" and int(number[-1]) == (of_citizen + 2) % 10)


def _has_taiwanese_check_digit(number: str) -> bool:
    place, *rest = map(_TAIWANESE_CHARACTERS.index, number)
    weighted = sum(value % 10 * weight for value, weight in zip(rest, _TAIWANESE_WEIGHTS, strict=True))
    return (place // 10 + place % 10 * 9 + weighted) % 10 == 0
