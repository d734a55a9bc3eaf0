//! When the rules of a file begin.
//!
//! An offset in `from` counts. Earlier releases ignored it, and their files must still apply. So it stays ignored where it would move
//! a rule that the cluster has begun to enforce, or make the file invalid.

use jiff::tz::TimeZone;
use quorate_common::ui::{moment::Moment, time};
use quorate_core::limits::PROGRAM_LEAD_MS;
use quorate_proto::{
    program::{Program, ProgramDraft, ProgramError},
    time::timestamp,
};

use crate::remark::Remark;

const OUT_OF_ORDER: &str = "the rules would be out of order with their offsets";
const BEGUN: &str = "the cluster has the rule with this start, and it is too late to move it";

/// The two readings of a `from`, Unix milliseconds. They are equal unless it has an offset that is not the program's.
#[derive(Clone, Copy, Debug)]
pub(super) struct Start {
    pub(super) written_ms: i64,
    without_offset_ms: i64,
    /// Why the offset does not count.
    ignored_because: Option<&'static str>,
}

impl Start {
    pub(super) fn new(from: &Moment, zone: &TimeZone) -> Result<Self, String> {
        Ok(Self {
            written_ms: from.instant(zone)?.as_millisecond(),
            without_offset_ms: from.without_offset().instant(zone)?.as_millisecond(),
            ignored_because: None,
        })
    }

    const fn ms(self) -> i64 {
        match self.ignored_because {
            Some(_) => self.without_offset_ms,
            None => self.written_ms,
        }
    }
}

/// Validates a draft with these starts, or else with none of their offsets.
///
/// # Errors
/// Neither is valid. It is the error of the first.
pub(super) fn validate(
    draft: &ProgramDraft,
    starts: &mut [Start],
) -> Result<Program, ProgramError> {
    let with = |starts: &[Start]| {
        let mut draft = draft.clone();
        for (rule, start) in draft.rules.iter_mut().zip(starts) {
            rule.effective_from_ms = start.ms();
        }
        Program::new(draft)
    };
    with(starts).or_else(|error| {
        let mut local = starts.to_vec();
        for start in &mut local {
            start.ignored_because.get_or_insert(OUT_OF_ORDER);
        }
        let program = with(&local).map_err(|_| error)?;
        starts.copy_from_slice(&local);
        Ok(program)
    })
}

/// Ignores the offsets of the rules that are `stored` without them, and that can no longer move.
pub(super) fn keep_begun(
    draft: &ProgramDraft,
    starts: &mut [Start],
    stored: &Program,
    now_ms: i64,
) {
    for (rule, start) in draft.rules.iter().zip(starts) {
        let stored_ms = stored.rule(rule.id).map(|rule| rule.effective_from_ms);
        let earlier_ms = start.written_ms.min(start.without_offset_ms);
        if stored_ms == Some(start.without_offset_ms) && earlier_ms < now_ms + PROGRAM_LEAD_MS {
            start.ignored_because = Some(BEGUN);
        }
    }
}

/// Says how each `from` with a foreign offset is read.
pub(super) fn doubts(program: &Program, starts: &[Start]) -> Vec<Remark> {
    let rules = program.rules().iter().zip(starts).enumerate();
    let foreign = rules.filter(|(_, (_, start))| start.written_ms != start.without_offset_ms);
    let remarks = foreign.map(|(index, (rule, start))| {
        let local = |ms| time::format(timestamp(ms), program.zone(), "%Y-%m-%dT%H:%M");
        let (zone, begins) = (program.time_zone(), local(start.ms()));
        let message = match start.ignored_because {
            None => format!(
                "with its offset, `from` is {begins} in {zone}; earlier releases ignored the offset and read {}. Write the local \
                 time that you mean",
                local(start.without_offset_ms)
            ),
            Some(why) => format!(
                "the offset of `from` is ignored, as in earlier releases, because {why}; write `from: {begins}`"
            ),
        };
        Remark::new("from", message).in_rule(index, rule.id)
    });
    remarks.collect()
}
