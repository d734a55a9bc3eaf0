//! The request id of a line of a paper list.
//!
//! Invariant: the bytes never change. A list counts once, whichever terminal or release uploads it.

use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId, RequestId, SiteCode},
    quantity::Amount,
};
use zeroize::Zeroizing;

use crate::paper_list_key::PaperListKey;

/// What the request id of a line is derived from.
#[derive(Clone, Copy)]
pub struct ListLine<'a> {
    /// The site that sold.
    pub site: SiteCode,
    /// The ration program.
    pub program: ProgramId,
    /// `None` for the program's first product, even if the list names it.
    pub product: Option<ProductId>,
    /// Unix milliseconds.
    pub sold_at_ms: i64,
    /// The number of the ID, [normalized](quorate_proto::national_id::normalize).
    pub number: &'a str,
    /// Units.
    pub quantity: u32,
    /// Why somebody else collected the goods.
    pub proxy_ground: Option<GroundId>,
}

impl PaperListKey {
    /// The request id of a line. Equal lines of one list can be several sales: `nth` counts them from 1.
    /// `line.quantity` is `exact`, rounded up.
    #[must_use]
    pub fn extended_line_request_id(
        &self,
        line: &ListLine<'_>,
        exact: Amount,
        exception: Option<GroundId>,
        nth: u64,
    ) -> RequestId {
        let is_plain = exact == Amount::whole(line.quantity) && exception.is_none();
        let more = if is_plain {
            String::new()
        } else {
            let exception = exception.as_ref().map_or("", GroundId::as_str);
            format!("|{exact}|{exception}")
        };
        let content = [
            line.program.as_bytes(),
            b"|",
            line.product.as_ref().map_or(b"", ProductId::as_bytes),
            b"|",
            &line.sold_at_ms.to_be_bytes(),
            line.number.as_bytes(),
            b"|",
            &line.quantity.to_be_bytes(),
            line.proxy_ground.as_ref().map_or(b"", GroundId::as_bytes),
            more.as_bytes(),
        ];
        let content = Zeroizing::new(content.concat());
        let parts = [line.site.as_bytes(), &content, &nth.to_be_bytes()];
        self.request_id(line.sold_at_ms, &parts)
    }
}
