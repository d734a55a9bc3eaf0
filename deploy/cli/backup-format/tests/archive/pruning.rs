//! What a prune deletes and keeps: by age, with wrong times, after interruptions, and beside a running backup.

use std::{
    fs::{self, File},
    path::PathBuf,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, UNIX_EPOCH},
};

use futures_executor::block_on;
use futures_util::future::BoxFuture;
use quorate_backup_format::{
    Archive, Backup, BackupError, DatedFile, Directory, LogStart, Manifest, Pruned, Store,
    StoreError,
};
use quorate_proto::ids::FoundingId;
use tempfile::TempDir;

use super::{KEY, archive, cluster, copy, files, manifest};

const DAY_MS: i64 = 86_400_000;

/// An archive whose files are dated by a clock of the test.
struct Place {
    dir: TempDir,
    archive: Archive,
    /// The store's clock, seconds.
    clock: AtomicU64,
}

impl Place {
    fn new() -> Self {
        let dir = TempDir::new().unwrap();
        Self {
            archive: archive(dir.path()),
            dir,
            clock: AtomicU64::new(0),
        }
    }

    /// A base and a segment of one cluster on each of these days.
    fn with_log(days: impl IntoIterator<Item = u32>) -> Self {
        let place = Self::new();
        days.into_iter().for_each(|day| place.archive_day(1, day));
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Dates the new files, and lets half a day pass.
    fn tick(&self) {
        let now = UNIX_EPOCH + Duration::from_secs(self.clock.fetch_add(43_200, Ordering::Relaxed));
        for folder in fs::read_dir(self.dir.path()).unwrap() {
            for file in fs::read_dir(folder.unwrap().path()).unwrap() {
                let file = File::open(file.unwrap().path()).unwrap();
                if file.metadata().unwrap().modified().unwrap() > now {
                    file.set_modified(now).unwrap();
                }
            }
        }
    }

    /// Writes the data files of a cluster whose rows differ from day to day.
    fn copy(&self, cluster_id: u64, day: u32) -> Manifest {
        let shards = cluster(day % 100).into_iter();
        let copies = shards.map(|(shard, rows)| copy(&self.archive, shard, &rows).0);
        Manifest {
            cluster_id: cluster_id.to_string(),
            ..manifest(copies.collect(), i64::from(day) * DAY_MS)
        }
    }

    fn back_up(&self, cluster_id: u64, day: u32) -> Backup {
        let backup = block_on(self.archive.complete(self.copy(cluster_id, day))).unwrap();
        self.tick();
        backup
    }

    /// Makes a base whose log starts with the number of the day.
    fn base(&self, founding: u64, day: u32) {
        let start = LogStart {
            founding: FoundingId(founding),
            segment: day.into(),
        };
        let backup = self.back_up(founding, day);
        block_on(self.archive.link_log(&backup.name, start)).unwrap();
    }

    fn segment(&self, founding: u64, number: u32) {
        self.put(&format!("log/{founding:016x}-{number:012}-00000000"));
    }

    fn archive_day(&self, founding: u64, day: u32) {
        self.base(founding, day);
        self.segment(founding, day);
    }

    fn put(&self, name: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), b"content").unwrap();
        self.tick();
    }

    fn prune(&self, keep_days: i64) -> Pruned {
        block_on(self.archive.prune(keep_days * DAY_MS, false)).unwrap()
    }

    /// The days of the backups, each of which must be whole.
    fn days(&self) -> Vec<i64> {
        let listed = block_on(self.archive.list()).unwrap().into_iter();
        let days = listed.map(|listed| {
            let backup = listed.backup.unwrap();
            block_on(self.archive.verify(&backup, |_| {})).unwrap();
            backup.manifest.created_at_ms() / DAY_MS
        });
        days.collect()
    }

    fn segments(&self, founding: u64) -> Vec<u64> {
        let start = LogStart {
            founding: FoundingId(founding),
            segment: 0,
        };
        let segments = block_on(self.archive.segments(start)).unwrap();
        segments.iter().map(|it| it.number).collect()
    }

    /// The names of the files in these folders.
    fn names(&self, folders: &[&str]) -> Vec<PathBuf> {
        let paths = folders.iter().flat_map(|it| files(self.dir.path(), it));
        paths.map(|it| it.file_name().unwrap().into()).collect()
    }

    /// The same archive, with a function that is called before each write and deletion, and may refuse it.
    fn watched(&self, allows: impl FnMut(&str) -> bool + Send + 'static) -> Archive {
        let store = Watched {
            directory: Directory::new(self.dir.path()),
            allows: Mutex::new(Box::new(allows)),
        };
        Archive::new(store, &KEY)
    }
}

/// The folders that backups and restores need.
const CONTENTS: &[&str] = &["backups", "data", "log", "log-starts"];

/// Gets a step, such as `write data` or `delete log`.
type Allows = Box<dyn FnMut(&str) -> bool + Send>;

struct Watched {
    directory: Directory,
    allows: Mutex<Allows>,
}

type Answer<'s, T> = BoxFuture<'s, Result<T, StoreError>>;

impl Watched {
    fn ask<'s>(&self, action: &'static str, name: &str, step: Answer<'s, ()>) -> Answer<'s, ()> {
        let folder = name.split('/').next().unwrap();
        if self.allows.lock().unwrap()(&format!("{action} {folder}")) {
            return step;
        }
        let refused = StoreError::new(action, name, "it is locked");
        Box::pin(async { Err(refused) })
    }
}

impl Store for Watched {
    fn read<'s>(&'s self, name: &'s str) -> Answer<'s, Option<Vec<u8>>> {
        self.directory.read(name)
    }

    fn write<'s>(&'s self, name: &'s str, content: &'s [u8]) -> Answer<'s, ()> {
        self.ask("write", name, self.directory.write(name, content))
    }

    fn list<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<String>> {
        self.directory.list(folder)
    }

    fn list_dated<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<DatedFile>> {
        self.directory.list_dated(folder)
    }

    fn delete<'s>(&'s self, folder: &'s str, names: &'s [String]) -> Answer<'s, ()> {
        self.ask("delete", folder, self.directory.delete(folder, names))
    }
}

#[test]
fn what_remains_is_an_archive_that_began_with_the_last_base_before_the_period() {
    let place = Place::with_log([1, 2, 3, 6, 7, 8]);
    let before = place.names(CONTENTS);
    let dry: Box<dyn Future<Output = _> + Send> = Box::new(place.archive.prune(2 * DAY_MS, true));
    let dry = block_on(Box::into_pin(dry)).unwrap();
    assert_eq!(place.names(CONTENTS), before);

    let pruned = place.prune(2);
    assert_eq!(pruned, dry);
    assert_eq!((pruned.backups.len(), pruned.segments), (2, 2));
    assert_eq!(
        (pruned.backups_kept, pruned.oldest_kept_ms),
        (4, 3 * DAY_MS)
    );
    assert_eq!(place.days(), [3, 6, 7, 8]);
    let younger = Place::with_log([3, 6, 7, 8]);
    assert_eq!(place.names(CONTENTS), younger.names(CONTENTS));
    assert!(place.names(&["claims", "deletions"]).is_empty());
    assert_eq!(place.prune(2).data_files, 0);
}

#[test]
fn wrong_times_delete_nothing_early() {
    // The days in the order of writing, and those that remain.
    let cases: [(&[u32], &[i64]); 5] = [
        (&[1], &[1]),
        (&[1, 2, 3, 4, 9000], &[2, 3, 4, 9000]),
        (&[9000, 1, 2, 3, 4, 5], &[2, 3, 4, 5, 9000]),
        (&[9000, 9001, 1, 2, 3], &[1, 2, 3, 9000, 9001]),
        (&[5, 6, 7, 8, 9, 1], &[1, 5, 6, 7, 8, 9]),
    ];
    for (written, kept) in cases {
        let place = Place::new();
        written.iter().for_each(|day| drop(place.back_up(1, *day)));
        place.prune(2);
        assert_eq!(place.days(), kept, "{written:?}");
    }
}

#[test]
fn a_backup_without_a_log_does_not_replace_a_base() {
    let place = Place::with_log([1, 2]);
    for day in 3..=6 {
        place.back_up(1, day);
        place.segment(1, day);
    }
    place.prune(1);
    assert_eq!(place.days(), [2, 4, 5, 6]);
    assert_eq!(place.segments(1), [2, 3, 4, 5, 6]);

    // The archiver has stopped.
    (7..=9).for_each(|day| drop(place.back_up(1, day)));
    place.prune(1);
    assert_eq!((place.days(), place.segments(1)), (vec![7, 8, 9], vec![]));
}

#[test]
fn an_earlier_cluster_expires_when_the_period_begins_in_the_next() {
    let place = Place::with_log([1, 2]);
    (4..=6).for_each(|day| place.archive_day(2, day));
    place.prune(2);
    assert_eq!(
        (place.days(), place.segments(1)),
        (vec![2, 4, 5, 6], vec![2])
    );
    place.prune(1);
    assert_eq!((place.days(), place.segments(1)), (vec![4, 5, 6], vec![]));
    assert_eq!(place.segments(2), [4, 5, 6]);
}

#[test]
fn an_archiver_prunes_another_cluster_only_after_a_hand_over_and_while_that_one_is_silent() {
    let place = Place::with_log([1, 2]);
    (4..=7).for_each(|day| place.archive_day(2, day));
    let prune_as_second = || block_on(place.archive.prune_own("2", FoundingId(2), DAY_MS)).unwrap();
    let hand_over = || {
        let tenants = block_on(place.archive.tenants()).unwrap();
        block_on(place.archive.hand_over(&tenants, "2")).unwrap();
    };
    prune_as_second();
    assert_eq!(
        (place.days(), place.segments(1)),
        (vec![1, 2, 5, 6, 7], vec![1, 2])
    );
    hand_over();
    place.segment(1, 3);
    prune_as_second();
    assert_eq!(
        (place.days(), place.segments(1)),
        (vec![1, 2, 5, 6, 7], vec![1, 2, 3])
    );
    hand_over();
    (8..=10).for_each(|day| place.archive_day(2, day));
    prune_as_second();
    assert_eq!((place.days(), place.segments(1)), (vec![8, 9, 10], vec![]));
}

#[test]
fn clusters_that_share_a_place_keep_a_backup_each() {
    let place = Place::new();
    for (cluster_id, day) in [(1, 1), (1, 2), (2, 3), (1, 6), (2, 7)] {
        place.back_up(cluster_id, day);
    }
    place.prune(2);
    assert_eq!(place.days(), [2, 3, 6, 7]);
}

#[test]
fn the_last_segment_and_the_log_of_a_first_base_remain() {
    let place = Place::with_log([1, 2]);
    (3..=6).for_each(|day| place.base(1, day));
    place.segment(2, 0);
    place.prune(1);
    assert_eq!((place.segments(1), place.segments(2)), (vec![2], vec![0]));
}

#[test]
fn only_our_own_leftovers_are_deleted_and_only_after_a_day() {
    let place = Place::with_log([1]);
    let data = |digit: &str| format!("data/{}", digit.repeat(48));
    let old = [data("a"), data("b") + ".new", data("c") + ".3.new"];
    let foreign = [
        "data/notes.new",
        "log/README",
        "backups/Thumbs.db",
        "claims/1",
    ];
    old.iter().for_each(|name| place.put(name));
    foreign.iter().for_each(|name| place.put(name));
    let new = [data("d"), data("e") + ".0.new"];
    new.iter().for_each(|name| place.put(name));
    place.archive_day(1, 2);
    place.prune(30);
    assert!(old.iter().all(|name| !place.path(name).exists()));
    assert!(foreign.iter().all(|name| place.path(name).exists()));
    assert!(new.iter().all(|name| place.path(name).exists()));
    assert_eq!(place.days(), [1, 2]);
}

#[test]
fn nothing_is_deleted_while_a_manifest_or_a_link_is_unreadable() {
    let place = Place::with_log(1..=5);
    let before = place.names(CONTENTS);
    for folder in ["backups", "log-starts"] {
        let path = files(place.dir.path(), folder).pop().unwrap();
        let whole = fs::read(&path).unwrap();
        fs::write(&path, b"damaged").unwrap();
        let error = block_on(place.archive.prune(DAY_MS, false)).unwrap_err();
        assert!(matches!(error, BackupError::Damaged { .. }), "{error}");
        fs::write(&path, whole).unwrap();
    }
    let other = Archive::new(Directory::new(place.dir.path()), &[8; 32]);
    let error = block_on(other.prune(DAY_MS, false)).unwrap_err();
    assert!(matches!(error, BackupError::WrongKey { .. }), "{error}");
    assert_eq!(place.names(CONTENTS), before);
}

#[test]
fn a_refusal_at_any_step_is_reported_and_the_next_prune_completes_the_work() {
    let expected = Place::with_log(3..=5).names(CONTENTS);
    for refused in 0.. {
        let place = Place::with_log(1..=5);
        let mut steps = 0..;
        let watched = place.watched(move |_| steps.next() < Some(refused));
        let Err(error) = block_on(watched.prune(DAY_MS, false)) else {
            assert!(refused > 5, "only {refused} steps");
            break;
        };
        assert!(error.to_string().contains("it is locked"), "{error}");
        assert!(place.days().ends_with(&[3, 4, 5]), "step {refused}");
        place.prune(1);
        assert_eq!(place.names(CONTENTS), expected, "step {refused}");
        assert!(place.names(&["claims", "deletions"]).is_empty());
    }
}

#[test]
fn a_running_backup_keeps_the_files_that_it_has_written() {
    let place = Place::with_log(1..=5);
    let running = place.copy(1, 20);
    place.tick();
    assert!(place.prune(1).data_files > 0);
    block_on(place.archive.complete(running)).unwrap();
    assert_eq!(place.days(), [3, 4, 5, 20]);
}

/// Day 101 has the rows of day 1, which expires.
#[test]
fn a_backup_that_reuses_expired_files_is_whole_or_is_not_made() {
    let cases = [
        ("delete backups", true),
        ("write deletions", true),
        ("delete data", false),
        ("delete deletions", false),
    ];
    for (completed_before, is_made) in cases {
        let place = Place::with_log([1, 10, 11, 12]);
        let (mut running, other) = (Some(place.copy(1, 101)), archive(place.dir.path()));
        let watched = place.watched(move |step| {
            if let Some(manifest) = running.take_if(|_| step == completed_before) {
                let complete = || block_on(other.complete(manifest));
                match std::thread::scope(|scope| scope.spawn(complete).join().unwrap()) {
                    Ok(_) => assert!(is_made, "{step}"),
                    Err(error) => assert!(!is_made && matches!(error, BackupError::Pruned { .. })),
                }
            }
            true
        });
        block_on(watched.prune(DAY_MS, false)).unwrap();
        assert_eq!(place.days().contains(&101), is_made, "{completed_before}");
        place.back_up(1, 101);
        assert_eq!(place.days(), [10, 11, 12, 101]);
    }
}

#[test]
fn a_prune_spares_what_a_backup_has_claimed() {
    let place = Place::with_log([1, 10, 11, 12]);
    let other = archive(place.dir.path());
    let watched = place.watched(move |step| {
        if step == "write backups" {
            let prune = || block_on(other.prune(DAY_MS, false)).unwrap();
            std::thread::scope(|scope| drop(scope.spawn(prune)));
        }
        true
    });
    block_on(watched.complete(place.copy(1, 101))).unwrap();
    assert_eq!(place.days(), [10, 11, 12, 101]);
}
