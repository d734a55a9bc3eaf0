//! Sends a command or query about a person under the current pepper, which may change meanwhile
//! (`docs/internals/adr/0012`).
//!
//! If the shard lacks the person's record under the previous pepper, it is copied there first. The shards decide what is safe:
//! any number of gateways may copy at the same time, and any of them may stop at any point.

use std::time::Duration;

use quorate_proto::{
    command::{CommandBody, CopyRecord},
    ids::{CitizenKey, PepperEpoch, ProgramId},
    internal::shard_command::Body,
    outcome::{CommandError, CommandErrorKind, CopyOutcome, Outcome},
    pepper::{PepperName, Peppers},
    query::{Answer, Query},
};

use super::{Answered, CallError, Decider, Dispatcher, ShardAnswer, query_body, write_body};
use crate::retry::{Attempt, Failure, Next, Progress};

/// Where the record of a person in one program may be.
#[derive(Clone, Debug)]
pub struct RecordKeys {
    /// The program.
    pub program: ProgramId,
    /// The person's key under each pepper of the gateway. Their epochs are taken from the cluster view.
    pub by_pepper: Vec<(PepperName, CitizenKey)>,
}

impl RecordKeys {
    /// The key under the current pepper; `None`: the gateway lacks it.
    pub fn current(&self, peppers: Peppers) -> Option<CitizenKey> {
        self.under(peppers.current, peppers.epoch)
    }

    /// The key under the previous pepper; `None`: there is none, or the gateway lacks it.
    pub fn previous(&self, peppers: Peppers) -> Option<CitizenKey> {
        self.under(peppers.previous?.name, peppers.oldest_epoch())
    }

    fn under(&self, pepper: PepperName, epoch: PepperEpoch) -> Option<CitizenKey> {
        let (_, key) = self.by_pepper.iter().find(|(name, _)| *name == pepper)?;
        Some(key.in_epoch(epoch))
    }
}

impl Dispatcher {
    /// As [`Dispatcher::write`]. `command` makes the command for a key.
    pub async fn write_about<T: TryFrom<Outcome>>(
        &self,
        keys: &RecordKeys,
        command: impl Fn(CitizenKey) -> CommandBody,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        let body = move |citizen| write_body(&command(citizen));
        self.call_about::<Outcome, T>(keys, body, deadline).await
    }

    /// As [`Dispatcher::read`]. `query` makes the query for a key.
    pub async fn read_about<T: TryFrom<Answer>>(
        &self,
        keys: &RecordKeys,
        query: impl Fn(CitizenKey) -> Query,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        let body = move |citizen| query_body(&query(citizen));
        self.call_about::<Answer, T>(keys, body, deadline).await
    }

    async fn call_about<A: ShardAnswer, T: TryFrom<A>>(
        &self,
        keys: &RecordKeys,
        body: impl Fn(CitizenKey) -> Body,
        deadline: Duration,
    ) -> Result<Answered<T>, CallError> {
        // One for all peppers: an attempt under the previous one may have been recorded.
        let mut progress = Progress::new(A::WRITES);
        loop {
            let seen = self.directory.revision();
            if let Some(peppers) = self.directory.peppers()
                && let Some(citizen) = keys.current(peppers)
            {
                let (target, decider, body) =
                    (citizen.into(), Decider::LeaderByRules, body(citizen));
                let call = self.call::<A, T>(target, decider, &body, &mut progress, deadline);
                let error = match call.await {
                    Err(CallError::Rejected(error)) => error,
                    ended => return ended,
                };
                match (error.kind, keys.previous(peppers)) {
                    (CommandErrorKind::NotCopied, Some(previous)) => {
                        // Boxed, so that the futures of all other calls stay small.
                        let copy = Box::pin(self.copy(previous, citizen, keys.program, deadline));
                        match copy.await {
                            Ok(()) => continue,
                            Err(CallError::Rejected(error))
                                if error.kind == CommandErrorKind::SetAside =>
                            {
                                return Err(set_aside(error, &progress));
                            }
                            Err(
                                CallError::Rejected(_) | CallError::Failed(Failure::OutcomeUnknown),
                            ) => {}
                            Err(CallError::Failed(failure)) => {
                                return Err(CallError::Failed(progress.ended_by(failure)));
                            }
                        }
                    }
                    (CommandErrorKind::NotCopied | CommandErrorKind::WrongPepper, _) => {}
                    (CommandErrorKind::SetAside, _) => return Err(set_aside(error, &progress)),
                    _ => return Err(CallError::Rejected(error)),
                }
            }
            // This gateway or a shard does not have the newest view yet.
            let time_left = self.time_left(deadline);
            match progress.after(Attempt::WrongShard, time_left) {
                Next::Now => {}
                Next::After(pause) => self.pause(pause.min(time_left), seen).await,
                Next::Fail(failure) => return Err(CallError::Failed(failure)),
            }
        }
    }

    /// Copies a frozen record, page by page. Continues where an earlier call has stopped.
    async fn copy(
        &self,
        from: CitizenKey,
        to: CitizenKey,
        program: ProgramId,
        deadline: Duration,
    ) -> Result<(), CallError> {
        let mut after = Vec::new();
        loop {
            let query = Query::FrozenRecord {
                citizen: from,
                program,
                after: after.clone(),
            };
            let page = self.read(from, &query, deadline).await?.answer;
            let command = CommandBody::CopyRecord(CopyRecord {
                citizen: to,
                program,
                after,
                page,
            });
            let CopyOutcome { next } = self.write(to, &command, deadline).await?.answer;
            if next.is_empty() {
                return Ok(());
            }
            after = next;
        }
    }
}

/// A record that is set aside cannot say whether an earlier attempt of this call was recorded.
fn set_aside(error: CommandError, progress: &Progress) -> CallError {
    match progress.ended_by(Failure::Unavailable) {
        Failure::OutcomeUnknown => CallError::Failed(Failure::OutcomeUnknown),
        _ => CallError::Rejected(error),
    }
}
