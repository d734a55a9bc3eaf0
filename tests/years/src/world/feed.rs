//! A reader of the feed, which sums it up as another system would. Unless it was told of a gap, it knows what the model knows.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    command::CommandBody,
    feed::{FeedEntry, FeedEvent, FeedPage},
    ids::{ProductId, ShardId, SiteCode},
    query::Query,
};
use rand::RngExt as _;

use super::World;
use crate::{
    excuse::Excuse,
    failure::{Check, Checked, Failure},
    model::{DAY_MS, RequestNumber},
    translate,
};

/// For how long events are promised to be kept.
const KEPT_MS: i64 = 7 * DAY_MS;

/// The steps that each sale has taken from a stock.
type Sums = BTreeMap<(RequestNumber, SiteCode, ProductId), i64>;

#[derive(Debug, Default)]
pub(super) struct Reader {
    is_on: bool,
    positions: BTreeMap<ShardId, u64>,
    ids: BTreeSet<String>,
    sums: Sums,
    /// The reader has every event of the requests after this one.
    complete_after: RequestNumber,
    /// Set by a restore, until the feed is read again.
    may_repeat: bool,
    /// When it last reached the end.
    read_ms: i64,
}

impl Reader {
    /// The new cluster cannot tell what the old one has erased unread.
    pub(super) fn note_restore(&mut self, now_ms: i64, last_request: RequestNumber) {
        self.positions.clear();
        self.may_repeat = true;
        if self.read_ms <= now_ms - KEPT_MS {
            self.complete_after = last_request;
        }
    }
}

impl World {
    pub(super) fn read_feed(&mut self) -> Checked {
        if !self.cluster.is_sixth() {
            return Ok(());
        }
        for shard in self.cluster.ids() {
            while self.read_page(shard)? {}
        }
        (self.feed.may_repeat, self.feed.read_ms) = (false, self.now_ms());
        self.compare_feed()?;
        if self.chance(if self.feed.is_on { 0.02 } else { 0.2 }) {
            self.feed.is_on = !self.feed.is_on;
            self.happen("switches of the feed");
            self.switch_feed()?;
        }
        Ok(())
    }

    /// The reader is told of the repair, and an operator sets the switch again. The reader keeps its positions.
    pub(super) fn resume_feed_after_repair(&mut self) -> Checked {
        if self.cluster.is_sixth() {
            self.switch_feed()
        } else {
            Ok(())
        }
    }

    fn switch_feed(&mut self) -> Checked {
        let is_on = self.feed.is_on;
        self.feed.complete_after = self.last_request;
        let mut shards = self.cluster.ids().into_iter();
        shards.try_for_each(|shard| self.cluster.run(shard, CommandBody::SetFeed { is_on }))
    }

    /// Returns whether more follows.
    fn read_page(&mut self, shard: ShardId) -> Checked<bool> {
        let query = Query::Feed {
            after: self.feed.positions.get(&shard).copied().unwrap_or(0),
            events_max: self.random.random_range(1..60),
        };
        let page =
            FeedPage::try_from(self.cluster.answer(shard, &query)?).map_err(Failure::unexpected)?;
        let is_on = page.switch.is_some_and(|it| it.is_on);
        self.expect(
            Check::Feed,
            ("the switch of", shard),
            is_on,
            Ok(self.feed.is_on),
        )?;
        if let Some(erased_ms) = page.erased_through_ms {
            self.happen("gaps in the feed");
            let is_due = erased_ms <= self.now_ms() - KEPT_MS;
            self.expect(
                Check::ErasedEarly,
                "events of the feed were due",
                is_due,
                Ok(true),
            )?;
            self.feed.complete_after = self.last_request;
        }
        self.feed.positions.insert(shard, page.through);
        page.events
            .iter()
            .try_for_each(|event| self.add_event(event))?;
        Ok(page.has_more)
    }

    fn add_event(&mut self, event: &FeedEvent) -> Checked {
        let is_new = self.feed.ids.insert(event.id());
        let expected = (!self.feed.may_repeat).then_some(true);
        self.expect(
            Check::Feed,
            ("this event is new", event),
            is_new,
            expected.ok_or(Excuse::RestoredFeed),
        )?;
        if let (true, FeedEntry::Sale { lines, .. }) = (is_new, &event.entry) {
            for row in lines {
                let (number, units) = (translate::request_number(row.request_id), row.units());
                let sum = self
                    .feed
                    .sums
                    .entry((number, row.site_code, row.sale.product));
                *sum.or_default() += units.sold.cast_signed() - units.voided.cast_signed();
            }
        }
        Ok(())
    }

    fn compare_feed(&mut self) -> Checked {
        let (after, is_on) = (self.feed.complete_after, self.feed.is_on);
        let read = self.feed.sums.len();
        self.feed.sums.retain(|(number, ..), _| *number > after);
        self.skip(Check::Feed, Excuse::BeforeGap, read - self.feed.sums.len());
        let products = self
            .model
            .programs
            .iter()
            .flat_map(|it| &it.scheme().products);
        let products: BTreeMap<_, _> = products
            .map(|it| (translate::product_id(it.name), it))
            .collect();
        let moved = self.feed.sums.iter().filter(|(_, steps)| **steps != 0);
        let found: Sums = moved
            .map(|(key, steps)| (*key, products[&key.2].thousandths(*steps)))
            .collect();
        let mut expected = Sums::new();
        for (number, (site, lines)) in self.model.handed_over.range(after + 1..).filter(|_| is_on) {
            let key = |product| {
                (
                    *number,
                    translate::site_code(*site),
                    translate::product_id(product),
                )
            };
            expected.extend(
                lines
                    .iter()
                    .map(|(product, thousandths)| (key(product), *thousandths)),
            );
        }
        self.expect(Check::Feed, "what was handed over", found, Ok(expected))
    }
}
