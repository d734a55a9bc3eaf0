//! The format of a data directory: how its databases, keys and values are laid out.
//!
//! The file `FORMAT` holds the number. Two releases wrote no such file, and gave their `NODE` files the same heading. These
//! are told apart by the fifth line of `NODE`:
//!
//! | format | release | fifth line |
//! |---|---|---|
//! | 1 | 2891c27 | `founding …` |
//! | 2 | 990f90e0 | `secret …` |
//!
//! 990f90e0 does not read `FORMAT`. A format that it cannot open must therefore put its number into that heading, too.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{files, identity, origin};

/// The format that this build reads and writes.
pub const DISK_FORMAT: u32 = 2;

const FILE: &str = "FORMAT";
const PREFIX: &str = "quorate data directory, format ";

/// The contents of the file while `quorate migrate` fills the directory.
const INCOMPLETE: &str = "quorate data directory, migration not finished\n";

/// What a data directory holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contents {
    /// No node has used it.
    Unused,
    /// The data of a node, in the format with this number.
    Format(u32),
    /// A part of the data, from a migration that failed or was interrupted.
    Incomplete,
}

/// Why this build cannot open a data directory.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FormatError {
    #[error("cannot read or write {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error(
        "{path} is damaged: it must be one line that names the format, such as `{PREFIX}{DISK_FORMAT}`"
    )]
    Damaged { path: PathBuf },
    #[error(
        "{dir} has format {found}, and this release needs format {DISK_FORMAT}: convert it with `quorate migrate disks --from \
         {dir} --to NEW_DIR`, as docs/operating/old-data.md describes"
    )]
    Older { dir: PathBuf, found: u32 },
    #[error(
        "{dir} has format {found}, which is newer than format {DISK_FORMAT} of this release: install the release that wrote it, or \
         a later one"
    )]
    Newer { dir: PathBuf, found: u32 },
    #[error("the migration into {dir} has not finished: run `quorate migrate disks` again")]
    Incomplete { dir: PathBuf },
    #[error(transparent)]
    Outdated(#[from] origin::Outdated),
}

impl Contents {
    /// Looks at a directory, which need not exist. Writes nothing.
    pub(crate) fn of(dir: &Path) -> Result<Self, FormatError> {
        let path = dir.join(FILE);
        match read(&path)? {
            Some(text) if text == INCOMPLETE => Ok(Self::Incomplete),
            Some(text) => {
                let stated = number_after(PREFIX, &text).ok_or(FormatError::Damaged { path })?;
                Ok(Self::Format(stated))
            }
            None => Ok(read(&dir.join(identity::FILE))?
                .map_or(Self::Unused, |node| Self::Format(implied_by(&node)))),
        }
    }
}

/// Refuses a directory that this build cannot open. Writes nothing.
pub(crate) fn check(dir: &Path) -> Result<(), FormatError> {
    let contents = Contents::of(dir)?;
    let dir = dir.to_owned();
    match contents {
        Contents::Unused => Ok(()),
        Contents::Format(DISK_FORMAT) => Ok(origin::check(&dir)?),
        Contents::Format(found @ ..DISK_FORMAT) => Err(FormatError::Older { dir, found }),
        Contents::Format(found) => Err(FormatError::Newer { dir, found }),
        Contents::Incomplete => Err(FormatError::Incomplete { dir }),
    }
}

/// Notes that the directory has the format of this build, unless it says so already. Durable on return.
pub(crate) fn mark_current(dir: &Path) -> Result<(), FormatError> {
    mark(dir, &format!("{PREFIX}{DISK_FORMAT}\n"))
}

/// Keeps nodes out of the directory until [`mark_current`] is called. Durable on return.
pub(crate) fn mark_incomplete(dir: &Path) -> Result<(), FormatError> {
    mark(dir, INCOMPLETE)
}

fn mark(dir: &Path, text: &str) -> Result<(), FormatError> {
    let path = dir.join(FILE);
    if read(&path)?.is_some_and(|stored| stored == text) {
        return Ok(());
    }
    files::replace(dir, FILE, text).map_err(|source| FormatError::Io { path, source })
}

/// The format of a directory without `FORMAT`, from its `NODE` file. A damaged file counts as format 2, whose reader reports
/// the damage.
fn implied_by(node: &str) -> u32 {
    let is_first = node
        .lines()
        .nth(4)
        .is_some_and(|line| line.starts_with("founding "));
    if is_first { 1 } else { 2 }
}

fn number_after(prefix: &str, text: &str) -> Option<u32> {
    let number = text.strip_prefix(prefix)?.trim_end().parse().ok()?;
    (number > 0).then_some(number)
}

/// `None` if there is no such file.
fn read(path: &Path) -> Result<Option<String>, FormatError> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(source) if source.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(FormatError::Io {
            path: path.to_owned(),
            source,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE_START: &str = "quorate node disk, format 1\ncluster demo\nnode 1\nincarnation 7\n";

    fn directory(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("temporary directory");
        for (name, text) in files {
            fs::write(dir.path().join(name), text).expect("writable");
        }
        dir
    }

    fn refusal(files: &[(&str, &str)]) -> String {
        let refused = check(directory(files).path());
        refused.expect_err("it is refused").to_string()
    }

    #[test]
    fn the_releases_without_a_format_file_are_told_apart() {
        for (fifth_line, format) in [("founding true\n", 1), ("secret 00\n", 2)] {
            let dir = directory(&[("NODE", &format!("{NODE_START}{fifth_line}"))]);
            let contents = Contents::of(dir.path()).expect("readable");
            assert_eq!(contents, Contents::Format(format));
        }
    }

    #[test]
    fn each_refusal_says_what_to_do() {
        let first = format!("{NODE_START}founding false\n");
        assert!(refusal(&[("NODE", &first)]).contains("quorate migrate disks --from"));
        let later = format!("{PREFIX}{}\n", DISK_FORMAT + 1);
        assert!(refusal(&[("NODE", "unknown"), (FILE, &later)]).contains("is newer than"));
        assert!(refusal(&[(FILE, INCOMPLETE)]).contains("has not finished"));
        assert!(refusal(&[(FILE, "")]).contains("is damaged"));
    }

    #[test]
    fn a_migration_is_complete_once_the_format_is_marked() {
        let dir = directory(&[]);
        assert_eq!(
            Contents::of(dir.path()).expect("readable"),
            Contents::Unused
        );
        mark_incomplete(dir.path()).expect("writable");
        assert!(check(dir.path()).is_err());
        mark_current(dir.path()).expect("writable");
        let contents = Contents::of(dir.path()).expect("readable");
        assert_eq!(contents, Contents::Format(DISK_FORMAT));
    }
}
