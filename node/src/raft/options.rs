//! openraft's configuration.

use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use quorate_proto::ids::ShardId;

use crate::limits;

/// The configuration of one group. Snapshots are triggered by the flusher, not by the number of entries.
pub(super) fn raft_config(cluster_id: &str, shard: ShardId, log_keep_entries: u64) -> Arc<Config> {
    let config = Config {
        cluster_name: format!("{cluster_id}/{shard}"),
        heartbeat_interval: ms(limits::HEARTBEAT),
        // `election` times elections. The second number is the lease, and the first the wait for a leader's last entries in a handover.
        election_timeout_min: ms(limits::ELECTION_MIN),
        election_timeout_max: ms(limits::OPENRAFT_LEASE),
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: log_keep_entries,
        install_snapshot_timeout: ms(limits::SNAPSHOT_PURGE_HOLD),
        // Each entry is a batch of commands, so a few entries fill a frame.
        max_payload_entries: 32,
        api_channel_size: Some(256),
        broadcast_submitted_on_append: Some(true),
        // The node sends the heartbeats of all groups together.
        enable_heartbeat: false,
        enable_elect: false,
        enable_pre_vote: Some(true),
        // `check_quorum` does this, and gives a busy leader more time.
        quorum_loss_probe_interval: None,
        // A restarted leader must be elected again: its state may be older than what it acknowledged before.
        enable_leader_restore: Some(false),
        allow_log_reversion: Some(false),
        // The first append to a new replica often comes a moment before it is open.
        backoff: Some("10ms 20ms ...500ms".to_owned()),
        ..Config::default()
    };
    Arc::new(
        config
            .validate()
            .expect("the limits satisfy openraft's checks"),
    )
}

/// For the short durations of the limits.
fn ms(duration: Duration) -> u64 {
    duration.as_millis() as u64
}
