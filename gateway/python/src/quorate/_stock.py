"""The stock of the terminal's site."""

from collections.abc import Callable
from dataclasses import dataclass, fields
from datetime import date
from decimal import Decimal
from typing import Self
from uuid import UUID, uuid4

import grpc

from quorate._caller import Caller
from quorate._errors import RefusedError
from quorate._quantity import Quantity, exact, invalid, is_whole, text
from quorate._session import Metadata
from quorate.v1 import stock_pb2 as stock
from quorate.v1.stock_pb2_grpc import StockStub


@dataclass(frozen=True, kw_only=True)
class StockFigures:
    """The figures of a product's stock, exactly. Those of `ProductStock` are rounded to whole units."""

    received: Decimal
    adjusted: Decimal
    sold: Decimal
    voided: Decimal
    on_hand: Decimal
    held: Decimal
    available: Decimal

    @classmethod
    def of(cls, product: stock.ProductStock) -> Self:
        """Of a product with or without decimals."""
        figures = product.decimal if product.HasField("decimal") else product
        return cls(**{it.name: Decimal(getattr(figures, it.name)) for it in fields(cls)})


class Stock:
    """Reads and changes the stock. Sales and voids change it by themselves.

    Without `product`, a change is to the first product of the context's program. It returns the stock of its product. After
    `OutcomeUnknownError`, repeat it with the error's `request_id`.
    """

    def __init__(self, caller: Caller, program: Callable[[], str]) -> None:
        self._caller = caller
        self._program = program

    def get(self) -> stock.GetStockResponse:
        """The site, and the stock of all its products."""
        return self._caller.read(lambda channel: StockStub(channel).GetStock, stock.GetStockRequest())

    def receive(self, quantity: Quantity, *, product: str = "", request_id: UUID | None = None) -> stock.ProductStock:
        """Adds received goods."""
        request = stock.ReceiveStockRequest(request_id=_id(request_id), product=self._product(product))
        request.quantity, request.decimal_quantity = _units(quantity)
        return self._caller.write(lambda channel: StockStub(channel).ReceiveStock, request).stock

    def adjust(
        self,
        delta: Quantity,
        reason: stock.AdjustmentReason.ValueType,
        *,
        note: str = "",
        product: str = "",
        request_id: UUID | None = None,
    ) -> stock.ProductStock:
        """Corrects the stock. Hand in waiting slips before a recount: the ledger does not know them yet."""
        request = stock.AdjustStockRequest(request_id=_id(request_id), product=self._product(product), reason=reason, note=note)
        request.delta, request.decimal_delta = _change(delta)
        return self._caller.write(lambda channel: StockStub(channel).AdjustStock, request).stock

    def set_held(self, held: Quantity, *, product: str = "", request_id: UUID | None = None) -> stock.ProductStock:
        """Sets how many units are held back for number tickets."""
        request = stock.SetHeldRequest(request_id=_id(request_id), product=self._product(product))
        request.held, request.decimal_held = _units(held)
        return self._caller.write(lambda channel: StockStub(channel).SetHeld, request).stock

    def change_held(self, delta: Quantity, *, product: str = "", request_id: UUID | None = None) -> stock.ProductStock:
        """Changes the held units, when a ticket is handed out or used. It keeps what other terminals have changed."""
        request = stock.ChangeHeldRequest(request_id=_id(request_id), product=self._product(product))
        request.delta, request.decimal_delta = _change(delta)
        return self._caller.write(lambda channel: StockStub(channel).ChangeHeld, request).stock

    def stop_sales(self, *, product: str = "", request_id: UUID | None = None) -> stock.ProductStock:
        """Shows the public that sales are paused."""
        request = stock.StopSalesRequest(request_id=_id(request_id), product=self._product(product))
        return self._caller.write(lambda channel: StockStub(channel).StopSales, request).stock

    def resume_sales(self, *, product: str = "", request_id: UUID | None = None) -> stock.ProductStock:
        """Ends the pause."""
        request = stock.ResumeSalesRequest(request_id=_id(request_id), product=self._product(product))
        return self._caller.write(lambda channel: StockStub(channel).ResumeSales, request).stock

    def set_notice(self, notice: str, *, request_id: UUID | None = None) -> None:
        """Sets the site's public notice. An empty one removes it."""
        request = stock.SetNoticeRequest(request_id=_id(request_id), notice=notice)
        self._caller.write(lambda channel: StockStub(channel).SetNotice, request)

    def sales(self, day: date | None = None) -> list[stock.SiteSale]:
        """The site's sales of today or yesterday, oldest first, without the buyers."""
        request = stock.ListSiteSalesRequest(date=f"{day:%Y-%m-%d}" if day else "", program=self._program())

        def send(metadata: Metadata, channel: grpc.Channel, timeout: float) -> list[stock.SiteSale]:
            pages = StockStub(channel).ListSiteSales(request, timeout=timeout, metadata=metadata)
            return [sale for page in pages for sale in page.sales]

        return self._caller.stream(self._caller.call(), send)

    def _product(self, product: str) -> str:
        """A gateway would read an empty product as one of the default program, which may not be this terminal's."""
        if product:
            return product
        sessions, own = self._caller.sessions, self._program()
        login = sessions.last_login
        if login is None or all(program.id != own for program in login.programs):
            login = sessions.log_in(self._caller.call())
        for program in login.programs:
            if program.id == own:
                return program.products[0].id if program.products else program.id
        raise RefusedError(f"there is no program {own}", "UNKNOWN_PROGRAM")


def _id(request_id: UUID | None) -> str:
    return str(request_id or uuid4())


def _units(count: Quantity) -> tuple[int, str]:
    if exact(count) < 0:
        raise invalid("must not be negative")
    return _change(count)


def _change(delta: Quantity) -> tuple[int, str]:
    """For the field in whole units, or else for the one with decimals."""
    number = exact(delta)
    return (int(number), "") if is_whole(number) else (0, text(number))
