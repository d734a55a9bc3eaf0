//! Opens the data of earlier releases. `version` raises the version of a cluster. The rest converts the data directories of stopped
//! nodes from format 1 to today's format.
//!
//! `format1` reads the old disks, `plan` chooses the state of each new replica, `new_disk` writes it, and `recount` checks it.
//!
//! Invariants: the old directories are not changed; no acknowledged sale is lost; a new directory is usable only after every
//! replica of every directory was read back and recounted.

mod error;
mod format1;
mod new_disk;
mod plan;
mod recount;
mod version;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_core::keys;
use quorate_proto::ids::{NodeId, ShardId};

pub use error::MigrateError;
pub use recount::Counts;
pub(crate) use version::{run_migration, stored_version};

use crate::limits;
use crate::storage::Contents;
use format1::{OldDisk, RowConverter};
use new_disk::NewDisk;
use plan::{Conversion, Replica, Unsettled};

/// A data directory, and where its converted copy is written.
#[derive(Clone, Debug)]
pub struct DiskPair {
    /// The data directory of a stopped node.
    pub from: PathBuf,
    /// A new or empty directory.
    pub to: PathBuf,
}

/// A data directory that was written and recounted.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MigratedDisk {
    /// The old and the new directory.
    pub dirs: DiskPair,
    /// The node that they belong to.
    pub node: NodeId,
    /// Its replicas, with that of the system shard.
    pub replicas: usize,
    /// What these hold. It is the same in the old rows and in the new ones.
    pub counts: Counts,
}

/// Whether a data directory has a format that [`migrate`] converts.
#[must_use]
pub fn needs_migration(dir: &Path) -> bool {
    Contents::of(dir).is_ok_and(|contents| contents == Contents::Format(1))
}

/// Converts some or all disks of one cluster. Calls `progress` with the number of shards that are done, and of all shards.
///
/// Blocks the thread. A call that failed or was interrupted can be repeated with the same directories.
///
/// # Errors
/// See [`MigrateError`].
pub async fn migrate(
    pairs: &[DiskPair],
    mut progress: impl FnMut(usize, usize),
) -> Result<Vec<MigratedDisk>, MigrateError> {
    let old = open_old(pairs)?;
    let mut shards: BTreeMap<ShardId, Vec<Replica>> = BTreeMap::new();
    for disk in &old {
        for replica in disk.replicas()? {
            shards.entry(replica.shard).or_default().push(replica);
        }
    }
    let position = |node: NodeId| {
        let position = old.iter().position(|disk| disk.identity.node == node);
        position.expect("the replica was read from one of the disks")
    };
    let mut plans = Vec::new();
    for (&shard, replicas) in &shards {
        plans.push(plan::plan(replicas).map_err(|Unsettled { node, missing }| {
            let dir = old[position(node)].dir.clone();
            match missing {
                Some(missing) => MigrateError::NeedsOtherDisks {
                    dir,
                    shard,
                    missing,
                },
                None => MigrateError::Unsettled { dir, shard },
            }
        })?);
    }

    let new = create_new(pairs)?;
    let mut migrated: Vec<_> = pairs
        .iter()
        .zip(&old)
        .map(|(dirs, disk)| MigratedDisk {
            dirs: dirs.clone(),
            node: disk.identity.node,
            replicas: 0,
            counts: Counts::default(),
        })
        .collect();
    for (done, conversions) in plans.iter().enumerate() {
        progress(done, plans.len());
        for conversion in conversions {
            let targets = conversion
                .targets
                .iter()
                .map(|target| position(target.old.node));
            let disks: Vec<_> = targets.clone().map(|at| &new[at]).collect();
            let counts =
                convert(conversion, &old[position(conversion.source.node)], &disks).await?;
            for at in targets {
                migrated[at].replicas += 1;
                migrated[at].counts.add(&counts);
            }
        }
    }
    for (new, old) in new.into_iter().zip(&old) {
        new.finish(&old.identity, &resolve(&old.dir))?;
    }
    Ok(migrated)
}

/// Opens the old disks, which must be those of different nodes of one cluster.
fn open_old(pairs: &[DiskPair]) -> Result<Vec<OldDisk>, MigrateError> {
    let disks = pairs.iter().map(|pair| OldDisk::open(&pair.from));
    let disks: Vec<OldDisk> = disks.collect::<Result<_, _>>()?;
    let mut views = Vec::new();
    for disk in &disks {
        views.extend(disk.view()?);
    }
    let view = views.into_iter().max_by_key(|view| view.version);
    for (at, disk) in disks.iter().enumerate() {
        let (cluster, node) = (&disk.identity.cluster_id, disk.identity.node);
        let mut known = view.iter().flat_map(|view| &view.nodes);
        let known = known.find(|known| known.id == node && known.incarnation != 0);
        let why = if *cluster != disks[0].identity.cluster_id {
            format!(
                "belongs to cluster {cluster:?}, unlike {}",
                disks[0].dir.display()
            )
        } else if let Some(other) = disks[..at].iter().find(|other| other.identity.node == node) {
            format!("belongs to node {node}, as does {}", other.dir.display())
        } else if known.is_some_and(|known| known.incarnation != disk.identity.incarnation) {
            format!(
                "is not the disk that the cluster knows for node {node}: it was replaced, or belongs to another cluster"
            )
        } else {
            continue;
        };
        return Err(MigrateError::Foreign {
            dir: disk.dir.clone(),
            why,
        });
    }
    Ok(disks)
}

/// Creates the new disks, unless one of their directories holds other files or overlaps another directory.
fn create_new(pairs: &[DiskPair]) -> Result<Vec<NewDisk>, MigrateError> {
    for (at, pair) in pairs.iter().enumerate() {
        let others = pairs.iter().map(|other| &other.from);
        let mut others = others.chain(pairs[..at].iter().map(|other| &other.to));
        let to = resolve(&pair.to);
        if others.any(|other| to.starts_with(resolve(other)) || resolve(other).starts_with(&to)) {
            let why = "is, contains or lies in another directory of this migration";
            return Err(MigrateError::TargetInUse {
                dir: pair.to.clone(),
                why,
            });
        }
        NewDisk::check_unused(&pair.to)?;
    }
    pairs.iter().map(|pair| NewDisk::create(&pair.to)).collect()
}

/// The absolute path of a directory that need not exist, without symbolic links.
fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path.ancestors().find_map(|existing| {
        Some(
            existing
                .canonicalize()
                .ok()?
                .join(path.strip_prefix(existing).ok()?),
        )
    });
    resolved.unwrap_or(path)
}

/// Converts the state of one replica, and writes it to the disk of each target.
async fn convert(
    conversion: &Conversion<'_>,
    source: &OldDisk,
    disks: &[&NewDisk],
) -> Result<Counts, MigrateError> {
    let shard = conversion.source.shard;
    let mut converter = RowConverter::default();
    let mut rows = source.rows(shard)?.peekable();
    while rows.peek().is_some() {
        let mut batch = Vec::new();
        for row in rows.by_ref().take(limits::MIGRATED_ROWS_PER_WRITE) {
            let (key, value) = row?;
            let converted = converter.convert(&key, value);
            batch
                .extend(converted.map_err(|why| {
                    source.unreadable(format!("{}: {why}", keys::describe(&key)))
                })?);
        }
        disks.iter().try_for_each(|disk| disk.write_state(&batch))?;
    }
    let (facts, applied) = (source.facts(shard)?, conversion.source.applied.log_id);
    for (target, disk) in conversion.targets.iter().zip(disks) {
        disk.write_replica(target, &facts, applied).await?;
        disk.recount(shard, &converter.counts).await?;
    }
    Ok(converter.counts)
}
