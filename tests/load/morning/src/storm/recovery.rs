//! A crowd comes at 80 % of the capacity, and something overloads the cluster. How soon are its customers served as before?

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use quorate_harness::crowd::{Crowd, End, Manner};
use quorate_meter::report::Report;
use quorate_proto::ids::SiteType;

use super::{
    phase::{self, Row},
    stage::{SETTLING, Stage},
};
use crate::clock::Window;

/// Multiples of the capacity.
const NORMAL: f64 = 0.8;
const STORM: f64 = 5.0;
/// The load at which the cost of a rejection is measured. Each further customer is rejected four times, and one core cannot send more.
const REJECTION_LOAD: f64 = 2.0;

#[derive(Clone, Copy)]
enum Trigger {
    /// Pharmacies raise the load to [`STORM`], for so many times the length of other loads. They use our client: one core could not
    /// send four calls for each of their customers.
    Storm(u32),
    /// The node that leads most shards is frozen.
    Pause,
    /// All processes are killed and started again at once. The time until normal service includes their start.
    ColdStart,
}

/// Customers who wait, and a storm of a minute.
pub(super) async fn after_a_storm(stage: &mut Stage, report: &mut Report) -> Result<()> {
    let (pharmacies, origin) = (stage.pharmacies().await?, stage.cluster.env.monotonic());
    let (unknown, is_valid) =
        play(stage, &pharmacies, Trigger::Storm(6), 5.0, origin, report).await?;
    let what = "sales with an unknown outcome, before, in and after that storm";
    report
        .targets
        .at_most(what, 0.0, unknown as f64)
        .valid_if(is_valid);
    Ok(())
}

/// Clients that send a request again at once, three times, and so could keep the service overloaded for good.
pub(super) async fn with_retries(
    stage: &mut Stage,
    has_admission: bool,
    report: &mut Report,
) -> Result<()> {
    let crowd = stage
        .crowd(
            "insisting",
            SiteType::PHARMACY,
            (500, 1000),
            Manner::Insists,
        )
        .await?;
    let origin = stage.cluster.env.monotonic();
    for trigger in [Trigger::Storm(3), Trigger::Pause, Trigger::ColdStart] {
        play(stage, &crowd, trigger, 10.0, origin, report).await?;
    }
    if !has_admission {
        report.targets.expect_misses();
        return Ok(());
    }
    let load = [(&crowd, REJECTION_LOAD * stage.capacity)];
    let (row, _) = stage
        .step("cost of a rejection", &load, stage.time, report)
        .await?
        .remove(0);
    // This is an upper bound, because admitted calls take longer. At the capacity, sales use the whole core.
    let percent =
        100.0 * row.machine.gateway_busy / (row.rejected_calls + row.sold) * stage.capacity;
    report.targets.at_most(
        "processor time of a rejected call, % of a sale",
        10.0,
        percent,
    );
    Ok(())
}

/// Plays the phases before, during and after a trigger. Returns the unknown outcomes, and whether the generator kept up in all phases.
async fn play(
    stage: &mut Stage,
    crowd: &Arc<Crowd>,
    trigger: Trigger,
    seconds_max: f64,
    origin: Duration,
    report: &mut Report,
) -> Result<(usize, bool)> {
    let (pharmacies, leader) = (
        stage.pharmacies().await?,
        stage.cluster.busiest_leader().await?,
    );
    let (time, normal) = (stage.time, (crowd, NORMAL * stage.capacity));
    let mut before = stage
        .phase(&[normal], Duration::ZERO, SETTLING + time)
        .await?;
    before.window.from += SETTLING;
    let (name, during, watched_times) = match trigger {
        Trigger::Storm(times) => {
            let loads = [normal, (&pharmacies, (STORM - NORMAL) * stage.capacity)];
            let during = stage.phase(&loads, Duration::ZERO, times * time).await?;
            (
                format!("{:?} at {STORM} times the capacity", times * time),
                Some(during),
                2,
            )
        }
        Trigger::Pause => {
            stage.cluster.node(leader).freeze()?;
            let during = stage.phase(&[normal], Duration::ZERO, time).await?;
            stage.cluster.node(leader).thaw()?;
            (format!("a leader paused for {time:?}"), Some(during), 2)
        }
        Trigger::ColdStart => {
            stage.cluster.kill_all();
            let mut servers = stage
                .cluster
                .nodes
                .iter_mut()
                .chain(&mut stage.cluster.gateways);
            let started = async { servers.try_for_each(|server| server.start(&[])) };
            stage.cores.starting_servers(started).await?;
            ("a cold start".to_owned(), None, 3)
        }
    };
    let after = stage
        .phase(&[normal], Duration::ZERO, watched_times * time)
        .await?;
    // If the crowd is the pharmacies, it takes everything that they have seen.
    let (seen, seen_by_others) = (crowd.gone().await?, pharmacies.gone().await?);
    stage.cluster.await_whole().await?;

    let phases = [
        ("before", Some(before)),
        ("during", during),
        ("after", Some(after)),
    ];
    let row = |(when, phase): (_, Option<_>)| {
        Some(Row::new(
            &format!("{when} {name}"),
            crowd.name,
            &seen,
            phase?,
        ))
    };
    let rows = Vec::from_iter(phases.into_iter().filter_map(row));
    rows.iter().for_each(|row| report.add_row("phases", row));
    if let Some(during) = during.filter(|_| !seen_by_others.visits.is_empty()) {
        report.add_row(
            "phases",
            &Row::new(
                &format!("during {name}"),
                pharmacies.name,
                &seen_by_others,
                during,
            ),
        );
    }
    let seconds = phase::seconds_until_normal(&seen, before.window, after.window);
    let what = format!("seconds until normal service after {name}");
    report
        .targets
        .at_most(&what, seconds_max, seconds)
        .valid_if(rows[rows.len() - 1].is_valid);
    phase::plot(
        &name,
        &seen,
        Window {
            to: after.window.to,
            ..before.window
        },
        origin,
        report,
    );
    let marks = [
        Some((before.window.to, "trigger")),
        during.map(|_| (after.window.from, "normal load")),
    ];
    for panel in &mut report.panels {
        panel.marks.extend(
            marks
                .iter()
                .flatten()
                .map(|(at, event)| ((*at - origin).as_secs_f64(), (*event).to_owned())),
        );
    }
    let unknown = seen.visits.iter().filter(|visit| visit.end == End::Unknown);
    Ok((unknown.count(), rows.iter().all(|row| row.is_valid)))
}
