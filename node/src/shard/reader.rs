//! Answers queries with linearizable reads.
//!
//! All queries that wait at the same time share one read: leadership is confirmed once for all of them, by heartbeats or by
//! an entry of a [paced](super::pace) shard.

use std::iter::from_fn;
use std::sync::Arc;

use quorate_core::ReadError;
use quorate_core::ledger::{Answerer, CheckCounter};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, ShardId};
use quorate_proto::internal::{QueryReply, refusal, shard_reply};
use quorate_proto::log::LogWatermark;
use quorate_proto::query::{Answer, Query};
use tokio::sync::mpsc;

use super::denied_checks::PendingCounts;
use super::pace::Pace;
use super::policy::Precondition;
use super::replica_set::ReplicaSet;
use super::request_queue::{PendingQuery, QueuedQuery};
use crate::limits;
use crate::raft::{Group, ReadRefused};
use crate::system::System;

/// Answers the queries of one shard until its queue is closed.
pub(super) async fn run_reader(
    group: Arc<Group>,
    mut queue: mpsc::Receiver<QueuedQuery>,
    pace: Pace,
    mut counts: PendingCounts,
    system: Arc<System>,
    mut precondition: impl Precondition,
) {
    let env = &system.env;
    // Taken from the queue, oldest first.
    let mut waiting: Vec<QueuedQuery> = Vec::new();
    loop {
        let mut next = async || {
            if waiting.is_empty() {
                waiting.push(queue.recv().await?);
            }
            Some(waiting[0].0)
        };
        let applied = match counts.unless_due(env, next()).await {
            Some(None) => return,
            Some(Some(entry)) => pace.confirmation(entry).await,
            None => continue,
        };
        let room = limits::QUERY_BATCH_MAX - waiting.len();
        waiting.extend(from_fn(|| queue.try_recv().ok()).take(room));
        // Heartbeats are sent only now, so they confirm all queries.
        let confirmable =
            waiting.extract_if(.., |(entry, _)| applied.is_none_or(|it| it >= *entry));
        let mut queries = Vec::from_iter(confirmable.map(|(_, query)| query));
        end_step(&mut queries, "queue");
        let reads_counts =
            |it: &PendingQuery| matches!(it.query, Query::Daily { .. } | Query::Shadow { .. });
        if queries.iter().any(reads_counts) {
            counts.propose(env).await;
        }
        let mut confirmed = match applied {
            Some(_) => Ok(()),
            None => group.linearize().await,
        };
        if confirmed.is_ok() && !precondition.ensure().await {
            confirmed = Err(ReadRefused(None));
        }
        end_step(&mut queries, "confirm leadership");
        answer_or_refuse(
            &group,
            queries,
            confirmed,
            Some(&mut counts.counter),
            &system,
        );
    }
}

/// Records a step in the spans of the queries that are traced.
fn end_step(queries: &mut [PendingQuery], name: &'static str) {
    for span in queries.iter_mut().filter_map(|query| query.reply.span()) {
        span.step(name);
    }
}

/// Answers a query from what this replica has applied, which may be less than its shard has committed. Of a merged shard, only the log is left.
pub(crate) fn answer_unconfirmed(replicas: &ReplicaSet, shard: ShardId, query: PendingQuery) {
    if let Some(group) = replicas.group(shard) {
        return answer_or_refuse(&group, vec![query], Ok(()), None, &replicas.system);
    }
    let (Some(merged), Query::Log { after }) = (replicas.merged_group(shard), &query.query) else {
        return query.reply.refuse(refusal::Kind::WrongShard, None);
    };
    match merged.last_run(*after) {
        Ok(run) => query.reply.answer(shard_reply::Body::Query(QueryReply {
            term: 0,
            log_index: run.as_ref().map_or(0, |run| run.last().index),
            answer: encoding::encode(&Answer::Log(run)).into(),
        })),
        Err(error) => {
            query.reply.refuse(refusal::Kind::NotLeader, None);
            replicas.system.failure.raise(error);
        }
    }
}

fn answer_or_refuse(
    group: &Group,
    mut queries: Vec<PendingQuery>,
    confirmed: Result<(), ReadRefused>,
    counter: Option<&mut CheckCounter>,
    system: &System,
) {
    // A check depends on the time as a sale does.
    let time = confirmed.and_then(|()| system.clock.unix_ms().map_err(|_| ReadRefused(None)));
    let answered = time.and_then(|now_ms| answer_all(group, &mut queries, now_ms, counter, system));
    if let Err(ReadRefused(leader)) = answered {
        for query in queries {
            query.reply.refuse(refusal::Kind::NotLeader, leader);
        }
    }
}

/// Takes and answers all queries, unless this replica has become a follower whose state is being replaced.
fn answer_all(
    group: &Group,
    queries: &mut Vec<PendingQuery>,
    now_ms: i64,
    counter: Option<&mut CheckCounter>,
    system: &System,
) -> Result<(), ReadRefused> {
    let now = system.env.monotonic();
    let shard = group.shard();
    let answered = group.state().read(|state, applied| {
        let (term, log_index) = applied.map_or((0, 0), |id| (id.leader_id.term, id.index));
        let mut answerer = Answerer::new(state, shard).map(|answerer| match counter {
            Some(counter) => answerer.counting(counter),
            None => answerer,
        });
        for pending in queries.drain(..) {
            if pending.deadline <= now {
                pending.reply.refuse(refusal::Kind::DeadlinePassed, None);
                continue;
            }
            let answer = match &mut answerer {
                // The sender of a report would miss the rows of a shard that it does not know yet.
                Ok(answerer) if pending.epoch != Epoch(0) && pending.epoch < answerer.epoch() => {
                    pending.reply.refuse(refusal::Kind::WrongShard, None);
                    continue;
                }
                Ok(answerer) => match (&pending.query, applied) {
                    (Query::Log { after }, Some(applied)) => {
                        let watermark = answerer.range().map(|range| LogWatermark {
                            range,
                            until_ms: now_ms,
                        });
                        let run = group.committed_run(*after, applied, watermark);
                        run.map(Answer::Log)
                            .map_err(|error| ReadError::new(error).into())
                    }
                    (query, _) => answerer.answer(query, now_ms),
                },
                Err(error) => Err(error.clone()),
            };
            match answer {
                Ok(answer) => pending.reply.answer(shard_reply::Body::Query(QueryReply {
                    term,
                    log_index,
                    answer: encoding::encode(&answer).into(),
                })),
                Err(error) => {
                    match error.is_disk_fault() {
                        // This node stops, and another replica will answer.
                        true => pending.reply.refuse(refusal::Kind::NotLeader, None),
                        false => pending.reply.malformed(&error),
                    }
                    system.failure.read_failed(shard, &error);
                }
            }
        }
    });
    answered.ok_or(ReadRefused(None))
}
