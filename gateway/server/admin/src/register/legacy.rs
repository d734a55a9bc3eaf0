//! `ImportRegister`, which `BeginImport` and `ImportRows` have superseded. It writes the rows of a file without numbering the import.
//!
//! Invariant: one request is in memory at a time, and is complete before the next begins, so the later of two rows of a holder
//! counts.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream::try_unfold};
use jiff::civil::Date;
use quorate_gateway_access::{admission, errors};
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    admin::{self, ImportRegisterRequest, ImportRegisterResponse},
    ids::ProgramId,
    register::{Entitlement, RowChange, statement::Statement},
    time::parse_date,
};
use tonic::{Status, Streaming};

use super::{
    super::{Admitted, Unrecorded},
    Responses,
    batch::{self, Checked, Sent},
    imports,
    sender::{Job, Sender, Written},
};

type Batch = Vec<Sent<admin::Entitlement>>;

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
pub(crate) async fn import(
    shared: Arc<Shared>,
    mut requests: Streaming<ImportRegisterRequest>,
    call: Unrecorded,
) -> Result<Responses<ImportRegisterResponse>, Status> {
    let first = requests.message().await.map_err(admission::with_reason)?;
    let mut first = first.unwrap_or_default();
    let batch = take_rows(&mut first);
    let date = parse_date(&first.dated);
    let admitted = call.record(&shared, &subject(&first, date)).await?;
    let map = shared.shard_map(admitted.deadline).await?;
    let program = super::program(&map, &first.program)?;
    let has_guards = Feature::NumberedImports.is_on(&map);
    if has_guards
        && !first.dry_run
        && imports::state(&shared, &admitted)
            .await?
            .guards
            .approval_required
    {
        let why = "a second operator must approve imports: use `quorate admin register import` of this release, or BeginImport";
        return Err(errors::invalid("program", why));
    }
    let env = shared.env().clone();
    let latest_ms = if has_guards {
        imports::latest_ms(&shared, &admitted).await?
    } else {
        env.unix_ms()
    };
    let import = Import {
        program: program.id(),
        dated_ms: super::start_ms(date, program, latest_ms)?,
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
    let heartbeat = || ImportRegisterResponse {
        is_heartbeat: true,
        ..ImportRegisterResponse::default()
    };
    Ok(super::with_heartbeats(responses.boxed(), heartbeat, env))
}

fn take_rows(request: &mut ImportRegisterRequest) -> Batch {
    let rows = std::mem::take(&mut request.rows).into_iter();
    rows.map(|it| Sent::new(it.line, it.citizen, it.entitlement.unwrap_or_default()))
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

impl Import {
    async fn answer(&self, batch: Batch) -> Result<ImportRegisterResponse, Status> {
        let (shared, program) = (&*self.shared, self.program);
        let checked = batch::check(shared, program, batch, |sent, program| {
            Entitlement::read(&sent.values, program).map(Statement::of)
        });
        let Checked { map, rows, refused } = checked.await?;
        let mut response = ImportRegisterResponse {
            valid: rows.len() as u32,
            refused,
            ..ImportRegisterResponse::default()
        };
        if self.is_dry_run {
            return Ok(response);
        }
        let sender = Sender {
            shared,
            program,
            job: Job::Unnumbered(self.dated_ms),
        };
        for Written { line, effect } in sender.send(&map, rows).await? {
            match effect.map(|it| it.change) {
                Some(RowChange::Added) => response.added += 1,
                Some(RowChange::Replaced) => response.replaced += 1,
                Some(RowChange::Unchanged) => response.unchanged += 1,
                Some(RowChange::Outdated) => response.outdated += 1,
                None => {
                    response.valid -= 1;
                    response.refused.push(batch::set_aside(line));
                }
            }
        }
        Ok(response)
    }
}
