//! What a recovery restores: the archive, the cluster in it, and the backup with its log.

use std::{io, time::Duration};

use jiff::Timestamp;
use quorate_archive::{place, restore::report::instant};
use quorate_backup_format::{Archive, Recovery, RecoveryTarget, Tenants};
use quorate_common::{exit::Failure, files, ui::output::Output};
use quorate_link::Env;
use quorate_proto::backup::BackupId;

use super::{RecoverArgs, Recoverer, old_cluster::still_runs};
use crate::{
    cluster_dir::{
        ClusterDir,
        bundle::{ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE},
        secrets::Secret,
    },
    config::{self, archiver::ArchiverFile},
};

/// The archive of a cluster that sells grows within this time.
const GROWTH_TIME_MAX: Duration = Duration::from_secs(4);

pub(super) struct Source {
    pub(super) archive: Archive,
    /// As they were before the log was read.
    pub(super) tenants: Tenants,
    /// When that was, by the monotonic clock.
    listed_at: Duration,
    pub(super) recovery: Recovery,
}

/// The archive of the options, or else that of the directory's archiver, with its credentials.
pub(super) fn open(args: &RecoverArgs, old: &ClusterDir, env: &Env) -> Result<Archive, Failure> {
    let config = old.in_bundles(ARCHIVER_FILE)?.into_iter().next();
    let place = match (&args.from, &config) {
        (Some(place), _) => place.clone(),
        (None, Some(config)) => config::load::<ArchiverFile>(config)?.place(),
        (None, None) => {
            return Err(Failure::usage("the directory has no archiver")
                .next("name the place of the backups with --from"));
        }
    };
    if !place::is_bucket(&place) && !place.exists() {
        let what = format!("this machine has no directory {}", place.display());
        return Err(Failure::usage(what).next("mount the archive here, and name it with --from"));
    }
    if let Err(error) = place.read_dir()
        && error.kind() == io::ErrorKind::PermissionDenied
    {
        return Err(files::cannot_read(&place, &error).next(
            "only the archiver's user and root can read it: use sudo, and keep your own login with --ssh 'sudo -u YOU ssh'",
        ));
    }
    let key = args.key.clone();
    let key = key.unwrap_or_else(|| Secret::BackupKey.path(old));
    match config {
        Some(config) => {
            let variables = config.with_file_name(ARCHIVER_VARIABLES_FILE);
            place::open_with_environment_file(&place, &key, &variables, env)
        }
        None => place::open(&place, &key, env),
    }
}

impl Source {
    /// The cluster of the directory, or the one that it was handed over to.
    pub(super) async fn choose(
        recoverer: &Recoverer<'_>,
        archive: Archive,
        old: &ClusterDir,
    ) -> Result<Self, Failure> {
        archive.check().await.map_err(place::failure)?;
        let cluster_id = match &recoverer.args.cluster {
            Some(id) => id.clone(),
            None => {
                let tenants = archive.tenants().await.map_err(place::failure)?;
                last_cluster(&tenants, old, recoverer.args.to)?
            }
        };
        Self::read(recoverer, archive, cluster_id, None).await
    }

    pub(super) async fn read(
        recoverer: &Recoverer<'_>,
        archive: Archive,
        cluster_id: String,
        resuming: Option<BackupId>,
    ) -> Result<Self, Failure> {
        recoverer.output.print_progress("reading the archive");
        let tenants = archive.tenants().await.map_err(place::failure)?;
        let listed_at = recoverer.env.monotonic();
        let target = RecoveryTarget {
            to_ms: recoverer.args.to.map(Timestamp::as_millisecond),
            cluster_id: Some(cluster_id),
            resuming,
            ..RecoveryTarget::default()
        };
        Ok(Self {
            recovery: archive
                .recovery(&target)
                .await
                .map_err(place::choice_failure)?,
            archive,
            tenants,
            listed_at,
        })
    }

    pub(super) fn cluster_id(&self) -> &str {
        &self.recovery.base().manifest.cluster_id
    }

    /// Reads and checks the whole backup.
    pub(super) async fn verify(&self, output: Output) -> Result<(), Failure> {
        output.print_progress("checking the backup");
        let verified = place::verify(&self.archive, self.recovery.base(), output);
        verified.await.map(drop)
    }

    /// Refuses while the old cluster writes to the archive.
    pub(super) async fn check_unchanged(&self, env: &Env) -> Result<(), Failure> {
        let watched = env.monotonic().saturating_sub(self.listed_at);
        env.sleep(GROWTH_TIME_MAX.saturating_sub(watched)).await;
        let now = self.archive.tenants().await.map_err(place::failure)?;
        let mut grown = now.grown_since(&self.tenants);
        match grown.find(|it| it.cluster_id == self.cluster_id()) {
            Some(it) => Err(still_runs(&format!(
                "cluster {} still writes to the archive",
                it.cluster_id
            ))),
            None => Ok(()),
        }
    }

    /// Gives the archive to the new cluster.
    pub(super) async fn hand_over(&self, to: &str) -> Result<(), Failure> {
        let tenants = self.archive.tenants().await.map_err(place::failure)?;
        let handed = self.archive.hand_over(&tenants, to).await;
        handed.map_err(place::failure)
    }
}

/// The directory may be older than an earlier recovery, and `to` too. Any other cluster that has written later may be an exercise or
/// the real successor, which only an operator knows.
fn last_cluster(
    tenants: &Tenants,
    old: &ClusterDir,
    to: Option<Timestamp>,
) -> Result<String, Failure> {
    let own = &old.cluster.cluster_id;
    let has_begun = |from_ms| to.is_none_or(|to| from_ms <= to.as_millisecond());
    let Some(last) = tenants.all().iter().find(|it| has_begun(it.from_ms)) else {
        return Ok(own.clone());
    };
    let id = &last.cluster_id;
    if id == own
        || old.former_ids.contains(id) && tenants.is_superseded(id)
        || tenants.owner() == Some(id)
    {
        return Ok(id.clone());
    }
    let ends = tenants.ends().into_iter();
    let ends: Vec<_> = ends
        .map(|(id, ms)| format!("{id} until {}", instant(ms)))
        .collect();
    let what = format!(
        "the directory is of cluster {own}, but another one has written to the archive last: {}",
        ends.join(", ")
    );
    Err(Failure::usage(what).next("choose the one that people have bought in with --cluster"))
}
