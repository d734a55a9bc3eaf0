//! Joins the runs of one shard to the entries that follow a given one.

use quorate_core::{CoreError, codec, version::SUPPORTED};
use quorate_proto::{
    command::Batch,
    ids::ClusterVersion,
    log::{EntryId, LogEntry, LogRun, LogWatermark, LoggedBatch},
};

/// The entries of a shard without a gap, as far as the archive has them.
#[derive(Debug, Default)]
pub(crate) struct Chain {
    entries: Vec<LogEntry>,
    /// The last one of each range that the shard has had, oldest first.
    pub(crate) watermarks: Vec<LogWatermark>,
}

/// An entry with commands.
pub(crate) struct Committed {
    pub(crate) index: u64,
    pub(crate) version: ClusterVersion,
    pub(crate) batch: Batch,
}

impl Chain {
    /// Leaves out what it has already, and runs that do not continue it: those after a gap, and those of a log that a repair has
    /// replaced.
    pub(crate) fn new(start: EntryId, runs: Vec<LogRun>) -> Self {
        let (mut chain, mut last) = (Self::default(), start);
        for run in runs {
            let mut ids = std::iter::once(run.after).chain(run.entries.iter().map(|it| it.id));
            let Some(known) = ids.position(|id| id == last) else {
                continue;
            };
            last = run.last();
            chain.entries.extend(run.entries.into_iter().skip(known));
            if let Some(mark) = run.watermark {
                chain.watermarks.pop_if(|before| before.range == mark.range);
                chain.watermarks.push(mark);
            }
        }
        chain
    }

    /// Whether it reaches the end of a shard that was merged.
    pub(crate) fn has_ended(&self) -> bool {
        self.entries.last().is_some_and(|it| it.id == EntryId::END)
    }

    /// The entries with commands. One that this build cannot apply is an error.
    pub(crate) fn batches(&self) -> impl Iterator<Item = Result<Committed, CoreError>> {
        let entries = self.entries.iter();
        entries.filter_map(|entry| Some(decode(entry.id.index, entry.batch.as_ref()?)))
    }
}

pub(crate) fn decode(index: u64, logged: &LoggedBatch) -> Result<Committed, CoreError> {
    SUPPORTED.replayed().check(logged.version)?;
    Ok(Committed {
        index,
        version: logged.version,
        batch: codec::decode(&logged.bytes)?,
    })
}
