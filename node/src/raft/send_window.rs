//! Limits the large appends that are on their way to one node.
//!
//! All groups share one connection, which delivers in order. Without a limit, a follower that catches up over a narrow line would get
//! the heartbeats and sales of every other group minutes late. The window grows while the line carries it without delay, and shrinks
//! otherwise. Small messages do not wait for it.

use std::time::Duration;

use tokio::sync::{Mutex, watch};

use crate::limits;

/// The window of one connection.
pub(crate) struct SendWindow {
    state: watch::Sender<State>,
    /// Lets senders in by the order of their arrival.
    turn: Mutex<()>,
}

struct State {
    limit_bytes: usize,
    /// Sent, and not known to have arrived.
    unconfirmed_bytes: usize,
    /// The round trip of the line without a queue.
    unloaded: Duration,
}

impl Default for SendWindow {
    fn default() -> Self {
        let state = State {
            limit_bytes: limits::SEND_WINDOW_BYTES_MIN,
            unconfirmed_bytes: 0,
            unloaded: Duration::ZERO,
        };
        Self {
            state: watch::Sender::new(state),
            turn: Mutex::default(),
        }
    }
}

impl SendWindow {
    /// Waits until a message of this size may be sent, and counts it.
    pub(super) async fn reserve(&self, bytes: usize) {
        if bytes < limits::BULK_APPEND_BYTES {
            return;
        }
        let _turn = self.turn.lock().await;
        self.until(|it| it.unconfirmed_bytes < it.limit_bytes).await;
        self.state.send_modify(|it| it.unconfirmed_bytes += bytes);
    }

    /// Completes when it is time to confirm what was sent, so that no sender has to wait.
    pub(crate) async fn half_full(&self) {
        self.until(|it| 2 * it.unconfirmed_bytes >= it.limit_bytes)
            .await;
    }

    /// What a probe confirms if it is sent now.
    pub(crate) fn unconfirmed_bytes(&self) -> usize {
        self.state.borrow().unconfirmed_bytes
    }

    /// Notes that a probe, which was sent behind so many unconfirmed bytes, was answered after this time.
    pub(crate) fn confirm(&self, bytes: usize, round_trip: Duration) {
        self.state.send_modify(|it| it.confirm(bytes, round_trip));
    }

    async fn until(&self, holds: impl FnMut(&State) -> bool) {
        // The sender lives as long as `self`.
        let _ = self.state.subscribe().wait_for(holds).await;
    }
}

impl State {
    fn confirm(&mut self, bytes: usize, round_trip: Duration) {
        if bytes == 0 || self.limit_bytes == limits::SEND_WINDOW_BYTES_MIN {
            self.unloaded = round_trip;
        }
        let is_late = round_trip > self.unloaded + limits::SEND_DELAY_MAX.max(self.unloaded / 2);
        // An idle window shrinks too: the line may be narrower when it is needed again.
        if is_late || self.unconfirmed_bytes == 0 {
            self.limit_bytes = limits::SEND_WINDOW_BYTES_MIN.max(self.limit_bytes / 2);
        } else if self.unconfirmed_bytes >= self.limit_bytes {
            self.limit_bytes = limits::SEND_WINDOW_BYTES_MAX.min(self.limit_bytes * 2);
        }
        self.unconfirmed_bytes -= bytes;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Keeps the window full on a line, and returns the longest time for which its bytes occupy the line in the end.
    fn queue_on(round_trip: Duration, bytes_per_second: u32) -> Duration {
        let window = SendWindow::default();
        let round = || {
            let append = limits::BULK_APPEND_BYTES;
            while window.reserve(append).now_or_never().is_some() {}
            let bytes = window.unconfirmed_bytes();
            let queue = Duration::from_secs(bytes as u64) / bytes_per_second;
            window.confirm(bytes, round_trip + queue);
            queue
        };
        let queues = std::iter::repeat_with(round).skip(20).take(10);
        queues.max().unwrap_or_default()
    }

    #[test]
    fn the_window_fills_a_line_without_a_long_queue() {
        for (round_trip_ms, bytes_per_second) in [(80, 250_000), (600, 1_000_000), (1, 30_000_000)]
        {
            let queue = queue_on(Duration::from_millis(round_trip_ms), bytes_per_second);
            let wanted = limits::SEND_DELAY_MAX..=3 * limits::SEND_DELAY_MAX;
            assert!(wanted.contains(&queue), "{queue:?} at {bytes_per_second}");
        }
    }

    #[test]
    fn small_messages_pass_a_full_window() {
        let window = SendWindow::default();
        let passes = |bytes| window.reserve(bytes).now_or_never().is_some();
        assert!(
            passes(10 * limits::SEND_WINDOW_BYTES_MIN),
            "one always fits"
        );
        assert!(!passes(limits::BULK_APPEND_BYTES));
        assert!(passes(limits::BULK_APPEND_BYTES - 1));
    }
}
