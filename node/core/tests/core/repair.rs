//! A repaired shard: its epoch, the numbers of its outbox rows, and its rows from the archive.

use quorate_core::ledger::RefillPlan;
use quorate_proto::{command::DeliverStock, limits::REPAIR_STEP, repair::Refill};

use crate::common::*;

const EPOCH: Epoch = Epoch(REPAIR_STEP);

/// The step that carries all rows of an archived shard.
fn refill_step(plan: &RefillPlan, archived: &Shard) -> Refill {
    let rows = archived.rows.iter();
    let rows = rows.filter_map(|(key, value)| plan.row(key, value));
    plan.step(rows.collect())
}

/// Delivers the whole outbox as the relay does, and returns the units that the sites have then sold.
fn deliver(source: &Shard, target: &mut Shard) -> u64 {
    let rows = source.audit().rows;
    let delivery = DeliverStock {
        source: SHARD,
        through: rows.last().unwrap().seq,
        rows,
        repairs: source.facts().repairs_of_deliveries(),
    };
    assert_eq!(
        target.apply(CommandBody::DeliverStock(delivery)),
        Outcome::Done
    );
    target.audit().stock.iter().map(|it| it.stock.sold).sum()
}

#[test]
fn a_site_counts_each_sale_once_although_the_source_has_lost_rows() {
    also_by(ClusterVersion::FIFTH, || {
        let (mut lost, mut sites) = (Shard::new(2, 2), Shard::new(2, 2));
        lost.sell(1, 1, 1);
        lost.sell(2, 2, 1);
        let mut left = lost.clone();
        lost.sell(3, 3, 1);
        lost.sell(4, 4, 1);
        assert_eq!(deliver(&lost, &mut sites), 4);

        // The second sale was in the log, but not known to be committed.
        left.apply(reopen(RingRange::FULL, EPOCH, Some(1)));
        left.apply(CommandBody::RewindOutbox { repairs: 1 });
        left.sell(5, 5, 1);
        assert_eq!(deliver(&left, &mut sites), 5);
        left.sell(3, 3, 1);
        assert_eq!(deliver(&left, &mut sites), 5, "a lost sale was sent again");

        let of_old_epoch = Command {
            epoch: Epoch(1),
            body: sale(6, 6, 1, 1),
        };
        let refused = left.commands(vec![of_old_epoch]);
        assert_eq!(error_kind(&refused[0]), CommandErrorKind::WrongShard);
    });
}

#[test]
fn an_outbox_is_rewound_once_for_each_repair() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 1, 1);
    for (repairs, acknowledged) in [(1, 0), (1, 1), (2, 0)] {
        shard.apply(CommandBody::AcknowledgeOutbox { seq: 1 });
        shard.apply(CommandBody::RewindOutbox { repairs });
        assert_eq!(shard.facts().outbox_acknowledged, acknowledged);
    }
}

#[test]
fn a_shard_answers_nothing_until_it_has_all_rows_of_the_archive() {
    let mut archived = Shard::new(2, 2);
    archived.sell(1, 1, 2);
    let plan = RefillPlan {
        archived: SHARD,
        shard: SHARD,
        range: RingRange::FULL,
        epoch: EPOCH,
    };
    let step = refill_step(&plan, &archived);
    let mut shard = Shard::empty();
    shard.apply(reopen(RingRange::FULL, EPOCH, None));
    let earlier = RefillPlan {
        epoch: Epoch(1),
        ..plan
    }
    .last_step(&archived.facts());
    shard.assert_error(CommandBody::Refill(earlier), CommandErrorKind::NotRestored);
    assert_eq!(
        shard.apply(CommandBody::Refill(step.clone())),
        Outcome::Done
    );
    shard.assert_error(sale(2, 2, 1, 1), CommandErrorKind::WrongShard);
    assert!(matches!(
        shard.answer(&Query::LogPosition),
        Answer::Error(_)
    ));

    shard.apply(CommandBody::Refill(plan.last_step(&archived.facts())));
    assert_eq!(shard.sales(1), archived.sales(1));
    shard.void(3, 1, 1);
    shard.apply(CommandBody::Refill(step));
    assert!(
        shard.sell(4, 1, 2).denied.is_none(),
        "a late step changes nothing"
    );
    assert_eq!(shard.summary().contradictions(), Vec::<String>::new());
    let delivered_as: Vec<u64> = shard.audit().rows.iter().map(|row| row.seq).collect();
    assert_eq!(delivered_as, [1, REPAIR_STEP + 2, REPAIR_STEP + 3]);
}

#[test]
fn a_shard_that_the_archive_lacks_gets_its_part_of_the_one_before_the_split() {
    let mut archived = Shard::new(2, 2);
    for who in 0..20 {
        archived.sell(1, who, 1);
    }
    let (_, range) = RingRange::FULL.split_at(RingRange::FULL.middle()).unwrap();
    let plan = RefillPlan {
        archived: SHARD,
        shard: ShardId(2),
        range,
        epoch: EPOCH,
    };
    let steps = [
        refill_step(&plan, &archived),
        plan.last_step(&archived.facts()),
    ];
    let bodies = [reopen(range, EPOCH, None)]
        .into_iter()
        .chain(steps.map(CommandBody::Refill));
    let mut rows = Rows::new();
    let outcomes = apply(
        &mut rows,
        plan.shard,
        NINE_MS,
        bodies.map(command).collect(),
    );
    assert_eq!(outcomes, [Outcome::Done, Outcome::Done, Outcome::Done]);

    let (summary, _) = quorate_core::checkpoint::summarize(&rows, plan.shard).unwrap();
    let people = (0..20).filter(|who| range.contains(citizen(*who).position()));
    assert_eq!(summary.records.citizens, people.count() as u64);
    assert_eq!(ledger::facts(&rows, plan.shard).unwrap().outbox_rows, 0);
}
