"""The example shop with JSON, as a command for the sandbox. With `--careless`, its slips get request ids of their own."""

import os
import sys
import tomllib
from contextlib import redirect_stdout, suppress
from pathlib import Path
from uuid import uuid4

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

sys.path.insert(0, str(Path(__file__).parents[4] / "gateway/python/examples"))
from json_shop import Shop, ShopError


class CarelessShop(Shop):
    def write_slip(self, number, quantity, sale):
        super().write_slip(number, quantity, str(uuid4()))


def hand_in(shop):
    with suppress(ShopError), redirect_stdout(sys.stderr):
        shop.hand_in()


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
if shop.fact("program") is None:
    hand_in(shop)
for line in sys.stdin:
    number, quantity = line.split()
    try:
        shop.sell(number.replace("-", ""), quantity)
    except ShopError as error:
        print("refused", error)
    sys.stdout.flush()
hand_in(shop)
