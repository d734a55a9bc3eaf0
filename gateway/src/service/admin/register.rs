//! Imports a register: checks each row, turns its ID into a key, and sends it to its shard ([`sender`]).
//!
//! Invariants: one request is in memory at a time, and is complete before the next begins, so the later of two rows of a holder
//! counts; a refusal names the line of a row, and none of its values.

mod sender;

use std::sync::Arc;

use futures_util::{
    StreamExt as _,
    stream::{BoxStream, try_unfold, unfold},
};
use jiff::civil::Date;
use quorate_link::{ClearId, Env};
use quorate_proto::{
    admin::{ImportRegisterRequest, ImportRegisterResponse, ImportedRow, RefusedRow},
    ids::ProgramId,
    limits::REGISTER_ROWS_PER_REQUEST_MAX,
    pepper::Peppers,
    program::Program,
    register::{Entitlement, RowChange},
    shard_map::ShardMap,
    status::{ErrorReason, reason_of},
    time::parse_date,
};
use tonic::{Status, Streaming};

use self::sender::{Row, Sender, Written};
use super::{Admitted, Unrecorded};
use crate::{admission, auth::take_id, errors, limits, parse, service::Shared};

type Responses = BoxStream<'static, Result<ImportRegisterResponse, Status>>;

/// The rows of a request. Their IDs are taken out, so that they are overwritten however the call ends.
type Batch = Vec<(Option<ClearId>, ImportedRow)>;

/// An import whose first request was valid.
struct Import {
    shared: Arc<Shared>,
    program: ProgramId,
    /// The start of the file's day, Unix milliseconds.
    dated_ms: i64,
    is_dry_run: bool,
    _admitted: Admitted,
}

/// Records the import in the audit log, and returns a response for each request.
pub(super) async fn import(
    shared: Arc<Shared>,
    mut requests: Streaming<ImportRegisterRequest>,
    call: Unrecorded,
) -> Result<Responses, Status> {
    let first = requests.message().await.map_err(admission::with_reason)?;
    let mut first = first.unwrap_or_default();
    let batch = take_rows(&mut first);
    let date = parse_date(&first.dated);
    let admitted = call.record(&shared, &subject(&first, date)).await?;
    let map = shared.shard_map(admitted.deadline).await?;
    let program = program(&map, &first.program)?;
    let env = shared.env().clone();
    let import = Import {
        program: program.id(),
        dated_ms: start_ms(date, program, env.unix_ms())?,
        is_dry_run: first.dry_run,
        shared,
        _admitted: admitted,
    };
    let start = (import, requests, Some(batch));
    let responses = try_unfold(start, |(import, mut requests, first)| async move {
        let batch = match first {
            Some(batch) => batch,
            None => match requests.message().await.map_err(admission::with_reason)? {
                Some(mut request) => take_rows(&mut request),
                None => return Ok(None),
            },
        };
        let response = import.answer(batch).await?;
        Ok(Some((response, (import, requests, None))))
    });
    Ok(with_heartbeats(responses.boxed(), env))
}

/// The program with this id, if it has a register.
pub(super) fn program<'m>(map: &'m ShardMap, id: &str) -> Result<&'m Program, Status> {
    let program = parse::program(map, id)?;
    if !program.lists_limits() {
        let why = "the program has no register: none of its rules has a list `allow`";
        return Err(errors::invalid("program", why));
    }
    Ok(program)
}

fn take_rows(request: &mut ImportRegisterRequest) -> Batch {
    let rows = std::mem::take(&mut request.rows).into_iter();
    rows.map(|mut row| (take_id(&mut row.citizen), row))
        .collect()
}

/// For the audit log.
fn subject(first: &ImportRegisterRequest, date: Option<Date>) -> String {
    let date = date.map(|date| format!(", a file of {date}"));
    let dry_run = if first.dry_run { ", dry run" } else { "" };
    format!(
        "program {}{}{dry_run}",
        first.program,
        date.unwrap_or_default()
    )
}

/// The start of the file's day. A date in the future would make every file until then outdated.
fn start_ms(date: Option<Date>, program: &Program, now_ms: i64) -> Result<i64, Status> {
    let start = date.and_then(|date| date.to_zoned(program.zone().clone()).ok());
    let start_ms = start.map(|start| start.timestamp().as_millisecond());
    let why = match start_ms {
        Some(start_ms) if (0..=now_ms).contains(&start_ms) => return Ok(start_ms),
        Some(1..) => "the date of the file is in the future",
        _ => "the date of the file must be a date after 1970, such as 2026-05-14",
    };
    Err(errors::invalid("dated", why))
}

fn with_heartbeats(responses: Responses, env: Env) -> Responses {
    let responses = unfold((responses, env), |(mut responses, env)| async move {
        let interval = limits::REGISTER_HEARTBEAT_INTERVAL;
        let response = match env.timeout(interval, responses.next()).await {
            Ok(response) => response?,
            Err(_silent) => Ok(ImportRegisterResponse {
                is_heartbeat: true,
                ..ImportRegisterResponse::default()
            }),
        };
        Some((response, (responses, env)))
    });
    responses.boxed()
}

impl Import {
    async fn answer(&self, batch: Batch) -> Result<ImportRegisterResponse, Status> {
        if batch.len() > REGISTER_ROWS_PER_REQUEST_MAX {
            let why = format!("a request has at most {REGISTER_ROWS_PER_REQUEST_MAX} rows");
            return Err(errors::invalid("rows", why));
        }
        let shared = &*self.shared;
        sender::wait_for_terminals(shared).await;
        let deadline = shared.env().monotonic() + limits::REGISTER_COMMAND_TIMEOUT;
        let map = shared.shard_map(deadline).await?;
        let peppers = shared.peppers(deadline).await?;
        let program = program(&map, self.program.as_str())?;
        let mut response = ImportRegisterResponse::default();
        let mut rows = Vec::with_capacity(batch.len());
        for (index, (id, row)) in batch.into_iter().enumerate() {
            if index % limits::REGISTER_ROWS_READ_AT_ONCE == 0 {
                tokio::task::yield_now().await;
            }
            match self.read(id, row, program, peppers)? {
                Ok(row) => rows.push(row),
                Err(refused) => response.refused.push(refused),
            }
        }
        response.valid = rows.len() as u32;
        if self.is_dry_run {
            return Ok(response);
        }
        let sender = Sender {
            shared,
            program: self.program,
            dated_ms: self.dated_ms,
        };
        for written in sender.send(&map, rows).await? {
            match written {
                Written::Change(RowChange::Added) => response.added += 1,
                Written::Change(RowChange::Replaced) => response.replaced += 1,
                Written::Change(RowChange::Unchanged) => response.unchanged += 1,
                Written::Change(RowChange::Outdated) => response.outdated += 1,
                Written::SetAside(line) => {
                    response.valid -= 1;
                    response.refused.push(RefusedRow {
                        line,
                        field: "id".to_owned(),
                        message: errors::SET_ASIDE.to_owned(),
                    });
                }
            }
        }
        Ok(response)
    }

    /// The row, or why it is refused. An error is not the fault of the row.
    fn read(
        &self,
        id: Option<ClearId>,
        row: ImportedRow,
        program: &Program,
        peppers: Peppers,
    ) -> Result<Result<Row, RefusedRow>, Status> {
        let line = row.line;
        let refused = |field: &str, message: &str| {
            Ok(Err(RefusedRow {
                line,
                field: field.to_owned(),
                message: message.to_owned(),
            }))
        };
        let is_listed = |id: &ClearId| program.id_scheme_names().any(|name| name == id.scheme);
        if id.as_ref().is_some_and(|id| !is_listed(id)) {
            return refused("id", "the program does not accept IDs of this scheme");
        }
        let person = match self.shared.auth.person(id, program.id().as_str(), peppers) {
            Ok(person) => person,
            Err(status) if reason_of(&status) == Some(ErrorReason::InvalidCitizenId) => {
                return refused("id", status.message());
            }
            Err(status) => return Err(status),
        };
        match Entitlement::read(&row.entitlement.unwrap_or_default(), program) {
            Ok(entitlement) => Ok(Ok(Row {
                line,
                citizen: person.citizen,
                record: person.record,
                entitlement,
            })),
            Err(error) => refused(&error.field, &error.why),
        }
    }
}
