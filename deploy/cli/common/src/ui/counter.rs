//! Answers as text for clerks: the decision first, then the reason, then the details. Quantities are exact and have their units, and a
//! denial names the limit that decided it.

use jiff::tz::TimeZone;
use prost_types::Timestamp;
use quorate_client::SaleLine;
use quorate_proto::{
    admin::{GrantRefusal, GrantResponse},
    quantity::Amount,
    v1::{
        DenialDetail, DenialReason, LineBalance, LogPosition, Period, ProgramSummary,
        RecordResponse, SettleResponse, Standing, Verdict, VoidResponse,
    },
};

use crate::ui::{
    output::{Painter, Style, facts, with_unit},
    show::{self, Facts},
    time,
};

/// Writes the answers of one program.
#[derive(Clone, Copy)]
pub struct Counter<'a> {
    /// The program, for the units and the names of its products.
    pub program: &'a ProgramSummary,
    /// The zone in which times are shown.
    pub zone: &'a TimeZone,
    /// Styles the headline.
    pub painter: Painter,
}

impl Counter<'_> {
    /// The answer to a check of the `asked` lines.
    pub fn check(self, verdict: &Verdict, asked: &[SaleLine], about: Facts) -> String {
        let verdict = self.with_standings(verdict.clone(), asked);
        let granted = format!("YES: {} may be sold now", self.quantities(&verdict.lines));
        self.with_details(self.headline(&verdict, &granted), about, &verdict)
    }

    /// The answer to a sale of the `asked` lines. `or_less`: the order accepts less than it asks for.
    pub fn sale(
        self,
        answer: &RecordResponse,
        asked: &[SaleLine],
        or_less: bool,
        mut about: Facts,
    ) -> String {
        let verdict = self.with_standings(still_true(answer), asked);
        let up_to = if or_less { "up to " } else { "" };
        let granted = format!(
            "GRANTED: {up_to}{}, recorded",
            self.quantities(&verdict.lines)
        );
        let headline = self
            .ended_since(answer)
            .unwrap_or_else(|| self.headline(&verdict, &granted));
        about.push(("request", answer.request_id.clone()));
        if or_less && answer.is_granted() {
            let lines = SaleLine::of_answer(&verdict.lines);
            about.push(how_to_settle(self.program, &answer.request_id, &lines));
        }
        let headline = marked(headline, answer.repeated_answer, self.painter);
        self.with_details(headline, about, &verdict)
    }

    /// The answer to a void.
    pub fn void(self, answer: &VoidResponse, mut about: Facts) -> String {
        let lines = given_back(answer);
        let headline = if answer.voided {
            let text = format!("UNDONE: {} given back", self.quantities(&lines));
            self.painter.paint(Style::Good, &text)
        } else {
            let text = format!("NOT UNDONE: {}", answer.refusal().text());
            self.painter.paint(Style::Bad, &text)
        };
        about.extend(self.left_now(&lines));
        about.push(("request", answer.request_id.clone()));
        let about = self.decided(about, answer.decided_at, answer.position);
        marked(headline, answer.repeated_answer, self.painter) + &about
    }

    /// The answer to a settlement.
    pub fn settlement(self, answer: &SettleResponse, mut about: Facts) -> String {
        let counts = self.quantities(&answer.lines);
        let headline = if answer.settled {
            self.painter
                .paint(Style::Good, &format!("SETTLED: {counts} handed over"))
        } else {
            about.extend((!answer.lines.is_empty()).then_some(("it counts", counts)));
            let text = format!("NOT SETTLED: {}", answer.refusal().text());
            self.painter.paint(Style::Bad, &text)
        };
        about.extend(self.left_now(&answer.lines));
        about.push(("request", answer.request_id.clone()));
        let about = self.decided(about, answer.decided_at, answer.position);
        marked(headline, answer.repeated_answer, self.painter) + &about
    }

    /// The answer to a grant.
    pub fn grant(self, answer: &GrantResponse) -> String {
        let headline = if answer.granted {
            let text = format!("GRANTED: {} more", self.quantities(&answer.lines));
            self.painter.paint(Style::Good, &text)
        } else {
            let text = format!("NOT GRANTED: {}", why_not_granted(answer.refusal()));
            self.painter.paint(Style::Bad, &text)
        };
        let mut about = Vec::from_iter(self.left_now(&answer.lines));
        about.push(("request", answer.request_id.clone()));
        about.push(("decided", time::short(answer.decided_at, self.zone)));
        let headline = marked(headline, answer.repeated_answer, self.painter);
        format!("{headline}\n{}", facts(about))
    }

    /// Converts the `remaining` and the `limit` of a verdict in the older form into a line and a standing.
    fn with_standings(self, mut verdict: Verdict, asked: &[SaleLine]) -> Verdict {
        if self.program.takes_lines() || !verdict.lines.is_empty() {
            return verdict;
        }
        let lines = SaleLine::to_messages(asked)
            .into_iter()
            .map(|line| LineBalance {
                product: line.product,
                quantity: line.quantity,
                remaining: verdict.remaining.to_string(),
            });
        verdict.lines = lines.collect();
        // Without a window there is no ration, as in a closed program.
        verdict
            .standings
            .extend(verdict.window_end.map(|end| Standing {
                limit: None,
                allowed: verdict.limit.to_string(),
                remaining: verdict.remaining.to_string(),
                window_start: verdict.window_start,
                window_end: Some(end),
                tightest: true,
            }));
        verdict
    }

    /// The headline of a sale that was settled or undone after it was granted.
    fn ended_since(self, answer: &RecordResponse) -> Option<String> {
        let text = if answer.is_settled() {
            let settled = time::short(answer.settled_at, self.zone);
            let lines = goods(self.program, &SaleLine::of_messages(&answer.settled_lines));
            format!(
                "SETTLED BEFORE: this sale was settled at {settled} with {lines}; hand over no more goods"
            )
        } else {
            let undone = time::short(answer.undone_at?, self.zone);
            format!("UNDONE: this sale was undone at {undone}; hand over no goods")
        };
        Some(self.painter.paint(Style::Bad, &text))
    }

    /// The details below a headline, which end with the time and the position of the decision.
    fn decided(
        self,
        mut details: Facts,
        at: Option<Timestamp>,
        position: Option<LogPosition>,
    ) -> String {
        let position = position.unwrap_or_default();
        let (shard, term) = (position.shard, position.term);
        let (entry, answer) = (position.log_index, position.ordinal);
        let position = format!("shard {shard}, term {term}, entry {entry}, answer {answer}");
        details.extend([
            ("decided", time::short(at, self.zone)),
            ("position", position),
        ]);
        format!("\n{}", facts(details))
    }

    fn headline(self, verdict: &Verdict, granted: &str) -> String {
        if verdict.is_granted() {
            return self.painter.paint(Style::Good, granted);
        }
        let reason = verdict.reason();
        let is_limit = matches!(
            reason,
            DenialReason::OverLimit | DenialReason::AlreadyVisited
        );
        let why = match (
            verdict.detail(),
            self.deciding(verdict).filter(|_| is_limit),
        ) {
            (DenialDetail::Unspecified, Some(limit)) => {
                format!("{}: {}", reason.text(), self.standing(limit))
            }
            (DenialDetail::Unspecified, None) => reason.text().to_owned(),
            (detail, _) => detail.text().to_owned(),
        };
        self.painter.paint(Style::Bad, &format!("DENIED: {why}"))
    }

    /// The first limit that the lines exceed. The verdict marks only the tightest on the first line.
    fn deciding(self, verdict: &Verdict) -> Option<&Standing> {
        let millionths =
            |text: &str| u128::from(text.parse::<Amount>().unwrap_or_default().millionths());
        let is_exceeded = |standing: &&Standing| {
            let limit = standing.limit.clone().unwrap_or_default();
            if (limit.sales > 0) != (verdict.reason() == DenialReason::AlreadyVisited) {
                return false;
            }
            let lines = verdict.lines.iter();
            let lines = lines
                .filter(|it| limit.products.is_empty() || limit.products.contains(&it.product));
            let counted = lines.map(|line| {
                let product = self
                    .program
                    .products
                    .iter()
                    .find(|it| it.id == line.product);
                millionths(&line.quantity) * millionths(product.map_or("1", |it| &it.weight))
            });
            let left = millionths(&standing.remaining) * millionths("1");
            if limit.sales > 0 {
                left == 0
            } else {
                counted.sum::<u128>() > left
            }
        };
        let mut standings = verdict.standings.iter();
        standings
            .clone()
            .find(is_exceeded)
            .or_else(|| standings.find(|it| it.tightest))
    }

    fn with_details(self, headline: String, mut details: Facts, verdict: &Verdict) -> String {
        if verdict.next_eligible_time.is_some() {
            let mut next = time::day_and_time(verdict.next_eligible_time, self.zone);
            // After a grant, the time is that of the first line. Other products may still be sold.
            if let Some(line) = verdict.lines.first()
                && verdict.is_granted()
                && self.program.products.len() > 1
            {
                next = format!("{next}, for {}", line.product);
            }
            details.push(("next sale", next));
        }
        if !self.program.classes.is_empty() && !verdict.holder_class.is_empty() {
            details.push(match verdict.members {
                0 | 1 => ("class", verdict.holder_class.clone()),
                members => (
                    "class",
                    format!("{}, {members} members", verdict.holder_class),
                ),
            });
        }
        if !verdict.standings.is_empty() {
            details.extend(self.left_now(&verdict.lines));
        }
        for standing in &verdict.standings {
            let days = show::days(standing.window_start, standing.window_end, self.zone);
            details.push((
                "limit",
                format!("{}; {}", self.standing(standing), days.unwrap_or_default()),
            ));
        }
        if !verdict.rule_version.is_empty() {
            details.push(("rule", verdict.rule_version.clone()));
        }
        let notes = show::warnings(&verdict.warnings, self.painter);
        let text = headline + &notes + &self.decided(details, verdict.decided_at, verdict.position);
        if verdict.purchases.is_empty() {
            return text;
        }
        format!(
            "{text}\n\n{}",
            show::purchases(&verdict.purchases, self.zone)
        )
    }

    /// Such as "2.5 left of 15 kg (rice, wheat) a month".
    fn standing(self, standing: &Standing) -> String {
        let limit = standing.limit.clone().unwrap_or_default();
        let allowed = match (limit.sales, &*standing.allowed) {
            (0, amount) => with_unit(amount, self.program.amount_unit(&limit)),
            (_, "1") => "1 visit".to_owned(),
            (_, visits) => format!("{visits} visits"),
        };
        let of = if limit.products.is_empty() {
            String::new()
        } else {
            format!(" ({})", limit.products.join(", "))
        };
        let per = limit.per.map(|period| format!(" {}", per(&period)));
        let (left, per) = (&standing.remaining, per.unwrap_or_default());
        format!("{left} left of {allowed}{of}{per}")
    }

    fn left_now(self, lines: &[LineBalance]) -> Option<(&'static str, String)> {
        (!lines.is_empty()).then(|| ("left now", remaining(self.program, lines)))
    }

    fn quantities(self, lines: &[LineBalance]) -> String {
        goods(self.program, &SaleLine::of_answer(lines))
    }
}

/// Such as "2.5 kg rice, 1 kg sugar".
pub fn goods(program: &ProgramSummary, lines: &[SaleLine]) -> String {
    let lines = SaleLine::to_messages(lines).into_iter();
    let texts = lines.map(|line| quantity(program, &line.product, &line.quantity));
    texts.collect::<Vec<_>>().join(", ")
}

/// What is left of each line, in the words of [`goods`].
pub(super) fn remaining(program: &ProgramSummary, lines: &[LineBalance]) -> String {
    let text = |line: &LineBalance| quantity(program, &line.product, &line.remaining);
    lines.iter().map(text).collect::<Vec<_>>().join(", ")
}

/// The next step after a sale with `--or-less`.
pub fn how_to_settle(
    program: &ProgramSummary,
    sale: &str,
    lines: &[SaleLine],
) -> (&'static str, String) {
    let product = lines.first().and_then(|line| line.product);
    let product = product.map_or_else(String::new, |id| format!(" --product {id}"));
    let command = format!(
        "quorate settle --program {} --sale {sale}{product} --qty N",
        program.id
    );
    ("to settle it", command)
}

/// What a void has given back. An answer in the older form has a whole quantity instead of lines, and names no product.
fn given_back(answer: &VoidResponse) -> Vec<LineBalance> {
    if !answer.voided || !answer.lines.is_empty() {
        return answer.lines.clone();
    }
    vec![LineBalance {
        product: String::new(),
        quantity: answer.quantity.to_string(),
        remaining: answer.remaining.to_string(),
    }]
}

fn marked(headline: String, is_repeated: bool, painter: Painter) -> String {
    if is_repeated {
        return headline + &painter.paint(Style::Faint, "  (the answer given before)");
    }
    headline
}

/// The verdict of a sale, without the balance and the purchases if a settlement or a void has changed them since.
fn still_true(answer: &RecordResponse) -> Verdict {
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

/// Such as "2.5 kg rice". A product without a unit is counted in "units", and needs no name if it is the program's only one.
fn quantity(program: &ProgramSummary, product: &str, quantity: &str) -> String {
    let units = if quantity == "1" { "unit" } else { "units" };
    match program.products.iter().find(|listed| listed.id == product) {
        Some(found) if !found.unit.is_empty() => format!("{quantity} {} {product}", found.unit),
        Some(_) if program.products.len() == 1 => format!("{quantity} {units}"),
        _ if product.is_empty() => format!("{quantity} {units}"),
        _ => format!("{quantity} {units} of {product}"),
    }
}

const fn why_not_granted(refusal: GrantRefusal) -> &'static str {
    match refusal {
        GrantRefusal::ProgramClosed => "no rule allows sales today",
        GrantRefusal::NotEntitled => {
            "the holder has no ration of this to raise; check the ID, their class, and whether they are on hold"
        }
        GrantRefusal::TooLarge => "it is more than one sale may have; give several grants",
        GrantRefusal::TooMany => "the holder has too many grants; give them another class",
        GrantRefusal::WouldLapse => {
            "it would lapse before the holder's next day; give it on that day"
        }
        GrantRefusal::Unspecified => "for a reason that this version does not know",
    }
}

fn per(period: &Period) -> String {
    match (period.days, period.months) {
        (1, _) => "a day".to_owned(),
        (7, _) if !period.from.is_empty() => "a week".to_owned(),
        (0, 1) => "a month".to_owned(),
        (0, 12) => "a year".to_owned(),
        (0, months) => format!("in {months} months"),
        (days, _) => format!("in {days} days"),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::{Value, json};

    use super::*;
    use crate::ui::json::message;

    fn shown(program: Value, show: impl FnOnce(Counter<'_>) -> String) -> String {
        show(Counter {
            program: &message(program).unwrap(),
            zone: &TimeZone::get("Asia/Seoul").unwrap(),
            painter: Painter::default(),
        })
    }

    /// A check of one mask, if the verdict has no lines of its own.
    fn check(program: Value, verdict: Value) -> String {
        let (verdict, asked) = (message(verdict).unwrap(), SaleLine::parse("mask", "1"));
        shown(program, |counter| {
            counter.check(&verdict, asked.as_slice(), Vec::new())
        })
    }

    #[test]
    fn a_denial_in_the_older_form_names_the_reason_and_the_next_sale() {
        let denied = json!({
            "decision": "DECISION_DENIED", "reason": "DENIAL_REASON_OVER_LIMIT", "limit": 2, "rule_version": "2020-03-09",
            "next_eligible_time": "2020-03-15T15:00:00Z", "window_start": "2020-03-08T15:00:00Z", "window_end": "2020-03-15T15:00:00Z",
            "decided_at": "2020-03-11T00:00:00Z", "position": {"shard": 3, "term": 1, "log_index": 42},
            "warnings": ["WARNING_ID_CHECKSUM_MISMATCH"],
        });
        let expected = "\
DENIED: more than this person may still take: 0 left of 2
note: the ID's check digit does not match: read the card again
  next sale  Monday 16 March 2020, 00:00 (Asia/Seoul)
  left now   0 units
  limit      0 left of 2; Mon 9 Mar 2020 to Sun 15 Mar 2020
  rule       2020-03-09
  decided    Wed 11 Mar 2020 09:00:00
  position   shard 3, term 1, entry 42, answer 0";
        let program = json!({"products": [{"id": "mask"}]});
        assert_eq!(check(program, denied), expected);
    }

    #[test]
    fn a_closed_program_shows_no_ration_and_no_empty_rule() {
        let closed =
            json!({"decision": "DECISION_DENIED", "reason": "DENIAL_REASON_PROGRAM_CLOSED"});
        let text = check(json!({}), closed);
        let labels = text
            .lines()
            .filter_map(|line| line.split_whitespace().next());
        assert!(labels.eq(["DENIED:", "decided", "position"]), "{text}");
    }

    #[test]
    fn a_sale_that_was_undone_since_says_to_hand_over_no_goods() {
        let undone = json!({"verdict": {"decision": "DECISION_GRANTED"}, "undone_at": "2020-03-11T01:00:00Z"});
        let answer = message(undone).unwrap();
        let text = shown(json!({}), |counter| {
            counter.sale(&answer, &[], false, Vec::new())
        });
        let headline =
            "UNDONE: this sale was undone at Wed 11 Mar 2020 10:00:00; hand over no goods";
        assert!(text.starts_with(headline), "{text}");
        assert!(!text.contains("GRANTED"), "{text}");
    }

    #[test]
    fn a_void_in_the_older_form_guesses_no_product() {
        let answer = message(json!({"voided": true, "quantity": 2, "remaining": 1})).unwrap();
        let program = json!({"products": [{"id": "kf-80"}, {"id": "kf-94"}]});
        let text = shown(program, |counter| counter.void(&answer, Vec::new()));
        let expected = "UNDONE: 2 units given back\n  left now  1 unit\n";
        assert!(text.starts_with(expected), "{text}");
    }

    #[test]
    fn a_product_without_a_unit_is_named_only_beside_others() {
        let (bread, rice) = (json!({"id": "bread"}), json!({"id": "rice", "unit": "kg"}));
        for (products, product, count, expected) in [
            (json!([bread]), "bread", "1", "1 unit"),
            (json!([bread, rice]), "bread", "2", "2 units of bread"),
            (json!([bread, rice]), "rice", "2", "2 kg rice"),
            (json!([]), "bread", "2", "2 units of bread"),
        ] {
            let program = message(json!({ "products": products })).unwrap();
            assert_eq!(quantity(&program, product, count), expected);
        }
    }

    #[test]
    fn an_amount_is_not_shown_in_the_unit_of_a_weighted_product() {
        let program = json!({"unit": "L", "products": [{"id": "oil", "unit": "bottle", "weight": "0.5"}, {"id": "sugar", "unit": "kg", "weight": "1"}]});
        for (products, unit) in [(&["oil"][..], "L"), (&["sugar"], "kg"), (&[], "L")] {
            let standing = json!({"limit": {"products": products, "per": {"days": 1}}, "allowed": "4", "remaining": "0.5"});
            let standing = message(standing).unwrap();
            let text = shown(program.clone(), |counter| counter.standing(&standing));
            let expected = format!("0.5 left of 4 {unit} ");
            assert!(text.starts_with(&expected), "{text}");
        }
    }

    #[test]
    fn the_next_sale_after_a_grant_names_its_product() {
        let granted = json!({"decision": "DECISION_GRANTED", "next_eligible_time": "2020-03-15T15:00:00Z", "lines": [{"product": "flour"}]});
        for (products, is_named) in [(json!([{}]), false), (json!([{}, {}]), true)] {
            let text = check(json!({ "products": products }), granted.clone());
            assert_eq!(text.contains(", for flour\n"), is_named, "{text}");
        }
    }

    #[test]
    fn a_denied_basket_names_the_limit_that_it_exceeds() {
        let products = ["rice", "sugar"].map(|id| json!({"id": id, "unit": "kg", "weight": "1"}));
        let denied = json!({
            "decision": "DECISION_DENIED", "reason": "DENIAL_REASON_OVER_LIMIT",
            "lines": [{"product": "rice", "quantity": "5", "remaining": "35"}, {"product": "sugar", "quantity": "0.5", "remaining": "0.25"}],
            "standings": [
                {"limit": {"products": ["rice"], "per": {"months": 1}}, "allowed": "35", "remaining": "35", "tightest": true},
                {"limit": {"products": ["sugar"], "per": {"months": 1}}, "allowed": "1", "remaining": "0.25"},
            ],
        });
        let text = check(json!({"unit": "kg", "products": products}), denied);
        let headline =
            "DENIED: more than this person may still take: 0.25 left of 1 kg (sugar) a month\n";
        assert!(text.starts_with(headline), "{text}");
        let left = "left now  35 kg rice, 0.25 kg sugar\n";
        assert!(text.contains(left), "{text}");
    }
}
