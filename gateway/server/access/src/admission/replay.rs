//! Overload on virtual time: many terminals with a customer now and then, and a small cluster. Each seed gives the same run.
//!
//! `tests/faults/mutants/rules.md` names the test that fails without each rule of overload control.

mod clock;
mod cluster;
mod fairness;
mod faults;
mod gateway;
mod logins;
mod processors;
mod slips;
mod stage;
mod terminal;
mod throughput;

use std::{ops::Range, time::Duration};

use quorate_proto::ids::SiteType;

pub(super) use self::clock::VirtualClock;
use self::{
    cluster::Limit,
    stage::{Crowd, Seen, Stage},
};

const SECOND: Duration = Duration::from_secs(1);

fn seconds(range: Range<u32>) -> Range<Duration> {
    range.start * SECOND..range.end * SECOND
}

/// The customers count who arrive in these seconds.
fn stage(limit: Limit, measured: Range<u32>) -> Stage {
    Stage {
        seed: 1,
        limit,
        fault: None,
        measured: seconds(measured),
    }
}

/// Each has one terminal.
fn pharmacies(load: f64) -> Crowd {
    with_clerks(Crowd::new(SiteType::PHARMACY, 1000, 1000, load))
}

/// Each has thirty terminals.
fn post_offices(terminals: usize, load: f64) -> Crowd {
    with_clerks(Crowd::new(
        SiteType::POST_OFFICE,
        terminals / 30,
        terminals,
        load,
    ))
}

/// A clerk serves one customer at a time, and writes a slip for each who is not checked.
fn with_clerks(mut crowd: Crowd) -> Crowd {
    (crowd.counters, crowd.writes_slips) = (1, true);
    crowd
}

/// The mean sales of three seeds, for a rule whose effect is about as large as the difference between two.
fn mean_sales<const N: usize>(limit: Limit, measured: Range<u32>, crowds: &[Crowd; N]) -> f64 {
    let runs = (1..=3).flat_map(|seed| {
        let stage = Stage {
            seed,
            ..stage(limit, measured.clone())
        };
        stage.play(crowds.clone())
    });
    runs.map(|it| it.sales).sum::<f64>() / 3.0
}

fn is_served_well(seen: &Seen) -> bool {
    seen.checked >= 0.999 && seen.p99 <= 2 * SECOND
}
