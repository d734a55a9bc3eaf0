//! The counts and budgets of the help desk.

use quorate_proto::desk::{CountDeskWork, DeskAction, DeskDay, DeskOutcome};

use crate::{books::day, common::*};

pub(crate) fn grant(operator: &str, fingerprint: u64, budget: Option<u32>) -> CountDeskWork {
    CountDeskWork {
        operator: operator.to_owned(),
        action: DeskAction::Grant,
        count: 1,
        granted: vec![("rice".parse().unwrap(), 500)],
        fingerprint,
        budget,
        calendar: mask(),
        is_withdrawn: false,
    }
}

pub(crate) fn days() -> Query {
    Query::DeskDays {
        first: day(0),
        last: day(1),
        page: first_page(10),
    }
}

impl Shard {
    fn allows(&mut self, work: CountDeskWork) -> bool {
        self.outcome::<DeskOutcome>(CommandBody::CountDeskWork(work)) == DeskOutcome::Allowed
    }

    /// Of each day and operator: the work, the steps granted, and the refusals.
    fn desk_days(&self) -> Vec<(u64, u64, u64)> {
        let days = self.page::<DeskDay>(&days());
        let sums = |day: &DeskDay| {
            let work = day.counts.values().sum();
            (work, day.granted.values().sum(), day.refused)
        };
        days.iter().map(sums).collect()
    }
}

#[test]
fn a_budget_is_for_one_operator_and_one_local_day_and_repeats_are_free() {
    let mut shard = Shard::extended();
    let allowed = [1, 1, 2, 3, 2].map(|it| shard.allows(grant("desk-1", it, Some(2))));
    assert_eq!(allowed, [true, true, true, false, true]);
    assert!(shard.allows(grant("desk-2", 4, Some(2))));
    shard.now_ms += 15 * DAY_MS / 24;
    assert!(shard.allows(grant("desk-1", 3, Some(2))));
    assert_eq!(shard.desk_days(), [(2, 1_000, 1), (1, 500, 0), (1, 500, 0)]);
    assert_eq!(
        shard.count(&[StateKind::AuditEntry]),
        2,
        "the refusal, and its copy as the last entry"
    );
}

#[test]
fn refused_work_is_taken_back_once() {
    let mut shard = Shard::extended();
    for (fingerprint, is_withdrawn) in [(1, false), (2, false), (2, true), (2, true), (3, false)] {
        assert!(shard.allows(CountDeskWork {
            is_withdrawn,
            ..grant("desk-1", fingerprint, Some(2))
        }));
    }
    assert_eq!(shard.desk_days(), [(2, 1_000, 0)]);
}

#[test]
fn only_new_and_changed_rows_share_a_budget() {
    let mut shard = Shard::extended();
    let actions = [
        DeskAction::NewRow,
        DeskAction::Lookup,
        DeskAction::ChangedRow,
    ];
    let allowed = actions.map(|action| {
        shard.allows(CountDeskWork {
            action,
            ..grant("desk-1", action as u64, Some(1))
        })
    });
    assert_eq!(allowed, [true, true, false]);
}

#[test]
fn counts_outlast_their_fingerprints_and_a_restore_and_are_erased_after_400_days() {
    let mut shard = Shard::extended();
    shard.allows(grant("desk-1", 1, None));
    shard.pass_days(399);
    assert_eq!(shard.count(&[StateKind::DeskWork]), 0);
    assert_eq!(shard.restored().desk_days(), [(1, 500, 0)]);
    shard.pass_days(4);
    assert_eq!(shard.desk_days(), []);
}
