//! How many commands and queries of gateways this node decides at once.
//!
//! Gateways limit themselves, and know who is entitled to what. This limit protects the node if there are many of them,
//! or if one does not keep to it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use quorate_link::env::Env;
use quorate_link::{ConcurrencyLimit, Started};
use quorate_proto::internal::refusal;

use crate::limits;
use crate::metrics::Metrics;

/// Limits how many commands and queries this node serves at once.
pub(crate) struct Admission {
    limit: Mutex<ConcurrencyLimit>,
    metrics: Arc<Metrics>,
    env: Env,
}

/// A place among the commands and queries in progress, until it is dropped.
pub(crate) struct Place {
    admission: Arc<Admission>,
    started: Started,
    /// Monotonic time.
    admitted_at: Duration,
}

impl Admission {
    pub(crate) fn new(metrics: Arc<Metrics>, env: Env) -> Arc<Self> {
        let limit = Mutex::new(ConcurrencyLimit::new(limits::DECISION_TIME_TARGET));
        Arc::new(Self {
            limit,
            metrics,
            env,
        })
    }

    /// Admits a command or query that must be answered within this time.
    pub(crate) fn admit(self: &Arc<Self>, time_left: Duration) -> Result<Place, refusal::Kind> {
        let now = self.env.monotonic();
        let mut limit = self.limit();
        let reject = |kind| {
            self.metrics.commands_rejected.inc();
            kind
        };
        if !limit.can_end_within(time_left, now) {
            return Err(reject(refusal::Kind::DeadlinePassed));
        }
        let started = limit.start(now).ok_or(refusal::Kind::Busy);
        Ok(Place {
            started: started.map_err(reject)?,
            admission: Arc::clone(self),
            admitted_at: now,
        })
    }

    /// How many commands and queries it admits at once.
    pub(crate) fn places(&self) -> u32 {
        self.limit().places()
    }

    fn limit(&self) -> MutexGuard<'_, ConcurrencyLimit> {
        self.limit.lock()
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let now = self.admission.env.monotonic();
        self.admission.limit().finish(self.started, now);
        let durations = &self.admission.metrics.command_durations;
        durations.observe(now.saturating_sub(self.admitted_at));
    }
}
