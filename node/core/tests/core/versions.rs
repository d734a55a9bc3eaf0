//! The version by which a shard decides.

use quorate_core::{limits, version::Logged as _};
use quorate_proto::{
    command::{Batch, CommandBody},
    ids::ClusterVersion,
    outcome::Outcome,
};

use crate::{
    common::{DAY_MS, MONDAY_MS, Shard, command, program, rule, use_version},
    samples,
};

/// A new leader may not know yet that the version has risen.
#[test]
fn the_version_of_a_shard_never_falls() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(2, 2);
    for (of_entry, of_shard) in [(1, 1), (2, 2), (1, 2), (3, 3)] {
        shard.enter(ClusterVersion(of_entry));
        assert_eq!(shard.facts().version, ClusterVersion(of_shard));
    }
}

/// A node of the release before would stop at such an entry.
#[test]
fn what_the_first_version_cannot_decode_needs_the_second() {
    for (name, command) in samples::system_commands() {
        assert_eq!(command.since(), ClusterVersion::FIRST, "{name}");
    }
    for (name, command) in samples::second_system_commands() {
        assert_eq!(command.since(), ClusterVersion::SECOND, "{name}");
    }
    let put = CommandBody::PutProgram(samples::program_with_zone_rules());
    let batch = Batch {
        time_ms: 0,
        commands: vec![command(put)],
    };
    assert_eq!(batch.since(), ClusterVersion::SECOND);
    assert_eq!(samples::batch().since(), ClusterVersion::FIRST);
}

#[test]
fn a_person_whose_record_names_a_dropped_rule_buys_by_the_new_one() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    shard.now_ms += limits::ENDED_RULE_KEPT_MS + 14 * DAY_MS;
    let without_first = program(&[rule("r2", MONDAY_MS + 7 * DAY_MS, 3, 3)], 3);
    let put = shard.apply(CommandBody::PutProgram(without_first));
    assert_eq!(put, Outcome::Done);

    let verdict = shard.sell(2, 7, 3);
    assert_eq!((verdict.denied, verdict.limit), (None, 3));
    assert!(shard.sell(3, 7, 1).denied.is_some());
}

#[test]
fn what_the_second_version_cannot_decode_needs_the_third() {
    for (name, command) in samples::third_system_commands() {
        assert_eq!(command.since(), ClusterVersion::THIRD, "{name}");
    }
    for (name, batch) in samples::third_batches() {
        assert_eq!(batch.since(), ClusterVersion::THIRD, "{name}");
    }
}

#[test]
fn what_the_third_version_cannot_decode_needs_the_fourth() {
    for (name, command) in samples::fourth_system_commands() {
        assert_eq!(command.since(), ClusterVersion::FOURTH, "{name}");
    }
    for (name, batch) in samples::fourth_batches() {
        assert_eq!(batch.since(), ClusterVersion::FOURTH, "{name}");
    }
}
