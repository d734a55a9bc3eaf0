//! The simulated engine behaves like RocksDB: the same calls give the same results, and after a crash RocksDB has a state
//! that the simulated engine could have.
//!
//! A crash of RocksDB is a copy of its directory while it is open, which is what a killed process leaves. Power cuts, which
//! also lose the page cache, are not tested.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::FutureExt as _;
use proptest::prelude::*;
use quorate_core::{ReadError, Writes};
use quorate_link::env::Env;
use quorate_node::StorageTuning;
use quorate_node::seams::{
    Engine, Family, KeyRange, ReadView, RocksEngine, Row, RowOp, StorageError,
};
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::Executor;
use tempfile::TempDir;
use tokio::sync::oneshot;

/// Rows by number; `None` deletes the row.
type Changes = Vec<(u8, Option<u8>)>;

/// One call. Keys are small numbers, so that calls affect the same rows.
#[derive(Clone, Debug)]
enum Call {
    WriteLog(Changes, bool),
    WriteState(Changes),
    Flush,
    Get(Family, u8),
    /// The visitor returns an error after this many rows.
    Scan(Family, u8, u8, usize),
    FirstKey(Family, u8, u8),
    /// Takes a view, changes rows, and reads the view. The visitor returns an error after this many rows.
    ReadInBackground(u8, u8, Changes, usize),
    /// Replaces the rows in these ranges by those of two tables.
    Replace(Vec<(u8, u8)>, Vec<u8>),
    /// Writes a table and removes it, by its name or with all others.
    Leave(bool),
    /// Makes everything durable, then crashes.
    CrashDurable,
}

fn key(number: u8) -> Vec<u8> {
    vec![number / 8, number % 8]
}

fn changes() -> impl Strategy<Value = Changes> {
    prop::collection::vec((0..32u8, prop::option::of(any::<u8>())), 0..6)
}

fn family() -> impl Strategy<Value = Family> {
    prop_oneof![Just(Family::Log), Just(Family::State)]
}

fn calls() -> impl Strategy<Value = Vec<Call>> {
    let numbers = || 0..34u8;
    let rows = || 0..40usize;
    let range = || (numbers(), numbers()).prop_map(|(one, other)| (one.min(other), one.max(other)));
    let call = prop_oneof![
        8 => (changes(), any::<bool>()).prop_map(|(rows, sync)| Call::WriteLog(rows, sync)),
        12 => changes().prop_map(Call::WriteState),
        1 => Just(Call::Flush),
        4 => (family(), numbers()).prop_map(|(family, number)| Call::Get(family, number)),
        4 => (family(), numbers(), numbers(), rows())
            .prop_map(|(family, first, end, most)| Call::Scan(family, first, end, most)),
        4 => (family(), numbers(), numbers())
            .prop_map(|(family, first, end)| Call::FirstKey(family, first, end)),
        3 => (numbers(), numbers(), changes(), rows())
            .prop_map(|(first, end, rows, most)| Call::ReadInBackground(first, end, rows, most)),
        2 => (prop::collection::vec(range(), 0..4), prop::collection::vec(0..32u8, 0..8))
            .prop_map(|(ranges, rows)| Call::Replace(ranges, rows)),
        1 => any::<bool>().prop_map(Call::Leave),
        1 => Just(Call::CrashDurable),
    ];
    prop::collection::vec(call, 1..60)
}

/// The result of a call, in a form that can be compared.
type Answer = Result<Vec<Row>, StorageError>;

async fn call(engine: Arc<dyn Engine>, env: Env, call: Call) -> Answer {
    let none = |()| Vec::new();
    match call {
        Call::WriteLog(rows, sync) => {
            let ops = rows.into_iter().map(|(number, value)| match value {
                Some(value) => RowOp::Put(key(number), vec![value]),
                None => RowOp::Delete(key(number)),
            });
            engine.write_log(ops.collect(), sync).await.map(none)
        }
        Call::WriteState(rows) => engine.write_state(writes(rows)).map(none),
        Call::Flush => engine.flush_state().await.map(none),
        Call::Get(family, number) => {
            let found = engine.get(family, &key(number))?;
            Ok(found
                .map(|value| (key(number), value))
                .into_iter()
                .collect())
        }
        Call::Scan(family, first, end, most) => {
            Ok(scan(&*engine, family, &key(first), &key(end), most))
        }
        Call::FirstKey(family, first, end) => {
            let found = engine.first_key(family, &key(first), &key(end))?;
            Ok(found.map(|key| (key, Vec::new())).into_iter().collect())
        }
        Call::ReadInBackground(first, end, rows, most) => {
            let (start, started) = oneshot::channel::<()>();
            let (sender, result) = oneshot::channel();
            let read: ReadView = Box::new(move |view| {
                async move {
                    started.await.unwrap();
                    let mut seen = Seen::new(most);
                    let scanned = view.scan(&key(first), &key(end), &mut |key, value| {
                        seen.visit(key, value).map_err(ReadError::new)
                    });
                    let found = view.get(&key(first)).unwrap().unwrap_or_default();
                    let mut rows = seen.end(scanned);
                    rows.push((b"first".to_vec(), found));
                    sender.send(rows).unwrap();
                }
                .boxed()
            });
            Arc::clone(&engine).read_in_background(&env, "read", read)?;
            engine.write_state(writes(rows))?;
            start.send(()).unwrap();
            Ok(result.await.unwrap())
        }
        Call::Replace(ranges, numbers) => replace(&*engine, &ranges, &numbers).await,
        Call::Leave(by_name) => {
            engine.write_table("left", &[(key(1), vec![1])]).await?;
            match by_name {
                true => engine.remove_table("left"),
                false => engine.remove_all_tables(),
            }
            let taken = engine.replace_state(&[], &["left".to_owned()]).await;
            assert!(taken.is_err(), "the table was removed");
            Ok(Vec::new())
        }
        Call::CrashDurable => {
            engine.flush_state().await?;
            engine.write_log(Vec::new(), true).await.map(none)
        }
    }
}

fn writes(rows: Changes) -> Writes {
    let rows = rows.into_iter();
    rows.map(|(number, value)| (key(number), value.map(|value| vec![value])))
        .collect()
}

/// A visitor that returns an error after `most` rows.
struct Seen {
    rows: Vec<Row>,
    most: usize,
}

impl Seen {
    fn new(most: usize) -> Self {
        let rows = Vec::new();
        Self { rows, most }
    }

    fn visit(&mut self, key: &[u8], value: &[u8]) -> Result<(), StorageError> {
        if self.rows.len() == self.most {
            return Err(StorageError::new("visiting", "enough"));
        }
        self.rows.push((key.to_vec(), value.to_vec()));
        Ok(())
    }

    /// The visited rows and the result of the scan.
    fn end<E: std::fmt::Display>(mut self, scanned: Result<(), E>) -> Vec<Row> {
        let result = scanned.map_or_else(|error| error.to_string(), |()| String::new());
        self.rows.push((b"end".to_vec(), result.into_bytes()));
        self.rows
    }
}

fn scan(engine: &dyn Engine, family: Family, first: &[u8], end: &[u8], most: usize) -> Vec<Row> {
    let mut seen = Seen::new(most);
    let scanned = engine.scan(family, first, end, &mut |key, value| seen.visit(key, value));
    seen.end(scanned)
}

async fn replace(engine: &dyn Engine, ranges: &[(u8, u8)], numbers: &[u8]) -> Answer {
    let mut rows: Vec<Row> = numbers
        .iter()
        .map(|number| (key(*number), vec![*number, 99]))
        .collect();
    rows.sort();
    rows.dedup();
    let (low, high) = rows.split_at(rows.len() / 2);
    let mut tables = Vec::new();
    for (name, rows) in [("low", low), ("high", high)] {
        if !rows.is_empty() {
            engine.write_table(name, rows).await?;
            tables.push(name.to_owned());
        }
    }
    let ranges = ranges.iter().map(|(first, end)| (key(*first), key(*end)));
    let ranges: Vec<KeyRange> = ranges.collect();
    engine.replace_state(&ranges, &tables).await?;
    Ok(Vec::new())
}

fn everything(engine: &dyn Engine, family: Family) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut rows = BTreeMap::new();
    let scanned = engine.scan(family, &[], &[255], &mut |key, value| {
        rows.insert(key.to_vec(), value.to_vec());
        Ok(())
    });
    scanned.unwrap();
    rows
}

/// RocksDB in its own directory.
struct Real {
    engine: Arc<RocksEngine>,
    dir: TempDir,
}

impl Real {
    fn open(dir: TempDir) -> Self {
        let small = StorageTuning {
            block_cache_bytes: 1 << 20,
            state_buffer_bytes: 1 << 20,
            log_buffer_bytes: 1 << 20,
            ..StorageTuning::default()
        };
        let engine = RocksEngine::open(dir.path(), small).unwrap();
        let engine = Arc::new(engine);
        Self { engine, dir }
    }

    fn new() -> Self {
        Self::open(tempfile::tempdir().unwrap())
    }

    fn call(&self, made: Call) -> Answer {
        futures_executor::block_on(call(self.engine.clone(), Env::system(), made))
    }

    /// The engine of the next process if this one is killed now.
    fn killed(&self) -> Self {
        Self::open(self.copy(|_| true))
    }

    /// A consistent copy of the `wanted` files: repeated while background threads change them.
    fn copy(&self, wanted: impl Fn(&Path) -> bool) -> TempDir {
        for _ in 0..1_000 {
            let files = self.files();
            let copy = tempfile::tempdir().unwrap();
            let mut names = files.keys().filter(|name| wanted(name));
            let all = names.all(|name| {
                let to = copy.path().join(name);
                fs::create_dir_all(to.parent().unwrap()).unwrap();
                fs::copy(self.dir.path().join(name), to).is_ok()
            });
            if all && self.files() == files {
                return copy;
            }
        }
        panic!("the files change all the time");
    }

    /// Sizes of the files by their relative path, without the log files of RocksDB.
    fn files(&self) -> BTreeMap<PathBuf, u64> {
        let mut files = BTreeMap::new();
        for family in ["db/raft", "db/state", "snapshots"] {
            let Ok(entries) = fs::read_dir(self.dir.path().join(family)) else {
                continue;
            };
            for entry in entries.flatten() {
                let name = entry.file_name();
                let is_log = name.to_string_lossy().starts_with("LOG");
                if let (false, Ok(metadata)) = (is_log, entry.metadata()) {
                    files.insert(Path::new(family).join(name), metadata.len());
                }
            }
        }
        files
    }
}

/// The simulated engine with its executor.
struct Simulated {
    executor: Executor,
    env: Env,
    disk: Arc<SimDisk>,
    engine: Arc<dyn Engine>,
}

impl Simulated {
    fn new(seed: u64) -> Self {
        let executor = Executor::new(seed, 0);
        let env = executor.tasks().env(1);
        let disk = SimDisk::new(seed);
        let engine = disk.open(env.clone());
        Self {
            executor,
            env,
            disk,
            engine,
        }
    }

    fn call(&mut self, made: Call) -> Answer {
        let work = call(Arc::clone(&self.engine), self.env.clone(), made);
        self.executor.block_on(1, work)
    }

    fn crash(&mut self, how: Crash) {
        self.disk.crash(how);
        self.engine = self.disk.open(self.env.clone());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn both_engines_give_the_same_results(seed in any::<u64>(), calls in calls()) {
        let mut real = Real::new();
        let mut simulated = Simulated::new(seed);
        for made in calls {
            let expected = real.call(made.clone()).unwrap();
            prop_assert_eq!(simulated.call(made.clone()).unwrap(), expected, "{:?}", made);
            if matches!(made, Call::CrashDurable) {
                real = real.killed();
                let how = if seed % 2 == 0 { Crash::Power } else { Crash::Process };
                simulated.crash(how);
            }
        }
        for family in [Family::Log, Family::State] {
            let expected = everything(&*real.engine, family);
            prop_assert_eq!(everything(&*simulated.engine, family), expected);
        }
        // A kill without a flush keeps the whole log, and a possible cut of the state.
        let real = real.killed();
        let cuts = simulated.disk.state_cuts();
        simulated.crash(Crash::Process);
        let expected = everything(&*real.engine, Family::Log);
        prop_assert_eq!(everything(&*simulated.engine, Family::Log), expected);
        for engine in [&*real.engine as &dyn Engine, &*simulated.engine] {
            let kept = everything(engine, Family::State);
            prop_assert!(cuts.contains(&kept), "{kept:?} is not one of {cuts:?}");
        }
    }
}

#[test]
fn a_kill_loses_unflushed_state_but_no_log() {
    let real = Real::new();
    real.call(Call::WriteState(vec![(1, Some(1))])).unwrap();
    real.call(Call::Flush).unwrap();
    real.call(Call::WriteState(vec![(2, Some(2))])).unwrap();
    real.call(Call::WriteLog(vec![(3, Some(3))], false))
        .unwrap();
    let row = |number: u8| BTreeMap::from([(key(number), vec![number])]);
    let after = real.killed();
    assert_eq!(everything(&*after.engine, Family::State), row(1));
    assert_eq!(everything(&*after.engine, Family::Log), row(3));
    // The recovered log is in tables now, and survives the loss of the write-ahead log.
    let is_table = |name: &Path| name.extension().is_none_or(|kind| kind != "log");
    let without_logs = Real::open(after.copy(is_table));
    assert_eq!(everything(&*without_logs.engine, Family::Log), row(3));
}
