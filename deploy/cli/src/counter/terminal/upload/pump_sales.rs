//! Finds the sale with `or_less` of which a line of a list says what was handed over. Pure.
//!
//! If a terminal fails while a pump runs, the clerk writes down what was pumped. The ledger already counts all that was authorised, so
//! that line is a settlement and no second sale.

use std::ops::RangeInclusive;

use quorate_client::SaleLine;
use quorate_proto::{quantity::Amount, time::unix_ms, v1::Purchase};

const MINUTE_MS: i64 = 60_000;

/// The time of a line, from that of its authorisation: rounded down to the hour, or written at the end of a shift.
const WRITTEN_AFTER_MS: RangeInclusive<i64> = -60 * MINUTE_MS..=12 * 60 * MINUTE_MS;

/// How far the clerk's watch may be from the ledger's clock.
const WATCH_ERROR_MS: i64 = 15 * MINUTE_MS;

/// The state of such a sale. An earlier variant is the better match: a line that has settled one sale must not settle another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PumpSale {
    /// It was open at the time of the line, and has been settled with the line's quantity.
    SettledAlike,
    /// It counts as it was authorised.
    Open,
    /// It was open at the time of the line, and has been settled with another quantity above 0.
    SettledOtherwise,
}

/// The best match among the site's sales to the buyer of a line; of equal ones, the nearest in time.
pub(super) fn find<'a>(
    line: SaleLine,
    listed_ms: i64,
    purchases: impl Iterator<Item = &'a Purchase>,
) -> Option<(PumpSale, &'a Purchase)> {
    let matches = purchases.filter_map(|it| Some((compare(line, listed_ms, it)?, it)));
    let ((state, _), purchase) = matches.min_by_key(|(rank, _)| *rank)?;
    Some((state, purchase))
}

/// With the milliseconds between the two.
fn compare(line: SaleLine, listed_ms: i64, known: &Purchase) -> Option<(PumpSale, i64)> {
    let counted = *SaleLine::of_messages(&known.lines).first()?;
    let after_ms = listed_ms - unix_ms(known.sold_at.as_ref()?)?;
    let is_candidate =
        known.or_less && known.voided_at.is_none() && counted.product == line.product;
    if !is_candidate || !WRITTEN_AFTER_MS.contains(&after_ms) || counted.quantity == Amount::ZERO {
        return None;
    }
    let state = match known.settled_at.as_ref().and_then(unix_ms) {
        None => PumpSale::Open,
        Some(at_ms) if counted == line && listed_ms <= at_ms + WATCH_ERROR_MS => {
            PumpSale::SettledAlike
        }
        // A list has no seconds.
        Some(at_ms) if after_ms > -MINUTE_MS && listed_ms <= at_ms => PumpSale::SettledOtherwise,
        Some(_) => return None,
    };
    Some((state, after_ms.abs()))
}
