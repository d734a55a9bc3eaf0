//! Purchases, warnings and counts of denials as text.

use jiff::tz::TimeZone;
use prost_types::Timestamp;
use quorate_proto::{
    admin::DenialCount,
    v1::{DenialDetail, DenialReason, Line, ListSalesResponse, Purchase, SaleKind, Warning},
};

use crate::ui::{
    output::{Painter, Style, enum_word, facts, table, thousands, with_unit},
    time,
};

/// Explains the ledger's total of units. It is one sum for all programs and products, so it cannot be shown in litres or kilograms.
pub const UNITS_NOTE: &str =
    "units are the smallest steps of all products together: with one decimal, 2.5 kg count as 25";

/// Labelled lines that come first among the details of an answer, such as its program.
pub type Facts = Vec<(&'static str, String)>;

/// What a person bought, with the warnings.
pub fn history(
    sales: &ListSalesResponse,
    about: Facts,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let mut text = purchases_or_none(&sales.purchases, zone, painter);
    text.push_str(&warnings(&sales.warnings, painter));
    format!("{text}\n{}", facts(about))
}

/// What a person bought.
pub fn purchases_or_none(bought: &[Purchase], zone: &TimeZone, painter: Painter) -> String {
    match bought.is_empty() {
        true => painter.paint(Style::Faint, "nothing bought"),
        false => purchases(bought, zone),
    }
}

/// One line for each, each after a line break.
pub(super) fn warnings(numbers: &[i32], painter: Painter) -> String {
    let texts = numbers.iter().filter_map(|number| warning(*number));
    let notes = texts.map(|text| painter.paint(Style::Warning, &format!("note: {text}")));
    notes.map(|note| format!("\n{note}")).collect()
}

/// What the clerk should check; `None` for a warning that this version does not know.
pub fn warning(number: i32) -> Option<&'static str> {
    match Warning::try_from(number).ok()? {
        Warning::Unspecified => None,
        Warning::IdChecksumMismatch => {
            Some("the ID's check digit does not match: read the card again")
        }
    }
}

/// The first and the last day of a window.
pub(super) fn days(
    start: Option<Timestamp>,
    end: Option<Timestamp>,
    zone: &TimeZone,
) -> Option<String> {
    let mut last = end?;
    // The end is exclusive: people name the last day inside.
    last.seconds -= 1;
    Some(format!(
        "{} to {}",
        time::day(start, zone),
        time::day(last, zone)
    ))
}

pub(super) fn purchases(purchases: &[Purchase], zone: &TimeZone) -> String {
    let rows = purchases.iter().map(|purchase| {
        let place = match (purchase.own_site, purchase.region.is_empty()) {
            (true, _) => "this site",
            (false, true) => "-",
            (false, false) => &purchase.region,
        };
        [
            bought_at(purchase, purchase.sold_at, zone),
            quantities(&purchase.lines, purchase.quantity),
            if purchase.lines.is_empty() {
                site_type(&purchase.site_type)
            } else {
                // The names of the types are those of Korea's masks.
                format!("type {}", purchase.site_type)
            },
            place.to_owned(),
            match purchase.kind() {
                SaleKind::Unspecified => "-".to_owned(),
                kind => sale_kind(kind),
            },
            remarks(purchase, zone, "", |granted| quantities(granted, 0)),
            purchase.request_id.clone(),
            products(&purchase.lines, &purchase.product),
        ]
    });
    let head = [
        "bought", "units", "at", "where", "how", "remarks", "request", "product",
    ];
    table(head, &[1], rows)
}

/// A cell for the quantities of a sale, such as "2.5+1". A sale without lines has `whole`.
pub fn quantities(lines: &[Line], whole: u32) -> String {
    joined(lines, |line| &line.quantity).unwrap_or_else(|| whole.to_string())
}

/// The same for its products.
pub fn products(lines: &[Line], only: &str) -> String {
    joined(lines, |line| &line.product).unwrap_or_else(|| only.to_owned())
}

fn joined(lines: &[Line], part: impl Fn(&Line) -> &String) -> Option<String> {
    let parts: Vec<_> = lines.iter().map(|line| part(line).as_str()).collect();
    (!parts.is_empty()).then(|| parts.join("+"))
}

/// An instant of a purchase. Of those at other sites, terminals know only the day.
fn bought_at(purchase: &Purchase, at: Option<Timestamp>, zone: &TimeZone) -> String {
    match purchase.request_id.is_empty() {
        true => time::day(at, zone),
        false => time::short(at, zone),
    }
}

/// What is special about a purchase. `unit` is that of its excess, and `goods` describes the lines that were granted before a settlement.
pub(super) fn remarks(
    purchase: &Purchase,
    zone: &TimeZone,
    unit: &str,
    goods: impl Fn(&[Line]) -> String,
) -> String {
    let mut remarks = Vec::new();
    if !purchase.proxy_ground.is_empty() {
        remarks.push(format!("bought by another ({})", purchase.proxy_ground));
    }
    if !purchase.exception.is_empty() {
        remarks.push(format!("exception ({})", purchase.exception));
    }
    if purchase.over_by > 0 {
        remarks.push(match &*purchase.decimal_over_by {
            "" => format!("{} over the ration", purchase.over_by),
            exact => format!("{} over the ration", with_unit(exact, unit)),
        });
    }
    if purchase.settled_at.is_some() {
        let granted = goods(&purchase.granted_lines);
        remarks.push(match &*purchase.settlement_case_number {
            "" => format!("settled from {granted}"),
            case => format!("settled from {granted}, case {case}"),
        });
    } else if purchase.or_less && purchase.voided_at.is_none() {
        remarks.push("not settled: counts in full".to_owned());
    }
    if purchase.irregularity_detail() != DenialDetail::Unspecified {
        remarks.push(purchase.irregularity_detail().text().to_owned());
    } else if purchase.irregularity() != DenialReason::Unspecified {
        remarks.push(purchase.irregularity().text().to_owned());
    }
    if purchase.awaits_confirmation {
        remarks.push("does not count: an operator must confirm it".to_owned());
    }
    if !purchase.confirmation_case_number.is_empty() {
        remarks.push(format!(
            "confirmed, case {}",
            purchase.confirmation_case_number
        ));
    }
    if purchase.voided_at.is_some() {
        let by = match &*purchase.void_case_number {
            "" => "undone",
            _ => "corrected",
        };
        remarks.push(format!(
            "{by} {}",
            bought_at(purchase, purchase.voided_at, zone)
        ));
    }
    if !purchase.void_case_number.is_empty() {
        remarks.push(format!("case {}", purchase.void_case_number));
    }
    remarks.join("; ")
}

/// "pharmacy" for "01".
pub fn site_type(code: &str) -> String {
    match code {
        "01" => "pharmacy".to_owned(),
        "02" => "post office".to_owned(),
        "03" => "mart".to_owned(),
        _ => format!("type {code}"),
    }
}

/// "online" or "paper".
pub fn sale_kind(kind: SaleKind) -> String {
    enum_word(kind.as_str_name(), "SALE_KIND_")
}

/// 1,200 OVER_LIMIT, 3 PROGRAM_CLOSED. Reasons without a denial are left out.
pub fn denials(counts: &[DenialCount]) -> String {
    let counted = counts.iter().filter(|denials| denials.count > 0);
    let counted = counted.map(|denials| {
        let reason = denials.reason.trim_start_matches("DENIAL_REASON_");
        format!("{} {reason}", thousands(denials.count))
    });
    counted.collect::<Vec<_>>().join(", ")
}

/// 1,200 over the limit; 3 not on their day. Reasons without a denial are left out.
pub fn denials_in_words(counts: &[DenialCount]) -> String {
    let counted = counts.iter().filter(|denials| denials.count > 0);
    let counted = counted.map(|denials| {
        let words = match DenialReason::from_str_name(&denials.reason).unwrap_or_default() {
            DenialReason::OverLimit => "over the limit",
            DenialReason::NotYourDay => "not on their day",
            DenialReason::AlreadyVisited => "after their last visit was used",
            DenialReason::ProgramClosed => "while the program was closed",
            DenialReason::SiteTypeNotAllowed => "at a site that may not sell to the holder",
            DenialReason::ProxyNotAllowed => "by somebody who may not buy for the holder",
            DenialReason::QuantityTooLarge => "above the largest sale",
            DenialReason::SiteSuspended => "at a suspended site",
            // The totals do not keep the detail that tells these apart.
            DenialReason::IdSchemeNotAccepted => "without a valid card or an accepted kind of ID",
            // A reason of a later release.
            DenialReason::Unspecified => denials.reason.trim_start_matches("DENIAL_REASON_"),
        };
        format!("{} {words}", thousands(denials.count))
    });
    counted.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::time::timestamp;

    use super::*;

    fn at(text: &str) -> Option<prost_types::Timestamp> {
        let at: jiff::Timestamp = text.parse().unwrap();
        Some(timestamp(at.as_millisecond()))
    }

    fn seoul() -> TimeZone {
        TimeZone::get("Asia/Seoul").unwrap()
    }

    #[test]
    fn a_purchase_is_shown_with_all_remarks() {
        let purchase = Purchase {
            request_id: "01010101-0101-0101-0101-010101010101".to_owned(),
            quantity: 4,
            sold_at: at("2020-03-10T23:40:00Z"),
            site_type: "02".to_owned(),
            region: "부산광역시".to_owned(),
            kind: SaleKind::Paper.into(),
            over_by: 2,
            irregularity: DenialReason::NotYourDay.into(),
            proxy_ground: "family".to_owned(),
            voided_at: at("2020-03-11T01:00:00Z"),
            void_case_number: "C-17".to_owned(),
            ..Purchase::default()
        };
        let painter = Painter::default();
        let text = purchases_or_none(&[purchase], &seoul(), painter);
        let line = "Wed 11 Mar 2020 08:40:00      4  post office  부산광역시  paper  \
                    bought by another (family); 2 over the ration; not this person's day; \
                    corrected Wed 11 Mar 2020 10:00:00; case C-17  \
                    01010101-0101-0101-0101-010101010101";
        assert_eq!(text.lines().nth(1), Some(line), "{text}");
        assert_eq!(purchases_or_none(&[], &seoul(), painter), "nothing bought");
    }

    #[test]
    fn a_purchase_at_another_site_is_shown_by_day() {
        let purchase = Purchase {
            quantity: 2,
            sold_at: at("2020-03-10T15:00:00Z"),
            site_type: "01".to_owned(),
            ..Purchase::default()
        };
        let painter = Painter::default();
        let text = purchases_or_none(&[purchase], &seoul(), painter);
        assert!(
            text.contains("Wed 11 Mar 2020 ") && !text.contains("00:00"),
            "{text}"
        );
    }

    #[test]
    fn denials_are_listed_by_reason() {
        let count = |reason: DenialReason, count| DenialCount {
            reason: reason.as_str_name().to_owned(),
            count,
        };
        let counts = [
            count(DenialReason::OverLimit, 1200),
            count(DenialReason::NotYourDay, 0),
        ];
        assert_eq!(denials(&counts), "1,200 OVER_LIMIT");
        assert_eq!(denials(&[]), "");
    }
}
