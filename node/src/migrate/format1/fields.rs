//! Fields that several values of format 1 have.

use std::fmt::Display;
use std::num::NonZeroU32;
use std::str::FromStr;

use quorate_proto::counts::ReasonCounts;
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::{RequestId, RingPosition, SiteType};
use quorate_proto::ring::RingRange;
use quorate_proto::sale::{DenialReason, Goods, SaleKind};
use quorate_proto::site::Region;

use super::stored;

/// An id or a date.
pub(super) fn parse<T: FromStr<Err: Display>>(
    what: &'static str,
    text: &str,
) -> Result<T, DecodeError> {
    text.parse().map_err(|why| DecodeError::invalid(what, why))
}

/// As [`parse`]; `None` if the text is empty.
pub(super) fn parse_optional<T: FromStr<Err: Display>>(
    what: &'static str,
    text: &str,
) -> Result<Option<T>, DecodeError> {
    (!text.is_empty()).then(|| parse(what, text)).transpose()
}

/// A value that is missing if the row is damaged.
pub(super) fn valid<T>(what: &'static str, value: Option<T>) -> Result<T, DecodeError> {
    value.ok_or_else(|| DecodeError::invalid(what, "is missing or out of range"))
}

/// Converts each item of a list.
pub(super) fn each<Old, New>(
    items: Vec<Old>,
    convert: impl FnMut(Old) -> Result<New, DecodeError>,
) -> Result<Vec<New>, DecodeError> {
    items.into_iter().map(convert).collect()
}

pub(super) fn request_id(bytes: &[u8]) -> Result<RequestId, DecodeError> {
    RequestId::try_from(bytes).map_err(|why| DecodeError::invalid("request id", why))
}

pub(super) fn site_type(number: u32) -> Result<SiteType, DecodeError> {
    valid("site type", SiteType::try_from(number).ok())
}

pub(super) fn region(name: &str) -> Result<Region, DecodeError> {
    valid("region", Region::new(name))
}

pub(super) fn goods(quantity: u32, product: &str) -> Result<Goods, DecodeError> {
    Ok(Goods {
        quantity: valid("quantity", NonZeroU32::new(quantity))?,
        product: parse_optional("product", product)?,
    })
}

pub(super) fn sale_kind(number: i32) -> Result<SaleKind, DecodeError> {
    Ok(
        match valid("kind of sale", stored::SaleKind::try_from(number).ok())? {
            stored::SaleKind::Online => SaleKind::Online,
            stored::SaleKind::Paper => SaleKind::Paper,
        },
    )
}

pub(super) fn denial_reason(number: u32) -> Result<DenialReason, DecodeError> {
    valid("denial reason", DenialReason::from_number(number))
}

/// Counts that are indexed by the number of their reason.
pub(super) fn reason_counts(counts: &[u64]) -> Result<ReasonCounts, DecodeError> {
    let counted = (0..).zip(counts).filter(|(_, count)| **count > 0);
    counted
        .map(|(number, count)| Ok((denial_reason(number)?, *count)))
        .collect()
}

/// The range of a shard; `None` with epoch 0.
pub(super) fn range(first: u64, last: u64, epoch: u64) -> Result<Option<RingRange>, DecodeError> {
    let range = || {
        valid(
            "range",
            RingRange::new(RingPosition(first), RingPosition(last)),
        )
    };
    (epoch != 0).then(range).transpose()
}
