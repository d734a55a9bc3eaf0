//! Applies the commands of one batch, in order, at one instant.

use std::rc::Rc;

use quorate_proto::{
    command::{Batch, Command, CommandBody},
    ids::{ClusterVersion, Epoch, ShardId},
    outcome::{CommandError, CommandErrorKind, Outcome},
    program::Program,
    ring::RingRange,
};

use super::{
    errors::{Undecided, answered},
    holder::{earlier, pepper, read_ahead::ReadAhead, set_aside},
    register::{self, imports},
    reports::{audit, desk, feed},
    rows::{self, KnownProgram},
    sales::{grant, sale, settle, slip, unconfirmed, void},
    sites::{acceptance, books, deliver, devices, fleet, profile, sessions, stock},
    step::Step,
    upkeep::{clock, merge, repair, restore, split, sweep},
};
use crate::{error::CoreError, keys, state::Overlay};

/// Decides every command of a batch, by the version of its log entry. Outcomes are in the order of the commands; the writes
/// are in the overlay. A command whose outcome is an error wrote nothing.
///
/// # Errors
/// The state cannot be read, is damaged, or the time is beyond the calendar. The overlay must then be discarded.
pub fn apply_batch(
    overlay: &mut Overlay<'_>,
    shard: ShardId,
    version: ClusterVersion,
    batch: &Batch,
) -> Result<Vec<Outcome>, CoreError> {
    apply_entry(overlay, shard, version, batch, true)
}

/// As [`apply_batch`] and with the same writes, for a replica that answers nobody. Its verdicts list no sales, which saves reading them.
///
/// # Errors
/// See [`apply_batch`].
pub fn apply_batch_unanswered(
    overlay: &mut Overlay<'_>,
    shard: ShardId,
    version: ClusterVersion,
    batch: &Batch,
) -> Result<Vec<Outcome>, CoreError> {
    apply_entry(overlay, shard, version, batch, false)
}

fn apply_entry(
    overlay: &mut Overlay<'_>,
    shard: ShardId,
    version: ClusterVersion,
    batch: &Batch,
    is_answered: bool,
) -> Result<Vec<Outcome>, CoreError> {
    // Each further attempt has set one more record aside, so the loop ends.
    loop {
        let state = ReadAhead::new(&*overlay, batch);
        let mut attempt = Overlay::new(&state);
        let mut step = Step::new(&mut attempt, shard, version, batch.time_ms)?;
        step.is_answered = is_answered;
        let (sets_aside, now_ms) = (step.facts.sets_bad_records_aside(), step.now_ms);
        match apply_all(step, batch) {
            Ok(outcomes) => {
                let writes = attempt.into_writes();
                overlay.extend(writes);
                return Ok(outcomes);
            }
            Err(CoreError::BadRecord { key, why }) if sets_aside => {
                set_aside::set_aside(overlay, key, why, now_ms)?;
            }
            Err(error) => return Err(error),
        }
    }
}

fn apply_all(mut step: Step<'_, '_>, batch: &Batch) -> Result<Vec<Outcome>, CoreError> {
    let was_frozen = step.facts.frozen.is_some();
    let mut outcomes = Vec::with_capacity(batch.commands.len());
    for command in &batch.commands {
        outcomes.push(answered(apply(&mut step, command), Outcome::Error)?);
    }
    // Not even the clock moves: nodes merge their replicas at different entries, and must get the same state.
    if !was_frozen || step.facts.frozen.is_none() {
        step.finish()?;
    }
    Ok(outcomes)
}

fn apply(step: &mut Step<'_, '_>, command: &Command) -> Result<Outcome, Undecided> {
    let adopts_range = matches!(command.body, CommandBody::AdoptRange { .. });
    if !adopts_range && command.epoch != Epoch(0) && command.epoch != step.facts.epoch {
        return Err(wrong_epoch(command.epoch, step.facts.epoch).into());
    }
    if step.facts.is_being_restored() {
        restore::check_meanwhile(&command.body)?;
    }
    step.facts.check_refilled(Some(&command.body))?;
    step.facts.check_not_frozen(Some(&command.body))?;
    match &command.body {
        CommandBody::RecordSale(command) => sale::record(step, command),
        CommandBody::RecordSlip(command) => slip::record(step, command, slip::Late::Rejected),
        CommandBody::RecordLateSlip(command) => slip::record(step, command, slip::Late::Accepted),
        CommandBody::ReviewListedSlip(command) => unconfirmed::review_listed(step, command),
        CommandBody::Sweep { elapsed_ms } => sweep::sweep(step, *elapsed_ms),
        CommandBody::VoidSale(command) => void::void(step, command),
        CommandBody::ReviewLargeSale(command) => unconfirmed::review(step, command),
        CommandBody::PutSites(profiles) => profile::put_sites(step, profiles),
        CommandBody::PutDevice(command) => profile::put_device(step, command),
        CommandBody::PutProgram(program) => put_program(step, program),
        CommandBody::Checkpoint { .. } => Ok(Outcome::Done),
        CommandBody::AdoptRange { range, epoch } => adopt_range(step, *range, *epoch),
        CommandBody::ChangeStock { site_code, change } => stock::change(step, site_code, change),
        CommandBody::SuspendSite {
            site_code,
            suspended,
            closed,
        } => profile::suspend(step, site_code, *suspended, *closed),
        CommandBody::DeliverStock(command) => deliver::deliver(step, command),
        CommandBody::AcknowledgeOutbox { seq } => Ok(deliver::acknowledge(step, step.shard, *seq)),
        CommandBody::AcknowledgeInherited { source, seq } => {
            Ok(deliver::acknowledge(step, *source, *seq))
        }
        CommandBody::CountSession(command) => sessions::count(step, command),
        CommandBody::ForgetSessions { site_code } => sessions::forget(step, site_code),
        CommandBody::SetClockBack(command) => Ok(clock::set_back(step, command)?),
        CommandBody::RevokeDevice(command) => devices::revoke(step, command),
        CommandBody::AcceptDeviceSlips(command) => devices::accept_slips(step, command),
        CommandBody::BlockKey { public_key } => devices::block_key(step, public_key),
        CommandBody::IssueCodes(command) => fleet::issue(step, command),
        CommandBody::WithdrawCodes(command) => fleet::withdraw(step, command),
        CommandBody::RecordAction(action) => audit::record(step, action),
        CommandBody::Restore(command) => restore::restore(step, command),
        CommandBody::Reopen(command) => Ok(repair::reopen(step, command)?),
        CommandBody::Refill(command) => repair::refill(step, command),
        CommandBody::RewindOutbox { repairs } => Ok(repair::rewind_outbox(step, *repairs)?),
        CommandBody::Split(command) => split::split(step, *command),
        CommandBody::Freeze(command) => merge::freeze(step, command),
        CommandBody::FollowPeppers(peppers) => pepper::follow(step, *peppers),
        CommandBody::CopyRecord(command) => pepper::copy(step, command),
        CommandBody::CountChecks(denied) => {
            step.tallies.add_checks(denied);
            Ok(Outcome::Done)
        }
        CommandBody::UnlistSlip(command) => unconfirmed::unlist(step, command),
        CommandBody::SettleSale(command) => settle::settle(step, command),
        CommandBody::SetRegisterRow(command) => register::set(step, command),
        CommandBody::ImportRegisterRows(command) => register::import(step, command),
        CommandBody::BlockCards(command) => register::block_cards(step, command),
        CommandBody::CorrectRow(command) => register::correct(step, command),
        CommandBody::SetHold(command) => register::set_hold(step, command),
        CommandBody::PortalCall(call) => register::portal::decide(step, call),
        CommandBody::GiveGrant(command) => grant::give(step, command),
        CommandBody::ImportRows(command) => register::numbered::write(step, command),
        CommandBody::ScanRegister(scan) => register::scan::change(step, scan),
        CommandBody::AdvanceImport(command) => imports::advance(step, command),
        CommandBody::SetImportGuards(command) => imports::set_guards(step, command),
        CommandBody::SetFeed { is_on } => feed::switch(step, *is_on),
        CommandBody::AcceptStock(command) => acceptance::accept(step, command),
        CommandBody::CountDeskWork(work) => desk::count(step, work),
        CommandBody::RebuildRecord(name) => set_aside::rebuild(step, name),
    }
}

/// Ignores a program that is not newer. The system shard has checked each version against the one before; a shard may skip
/// versions, and those may have dropped rules.
fn put_program(step: &mut Step<'_, '_>, program: &Program) -> Result<Outcome, Undecided> {
    let id = program.id();
    let may_drop_rules = step.facts.allows_dropped_rules();
    let replaces = |stored: &KnownProgram| {
        let stored = &stored.program;
        program.supersedes(stored) && (may_drop_rules || stored.check_successor(program).is_ok())
    };
    let stored = step.program_or_removed(&id)?;
    if stored.as_deref().is_none_or(replaces) {
        let earlier = stored.filter(|it| it.program.version() < program.version());
        if let Some(earlier) = earlier.filter(|_| step.facts.keeps_earlier_programs()) {
            earlier::note_program(step, &earlier.program)?;
        }
        let known = KnownProgram::new(program.clone());
        books::notes::keep_closed(step, &known)?;
        rows::store(step.overlay, keys::program(step.shard, &id), program);
        step.programs.insert(id, Rc::new(known));
        if program.is_removed() {
            sweep::remove_program(step, &id)?;
        }
    }
    Ok(Outcome::Done)
}

fn adopt_range(
    step: &mut Step<'_, '_>,
    range: RingRange,
    epoch: Epoch,
) -> Result<Outcome, Undecided> {
    let facts = &mut step.facts;
    match facts.range {
        None => {
            facts.range = Some(range);
            facts.epoch = epoch;
        }
        Some(adopted) if adopted == range && facts.epoch == epoch => {}
        Some(_) => return Err(wrong_epoch(epoch, facts.epoch).into()),
    }
    Ok(Outcome::Done)
}

fn wrong_epoch(asked: Epoch, current: Epoch) -> CommandError {
    let detail = format!("this shard is at epoch {current}, the command at {asked}");
    CommandError::new(CommandErrorKind::WrongShard, detail)
}
