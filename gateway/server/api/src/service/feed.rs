//! The feed of sales. Each call reads a page of every shard; the cursor is all that is known of a reader.

mod events;

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_gateway_access::{admission, errors};
use quorate_link::IntegrationRole;
use quorate_proto::{
    feed::{FeedCursor, FeedPage},
    ids::ShardId,
    limits::PAGE_ROWS_MAX,
    query::Query,
    shard_map::{ShardInfo, ShardMap},
    v1::{FeedEvent, FeedEventKind, ReadFeedRequest, ReadFeedResponse, feed_server::Feed},
};
use tonic::{Request, Response, Status};

use super::{Services, Shared};
use crate::limits;

#[tonic::async_trait]
impl Feed for Services {
    async fn read_feed(
        &self,
        request: Request<ReadFeedRequest>,
    ) -> Result<Response<ReadFeedResponse>, Status> {
        let shared = &*self.shared;
        let reader = shared.auth.integration(&request, IntegrationRole::Feed)?;
        let _permit = shared.admission.admit_operator(&reader.to_string())?;
        shared.admission.ensure_not_busy()?;
        let deadline = shared.admission.deadline(&request, admission::TERMINAL)?;
        let map = shared.shard_map(deadline).await?;
        if map.view().is_being_restored() {
            return Err(errors::being_restored(shared.env()));
        }
        let reading = Reading::after(&request.get_ref().cursor, &map)?;
        Ok(Response::new(reading.read(shared, deadline).await))
    }
}

/// One answer while it is put together.
struct Reading<'m> {
    map: &'m ShardMap,
    cursor: FeedCursor,
    /// A reader without a cursor has missed nothing.
    is_new: bool,
    response: ReadFeedResponse,
}

impl<'m> Reading<'m> {
    /// Begins with a notice if the cluster was restored or repaired since the cursor was made.
    fn after(text: &str, map: &'m ShardMap) -> Result<Self, Status> {
        let view = map.view();
        let mut cursor = FeedCursor {
            founding: view.founding,
            repairs: view.repairs(),
            positions: [].into(),
        };
        let mut notice: Option<FeedEvent> = None;
        if !text.is_empty() {
            let wrong = |why| errors::invalid("cursor", why);
            let given = FeedCursor::parse(text);
            let given =
                given.ok_or_else(|| wrong("the cursor is damaged, or is not one of the feed"))?;
            if given.founding == view.founding {
                // The previous call may have gone to a gateway with a newer view.
                notice = (given.repairs < cursor.repairs).then(|| events::repair(&cursor));
                cursor.repairs = cursor.repairs.max(given.repairs);
                cursor.positions = given.positions;
            } else if view.restored.is_some() {
                notice = Some(events::restore(&cursor));
                cursor.set_complete(given.complete_ms().unwrap_or(0));
            } else {
                return Err(wrong("the cursor is that of another cluster"));
            }
        }
        Ok(Self {
            map,
            cursor,
            is_new: text.is_empty(),
            response: ReadFeedResponse {
                events: Vec::from_iter(notice),
                ..ReadFeedResponse::default()
            },
        })
    }

    /// A shard that does not answer is left for a later call, so that it holds up no other.
    async fn read(mut self, shared: &Shared, deadline: Duration) -> ReadFeedResponse {
        let (view, shards) = (self.map.view(), self.map.shards());
        let share = limits::FEED_EVENTS_PER_CALL / u32::try_from(shards.len()).unwrap_or(u32::MAX);
        let events_max = share.clamp(1, PAGE_ROWS_MAX);
        let next = |info: &ShardInfo| {
            let query = self.query(info.shard, events_max);
            (info.shard, (!view.lacks_majority(info)).then_some(query))
        };
        let wanted: Vec<_> = shards.iter().map(next).collect();
        let read = |(shard, query): (ShardId, Option<Query>)| async move {
            let Some(query) = query else {
                return (shard, None);
            };
            let deadline = deadline.min(shared.env().monotonic() + limits::FEED_READ_TIMEOUT);
            let page = shared
                .shards
                .read::<FeedPage>(shard, &query, deadline)
                .await;
            (shard, page.ok().map(|it| it.answer))
        };
        let mut pages = stream::iter(wanted)
            .map(read)
            .buffer_unordered(limits::FEED_SHARDS_AT_ONCE);
        let mut complete_ms = Some(i64::MAX);
        let mut predecessors = Vec::new();
        while let Some((shard, page)) = pages.next().await {
            complete_ms = complete_ms.min(
                page.as_ref()
                    .filter(|it| !it.has_more)
                    .and_then(|it| it.now_ms),
            );
            match page {
                Some(page) => {
                    self.add(page.predecessor.unwrap_or(shard), &page);
                    predecessors.extend(page.predecessors);
                }
                None => self.response.shards_unavailable.push(shard.get()),
            }
        }
        if let Some(at_ms) = complete_ms {
            self.cursor.set_complete(at_ms);
        }
        if self.response.shards_unavailable.is_empty() {
            self.forget_erased_shards(&predecessors);
        }
        self.response.shards_unavailable.sort_unstable();
        ReadFeedResponse {
            cursor: self.cursor.to_string(),
            ..self.response
        }
    }

    fn query(&self, shard: ShardId, events_max: u32) -> Query {
        let positions = &self.cursor.positions;
        let may_have = |(it, _): &(&ShardId, &u64)| **it == shard || self.map.shard(**it).is_none();
        let after = positions.iter().filter(may_have);
        Query::Feeds {
            after: after.map(|(shard, after)| (*shard, *after)).collect(),
            events_max,
        }
    }

    /// Takes the merged shards out of the cursor whose feeds no shard has any more. A gateway with a newer view may have added later ones.
    fn forget_erased_shards(&mut self, predecessors: &[ShardId]) {
        let newest = self.map.shards().iter().map(|it| it.shard).max();
        self.cursor.positions.retain(|shard, _| {
            self.map.shard(*shard).is_some()
                || predecessors.contains(shard)
                || Some(*shard) > newest
        });
    }

    fn add(&mut self, shard: ShardId, page: &FeedPage) {
        let after = self.cursor.positions.get(&shard).copied().unwrap_or(0);
        let response = &mut self.response;
        if let Some(erased_ms) = self.cursor.gap_before(shard, page).filter(|_| !self.is_new) {
            let gap = events::gap(&self.cursor, (shard, after), erased_ms);
            response.events.push(gap);
        }
        let events = page.events.iter().map(|it| events::of_shard(it, self.map));
        let (updates, others): (Vec<_>, Vec<_>) =
            events.partition(|it| it.kind() == FeedEventKind::Update);
        response.events.extend(others);
        response.updates.extend(updates);
        response.has_more |= page.has_more;
        response.is_off |= !page.switch.is_some_and(|it| it.is_on);
        self.cursor.positions.insert(shard, page.through);
    }
}
