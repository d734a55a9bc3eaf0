"""The shapes and check digits of an ID scheme that a program defines; see docs/terminals/ids.md. Pure."""

import re

from quorate._errors import InvalidIdError
from quorate.v1.ration_pb2 import IdCheck, IdSchemeDefinition

_KINDS = {"9": "[0-9]", "A": "[A-Z]", "X": "[0-9A-Z]"}
_RUN = r"([9AX])(\{[0-9]{1,2}(?:,[0-9]{1,2})?\})?"
_VERHOEFF_PERMUTATION = (1, 5, 7, 6, 2, 8, 3, 0, 9, 4)


def require_valid(number: str, scheme: IdSchemeDefinition) -> None:
    """Raises `InvalidIdError` for a normalized number that is not of the scheme. A typo would open a new ration."""
    if not any(_has_shape(number, shape) for shape in scheme.shapes):
        shapes = " or ".join(scheme.shapes)
        raise InvalidIdError(f"the number must have the shape {shapes} (9: a digit, A: a letter, X: either)", "shape")
    if not all(_fits(number, check) for check in scheme.checks):
        raise InvalidIdError("the check digit is wrong: read the number again", "check-digit")


def _has_shape(number: str, shape: str) -> bool:
    pattern = "".join(_KINDS[kind] + count for kind, count in re.findall(_RUN, shape))
    return bool(number) and re.fullmatch(pattern, number) is not None


def _fits(number: str, check: IdCheck) -> bool:
    """A kind of a later release is left to the gateway."""
    values = [int(character, 36) for character in number]
    if check.kind == IdCheck.KIND_LUHN:
        return sum(sum(divmod(digit << place % 2, 10)) for place, digit in enumerate(reversed(values))) % 10 == 0
    if check.kind == IdCheck.KIND_VERHOEFF:
        return _verhoeff(values) == 0
    if check.kind == IdCheck.KIND_WEIGHTED:
        total, place = sum(weight * value for weight, value in zip(check.weights, values, strict=False)), len(check.weights)
        return number[place : place + 1] == check.map[total % len(check.map)]
    return True


def _verhoeff(digits: list[int]) -> int:
    """The product of the permuted digits in the dihedral group of order 10: 0 to 4 are rotations, the others reflections."""
    product = 0
    for place, digit in enumerate(reversed(digits)):
        for _ in range(place % 8):
            digit = _VERHOEFF_PERMUTATION[digit]
        turn = product + digit if product < 5 else product - digit
        product = turn % 5 + 5 * ((product < 5) != (digit < 5))
    return product
