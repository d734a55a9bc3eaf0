//! Archives that are whole, damaged, cut short, mixed up, or read with another key.
#![allow(clippy::unwrap_used, reason = "tests")]

mod new_key;
mod newer;
// It needs root. `make test` can count it as skipped, but `make quick` cannot.
#[cfg(not(debug_assertions))]
mod owners;
mod pruning;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use futures_executor::block_on;
use quorate_backup_format::{
    Archive, Backup, BackupError, Directory, Manifest, ShardCopy, Store as _,
};
use quorate_core::{Overlay, keys, ledger};
use quorate_proto::{
    backup::{ClusterSettings, StoredRow},
    command::{Batch, Command, CommandBody},
    ids::{ClusterVersion, Epoch, ShardId, SiteCode, SiteKey, SiteType},
    ring::{RingRange, even_split},
    site::{Region, SiteProfile},
};
use tempfile::TempDir;

const KEY: [u8; 32] = [7; 32];
const SHARDS: u32 = 2;

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

fn apply(rows: &mut Rows, shard: ShardId, body: CommandBody) {
    let batch = Batch {
        time_ms: 1_583_885_100_000,
        commands: vec![Command {
            epoch: Epoch(0),
            body,
        }],
    };
    let mut overlay = Overlay::new(&*rows);
    ledger::apply_batch(&mut overlay, shard, ClusterVersion::FIRST, &batch).unwrap();
    let writes = overlay.into_writes();
    rows.extend(writes.into_iter().map(|(key, value)| (key, value.unwrap())));
}

fn site(number: u32) -> SiteProfile {
    SiteProfile {
        code: SiteCode::parse(&format!("P-{number}")).unwrap(),
        name: format!("Pharmacy {number}"),
        address: "1 Example-ro".to_owned(),
        site_type: SiteType::PHARMACY,
        region: Region::new("Seoul").unwrap(),
        coordinates: None,
    }
}

/// The shards of a cluster with that many sites.
fn cluster(sites: u32) -> Vec<(ShardId, Rows)> {
    let shard = |(number, range): (u32, RingRange)| {
        let (shard, mut rows) = (ShardId(number), Rows::new());
        let epoch = Epoch(1);
        apply(&mut rows, shard, CommandBody::AdoptRange { range, epoch });
        let own = (0..sites).map(site);
        let own = own.filter(|site| range.contains(SiteKey::of(&site.code).position()));
        apply(&mut rows, shard, CommandBody::PutSites(own.collect()));
        (shard, rows)
    };
    (1..).zip(even_split(SHARDS)).map(shard).collect()
}

fn archive(dir: &Path) -> Archive {
    Archive::new(Directory::new(dir), &KEY)
}

fn copy(archive: &Archive, shard: ShardId, rows: &Rows) -> (ShardCopy, u64) {
    let mut writer = archive.copy_shard(shard);
    for (key, value) in rows.clone() {
        block_on(writer.add(StoredRow { key, value })).unwrap();
    }
    block_on(writer.finish(rows.len() as u64)).unwrap()
}

/// `clock_ms`: of all shards.
fn manifest(mut shards: Vec<ShardCopy>, clock_ms: i64) -> Manifest {
    shards.iter_mut().for_each(|copy| copy.clock_ms = clock_ms);
    Manifest {
        cluster_id: "old".to_owned(),
        settings: ClusterSettings::default(),
        shards,
    }
}

/// Backs up a cluster, and returns the bytes written for rows.
fn back_up(archive: &Archive, cluster: &[(ShardId, Rows)], at_ms: i64) -> (Backup, u64) {
    let copies = cluster
        .iter()
        .map(|(shard, rows)| copy(archive, *shard, rows));
    let (copies, bytes): (Vec<_>, Vec<u64>) = copies.unzip();
    let backup = block_on(archive.complete(manifest(copies, at_ms))).unwrap();
    (backup, bytes.iter().sum())
}

fn verify(archive: &Archive) -> Result<u64, BackupError> {
    let backup = block_on(archive.backup(None))?;
    let mut rows = 0;
    let verified = block_on(archive.verify(&backup, |more| rows += more))?;
    assert_eq!(verified.len() as u32, SHARDS);
    assert!(
        verified
            .iter()
            .all(|(_, it)| it.contradictions().is_empty())
    );
    Ok(rows)
}

fn files(dir: &Path, folder: &str) -> Vec<PathBuf> {
    let files = fs::read_dir(dir.join(folder)).unwrap();
    let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    files.sort();
    files
}

#[test]
fn a_backup_has_exactly_the_rows_of_the_cluster() {
    let dir = TempDir::new().unwrap();
    let (archive, cluster) = (archive(dir.path()), cluster(100));
    let (written, _) = back_up(&archive, &cluster, 1_583_885_100_000);
    assert!(
        written.name.starts_with("2020-03-11T000500.000Z-"),
        "{written:?}"
    );
    let read = block_on(archive.backup(Some(&written.name))).unwrap();
    assert_eq!(read, written);
    for (copy, (shard, rows)) in read.manifest.shards.iter().zip(&cluster) {
        let files = 0..copy.files();
        let found = files.flat_map(|file| block_on(archive.read_rows(copy, file)).unwrap());
        let found: Rows = found.map(|row| (row.key, row.value)).collect();
        assert_eq!((copy.shard, &found), (*shard, rows));
    }
    let rows = cluster.iter().map(|(_, rows)| rows.len() as u64);
    assert_eq!(verify(&archive).unwrap(), rows.sum::<u64>());
}

#[test]
fn unchanged_rows_are_written_once() {
    let dir = TempDir::new().unwrap();
    let archive = archive(dir.path());
    let mut cluster = cluster(100);
    let (_, first) = back_up(&archive, &cluster, 1_000);
    assert!(first > 0);
    assert_eq!(back_up(&archive, &cluster, 2_000).1, 0);
    let (shard, rows) = &mut cluster[0];
    let own = rows.keys().find(|key| keys::site_of(key).is_some());
    let own = own.unwrap().clone();
    rows.remove(&own);
    let changed = copy(&archive, *shard, rows).1;
    assert!(0 < changed && changed < first, "{changed} of {first} bytes");
    let listed = block_on(archive.list()).unwrap();
    assert_eq!(listed.len(), 2);
    assert!(listed[0].name < listed[1].name);
}

#[test]
fn every_damaged_file_is_found_and_named() {
    let whole = TempDir::new().unwrap();
    back_up(&archive(whole.path()), &cluster(100), 1_000);
    for folder in ["data", "backups"] {
        for path in files(whole.path(), folder) {
            let bytes = fs::read(&path).unwrap();
            let mut flipped = bytes.clone();
            flipped[bytes.len() / 2] ^= 1;
            for damaged in [&flipped[..], &bytes[..bytes.len() - 1], &[]] {
                fs::write(&path, damaged).unwrap();
                let error = verify(&archive(whole.path())).unwrap_err();
                assert!(matches!(error, BackupError::Damaged { .. }), "{error}");
                let name = path.file_name().unwrap().to_string_lossy();
                assert!(error.to_string().contains(&*name), "{error}");
            }
            fs::write(&path, &bytes).unwrap();
        }
    }
    verify(&archive(whole.path())).unwrap();
}

#[test]
fn missing_and_exchanged_files_are_found() {
    let dir = TempDir::new().unwrap();
    back_up(&archive(dir.path()), &cluster(100), 1_000);
    let data = files(dir.path(), "data");
    let [one, other] = [&data[0], &data[1]];
    let bytes = [fs::read(one).unwrap(), fs::read(other).unwrap()];
    fs::write(one, &bytes[1]).unwrap();
    let error = verify(&archive(dir.path())).unwrap_err();
    assert!(matches!(error, BackupError::Damaged { .. }), "{error}");
    fs::remove_file(one).unwrap();
    let error = verify(&archive(dir.path())).unwrap_err();
    assert!(matches!(error, BackupError::Missing { .. }), "{error}");
    // The next backup writes the file again.
    back_up(&archive(dir.path()), &cluster(100), 2_000);
    verify(&archive(dir.path())).unwrap();
}

#[test]
fn a_damaged_file_is_written_again_by_the_next_backup() {
    let dir = TempDir::new().unwrap();
    back_up(&archive(dir.path()), &cluster(100), 1_000);
    let path = &files(dir.path(), "data")[0];
    fs::write(path, b"damaged").unwrap();
    assert!(verify(&archive(dir.path())).is_err());
    back_up(&archive(dir.path()), &cluster(100), 2_000);
    verify(&archive(dir.path())).unwrap();
}

#[test]
fn another_key_opens_nothing() {
    let dir = TempDir::new().unwrap();
    let own = archive(dir.path());
    block_on(own.check()).unwrap();
    back_up(&own, &cluster(10), 1_000);
    block_on(own.check()).unwrap();
    let other = Archive::new(Directory::new(dir.path()), &[8; 32]);
    for error in [
        block_on(other.backup(None)).unwrap_err(),
        block_on(other.check()).unwrap_err(),
    ] {
        assert!(matches!(error, BackupError::WrongKey { .. }), "{error}");
    }
    let listed = block_on(other.list()).unwrap();
    assert!(listed.len() == 1 && listed[0].backup.is_err());
}

#[test]
fn foreign_files_are_no_backups_and_hide_no_wrong_key() {
    let dir = TempDir::new().unwrap();
    let own = archive(dir.path());
    let (backup, _) = back_up(&own, &cluster(10), 1_000);
    for name in ["Thumbs.db", "backups", &format!("{} (1)", backup.name)] {
        fs::write(dir.path().join("backups").join(name), b"").unwrap();
    }
    assert_eq!(block_on(own.list()).unwrap().len(), 1);
    assert_eq!(block_on(own.backup(None)).unwrap(), backup);
    let (damaged, _) = back_up(&own, &cluster(10), 2_000);
    fs::write(dir.path().join("backups").join(damaged.name), b"").unwrap();
    let other = Archive::new(Directory::new(dir.path()), &[8; 32]);
    let error = block_on(other.check()).unwrap_err();
    assert!(matches!(error, BackupError::WrongKey { .. }), "{error}");
}

#[test]
fn writers_of_one_name_leave_a_whole_file() {
    let dir = TempDir::new().unwrap();
    let store = &Directory::new(dir.path());
    let content = |writer: u8| vec![writer; usize::from(writer) << 16];
    std::thread::scope(|scope| {
        for writer in 1..=4 {
            scope.spawn(move || {
                for _ in 0..10 {
                    block_on(store.write("log/1", &content(writer))).unwrap();
                    let found = block_on(store.read("log/1")).unwrap().unwrap();
                    assert!(found == content(found[0]), "the file is mixed or cut");
                }
            });
        }
    });
    assert_eq!(files(dir.path(), "log").len(), 1);
}

#[test]
fn incomplete_copies_make_no_backup() {
    let dir = TempDir::new().unwrap();
    let (archive, cluster) = (archive(dir.path()), cluster(10));
    let error = block_on(archive.backup(None)).unwrap_err();
    assert_eq!(error.to_string(), "there is no backup");
    let (shard, rows) = &cluster[0];
    let mut writer = archive.copy_shard(*shard);
    for (key, value) in rows.clone() {
        block_on(writer.add(StoredRow { key, value })).unwrap();
    }
    let error = block_on(writer.finish(rows.len() as u64 + 1)).unwrap_err();
    assert!(matches!(error, BackupError::Copy { .. }), "{error}");
    let (first, _) = copy(&archive, *shard, rows);
    let error = block_on(archive.complete(manifest(vec![first], 1_000))).unwrap_err();
    assert!(matches!(error, BackupError::NotWhole(_)), "{error}");
    assert!(block_on(archive.list()).unwrap().is_empty());
}
