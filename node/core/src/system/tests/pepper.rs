//! Naming, replacing and retiring peppers.

use quorate_proto::pepper::PepperName;

use super::*;
use crate::limits::PEPPER_KEPT_MS;

#[test]
fn a_pepper_is_needed_until_its_sales_have_expired() {
    let name = |name| SettingChange::NamePepper {
        name: PepperName(name),
    };
    let replace = |name, proposed_at_ms| SettingChange::ReplacePepper {
        name: PepperName(name),
        proposed_at_ms,
    };
    let retire = |proposed_at_ms| SettingChange::RetirePepper { proposed_at_ms };
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    // A change; whether it is accepted; the epoch and the peppers after it.
    for (change, is_accepted, epoch, names) in [
        (name(7), true, 1, &[7][..]),
        (name(8), true, 1, &[7]),
        (replace(8, 1), true, 2, &[8, 7]),
        (replace(8, 2), true, 2, &[8, 7]),
        (replace(9, 2), false, 2, &[8, 7]),
        (retire(PEPPER_KEPT_MS), false, 2, &[8, 7]),
        (retire(PEPPER_KEPT_MS + 1), true, 2, &[8]),
        (retire(PEPPER_KEPT_MS + 1), true, 2, &[8]),
        (replace(9, PEPPER_KEPT_MS + 2), true, 3, &[9, 8]),
    ] {
        let applied = cluster.apply(SystemCommand::ChangeSetting(change.clone()));
        let peppers = cluster.view().unwrap().peppers.unwrap();
        let found: Vec<_> = peppers.names().map(|name| name.0).collect();
        assert_eq!(
            (applied.is_ok(), peppers.epoch.get(), &found[..]),
            (is_accepted, epoch, names),
            "{change:?}"
        );
    }
}

#[test]
fn a_pepper_under_a_register_is_retired_after_its_count_and_its_last_sums() {
    use quorate_proto::{
        limits::DAY_MS,
        program::{Allowance, Limit, Period},
    };

    let replaced = || {
        let mut cluster = Cluster::current(1, 3);
        let limit = Limit::new(Allowance::Sales(1), Period::Rolling(100));
        let amount = Limit::new(Allowance::Amount("1".parse().unwrap()), Period::DAY);
        let rule = sample::allowing("r1", 0, vec![amount, limit]);
        cluster.apply(put(sample::draft(vec![rule]))).unwrap();
        let (first, name) = (PepperName(7), PepperName(8));
        for change in [
            SettingChange::NamePepper { name: first },
            SettingChange::ReplacePepper {
                name,
                proposed_at_ms: 0,
            },
        ] {
            cluster.apply(SystemCommand::ChangeSetting(change)).unwrap();
        }
        cluster
    };
    let counted = |name, abandon_sales, proposed_at_ms| SettingChange::RetireCountedPepper {
        name: PepperName(name),
        abandon_sales,
        proposed_at_ms,
    };
    // The window, the 35 days in which a slip can arrive, and three days for time zones and clocks.
    let end_ms = 138 * DAY_MS;
    let uncounted = SettingChange::RetirePepper {
        proposed_at_ms: end_ms,
    };
    // A change; a part of its refusal; whether the previous pepper stays.
    for (change, refusal, stays) in [
        (uncounted, Some("has not counted"), true),
        (counted(7, false, PEPPER_KEPT_MS), Some("in 101 days"), true),
        (counted(7, false, end_ms - 1), Some("in 1 days"), true),
        (counted(7, false, end_ms), None, false),
        (
            counted(7, true, PEPPER_KEPT_MS - 1),
            Some("still count"),
            true,
        ),
        (counted(7, true, PEPPER_KEPT_MS), None, false),
        // The rows of another pepper were counted.
        (counted(6, false, end_ms), None, true),
    ] {
        let mut cluster = replaced();
        match (
            cluster.apply(SystemCommand::ChangeSetting(change.clone())),
            refusal,
        ) {
            (Ok(_), None) => {}
            (Err(why), Some(part)) => assert!(why.contains(part), "{change:?}: {why}"),
            (applied, _) => panic!("{change:?}: {applied:?}"),
        }
        let previous = cluster.view().unwrap().peppers.unwrap().previous;
        assert_eq!(previous.is_some(), stays, "{change:?}");
    }
}
