//! Whether the cluster still has what it has acknowledged to a terminal.
//!
//! A session outlives the repair of a shard, so a terminal that keeps slips asks between its logins. It asks for a challenge,
//! which costs a gateway almost nothing and needs no shard. Invariant: the id is always that of a login, so it names the cluster
//! that accepts the session.

use std::time::Duration;

use quorate_proto::ids::HistoryId;

use crate::{
    deadline::Deadline,
    error::{Failed, ReadError},
    terminal::Terminal,
};

/// What the gateways have told a terminal about the cluster's history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KnownHistory {
    /// From the last login that had one.
    pub id: Option<HistoryId>,
    /// When the last challenge expires, Unix milliseconds. It is by a gateway's clock, so it can confirm this machine's.
    pub gateway_time_ms: Option<i64>,
}

impl Terminal {
    /// What the last login and [`Terminal::watch_history`] have shown.
    #[must_use]
    pub fn history(&self) -> KnownHistory {
        self.sessions().history()
    }

    /// Brings [`Terminal::history`] up to date, and logs in if necessary. With a session, it asks at most every two minutes.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn watch_history(&self, time_limit: Duration) -> Result<(), ReadError> {
        let env = self.env();
        if self.sessions().is_history_fresh(env) {
            return Ok(());
        }
        let deadline = Deadline::after(env, time_limit);
        let turn = self.turn().wait(deadline, env).await;
        drop(turn.map_err(Failed::into_read)?);
        let watched = self.sessions().watch_history(self.connection(), deadline);
        let watched = watched.await;
        let watched = watched.inspect_err(|error| self.turn().login_failed(error, env));
        watched.map_err(ReadError::Session)
    }
}
