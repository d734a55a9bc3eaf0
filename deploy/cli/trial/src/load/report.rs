//! The report of a load, for people and for programs.

use std::{collections::BTreeMap, time::Duration};

use quorate_check::saturation::is_saturated;
use quorate_common::{
    exit::Exit,
    ui::{
        counter::with_unit,
        output::{Painter, Style, counted, facts, table, thousands},
        show::UNITS_NOTE,
    },
};
use quorate_proto::status::ErrorReason;
use serde::Serialize;

use super::{
    args::{LoadArgs, Profile},
    customers::Customers,
    player::Played,
    tally::{Answers, Latency, Tally, micros},
    totals::Comparison,
};

/// Scripts depend on the names. Latencies are microseconds.
#[derive(Serialize)]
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
    /// Whether `goods` says more than the units of the sales do.
    #[serde(skip)]
    takes_lines: bool,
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
#[derive(Serialize)]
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

/// Answered requests that were repeated.
#[derive(Serialize)]
struct Resent {
    count: u64,
    /// Repeats with another answer than the first. Must be 0.
    unequal: u64,
}

/// Sales with an unknown outcome at first.
#[derive(Serialize)]
struct Unknown {
    count: u64,
    /// Answered when they were repeated.
    resolved: u64,
    /// Still unknown.
    left: usize,
}

impl Calls {
    fn new(answers: &Answers, elapsed: Duration, saturated: bool) -> Self {
        let measured = answers.measured();
        Self {
            granted: answers.granted,
            units: answers.units(),
            denied: answers
                .denied
                .iter()
                .map(|(reason, count)| (reason.short_name(), *count))
                .collect(),
            measured,
            per_second: ratio(measured as f64, elapsed.as_secs_f64()),
            latency_us: (measured > 0 && !saturated).then(|| answers.latency()),
        }
    }

    fn answered(&self) -> u64 {
        self.granted + self.denied.values().sum::<u64>()
    }
}

impl Report {
    pub(super) fn new(
        args: &LoadArgs,
        seed: u64,
        played: &Played,
        customers: &Customers,
        verify: Option<Comparison>,
        nothing_granted: Option<String>,
    ) -> Self {
        let tally = &played.tally;
        let cores = ratio(played.processor.as_secs_f64(), played.wall.as_secs_f64());
        let late = tally.lateness_p99();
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
            left_out: played.left_out,
            sales: Calls::new(&tally.sales, played.elapsed, saturated),
            checks: Calls::new(&tally.checks, played.elapsed, saturated),
            resent: Resent {
                count: tally.resent,
                unequal: tally.resent_unequal,
            },
            unknown: Unknown {
                count: tally.unknown,
                resolved: tally.resolved,
                left: played.unresolved,
            },
            retries: played.retries,
            not_answered: tally.not_answered.clone(),
            verify,
            answered: tally.answered(),
            nothing_granted,
            goods: goods(tally, customers),
            takes_lines: customers.holders.program().takes_lines(),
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
                let latency = |value: fn(Latency) -> u64| {
                    let latency = calls.latency_us.map(value);
                    latency.map_or_else(|| "-".to_owned(), millis)
                };
                [
                    (*name).to_owned(),
                    thousands(calls.measured),
                    thousands(calls.per_second.round() as u64),
                    latency(|all| all.p50),
                    latency(|all| all.p90),
                    latency(|all| all.p99),
                    latency(|all| all.p99_9),
                    latency(|all| all.max),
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
        if let Some(why) = &self.nothing_granted {
            text.push_str("\n\n");
            text.push_str(&painter.paint(Style::Bad, &format!("NOTHING GRANTED: {why}")));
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
            text.push_str("\n\n");
            text.push_str(&painter.paint(Style::Bad, &warning));
        }
        if let Some(verdict) = self.verdict(painter) {
            text.push_str("\n\n");
            text.push_str(&verdict);
        }
        text
    }

    fn facts(&self) -> Vec<(&'static str, String)> {
        let mut granted = vec![counted(self.sales.granted, "sale")];
        if self.takes_lines {
            let goods = self.goods.iter();
            granted.extend(
                goods.map(|it| format!("{} {}", with_unit(&it.quantity, &it.unit), it.product)),
            );
        } else {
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
        if self.checks.answered() > 0 {
            let yes = thousands(self.checks.granted);
            let no = thousands(self.checks.answered() - self.checks.granted);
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
            facts.push((
                "unknown",
                format!(
                    "{} at first, {} answered when repeated, {} left",
                    thousands(self.unknown.count),
                    thousands(self.unknown.resolved),
                    thousands(self.unknown.left as u64)
                ),
            ));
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
        let note = if self.takes_lines {
            format!("\n{UNITS_NOTE}")
        } else {
            String::new()
        };
        Some(format!(
            "{}\n{}{note}",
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

fn ratio(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole } else { 0.0 }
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
        let none = |granted| Calls {
            granted,
            units: granted,
            denied: BTreeMap::new(),
            measured: 0,
            per_second: 0.0,
            latency_us: None,
        };
        Report {
            profile: "steady",
            seed: 1,
            clients: Some(64),
            rate: None,
            connections: 8,
            threads: 1,
            elapsed_seconds: 10.0,
            generator_cores: 0.5,
            generator_late_us: None,
            generator_saturated: false,
            left_out: 0,
            sales: none(10),
            checks: none(0),
            resent: Resent {
                count: 0,
                unequal: 0,
            },
            unknown: Unknown {
                count: 0,
                resolved: 0,
                left: 0,
            },
            retries: 0,
            not_answered: BTreeMap::new(),
            verify: None,
            answered: 10,
            nothing_granted: None,
            goods: Vec::new(),
            takes_lines: false,
            below_qty: 0,
            history: None,
        }
    }

    fn differing() -> Comparison {
        let cluster = Totals {
            grants: 11,
            ..Totals::default()
        };
        Comparison::new(Totals::default(), cluster)
    }

    #[test]
    fn a_saturated_generator_shows_no_latencies() {
        let mut answers = Tally::new();
        let verdict = Verdict::default();
        answers.checked(&verdict, masks(1), Some(Duration::from_secs(3)));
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
            takes_lines: true,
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
        assert_eq!(report().exit(), Exit::Ok);
        let differs = Report {
            verify: Some(differing()),
            ..report()
        };
        assert_eq!(differs.exit(), Exit::Difference);
        let open = Report {
            unknown: Unknown {
                count: 1,
                resolved: 0,
                left: 1,
            },
            ..differs
        };
        assert_eq!(open.exit(), Exit::Unknown);
        let unequal = Report {
            resent: Resent {
                count: 2,
                unequal: 1,
            },
            ..open
        };
        assert_eq!(unequal.exit(), Exit::Difference);
        let silent = Report {
            answered: 0,
            ..report()
        };
        assert_eq!(silent.exit(), Exit::Unavailable);
        let invalid = Report {
            not_answered: [("INVALID_QUANTITY".to_owned(), 5)].into(),
            ..silent
        };
        assert_eq!(invalid.exit(), Exit::Usage);
    }
}
