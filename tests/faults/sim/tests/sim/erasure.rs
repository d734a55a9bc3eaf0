//! A year on a trial clock: what the disks still have of the first month's buyers. And what RocksDB's files have of deleted rows.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_core::keys;
use quorate_link::SetClock;
use quorate_node::StorageTuning;
use quorate_node::seams::{Engine as _, Family, RocksEngine, RowOp, Upkeep};
use quorate_proto::audit::{OperatorAction, pseudonym};
use quorate_proto::command::{CommandBody, RecordSale};
use quorate_proto::ids::CitizenKey;
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::point_of_sale::site_code;

use crate::cluster::*;
use crate::support::SHARD;

/// Real time in which a day passes.
const DAY: Duration = Duration::from_millis(500);
const SPEED: u32 = 2 * 86_400;

/// A sale to a person whose key cannot be mistaken for other bytes.
fn purchase(number: u8) -> RecordSale {
    let CommandBody::RecordSale(mut record) = sale(number.into(), site_code(0)) else {
        panic!("not a sale");
    };
    let mut key = *b"position-and-key";
    (key[0], key[8]) = (number, number);
    record.sale.citizen = CitizenKey::new(key);
    record
}

/// How many of the marks of these purchases are in the state of some node, and in its log.
fn traces(cluster: &Cluster, nodes: &Nodes, purchases: &[RecordSale]) -> [usize; 2] {
    let (mut state, mut log) = (Vec::new(), Vec::new());
    for (disk, node) in cluster.disks.values().zip(nodes) {
        let rows = disk.state_cuts().pop().unwrap().into_iter();
        state.extend(rows.flat_map(|(key, value)| [key, value]));
        let indexes = 0..=node.observe(SHARD).unwrap().last_index.unwrap();
        log.extend(indexes.filter_map(|index| disk.synced_log(&keys::raft::entry(SHARD, index))));
    }
    let marks = purchases.iter().flat_map(|it| {
        let citizen = it.sale.citizen;
        // A row's key has the two halves of a person's key apart.
        [
            citizen.rest().to_vec(),
            it.request_id.as_bytes().to_vec(),
            pseudonym(&citizen).into_bytes(),
        ]
    });
    [state, log].map(|rows| {
        let bytes = rows.concat();
        let is_there = |mark: &Vec<u8>| bytes.windows(mark.len()).any(|it| it == mark);
        marks.clone().filter(is_there).count()
    })
}

/// A shard with a program, on a fast clock.
fn fast_cluster() -> (Cluster, Nodes) {
    let mut cluster = Cluster::new(1);
    cluster.setup.config.clock = Some(SetClock {
        starts_at_ms: START_UNIX_MS,
        started_real_ms: START_UNIX_MS,
        speed: SPEED,
    });
    cluster.setup.upkeep = Upkeep {
        // As in production, the shard is too quiet to purge its log by length. Both intervals are a month here.
        log_keep_entries: 100_000,
        log_expiry_interval: 30 * DAY,
        log_keep_time: 30 * DAY,
        sweep_interval: Duration::from_secs(12 * 3600),
        ..cluster.setup.upkeep
    };
    let nodes = cluster.start_all(Duration::from_secs(4));
    put_program(&mut cluster, &nodes);
    (cluster, nodes)
}

/// The entries of the sweep must not keep the outbox from being trimmed.
#[test]
fn the_last_sale_of_a_shard_leaves_its_outbox() {
    let (mut cluster, nodes) = fast_cluster();
    let last = purchase(1);
    submit(&mut cluster, &nodes, &CommandBody::RecordSale(last.clone()));
    cluster.run(150 * DAY);
    assert_eq!(traces(&cluster, &nodes, &[last])[0], 0);
}

#[test]
fn after_a_year_no_row_and_no_log_entry_names_a_buyer_of_the_first_month() {
    let (mut cluster, mut nodes) = fast_cluster();
    let first_month: Vec<_> = (1..=5).map(purchase).collect();
    for record in &first_month {
        let look = OperatorAction::new("kim", "look", &pseudonym(&record.sale.citizen));
        let commands = [
            CommandBody::RecordSale(record.clone()),
            CommandBody::RecordAction(look),
        ];
        ask(&mut cluster, &nodes, &commands.each_ref().map(write));
        cluster.run(5 * DAY);
    }
    assert_eq!(traces(&cluster, &nodes, &first_month), [15, 15]);

    // The whole cluster is down for a hundred days.
    (1..=3).for_each(|node| cluster.kill(node));
    cluster.run(100 * DAY);
    nodes = cluster.start_all(200 * DAY);
    let recent = purchase(9);
    submit(
        &mut cluster,
        &nodes,
        &CommandBody::RecordSale(recent.clone()),
    );
    cluster.run(40 * DAY);

    assert_eq!(traces(&cluster, &nodes, &first_month), [0, 0]);
    assert_eq!(traces(&cluster, &nodes, &[recent])[0], 2);
    for node in &nodes {
        let totals = node.observe_state(SHARD).unwrap().unwrap().totals;
        assert_eq!((totals.grants, totals.grants_retired), (6, 5));
    }
}

/// The files of both databases below `dir` that contain these bytes.
fn files_with(dir: &Path, bytes: &[u8]) -> Vec<PathBuf> {
    let databases = ["db/raft", "db/state"].map(|name| dir.join(name));
    let files = databases.iter().flat_map(|it| fs::read_dir(it).unwrap());
    // RocksDB may have deleted a file meanwhile.
    let has_them = |path: &PathBuf| {
        fs::read(path).is_ok_and(|content| content.windows(bytes.len()).any(|it| it == bytes))
    };
    files
        .map(|file| file.unwrap().path())
        .filter(has_them)
        .collect()
}

#[test]
fn deleted_rows_leave_all_files_of_an_idle_node() {
    // Neither can be compressed.
    const KEY: &[u8] = b"\x01q7Zk2/wX9fLp0$Ve";
    const VALUE: &[u8] = b"u3#Hb8Tn5@Ry1cMj";
    let dir = tempfile::tempdir().unwrap();
    let (tuning, age) = (StorageTuning::default(), Duration::from_secs(1));
    let engine = RocksEngine::open_with_table_age(dir.path(), tuning, age).unwrap();
    // This engine blocks instead of waiting.
    let write = |key: &[u8], value: Option<&[u8]>| {
        let row = (key.to_vec(), value.map(<[u8]>::to_vec));
        engine.write_state([row].into()).unwrap();
        engine.flush_state().now_or_never().unwrap().unwrap();
    };
    let log = |row| {
        engine
            .write_log(vec![row], true)
            .now_or_never()
            .unwrap()
            .unwrap()
    };
    write(KEY, Some(VALUE));
    write(b"\x02kept", Some(b"kept"));
    // One entry reaches a table, and one stays in the write-ahead log.
    log(RowOp::Put(vec![1], VALUE.to_vec()));
    engine.release_deleted_rows().unwrap();
    log(RowOp::Put(vec![2], VALUE.to_vec()));
    let left = || [KEY, VALUE].map(|bytes| files_with(dir.path(), bytes));
    assert!(left().iter().all(|files| !files.is_empty()));

    write(KEY, None);
    log(RowOp::Delete(vec![1]));
    log(RowOp::Delete(vec![2]));
    engine.release_deleted_rows().unwrap();
    let is_gone = (0..1200).any(|_| {
        std::thread::park_timeout(Duration::from_millis(100));
        left().concat().is_empty()
    });
    assert!(is_gone, "{:?}", left());
    assert!(engine.get(Family::State, b"\x02kept").unwrap().is_some());
}
