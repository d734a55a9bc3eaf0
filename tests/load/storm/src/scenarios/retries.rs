//! Clients that send a request again at once, three times, at 80 % of the capacity. After a trigger the service must become
//! normal again, although the retries could keep it overloaded for good.

use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, future::join, stream};
use quorate_proto::ids::SiteType;
use quorate_storm::{
    crowd::{Crowd, Manner},
    seen::Window,
};

use super::Plan;
use crate::{
    plot::Chart,
    report::{Bar, Outcome, Row},
    stage::{Phase, SETTLING, Stage},
};

const SITES: usize = 500;
const TILLS: usize = 1000;
const NORMAL: f64 = 0.8;
/// All customers of the storm. The additional ones use our client: one core cannot send four calls for each of them.
const STORM: f64 = 5.0;
/// The storm lasts so many times longer than other loads.
const STORM_TIMES: u32 = 3;
/// Normal service must be back within this time.
const NORMAL_WITHIN_SECONDS: f64 = 10.0;
/// A rejected call may cost this much of a served one, percent.
const REJECTION_COST_MAX: f64 = 10.0;
/// The load at which that is measured. Each further customer is rejected four times, and one core cannot send more.
const REJECTION_LOAD: f64 = 2.0;
/// Checks that prepare sessions, at once.
const CHECKS: usize = 64;

/// Plays all triggers, and finds out what a rejection costs.
pub(crate) async fn retries(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let crowd = insisting(stage).await?;
    let mut outcome = play_triggers(stage, plan, &crowd).await?;
    let load = [(&crowd, REJECTION_LOAD * plan.capacity)];
    let row = stage
        .step("cost of a rejection", &load, plan.time)
        .await?
        .remove(0)
        .row;
    outcome.bars.push(rejection_cost(&row, plan));
    outcome.rows.push(row);
    Ok(outcome)
}

/// Plays all triggers.
pub(crate) async fn triggers(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let crowd = insisting(stage).await?;
    play_triggers(stage, plan, &crowd).await
}

async fn insisting(stage: &mut Stage) -> anyhow::Result<Crowd> {
    let tills = stage
        .tills("insisting", SiteType::PHARMACY, SITES, TILLS)
        .await?;
    let prepared: Vec<_> = tills.iter().map(|till| till.open_bare()).collect();
    stream::iter(prepared)
        .buffer_unordered(CHECKS)
        .try_for_each(|()| async { Ok(()) })
        .await?;
    Ok(stage.crowd("clients that retry at once", tills, Manner::Insists))
}

async fn play_triggers(stage: &mut Stage, plan: Plan, crowd: &Crowd) -> anyhow::Result<Outcome> {
    let mut outcome = Outcome {
        chart: Some(Chart::default()),
        ..Outcome::default()
    };
    let origin = stage.env.monotonic();
    after_a_storm(stage, plan, crowd, origin, &mut outcome).await?;
    after_a_pause(stage, plan, crowd, origin, &mut outcome).await?;
    after_a_cold_start(stage, plan, crowd, origin, &mut outcome).await?;
    Ok(outcome)
}

async fn after_a_storm(
    stage: &mut Stage,
    plan: Plan,
    crowd: &Crowd,
    origin: Duration,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let pharmacies = stage.pharmacies().await?;
    let normal = (crowd, NORMAL * plan.capacity);
    let more = (&pharmacies, (STORM - NORMAL) * plan.capacity);
    let before = stage.phase(&[normal], SETTLING + plan.time).await?;
    let during = stage
        .phase(&[normal, more], STORM_TIMES * plan.time)
        .await?;
    let after = stage.phase(&[normal], 2 * plan.time).await?;
    pharmacies.gone().await?;
    let trigger = Trigger {
        name: format!(
            "{} s at 5 x the capacity",
            (STORM_TIMES * plan.time).as_secs()
        ),
        before,
        during: Some(during),
        after,
    };
    let name = format!("during {}", trigger.name);
    let row = Row::new(&name, pharmacies.name(), &pharmacies.take(), during);
    println!("  {row}");
    outcome.rows.push(row);
    trigger.evaluate(crowd, origin, outcome).await
}

async fn after_a_pause(
    stage: &Stage,
    plan: Plan,
    crowd: &Crowd,
    origin: Duration,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let normal = (crowd, NORMAL * plan.capacity);
    let leader = stage.cluster.busiest_leader().await?;
    let leader = &stage.cluster.nodes[usize::try_from(leader)? - 1];
    let before = stage.phase(&[normal], SETTLING + plan.time).await?;
    leader.freeze()?;
    let during = stage.phase(&[normal], plan.time).await?;
    leader.thaw()?;
    let after = stage.phase(&[normal], 2 * plan.time).await?;
    let trigger = Trigger {
        name: format!("a leader paused for {} s", plan.time.as_secs()),
        before,
        during: Some(during),
        after,
    };
    let evaluated = trigger.evaluate(crowd, origin, outcome);
    let (evaluated, whole) = join(evaluated, stage.cluster.await_whole()).await;
    whole?;
    evaluated
}

/// All processes are killed and started again at once. The time until normal service includes their start.
async fn after_a_cold_start(
    stage: &mut Stage,
    plan: Plan,
    crowd: &Crowd,
    origin: Duration,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let normal = (crowd, NORMAL * plan.capacity);
    let before = stage.phase(&[normal], SETTLING + plan.time).await?;
    stage.restart()?;
    let trigger = Trigger {
        name: "a cold start".to_owned(),
        before,
        during: None,
        after: stage.phase(&[normal], 3 * plan.time).await?,
    };
    trigger.evaluate(crowd, origin, outcome).await?;
    stage.cluster.await_whole().await.map(drop)
}

/// The gateway's time for a call when most are rejected. This is an upper bound, because the others take longer. At the
/// capacity, sales use the whole core.
fn rejection_cost(row: &Row, plan: Plan) -> Bar {
    let percent = row.gateway_percent / (row.rejected + row.sold) * plan.capacity;
    let what = "processor time of a rejected call, compared with a sale";
    Bar::at_most(what, REJECTION_COST_MAX, "%", Some(percent), true)
}

struct Trigger {
    name: String,
    before: Phase,
    /// `None` if it takes no time.
    during: Option<Phase>,
    after: Phase,
}

impl Trigger {
    async fn evaluate(
        self,
        crowd: &Crowd,
        origin: Duration,
        outcome: &mut Outcome,
    ) -> anyhow::Result<()> {
        crowd.gone().await?;
        let seen = crowd.take();
        let (name, before, after) = (self.name, self.before.settled(), self.after);
        let during = self.during.map(|phase| ("during", phase));
        let phases = [Some(("before", before)), during, Some(("after", after))];
        for (when, phase) in phases.into_iter().flatten() {
            let row = Row::new(&format!("{when} {name}"), crowd.name(), &seen, phase);
            println!("  {row}");
            outcome.rows.push(row);
        }
        let (before, after) = (before.window, after.window);
        let usual = seen.usual(before);
        let normal = seen.normal_after(usual, after);
        let valid = outcome.rows.last().is_some_and(Row::is_valid);
        let what = format!("normal service after {name}, with clients that retry at once");
        let measured = normal.map(|time| time.as_secs_f64());
        let bar = Bar::at_most(&what, NORMAL_WITHIN_SECONDS, "s", measured, valid);
        outcome.bars.push(bar);
        if let Some(chart) = &mut outcome.chart {
            let whole = Window {
                from: before.from,
                to: after.to,
            };
            chart.line(&name, &seen, whole, origin);
            chart.mark(before.to, origin, "trigger");
            if self.during.is_some() {
                chart.mark(after.from, origin, "normal load");
            }
        }
        Ok(())
    }
}
