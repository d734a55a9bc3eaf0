//! Brings the counts of denied checks from the leader's memory into the log: now and then, before a report reads them, and before
//! a planned handover.
//!
//! Counts are proposed at most once. Those of the last seconds are lost if the leader fails.

use std::time::Duration;

use quorate_core::ledger::CheckCounter;
use quorate_link::env::Env;
use quorate_proto::command::{Command, CommandBody};
use quorate_proto::encoding;
use quorate_proto::ids::Epoch;
use tokio::sync::{mpsc, oneshot};

use super::request_queue::{PendingCommand, ReplyTo};
use crate::limits;
use crate::raft::WaitingHandover;

/// The denied checks of one shard that have not been proposed.
pub(super) struct PendingCounts {
    pub(super) counter: CheckCounter,
    commands: mpsc::Sender<PendingCommand>,
    handovers: mpsc::Receiver<WaitingHandover>,
    /// When they are proposed, by the monotonic clock; `None`: there were none when it was last asked.
    due_at: Option<Duration>,
}

impl PendingCounts {
    pub(super) fn new(
        commands: mpsc::Sender<PendingCommand>,
        handovers: mpsc::Receiver<WaitingHandover>,
    ) -> Self {
        Self {
            counter: CheckCounter::default(),
            commands,
            handovers,
            due_at: None,
        }
    }

    /// Waits for `next`. If the counts become due first, it proposes them instead, and returns `None`.
    pub(super) async fn unless_due<F: Future>(&mut self, env: &Env, next: F) -> Option<F::Output> {
        let time_left = self.time_left(env.monotonic());
        let in_time = async {
            match time_left {
                None => Some(next.await),
                Some(Duration::ZERO) => None,
                Some(time_left) => env.timeout(time_left, next).await.ok(),
            }
        };
        tokio::select! {
            biased;
            Some(handover) = self.handovers.recv() => {
                self.propose(env).await;
                drop(handover);
                None
            }
            received = in_time => {
                if received.is_none() {
                    drop(self.propose(env));
                }
                received
            }
        }
    }

    /// How long the counts may still wait; `None`: there are none.
    fn time_left(&mut self, now: Duration) -> Option<Duration> {
        match self.counter.rows() {
            0 => None,
            limits::CHECK_COUNT_ROWS.. => Some(Duration::ZERO),
            _ => {
                let due_at = self.due_at.get_or_insert(now + limits::CHECK_COUNT_DELAY);
                Some(due_at.saturating_sub(now))
            }
        }
    }

    /// Proposes the counts, if there are any. The returned future may be dropped; it ends when they are applied or refused, or
    /// after [`limits::CHECK_COUNT_WAIT_MAX`].
    pub(super) fn propose(&mut self, env: &Env) -> impl Future<Output = ()> {
        let (reply, decided) = oneshot::channel();
        self.due_at = None;
        if self.counter.rows() > 0 {
            let command = Command {
                epoch: Epoch(0),
                body: CommandBody::CountChecks(self.counter.take()),
            };
            // A full queue has more important commands.
            let _ = self.commands.try_send(PendingCommand {
                bytes: encoding::encode(&command).len(),
                command,
                deadline: Duration::MAX,
                reply: ReplyTo::Local(reply),
            });
        }
        async move {
            let _ = env.timeout(limits::CHECK_COUNT_WAIT_MAX, decided).await;
        }
    }
}
