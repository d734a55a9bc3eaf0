//! Where a report may begin, so that it does not claim that nothing happened on days whose rows are erased.
//!
//! Invariant: the day that is named is never too early. Shards erase somewhat later than they may, so earlier rows can remain.

use jiff::{Timestamp, ToSpan as _, civil::Date, tz::TimeZone};
use quorate_client::{AdminClient, Operator};
use quorate_common::{context::CliContext, exit::Failure};
use quorate_core::limits::{
    DAY_COUNTS_KEPT_DAYS, DAY_MS, DESK_DAYS_KEPT, ENDED_RULE_KEPT_MS, ERASE_AFTER_DAYS_DEFAULT,
    ERASE_AFTER_DAYS_MIN,
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{GetActivityRequest, GetProgramVersionRequest, ListProgramsRequest},
    ids::ProgramId,
    program::Program,
    time::unix_ms,
};

/// What a report is made of. Each is kept for another time.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source {
    /// Single sales, of one program or of all.
    Sales(Option<ProgramId>),
    /// The daily counts of a program.
    Counts(ProgramId),
    /// The daily counts of the help desk.
    DeskWork,
}

/// The days that a report covers in full.
#[derive(Debug)]
pub(crate) struct Coverage {
    /// If no first day was named and older rows are erased: the first day that is complete in every program.
    pub(crate) complete_from: Option<Date>,
    /// The first complete day of each program whose sales the report could reach back to.
    programs: Vec<(ProgramId, Date)>,
    zone: TimeZone,
}

impl Coverage {
    /// Whether the day of this sale is complete in its own program. A short period of one program must not hide the sales of another.
    pub(crate) fn has(&self, program: &str, sold_at: Option<prost_types::Timestamp>) -> bool {
        let at = sold_at.as_ref().and_then(unix_ms);
        let at = at.and_then(|at_ms| Timestamp::from_millisecond(at_ms).ok());
        let day = at.map(|at| self.zone.to_datetime(at).date());
        let mut firsts = self.programs.iter();
        !firsts.any(|(id, first)| id.as_str() == program && day.is_some_and(|day| day < *first))
    }
}

/// Why earlier days may lack rows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Erased {
    /// The first day that is still complete.
    complete_from: Date,
    why: String,
}

/// Fails if the days from `first` to `last` include erased ones. Without `first`, the report begins where it is complete.
pub(crate) async fn coverage(
    source: Source,
    [first, last]: [Option<Date>; 2],
    operator: &Operator,
    context: &CliContext,
) -> Result<Coverage, Failure> {
    let method = AdminClient::list_programs;
    let listed = operator.call(ListProgramsRequest {}, method, context.time_limit);
    let listed = listed.await?;
    let removed_at_ms = listed.last_removed_at.as_ref().and_then(unix_ms);
    let removed = listed.removed_programs.last().map(|it| it.id.clone());
    let stored = Stored::of(listed)?;
    let calendar = Calendar {
        now_ms: now_ms(operator, context).await?,
        zone: &context.time_zone,
    };
    let is_covered = |it: &Erased| first.is_none_or(|first| first < it.complete_from);
    let (mut found, mut programs) = (Vec::new(), Vec::new());
    match source {
        Source::Sales(only) => {
            let is_wanted = |it: &&Program| only.is_none_or(|id| it.id() == id);
            for program in stored.programs.iter().filter(is_wanted) {
                let mut erased = calendar.sales(program, program.erase_after_ms() / DAY_MS);
                // Recent days are complete under any period, so their reports need not read earlier versions.
                let soonest = calendar.sales(program, ERASE_AFTER_DAYS_MIN.into());
                if soonest.as_ref().is_some_and(is_covered) {
                    let days = shortest_period(program, operator, context).await?;
                    erased = erased.max(calendar.sales(program, days));
                }
                programs.extend(erased.iter().map(|it| (program.id(), it.complete_from)));
                found.extend(erased);
            }
            // The console can also ask for a program that was removed.
            let has_removed = only.is_none_or(|id| stored.find(id).is_none());
            let removal = removed.zip(removed_at_ms).filter(|_| has_removed);
            found.extend(removal.and_then(|(id, at_ms)| calendar.removal(&id, at_ms)));
        }
        Source::Counts(id) => found.extend(stored.find(id).and_then(|program| {
            let zone = program.zone();
            let calendar = Calendar { zone, ..calendar };
            let erased = calendar.counts(DAY_COUNTS_KEPT_DAYS);
            erased.filter(|it| calendar.may_have_begun(program, it))
        })),
        Source::DeskWork => {
            let may_have_begun = |it: &Erased| {
                let mut programs = stored.programs.iter();
                removed.is_some() || programs.any(|program| calendar.may_have_begun(program, it))
            };
            found.extend(
                calendar
                    .counts(DESK_DAYS_KEPT.into())
                    .filter(may_have_begun),
            );
        }
    }
    let erased = found.into_iter().max().filter(is_covered);
    if let Some(Erased { complete_from, why }) = &erased
        && first.or(last).is_some_and(|named| named < *complete_from)
    {
        let what = format!(
            "{why}, so this report could lack rows: the first day that is still complete is {complete_from}"
        );
        return Err(Failure::usage(what).next(match source {
            Source::Sales(None) => "begin on that day, or ask for the report of one program",
            _ => "begin on that day",
        }));
    }
    Ok(Coverage {
        complete_from: erased.map(|it| it.complete_from),
        programs,
        zone: context.time_zone.clone(),
    })
}

/// The ledger's time, Unix milliseconds.
async fn now_ms(operator: &Operator, context: &CliContext) -> Result<i64, Failure> {
    let request = GetActivityRequest {
        span_seconds: 1,
        ..GetActivityRequest::default()
    };
    let answer = operator.call(request, AdminClient::get_activity, context.time_limit);
    let now_ms = answer.await?.ledger_time.as_ref().and_then(unix_ms);
    now_ms.ok_or_else(|| Failure::unexpected("the gateway has not sent the time of the ledger"))
}

/// The fewest days for which this or an earlier version has kept sales. A longer period does not bring back what was erased.
///
/// The cluster does not say when a version was replaced. It keeps one for as long as the sales of its time, which is as long as
/// its period can matter.
async fn shortest_period(
    program: &Program,
    operator: &Operator,
    context: &CliContext,
) -> Result<i64, Failure> {
    let mut days = program.erase_after_ms() / DAY_MS;
    for version in (1..program.version()).rev() {
        let request = GetProgramVersionRequest {
            program: program.id().to_string(),
            version,
        };
        let method = AdminClient::get_program_version;
        let answer = operator.call(request, method, context.time_limit).await;
        let Some(earlier) = answer?.program else {
            break;
        };
        let period = earlier.erase_after_days;
        days = days.min(period.unwrap_or(ERASE_AFTER_DAYS_DEFAULT.into()).into());
    }
    Ok(days)
}

/// The present, and the time zone of a report's days.
#[derive(Clone, Copy)]
struct Calendar<'a> {
    now_ms: i64,
    zone: &'a TimeZone,
}

impl Calendar<'_> {
    /// If the program's sales are erased at an age of so many days.
    fn sales(self, program: &Program, days: i64) -> Option<Erased> {
        let (id, erased_through_ms) = (program.id(), self.now_ms - days * DAY_MS);
        let why = if days * DAY_MS == program.erase_after_ms() {
            format!("the sales of program {id} are erased after {days} days")
        } else {
            format!("an earlier version of program {id} erased sales after {days} days")
        };
        let complete_from = self.day(erased_through_ms)?.tomorrow().ok()?;
        Some(Erased { complete_from, why }).filter(|it| self.may_have_begun(program, it))
    }

    /// If counts are kept for so many days before today.
    fn counts(self, days: i64) -> Option<Erased> {
        let complete_from = self.day(self.now_ms)?.checked_sub(days.days()).ok()?;
        let why = format!("daily counts are erased after {days} days");
        Some(Erased { complete_from, why })
    }

    /// Slips are recorded under a closed program too, so it may have had sales until it was removed.
    fn removal(self, id: &str, at_ms: i64) -> Option<Erased> {
        Some(Erased {
            complete_from: self.day(at_ms)?.tomorrow().ok()?,
            why: format!("the removal of program {id} has erased its sales"),
        })
    }

    /// Whether the program may be older than the first complete day.
    fn may_have_begun(self, program: &Program, erased: &Erased) -> bool {
        program.rules().first().is_some_and(|first| {
            let from_ms = first.effective_from_ms;
            // A later version may leave out the rules that ended long ago.
            let may_lack_rules =
                program.version() > 1 && from_ms <= self.now_ms - ENDED_RULE_KEPT_MS;
            may_lack_rules
                || self
                    .day(from_ms)
                    .is_none_or(|day| day < erased.complete_from)
        })
    }

    fn day(self, at_ms: i64) -> Option<Date> {
        let at = Timestamp::from_millisecond(at_ms).ok()?;
        Some(self.zone.to_datetime(at).date())
    }
}
