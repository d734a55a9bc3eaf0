//! Checks the rows of one request, and turns their IDs into keys.
//!
//! Invariant: a refusal names the line of a row, and none of its values.

use std::sync::Arc;

use quorate_gateway_access::{auth::take_id, errors};
use quorate_gateway_api::service::Shared;
use quorate_link::ClearId;
use quorate_proto::{
    admin::{FileRow, RefusedRow, RowAdditions, RowValues},
    ids::{ClusterVersion, ProgramId},
    limits::REGISTER_ROWS_PER_REQUEST_MAX,
    pepper::Peppers,
    program::{Program, contract::FieldError},
    register::{import, update::RowUpdate},
    shard_map::ShardMap,
    status::{ErrorReason, reason_of},
};
use tonic::Status;

use super::{
    own_sites,
    sender::{self, Row},
};
use crate::limits;

/// A row as it has arrived. Its ID is overwritten however the call ends.
pub(super) struct Sent {
    pub(super) line: u64,
    pub(super) id: Option<ClearId>,
    pub(super) values: Option<RowValues>,
    pub(super) additions: Option<RowAdditions>,
}

/// The rows of a request, valid or not.
pub(super) struct Checked {
    /// By which they were checked.
    pub(super) map: Arc<ShardMap>,
    pub(super) rows: Vec<Row>,
    pub(super) refused: Vec<RefusedRow>,
}

impl From<FileRow> for Sent {
    fn from(mut row: FileRow) -> Self {
        Self {
            line: row.line,
            id: take_id(&mut row.citizen),
            values: row.values,
            additions: row.additions,
        }
    }
}

/// Waits until terminals leave room. `read` gets every row, in order. An error is not the fault of a row.
pub(super) async fn check(
    shared: &Shared,
    program: ProgramId,
    batch: Vec<Sent>,
    mut read: impl FnMut(&Sent, &Program) -> Result<RowUpdate, FieldError>,
) -> Result<Checked, Status> {
    if batch.len() > REGISTER_ROWS_PER_REQUEST_MAX {
        let why = format!("a request has at most {REGISTER_ROWS_PER_REQUEST_MAX} rows");
        return Err(errors::invalid("rows", why));
    }
    sender::wait_for_terminals(shared).await;
    let deadline = shared.env().monotonic() + limits::REGISTER_COMMAND_TIMEOUT;
    let map = shared.shard_map(deadline).await?;
    let peppers = shared.peppers(deadline).await?;
    let program = super::program(&map, program.as_str())?;
    let (mut rows, mut refused) = (Vec::with_capacity(batch.len()), Vec::new());
    for (index, sent) in batch.into_iter().enumerate() {
        if index % limits::REGISTER_ROWS_READ_AT_ONCE == 0 {
            tokio::task::yield_now().await;
        }
        let (line, update) = (sent.line, read(&sent, program));
        match row(
            shared,
            (program, peppers, map.view().cluster_version),
            sent.id,
            line,
            update,
        )? {
            Ok(row) => rows.push(row),
            Err(error) => refused.push(RefusedRow {
                line,
                field: error.field,
                message: error.why,
            }),
        }
    }
    let named = rows.iter().flat_map(|it: &Row| it.row.statement.sites());
    let unknown = own_sites::unknown(shared, named.collect()).await?;
    let names_unknown = |it: &mut Row| it.row.statement.sites().any(|it| unknown.contains(&it));
    refused.extend(rows.extract_if(.., names_unknown).map(|it| RefusedRow {
        line: it.row.line,
        field: "own_site".to_owned(),
        message: own_sites::UNKNOWN.to_owned(),
    }));
    refused.sort_by_key(|it| it.line);
    Ok(Checked { map, rows, refused })
}

/// The refusal of a row whose holder's record is set aside.
pub(super) fn set_aside(line: u64) -> RefusedRow {
    RefusedRow {
        line,
        field: "id".to_owned(),
        message: errors::SET_ASIDE.to_owned(),
    }
}

fn row(
    shared: &Shared,
    (program, peppers, version): (&Program, Peppers, ClusterVersion),
    id: Option<ClearId>,
    line: u64,
    update: Result<RowUpdate, FieldError>,
) -> Result<Result<Row, FieldError>, Status> {
    let wrong_id = |why: &str| {
        Ok(Err(FieldError {
            field: "id".to_owned(),
            why: why.to_owned(),
        }))
    };
    let is_listed = |id: &ClearId| program.id_scheme_names().any(|name| name == id.scheme);
    if id.as_ref().is_some_and(|id| !is_listed(id)) {
        return wrong_id("the program does not accept IDs of this scheme");
    }
    let person = shared.auth.person(id, program.id().as_str(), peppers);
    let person = match person.and_then(|person| person.refuse_mistyped().map(|()| person)) {
        Ok(person) => person,
        Err(status) if reason_of(&status) == Some(ErrorReason::InvalidCitizenId) => {
            return wrong_id(status.message());
        }
        Err(status) => return Err(status),
    };
    Ok(update.map(|update| Row {
        row: import::Row {
            citizen: person.citizen,
            line,
            statement: update.about(person.scheme_tag, version),
        },
        record: person.record,
    }))
}
