//! How a group of customers was served. Pure.

use std::{fmt, time::Duration};

use quorate_driver::Latencies;
use serde::{Deserialize, Serialize};

use crate::messages::Visit;

/// A measurement is invalid if the generators started more than one visit in a hundred later than this: a twentieth of the bar for
/// the pharmacies' p99.
pub(crate) const GENERATOR_DELAY_MAX: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Service {
    pub(crate) came: usize,
    /// Customers whom the ledger checked in time, or readers who got an answer.
    pub(crate) served: usize,
    /// The times of all who got an answer, even a late one.
    pub(crate) time: Spread,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Spread {
    pub(crate) median: Duration,
    pub(crate) p99: Duration,
    pub(crate) longest: Duration,
}

impl Service {
    pub(crate) fn of(visits: &[Visit], is_chosen: &dyn Fn(&Visit) -> bool) -> Self {
        let chosen = || visits.iter().filter(|it| is_chosen(it));
        Self {
            came: chosen().count(),
            served: chosen().filter(|it| it.is_checked()).count(),
            time: Spread::of(chosen().filter(|it| it.end.is_decided()).map(|it| it.time)),
        }
    }

    /// Rounded down to two decimals, so that a missed bar never looks met.
    pub(crate) fn percent(&self) -> f64 {
        (self.served * 10_000 / self.came.max(1)) as f64 / 100.0
    }
}

impl Spread {
    pub(crate) fn of(times: impl Iterator<Item = Duration>) -> Self {
        let times = Latencies::from_iter(times);
        Self {
            median: times.at(0.5),
            p99: times.at(0.99),
            longest: times.at(1.0),
        }
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [median, p99, longest] = [self.median, self.p99, self.longest].map(|it| it.as_millis());
        write!(f, "{median} / {p99} / {longest}")
    }
}
