//! The restore of a backup into a new cluster.
//!
//! Invariants: a cluster takes one backup only, and only while it has no programs; until the restore is complete it has
//! none, so nobody can buy; then it gets all of them at once.

use quorate_proto::{
    backup::{BackupId, ClusterSettings},
    cluster::{ClusterView, RestoredCluster},
};

use super::{Decided, deferred, programs};

/// Notes that the cluster is being filled. Repeating it changes nothing.
pub(super) fn begin(mut view: ClusterView, backup: BackupId) -> Decided {
    match view.restored {
        Some(restored) if restored.backup == backup => return Ok(None),
        Some(restored) if !restored.complete => {
            return Err(
                "the restore of another backup into this cluster was interrupted: continue it with the same archive and options, or found a new cluster"
                    .to_owned(),
            );
        }
        None if is_merging(&view) => {
            return Err("shards are being merged: restore the backup afterwards".to_owned());
        }
        None if view.all_programs().next().is_none() => {}
        _ => {
            return Err(
                "this cluster has data, and a backup is never restored over data: found a new cluster, with another \
                 cluster_id and new data directories, and restore the backup into that one"
                    .to_owned(),
            );
        }
    }
    view.restored = Some(RestoredCluster {
        backup,
        complete: false,
    });
    Ok(Some(view))
}

fn is_merging(view: &ClusterView) -> bool {
    let mut operations = view.operations.iter();
    view.merging.is_some() || operations.any(|it| it.kind.is_merge() && it.result.is_none())
}

/// Completes the restore. Repeating it changes nothing.
pub(super) fn finish(
    mut view: ClusterView,
    backup: BackupId,
    settings: &ClusterSettings,
) -> Decided {
    match view.restored {
        Some(restored) if restored.backup != backup => {
            return Err("another backup is being restored into this cluster".to_owned());
        }
        None => return Err("no backup is being restored into this cluster".to_owned()),
        Some(restored) if restored.complete => return Ok(None),
        Some(_) => {}
    }
    for program in &settings.programs {
        if let Some(changed) = programs::put(view.clone(), program, 0, None)? {
            view = changed;
        }
    }
    let limits = &settings.session_limits;
    view.session_limits = (!limits.is_empty()).then(|| limits.clone());
    view.approval_required = settings.approval_required;
    view.chosen_default = settings.chosen_default.or(view.chosen_default);
    view.peppers = settings.peppers;
    view.desk_guards = settings.desk_guards.or(view.desk_guards);
    view.portals.extend_from_slice(&settings.portals);
    for kept in &settings.deferred {
        deferred::push(&mut view, kept.write.clone(), kept.at_ms);
    }
    view.restored = Some(RestoredCluster {
        backup,
        complete: true,
    });
    Ok(Some(view))
}

/// Refuses a change of programs while the backup brings its own.
pub(super) fn check_complete(view: &ClusterView) -> Result<(), String> {
    match view.is_being_restored() {
        true => Err(
            "a backup is being restored into this cluster: change programs when it is complete"
                .to_owned(),
        ),
        false => Ok(()),
    }
}
