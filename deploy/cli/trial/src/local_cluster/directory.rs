//! The directory of a local cluster. Invariants: one cluster at a time uses it; other files are never deleted.

use std::{
    fmt::Display,
    fs::{self, File, TryLockError},
    io,
    path::Path,
};

use quorate_client::context::ClockEntry;
use quorate_common::{exit::Failure, ui::output::bytes};
use quorate_proto::program::Program;
use quorate_setup::config;

use super::{
    example::ProgramName,
    layout::{Shape, ShapeArgs},
    programs::{self, Choice},
};

const LOCK_FILE: &str = ".lock";
const SHAPE_FILE: &str = "demo.toml";

/// The last file that is written when a directory is prepared.
const LAST_FILE: &str = "context.toml";

/// Required free space: the logs and databases of three nodes start with some tens of megabytes.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// Creates the directory and locks it until the returned file is dropped.
///
/// # Errors
/// Another demo uses it, it contains other files, or the disk is full.
pub(crate) fn take(root: &Path, fresh: bool) -> Result<File, Failure> {
    fs::create_dir_all(root).map_err(|error| cannot_write(root, &error))?;
    let path = root.join(LOCK_FILE);
    let lock = File::options()
        .create(true)
        .append(true)
        .open(&path)
        .map_err(|error| cannot_write(&path, &error))?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            return Err(
                Failure::usage(format!("another demo is running in {}", root.display()))
                    .next("stop it, or choose another directory with --dir"),
            );
        }
        Err(TryLockError::Error(error)) => return Err(cannot_write(&path, &error)),
    }
    refuse_foreign(root)?;
    // Preparation was interrupted: the directory was never used.
    if fresh || !root.join(LAST_FILE).exists() {
        empty(root)?;
    }
    enough_room(root)?;
    Ok(lock)
}

/// The shape of the directory's cluster, and whether it is new. `other` is the program of [`ShapeArgs::other_program`]. If the chosen
/// program sells nothing now, a new cluster's clock starts at a time when it does.
///
/// # Errors
/// The directory has a cluster of another shape than the arguments ask for.
pub(crate) fn shape(
    root: &Path,
    args: &ShapeArgs,
    other: Option<&Program>,
    now_ms: i64,
) -> Result<(Shape, bool), Failure> {
    let example = match args.program {
        Some(Choice::Example(name)) => Some(name),
        Some(Choice::Other(_)) | None => None,
    };
    let other_id = other.map(|program| program.id().to_string());
    let Some(shape) = stored_shape(root)? else {
        let usual = Shape::default();
        let chosen = example.map(ProgramName::program);
        let chosen = other.or(chosen.as_ref());
        let starts_at = args
            .clock
            .or_else(|| programs::time_to_try(chosen?, now_ms));
        let replicas = args.replicas.unwrap_or(usual.nodes);
        let nodes = args.nodes.unwrap_or(replicas);
        if nodes < replicas {
            let what = format!("{replicas} replicas need at least {replicas} nodes, not {nodes}");
            return Err(Failure::usage(what));
        }
        let shape = Shape {
            nodes,
            replicas: args.replicas.filter(|it| *it != usual.nodes),
            shards: args.shards.unwrap_or(usual.shards),
            gateways: args.gateways.unwrap_or(usual.gateways),
            port_base: args.port_base.unwrap_or(usual.port_base),
            program: example.unwrap_or_default(),
            other_program: other_id,
            clock: starts_at.map(|starts_at| ClockEntry {
                starts_at,
                started_real_ms: now_ms,
                speed: args.speed.unwrap_or(1),
            }),
            ..usual
        };
        write_shape(root, &shape)?;
        return Ok((shape, true));
    };
    let program = other_id.as_deref().or(example.map(|name| name.id()));
    let clock = args.clock.map(|clock| clock.to_string());
    let (clock_there, speed) = match shape.clock {
        Some(clock) => (clock.starts_at.to_string(), clock.speed),
        None => ("nothing".to_owned(), 1),
    };
    unchanged(root, "--program", program, shape.program_id())?;
    unchanged(root, "--clock", clock, clock_there)?;
    unchanged(root, "--nodes", args.nodes, shape.nodes)?;
    let replicas = shape.replicas.unwrap_or(Shape::default().nodes);
    unchanged(root, "--replicas", args.replicas, replicas)?;
    unchanged(root, "--shards", args.shards, shape.shards)?;
    unchanged(root, "--gateways", args.gateways, shape.gateways)?;
    unchanged(root, "--port-base", args.port_base, shape.port_base)?;
    unchanged(root, "--speed", args.speed, speed)?;
    Ok((shape, false))
}

/// The shape of the directory's cluster, if it has one.
pub(crate) fn stored_shape(root: &Path) -> Result<Option<Shape>, Failure> {
    let path = root.join(SHAPE_FILE);
    let stored = path.exists().then(|| config::load::<Shape>(&path));
    Ok(stored.transpose()?.map(|file| file.value))
}

pub(crate) fn write_shape(root: &Path, shape: &Shape) -> Result<(), Failure> {
    let path = root.join(SHAPE_FILE);
    let text = toml::to_string(shape)
        .map_err(|error| Failure::unexpected(format!("cannot write TOML: {error}")))?;
    fs::write(&path, text).map_err(|error| cannot_write(&path, &error))
}

/// Refuses another value of an option than the directory was made with.
fn unchanged<T: PartialEq + Display>(
    root: &Path,
    option: &str,
    asked: Option<T>,
    there: T,
) -> Result<(), Failure> {
    if asked.is_none_or(|asked| asked == there) {
        return Ok(());
    }
    let what = format!("{} was made with {option} {there}", root.display());
    Err(Failure::usage(what).next(format!(
        "leave {option} out, choose another --dir, or start over with `quorate demo --fresh`"
    )))
}

/// Refuses a directory that is neither empty nor a demo's.
fn refuse_foreign(root: &Path) -> Result<(), Failure> {
    if root.join(SHAPE_FILE).exists() {
        return Ok(());
    }
    let entries = fs::read_dir(root).map_err(|error| cannot_write(root, &error))?;
    let foreign = entries
        .flatten()
        .any(|entry| entry.file_name() != LOCK_FILE);
    if foreign {
        return Err(
            Failure::usage(format!("{} contains other files", root.display()))
                .next("choose an empty or a new directory with --dir"),
        );
    }
    Ok(())
}

/// Deletes everything but the lock.
fn empty(root: &Path) -> Result<(), Failure> {
    let failed = |error: &io::Error| {
        Failure::unexpected(format!("cannot empty {}: {error}", root.display()))
    };
    for entry in fs::read_dir(root).map_err(|error| failed(&error))? {
        let entry = entry.map_err(|error| failed(&error))?;
        // The file that marks a demo's directory is deleted last.
        if entry.file_name() == LOCK_FILE || entry.file_name() == SHAPE_FILE {
            continue;
        }
        let is_dir = entry.file_type().is_ok_and(|kind| kind.is_dir());
        let removed = match is_dir {
            true => fs::remove_dir_all(entry.path()),
            false => fs::remove_file(entry.path()),
        };
        removed.map_err(|error| failed(&error))?;
    }
    match fs::remove_file(root.join(SHAPE_FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed(&error)),
        _ => Ok(()),
    }
}

fn enough_room(root: &Path) -> Result<(), Failure> {
    let Ok(disk) = rustix::fs::statvfs(root) else {
        // Some file systems do not report it; a full one fails at the first write.
        return Ok(());
    };
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    if free >= FREE_BYTES_MIN {
        return Ok(());
    }
    Err(Failure::usage(format!(
        "the disk that holds {} is full: {} are free, and the demo needs {}",
        root.display(),
        bytes(free),
        bytes(FREE_BYTES_MIN)
    ))
    .next(FREE_SPACE))
}

/// A replay has no flag for its directory.
const FREE_SPACE: &str =
    "free some space; `quorate demo` and `quorate sandbox` can use another disk with --dir";

/// The failure for a file that cannot be written.
pub(crate) fn cannot_write(path: &Path, error: &io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            Failure::usage(format!("the disk that holds {} is full", path.display()))
                .next(FREE_SPACE)
        }
        _ => Failure::usage(format!("cannot write {}: {error}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn one_demo_at_a_time() {
        let root = tempfile::tempdir().unwrap();
        let first = take(root.path(), false).unwrap();
        let failure = take(root.path(), false).unwrap_err();
        assert!(failure.to_string().starts_with("another demo is running"));
        drop(first);
        take(root.path(), false).unwrap();
    }

    #[test]
    fn other_files_are_not_deleted() {
        let root = tempfile::tempdir().unwrap();
        let thesis = root.path().join("thesis.txt");
        fs::write(&thesis, "precious").unwrap();
        for fresh in [false, true] {
            let failure = take(root.path(), fresh).unwrap_err();
            assert!(failure.to_string().contains("contains other files"));
        }
        assert!(thesis.exists());
    }

    #[test]
    fn a_demo_keeps_its_size() {
        let root = tempfile::tempdir().unwrap();
        let _lock = take(root.path(), false).unwrap();
        let (shape_at_first, is_new) = shape(root.path(), &ShapeArgs::default(), None, 1).unwrap();
        assert!(is_new);
        fs::write(root.path().join(LAST_FILE), "").unwrap();
        assert_eq!(
            shape(root.path(), &ShapeArgs::default(), None, 2).unwrap(),
            (shape_at_first, false)
        );
        let larger = ShapeArgs {
            nodes: Some(5),
            ..ShapeArgs::default()
        };
        let failure = shape(root.path(), &larger, None, 2).unwrap_err();
        assert!(failure.to_string().contains("was made with --nodes 3"));
        let on_a_clock = ShapeArgs {
            clock: Some(Timestamp::UNIX_EPOCH),
            ..ShapeArgs::default()
        };
        let failure = shape(root.path(), &on_a_clock, None, 2).unwrap_err();
        assert!(
            failure
                .to_string()
                .contains("was made with --clock nothing")
        );
    }

    #[test]
    fn the_clock_moves_only_for_an_example_that_has_ended() {
        let now: Timestamp = "2026-01-01T00:00Z".parse().unwrap();
        for (name, expected) in [
            (ProgramName::Mask, None),
            (
                ProgramName::KrMask2020,
                "2020-06-18T10:00+09:00".parse().ok(),
            ),
        ] {
            let root = tempfile::tempdir().unwrap();
            let args = ShapeArgs {
                program: Some(Choice::Example(name)),
                ..ShapeArgs::default()
            };
            let (shape, _) = shape(root.path(), &args, None, now.as_millisecond()).unwrap();
            assert_eq!(shape.clock.map(|it| it.starts_at), expected, "{name:?}");
        }
    }

    #[test]
    fn a_clock_continues_after_a_restart() {
        let root = tempfile::tempdir().unwrap();
        let _lock = take(root.path(), false).unwrap();
        let on_a_clock = ShapeArgs {
            clock: Some(Timestamp::UNIX_EPOCH),
            speed: Some(60),
            ..ShapeArgs::default()
        };
        let (at_first, _) = shape(root.path(), &on_a_clock, None, 1_000).unwrap();
        fs::write(root.path().join(LAST_FILE), "").unwrap();
        let (later, _) = shape(root.path(), &on_a_clock, None, 9_000).unwrap();
        assert_eq!(at_first.clock.unwrap().started_real_ms, 1_000);
        assert_eq!(later, at_first);
        let (unasked, _) = shape(root.path(), &ShapeArgs::default(), None, 9_000).unwrap();
        assert_eq!(unasked, at_first);
    }

    #[test]
    fn fresh_or_interrupted_preparation_empties_the_directory() {
        let root = tempfile::tempdir().unwrap();
        drop(take(root.path(), false).unwrap());
        shape(root.path(), &ShapeArgs::default(), None, 1).unwrap();
        fs::create_dir(root.path().join("ca")).unwrap();
        // The last file is missing.
        drop(take(root.path(), false).unwrap());
        assert!(!root.path().join("ca").exists());
        shape(root.path(), &ShapeArgs::default(), None, 1).unwrap();
        fs::write(root.path().join(LAST_FILE), "").unwrap();
        drop(take(root.path(), false).unwrap());
        assert!(root.path().join(LAST_FILE).exists());
        drop(take(root.path(), true).unwrap());
        assert!(!root.path().join(LAST_FILE).exists());
    }

    #[test]
    fn a_full_disk_has_its_own_message() {
        let error = io::Error::from(io::ErrorKind::StorageFull);
        let failure = cannot_write(Path::new("demo"), &error);
        assert!(failure.to_string().contains("is full; free some space"));
    }
}
