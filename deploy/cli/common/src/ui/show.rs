//! Answers as text for clerks: the decision first, then the reason, then the details.

use jiff::tz::TimeZone;
use prost_types::Timestamp;
use quorate_proto::{
    admin::DenialCount,
    v1::{
        DenialDetail, DenialReason, Line, ListSalesResponse, LogPosition, Purchase, RecordResponse,
        SaleKind, Verdict, VoidResponse, Warning,
    },
};

use crate::ui::{
    output::{Painter, Style, counted, enum_word, facts, table, thousands},
    time,
};

/// Explains the ledger's total of units. It is one sum for all programs and products, so it cannot be shown in litres or kilograms.
pub const UNITS_NOTE: &str =
    "units are the smallest steps of all products together: with one decimal, 2.5 kg count as 25";

/// Labelled lines that come first among the details of an answer, such as its program.
pub type Facts = Vec<(&'static str, String)>;

/// The answer to a check of `quantity` units.
pub fn check(
    verdict: &Verdict,
    quantity: u32,
    about: Facts,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let granted = format!("YES: {} may be sold now", units(quantity));
    let headline = headline(verdict, &granted, painter);
    with_details(headline, about, verdict, zone, painter)
}

/// The answer to a sale of `quantity` units.
pub fn sale(
    answer: &RecordResponse,
    quantity: u32,
    mut about: Facts,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    let verdict = still_true(answer);
    let granted = format!("GRANTED: {}, recorded", units(quantity));
    let handed_over = quantities(&answer.settled_lines, 0);
    let ended = ended_since(answer, &handed_over, zone, painter);
    let mut headline = ended.unwrap_or_else(|| headline(&verdict, &granted, painter));
    if answer.repeated_answer {
        headline.push_str(&repeated(painter));
    }
    about.push(("request", answer.request_id.clone()));
    with_details(headline, about, &verdict, zone, painter)
}

/// The verdict of a sale, without the balance and the purchases if a settlement or a void has changed them since.
pub(super) fn still_true(answer: &RecordResponse) -> Verdict {
    let verdict = answer.verdict.clone().unwrap_or_default();
    if !answer.is_settled() && answer.undone_at.is_none() {
        return verdict;
    }
    Verdict {
        rule_version: verdict.rule_version,
        decided_at: verdict.decided_at,
        position: verdict.position,
        ..Verdict::default()
    }
}

/// The headline of a sale that was settled or undone after it was granted.
pub(super) fn ended_since(
    answer: &RecordResponse,
    handed_over: &str,
    zone: &TimeZone,
    painter: Painter,
) -> Option<String> {
    let text = if answer.is_settled() {
        let settled = time::short(answer.settled_at, zone);
        format!(
            "SETTLED BEFORE: this sale was settled at {settled} with {handed_over}; hand over no more goods"
        )
    } else {
        let undone = time::short(answer.undone_at?, zone);
        format!("UNDONE: this sale was undone at {undone}; hand over no goods")
    };
    Some(painter.paint(Style::Bad, &text))
}

/// The answer to a void or a correction.
pub fn void(answer: &VoidResponse, mut about: Facts, zone: &TimeZone, painter: Painter) -> String {
    let mut text = if answer.voided {
        let headline = format!("UNDONE: {} given back", units(answer.quantity));
        painter.paint(Style::Good, &headline)
    } else {
        let refusal = answer.refusal().text();
        painter.paint(Style::Bad, &format!("NOT UNDONE: {refusal}"))
    };
    if answer.repeated_answer {
        text.push_str(&repeated(painter));
    }
    about.extend([
        ("left now", units(answer.remaining)),
        ("request", answer.request_id.clone()),
        ("decided", time::short(answer.decided_at, zone)),
        ("position", position(answer.position)),
    ]);
    format!("{text}\n{}", facts(about))
}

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

fn headline(verdict: &Verdict, granted: &str, painter: Painter) -> String {
    if verdict.is_granted() {
        return painter.paint(Style::Good, granted);
    }
    let reason = verdict.reason().text();
    let left = match verdict.reason() {
        DenialReason::OverLimit => format!(": {} of {} left", verdict.remaining, verdict.limit),
        _ => String::new(),
    };
    painter.paint(Style::Bad, &format!("DENIED: {reason}{left}"))
}

pub(super) fn repeated(painter: Painter) -> String {
    painter.paint(Style::Faint, "  (the answer given before)")
}

/// One line for each, each after a line break.
fn warnings(numbers: &[i32], painter: Painter) -> String {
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

fn with_details(
    headline: String,
    mut details: Vec<(&str, String)>,
    verdict: &Verdict,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    if verdict.next_eligible_time.is_some() {
        let next = time::day_and_time(verdict.next_eligible_time, zone);
        details.push(("next sale", next));
    }
    // Without a window there is no ration, as in a closed program.
    if let Some(days) = days(verdict.window_start, verdict.window_end, zone) {
        let left = format!("{} of {}", verdict.remaining, verdict.limit);
        details.extend([("left now", left), ("counted", days)]);
    }
    ending_with_decision(headline, details, verdict, zone, painter)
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

/// The whole text of a verdict: these details, then the rule, the time, and the purchases.
pub(super) fn ending_with_decision(
    headline: String,
    mut details: Vec<(&str, String)>,
    verdict: &Verdict,
    zone: &TimeZone,
    painter: Painter,
) -> String {
    if !verdict.rule_version.is_empty() {
        details.push(("rule", verdict.rule_version.clone()));
    }
    details.push(("decided", time::short(verdict.decided_at, zone)));
    details.push(("position", position(verdict.position)));
    let notes = warnings(&verdict.warnings, painter);
    let mut text = format!("{headline}{notes}\n{}", facts(details));
    if !verdict.purchases.is_empty() {
        text.push_str("\n\n");
        text.push_str(&purchases(&verdict.purchases, zone));
    }
    text
}

fn purchases(purchases: &[Purchase], zone: &TimeZone) -> String {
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
            remarks(purchase, zone),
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

/// Proxies, irregularities and corrections.
fn remarks(purchase: &Purchase, zone: &TimeZone) -> String {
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
            exact => format!("{exact} over the ration"),
        });
    }
    if purchase.settled_at.is_some() {
        remarks.push(format!(
            "settled from {}",
            quantities(&purchase.granted_lines, 0)
        ));
    } else if purchase.or_less && purchase.voided_at.is_none() {
        remarks.push("not settled".to_owned());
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

pub(super) fn position(position: Option<LogPosition>) -> String {
    let LogPosition {
        shard,
        term,
        log_index,
        ordinal,
    } = position.unwrap_or_default();
    format!("shard {shard}, term {term}, entry {log_index}, answer {ordinal}")
}

/// A number of units, with the noun.
pub fn units(quantity: u32) -> String {
    counted(quantity, "unit")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::{time::timestamp, v1::Decision};

    use super::*;
    use crate::ui::output::{Format, Output};

    fn at(text: &str) -> Option<prost_types::Timestamp> {
        let at: jiff::Timestamp = text.parse().unwrap();
        Some(timestamp(at.as_millisecond()))
    }

    fn seoul() -> TimeZone {
        TimeZone::get("Asia/Seoul").unwrap()
    }

    #[test]
    fn a_denial_names_the_reason_and_the_next_sale() {
        let denied = Verdict {
            decision: Decision::Denied.into(),
            reason: DenialReason::OverLimit.into(),
            limit: 2,
            next_eligible_time: at("2020-03-15T15:00:00Z"),
            window_start: at("2020-03-08T15:00:00Z"),
            window_end: at("2020-03-15T15:00:00Z"),
            rule_version: "2020-03-09".to_owned(),
            decided_at: at("2020-03-11T00:00:00Z"),
            position: Some(LogPosition {
                shard: 3,
                term: 1,
                log_index: 42,
                ordinal: 0,
            }),
            warnings: vec![Warning::IdChecksumMismatch.into()],
            ..Verdict::default()
        };
        let painter = Output::new(Format::Table, true).painter();
        let expected = "\
DENIED: more than this person may still take: 0 of 2 left
note: the ID's check digit does not match: read the card again
  next sale  Monday 16 March 2020, 00:00 (Asia/Seoul)
  left now   0 of 2
  counted    Mon 9 Mar 2020 to Sun 15 Mar 2020
  rule       2020-03-09
  decided    Wed 11 Mar 2020 09:00:00
  position   shard 3, term 1, entry 42, answer 0";
        assert_eq!(check(&denied, 1, Vec::new(), &seoul(), painter), expected);
    }

    #[test]
    fn a_closed_program_shows_no_ration_and_no_empty_rule() {
        let closed = Verdict {
            decision: Decision::Denied.into(),
            reason: DenialReason::ProgramClosed.into(),
            ..Verdict::default()
        };
        let text = check(&closed, 1, Vec::new(), &seoul(), Painter::default());
        let labels = text
            .lines()
            .skip(1)
            .filter_map(|it| it.split_whitespace().next());
        assert_eq!(
            labels.collect::<Vec<_>>(),
            ["decided", "position"],
            "{text}"
        );
    }

    #[test]
    fn a_sale_that_was_undone_since_says_to_hand_over_no_goods() {
        let answer = RecordResponse {
            verdict: Some(Verdict {
                decision: Decision::Granted.into(),
                ..Verdict::default()
            }),
            repeated_answer: true,
            undone_at: at("2020-03-11T01:00:00Z"),
            ..RecordResponse::default()
        };
        let painter = Output::new(Format::Table, true).painter();
        let text = sale(&answer, 2, Vec::new(), &seoul(), painter);
        let headline =
            "UNDONE: this sale was undone at Wed 11 Mar 2020 10:00:00; hand over no goods";
        assert!(text.starts_with(headline), "{text}");
        assert!(!text.contains("GRANTED"), "{text}");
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
        let painter = Output::new(Format::Table, true).painter();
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
        let painter = Output::new(Format::Table, true).painter();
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
