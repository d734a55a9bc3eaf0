//! A storm of a minute, and how soon customers are served as before.

use quorate_storm::seen::Window;

use super::Plan;
use crate::{
    plot::Chart,
    report::{Bar, Outcome, Row},
    stage::{SETTLING, Stage},
};

/// Multiples of the capacity.
const NORMAL: f64 = 0.8;
const STORM: f64 = 5.0;
/// The storm lasts so many times longer than other loads.
const STORM_TIMES: u32 = 6;

pub(crate) async fn recovery(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let pharmacies = stage.pharmacies().await?;
    let normal = [(&pharmacies, NORMAL * plan.capacity)];
    let storm = [(&pharmacies, STORM * plan.capacity)];
    let phases = [
        ("before", stage.phase(&normal, SETTLING + plan.time).await?),
        ("storm", stage.phase(&storm, STORM_TIMES * plan.time).await?),
        ("after", stage.phase(&normal, 2 * plan.time).await?),
    ];
    pharmacies.gone().await?;
    let seen = pharmacies.take();
    let rows = phases.map(|(name, phase)| Row::new(name, pharmacies.name(), &seen, phase));
    rows.iter().for_each(|row| println!("  {row}"));
    let [before, storm, after] = phases.map(|(_, phase)| phase.window);
    let usual = seen.usual(before.after(SETTLING));
    let normal = seen.normal_after(usual, after);
    let mut chart = Chart::default();
    let whole = Window {
        from: before.from,
        to: after.to,
    };
    chart.line("pharmacies", &seen, whole, before.from);
    chart.mark(storm.from, before.from, "5 x the capacity");
    chart.mark(after.from, before.from, "normal load");
    let seconds = (STORM_TIMES * plan.time).as_secs();
    let what = format!("normal service after {seconds} s at 5 x the capacity");
    let measured = normal.map(|time| time.as_secs_f64());
    let recovery = Bar::at_most(&what, 5.0, "s", measured, rows[2].is_valid());
    let what = "sales with an unknown outcome, before, in and after that storm";
    let unknown: u64 = rows.iter().map(|row| row.unknown).sum();
    let valid = rows.iter().all(Row::is_valid);
    let unknown = Bar::at_most(what, 0.0, "", Some(unknown as f64), valid);
    Ok(Outcome {
        bars: vec![recovery, unknown],
        rows: rows.into(),
        chart: Some(chart),
        ..Outcome::default()
    })
}
