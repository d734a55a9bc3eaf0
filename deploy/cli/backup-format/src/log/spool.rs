//! Sorts runs by shard, so that one shard at a time can be replayed. What does not fit into memory goes into an encrypted
//! temporary file, which has no name and ends with the process.

use std::{collections::BTreeMap, fs::File, io, ops::Range, os::unix::fs::FileExt as _};

use quorate_proto::{encoding, ids::ShardId, log::LogRun};

use crate::{
    seal::{BackupKey, Kind},
    store::StoreError,
};

/// The runs of all shards, each in the order in which they were added.
pub(crate) struct Spool {
    memory_bytes_max: usize,
    in_memory: BTreeMap<ShardId, Vec<LogRun>>,
    memory_bytes: usize,
    file: Option<File>,
    file_bytes: u64,
    /// Where the file has the earlier runs of each shard.
    in_file: BTreeMap<ShardId, Vec<Range<u64>>>,
}

impl Spool {
    pub(crate) const fn new(memory_bytes_max: usize) -> Self {
        Self {
            memory_bytes_max,
            in_memory: BTreeMap::new(),
            memory_bytes: 0,
            file: None,
            file_bytes: 0,
            in_file: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, run: LogRun, key: &BackupKey) -> Result<(), StoreError> {
        self.memory_bytes += size_of::<LogRun>() + run.size();
        self.in_memory.entry(run.shard).or_default().push(run);
        if self.memory_bytes > self.memory_bytes_max {
            self.spill(key).map_err(failed("write"))?;
        }
        Ok(())
    }

    pub(crate) fn runs(&self, shard: ShardId, key: &BackupKey) -> Result<Vec<LogRun>, StoreError> {
        let mut runs = Vec::new();
        for part in self.in_file.get(&shard).into_iter().flatten() {
            runs.extend(self.read(part, key).map_err(failed("read"))?);
        }
        runs.extend(self.in_memory.get(&shard).into_iter().flatten().cloned());
        Ok(runs)
    }

    fn spill(&mut self, key: &BackupKey) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile()?),
        };
        for (shard, runs) in std::mem::take(&mut self.in_memory) {
            let (_, bytes) = key.seal(Kind::Spool, &encoding::encode(&runs));
            let part = self.file_bytes..self.file_bytes + bytes.len() as u64;
            file.write_all_at(&bytes, part.start)?;
            self.file_bytes = part.end;
            self.in_file.entry(shard).or_default().push(part);
        }
        self.memory_bytes = 0;
        Ok(())
    }

    fn read(&self, part: &Range<u64>, key: &BackupKey) -> io::Result<Vec<LogRun>> {
        let file = self.file.as_ref().expect("a part was written to the file");
        let mut bytes = vec![0; (part.end - part.start) as usize];
        file.read_exact_at(&mut bytes, part.start)?;
        let opened = key.open(Kind::Spool, &bytes);
        let (_, content) = opened.map_err(|_| io::Error::other("it is damaged"))?;
        encoding::decode("runs", &content).map_err(io::Error::other)
    }
}

fn failed(action: &'static str) -> impl Fn(io::Error) -> StoreError {
    move |error| StoreError::new(action, "a temporary file in TMPDIR", error)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::log::EntryId;

    use super::*;

    #[test]
    fn runs_keep_their_order_whether_or_not_they_fit_into_memory() {
        let key = BackupKey::new(&[7; 32]);
        let run = |index: u32| LogRun {
            shard: ShardId(index % 3),
            after: EntryId::after_split(index.into()),
            entries: Vec::new(),
            watermark: None,
        };
        for memory_bytes_max in [0, 7 * size_of::<LogRun>(), usize::MAX] {
            let mut spool = Spool::new(memory_bytes_max);
            (0..100).for_each(|index| spool.add(run(index), &key).unwrap());
            assert_eq!(spool.file.is_some(), memory_bytes_max < usize::MAX);
            assert!(spool.memory_bytes <= memory_bytes_max);
            let expected: Vec<_> = (1..100).step_by(3).map(run).collect();
            assert_eq!(spool.runs(ShardId(1), &key).unwrap(), expected);
        }
    }
}
