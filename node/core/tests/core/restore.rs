//! Backups: copies of shards that were made at different moments, restored into any number of new shards.

use std::collections::BTreeMap;

use proptest::{collection::vec, prelude::any};
use quorate_core::{
    checkpoint::{self, Summarizer},
    ledger::ShardMeta,
    restore::Redistribution,
};
use quorate_proto::{
    audit::{AuditEntry, OperatorAction},
    backup::{BackupId, Restore, RestoreStep, StoredRow},
    counts::{ShardTotals, SoldUnits, StockAudit},
    ids::{ProductId, RingPosition, SiteKey},
    ring::even_split,
};

use crate::{
    common::{self, *},
    stock_model::{Action, CITIZENS, InjectedFault, SHARDS, World, action},
};

const BACKUP: BackupId = BackupId::new([1; 16]);

fn rows_step(rows: Vec<StoredRow>) -> CommandBody {
    restore(BACKUP, RestoreStep::Rows(rows))
}

fn restore(backup: BackupId, step: RestoreStep) -> CommandBody {
    CommandBody::Restore(Restore { backup, step })
}

/// The shards of a cluster.
pub(crate) struct Cluster {
    pub(crate) shards: BTreeMap<ShardId, Rows>,
}

impl Cluster {
    /// New shards, filled from these copies. Every step is sent twice.
    pub(crate) fn restored(copies: &BTreeMap<u32, Rows>, shards: u32) -> Self {
        let ranges: Vec<_> = (1..).map(ShardId).zip(even_split(shards)).collect();
        let new = ranges.iter().map(|(shard, _)| (*shard, Rows::new()));
        let mut cluster = Self {
            shards: new.collect(),
        };
        for (shard, range) in &ranges {
            cluster.apply(*shard, adopt(*range));
        }
        let mut redistribution = Redistribution::new(ranges);
        let mut placed = Vec::new();
        for (key, value) in copies.values().flatten() {
            redistribution.add(key, value, &mut placed).unwrap();
        }
        let rest = redistribution.finish().unwrap();
        placed.extend(rest.rows);
        for (shard, row) in placed {
            for _ in 0..2 {
                cluster.apply(shard, rows_step(vec![row.clone()]));
            }
        }
        for (shard, totals) in rest.totals {
            for _ in 0..2 {
                let end = RestoreStep::End(totals.clone());
                cluster.apply(shard, restore(BACKUP, end));
            }
            for program in &rest.programs {
                cluster.apply(shard, CommandBody::PutProgram(program.clone()));
            }
            if let Some(peppers) = rest.peppers {
                cluster.apply(shard, CommandBody::FollowPeppers(peppers));
            }
        }
        cluster
    }

    fn apply(&mut self, shard: ShardId, body: CommandBody) {
        let rows = self.shards.get_mut(&shard).unwrap();
        // A new cluster has the latest version, whichever version has written the copies.
        let of_copies = common::version();
        common::use_version(quorate_core::version::SUPPORTED.last);
        let outcome = common::apply(rows, shard, NINE_MS, vec![command(body)]).remove(0);
        common::use_version(of_copies);
        assert_eq!(outcome, Outcome::Done);
    }

    fn owner(&self, position: RingPosition) -> ShardId {
        let owns = |(shard, rows): &(&ShardId, &Rows)| facts(rows, **shard).owns(position);
        *self.shards.iter().find(owns).unwrap().0
    }

    fn audits(&self) -> impl Iterator<Item = StockAudit> {
        let audit = |(shard, rows): (&ShardId, &Rows)| {
            let (summary, audit) = checkpoint::summarize(rows, *shard).unwrap();
            assert_eq!(summary.contradictions(), [""; 0], "shard {shard}");
            audit
        };
        self.shards.iter().map(audit)
    }

    /// Checks that the counts add up, and that every site has sold exactly what the citizens' records say.
    pub(crate) fn check(&self) {
        let mut sold: BTreeMap<(SiteKey, ProductId), SoldUnits> = BTreeMap::new();
        let mut stock = BTreeMap::new();
        for audit in self.audits() {
            assert!(audit.rows.is_empty() && audit.watermarks.is_empty());
            for ((code, product), units) in audit.sold {
                let place = (SiteKey::of(&code), product);
                sold.entry(place).or_default().add(&units);
            }
            for it in audit.stock {
                let (sold, voided) = (it.stock.sold, it.stock.voided);
                stock.insert((it.site, it.product), SoldUnits { sold, voided });
            }
        }
        stock.retain(|place, units| sold.contains_key(place) || *units != SoldUnits::default());
        assert_eq!(stock, sold);
    }
}

impl Shard {
    /// The one shard of a new cluster, filled from a copy of this shard.
    pub(crate) fn restored(&self) -> Self {
        let mut cluster = Cluster::restored(&[(1, self.rows.clone())].into(), 1);
        Self {
            rows: cluster.shards.remove(&SHARD).unwrap(),
            now_ms: self.now_ms,
        }
    }
}

fn facts(rows: &Rows, shard: ShardId) -> ShardMeta {
    ledger::facts(rows, shard).unwrap()
}

fn totals<'r>(shards: impl Iterator<Item = (ShardId, &'r Rows)>) -> ShardTotals {
    let mut sum = ShardTotals::default();
    for (shard, rows) in shards {
        sum.add(&facts(rows, shard).totals);
    }
    sum
}

/// The rows of these kinds, of all shards.
pub(crate) fn rows_of<'r>(shards: impl Iterator<Item = &'r Rows>, kinds: &[StateKind]) -> Rows {
    let rows = shards
        .flatten()
        .map(|(key, value)| (key.clone(), value.clone()));
    rows.filter(|(key, _)| StateKind::of(key).is_some_and(|kind| kinds.contains(&kind)))
        .collect()
}

/// Copies each shard after that many of the actions, and all actions of the other shards go on.
fn copy(actions: &[Action], copied_after: &[usize]) -> BTreeMap<u32, Rows> {
    let mut world = World::new(InjectedFault::None);
    let mut copies = BTreeMap::new();
    for (done, action) in actions.iter().map(Some).chain([None]).enumerate() {
        for (shard, after) in (1..=SHARDS).zip(copied_after) {
            if after % (actions.len() + 1) == done {
                copies.insert(shard, world.shards[&shard].clone());
            }
        }
        if let Some(action) = action {
            world.act(*action);
        }
    }
    copies
}

#[test]
fn copies_of_any_moments_add_up_in_any_number_of_shards() {
    let moments = vec(any::<usize>(), SHARDS as usize);
    let cases = (vec(action(), 1..60), moments, 1..6u32);
    run_random(
        [(3, 100), (4, 100)],
        &cases,
        |(actions, moments, shards)| {
            let copies = copy(actions, moments);
            let restored = Cluster::restored(&copies, *shards);
            restored.check();
            let old = copies.iter().map(|(shard, rows)| (ShardId(*shard), rows));
            let new = restored.shards.iter().map(|(shard, rows)| (*shard, rows));
            assert_eq!(totals(new), totals(old));
            // Everybody has bought what the copy of their shard says, and repeats are recognised.
            for who in 0..CITIZENS {
                let key = record_key(who);
                let before = copies.values().find_map(|rows| rows.get(&key));
                let owner = restored.owner(citizen(who).position());
                assert_eq!(restored.shards[&owner].get(&key), before);
            }
        },
    );
}

#[test]
fn a_cluster_at_rest_is_restored_exactly() {
    let cases = (vec(action(), 1..60), 1..6u32);
    run_random([(5, 50), (6, 50)], &cases, |(actions, shards)| {
        let mut world = World::new(InjectedFault::None);
        actions.iter().for_each(|action| world.act(*action));
        world.settle();
        let restored = Cluster::restored(&world.shards, *shards);
        restored.check();
        let lists = [StateKind::SiteSale, StateKind::OverQuotaSale];
        let mut before = rows_of(world.shards.values(), &lists);
        let listed_from_ms = world.now_ms - limits::SITE_SALES_KEPT_MS;
        before.retain(|key, _| {
            let (sold_at_ms, _) = keys::sale_of(key).unwrap();
            StateKind::of(key) == Some(StateKind::OverQuotaSale) || sold_at_ms > listed_from_ms
        });
        assert_eq!(rows_of(restored.shards.values(), &lists), before);
        let sites = [StateKind::Site, StateKind::StockJournal, StateKind::Stock];
        let before = rows_of(world.shards.values(), &sites);
        assert_eq!(rows_of(restored.shards.values(), &sites), before);
    });
}

#[test]
fn a_restored_shard_sells_and_delivers_from_the_first_row_on() {
    let mut shard = Shard::new(4, 2);
    shard.apply(put_site(1, "One"));
    shard.sell(1, 7, 2);
    let mut shard = shard.restored();
    let stock = |shard: &Shard| shard.audit().stock[0].stock.sold;
    assert_eq!((stock(&shard), shard.facts().outbox_rows), (2, 0));
    let first = shard.sell(2, 7, 1);
    assert_eq!((first.denied, first.remaining), (None, 1));
    let rows = ledger::outbox_rows(&shard.rows, SHARD, 0, 10).unwrap();
    assert_eq!(rows.len(), 1);
    shard.apply(deliver_rows(SHARD, 1, rows));
    assert_eq!(stock(&shard), 3);
    assert_eq!(shard.summary().contradictions(), [""; 0]);
}

#[test]
fn a_shard_with_data_is_never_restored() {
    let sites = put_site(1, "One");
    let rules = put_rules(&[rule("r1", 0, 2, 2)], 1);
    for data in [sites, rules] {
        let mut shard = Shard::owning(RingRange::FULL);
        shard.apply(data);
        let before = shard.rows.clone();
        shard.assert_error(rows_step(Vec::new()), CommandErrorKind::NotRestored);
        assert_eq!(shard.rows, before);
    }
}

/// An empty shard that has begun to take a backup.
fn begun() -> Shard {
    let mut shard = Shard::owning(RingRange::FULL);
    assert_eq!(shard.apply(rows_step(Vec::new())), Outcome::Done);
    shard
}

#[test]
fn a_shard_takes_one_backup_and_nothing_else_until_it_is_complete() {
    let mut shard = begun();
    let put = || put_site(1, "One");
    for other in [put(), sale(1, 7, 1, 1)] {
        shard.assert_error(other, CommandErrorKind::WrongShard);
    }
    let other = BackupId::new([2; 16]);
    shard.assert_error(
        restore(other, RestoreStep::Rows(Vec::new())),
        CommandErrorKind::NotRestored,
    );
    let end = RestoreStep::End(ShardTotals::default());
    assert_eq!(shard.apply(restore(BACKUP, end)), Outcome::Done);
    assert!(matches!(shard.apply(put()), Outcome::PutSites(_)));
    // A step that arrives late changes nothing.
    let before = shard.rows.clone();
    let late = StoredRow {
        key: keys::site_at(&site_key(1)),
        value: codec::encode(&crate::samples::site_record()),
    };
    assert_eq!(shard.apply(rows_step(vec![late])), Outcome::Done);
    assert_eq!(shard.rows, before);
}

#[test]
fn rows_that_a_shard_could_not_have_are_refused() {
    let mut shard = Shard::owning(even_split(2)[0]);
    let site = |number| StoredRow {
        key: keys::site_at(&site_key(number)),
        value: codec::encode(&crate::samples::site_record()),
    };
    let own = |number: &u64| shard.facts().owns(site_key(*number).position());
    let (own, foreign): (Vec<u64>, Vec<u64>) = (1..20).partition(own);
    let damaged = StoredRow {
        value: b"damaged".to_vec(),
        ..site(own[0])
    };
    let watermark = StoredRow {
        key: keys::watermark(SHARD, ShardId(2)),
        value: codec::encode(&crate::samples::watermark()),
    };
    let counts = StoredRow {
        key: keys::retired_units(ShardId(2), &site_code(1), &crate::samples::product()),
        value: codec::encode(&crate::samples::sold_units()),
    };
    for row in [site(foreign[0]), damaged, watermark, counts] {
        let before = shard.rows.clone();
        shard.assert_error(
            rows_step(vec![site(own[0]), row]),
            CommandErrorKind::NotRestored,
        );
        assert_eq!(shard.rows, before);
    }
    let accepted = shard.apply(rows_step(vec![site(own[0])]));
    assert_eq!(accepted, Outcome::Done);
}

/// The copy of a shard that lacks a program, for which its citizens have bought.
#[test]
fn sales_without_a_program_are_an_error_wherever_they_are_read() {
    let mut shard = Shard::new(4, 2);
    shard.apply(put_site(1, "One"));
    shard.sell(1, 7, 2);
    let mut redistribution = Redistribution::new([(SHARD, RingRange::FULL)]);
    let mut summary = Summarizer::default();
    let of_program = |key: &[u8]| StateKind::of(key) == Some(StateKind::Program);
    let rest = shard.rows.iter().filter(|(key, _)| !of_program(key));
    let mut errors = Vec::new();
    for (key, value) in rest {
        errors.extend(redistribution.add(key, value, &mut Vec::new()).err());
        errors.extend(summary.add(key, value).err());
    }
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    let [one, other] = &errors[..] else {
        panic!("{errors:?}");
    };
    assert!(one.contains("belongs to no known program"), "{one}");
    assert_eq!(one, other);
}

#[test]
fn the_audit_log_continues_that_of_the_backup() {
    let action = |subject: &str| OperatorAction::new("kim", "suspend-site", subject);
    let record = |subject: &str| CommandBody::RecordAction(action(subject));
    let mut old = Shard::new(4, 2);
    old.apply(record("old 1"));
    old.apply(record("old 2"));

    let mut new = Shard::owning(RingRange::FULL);
    new.apply(record("before"));
    new.apply(rows_step(Vec::new()));
    new.apply(record("meanwhile"));
    let mut redistribution = Redistribution::new([(SHARD, RingRange::FULL)]);
    let mut placed = Vec::new();
    for (key, value) in &old.rows {
        redistribution.add(key, value, &mut placed).unwrap();
    }
    let rows = placed.into_iter().map(|(_, row)| row).collect();
    new.apply(rows_step(rows));
    new.apply(restore(BACKUP, RestoreStep::End(ShardTotals::default())));
    new.apply(record("after"));

    let entries = keys::audit_entries_after(0);
    let entries = new.rows.range(entries.0..entries.1);
    let entries: Vec<AuditEntry> = entries
        .map(|(_, value)| codec::decode(value).unwrap())
        .collect();
    let subjects: Vec<_> = entries.iter().map(|it| &*it.action.subject).collect();
    assert_eq!(subjects, ["old 1", "old 2", "before", "meanwhile", "after"]);
    let mut last = [0; 32];
    for (number, entry) in (1..).zip(&entries) {
        assert_eq!(
            (entry.number, entry.hash),
            (number, entry.hash_after(&last))
        );
        last = entry.hash;
    }
}
