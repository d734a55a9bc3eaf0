//! How many commands and queries of gateways this node has in progress.
//!
//! The limit is fixed, and only bounds the node's memory. A slow node does not reject: it answers late, and gateways then send less.
//! Only they know whose turn it is.

use std::sync::Arc;
use std::time::Duration;

use quorate_link::env::Env;
use tokio::sync::Semaphore;

use crate::limits;
use crate::metrics::Metrics;

/// Limits how many commands and queries this node serves at once.
pub(crate) struct Admission {
    places: Semaphore,
    metrics: Arc<Metrics>,
    env: Env,
}

/// A place among the commands and queries in progress, until it is dropped.
pub(crate) struct Place {
    admission: Arc<Admission>,
    /// Monotonic time.
    admitted_at: Duration,
}

impl Admission {
    pub(crate) fn new(metrics: Arc<Metrics>, env: Env) -> Arc<Self> {
        Arc::new(Self {
            places: Semaphore::new(limits::COMMANDS_IN_PROGRESS_MAX as usize),
            metrics,
            env,
        })
    }

    /// Admits a command or query, unless all places are taken.
    pub(crate) fn admit(self: &Arc<Self>) -> Option<Place> {
        let Ok(permit) = self.places.try_acquire() else {
            self.metrics.commands_rejected.inc();
            return None;
        };
        permit.forget();
        Some(Place {
            admission: Arc::clone(self),
            admitted_at: self.env.monotonic(),
        })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.admission.places.add_permits(1);
        let now = self.admission.env.monotonic();
        let durations = &self.admission.metrics.command_durations;
        durations.observe(now.saturating_sub(self.admitted_at));
    }
}
