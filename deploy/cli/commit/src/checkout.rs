//! Asks git about a checkout.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// The abbreviated commit of `HEAD`, marked if tracked files differ from it.
pub(crate) fn commit(root: &Path) -> Option<String> {
    git(
        root,
        &[
            "describe",
            "--always",
            "--abbrev=12",
            "--dirty",
            "--exclude=*",
        ],
    )
}

/// Existing files of which at least one changes when `HEAD` moves.
pub(crate) fn files_to_watch(root: &Path) -> Vec<PathBuf> {
    let branch = git(root, &["symbolic-ref", "HEAD"]);
    // A packed branch has no file until its next commit, so the log of `HEAD` is needed too.
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"]
        .into_iter()
        .chain(branch.as_deref());
    let paths = names.filter_map(|name| git(root, &["rev-parse", "--git-path", name]));
    paths
        .map(|path| root.join(path))
        .filter(|path| path.is_file())
        .collect()
}

fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    // Without `--git-dir`, sources that were unpacked inside another repository would get its commit.
    command
        .current_dir(root)
        .arg("--git-dir=.git")
        .args(arguments);
    let output = command.output().ok().filter(|it| it.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim_end().to_owned())
}
