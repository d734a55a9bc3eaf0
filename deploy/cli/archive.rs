//! The place of the backups and their key, for the commands that write and read them.

mod bucket;
pub(crate) mod copy;

use std::path::PathBuf;

use clap::Args;
use quorate_backup::{Archive, Backup, BackupError, Directory, StoreError};
use quorate_link::Env;
use quorate_proto::{counts::ShardSummary, ids::ShardId};

use crate::{
    config::keys,
    exit::{Exit, Failure},
    process,
    ui::{output::Output, progress},
};
use bucket::{Bucket, SCHEME};

#[derive(Args, Debug)]
pub(crate) struct ArchiveArgs {
    /// Where the backups are: a directory, or s3://BUCKET/PREFIX with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if it
    /// is not Amazon's, AWS_ENDPOINT_URL in the environment
    #[arg(value_name = "PLACE")]
    place: PathBuf,

    /// The file with their key: 64 hexadecimal digits, as `quorate pki key new` writes them. Without it, no
    /// backup can be read: keep a copy in another place
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
}

impl ArchiveArgs {
    pub(crate) fn open(&self, env: &Env) -> Result<Archive, Failure> {
        open(&self.place, &self.key, env)
    }
}

pub(crate) fn open(
    place: &std::path::Path,
    key: &std::path::Path,
    env: &Env,
) -> Result<Archive, Failure> {
    let key = keys::read_key(key)?;
    Ok(
        match place.to_str().filter(|place| place.starts_with(SCHEME)) {
            Some(url) => Archive::new(Bucket::open(url, process::variables(), env)?, &key),
            None => Archive::new(Directory::new(place), &key),
        },
    )
}

/// Reads a whole backup and checks it. Shows the progress on a terminal.
pub(crate) async fn verify(
    archive: &Archive,
    backup: &Backup,
    output: Output,
) -> Result<Vec<(ShardId, ShardSummary)>, Failure> {
    let bar = progress::counter("rows read", backup.manifest.rows(), output);
    let verified = archive.verify(backup, |rows| bar.inc(rows)).await;
    bar.finish_and_clear();
    Ok(verified?)
}

impl From<BackupError> for Failure {
    fn from(error: BackupError) -> Self {
        let exit = match &error {
            BackupError::NotFound(_) | BackupError::WrongKey { .. } => Exit::Usage,
            BackupError::Store(_) | BackupError::Unreadable { .. } | BackupError::NotWhole(_) => {
                Exit::Failed
            }
            BackupError::SeveralClusters { .. } | BackupError::LogEnds { fault: None, .. } => {
                Exit::Usage
            }
            BackupError::LogEnds { .. }
            | BackupError::Missing { .. }
            | BackupError::Damaged { .. }
            | BackupError::Copy { .. }
            | BackupError::Row { .. } => Exit::Difference,
        };
        let next = match &error {
            BackupError::SeveralClusters { .. } => Some("choose one with --cluster"),
            BackupError::LogEnds { .. } => Some(
                "name that instant or an earlier one with --to, or one after the next base backup",
            ),
            _ => None,
        };
        Self {
            next: next.map(str::to_owned),
            ..Self::new(exit, error.to_string())
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        BackupError::from(error).into()
    }
}
