//! Changes of a site's own stock.

use jiff::tz::TimeZone;
use quorate_gateway_access::errors;
use quorate_proto::{
    ids::RequestId,
    limits::{STOCK_QUANTITY_MAX, STOCK_TEXT_BYTES_MAX},
    quantity::Decimals,
    query::TimeRange,
    shard_map::ShardMap,
    status::ErrorReason,
    stock::{AdjustmentReason, StockAdjustment, StockChangeKind},
    v1::{
        AdjustStockRequest, ChangeHeldRequest, ReceiveStockRequest, SetHeldRequest,
        SetNoticeRequest,
    },
};
use tonic::Status;

use super::{dates, line, product, request_id};

pub(crate) fn received(
    message: ReceiveStockRequest,
    map: &ShardMap,
) -> Result<(RequestId, StockChangeKind), Status> {
    let request_id = request_id("request_id", &message.request_id)?;
    let product = product(map, &message.product)?;
    let wrong = |field, text| errors::wrong_field(ErrorReason::InvalidQuantity, field, text);
    let written = (message.quantity.into(), message.decimal_quantity.as_str());
    match steps(written, map.decimals(product)).map_err(|why| wrong("decimal_quantity", why))? {
        Some(steps @ 1..) => Ok((
            request_id,
            StockChangeKind::Received(product, steps.unsigned_abs()),
        )),
        _ => Err(wrong(
            "quantity",
            "the quantity must be 1 to 1,000,000".to_owned(),
        )),
    }
}

pub(crate) fn adjusted(
    message: AdjustStockRequest,
    map: &ShardMap,
) -> Result<(RequestId, StockChangeKind), Status> {
    let request_id = request_id("request_id", &message.request_id)?;
    let product = product(map, &message.product)?;
    let delta = delta(message.delta, &message.decimal_delta, map.decimals(product))?;
    let reason = u32::try_from(message.reason).ok();
    let reason = reason
        .and_then(AdjustmentReason::from_number)
        .ok_or_else(|| {
            let text = "a reason is required: counted, damaged, returned, transferred or other";
            errors::invalid("reason", text)
        })?;
    let note = line("note", &message.note, STOCK_TEXT_BYTES_MAX)?;
    if reason == AdjustmentReason::Other && note.trim().is_empty() {
        let text = "a note is required where the reason is OTHER";
        return Err(errors::invalid("note", text));
    }
    let adjustment = StockAdjustment {
        delta,
        reason,
        note,
    };
    Ok((request_id, StockChangeKind::Adjusted(product, adjustment)))
}

pub(crate) fn held(
    message: SetHeldRequest,
    map: &ShardMap,
) -> Result<(RequestId, StockChangeKind), Status> {
    let request_id = request_id("request_id", &message.request_id)?;
    let product = product(map, &message.product)?;
    let written = (message.held.into(), message.decimal_held.as_str());
    match steps(written, map.decimals(product))
        .map_err(|why| errors::invalid("decimal_held", why))?
    {
        Some(steps @ 0..) => Ok((
            request_id,
            StockChangeKind::Held(product, steps.unsigned_abs()),
        )),
        _ => Err(errors::invalid("held", "at most 1,000,000 can be held")),
    }
}

pub(crate) fn held_changed(
    message: ChangeHeldRequest,
    map: &ShardMap,
) -> Result<(RequestId, StockChangeKind), Status> {
    let request_id = request_id("request_id", &message.request_id)?;
    let product = product(map, &message.product)?;
    let delta = delta(message.delta, &message.decimal_delta, map.decimals(product))?;
    Ok((request_id, StockChangeKind::HeldChanged(product, delta)))
}

fn delta(units: i32, text: &str, decimals: Decimals) -> Result<i32, Status> {
    let steps = steps((units.into(), text), decimals);
    let steps = steps.map_err(|why| errors::invalid("decimal_delta", why))?;
    let why = "the change must be -1,000,000 to 1,000,000 and not 0";
    steps
        .filter(|steps| *steps != 0)
        .ok_or_else(|| errors::invalid("delta", why))
}

/// The steps of a quantity that is given in whole units or as a text. `None`: the whole units are too many.
///
/// # Errors
/// What is wrong with the text.
fn steps((units, text): (i64, &str), decimals: Decimals) -> Result<Option<i32>, String> {
    if text.is_empty() {
        let is_bounded = units.unsigned_abs() <= STOCK_QUANTITY_MAX.into();
        let steps = i32::try_from(units * i64::from(decimals.steps_per_unit()));
        return Ok(steps.ok().filter(|_| is_bounded));
    }
    if units != 0 {
        return Err("a quantity is given either in whole units or with decimals".to_owned());
    }
    let (sign, digits) = text
        .strip_prefix('-')
        .map_or((1, text), |digits| (-1, digits));
    let steps = decimals
        .parse(digits)
        .map_err(|why| format!("the quantity {why}"))?;
    Ok(i32::try_from(steps).ok().map(|steps| sign * steps))
}

pub(crate) fn stopped(
    id: &str,
    product_id: &str,
    stopped: bool,
    map: &ShardMap,
) -> Result<(RequestId, StockChangeKind), Status> {
    let request_id = request_id("request_id", id)?;
    let product = product(map, product_id)?;
    Ok((request_id, StockChangeKind::SalesStopped(product, stopped)))
}

pub(crate) fn notice(message: SetNoticeRequest) -> Result<(RequestId, StockChangeKind), Status> {
    let request_id = request_id("request_id", &message.request_id)?;
    let notice = line("notice", &message.notice, STOCK_TEXT_BYTES_MAX)?;
    Ok((request_id, StockChangeKind::Notice(notice)))
}

/// The first instant of a day and that of the next, Unix milliseconds. Only the sales of today and yesterday, by the
/// shard's time, are kept.
pub(crate) fn day(text: &str, zone: &TimeZone, now_ms: i64) -> Result<TimeRange, Status> {
    let out_of_time = || errors::invalid("date", "the calendar does not reach that far");
    let today = dates::date_at(now_ms, zone).ok_or_else(out_of_time)?;
    let yesterday = today.yesterday().map_err(|_| out_of_time())?;
    let date = match text {
        "" => today,
        text => dates::date("date", text)?,
    };
    if date != today && date != yesterday {
        let text = format!("sales are listed for today, {today}, and yesterday, {yesterday}, only");
        return Err(errors::invalid("date", text));
    }
    let (from_ms, to_ms) = dates::bounds_ms(date, zone).ok_or_else(out_of_time)?;
    Ok(TimeRange { from_ms, to_ms })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use jiff::tz::TimeZoneDatabase;
    use quorate_gateway_view::fixtures::{program, view, view_with_programs};
    use quorate_proto::{
        ids::ProductId,
        status::{METADATA_FIELD, metadata_of, reason_of},
    };

    use super::*;

    const ID: &str = "0190f3a2-7c1b-7d4e-8f00-1234567890ab";

    fn map() -> ShardMap {
        let masks = program("mask", "UTC", &["kf-mask", "surgical"]);
        let soap = program("soap", "UTC", &["soap"]);
        view_with_programs(1, "demo", 1, vec![masks, soap])
    }

    fn field(status: &Status) -> String {
        metadata_of(status, METADATA_FIELD).unwrap()
    }

    #[test]
    fn the_first_product_is_the_default() {
        for (named, meant) in [("", "kf-mask"), ("surgical", "surgical"), ("soap", "soap")] {
            let message = ReceiveStockRequest {
                request_id: ID.into(),
                product: named.into(),
                quantity: 5,
                ..Default::default()
            };
            let (_, change) = received(message, &map()).unwrap();
            let product = ProductId::parse(meant).unwrap();
            assert_eq!(change, StockChangeKind::Received(product, 5));
        }
    }

    #[test]
    fn received_and_held_units_are_bounded() {
        for (quantity, ok) in [(0, false), (1, true), (1_000_000, true), (1_000_001, false)] {
            let message = ReceiveStockRequest {
                request_id: ID.into(),
                product: String::new(),
                quantity,
                ..Default::default()
            };
            let read = received(message, &map());
            assert_eq!(read.is_ok(), ok, "{quantity}");
            if let Err(status) = read {
                assert_eq!(reason_of(&status), Some(ErrorReason::InvalidQuantity));
                assert_eq!(field(&status), "quantity");
            }
        }
        for (held_units, ok) in [(0, true), (1_000_000, true), (1_000_001, false)] {
            let message = SetHeldRequest {
                request_id: ID.into(),
                product: String::new(),
                held: held_units,
                ..Default::default()
            };
            let read = held(message, &map());
            assert_eq!(read.is_ok(), ok, "{held_units}");
            assert!(read.err().is_none_or(|status| field(&status) == "held"));
        }
    }

    #[test]
    fn an_adjustment_needs_a_reason() {
        use quorate_proto::v1::AdjustmentReason as R;
        let cases: [(i32, i32, &str, Option<&str>); 11] = [
            (5, R::Counted.into(), "", None),
            (-1_000_000, R::Damaged.into(), "wet", None),
            (1, R::Other.into(), "found in the cellar", None),
            (0, R::Counted.into(), "", Some("delta")),
            (1_000_001, R::Counted.into(), "", Some("delta")),
            (i32::MIN, R::Counted.into(), "", Some("delta")),
            (1, 0, "", Some("reason")),
            (1, 77, "", Some("reason")),
            (1, R::Other.into(), " ", Some("note")),
            (1, R::Counted.into(), "two\nlines", Some("note")),
            (1, R::Counted.into(), &"x".repeat(201), Some("note")),
        ];
        for (delta, reason, note, fault) in cases {
            let message = AdjustStockRequest {
                request_id: ID.into(),
                product: String::new(),
                delta,
                reason,
                note: note.into(),
                ..Default::default()
            };
            let read = adjusted(message, &map());
            let named = read.err().map(|status| field(&status));
            assert_eq!(named.as_deref(), fault, "{delta} {reason} {note:?}");
        }
    }

    #[test]
    fn products_request_ids_and_notices_are_checked() {
        let unknown = stopped(ID, "beer", true, &map()).unwrap_err();
        assert_eq!(field(&unknown), "product");
        let malformed = stopped(ID, "Kf Mask", true, &map()).unwrap_err();
        assert_eq!(field(&malformed), "product");
        let no_id = stopped("", "", true, &map()).unwrap_err();
        assert_eq!(field(&no_id), "request_id");
        let nothing_rationed = stopped(ID, "", true, &view(1, "demo", 1)).unwrap_err();
        assert_eq!(
            reason_of(&nothing_rationed),
            Some(ErrorReason::UnknownProgram)
        );
        let set = |text: &str| {
            notice(SetNoticeRequest {
                request_id: ID.into(),
                notice: text.into(),
            })
        };
        assert!(set("").is_ok() && set("번호표 8시 30분부터").is_ok());
        for wrong in ["x".repeat(201), "a\u{7}".to_owned(), "a\u{202e}".to_owned()] {
            assert_eq!(field(&set(&wrong).unwrap_err()), "notice");
        }
    }

    #[test]
    fn only_today_and_yesterday_are_listed() {
        let zone = TimeZoneDatabase::bundled().get("Asia/Seoul").unwrap();
        // 2020-03-11 00:00 in Korea.
        let midnight_ms = 1_583_852_400_000;
        let day_ms = 86_400_000;
        let range = |from_ms| TimeRange {
            from_ms,
            to_ms: from_ms + day_ms,
        };
        let today = range(midnight_ms);
        let yesterday = range(midnight_ms - day_ms);
        let noon = midnight_ms + day_ms / 2;
        assert_eq!(day("", &zone, noon).unwrap(), today);
        assert_eq!(day("", &zone, midnight_ms - 1).unwrap(), yesterday);
        assert_eq!(day("2020-03-11", &zone, noon).unwrap(), today);
        assert_eq!(day("2020-03-10", &zone, noon).unwrap(), yesterday);
        for wrong in ["2020-03-09", "2020-03-12", "yesterday"] {
            let status = day(wrong, &zone, noon).unwrap_err();
            assert_eq!(field(&status), "date", "{wrong}");
        }
        let status = day("2020-03-09", &zone, noon).unwrap_err();
        assert!(status.message().contains("today, 2020-03-11"), "{status:?}");
    }

    #[test]
    fn a_notice_may_have_a_telephone_number_but_no_id() {
        let is_accepted = |text: &str| {
            let message = SetNoticeRequest {
                request_id: "01a2014c-7c1e-7a5a-8793-ff22a3188b1e".to_owned(),
                notice: text.to_owned(),
            };
            notice(message).is_ok()
        };
        for text in ["문의 010-0000-0000", "TEL01000000000", "2020-03-09 13:00"] {
            assert!(is_accepted(text), "{text}");
        }
        for text in ["13시부터8505041200000", "850504-1200000 님", "A123456789"] {
            assert!(!is_accepted(text), "{text}");
        }
    }
}
