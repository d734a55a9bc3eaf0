//! Counts for reports: summed in memory during a batch, written once at its end.

use std::collections::BTreeMap;

use jiff::civil::Date;
use quorate_proto::{
    counts::{DayCounts, DayKey, DeniedChecks, ShadowCounts},
    ids::{ProgramId, RuleId, ShardId},
    sale::SaleSite,
    time::date_number,
};

use crate::{
    error::CoreError,
    keys,
    ledger::{
        rows::{self, KnownProgram},
        rules::judge,
        sales::decide::Decision,
    },
    state::Overlay,
};

/// Sums of one batch.
#[derive(Debug, Default)]
pub(crate) struct Tallies {
    days: BTreeMap<(ProgramId, DayKey), DayCounts>,
    shadows: BTreeMap<(ProgramId, RuleId), ShadowCounts>,
}

impl Tallies {
    /// The counts of the day that holds the instant, at sites of the same type and region.
    pub(crate) fn day(
        &mut self,
        known: &KnownProgram,
        at_ms: i64,
        site: &SaleSite,
    ) -> Result<&mut DayCounts, CoreError> {
        Ok(self.on(known, known.calendar.day(at_ms)?.date, site))
    }

    /// The same of a date.
    pub(crate) fn on(
        &mut self,
        known: &KnownProgram,
        date: Date,
        site: &SaleSite,
    ) -> &mut DayCounts {
        let key = (known.program.id(), day_key(date, site));
        self.days.entry(key).or_default()
    }

    /// Counts what each shadow rule would have decided instead of the rule in force.
    pub(crate) fn shadows(
        &mut self,
        known: &KnownProgram,
        decision: &Decision<'_>,
    ) -> Result<(), CoreError> {
        count_shadows(&mut self.shadows, known, decision)
    }

    /// Adds what a leader has counted in its memory.
    pub(crate) fn add_checks(&mut self, denied: &DeniedChecks) {
        for (key, reasons) in &denied.days {
            let day = self.days.entry(*key).or_default();
            day.denials.add(reasons);
            *day.denied_checks.get_or_insert(0) += reasons.sum();
        }
        for (key, counts) in &denied.shadows {
            self.shadows.entry(*key).or_default().add(counts);
        }
    }

    /// Adds the sums to the stored counts. The first sale of a day deletes the days that are too old by its date, and by the
    /// `trusted` one if that is given.
    pub(crate) fn write(
        &self,
        overlay: &mut Overlay<'_>,
        shard: ShardId,
        trusted: Option<Date>,
    ) -> Result<(), CoreError> {
        for ((program, day), counts) in &self.days {
            let key = keys::day_counts(shard, program, day);
            if rows::update(overlay, key, |stored: &mut DayCounts| stored.add(counts))? {
                rows::drop_old_days(
                    overlay,
                    shard,
                    program,
                    trusted.map_or(day.date, |it| day.date.min(date_number(it))),
                )?;
            }
        }
        for ((program, rule), counts) in &self.shadows {
            let key = keys::shadow_counts(shard, program, rule);
            rows::update(overlay, key, |stored: &mut ShadowCounts| stored.add(counts))?;
        }
        Ok(())
    }
}

/// A date, at sites of the same type and region.
pub(crate) fn day_key(date: Date, site: &SaleSite) -> DayKey {
    DayKey {
        date: date_number(date),
        site_type: site.site_type,
        region: site.region,
    }
}

/// Adds to `counts` what each shadow rule would have decided instead of the rule in force.
pub(crate) fn count_shadows(
    counts: &mut BTreeMap<(ProgramId, RuleId), ShadowCounts>,
    known: &KnownProgram,
    decision: &Decision<'_>,
) -> Result<(), CoreError> {
    let at_ms = decision.decided_at_ms;
    for rule in known.program.shadows_at(at_ms) {
        let judged = judge::judge_by(Some(rule), known, &decision.asked, &decision.holder, at_ms)?;
        let of_rule = counts.entry((known.program.id(), rule.id)).or_default();
        of_rule.add_decision(decision.result.err(), judged.denied);
    }
    Ok(())
}
