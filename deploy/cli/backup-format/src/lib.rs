//! Backups of a cluster.
//!
//! An [`Archive`] holds any number of backups, in a directory or another [`Store`]:
//!
//! ```text
//! backups/2026-05-14T091500.250Z-1f3a5c7e   a manifest: the cluster's settings, and the files of each shard
//! data/3b0c…                                some thousand rows of one shard
//! log/5d1e…-000000004711-9a02c3f1           a segment: what all shards have committed in some seconds
//! log-starts/2026-05-14T091500.250Z-…       the first segment after the backup of this name
//! claims/…, deletions/…                     let a prune run beside a backup
//! key-names/000000000003-…                  which keys and revocation lists a cluster had
//! hand-overs/000000000001-…                 which cluster an operator has given the archive to
//! ```
//!
//! Every file is encrypted and authenticated under the key of the archive ([`seal`]). A data file is named by its
//! content, so rows that have not changed since an earlier backup are not written again. The manifest, which is written
//! last, names the files of each shard in order: a file that is missing, cut, replaced or moved is found.
//!
//! Invariants: no file is ever changed, except that a damaged one is written again; only a prune deletes
//! files, and that of a cluster only what it owns; nothing here trusts a file that it has not authenticated.

#![forbid(unsafe_code)]

mod archive;
#[doc(hidden)]
pub mod decoders;
mod error;
mod key_names;
mod keys;
mod limits;
mod log;
mod manifest;
mod probe;
mod proof;
mod prune;
mod read_only;
mod records;
mod recovery;
mod rows;
mod seal;
mod store;
mod tenants;
mod verify;
mod write;

pub use archive::{Archive, Backup, ListedBackup};
pub use error::BackupError;
pub use key_names::KeyNames;
pub use log::{Collector, LogStart, Segment, SegmentName};
pub use manifest::{Manifest, ShardCopy};
pub use probe::{PROBE_FOLDER, Probed};
pub use proof::{Proof, Prover};
pub use prune::Pruned;
pub use recovery::{Later, LostAction, Recovery, RecoveryTarget, Replayed, ReplayedShard};
pub use seal::KeyName;
pub use store::{DatedFile, Directory, Store, StoreError};
pub use tenants::{Base, Tenant, Tenants};
pub use verify::row_error;
pub use write::ShardWriter;
