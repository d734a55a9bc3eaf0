//! When the next sale could be made. Verdicts change only at local midnights and when a rule comes into force, and only those
//! instants are tried at which the clause that denies the sale can change.

use quorate_proto::{
    program::{Period, Rule, WindowKind},
    sale::DenialReason,
};

use super::{
    judge::{self, Asked, Judgement},
    ration::{self, Holder, Ration},
};
use crate::{error::CoreError, ledger::rows::KnownProgram, limits};

/// How large the next possible sale must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Want {
    /// The whole request.
    All,
    /// The requested quantity, or what one sale of an unused ration may have if that is less.
    AsMuch,
}

/// When a sale that was denied could be granted, Unix milliseconds. A basket must fit whole. So must a request for more than a
/// whole ration while something remains: asking for less helps, and waiting does not, unless a later rule allows as much.
pub(crate) fn after_denial(
    known: &KnownProgram,
    asked: &Asked,
    holder: &Holder<'_>,
    judged: &Judgement<'_>,
    at_ms: i64,
) -> Result<Option<i64>, CoreError> {
    if asked.or_less {
        return first(known, &asked.smallest(), holder, Want::AsMuch, at_ms);
    }
    let line = asked.lines[0];
    let never_fits = judged.denied == Some(DenialReason::OverLimit)
        && judged.remaining() > 0
        && judged
            .ration
            .as_ref()
            .is_some_and(|it| line.steps > it.unused(line).into());
    let want = if never_fits || asked.lines.len() > 1 {
        Want::All
    } else {
        Want::AsMuch
    };
    first(known, asked, holder, want, at_ms)
}

/// When the smallest sale of the first line's product could be granted, Unix milliseconds. `holder` includes the sale.
pub(crate) fn after_grant(
    known: &KnownProgram,
    asked: &Asked,
    holder: &Holder<'_>,
    at_ms: i64,
) -> Result<Option<i64>, CoreError> {
    first(known, &asked.smallest(), holder, Want::AsMuch, at_ms)
}

/// The first instant from `from_ms` on at which the sale would be granted; `None` if there is none within
/// [`limits::ELIGIBLE_MS_MAX`], or [`limits::ELIGIBLE_LONG_MS_MAX`].
fn first(
    known: &KnownProgram,
    asked: &Asked,
    holder: &Holder<'_>,
    want: Want,
    from_ms: i64,
) -> Result<Option<i64>, CoreError> {
    // The end of a suspension is not known in advance, and no rule changes the accepted IDs.
    if asked.site_suspended
        || !known.program.accepts(asked.id_scheme)
        || !judge::has_valid_card(&known.program, asked, holder)
    {
        return Ok(None);
    }
    let ahead_ms = if known.program.lists_limits() {
        limits::ELIGIBLE_LONG_MS_MAX
    } else {
        limits::ELIGIBLE_MS_MAX
    };
    let mut next_ms = Some(from_ms);
    // Each step goes to a later day or rule, so the loop ends.
    while let Some(at_ms) = next_ms.filter(|at_ms| *at_ms <= from_ms.saturating_add(ahead_ms)) {
        let judged = match want {
            Want::All => judge::judge(known, asked, holder, at_ms)?,
            Want::AsMuch => judge::judge(known, &cut(known, asked, holder, at_ms)?, holder, at_ms)?,
        };
        if judged.denied.is_none() {
            return Ok(Some(at_ms));
        }
        let changes = [
            change_of_clause(known, holder, &judged, at_ms)?,
            change_of_class(known, holder, at_ms),
            known.program.next_change_ms(at_ms),
        ];
        next_ms = changes.into_iter().flatten().min();
    }
    Ok(None)
}

/// The request, with no more than one sale of an unused ration may have at that instant.
fn cut(
    known: &KnownProgram,
    asked: &Asked,
    holder: &Holder<'_>,
    at_ms: i64,
) -> Result<Asked, CoreError> {
    let mut asked = asked.clone();
    let rule = known.program.rule_at(at_ms);
    if let Some((rule, ration)) = rule.zip(Ration::at(rule, known, holder, at_ms)?) {
        let line = &mut asked.lines[0];
        let most = ration
            .unused(*line)
            .min(judge::largest_sale(rule).steps_down(line.step));
        line.steps = line.steps.min(most.into()).max(1);
    }
    Ok(asked)
}

/// The next instant at which the same rule could decide otherwise for the same class.
fn change_of_clause(
    known: &KnownProgram,
    holder: &Holder<'_>,
    judged: &Judgement<'_>,
    at_ms: i64,
) -> Result<Option<i64>, CoreError> {
    let opens = |rule: &Rule| matches!(rule.window, WindowKind::FixedDates { .. }) && !rule.closed;
    match (judged.denied, &judged.ration) {
        (Some(DenialReason::OverLimit | DenialReason::AlreadyVisited), Some(ration))
            if judged.detail.is_none() =>
        {
            relief(known, holder, ration, judged)
        }
        (Some(DenialReason::NotYourDay), _) => Ok(Some(known.calendar.day(at_ms)?.span.end_ms)),
        (Some(DenialReason::ProgramClosed), _) if judged.rule.is_some_and(opens) => {
            Ok(Some(known.calendar.day(at_ms)?.span.end_ms))
        }
        _ => Ok(None),
    }
}

/// The first instant at which every exceeded limit can have room for the sale; `None`: one of them never has.
fn relief(
    known: &KnownProgram,
    holder: &Holder<'_>,
    ration: &Ration<'_>,
    judged: &Judgement<'_>,
) -> Result<Option<i64>, CoreError> {
    let mut relief_ms = None;
    for (limit, share, _) in ration.exceeded(&judged.lines) {
        let needed = ration::needed(limit, &judged.lines);
        if needed > share.allowed {
            return Ok(None);
        }
        let room_ms = match limit.per {
            Period::Rolling(days) => {
                let (first, today) = (*share.days.start(), *share.days.end());
                let is_full = |days_later: i32| {
                    let days = first.plus(days_later)..=today;
                    let used = ration::used(limit, &known.program, &holder.usage, &days);
                    share.allowed.minus(used) < needed
                };
                // The window only loses sales as the days pass, and has none after all of its days. It may lose grants too: the
                // result is then too early, and the caller goes on from there.
                let (mut full, mut with_room) = (0, i32::from(days));
                while full + 1 < with_room {
                    let middle = full.midpoint(with_room);
                    if is_full(middle) {
                        full = middle;
                    } else {
                        with_room = middle;
                    }
                }
                let calendar = &known.calendar;
                calendar.days_after(today.date(), with_room.into(), share.window.end_ms)?
            }
            Period::Days { .. } | Period::Months { .. } => share.window.end_ms,
        };
        relief_ms = relief_ms.max(Some(room_ms));
    }
    Ok(relief_ms)
}

/// When a permit of the holder next begins or ends, if that is after this instant and inside the calendar.
fn change_of_class(known: &KnownProgram, holder: &Holder<'_>, at_ms: i64) -> Option<i64> {
    let days = holder.row.entitlement.changes();
    days.filter_map(|day| known.calendar.days_after(day, 0, at_ms).ok())
        .filter(|change_ms| *change_ms > at_ms)
        .min()
}
