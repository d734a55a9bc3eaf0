//! What is played. Each scenario has a file of its own.

mod balances;
mod capacity;
mod one_site;
mod pushback;
mod recovery;
mod retries;

use std::time::Duration;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

pub(crate) use balances::balances;
pub(crate) use capacity::capacity;
pub(crate) use one_site::one_site;
pub(crate) use pushback::pushback;
pub(crate) use recovery::recovery;
pub(crate) use retries::{retries, triggers};

/// The scenarios, in the order in which they are played.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Scenario {
    /// Finds the highest rate with a p99 of 100 ms
    Capacity,
    /// One site with 50 terminals beside 50 sites with one
    OneSite,
    /// Holders ask for their balance at 10 times the capacity while pharmacies sell
    Balances,
    /// A minute at 5 times the capacity, and the time until service is normal
    Recovery,
    /// Clients that send rejected requests again at once, after a storm, the pause of a leader, and a cold start
    Retries,
    /// One site offers 1.5 times the peak and ignores delays, while another logs in
    Pushback,
    /// The retries without admission control, which must fail
    Control,
}

/// What the scenarios of a run share.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    /// Sales a second with a p99 of 100 ms.
    pub(crate) capacity: f64,
    /// How long one load is measured.
    pub(crate) time: Duration,
}

impl Scenario {
    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Capacity => "Capacity",
            Self::OneSite => "One site with many terminals",
            Self::Balances => "A flood of requests for balances",
            Self::Recovery => "Recovery after a storm",
            Self::Retries => "Clients that retry at once",
            Self::Pushback => "A site that ignores delays",
            Self::Control => "Control: without admission",
        }
    }

    pub(crate) const fn chart_file(self) -> &'static str {
        match self {
            Self::Capacity => "storm-capacity.svg",
            Self::OneSite => "storm-one-site.svg",
            Self::Balances => "storm-balances.svg",
            Self::Recovery => "storm-recovery.svg",
            Self::Retries => "storm-retries.svg",
            Self::Pushback => "storm-pushback.svg",
            Self::Control => "storm-control.svg",
        }
    }
}
