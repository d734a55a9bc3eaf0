//! Probes a connection to another node: whether it answers, how soon, and how much of what was sent has arrived.
//!
//! A probe is a heartbeat for a replica that does not exist. Nodes of every release refuse that at once, in its turn on the connection.
//! Some probes are large, because a line with a wrong MTU carries heartbeats but no entries.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{AppendRequest, Envelope, envelope};
use quorate_proto::reach::{LARGE_PROBE_BYTES, LARGE_PROBE_INTERVAL};
use tokio::sync::{Notify, mpsc};

use crate::limits;
use crate::raft::{NO_REPLICA, SendWindow};
use crate::system::System;

/// Probes one connection. At most one probe is unanswered.
pub(super) struct Prober<'c> {
    pub(super) system: &'c System,
    pub(super) node: NodeId,
    pub(super) outgoing: &'c mpsc::Sender<Envelope>,
    pub(super) window: &'c SendWindow,
    /// How long the connection may answer nothing before it is given up.
    pub(super) silence_max: Duration,
    pub(super) answers: Answers,
}

/// What has come back over the connection.
#[derive(Default)]
pub(super) struct Answers {
    /// When the last reply of any kind arrived, monotonic time.
    replied_at: Mutex<Duration>,
    to_probe: Notify,
}

impl Prober<'_> {
    /// Notes the replies of a frame.
    pub(super) fn note(&self, replies: &[Envelope]) {
        if !replies.is_empty() {
            *self.answers.replied_at.lock() = self.system.env.monotonic();
        }
        if replies.iter().any(|it| it.from_replica == NO_REPLICA) {
            self.answers.to_probe.notify_one();
        }
    }

    /// Calls `on_up` once a large probe is answered, and goes on probing. Returns when the connection has stalled.
    pub(super) async fn run(&self, on_up: impl FnOnce()) {
        let env = &self.system.env;
        let (mut on_up, mut large_at) = (Some(on_up), Duration::ZERO);
        loop {
            let (sent_at, bytes) = (env.monotonic(), self.window.unconfirmed_bytes());
            let is_large = sent_at >= large_at;
            if is_large {
                large_at = sent_at + LARGE_PROBE_INTERVAL;
            }
            tokio::select! {
                biased;
                () = self.probe(is_large) => {}
                () = self.stalled(sent_at) => return,
            }
            let round_trip = env.monotonic() - sent_at;
            self.window.confirm(bytes, round_trip);
            record(self.system, self.node, Some(round_trip));
            if let Some(on_up) = on_up.take() {
                on_up();
            }
            let pause = limits::PROBE_INTERVAL.saturating_sub(round_trip);
            let _ = env.timeout(pause, self.window.half_full()).await;
        }
    }

    async fn probe(&self, is_large: bool) {
        let padding = is_large.then(|| vec![0; LARGE_PROBE_BYTES].into());
        let probe = Envelope {
            to_replica: NO_REPLICA,
            session: u64::MAX,
            body: Some(envelope::Body::Heartbeat(AppendRequest {
                entries: padding.into_iter().collect(),
                ..AppendRequest::default()
            })),
            ..Envelope::default()
        };
        // If the connection is lost, its replies end too.
        let _ = self.outgoing.send(probe).await;
        self.answers.to_probe.notified().await;
    }

    /// Reports the link as down when it falls silent, and completes when that has lasted too long.
    async fn stalled(&self, sent_at: Duration) {
        self.silent_for(limits::LINK_SILENCE_MAX, sent_at).await;
        record(self.system, self.node, None);
        self.silent_for(self.silence_max, sent_at).await;
        // The other node answers a frame only when all of it has arrived. A new connection would begin that frame again.
        let bytes = self.window.unconfirmed_bytes();
        let bytes = bytes.min(limits::LINK_FRAME_BYTES + limits::BATCH_BYTES_MAX);
        let transfer =
            Duration::from_millis((1000 * bytes / limits::LINE_BYTES_PER_SECOND_MIN) as u64);
        self.silent_for(self.silence_max + transfer, sent_at).await;
    }

    /// A connection on which replies arrive is moving, however long the probe waits behind other messages.
    async fn silent_for(&self, time: Duration, sent_at: Duration) {
        let env = &self.system.env;
        loop {
            let since = sent_at.max(*self.answers.replied_at.lock());
            match (since + time).saturating_sub(env.monotonic()) {
                Duration::ZERO => return,
                left => env.sleep(left).await,
            }
        }
    }
}

/// Publishes a round trip of the link to a node; `None`: the link is down.
pub(super) fn record(system: &System, node: NodeId, round_trip: Option<Duration>) {
    system.contacts.set_round_trip(node, round_trip);
    let median = system.contacts.median_round_trip();
    system.health.set_link_time(median);
}
