//! Walks over a register, for about a second with each call: to count it, to end the holders that a file lacks, or to undo an import.
//!
//! Invariants: the import remembers how far its walk is, so any gateway can continue it; no page is sent while this gateway rejects
//! terminals.

use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_gateway_view::directory::Target;
use quorate_proto::{
    admin::{
        ClassCount, CountRegisterRequest, CountRegisterResponse, EndLackingRequest,
        EndLackingResponse, FlaggedSlip, RegisterImport, UndoImportRequest, UndoImportResponse,
        count_register_request::Only,
    },
    command::CommandBody,
    ids::{ProgramId, RingPosition},
    limits::{CORRECTION_TEXT_BYTES_MAX, PAGE_ROWS_MAX},
    program::Program,
    query::Query,
    register::{
        import::{Cursor, Import, Stamp, State, Step},
        scan::{self, Job, Scan, Scanned},
        update::SchemeTag,
    },
    time::{parse_date, timestamp},
};
use tonic::Status;

use super::{
    super::{Admitted, Unrecorded},
    imports, sender,
};
use crate::limits;

#[derive(Clone, Copy)]
enum Mode {
    Count,
    Change,
}

pub(crate) async fn count(
    shared: &Shared,
    request: CountRegisterRequest,
    call: Unrecorded,
) -> Result<CountRegisterResponse, Status> {
    let admitted = &call.admitted;
    let map = shared.shard_map(admitted.deadline).await?;
    let program = super::program(&map, &request.program)?;
    let find = |number| imports::find(shared, program.id(), number, admitted);
    let job = match &request.only {
        None => Job::Count,
        Some(Only::EndableBy(dated)) => {
            let latest_ms = imports::latest_ms(shared, admitted).await?;
            let dated_ms = super::start_ms(parse_date(dated), program, latest_ms)?;
            let ends_unlisted = super::ends_unlisted(request.ends_unlisted, &map);
            Job::EndLacking(Stamp::planned(dated_ms, ends_unlisted))
        }
        Some(Only::LackingIn(number)) => Job::EndLacking(find(*number).await?.stamp()),
        Some(Only::UndoneWith(number)) => {
            let import = find(*number).await?;
            let others = imports::read(
                shared,
                Some(program.id()),
                u32::MAX,
                PAGE_ROWS_MAX,
                admitted,
            )
            .await?;
            let allowed =
                import.check_undo(&others.imports, map.view().cluster_version, others.now_ms);
            allowed.map_err(|why| errors::invalid("undone_with", why))?;
            Job::Undo(import.stamp())
        }
    };
    let scan = Scan {
        program: program.id(),
        from: RingPosition(request.from),
        job,
    };
    shared.admission.ensure_not_busy()?;
    let scanned = walk(shared, scan, Mode::Count, admitted).await?;
    let mut all_schemes = Scanned::default();
    for count in &scanned.classes {
        all_schemes.count(scan::ClassCount {
            scheme: None,
            ..*count
        });
    }
    let messages = |it: &Scanned| {
        it.classes
            .iter()
            .map(|count| to_message(count, program))
            .collect()
    };
    let slips = scanned.slips.iter().map(|it| FlaggedSlip {
        site_code: it.site.to_string(),
        request_id: it.request_id.to_string(),
        sold_at: Some(timestamp(it.sold_at_ms)),
    });
    Ok(CountRegisterResponse {
        next: scanned.next.map_or(0, RingPosition::get),
        classes: messages(&all_schemes),
        classes_by_scheme: messages(&scanned),
        flagged_slips: slips.collect(),
        superseded: scanned.superseded,
        previous_rows: scanned.frozen,
        previous_found: scanned.frozen_found,
        copied_rows: scanned.copied,
    })
}

pub(crate) async fn end_lacking(
    shared: &Shared,
    request: EndLackingRequest,
    call: Unrecorded,
) -> Result<EndLackingResponse, Status> {
    let import = (&*request.program, request.number);
    let import = Some(work(shared, import, Step::EndLacking, "", call).await?);
    Ok(EndLackingResponse { import })
}

pub(crate) async fn undo(
    shared: &Shared,
    request: UndoImportRequest,
    call: Unrecorded,
) -> Result<UndoImportResponse, Status> {
    let reason = parse::line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let import = (&*request.program, request.number);
    let import = Some(work(shared, import, Step::Undo, &reason, call).await?);
    Ok(UndoImportResponse { import })
}

/// Begins the walk of this step unless it is under way, and continues it.
async fn work(
    shared: &Shared,
    (program, number): (&str, u32),
    step: Step,
    reason: &str,
    call: Unrecorded,
) -> Result<RegisterImport, Status> {
    let map = shared.shard_map(call.admitted.deadline).await?;
    let program = super::program(&map, program)?;
    let id = program.id();
    let mut import = imports::find(shared, id, number, &call.admitted).await?;
    let is_under_way = matches!(
        (&step, import.state),
        (Step::EndLacking, State::Ending(_)) | (Step::Undo, State::Undoing(_))
    );
    let admitted = if is_under_way {
        call.admitted
    } else {
        let colon = if reason.is_empty() { "" } else { ": " };
        let subject = format!("program {id}, import {number}{colon}{reason}");
        let admitted = call.record(shared, &subject).await?;
        import = imports::advance(shared, id, number, step.clone(), &admitted).await?;
        admitted
    };
    let (cursor, job) = match (step, import.state) {
        (Step::EndLacking, State::Ending(cursor)) => {
            let now_ms = imports::ledger_ms(shared, &admitted).await?;
            let open = import.check_open(map.view().history(), now_ms);
            open.map_err(|why| errors::invalid("number", why))?;
            (cursor, Job::EndLacking(import.stamp()))
        }
        (Step::Undo, State::Undoing(cursor)) => (cursor, Job::Undo(import.stamp())),
        _ => return Ok(imports::to_message(&import, program)),
    };
    if shared.admission.ensure_not_busy().is_ok() {
        import = change(shared, id, &import, (cursor, job), &admitted).await?;
    } else {
        shared.env().sleep(limits::REGISTER_PAUSE).await;
    }
    Ok(imports::to_message(&import, program))
}

/// Changes the next pages, and notes that in the import.
async fn change(
    shared: &Shared,
    program: ProgramId,
    import: &Import,
    (cursor, job): (Cursor, Job),
    admitted: &Admitted,
) -> Result<Import, Status> {
    let from = cursor.position;
    let scanned = walk(shared, Scan { program, from, job }, Mode::Change, admitted).await?;
    let has_two_peppers = shared.peppers(admitted.deadline).await?.previous.is_some();
    let step = Step::Scanned {
        from: import.state,
        next: cursor.after(scanned.next, has_two_peppers),
        rows: scanned.holders(),
        superseded: scanned.superseded,
    };
    imports::advance(shared, program, import.number, step, admitted).await
}

/// One page or more. It leaves the call time to answer.
async fn walk(
    shared: &Shared,
    mut scan: Scan,
    mode: Mode,
    admitted: &Admitted,
) -> Result<Scanned, Status> {
    let (env, deadline) = (shared.env(), admitted.deadline);
    let until = super::super::deferred::step_deadline(shared, limits::REGISTER_SCAN_TIME, deadline);
    let mut scanned = Scanned::default();
    loop {
        let (target, started) = (Target::Position(scan.from), env.monotonic());
        let (query, command) = (Query::ScanRegister(scan), CommandBody::ScanRegister(scan));
        let page = match mode {
            Mode::Count => shared.read(target, query, deadline).await,
            Mode::Change => shared.write(target, command, None, deadline).await,
        };
        scanned.add(page?.answer);
        match scanned.next {
            Some(next) if env.monotonic() < until && shared.admission.ensure_not_busy().is_ok() => {
                scan.from = next;
            }
            _ => return Ok(scanned),
        }
        sender::rest_if_slow(shared, started).await;
    }
}

fn to_message(count: &scan::ClassCount, program: &Program) -> ClassCount {
    let name = |tag| {
        program
            .id_scheme_names()
            .find(|it| SchemeTag::of(it) == tag)
            .unwrap_or("?")
    };
    ClassCount {
        id_scheme: count.scheme.map_or("", name).to_owned(),
        class: count.class.to_string(),
        becomes: count.becomes.to_string(),
        holders: count.holders,
        members: count.members,
        held: count.held,
        not_begun: count.not_begun,
    }
}
