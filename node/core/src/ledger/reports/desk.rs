//! Counts the work of the help desk by operator and day, in the shard of the audit log.
//!
//! Invariant: work is counted before it is done, so calls at several gateways cannot exceed a budget together.

use quorate_proto::{
    actor,
    audit::{OperatorAction, POSITION},
    desk::{CountDeskWork, DeskAction, DeskDay, DeskOutcome},
    outcome::Outcome,
    query::{Page, PageRequest},
    time::LocalDay,
};

use super::{audit, portal_days};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_owner, unknown_program},
        facts::ShardMeta,
        reports, rows,
        step::Step,
    },
    limits,
    state::StateReader,
};

/// Counts one piece of work, refuses it, or takes it back.
pub(crate) fn count(step: &mut Step<'_, '_>, work: &CountDeskWork) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, POSITION)?;
    let known = step.program_or_removed(&work.calendar)?;
    let day = known
        .ok_or_else(|| unknown_program(&work.calendar))?
        .calendar
        .day(step.now_ms)?
        .number;
    let (day_key, work_key) = (
        keys::desk_day(day, actor::identity(&work.operator)),
        keys::desk_work(day, work.fingerprint),
    );
    let stored = rows::load(&*step.overlay, &day_key)?;
    let mut done = stored.unwrap_or_else(|| DeskDay::new(day, &work.operator));
    let is_counted = rows::load::<DeskAction>(&*step.overlay, &work_key)?.is_some();
    let mut outcome = DeskOutcome::Allowed;
    match (work.is_withdrawn, is_counted) {
        (true, true) => {
            step.overlay.delete(work_key);
            change(&mut done, work, u64::saturating_sub);
        }
        (false, _) if work.budget == Some(0) || (!is_counted && is_used_up(&done, work)) => {
            done.refused += 1;
            outcome = DeskOutcome::OverBudget;
            let subject = format!(
                "{}: stopped by a guard of the help desk",
                work.action.budget_name()
            );
            audit::append(
                step,
                step.now_ms,
                OperatorAction::new(actor::name(&work.operator), "refused", &subject),
            )?;
        }
        (false, false) => {
            rows::store(step.overlay, work_key, &work.action);
            change(&mut done, work, u64::saturating_add);
        }
        (true, false) | (false, true) => return Ok(Outcome::Desk(outcome)),
    }
    rows::store(step.overlay, day_key, &done);
    Ok(Outcome::Desk(outcome))
}

/// The work between two days, both inclusive.
pub(crate) fn days(
    state: &dyn StateReader,
    facts: &ShardMeta,
    (first, last): (LocalDay, LocalDay),
    page: &PageRequest,
) -> Result<Page<DeskDay>, Undecided> {
    check_owner(facts, POSITION)?;
    let range = (keys::desk_day(first, ""), keys::desk_day(last.plus(1), ""));
    Ok(reports::read_page(state, range, page, rows::value)?)
}

/// Erases old days, also those of portals, and the fingerprints of days that have ended, which are derived from holders. Returns whether more are due.
pub(crate) fn erase(step: &mut Step<'_, '_>) -> Result<bool, CoreError> {
    // A local day begins up to a day after that of UTC.
    let (first, yesterday) = (
        LocalDay::of_utc(0),
        LocalDay::of_utc(step.trusted_ms()).plus(-1),
    );
    let kept_from = yesterday.plus(-limits::DESK_DAYS_KEPT);
    let mut due = portal_days::ranges(&*step.overlay, &step.facts, first, kept_from)?;
    if step.facts.owns(POSITION) {
        due.push((keys::desk_day(first, ""), keys::desk_day(kept_from, "")));
        due.push((keys::desk_work(first, 0), keys::desk_work(yesterday, 0)));
    }
    let mut has_more = false;
    for (first, end) in due.iter().filter(|(first, end)| first < end) {
        let (found, more) = rows::page(&*step.overlay, first, end, limits::SWEEP_ROWS_MAX)?;
        found
            .into_iter()
            .for_each(|(key, _)| step.overlay.delete(key));
        has_more |= more;
    }
    Ok(has_more)
}

fn is_used_up(done: &DeskDay, work: &CountDeskWork) -> bool {
    let same_budget = done
        .counts
        .iter()
        .filter(|(action, _)| action.budget_name() == work.action.budget_name());
    let used: u64 = same_budget.map(|(_, count)| count).sum();
    work.budget
        .is_some_and(|budget| used + u64::from(work.count) > u64::from(budget))
}

fn change(done: &mut DeskDay, work: &CountDeskWork, by: fn(u64, u64) -> u64) {
    let count = done.counts.entry(work.action).or_default();
    *count = by(*count, work.count.into());
    for (product, steps) in &work.granted {
        let granted = done.granted.entry(*product).or_default();
        *granted = by(*granted, (*steps).into());
    }
    done.granted.retain(|_, steps| *steps > 0);
}
