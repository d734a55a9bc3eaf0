//! Finds out whether a node answers this gateway.
//!
//! An open connection does not show that. Behind a path that drops large packets, it opens, stalls at the first full frame, and opens
//! again. So the replies on a connection count only after a probe as large as such a frame was answered on it.
//!
//! A probe travels with the commands, but the node answers it without a shard or a disk. A refusal counts as an answer too, so a node
//! that is slow or busy is not silent.

use std::{
    sync::atomic::{AtomicU32, Ordering::Relaxed},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::join;
use parking_lot::Mutex;
use quorate_proto::{
    ids::{Epoch, NodeId},
    internal::shard_command,
    reach::{LARGE_PROBE_BYTES, LARGE_PROBE_INTERVAL, PROBE_SHARD},
};

use super::{
    Context,
    pipeline::{Generation, Outgoing, Pipeline},
};
use crate::limits;

static PADDING: [u8; LARGE_PROBE_BYTES] = [0; LARGE_PROBE_BYTES];

/// What the probes of one node have shown.
pub(super) struct Prober {
    /// The last stream on which a large probe was answered.
    proven: Mutex<Option<Generation>>,
    /// Checks since the last reply that counted. They are counted, not timed, so that a stall of this process is no silence.
    silent_checks: AtomicU32,
}

impl Prober {
    pub(super) fn new() -> Prober {
        Prober {
            proven: Mutex::default(),
            silent_checks: AtomicU32::new(u32::MAX),
        }
    }

    /// Whether the node has answered lately. That outlasts a connection that is replaced at once.
    pub(super) fn is_answered(&self) -> bool {
        self.silent_checks.load(Relaxed) < limits::SILENT_CHECKS_MAX
    }

    /// Never returns; aborted when the node leaves the view.
    pub(super) async fn run(&self, context: &Context, node: NodeId, pipeline: &Pipeline) {
        if context.sends_commands {
            let sending = self.send_probes(context, node, pipeline);
            join(sending, self.count_silence(context, pipeline)).await;
        }
    }

    async fn send_probes(&self, context: &Context, node: NodeId, pipeline: &Pipeline) {
        let Context { env, directory, .. } = context;
        let (mut large_due_at, mut failures) = (Duration::ZERO, 0_u32);
        loop {
            let (seen, now) = (directory.revision(), env.monotonic());
            match pipeline.last_reply() {
                Some((stream, _)) if !self.is_proven(stream) || now >= large_due_at => {
                    if probe(pipeline, &PADDING, now).await {
                        (large_due_at, failures) = (now + LARGE_PROBE_INTERVAL, 0);
                        *self.proven.lock() = Some(stream);
                        self.note_answer(context);
                    } else {
                        failures = failures.saturating_add(1);
                        if failures == limits::LOST_PROBES_LOGGED {
                            tracing::warn!(
                                node = node.get(),
                                "a node accepts connections, but answers no large frame: check the MTU of the path to it"
                            );
                        }
                    }
                }
                Some((_, replied_at)) if now >= replied_at + limits::REACH_INTERVAL => {
                    probe(pipeline, &[], now).await;
                }
                _ => {}
            }
            // The directory also announces a new connection.
            let changed = directory.changed_since(seen);
            let _ = env.timeout(limits::REACH_INTERVAL, changed).await;
        }
    }

    async fn count_silence(&self, context: &Context, pipeline: &Pipeline) {
        let mut counted = None;
        loop {
            context.env.sleep(limits::REACH_INTERVAL).await;
            let last = pipeline.last_reply();
            let last = last.filter(|(stream, _)| self.is_proven(*stream));
            if last.is_some() && last != counted {
                counted = last;
                self.note_answer(context);
            } else {
                let checks = self.silent_checks.load(Relaxed);
                self.silent_checks.store(checks.saturating_add(1), Relaxed);
            }
        }
    }

    fn is_proven(&self, stream: Generation) -> bool {
        *self.proven.lock() == Some(stream)
    }

    fn note_answer(&self, context: &Context) {
        if self.silent_checks.swap(0, Relaxed) >= limits::SILENT_CHECKS_MAX {
            context.directory.notify();
        }
    }
}

/// Returns whether the probe was answered.
async fn probe(pipeline: &Pipeline, padding: &'static [u8], now: Duration) -> bool {
    let submitted = pipeline.submit(Outgoing {
        shard: PROBE_SHARD,
        epoch: Epoch(0),
        policy_version: 0,
        any_replica: true,
        deadline: now + limits::PROBE_TIMEOUT,
        body: shard_command::Body::Query(Bytes::from_static(padding)),
        trace_context: Bytes::new(),
    });
    match submitted {
        Ok(mut waiting) => waiting.answer().await.is_ok(),
        Err(_) => false,
    }
}
