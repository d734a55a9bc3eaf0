"""A gateway on loopback that grants everything, except where a test has scripted other answers."""

import os
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

import grpc
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, x25519
from google.rpc import error_details_pb2, status_pb2

from quorate import NationalId
from quorate.v1 import ration_pb2 as ration
from quorate.v1 import ration_pb2_grpc, slips_pb2_grpc, stock_pb2_grpc
from quorate.v1 import slips_pb2 as slips
from quorate.v1 import stock_pb2 as stock

ROOT = Path(__file__).resolve().parents[4]
PORT_BASE = int(os.environ.get("PORT_BASE", "7400"))
# Born in 1985.
CITIZEN = "850303-1970011"
SEALING_KEY = x25519.X25519PrivateKey.generate().public_key().public_bytes_raw()


def with_check_digit(start):
    """Completes the first twelve digits of a Korean number."""
    return next(it for digit in range(10) if NationalId(it := f"{start}{digit}").check_digit_fits)


def certificate(days=365):
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string("CN=scripted")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(days=9), now + timedelta(days=days))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName("gateway.quorate.internal")]), critical=False)
    pem = serialization.Encoding.PEM
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return private, builder.sign(key, hashes.SHA256()).public_bytes(pem)


TLS_KEY, CERTIFICATE = certificate()


def error(reason, retry_after=None, headers=(), **metadata):
    """A step of a script: an error with its details."""

    def fail(context, _answer):
        status = status_pb2.Status()
        status.details.add().Pack(error_details_pb2.ErrorInfo(domain="quorate.v1", reason=reason, metadata=metadata))
        if retry_after is not None:
            status.details.add().Pack(error_details_pb2.RetryInfo(retry_delay=timedelta(seconds=retry_after)))
        context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString()), *headers])
        context.abort(grpc.StatusCode.FAILED_PRECONDITION, reason.lower())

    return fail


def bare(code):
    """A step of a script: an error without details, as from a proxy."""
    return lambda context, _answer: context.abort(code, "no details")


def changed(**fields):
    """A step of a script: the usual answer, with other values."""
    return lambda _context, answer: answer.MergeFrom(type(answer)(**fields))


class Received(NamedTuple):
    method: str
    request: object
    token: str | None
    at: float


class Gateway(ration_pb2_grpc.RationServicer, stock_pb2_grpc.StockServicer, slips_pb2_grpc.SlipsServicer):
    def __init__(self, port):
        self.address = f"127.0.0.1:{port}"
        self.script = defaultdict(list)
        self.received = []
        self._leaderless = set()
        self.ahead = 0
        self.history_id = ""
        self.session_seconds = 3600
        self.rule = {"limit": 2, "largest_sale": 2}
        self.programs = [{"id": "rice"}, {"id": "mask", "products": [{"id": "adult"}, {"id": "child"}], "id_schemes": ["KR-RRN"]}]
        self.card_keys = []
        self.start()

    def start(self):
        self.server = grpc.server(ThreadPoolExecutor(16), options=[("grpc.so_reuseport", 0)])
        ration_pb2_grpc.add_RationServicer_to_server(self, self.server)
        ration_pb2_grpc.add_SessionsServicer_to_server(self, self.server)
        stock_pb2_grpc.add_StockServicer_to_server(self, self.server)
        slips_pb2_grpc.add_SlipsServicer_to_server(self, self.server)
        self.server.add_secure_port(self.address, grpc.ssl_server_credentials([(TLS_KEY, CERTIFICATE)]))
        self.server.start()

    def stop(self):
        self.server.stop(None).wait()

    def requests(self, method):
        return [it.request for it in self.received if it.method == method]

    @contextmanager
    def failing(self, failure):
        """The next sale fails in this way, and what the terminal sends before it finds no leader and is not listed."""
        self.script["Record"], self._leaderless = [failure], {"Check", "UploadSlips", "Settle", "Void"}
        try:
            yield
        finally:
            self.script["Record"], self._leaderless = [], set()

    def _answer(self, method, request, context, answer):
        if method in self._leaderless:
            error("SHARD_UNAVAILABLE", 99)(context, answer)
        self.received.append(
            Received(method, request, dict(context.invocation_metadata()).get("authorization"), time.monotonic())
        )
        if self.script[method]:
            self.script[method].pop(0)(context, answer)
        return answer

    def _now(self, later=0):
        return datetime.now(UTC) + timedelta(seconds=self.ahead + later)

    def _granted(self):
        return ration.Verdict(decision=ration.DECISION_GRANTED, remaining=1, decided_at=self._now())

    def GetChallenge(self, request, context):
        answer = ration.GetChallengeResponse(challenge=b"c", expires_at=self._now(120), history_id=self.history_id)
        return self._answer("GetChallenge", request, context, answer)

    def OpenSession(self, request, context):
        answer = ration.OpenSessionResponse(
            token=f"token-{len(self.requests('OpenSession'))}",
            expires_at=self._now(self.session_seconds),
            sealing_key={"public_key": SEALING_KEY},
            history_id=self.history_id,
            paper_list_key=b"secret of the site",
            programs=self.programs,
            card_keys=self.card_keys,
        )
        return self._answer("OpenSession", request, context, answer)

    def EnrollWithCode(self, request, context):
        return self._answer("EnrollWithCode", request, context, ration.EnrollWithCodeResponse(site_code="1", device_id="till-2"))

    def Check(self, request, context):
        return self._answer("Check", request, context, ration.CheckResponse(verdict=self._granted()))

    def Record(self, request, context):
        return self._answer(
            "Record", request, context, ration.RecordResponse(request_id=request.request_id, verdict=self._granted())
        )

    def Void(self, request, context):
        return self._answer("Void", request, context, ration.VoidResponse(request_id=request.request_id, voided=True))

    def Settle(self, request, context):
        return self._answer("Settle", request, context, ration.SettleResponse(request_id=request.request_id, settled=True))

    def ListSales(self, request, context):
        return self._answer("ListSales", request, context, ration.ListSalesResponse())

    def GetRules(self, request, context):
        period = ration.RulePeriod(start=self._now(-3600), end=self._now(3600), **self.rule)
        return self._answer("GetRules", request, context, ration.GetRulesResponse(periods=[period], read_at=self._now()))

    def ReceiveStock(self, request, context):
        return self._answer("ReceiveStock", request, context, stock.StockResponse(request_id=request.request_id))

    def AdjustStock(self, request, context):
        return self._answer("AdjustStock", request, context, stock.StockResponse(request_id=request.request_id))

    def UploadSlips(self, requests, context):
        for request in requests:
            answer = slips.UploadSlipsResponse(request_id=request.slip.request_id, outcome=slips.SLIP_OUTCOME_ACCEPTED)
            yield self._answer("UploadSlips", request.slip, context, answer)
