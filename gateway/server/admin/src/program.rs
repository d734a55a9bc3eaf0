//! Programs, and what their shadow rules would have decided.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{Stream, StreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::{answers, parse, service::Shared};
use quorate_proto::{
    admin::{
        self, GetProgramVersionRequest, GetProgramVersionResponse, GetShadowCountsRequest,
        GetShadowCountsResponse, ListProgramsResponse, PutProgramRequest, PutProgramResponse,
        RemoveProgramRequest, RemoveProgramResponse, SetDefaultProgramRequest,
        SetDefaultProgramResponse,
    },
    cluster::ProtectedChange,
    command::RecordSlip,
    counts::{ShadowCounts, ShadowRow},
    ids::RuleId,
    program::Program,
    query::{Answer, Query},
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use super::{Admitted, awaited, changes};
use crate::{Unrecorded, limits, shard_ids};

/// Adds a program or its next version.
pub(super) async fn put(
    shared: &Shared,
    request: PutProgramRequest,
    call: Unrecorded,
) -> Result<PutProgramResponse, Status> {
    let id = request.program.as_ref().map_or("", |program| &program.id);
    let admitted = &call.record(shared, &format!("program {id}")).await?;
    let mut program = request
        .program
        .ok_or_else(|| errors::invalid("program", "a program is required"))?;
    let map = shared.shard_map(admitted.deadline).await?;
    let stored = program.id.parse().ok().and_then(|id| map.program(&id));
    if program.id_schemes.is_empty() && program.id_scheme_definitions.is_empty() {
        let why =
            "a new program must name the IDs that give a right to its ration, such as \"KR-RRN\"";
        let stored = stored.ok_or_else(|| errors::invalid("program.id_schemes", why))?;
        let schemes = stored.id_schemes().iter();
        program.id_schemes = schemes.map(ToString::to_string).collect();
    }
    if program.erase_after_days.is_none() {
        // A client that does not know the field must not shorten the period.
        program.erase_after_days = stored.and_then(Program::erase_after_days).map(u32::from);
    }
    if request.supplement.is_none() && stored.and_then(Program::supplement).is_some() {
        let why = "the stored program has `own_site`, which a request without `supplement` would drop: use a quorate of the \
                   gateway's version";
        return Err(errors::invalid("program", why));
    }
    let supplement = request
        .supplement
        .filter(|supplement| !supplement.rules.is_empty());
    let mut program = Program::from_contract(program, supplement.as_ref())
        .map_err(|error| errors::invalid(&error.field, error.to_string()))?;
    if let Some(stored) = stored {
        program = program.without_rules_dropped_from(stored, shared.env().unix_ms());
    }
    let id = program.id();
    let version_in = |map: &ShardMap| map.program(&id).map_or(0, Program::version);
    let version_before = version_in(&map);
    let change = ProtectedChange::Program {
        program,
        expected_version: request.expected_version,
        immediate: request.immediate,
    };
    let map = changes::propose_protected(shared, &change, "program", admitted).await?;
    let version = version_in(&map);
    let awaits_approval = changes::awaited(&map, &change);
    Ok(PutProgramResponse {
        version,
        unchanged: version == version_before && awaits_approval == 0,
        awaits_approval,
    })
}

/// Chooses the program that is meant where none is named.
pub(super) async fn set_default(
    shared: &Shared,
    request: SetDefaultProgramRequest,
    call: Unrecorded,
) -> Result<SetDefaultProgramResponse, Status> {
    let subject = format!("program {}", request.program);
    let admitted = &call.record(shared, &subject).await?;
    let before = shared.shard_map(admitted.deadline).await?;
    let program = parse::program(&before, &request.program)?.id();
    let change = ProtectedChange::DefaultProgram { program };
    let map = changes::propose_protected(shared, &change, "program", admitted).await?;
    Ok(SetDefaultProgramResponse {
        previous: default_id(&before),
        awaits_approval: changes::awaited(&map, &change),
    })
}

/// Removes a program that has ended, unless one of its paper sales still waits for a decision.
pub(super) async fn remove(
    shared: &Shared,
    request: RemoveProgramRequest,
    call: Unrecorded,
) -> Result<RemoveProgramResponse, Status> {
    let subject = format!("program {}", request.program);
    let admitted = &call.record(shared, &subject).await?;
    let before = shared.shard_map(admitted.deadline).await?;
    let mut removed = before.view().removed_programs.iter();
    if removed.any(|program| program.id().as_str() == request.program) {
        return Ok(RemoveProgramResponse::default());
    }
    let program = parse::program(&before, &request.program)?.id();
    let is_its = |slip: &RecordSlip| slip.sale.program == program;
    let slips = awaited::find(shared, &before, is_its, admitted.deadline).await?;
    if !slips.is_empty() {
        let why = "paper sales of this program await confirmation: list them with `quorate admin report over-quota`, and \
                   confirm or reject each first";
        return Err(errors::invalid("program", why));
    }
    let change = ProtectedChange::RemoveProgram { program };
    let map = changes::propose_protected(shared, &change, "program", admitted).await?;
    Ok(RemoveProgramResponse {
        awaits_approval: changes::awaited(&map, &change),
    })
}

/// Empty if there is no program.
fn default_id(map: &ShardMap) -> String {
    let default = map.view().default_program();
    default.map(|it| it.id().to_string()).unwrap_or_default()
}

/// Every program, as far as this gateway knows.
pub(super) fn list(map: &ShardMap) -> ListProgramsResponse {
    let (programs, removed) = (map.programs(), &map.view().removed_programs);
    let removed_at_ms = removed
        .last()
        .and_then(|last| last.to_draft().removed_at_ms);
    ListProgramsResponse {
        programs: programs.iter().map(admin::Program::from).collect(),
        supplements: programs.iter().filter_map(Program::supplement).collect(),
        default_program: default_id(map),
        sales_abandoned_before: map.view().sales_abandoned_before_ms.map(timestamp),
        last_removed_at: removed_at_ms.map(timestamp),
        removed_programs: removed.iter().map(admin::Program::from).collect(),
    }
}

/// One version of a program. A shard that was unreachable for a while may have missed it, so shards are asked until one has it.
pub(super) async fn version(
    shared: &Shared,
    request: GetProgramVersionRequest,
    admitted: Admitted,
) -> Result<GetProgramVersionResponse, Status> {
    let map = &*shared.shard_map(admitted.deadline).await?;
    let (present, version) = (parse::program(map, &request.program)?, request.version);
    let response = |program: Option<&Program>| admin::GetProgramVersionResponse {
        program: program.map(admin::Program::from),
        supplement: program.and_then(Program::supplement),
    };
    if version == present.version() {
        return Ok(response(Some(present)));
    }

    let program = present.id();
    let query = Query::ProgramVersion { program, version };
    let mut answers = ask_all::<Option<Program>>(shared, map, &query, admitted.deadline);
    let mut failure = None;
    while let Some(answered) = answers.next().await {
        match answered {
            Ok(Some(found)) => return Ok(response(Some(&found))),
            Ok(None) => {}
            Err(status) => failure = Some(status),
        }
    }
    failure.map_or_else(|| Ok(response(None)), Err)
}

/// The answer of each data shard, in any order.
fn ask_all<T: TryFrom<Answer>>(
    shared: &Shared,
    map: &ShardMap,
    query: &Query,
    deadline: Duration,
) -> impl Stream<Item = Result<T, Status>> {
    let ask =
        move |shard| async move { Ok(shared.read(shard, query.clone(), deadline).await?.answer) };
    stream::iter(shard_ids(map))
        .map(ask)
        .buffer_unordered(limits::REPORT_SHARDS_AT_ONCE)
}

/// Sums the counts of all shards. A shard that does not answer is missing from `shards_counted`.
pub(super) async fn shadow_counts(
    shared: &Shared,
    request: GetShadowCountsRequest,
    call: Unrecorded,
) -> Result<GetShadowCountsResponse, Status> {
    let subject = format!("program {}", request.program);
    let admitted = call.record(shared, &subject).await?;
    let map = &*shared.shard_map(admitted.deadline).await?;
    let program = parse::program(map, &request.program)?.id();
    let query = Query::Shadow { program };
    let answers = ask_all::<Vec<ShadowRow>>(shared, map, &query, admitted.deadline);
    let answers: Vec<_> = answers.collect().await;
    let mut shards_counted = 0;
    let mut rules: BTreeMap<RuleId, ShadowCounts> = BTreeMap::new();
    for rows in answers.into_iter().flatten() {
        shards_counted += 1;
        for row in rows {
            rules.entry(row.rule).or_default().add(&row.counts);
        }
    }
    let rules = rules.into_iter().map(|(rule, counts)| admin::ShadowCounts {
        rule: rule.to_string(),
        evaluated: counts.evaluated,
        would_deny: answers::denial_counts(&counts.would_deny),
        would_grant: counts.would_grant,
    });
    Ok(GetShadowCountsResponse {
        rules: rules.collect(),
        shards_counted,
        shards_total: map.shards().len() as u32,
    })
}
