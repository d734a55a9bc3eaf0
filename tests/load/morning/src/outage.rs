//! An outage after the morning: all gateways for terminals are down, customers buy on slips, and the terminals hand those in afterwards.
//!
//! Until a slip is in, the ledger does not know of its sale, and would grant its holder a second ration.

use std::{fmt, time::Duration};

use quorate_meter::figure::thousands;
use serde::{Deserialize, Serialize};

use crate::{
    clock::Window,
    crowd::Crowd,
    limit::Confinement,
    messages::Visit,
    play::{SAMPLE_INTERVAL, SAMPLES_PER_LINE, announce},
    schedule::Customer,
    service::{Service, Spread},
    size::Size,
    stage::Stage,
};

/// Customers come at this part of the rate that the morning had at its end.
pub(crate) const LOAD_PART: f64 = 0.7;
/// The last slip must be in after so many times the length of the outage. The run ends then at the latest.
pub(crate) const BACKLOG_FACTOR_MAX: u32 = 6;
/// Terminals have this part of the outage to connect again: a minute after five minutes.
const RETURN_PART: u32 = 5;

/// What followed an outage. Times count from its end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Outage {
    /// The slips that waited at the terminals, second by second.
    waiting: Vec<u64>,
    /// The customers who came while the terminals connected again.
    pub(crate) returning: Service,
    /// Those who came later, while slips were handed in.
    pub(crate) later: Service,
    pub(crate) generator_delay: Spread,
}

/// The times of an outage, from the start of the morning.
impl Size {
    /// From the kill of the gateways until the run ends at the latest.
    pub(crate) fn outage_watch(&self) -> Window {
        let from = self.end() + self.calm;
        let to = from + self.outage * (1 + BACKLOG_FACTOR_MAX);
        Window { from, to }
    }

    /// The time that terminals have to connect again.
    fn time_to_return(&self) -> Duration {
        self.outage / RETURN_PART
    }

    fn outage_end(&self) -> Duration {
        self.outage_watch().from + self.outage
    }
}

/// Kills and restarts the gateways, and serves these customers until no slip waits. Returns the slips that waited in each second.
pub(crate) async fn direct(
    stage: &mut Stage,
    crowd: &mut Crowd,
    mut customers: &[Customer],
    confinement: Option<Confinement<'_>>,
) -> anyhow::Result<Vec<u64>> {
    let size = stage.country.size;
    let (watch, mut waiting) = (size.outage_watch(), Vec::new());
    for sample in 0.. {
        let at = watch.from + SAMPLE_INTERVAL * sample;
        crowd.clock.until(at).await;
        let gateways = &mut stage.cluster.gateways[..size.gateways.into()];
        if sample == 0 {
            println!("  {} s: killing the gateways", at.as_secs());
            for gateway in gateways {
                match confinement {
                    Some(confinement) => confinement.kill(gateway)?,
                    None => drop(gateway.kill()),
                }
            }
        } else if at == size.outage_end() {
            println!("  {} s: starting the gateways again", at.as_secs());
            gateways.iter_mut().try_for_each(|it| it.start(&[]))?;
            confinement.map_or(Ok(()), |it| it.impose(stage))?;
        }
        announce(crowd, &mut customers, at).await?;
        let slips = crowd.slips_waiting();
        if sample.is_multiple_of(SAMPLES_PER_LINE) {
            println!("  {} s: {} slips wait", at.as_secs(), thousands(slips));
        }
        if at >= size.outage_end() {
            waiting.push(slips);
            if slips == 0 || at >= watch.to {
                break;
            }
        }
    }
    Ok(waiting)
}

impl Outage {
    pub(crate) fn of(size: &Size, waiting: Vec<u64>, visits: &[Visit]) -> Self {
        let from = size.outage_end();
        let returned = from + size.time_to_return();
        // The limits were lifted for the customers who had been announced beyond this.
        let to = from + SAMPLE_INTERVAL * waiting.len() as u32;
        let between =
            |from: Duration, to: Duration| Service::of(visits, &|it| (from..to).contains(&it.due));
        let watched = visits.iter().filter(|it| (from..to).contains(&it.due));
        Self {
            returning: between(from, returned.min(to)),
            later: between(returned, to),
            generator_delay: Spread::of(watched.map(|it| it.delay)),
            waiting,
        }
    }

    /// The most slips that have waited.
    fn slips(&self) -> u64 {
        self.waiting.iter().copied().max().unwrap_or(0)
    }

    /// The time until so many percent of them were in. `None`: the run ended before that.
    pub(crate) fn time_until(&self, percent: u64) -> Option<Duration> {
        let (slips, mut left) = (self.slips(), self.waiting.iter());
        let second = left.position(|it| it * 100 <= slips * (100 - percent))?;
        Some(SAMPLE_INTERVAL * second as u32)
    }

    /// The times until half of the slips, 90 %, 99 % and all were in.
    fn times(&self) -> String {
        let seconds = |percent| match self.time_until(percent) {
            Some(time) => time.as_secs().to_string(),
            None => "never".to_owned(),
        };
        [50, 90, 99, 100].map(seconds).join(" / ")
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "after the outage: {} slips; half, 90 %, 99 % and all were in after {} s; checked: {:.2} % in the time to connect again, then {:.2} %",
            thousands(self.slips()),
            self.times(),
            self.returning.percent(),
            self.later.percent(),
        )
    }
}
