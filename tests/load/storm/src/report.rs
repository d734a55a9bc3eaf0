//! The results: a page with medians, and a JSON file with every round, which git ignores. A run replaces the results of
//! its own scenarios in that file and keeps the others.

use std::{
    collections::BTreeMap,
    fmt::{self, Write as _},
    fs,
    path::Path,
    time::Duration,
};

use anyhow::Context as _;
use clap::ValueEnum as _;
use quorate_check::saturation::is_saturated;
use quorate_harness::{machine::Machine, median};
use quorate_storm::seen::{CallEnd, Seen, Times, VisitEnd};
use serde::{Deserialize, Serialize};

use crate::{plot::Chart, scenarios::Scenario, stage::Phase};

/// All scenarios.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Report {
    scenarios: BTreeMap<Scenario, Outcome>,
}

/// The result of one scenario.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// When it was measured, UTC.
    pub(crate) measured_at: String,
    pub(crate) machine: Option<Machine>,
    /// Sales a second with a p99 of 100 ms.
    pub(crate) capacity: f64,
    pub(crate) bars: Vec<Bar>,
    pub(crate) rows: Vec<Row>,
    /// Other findings, each a sentence.
    pub(crate) notes: Vec<String>,
    pub(crate) chart: Option<Chart>,
}

/// A target, and what was measured.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Bar {
    what: String,
    limit: f64,
    /// Whether the limit is the lowest good value; otherwise it is the highest.
    at_least: bool,
    unit: String,
    /// `None`: more than could be measured.
    measured: Option<f64>,
    /// Whether the generator kept up.
    valid: bool,
    /// Whether the limit must be exceeded.
    misses: bool,
}

/// One crowd in one phase. Times are milliseconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) phase: String,
    crowd: String,
    /// Customers a second.
    pub(crate) offered: f64,
    /// Customers a second who were served.
    pub(crate) sold: f64,
    /// Of the customers, percent.
    pub(crate) served_percent: f64,
    pub(crate) on_paper_percent: f64,
    /// Customers.
    pub(crate) unknown: u64,
    /// From the customer's arrival to the answer.
    pub(crate) sale_p50: f64,
    pub(crate) sale_p99: f64,
    /// Of single calls that were admitted.
    pub(crate) call_p99: f64,
    /// Calls a second.
    pub(crate) rejected: f64,
    pub(crate) rejection_p99: f64,
    /// What the gateways used of the cluster's core, percent.
    pub(crate) gateway_percent: f64,
    /// Of the generator's cores, percent.
    generator_percent: f64,
    /// How late it started visits.
    generator_late_p99: f64,
    /// Milliseconds a second for which the cores of a virtual machine waited for their host.
    stolen: f64,
    /// The speed of the cluster's core, percent of the reference core's.
    core_speed: f64,
}

impl Row {
    pub(crate) fn new(name: &str, crowd: &str, seen: &Seen, phase: Phase) -> Self {
        let Phase {
            window,
            gateways,
            busy,
            stolen,
            speed,
        } = phase;
        let p99 = |times: &Times| ms(times.at(0.99));
        let sales = seen.sale_times(window);
        let rejections = seen.call_times(CallEnd::Rejected, window);
        let seconds = (window.to - window.from).as_secs_f64();
        let visits = seen.visits.iter().filter(|visit| window.has(visit.due));
        let unknown = visits
            .clone()
            .filter(|visit| visit.end == VisitEnd::Unknown);
        let due = visits.count();
        Self {
            phase: name.to_owned(),
            crowd: crowd.to_owned(),
            offered: due as f64 / seconds,
            sold: seen.sold_per_second(window),
            served_percent: 100.0 * seen.share(VisitEnd::Sold, window),
            on_paper_percent: 100.0 * seen.share(VisitEnd::OnPaper, window),
            unknown: unknown.count() as u64,
            sale_p50: ms(sales.at(0.5)),
            sale_p99: p99(&sales),
            call_p99: p99(&seen.call_times(CallEnd::Answered, window)),
            rejected: rejections.count() as f64 / seconds,
            rejection_p99: p99(&rejections),
            gateway_percent: 100.0 * gateways,
            generator_percent: 100.0 * busy,
            generator_late_p99: p99(&seen.delays(window)),
            stolen,
            core_speed: 100.0 * speed,
        }
    }

    /// Whether the generator kept up, so that the times are those of the service.
    pub(crate) fn is_valid(&self) -> bool {
        let late = Duration::from_secs_f64(self.generator_late_p99 / 1000.0);
        !is_saturated(self.generator_percent / 100.0, late)
    }

    /// The same for targets that allow seconds, for which the generator may be later.
    pub(crate) fn is_valid_in_seconds(&self) -> bool {
        const LATE_MS_MAX: f64 = 100.0;
        !is_saturated(self.generator_percent / 100.0, Duration::ZERO)
            && self.generator_late_p99 <= LATE_MS_MAX
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}, {}: {:.0}/s offered, {:.0}/s sold; {:.1} % served, {:.1} % on paper, {} unknown; sale p50 {:.0} ms, \
             p99 {:.0} ms; call p99 {:.0} ms; {:.0}/s rejected, p99 {:.1} ms; gateway {:.0} % busy; generator {:.0} % busy, \
             {:.1} ms late{}; {:.0} ms/s stolen, core at {:.0} %",
            self.phase,
            self.crowd,
            self.offered,
            self.sold,
            self.served_percent,
            self.on_paper_percent,
            self.unknown,
            self.sale_p50,
            self.sale_p99,
            self.call_p99,
            self.rejected,
            self.rejection_p99,
            self.gateway_percent,
            self.generator_percent,
            self.generator_late_p99,
            if self.is_valid() { "" } else { ": SATURATED" },
            self.stolen,
            self.core_speed,
        )
    }
}

impl Bar {
    /// Good if the measured value is this or more.
    pub(crate) fn at_least(what: &str, limit: f64, unit: &str, measured: f64, valid: bool) -> Self {
        Self {
            what: what.to_owned(),
            limit,
            at_least: true,
            unit: unit.to_owned(),
            measured: Some(measured),
            valid,
            misses: false,
        }
    }

    /// Good if the measured value is this or less. `None`: more than could be measured.
    pub(crate) fn at_most(
        what: &str,
        limit: f64,
        unit: &str,
        measured: Option<f64>,
        valid: bool,
    ) -> Self {
        Self {
            at_least: false,
            measured,
            ..Self::at_least(what, limit, unit, 0.0, valid)
        }
    }

    /// The same target for the control, which is good if it misses it.
    pub(crate) fn must_be_missed(&self) -> Self {
        Self {
            what: format!("without admission: {}", self.what),
            misses: true,
            ..self.clone()
        }
    }

    fn is_met(&self) -> bool {
        let measured = self.measured.unwrap_or(f64::INFINITY);
        match self.at_least {
            true => measured >= self.limit,
            false => measured <= self.limit,
        }
    }

    fn result(&self) -> &'static str {
        match (self.valid, self.misses, self.is_met()) {
            (false, ..) => "invalid: the generator was saturated",
            (_, false, true) => "met",
            (_, false, false) => "**missed**",
            (_, true, false) => "missed, as it must be",
            (_, true, true) => "**met: the scenario proves nothing**",
        }
    }
}

impl fmt::Display for Bar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.at_least { "≥" } else { "≤" };
        let unit = &self.unit;
        let measured = match self.measured {
            Some(measured) => format!("{measured:.1} {unit}"),
            None => "not within the measured time".to_owned(),
        };
        let what = &self.what;
        write!(
            f,
            "| {what} | {sign} {} {unit} | {measured} | {} |",
            self.limit,
            self.result()
        )
    }
}

impl Report {
    /// The report of earlier runs; empty if there is none.
    pub(crate) fn load(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join("storm.json");
        match fs::read_to_string(&path) {
            Ok(text) => serde_json::from_str(&text)
                .with_context(|| format!("{} is not a report of this format", path.display())),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error).with_context(|| path.display().to_string()),
        }
    }

    /// Replaces the result of a scenario and writes all files.
    pub(crate) fn add(
        &mut self,
        scenario: Scenario,
        outcome: Outcome,
        dir: &Path,
    ) -> anyhow::Result<()> {
        for bar in &outcome.bars {
            println!("  {bar}");
        }
        for note in &outcome.notes {
            println!("  {note}");
        }
        self.scenarios.insert(scenario, outcome);
        fs::create_dir_all(dir)?;
        for (scenario, outcome) in &self.scenarios {
            if let Some(chart) = &outcome.chart {
                fs::write(dir.join(scenario.chart_file()), chart.to_svg())?;
            }
        }
        quorate_harness::results::write_page(&dir.join("storm.md"), &self.to_markdown())?;
        let json = serde_json::to_string(self)?;
        Ok(fs::write(dir.join("storm.json"), json + "\n")?)
    }

    fn to_markdown(&self) -> String {
        let mut text = String::from(
            "# Storm\n\nWritten by `make storm`; `docs/internals/benchmarks.md` describes the scenarios.\n\n\
             | target | limit | measured | |\n|---|---|---:|---|\n",
        );
        for bar in self.scenarios.values().flat_map(|outcome| &outcome.bars) {
            let _ = writeln!(text, "{bar}");
        }
        for &scenario in Scenario::value_variants() {
            let results = match self.scenarios.get(&scenario) {
                Some(outcome) => outcome.to_markdown(scenario),
                None => "Not measured.\n".to_owned(),
            };
            let _ = write!(text, "\n## {}\n\n{results}", scenario.title());
        }
        text
    }
}

impl Outcome {
    fn to_markdown(&self, scenario: Scenario) -> String {
        let machine = self.machine.as_ref().map(Machine::to_string);
        let mut text = format!(
            "{}; capacity {:.0} sales a second.\n",
            machine.unwrap_or_default(),
            self.capacity
        );
        for note in &self.notes {
            let _ = write!(text, "\n{note}\n");
        }
        // The rows of the capacity are the steps of a search, not results.
        if scenario != Scenario::Capacity && !self.rows.is_empty() {
            text.push_str(
                "\n| phase | customers | offered/s | sold/s | served % | unknown | sale p50 ms | sale p99 ms \
                 | call p99 ms | rejected/s | rejection p99 ms | core speed % |\n\
                 |---|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n",
            );
            let phases = self
                .rows
                .chunk_by(|one, next| one.phase == next.phase && one.crowd == next.crowd);
            text.extend(phases.map(table_row));
        }
        if self.chart.is_some() {
            let _ = write!(
                text,
                "\n![{}]({})\n",
                scenario.title(),
                scenario.chart_file()
            );
        }
        text
    }
}

/// One crowd in one phase: the median of each column over the rounds, and the sum of unknown outcomes.
fn table_row(rounds: &[Row]) -> String {
    let Row { phase, crowd, .. } = &rounds[0];
    let of = |column: fn(&Row) -> f64| median(rounds.iter().map(column));
    let mark = if are_valid(rounds) {
        ""
    } else {
        " (generator saturated)"
    };
    format!(
        "| {phase}{mark} | {crowd} | {:.0} | {:.0} | {:.1} | {} | {:.0} | {:.0} | {:.0} | {:.0} | {:.1} | {:.0} |\n",
        of(|row| row.offered),
        of(|row| row.sold),
        of(|row| row.served_percent),
        rounds.iter().map(|row| row.unknown).sum::<u64>(),
        of(|row| row.sale_p50),
        of(|row| row.sale_p99),
        of(|row| row.call_p99),
        of(|row| row.rejected),
        of(|row| row.rejection_p99),
        of(|row| row.core_speed),
    )
}

/// Whether the generator kept up in most rounds.
fn are_valid(rounds: &[Row]) -> bool {
    2 * rounds.iter().filter(|row| row.is_valid()).count() > rounds.len()
}

pub(crate) fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_the_lowest_or_the_highest_good_value() {
        let result = |measured, valid| {
            let least = Bar::at_least("served", 99.0, "%", measured, valid);
            let most = Bar::at_most("p99", 99.0, "ms", Some(measured), valid);
            [least.result(), most.result()]
        };
        assert_eq!(result(99.0, true), ["met", "met"]);
        assert_eq!(result(98.0, true), ["**missed**", "met"]);
        assert_eq!(result(99.5, true), ["met", "**missed**"]);
        assert!(result(99.0, false)[0].starts_with("invalid"));
        let never = Bar::at_most("normal again", 5.0, "s", None, true);
        assert!(!never.is_met());
    }

    #[test]
    fn the_page_has_medians_and_names_what_was_not_measured() {
        let round = |sold, unknown| Row {
            phase: "2 x".to_owned(),
            crowd: "pharmacies".to_owned(),
            sold,
            unknown,
            ..Row::default()
        };
        let outcome = Outcome {
            rows: vec![round(900.0, 1), round(100.0, 0), round(300.0, 2)],
            ..Outcome::default()
        };
        let scenarios = BTreeMap::from([(Scenario::Recovery, outcome)]);
        let page = Report { scenarios }.to_markdown();
        assert_eq!(page.matches("| 2 x |").count(), 1, "{page}");
        assert!(
            page.contains("| pharmacies | 0 | 300 | 0.0 | 3 |"),
            "{page}"
        );
        assert!(page.contains("## Capacity\n\nNot measured."), "{page}");
    }

    #[test]
    fn a_report_keeps_the_results_of_other_runs() -> anyhow::Result<()> {
        let dir = tempfile::tempdir()?;
        let dir = dir.path();
        let outcome = |capacity| Outcome {
            capacity,
            bars: vec![Bar::at_most("normal again", 5.0, "s", None, true)],
            ..Outcome::default()
        };
        Report::load(dir)?.add(Scenario::Capacity, outcome(1.0), dir)?;
        Report::load(dir)?.add(Scenario::OneSite, outcome(2.0), dir)?;
        let report = Report::load(dir)?;
        let capacities = report.scenarios.values().map(|outcome| outcome.capacity);
        assert_eq!(capacities.collect::<Vec<_>>(), [1.0, 2.0]);
        Ok(())
    }
}
