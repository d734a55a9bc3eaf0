//! Programs, and what their shadow rules would have decided.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::{answers, parse, service::Shared};
use quorate_gateway_router::nodes::SystemError;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    admin::{
        self, GetShadowCountsRequest, GetShadowCountsResponse, ListProgramsResponse,
        PutProgramRequest, PutProgramResponse, RemoveProgramResponse, SetDefaultProgramResponse,
    },
    cluster::{ProtectedChange, SettingChange, SystemOutcome},
    command::RecordSlip,
    counts::{ShadowCounts, ShadowRow},
    ids::RuleId,
    program::Program,
    query::Query,
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use super::{Admitted, awaited, changes};
use crate::limits;

/// What the audit log says that a request is about.
pub(super) fn subject(request: Option<&PutProgramRequest>) -> String {
    let program = request.and_then(|it| it.program.as_ref());
    format!("program {}", program.map_or("", |it| &it.id))
}

/// As [`put`], for a caller that may not know supplements, and would drop the stored one without noticing.
pub(super) async fn put_plain(
    shared: &Shared,
    request: PutProgramRequest,
    admitted: &Admitted,
) -> Result<PutProgramResponse, Status> {
    let map = shared.shard_map(admitted.deadline).await?;
    let id = request.program.as_ref().and_then(|it| it.id.parse().ok());
    let stored = id.and_then(|id| map.program(&id));
    if stored.and_then(Program::supplement).is_some() {
        let why = "the stored program has `own_site`, which this call would drop: use a quorate of the gateway's version, or \
                   the call PutSupplementedProgram";
        return Err(errors::invalid("program", why));
    }
    put(shared, request, None, admitted).await
}

/// Adds a program or its next version.
pub(super) async fn put(
    shared: &Shared,
    request: PutProgramRequest,
    supplement: Option<&admin::ProgramSupplement>,
    admitted: &Admitted,
) -> Result<PutProgramResponse, Status> {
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
    if program.erase_after_days.is_some() {
        parse::require_version(
            &map,
            Feature::ErasurePeriods.since(),
            "program.erase_after_days",
        )?;
    } else {
        // A client that does not know the field must not shorten the period.
        program.erase_after_days = stored.and_then(Program::erase_after_days).map(u32::from);
    }
    let mut program = Program::from_contract(program, supplement)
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
    id: &str,
    admitted: &Admitted,
) -> Result<SetDefaultProgramResponse, Status> {
    let before = shared.shard_map(admitted.deadline).await?;
    let program = parse::program(&before, id)?.id();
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
    id: &str,
    admitted: &Admitted,
) -> Result<RemoveProgramResponse, Status> {
    let before = shared.shard_map(admitted.deadline).await?;
    let mut removed = before.view().removed_programs.iter();
    if removed.any(|program| program.id().as_str() == id) {
        return Ok(RemoveProgramResponse::default());
    }
    let program = parse::program(&before, id)?.id();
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

/// Sends a command to the system shard, and waits for the view that contains its change. If the command is refused, the
/// error names `field`.
pub(super) async fn propose(
    shared: &Shared,
    command: &SettingChange,
    field: &str,
    deadline: Duration,
) -> Result<Arc<ShardMap>, Status> {
    let decided = decide(shared, command, field, deadline).await;
    decided.map(|(_, map)| map)
}

/// As [`propose`]. Also returns the outcome.
pub(super) async fn decide(
    shared: &Shared,
    command: &SettingChange,
    field: &str,
    deadline: Duration,
) -> Result<(SystemOutcome, Arc<ShardMap>), Status> {
    let directory = &shared.shards.directory;
    let time_left = || deadline.saturating_sub(shared.env().monotonic());
    let proposed = shared.shards.nodes.propose(command, time_left()).await;
    let outcome = proposed.map_err(|error| match error {
        SystemError::Refused(why) => errors::invalid(field, why),
        SystemError::Unavailable => errors::unavailable(shared.env()),
        SystemError::OutcomeUnknown => errors::outcome_unknown(None),
    })?;

    // It is recorded. The view with its version will arrive soon.
    loop {
        let seen = directory.revision();
        if let Some(map) = directory.view()
            && map.version() >= outcome.view_version
        {
            return Ok((outcome, map));
        }
        let changed = directory.changed_since(seen);
        if shared.env().timeout(time_left(), changed).await.is_err() {
            return Err(errors::outcome_unknown(None));
        }
    }
}

/// Every program, as far as this gateway knows.
pub(super) fn list(map: &ShardMap) -> ListProgramsResponse {
    ListProgramsResponse {
        programs: map.programs().iter().map(admin::Program::from).collect(),
        supplements: map
            .programs()
            .iter()
            .filter_map(Program::supplement)
            .collect(),
        default_program: default_id(map),
        sales_abandoned_before: map.view().sales_abandoned_before_ms.map(timestamp),
        last_removed_at: map
            .view()
            .removed_programs
            .last()
            .and_then(|it| it.to_draft().removed_at_ms)
            .map(timestamp),
        removed_programs: map
            .view()
            .removed_programs
            .iter()
            .map(admin::Program::from)
            .collect(),
    }
}

/// One version of a program. A shard that was unreachable for a while may have missed it, so shards are asked until one has it.
pub(super) async fn version(
    shared: &Shared,
    map: &ShardMap,
    request: &admin::GetProgramVersionRequest,
    deadline: Duration,
) -> Result<admin::GetProgramVersionResponse, Status> {
    let (present, version) = (parse::program(map, &request.program)?, request.version);
    let response = |program: Option<&Program>| admin::GetProgramVersionResponse {
        program: program.map(admin::Program::from),
        supplement: program.and_then(Program::supplement),
    };
    if version == present.version() {
        return Ok(response(Some(present)));
    }
    parse::require_version(map, Feature::ProgramHistory.since(), "version")?;
    let program = present.id();
    let query = Query::ProgramVersion { program, version };
    let shards: Vec<_> = map.shards().iter().map(|info| info.shard).collect();
    let ask = |shard| {
        let shards = &shared.shards;
        shards.read::<Option<Program>>(shard, &query, deadline)
    };
    let mut answers = stream::iter(shards)
        .map(ask)
        .buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
    let mut failure = None;
    while let Some(answered) = answers.next().await {
        match answered.map(|it| it.answer) {
            Ok(Some(found)) => return Ok(response(Some(&found))),
            Ok(None) => {}
            Err(error) => failure = Some(errors::call(error, None, shared.env())),
        }
    }
    failure.map_or_else(|| Ok(response(None)), Err)
}

/// Sums the counts of all shards. A shard that does not answer is missing from `shards_counted`.
pub(super) async fn shadow_counts(
    shared: &Shared,
    map: &ShardMap,
    request: &GetShadowCountsRequest,
    deadline: Duration,
) -> Result<GetShadowCountsResponse, Status> {
    let program = parse::program(map, &request.program)?.id();
    let query = Query::Shadow { program };
    let shards: Vec<_> = map.shards().iter().map(|info| info.shard).collect();
    let answers = stream::iter(shards)
        .map(|shard| {
            shared
                .shards
                .read::<Vec<ShadowRow>>(shard, &query, deadline)
        })
        .buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
    let answers: Vec<_> = answers.collect().await;
    let mut shards_counted = 0;
    let mut rules: BTreeMap<RuleId, ShadowCounts> = BTreeMap::new();
    for answered in answers.into_iter().flatten() {
        shards_counted += 1;
        for row in answered.answer {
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
