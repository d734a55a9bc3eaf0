//! What lets a caller adapt to a slow line: its round trip, and a connection and a login that do not depend on one customer's time.

use std::time::Duration;

use crate::terminal::Terminal;

impl Terminal {
    /// The round trip of the line, by the last handshake and the last few calls; 3 s at most. `None`: no gateway has been reached yet.
    #[must_use]
    pub fn round_trip(&self) -> Option<Duration> {
        self.connection().round_trip()
    }

    /// Connects ahead of a call, so that its time limit can follow the [round trip](Self::round_trip). That call reports any failure.
    /// Connecting goes on after `time_limit`. A session that is about to end is renewed in the background.
    pub async fn connect(&self, time_limit: Duration) {
        if self.turn().is_delayed(self.env()) {
            return;
        }
        self.connection().establish(time_limit).await;
        if self.sessions().is_valid(self.env()) {
            self.log_in_later();
        }
    }

    /// Logs in in a task of its own, if that is due. Call it when a login was too slow for one customer, so that the next has a session.
    pub fn log_in_later(&self) {
        if !self.turn().is_delayed(self.env()) {
            self.sessions().log_in_later(self.connection());
        }
    }
}
