//! One holder: their row of the register and their hold, their limits and denials, and their cards.

use std::time::Duration;

use jiff::civil::Date;
use prost_types::Timestamp;
use quorate_gateway_access::{auth::Person, errors};
use quorate_gateway_api::{
    answers,
    card_serial::KnownCards,
    parse,
    service::{Shared, holders},
};
use quorate_gateway_router::dispatch::Answered;
use quorate_link::ClearId;
use quorate_proto::{
    admin::{
        BlockCardsRequest, BlockCardsResponse, CorrectRegisterRowRequest,
        CorrectRegisterRowResponse, DeniedSale, GetHolderRequest, GetHolderResponse, RegisterRow,
        SetHoldRequest, SetHoldResponse,
    },
    command::CommandBody,
    desk::DeskAction,
    ids::{CitizenKey, SiteCode},
    limits::{CORRECTION_TEXT_BYTES_MAX, TIME_MS_MAX},
    program::Program,
    query::Query,
    register::{
        self, BlockCards, Entitlement, Hold, HolderAnswer, RowChange, RowOutcome,
        update::{CorrectRow, RowUpdate, SetHold},
    },
    time::{timestamp, unix_ms},
};
use tonic::Status;

use super::{
    Admitted, Unrecorded,
    desk::{self, Work},
    register::{day, own_sites},
    subject,
};

pub(super) async fn get(
    shared: &Shared,
    id: Option<ClearId>,
    request: GetHolderRequest,
    call: Unrecorded,
) -> Result<GetHolderResponse, Status> {
    let person = &call.person(shared, id, &request.program).await?;
    let admitted = &desk::record(shared, call, DeskAction::Lookup, &subject(person)).await?;
    let Answered { answer, position } = find(shared, person, admitted.deadline).await?;
    let map = shared.shard_map(admitted.deadline).await?;
    let program = parse::program(&map, person.record.program.as_str())?;
    let reader = shared.reader(program.id(), None);
    let mut balance = None;
    // A mistyped number can buy nothing, but the help desk must still see what was sold under it.
    if person.refuse_mistyped().is_ok() {
        balance = Some(holders::balance(shared, person, admitted.deadline).await?);
    }
    let denied = |denial: register::DeniedSale| {
        let lines = denial.lines.iter().copied();
        let verdict = Answered {
            answer: denial.verdict,
            position,
        };
        DeniedSale {
            request_id: denial.request_id.to_string(),
            site_code: denial.site_code.to_string(),
            lines: lines
                .clone()
                .map(|it| program.line(it.product, it.quantity.get()))
                .collect(),
            verdict: Some(answers::verdict(verdict, lines, &reader, &[])),
        }
    };
    Ok(GetHolderResponse {
        row: answer.row.map(|row| shown(&row, program, answer.now_ms)),
        holder_class: answer.class.to_string(),
        rule_version: answer.rule.map(|it| it.to_string()).unwrap_or_default(),
        standings: answers::standings(&answer.standings, None, answer.rule, program),
        denials: answer.denials.into_iter().map(denied).collect(),
        read_at: Some(timestamp(answer.now_ms)),
        balance,
    })
}

/// A row as of this instant, Unix milliseconds. Callers who know of no next permit then still see the one that counts.
fn shown(row: &register::RegisterRow, program: &Program, now_ms: i64) -> RegisterRow {
    (&row.as_of(day(program, now_ms))).into()
}

/// For the audit log.
fn describe(update: &RowUpdate) -> String {
    let row = &update.values;
    let parts = [
        row.from.map(|date| format!(" from {date}")),
        row.until.map(|date| format!(" until {date}")),
        row.then.map(|class| format!(", then {class}")),
        row.reference
            .map(|_| ", with a reference for the feed".to_owned()),
        (!update.omits(RowUpdate::MEMBERS)).then(|| format!(", members {}", row.members)),
        row.site.map(|site| format!(", own site {site}")),
        row.next
            .map(|next| format!(", class {} from {}", next.class, next.from)),
    ];
    let parts: String = parts.into_iter().flatten().collect();
    format!("class {}{parts}", row.class)
}

pub(super) async fn correct(
    shared: &Shared,
    id: Option<ClearId>,
    request: CorrectRegisterRowRequest,
    call: Unrecorded,
) -> Result<CorrectRegisterRowResponse, Status> {
    let deadline = call.admitted.deadline;
    let person = shared.person(id, &request.program, deadline).await?;
    parse::line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let decided_ms = decided_ms(request.decided_at)?;
    let map = shared.shard_map(deadline).await?;
    let program = super::register::program(&map, &request.program)?;
    let values = request.values.unwrap_or_default();
    let update =
        RowUpdate::read_with(&values, request.additions.as_ref(), program).map_err(|error| {
            let is_added = matches!(&*error.field, "own_site" | "next_permit");
            let part = if is_added { "additions" } else { "values" };
            errors::invalid(&format!("{part}.{}", error.field), error.to_string())
        })?;
    if !own_sites::unknown(shared, update.sites().collect())
        .await?
        .is_empty()
    {
        return Err(errors::invalid("additions.own_site", own_sites::UNKNOWN));
    }
    refuse_useless_row(shared, &person, &update, deadline).await?;
    let (who, what) = (subject(&person), describe(&update));
    let about = format!("{who}, {what}: {}", request.reason);
    let admitted = call.record(shared, &about).await?;
    count_row(shared, &person, &update, &admitted).await?;
    let command = |citizen| {
        CommandBody::CorrectRow(CorrectRow {
            citizen,
            program: person.record.program,
            statement: update.about(person.scheme_tag, map.view().cluster_version),
            decided_ms,
        })
    };
    let outcome = change(shared, &person, command, deadline).await?;
    Ok(CorrectRegisterRowResponse {
        row: Some(shown(&outcome.row, program, shared.snapshot.now_ms())),
        is_outdated: outcome.change == RowChange::Outdated,
    })
}

pub(super) async fn set_hold(
    shared: &Shared,
    id: Option<ClearId>,
    request: SetHoldRequest,
    call: Unrecorded,
) -> Result<SetHoldResponse, Status> {
    let deadline = call.admitted.deadline;
    let person = shared.person(id, &request.program, deadline).await?;
    let reason = parse::required_line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let ordered_ms = if request.is_held && request.decided_at.is_none() {
        // An operator who has used up their look-ups knows neither the ledger's time nor the last order.
        let found = find(shared, &person, deadline).await?.answer;
        let last = found.row.and_then(|row| row.hold);
        last.map_or(found.now_ms, |last| found.now_ms.max(last.ordered_ms + 1))
    } else {
        decided_ms(request.decided_at)?
    };
    let hold = Hold::new(request.is_held, ordered_ms);
    let map = shared.shard_map(deadline).await?;
    let program = super::register::program(&map, &request.program)?;
    let what = if hold.is_held { "on hold" } else { "released" };
    let about = format!("{}, {what}: {reason}", subject(&person));
    let admitted = call.record(shared, &about).await?;
    if !hold.is_held {
        // The guards apply also without a hold, because a release outranks the holds that were ordered before it.
        let row = find(shared, &person, deadline).await?.answer.row;
        let count = u32::from(row.is_some_and(|it| it.is_held()));
        let release = format!("{}, holds: {count}", subject(&person));
        let work = Work {
            count,
            ..Work::new(DeskAction::Release, &release)
        };
        work.begin(shared, &admitted).await?;
    }
    let command = |citizen| {
        CommandBody::SetHold(SetHold {
            citizen,
            program: person.record.program,
            hold,
        })
    };
    let outcome = change(shared, &person, command, deadline).await?;
    Ok(SetHoldResponse {
        row: Some(shown(&outcome.row, program, shared.snapshot.now_ms())),
        is_outdated: outcome.change == RowChange::Outdated,
    })
}

/// Refuses a new row for a mistyped ID, and a move to a closed site. A row that already has such a fault can still be corrected.
async fn refuse_useless_row(
    shared: &Shared,
    person: &Person,
    update: &RowUpdate,
    deadline: Duration,
) -> Result<(), Status> {
    let is_closed = |site: &SiteCode| shared.is_closed(site);
    let mut closed: Vec<_> = update.sites().filter(is_closed).collect();
    if closed.is_empty() && person.refuse_mistyped().is_ok() {
        return Ok(());
    }
    match find(shared, person, deadline).await?.answer.row {
        Some(row) => {
            let stored = RowUpdate::of(row.entitlement);
            closed.retain(|site| stored.sites().all(|own| own != *site));
        }
        None => person.refuse_mistyped()?,
    }
    if !closed.is_empty() {
        let why = "this site is closed, so the holder could not buy there";
        return Err(errors::invalid("additions.own_site", why));
    }
    Ok(())
}

/// Counts that an operator sets the row of a holder.
async fn count_row(
    shared: &Shared,
    person: &Person,
    update: &RowUpdate,
    admitted: &Admitted,
) -> Result<(), Status> {
    let map = shared.shard_map(admitted.deadline).await?;
    let found = find(shared, person, admitted.deadline).await?.answer;
    let program = parse::program(&map, person.record.program.as_str())?;
    let today = parse::dates::date_at(found.now_ms, program.zone()).unwrap_or(Date::MAX);
    // A hold or a blocked card alone does not put a holder into the register.
    let stored = found.row.filter(|it| it.dated_ms.is_some());
    let is_new = stored.is_none_or(|row| revives(&row.entitlement, update, today));
    let action = if is_new {
        DeskAction::NewRow
    } else {
        DeskAction::ChangedRow
    };
    Work::new(action, &subject(person))
        .begin(shared, admitted)
        .await
}

/// Whether an update gives a ration to a holder whose row gives none any more: a class, or more members than a holder without a row has.
fn revives(stored: &Entitlement, update: &RowUpdate, today: Date) -> bool {
    let stated = update.applied_to(stored, today);
    let grows_on = |day| stored.members_on(day) == 1 && stated.members_on(day) > 1;
    let gets_members = stated.days_from(today).any(grows_on);
    stored.last_day() < today && (stated.last_day() >= today || gets_members)
}

fn decided_ms(time: Option<Timestamp>) -> Result<i64, Status> {
    let decided_ms = time.as_ref().and_then(unix_ms);
    let decided_ms = decided_ms.filter(|it| (0..=TIME_MS_MAX).contains(it));
    decided_ms.ok_or_else(|| errors::invalid("decided_at", "a time after 1970 is required"))
}

pub(super) async fn block_cards(
    shared: &Shared,
    person: &Person,
    request: &BlockCardsRequest,
    admitted: &Admitted,
) -> Result<BlockCardsResponse, Status> {
    parse::line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let map = shared.shard_map(admitted.deadline).await?;
    if parse::program(&map, &request.program)?.cards().is_none() {
        return Err(errors::invalid("program", "the program has no cards"));
    }
    let found = find(shared, person, admitted.deadline).await?.answer;
    // Read again: a repaired shard answers only once the view has its repair.
    let map = shared.shard_map(admitted.deadline).await?;
    let cards = KnownCards {
        valid_from: found.row.unwrap_or_default().card_serial,
        shown: person.card_serial,
        may_have_lost_blocks: map.view().may_have_lost_writes(),
        now_ms: found.now_ms,
    };
    let below_serial = cards.block_below(request.below_serial).map_err(|unused| {
        let why = format!("no card has been issued with a serial of {unused} or more");
        errors::invalid("below_serial", why)
    })?;
    let command = |citizen| {
        CommandBody::BlockCards(BlockCards {
            citizen,
            program: person.record.program,
            below_serial,
        })
    };
    let row = change(shared, person, command, admitted.deadline)
        .await?
        .row;
    let program = parse::program(&map, &request.program)?;
    Ok(BlockCardsResponse {
        row: Some(shown(&row, program, found.now_ms)),
    })
}

pub(super) async fn find(
    shared: &Shared,
    person: &Person,
    deadline: Duration,
) -> Result<Answered<HolderAnswer>, Status> {
    let query = |citizen| Query::Holder {
        citizen,
        program: person.record.program,
        claims: person.claims,
    };
    shared.read_about(person, query, deadline).await
}

async fn change(
    shared: &Shared,
    person: &Person,
    command: impl Fn(CitizenKey) -> CommandBody,
    deadline: Duration,
) -> Result<RowOutcome, Status> {
    let changed = shared
        .shards
        .write_about::<RowOutcome>(&person.record, command, deadline)
        .await;
    let changed = changed.map_err(|error| errors::call(error, None, shared.env()))?;
    Ok(changed.answer)
}
