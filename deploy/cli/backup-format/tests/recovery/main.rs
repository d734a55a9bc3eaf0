//! Restores from a base and a log, compared with the shards that wrote the log: splits, gaps, wrong clocks, damage, and the choice
//! among backups.
#![allow(clippy::unwrap_used, reason = "tests")]

mod later;
mod merges;
mod proofs;
mod tenants;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use futures_executor::block_on;
use quorate_backup_format::{
    Archive, BackupError, Collector, Directory, LogStart, Manifest, Recovery, RecoveryTarget,
};
use quorate_core::{
    Overlay, Writes,
    checkpoint::Summarizer,
    codec,
    keys::{self, StateKind},
    ledger,
};
use quorate_proto::{
    backup::{ClusterSettings, StoredRow},
    command::{Batch, Command, CommandBody, SetClockBack, Split},
    ids::{ClusterVersion, Epoch, FoundingId, RingPosition, ShardId, SiteCode, SiteKey, SiteType},
    log::{EntryId, LogEntry, LogRun, LogWatermark, LoggedBatch},
    program::{Program, sample},
    ring::RingRange,
    site::{Region, SiteProfile},
    storage::{AppliedPoint, LogId},
};
use tempfile::TempDir;

const FOUNDING: FoundingId = FoundingId(7);
const START_MS: i64 = 1_583_885_100_000;
const FIRST: ShardId = ShardId(1);

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// The shards of one node, and their archiver.
struct Scene {
    dir: TempDir,
    archive: Archive,
    rows: Rows,
    /// What each shard has committed since it was last read.
    unread: BTreeMap<ShardId, LogRun>,
    /// The same for merged shards.
    ended: Vec<LogRun>,
    collector: Collector,
    now_ms: i64,
    term: u64,
    sites: u32,
}

impl Scene {
    /// One shard with a program, and a base.
    fn new() -> Self {
        let mut scene = Self::empty();
        scene.commit(FIRST, CommandBody::PutProgram(program()));
        scene.ship();
        scene.base();
        scene
    }

    fn empty() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut scene = Self {
            archive: Archive::new(Directory::new(dir.path()), &[7; 32]),
            dir,
            rows: Rows::new(),
            unread: [(FIRST, run_after(FIRST, EntryId::after_split(0)))].into(),
            ended: Vec::new(),
            collector: Collector::new(FOUNDING, 0),
            now_ms: START_MS,
            term: 1,
            sites: 0,
        };
        let (range, epoch) = (RingRange::FULL, Epoch(1));
        scene.commit(FIRST, CommandBody::AdoptRange { range, epoch });
        scene
    }

    fn range(&self, shard: ShardId) -> RingRange {
        ledger::facts(&self.rows, shard).unwrap().range.unwrap()
    }

    /// Returns the index of the entry.
    fn commit(&mut self, shard: ShardId, body: CommandBody) -> u64 {
        self.now_ms += 1000;
        let (epoch, version) = (Epoch(0), ClusterVersion::FOURTH);
        let batch = Batch {
            time_ms: self.now_ms,
            commands: vec![Command { epoch, body }],
        };
        let mut overlay = Overlay::new(&self.rows);
        ledger::apply_batch(&mut overlay, shard, version, &batch).unwrap();
        self.write(overlay.into_writes());
        let run = self.unread.get_mut(&shard).unwrap();
        let log_id = LogId {
            term: self.term,
            leader_replica: 1,
            index: run.last().index + 1,
        };
        let bytes = codec::encode(&batch);
        run.entries.push(LogEntry {
            id: log_id.into(),
            batch: Some(LoggedBatch { version, bytes }),
        });
        let point = AppliedPoint {
            log_id: Some(log_id),
            membership: None,
        };
        self.rows.insert(keys::applied(shard), codec::seal(&point));
        log_id.index
    }

    fn write(&mut self, writes: Writes) {
        for (key, value) in writes {
            self.rows.remove(&key);
            self.rows.extend(value.map(|value| (key, value)));
        }
    }

    fn next_shard(&self) -> ShardId {
        ShardId(self.unread.keys().next_back().unwrap().get() + 1)
    }

    fn add_site(&mut self) {
        self.sites += 1;
        let site = SiteProfile {
            code: SiteCode::parse(&format!("P-{}", self.sites)).unwrap(),
            name: "Pharmacy".to_owned(),
            address: "1 Example-ro".to_owned(),
            site_type: SiteType::PHARMACY,
            region: Region::new("Seoul").unwrap(),
            coordinates: None,
        };
        let position = SiteKey::of(&site.code).position();
        self.commit_at(position, CommandBody::PutSites(vec![site]));
    }

    fn commit_at(&mut self, position: RingPosition, body: CommandBody) {
        let mut shards = self.unread.keys().copied();
        let shard = shards.find(|shard| self.range(*shard).contains(position));
        self.commit(shard.unwrap(), body);
    }

    /// The files of a folder of the archive, in order.
    fn files(&self, folder: &str) -> Vec<PathBuf> {
        let files = fs::read_dir(self.dir.path().join(folder)).unwrap();
        let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
        files.sort();
        files
    }

    fn split(&mut self, shard: ShardId) {
        let new_shard = self.next_shard();
        let at = self.range(shard).middle();
        let split = CommandBody::Split(Split { at, new_shard });
        let index = self.commit(shard, split.clone());
        // A leader may propose it twice. The second one is refused.
        self.commit(shard, split);
        let run = run_after(new_shard, EntryId::after_split(index));
        self.unread.insert(new_shard, run);
    }

    fn read(&mut self) -> Vec<LogRun> {
        let shards: Vec<_> = self.unread.keys().copied().collect();
        let read = |shard| {
            let (range, until_ms) = (self.range(shard), self.now_ms);
            let next = run_after(shard, self.unread[&shard].last());
            LogRun {
                watermark: Some(LogWatermark { range, until_ms }),
                ..self.unread.insert(shard, next).unwrap()
            }
        };
        let mut runs: Vec<LogRun> = shards.into_iter().map(read).collect();
        runs.append(&mut self.ended);
        runs
    }

    /// Returns the segment's `last_gap`.
    fn ship(&mut self) -> Option<u64> {
        for run in self.read() {
            self.collector.add(run);
        }
        let segment = self.collector.cut().unwrap();
        block_on(self.archive.write_segment(&segment)).unwrap();
        segment.last_gap
    }

    /// Adds sites, with a segment after each.
    fn work(&mut self, sites: u32) {
        for _ in 0..sites {
            self.add_site();
            self.ship();
        }
    }

    fn backup_into(&self, archive: &Archive, cluster_id: &str) -> String {
        let copy = |shard: &ShardId| {
            let mut writer = archive.copy_shard(*shard);
            let mut rows = 0;
            for (first, end) in ledger::facts(&self.rows, *shard)
                .unwrap()
                .key_ranges(*shard)
            {
                for (key, value) in self.rows.range(first..end) {
                    let (key, value) = (key.clone(), value.clone());
                    block_on(writer.add(StoredRow { key, value })).unwrap();
                    rows += 1;
                }
            }
            block_on(writer.finish(rows)).unwrap().0
        };
        let manifest = Manifest {
            cluster_id: cluster_id.to_owned(),
            settings: ClusterSettings::default(),
            shards: self.unread.keys().map(copy).collect(),
        };
        block_on(archive.complete(manifest)).unwrap().name
    }

    fn base(&self) -> String {
        let name = self.backup_into(&self.archive, "old");
        let start = LogStart {
            founding: FOUNDING,
            segment: self.collector.number(),
        };
        block_on(self.archive.link_log(&name, start)).unwrap();
        name
    }

    fn recover(&self, to_ms: Option<i64>) -> Result<Recovery, BackupError> {
        block_on(self.archive.recovery(&RecoveryTarget {
            to_ms,
            ..RecoveryTarget::default()
        }))
    }

    fn restored(&self, to_ms: Option<i64>) -> Rows {
        let recovery = self.recover(to_ms).unwrap();
        let mut rows = Rows::new();
        for copies in recovery.groups() {
            let replayed = block_on(recovery.replay_all(&self.archive, copies)).unwrap();
            let all = replayed
                .shards()
                .iter()
                .flat_map(|it| replayed.rows(it.shard));
            rows.extend(all.map(|(key, value)| (key.to_vec(), value.to_vec())));
        }
        ledger_rows(rows)
    }

    fn state(&self) -> Rows {
        ledger_rows(self.rows.clone())
    }

    /// The last instant that can be restored before one that cannot, and whether a file is at fault.
    fn log_end(&self, to_ms: Option<i64>) -> (i64, bool) {
        match self.recover(to_ms).err().expect("it is refused") {
            BackupError::LogEnds {
                until_ms, fault, ..
            } => (until_ms, fault.is_some()),
            other => panic!("{other}"),
        }
    }
}

fn program() -> Program {
    Program::new(sample::draft(vec![sample::rule("r1", 0, 2)])).unwrap()
}

fn run_after(shard: ShardId, after: EntryId) -> LogRun {
    LogRun {
        shard,
        after,
        entries: Vec::new(),
        watermark: None,
    }
}

fn ledger_rows(mut rows: Rows) -> Rows {
    rows.retain(|key, _| StateKind::of(key) != Some(StateKind::Applied));
    rows
}

#[test]
fn every_instant_is_restored_across_splits_and_bases() {
    let mut scene = Scene::new();
    let mut states = Vec::new();
    for step in 0..40 {
        match step {
            5 | 31 => scene.split(FIRST),
            12 | 13 => scene.split(ShardId(2)),
            _ => scene.add_site(),
        }
        states.push((scene.now_ms, scene.state()));
        if step % 3 == 0 {
            assert_eq!(scene.ship(), Some(0), "a split is no gap");
        }
        if step == 25 {
            scene.base();
        }
    }
    for (at_ms, state) in &states {
        assert!(scene.restored(Some(*at_ms)) == *state, "{at_ms}");
    }
    assert!(scene.restored(None) == scene.state());
    assert_eq!(
        scene.recover(None).unwrap().complete_until_ms(),
        scene.now_ms
    );
    assert_eq!(scene.log_end(Some(scene.now_ms + 1)), (scene.now_ms, false));
    let too_early = scene.recover(Some(START_MS)).err().unwrap();
    assert!(
        too_early.to_string().contains("the oldest is of"),
        "{too_early}"
    );
}

#[test]
fn an_interrupted_restore_chooses_the_same_rows_although_the_archive_has_grown() {
    let mut scene = Scene::new();
    scene.work(2);
    let (first, before) = (scene.recover(None).unwrap(), scene.now_ms);
    scene.work(2);
    scene.base();
    scene.work(1);
    let resumed = |to_ms| {
        let target = RecoveryTarget {
            to_ms,
            resuming: Some(first.id()),
            ..RecoveryTarget::default()
        };
        block_on(scene.archive.recovery(&target)).unwrap()
    };
    assert_ne!(scene.recover(None).unwrap().id(), first.id());
    let again = resumed(None);
    assert_eq!(
        (again.id(), again.complete_until_ms()),
        (first.id(), before)
    );
    assert_ne!(resumed(Some(before - 1000)).id(), first.id());
}

#[test]
fn a_gap_ends_the_log_until_the_next_base() {
    let mut scene = Scene::new();
    scene.work(2);
    let (before_ms, before) = (scene.now_ms, scene.state());
    scene.add_site();
    scene.read();
    scene.add_site();
    assert_eq!(scene.ship(), Some(3));
    let in_gap_ms = scene.now_ms;
    assert_eq!(scene.recover(None).unwrap().complete_until_ms(), before_ms);
    assert!(scene.restored(None) == before);
    scene.work(1);
    scene.base();
    scene.work(2);
    assert!(scene.restored(None) == scene.state());
    assert_eq!(scene.log_end(Some(in_gap_ms)), (before_ms, false));
}

#[test]
fn a_log_that_has_replaced_another_is_not_joined_to_it() {
    let mut scene = Scene::new();
    let (rows, position) = (scene.rows.clone(), scene.unread[&FIRST].clone());
    scene.work(1);
    let first_branch = scene.state();
    (scene.rows, scene.term) = (rows, 2);
    scene.unread.insert(FIRST, position);
    scene.work(3);
    assert!(scene.restored(None) == first_branch);
}

#[test]
fn the_runs_of_two_archivers_count_once() {
    let mut scene = Scene::new();
    let mut other = Collector::new(FOUNDING, scene.collector.number());
    for step in 0..6 {
        scene.add_site();
        for run in scene.read() {
            scene.collector.add(run.clone());
            other.add(run);
        }
        let segments = [
            scene.collector.cut(),
            (step % 2 == 1).then(|| other.cut()).flatten(),
        ];
        for segment in segments.iter().flatten() {
            block_on(scene.archive.write_segment(segment)).unwrap();
        }
    }
    assert_eq!(scene.recover(None).unwrap().entries(), Some(6));
    assert!(scene.restored(None) == scene.state());
}

#[test]
fn an_entry_that_is_dated_ahead_hides_no_later_one() {
    let mut scene = Scene::new();
    scene.now_ms += 1_000_000;
    scene.add_site();
    scene.now_ms -= 1_000_000;
    scene.work(2);
    assert!(scene.restored(Some(scene.now_ms)) == scene.state());
}

#[test]
fn a_base_that_is_dated_ahead_hides_no_later_one() {
    let mut scene = Scene::new();
    scene.now_ms += 1_000_000;
    scene.work(1);
    scene.base();
    scene.now_ms -= 1_000_000;
    let (operator, reason) = ("operator".to_owned(), "a wrong clock".to_owned());
    scene.commit(
        FIRST,
        CommandBody::SetClockBack(SetClockBack { operator, reason }),
    );
    scene.read();
    scene.work(1);
    scene.base();
    scene.work(1);
    assert!(scene.restored(None) == scene.state());
}

#[test]
fn a_missing_or_damaged_segment_is_named_with_the_instant_before_it() {
    for is_missing in [true, false] {
        let mut scene = Scene::new();
        scene.work(2);
        let (before_ms, before) = (scene.now_ms, scene.state());
        scene.work(2);
        let files = fs::read_dir(scene.dir.path().join("log")).unwrap();
        let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
        files.sort();
        if is_missing {
            fs::remove_file(&files[3]).unwrap();
        } else {
            fs::copy(&files[4], &files[3]).unwrap();
        }
        assert_eq!(scene.log_end(None), (before_ms, true));
        assert!(scene.restored(Some(before_ms)) == before);
    }
}

#[test]
fn a_log_without_its_segments_or_its_link_is_reported() {
    for folder in ["log", "log-starts"] {
        let mut scene = Scene::new();
        scene.work(1);
        assert!(!scene.recover(None).unwrap().lacks_log());
        fs::remove_dir_all(scene.dir.path().join(folder)).unwrap();
        assert!(scene.recover(None).unwrap().lacks_log(), "{folder}");
    }
}

#[test]
fn a_backup_is_preferred_to_a_log_that_ends_before_it() {
    let mut scene = Scene::new();
    scene.work(1);
    scene.add_site();
    let name = scene.backup_into(&scene.archive, "old");
    assert_eq!(scene.recover(None).unwrap().base().name, name);
    scene.work(1);
    assert_eq!(scene.recover(None).unwrap().entries(), Some(3));
}

#[test]
fn neither_an_empty_backup_nor_that_of_another_cluster_is_taken_silently() {
    let (scene, mut other) = (Scene::new(), Scene::empty());
    other.work(3);
    let empty = other.backup_into(&scene.archive, "new");
    let recovery = scene.recover(None).unwrap();
    assert_eq!(recovery.base().manifest.cluster_id, "old");
    assert_eq!(recovery.empty_backup(), Some(&*empty));
    other.backup_into(&other.archive, "new");
    let refused = other.recover(None).err().unwrap();
    assert!(
        refused.to_string().contains("without a program"),
        "{refused}"
    );

    other.commit(FIRST, CommandBody::PutProgram(program()));
    other.backup_into(&scene.archive, "new");
    assert!(matches!(
        scene.recover(None),
        Err(BackupError::SeveralClusters { .. })
    ));
    for id in ["old", "new"] {
        let target = RecoveryTarget {
            cluster_id: Some(id.to_owned()),
            ..RecoveryTarget::default()
        };
        let recovery = block_on(scene.archive.recovery(&target)).unwrap();
        assert_eq!(recovery.base().manifest.cluster_id, id);
    }
}

/// That release restored 161 sales from it. Its paper sales are only in the log, after the first entry.
#[test]
fn the_archive_of_release_0_3_0_is_replayed() {
    const AFTER_THE_FIRST_ENTRY_MS: i64 = 1_591_146_028_000;
    let unpacked = TempDir::new().unwrap();
    let packed =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/released/g/archive.tar.gz");
    let mut tar = std::process::Command::new("tar");
    tar.arg("-xzf").arg(packed).current_dir(&unpacked);
    assert!(tar.status().unwrap().success());
    let archive = Archive::new(
        Directory::new(&unpacked.path().join("archive")),
        &[0x51; 32],
    );
    let [early, whole] =
        [(Some(AFTER_THE_FIRST_ENTRY_MS), 1), (None, 160)].map(|(to_ms, entries)| {
            let target = RecoveryTarget {
                to_ms,
                ..RecoveryTarget::default()
            };
            let recovery = block_on(archive.recovery(&target)).unwrap();
            assert_eq!(recovery.entries(), Some(entries));
            let mut sales = 0;
            for copy in &recovery.base().manifest.shards {
                let replayed = block_on(recovery.replay(&archive, copy)).unwrap();
                for shard in replayed.shards() {
                    let mut summary = Summarizer::default();
                    for (key, value) in replayed.rows(shard.shard) {
                        summary.add(key, value).unwrap();
                    }
                    sales += summary.finish().0.records.grants;
                }
            }
            sales
        });
    assert_eq!(whole, 161);
    assert!((1..whole).contains(&early), "{early}");
}
