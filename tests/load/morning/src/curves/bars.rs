//! Judges today's binary under one limit. What was not measured has no bar; what has no valid run misses it. Pure.

use quorate_harness::median;

use super::{
    recovery::{self, CHECKED_PERCENT_MIN},
    results::{Binary, Curve, Series, median_of},
    step::Step,
};
use crate::report::cell;

/// A load in percent of the capacity, and the part of the best rate that must be sold at it.
const SALES_PARTS_MIN: [(u32, f64); 2] = [(200, 0.9), (500, 0.8)];
const PHARMACIES_PERCENT_MIN: f64 = 99.9;
const PHARMACIES_P99_SECONDS_MAX: f64 = 2.0;
const CONNECTIONS_PER_TERMINAL_MAX: f64 = 1.2;
const RECOVERY_SECONDS_MAX: f64 = 30.0;

pub(super) struct Bar {
    pub(super) target: String,
    pub(super) measured: String,
    pub(super) is_met: bool,
}

pub(super) fn of(curve: &Curve) -> Vec<Bar> {
    let Some(today) = curve.series.get(&Binary::Today) else {
        return Vec::new();
    };
    let mut bars = Vec::new();
    for (percent, least) in SALES_PARTS_MIN {
        if let Some(runs) = today.steps.get(&percent) {
            let part = median_of(runs, |it| it.sales_per_second).map(|it| it / curve.best_rate());
            let target = format!(
                "sales at {} times the capacity are {least} of the best rate",
                percent / 100
            );
            bars.push(bar(
                target,
                part.map(|it| (format!("{it:.3}"), it >= least)),
            ));
        }
    }
    if !today.steps.is_empty() {
        bars.extend(at_every_load(today));
    }
    bars.extend(
        curve
            .series
            .get(&Binary::Control)
            .and_then(|it| against_control(today, it)),
    );
    for (fault, runs) in &today.recoveries {
        let seconds = median(
            runs.iter()
                .filter(|it| it.is_valid())
                .map(|it| it.seconds()),
        );
        let down = runs.first().map_or(0, |it| it.down_seconds);
        let target = format!(
            "{CHECKED_PERCENT_MIN} % are checked within {RECOVERY_SECONDS_MAX} s after {fault} (down for {down} s)"
        );
        bars.push(bar(
            target,
            (!seconds.is_nan())
                .then(|| (recovery::describe(seconds), seconds <= RECOVERY_SECONDS_MAX)),
        ));
    }
    let audited = match (&today.first_fault, &today.audit) {
        (Some(fault), _) => (cell(fault), false),
        (None, Some(audit)) => (
            audit.to_string(),
            audit.over_quota == 0 && audit.differences.is_empty(),
        ),
        (None, None) => ("no audit".to_owned(), false),
    };
    bars.push(bar(
        "no answer is unexpected, and the books add up".to_owned(),
        Some(audited),
    ));
    bars
}

fn at_every_load(today: &Series) -> [Bar; 4] {
    let worst = |figure: fn(&Step) -> f64, worse: fn(f64, f64) -> f64| {
        let medians = today.steps.values().map(|runs| median_of(runs, figure));
        medians
            .reduce(|one, other| Some(worse(one?, other?)))
            .flatten()
    };
    let checked = worst(|it| it.pharmacies.percent(), f64::min);
    let p99 = worst(|it| it.pharmacies.time.p99.as_secs_f64(), f64::max);
    let fast_p99 = worst(
        |it| it.pharmacies_on_fast_lines.time.p99.as_secs_f64(),
        f64::max,
    );
    let judge_p99 = |it: f64| (format!("{it:.3} s"), it <= PHARMACIES_P99_SECONDS_MAX);
    let connections = worst(|it| it.connections_per_terminal, f64::max);
    [
        bar(
            format!(
                "{PHARMACIES_PERCENT_MIN} % of the pharmacies' customers are checked at every load"
            ),
            checked.map(|it| (format!("{it:.2} %"), it >= PHARMACIES_PERCENT_MIN)),
        ),
        bar(
            format!("their p99 is within {PHARMACIES_P99_SECONDS_MAX} s"),
            p99.map(judge_p99),
        ),
        bar(
            "the same without slow lines".to_owned(),
            fast_p99.map(judge_p99),
        ),
        bar(
            format!(
                "at most {CONNECTIONS_PER_TERMINAL_MAX} connections for each terminal at every load"
            ),
            connections.map(|it| (format!("{it:.3}"), it <= CONNECTIONS_PER_TERMINAL_MAX)),
        ),
    ]
}

/// `None`: they have no load in common.
fn against_control(today: &Series, control: &Series) -> Option<Bar> {
    let checked = |runs: &[Step]| median_of(runs, |it| it.pharmacies.percent());
    let pairs = today
        .steps
        .iter()
        .filter_map(|(load, runs)| Some((runs, control.steps.get(load)?)));
    let leads = pairs.map(|(today, control)| Some(checked(today)? - checked(control)?));
    let least = leads.reduce(|one, other| Some(one?.min(other?)))?;
    let target = "the pharmacies' share is never below that of the control".to_owned();
    Some(bar(
        target,
        least.map(|it| (format!("{it:+.2} points"), it >= 0.0)),
    ))
}

fn bar(target: String, verdict: Option<(String, bool)>) -> Bar {
    let (measured, is_met) = verdict.unwrap_or((
        "invalid: late generators, or other work on the machine".to_owned(),
        false,
    ));
    Bar {
        target,
        measured,
        is_met,
    }
}
