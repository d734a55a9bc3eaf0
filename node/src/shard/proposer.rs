//! Turns queued commands into log entries.
//!
//! All commands that were queued by the time that the shard's [`Pace`] allows an entry become one entry. Each
//! entry gets the time of the leader's clock, and none is proposed while that clock may be wrong.

use std::sync::Arc;

use quorate_link::env::Env;
use quorate_proto::command::Batch;
use quorate_proto::encoding;
use quorate_proto::ids::{ClusterVersion, NodeId};
use quorate_proto::internal::{WriteReply, refusal, shard_reply};
use quorate_proto::outcome::Outcome;
use tokio::sync::mpsc;

use super::pace::{Pace, Slot};
use super::policy::Precondition;
use super::request_queue::{PendingCommand, ReplyTo};
use crate::clock::NodeClock;
use crate::limits;
use crate::raft::{Applied, CheckedProposal, Group, Pending, Proposed};

/// Proposes the commands of one shard until its queue is closed. While this replica leads, `precondition` holds for each
/// batch.
pub(super) async fn run_proposer(
    group: Arc<Group>,
    mut queue: mpsc::Receiver<PendingCommand>,
    pace: Pace,
    (env, clock): (Env, Arc<NodeClock>),
    mut precondition: impl Precondition,
) {
    let mut was_full = false;
    let mut left_over: Option<PendingCommand> = None;
    loop {
        let first = match left_over.take() {
            Some(command) => command,
            None => match queue.recv().await {
                Some(command) => command,
                None => return,
            },
        };
        let slot = pace.slot(was_full).await;
        let batch = next_batch(first, &mut queue, &mut left_over);
        was_full = left_over.is_some() || batch.len() == limits::BATCH_COMMANDS_MAX;
        let leadership = group.leadership().borrow().clone();
        if leadership.here && precondition.ensure().await {
            propose(&group, batch, slot, (&env, &clock)).await;
        } else {
            let replies = batch.into_iter().map(|pending| pending.reply);
            let leader = leadership.leader.filter(|_| !leadership.here);
            refuse_all(replies, refusal::Kind::NotLeader, leader);
        }
    }
}

/// As many queued commands as fit in one entry. A command that was taken from the queue but does not fit goes to
/// `left_over`.
fn next_batch(
    first: PendingCommand,
    queue: &mut mpsc::Receiver<PendingCommand>,
    left_over: &mut Option<PendingCommand>,
) -> Vec<PendingCommand> {
    let mut bytes = first.bytes;
    let mut batch = vec![first];
    while batch.len() < limits::BATCH_COMMANDS_MAX {
        let Ok(next) = queue.try_recv() else {
            break;
        };
        if bytes + next.bytes > limits::BATCH_BYTES_MAX {
            *left_over = Some(next);
            break;
        }
        bytes += next.bytes;
        batch.push(next);
    }
    batch
}

async fn propose(
    group: &Arc<Group>,
    mut batch: Vec<PendingCommand>,
    slot: Slot,
    (env, clock): (&Env, &NodeClock),
) {
    let now = env.monotonic();
    let expired = batch.extract_if(.., |pending| pending.deadline <= now);
    let expired = expired.map(|pending| pending.reply);
    refuse_all(expired, refusal::Kind::DeadlinePassed, None);
    if batch.is_empty() {
        return;
    }
    let Ok(time_ms) = clock.unix_ms() else {
        // Another node takes over within moments; see `handover`.
        let replies = batch.into_iter().map(|pending| pending.reply);
        return refuse_all(replies, refusal::Kind::NotLeader, None);
    };
    let Some((proposal, mut replies)) = checked(batch, group.cluster_version(), time_ms) else {
        return;
    };
    for span in replies.iter_mut().filter_map(ReplyTo::span) {
        span.step_until("queue", now);
    }
    let pending = group.submit(proposal).await;
    env.spawn("proposal", answer_when_decided(pending, replies, slot));
}

/// The proposal with these commands, and where their replies go. Refuses commands that the replicas could not decode;
/// the others are not affected. Returns `None` if nothing is left.
fn checked(
    pending: Vec<PendingCommand>,
    version: ClusterVersion,
    time_ms: i64,
) -> Option<(CheckedProposal, Vec<ReplyTo>)> {
    let (commands, replies): (Vec<_>, Vec<_>) = pending
        .into_iter()
        .map(|pending| (pending.command, pending.reply))
        .unzip();
    let batch = |commands| Batch { time_ms, commands };
    let all = batch(commands);
    if let Ok(proposal) = CheckedProposal::new(version, &all) {
        return Some((proposal, replies));
    }
    if let Err(error) = CheckedProposal::new(version, &batch(Vec::new())) {
        tracing::error!(%error, "cannot propose anything; set this machine's clock");
        refuse_all(replies, refusal::Kind::NotLeader, None);
        return None;
    }
    let (mut valid, mut valid_replies) = (Vec::new(), Vec::new());
    for (command, reply) in all.commands.into_iter().zip(replies) {
        let alone = batch(vec![command]);
        match CheckedProposal::new(version, &alone) {
            Ok(_) => {
                valid.extend(alone.commands);
                valid_replies.push(reply);
            }
            Err(error) => reply.malformed(error),
        }
    }
    if valid.is_empty() {
        return None;
    }
    match CheckedProposal::new(version, &batch(valid)) {
        Ok(proposal) => Some((proposal, valid_replies)),
        Err(error) => {
            for reply in valid_replies {
                reply.malformed(&error);
            }
            None
        }
    }
}

async fn answer_when_decided(pending: Pending, mut replies: Vec<ReplyTo>, slot: Slot) {
    let proposed = pending.outcome().await;
    slot.end(matches!(proposed, Proposed::Applied { .. }));
    match proposed {
        Proposed::Applied {
            term,
            index,
            outcome: Applied::Ledger(outcomes),
            during,
        } => {
            for span in replies.iter_mut().filter_map(ReplyTo::span) {
                span.step_until("sync", during.start);
                span.step_until("apply", during.end);
            }
            answer_all(replies, outcomes, term, index);
        }
        Proposed::Applied { .. } | Proposed::Unknown => {
            refuse_all(replies, refusal::Kind::OutcomeUnknown, None);
        }
        Proposed::NotLeader(leader) => refuse_all(replies, refusal::Kind::NotLeader, leader),
    }
}

fn refuse_all(
    replies: impl IntoIterator<Item = ReplyTo>,
    kind: refusal::Kind,
    leader: Option<NodeId>,
) {
    for reply in replies {
        reply.refuse(kind, leader);
    }
}

fn answer_all(replies: Vec<ReplyTo>, outcomes: Vec<Outcome>, term: u64, log_index: u64) {
    assert_eq!(
        replies.len(),
        outcomes.len(),
        "every command of a batch has one outcome"
    );
    for (ordinal, (reply, outcome)) in (0u32..).zip(replies.into_iter().zip(outcomes)) {
        reply.answer(shard_reply::Body::Write(WriteReply {
            outcome: encoding::encode(&outcome).into(),
            term,
            log_index,
            ordinal,
        }));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use futures_util::FutureExt as _;
    use futures_util::future::BoxFuture;
    use futures_util::stream::BoxStream;
    use quorate_core::version::SUPPORTED;
    use quorate_proto::command::{Command, CommandBody};
    use quorate_proto::ids::{Epoch, ReplicaId, ShardId};
    use quorate_proto::internal::{SnapshotFrame, SnapshotReply};
    use quorate_proto::limits::TIME_MS_MAX;
    use quorate_proto::ring::even_split;
    use tokio::sync::Semaphore;
    use tokio::sync::oneshot::{self, error::TryRecvError};

    use super::*;
    use crate::raft::{
        GroupParts, MemberAddress, PeerNetwork, PeerSession, PeerUnreachable, Route, SessionUse,
        SnapshotThrottle,
    };
    use crate::storage::{Engine, LogCommitter, RocksEngine, RollbackDetector, StorageTuning};
    use crate::version::KnownVersion;

    type Reply = oneshot::Receiver<shard_reply::Body>;

    fn pending(body: CommandBody) -> (PendingCommand, Reply) {
        let (waiting, reply) = oneshot::channel();
        let command = PendingCommand {
            command: Command {
                epoch: Epoch::new(1),
                body,
            },
            bytes: 10,
            deadline: Duration::MAX,
            reply: ReplyTo::Local(waiting),
        };
        (command, reply)
    }

    /// A valid command, and one that replicas cannot decode: epochs start at 1.
    fn good_and_bad() -> (Vec<PendingCommand>, Reply, Reply) {
        let (good, good_reply) = pending(CommandBody::Checkpoint { id: 7 });
        let (bad, bad_reply) = pending(CommandBody::AdoptRange {
            range: even_split(1)[0],
            epoch: Epoch::new(0),
        });
        (vec![bad, good], good_reply, bad_reply)
    }

    fn refusal(reply: &mut Reply) -> refusal::Kind {
        match reply.try_recv() {
            Ok(shard_reply::Body::Refusal(refusal)) => refusal.kind(),
            other => panic!("not refused: {other:?}"),
        }
    }

    #[test]
    fn a_command_that_replicas_cannot_decode_is_refused_and_not_proposed() {
        let (commands, mut good, mut bad) = good_and_bad();
        let (_, replies) =
            checked(commands, SUPPORTED.last, 0).expect("the valid command is proposed");
        assert_eq!(replies.len(), 1);
        assert_eq!(refusal(&mut bad), refusal::Kind::Malformed);
        assert_eq!(good.try_recv(), Err(TryRecvError::Empty), "it is proposed");
    }

    #[test]
    fn nothing_is_proposed_at_a_time_that_replicas_cannot_decode() {
        let (commands, mut good, mut bad) = good_and_bad();
        assert!(checked(commands, SUPPORTED.last, TIME_MS_MAX + 1).is_none());
        for reply in [&mut good, &mut bad] {
            assert_eq!(refusal(reply), refusal::Kind::NotLeader);
        }
    }

    /// For a group with a single replica.
    struct NoPeers;

    impl PeerNetwork for NoPeers {
        fn open(&self, route: Route, _: SessionUse) -> Result<PeerSession, PeerUnreachable> {
            Err(PeerUnreachable::new(route.node, "there are no others"))
        }

        fn send_snapshot(
            &self,
            node: NodeId,
            _: BoxStream<'static, SnapshotFrame>,
        ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>> {
            let error = PeerUnreachable::new(node, "there are no others");
            std::future::ready(Err(error)).boxed()
        }
    }

    /// A group of one replica, which leads.
    async fn lone_leader(dir: &std::path::Path) -> Arc<Group> {
        let env = Env::system();
        let engine = RocksEngine::open(dir, StorageTuning::default()).expect("it opens");
        let engine: Arc<dyn Engine> = Arc::new(engine);
        let rollback = RollbackDetector::open(&*engine, 1, &[0; 32]).expect("an empty database");
        let (queue, committer) = LogCommitter::new(Arc::clone(&engine), rollback);
        // A thread could still be closing the database while the process exits.
        env.spawn("log committer", committer.run().map(drop));
        let version = KnownVersion::new(SUPPORTED);
        version.follow(SUPPORTED.last).expect("it is supported");
        let parts = GroupParts {
            ranges_changed: Arc::default(),
            cluster_id: "test".to_owned(),
            engine,
            queue,
            peers: Arc::new(NoPeers),
            digests: Arc::new(Semaphore::new(1)),
            log_keep_entries: 0,
            log_keep_time: Duration::ZERO,
            log_caches_bytes: 1 << 20,
            follower_lag_entries: 1_000,
            snapshots: SnapshotThrottle::new(1 << 10, 1 << 20),
            version,
            env,
        };
        let group = Group::open(ShardId::new(1), ReplicaId::new(1), Epoch(1), &parts).await;
        let group = Arc::new(group.expect("an empty replica opens"));
        let members = BTreeMap::from([(1, MemberAddress(1))]);
        group.form(members).await.expect("the group is formed");
        let mut leadership = group.leadership();
        let leads = leadership.wait_for(|now| now.here).await;
        drop(leads.expect("the replica runs"));
        group
    }

    /// Gives the shard its range, from the second attempt on.
    struct AdoptsRange {
        group: Arc<Group>,
        attempts: usize,
    }

    impl Precondition for AdoptsRange {
        async fn ensure(&mut self) -> bool {
            self.attempts += 1;
            if self.attempts == 1 {
                return false;
            }
            let adopt = Command {
                epoch: Epoch::new(0),
                body: CommandBody::AdoptRange {
                    range: even_split(1)[0],
                    epoch: Epoch::new(1),
                },
            };
            let batch = Batch {
                time_ms: 0,
                commands: vec![adopt],
            };
            let proposal = CheckedProposal::new(SUPPORTED.last, &batch);
            drop(self.group.submit(proposal.expect("a valid command")).await);
            true
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_leader_decides_nothing_before_the_shard_is_up_to_date() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let group = lone_leader(dir.path()).await;
        let precondition = AdoptsRange {
            group: Arc::clone(&group),
            attempts: 0,
        };
        let (sender, queue) = mpsc::channel(8);
        let env = Env::system();
        let clock = Arc::new(NodeClock::new(env.clone(), 1));
        let parts = (env.clone(), clock);
        let proposer = run_proposer(
            Arc::clone(&group),
            queue,
            Pace::new(env.clone()),
            parts,
            precondition,
        );
        env.spawn("proposer", proposer);
        let decide = async || {
            // Its outcome is an error as long as the shard has no range with this epoch.
            let (command, reply) = pending(CommandBody::Checkpoint { id: 7 });
            assert!(sender.send(command).await.is_ok());
            reply.await.expect("every command gets a reply")
        };
        assert!(matches!(decide().await, shard_reply::Body::Refusal(_)));
        let shard_reply::Body::Write(reply) = decide().await else {
            panic!("the command was not applied");
        };
        let outcome: Result<Outcome, _> = encoding::decode("outcome", &reply.outcome);
        assert_eq!(outcome, Ok(Outcome::Done));
        group.shutdown().await;
    }
}
