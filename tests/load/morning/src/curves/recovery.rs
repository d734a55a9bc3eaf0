//! Kills servers under load, and measures when customers are checked again.

use std::{fmt, slice, time::Duration};

use clap::ValueEnum;
use quorate_harness::cluster::Process;
use serde::{Deserialize, Serialize};

use super::load::{Demand, Load};
use crate::{
    clock::Window,
    service::{GENERATOR_DELAY_MAX, Service, Spread},
    stage::Stage,
};

pub(super) const CHECKED_PERCENT_MIN: f64 = 99.0;
/// The load, in percent of the capacity.
const LOAD_PERCENT: u32 = 70;
/// The share of checked customers is taken over intervals of this length.
const INTERVAL: Duration = Duration::from_secs(5);
/// A recovery counts if it has lasted for so many intervals when the watch ends.
const GOOD_INTERVALS_MIN: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Fault {
    /// The node that leads most shards is killed
    Node,
    /// One of the two gateways is killed
    Gateway,
    /// Both gateways are down, and all customers buy on slips
    Outage,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Recovery {
    pub(super) down_seconds: u32,
    /// For each interval from the kill on, or from the end of an outage.
    checked_percents: Vec<f64>,
    slips_written: u64,
    slips_handed_in: u64,
    second_rations: u64,
    generator_delay_p99: Duration,
}

pub(super) async fn measure(
    load: &mut Load<'_>,
    fault: Fault,
    capacity: u32,
) -> anyhow::Result<Recovery> {
    let options = load.subject.options;
    let demand = Demand::of(capacity, LOAD_PERCENT);
    let leader = load.stage.cluster.busiest_leader().await?;
    let (slips, second_rations) = (
        load.stage.books.slips,
        load.stage.books.second_rations_on_slips,
    );
    let handed_in = load.crowd.counts.slips_handed_in;
    load.offer(demand, options.warm_up_seconds).await?;
    for victim in fault.victims(&mut load.stage, leader) {
        load.subject.confinement.kill(victim)?;
    }
    let down_seconds = if fault == Fault::Outage {
        options.outage_seconds
    } else {
        options.down_seconds
    };
    let down = load.offer(demand, down_seconds).await?;
    for victim in fault.victims(&mut load.stage, leader) {
        victim.start(&[])?;
    }
    load.subject.confinement.impose(&load.stage)?;
    let after = load.offer(demand, options.recovery_seconds).await?;
    let watched = if fault == Fault::Outage {
        after
    } else {
        Window {
            from: down.from,
            ..after
        }
    };
    let visits = load.visits_of(watched, demand).await?;
    let checked = |part: Window| Service::of(&visits, &|it| part.has(it.due)).percent();
    Ok(Recovery {
        down_seconds,
        checked_percents: watched.parts(INTERVAL).map(checked).collect(),
        slips_written: load.stage.books.slips - slips,
        slips_handed_in: load.crowd.counts.slips_handed_in - handed_in,
        second_rations: load.stage.books.second_rations_on_slips - second_rations,
        generator_delay_p99: Spread::of(visits.iter().map(|it| it.delay)).p99,
    })
}

impl Fault {
    fn victims(self, stage: &mut Stage, leader: u64) -> &mut [Process] {
        match self {
            Self::Node => slice::from_mut(stage.cluster.node(leader)),
            Self::Gateway => &mut stage.cluster.gateways[..1],
            Self::Outage => &mut stage.cluster.gateways[..stage.country.size.gateways.into()],
        }
    }
}

impl Recovery {
    /// The time from which every interval was good; infinite if the cluster has not recovered.
    pub(super) fn seconds(&self) -> f64 {
        let good = self
            .checked_percents
            .iter()
            .rev()
            .take_while(|it| **it >= CHECKED_PERCENT_MIN)
            .count();
        if good < GOOD_INTERVALS_MIN {
            return f64::INFINITY;
        }
        (self.checked_percents.len() - good) as f64 * INTERVAL.as_secs_f64()
    }

    pub(super) fn is_valid(&self) -> bool {
        self.generator_delay_p99 <= GENERATOR_DELAY_MAX
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Node => "a killed node",
            Self::Gateway => "a killed gateway",
            Self::Outage => "an outage",
        })
    }
}

impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "down for {} s, recovered after {} s; % checked in each {} s: {}; slips {} written, {} handed in, second rations {}; late {} ms, {}",
            self.down_seconds,
            self.seconds(),
            INTERVAL.as_secs(),
            Vec::from_iter(
                self.checked_percents
                    .iter()
                    .map(|it| it.floor().to_string())
            )
            .join(" "),
            self.slips_written,
            self.slips_handed_in,
            self.second_rations,
            self.generator_delay_p99.as_millis(),
            if self.is_valid() { "valid" } else { "INVALID" },
        )
    }
}
