//! The report of a load, for people and for programs.

use std::{collections::BTreeMap, time::Duration};

use quorate_common::{
    exit::Exit,
    ui::{
        output::{Painter, Style, counted, facts, table, thousands, with_unit},
        show::UNITS_NOTE,
    },
};
use quorate_driver::{is_saturated, micros};
use quorate_proto::status::ErrorReason;
use serde::Serialize;

use super::{
    args::{LoadArgs, Profile},
    customers::Customers,
    player::Played,
    tally::{Answers, Resent, Tally, Unknown},
    totals::Comparison,
};

/// Scripts depend on the names. Latencies are microseconds.
#[derive(Default, Serialize)]
pub(super) struct Report {
    profile: &'static str,
    seed: u64,
    /// Closed loop; `None`: open loop.
    clients: Option<u32>,
    /// Open loop, arrivals a second.
    rate: Option<f64>,
    connections: u32,
    threads: u16,
    /// Measured time, without the warm-up.
    elapsed_seconds: f64,
    /// Cores that the generator used, warm-up included.
    generator_cores: f64,
    /// How late the generator started visits (p99); `None`: closed loop.
    generator_late_us: Option<u64>,
    /// Whether the generator could not keep the schedule of an open loop. Latencies are left out then, because they would
    /// be its own.
    generator_saturated: bool,
    /// Visits that were due, and that a late generator never started.
    left_out: u64,
    sales: Calls,
    checks: Calls,
    resent: Resent,
    unknown: Unknown,
    /// Attempts beyond the first of their calls.
    retries: u64,
    /// Calls without an answer, by cause.
    not_answered: BTreeMap<String, u64>,
    /// `None`: not requested.
    verify: Option<Comparison>,
    /// All answers.
    answered: u64,
    /// Why no request was granted; `None`: one was, or may have been.
    nothing_granted: Option<String>,
    /// What the granted sales contain.
    goods: Vec<Sold>,
    /// Requests for less than `--qty`.
    below_qty: u64,
    /// The file with the history; `None`: not requested.
    history: Option<String>,
}

/// The exact quantity of one product.
#[derive(Serialize)]
struct Sold {
    product: String,
    quantity: String,
    /// Empty: pieces.
    unit: String,
}

/// Calls of one kind that were answered.
#[derive(Default, Serialize)]
struct Calls {
    granted: u64,
    /// Of all products together, rounded up to a whole number.
    units: u64,
    denied: BTreeMap<&'static str, u64>,
    /// Answers inside the measured time; the next two fields are about these.
    measured: u64,
    per_second: f64,
    latency_us: Option<Latency>,
}

/// Microseconds.
#[derive(Clone, Copy, Serialize)]
struct Latency {
    mean: u64,
    p50: u64,
    p90: u64,
    p99: u64,
    #[serde(rename = "p99.9")]
    p99_9: u64,
    max: u64,
}

impl Calls {
    fn new(answers: &Answers, elapsed: Duration, saturated: bool) -> Self {
        let (measured, mean) = (answers.latencies.count(), micros(answers.latencies.mean()));
        let [p50, p90, p99, p99_9, max] =
            [0.5, 0.9, 0.99, 0.999, 1.0].map(|share| micros(answers.latencies.at(share)));
        Self {
            granted: answers.granted,
            units: answers.units(),
            denied: answers
                .denied
                .iter()
                .map(|(reason, count)| (reason.short_name(), *count))
                .collect(),
            measured,
            per_second: if elapsed.is_zero() {
                0.0
            } else {
                measured as f64 / elapsed.as_secs_f64()
            },
            latency_us: (measured > 0 && !saturated).then_some(Latency {
                mean,
                p50,
                p90,
                p99,
                p99_9,
                max,
            }),
        }
    }
}

impl Report {
    pub(super) fn new(
        args: &LoadArgs,
        seed: u64,
        played: &Played,
        verify: Option<Comparison>,
        nothing_granted: Option<String>,
    ) -> Self {
        let (tally, cores) = (&played.tally, played.cores);
        let late = (tally.lateness.count() > 0).then(|| tally.lateness.at(0.99));
        // A closed loop is never late: it sends less instead.
        let saturated =
            late.is_some_and(|late| is_saturated(cores / f64::from(args.threads), late));
        // A morning ignores `--qty`, and under a closed program there is no ration to compare it with.
        let shows_lowered = args.profile == Profile::Steady && nothing_granted.is_none();
        Self {
            profile: match args.profile {
                Profile::Steady => "steady",
                Profile::Morning => "morning",
            },
            seed,
            clients: args.rate.is_none().then_some(args.clients),
            rate: args.rate,
            connections: args.connections,
            threads: args.threads,
            elapsed_seconds: played.elapsed.as_secs_f64(),
            generator_cores: cores,
            generator_late_us: late.map(micros),
            generator_saturated: saturated,
            left_out: tally.left_out,
            sales: Calls::new(&tally.sales, played.elapsed, saturated),
            checks: Calls::new(&tally.checks, played.elapsed, saturated),
            resent: tally.resent,
            unknown: tally.unknown,
            retries: played.testbed.retries(),
            not_answered: tally.not_answered.clone(),
            verify,
            answered: tally.answered(),
            nothing_granted,
            goods: goods(tally, &played.testbed.customers),
            below_qty: if shows_lowered { tally.lowered } else { 0 },
            history: args.history.as_ref().map(|it| it.display().to_string()),
        }
    }

    /// The most severe problem decides: a difference, an unknown outcome, no service.
    pub(super) fn exit(&self) -> Exit {
        let differs = self.verify.as_ref().is_some_and(|verify| !verify.agrees);
        // An outcome that is still unknown may explain a difference; nothing explains an unequal answer.
        if self.resent.unequal > 0 || (differs && self.unknown.left == 0) {
            Exit::Difference
        } else if self.unknown.left > 0 {
            Exit::Unknown
        } else if self.answered > 0 {
            Exit::Ok
        } else if self.not_answered.keys().any(|it| is_wrong_input(it)) {
            Exit::Usage
        } else {
            Exit::Unavailable
        }
    }

    pub(super) fn render(&self, painter: Painter) -> String {
        let mode = match (self.clients, self.rate) {
            (Some(clients), _) => counted(clients, "client"),
            (None, Some(1.0)) => "1 arrival a second".to_owned(),
            (None, Some(rate)) => format!("{rate} arrivals a second"),
            (None, None) => String::new(),
        };
        let headline = format!(
            "{} answered, {:.1} s measured: {mode}, {}, seed {}",
            counted(self.answered, "request"),
            self.elapsed_seconds,
            counted(self.connections, "connection"),
            self.seed
        );
        let sales = if self.sales.granted > 0 {
            "sales"
        } else {
            "denials"
        };
        let kinds = [(sales, &self.sales), ("checks", &self.checks)];
        let rows = kinds
            .iter()
            .filter(|(_, calls)| calls.measured > 0)
            .map(|(name, calls)| {
                let all = calls
                    .latency_us
                    .map(|all| [all.p50, all.p90, all.p99, all.p99_9, all.max].map(millis));
                let [p50, p90, p99, p99_9, max] =
                    all.unwrap_or_else(|| ["-"; 5].map(str::to_owned));
                [
                    (*name).to_owned(),
                    thousands(calls.measured),
                    thousands(calls.per_second.round() as u64),
                    p50,
                    p90,
                    p99,
                    p99_9,
                    max,
                ]
            });
        let head = [
            "measured",
            "answers",
            "per second",
            "p50",
            "p90",
            "p99",
            "p99.9",
            "max",
        ];
        let latencies = table(head, &[1, 2, 3, 4, 5, 6, 7], rows);
        let mut text = format!(
            "{}\n\n{latencies}\n\n{}",
            painter.paint(Style::Strong, &headline),
            facts(self.facts())
        );
        let mut add = |paragraph: String| text += &format!("\n\n{paragraph}");
        if let Some(why) = &self.nothing_granted {
            add(painter.paint(Style::Bad, &format!("NOTHING GRANTED: {why}")));
        }
        if self.generator_saturated {
            let late = millis(self.generator_late_us.unwrap_or_default());
            // An idle generator is late if too many requests are unanswered, or if other programs take its cores.
            let advice = match 2.0 * self.generator_cores > f64::from(self.threads) {
                true => "more --threads or a lower --rate",
                false => "a lower --rate",
            };
            let warning = format!(
                "SATURATED: this generator used {:.2} of {}, and started 1 % of the visits more than {late} late. \
                 It cannot measure latencies: use {advice}",
                self.generator_cores,
                counted(self.threads, "thread")
            );
            add(painter.paint(Style::Bad, &warning));
        }
        if let Some(verdict) = self.verdict(painter) {
            add(verdict);
        }
        text
    }

    fn facts(&self) -> Vec<(&'static str, String)> {
        let mut granted = vec![counted(self.sales.granted, "sale")];
        let shown =
            |sold: &Sold| format!("{} {}", with_unit(&sold.quantity, &sold.unit), sold.product);
        granted.extend(self.goods.iter().map(shown));
        // A load that cannot read its program does not know the products.
        if self.goods.is_empty() {
            granted.push(counted(self.sales.units, "unit"));
        }
        let mut facts = vec![("granted", granted.join(", "))];
        if self.below_qty > 0 {
            let requests = counted(self.below_qty, "request");
            facts.push((
                "below --qty",
                format!("{requests}, because one person's ration is smaller"),
            ));
        }
        facts.push(("denied", reasons(&self.sales.denied)));
        let (yes, no) = (
            self.checks.granted,
            self.checks.denied.values().sum::<u64>(),
        );
        if yes + no > 0 {
            let [yes, no] = [yes, no].map(thousands);
            facts.push(("checked", format!("{yes} yes, {no} no")));
        }
        if self.resent.count > 0 {
            let count = counted(self.resent.count, "request");
            let unequal = counted(self.resent.unequal, "answer");
            facts.push(("sent again", format!("{count}, {unequal} not the same")));
        }
        facts.push(("retries", thousands(self.retries)));
        if !self.not_answered.is_empty() {
            facts.push(("not answered", reasons(&self.not_answered)));
        }
        if self.left_out > 0 {
            facts.push(("never started", counted(self.left_out, "arrival")));
        }
        if self.unknown.count > 0 {
            let [count, resolved, left] =
                [self.unknown.count, self.unknown.resolved, self.unknown.left].map(thousands);
            let fate = format!("{count} at first, {resolved} answered when repeated, {left} left");
            facts.push(("unknown", fate));
        }
        facts.push(("generator", format!("{:.2} cores", self.generator_cores)));
        if let Some(file) = &self.history {
            facts.push(("history", format!("written to {file}, for `quorate-check`")));
        }
        facts
    }

    fn verdict(&self, painter: Painter) -> Option<String> {
        let verify = self.verify.as_ref()?;
        if verify.agrees {
            let text = format!(
                "SAME: the cluster counts {}, the same quantity, and the same denials",
                counted(verify.cluster.grants, "grant")
            );
            return Some(painter.paint(Style::Good, &text));
        }
        let rows = [("here", &verify.own), ("cluster", &verify.cluster)].map(|(who, totals)| {
            [
                who.to_owned(),
                thousands(totals.grants),
                thousands(totals.units),
                reasons(&totals.denials),
            ]
        });
        let text = "DIFFERENT: the cluster does not count what was answered here";
        Some(format!(
            "{}\n{}\n{UNITS_NOTE}",
            painter.paint(Style::Bad, text),
            table(["counted", "grants", "units", "denials"], &[1, 2], rows)
        ))
    }
}

/// What was sold of each product. Empty if the load does not know the program.
fn goods(tally: &Tally, customers: &Customers) -> Vec<Sold> {
    let program = customers.holders.program();
    let products = program
        .product_ids()
        .filter(|_| customers.stand_ins.is_none());
    let sold = products.filter_map(|product| {
        let shelves = tally.sold_at.iter().filter(|((_, it), _)| *it == product);
        let steps: u64 = shelves.map(|(_, steps)| steps).sum();
        let measure = program.measure(Some(product));
        (steps > 0).then(|| Sold {
            product: product.to_string(),
            quantity: measure.decimals.text(steps),
            unit: measure.unit.unwrap_or_default().to_owned(),
        })
    });
    sold.collect()
}

fn reasons<K: std::fmt::Display>(counts: &BTreeMap<K, u64>) -> String {
    if counts.is_empty() {
        return "0".to_owned();
    }
    let each = counts
        .iter()
        .map(|(reason, count)| format!("{} {reason}", thousands(*count)));
    each.collect::<Vec<_>>().join(", ")
}

fn millis(micros: u64) -> String {
    format!("{:.1} ms", micros as f64 / 1000.0)
}

/// Whether a call was refused because of an option or the context.
fn is_wrong_input(reason: &str) -> bool {
    matches!(
        ErrorReason::from_name(reason),
        Some(ErrorReason::InvalidQuantity | ErrorReason::UnknownProgram)
    )
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1::Verdict;

    use super::*;
    use crate::load::{tally::tests::masks, totals::Totals};

    fn report() -> Report {
        let sales = Calls {
            granted: 10,
            ..Calls::default()
        };
        Report {
            sales,
            answered: 10,
            ..Report::default()
        }
    }

    #[test]
    fn a_saturated_generator_shows_no_latencies() {
        let mut answers = Tally::default();
        let verdict = Verdict::default();
        answers
            .checks
            .count(&verdict, masks(1), Some(Duration::from_secs(3)));
        let calls = |saturated| Calls::new(&answers.checks, Duration::from_secs(1), saturated);
        assert!(calls(false).latency_us.is_some());
        assert!(calls(true).latency_us.is_none());
        assert_eq!(calls(true).measured, 1);
    }

    #[test]
    fn a_load_without_a_grant_says_why_and_has_no_rate_of_sales() {
        let denied = Report {
            sales: Calls {
                granted: 0,
                measured: 10,
                ..report().sales
            },
            nothing_granted: Some("the program sells nothing now".to_owned()),
            ..report()
        };
        let text = denied.render(Painter::default());
        assert!(
            text.contains("NOTHING GRANTED: the program sells nothing now"),
            "{text}"
        );
        assert!(
            text.contains("\ndenials") && !text.contains("\nsales"),
            "{text}"
        );
        assert_eq!(denied.exit(), Exit::Ok);
    }

    #[test]
    fn quantities_are_in_the_units_of_their_products() {
        let counts = Totals {
            grants: 10,
            units: 500,
            ..Totals::default()
        };
        let fuel = Report {
            goods: vec![Sold {
                product: "petrol".to_owned(),
                quantity: "5".to_owned(),
                unit: "L".to_owned(),
            }],
            below_qty: 10,
            history: Some("load.jsonl".to_owned()),
            verify: Some(Comparison::new(counts.clone(), counts)),
            ..report()
        };
        let text = fuel.render(Painter::default());
        for part in [
            "10 sales, 5 L petrol\n",
            "below --qty  10 requests",
            "written to load.jsonl",
        ] {
            assert!(text.contains(part), "{text}");
        }
        assert!(!text.contains("500") && !text.contains("units"), "{text}");
    }

    #[test]
    fn the_exit_code_is_that_of_the_worst_problem() {
        for (differs, left, unequal, answered, cause, exit) in [
            (false, 0, 0, 10, "OVERLOADED", Exit::Ok),
            (true, 0, 0, 10, "OVERLOADED", Exit::Difference),
            (true, 1, 0, 10, "OVERLOADED", Exit::Unknown),
            (true, 1, 1, 10, "OVERLOADED", Exit::Difference),
            (false, 0, 0, 0, "OVERLOADED", Exit::Unavailable),
            (false, 0, 0, 0, "INVALID_QUANTITY", Exit::Usage),
        ] {
            let (mut report, mut cluster) = (report(), Totals::default());
            cluster.grants += u64::from(differs);
            report.verify = Some(Comparison::new(Totals::default(), cluster));
            (report.unknown.left, report.resent.unequal) = (left, unequal);
            (report.answered, report.not_answered) = (answered, [(cause.to_owned(), 5)].into());
            assert_eq!(report.exit(), exit);
        }
    }
}
