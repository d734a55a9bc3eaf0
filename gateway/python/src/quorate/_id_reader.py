"""Reads what was typed or scanned: a card, or an ID of a scheme that is built in or defined by a program."""

from collections.abc import Callable
from dataclasses import dataclass

from quorate._card import Card
from quorate._context import Context
from quorate._errors import InvalidIdError
from quorate._national_id import BUILT_IN_SCHEMES, NationalId
from quorate.v1.ration_pb2 import IdSchemeDefinition, OpenSessionResponse, ProgramSummary


@dataclass(frozen=True)
class IdReader:
    """It logs in only for a defined scheme that the known login lacks."""

    context: Context
    known_login: Callable[[], OpenSessionResponse | None]
    log_in: Callable[[], OpenSessionResponse]

    def read(self, typed: NationalId | str, program: str | None = None, scheme: str | None = None) -> NationalId:
        """The defaults are the context's."""
        if isinstance(typed, NationalId):
            return typed
        if Card.is_meant(typed):
            return Card(typed)
        program, scheme = program or self.context.program, scheme or self.context.id_scheme
        if scheme in BUILT_IN_SCHEMES:
            return NationalId(typed, scheme)
        definition = _definition(self.known_login(), program, scheme) or _definition(self.log_in(), program, scheme)
        if definition is None:
            raise InvalidIdError(f"the scheme must be one of {', '.join(BUILT_IN_SCHEMES)}, or defined by {program}", "shape")
        return NationalId(typed, definition)


def summary_of(login: OpenSessionResponse | None, program: str) -> ProgramSummary | None:
    return next((it for it in login.programs if it.id == program), None) if login else None


def _definition(login: OpenSessionResponse | None, program: str, scheme: str) -> IdSchemeDefinition | None:
    summary = summary_of(login, program)
    return next((it for it in summary.id_scheme_definitions if it.name == scheme), None) if summary else None
