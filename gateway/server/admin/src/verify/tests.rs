#![allow(clippy::unwrap_used, reason = "tests")]

use quorate_gateway_view::fixtures::program;
use quorate_proto::{
    counts::{ReasonCounts, RecordTotals, ShardTotals},
    program::ZoneRules,
    sale::DenialReason,
};

use super::*;

fn summary(replica: u64, digest: u8) -> ReplicaSummary {
    let mut denials = ReasonCounts::default();
    for (reason, count) in [
        (DenialReason::OverLimit, 5),
        (DenialReason::ProgramClosed, 3),
    ] {
        (0..count).for_each(|_| denials.add_one(reason));
    }
    let summary = ShardSummary {
        was_split: false,
        registers: None,
        digest: [digest; 32],
        totals: ShardTotals {
            grants: 10,
            units_granted: 19,
            voids: 2,
            units_voided: 4,
            denials,
            grants_retired: 1,
            units_retired: 1,
            ..ShardTotals::default()
        },
        records: RecordTotals {
            citizens: 8,
            sites: 4,
            grants: 9,
            units: 18,
            records_over_limit: 0,
            outbox_rows: 12,
        },
        programs: vec![mask(2, "mask")],
    };
    ReplicaSummary {
        replica: ReplicaId(replica),
        summary,
    }
}

fn replies(summaries: [Result<ReplicaSummary, NodeCallError>; 3]) -> Vec<Reply> {
    let reply = |(node, summary)| Reply {
        replica: ReplicaId(node),
        node: NodeId(node),
        summary,
        has_left: false,
    };
    (1..).zip(summaries).map(reply).collect()
}

fn compared(summaries: [Result<ReplicaSummary, NodeCallError>; 3]) -> ShardVerification {
    compare(ShardId(5), 77, replies(summaries), &[mask(2, "mask")])
}

/// Version `version` of the program `mask`, which rations one product.
fn mask(version: u64, product: &str) -> Program {
    program("mask", "UTC", &[product]).with_version(version)
}

fn healths(verified: &ShardVerification) -> Vec<Health> {
    verified
        .replicas
        .iter()
        .map(ReplicaDigest::health)
        .collect()
}

#[test]
fn a_replica_that_was_moved_meanwhile_is_not_bad() {
    let deleted = Err(NodeCallError::Refused("no replica".to_owned()));
    let mut replies = replies([Ok(summary(1, 9)), Ok(summary(2, 9)), deleted]);
    replies[2].has_left = true;
    let verified = compare(ShardId(5), 77, replies, &[mask(2, "mask")]);
    assert_eq!(verified.health(), Health::Unknown);
}

#[test]
fn equal_replicas_are_ok() {
    let verified = compared([1, 2, 3].map(|node| Ok(summary(node, 7))));
    assert_eq!(verified.health(), Health::Ok, "{}", verified.detail);
    assert_eq!((verified.shard, verified.log_index), (5, 77));
    let totals = verified.totals.unwrap();
    assert_eq!((totals.grants, totals.grants_in_records), (10, 10));
    assert_eq!((totals.units_granted, totals.units_in_records), (19, 19));
    let denials: Vec<_> = totals
        .denials
        .iter()
        .map(|denial| (&*denial.reason, denial.count))
        .collect();
    assert_eq!(
        denials,
        [
            ("DENIAL_REASON_OVER_LIMIT", 5),
            ("DENIAL_REASON_PROGRAM_CLOSED", 3)
        ]
    );
}

#[test]
fn a_replica_that_differs_is_bad() {
    let verified = compared([Ok(summary(1, 7)), Ok(summary(2, 8)), Ok(summary(3, 7))]);
    assert_eq!(verified.health(), Health::Bad);
    assert_eq!(healths(&verified), [Health::Ok, Health::Bad, Health::Ok]);
    assert!(verified.totals.is_some());
}

#[test]
fn a_replica_that_does_not_answer_is_unknown() {
    let verified = compared([
        Ok(summary(1, 7)),
        Err(NodeCallError::NotConnected),
        Ok(summary(3, 7)),
    ]);
    assert_eq!(verified.health(), Health::Unknown);
    assert_eq!(
        healths(&verified),
        [Health::Ok, Health::Unknown, Health::Ok]
    );
    let damaged = Err(NodeCallError::Refused("damaged".to_owned()));
    let verified = compared([Ok(summary(1, 7)), damaged, Ok(summary(3, 7))]);
    assert_eq!(healths(&verified)[1], Health::Bad, "it answered");
    let silent = [1, 2, 3].map(|_| Err(NodeCallError::TimedOut));
    let verified = compared(silent);
    assert_eq!(verified.health(), Health::Unknown);
    assert!(verified.totals.is_none());
}

#[test]
fn the_digest_of_another_replica_does_not_count() {
    let verified = compared([Ok(summary(1, 7)), Ok(summary(9, 7)), Ok(summary(3, 7))]);
    assert_eq!(verified.health(), Health::Bad);
    assert_eq!(
        verified.replicas[1].detail,
        "the node runs replica 9 instead"
    );
}

#[test]
fn equal_replicas_with_contradictory_totals_are_bad() {
    type Change = fn(&mut ReplicaSummary);
    let cases: [(Change, &str); 4] = [
        (
            |replica| replica.summary.records.grants = 8,
            "sales granted",
        ),
        (
            |replica| replica.summary.records.units = 17,
            "units granted",
        ),
        (
            |replica| replica.summary.records.outbox_rows = 11,
            "outbox rows",
        ),
        (
            |replica| replica.summary.records.records_over_limit = 1,
            "over the limit",
        ),
    ];
    for (change, word) in cases {
        let verified = compared([1, 2, 3].map(|node| {
            let mut replica = summary(node, 7);
            change(&mut replica);
            Ok(replica)
        }));
        assert_eq!(verified.health(), Health::Bad);
        assert!(verified.detail.contains(word), "{}", verified.detail);
    }
}

#[test]
fn a_shard_that_decides_by_another_program_is_bad() {
    let gloves = program("gloves", "UTC", &["gloves"]).with_version(1);
    let cases = [
        (
            vec![mask(2, "other")],
            Health::Bad,
            "not that of the system shard",
        ),
        (
            vec![mask(1 << 40, "mask")],
            Health::Bad,
            "not that of the system shard",
        ),
        (
            vec![gloves, mask(2, "mask")],
            Health::Bad,
            "program gloves is unknown",
        ),
        (
            vec![mask(1, "mask")],
            Health::Unknown,
            "still has version 1",
        ),
        (vec![], Health::Unknown, "still missing"),
    ];
    for (held, health, word) in cases {
        let verified = compared([1, 2, 3].map(|node| {
            let mut replica = summary(node, 7);
            replica.summary.programs = held.clone();
            Ok(replica)
        }));
        assert_eq!(verified.health(), health, "{word}");
        assert!(verified.detail.contains(word), "{}", verified.detail);
    }
}

#[test]
fn a_program_without_the_newest_rules_of_its_zone_is_outdated() {
    let rules = ZoneRules::bundled("Asia/Seoul").unwrap();
    let written = |product| program("mask", "Asia/Seoul", &[product]).with_version(2);
    let current = [written("mask").with_zone_rules(&rules).unwrap()];
    let foreign_and_outdated = |held| {
        let (foreign, outdated) = compare_programs(&current, &[held]);
        (foreign.len(), outdated.len())
    };
    assert_eq!(foreign_and_outdated(current[0].clone()), (0, 0));
    assert_eq!(foreign_and_outdated(written("mask")), (0, 1));
    assert_eq!(foreign_and_outdated(written("other")), (1, 0));
}

#[test]
fn totals_of_shards_are_summed() {
    let one = totals(&summary(1, 7).summary);
    let both = sum([&one, &one].into_iter());
    assert_eq!((both.grants, both.citizens), (20, 16));
    assert_eq!(both.denials.len(), 2);
    assert_eq!(both.denials[0].count, 10);
}
