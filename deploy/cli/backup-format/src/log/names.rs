//! The names of log segments, and the link from a base backup to the first segment that follows it.

use std::fmt;

use minicbor::{Decode, Encode};
use quorate_proto::{encoding, ids::FoundingId};

use crate::{archive::Archive, error::BackupError, seal::Kind, store::StoreError};

/// The folder of the segments.
pub(crate) const SEGMENTS: &str = "log";

/// The folder of the [`LogStart`]s. Each has the name of its backup.
pub(crate) const LOG_STARTS: &str = "log-starts";

/// Where the log of a base backup begins. A restore of that backup reads no earlier segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct LogStart {
    /// The cluster. An archive can have the logs of several.
    #[n(0)]
    pub founding: FoundingId,
    /// The [`SegmentName::number`] of the first segment.
    #[n(1)]
    pub segment: u64,
}

impl LogStart {
    /// How the names of the segments with this number begin.
    fn prefix(self) -> String {
        format!("{:016x}-{:012}", self.founding.get(), self.segment)
    }

    /// A pattern for the names of these segments in the store.
    pub(crate) fn files(self) -> String {
        format!("{SEGMENTS}/{}-*", self.prefix())
    }
}

/// The name of a segment in its folder. Names sort by cluster, and then in the order in which they were written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentName {
    /// The cluster.
    pub founding: FoundingId,
    /// Counts the segments of the cluster. Two archivers may use the same number.
    pub number: u64,
    /// The first bytes of its content's id.
    pub(crate) tag: u32,
}

impl SegmentName {
    /// `None`: the file is not a segment.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let mut parts = name.split('-');
        let parsed = Self {
            founding: FoundingId(u64::from_str_radix(parts.next()?, 16).ok()?),
            number: parts.next()?.parse().ok()?,
            tag: u32::from_str_radix(parts.next()?, 16).ok()?,
        };
        (parsed.to_string() == name).then_some(parsed)
    }

    /// Its name in the store.
    pub(crate) fn file(self) -> String {
        format!("{SEGMENTS}/{self}")
    }
}

impl fmt::Display for SegmentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let founding = self.founding.get();
        write!(f, "{founding:016x}-{:012}-{:08x}", self.number, self.tag)
    }
}

impl Archive {
    /// Where the log of a backup begins; `None`: no archiver has made the backup, so it has no log.
    ///
    /// # Errors
    /// The link cannot be read.
    pub async fn log_start(&self, backup: &str) -> Result<Option<LogStart>, BackupError> {
        let file = format!("{LOG_STARTS}/{backup}");
        let Some(bytes) = self.store.read(&file).await? else {
            return Ok(None);
        };
        let (_, content) = self.open(Kind::LogStart, &file, &bytes)?;
        let start = encoding::decode("start of a log", &content);
        Ok(Some(start.map_err(|fault| BackupError::Unreadable {
            file,
            fault,
        })?))
    }

    /// Makes a backup the base of the log from `start` on.
    ///
    /// # Errors
    /// The link cannot be written.
    pub async fn link_log(&self, backup: &str, start: LogStart) -> Result<(), StoreError> {
        let (_, bytes) = self.key.seal(Kind::LogStart, &encoding::encode(&start));
        let file = format!("{LOG_STARTS}/{backup}");
        self.store.write(&file, &bytes).await
    }

    /// The segments of one cluster from `start` on, in order.
    ///
    /// # Errors
    /// The list cannot be read.
    pub async fn segments(&self, start: LogStart) -> Result<Vec<SegmentName>, StoreError> {
        let names = self.store.list_after(SEGMENTS, &start.prefix()).await?;
        let names = names.iter().filter_map(|name| SegmentName::parse(name));
        Ok(names.filter(|it| it.founding == start.founding).collect())
    }
}
