//! Damages files on a node's disk, and decides when a node may miss the damage.
//!
//! At start, a node checks the length of every table that it needs and reads its logs to the end. Then it writes a
//! new log and a new manifest and deletes all files that it no longer needs. So a table that still exists is needed,
//! while old logs and manifests are gone whether they were needed or not.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use anyhow::{bail, ensure};
use rand::{RngExt as _, rngs::StdRng};

use super::table::Table;

/// The least that a file loses. For a log, a busy node writes this much in a few seconds.
const CUT_BYTES_MIN: u64 = 64 << 10;

/// The column family that `admin verify` reads completely.
const STATE_FAMILY: &str = "state";

/// A damaged file.
pub(super) struct Damage {
    /// A description.
    pub(super) what: String,
    path: PathBuf,
    how: How,
}

enum How {
    Flipped(Flip),
    Cut(Cut),
}

/// A flipped bit.
struct Flip {
    /// Offset in the file, in bytes.
    at: u64,
    /// The table's properties before the damage.
    table: Option<Table>,
    /// A table on this disk holds range deletions. Rows in these ranges are never read.
    ranges_deleted: bool,
}

/// The kind of file that was truncated.
enum Cut {
    /// The newest log. Other nodes know how many synced writes it held.
    NewestLog,
    /// A table.
    Table,
    /// An older log, which may no longer be needed, or a manifest, of which an older state may be enough.
    Other,
}

impl Damage {
    /// Why the damage was not noticed. `everything_was_read`: the node started, exchanged messages with the others
    /// and read all its state.
    ///
    /// # Errors
    /// The node needed the damaged bytes and should have noticed.
    pub(super) fn why_unnoticed(&self, everything_was_read: bool) -> anyhow::Result<String> {
        let is_there = self.path.exists();
        let excuse = match &self.how {
            How::Flipped(flip) => flip.excuse(is_there, everything_was_read),
            How::Cut(cut) => cut.excuse(is_there, everything_was_read),
        };
        match excuse {
            Ok(excuse) => Ok(format!("not noticed: {excuse}")),
            Err(needed) => bail!("{}: {needed}, and the damage was not noticed", self.what),
        }
    }
}

impl Flip {
    /// Why a node may miss the damage; the error says why it must not.
    fn excuse(
        &self,
        is_there: bool,
        everything_was_read: bool,
    ) -> Result<&'static str, &'static str> {
        let table = match &self.table {
            _ if !is_there => return Ok("the file is gone"),
            Some(table) => table,
            None => return Ok("the file exists and is not a table"),
        };
        match (&*table.family, everything_was_read) {
            (STATE_FAMILY, _) if self.at >= table.rows_bytes => Ok("it is behind the rows"),
            (STATE_FAMILY, false) => Ok("not everything was read"),
            (STATE_FAMILY, true) if self.ranges_deleted => Ok("its row may be deleted"),
            (STATE_FAMILY, true) => Err("it is among rows of the state, and all were read"),
            _ => Ok("the table holds no state"),
        }
    }
}

impl Cut {
    /// Why a node may miss the damage; the error says why it must not.
    fn excuse(
        &self,
        is_there: bool,
        everything_was_read: bool,
    ) -> Result<&'static str, &'static str> {
        match self {
            _ if !everything_was_read => Ok("not everything was read"),
            Self::NewestLog => Err("other nodes know of more synced writes than it holds"),
            Self::Table if is_there => Err("the node needs this table"),
            Self::Table => Ok("the file is gone"),
            Self::Other => Ok("it was a manifest or an older log"),
        }
    }
}

/// Flips a bit in any file at first, and in later attempts in a log, which is read completely at every start.
pub(super) fn flip_bit(data: &Path, attempt: usize, rng: &mut StdRng) -> anyhow::Result<Damage> {
    let mut files = durable_files(data)?;
    let mut tables = files.iter().filter_map(|(path, _)| table(path));
    let ranges_deleted = tables.any(|table| table.ranges_deleted > 0);
    if attempt > 0 && files.iter().any(|(path, _)| is_a(path, "log")) {
        files.retain(|(path, _)| is_a(path, "log"));
    }
    let (path, length) = &files[rng.random_range(0..files.len())];
    let at = rng.random_range(0..*length);
    let bit = rng.random_range(0..8);
    let table = table(path);
    let file = File::options().read(true).write(true).open(path)?;
    let mut byte = [0];
    file.read_exact_at(&mut byte, at)?;
    byte[0] ^= 1 << bit;
    file.write_all_at(&byte, at)?;
    Ok(Damage {
        what: format!("bit {bit} of byte {at} of {} changed", name(path)),
        path: path.clone(),
        how: How::Flipped(Flip {
            at,
            table,
            ranges_deleted,
        }),
    })
}

/// Truncates a file that is long enough.
pub(super) fn cut_off(data: &Path, rng: &mut StdRng) -> anyhow::Result<Damage> {
    let files = long_files(data)?;
    ensure!(!files.is_empty(), "no file is long enough to be truncated");
    let (path, length) = &files[rng.random_range(0..files.len())];
    let left = rng.random_range(length / 2..=length - CUT_BYTES_MIN);
    let cut = if newest_log(data)?.as_ref() == Some(path) {
        Cut::NewestLog
    } else if is_a(path, "sst") {
        Cut::Table
    } else {
        Cut::Other
    };
    File::options().write(true).open(path)?.set_len(left)?;
    Ok(Damage {
        what: format!("{} was truncated from {length} to {left} bytes", name(path)),
        path: path.clone(),
        how: How::Cut(cut),
    })
}

/// Whether any file can be truncated.
pub(super) fn has_long_file(data: &Path) -> bool {
    long_files(data).is_ok_and(|files| !files.is_empty())
}

fn long_files(data: &Path) -> anyhow::Result<Vec<(PathBuf, u64)>> {
    let mut files = durable_files(data)?;
    files.retain(|(_, length)| *length > 2 * CUT_BYTES_MIN);
    Ok(files)
}

/// The durable files of a node that are not empty, with their lengths, largest first.
fn durable_files(data: &Path) -> anyhow::Result<Vec<(PathBuf, u64)>> {
    let mut files = Vec::new();
    for directory in [data.to_owned(), data.join("db/raft"), data.join("db/state")] {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            // A running node may have deleted the file meanwhile.
            let Ok(about) = entry.metadata() else {
                continue;
            };
            let path = entry.path();
            let name = name(&path);
            let durable = name == "NODE"
                || name.ends_with(".log")
                || name.ends_with(".sst")
                || name.starts_with("MANIFEST");
            if about.is_file() && about.len() > 0 && durable {
                files.push((path, about.len()));
            }
        }
    }
    files.sort_by_key(|(_, length)| std::cmp::Reverse(*length));
    ensure!(!files.is_empty(), "{} is empty", data.display());
    Ok(files)
}

/// The log with the highest number. It may still be empty.
fn newest_log(data: &Path) -> anyhow::Result<Option<PathBuf>> {
    let mut newest: Option<(u64, PathBuf)> = None;
    for entry in fs::read_dir(data.join("db/raft"))? {
        let path = entry?.path();
        let number = path
            .file_stem()
            .and_then(|stem| stem.to_str()?.parse().ok());
        if let Some(number) = number
            && is_a(&path, "log")
        {
            newest = newest.max(Some((number, path)));
        }
    }
    Ok(newest.map(|(_, path)| path))
}

fn table(path: &Path) -> Option<Table> {
    is_a(path, "sst").then(|| Table::read(path)).flatten()
}

fn is_a(path: &Path, kind: &str) -> bool {
    path.extension().is_some_and(|extension| extension == kind)
}

fn name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use rand::SeedableRng as _;

    use super::*;

    #[test]
    fn a_flip_among_rows_that_were_read_must_be_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("000123.sst");
        fs::write(&path, "rows").unwrap();
        let flip = |at, family: &str, ranges_deleted| Damage {
            what: "a bit changed".to_owned(),
            path: path.clone(),
            how: How::Flipped(Flip {
                at,
                table: Some(Table {
                    family: family.to_owned(),
                    rows_bytes: 300,
                    ranges_deleted: 0,
                }),
                ranges_deleted,
            }),
        };
        let among_rows = flip(299, STATE_FAMILY, false);
        assert!(among_rows.why_unnoticed(true).is_err());
        for (excused, everything_was_read) in [
            (&among_rows, false),
            (&flip(300, STATE_FAMILY, false), true),
            (&flip(299, STATE_FAMILY, true), true),
            (&flip(299, "raft", false), true),
        ] {
            let why = excused.why_unnoticed(everything_was_read).unwrap();
            assert!(!why.contains("gone"), "{why}");
        }
        fs::remove_file(&path).unwrap();
        assert!(among_rows.why_unnoticed(true).unwrap().contains("gone"));
    }

    #[test]
    fn a_cut_of_what_the_node_needs_must_be_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("000123.sst");
        fs::write(&path, "rows").unwrap();
        let cut = |of| Damage {
            what: "it was truncated".to_owned(),
            path: path.clone(),
            how: How::Cut(of),
        };
        for needed in [cut(Cut::NewestLog), cut(Cut::Table)] {
            assert!(needed.why_unnoticed(true).is_err());
            assert!(needed.why_unnoticed(false).is_ok());
        }
        assert!(cut(Cut::Other).why_unnoticed(true).is_ok());
        fs::remove_file(&path).unwrap();
        assert!(cut(Cut::Table).why_unnoticed(true).is_ok());
        // Every start replaces this log.
        assert!(cut(Cut::NewestLog).why_unnoticed(true).is_err());
    }

    #[test]
    fn a_log_is_the_newest_until_there_is_another() {
        let data = tempfile::tempdir().unwrap();
        let database = data.path().join("db/raft");
        fs::create_dir_all(&database).unwrap();
        fs::create_dir(data.path().join("db/state")).unwrap();
        let mut rng = StdRng::seed_from_u64(1);
        let mut cut = || {
            let long = vec![1_u8; 3 * CUT_BYTES_MIN as usize];
            fs::write(database.join("000999.log"), long).unwrap();
            cut_off(data.path(), &mut rng).unwrap().how
        };
        assert!(matches!(cut(), How::Cut(Cut::NewestLog)));
        fs::write(database.join("001000.log"), "").unwrap();
        assert!(matches!(cut(), How::Cut(Cut::Other)));
    }
}
