//! Whether an archiver can use its place: the key, the credentials, the permissions and the mount.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_archive::place::{self, Variables};
use quorate_backup_format::{Archive, BackupError, PROBE_FOLDER, Probed};
use quorate_common::{exit::Failure, keys};
use quorate_link::Env;
use rustix::fs::{Access, access};

use super::{Check, Finding, Verdict};
use crate::config::{Loaded, archiver::ArchiverFile};

/// For each step. It outlasts the first attempts at a store that cannot be reached, after which the cause is known.
const STEP_TIME_MAX: Duration = Duration::from_secs(30);

/// For the permissions of the files in one folder. A log can have millions.
const FOLDER_TIME_MAX: Duration = Duration::from_secs(2);

pub(super) async fn examine(
    file: &Loaded<ArchiverFile>,
    variables: Result<Variables, Failure>,
    env: &Env,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    let last = steps(file, variables, &mut findings, env).await.err();
    findings.extend(last);
    findings
}

/// Fails with the finding after which nothing more can be checked.
async fn steps(
    file: &Loaded<ArchiverFile>,
    variables: Result<Variables, Failure>,
    findings: &mut Vec<Finding>,
    env: &Env,
) -> Result<(), Finding> {
    let (path, key) = (file.place(), file.resolve(&file.value.key));
    keys::read_keys(&key).map_err(|error| Check::BackupKey.found(Verdict::Failed, error))?;
    let (mut created, mut with) = (Vec::new(), Variables::of_process());
    if place::is_bucket(&path) {
        with = variables.map_err(failed)?;
    } else {
        let (root, clock) = (path.clone(), env.clone());
        let of_directory = on_thread(move || directory(&root, &clock), env).await?;
        findings.extend(of_directory.findings);
        created = of_directory.missing;
        file.check_place().map_err(failed)?;
    }
    let archive = place::open_with_variables(&path, &key, with, env).map_err(failed)?;
    findings.push(in_time(backups(&archive), env).await??);
    let probed = in_time(archive.probe(env.random_u64()), env).await?;
    // Only empty folders can be removed, so an archiver that has started meanwhile loses nothing.
    let remove = move || created.iter().for_each(|it| drop(fs::remove_dir(it)));
    on_thread(remove, env).await?;
    let prunes = file.value.keep_ms().is_some();
    findings.push(judge(probed.map_err(failed)?, prunes));
    Ok(())
}

/// Lists the backups, and reads their manifests.
async fn backups(archive: &Archive) -> Result<Finding, Finding> {
    let found = |verdict, detail: String| Ok(Check::BackupKey.found(verdict, detail));
    match archive.check().await {
        Ok(()) => {}
        Err(error @ BackupError::WrongKey { .. }) => {
            // It may be the archive of somebody else, so nothing is written there.
            return Err(Check::BackupKey.found(Verdict::Failed, place::failure(error)));
        }
        Err(error) => return Err(failed(error)),
    }
    let listed = archive.list().await.map_err(failed)?;
    let (count, key) = (listed.len(), archive.writing_key());
    let prevents = "that backup cannot be restored, and nothing is pruned";
    match listed.into_iter().find_map(|it| it.backup.err()) {
        None if count == 0 => found(Verdict::Ok, format!("{key} writes; there is no backup yet")),
        None => found(
            Verdict::Ok,
            format!("{key} writes; the key file opens every backup ({count})"),
        ),
        Some(error @ BackupError::WrongKey { .. }) => {
            found(Verdict::Failed, format!("{error}; {prevents}"))
        }
        Some(error) => Ok(Check::Place.found(Verdict::Failed, format!("{error}; {prevents}"))),
    }
}

fn judge(probed: Probed, prunes: bool) -> Finding {
    let (verdict, detail) = match probed {
        Probed::Everything => (
            Verdict::Ok,
            "files can be listed, written, read and deleted",
        ),
        Probed::NoDeletion(error) | Probed::NoDeletionAndEmpty(error) if prunes => {
            return failed(format!("`keep_days` needs deletions: {error}"));
        }
        Probed::NoDeletion(_) => (
            Verdict::Ok,
            "files can be listed, written and read; without `keep_days`, none is deleted",
        ),
        Probed::NoDeletionAndEmpty(_) => (
            Verdict::Unknown,
            "files can be listed; none was written, because it could not be deleted again",
        ),
    };
    Check::Place.found(verdict, detail)
}

/// What a look at a directory has shown.
struct OfDirectory {
    findings: Vec<Finding>,
    /// The folders that a probe will create, the inner one first.
    missing: Vec<PathBuf>,
}

fn directory(root: &Path, env: &Env) -> OfDirectory {
    let mut findings = Vec::new();
    if place::is_on_root_file_system(root) {
        let detail = format!(
            "{} is on this machine's root file system, and would be lost with it; is its mount missing?",
            root.display()
        );
        findings.push(Check::Place.found(Verdict::Warning, detail));
    }
    findings.extend(first_unusable(root, env).map(|path| {
        failed(format!(
            "this user cannot use {}; give all of {} to the archiver's user with `chown -R`",
            path.display(),
            root.display()
        ))
    }));
    let mut missing = vec![root.join(PROBE_FOLDER), root.to_owned()];
    missing.retain(|it| !it.exists());
    OfDirectory { findings, missing }
}

/// A folder that cannot be written, or a file in one that cannot be read.
fn first_unusable(root: &Path, env: &Env) -> Option<PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    // A file may have been renamed or pruned meanwhile.
    let is_denied = |path: &Path, needed| access(path, needed) == Err(rustix::io::Errno::ACCESS);
    let all = Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK;
    if is_denied(root, all) {
        return Some(root.to_owned());
    }
    // A file system has folders of its own, such as `lost+found` and `.snapshot`.
    let is_ours = |name: &[u8]| name.iter().all(|it| it.is_ascii_lowercase() || *it == b'-');
    let folders = entries(root).filter(|it| is_ours(it.file_name().as_encoded_bytes()));
    let mut folders = folders.map(|it| it.path()).filter(|it| it.is_dir());
    folders.find_map(|folder| {
        if is_denied(&folder, all) {
            return Some(folder);
        }
        let until = env.monotonic() + FOLDER_TIME_MAX;
        let files = entries(&folder).take_while(|_| env.monotonic() < until);
        files
            .map(|it| it.path())
            .find(|it| is_denied(it, Access::READ_OK))
    })
}

/// Every call to a file system may hang.
async fn on_thread<T: Send + 'static>(
    call: impl FnOnce() -> T + Send + 'static,
    env: &Env,
) -> Result<T, Finding> {
    let answer = env.on_own_thread("doctor", async move { call() });
    let unknown =
        |error| Check::Place.found(Verdict::Unknown, format!("the check failed: {error}"));
    in_time(answer, env).await?.map_err(unknown)
}

async fn in_time<T>(step: impl Future<Output = T>, env: &Env) -> Result<T, Finding> {
    let late = |_| failed(format!("no answer in {} s", STEP_TIME_MAX.as_secs()));
    env.timeout(STEP_TIME_MAX, step).await.map_err(late)
}

fn failed(detail: impl ToString) -> Finding {
    Check::Place.found(Verdict::Failed, detail)
}
