//! The files of a fixture, packed by `tar`.
//!
//! Invariant: an archive names no directory or user of the machine that has packed it.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, ensure};

/// RocksDB's diagnostic logs, which name the data directory. It never reads them.
const DIAGNOSTIC_LOGS: [&str; 2] = ["--exclude=LOG", "--exclude=LOG.old.*"];

/// Packs files and directories, named relative to `root`, into a `.tar.gz`.
///
/// # Errors
/// `tar` failed, or a file contains the path of `root`.
pub fn pack(root: &Path, members: &[&str], archive: &Path) -> anyhow::Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--sort=name", "--mtime=2020-01-01Z"])
        .args(["--owner=0", "--group=0", "--numeric-owner"])
        .args(DIAGNOSTIC_LOGS);
    run(tar, archive, root, members)?;

    let packed = tempfile::tempdir()?;
    unpack(archive, packed.path())?;
    let root = root.to_string_lossy();
    for file in files(packed.path())? {
        let names_root = contains(&fs::read(&file)?, root.trim_end_matches('/').as_bytes());
        ensure!(!names_root, "{} contains {root}", file.display());
    }
    Ok(())
}

/// Unpacks an archive into a directory that exists. Files of the same name are replaced.
///
/// # Errors
/// `tar` failed.
pub fn unpack(archive: &Path, root: &Path) -> anyhow::Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--touch", "--no-same-owner"]);
    run(tar, archive, root, &[])
}

/// Whether `part` occurs in `bytes`.
#[must_use]
pub fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn run(mut tar: Command, archive: &Path, root: &Path, members: &[&str]) -> anyhow::Result<()> {
    tar.arg("--file").arg(archive).arg("--directory").arg(root);
    let output = tar.args(members).output().context("cannot start tar")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}: {stderr}", archive.display());
    Ok(())
}

fn files(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.append(&mut files(&path)?);
        } else {
            found.push(path);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_of_this_machine_is_packed() -> anyhow::Result<()> {
        let (from, to) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let (data, archive) = (from.path().join("data"), to.path().join("data.tar.gz"));
        let own_path = format!("opened {}", data.display());
        fs::create_dir(&data)?;
        fs::write(data.join("CURRENT"), "MANIFEST-000005")?;
        fs::write(data.join("LOG"), &own_path)?;
        pack(from.path(), &["data"], &archive)?;
        unpack(&archive, to.path())?;
        let unpacked = files(&to.path().join("data"))?;
        assert_eq!(unpacked, [to.path().join("data/CURRENT")]);

        fs::write(data.join("OPTIONS"), &own_path)?;
        let refused = pack(from.path(), &["data"], &archive).expect_err("it names a path");
        assert!(refused.to_string().contains("OPTIONS contains"));
        Ok(())
    }
}
