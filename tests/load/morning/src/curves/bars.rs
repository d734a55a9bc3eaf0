//! Judges today's binary under each limit. What was not measured has no bar, and what has no valid run does not meet its bar. Pure.

use std::collections::BTreeMap;

use quorate_meter::{figure::median, targets::Targets};

use super::{
    recovery::{CHECKED_PERCENT_MIN, Recovery},
    results::{Binary, Curve, Series, median_of},
    step::Step,
};
use crate::{limit::Limit, report::cell};

/// A load in percent of the capacity, and the part of the best rate that must be sold at that load.
const SALES_PARTS_MIN: [(u32, f64); 2] = [(200, 0.9), (500, 0.8)];

pub(super) fn of(curves: &BTreeMap<Limit, Curve>) -> Targets {
    let mut targets = Targets::default();
    for (limit, curve) in curves {
        if let Some(today) = curve.series.get(&Binary::Today) {
            targets.prefix = format!("{limit}: ");
            add_bars(curve, today, &mut targets);
        }
    }
    targets
}

fn add_bars(curve: &Curve, today: &Series, targets: &mut Targets) {
    for (percent, least) in SALES_PARTS_MIN {
        if let Some(runs) = today.steps.get(&percent) {
            let what = format!(
                "sales at {} times the capacity, as a part of the best rate",
                percent / 100
            );
            targets.at_least(
                &what,
                least,
                median_of(runs, |step| step.sales_per_second) / curve.best_rate(),
            );
        }
    }
    let checked = |runs: &Vec<Step>| median_of(runs, |step| step.pharmacies.percent());
    if let Some(least) = worst(today.steps.values().map(checked), f64::min) {
        targets.at_least(
            "% of the pharmacies' customers checked, at every load",
            99.9,
            least,
        );
    }
    let mut at_most = |what: &str, limit, figure: fn(&Step) -> f64| {
        if let Some(most) = worst(
            today.steps.values().map(|runs| median_of(runs, figure)),
            f64::max,
        ) {
            targets.at_most(what, limit, most);
        }
    };
    at_most("their p99, s", 2.0, |step| {
        step.pharmacies.time.p99.as_secs_f64()
    });
    at_most("the same without slow lines", 2.0, |step| {
        step.pharmacies_on_fast_lines.time.p99.as_secs_f64()
    });
    at_most(
        "connections for each terminal, at every load",
        1.2,
        |step| step.connections_per_terminal,
    );
    let control = curve.series.get(&Binary::Control);
    let leads = today
        .steps
        .iter()
        .filter_map(|(load, runs)| Some(checked(runs) - checked(control?.steps.get(load)?)));
    if let Some(least) = worst(leads, f64::min) {
        targets.at_least(
            "the pharmacies' share minus that of the control, points",
            0.0,
            least,
        );
    }
    for (fault, runs) in &today.recoveries {
        let down = runs.first().map_or(0, |run| run.down_seconds);
        let what = format!(
            "seconds until {CHECKED_PERCENT_MIN} % are checked after {fault} (down for {down} s)"
        );
        targets.at_most(
            &what,
            30.0,
            median(
                runs.iter()
                    .filter(|run| run.is_valid())
                    .map(Recovery::seconds),
            ),
        );
    }
    let (audited, adds_up) = match (&today.first_fault, &today.audit) {
        (Some(fault), _) => (cell(fault), false),
        (None, Some(audit)) => (
            audit.to_string(),
            audit.over_quota == 0 && audit.differences.is_empty(),
        ),
        (None, None) => ("no audit".to_owned(), false),
    };
    targets.add(
        "no answer is unexpected, and the books add up",
        &audited,
        adds_up,
    );
}

/// The worst of some figures; NaN if any figure is NaN, which `min` and `max` would skip.
fn worst(figures: impl Iterator<Item = f64>, worse: fn(f64, f64) -> f64) -> Option<f64> {
    figures.reduce(|one, other| {
        if one.is_nan() || other.is_nan() {
            f64::NAN
        } else {
            worse(one, other)
        }
    })
}
