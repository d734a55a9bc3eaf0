//! Turns the feed on before the first sale, and checks at the end that it has every sale and void once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_check::history::Totals;
use quorate_proto::command::CommandBody;
use quorate_proto::feed::{FeedEntry, FeedPage};
use quorate_proto::ids::{RingPosition, ShardId};
use quorate_proto::query::{Answer, Query};
use quorate_proto::stock::{OutboxKind, OutboxRow};

use super::{Driver, HEAL_TIME_MAX};
use crate::coverage::Event;

/// So few that most shards have several pages.
const PAGE_EVENTS: u32 = 100;

impl Driver {
    /// The other runs leave it off, as most clusters do.
    pub(super) fn has_feed(&self) -> bool {
        self.plan.extended.is_some()
    }

    pub(super) async fn turn_feed_on(&self, deadline: Duration) -> Result<(), String> {
        let mut done = BTreeSet::new();
        while let Some(shard) = self.first_shard_not_in(&done) {
            let (gateway, env) = self.cluster.gateway(0).ok_or("no gateway runs")?;
            let call_deadline = env.monotonic() + self.plan.load.call_time_max;
            let on = CommandBody::SetFeed { is_on: true };
            if gateway.write(shard, &on, call_deadline).await.is_ok() {
                done.insert(shard);
            } else {
                self.wait(deadline, "the feed is not turned on").await?;
            }
        }
        Ok(())
    }

    /// Compares the feed with the cluster's counts, which the histories must match too.
    pub(super) async fn check_feed(&self, totals: Totals) -> Result<(), String> {
        let events = self.read_feed().await?;
        self.coverage
            .event(Event::ReadFromFeed, events.len() as u64);
        for (kind, counted) in [
            (OutboxKind::Sold, totals.grants + totals.slips),
            (OutboxKind::Voided, totals.voids),
        ] {
            let of_kind = events
                .iter()
                .filter(|it| it.kind == kind)
                .map(|it| it.request_id);
            let (all, different) = (
                of_kind.clone().count(),
                of_kind.collect::<BTreeSet<_>>().len(),
            );
            if all as u64 != counted || different != all {
                return Err(format!(
                    "{kind:?}: {all} events about {different} sales, but the cluster counts {counted}"
                ));
            }
        }
        Ok(())
    }

    /// The first line of every event.
    async fn read_feed(&self) -> Result<Vec<OutboxRow>, String> {
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        let (mut events, mut done) = (Vec::new(), BTreeSet::new());
        while let Some(shard) = self.first_shard_not_in(&done) {
            let (mut positions, mut has_more) = (BTreeMap::new(), true);
            while has_more {
                let (page, answered_by) = self.page(shard, &positions, deadline).await?;
                positions.insert(page.predecessor.unwrap_or(answered_by), page.through);
                has_more = page.has_more;
                for event in page.events {
                    let FeedEntry::Sale { lines, .. } = event.entry else {
                        return Err(format!("the feed has a gap: {event:?}"));
                    };
                    events.push(lines[0]);
                }
            }
            done.insert(shard);
        }
        Ok(events)
    }

    async fn page(
        &self,
        shard: RingPosition,
        positions: &BTreeMap<ShardId, u64>,
        deadline: Duration,
    ) -> Result<(FeedPage, ShardId), String> {
        let query = Query::Feeds {
            after: positions.clone(),
            events_max: PAGE_EVENTS,
        };
        loop {
            let turn = positions.values().sum();
            let (gateway, env) = self.cluster.gateway(turn).ok_or("no gateway runs")?;
            let call_deadline = env.monotonic() + self.plan.load.call_time_max;
            match gateway.read(shard, &query, call_deadline).await {
                Ok((Answer::Feed(page), at)) => return Ok((page, ShardId(at.shard))),
                other => self.wait(deadline, &format!("no page: {other:?}")).await?,
            }
        }
    }

    /// Shards are named by their first positions, which they keep in a split.
    fn first_shard_not_in(&self, done: &BTreeSet<RingPosition>) -> Option<RingPosition> {
        let ranges = self.cluster.shards().into_iter().filter_map(|it| it.range);
        ranges.map(|it| it.first()).find(|it| !done.contains(it))
    }
}
