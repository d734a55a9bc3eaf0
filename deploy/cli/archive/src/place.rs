//! The place of the backups and their key, for the commands that write and read them.

mod bucket;
mod connection;
mod directory;
mod mount;
mod pace;
mod settings;
mod variables;

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_backup_format::{Archive, Backup, BackupError};
use quorate_common::{
    exit::{Exit, Failure},
    keys,
    ui::{output::Output, progress},
};
use quorate_link::Env;
use quorate_proto::{counts::ShardSummary, ids::ShardId};

use bucket::Bucket;
use directory::ThreadedDirectory;

pub use bucket::{SCHEME, parse_address};
pub use mount::{is_on_root_file_system, mount_point};
pub use variables::Variables;

/// The arguments that name an archive.
#[derive(Args, Debug)]
pub struct ArchiveArgs {
    /// Where the backups are: a directory, or s3://BUCKET/PREFIX with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if it
    /// is not Amazon's, AWS_ENDPOINT_URL in the environment
    #[arg(value_name = "PLACE")]
    place: PathBuf,

    /// The file with their key: 64 hexadecimal digits, as `quorate pki key new` writes them. Of several lines, the first
    /// writes and all read. Without it, no backup can be read: keep a copy in another place
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
}

impl ArchiveArgs {
    /// The archive that the arguments name. Nothing is read from it yet.
    pub fn open(&self, env: &Env) -> Result<Archive, Failure> {
        open(&self.place, &self.key, env)
    }
}

/// The archive in a directory or a bucket, with the keys in this file. Nothing is read from it yet.
pub fn open(place: &Path, key: &Path, env: &Env) -> Result<Archive, Failure> {
    open_with_variables(place, key, Variables::of_process(), env)
}

/// As [`open`], with the variables of an environment file such as `archiver.env`, if it exists. Those of the process go first.
pub fn open_with_environment_file(
    place: &Path,
    key: &Path,
    file: &Path,
    env: &Env,
) -> Result<Archive, Failure> {
    // A directory needs no variables, and their file may be readable by root only.
    if !is_bucket(place) {
        return open(place, key, env);
    }
    open_with_variables(place, key, Variables::with_file(file)?, env)
}

/// As [`open`], with these variables.
pub fn open_with_variables(
    place: &Path,
    key: &Path,
    variables: Variables,
    env: &Env,
) -> Result<Archive, Failure> {
    let keys = keys::read_keys(key)?;
    // A file without a key is refused.
    let (first, others) = (&keys[0], keys[1..].iter().map(|key| &**key));
    let text = place.to_str().unwrap_or_default();
    if is_bucket(place) {
        let bucket = Bucket::open(text, variables, env)?;
        return Ok(Archive::new(bucket, first).also_reading(others));
    }
    // Otherwise, backups that are meant for another place would stay on this machine.
    if (text.contains("://") || text.contains("s3:")) && !place.exists() {
        return Err(
            Failure::usage(format!("{text} is no directory and no bucket")).next(format!(
                "write {SCHEME}BUCKET/PREFIX, and name the store in AWS_ENDPOINT_URL"
            )),
        );
    }
    Ok(Archive::new(ThreadedDirectory::new(place, env), first).also_reading(others))
}

/// Whether the place is in an object store.
pub fn is_bucket(place: &Path) -> bool {
    place.to_str().is_some_and(|text| text.starts_with(SCHEME))
}

/// Reads a whole backup and checks it. Shows the progress on a terminal.
pub async fn verify(
    archive: &Archive,
    backup: &Backup,
    output: Output,
) -> Result<Vec<(ShardId, ShardSummary)>, Failure> {
    let bar = progress::counter("rows read", backup.manifest.rows(), output);
    let verified = archive.verify(backup, |rows| bar.inc(rows)).await;
    bar.finish_and_clear();
    verified.map_err(failure)
}

/// As [`failure`], for a command that chooses what to restore, and has an option for the instant.
pub fn choice_failure(error: BackupError) -> Failure {
    if error.is_newer() || !matches!(error, BackupError::LogEnds { .. }) {
        return failure(error);
    }
    failure(error).next(
        "name that instant with --to, or look for a later backup with `quorate admin backup list`",
    )
}

/// The exit code and the advice for an error of the archive.
pub fn failure(error: impl Into<BackupError>) -> Failure {
    let error = error.into();
    let exit = match &error {
        _ if error.is_newer() => Exit::Failed,
        BackupError::NotFound(_) | BackupError::WrongKey { .. } => Exit::Usage,
        BackupError::Store(_)
        | BackupError::Newer(_)
        | BackupError::Unreadable { .. }
        | BackupError::NotWhole(_) => Exit::Failed,
        BackupError::SeveralClusters { .. } | BackupError::LogEnds { fault: None, .. } => {
            Exit::Usage
        }
        BackupError::LogEnds { .. }
        | BackupError::Missing { .. }
        | BackupError::Pruned { .. }
        | BackupError::Damaged { .. }
        | BackupError::Copy { .. }
        | BackupError::Row { .. } => Exit::Difference,
    };
    let next = match &error {
        _ if error.is_newer() => Some(
            "keep all files, and run this command with the binary of the cluster's release, or a newer one",
        ),
        BackupError::WrongKey { .. } => Some(
            "use this archive's key file, or add that key to yours as a further line. A newer key is in a newer copy of the cluster's directory, and an older one in its secrets/backup.retired",
        ),
        BackupError::NotFound(what) if what == "backup" => Some("is this the right place?"),
        _ => None,
    };
    Failure {
        next: next.map(str::to_owned),
        ..Failure::new(exit, error.to_string())
    }
}
