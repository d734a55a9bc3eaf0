//! Sends a command or query to its shard, and repeats it until it is answered or its deadline passes.
//!
//! The caller always gets an answer by its deadline, and a write that may have been recorded is never reported as not
//! done (see [`retry`](crate::retry)).

mod any_replica;
mod person;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::{Either, select};
use minicbor::Decode;
use quorate_link::{
    Env,
    trace::{Span, SpanKind, Value},
};
use quorate_proto::{
    command::CommandBody,
    encoding::{self, DecodeError},
    ids::{NodeId, ShardId},
    internal::{Refusal, refusal, shard_command},
    outcome::{CommandError, CommandErrorKind, Outcome},
    query::{Answer, Query},
    v1::LogPosition,
};

pub use person::RecordKeys;

use quorate_gateway_view::{
    directory::{Directory, Revision, Route, Target},
    route::Refused,
};

use crate::{
    limits,
    nodes::{
        Nodes,
        pipeline::{Lost, Outgoing, Pipeline, Reply, SubmitError, Waiting},
    },
    retry::{Attempt, Failure, Next, Progress},
};

/// An answer, and where it was decided.
#[derive(Clone, Debug, PartialEq)]
pub struct Answered<T> {
    /// The outcome of a command, or the answer to a query.
    pub answer: T,
    /// Where in the shard's log it was decided or read.
    pub position: LogPosition,
}

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallError {
    /// The shard found the command or query wrong. Nothing was written, and repeating it cannot help.
    Rejected(CommandError),
    /// See [`Failure`].
    Failed(Failure),
}

/// What shards answer to commands and queries.
trait ShardAnswer: for<'b> Decode<'b, ()> {
    /// Whether it is the answer to a command: then a lost answer may hide a change.
    const WRITES: bool;

    /// The answer, or the error that it stands for.
    fn checked(self) -> Result<Self, CommandError>;
}

impl ShardAnswer for Outcome {
    const WRITES: bool = true;

    fn checked(self) -> Result<Self, CommandError> {
        match self {
            Outcome::Error(error) => Err(error),
            outcome => Ok(outcome),
        }
    }
}

impl ShardAnswer for Answer {
    const WRITES: bool = false;

    fn checked(self) -> Result<Self, CommandError> {
        match self {
            Answer::Error(error) => Err(error),
            answer => Ok(answer),
        }
    }
}

/// Sends to shards, wherever they are.
#[derive(Clone)]
pub struct Dispatcher {
    /// Knows the leader of each shard.
    pub directory: Arc<Directory>,
    /// The connections to the nodes.
    pub nodes: Arc<Nodes>,
    /// The clock, the random numbers and the spawner.
    pub env: Env,
}

/// Who may answer a command or query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Decider {
    /// The shard's leader.
    Leader,
    /// The same, by the rules in force: it is not sent while this gateway may have missed a change of them.
    LeaderByRules,
    /// Any replica, from what it has applied.
    AnyReplica,
}

/// How an attempt ended.
enum Tried<A> {
    Answered(Answered<A>),
    Rejected(CommandError),
    Failed(Attempt, Option<Refused>),
}

impl Dispatcher {
    /// Whether the last known leader of a shard accepts commands now.
    pub fn reaches_leader(&self, shard: ShardId) -> bool {
        let leader = self.directory.leader(shard);
        leader.is_some_and(|leader| self.nodes.is_open(leader.node))
    }

    /// Sends a command to its shard, which decides and records it. `deadline` is by the monotonic clock.
    pub async fn write<T: TryFrom<Outcome>>(
        &self,
        target: impl Into<Target>,
        command: &CommandBody,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        let mut progress = Progress::new(Outcome::WRITES);
        let decider = match command {
            CommandBody::RecordSale(_)
            | CommandBody::RecordSlip(_)
            | CommandBody::RecordLateSlip(_) => Decider::LeaderByRules,
            _ => Decider::Leader,
        };
        let (target, body) = (target.into(), write_body(command));
        self.call::<Outcome, T>(target, decider, &body, &mut progress, deadline)
            .await
    }

    /// Sends a query to its shard, which answers it. `deadline` is by the monotonic clock.
    pub async fn read<T: TryFrom<Answer>>(
        &self,
        target: impl Into<Target>,
        query: &Query,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        let mut progress = Progress::new(Answer::WRITES);
        let decider = match query {
            Query::Check(_) => Decider::LeaderByRules,
            _ => Decider::Leader,
        };
        let (target, body) = (target.into(), query_body(query));
        self.call::<Answer, T>(target, decider, &body, &mut progress, deadline)
            .await
    }

    async fn call<A: ShardAnswer, T: TryFrom<A>>(
        &self,
        target: Target,
        decider: Decider,
        body: &shard_command::Body,
        progress: &mut Progress,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        let mut refused = None;
        let started = self.env.monotonic();
        if self.time_left(deadline).is_zero() {
            return Err(CallError::Failed(
                progress.ended_by(Failure::DeadlinePassed),
            ));
        }
        loop {
            // Taken before the attempt, so that a change during it ends the pause.
            let seen = self.directory.revision();
            let attempt = match self
                .attempt::<A>(target, decider, refused, body, deadline)
                .await
            {
                Tried::Answered(answered) => return typed(answered),
                Tried::Rejected(error) => return Err(CallError::Rejected(error)),
                Tried::Failed(attempt, by) => {
                    refused = by;
                    attempt
                }
            };
            if attempt == Attempt::NoRoute && self.directory.is_merged(target) {
                return Err(CallError::Failed(progress.ended_by(Failure::Unavailable)));
            }
            let time_left = self.time_left(deadline);
            match progress.after(attempt, time_left) {
                Next::Now => {}
                Next::After(pause) => {
                    refused = None;
                    let pause = match attempt {
                        Attempt::Busy | Attempt::QueueFull => pause,
                        // Changes of other shards end pauses early, so a call may have made many attempts in a short time.
                        _ => pause
                            .min(limits::NO_LEADER_PAUSE_MIN.max(self.env.monotonic() - started)),
                    };
                    self.pause(pause.min(time_left), seen).await;
                }
                Next::Fail(failure) => return Err(CallError::Failed(failure)),
            }
        }
    }

    async fn attempt<A: ShardAnswer>(
        &self,
        target: Target,
        decider: Decider,
        refused: Option<Refused>,
        body: &shard_command::Body,
        deadline: Duration,
    ) -> Tried<A> {
        // Before the route is chosen, so that its policy version is at least as new.
        if decider == Decider::LeaderByRules && !self.nodes.has_current_view() {
            return Tried::Failed(Attempt::NoRoute, None);
        }
        let is_open = |node| self.nodes.is_open(node);
        let Some(route) = self.directory.route(target, refused, &is_open) else {
            return Tried::Failed(Attempt::NoRoute, None);
        };
        self.send(route, decider, body, deadline).await
    }

    async fn send<A: ShardAnswer>(
        &self,
        route: Route,
        decider: Decider,
        body: &shard_command::Body,
        deadline: Duration,
    ) -> Tried<A> {
        let Some(pipeline) = self.nodes.pipeline(route.node) else {
            return Tried::Failed(Attempt::NoRoute, None);
        };
        let mut span = Span::in_current("call node", SpanKind::Client);
        span.set("quorate.node", Value::Number(route.node.get()));
        span.set("quorate.shard", Value::Number(route.shard.get().into()));
        let outgoing = Outgoing {
            shard: route.shard,
            epoch: route.epoch,
            policy_version: route.policy_version,
            any_replica: decider == Decider::AnyReplica,
            deadline,
            body: body.clone(),
            trace_context: span.context().into(),
        };
        let reply = match pipeline.submit(outgoing) {
            Ok(waiting) => self.wait(&route, &pipeline, waiting, deadline).await,
            Err(SubmitError::Closed) => Err(Attempt::NoRoute),
            Err(SubmitError::Full) => Err(Attempt::QueueFull),
        };
        let tried = match reply {
            Ok(reply) => read_reply(reply, &route),
            Err(attempt) => Tried::Failed(attempt, None),
        };
        if let Tried::Failed(attempt, _) = &tried {
            span.fail(attempt.describe());
        }
        tried
    }

    /// Waits for the reply, the deadline, or another leader, whichever comes first.
    async fn wait(
        &self,
        route: &Route,
        pipeline: &Pipeline,
        mut waiting: Waiting,
        deadline: Duration,
    ) -> Result<Reply, Attempt> {
        loop {
            let interval = self.time_left(deadline).min(limits::RECONSIDER_INTERVAL);
            match self.env.timeout(interval, waiting.answer()).await {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(Lost { maybe_sent })) => return Err(Attempt::Lost { maybe_sent }),
                Err(_) if self.time_left(deadline).is_zero() => {
                    let maybe_sent = pipeline.give_up(waiting);
                    return Err(Attempt::Silent { maybe_sent });
                }
                Err(_) if self.directory.is_superseded(route) => {
                    let maybe_sent = pipeline.give_up(waiting);
                    return Err(Attempt::Superseded { maybe_sent });
                }
                Err(_) => {}
            }
        }
    }

    /// Waits until the cluster changes, at most for a random time between half of `pause` and all of it, so that
    /// callers that failed together do not retry together.
    async fn pause(&self, pause: Duration, seen: Revision) {
        let pause = pause / 2 + self.env.random_up_to(pause / 2);
        let change = std::pin::pin!(self.directory.changed_since(seen));
        match select(change, self.env.sleep(pause)).await {
            Either::Left(_) | Either::Right(_) => {}
        }
    }

    /// Zero if it is too short for another attempt.
    fn time_left(&self, deadline: Duration) -> Duration {
        let time_left = deadline.saturating_sub(self.env.monotonic());
        match time_left < limits::TIME_LEFT_MIN {
            true => Duration::ZERO,
            false => time_left,
        }
    }
}

/// Converts a shard's answer to the type that the request asks for.
fn typed<A: ShardAnswer, T: TryFrom<A>>(
    Answered { answer, position }: Answered<A>,
) -> Result<Answered<T>, CallError> {
    match T::try_from(answer) {
        Ok(answer) => Ok(Answered { answer, position }),
        Err(_) => {
            let shard = position.shard;
            tracing::error!(
                shard,
                "the type of a shard's answer does not match the request"
            );
            // It was decided, but the result is not known.
            Err(CallError::Failed(match A::WRITES {
                true => Failure::OutcomeUnknown,
                false => Failure::Internal,
            }))
        }
    }
}

fn write_body(command: &CommandBody) -> shard_command::Body {
    shard_command::Body::Write(encoding::encode(command).into())
}

fn query_body(query: &Query) -> shard_command::Body {
    shard_command::Body::Query(encoding::encode(query).into())
}

fn read_reply<A: ShardAnswer>(reply: Reply, route: &Route) -> Tried<A> {
    let (bytes, position) = match reply {
        Reply::Write(write) => {
            let position = LogPosition {
                shard: route.shard.get(),
                term: write.term,
                log_index: write.log_index,
                ordinal: write.ordinal,
            };
            (write.outcome, position)
        }
        Reply::Query(query) => {
            let position = LogPosition {
                shard: route.shard.get(),
                term: query.term,
                log_index: query.log_index,
                ordinal: 0,
            };
            (query.answer, position)
        }
        Reply::Refusal(refusal) => return refused(&refusal, route),
    };
    match decode::<A>(&bytes) {
        Ok(Ok(answer)) => Tried::Answered(Answered { answer, position }),
        Ok(Err(error)) if error.kind == CommandErrorKind::WrongShard => {
            Tried::Failed(Attempt::WrongShard, None)
        }
        Ok(Err(error)) => Tried::Rejected(error),
        Err(error) => {
            let (node, shard) = (route.node.get(), route.shard.get());
            tracing::error!(%error, node, shard, "cannot decode an answer");
            Tried::Failed(Attempt::OutcomeUnknown, None)
        }
    }
}

/// Skips fields that this version does not know: nodes may be newer than gateways.
fn decode<A: ShardAnswer>(bytes: &Bytes) -> Result<Result<A, CommandError>, DecodeError> {
    encoding::decode_lenient::<A>("answer of a shard", bytes).map(A::checked)
}

fn refused<A>(refusal: &Refusal, route: &Route) -> Tried<A> {
    use refusal::Kind;
    let hint = (refusal.leader_node != 0).then_some(NodeId(refusal.leader_node));
    let attempt = match refusal.kind() {
        Kind::NotLeader => {
            let hinted = hint.is_some();
            let by = route.node;
            return Tried::Failed(Attempt::NotLeader { hinted }, Some(Refused { by, hint }));
        }
        Kind::WrongShard => Attempt::WrongShard,
        Kind::Busy => Attempt::Busy,
        Kind::DeadlinePassed => Attempt::DeadlinePassed,
        Kind::Malformed => Attempt::Malformed,
        // The outcome of a refusal of an unknown kind is unknown.
        Kind::OutcomeUnknown | Kind::Unspecified => Attempt::OutcomeUnknown,
    };
    Tried::Failed(attempt, None)
}

/// Reads a reply as the dispatcher does, for fuzzing.
pub fn read_any(reply: Reply) {
    match reply {
        Reply::Write(write) => drop(decode::<Outcome>(&write.outcome)),
        Reply::Query(query) => drop(decode::<Answer>(&query.answer)),
        Reply::Refusal(_) => {}
    }
}
