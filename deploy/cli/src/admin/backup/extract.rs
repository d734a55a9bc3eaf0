//! Makes a backup from the data of stopped nodes. Of each shard, the replica with the most recent log is copied.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use clap::ValueEnum;
use quorate_archive::place;
use quorate_backup_format::{Archive, BackupError, Manifest, ShardCopy};
use quorate_common::{
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::{output::Output, progress},
};
use quorate_core::{ReadError, codec, keys::StateKind};
use quorate_link::Env;
use quorate_node::{StoppedNode, StoppedReplica};
use quorate_proto::{
    backup::{ClusterSettings, StoredRow},
    cluster::ClusterView,
    ids::ShardId,
};
use tokio::sync::mpsc;

use super::print_new;

/// Rows that are read ahead of the archive.
const ROWS_AHEAD: usize = 4096;

/// What a backup from disks may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Loss {
    /// No directory has the system shard, so the backup has default settings
    DefaultSettings,
    /// The last entries of a log cannot be applied, so the backup lacks their sales
    UnusableLog,
}

/// The best replica of each shard.
type Replicas = BTreeMap<ShardId, (StoppedReplica, Arc<StoppedNode>)>;

pub(super) async fn run(
    archive: &Archive,
    data: &[PathBuf],
    accepted: &[Loss],
    output: Output,
    env: &Env,
) -> Result<Exit, Failure> {
    archive.check().await.map_err(place::failure)?;
    let (cluster_id, mut replicas) = find(data)?;
    let (mut settings, mut hazards) = (None, Vec::new());
    if let Some((replica, node)) = replicas.remove(&ShardId::SYSTEM) {
        let not_applied;
        (settings, not_applied) = self::settings(&node, replica)?;
        hazards.extend(not_applied.map(|why| unusable_log(&node, replica.shard, &why, accepted)));
    }
    hazards.extend(settings.is_none().then(|| default_settings(accepted)));
    hazard::confirm(std::mem::take(&mut hazards))?;
    let bar = progress::ticker("rows", output);
    let (mut shards, mut bytes_written) = (Vec::new(), 0);
    for (replica, node) in replicas.values() {
        let ((copy, bytes), not_applied) = copy(archive, node, *replica, env).await?;
        hazards.extend(not_applied.map(|why| unusable_log(node, replica.shard, &why, accepted)));
        bar.inc(copy.rows);
        bytes_written += bytes;
        shards.push(copy);
    }
    bar.finish_and_clear();
    // These show only while the rows are read. Without its manifest, what was written so far is no backup.
    hazard::confirm(hazards)?;
    // A node that has missed a merge still has the old shards. The one that took their place has a higher id.
    let copied: Vec<_> = shards.iter().map(|it| (it.shard, it.range)).collect();
    shards.retain(|old| {
        let mut others = copied.iter();
        !others.any(|(shard, range)| *shard > old.shard && range.contains(old.range.first()))
    });
    let manifest = Manifest {
        cluster_id,
        // The shards know their programs.
        settings: settings.unwrap_or_default(),
        shards,
    };
    let backup = archive.complete(manifest).await.map_err(|error| {
        let is_incomplete = matches!(error, BackupError::NotWhole(_));
        let failure = place::failure(error);
        match is_incomplete {
            true => failure.next("add the data directories of the other nodes with --data"),
            false => failure,
        }
    })?;
    print_new(&backup, bytes_written, output)?;
    Ok(Exit::Ok)
}

/// The cluster of these nodes, and the replica of each shard with the most recent log.
fn find(data: &[PathBuf]) -> Result<(String, Replicas), Failure> {
    let mut replicas = Replicas::new();
    let mut cluster_id: Option<String> = None;
    for dir in data {
        let node = StoppedNode::open(dir).map_err(|error| Failure::usage(error.to_string()))?;
        let node = Arc::new(node);
        let known = cluster_id.get_or_insert_with(|| node.cluster_id().to_owned());
        if known != node.cluster_id() {
            return Err(Failure::usage(format!(
                "{} is of cluster {}, not of {known}",
                dir.display(),
                node.cluster_id()
            )));
        }
        let found = node.replicas();
        let found = found
            .map_err(|error| Failure::unexpected(format!("{}: {error}", node.dir().display())))?;
        for replica in found {
            let best = replicas.get(&replica.shard).map(|(best, _)| best.last);
            if best < Some(replica.last) {
                replicas.insert(replica.shard, (replica, Arc::clone(&node)));
            }
        }
    }
    let cluster_id = cluster_id.ok_or_else(|| Failure::usage("no data directory is named"))?;
    Ok((cluster_id, replicas))
}

/// The settings of the cluster, from a replica of the system shard; `None` if it is still empty. Also returns why the end of its log
/// was not applied.
fn settings(
    node: &StoppedNode,
    replica: StoppedReplica,
) -> Result<(Option<ClusterSettings>, Option<String>), Failure> {
    let mut view: Option<ClusterView> = None;
    let read = node.read(replica, &mut |key, value| {
        if StateKind::of(key) == Some(StateKind::ClusterView) {
            view = Some(codec::decode(value).map_err(ReadError::new)?);
        }
        Ok(())
    });
    let not_applied = read.map_err(unreadable(node))?;
    if view.as_ref().is_some_and(ClusterView::is_being_restored) {
        let failure = Failure::usage(
            "this cluster has only a part of the backup that was being restored into it",
        );
        return Err(failure.next("restore that backup into a new cluster"));
    }
    Ok((view.as_ref().map(Into::into), not_applied))
}

/// Copies one shard, and also returns why the end of its log was not applied. The database is read on a thread of its own.
async fn copy(
    archive: &Archive,
    node: &Arc<StoppedNode>,
    replica: StoppedReplica,
    env: &Env,
) -> Result<((ShardCopy, u64), Option<String>), Failure> {
    let (rows, mut arrived) = mpsc::channel(ROWS_AHEAD);
    let source = Arc::clone(node);
    let read = async move {
        let read = source.read(replica, &mut |key, value| {
            let (key, value) = (key.to_vec(), value.to_vec());
            let sent = rows.blocking_send(Ok(StoredRow { key, value }));
            sent.map_err(|_| ReadError::new("the copy was aborted"))
        });
        // Nobody waits after an error.
        let _aborted = rows.blocking_send(Err(read));
    };
    env.spawn_blocking("extract", read)
        .map_err(|error| Failure::unexpected(format!("cannot start a thread: {error}")))?;
    let mut writer = archive.copy_shard(replica.shard);
    let mut rows_total = 0;
    while let Some(next) = arrived.recv().await {
        match next {
            Ok(row) => {
                writer.add(row).await.map_err(place::failure)?;
                rows_total += 1;
            }
            Err(end) => {
                let not_applied = end.map_err(unreadable(node))?;
                let copy = writer.finish(rows_total).await.map_err(place::failure)?;
                return Ok((copy, not_applied));
            }
        }
    }
    Err(Failure::unexpected("the reading thread has ended"))
}

fn default_settings(accepted: &[Loss]) -> Hazard {
    let effect = "these directories have no replica of the system shard, so the backup would have default settings: no second operator \
        approves changes, terminals are not limited, and a restore does not check a first pepper";
    let remedy = "if another node has that shard, add its directory with --data. Otherwise give the new gateways the old pepper file, and \
        after the restore run `quorate admin program approval require` and `quorate admin sessions limit` if the old cluster used them";
    let is_given = accepted.contains(&Loss::DefaultSettings);
    Hazard::new(effect, "--accept default-settings", is_given).remedy(remedy)
}

/// The hazard of entries that could not be applied. The copy ends before them.
fn unusable_log(node: &StoppedNode, shard: ShardId, why: &str, accepted: &[Loss]) -> Hazard {
    let dir = node.dir().display();
    let effect = format!(
        "the backup would lack the end of the log of shard {shard} in {dir}, which cannot be applied: {why}"
    );
    let is_given = accepted.contains(&Loss::UnusableLog);
    Hazard::new(effect, "--accept unusable-log", is_given)
        .remedy("use the binary of the node's release, or the directory of another node")
}

fn unreadable(node: &StoppedNode) -> impl Fn(ReadError) -> Failure {
    let dir = node.dir().display().to_string();
    move |error| Failure::unexpected(format!("{dir}: {error}"))
}
