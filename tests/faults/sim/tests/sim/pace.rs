//! A shard whose gateway is behind does the same work with fewer entries and messages.

use std::time::Duration;

use futures_util::stream::{BoxStream, poll_fn};
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_proto::command::CommandBody;
use quorate_proto::encoding;
use quorate_proto::internal::{CommandFrame, ReplyFrame, shard_command, shard_reply};
use quorate_proto::query::Query;
use quorate_sim::point_of_sale::site_code;
use tokio::sync::mpsc;

use crate::cluster::*;
use crate::support::SHARD;

const FRAME_INTERVAL: Duration = Duration::from_millis(5);
/// Those of two seconds.
const FRAMES: usize = 400;

/// A cluster, and a gateway's stream to the leader of [`SHARD`].
struct Stage {
    cluster: Cluster,
    nodes: Nodes,
    /// Index into `nodes`.
    leader: usize,
    frames: mpsc::Sender<CommandFrame>,
    replies: BoxStream<'static, ReplyFrame>,
    sent: u64,
}

impl Stage {
    fn new() -> Self {
        let (cluster, nodes) = Cluster::running(1);
        let leader = leader_index(&nodes, SHARD);
        let (frames, mut queue) = mpsc::channel(1);
        let replies = nodes[leader].serve_gateway(poll_fn(move |cx| queue.poll_recv(cx)).boxed());
        Self {
            cluster,
            nodes,
            leader,
            frames,
            replies,
            sent: 0,
        }
    }

    /// Sends frames with a command and a query each. Both have the number of their frame as their correlation.
    fn send(&mut self, frames: usize, is_behind: bool) {
        let site_code = site_code(0);
        for _ in 0..frames {
            self.sent += 1;
            let query =
                shard_command::Body::Query(encoding::encode(&Query::Stock { site_code }).into());
            let bodies = [query, write(&CommandBody::ForgetSessions { site_code })];
            let mut frame = frame(SHARD, 60_000, bodies.map(|body| (self.sent, body)));
            frame.is_behind = is_behind;
            self.frames.try_send(frame).unwrap();
            // A run ends only at a timer.
            let env = self.cluster.env();
            env.spawn("next frame", env.sleep(FRAME_INTERVAL));
            self.cluster.run(FRAME_INTERVAL);
        }
    }

    /// The correlations of the new replies that are no refusals.
    fn answers(&mut self) -> Vec<u64> {
        // The stream yields once before each frame.
        let frames =
            std::iter::from_fn(|| (0..2).find_map(|_| self.replies.next().now_or_never())?);
        let answers = frames
            .flat_map(|it| it.replies)
            .filter(|it| !matches!(it.body, Some(shard_reply::Body::Refusal(_))));
        answers.map(|it| it.correlation).collect()
    }

    /// The entries, and the frames between nodes, with which [`FRAMES`] are answered.
    fn cost(&mut self, is_behind: bool) -> (u64, u64) {
        let last_index = |it: &Self| {
            it.nodes[it.leader]
                .observe(SHARD)
                .unwrap()
                .last_index
                .unwrap()
        };
        let (entries, frames) = (last_index(self), self.cluster.frames());
        self.send(FRAMES, is_behind);
        self.cluster.run(Duration::from_millis(200));
        assert_eq!(self.answers().len(), 2 * FRAMES);
        (last_index(self) - entries, self.cluster.frames() - frames)
    }
}

#[test]
fn a_shard_is_paced_only_while_a_gateway_is_behind() {
    let mut stage = Stage::new();
    let paced = stage.cost(true);
    stage.cluster.run(Duration::from_secs(1));
    let normal = stage.cost(false);
    assert!(
        4 * paced.0 < normal.0 && 4 * paced.1 < normal.1,
        "{paced:?} {normal:?}"
    );
}

#[test]
fn a_paced_leader_answers_no_query_that_arrives_after_it_is_cut_off() {
    // The cut falls on each moment between two entries.
    for frames_before in 20..40 {
        let mut stage = Stage::new();
        stage.send(frames_before, true);
        let (leader, last_before) = (stage.leader as u64 + 1, stage.sent);
        // Replies that are under way still arrive, and commit the entry in flight.
        for other in (1..=3).filter(|it| *it != leader) {
            stage.cluster.network.cut(leader, other);
        }
        stage.send(FRAMES, true);
        assert!(stage.answers().into_iter().max().unwrap() <= last_before);
    }
}
