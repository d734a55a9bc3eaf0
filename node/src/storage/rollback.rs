//! Detects a disk that was restored from an older copy, or lost data after a sync.
//!
//! Such a disk lacks votes and log entries that this node has already acknowledged, so the node must not serve from it.
//!
//! Every synced write increases a counter that is part of the same write. Nodes exchange these counts with each
//! message between them: each reports its own, and returns the highest count that it has received from the other. A
//! node that receives a higher count for its disk than the disk holds stops before it handles the message.
//!
//! A node believes only counts that it has published itself: each carries a MAC under a secret of the disk, and other
//! nodes return both. Without that, one false message could stop any node. A new MAC is computed at most once for each
//! synced write, and verified only if a count is too high.
//!
//! Invariant: a count is durable before it is sent. Counts received from other nodes are saved only now and then, so
//! after a restart they may be too low, but never too high. A rollback goes unnoticed while no reachable node has a
//! higher count.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use hmac::{Hmac, KeyInit as _, Mac as _};
use parking_lot::Mutex;
use quorate_core::{codec, keys};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::DiskStatement;
use quorate_proto::storage::{DiskCommits, HeardOfDisk};
use sha2::Sha256;

use super::engine::{Engine, Family, RowOp, StorageError};
use super::identity::REPLACE_DISK;
use crate::limits;

/// Counts this disk's synced writes and compares the count with what other nodes have received.
pub(crate) struct RollbackDetector {
    incarnation: u64,
    /// With the disk's secret as key, and no input yet.
    mac: Hmac<Sha256>,
    /// Synced writes that are durable on this disk.
    commits: AtomicU64,
    /// The count that was published last.
    published: Mutex<HeardOfDisk>,
    /// The highest count received from each other node.
    received: Mutex<BTreeMap<NodeId, HeardOfDisk>>,
    /// The nodes that sent a count with a wrong MAC. Each is reported once.
    forgers: Mutex<BTreeSet<NodeId>>,
}

/// Another node has received a higher count of synced writes than this disk holds.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error(
    "node {reported_by} has recorded {reported} synced writes of this disk, but the disk holds {stored}: it was \
     restored from an older copy or has lost data; if the newer data still exists, start the node with it; otherwise \
     {advice}",
    advice = REPLACE_DISK
)]
pub(crate) struct RolledBackDisk {
    reported_by: NodeId,
    reported: u64,
    stored: u64,
}

impl RollbackDetector {
    /// Reads the counts from disk. `incarnation` identifies the disk; only this node knows its `secret`.
    ///
    /// # Errors
    /// A count cannot be read, or is damaged.
    pub(crate) fn open(
        engine: &dyn Engine,
        incarnation: u64,
        secret: &[u8; 32],
    ) -> Result<Arc<Self>, StorageError> {
        const ACTION: &str = "reading the counts of synced writes";
        let damaged = |e| StorageError::new(ACTION, e);
        let commits = match engine.get(Family::Log, &keys::raft::disk_commits())? {
            Some(row) => {
                let row: DiskCommits = codec::open("disk commits", row).map_err(damaged)?;
                row.commits
            }
            None => 0,
        };
        let mut received = BTreeMap::new();
        let (first, end) = keys::raft::heard_of_disks();
        engine.scan(Family::Log, &first, &end, &mut |key, row| {
            if let Some((_, keys::raft::LogKind::HeardOfDisk(node))) = keys::raft::parse(key) {
                let row = codec::open("heard of disk", row.to_vec()).map_err(damaged)?;
                received.insert(node, row);
            }
            Ok(())
        })?;
        let mac = Hmac::new_from_slice(secret).expect("HMAC takes keys of any length");
        Ok(Arc::new(Self {
            incarnation,
            commits: AtomicU64::new(commits),
            published: Mutex::new(signed(&mac, incarnation, commits)),
            mac,
            received: Mutex::new(received),
            forgers: Mutex::default(),
        }))
    }

    /// The count including the next synced write, and the rows to add to that write.
    pub(super) fn next_commit(&self) -> (u64, Vec<RowOp>) {
        let commits = self.commits.load(Ordering::Acquire) + 1;
        let row = codec::seal(&DiskCommits { commits });
        let mut rows = vec![RowOp::Put(keys::raft::disk_commits(), row)];
        if commits.is_multiple_of(limits::RECEIVED_COUNTS_SAVE_INTERVAL) {
            let received = self.received.lock();
            rows.extend(received.iter().map(|(node, count)| {
                RowOp::Put(keys::raft::heard_of_disk(*node), codec::seal(count))
            }));
        }
        (commits, rows)
    }

    /// Notes that the write of [`RollbackDetector::next_commit`] is durable. Its count may now be sent.
    pub(super) fn committed(&self, commits: u64) {
        self.commits.store(commits, Ordering::Release);
    }

    /// The counts to send with a message to node `to`.
    pub(crate) fn statement(&self, to: NodeId) -> DiskStatement {
        DiskStatement {
            heard: self.received.lock().get(&to).copied(),
            own: Some(self.publish()),
        }
    }

    /// The same without a count of this disk, for a process that may be a copy of a running node. The copy can hold more writes
    /// than the original, which would then look rolled back.
    pub(crate) fn statement_without_count(&self, to: NodeId) -> DiskStatement {
        DiskStatement {
            own: Some(signed(&self.mac, self.incarnation, 0)),
            ..self.statement(to)
        }
    }

    /// This disk's count with its MAC.
    fn publish(&self) -> HeardOfDisk {
        let commits = self.commits.load(Ordering::Acquire);
        let mut published = self.published.lock();
        if published.commits < commits {
            *published = signed(&self.mac, self.incarnation, commits);
        }
        *published
    }

    /// Checks and stores the counts that came with a message. Must be called before the message is handled.
    ///
    /// # Errors
    /// This disk was rolled back: the node must stop.
    pub(crate) fn receive(
        &self,
        from: NodeId,
        statement: Option<&DiskStatement>,
    ) -> Result<(), RolledBackDisk> {
        let Some(statement) = statement else {
            return Ok(());
        };
        let stored = self.commits.load(Ordering::Acquire);
        if let Some(reported) = statement.heard
            && reported.incarnation == self.incarnation
            && reported.commits > stored
        {
            if reported == signed(&self.mac, reported.incarnation, reported.commits) {
                return Err(RolledBackDisk {
                    reported_by: from,
                    reported: reported.commits,
                    stored,
                });
            }
            if self.forgers.lock().insert(from) {
                tracing::error!(
                    node = %from,
                    reported = reported.commits,
                    stored,
                    "a node sent a count of this disk's writes that this node has never published; ignored. Its key may \
                     be in the wrong hands"
                );
            }
        }
        if let Some(own) = statement.own {
            let mut received = self.received.lock();
            let known = received.entry(from).or_insert(own);
            // A delayed message of an earlier connection has a lower count. Another incarnation is another disk.
            if known.incarnation != own.incarnation || known.commits < own.commits {
                *known = own;
            }
        }
        Ok(())
    }
}

/// A count with its MAC: the first eight bytes of an HMAC-SHA256. Whoever guesses must send every guess to the node,
/// which reports the first wrong one.
fn signed(mac: &Hmac<Sha256>, incarnation: u64, commits: u64) -> HeardOfDisk {
    let mut mac = mac.clone();
    mac.update(&incarnation.to_be_bytes());
    mac.update(&commits.to_be_bytes());
    let tag: [u8; 32] = mac.finalize().into_bytes().into();
    let first = tag.first_chunk().expect("it has 32 bytes");
    HeardOfDisk {
        incarnation,
        commits,
        mac: u64::from_be_bytes(*first),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::super::{RocksEngine, StorageTuning};
    use super::*;

    const THIS: NodeId = NodeId::new(1);
    const OTHER: NodeId = NodeId::new(2);
    const SECRET: &[u8; 32] = &[3; 32];

    fn open(engine: &RocksEngine, incarnation: u64) -> Arc<RollbackDetector> {
        RollbackDetector::open(engine, incarnation, SECRET).unwrap()
    }

    fn engine(directory: &std::path::Path) -> RocksEngine {
        RocksEngine::open(directory, StorageTuning::default()).unwrap()
    }

    fn commit(engine: &RocksEngine, detector: &RollbackDetector) {
        let (commits, rows) = detector.next_commit();
        futures_executor::block_on(engine.write_log(rows, true)).unwrap();
        detector.committed(commits);
    }

    #[test]
    fn a_restored_older_copy_is_detected() {
        let (disk, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let other_disk = tempfile::tempdir().unwrap();
        let other = open(&engine(other_disk.path()), 7);
        {
            let (engine, copy_engine) = (engine(disk.path()), engine(copy.path()));
            let current = open(&engine, 9);
            let copied = open(&copy_engine, 9);
            commit(&engine, &current);
            commit(&copy_engine, &copied);
            commit(&engine, &current);
            other
                .receive(THIS, Some(&current.statement(OTHER)))
                .unwrap();
        }
        let statement = other.statement(THIS);
        let current = open(&engine(disk.path()), 9);
        assert_eq!(current.receive(OTHER, Some(&statement)), Ok(()));
        let copied = open(&engine(copy.path()), 9);
        let rolled_back = RolledBackDisk {
            reported_by: OTHER,
            reported: 2,
            stored: 1,
        };
        assert_eq!(copied.receive(OTHER, Some(&statement)), Err(rolled_back));
        // An empty disk has a new incarnation, so counts of the old one do not apply.
        let empty = tempfile::tempdir().unwrap();
        let empty = open(&engine(empty.path()), 10);
        assert_eq!(empty.receive(OTHER, Some(&statement)), Ok(()));
    }

    #[test]
    fn a_count_that_this_node_has_not_published_is_ignored() {
        let disk = tempfile::tempdir().unwrap();
        let engine = engine(disk.path());
        let detector = open(&engine, 9);
        commit(&engine, &detector);
        let published = detector.statement(OTHER).own.unwrap();
        assert_eq!(published.commits, 1);
        // What another node can make up: a higher count, with the MAC of an earlier one or with that of its own disk.
        let other_disk = RollbackDetector::open(&engine, 9, &[4; 32]).unwrap();
        let others_mac = signed(&other_disk.mac, 9, 1 << 60).mac;
        for mac in [published.mac, others_mac, 0] {
            let forged = DiskStatement {
                own: None,
                heard: Some(HeardOfDisk {
                    incarnation: 9,
                    commits: 1 << 60,
                    mac,
                }),
            };
            assert_eq!(detector.receive(OTHER, Some(&forged)), Ok(()));
        }
        assert_eq!(*detector.forgers.lock(), BTreeSet::from([OTHER]));
    }

    #[test]
    fn received_counts_survive_a_restart() {
        let disk = tempfile::tempdir().unwrap();
        let statement = |commits| DiskStatement {
            own: Some(HeardOfDisk {
                incarnation: 7,
                commits,
                mac: 5,
            }),
            heard: None,
        };
        {
            let engine = engine(disk.path());
            let detector = open(&engine, 9);
            detector.receive(OTHER, Some(&statement(5_000))).unwrap();
            // Delayed, from an earlier connection.
            detector.receive(OTHER, Some(&statement(4_000))).unwrap();
            for _ in 0..limits::RECEIVED_COUNTS_SAVE_INTERVAL {
                commit(&engine, &detector);
            }
        }
        let detector = open(&engine(disk.path()), 9);
        assert_eq!(detector.statement(OTHER).heard, statement(5_000).own);
    }
}
