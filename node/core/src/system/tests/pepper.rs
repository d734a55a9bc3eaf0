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
