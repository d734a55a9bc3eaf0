//! Answers with lines, as text for clerks. Quantities are exact and have their units, and a denial names the limit
//! that decided it.

use jiff::tz::TimeZone;
use quorate_client::SaleLine;
use quorate_proto::{
    quantity::Amount,
    v1::{
        DenialDetail, DenialReason, LineBalance, Period, ProgramSummary, RecordResponse,
        SettleResponse, Standing, Verdict, VoidResponse,
    },
};

use crate::ui::{
    output::{Painter, Style, facts},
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
    /// The answer to a check.
    pub fn check(self, verdict: &Verdict, about: Facts) -> String {
        let granted = format!("YES: {} may be sold now", self.quantities(&verdict.lines));
        self.with_details(self.headline(verdict, &granted), about, verdict)
    }

    /// The answer to a sale. `or_less`: the order accepts less than it asks for.
    pub fn sale(self, answer: &RecordResponse, or_less: bool, mut about: Facts) -> String {
        let verdict = show::still_true(answer);
        let up_to = if or_less { "up to " } else { "" };
        let granted = format!(
            "GRANTED: {up_to}{}, recorded",
            self.quantities(&verdict.lines)
        );
        let handed_over = goods(self.program, &SaleLine::of_messages(&answer.settled_lines));
        let headline = show::ended_since(answer, &handed_over, self.zone, self.painter);
        let headline = headline.unwrap_or_else(|| self.headline(&verdict, &granted));
        about.push(("request", answer.request_id.clone()));
        if or_less && answer.is_granted() {
            about.push(how_to_settle(
                self.program,
                &answer.request_id,
                &SaleLine::of_answer(&verdict.lines),
            ));
        }
        self.with_details(
            self.marked(headline, answer.repeated_answer),
            about,
            &verdict,
        )
    }

    /// The answer to a void.
    pub fn void(self, answer: &VoidResponse, mut about: Facts) -> String {
        let headline = if answer.voided {
            let text = format!("UNDONE: {} given back", self.quantities(&answer.lines));
            self.painter.paint(Style::Good, &text)
        } else {
            let text = format!("NOT UNDONE: {}", answer.refusal().text());
            self.painter.paint(Style::Bad, &text)
        };
        about.extend(self.left_now(&answer.lines));
        about.push(("request", answer.request_id.clone()));
        about.push(("decided", time::short(answer.decided_at, self.zone)));
        about.push(("position", show::position(answer.position)));
        format!(
            "{}\n{}",
            self.marked(headline, answer.repeated_answer),
            facts(about)
        )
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
        about.push(("decided", time::short(answer.decided_at, self.zone)));
        about.push(("position", show::position(answer.position)));
        format!(
            "{}\n{}",
            self.marked(headline, answer.repeated_answer),
            facts(about)
        )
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
        show::ending_with_decision(headline, details, verdict, self.zone, self.painter)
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
        format!(
            "{} left of {allowed}{of} {}",
            standing.remaining,
            per(&limit.per.unwrap_or_default())
        )
    }

    fn left_now(self, lines: &[LineBalance]) -> Option<(&'static str, String)> {
        let left = lines
            .iter()
            .map(|it| quantity(self.program, &it.product, &it.remaining));
        (!lines.is_empty()).then(|| ("left now", left.collect::<Vec<_>>().join(", ")))
    }

    fn quantities(self, lines: &[LineBalance]) -> String {
        goods(self.program, &SaleLine::of_answer(lines))
    }

    fn marked(self, headline: String, is_repeated: bool) -> String {
        if is_repeated {
            return headline + &show::repeated(self.painter);
        }
        headline
    }
}

/// Such as "2.5 kg rice, 1 kg sugar".
pub fn goods(program: &ProgramSummary, lines: &[SaleLine]) -> String {
    let lines = SaleLine::to_messages(lines).into_iter();
    let texts = lines.map(|line| quantity(program, &line.product, &line.quantity));
    texts.collect::<Vec<_>>().join(", ")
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

/// An empty unit is left out.
pub fn with_unit(quantity: &str, unit: &str) -> String {
    format!("{quantity} {unit}").trim_end().to_owned()
}

fn quantity(program: &ProgramSummary, product: &str, quantity: &str) -> String {
    let mut products = program.products.iter();
    match products.find(|it| product.is_empty() || it.id == product) {
        Some(found) => format!("{} {}", with_unit(quantity, &found.unit), found.id),
        None => format!("{quantity} {product}"),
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
    use quorate_proto::v1::{Decision, Limit, ProductSummary};

    use super::*;
    use crate::ui::output::{Format, Output};

    #[test]
    fn an_amount_is_not_shown_in_the_unit_of_a_weighted_product() {
        let product = |id: &str, unit: &str, weight: &str| ProductSummary {
            id: id.to_owned(),
            unit: unit.to_owned(),
            weight: weight.to_owned(),
            ..ProductSummary::default()
        };
        let program = ProgramSummary {
            unit: "L".to_owned(),
            products: vec![product("oil", "bottle", "0.5"), product("sugar", "kg", "1")],
            ..ProgramSummary::default()
        };
        let counter = Counter {
            program: &program,
            zone: &TimeZone::UTC,
            painter: Output::new(Format::Table, true).painter(),
        };
        for (products, unit) in [(&["oil"][..], "L"), (&["sugar"], "kg"), (&[], "L")] {
            let text = counter.standing(&Standing {
                limit: Some(Limit {
                    products: products.iter().map(ToString::to_string).collect(),
                    ..Limit::default()
                }),
                allowed: "4".to_owned(),
                remaining: "0.5".to_owned(),
                ..Standing::default()
            });
            assert!(
                text.starts_with(&format!("0.5 left of 4 {unit} ")),
                "{text}"
            );
        }
    }

    #[test]
    fn the_next_sale_after_a_grant_names_its_product() {
        let verdict = Verdict {
            decision: Decision::Granted.into(),
            next_eligible_time: Some(quorate_proto::time::timestamp(0)),
            lines: vec![LineBalance {
                product: "flour".to_owned(),
                ..LineBalance::default()
            }],
            ..Verdict::default()
        };
        for (products, is_named) in [(1, false), (2, true)] {
            let program = ProgramSummary {
                products: vec![ProductSummary::default(); products],
                ..ProgramSummary::default()
            };
            let counter = Counter {
                program: &program,
                zone: &TimeZone::UTC,
                painter: Output::new(Format::Table, true).painter(),
            };
            let text = counter.check(&verdict, Vec::new());
            assert_eq!(text.contains(", for flour\n"), is_named, "{text}");
        }
    }

    #[test]
    fn a_denied_basket_names_the_limit_that_it_exceeds() {
        let product = |id: &str| ProductSummary {
            id: id.to_owned(),
            unit: "kg".to_owned(),
            weight: "1".to_owned(),
            ..ProductSummary::default()
        };
        let program = ProgramSummary {
            unit: "kg".to_owned(),
            products: vec![product("rice"), product("sugar")],
            ..ProgramSummary::default()
        };
        let standing = |product: &str, allowed: &str, remaining: &str| Standing {
            limit: Some(Limit {
                products: vec![product.to_owned()],
                per: Some(Period {
                    months: 1,
                    ..Period::default()
                }),
                ..Limit::default()
            }),
            allowed: allowed.to_owned(),
            remaining: remaining.to_owned(),
            tightest: product == "rice",
            ..Standing::default()
        };
        let line = |product: &str, quantity: &str, remaining: &str| LineBalance {
            product: product.to_owned(),
            quantity: quantity.to_owned(),
            remaining: remaining.to_owned(),
        };
        let verdict = Verdict {
            decision: Decision::Denied.into(),
            reason: DenialReason::OverLimit.into(),
            lines: vec![line("rice", "5", "35"), line("sugar", "0.5", "0.25")],
            standings: vec![standing("rice", "35", "35"), standing("sugar", "1", "0.25")],
            ..Verdict::default()
        };
        let (zone, painter) = (&TimeZone::UTC, Output::new(Format::Table, true).painter());
        let text = Counter {
            program: &program,
            zone,
            painter,
        }
        .check(&verdict, Vec::new());
        let headline =
            "DENIED: more than this person may still take: 0.25 left of 1 kg (sugar) a month\n";
        assert!(text.starts_with(headline), "{text}");
        assert!(
            text.contains("left now  35 kg rice, 0.25 kg sugar\n"),
            "{text}"
        );
    }
}
