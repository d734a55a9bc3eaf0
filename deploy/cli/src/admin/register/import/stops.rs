//! When an import stops before it changes the register. The stops guard against mistakes; a second operator guards against more.

use quorate_common::{
    exit::Failure,
    ui::output::{counted, counted_as, thousands},
};
use quorate_proto::{
    admin::{EffectKind, ImportEffect, ImportGuards},
    ids::ClassId,
    limits::MASS_CHANGE_PERCENT_DEFAULT,
};
use quorate_setup::register_import::Pass;
use quorate_tables::Damage;

use super::DatedBy;

/// A change of so few holders is never a mass change, however small the register is.
const FEW_HOLDERS: u64 = 2;

const ALLOW_MASS_CHANGE: &str = "check the file; if it is right, add --allow-mass-change";

/// What the cluster demands, and what the operator has said.
pub(super) struct Stops {
    pub(super) guards: ImportGuards,
    pub(super) is_complete: bool,
    pub(super) allows_mass_change: bool,
    pub(super) dated_by: DatedBy,
    pub(super) is_strict: bool,
    /// The signs of damage that do not stop a strict import.
    pub(super) accepted: Vec<Damage>,
    pub(super) counts_gains: bool,
    /// The number and the date of an import of a later day.
    pub(super) newer: Option<(u32, String)>,
    /// Whether rows that do not know their ID scheme may have another. An earlier complete file would have ended those.
    pub(super) doubts_schemes: bool,
}

impl Stops {
    /// Whether the register must be counted, which reads all of it.
    pub(super) fn needs_count(&self, plan: &Pass) -> bool {
        self.is_complete
            || self.percent().is_some() && affected(plan) > FEW_HOLDERS
            || self.percent_of_gains().is_some() && gaining(plan) > FEW_HOLDERS
    }

    /// `lacking`: the holders that a complete file would end. `holders`: all who have a ration.
    pub(super) fn check(&self, plan: &Pass, lacking: u64, holders: u64) -> Result<(), Failure> {
        let changed = plan.count(&[EffectKind::Ended, EffectKind::Reduced, EffectKind::Changed]);
        let is_undated = self.guards.date_required && self.dated_by == DatedBy::FileSystem;
        if is_undated && changed + lacking > 0 {
            let what = format!(
                "the file would change {}, and its date is only that of the file system, which a copy renews",
                counted(changed + lacking, "stored row")
            );
            return Err(Failure::usage(what).next("give the day whose state it has with --dated"));
        }
        self.check_outdated(plan, changed + lacking + plan.count(&[EffectKind::Added]))?;
        let faults = [
            (
                plan.findings.lost_columns,
                "column of the dialect is missing",
                "columns of the dialect are missing",
            ),
            (plan.left_out(), "row is bad", "rows are bad"),
            (
                plan.findings.conflicts,
                "holder has rows that contradict each other",
                "holders have rows that contradict each other",
            ),
        ];
        if let Some((count, one, many)) = faults.into_iter().find(|it| self.is_strict && it.0 > 0) {
            return Err(Failure::usage(counted_as(count, one, many))
                .next("correct what is named above; the permits of one holder are best sorted with the oldest first"));
        }
        self.check_damage(plan)?;
        self.check_ending(plan, lacking, holders)?;
        self.check_gains(plan, holders)
    }

    /// Nobody reads the notes of a job that has succeeded.
    fn check_damage(&self, plan: &Pass) -> Result<(), Failure> {
        let mut suspicions = plan.findings.suspicions.iter();
        match suspicions.find(|(damage, _)| self.is_strict && !self.accepted.contains(damage)) {
            Some((damage, note)) => Err(Failure::usage(note.clone())
                .next(format!("if the file is right, add --accept {damage}"))),
            None => Ok(()),
        }
    }

    /// The first file of a register adds all its holders, so it is no mass change.
    fn check_gains(&self, plan: &Pass, holders: u64) -> Result<(), Failure> {
        let gaining = gaining(plan);
        let is_first = holders == 0 && gaining == plan.count(&[EffectKind::Added]);
        match self.percent_of_gains() {
            Some(percent) if !is_first && is_mass(gaining, holders, percent) => {
                let what = format!(
                    "the file would add or change {}, which is more than {percent} % of the {} whose rations it can change",
                    counted(gaining, "holder"),
                    thousands(holders)
                );
                Err(Failure::usage(what).next(ALLOW_MASS_CHANGE))
            }
            _ => Ok(()),
        }
    }

    /// `unknown`: at most this many of the holders that a complete file would end have rows that do not know their ID scheme.
    pub(super) fn check_schemes(&self, unknown: u64) -> Result<(), Failure> {
        if unknown == 0 || !self.doubts_schemes {
            return Ok(());
        }
        let what = format!(
            "the file would end up to {} whose ID scheme the register does not know",
            counted(unknown, "holder")
        );
        Err(Failure::usage(what).next("under cluster version 7, import the files of the other schemes again; if this stop remains, add --allow-unknown-schemes"))
    }

    /// An operator who gives an old date expects newer rows to stay. A date that was only guessed must not hide a whole file.
    fn check_outdated(&self, plan: &Pass, changed: u64) -> Result<(), Failure> {
        let outdated = plan.count(&[EffectKind::Outdated]);
        let is_hidden = changed == 0 && self.dated_by != DatedBy::Operator;
        let Some((number, dated)) = self
            .newer
            .as_ref()
            .filter(|_| outdated > 0 && (is_hidden || self.is_strict))
        else {
            return Ok(());
        };
        let what = format!(
            "the file is older than import {number} of {dated}, so {} not be applied",
            counted_as(outdated, "row would", "rows would")
        );
        let next = format!(
            "if it is newer, give its day with --dated; to take the other file back, run `quorate admin register undo {number}`"
        );
        Err(Failure::usage(what).next(next))
    }

    /// The same, without what only concerns the start.
    pub(super) fn check_ending(
        &self,
        rows: &Pass,
        lacking: u64,
        holders: u64,
    ) -> Result<(), Failure> {
        if self.is_complete && rows.left_out() > 0 {
            let left_out = counted_as(rows.left_out(), "row is", "rows are");
            let what = format!("{left_out} left out, and a complete file would end their holders");
            return Err(
                Failure::usage(what).next("correct them, or import the file without --complete")
            );
        }
        if let Some(sheet) = rows
            .findings
            .missed_sheet
            .as_ref()
            .filter(|_| self.is_complete)
        {
            let what =
                format!("the sheet {sheet} is not read, and a complete file would end its holders");
            let next =
                "read it with --all-sheets, or name the only sheet with holders with --sheet";
            return Err(Failure::usage(what).next(next));
        }
        let affected = affected(rows) + lacking;
        match self.percent() {
            Some(percent) if is_mass(affected, holders, percent) => {
                let what = format!(
                    "the file would end, reduce, reclassify or make permanent {} of {} whose rations it can change, which is more than {percent} %",
                    thousands(affected),
                    counted(holders.max(affected), "holder")
                );
                Err(Failure::usage(what).next(ALLOW_MASS_CHANGE))
            }
            _ => Ok(()),
        }
    }

    /// `None`: no share is too large.
    fn percent(&self) -> Option<u64> {
        let percent = match self.guards.mass_change_percent {
            0 if self.is_complete => MASS_CHANGE_PERCENT_DEFAULT.into(),
            percent => percent.into(),
        };
        (percent > 0 && !self.allows_mass_change).then_some(percent)
    }

    /// The same for gains. The option must not be without effect where the cluster has no guard.
    fn percent_of_gains(&self) -> Option<u64> {
        let percent = self.percent().unwrap_or(MASS_CHANGE_PERCENT_DEFAULT.into());
        (self.counts_gains && !self.allows_mass_change).then_some(percent)
    }
}

const fn is_mass(changed: u64, holders: u64, percent: u64) -> bool {
    changed > FEW_HOLDERS && changed * 100 > holders * percent
}

/// The holders who may get more: by a new row, another class, more members or a later last day.
fn gaining(rows: &Pass) -> u64 {
    rows.count(&[EffectKind::Added, EffectKind::Changed])
}

/// The holders who may get less, or whose permits become permanent. Nothing here knows which of two classes gets more.
fn affected(rows: &Pass) -> u64 {
    let may_lose = |it: &ImportEffect| match it.kind() {
        EffectKind::Ended | EffectKind::Reduced => true,
        EffectKind::Changed => it.class != it.becomes && it.class != ClassId::other().as_str(),
        _ => false,
    };
    rows.effects
        .iter()
        .map(|it| {
            if may_lose(it) {
                it.holders
            } else {
                it.made_permanent
            }
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(kind: EffectKind, class: &str, becomes: &str, holders: u64) -> Pass {
        let mut plan = Pass::default();
        plan.effects.push(ImportEffect {
            kind: kind.into(),
            class: class.to_owned(),
            becomes: becomes.to_owned(),
            holders,
            ..ImportEffect::default()
        });
        plan
    }

    fn stops(mass_change_percent: u32, is_complete: bool) -> Stops {
        Stops {
            guards: ImportGuards {
                mass_change_percent,
                ..ImportGuards::default()
            },
            is_complete,
            allows_mass_change: false,
            dated_by: DatedBy::FileSystem,
            is_strict: false,
            accepted: Vec::new(),
            counts_gains: false,
            newer: None,
            doubts_schemes: false,
        }
    }

    #[test]
    fn only_what_may_take_away_from_many_is_a_mass_change() {
        use EffectKind::{Added, Changed, Ended, Reduced};
        for (plan, is_mass) in [
            (plan(Ended, "van", "other", 11), true),
            (plan(Ended, "van", "other", 10), false),
            (plan(Reduced, "van", "van", 11), true),
            (plan(Changed, "van", "car", 11), true),
            (plan(Changed, "van", "van", 100), false),
            (plan(Changed, "other", "van", 100), false),
            (plan(Added, "other", "van", 1000), false),
        ] {
            assert_eq!(
                stops(10, false).check(&plan, 0, 100).is_err(),
                is_mass,
                "{plan:?}"
            );
            assert!(stops(0, false).check(&plan, 0, 100).is_ok());
        }
    }

    #[test]
    fn a_mass_gain_stops_only_if_gains_count() {
        use EffectKind::{Added, Changed, Unchanged};
        for (plan, holders, is_mass) in [
            (plan(Changed, "van", "van", 11), 100, true),
            (plan(Changed, "van", "van", 10), 100, false),
            (plan(Changed, "other", "van", 11), 100, true),
            (plan(Changed, "other", "van", 11), 0, true),
            (plan(Added, "other", "van", 11), 100, true),
            (plan(Added, "other", "van", 2), 3, false),
            (plan(Added, "other", "van", 1000), 0, false),
            (plan(Unchanged, "van", "van", 100), 100, false),
        ] {
            for guard in [0, 10] {
                let mut stops = stops(guard, false);
                assert!(stops.check(&plan, 0, holders).is_ok());
                stops.counts_gains = true;
                assert_eq!(stops.check(&plan, 0, holders).is_err(), is_mass, "{plan:?}");
                assert!(stops.needs_count(&plan) || !is_mass);
                stops.allows_mass_change = true;
                assert!(stops.check(&plan, 0, holders).is_ok());
            }
        }
    }

    #[test]
    fn a_complete_file_stops_also_where_the_cluster_has_no_guard() {
        let plan = plan(EffectKind::Ended, "van", "other", 5);
        assert!(stops(0, true).check(&plan, 5, 100).is_ok());
        assert!(stops(0, true).check(&plan, 6, 100).is_err());
        assert!(stops(20, true).check(&plan, 6, 100).is_ok());
    }

    #[test]
    fn a_workbook_is_not_complete_without_one_of_its_sheets() {
        let mut plan = Pass::default();
        plan.findings.missed_sheet = Some("`South`".to_owned());
        assert!(stops(10, true).check(&plan, 1, 100).is_err());
        assert!(stops(10, false).check(&plan, 0, 100).is_ok());
    }
}
