//! What a holder asks for: exact quantities, several products, `or_less` and exceptions.

use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId, RequestId},
    quantity::Amount,
    v1,
};

use crate::{
    national_id::NationalId,
    sale::{RecordedSale, SaleRequest},
};

/// What a holder asks for. Every program takes a [plain](Order::is_plain) order; any other needs one that
/// [takes lines](v1::ProgramSummary::takes_lines).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Order {
    /// The holder, the program and the proxy. Its product and quantity are ignored if there are `lines`.
    pub sale: SaleRequest,
    /// Different products, all granted or none.
    pub lines: Vec<SaleLine>,
    /// Grants as much of the only line as the ration allows. It counts at once; say what was handed over with
    /// [`Terminal::settle`](crate::Terminal::settle).
    pub or_less: bool,
    /// One of the program's grounds for an exception.
    pub exception: Option<GroundId>,
    /// The clerk has decided to sell whatever the terminal's stored rule and its memory of the customer say. It is not sent, so a
    /// denial by the ledger holds.
    pub override_stored_rule: bool,
}

/// An exact quantity of one product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SaleLine {
    /// `None`: the program's first product.
    pub product: Option<ProductId>,
    /// In the product's unit, with at most its decimals.
    pub quantity: Amount,
}

impl Order {
    /// An order of exact quantities. The product and quantity of its `sale` repeat the first line, rounded up.
    ///
    /// ```
    /// use quorate_client::{NationalId, Order, SaleLine};
    ///
    /// let vehicle = NationalId::new("LK-PLATE", "CAB-1234");
    /// let petrol = SaleLine::new(Some("petrol".parse()?), "12.5".parse()?);
    /// let mut order = Order::new(vehicle, "lk-fuel-2026".parse()?, vec![petrol]);
    /// order.or_less = true;
    /// assert_eq!(order.sale.quantity, 13);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn new(citizen: NationalId, program: ProgramId, lines: Vec<SaleLine>) -> Self {
        let first = lines.first().copied();
        let quantity = first.map_or(0, |line| line.quantity.whole_up());
        let sale = SaleRequest {
            product: first.and_then(|line| line.product),
            ..SaleRequest::new(citizen, program, quantity)
        };
        Self {
            lines,
            ..sale.into()
        }
    }

    /// An order of the program's first product. With a whole quantity it is [plain](Order::is_plain), so every program takes it.
    ///
    /// ```
    /// use quorate_client::{NationalId, Order};
    ///
    /// let (vehicle, fuel) = (NationalId::new("LK-PLATE", "CAB-1234"), "lk-fuel-2026".parse()?);
    /// assert!(Order::single(vehicle.clone(), fuel, "12".parse()?).is_plain());
    /// let exact = Order::single(vehicle, fuel, "12.5".parse()?);
    /// assert_eq!(exact.lines[0].quantity.to_string(), "12.5");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn single(citizen: NationalId, program: ProgramId, quantity: Amount) -> Self {
        let units = quantity.whole_down();
        if Amount::whole(units) == quantity {
            return SaleRequest::new(citizen, program, units).into();
        }
        Self::new(citizen, program, vec![SaleLine::new(None, quantity)])
    }

    /// Whether its `sale` says everything, so that any program takes it.
    #[must_use]
    pub const fn is_plain(&self) -> bool {
        self.lines.is_empty() && !self.or_less && self.exception.is_none()
    }

    /// What it asks for: its `lines`, or else the product and quantity of its `sale` as one line.
    #[must_use]
    pub fn all_lines(&self) -> Vec<SaleLine> {
        if self.lines.is_empty() {
            let quantity = Amount::whole(self.sale.quantity);
            return vec![SaleLine::new(self.sale.product, quantity)];
        }
        self.lines.clone()
    }

    /// The sale that the request `request_id` has made of it.
    #[must_use]
    pub fn recorded_as(&self, request_id: RequestId) -> RecordedSale {
        RecordedSale {
            citizen: self.sale.citizen.clone(),
            program: self.sale.program,
            request_id,
        }
    }

    /// What a granted sale of this order has recorded. A program in the older form answers without lines, and grants the whole order.
    #[must_use]
    pub fn granted_by(&self, verdict: &v1::Verdict) -> Vec<SaleLine> {
        if verdict.lines.is_empty() {
            return self.all_lines();
        }
        SaleLine::of_answer(&verdict.lines)
    }

    /// A plain order has no lines on the wire either, so that every program takes it.
    pub(crate) fn to_check(&self) -> v1::CheckRequest {
        let sale = &self.sale;
        let whole = self.lines.is_empty().then_some(sale);
        v1::CheckRequest {
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            product: text_of(whole.and_then(|sale| sale.product)),
            quantity: whole.map_or(0, |sale| sale.quantity),
            proxy: sale.proxy.as_ref().map(|proxy| v1::Proxy {
                ground: proxy.ground.to_string(),
                buyer: proxy.buyer.as_ref().map(NationalId::to_message),
            }),
            lines: SaleLine::to_messages(&self.lines),
            or_less: self.or_less,
            exception: text_of(self.exception),
        }
    }

    pub(crate) fn to_record(&self, request_id: RequestId) -> v1::RecordRequest {
        let check = self.to_check();
        v1::RecordRequest {
            request_id: request_id.to_string(),
            citizen: check.citizen,
            program: check.program,
            quantity: check.quantity,
            product: check.product,
            proxy: check.proxy,
            lines: check.lines,
            or_less: check.or_less,
            exception: check.exception,
        }
    }
}

impl From<SaleRequest> for Order {
    fn from(sale: SaleRequest) -> Self {
        Self {
            sale,
            lines: Vec::new(),
            or_less: false,
            exception: None,
            override_stored_rule: false,
        }
    }
}

impl SaleLine {
    /// `None`: of the program's first product.
    #[must_use]
    pub const fn new(product: Option<ProductId>, quantity: Amount) -> Self {
        Self { product, quantity }
    }

    /// Reads the product and quantity of a `Line` or a `LineBalance`. `None`: they are malformed.
    #[must_use]
    pub fn parse(product: &str, quantity: &str) -> Option<Self> {
        let product = Some(product).filter(|id| !id.is_empty());
        let product = product.map(str::parse).transpose().ok()?;
        Some(Self::new(product, quantity.parse().ok()?))
    }

    /// What a verdict grants, or what a void or a settlement has left of a sale. Malformed lines are left out.
    #[must_use]
    pub fn of_answer(lines: &[v1::LineBalance]) -> Vec<Self> {
        let read = |line: &v1::LineBalance| Self::parse(&line.product, &line.quantity);
        lines.iter().filter_map(read).collect()
    }

    /// The reverse of [`SaleLine::to_messages`]. Malformed lines are left out.
    #[must_use]
    pub fn of_messages(lines: &[v1::Line]) -> Vec<Self> {
        let read = |line: &v1::Line| Self::parse(&line.product, &line.quantity);
        lines.iter().filter_map(read).collect()
    }

    /// The lines of a slip, a purchase or any other stored sale. Under a program in the older form, a sale has no `lines`, and its
    /// `product` and `quantity` become the only one.
    #[must_use]
    pub fn of_sale(lines: &[v1::Line], product: &str, quantity: u32) -> Vec<Self> {
        if lines.is_empty() {
            return vec![Self::new(product.parse().ok(), Amount::whole(quantity))];
        }
        Self::of_messages(lines)
    }

    /// The lines of a purchase; see [`SaleLine::of_sale`].
    #[must_use]
    pub fn of_purchase(purchase: &v1::Purchase) -> Vec<Self> {
        Self::of_sale(&purchase.lines, &purchase.product, purchase.quantity)
    }

    /// The line as the contract has it.
    #[must_use]
    pub fn to_message(self) -> v1::Line {
        v1::Line {
            product: text_of(self.product),
            quantity: self.quantity.to_string(),
        }
    }

    /// The same for several.
    #[must_use]
    pub fn to_messages(lines: &[Self]) -> Vec<v1::Line> {
        lines.iter().map(|line| line.to_message()).collect()
    }
}

/// An optional id as a field of a message.
pub(crate) fn text_of(id: Option<impl ToString>) -> String {
    id.map(|id| id.to_string()).unwrap_or_default()
}
