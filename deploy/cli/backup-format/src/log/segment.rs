//! One file of the archived log.

use minicbor::{Decode, Encode};
use quorate_proto::{
    backup::ClusterSettings,
    encoding::{self, DecodeError},
    ids::FoundingId,
    log::{LogRun, LogWatermark},
};

use super::{names::SegmentName, watermarks::complete_until_ms};
use crate::{
    archive::Archive,
    error::BackupError,
    seal::{ContentId, Kind},
    store::StoreError,
};

/// The version of the format of segments.
pub(super) const FORMAT: u32 = 1;

/// What all shards of a cluster have committed in some seconds.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Segment {
    #[n(0)]
    pub(super) format: u32,
    /// The cluster.
    #[n(1)]
    pub founding: FoundingId,
    /// See [`SegmentName::number`].
    #[n(2)]
    pub number: u64,
    /// At least one of each shard that is being archived, so that an archiver can continue from this segment alone.
    #[n(3)]
    pub runs: Vec<LogRun>,
    /// `None`: as in the segment before.
    #[n(4)]
    pub settings: Option<ClusterSettings>,
    /// The number of the latest segment with a run that continues no earlier one. Only a later base backup can be restored
    /// beyond it.
    #[n(5)]
    pub last_gap: Option<u64>,
}

impl Segment {
    /// The latest instant up to which it completes the log of some shard, Unix milliseconds.
    #[must_use]
    pub fn newest_ms(&self) -> Option<i64> {
        self.watermarks().map(|mark| mark.until_ms).max()
    }

    /// The latest instant up to which it completes the logs of all shards, Unix milliseconds.
    #[must_use]
    pub fn complete_until_ms(&self) -> Option<i64> {
        complete_until_ms(&self.watermarks().collect::<Vec<_>>())
    }

    fn watermarks(&self) -> impl Iterator<Item = LogWatermark> {
        self.runs.iter().filter_map(|run| run.watermark)
    }

    pub(crate) fn decode(content: &[u8]) -> Result<Self, DecodeError> {
        let segment: Self = encoding::decode("log segment", content)?;
        if segment.format != FORMAT {
            let why = format!("has format {}", segment.format);
            return Err(DecodeError::invalid("log segment", why));
        }
        Ok(segment)
    }

    fn name(&self, id: &ContentId) -> SegmentName {
        let [a, b, c, d, ..] = *id.bytes();
        SegmentName {
            founding: self.founding,
            number: self.number,
            tag: u32::from_be_bytes([a, b, c, d]),
        }
    }
}

impl Archive {
    /// Stores a segment. Repeating it writes the same file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub async fn write_segment(&self, segment: &Segment) -> Result<(), StoreError> {
        let (id, bytes) = self.key.seal(Kind::Segment, &encoding::encode(segment));
        self.store.write(&segment.name(&id).file(), &bytes).await
    }

    /// Reads a segment.
    ///
    /// # Errors
    /// It is missing or damaged, or is another segment than its name says.
    pub async fn segment(&self, name: SegmentName) -> Result<Segment, BackupError> {
        self.open_segment(name, &self.needed(&name.file()).await?)
    }

    pub(crate) fn open_segment(
        &self,
        name: SegmentName,
        bytes: &[u8],
    ) -> Result<Segment, BackupError> {
        let file = name.file();
        let (id, content) = self.open(Kind::Segment, &file, bytes)?;
        match Segment::decode(&content) {
            Ok(segment) if segment.name(&id) == name => Ok(segment),
            Ok(_) => Err(BackupError::Damaged { file }),
            Err(fault) => Err(BackupError::Unreadable { file, fault }),
        }
    }
}
