//! Sends the heartbeats of all groups that this node leads, and begins elections when the leaders of its other replicas are silent.
//!
//! All heartbeats are sent at the same moment, so that those to one node share a frame.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;

use super::replica_set::ReplicaSet;
use crate::limits;
use crate::links::PeerLinks;
use crate::raft::Duty;

/// Runs until the replicas are stopped.
pub(crate) async fn run_heartbeats(replicas: Arc<ReplicaSet>) {
    let env = &replicas.system.env;
    let mut next_at = Duration::ZERO;
    while !replicas.has_stopped() {
        let (groups, delays, now) = (replicas.groups(), replicas.system.delays(), env.monotonic());
        let is_due = now >= next_at;
        if is_due {
            next_at = now + limits::HEARTBEAT;
        }
        let duties = groups
            .iter()
            .filter_map(|group| match group.check_leader(&delays) {
                Duty::Lead if is_due => Some(group.send_heartbeats().boxed()),
                Duty::StepDown => Some(group.step_down().boxed()),
                Duty::Campaign => Some(group.ask_for_votes().boxed()),
                Duty::Lead | Duty::Wait => None,
            });
        // A group that is stuck must not delay the others.
        let _ = env
            .timeout(limits::LEADER_CHECK_INTERVAL, join_all(duties))
            .await;
        env.sleep(limits::LEADER_CHECK_INTERVAL).await;
    }
}

/// Lets the groups that this node leads use a node as soon as it is connected again. Runs until the node stops.
pub(crate) async fn run_reconnections(replicas: Arc<ReplicaSet>, links: Arc<PeerLinks>) {
    loop {
        links.connected().await;
        let mut groups = replicas.groups();
        groups.retain(|group| group.leadership().borrow().here);
        join_all(groups.iter().map(|group| group.end_backoff())).await;
    }
}
