//! Names the directory that a recovery writes beside the old one, and keeps changes away from the old one afterwards.

use std::path::{Path, PathBuf};

use quorate_common::{exit::Failure, files};

use super::{ClusterDir, FORMER_IDS_FILE, shell_word, words_in};

/// In the new directory at the end of a recovery: the result, as `-o json` prints it.
pub(crate) const RESULT_FILE: &str = "recovery.json";

impl ClusterDir {
    /// For a change that is meant for the running cluster: a revocation in a replaced directory would lock nobody out.
    pub(crate) fn open_current(root: &Path) -> Result<Self, Failure> {
        let dir = Self::open(root)?;
        let id = &dir.cluster.cluster_id;
        let Some(next) = successor_beside(root, id) else {
            return Ok(dir);
        };
        let what = format!(
            "{} is the directory of the lost cluster {id}, which was recovered into {}; nothing was changed",
            root.display(),
            next.display()
        );
        Err(Failure::usage(what).next(format!(
            "add --dir {}, or set QUORATE_DIR. If you have given up that recovery, move its directory away",
            shell_word(&next)
        )))
    }
}

/// The directory beside `root` with the latest complete recovery of this cluster. It may have been made from a copy of `root`.
fn successor_beside(root: &Path, cluster_id: &str) -> Option<PathBuf> {
    let beside = files::list(root.canonicalize().ok()?.parent()?).ok()?;
    let recovered = beside
        .into_iter()
        .filter(|it| it.join(RESULT_FILE).exists());
    let successors = recovered.filter_map(|path| {
        let former = words_in(&path.join(FORMER_IDS_FILE)).ok()?;
        former
            .iter()
            .any(|it| it == cluster_id)
            .then_some((former.len(), path))
    });
    successors.max().map(|(_, path)| path)
}

/// The directory beside `old` that has the [`next_name`].
pub(crate) fn next_directory(old: &Path) -> Result<PathBuf, Failure> {
    let named = match old.file_name() {
        Some(_) => old.to_owned(),
        None => old
            .canonicalize()
            .map_err(|error| files::cannot_read(old, &error))?,
    };
    Ok(named.with_file_name(next_name(&files::name_of(&named))))
}

/// `national`, `national-r1`, `national-r2`, and so on.
pub(crate) fn next_name(name: &str) -> String {
    let numbered = name.rsplit_once("-r");
    match numbered.and_then(|(stem, number)| Some((stem, number.parse::<u16>().ok()?))) {
        Some((stem, number)) => format!("{stem}-r{}", u32::from(number) + 1),
        None => format!("{name}-r1"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_recovery_has_the_next_number() {
        let names = ["national", "national-r1", "national-r9", "fuel-ration"];
        let next = [
            "national-r1",
            "national-r2",
            "national-r10",
            "fuel-ration-r1",
        ];
        assert_eq!(names.map(next_name), next);
    }
}
