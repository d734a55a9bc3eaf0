//! More customers than can be served: how many are, and how fast.

use quorate_harness::median;
use std::time::Duration;

use super::Plan;
use crate::{
    plot::Chart,
    report::{Bar, Outcome, Row, are_valid},
    stage::Stage,
};

/// Multiples of the capacity, and the share of the highest goodput that each must keep, percent.
const LOADS: [(f64, Option<f64>); 4] = [
    (1.0, None),
    (2.0, Some(95.0)),
    (5.0, Some(90.0)),
    (10.0, Some(80.0)),
];

/// The loads take turns, so that a slow minute of the machine affects all of them.
const ROUNDS: usize = 5;

pub(crate) async fn overload(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let (pharmacies, _) = stage.both().await?;
    let mut chart = Chart::default();
    let mut rounds = LOADS.map(|_| Vec::new());
    for round in 1..=ROUNDS {
        // The last round is drawn, without the pauses between its steps.
        let mut drawn = Duration::ZERO;
        for ((factor, _), rows) in LOADS.into_iter().zip(&mut rounds) {
            let phase = format!("{factor} x");
            let load = [(&pharmacies, factor * plan.capacity)];
            let step = stage.step(&phase, &load, plan.time).await?.remove(0);
            if round == ROUNDS {
                let origin = step.measured.from - drawn;
                chart.line(&phase, &step.seen, step.measured, origin);
                drawn += plan.time;
            }
            rows.push(step.row);
        }
    }
    Ok(Outcome {
        bars: bars(&rounds),
        rows: rounds.concat(),
        notes: vec![format!(
            "The targets are compared with the medians of {ROUNDS} rounds."
        )],
        chart: Some(chart),
        ..Outcome::default()
    })
}

/// `rounds`: the rows of each of [`LOADS`].
fn bars(rounds: &[Vec<Row>]) -> Vec<Bar> {
    let sold = |rows: &[Row]| median(rows.iter().map(|row| row.sold));
    let peak = rounds.iter().map(|rows| sold(rows)).fold(0.0, f64::max);
    let mut bars = Vec::new();
    for ((factor, share), rows) in LOADS.into_iter().zip(rounds) {
        if let Some(share) = share {
            let what = format!("goodput at {factor} x the capacity, of the highest");
            let measured = 100.0 * sold(rows) / peak;
            bars.push(Bar::at_least(&what, share, "%", measured, are_valid(rows)));
        }
    }
    let at_5 = |calls: &str, limit: f64, p99: fn(&Row) -> f64| {
        let (what, rows) = (format!("p99 of {calls} at 5 x the capacity"), &rounds[2]);
        let measured = median(rows.iter().map(p99));
        Bar::at_most(&what, limit, "ms", Some(measured), are_valid(rows))
    };
    bars.push(at_5("admitted calls", 250.0, |row| row.call_p99));
    bars.push(at_5("rejections", 20.0, |row| row.rejection_p99));
    let unknown: u64 = rounds.iter().flatten().map(|row| row.unknown).sum();
    let valid = rounds.iter().all(|rows| are_valid(rows));
    let what = "sales with an unknown outcome, in all rounds";
    bars.push(Bar::at_most(what, 0.0, "", Some(unknown as f64), valid));
    bars
}
