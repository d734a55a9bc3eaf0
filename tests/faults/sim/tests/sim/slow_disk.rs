//! A follower whose disk cannot keep up, but which answers every append in time.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::unfold;
use quorate_node::seams::RunningNode;
use quorate_proto::command::CommandBody;
use quorate_proto::ids::SiteCode;
use quorate_proto::internal::shard_reply;
use quorate_sim::invariants::LOG_ENTRIES_MAX;
use tokio::sync::mpsc;

use crate::cluster::*;
use crate::support::SHARD;

/// Commands in progress at any time.
const CALLS: usize = 8;

/// 16 appends of 32 entries are synced in less than the two seconds after which a leader gives up.
const SLOW_ROW: Duration = Duration::from_micros(3_500);

/// Keeps the shard busy: each answered command is followed by another one.
fn write_all_the_time(cluster: &Cluster, leader: &RunningNode) {
    let env = cluster.env();
    let site_code = SiteCode::parse("P-1").unwrap();
    let command = write(&CommandBody::ForgetSessions { site_code });
    let frame = move |commands| frame(SHARD, 60_000, vec![(1, command.clone()); commands]);
    let (sender, queue) = mpsc::channel(CALLS);
    let frames = unfold(queue, |mut queue| async move {
        let frame = queue.recv().await?;
        Some((frame, queue))
    });
    let mut replies = leader.serve_gateway(frames.boxed());
    env.clone().spawn("load", async move {
        let mut next = CALLS;
        while sender.send(frame(next)).await.is_ok() {
            let Some(answered) = replies.next().await else {
                return;
            };
            next = answered.replies.len();
            let is_write = |body: &_| matches!(body, Some(shard_reply::Body::Write(_)));
            if !answered.replies.iter().all(|reply| is_write(&reply.body)) {
                env.sleep(Duration::from_millis(10)).await;
            }
        }
    });
}

#[test]
fn a_slow_follower_does_not_make_the_log_of_its_leader_grow() {
    let (mut cluster, nodes) = Cluster::running(1);
    let leader = leader_index(&nodes, SHARD);
    let slow = (leader as u64 + 1) % 3 + 1;
    cluster.disks[&slow].slow_rows(SLOW_ROW);
    write_all_the_time(&cluster, &nodes[leader]);

    let mut last = 0;
    while last < 2 * LOG_ENTRIES_MAX {
        assert!(
            cluster.executor.now() < Duration::from_secs(300),
            "only {last} entries"
        );
        cluster.run(Duration::from_secs(1));
        let seen = nodes[leader].observe(SHARD).unwrap();
        assert!(seen.leads, "another node leads");
        last = seen.last_index.unwrap();
        let purged = seen.purged.unwrap_or(0);
        assert!(
            last - purged <= LOG_ENTRIES_MAX,
            "the log has the entries {purged} to {last}"
        );
    }
    assert!(cluster.disks[&slow].slowed() > 0);
}
