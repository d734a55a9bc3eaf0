//! Proves, again and again, that an archive has what a restore needs (`docs/internals/adr/0035`).
//!
//! Each proof reads the manifest and the link of the newest base, finds all its data files and segments in the store's lists, and
//! reads and authenticates a bounded part of them: those that it has never read, and then those that it has read longest ago.
//! Earlier bases are only looked for, and less often the more there are.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    archive::{Archive, Backup, DATA, data_file},
    error::BackupError,
    limits,
    log::{LogStart, SegmentName, names::LOG_STARTS},
    seal::{ContentId, Kind},
    tenants::{Base, usable},
};

/// Remembers what earlier proofs have read.
#[derive(Debug, Default)]
pub struct Prover {
    /// Counts the proofs from 1.
    round: u64,
    /// For each file that is needed, the proof that read it last.
    read_in: BTreeMap<String, u64>,
    reach: Option<Reach>,
}

/// The archive can be restored to the end of its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proof {
    /// And to every instant from this one on, Unix milliseconds.
    pub from_ms: i64,
    /// Files that a restore needs and no proof has read yet. They are known to exist.
    pub files_unread: usize,
}

/// How far back the earlier bases reach.
#[derive(Clone, Copy, Debug)]
struct Reach {
    from_ms: i64,
    /// The proof that looks again.
    valid_before: u64,
}

enum Needed {
    Data(ContentId),
    Segment(SegmentName),
}

impl Prover {
    /// Makes the next proof look at the earlier bases again, as after a prune.
    pub const fn forget_reach(&mut self) {
        self.reach = None;
    }

    /// Proves `base` and its log. `next_segment`: the first that has not been stored. `last_gap`: as in the one before it.
    ///
    /// # Errors
    /// The store does not answer, or a restore would fail with this error.
    pub async fn prove(
        &mut self,
        archive: &Archive,
        base: &Base,
        next_segment: u64,
        last_gap: Option<u64>,
    ) -> Result<Proof, BackupError> {
        self.round += 1;
        let backup = read_heads(archive, base).await?;
        let data: BTreeSet<String> = archive.store.list(DATA).await?.into_iter().collect();
        if let Some(id) = first_missing(&backup, &data) {
            let file = data_file(id);
            return Err(BackupError::Missing { file });
        }
        let segments = archive.segments(base.start).await?;
        let stored = numbers(&segments);
        let mut needed = base.start.segment..next_segment;
        if let Some(segment) = needed.find(|it| !stored.contains(it)) {
            let file = LogStart {
                segment,
                ..base.start
            };
            let file = file.files();
            return Err(BackupError::Missing { file });
        }
        let files_unread = self.read_some(archive, &backup, segments).await?;
        let reach = match self.reach.filter(|it| self.round < it.valid_before) {
            Some(reach) => reach,
            None => self.find_reach(archive, base, &data, last_gap).await?,
        };
        self.reach = Some(reach);
        Ok(Proof {
            from_ms: reach.from_ms,
            files_unread,
        })
    }

    /// Returns how many files no proof has read.
    async fn read_some(
        &mut self,
        archive: &Archive,
        backup: &Backup,
        segments: Vec<SegmentName>,
    ) -> Result<usize, BackupError> {
        let data = data_ids(backup).map(|id| (data_file(id), Needed::Data(*id)));
        let segments = segments.into_iter();
        let segments = segments.map(|name| (name.file(), Needed::Segment(name)));
        let needed: BTreeMap<String, Needed> = data.chain(segments).collect();
        self.read_in.retain(|file, _| needed.contains_key(file));
        let mut queue: Vec<_> = needed.iter().collect();
        queue.sort_by_key(|(file, _)| self.read_in.get(*file).copied());
        let mut bytes = 0;
        for (file, what) in queue.into_iter().take(limits::PROOF_FILES_MAX) {
            if bytes >= limits::PROOF_BYTES_MAX {
                break;
            }
            bytes += authenticate(archive, file, what).await?;
            self.read_in.insert(file.clone(), self.round);
        }
        Ok(needed.len() - self.read_in.len())
    }

    /// Goes back from base to base, for as long as each has its files and its log continues to the next.
    async fn find_reach(
        &self,
        archive: &Archive,
        newest: &Base,
        data: &BTreeSet<String>,
        last_gap: Option<u64>,
    ) -> Result<Reach, BackupError> {
        let first = LogStart {
            segment: last_gap.map_or(0, |gap| gap + 1),
            ..newest.start
        };
        let stored = numbers(&archive.segments(first).await?);
        let (mut from_ms, mut end) = (newest.created_at_ms, newest.start.segment);
        let mut names = archive.backup_names().await?;
        names.retain(|name| *name < newest.name);
        for name in names.iter().rev() {
            let Some(start) = usable(archive.log_start(name).await)? else {
                break;
            };
            let Some(start) = start.filter(|it| it.founding == first.founding) else {
                continue;
            };
            let backup = usable(archive.backup(Some(name)).await)?;
            let backup = backup.filter(|it| first_missing(it, data).is_none());
            let has_log = start >= first && (start.segment..end).all(|it| stored.contains(&it));
            let Some(backup) = backup.filter(|_| has_log) else {
                break;
            };
            (from_ms, end) = (backup.manifest.created_at_ms(), start.segment);
        }
        let proofs = (stored.len() + data.len()) / limits::PROOF_OLDER_NAMES_MEAN;
        Ok(Reach {
            from_ms,
            valid_before: self.round + 1 + proofs as u64,
        })
    }
}

/// Reads the manifest and the link of the base, and those of later backups: a restore refuses to pass over one that it cannot read.
async fn read_heads(archive: &Archive, base: &Base) -> Result<Backup, BackupError> {
    let backup = archive.backup(Some(&base.name)).await?;
    if archive.log_start(&base.name).await? != Some(base.start) {
        let file = format!("{LOG_STARTS}/{}", base.name);
        return Err(BackupError::Missing { file });
    }
    let names = archive.backup_names().await?;
    for later in names.iter().filter(|name| **name > base.name) {
        archive.backup(Some(later)).await?;
        archive.log_start(later).await?;
    }
    Ok(backup)
}

/// Returns the size of the file, bytes.
async fn authenticate(archive: &Archive, file: &str, what: &Needed) -> Result<u64, BackupError> {
    let bytes = archive.needed(file).await?;
    let is_the_named = match what {
        Needed::Data(id) => archive.open(Kind::Data, file, &bytes)?.0 == *id,
        Needed::Segment(name) => archive.open_segment(*name, &bytes).map(|_| true)?,
    };
    if !is_the_named {
        return Err(BackupError::Damaged { file: file.into() });
    }
    Ok(bytes.len() as u64)
}

fn data_ids(backup: &Backup) -> impl Iterator<Item = &ContentId> {
    backup.manifest.shards.iter().flat_map(|copy| &copy.files)
}

fn first_missing<'b>(backup: &'b Backup, data: &BTreeSet<String>) -> Option<&'b ContentId> {
    data_ids(backup).find(|id| !data.contains(&id.to_string()))
}

fn numbers(segments: &[SegmentName]) -> BTreeSet<u64> {
    segments.iter().map(|name| name.number).collect()
}
