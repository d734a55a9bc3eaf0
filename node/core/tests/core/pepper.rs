//! The pepper is replaced: records are frozen, copied and deleted, and no answer or sum shows it.

use proptest::collection::vec;
use quorate_proto::{
    command::{CopyRecord, UnlistSlip},
    ids::{CitizenKey, PepperEpoch},
    outcome::{
        CommandErrorKind::{NotCopied, WrongPepper},
        CopyOutcome,
    },
    pepper::Peppers,
    sale::{Confirmation, Sale},
};

use crate::{
    common::*,
    restore::{Cluster, rows_of},
};

const PEOPLE: u64 = 3;

/// More sales than a record and two pages hold, and more rows than one command examines.
const MANY: u64 = (limits::SALES_KEPT_MAX + limits::PEPPER_ROWS_EXAMINED_MAX + 1) as u64;

pub(crate) fn key(who: u64, epoch: u16) -> CitizenKey {
    citizen(who + 100 * u64::from(epoch - 1)).in_epoch(PepperEpoch(epoch))
}

fn with_key(mut command: CommandBody, key: CitizenKey) -> CommandBody {
    match &mut command {
        CommandBody::RecordSale(it) => it.sale.citizen = key,
        CommandBody::RecordSlip(it) => it.sale.citizen = key,
        CommandBody::VoidSale(it) => it.citizen = key,
        CommandBody::SettleSale(it) => it.citizen = key,
        CommandBody::SetRegisterRow(it) => it.citizen = key,
        CommandBody::BlockCards(it) => it.citizen = key,
        CommandBody::ReviewLargeSale(it) => it.citizen = key,
        other => panic!("not about a person: {other:?}"),
    }
    command
}

fn frozen(citizen: CitizenKey, after: Vec<u8>) -> Query {
    Query::FrozenRecord {
        citizen,
        program: mask(),
        after,
    }
}

/// What nodes and gateways do. The shard owns the keys of all peppers.
impl Shard {
    fn epoch(&self) -> u16 {
        self.facts().peppers.map_or(1, |it| it.epoch.get())
    }

    pub(crate) fn replace_pepper(&mut self) {
        self.apply(CommandBody::FollowPeppers(peppers(self.epoch() + 1)));
    }

    pub(crate) fn retire_pepper(&mut self) {
        let retired = Peppers {
            previous: None,
            ..peppers(self.epoch())
        };
        self.now_ms += limits::PEPPER_KEPT_MS;
        loop {
            self.apply(CommandBody::FollowPeppers(retired));
            assert_eq!(self.summary().contradictions(), [""; 0]);
            if self.facts().deleting_after.is_none() {
                return;
            }
        }
    }

    fn page_to_copy(&self, who: u64, after: Vec<u8>) -> CommandBody {
        let page = self.answer(&frozen(key(who, self.epoch() - 1), after.clone()));
        CommandBody::CopyRecord(CopyRecord {
            citizen: key(who, self.epoch()),
            program: mask(),
            after,
            page: page.try_into().unwrap(),
        })
    }

    /// Returns the current key. Sends every page twice, and also if the record was copied before.
    fn copy_record(&mut self, who: u64) -> CitizenKey {
        let mut next = self
            .facts()
            .peppers
            .and_then(|it| it.previous)
            .map(|_| Vec::new());
        while let Some(after) = next {
            let page = self.page_to_copy(who, after);
            self.apply(page.clone());
            let outcome = self.outcome::<CopyOutcome>(page);
            next = Some(outcome.next).filter(|next| !next.is_empty());
        }
        key(who, self.epoch())
    }

    pub(crate) fn apply_about(&mut self, who: u64, command: CommandBody) -> Outcome {
        let key = self.copy_record(who);
        self.apply(with_key(command, key))
    }

    fn history(&mut self, who: u64) -> Vec<Sale> {
        let citizen = self.copy_record(who);
        let mut sales = self.page::<Sale>(&sales_query(citizen, Vec::new()));
        sales.iter_mut().for_each(|sale| sale.copied = None);
        sales
    }

    fn restored_and_checked(&self) -> Self {
        let restored = self.restored();
        let shards = [(SHARD, restored.rows.clone())].into();
        Cluster { shards }.check();
        restored
    }
}

/// Compares a shard with one that has got the same commands under one pepper, also after a restore.
fn assert_same(shard: &mut Shard, plain: &mut Shard) {
    let (mut restored, kinds) = (shard.restored_and_checked(), [StateKind::SiteSale]);
    let lists = |shard: &Shard| rows_of([&shard.rows].into_iter(), &kinds);
    assert_eq!(lists(&restored), lists(&plain.restored_and_checked()));
    for who in 0..PEOPLE {
        let expected = plain.history(who);
        assert_eq!(shard.history(who), expected);
        // A restored shard has the latest version. It lists an old slip that awaits confirmation, which the first version hid.
        let mut listed = restored.history(who);
        listed.retain(|sale| {
            is_latest()
                || expected.contains(sale)
                || sale.confirmation != Some(Confirmation::Awaited)
        });
        assert_eq!(listed, expected);
    }
    for shard in [shard, &mut restored] {
        assert_eq!(shard.summary().contradictions(), [""; 0]);
        assert_eq!(shard.audit().sold, plain.audit().sold);
    }
}

#[test]
fn no_answer_and_no_sum_depends_on_the_pepper() {
    also_by(ClusterVersion::FIRST, || {
        let steps = vec((0..12u8, 0..PEOPLE, 0..4u64, 1..4u32), 1..80);
        run_random([(1, 30), (2, 30)], &steps, |steps| {
            let (mut shard, mut plain) = (Shard::new(4, 2), Shard::new(4, 2));
            for &(kind, who, id, quantity) in steps {
                let id = id + 20 * who;
                let command = match kind {
                    0..=2 => sale(id, who, quantity, 1),
                    3..=4 => CommandBody::RecordSlip(slip(id, who, quantity, plain.now_ms)),
                    5..=6 => void(id + u64::from(quantity) * 4, who, id, 1),
                    7 => correct(id + 16, who, id),
                    8 => review(id, who, quantity > 1),
                    _ => {
                        match (kind, shard.facts().peppers.and_then(|it| it.previous)) {
                            (9, None) => shard.replace_pepper(),
                            // From the fourth version on, slips outlive their pepper. The simulation of years retires those peppers.
                            (9, Some(_)) if quantity == 1 && !is_latest() => shard.retire_pepper(),
                            _ => shard.now_ms += DAY_MS / 2,
                        }
                        plain.now_ms = shard.now_ms;
                        CommandBody::Checkpoint { id }
                    }
                };
                let outcome = match command {
                    CommandBody::Checkpoint { .. } => shard.apply(command.clone()),
                    _ => shard.apply_about(who, command.clone()),
                };
                assert_eq!(outcome, plain.apply(command));
            }
            assert_same(&mut shard, &mut plain);
        });
    });
}

#[test]
fn only_one_record_of_a_person_can_change() {
    let mut shard = Shard::new(4, 2);
    let paper = CommandBody::RecordSlip(slip(2, 1, 1, NINE_MS));
    let commands = [
        sale(1, 1, 1, 1),
        paper,
        void(3, 1, 1, 1),
        review(2, 1, true),
    ];
    let assert_refused = |shard: &mut Shard, epoch, kind| {
        let mut check = sale_request(1, 1, 1);
        check.citizen = key(1, epoch);
        for command in commands.clone() {
            shard.assert_error(with_key(command, check.citizen), kind);
        }
        let answer = shard.answer(&Query::Check(check));
        assert!(matches!(answer, Answer::Error(error) if error.kind == kind));
    };
    assert_refused(&mut shard, 2, WrongPepper);
    let early = shard.answer(&frozen(key(1, 1), Vec::new()));
    assert!(matches!(early, Answer::Error(_)), "it can still change");
    shard.replace_pepper();
    // From a leader with an old view.
    shard.apply(CommandBody::FollowPeppers(Peppers::first(
        peppers(1).current,
    )));
    assert_refused(&mut shard, 1, WrongPepper);
    assert_refused(&mut shard, 2, NotCopied);
}

/// Returns a shard with a large record, and the same shard after the first page of it was copied.
fn partly_copied() -> (Shard, Shard) {
    let mut plain = Shard::new(1000, 2);
    plain.batch((0..MANY).map(|id| sale(id, 1, 1, 1)).collect());
    plain.record_slip(slip(MANY, 1, 50, NINE_MS));
    let mut shard = plain.clone();
    shard.replace_pepper();
    shard.apply(shard.page_to_copy(1, Vec::new()));
    (plain, shard)
}

#[test]
fn a_large_record_is_used_only_when_all_its_pages_are_copied() {
    let (mut plain, mut shard) = partly_copied();
    let next = sale(MANY + 1, 1, 1, 1);
    shard.assert_error(with_key(next.clone(), key(1, 2)), NotCopied);
    assert_same(&mut shard.clone(), &mut plain);
    for command in [
        next,
        sale(0, 1, 1, 1),
        void(MANY + 2, 1, 200, 1),
        review(MANY, 1, true),
    ] {
        assert_eq!(shard.apply_about(1, command.clone()), plain.apply(command));
    }
    assert_same(&mut shard, &mut plain);
}

#[test]
fn a_sweep_discards_a_half_copy_and_the_next_copy_is_whole() {
    use_version(ClusterVersion::SIXTH);
    let (mut plain, mut shard) = partly_copied();
    let next = CopyOutcome::try_from(shard.apply(shard.page_to_copy(1, Vec::new())));
    let second_page = shard.page_to_copy(1, next.unwrap().next);
    let record = keys::citizen(&key(1, 2), &mask());
    let older_sales = |shard: &Shard| shard.count(&[StateKind::OlderSale]);
    assert!(shard.rows.contains_key(&record) && older_sales(&shard) > older_sales(&plain));
    shard.pass_days(0);
    plain.pass_days(0);
    assert!(!shard.rows.contains_key(&record));
    assert_eq!(older_sales(&shard), older_sales(&plain));
    shard.assert_error(second_page, NotCopied);
    assert_same(&mut shard, &mut plain);
}

#[test]
fn nothing_is_left_under_a_retired_pepper() {
    use_version(ClusterVersion::FIRST);
    let (_, mut shard) = partly_copied();
    shard.retire_pepper();
    let old = key(1, 1).position().get().to_be_bytes();
    for (key, value) in &shard.rows {
        assert!(
            ![key, value]
                .iter()
                .any(|it| it.windows(8).any(|bytes| bytes == old))
        );
    }
    // The copy was never completed, and expires like any other record.
    shard.now_ms += limits::DELETION_MS;
    for id in 0..20 {
        shard.apply_about(1, sale(MANY + id, 1, 1, 1));
    }
    let summary = shard.summary();
    assert_eq!(
        (summary.records.grants, summary.totals.grants_retired),
        (20, MANY)
    );
}

#[test]
fn a_copy_waits_for_the_rules_that_it_names() {
    use_version(ClusterVersion::FIRST);
    let mut old = Shard::with_rules(&[rule("r1", MONDAY_MS, 4, 2), rule("r2", NINE_MS, 4, 2)]);
    old.sell(1, 1, 1);
    old.replace_pepper();
    let mut new = Shard::new(4, 2);
    new.replace_pepper();
    new.assert_error(old.page_to_copy(1, Vec::new()), NotCopied);
    assert_eq!(new.summary().records.citizens, 0);
}

#[test]
fn a_large_slip_is_reported_once_until_its_copy_is_reviewed() {
    let reported = |shard: &Shard| shard.over_quota(ALL_TIME, 10).len();
    let mut shard = Shard::new(4, 2);
    shard.record_slip(slip(1, 1, 3, NINE_MS));
    shard.replace_pepper();
    shard.copy_record(1);
    assert_eq!(reported(&shard), 1);
    shard.apply_about(1, review(1, 1, true));
    shard.apply(CommandBody::UnlistSlip(UnlistSlip {
        citizen: key(1, 1),
        program: mask(),
        request_id: request(1),
    }));
    assert_eq!(reported(&shard), 0);
}
