//! Post offices send many times their share. Pharmacies must go on selling.

use super::Plan;
use crate::{
    plot::Chart,
    report::{Bar, Outcome},
    stage::Stage,
};

/// What pharmacies sell, of the capacity: less than the half to which they are entitled.
const PHARMACIES: f64 = 0.4;
/// The share of each of two types of site.
const SHARE: f64 = 0.5;

/// `times`: how many times their share post offices send.
pub(crate) async fn flood(stage: &mut Stage, plan: Plan, times: f64) -> anyhow::Result<Outcome> {
    let (pharmacies, post_offices) = stage.both().await?;
    let normal = (&pharmacies, PHARMACIES * plan.capacity);
    let share = (&post_offices, SHARE * plan.capacity);
    let flood = (&post_offices, times * SHARE * plan.capacity);
    let mut alone = stage.step("alone", &[normal], plan.time).await?;
    let alone = alone.remove(0);
    // Shows how much of the delay comes from the sales to which post offices are entitled.
    let fair = stage
        .step("within shares", &[normal, share], plan.time)
        .await?;
    let together = stage.step("flood", &[normal, flood], plan.time).await?;
    let row = &together[0].row;
    let valid = row.is_valid();
    let bars = vec![
        Bar::at_least(
            &format!("pharmacies served while post offices send {times} times their share"),
            99.0,
            "%",
            row.served_percent,
            valid,
        ),
        Bar::at_most(
            "p99 of a sale at a pharmacy meanwhile",
            250.0,
            "ms",
            Some(row.sale_p99),
            valid,
        ),
    ];
    let mut chart = Chart::default();
    let origin = alone.measured.from;
    chart.line("pharmacies alone", &alone.seen, alone.measured, origin);
    let names = ["pharmacies during the flood", "post offices"];
    for (step, name) in together.iter().zip(names) {
        // Drawn right after the first step.
        let origin = step.measured.from - plan.time;
        chart.line(name, &step.seen, step.measured, origin);
    }
    let rows = fair.into_iter().chain(together).map(|step| step.row);
    Ok(Outcome {
        bars,
        rows: std::iter::once(alone.row).chain(rows).collect(),
        chart: Some(chart),
        ..Outcome::default()
    })
}
