"""Enrolls a new device with a code that an operator has issued.

Invariant: the key is on disk before a gateway learns it, so an enrollment that was interrupted can be repeated.
"""

import json
from collections.abc import Sequence
from contextlib import closing
from os import PathLike
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from quorate import _limits as limits
from quorate._connection import Connection
from quorate._context import Context, gateway_addresses
from quorate._errors import ContextError, RefusedError
from quorate._files import read_authorities, read_secret_key, write_durably
from quorate._national_id import KR_RRN
from quorate._terminal import Terminal
from quorate.v1.ration_pb2 import EnrollWithCodeRequest
from quorate.v1.ration_pb2_grpc import SessionsStub

# The same file serves the command `quorate`.
_CONTEXT = """\
gateways = {gateways}
ca = "ca.pem"
program = {program}
time_zone = {time_zone}
id_scheme = {id_scheme}

[terminal]
site = {site}
device = {device}
key = "device.key"
sealing_key = "sealing.key"
"""


def enroll(
    code: str,
    directory: str | PathLike[str],
    *,
    gateways: Sequence[str],
    ca: str | PathLike[str],
    program: str | None = None,
    timeout: float = limits.CALL_SECONDS,
    proxy: str | None = None,
) -> Path:
    """Registers a new key, writes it and a context file into `directory`, and returns the path of that file.

    `ca` is the file with the cluster's authority. Without `program`, the terminal sells under the default program. `proxy` is an
    HTTP proxy, which the context then names too. After any error, call it again with the same directory.
    """
    folder, addresses, authorities = Path(directory), gateway_addresses(gateways, "`gateways`"), read_authorities(Path(ca))
    context_file, key_file = folder / "context.toml", folder / "device.key"
    if context_file.exists():
        raise ContextError(f"{context_file}: this terminal is enrolled already; use another directory for a new one")
    if not key_file.exists():
        write_durably(key_file, Ed25519PrivateKey.generate().private_bytes_raw().hex().encode())
    key = Ed25519PrivateKey.from_private_bytes(read_secret_key(key_file))

    request = EnrollWithCodeRequest(code=code.strip(), public_key=key.public_key().public_bytes_raw())
    with closing(Connection(addresses, authorities, proxy)) as connection:
        call = connection.round_trip.call(timeout)
        # The round trip is not known yet.
        call.lingers = timeout >= limits.CALL_SECONDS
        enrolled = connection.ask(call, lambda channel, seconds: SessionsStub(channel).EnrollWithCode.future(request, seconds))
    site, device = enrolled.site_code, enrolled.device_id
    context = Context(gateways=addresses, ca=authorities, site=site, device=device, key=key, journal=folder, proxy=proxy)
    with Terminal(context, timeout=timeout) as terminal:
        login = terminal.log_in()
    chosen = next((it for it in login.programs if program in (None, it.id)), None)
    if chosen is None:
        raise RefusedError(f"there is no program {program or 'yet'}", "UNKNOWN_PROGRAM")

    values = {
        "gateways": addresses,
        "program": chosen.id,
        "time_zone": chosen.time_zone,
        "id_scheme": chosen.id_schemes[0] if chosen.id_schemes else KR_RRN,
        "site": site,
        "device": device,
    }
    write_durably(folder / "ca.pem", authorities)
    write_durably(folder / "sealing.key", login.sealing_key.public_key.hex().encode())
    # These texts and lists are written alike in JSON and TOML.
    text = _CONTEXT.format_map({name: json.dumps(value) for name, value in values.items()})
    write_durably(context_file, (f"proxy = {json.dumps(proxy)}\n{text}" if proxy else text).encode())
    return context_file
