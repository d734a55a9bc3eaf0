//! Reads committed entries for an archive. The log keeps nothing for that reader, so a slow one costs no disk space.

use openraft::EntryPayload;
use quorate_proto::log::{EntryId, LogEntry, LogRun, LogWatermark, LoggedBatch};

use super::codec::log_id_to_proto;
use super::group::Group;
use super::types::{Entry, LogId};
use crate::limits;
use crate::storage::StorageError;

impl Group {
    /// Answers [`Query::Log`](quorate_proto::query::Query::Log) with entries up to `applied`. The run gets the watermark if it
    /// reaches that entry.
    pub(crate) fn committed_run(
        &self,
        after: Option<EntryId>,
        applied: &LogId,
        watermark: Option<LogWatermark>,
    ) -> Result<Option<LogRun>, StorageError> {
        let (applied, purged) = (id_of(applied), self.log.purged_id().as_ref().map(id_of));
        let after = after.or(purged.filter(|id| id.is_after_split()));
        let after = after.unwrap_or(applied);
        if after.index > applied.index {
            return Ok(None);
        }
        if after != applied && Some(after) != purged {
            let found = self.read_log(after.index, after.index + 1)?;
            if found.first().map(|entry| id_of(&entry.log_id)) != Some(after) {
                return Ok(None);
            }
        }
        let (first, end) = (after.index + 1, applied.index + 1);
        let entries = self.log.read(first, end, limits::LOG_RUN_BYTES)?;
        // A purge may have removed some of them meanwhile.
        let mut numbered = entries.iter().zip(first..);
        let is_consecutive = numbered.all(|(entry, index)| entry.log_id.index == index);
        if !is_consecutive || (entries.is_empty() && after != applied) {
            return Ok(None);
        }
        let mut run = LogRun {
            shard: self.shard(),
            after,
            entries: entries.into_iter().map(archived).collect(),
            watermark: None,
        };
        run.watermark = watermark.filter(|_| run.last() == applied);
        Ok(Some(run))
    }
}

fn id_of(id: &LogId) -> EntryId {
    log_id_to_proto(id).into()
}

fn archived(entry: Entry) -> LogEntry {
    let batch = match entry.payload {
        EntryPayload::Normal(proposal) => Some(LoggedBatch {
            version: proposal.version,
            bytes: proposal.body.into(),
        }),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    };
    LogEntry {
        id: id_of(&entry.log_id),
        batch,
    }
}
