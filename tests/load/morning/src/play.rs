//! One morning: announces the customers, reads the public API, kills a node, and watches the machine.

use std::{env, time::Duration};

use futures_util::future::try_join;
use quorate_meter::figure::thousands;

use crate::{
    crowd::Crowd,
    figures::{Figures, Observed},
    limit::Confinement,
    messages::CHECK_TIME_MAX,
    outage::{self, Outage},
    public,
    schedule::Customer,
    stage::{Stage, step},
    usage::Meter,
};

pub(crate) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// A line of progress is printed with one sample in so many.
pub(crate) const SAMPLES_PER_LINE: u32 = 30;
/// Generators learn of customers this early, so that one late generator does not delay the others.
const NOTICE: Duration = Duration::from_secs(15);

/// Serves these customers, hands in all slips, and adds the sales to the books.
pub(crate) async fn play(
    stage: &mut Stage,
    customers: &[Customer],
    confinement: Option<Confinement<'_>>,
) -> anyhow::Result<Figures> {
    let (env, country) = (stage.cluster.env.clone(), stage.country);
    let (customers, after_morning) =
        customers.split_at(customers.partition_point(|it| it.due < country.size.end()));
    let victim = stage.cluster.busiest_leader().await?;
    confinement.map_or(Ok(()), |it| it.impose(stage))?;
    let mut crowd = Crowd::start(stage, &env::current_exe()?).await?;
    if let Some(confinement) = confinement {
        crowd
            .pids()
            .try_for_each(|it| confinement.place_generator(it))?;
    }
    println!(
        "playing {} s: {} customers, {} generators",
        country.size.end().as_secs(),
        thousands(customers.len() as u64),
        crowd.pids().count()
    );
    let (clock, connections_before) = (crowd.clock.clone(), crowd.connections()?);
    let address = stage.cluster.public_address(1);
    let product = stage.holders.program().first_product();
    let read = async { Ok(public::read(&address, &country, product, &clock, &env).await) };
    let directed = direct(stage, &mut crowd, customers, victim, confinement);
    let ((meter, archive_lag_seconds), public) = try_join(directed, read).await?;
    let (counts, connections) = (
        crowd.counts,
        crowd.connections()?.saturating_sub(connections_before),
    );
    let slips_waiting = if after_morning.is_empty() {
        None
    } else {
        Some(outage::direct(stage, &mut crowd, after_morning, confinement).await?)
    };
    confinement.map_or(Ok(()), |it| it.lift(stage))?;
    stage.check_slow_disk()?;
    step(&env, "handing in the remaining slips", crowd.clear_slips()).await?;
    let (visits, later): (Vec<_>, Vec<_>) =
        (crowd.take_visits().into_iter()).partition(|it| it.due < country.size.end());
    let second_rations_before = stage.books.second_rations_on_slips;
    stage.book(&visits);
    let second_rations = stage.books.second_rations_on_slips - second_rations_before;
    stage.book(&later);
    let observed = Observed {
        visits,
        counts,
        connections,
        second_rations,
        outage: slips_waiting.map(|it| Outage::of(&country.size, it, &later)),
        faults: crowd.faults,
        public,
        meter,
        archive_lag_seconds,
    };
    let figures = Figures::of(&country.size, &observed);
    println!("  {figures}");
    Ok(figures)
}

/// Kills and restarts a node, and takes samples until the morning ends. Also returns the largest lag of the archive.
async fn direct(
    stage: &mut Stage,
    crowd: &mut Crowd,
    mut customers: &[Customer],
    victim: u64,
    confinement: Option<Confinement<'_>>,
) -> anyhow::Result<(Meter, f64)> {
    let size = stage.country.size;
    let (mut meter, mut lag_seconds) = (Meter::default(), 0.0_f64);
    let (mut is_killed, mut is_back) = (false, false);
    for sample in 0.. {
        // The schedule and not the clock decides, so that a slow machine omits no step.
        let at = SAMPLE_INTERVAL * sample;
        crowd.clock.until(at).await;
        announce(crowd, &mut customers, at).await?;
        let node = stage.cluster.node(victim);
        if !is_killed && at >= size.kill() {
            println!("  {} s: killing {}", at.as_secs(), node.name);
            is_killed = node.kill().is_some();
        } else if is_killed && !is_back && at >= size.kill() + size.down {
            println!("  {} s: starting {} again", at.as_secs(), node.name);
            node.start(&[])?;
            confinement.map_or(Ok(()), |it| it.impose(stage))?;
            is_back = true;
        } else if sample.is_multiple_of(SAMPLES_PER_LINE) {
            println!("  {} s", at.as_secs());
        }
        meter.sample(crowd.clock.now(), &stage.processes(crowd.pids())?);
        lag_seconds = lag_seconds.max(stage.archiver.lag_seconds().unwrap_or(0.0));
        // The last customers must not compete with all remaining slips.
        if is_back && at >= size.end() + CHECK_TIME_MAX.min(size.calm) {
            break;
        }
    }
    Ok((meter, lag_seconds))
}

/// Sends the generators those of the customers who come soon after this time, and removes them.
pub(crate) async fn announce(
    crowd: &mut Crowd,
    customers: &mut &[Customer],
    at: Duration,
) -> anyhow::Result<()> {
    let soon = customers.partition_point(|it| it.due < at + NOTICE);
    let announced = customers.split_off(..soon).unwrap_or_default();
    crowd.serve(announced).await
}
