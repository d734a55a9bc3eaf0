"""Terminals for the Quorate ration ledger; see docs/terminals/python.md.

`PointOfSale` sells online or on paper. `Terminal` makes single calls. `quorate.v1` has the messages of the contract.
"""

from quorate._card import Card
from quorate._context import Context
from quorate._enrollment import enroll
from quorate._errors import (
    ContextError,
    InvalidIdError,
    JournalError,
    OutcomeUnknownError,
    QuorateError,
    RefusedError,
    UnavailableError,
    UnconfirmedIdError,
)
from quorate._hand_in import HandInReport
from quorate._journal import SlipEntry, UndoEntry
from quorate._national_id import NationalId
from quorate._open_sales import OpenSale
from quorate._point_of_sale import PointOfSale
from quorate._problems import Problem
from quorate._quantity import Line
from quorate._sale import Decision, Proxy, Sale, Standing
from quorate._settlements import SettlementEntry
from quorate._stock import Stock, StockFigures
from quorate._terminal import Terminal

__all__ = [
    "Card",
    "Context",
    "ContextError",
    "Decision",
    "HandInReport",
    "InvalidIdError",
    "JournalError",
    "Line",
    "NationalId",
    "OpenSale",
    "OutcomeUnknownError",
    "PointOfSale",
    "Problem",
    "Proxy",
    "QuorateError",
    "RefusedError",
    "Sale",
    "SettlementEntry",
    "SlipEntry",
    "Standing",
    "Stock",
    "StockFigures",
    "Terminal",
    "UnavailableError",
    "UnconfirmedIdError",
    "UndoEntry",
    "enroll",
]
