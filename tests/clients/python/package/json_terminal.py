"""The example shop with JSON, as a command for the sandbox. With `--careless`, each attempt gets a request id of its own."""

import os
import sys
import tomllib
from pathlib import Path
from uuid import uuid4

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

sys.path.insert(0, str(Path(__file__).parents[4] / "gateway/python/examples"))
from json_shop import Shop


class CarelessShop(Shop):
    def call(self, name, request):
        return super().call(name, request | {"request_id": str(uuid4())} if "request_id" in request else request)


file = Path(os.environ["QUORATE_CONTEXT"]).absolute()
context = tomllib.loads(file.read_text())
os.chdir(file.parent)
key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(Path(context["terminal"]["key"]).read_text()))
pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
Path("device.pem").write_bytes(pem)
host, port = context["gateways"][0].split(":")
settings = {"host": host, "port": int(port), "ca": context["ca"], "key": "device.pem", "id_scheme": "KR-RRN"}
settings |= {"program": context["program"], "site_code": context["terminal"]["site"], "device_id": context["terminal"]["device"]}
shop = (CarelessShop if "--careless" in sys.argv else Shop)(settings)
for line in sys.stdin:
    print(shop.serve(line), flush=True)
