//! Whether a gateway that has just started knows the sites of all shards that answer.

use std::time::Duration;

use quorate_proto::shard_map::{ShardInfo, ShardMap};

use crate::{limits, sites::Snapshot};

/// How far a gateway has come since its start.
#[derive(Clone, Copy, Debug)]
pub enum Start {
    /// It is not ready for another reason.
    Connecting,
    /// Since this time, by the monotonic clock, nothing but sites is missing.
    ReadingSites(Duration),
    /// It has had the sites. Later gaps are no reason to be unready.
    Done,
}

impl Start {
    /// Call it only while the gateway is otherwise ready.
    pub fn has_sites(&mut self, map: &ShardMap, snapshot: &Snapshot, now: Duration) -> bool {
        let since = match *self {
            Start::Connecting => now,
            Start::ReadingSites(since) => since,
            Start::Done => return true,
        };
        let feeds = snapshot.feeds();
        let arriving = feeds.values().filter(|feed| !feed.is_complete);
        let arrived_at = arriving.fold(since, |last, feed| last.max(feed.received_at));
        let is_awaited = |info: &ShardInfo| match feeds.get(&info.shard) {
            Some(feed) if feed.is_complete => !snapshot.is_listed(feed),
            _ => now < arrived_at + limits::SITES_SILENCE_MAX,
        };
        if map.shards().iter().any(is_awaited) {
            *self = Start::ReadingSites(since);
            return false;
        }
        *self = Start::Done;
        true
    }
}
