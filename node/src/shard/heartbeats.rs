//! Sends the heartbeats of all groups that this node leads, and notices when the leaders of its other replicas are silent.
//!
//! All heartbeats are sent at the same moment, so that those to one node share a frame.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::replica_set::ReplicaSet;
use crate::limits;
use crate::links::PeerLinks;

/// Runs until the replicas are stopped.
pub(crate) async fn run_heartbeats(replicas: Arc<ReplicaSet>) {
    let env = &replicas.system.env;
    let mut next_at = Duration::ZERO;
    while !replicas.has_stopped() {
        let mut groups = replicas.groups();
        groups.retain(|group| group.check_leader());
        let now = env.monotonic();
        if now >= next_at {
            next_at = now + limits::HEARTBEAT;
            // A group that is stuck must not delay the others.
            let sent = join_all(groups.iter().map(|group| group.send_heartbeats()));
            let _ = env.timeout(limits::LEADER_CHECK_INTERVAL, sent).await;
        }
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
