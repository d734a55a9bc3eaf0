//! The sale that a caller asks for, and the messages that carry it.
//!
//! [`sale_message`] fills the fields that a check, a record and a slip share. A new field of a sale is one field of
//! [`SaleRequest`] and one line there.

use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId, RequestId},
    quantity::Amount,
    v1,
};

use crate::national_id::NationalId;

/// A sale to check, to record, or to write on a slip.
#[derive(Clone, Debug)]
pub struct SaleRequest {
    /// The person whose ration is charged.
    pub citizen: NationalId,
    /// The ration program.
    pub program: ProgramId,
    /// `None`: the program's first product.
    pub product: Option<ProductId>,
    /// Whole units.
    pub quantity: u32,
    /// Set if another person buys for the citizen.
    pub proxy: Option<Proxy>,
    /// For extended programs: different products, all granted or none. If there are any, `product` and `quantity` are ignored.
    pub lines: Vec<SaleLine>,
    /// For extended programs: grants as much of the only line as the ration allows. It counts at once; say what was handed over
    /// with [`Terminal::settle`](crate::Terminal::settle).
    pub or_less: bool,
    /// For extended programs: one of the program's grounds for an exception.
    pub exception: Option<GroundId>,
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

/// A person who buys for the citizen.
#[derive(Clone, Debug)]
pub struct Proxy {
    /// One of the grounds that the rule in force lists; the clerk has seen the papers.
    pub ground: GroundId,
    /// Needed only where the rule accepts the buyer's day as well; never recorded.
    pub buyer: Option<NationalId>,
}

/// A recorded sale, as a request names it that undoes or settles it.
#[derive(Clone, Debug)]
pub struct RecordedSale {
    /// The person whose ration was charged.
    pub citizen: NationalId,
    /// The ration program.
    pub program: ProgramId,
    /// The request that recorded the sale.
    pub request_id: RequestId,
}

/// A message with the fields that all messages of a sale share, and those given.
macro_rules! sale_message {
    ($message:ident, $sale:expr, $($field:ident: $value:expr),* $(,)?) => {{
        let sale: &$crate::sale::SaleRequest = $sale;
        let (product, quantity) = if sale.lines.is_empty() {
            (sale.product, sale.quantity)
        } else {
            (None, 0)
        };
        quorate_proto::v1::$message {
            program: sale.program.to_string(),
            product: product.map_or_else(String::new, |id| id.to_string()),
            quantity,
            lines: sale.lines.iter().map(|line| line.to_message()).collect(),
            exception: sale.exception.map_or_else(String::new, |id| id.to_string()),
            $($field: $value,)*
            ..Default::default()
        }
    }};
}
pub(crate) use sale_message;

impl SaleRequest {
    /// A sale of the program's first product to the person at the counter.
    #[must_use]
    pub const fn new(citizen: NationalId, program: ProgramId, quantity: u32) -> Self {
        Self {
            citizen,
            program,
            product: None,
            quantity,
            proxy: None,
            lines: Vec::new(),
            or_less: false,
            exception: None,
        }
    }

    /// A sale of exact quantities under an extended program. `product` and `quantity` repeat the first line, rounded up.
    ///
    /// ```
    /// use quorate_client::{NationalId, SaleLine, SaleRequest};
    ///
    /// let vehicle = NationalId::new("LK-PLATE", "CAB-1234");
    /// let petrol = SaleLine::new(Some("petrol".parse()?), "12.5".parse()?);
    /// let mut sale = SaleRequest::of_lines(vehicle, "lk-fuel-2026".parse()?, vec![petrol]);
    /// sale.or_less = true;
    /// assert_eq!(sale.quantity, 13);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn of_lines(citizen: NationalId, program: ProgramId, lines: Vec<SaleLine>) -> Self {
        let first = lines.first().copied();
        let quantity = first.map_or(0, |line| line.quantity.whole_up());
        Self {
            product: first.and_then(|line| line.product),
            lines,
            ..Self::new(citizen, program, quantity)
        }
    }

    /// What it asks for: its `lines`, or else `product` and `quantity` as one line.
    #[must_use]
    pub fn all_lines(&self) -> Vec<SaleLine> {
        if self.lines.is_empty() {
            return vec![SaleLine::new(self.product, Amount::whole(self.quantity))];
        }
        self.lines.clone()
    }

    /// The sale that the request `request_id` has made of it.
    #[must_use]
    pub fn recorded_as(&self, request_id: RequestId) -> RecordedSale {
        RecordedSale {
            citizen: self.citizen.clone(),
            program: self.program,
            request_id,
        }
    }

    pub(crate) fn to_check(&self) -> v1::CheckRequest {
        sale_message!(
            CheckRequest, self,
            citizen: Some(self.citizen.to_message()),
            proxy: self.proxy(),
            or_less: self.or_less,
        )
    }

    pub(crate) fn to_record(&self, request_id: RequestId) -> v1::RecordRequest {
        sale_message!(
            RecordRequest, self,
            request_id: request_id.to_string(),
            citizen: Some(self.citizen.to_message()),
            proxy: self.proxy(),
            or_less: self.or_less,
        )
    }

    fn proxy(&self) -> Option<v1::Proxy> {
        self.proxy.as_ref().map(|proxy| v1::Proxy {
            ground: proxy.ground.to_string(),
            buyer: proxy.buyer.as_ref().map(NationalId::to_message),
        })
    }
}

impl SaleLine {
    /// `None`: of the program's first product.
    #[must_use]
    pub const fn new(product: Option<ProductId>, quantity: Amount) -> Self {
        Self { product, quantity }
    }

    /// Reads a line of the contract. `None`: it is malformed.
    #[must_use]
    pub fn from_message(line: &v1::Line) -> Option<Self> {
        let product = Some(&line.product).filter(|id| !id.is_empty());
        let product = product.map(|id| id.parse()).transpose().ok()?;
        Some(Self::new(product, line.quantity.parse().ok()?))
    }

    /// The line as the contract has it.
    #[must_use]
    pub fn to_message(self) -> v1::Line {
        v1::Line {
            product: self.product.map_or_else(String::new, |id| id.to_string()),
            quantity: self.quantity.to_string(),
        }
    }
}
