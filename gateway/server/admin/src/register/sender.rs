//! Sends the rows of a register to their shards, with a lower priority than sales.
//!
//! Invariants: the rows of one holder are written in their order; no command is sent while this gateway rejects terminals; every
//! command can be repeated.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{
    dispatch::{CallError, RecordKeys},
    retry::Failure,
};
use quorate_proto::{
    command::CommandBody,
    ids::{CitizenKey, ProgramId},
    limits::REGISTER_ROWS_PER_COMMAND_MAX,
    outcome::CommandErrorKind,
    query::Query,
    register::{
        import::{self, ImportRows, RowEffects, Stamp},
        update::RowEffect,
    },
    shard_map::ShardMap,
};
use tonic::Status;

use crate::limits;

/// A valid row.
#[derive(Clone)]
pub(super) struct Row {
    /// With the key under the pepper that was current when the row was read.
    pub(super) row: import::Row,
    pub(super) record: RecordKeys,
}

/// What has become of a row.
pub(super) struct Written {
    pub(super) line: u64,
    /// `None`: the holder's record is set aside, so the row was not written.
    pub(super) effect: Option<RowEffect>,
}

/// What the commands of one import have in common.
#[derive(Clone, Copy)]
pub(super) struct Sender<'a> {
    pub(super) shared: &'a Shared,
    pub(super) program: ProgramId,
    pub(super) job: Job,
}

#[derive(Clone, Copy)]
pub(super) enum Job {
    /// Asks what the rows would do.
    Plan(Stamp),
    Write(Stamp),
}

/// Returns when this gateway has not rejected a terminal for a while.
pub(super) async fn wait_for_terminals(shared: &Shared) {
    while shared.admission.ensure_not_busy().is_err() {
        shared.env().sleep(limits::REGISTER_PAUSE).await;
    }
}

/// Leaves a shard time for sales if the command that was sent at this time, by the monotonic clock, shows that it is busy.
pub(super) async fn rest_if_slow(shared: &Shared, started: Duration) {
    let took = shared.env().monotonic() - started;
    if took > limits::REGISTER_COMMAND_TIME_TARGET {
        shared.env().sleep(took.min(limits::REGISTER_PAUSE)).await;
    }
}

impl Sender<'_> {
    /// Writes all rows. Returns a result for each, in no particular order.
    pub(super) async fn send(self, map: &ShardMap, rows: Vec<Row>) -> Result<Vec<Written>, Status> {
        let mut by_shard: BTreeMap<_, Vec<Row>> = BTreeMap::new();
        for row in rows {
            let shard = map
                .shard_at(row.row.citizen.position())
                .map(|info| info.shard);
            by_shard.entry(shard).or_default().push(row);
        }
        let shards = by_shard.into_values().map(|rows| self.send_to_shard(rows));
        let shards: Vec<_> = shards.collect();
        let sent = stream::iter(shards).buffer_unordered(limits::REGISTER_SHARDS_AT_ONCE);
        let changes: Result<Vec<Written>, CallError> = sent.try_concat().await;
        changes.map_err(|error| errors::call(error, None, self.shared.env()))
    }

    async fn send_to_shard(self, rows: Vec<Row>) -> Result<Vec<Written>, CallError> {
        let mut changes = Vec::with_capacity(rows.len());
        for rows in rows.chunks(REGISTER_ROWS_PER_COMMAND_MAX) {
            let together = self.paced(|deadline| self.write_together(rows, deadline));
            let mut together = together.await?.into_iter();
            // The shard was split, the pepper was replaced, or their records have to be copied or are set aside.
            let mut left = Vec::new();
            for row in rows {
                match together.next().flatten() {
                    Some(effect) => changes.push(Written {
                        line: row.row.line,
                        effect: Some(effect),
                    }),
                    None => left.push(row),
                }
            }
            let mut left = &left[..];
            while !left.is_empty() {
                let (singles, rest) = left.split_at(distinct_holders(left));
                let written = self.paced(|deadline| self.write_singly(singles, deadline));
                changes.extend(written.await?);
                left = rest;
            }
        }
        Ok(changes)
    }

    async fn write_together(
        self,
        rows: &[Row],
        deadline: Duration,
    ) -> Result<Vec<Option<RowEffect>>, CallError> {
        // A shard would refuse the whole command for a row that is alone.
        let [first, _, ..] = rows else {
            return Ok(Vec::new());
        };
        let (shards, program, target) = (&self.shared.shards, self.program, first.row.citizen);
        let rows = rows.iter().map(|it| it.row);
        let with = |stamp| ImportRows {
            program,
            stamp,
            rows: rows.clone().collect(),
        };
        Ok(match self.job {
            Job::Plan(stamp) => {
                let query = Query::PlanRows(with(stamp));
                let planned = shards.read::<RowEffects>(target, &query, deadline);
                planned.await?.answer.rows
            }
            Job::Write(stamp) => {
                let command = CommandBody::ImportRows(with(stamp));
                let written = shards.write::<RowEffects>(target, &command, deadline);
                written.await?.answer.rows
            }
        })
    }

    async fn write_singly(
        self,
        rows: &[&Row],
        deadline: Duration,
    ) -> Result<Vec<Written>, CallError> {
        let writes: Vec<_> = rows.iter().map(|row| self.write(row, deadline)).collect();
        try_join_all(writes).await
    }

    async fn write(self, row: &Row, deadline: Duration) -> Result<Written, CallError> {
        let effect = match self.write_alone(row, deadline).await {
            Err(CallError::Rejected(error)) if error.kind == CommandErrorKind::SetAside => None,
            written => Some(written?),
        };
        let line = row.row.line;
        Ok(Written { line, effect })
    }

    async fn write_alone(self, row: &Row, deadline: Duration) -> Result<RowEffect, CallError> {
        let (shards, program, record) = (&self.shared.shards, self.program, &row.record);
        let alone = |stamp, citizen: CitizenKey| ImportRows {
            program,
            stamp,
            rows: vec![import::Row { citizen, ..row.row }],
        };
        let mut effects: RowEffects = match self.job {
            Job::Plan(stamp) => {
                let query = |citizen| Query::PlanRows(alone(stamp, citizen));
                shards.read_about(record, query, deadline).await?.answer
            }
            Job::Write(stamp) => {
                let command = |citizen| CommandBody::ImportRows(alone(stamp, citizen));
                shards.write_about(record, command, deadline).await?.answer
            }
        };
        let effect = effects.rows.pop().flatten();
        effect.ok_or(CallError::Failed(Failure::Internal))
    }

    /// Writes when terminals leave room, rests if that was slow, and tries again while a shard is busy or has no leader.
    async fn paced<T, Write: Future<Output = Result<T, CallError>>>(
        self,
        write: impl Fn(Duration) -> Write,
    ) -> Result<T, CallError> {
        let env = self.shared.env();
        let mut attempts = 0;
        loop {
            wait_for_terminals(self.shared).await;
            let started = env.monotonic();
            attempts += 1;
            match write(started + limits::REGISTER_COMMAND_TIMEOUT).await {
                Ok(written) => {
                    rest_if_slow(self.shared, started).await;
                    return Ok(written);
                }
                // Sales have filled the shard's queue, and come first for as long as they do.
                Err(CallError::Failed(Failure::Overloaded)) => attempts = 0,
                Err(CallError::Failed(failure))
                    if failure != Failure::Internal && attempts < limits::REGISTER_ATTEMPTS_MAX => {
                }
                Err(error) => return Err(error),
            }
            env.sleep(limits::REGISTER_PAUSE).await;
        }
    }
}

/// How many of the first rows can be written at the same time: no holder has two of them.
fn distinct_holders(rows: &[&Row]) -> usize {
    let count = rows.len().min(limits::REGISTER_SINGLE_ROWS_AT_ONCE);
    let is_repeated = |at: &usize| {
        rows[..*at]
            .iter()
            .any(|it| it.row.citizen == rows[*at].row.citizen)
    };
    (1..count).find(is_repeated).unwrap_or(count)
}
