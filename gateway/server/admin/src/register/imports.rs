//! Begins and lists numbered imports, and sets their guards. The shard of the audit log decides every step.
//!
//! Invariant: the digests of a file are keyed before they are stored or audited, because a short file could be guessed from them.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_gateway_view::directory::Target;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    actor,
    admin::{
        BeginImportRequest, BeginImportResponse, ImportGuards, ImportState, ListImportsRequest,
        ListImportsResponse, RegisterImport, SetImportGuardsRequest, SetImportGuardsResponse,
    },
    audit::POSITION,
    command::CommandBody,
    ids::ProgramId,
    limits::{IMPORT_BATCHES_MAX, IMPORT_DIALECT_BYTES_MAX, IMPORT_NAME_BYTES_MAX, PAGE_ROWS_MAX},
    program::Program,
    query::Query,
    register::{
        BatchDigest,
        import::{
            AdvanceImport, File, Guards, Import, Imports, ListImports, SetGuards, State, Step,
        },
    },
    time::{parse_date, timestamp},
};
use tonic::Status;

use crate::{Admitted, Unrecorded};

const KEEPER: Target = Target::Position(POSITION);

pub(crate) async fn begin(
    shared: &Shared,
    request: BeginImportRequest,
    call: Unrecorded,
) -> Result<BeginImportResponse, Status> {
    let map = shared.shard_map(call.admitted.deadline).await?;
    let program = super::program(&map, &request.program)?;
    let mut file = file(&request, program, latest_ms(shared, &call.admitted).await?)?;
    file.dialect
        .take_if(|_| !Feature::ImportDialects.is_on(&map));
    file.ends_unlisted = super::ends_unlisted(request.is_complete && request.ends_unlisted, &map);
    let file = keyed(shared, file, program.id(), request.approves, &call.admitted).await?;
    let complete = match (file.is_complete, file.ends_unlisted) {
        (false, _) => "",
        (true, None) => " complete",
        (true, Some(_)) => " complete, also for unlisted holders,",
    };
    let approving =
        (request.approves > 0).then(|| format!(", approving import {}", request.approves));
    let subject = format!(
        "program {}, a{complete} file of {}{}; sha256 {}, file {}",
        program.id(),
        request.dated,
        approving.unwrap_or_default(),
        HEXLOWER.encode(&file.sha256),
        file.name
    );
    let admitted = call.record(shared, &subject).await?;
    let step = Step::Begin(file);
    let import = advance(shared, program.id(), request.approves, step, &admitted).await?;
    let import = Some(to_message(&import, program));
    Ok(BeginImportResponse { import })
}

pub(crate) async fn list(
    shared: &Shared,
    request: ListImportsRequest,
    call: Unrecorded,
) -> Result<ListImportsResponse, Status> {
    let admitted = &call.admitted;
    // An auditor could otherwise test guessed files.
    let seeks_file = admitted.is_registrar && !request.file_sha256.is_empty();
    let sought = seeks_file
        .then(|| sha256(&request.file_sha256))
        .transpose()?;
    let map = shared.shard_map(admitted.deadline).await?;
    let named = Some(&request.program).filter(|it| !it.is_empty());
    let program = named.map(|id| super::program(&map, id)).transpose()?;
    let or_all = |number: u32, all: u32| if number == 0 { all } else { number.min(all) };
    let (through, rows_max) = (
        or_all(request.through, u32::MAX),
        or_all(request.limit, PAGE_ROWS_MAX),
    );
    let id = program.map(Program::id);
    let mut stored = read(shared, id, through, rows_max, admitted).await?;
    if let Some(plain) = sought {
        let keys = shared.auth.keys();
        for Import { file, .. } in &mut stored.imports {
            if keys.is_same_digest(&file.sha256, &plain) {
                file.sha256 = plain;
            }
        }
    }
    let imports = stored.imports.iter();
    let imports = imports.filter_map(|it| Some(to_message(it, program?)));
    Ok(ListImportsResponse {
        imports: imports.collect(),
        guards: Some(guards_to_message(stored.guards)),
        // Without it, the command of 1.2.0 would import a file and drop its own sites and next permits.
        accepts_additions: true,
        remembers_dialects: Feature::ImportDialects.is_on(&map),
    })
}

/// For the audit log.
fn describe_guards(request: &SetImportGuardsRequest) -> String {
    let parts = [
        request
            .approval_required
            .map(|it| format!("approval required: {it}")),
        request
            .mass_change_percent
            .map(|it| format!("mass change: {it} percent")),
        request
            .date_required
            .map(|it| format!("date required: {it}")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

pub(crate) async fn set_guards(
    shared: &Shared,
    request: SetImportGuardsRequest,
    call: Unrecorded,
) -> Result<SetImportGuardsResponse, Status> {
    let admitted = call.record(shared, &describe_guards(&request)).await?;
    if request.mass_change_percent > Some(100) {
        return Err(errors::invalid("mass_change_percent", "must be 0 to 100"));
    }
    let command = CommandBody::SetImportGuards(SetGuards {
        operator: admitted.actor.clone(),
        approval_required: request.approval_required,
        mass_change_percent: request.mass_change_percent.map(|it| it as u8),
        date_required: request.date_required,
    });
    let set = shared.write(KEEPER, command, None, admitted.deadline);
    let guards = Some(guards_to_message(set.await?.answer));
    Ok(SetImportGuardsResponse { guards })
}

/// The ledger's time, Unix milliseconds.
pub(super) async fn ledger_ms(shared: &Shared, admitted: &Admitted) -> Result<i64, Status> {
    Ok(read(shared, None, 0, 1, admitted).await?.now_ms)
}

/// The latest time that a file can have. The ledger of a rehearsal may be ahead of this machine.
pub(super) async fn latest_ms(shared: &Shared, admitted: &Admitted) -> Result<i64, Status> {
    let ledger_ms = ledger_ms(shared, admitted).await?;
    Ok(ledger_ms.max(shared.env().unix_ms()))
}

pub(super) async fn find(
    shared: &Shared,
    program: ProgramId,
    number: u32,
    admitted: &Admitted,
) -> Result<Import, Status> {
    let mut found = read(shared, Some(program), number, 1, admitted).await?;
    let found = found.imports.pop_if(|import| import.number == number);
    let why = || format!("program {program} has no import {number}");
    found.ok_or_else(|| errors::invalid("number", why()))
}

/// Returns the import after the step.
pub(super) async fn advance(
    shared: &Shared,
    program: ProgramId,
    number: u32,
    step: Step,
    admitted: &Admitted,
) -> Result<Import, Status> {
    let map = shared.shard_map(admitted.deadline).await?;
    let command = CommandBody::AdvanceImport(AdvanceImport {
        program,
        operator: admitted.actor.clone(),
        history: map.view().history(),
        number,
        step,
    });
    let advanced = shared.write::<Box<Import>>(KEEPER, command, None, admitted.deadline);
    Ok(*advanced.await?.answer)
}

pub(super) fn to_message(import: &Import, program: &Program) -> RegisterImport {
    let (state, cursor) = match import.state {
        State::AwaitsApproval => (ImportState::AwaitsApproval, None),
        State::Writing => (ImportState::Writing, None),
        State::Written => (ImportState::Written, None),
        State::Ending(cursor) => (ImportState::Ending, Some(cursor)),
        State::Done => (ImportState::Done, None),
        State::Undoing(cursor) => (ImportState::Undoing, Some(cursor)),
        State::Undone => (ImportState::Undone, None),
    };
    let (file, counts) = (&import.file, &import.counts);
    RegisterImport {
        number: import.number,
        state: state.into(),
        file_name: file.name.clone(),
        file_sha256: HEXLOWER.encode(&file.sha256),
        dated: super::day(program, file.dated_ms).to_string(),
        is_complete: file.is_complete,
        ends_unlisted: file.ends_unlisted.is_some(),
        dialect: file.dialect.clone().unwrap_or_default(),
        operator: actor::name(&import.operator).to_owned(),
        approver: name_of(import.approver.as_deref()),
        begun_at: Some(timestamp(import.begun_ms)),
        added: counts.added,
        changed: counts.changed,
        ended: counts.ended,
        unchanged: counts.unchanged,
        outdated: counts.outdated,
        refused: counts.refused,
        lacking: import.lacking,
        undone_by: name_of(import.undone_by.as_deref()),
        restored: import.restored,
        superseded: import.superseded,
        scanned_percent: cursor.map_or(0, |it| (it.position.get() / (u64::MAX / 100)) as u32),
    }
}

/// The guards, the ledger's time, and the last imports of a program up to the number `through`.
pub(super) async fn read(
    shared: &Shared,
    program: Option<ProgramId>,
    through: u32,
    rows_max: u32,
    admitted: &Admitted,
) -> Result<Imports, Status> {
    let query = ListImports {
        program,
        through,
        rows_max,
    };
    let read = shared.read(KEEPER, Query::Imports(query), admitted.deadline);
    Ok(read.await?.answer)
}

/// The file with keyed digests. The shard compares its content with that of the last import, which may be from before a new pepper.
async fn keyed(
    shared: &Shared,
    plain: File,
    program: ProgramId,
    approves: u32,
    admitted: &Admitted,
) -> Result<File, Status> {
    let last = read(shared, Some(program), u32::MAX, 1, admitted);
    let last = last.await?.imports.pop();
    let pepper = shared.peppers(admitted.deadline).await?.current;
    let keys = shared.auth.keys();
    let key = |digest: &[u8; 32]| {
        let keyed = keys.keyed_digest(pepper, digest);
        keyed.ok_or_else(|| errors::pepper_missing(pepper, shared.env()))
    };
    let continued = last.filter(|last| {
        // A finished import is not continued, and its digest may be plain, so it must not be stored again.
        (approves > 0 || !matches!(last.state, State::Done | State::Undone))
            && last.file.has_terms_of(&plain)
            && keys.is_same_digest(&last.file.content, &plain.content)
    });
    Ok(File {
        sha256: key(&plain.sha256)?,
        content: continued.map_or_else(|| key(&plain.content), |last| Ok(last.file.content))?,
        ..plain
    })
}

fn sha256(hex: &str) -> Result<[u8; 32], Status> {
    let bytes = HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok();
    let digest = bytes.and_then(|bytes| bytes.try_into().ok());
    digest.ok_or_else(|| errors::invalid("file_sha256", "must be 64 hexadecimal digits"))
}

/// With plain digests.
fn file(request: &BeginImportRequest, program: &Program, now_ms: i64) -> Result<File, Status> {
    let digests = &request.batch_digests;
    if !(1..=IMPORT_BATCHES_MAX).contains(&digests.len()) || digests.iter().any(|it| it.len() != 32)
    {
        let why = format!("an import has 1 to {IMPORT_BATCHES_MAX} digests of 32 bytes");
        return Err(errors::invalid("batch_digests", why));
    }
    if request.dialect.len() > IMPORT_DIALECT_BYTES_MAX {
        let why = format!("must have at most {IMPORT_DIALECT_BYTES_MAX} bytes");
        return Err(errors::invalid("dialect", why));
    }
    // A time in a file's name can look like an ID, which is no reason to refuse it.
    let name = parse::without_ids(&request.file_name);
    Ok(File {
        name: parse::line("file_name", &name, IMPORT_NAME_BYTES_MAX)?,
        sha256: sha256(&request.file_sha256)?,
        dated_ms: super::start_ms(parse_date(&request.dated), program, now_ms)?,
        is_complete: request.is_complete,
        ends_unlisted: None,
        batches: digests.len() as u32,
        content: BatchDigest::of_all(digests),
        dialect: Some(parse::without_ids(&request.dialect)).filter(|it| !it.is_empty()),
    })
}

/// Empty if there is no such operator.
fn name_of(operator: Option<&str>) -> String {
    operator.map_or("", actor::name).to_owned()
}

fn guards_to_message(guards: Guards) -> ImportGuards {
    ImportGuards {
        approval_required: guards.approval_required,
        lifting_proposed_by: name_of(guards.lifting_proposed_by.as_deref()),
        mass_change_percent: guards.mass_change_percent.into(),
        date_required: guards.date_required,
    }
}
