//! A record that contradicts itself stops one holder, until it is rebuilt.

use quorate_core::{CoreError, Overlay};
use quorate_proto::set_aside::{RecordName, SetAsideRecord};

use crate::{common::*, extended::rice};

impl Shard {
    /// Gives a holder two sales, and stores them in the wrong order.
    pub(crate) fn damage(&mut self, who: u64) {
        for id in [901, 902] {
            self.now_ms += 1;
            self.apply(rice(who, 1000).sale(id));
        }
        self.edit(who, |record| record.sales.reverse());
    }

    fn edit(&mut self, who: u64, edit: impl FnOnce(&mut CitizenRecord)) {
        let stored = self.rows.get_mut(&record_key(who)).unwrap();
        let mut record = codec::decode(stored).unwrap();
        edit(&mut record);
        *stored = codec::encode(&record);
    }

    fn set_aside(&self) -> Vec<RecordName> {
        let listed = self.page::<SetAsideRecord>(&Query::SetAside(first_page(9)));
        let counted = ledger::records_set_aside(&self.rows, &self.facts());
        assert_eq!(counted.unwrap(), listed.len());
        listed.into_iter().map(|it| it.name).collect()
    }

    fn rebuild(&mut self) {
        assert_eq!(self.set_aside(), [seventh()]);
        assert_eq!(
            self.apply(CommandBody::RebuildRecord(seventh())),
            Outcome::Done
        );
        assert_eq!(self.set_aside(), []);
    }
}

fn seventh() -> RecordName {
    RecordName::new(citizen(7), mask())
}

#[test]
fn a_rebuild_keeps_the_order_of_sales_of_one_instant() {
    for (version, is_kept) in [
        (ClusterVersion::SEVENTH, false),
        (ClusterVersion::EIGHTH, true),
    ] {
        use_version(version);
        let mut shard = Shard::extended();
        shard.apply(crate::extended::register(7, "small", 1));
        for id in (1..=200).rev() {
            shard.apply(rice(7, 1).sale(id));
        }
        shard.damage(7);
        shard.apply(rice(7, 1).sale(903));
        shard.rebuild();
        let verdict = shard.decide(rice(7, 1).sale(904));
        let is_listed = |id| verdict.sales.iter().any(|it| it.request_id == request(id));
        // With that sale and the two of `damage`, these are the last 128.
        assert_eq!((1..=125).all(is_listed), is_kept);
    }
}

#[test]
fn the_other_sales_of_the_same_entry_are_recorded_once() {
    let mut shard = Shard::extended();
    shard.apply(crate::extended::register(8, "small", 1));
    shard.damage(7);
    let outcomes = shard.batch(vec![
        rice(8, 1).sale(1),
        rice(7, 1).sale(2),
        rice(8, 2).sale(3),
        void(4, 7, 901, 1),
    ]);
    for (granted, refused) in [(0, 1), (2, 3)] {
        let granted = recorded(outcomes[granted].clone());
        assert_eq!((granted.verdict.denied, granted.repeated), (None, false));
        assert_eq!(error_kind(&outcomes[refused]), CommandErrorKind::SetAside);
    }
    assert_eq!(shard.handed_over(), [2003]);
    shard.rebuild();
    assert_eq!(shard.rice_left(), 8000);
    assert!(recorded(shard.apply(rice(7, 1000).sale(901))).repeated);
    assert_eq!(shard.handed_over(), [2003]);
}

#[test]
fn a_check_is_refused_and_the_next_sweep_sets_the_record_aside() {
    let mut shard = Shard::extended();
    shard.damage(7);
    let answer = shard.answer(&Query::Check(sale_request(7, 1, 1)));
    assert!(matches!(answer, Answer::Error(error) if error.kind == CommandErrorKind::SetAside));
    // Nothing of it is erased meanwhile, and a backup keeps it set aside.
    shard.pass_days(100);
    let mut shard = shard.restored();
    shard.rebuild();
    assert_eq!(
        shard.audit().sold.values().map(|it| it.sold).sum::<u64>(),
        2000
    );
}

#[test]
fn a_rebuild_counts_sales_that_the_sums_have_lost() {
    let mut shard = Shard::extended();
    // Most of them get rows of their own.
    for id in 0..40 {
        shard.apply(rice(7, 100).exception("storm").sale(id));
    }
    shard.edit(7, |record| record.usage = Some(ledger::Usage::default()));
    shard.assert_error(correct(50, 7, 3), CommandErrorKind::SetAside);
    shard.rebuild();
    assert_eq!(voided(shard.apply(correct(50, 7, 3))).refused, None);
    shard.pass_days(1);
    assert_eq!(shard.rice_left(), 6100);
    assert_eq!(shard.handed_over(), [3900]);
}

#[test]
fn bytes_that_cannot_be_read_are_a_fault_of_one_disk_and_stop_the_replica() {
    let mut shard = Shard::extended();
    shard.rows.get_mut(&record_key(7)).unwrap()[3] ^= 1;
    let batch = batch_of(shard.now_ms, rice(7, 1).sale(1));
    let applied = ledger::apply_batch(
        &mut Overlay::new(&shard.rows),
        SHARD,
        ClusterVersion::SIXTH,
        &batch,
    );
    assert!(applied.is_err_and(|error: CoreError| error.is_disk_fault()));
}
