//! The contents of one backup.

use minicbor::{Decode, Encode};
use quorate_core::version::SUPPORTED;
use quorate_proto::{
    backup::ClusterSettings,
    encoding,
    ids::{ClusterVersion, ShardId},
    ring::RingRange,
};

use crate::{error::BackupError, seal::ContentId};

/// The contents of one backup.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Manifest {
    /// The cluster that it is of.
    #[n(0)]
    pub cluster_id: String,
    /// Programs and settings.
    #[n(1)]
    pub settings: ClusterSettings,
    /// By range. Together they cover the ring exactly once.
    #[n(2)]
    pub shards: Vec<ShardCopy>,
}

/// The copy of one shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardCopy {
    /// Its number in that cluster.
    #[n(0)]
    pub shard: ShardId,
    /// Its part of the ring.
    #[n(1)]
    pub range: RingRange,
    /// The last log entry in it.
    #[n(2)]
    pub log_index: u64,
    /// The shard's clock at that entry, Unix milliseconds: later sales are not in the copy.
    #[n(3)]
    pub clock_ms: i64,
    /// Number of rows.
    #[n(4)]
    pub rows: u64,
    /// The digest that `quorate admin verify` shows at this log entry.
    #[cbor(n(5), with = "minicbor::bytes")]
    pub digest: [u8; 32],
    /// Its data files, in key order.
    #[n(6)]
    pub(crate) files: Vec<ContentId>,
    /// The cluster version of its rows. In the backups of earlier releases, only the shard's own facts may name the version.
    #[n(7)]
    pub(crate) version: Option<ClusterVersion>,
}

/// The part of a [`Manifest`] that every later release keeps in its place.
#[derive(Decode)]
struct Versions {
    #[n(2)]
    shards: Vec<VersionOfCopy>,
}

#[derive(Decode)]
struct VersionOfCopy {
    #[n(7)]
    version: Option<ClusterVersion>,
}

impl ShardCopy {
    /// Number of its data files.
    #[must_use]
    pub fn files(&self) -> usize {
        self.files.len()
    }
}

impl Manifest {
    /// Decodes the content of this file. That of a newer cluster is accepted if it has nothing unknown, so that an earlier binary
    /// can still list and prune the backups that it makes.
    pub(crate) fn read(file: String, content: &[u8]) -> Result<Self, BackupError> {
        encoding::decode("manifest", content).or_else(|fault| {
            if let Ok(Versions { shards }) = encoding::decode_lenient("manifest", content) {
                check_version(shards.iter().filter_map(|it| it.version).max())?;
            }
            Err(BackupError::Unreadable { file, fault })
        })
    }

    /// Number of rows in all shards.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.shards.iter().map(|copy| copy.rows).sum()
    }

    /// The time of its newest log entry, Unix milliseconds. This dates the backup, because the clock of the machine that writes it
    /// may be wrong. Every backup of a running cluster has a new entry: its own record in the audit log.
    #[must_use]
    pub fn created_at_ms(&self) -> i64 {
        let clocks = self.shards.iter().map(|copy| copy.clock_ms);
        clocks.max().unwrap_or_default()
    }

    /// Up to when it certainly has every sale, Unix milliseconds.
    #[must_use]
    pub fn complete_until_ms(&self) -> i64 {
        let clocks = self.shards.iter().map(|copy| copy.clock_ms);
        clocks.min().unwrap_or_default()
    }

    /// Sorts the shards, and checks that they cover the ring exactly once.
    pub(crate) fn sorted(mut self) -> Result<Self, BackupError> {
        self.shards.sort_by_key(|copy| copy.range);
        let mut next = Some(0);
        for copy in &self.shards {
            let first = copy.range.first().get();
            if next != Some(first) {
                return Err(match next.filter(|next| *next < first) {
                    Some(next) => missing(next, first - 1),
                    None => BackupError::NotWhole(format!(
                        "the rows of shard {} are also in another copy, which may be from before a split",
                        copy.shard
                    )),
                });
            }
            next = copy.range.last().get().checked_add(1);
        }
        match next {
            None => Ok(self),
            Some(next) => Err(missing(next, u64::MAX)),
        }
    }
}

/// Refuses a version whose rows this binary could misread.
pub(crate) fn check_version(named: Option<ClusterVersion>) -> Result<(), BackupError> {
    let newer = named.filter(|it| *it > SUPPORTED.last);
    newer.map_or(Ok(()), |it| Err(BackupError::Newer(it)))
}

fn missing(first: u64, last: u64) -> BackupError {
    BackupError::NotWhole(format!(
        "there is no copy of the shards with the ring positions {first:016x} to {last:016x}"
    ))
}

#[cfg(test)]
mod tests {
    use quorate_proto::ring::even_split;

    use super::*;

    fn manifest(ranges: &[RingRange]) -> Manifest {
        let copy = |(shard, range): (u32, &RingRange)| ShardCopy {
            shard: ShardId(shard),
            range: *range,
            log_index: 7,
            clock_ms: 100 - i64::from(shard),
            rows: 2,
            digest: [0; 32],
            files: Vec::new(),
            version: None,
        };
        Manifest {
            cluster_id: "test".to_owned(),
            settings: ClusterSettings::default(),
            shards: (1..).zip(ranges).map(copy).collect(),
        }
    }

    #[test]
    fn a_manifest_with_an_unknown_field_is_newer_and_names_its_version() {
        let next = ClusterVersion::new(SUPPORTED.last.get() + 1);
        for (version, expected) in [
            (None, "file is newer".to_owned()),
            (Some(next), format!("has cluster version {next}")),
        ] {
            let mut manifest = manifest(&even_split(2));
            manifest.shards[1].version = version;
            let content = encoding::encode(&(
                manifest.cluster_id,
                manifest.settings,
                manifest.shards,
                "new",
            ));
            let error =
                Manifest::read("file".to_owned(), &content).expect_err("decoding is strict");
            assert!(
                error.is_newer() && error.to_string().contains(&expected),
                "{error}"
            );
        }
    }

    #[test]
    fn only_whole_clusters_are_accepted() {
        let ranges = even_split(4);
        let mut reversed = ranges.clone();
        reversed.reverse();
        let sorted = manifest(&reversed).sorted().expect("it is whole");
        assert!(sorted.shards.is_sorted_by_key(|copy| copy.range));
        assert_eq!((sorted.rows(), sorted.complete_until_ms()), (8, 96));
        assert_eq!(sorted.created_at_ms(), 99);
        for missing in 0..4 {
            let mut rest = ranges.clone();
            rest.remove(missing);
            assert!(manifest(&rest).sorted().is_err(), "without {missing}");
        }
        for twice in 0..4 {
            let more = [&ranges[..], &ranges[twice..=twice]].concat();
            assert!(manifest(&more).sorted().is_err(), "{twice} twice");
        }
        assert!(manifest(&[]).sorted().is_err());
        assert!(manifest(&[even_split(2)[0], ranges[1]]).sorted().is_err());
    }
}
