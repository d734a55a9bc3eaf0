//! The decoders of files, by name, for fuzzers. Hidden: not part of the interface.
//!
//! Invariant: none of these panics, and none takes memory out of proportion to its input.

use quorate_proto::{
    backup::{ClusterSettings, StoredRow},
    encoding,
    ids::{FoundingId, ShardId},
    log::{EntryId, LogRun},
    ring::RingRange,
};

use crate::{
    log::{Collector, Segment},
    manifest::{Manifest, ShardCopy},
    rows,
    seal::{BackupKey, Kind},
};

/// A name, and a function that reads bytes and drops the result.
pub type Decoder = (&'static str, fn(&[u8]));

/// By name.
pub const ALL: &[Decoder] = &[
    ("backup-file", |bytes| {
        drop(BackupKey::new(&KEY).open(Kind::Data, bytes));
    }),
    ("backup-manifest", |bytes| {
        if let Ok(manifest) = Manifest::read(String::new(), bytes) {
            drop(manifest.sorted());
        }
    }),
    ("backup-rows", |bytes| drop(rows::read(bytes))),
    ("backup-segment", |bytes| drop(Segment::decode(bytes))),
];

const KEY: [u8; 32] = [7; 32];

/// A valid input of a decoder.
#[must_use]
pub fn valid(name: &str) -> Option<Vec<u8>> {
    let rows = vec![StoredRow {
        key: vec![1, 2],
        value: vec![3],
    }];
    let rows = encoding::encode(&rows);
    let (id, file) = BackupKey::new(&KEY).seal(Kind::Data, &rows);
    let manifest = Manifest {
        cluster_id: "demo".to_owned(),
        settings: ClusterSettings::default(),
        shards: vec![ShardCopy {
            shard: ShardId(1),
            range: RingRange::FULL,
            log_index: 300,
            clock_ms: 1_583_885_100_000,
            rows: 1,
            digest: [2; 32],
            files: vec![id],
            version: None,
        }],
    };
    match name {
        "backup-file" => Some(file),
        "backup-manifest" => Some(encoding::encode(&manifest)),
        "backup-rows" => Some(rows),
        "backup-segment" => {
            let mut collector = Collector::new(FoundingId(1), 7);
            collector.add(LogRun {
                shard: ShardId(1),
                after: EntryId::after_split(300),
                entries: Vec::new(),
                watermark: None,
            });
            Some(encoding::encode(&collector.cut()?))
        }
        _ => None,
    }
}
