//! The audit log: a chain of entries, kept by the shard that owns its position.

use quorate_proto::{
    audit::{Hash, OperatorAction},
    ids::RingPosition,
};

use crate::common::*;

fn act(subject: &str) -> CommandBody {
    CommandBody::RecordAction(OperatorAction::new("kim", "suspend-site", subject))
}

#[test]
fn entries_form_a_chain_over_all_batches() {
    let mut shard = Shard::new(2, 2);
    assert!(shard.audit_log(0, 10).is_empty());
    assert_eq!(
        shard.batch(vec![act("one"), act("two")]),
        [Outcome::Done, Outcome::Done]
    );
    shard.now_ms += 1;
    shard.apply(act("three"));

    let all = shard.audit_log(0, 10);
    let shown: Vec<_> = all
        .iter()
        .map(|it| (it.number, &*it.action.subject, it.at_ms - NINE_MS))
        .collect();
    assert_eq!(shown, [(1, "one", 0), (2, "two", 0), (3, "three", 1)]);
    let mut last = Hash::default();
    for entry in &all {
        assert_eq!(entry.hash, entry.hash_after(&last));
        last = entry.hash;
    }
    assert_eq!(shard.audit_log(1, 1), all[1..2]);
    assert!(shard.audit_log(3, 10).is_empty());
}

#[test]
fn only_the_owner_of_its_position_keeps_the_log() {
    let range = RingRange::new(RingPosition(1), RingPosition(u64::MAX)).unwrap();
    let mut shard = Shard::owning(range);
    shard.assert_error(act("one"), CommandErrorKind::WrongShard);
}
