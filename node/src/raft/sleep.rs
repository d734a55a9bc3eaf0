//! Replicas without a timer of their own.
//!
//! openraft's leaders send heartbeats by timers of their own, and its followers must see every one, or they hold an election.
//! While a group has a leader, its replicas are *asleep*: `shard::run_heartbeats` sends the heartbeats and notices silent leaders
//! for all replicas of the node at once. So the heartbeats to one node share a frame, and a follower that is asleep answers them
//! without openraft.
//!
//! A group has the same guarantees as with awake replicas. A heartbeat is answered only by a replica that has voted for no
//! later leader, which confirms the leadership for reads and writes. A replica that has heard from its leader a moment ago
//! votes for nobody else. When the leader is silent, the replica wakes, and begins an [election](super::election).

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::raft::{AppendEntriesRequest, AppendResult};

use super::group::Group;
use super::types::{TypeConfig, Vote};

impl Group {
    /// Notes a message of a leader, unless this replica has voted for a later one.
    pub(super) fn note_leader(&self, vote: &Vote) {
        if self.log.vote().is_none_or(|own| own <= *vote) {
            let now = self.env.monotonic().as_millis();
            // 0 means never.
            let now = u64::try_from(now).unwrap_or(u64::MAX).max(1);
            self.led_at_ms.store(now, Ordering::Relaxed);
        }
    }

    /// When the leader sent its last message; `None` if there was none since this replica was opened. Monotonic time.
    pub(super) fn led_at(&self) -> Option<Duration> {
        let led_at_ms = self.led_at_ms.load(Ordering::Relaxed);
        (led_at_ms > 0).then(|| Duration::from_millis(led_at_ms))
    }

    pub(super) fn was_led_within(&self, time: Duration) -> bool {
        let now = self.env.monotonic();
        self.led_at().is_some_and(|at| now < at + time)
    }

    /// Whether this replica leads, or hears from its leader.
    pub(crate) fn is_asleep(&self) -> bool {
        self.candidacy.lock().is_asleep
    }

    /// Sends a heartbeat to every other replica, if this one leads.
    pub(crate) async fn send_heartbeats(&self) {
        // Fails if the replica has stopped, which is reported elsewhere.
        let _ = self.raft().trigger().heartbeat().await;
    }

    /// Ends the pauses after failed appends. Only a successful append does so otherwise, so the next entry of an idle group
    /// would wait for a replica that returned long ago.
    pub(crate) async fn end_backoff(&self) {
        // Fails if the replica has stopped, which is reported elsewhere.
        let _ = self.raft().trigger().reset_backoff([]).await;
    }

    /// The answer to a heartbeat that changes nothing; `None` if openraft must handle it.
    pub(super) fn answer_asleep(
        &self,
        heartbeat: &AppendEntriesRequest<TypeConfig>,
    ) -> Option<AppendResult<TypeConfig>> {
        let committed = heartbeat.leader_commit.map_or(0, |id| id.index);
        let changes_nothing = self.is_asleep()
            && heartbeat.entries.is_empty()
            && self
                .log
                .is_durable_at(&heartbeat.vote, heartbeat.prev_log_id)
            && self.state().applied_index() >= committed;
        changes_nothing.then_some(Ok(heartbeat.prev_log_id))
    }
}
