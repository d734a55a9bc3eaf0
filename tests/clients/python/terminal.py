"""A terminal in another language: it needs `proto/` and `docs/terminals/`, and none of our code.

    terminal.py CONTEXT.toml ID    sells one unit to this person, and another one on paper

Prints each answer as a line of JSON.
"""

import json
import struct
import sys
import time
import tomllib
import uuid
from pathlib import Path

import grpc
from cryptography.hazmat.primitives import hpke
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PublicKey
from google.protobuf.json_format import MessageToDict
from google.protobuf.timestamp_pb2 import Timestamp
from google.rpc.error_details_pb2 import ErrorInfo, RetryInfo
from grpc_status import rpc_status

sys.path.append(str(Path(__file__).parents[3] / "proto"))
ration, services = grpc.protos_and_services("quorate/v1/ration.proto")
slips, slip_services = grpc.protos_and_services("quorate/v1/slips.proto")

HPKE = hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.CHACHA20_POLY1305)
SCHEME = "KR-RRN"
TRIES_MAX = 5


def show(what, answer):
    print(json.dumps({what: MessageToDict(answer)}))


def details(error):
    """The reason of an error, and the seconds after which to try again, if that can help."""
    info, retry = ErrorInfo(), RetryInfo()
    status = rpc_status.from_call(error)
    for detail in status.details if status else ():
        detail.Unpack(info) or detail.Unpack(retry)
    wait = retry.retry_delay.ToTimedelta().total_seconds() if retry.HasField("retry_delay") else None
    return info.reason, wait


def call(method, request, token=None):
    """Calls, and repeats the same request as long as the service asks for it. That is safe for sales as well."""
    metadata = [("authorization", f"Bearer {token}")] if token else []
    for _ in range(TRIES_MAX):
        try:
            return method(request, metadata=metadata, timeout=5)
        except grpc.RpcError as error:
            reason, wait = details(error)
            if wait is None:
                print(json.dumps({"error": reason}))
                return None
            time.sleep(wait)
    raise TimeoutError(f"{TRIES_MAX} tries failed, the last one with {reason}")


def seal(citizen, request_id, sealing_key):
    """Encrypts an ID so that only a gateway can read it, and only on this slip."""
    text = b"".join(bytes([len(part)]) + part.encode() for part in (citizen.scheme, citizen.number))
    key = X25519PublicKey.from_public_bytes(sealing_key.public_key)
    return HPKE.encrypt(text.ljust(96, b"\0"), key, info=b"quorate-slip-citizen-v1" + request_id.bytes)


def sign(slip, device_key):
    """Signs fields 1 to 11 of a slip: for each its number, its length and its bytes."""
    sold_at = struct.pack(">qi", slip.sold_at.seconds, slip.sold_at.nanos)
    fields = [slip.site_code, slip.device_id, struct.pack(">Q", slip.sequence), slip.request_id, slip.program, slip.product]
    fields += [struct.pack(">I", slip.quantity), sold_at, slip.proxy_ground, slip.sealing_key_id, slip.sealed_citizen]
    signed = b"quorate-slip-v1"
    for number, field in enumerate(fields, start=1):
        value = field.encode() if isinstance(field, str) else field
        signed += struct.pack(">BI", number, len(value)) + value
    slip.signature = device_key.sign(signed)


def main(context_file, number):
    context_file = Path(context_file)
    context = tomllib.loads(context_file.read_text())
    terminal = context["terminal"]
    where = {"site_code": terminal["site"], "device_id": terminal["device"]}
    device_key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex((context_file.parent / terminal["key"]).read_text()))
    ca = (context_file.parent / context["ca"]).read_bytes()
    options = [("grpc.ssl_target_name_override", "gateway.quorate.internal")]
    channel = grpc.secure_channel(context["gateways"][0], grpc.ssl_channel_credentials(ca), options)

    sessions = services.SessionsStub(channel)
    challenge = call(sessions.GetChallenge, ration.GetChallengeRequest(**where)).challenge
    signature = device_key.sign(b"quorate-session-v1" + challenge)
    session = call(sessions.OpenSession, ration.OpenSessionRequest(**where, challenge=challenge, signature=signature))

    citizen = ration.CitizenId(scheme=SCHEME, number=number)
    sale = {"citizen": citizen, "program": context["program"], "quantity": 1}
    api = services.RationStub(channel)
    show("check", call(api.Check, ration.CheckRequest(**sale), session.token))
    request = ration.RecordRequest(**sale, request_id=str(uuid.uuid4()))
    show("sale", call(api.Record, request, session.token))
    show("repeated", call(api.Record, request, session.token))
    call(api.Check, ration.CheckRequest(citizen=citizen, program="none", quantity=1), session.token)

    request_id, sold_at = uuid.uuid4(), Timestamp()
    sold_at.GetCurrentTime()
    slip = slips.Slip(**where, sequence=1, request_id=str(request_id), program=context["program"], quantity=1, sold_at=sold_at)
    slip.sealing_key_id = session.sealing_key.id
    slip.sealed_citizen = seal(citizen, request_id, session.sealing_key)
    sign(slip, device_key)
    upload = slip_services.SlipsStub(channel).UploadSlips
    for what in ("slip", "slip again"):
        answers = upload(iter([slips.UploadSlipsRequest(slip=slip)]), metadata=[("authorization", f"Bearer {session.token}")])
        show(what, next(answers))


main(*sys.argv[1:])
