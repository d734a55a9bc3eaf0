//! What the first rows of a shard's copy say about it.

use quorate_core::{
    codec,
    keys::{self, StateKind},
    ledger::ShardMeta,
};
use quorate_proto::{log::EntryId, merge::Merge, storage::AppliedPoint};

use crate::{archive::Archive, error::BackupError, manifest::ShardCopy, verify::row_error};

/// Facts of a copy that its manifest lacks.
#[derive(Default)]
pub(super) struct Head {
    /// The last log entry in it.
    pub(super) applied: Option<EntryId>,
    pub(super) has_programs: bool,
    /// The merge for which the shard was frozen.
    pub(super) frozen: Option<Merge>,
}

impl Head {
    pub(super) async fn read(archive: &Archive, copy: &ShardCopy) -> Result<Self, BackupError> {
        let (_, end) = keys::programs(copy.shard);
        let mut head = Self::default();
        for file in 0..copy.files() {
            for row in archive.read_rows(copy, file).await? {
                match StateKind::of(&row.key) {
                    _ if row.key >= end => return Ok(head),
                    Some(StateKind::Program) => head.has_programs = true,
                    Some(StateKind::Applied) => {
                        let point = codec::open::<AppliedPoint>("applied point", row.value);
                        let point = point.map_err(|fault| row_error(copy.shard)(fault.into()))?;
                        head.applied = point.log_id.map(EntryId::from);
                    }
                    Some(StateKind::Facts) => {
                        let facts = codec::decode::<ShardMeta>(&row.value);
                        let facts = facts.map_err(|fault| row_error(copy.shard)(fault.into()))?;
                        head.frozen = facts.frozen;
                    }
                    _ => {}
                }
            }
        }
        Ok(head)
    }
}
