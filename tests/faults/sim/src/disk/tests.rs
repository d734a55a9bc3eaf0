#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeSet;

use futures_util::FutureExt as _;
use quorate_core::Writes;
use quorate_node::seams::{RowOp, StorageError};

use super::*;
use crate::executor::Executor;

/// A process with a disk.
struct Bench {
    executor: Executor,
    env: Env,
    disk: Arc<SimDisk>,
}

impl Bench {
    fn new(seed: u64) -> Self {
        let executor = Executor::new(seed, 0);
        let env = executor.tasks().env(1);
        let disk = SimDisk::new(seed);
        Self {
            executor,
            env,
            disk,
        }
    }

    /// Opens the disk, and uses its engine until the work is done.
    fn run<F>(&mut self, work: impl FnOnce(Arc<dyn Engine>) -> F) -> Result<(), StorageError>
    where
        F: Future<Output = Result<(), StorageError>> + Send + 'static,
    {
        self.executor
            .block_on(1, work(self.disk.open(self.env.clone())))
    }

    fn write_log(&mut self, numbers: &[u8], sync: bool) -> Result<(), StorageError> {
        let numbers = numbers.to_vec();
        self.run(|engine| async move {
            for number in numbers {
                let row = RowOp::Put(vec![number], vec![number]);
                engine.write_log(vec![row], sync).await?;
            }
            Ok(())
        })
    }

    fn rows(&self, family: Family) -> Vec<u8> {
        let engine = self.disk.open(self.env.clone());
        let mut rows = Vec::new();
        let scanned = engine.scan(family, &[], &[255], &mut |key, _| {
            rows.push(key[0]);
            Ok(())
        });
        scanned.unwrap();
        rows
    }
}

fn state(number: u8) -> Writes {
    Writes::from([(vec![number], Some(vec![number]))])
}

#[test]
fn a_power_cut_keeps_synced_batches_and_some_after_them() {
    let mut kept = BTreeSet::new();
    for seed in 0..200 {
        let mut bench = Bench::new(seed);
        bench.write_log(&[1, 2, 3], true).unwrap();
        bench.write_log(&[4, 5, 6], false).unwrap();
        assert_eq!(bench.disk.synced_log(&[3]), Some(vec![3]));
        assert_eq!(bench.disk.synced_log(&[4]), None);
        let report = bench.disk.crash(Crash::Power);
        let rows = bench.rows(Family::Log);
        assert_eq!(
            rows,
            (1..=u8::try_from(rows.len()).unwrap()).collect::<Vec<_>>()
        );
        assert!(rows.len() >= 3);
        assert_eq!(report.log_batches_kept, rows.len() - 3);
        assert_eq!(report.log_batches_lost, 6 - rows.len());
        kept.insert(rows.len());
    }
    assert_eq!(kept, BTreeSet::from([3, 4, 5, 6]));
}

#[test]
fn a_kill_loses_unflushed_state_but_no_log() {
    let mut kept = BTreeSet::new();
    for seed in 0..200 {
        let mut bench = Bench::new(seed);
        bench.write_log(&[1, 2], false).unwrap();
        bench
            .run(|engine| async move {
                engine.write_state(state(1))?;
                engine.flush_state().await?;
                engine.write_state(state(2))?;
                engine.write_state(state(3))
            })
            .unwrap();
        bench.disk.crash(Crash::Process);
        assert_eq!(bench.rows(Family::Log), [1, 2]);
        kept.insert(bench.rows(Family::State));
    }
    let cuts = [vec![1], vec![1, 2], vec![1, 2, 3]];
    assert_eq!(kept, BTreeSet::from(cuts));
}

#[test]
fn a_power_cut_after_a_kill_loses_the_log_until_the_disk_is_opened() {
    let mut kept = BTreeSet::new();
    for seed in 0..100 {
        let mut bench = Bench::new(seed);
        bench.write_log(&[1], true).unwrap();
        bench.write_log(&[2], false).unwrap();
        let report = bench.disk.crash(Crash::Process);
        assert_eq!((report.log_batches_kept, report.log_batches_lost), (1, 0));
        assert_eq!(bench.disk.synced_log(&[2]), None);
        bench.disk.crash(Crash::Power);
        kept.insert(bench.rows(Family::Log));

        // Reading the rows has opened the disk.
        bench.write_log(&[3], false).unwrap();
        bench.disk.crash(Crash::Process);
        let rows = bench.rows(Family::Log);
        bench.disk.crash(Crash::Power);
        assert_eq!(bench.rows(Family::Log), rows);
        assert_eq!(rows.last(), Some(&3));
    }
    assert_eq!(kept, BTreeSet::from([vec![1], vec![1, 2]]));
}

#[test]
fn a_snapshot_that_replaces_nothing_needs_no_flush() {
    for (first, flushed) in [(1, true), (5, false)] {
        let mut bench = Bench::new(1);
        bench
            .run(|engine| async move {
                engine.write_state(state(1))?;
                engine.write_table("t", &[(vec![7], vec![7])]).await?;
                engine.write_state(state(2))?;
                let range = (vec![first], vec![9]);
                engine.replace_state(&[range], &["t".to_owned()]).await
            })
            .unwrap();
        let cuts = bench.disk.state_cuts();
        let cuts: Vec<Vec<u8>> = cuts
            .iter()
            .map(|rows| rows.keys().map(|key| key[0]).collect())
            .collect();
        let all: [&[u8]; 3] = [&[7], &[1, 7], &[1, 2, 7]];
        match flushed {
            true => assert_eq!(cuts, [&[7]]),
            false => assert_eq!(cuts, all),
        }
    }
}

#[test]
fn overlapping_faults_end_separately() {
    let mut bench = Bench::new(1);
    for faults in [SimDisk::fill, SimDisk::fail_sync] {
        faults(&bench.disk, true);
        faults(&bench.disk, true);
        faults(&bench.disk, false);
        bench.write_log(&[1], true).unwrap_err();
        faults(&bench.disk, false);
        bench.write_log(&[1], true).unwrap();
    }
    let (little, much) = (Duration::from_millis(1), Duration::from_secs(3600));
    assert_eq!(bench.disk.slowed(), 0);
    bench.disk.slow_sync(much);
    bench.disk.slow_sync(little);
    bench.disk.end_slow_sync(little);
    let began = bench.executor.now();
    bench.write_log(&[1], true).unwrap();
    assert!(bench.executor.now() > began + Duration::from_secs(1));
    assert_eq!(bench.disk.slowed(), 1);
    bench.disk.end_slow_sync(much);
    let began = bench.executor.now();
    bench.write_log(&[1], true).unwrap();
    assert!(bench.executor.now() < began + Duration::from_secs(1));
}

#[test]
fn a_flush_covers_earlier_writes_only() {
    for seed in 0..100 {
        let mut bench = Bench::new(seed);
        bench
            .run(|engine| async move {
                engine.write_state(state(1))?;
                let flush = engine.flush_state();
                let mut flush = std::pin::pin!(flush);
                // The flush has started; then more is written.
                assert!(flush.as_mut().now_or_never().is_none());
                engine.write_state(state(2))?;
                flush.await
            })
            .unwrap();
        bench.disk.crash(Crash::Power);
        assert!(bench.rows(Family::State).starts_with(&[1]));
    }
}

#[test]
fn faults_and_damage_return_errors() {
    let mut bench = Bench::new(1);
    bench.disk.fill(true);
    let refused = bench.write_log(&[1], true).unwrap_err();
    assert!(refused.detail.contains("no space"), "{refused}");
    bench.disk.fill(false);
    bench.disk.fail_sync(true);
    bench.write_log(&[1], true).unwrap_err();
    bench.disk.heal();
    bench.write_log(&[2], true).unwrap();
    bench.disk.crash(Crash::Process);
    let (family, key) = bench.disk.flip_bit(7).unwrap();
    let engine = bench.disk.open(bench.env.clone());
    let refused = engine.get(family, &key).unwrap_err();
    assert!(refused.detail.contains("checksum"), "{refused}");
    assert!(
        engine
            .scan(family, &[], &[255], &mut |_, _| Ok(()))
            .is_err()
    );
    // Writing the row repairs it.
    bench.write_log(&key, true).unwrap();
    assert_eq!(bench.rows(Family::Log), [1, 2]);
}

#[test]
fn an_unfinished_table_is_missing_or_torn() {
    let mut torn = 0;
    for seed in 0..20 {
        let mut bench = Bench::new(seed);
        let engine = bench.disk.open(bench.env.clone());
        let writer = Arc::clone(&engine);
        bench.env.spawn("writes a table", async move {
            let rows = [(vec![1], vec![1]), (vec![2], vec![2])];
            let _ = writer.write_table("t", &rows).await;
        });
        bench.executor.run_for(Duration::from_micros(30)).unwrap();
        torn += bench.disk.crash(Crash::Power).tables_torn;
        assert!(engine.get(Family::State, &[1]).is_err(), "closed");
        let taken =
            bench.run(|engine| async move { engine.replace_state(&[], &["t".to_owned()]).await });
        let detail = taken.unwrap_err().detail;
        assert!(
            detail.contains("torn") || detail.contains("missing"),
            "{detail}"
        );
    }
    assert!((1..20).contains(&torn));
}

#[test]
fn a_disk_can_be_emptied() {
    let mut bench = Bench::new(1);
    bench.write_log(&[1], true).unwrap();
    bench.disk.crash(Crash::Process);
    assert_eq!(bench.rows(Family::Log), [1]);
    bench.disk.crash(Crash::Process);
    bench.disk.wipe();
    assert!(bench.rows(Family::Log).is_empty());
    assert_eq!(bench.disk.flip_bit(3), None);
}
