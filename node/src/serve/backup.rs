//! Copies shards for backups.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use quorate_proto::ids::ShardId;
use quorate_proto::internal::SnapshotFrame;

use crate::limits;
use crate::running::RunningNode;
use crate::storage::StorageError;

/// Why a shard is not copied. Another replica may do it.
#[derive(Debug, thiserror::Error)]
pub enum CopyRefused {
    /// There is no replica of it here.
    #[error("this node has no replica of the shard")]
    NotHere,
    /// This node copies as many shards as it accepts at a time.
    #[error("this node is copying other shards; try again later")]
    Busy,
    /// The replica is too far behind.
    #[error("the replica has not applied entry {0}")]
    Behind(u64),
    /// The state cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl RunningNode {
    /// The rows of this node's replica of a shard, at some log entry that is not before `log_index`. Their rate is limited,
    /// together with that of snapshots.
    ///
    /// # Errors
    /// See [`CopyRefused`].
    pub async fn copy_shard(
        &self,
        shard: ShardId,
        log_index: u64,
    ) -> Result<BoxStream<'static, SnapshotFrame>, CopyRefused> {
        let group = self.replicas.group(shard).ok_or(CopyRefused::NotHere)?;
        let permit = Arc::clone(&self.backups).try_acquire_owned();
        let permit = permit.map_err(|_| CopyRefused::Busy)?;
        let wait = self.system.delays().for_write(limits::COPY_WAIT_MAX);
        if !group.state().applies_within(log_index, wait).await {
            return Err(CopyRefused::Behind(log_index));
        }
        let frames = group.copy_rows(log_index)?;
        // The permit is returned at the end of the stream.
        Ok(frames
            .map(move |frame| {
                let _copying = &permit;
                frame
            })
            .boxed())
    }
}
