//! Sends the rows of a register to their shards, with a lower priority than sales.
//!
//! Invariants: the rows of one holder are written in their order; no command is sent while this gateway rejects terminals; every
//! command can be repeated.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use quorate_proto::{
    command::GatewayCommand,
    ids::{CitizenKey, ProgramId},
    limits::REGISTER_ROWS_PER_COMMAND_MAX,
    outcome::CommandErrorKind,
    register::{
        Entitlement, ImportOutcome, ImportRegisterRows, RowChange, RowOutcome, SetRegisterRow,
    },
    shard_map::ShardMap,
};
use tonic::Status;

use crate::{
    dispatch::{CallError, RecordKeys},
    errors, limits,
    retry::Failure,
    service::Shared,
};

/// A valid row.
pub(super) struct Row {
    /// In the file.
    pub(super) line: u64,
    /// Under the pepper that was current when the row was read.
    pub(super) citizen: CitizenKey,
    pub(super) record: RecordKeys,
    pub(super) entitlement: Entitlement,
}

/// What has become of a row.
pub(super) enum Written {
    Change(RowChange),
    /// The holder's record is set aside, so the row on this line was not written.
    SetAside(u64),
}

/// What the commands of one import have in common.
#[derive(Clone, Copy)]
pub(super) struct Sender<'a> {
    pub(super) shared: &'a Shared,
    pub(super) program: ProgramId,
    pub(super) dated_ms: i64,
}

/// Returns when this gateway has not rejected a terminal for a while.
pub(super) async fn wait_for_terminals(shared: &Shared) {
    while shared.admission.ensure_not_busy().is_err() {
        shared.env().sleep(limits::REGISTER_PAUSE).await;
    }
}

impl Sender<'_> {
    /// Writes all rows. Returns a result for each, in no particular order.
    pub(super) async fn send(self, map: &ShardMap, rows: Vec<Row>) -> Result<Vec<Written>, Status> {
        let mut by_shard: BTreeMap<_, Vec<Row>> = BTreeMap::new();
        for row in rows {
            let shard = map.shard_at(row.citizen.position()).map(|info| info.shard);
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
                    Some(change) => changes.push(Written::Change(change)),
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
    ) -> Result<Vec<Option<RowChange>>, CallError> {
        let command = GatewayCommand::ImportRegisterRows(ImportRegisterRows {
            program: self.program,
            dated_ms: self.dated_ms,
            rows: rows.iter().map(|it| (it.citizen, it.entitlement)).collect(),
        });
        let shards = &self.shared.shards;
        let written = shards.write::<ImportOutcome>(rows[0].citizen, &command, deadline);
        Ok(written.await?.answer.changes)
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
        let command = |citizen| {
            GatewayCommand::SetRegisterRow(SetRegisterRow {
                citizen,
                program: self.program,
                entitlement: row.entitlement,
                dated_ms: Some(self.dated_ms),
            })
        };
        let shards = &self.shared.shards;
        let written = shards.write_about::<RowOutcome>(&row.record, command, deadline);
        match written.await {
            Err(CallError::Rejected(error)) if error.kind == CommandErrorKind::SetAside => {
                Ok(Written::SetAside(row.line))
            }
            written => Ok(Written::Change(written?.answer.change)),
        }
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
                    let took = env.monotonic() - started;
                    if took > limits::REGISTER_COMMAND_TIME_TARGET {
                        env.sleep(took.min(limits::REGISTER_PAUSE)).await;
                    }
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
    let is_repeated = |at: &usize| rows[..*at].iter().any(|it| it.citizen == rows[*at].citizen);
    (1..count).find(is_repeated).unwrap_or(count)
}
