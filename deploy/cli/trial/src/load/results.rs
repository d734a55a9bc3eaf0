//! What one worker of a load has seen: counts, latencies, the history, and the sales with an unknown outcome.

use std::{
    sync::{Arc, Mutex, PoisonError, atomic::Ordering::Relaxed},
    time::Duration,
};

use super::{history::HistoryFile, in_doubt::InDoubt, tally::Tally, testbed::Testbed};

/// See the module's documentation.
pub(super) struct Results {
    pub(super) testbed: Arc<Testbed>,
    pub(super) history: Option<Arc<HistoryFile>>,
    measured_from: Duration,
    tally: Mutex<Tally>,
    in_doubt: Mutex<Vec<InDoubt>>,
}

impl Results {
    pub(super) fn new(
        testbed: Arc<Testbed>,
        history: Option<Arc<HistoryFile>>,
        measured_from: Duration,
    ) -> Self {
        Self {
            testbed,
            history,
            measured_from,
            tally: Mutex::new(Tally::new()),
            in_doubt: Mutex::default(),
        }
    }

    pub(super) fn now(&self) -> Duration {
        self.testbed.env.monotonic()
    }

    /// Counts a call.
    pub(super) fn count(&self, count: impl FnOnce(&mut Tally)) {
        count(&mut self.tally.lock().unwrap_or_else(PoisonError::into_inner));
        self.testbed.calls.fetch_add(1, Relaxed);
    }

    /// Notes how late a visit starts.
    pub(super) fn started(&self, due: Duration) {
        let late = self.latency(due, self.now());
        let mut tally = self.tally.lock().unwrap_or_else(PoisonError::into_inner);
        tally.started(late);
    }

    /// Adds a sale that must be repeated at the end.
    pub(super) fn add_in_doubt(&self, sale: InDoubt) {
        let mut in_doubt = self.in_doubt.lock().unwrap_or_else(PoisonError::into_inner);
        in_doubt.push(sale);
    }

    /// The duration of a call; `None` during the warm-up.
    pub(super) fn latency(&self, start: Duration, end: Duration) -> Option<Duration> {
        (start >= self.measured_from).then(|| end.saturating_sub(start))
    }

    pub(super) fn into_parts(self) -> (Tally, Vec<InDoubt>) {
        let in_doubt = self.in_doubt.into_inner();
        (
            self.tally
                .into_inner()
                .unwrap_or_else(PoisonError::into_inner),
            in_doubt.unwrap_or_else(PoisonError::into_inner),
        )
    }
}
