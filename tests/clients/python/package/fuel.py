"""A program with litres and cards, for the scripted gateways."""

import json

from scripted import ROOT, error

import quorate

CARDS = json.loads((ROOT / "proto/vectors/cards.json").read_text())
# The last digit of the car's ID is 4, and that of the household's 0. The household has 999 members.
CAR, HOUSEHOLD, CLASSLESS = (
    next(it["text"] for it in CARDS["cases"] if it["class"] == name) for name in ("car", "household", "other")
)
PLATE = "zza-0004"
UNKNOWN = error("OUTCOME_UNKNOWN", 99)
NO_LEADER = error("SHARD_UNAVAILABLE", 99)
FUEL = {
    "id": "fuel",
    "extended": True,
    "products": [{"id": "petrol", "decimals": 3, "weight": "1"}, {"id": "can", "weight": "4.5"}],
    "id_schemes": ["PLATE"],
    "id_scheme_definitions": [{"name": "PLATE", "shapes": ["A{2,3}9{4}"]}],
    "cards": "CARD_USE_OPTIONAL",
    "exceptions": [{"ground": "ambulance", "lifts_limits": True}, {"ground": "torn-card"}],
}
LIMITS = [
    {"amount": "15", "classes": ["car"]},
    {"amount": "60", "classes": ["bus"]},
    {"amount": "0.02", "classes": ["household"], "products": ["petrol"], "per_member": True},
    {"sales": 2},
]


def open_pump(fuel):
    return quorate.PointOfSale(quorate.Terminal(fuel, timeout=30))


def refusing(refusal):
    def refuse(_context, answer):
        answer.settled, answer.refusal = False, f"SETTLE_REFUSAL_{refusal}"

    return refuse


def pairs(message):
    return [(it.product, it.quantity) for it in message.lines]
