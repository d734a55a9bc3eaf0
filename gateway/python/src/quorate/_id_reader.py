"""Reads what was typed or scanned: a card, or an ID of a scheme that is built in or defined by a program."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from quorate._card import Card
from quorate._context import Context
from quorate._errors import InvalidIdError, RefusedError, UnavailableError
from quorate._national_id import BUILT_IN_SCHEMES, NationalId
from quorate.v1.ration_pb2 import IdSchemeDefinition, OpenSessionResponse, ProgramSummary


@dataclass(frozen=True)
class IdReader:
    """It logs in only if it needs a program, or a scheme, that the known login lacks."""

    context: Context
    known_login: Callable[[], OpenSessionResponse | None]
    log_in: Callable[[], OpenSessionResponse]

    def program(self, named: str | None = None) -> str:
        """The program of a call: the one that it names, the context's, or the cluster's default."""
        if program := named or self.context.program:
            return program
        login = self.known_login()
        for summary in (login if login and login.programs else self.log_in()).programs:
            return summary.id
        raise RefusedError("there is no program yet", "UNKNOWN_PROGRAM")

    def read(self, typed: NationalId | str, program: str | None = None, scheme: str | None = None) -> NationalId:
        """Without `scheme`, it is the only one of an extended program, or else the context's."""
        if isinstance(typed, NationalId):
            return typed
        if Card.is_meant(typed):
            return Card(typed)
        program, login = self.program(program), self.known_login()
        try:
            return self._read(typed, program, scheme, login)
        except InvalidIdError as error:
            if error.fault != "shape" or scheme or login is not None or self.known_login() is not None:
                raise
            # The program may have another scheme than the context.
            with suppress(UnavailableError):
                return self._read(typed, program, scheme, self.log_in())
            raise

    def _read(self, typed: str, program: str, named: str | None, login: OpenSessionResponse | None) -> NationalId:
        scheme = named or _only_scheme(login, program) or self.context.id_scheme
        if scheme in BUILT_IN_SCHEMES:
            return NationalId(typed, scheme)
        if (definition := _definition(login, program, scheme)) is None:
            login = self.log_in()
            scheme = named or _only_scheme(login, program) or scheme
            definition = _definition(login, program, scheme)
        if definition is None and scheme not in BUILT_IN_SCHEMES:
            raise InvalidIdError(f"the scheme must be one of {', '.join(BUILT_IN_SCHEMES)}, or defined by {program}", "shape")
        return NationalId(typed, definition or scheme)


def summary_of(login: OpenSessionResponse | None, program: str) -> ProgramSummary | None:
    return next((it for it in login.programs if it.id == program), None) if login else None


def _only_scheme(login: OpenSessionResponse | None, program: str) -> str | None:
    summary = summary_of(login, program)
    return summary.id_schemes[0] if summary and summary.extended and len(summary.id_schemes) == 1 else None


def _definition(login: OpenSessionResponse | None, program: str, scheme: str) -> IdSchemeDefinition | None:
    summary = summary_of(login, program)
    return next((it for it in summary.id_scheme_definitions if it.name == scheme), None) if summary else None
