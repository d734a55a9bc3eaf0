//! Lists the records that were set aside, and rebuilds them.
//!
//! Operators see a holder only by the pseudonym of the audit log, never by the key. So a record is found by its name in the lists
//! of the shards.

use std::{pin::pin, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_gateway_access::{auth::Person, errors};
use quorate_gateway_api::{parse, service::Shared};
use quorate_link::ClearId;
use quorate_proto::{
    admin::{
        self, ListSetAsideRequest, ListSetAsideResponse, RebuildRecordsRequest,
        RebuildRecordsResponse,
    },
    audit::pseudonym_digits,
    command::CommandBody,
    ids::{CitizenKey, ProgramId, ShardId},
    query::Query,
    set_aside::{RecordName, SetAsideRecord},
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use super::report::Report;
use crate::{Responses, Unrecorded, limits, pages, read_shard};

/// The records that a request names.
enum Wanted {
    /// Those of a person, under both peppers.
    Person(Box<Person>),
    /// Those that the shards list. `None`: any.
    Listed {
        name: Option<String>,
        program: Option<ProgramId>,
    },
}

/// The records of all shards, page by page.
pub(super) async fn list(
    shared: &Arc<Shared>,
    _: ListSetAsideRequest,
    call: Unrecorded,
) -> Result<Responses<ListSetAsideResponse>, Status> {
    let report = Report::begin(shared, call, "all shards").await?;
    let pages = report.rows::<SetAsideRecord>(Query::SetAside);
    let pages = pages.map_ok(|(shard, rows)| {
        let records = rows.into_iter().map(|record| admin::SetAsideRecord {
            name: pseudonym_digits(&record.name.citizen),
            program: record.name.program.to_string(),
            shard: shard.get(),
            since: Some(timestamp(record.since_ms)),
            detail: record.why,
        });
        ListSetAsideResponse {
            records: records.collect(),
        }
    });
    Ok(pages.boxed())
}

pub(super) async fn rebuild(
    shared: &Shared,
    id: Option<ClearId>,
    request: RebuildRecordsRequest,
    call: Unrecorded,
) -> Result<RebuildRecordsResponse, Status> {
    let wanted = Wanted::read(shared, id, request, call.admitted.deadline).await?;
    let admitted = call.record(shared, &wanted.subject()).await?;
    let rebuilt = rebuild_wanted(shared, &wanted, admitted.deadline).await?;
    Ok(RebuildRecordsResponse { rebuilt })
}

/// Returns how many of the records were set aside.
async fn rebuild_wanted(
    shared: &Shared,
    wanted: &Wanted,
    deadline: Duration,
) -> Result<u64, Status> {
    let map = shared.shard_map(deadline).await?;
    let (name, program) = match wanted {
        Wanted::Person(person) => return rebuild_person(shared, &map, person, deadline).await,
        Wanted::Listed { name, program } => (name, program),
    };
    let is_wanted = |record: &RecordName| {
        let is_named = |name: &String| *name == pseudonym_digits(&record.citizen);
        name.as_ref().is_none_or(is_named) && program.is_none_or(|id| id == record.program)
    };
    let shards = map.shards().iter();
    let shards = shards.map(|info| rebuild_listed(shared, info.shard, &is_wanted, deadline));
    let shards: Vec<_> = shards.collect();
    // A shard that does not answer holds up no other.
    let mut results = stream::iter(shards).buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
    let (mut rebuilt, mut failure) = (0, None);
    while let Some(result) = results.next().await {
        match result {
            // All records of one name are in the same shard.
            Ok(count) if count > 0 && name.is_some() => return Ok(count),
            Ok(count) => rebuilt += count,
            Err(status) => failure = failure.or(Some(status)),
        }
    }
    // A shard that was split off meanwhile has not been asked.
    let is_whole = shared.shard_map(deadline).await?.has_same_ranges(&map);
    match failure {
        None if is_whole => Ok(rebuilt),
        Some(status) if rebuilt == 0 => Err(status),
        _ => Err(errors::partly_rebuilt(rebuilt)),
    }
}

impl Wanted {
    /// `id` was taken out of the request.
    async fn read(
        shared: &Shared,
        id: Option<ClearId>,
        request: RebuildRecordsRequest,
        deadline: Duration,
    ) -> Result<Self, Status> {
        let name = Some(request.name.to_ascii_lowercase()).filter(|it| !it.is_empty());
        let ways = [id.is_some(), name.is_some(), request.all];
        if ways.into_iter().filter(|is_used| *is_used).count() != 1 {
            let why = "give exactly one of a name, an ID and `all`";
            return Err(errors::invalid("name", why));
        }
        if id.is_some() {
            let person = shared.person(id, &request.program, deadline).await?;
            return Ok(Self::Person(Box::new(person)));
        }
        let is_name = |it: &String| it.len() == 16 && it.bytes().all(|it| it.is_ascii_hexdigit());
        if !name.as_ref().is_none_or(is_name) {
            // The text is not repeated: it may be an ID.
            let why = "the name of a record has 16 hexadecimal digits, as `quorate admin record list` shows it";
            return Err(errors::invalid("name", why));
        }
        let program = match &*request.program {
            "" => None,
            id => Some(parse::program(&*shared.shard_map(deadline).await?, id)?.id()),
        };
        Ok(Self::Listed { name, program })
    }

    /// For the audit log. One that starts with "person" is erased in time.
    fn subject(&self) -> String {
        let (name, program) = match self {
            Self::Person(person) => return super::subject(person),
            Self::Listed { name, program } => (name.as_ref(), program),
        };
        let whose = name.map_or("all that are set aside".to_owned(), |name| {
            format!("person {name}")
        });
        let program = program.map(|id| format!(" in program {id}"));
        whose + &program.unwrap_or_default()
    }
}

async fn rebuild_person(
    shared: &Shared,
    map: &ShardMap,
    person: &Person,
    deadline: Duration,
) -> Result<u64, Status> {
    let previous = map.view().peppers.and_then(|it| person.record.previous(it));
    let keys: Vec<CitizenKey> = previous.into_iter().chain([person.citizen]).collect();
    let mut rebuilt = 0;
    for citizen in keys {
        let record = RecordName::new(citizen, person.record.program);
        let owner = map.shard_at(citizen.position());
        let owner = owner.ok_or_else(|| errors::unavailable(shared.env()))?;
        let is_it = |listed: &RecordName| *listed == record;
        let listed = rebuild_listed(shared, owner.shard, &is_it, deadline).await?;
        if listed == 0 {
            // A check is refused as soon as it meets a contradiction, but only a command lists the record.
            rebuild_one(shared, record, deadline).await?;
        }
        rebuilt += listed;
    }
    Ok(rebuilt)
}

/// Rebuilds the wanted records of one shard, and counts them.
async fn rebuild_listed(
    shared: &Shared,
    shard: ShardId,
    is_wanted: &(impl Fn(&RecordName) -> bool + Sync),
    deadline: Duration,
) -> Result<u64, Status> {
    let mut pages = pin!(pages::all(|page| read_shard(
        shared,
        shard,
        Query::SetAside(page),
        deadline
    )));
    let mut rebuilt = 0;
    while let Some(records) = pages.try_next().await? {
        for SetAsideRecord { name, .. } in records {
            if is_wanted(&name) {
                rebuild_one(shared, name, deadline).await?;
                rebuilt += 1;
            }
        }
    }
    Ok(rebuilt)
}

async fn rebuild_one(
    shared: &Shared,
    record: RecordName,
    deadline: Duration,
) -> Result<(), Status> {
    let command = CommandBody::RebuildRecord(record);
    let written = shared.write::<()>(record.citizen, command, None, deadline);
    written.await.map(drop)
}
