//! How long a customer waits for a gateway, and when the terminal stops asking.

use std::time::Duration;

use quorate_client::Outage;

use super::PointOfSale;
use crate::{limits, online::Online};

impl<O: Online> PointOfSale<O> {
    /// Whether the next sale goes on paper without a wait, because an attempt has just found no gateway.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        let journal = self.journal.lock();
        // A suspended site has no paper to fall back on, so it always asks.
        let found_ms = journal
            .slips()
            .outage_ms()
            .filter(|_| !journal.slips().is_suspended());
        let believed_ms = limits::OUTAGE_BELIEVED.as_millis() as i64;
        // A clock that was set back must not prolong it.
        found_ms.is_some_and(|at_ms| {
            (0..believed_ms).contains(&self.env.unix_ms().saturating_sub(at_ms))
        })
    }

    /// Connects, and returns the time that is left for a call. The handshake may show that the line needs more than was known.
    pub(super) async fn connect(&self, patience: Duration) -> Duration {
        let taken = self.online.connect(self.on_this_line(patience)).await;
        self.note_round_trip();
        self.on_this_line(patience).saturating_sub(taken)
    }

    /// A caller who has asked for less than the usual time gets no more.
    pub(super) fn on_this_line(&self, patience: Duration) -> Duration {
        if patience < limits::ONLINE_PATIENCE {
            return patience;
        }
        let needed = limits::ONLINE_PATIENCE + limits::ROUND_TRIPS_OF_A_SALE * self.round_trip();
        patience.max(needed.min(limits::SLOW_LINE_PATIENCE_MAX))
    }

    pub(super) fn round_trip(&self) -> Duration {
        let stored = || self.journal.lock().slips().round_trip();
        self.online.round_trip().unwrap_or_else(stored)
    }

    /// Begins an outage if no gateway could be reached. One that is overloaded or has lost its shards did answer.
    pub(super) fn note_unavailable(&self, outage: &Outage) {
        if outage.reason.is_none() {
            self.journal.lock().note_outage(Some(self.env.unix_ms()));
            self.online.log_in_later();
        }
    }

    /// A gateway answered. Its sealing key is stored for the next outage.
    pub(super) fn end_outage(&self) {
        self.note_round_trip();
        let mut journal = self.journal.lock();
        journal.note_outage(None);
        if let Some(key) = self.online.sealing_key()
            && let Err(error) = journal.keep_key(key)
        {
            tracing::warn!(%error, "cannot store the gateways' sealing key");
        }
    }

    fn note_round_trip(&self) {
        self.journal
            .lock()
            .note_round_trip(self.online.round_trip());
    }
}
