//! The range of a shard, its sites and devices, and how damaged rows are found.

use quorate_core::{CoreError, Overlay, checkpoint};
use quorate_proto::{
    ids::{DeviceId, RingPosition},
    outcome::{PutDeviceOutcome, PutSitesOutcome},
    query::DeviceAnswer,
    ring::even_split,
    sale::{VoidAttempt, VoidBy},
};

use crate::common::*;

fn wrong_shard(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Error(error) if error.kind == CommandErrorKind::WrongShard)
}

#[test]
fn a_shard_without_a_range_owns_nothing() {
    let mut shard = Shard::empty();
    let bodies = vec![
        put_rules(&[rule("r1", 0, 2, 2)], 1),
        sale(1, 7, 1, 1),
        put_site(1, "one"),
        CommandBody::Checkpoint { id: 1 },
    ];
    let outcomes = shard.batch(bodies);
    let wrong: Vec<_> = outcomes.iter().map(wrong_shard).collect();
    assert_eq!(wrong, [false, true, true, false]);
}

#[test]
fn a_range_is_adopted_once() {
    let halves = even_split(2);
    let mut shard = Shard::empty();
    assert_eq!(shard.apply(adopt(halves[0])), Outcome::Done);
    let rows = shard.rows.clone();
    assert_eq!(shard.apply(adopt(halves[0])), Outcome::Done);
    assert!(wrong_shard(&shard.apply(adopt(halves[1]))));
    let next_epoch = CommandBody::AdoptRange {
        range: halves[0],
        epoch: Epoch(2),
    };
    assert!(wrong_shard(&shard.apply(next_epoch)));
    assert_eq!(shard.rows, rows);
    assert_eq!(shard.facts().range, Some(halves[0]));
    assert_eq!(shard.facts().epoch, EPOCH);
}

#[test]
fn keys_outside_the_range_are_refused() {
    for half in even_split(2) {
        let mut shard = Shard::owning(half);
        shard.apply(put_rules(&[rule("r1", 0, 2, 2)], 1));
        for who in 0..20 {
            let outside = !half.contains(citizen(who).position());
            for body in [sale(who, who, 1, 1), void(100 + who, who, who, 1)] {
                assert_eq!(wrong_shard(&shard.apply(body)), outside);
            }
            let sales = sales_query(citizen(who), Vec::new());
            let refused = matches!(shard.answer(&sales), Answer::Error(_));
            assert_eq!(refused, outside);
        }
        for number in 0..20 {
            let outside = !half.contains(site_key(number).position());
            let put = shard.apply(put_site(number, ""));
            assert_eq!(wrong_shard(&put), outside);
            let put = shard.apply(put_device(number, device_id(), 1, None));
            assert_eq!(wrong_shard(&put), outside);
        }
        let mixed = (0..20).map(|number| profile(number, "new")).collect();
        let rows = shard.rows.clone();
        assert!(wrong_shard(&shard.apply(CommandBody::PutSites(mixed))));
        assert_eq!(shard.rows, rows, "all or nothing");
    }
}

#[test]
fn a_site_keeps_its_devices_when_its_profile_is_replaced() {
    let mut shard = Shard::new(2, 2);
    let counts = |added, replaced, unchanged| {
        Outcome::PutSites(PutSitesOutcome {
            added,
            replaced,
            unchanged,
        })
    };
    let first = vec![profile(1, "one"), profile(2, "two"), profile(1, "uno")];
    let put = shard.apply(CommandBody::PutSites(first));
    assert_eq!(put, counts(2, 1, 0));
    let enrolled = shard.batch(vec![
        put_device(1, device_id(), 5, None),
        put_device(1, device_id(), 5, None),
        put_device(1, device_id(), 6, None),
        put_device(3, device_id(), 5, None),
    ]);
    let expected = [
        PutDeviceOutcome::Enrolled,
        PutDeviceOutcome::AlreadyEnrolled,
        PutDeviceOutcome::KeyConflict,
        PutDeviceOutcome::SiteUnknown,
    ];
    assert_eq!(enrolled, expected.map(Outcome::PutDevice));
    let second = vec![profile(1, "eins"), profile(2, "two")];
    let put = shard.apply(CommandBody::PutSites(second));
    assert_eq!(put, counts(0, 1, 1));

    let device = |number, device_id| {
        let answer: DeviceAnswer = shard.ask(&device_query(number, device_id));
        let name = answer.site.map(|site| site.name);
        (name, answer.public_key.map(Into::into))
    };
    let other = DeviceId::parse("other").unwrap();
    let name = || Some("eins".to_owned());
    assert_eq!(device(1, device_id()), (name(), Some([5; 32])));
    assert_eq!(device(1, other), (name(), None));
    assert_eq!(device(3, device_id()), (None, None));
}

#[test]
fn a_flipped_bit_in_any_row_is_found() {
    let mut shard = Shard::new(2, 2);
    shard.apply(put_site(1, "one"));
    shard.sell(1, 7, 2);
    shard.sell(2, 7, 2);
    for (key, value) in shard.rows.clone() {
        for at in 0..value.len() {
            let mut damaged = shard.rows.clone();
            damaged.get_mut(&key).unwrap()[at] ^= 0x10;
            let found = checkpoint::summarize(&damaged, SHARD);
            assert!(
                matches!(&found, Err(CoreError::Damaged { key: named, .. }) if *named == key),
                "{found:?}"
            );
        }
    }
}

#[test]
fn a_damaged_record_stops_the_batch_without_revealing_the_citizen() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    let key = record_key(7);
    shard.rows.get_mut(&key).unwrap().truncate(20);
    let batch = batch_of(shard.now_ms, sale(2, 7, 1, 1));
    let mut overlay = Overlay::new(&shard.rows);
    let applied = ledger::apply_batch(&mut overlay, SHARD, ClusterVersion::FIRST, &batch);
    let error = applied.unwrap_err();
    let message = error.to_string();
    assert!(message.starts_with("the citizen record at "), "{message}");
    assert!(message.contains("checksum"), "{message}");
    let whole = format!("{:032x}", u128::from_be_bytes(citizen(7).get()));
    assert!(!message.contains(&whole[..8]), "{message}");
}

#[test]
fn equal_states_have_equal_digests_and_others_do_not() {
    let build = |quantity| {
        let mut shard = Shard::new(2, 2);
        shard.apply(put_site(1, "one"));
        shard.sell(1, 7, quantity);
        shard
    };
    let (one, mut other) = (build(1), build(1));
    let summary = one.summary();
    assert_eq!(summary, other.summary());
    other
        .rows
        .insert(keys::applied(SHARD), b"anything".to_vec());
    assert_eq!(
        summary,
        other.summary(),
        "the applied point is not part of it"
    );
    assert_ne!(summary.digest, build(2).summary().digest);
    let records = summary.records;
    assert_eq!(
        (records.citizens, records.sites, records.outbox_rows),
        (1, 1, 1)
    );

    // Rows of other positions and of other groups are not part of it either.
    let halves = even_split(2);
    let mut left = Shard::owning(halves[0]);
    let digest = left.summary().digest;
    left.rows
        .insert(keys::data_range(halves[1]).0, b"foreign".to_vec());
    left.rows
        .insert(keys::facts(ShardId(2)), b"foreign".to_vec());
    assert_eq!(left.summary().digest, digest);
    assert!(halves[1].contains(RingPosition(u64::MAX)));
}

#[test]
fn a_record_over_its_limit_is_counted() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    let key = record_key(7);
    let mut record = shard.record(7);
    let mut second = record.sales[0].clone();
    second.request_id = request(99);
    record.sales.push(second);
    shard.rows.insert(key.clone(), codec::encode(&record));
    assert_eq!(shard.summary().records.records_over_limit, 1);
    assert_eq!(shard.summary().records.units, 4);

    // Undone before the second sale, the first does not count; undone after it, it does.
    let first_ms = record.sales[0].sold_at_ms;
    record.sales[0].void_attempts.push(VoidAttempt {
        request_id: request(98),
        by: VoidBy::Site(site_code(1)),
        refused: None,
        remaining: 2,
        decided_at_ms: first_ms + 5,
        more_remaining: Vec::new(),
    });
    for (second_at, over) in [(10, 0), (3, 1)] {
        record.sales[1].recorded_at_ms = first_ms + second_at;
        shard.rows.insert(key.clone(), codec::encode(&record));
        assert_eq!(shard.summary().records.records_over_limit, over);
    }
}

#[test]
fn only_one_of_a_thousand_requests_gets_the_last_unit() {
    let mut shard = Shard::new(2, 2);
    shard.sell(0, 7, 1);
    let outcomes = shard.batch((1..=1000).map(|id| sale(id, 7, 1, 1)).collect());
    let granted = outcomes.into_iter().map(recorded);
    let granted = granted.filter(|record| record.verdict.denied.is_none());
    assert_eq!(granted.count(), 1);
    let same = shard.batch(vec![sale(5000, 8, 1, 1); 50]);
    let repeats = same.iter().skip(1).map(|outcome| recorded(outcome.clone()));
    let first = recorded(same[0].clone());
    assert!(
        repeats
            .clone()
            .all(|repeat| repeat.repeated && repeat.verdict == first.verdict)
    );
    assert_eq!(repeats.count(), 49);
    shard.assert_error(sale(5000, 8, 2, 1), CommandErrorKind::RequestIdConflict);
}
