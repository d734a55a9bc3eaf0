//! When an import stops before it changes the register. The stops guard against mistakes; a second operator guards against more.

use quorate_common::{
    hazard::Hazard,
    ui::output::{counted, counted_as, thousands},
};
use quorate_proto::{
    admin::{EffectKind, ImportEffect, ImportGuards, RegisterImport},
    ids::ClassId,
};
use quorate_setup::register_import::Pass;

use super::DatedBy;

/// A change of so few holders is never a mass change, however small the register is.
const FEW_HOLDERS: u64 = 2;

/// So many new holders are never taken for old ones with wrong IDs.
pub(super) const FEW_NEW_HOLDERS: u64 = 10;

/// What the cluster demands, and what the operator has said.
pub(super) struct Stops {
    pub(super) guards: ImportGuards,
    pub(super) is_complete: bool,
    pub(super) dated_by: DatedBy,
    /// Whether a larger household gets a larger ration.
    pub(super) counts_members: bool,
    /// The number and the date of an import of a later day.
    pub(super) newer: Option<(u32, String)>,
    /// The number of the last import that stands, and the holders that it has added, changed or ended.
    pub(super) last: Option<(u32, u64)>,
    /// Whether rows that do not know their ID scheme may have another. An earlier complete file would have ended those.
    pub(super) doubts_schemes: bool,
    pub(super) allows_mass_change: bool,
    pub(super) allows_unknown_schemes: bool,
    pub(super) keeps_newer_rows: bool,
}

impl Stops {
    /// Whether the register must be counted, which reads all of it.
    pub(super) fn needs_count(&self, plan: &Pass) -> bool {
        self.is_complete || !self.allows_mass_change && self.affected(plan) > FEW_HOLDERS
    }

    /// `lacking`: the holders that a complete file would end.
    pub(super) fn undated(&self, plan: &Pass, lacking: u64) -> Option<Hazard> {
        let changed = plan.count(&[EffectKind::Ended, EffectKind::Reduced, EffectKind::Changed]);
        let is_undated = self.guards.date_required && self.dated_by == DatedBy::FileSystem;
        (is_undated && changed + lacking > 0).then(|| {
            let effect = format!(
                "the file would change {}, and its date is only that of the file system, which a copy renews",
                counted(changed + lacking, "stored row")
            );
            Hazard::without_option(effect).remedy("give the day whose state it has with --dated")
        })
    }

    /// A complete file would end holders whom it has.
    pub(super) fn incomplete(&self, rows: &Pass) -> Option<Hazard> {
        (self.is_complete && rows.left_out() > 0).then(|| {
            let left_out = counted_as(rows.left_out(), "row is", "rows are");
            let effect =
                format!("{left_out} left out, and a complete file would end their holders");
            Hazard::without_option(effect)
                .remedy("correct them, or import the file without --complete")
        })
    }

    /// Whether the file is about as long as an `earlier` one that listed all holders of its origin, but has many new ones.
    /// During a launch, a file either grows or has only new holders, so it does not qualify.
    pub(super) fn replaces_ids(&self, plan: &Pass, earlier: &RegisterImport) -> bool {
        let rows = rows_of(earlier);
        let added = plan.count(&[EffectKind::Added]);
        let is_many = added > FEW_NEW_HOLDERS
            && added * 100 > rows * u64::from(self.guards.mass_change_percent);
        // The holders that a complete file lacks are a mass change already.
        !self.is_complete && lists_all(earlier) && is_many && plan.rows().abs_diff(rows) * 5 < added
    }

    /// `unknown`: at most this many of the holders that a complete file would end have rows that do not know their ID scheme.
    pub(super) fn unknown_schemes(&self, unknown: u64) -> Option<Hazard> {
        (unknown > 0 && self.doubts_schemes).then(|| {
            let effect = format!(
                "the file would end up to {} whose ID scheme the register does not know",
                counted(unknown, "holder")
            );
            Hazard::new(
                effect,
                "--allow-unknown-schemes",
                self.allows_unknown_schemes,
            )
            .remedy("import the files of the other schemes again")
        })
    }

    /// Rows that only a correction outranks are no hazard: every nightly file may have some.
    pub(super) fn outdated(&self, plan: &Pass) -> Option<Hazard> {
        let outdated = plan.count(&[EffectKind::Outdated]);
        let (number, dated) = self.newer.as_ref().filter(|_| outdated > 0)?;
        let effect = format!(
            "the file is older than import {number} of {dated}, so {} not be applied",
            counted_as(outdated, "row would", "rows would")
        );
        let remedy = format!(
            "if it is newer, give its day with --dated; to take the other file back, run `quorate admin register undo {number}`"
        );
        Some(Hazard::new(effect, "--keep-newer-rows", self.keeps_newer_rows).remedy(remedy))
    }

    /// `holders`: all who have a ration.
    pub(super) fn mass_change(&self, rows: &Pass, lacking: u64, holders: u64) -> Option<Hazard> {
        let (affected, percent) = (
            self.affected(rows) + lacking,
            self.guards.mass_change_percent,
        );
        // Permits that have yet to begin are affected, but their holders have no ration.
        let holders = holders.max(affected);
        (affected > FEW_HOLDERS && affected * 100 > holders * u64::from(percent)).then(|| {
            let effect = format!(
                "the file would end, reduce, enlarge, reclassify or make permanent {} of {} whose rations it can change, which is more than {percent} %",
                thousands(affected),
                counted(holders, "holder")
            );
            // This file can only be the correction of an import that has changed about as much.
            let suspect = self.last.filter(|(_, changed)| changed * 2 >= affected);
            let undo = suspect.map(|(number, _)| {
                format!(", and if import {number} was the wrong one, run `quorate admin register undo {number}`")
            });
            Hazard::new(effect, "--allow-mass-change", self.allows_mass_change)
                .remedy(format!("check the file{}", undo.unwrap_or_default()))
        })
    }

    /// New holders and renewals do not count, or sound files would stop during a launch.
    fn affected(&self, rows: &Pass) -> u64 {
        let grown: u64 = rows.effects.iter().map(|effect| effect.grown).sum();
        losing(rows) + if self.counts_members { grown } else { 0 }
    }
}

/// Whether an import has listed all holders of its origin. A file of changes has few unchanged rows.
pub(super) const fn lists_all(import: &RegisterImport) -> bool {
    import.is_complete || import.unchanged * 2 > rows_of(import)
}

const fn rows_of(import: &RegisterImport) -> u64 {
    import.added + import.changed + import.ended + import.unchanged + import.outdated
}

/// The sign for a file that [replaces IDs](Stops::replaces_ids). `unlisted`: the holders of its ID scheme that it lacks.
pub(super) fn new_ids(plan: &Pass, earlier: &RegisterImport, unlisted: u64) -> Option<String> {
    let (added, number) = (plan.count(&[EffectKind::Added]), earlier.number);
    (unlisted * 2 >= added).then(|| {
        format!(
            "the file is about as long as that of import {number}, but {} new, so their holders may get a second ration: check the column of IDs, and if the earlier IDs were wrong, run `quorate admin register undo {number}`",
            counted_as(added, "ID is", "IDs are")
        )
    })
}

/// The holders who may get less, or whose permits become permanent. Nothing here knows which of two classes gets more.
fn losing(rows: &Pass) -> u64 {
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
            counts_members: true,
            allows_unknown_schemes: false,
            keeps_newer_rows: false,
            newer: None,
            last: None,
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
                stops(10, false).mass_change(&plan, 0, 100).is_some(),
                is_mass,
                "{plan:?}"
            );
            assert!(stops(100, false).mass_change(&plan, 0, 5).is_none());
        }
    }

    #[test]
    fn growing_households_count_if_the_ration_is_for_each_member() {
        let (mut plan, mut stops) = (
            plan(EffectKind::Changed, "van", "van", 100),
            stops(10, false),
        );
        for (grown, counts_members, is_mass) in
            [(11, true, true), (10, true, false), (100, false, false)]
        {
            (plan.effects[0].grown, stops.counts_members) = (grown, counts_members);
            assert_eq!(stops.mass_change(&plan, 0, 100).is_some(), is_mass);
            assert!(stops.needs_count(&plan) || !is_mass);
        }
    }

    #[test]
    fn the_holders_that_a_complete_file_lacks_count_too() {
        let plan = plan(EffectKind::Ended, "van", "other", 5);
        assert!(stops(10, true).mass_change(&plan, 5, 100).is_none());
        assert!(stops(10, true).mass_change(&plan, 6, 100).is_some());
        assert!(stops(20, true).mass_change(&plan, 6, 100).is_none());
    }

    #[test]
    fn new_ids_are_doubted_only_in_place_of_a_whole_list() {
        let earlier = |added, changed, unchanged, is_complete| RegisterImport {
            added,
            changed,
            unchanged,
            is_complete,
            ..RegisterImport::default()
        };
        let nightly = earlier(5, 5, 990, false);
        for (earlier, known, added, is_doubted) in [
            (&nightly, 0, 1003, true),
            (&nightly, 600, 400, true),
            (&earlier(1000, 0, 0, true), 0, 1000, true),
            (&nightly, 980, 20, false),
            // A launch: a list that grows, and batches of new holders.
            (&nightly, 1000, 1000, false),
            (&earlier(1000, 0, 0, false), 0, 1000, false),
            (&earlier(0, 1000, 0, false), 0, 1000, false),
            (&nightly, 0, 300, false),
        ] {
            let mut rows = plan(EffectKind::Added, "other", "van", added);
            rows.effects
                .extend(plan(EffectKind::Unchanged, "van", "van", known).effects);
            let doubts = stops(10, false).replaces_ids(&rows, earlier);
            assert_eq!(doubts, is_doubted, "{known} {added} {earlier:?}");
        }
    }
}
