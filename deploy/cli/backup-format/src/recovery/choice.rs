//! Chooses among the backups of an archive. An empty backup is never chosen, and one cluster is preferred to another only after a
//! hand-over.

use std::collections::BTreeSet;

use super::{RecoveryTarget, head::Head};
use crate::{
    archive::{Archive, Backup},
    error::{BackupError, instant},
    log::LogStart,
    tenants::Tenants,
};

/// The backups that fit a target.
pub(super) struct Choice {
    pub(super) newest: Backup,
    /// The newest one with a log, unless the target asks for a backup alone.
    pub(super) base: Option<(Backup, LogStart)>,
    /// The name of an empty backup that is newer.
    pub(super) empty: Option<String>,
}

pub(super) async fn choose(
    archive: &Archive,
    tenants: &Tenants,
    target: &RecoveryTarget,
) -> Result<Choice, BackupError> {
    let until_ms = target.to_ms.or(target.at_ms);
    let (mut fitting, mut empty, mut too_new) = (Vec::new(), None, None);
    let mut clusters = BTreeSet::new();
    for listed in archive.list().await?.into_iter().rev() {
        let backup = match listed.backup {
            Ok(backup) => backup,
            // It might be the right one.
            Err(error) if fitting.is_empty() => return Err(error),
            Err(_) => continue,
        };
        let manifest = &backup.manifest;
        if is_empty(archive, &backup).await? {
            empty = empty.or(fitting.is_empty().then_some(backup.name));
            continue;
        }
        clusters.insert(manifest.cluster_id.clone());
        if (target.cluster_id.as_ref()).is_some_and(|id| *id != manifest.cluster_id) {
            continue;
        }
        if until_ms.is_some_and(|until_ms| manifest.created_at_ms() > until_ms) {
            too_new = Some(manifest.created_at_ms());
        } else {
            fitting.push(backup);
        }
    }
    let is_of_owner = |it: &Backup| Some(&*it.manifest.cluster_id) == tenants.owner();
    if fitting.iter().any(is_of_owner) {
        fitting.retain(|it| !tenants.is_superseded(&it.manifest.cluster_id));
    }
    let Some(newest) = fitting.first().cloned() else {
        return Err(nothing_fits(target, too_new, &clusters, empty));
    };
    let is_of_another = |it: &Backup| it.manifest.cluster_id != newest.manifest.cluster_id;
    if fitting.iter().any(is_of_another) {
        let mut ends = tenants.ends();
        ends.retain(|(id, _)| clusters.contains(id));
        return Err(BackupError::SeveralClusters { ends });
    }
    let base = match target.at_ms {
        Some(_) => None,
        None => last_base(archive, fitting).await?,
    };
    if base.is_none() && target.to_ms.is_some() {
        let what = "archived log that reaches back to that instant: only `quorate archiver` writes one, and `quorate restore --at` takes a backup alone";
        return Err(BackupError::NotFound(what.to_owned()));
    }
    Ok(Choice {
        newest,
        base,
        empty,
    })
}

/// Whether its cluster had no program. A backup from disks without the system shard has programs only in its copies.
async fn is_empty(archive: &Archive, backup: &Backup) -> Result<bool, BackupError> {
    let manifest = &backup.manifest;
    match manifest.shards.first() {
        Some(copy) if manifest.settings.programs.is_empty() => {
            Ok(!Head::read(archive, copy).await?.has_programs)
        }
        _ => Ok(false),
    }
}

/// The base whose log begins last, of the founding that has the newest one. A wrong clock may have dated an earlier base ahead.
async fn last_base(
    archive: &Archive,
    newest_first: Vec<Backup>,
) -> Result<Option<(Backup, LogStart)>, BackupError> {
    let mut last: Option<(Backup, LogStart)> = None;
    for backup in newest_first {
        let start = match archive.log_start(&backup.name).await {
            Ok(Some(start)) => start,
            Err(error) if last.is_none() => return Err(error),
            _ => continue,
        };
        let is_later = |(_, known): &(Backup, LogStart)| {
            start.founding == known.founding && start.segment > known.segment
        };
        if last.as_ref().is_none_or(is_later) {
            last = Some((backup, start));
        }
    }
    Ok(last)
}

fn nothing_fits(
    target: &RecoveryTarget,
    oldest_ms: Option<i64>,
    clusters: &BTreeSet<String>,
    empty: Option<String>,
) -> BackupError {
    let others: Vec<&str> = clusters.iter().map(String::as_str).collect();
    BackupError::NotFound(match (oldest_ms, &target.cluster_id, empty) {
        (Some(at_ms), ..) => format!(
            "backup that is old enough: the oldest is of {}",
            instant(at_ms)
        ),
        (_, Some(id), _) if !others.is_empty() => {
            format!("backup of cluster {id}, only of {}", others.join(", "))
        }
        (.., Some(name)) => {
            format!(
                "backup with data: {name} is of a cluster without a program, and is restored only with `quorate restore --backup`"
            )
        }
        _ => "backup".to_owned(),
    })
}
