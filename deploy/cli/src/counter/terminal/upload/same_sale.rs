//! Whether a line of a list may be a sale of the same site to the same person: corrected, or written down although it was
//! recorded. Pure.

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_client::SaleLine;
use quorate_proto::{
    quantity::Counted,
    time::instant,
    v1::{Purchase, SaleKind},
};

/// How far the time on a list may be from that of the same sale in the ledger.
const WRITTEN_WITHIN: SignedDuration = SignedDuration::from_mins(15);

/// A line of a list.
pub(super) struct Listed<'a> {
    pub(super) goods: SaleLine,
    /// Those of all lines of its visit, itself included.
    pub(super) visit: &'a [SaleLine],
    /// Unix milliseconds.
    pub(super) sold_at_ms: i64,
}

pub(super) fn may_be(line: &Listed<'_>, known: &Purchase, zone: &TimeZone) -> bool {
    let (Some(recorded), Ok(listed)) = (
        instant(known.sold_at),
        Timestamp::from_millisecond(line.sold_at_ms),
    ) else {
        return false;
    };
    let has_goods = has_goods(line, &SaleLine::of_purchase(known));
    if known.kind() != SaleKind::Paper {
        return has_goods && listed.duration_since(recorded).abs() <= WRITTEN_WITHIN;
    }
    let [recorded, listed] = [recorded, listed].map(|at| zone.to_datetime(at));
    recorded.date() == listed.date() || (has_goods && recorded.time() == listed.time())
}

/// Whether a sale has the goods of the line. Quantities are rounded up, because clerks round what they write down.
fn has_goods(line: &Listed<'_>, sold: &[SaleLine]) -> bool {
    let units = |goods: &SaleLine| goods.quantity.whole_up();
    let is_alike = |one: &SaleLine, other: &SaleLine| {
        one.product == other.product && units(one) == units(other)
    };
    let is_one_line = |sold: &SaleLine| line.visit.iter().any(|it| is_alike(it, sold));
    let is_sum = |sold: &SaleLine| {
        let parts = line.visit.iter().filter(|it| it.product == sold.product);
        let sum: Counted = parts.map(|it| Counted::from(it.quantity)).sum();
        sum > Counted::ZERO && sum.to_amount().whole_up() == units(sold)
    };
    if !sold.iter().any(|it| is_one_line(it) || is_sum(it)) {
        // The list may have the wrong product, or none.
        return sold.first().map(units) == Some(units(&line.goods));
    }
    // The visit is this sale, so a line with another quantity of one of its products corrects it.
    let mut of_product = sold.iter().filter(|it| it.product == line.goods.product);
    of_product.any(|it| is_alike(it, &line.goods) || !is_one_line(it))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::time::timestamp;

    use super::*;

    /// Reads `rice=10 oil=2`.
    fn goods(text: &str) -> Vec<SaleLine> {
        let pairs = text.split(' ').map(|it| it.split_once('=').unwrap());
        let lines = pairs.map(|(product, quantity)| SaleLine::parse(product, quantity).unwrap());
        lines.collect()
    }

    #[test]
    fn a_corrected_date_and_a_sale_that_was_made_online_are_recognised() {
        const DAY: i64 = 24 * 60;
        for (kind, minutes_later, listed, is_same) in [
            (SaleKind::Paper, 300, "mask=1", true),
            (SaleKind::Paper, DAY, "mask=2", true),
            (SaleKind::Paper, DAY + 1, "mask=2", false),
            (SaleKind::Online, -15, "mask=2", true),
            (SaleKind::Online, 16, "mask=2", false),
            (SaleKind::Online, 1, "mask=1", false),
        ] {
            let known = Purchase {
                kind: kind.into(),
                product: "mask".to_owned(),
                quantity: 2,
                sold_at: Some(timestamp(0)),
                ..Purchase::default()
            };
            let visit = &goods(listed);
            let line = Listed {
                goods: visit[0],
                visit,
                sold_at_ms: minutes_later * 60_000,
            };
            let found = may_be(&line, &known, &TimeZone::UTC);
            assert_eq!(found, is_same, "{kind:?}, {minutes_later} minutes later");
        }
    }

    #[test]
    fn a_visit_is_compared_with_every_line_of_a_sale() {
        let sold = goods("rice=10 oil=1.8");
        for (listed, expected) in [
            ("oil=2 rice=10", &[true, true][..]),
            ("oil=1.8", &[true]),
            ("rice=10 sugar=10", &[true, false]),
            ("rice=10 oil=3", &[true, true]),
            ("rice=4 rice=6", &[true, true]),
            ("rice=10 rice=3", &[true, false]),
            ("rice=5 oil=1", &[false, false]),
            ("sugar=10", &[true]),
        ] {
            let visit = &goods(listed);
            let found = visit.iter().map(|goods| {
                let line = Listed {
                    goods: *goods,
                    visit,
                    sold_at_ms: 0,
                };
                has_goods(&line, &sold)
            });
            assert_eq!(found.collect::<Vec<_>>(), expected, "{listed}");
        }
    }
}
