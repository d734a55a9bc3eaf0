//! Sales in the terminals' contract: the goods of a request, and a recorded sale as a [`v1::Purchase`].

mod lines;

use std::num::NonZeroU32;

use jiff::{Timestamp, tz::TimeZone};
use thiserror::Error;

use super::{Confirmation, Goods, Sale, SlipRejection};
use crate::{
    ids::{ProductId, SiteCode, TextError},
    program::Program,
    time::timestamp,
    v1,
};

pub use lines::{LinesError, Ordered, granted_lines, settled_lines};

/// Why a message does not name goods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum GoodsError {
    /// No units.
    #[error("the quantity must be 1 or more")]
    Quantity,
    /// An id in this field is not valid.
    #[error("{field} {error}")]
    Id {
        /// Name of the field.
        field: &'static str,
        /// What is wrong with it.
        error: TextError,
    },
}

impl From<GoodsError> for SlipRejection {
    fn from(error: GoodsError) -> Self {
        match error {
            GoodsError::Quantity => Self::InvalidQuantity,
            GoodsError::Id {
                field: "product", ..
            } => Self::UnknownProduct,
            GoodsError::Id { .. } => Self::Malformed,
        }
    }
}

impl TryFrom<&v1::CheckRequest> for Goods {
    type Error = GoodsError;

    fn try_from(request: &v1::CheckRequest) -> Result<Self, GoodsError> {
        Self::read(request.quantity, &request.product)
    }
}

impl TryFrom<&v1::RecordRequest> for Goods {
    type Error = GoodsError;

    fn try_from(request: &v1::RecordRequest) -> Result<Self, GoodsError> {
        Self::read(request.quantity, &request.product)
    }
}

impl TryFrom<&v1::Slip> for Goods {
    type Error = GoodsError;

    fn try_from(slip: &v1::Slip) -> Result<Self, GoodsError> {
        Self::read(slip.quantity, &slip.product)
    }
}

impl Goods {
    /// An empty product is the program's first one.
    pub(super) fn read(quantity: u32, product: &str) -> Result<Self, GoodsError> {
        Ok(Self {
            quantity: NonZeroU32::new(quantity).ok_or(GoodsError::Quantity)?,
            product: optional_id("product", product)?,
        })
    }
}

/// The id in a field; `None`: the field is empty.
fn optional_id<'t, Id>(field: &'static str, text: &'t str) -> Result<Option<Id>, GoodsError>
where
    Id: TryFrom<&'t str, Error = TextError>,
{
    match text {
        "" => Ok(None),
        text => Id::try_from(text)
            .map(Some)
            .map_err(|error| GoodsError::Id { field, error }),
    }
}

impl Sale {
    /// The sale as terminals of other sites see it: what counts towards the ration, the kind of site, and the days in
    /// `zone`. With the time or the region, a clerk could find out where this person shops.
    #[must_use]
    pub fn to_purchase_elsewhere(
        &self,
        first_product: Option<ProductId>,
        zone: &TimeZone,
    ) -> v1::Purchase {
        let product = self.goods.product.or(first_product);
        let day = |at_ms| timestamp(start_of_day(at_ms, zone));
        v1::Purchase {
            quantity: self.quantity(),
            sold_at: Some(day(self.sold_at_ms)),
            site_type: self.site.site_type.to_string(),
            voided_at: self.voided_at_ms().map(day),
            product: product.map_or_else(String::new, |id| id.to_string()),
            ..v1::Purchase::default()
        }
    }

    /// The sale as it is shown at `own_site`, or to an operator if that is `None`. `first_product` is the program's.
    #[must_use]
    pub fn to_purchase(
        &self,
        own_site: Option<&SiteCode>,
        first_product: Option<ProductId>,
    ) -> v1::Purchase {
        let product = self.goods.product.or(first_product);
        let void = self.void();
        let correction = void.and_then(|void| void.by.correction());
        v1::Purchase {
            request_id: self.request_id.to_string(),
            quantity: self.quantity(),
            sold_at: Some(timestamp(self.sold_at_ms)),
            site_type: self.site.site_type.to_string(),
            region: self.site.region.to_string(),
            voided_at: void.map(|void| timestamp(void.decided_at_ms)),
            own_site: own_site == Some(&self.site.code),
            kind: v1::SaleKind::from(self.kind).into(),
            product: product.map_or_else(String::new, |id| id.to_string()),
            rule_version: self.rule.map_or_else(String::new, |rule| rule.to_string()),
            over_by: self.over_by_as_settled(),
            irregularity: self.irregularity.map_or(0, i32::from),
            proxy_ground: self
                .proxy_ground
                .map_or_else(String::new, |ground| ground.to_string()),
            void_case_number: correction
                .map_or_else(String::new, |correction| correction.case_number.clone()),
            awaits_confirmation: self.confirmation == Some(Confirmation::Awaited) && void.is_none(),
            confirmation_case_number: match &self.confirmation {
                Some(Confirmation::Given(by)) => by.case_number.clone(),
                _ => String::new(),
            },
            ..v1::Purchase::default()
        }
    }

    /// Adds the lines to [`Sale::to_purchase_elsewhere`], and rounds its quantity up.
    #[must_use]
    pub fn with_lines(&self, purchase: v1::Purchase, program: &Program) -> v1::Purchase {
        let first = self.lines().next().map_or(0, |line| line.kept);
        let lines = self.lines().map(|it| program.line(it.product, it.kept));
        v1::Purchase {
            quantity: program.measure(self.goods.product).decimals.whole_up(first),
            lines: lines.collect(),
            ..purchase
        }
    }

    /// Adds the lines and the other details to [`Sale::to_purchase`].
    #[must_use]
    pub fn with_details(&self, purchase: v1::Purchase, program: &Program) -> v1::Purchase {
        let decimals = program.measure(self.goods.product).decimals;
        let (details, settlement) = (self.details.as_ref(), self.settlement());
        let granted = self.lines().filter(|_| settlement.is_some());
        let correction = settlement.and_then(|it| it.by.correction());
        v1::Purchase {
            over_by: decimals.whole_up(self.over_by_as_settled()),
            decimal_over_by: decimals.text(self.over_by_as_settled()),
            exception: self
                .exception()
                .map(|it| it.to_string())
                .unwrap_or_default(),
            settled_at: settlement.map(|it| timestamp(it.decided_at_ms)),
            granted_lines: granted
                .map(|it| program.line(it.product, it.granted))
                .collect(),
            or_less: details.is_some_and(|it| it.asked.is_some()),
            irregularity_detail: details
                .and_then(|it| it.irregularity_detail)
                .map_or(0, i32::from),
            settlement_case_number: correction
                .map(|it| it.case_number.clone())
                .unwrap_or_default(),
            ..self.with_lines(purchase, program)
        }
    }
}

/// When the day of an instant began, both Unix milliseconds. 0 for an instant outside the calendar, which no sale has.
fn start_of_day(at_ms: i64, zone: &TimeZone) -> i64 {
    let at = Timestamp::from_millisecond(at_ms);
    let start = at.and_then(|at| at.to_zoned_datetime(zone.clone()).start_of_day());
    start.map_or(0, |start| start.timestamp().as_millisecond())
}
