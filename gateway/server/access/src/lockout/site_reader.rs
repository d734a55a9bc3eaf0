//! Reads the record of a site, also while its shard has no leader.
//!
//! The leader is asked first. If it does not answer in a short time, any replica answers from what it has applied. Such an answer
//! may lack the latest changes, so it counts only if it has what the caller looks for: that something is missing is no reason to
//! refuse anybody for good.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use quorate_gateway_router::dispatch::{CallError, Dispatcher};
use quorate_proto::{
    cluster::{ClusterView, ShardInfo},
    ids::{ShardId, SiteCode, SiteKey},
    query::{Answer, Query},
};

use crate::limits;

/// The answer of a site's shard.
pub struct Found<T> {
    pub answer: T,
    /// Whether it is the leader's, and so has every change that was acknowledged.
    pub is_current: bool,
}

/// Reads from the shards of sites, and remembers whose leaders did not answer.
#[derive(Default)]
pub struct SiteReader {
    /// When that was last noticed, by the monotonic clock.
    silent: Mutex<BTreeMap<ShardId, Duration>>,
}

impl SiteReader {
    /// The leader's answer, or that of a replica if it `is_enough`. `deadline` is by the monotonic clock.
    pub async fn read<T: TryFrom<Answer>>(
        &self,
        shards: &Dispatcher,
        site: SiteCode,
        query: &Query,
        is_enough: impl Fn(&T) -> bool,
        deadline: Duration,
    ) -> Result<Found<T>, CallError> {
        match self.read_quickly(shards, site, query, deadline).await {
            Some(found) if found.is_current || is_enough(&found.answer) => Ok(found),
            _ => from_leader(shards, site, query, deadline).await,
        }
    }

    /// The answer of the leader within its [`leader_timeout`], or else that of a replica within [`limits::ACCESS_ANSWER_TIMEOUT`].
    pub(super) async fn read_quickly<T: TryFrom<Answer>>(
        &self,
        shards: &Dispatcher,
        site: SiteCode,
        query: &Query,
        deadline: Duration,
    ) -> Option<Found<T>> {
        if !self.is_leaderless(shards, site) {
            let now = shards.env.monotonic();
            let answer_by =
                now + leader_timeout(deadline.saturating_sub(now), shards.nodes.is_behind())?;
            if let Ok(found) = from_leader(shards, site, query, answer_by).await {
                return Some(found);
            }
            let shard = with_shard(shards, site, |_, info| info.shard)?;
            self.silent.lock().insert(shard, shards.env.monotonic());
        }
        let soon = shards.env.monotonic() + limits::ACCESS_ANSWER_TIMEOUT;
        let answered = shards.read_any_replica(site, query, soon.min(deadline));
        Some(Found {
            answer: answered.await.ok()?.answer,
            is_current: false,
        })
    }

    /// Whether the site's shard has no majority, or its leader did not answer a moment ago.
    pub(super) fn is_leaderless(&self, shards: &Dispatcher, site: SiteCode) -> bool {
        let is_recent = |at: &Duration| {
            shards.env.monotonic().saturating_sub(*at) < limits::ACCESS_QUESTION_PAUSE
        };
        let is_leaderless = |view: &ClusterView, info: &ShardInfo| {
            view.lacks_majority(info) || self.silent.lock().get(&info.shard).is_some_and(is_recent)
        };
        with_shard(shards, site, is_leaderless).unwrap_or(false)
    }
}

/// The answer of the leader alone.
pub(super) async fn from_leader<T: TryFrom<Answer>>(
    shards: &Dispatcher,
    site: SiteCode,
    query: &Query,
    deadline: Duration,
) -> Result<Found<T>, CallError> {
    Ok(Found {
        answer: shards.read(site, query, deadline).await?.answer,
        is_current: true,
    })
}

/// How long a leader may take before it counts as silent. `None`: the call has less time left, and must not get around the leader by that.
///
/// A busy leader gets longer. Asking its replicas too would turn one query into four, just when the nodes have no time for them.
fn leader_timeout(time_left: Duration, is_behind: bool) -> Option<Duration> {
    let usual = limits::ACCESS_ANSWER_TIMEOUT;
    let longest = if is_behind {
        limits::BUSY_ACCESS_ANSWER_TIMEOUT
    } else {
        usual
    };
    (usual <= time_left).then(|| (time_left / 2).clamp(usual, longest))
}

/// Reads from the site's shard in the cluster view; `None` if there is no view yet.
fn with_shard<T>(
    shards: &Dispatcher,
    site: SiteCode,
    read: impl FnOnce(&ClusterView, &ShardInfo) -> T,
) -> Option<T> {
    let map = shards.directory.view()?;
    Some(read(
        map.view(),
        map.shard_at(SiteKey::of(&site).position())?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_leader_gets_longer_but_leaves_time_for_its_replicas() {
        for (left_ms, expected_ms) in [
            (400, [None, None]),
            (600, [Some(500), Some(500)]),
            (2000, [Some(500), Some(1000)]),
            (5000, [Some(500), Some(1500)]),
        ] {
            let timeouts = [false, true].map(|is_behind| {
                leader_timeout(Duration::from_millis(left_ms), is_behind).map(|it| it.as_millis())
            });
            assert_eq!(timeouts, expected_ms, "{left_ms} ms left");
        }
    }
}
