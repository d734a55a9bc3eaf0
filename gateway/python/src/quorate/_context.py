"""`context.toml`: the cluster and the identity of a terminal. `quorate demo` and `enroll` write one."""

import os
import re
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from quorate._errors import ContextError
from quorate._files import read_authorities, read_key, read_secret_key, read_text
from quorate._national_id import KR_RRN

# Of a program, a product or a ground for a proxy.
NAME_PATTERN = "[a-z0-9-]{1,32}"

_ADDRESS = r"(?:[\w.-]+|\[[\w:.%]+\]):([0-9]{1,5})"
_DEMO_CONTEXT = "quorate-demo/context.toml"
_TERMINAL_KEYS = {"site", "device", "key", "sealing_key", "journal"}


@dataclass(frozen=True, kw_only=True)
class Context:
    """What a terminal must know. Read it with `load`, or build it from a configuration of your own."""

    gateways: Sequence[str]
    """`host:port` of each gateway. The first is used until it fails."""
    ca: bytes = field(repr=False)
    """The authorities of the gateways' certificates, as PEM."""
    program: str = ""
    """The program of calls that name none. Empty: the cluster's default program."""
    site: str
    """The code of the terminal's site."""
    device: str
    """The name under which the terminal was enrolled."""
    key: Ed25519PrivateKey = field(repr=False)
    """The device key."""
    journal: Path
    """The database in which a `PointOfSale` keeps its slips."""
    id_scheme: str = KR_RRN
    """The scheme of IDs that are given as text, unless an extended program has only one."""
    sealing_key: bytes | None = field(default=None, repr=False)
    """The gateways' public key for slips. A terminal that was never online needs it to sell on paper."""
    proxy: str | None = None
    """An HTTP proxy through which the gateways are reached, as `http://host:port`. It must allow CONNECT to their ports."""

    @classmethod
    def load(cls, path: str | os.PathLike[str] | None = None) -> Self:
        """Reads a context file and the files that it names, or raises `ContextError`.

        Without a path, it reads the file in `QUORATE_CONTEXT`, or else that of a demo in the current directory.
        """
        file = Path(path or os.environ.get("QUORATE_CONTEXT") or _DEMO_CONTEXT).absolute()
        try:
            top = tomllib.loads(read_text(file))
        except tomllib.TOMLDecodeError as error:
            raise ContextError(f"{file}: {error}") from None
        terminal = top.get("terminal")
        if not isinstance(terminal, dict):
            raise ContextError(f"{file}: there is no [terminal] in this context")
        # With a misspelt `journal`, the slips would be written where nobody keeps them.
        if unknown := terminal.keys() - _TERMINAL_KEYS:
            raise ContextError(f"{file}: `terminal.{min(unknown)}` is not known")
        values: dict[str, Any] = top | {f"terminal.{name}": value for name, value in terminal.items()}

        def text(name: str, default: str | None = None) -> str:
            value = values.get(name, default)
            if not isinstance(value, str) or not value:
                raise ContextError(
                    f"{file}: `{name}` {'is missing' if value is None else 'must be a text in quotes, and not empty'}"
                )
            return value

        program = "" if values.get("program", "") == "" else text("program")
        if program and not re.fullmatch(NAME_PATTERN, program):
            raise ContextError(f"{file}: `program` must be 1 to 32 lower-case letters, digits and hyphens")
        proxy_address(values.get("proxy"), f"{file}: `proxy`")
        key = file.parent / text("terminal.key")
        journal = file.parent / text("terminal.journal", str(key.parent / "slips.journal"))
        return cls(
            gateways=gateway_addresses(values.get("gateways"), f"{file}: `gateways`"),
            ca=read_authorities(file.parent / text("ca")),
            program=program,
            site=text("terminal.site"),
            device=text("terminal.device"),
            key=Ed25519PrivateKey.from_private_bytes(read_secret_key(key)),
            # `quorate terminal` keeps its own journal, in another format, under the name without this suffix.
            journal=Path(f"{journal}.sqlite"),
            id_scheme=text("id_scheme", KR_RRN),
            sealing_key=read_key(file.parent / text("terminal.sealing_key")) if "sealing_key" in terminal else None,
            proxy=values.get("proxy"),
        )


def gateway_addresses(value: object, name: str) -> tuple[str, ...]:
    """Checks a list of addresses. `name` says where it comes from."""
    addresses = tuple(value) if isinstance(value, list | tuple) else ()
    if not addresses or not all(isinstance(it, str) and re.fullmatch(_ADDRESS, it) for it in addresses):
        raise ContextError(f'{name} must be a list of addresses, such as ["127.0.0.1:7400"]')
    return addresses


def proxy_address(value: object, name: str) -> str | None:
    """Checks the URL of a proxy, and returns its `host:port`. The error does not repeat it, because it may have a password."""
    if value is None:
        return None
    found = re.fullmatch(f"http://({_ADDRESS})/?", value) if isinstance(value, str) else None
    if found is None or not 0 < int(found[2]) < 65_536:
        raise ContextError(f'{name} must be written as "http://host:port", without a user or a path')
    return found[1]
