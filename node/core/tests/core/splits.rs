//! After a split, two shards decide exactly as the one would have.

use quorate_core::checkpoint;
use quorate_proto::{
    command::Split,
    counts::ShardSummary,
    ids::RingPosition,
    stock::{SiteSale, StockRecord},
};

use crate::common::*;

const NEW: ShardId = ShardId(2);

fn split(at: RingPosition) -> CommandBody {
    CommandBody::Split(Split { at, new_shard: NEW })
}

/// Applies a command after a split, with a leader whose clock is a week behind.
fn apply_to(rows: &mut Rows, shard: ShardId, body: CommandBody) -> Outcome {
    let command = Command {
        epoch: Epoch(2),
        body,
    };
    apply(rows, shard, NINE_MS - 7 * DAY_MS, vec![command]).remove(0)
}

/// The whole outbox of a shard.
fn delivery(rows: &Rows, source: ShardId) -> CommandBody {
    let rows = ledger::outbox_rows(rows, source, 0, 100).unwrap();
    deliver_rows(source, rows.last().unwrap().seq, rows)
}

#[test]
fn repeats_denials_voids_and_slips_are_decided_as_without_the_split() {
    let at = RingRange::FULL.middle();
    let (mut whole, mut divided) = (Shard::new(2, 2), Shard::new(2, 2));
    for who in 0..20 {
        whole.sell(1, who, 2);
        divided.sell(1, who, 2);
    }
    assert_eq!(divided.apply(split(at)), Outcome::Done);
    for who in 0..20 {
        let (owner, other) = if citizen(who).position() < at {
            (SHARD, NEW)
        } else {
            (NEW, SHARD)
        };
        let paper = CommandBody::RecordSlip(slip(5, who, 2, NINE_MS));
        for body in [
            sale(1, who, 2, 1),
            sale(2, who, 1, 1),
            void(3, who, 1, 1),
            sale(4, who, 1, 1),
            paper,
        ] {
            let misrouted = apply_to(&mut divided.rows, other, body.clone());
            assert_eq!(error_kind(&misrouted), CommandErrorKind::WrongShard);
            assert_eq!(
                apply_to(&mut divided.rows, owner, body.clone()),
                whole.apply(body)
            );
        }
    }
    let [mut old, new] =
        [SHARD, NEW].map(|shard| checkpoint::summarize(&divided.rows, shard).unwrap().0);
    assert_eq!(
        [old.contradictions(), new.contradictions()].concat(),
        [""; 0]
    );
    assert_eq!(ShardSummary::contradictions_of_all(&[&old, &new]), [""; 0]);
    assert_ne!(ShardSummary::contradictions_of_all(&[&old]), [""; 0]);
    old.totals.add(&new.totals);
    assert_eq!(old.totals, whole.facts().totals);
}

#[test]
fn a_repeated_or_empty_split_changes_nothing() {
    let mut shard = Shard::new(2, 2);
    shard.apply(split(RingPosition(7)));
    let before = shard.rows.clone();
    for at in [0, 7, 8].map(RingPosition) {
        let outcome = apply_to(&mut shard.rows, SHARD, split(at));
        assert_eq!(error_kind(&outcome), CommandErrorKind::WrongShard);
    }
    assert_eq!(shard.rows, before);
}

#[test]
fn each_sale_and_void_reaches_its_site_once_in_any_order() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 1, 1);
    shard.apply(delivery(&shard.rows, SHARD));
    let sold_at_ms = shard.sell(2, 2, 2).decided_at_ms;
    // Citizens and site are in the new shard.
    shard.apply(split(RingPosition(1)));
    let rows = &mut shard.rows;
    apply_to(rows, NEW, void(3, 2, 2, 1));
    for source in [NEW, SHARD] {
        let delivery = delivery(rows, source);
        assert_eq!(apply_to(rows, NEW, delivery), Outcome::Done);
    }
    let stock: StockRecord =
        codec::decode(&rows[&keys::stock(&site_key(1), &mask().into())]).unwrap();
    assert_eq!((stock.sold, stock.voided), (3, 2));
    let listed: SiteSale =
        codec::decode(&rows[&keys::site_sale(&site_key(1), sold_at_ms, request(2))]).unwrap();
    assert!(listed.voided_at_ms.is_some());
}

#[test]
fn the_size_of_a_shard_is_estimated_well_even_if_one_person_has_many_rows() {
    let older = (0..300).map(|id| keys::older_sale(&record_key(0), request(id)));
    let rows: Rows = (0..20_000)
        .map(record_key)
        .chain(older)
        .map(|key| (key, vec![0; 78]))
        .collect();
    let estimate = ledger::estimated_bytes(&rows, RingRange::FULL).unwrap();
    assert!((1_900_000..2_100_000).contains(&estimate), "{estimate}");
    assert_eq!(
        ledger::estimated_bytes(&Rows::new(), RingRange::FULL).unwrap(),
        0
    );
}
