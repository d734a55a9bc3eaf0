//! Sweeps: what they erase and when, whatever the clock says, and that the sums stay right.

use std::collections::BTreeMap;

use quorate_core::{checkpoint, limits::CLOCK_PROBATION_MS};
use quorate_proto::{
    audit::{ERASED, OperatorAction, Seal, pseudonym},
    command::Split,
    program::{ProgramError, WindowKind},
};

use crate::{
    common::*,
    restore::{Cluster, rows_of},
};

/// More sales than a record holds, and more rows than one command examines.
const MANY: u64 = (limits::SALES_KEPT_MAX + limits::SWEEP_ROWS_MAX + 1) as u64;

/// The rows that name a person or a sale.
const PERSONAL: [StateKind; 8] = [
    StateKind::Citizen,
    StateKind::OlderSale,
    StateKind::UnconfirmedSlip,
    StateKind::SiteSale,
    StateKind::OverQuotaSale,
    StateKind::StockJournal,
    StateKind::UnsoldRequest,
    StateKind::Outbox,
];

/// What a leader does: reports the time, and goes on until the sweep has ended.
fn sweep(rows: &mut Rows, shard: ShardId, now_ms: i64, mut elapsed_ms: i64) {
    loop {
        let step = command(CommandBody::Sweep { elapsed_ms });
        assert_eq!(apply(rows, shard, now_ms, vec![step]), [Outcome::Done]);
        if !ledger::facts(&*rows, shard).unwrap().is_sweeping() {
            return;
        }
        elapsed_ms = 0;
    }
}

impl Shard {
    /// After its first sweep. Two units a week, also at once.
    pub(crate) fn sweeping() -> Self {
        let mut shard = Self::new(2, 2);
        shard.pass_days(0);
        shard
    }

    /// Lets days pass, with a sweep on each.
    pub(crate) fn pass_days(&mut self, days: i64) {
        sweep(&mut self.rows, SHARD, self.now_ms, 0);
        for _ in 0..days {
            self.now_ms += DAY_MS;
            sweep(&mut self.rows, SHARD, self.now_ms, DAY_MS);
        }
    }

    /// Delivers the outbox to the shard's own sites, and empties it.
    pub(crate) fn settle(&mut self) {
        let seq = self.facts().outbox_rows;
        self.apply(self.own_delivery(None));
        for _ in 0..2 {
            self.apply(CommandBody::AcknowledgeOutbox { seq });
            self.now_ms += limits::OUTBOX_KEPT_MS;
        }
    }

    pub(crate) fn count(&self, kinds: &[StateKind]) -> usize {
        rows_of([&self.rows].into_iter(), kinds).len()
    }

    /// Checks the counts, also after a restore. Returns the units that all sites have sold, without those that were undone.
    pub(crate) fn verified_units(&self) -> u64 {
        assert_eq!(self.summary().contradictions(), [""; 0]);
        let restored = Cluster::restored(&[(1, self.rows.clone())].into(), 2);
        restored.check();
        let audit = self.audit();
        let bought: u64 = audit.sold.values().map(|it| it.sold - it.voided).sum();
        let stock = audit.stock.iter().map(|it| it.stock.sold - it.stock.voided);
        assert_eq!(bought, stock.sum::<u64>());
        bought
    }
}

/// A shard with every kind of personal row, and the units that it has sold.
fn with_everything() -> (Shard, u64) {
    let mut shard = Shard::sweeping();
    shard.apply(put_site(1, "Pharmacy"));
    shard.apply(receive_at(1, 1, mask().into(), 1000));
    shard.sell(1, 1, 2);
    assert!(shard.sell(2, 1, 1).denied.is_some());
    shard.sell(3, 2, 1);
    assert_eq!(shard.void(4, 2, 3).refused, None);
    // Before its sale, which never arrives.
    assert!(shard.void(5, 3, 6).refused.is_some());
    shard.record_slip(slip(7, 4, 9, NINE_MS));
    shard.apply(review(7, 4, false));
    let slips = (100..100 + MANY).map(|id| CommandBody::RecordSlip(slip(id, 5, 1, NINE_MS)));
    shard.batch(slips.collect());
    shard.batch((10..60).map(|id| sale(id, 1, 1, 1)).collect());
    assert!(shard.count(&[StateKind::Outbox]) > 0);
    shard.settle();
    for kind in &PERSONAL[..7] {
        assert!(shard.count(&[*kind]) > 0, "{kind:?}");
    }
    (shard, 2 + MANY)
}

fn with_period(days: u16, window: WindowKind) -> Result<Program, ProgramError> {
    let mut rule = rule("r1", MONDAY_MS, 2, 2);
    rule.window = window;
    Program::new(ProgramDraft {
        erase_after_days: Some(days),
        ..draft(&[rule], 2)
    })
}

#[test]
fn everything_about_people_who_never_return_is_erased_after_70_days_and_not_before() {
    let (mut shard, units) = with_everything();
    let lasting = [&PERSONAL[..3], &PERSONAL[4..]].concat();
    let before = rows_of([&shard.rows].into_iter(), &lasting);
    shard.pass_days(69);
    assert_eq!(rows_of([&shard.rows].into_iter(), &lasting), before);
    assert_eq!(shard.count(&[StateKind::SiteSale]), 0);
    shard.pass_days(2);
    assert_eq!(shard.count(&PERSONAL), 0);
    assert_eq!(shard.verified_units(), units);
}

#[test]
fn a_regular_buyer_keeps_the_last_70_days_only() {
    let mut shard = Shard::sweeping();
    for week in 0..20 {
        assert_eq!(shard.sell(week, 1, 2).denied, None);
        shard.pass_days(7);
    }
    let record = shard.record(1);
    let kept: Vec<_> = record.sales.iter().map(|sale| sale.request_id).collect();
    assert_eq!(kept, Vec::from_iter((11..20).map(request)));
    shard.settle();
    assert_eq!(shard.verified_units(), 40);
}

#[test]
fn a_program_chooses_its_period_within_bounds() {
    for days in [42, 200] {
        let mut shard = Shard::sweeping();
        let program = with_period(days, WindowKind::CalendarWeek).unwrap();
        shard.apply(CommandBody::PutProgram(program));
        shard.sell(1, 1, 2);
        shard.pass_days(i64::from(days) - 1);
        // Writing the record erases by the same period.
        shard.void(2, 1, 99);
        assert_eq!(shard.facts().totals.grants_retired, 0);
        shard.pass_days(1);
        assert_eq!(shard.facts().totals.grants_retired, 1);
    }
    for (days, window, days_min) in [
        (41, WindowKind::RollingDays(1), 42),
        (65, WindowKind::RollingDays(31), 66),
        (3661, WindowKind::CalendarWeek, 42),
    ] {
        let error = ProgramError::EraseAfterDays { days_min };
        assert_eq!(with_period(days, window), Err(error));
        assert!(with_period(days_min, window).is_ok());
    }
}

#[test]
fn a_clock_that_is_a_year_ahead_for_days_erases_nothing() {
    // At every point of the probation that is under way.
    for earlier_days in 14..22 {
        let mut shard = Shard::sweeping();
        shard.pass_days(earlier_days);
        let first = shard.sell(1, 1, 2);
        shard.sell(2, 2, 2);
        shard.now_ms += 365 * DAY_MS;
        shard.sell(3, 1, 1);
        shard.pass_days(CLOCK_PROBATION_MS / DAY_MS - 1);
        shard.now_ms -= 365 * DAY_MS;
        shard.apply(set_back("kim", "time server"));
        shard.pass_days(20);
        assert_eq!(shard.facts().totals.grants_retired, 0);
        assert_eq!(shard.decide(sale(1, 1, 2, 1)), first);
        assert_eq!(shard.sales(2).len(), 1);
    }
}

#[test]
fn a_shard_clock_that_nobody_sets_back_is_never_trusted() {
    let mut shard = Shard::sweeping();
    shard.sell(1, 1, 2);
    apply(&mut shard.rows, SHARD, NINE_MS + 365 * DAY_MS, Vec::new());
    shard.pass_days(30);
    assert_eq!(shard.count(&[StateKind::Citizen]), 1);
}

#[test]
fn after_a_long_outage_erasure_catches_up_within_two_probations() {
    let (mut shard, units) = with_everything();
    shard.now_ms += 400 * DAY_MS;
    shard.pass_days(2 * CLOCK_PROBATION_MS / DAY_MS);
    assert_eq!(shard.count(&PERSONAL), 0);
    assert_eq!(shard.verified_units(), units);
}

#[test]
fn both_parts_of_a_split_finish_the_sweep() {
    const NEW: ShardId = ShardId(2);
    for steps in 1..5 {
        let mut shard = Shard::sweeping();
        shard.batch((0..800).map(|who| sale(who, who, 1, 1)).collect());
        shard.pass_days(69);
        shard.now_ms += DAY_MS;
        shard.apply(CommandBody::Sweep { elapsed_ms: DAY_MS });
        shard.batch(vec![CommandBody::Sweep { elapsed_ms: 0 }; steps - 1]);
        let at = RingRange::FULL.middle();
        shard.apply(CommandBody::Split(Split { at, new_shard: NEW }));
        let mut retired = 0;
        for id in [SHARD, NEW] {
            sweep(&mut shard.rows, id, shard.now_ms, 0);
            let (_, audit) = checkpoint::summarize(&shard.rows, id).unwrap();
            retired += audit.sold.values().map(|it| it.sold).sum::<u64>();
        }
        assert_eq!((shard.count(&[StateKind::Citizen]), retired), (0, 800));
    }
}

#[test]
fn records_under_both_peppers_are_erased_and_their_sales_count_once() {
    let (mut shard, units) = with_everything();
    shard.replace_pepper();
    let denied = recorded(shard.apply_about(1, sale(8, 1, 1, 1)))
        .verdict
        .denied;
    assert_eq!(denied, Some(DenialReason::OverLimit));
    assert_eq!(
        voided(shard.apply_about(5, correct(9, 5, 100))).refused,
        None
    );
    shard.settle();
    // An empty record marks a copy for as long as the previous pepper is needed.
    shard.pass_days(73);
    assert_eq!(shard.count(&PERSONAL), 0);
    assert_eq!(shard.verified_units(), units - 1);
}

/// Sweeps every shard of a restored cluster for so many days, from `now_ms` on.
fn sweep_restored(cluster: &mut Cluster, now_ms: i64, days: i64) {
    for (shard, rows) in &mut cluster.shards {
        let upgraded = ledger::ShardMeta {
            version: ClusterVersion::FOURTH,
            ..ledger::facts(&*rows, *shard).unwrap()
        };
        rows.insert(keys::facts(*shard), codec::encode(&upgraded));
        for day in 0..=days {
            sweep(rows, *shard, now_ms + day * DAY_MS, DAY_MS);
        }
    }
    cluster.check();
}

#[test]
fn a_restored_cluster_erases_once_its_clock_has_passed_the_probation() {
    let (shard, _) = with_everything();
    let mut restored = Cluster::restored(&[(1, shard.rows)].into(), 3);
    let (later_ms, days) = (NINE_MS + 365 * DAY_MS, CLOCK_PROBATION_MS / DAY_MS);
    let before = rows_of(restored.shards.values(), &PERSONAL);
    sweep_restored(&mut restored, later_ms, days - 1);
    assert_eq!(rows_of(restored.shards.values(), &PERSONAL), before);
    sweep_restored(&mut restored, later_ms + days * DAY_MS, 0);
    assert_eq!(
        rows_of(restored.shards.values(), &PERSONAL),
        BTreeMap::new()
    );
}

#[test]
fn a_removed_program_leaves_only_sums_also_after_a_restore() {
    let (mut shard, units) = with_everything();
    let live = program(&[rule("r1", MONDAY_MS, 2, 2)], 1);
    shard.apply(CommandBody::PutProgram(live.removed(shard.now_ms)));
    shard.apply(CommandBody::PutProgram(live));
    shard.assert_error(sale(1, 1, 2, 1), CommandErrorKind::UnknownProgram);

    let of_program = [&PERSONAL[..5], &[StateKind::DayCounts]].concat();
    let mut restored = Cluster::restored(&[(1, shard.rows.clone())].into(), 2);
    sweep_restored(&mut restored, NINE_MS, 0);
    assert_eq!(
        rows_of(restored.shards.values(), &of_program),
        BTreeMap::new()
    );
    shard.pass_days(0);
    assert_eq!(shard.count(&of_program), 0);
    assert_eq!(shard.summary().programs, []);
    assert_eq!(shard.verified_units(), units);
}

#[test]
fn the_audit_log_forgets_people_and_keeps_its_hashes() {
    let look =
        |subject: &str| CommandBody::RecordAction(OperatorAction::new("kim", "look", subject));
    let person = format!("{} in program mask", pseudonym(&citizen(1)));
    // Written by an earlier cluster version, and more than one command examines.
    let mut shard = Shard::new(2, 2);
    shard.batch(
        (0..150)
            .flat_map(|_| [look(&person), look("site 1")])
            .collect(),
    );
    shard.enter(ClusterVersion::FOURTH);
    shard.pass_days(limits::AUDIT_PEOPLE_KEPT_MS / DAY_MS - 1);
    shard.apply(look(&person));
    let before = shard.audit_log(0, 500);
    assert!(before.iter().all(|entry| entry.action.subject != ERASED));

    shard.pass_days(2);
    let after = shard.audit_log(0, 500);
    for (old, new) in before.iter().zip(&after) {
        let expected = old.without_person().filter(|_| old.number <= 300);
        assert_eq!(new, expected.as_ref().unwrap_or(old));
    }
    let mut seal = Seal::default();
    after[..299].iter().for_each(|entry| seal.add(entry));
    assert_eq!(after.last().unwrap().action, seal.action());
    assert_eq!(after.len(), before.len() + 2, "one seal for each command");
}
