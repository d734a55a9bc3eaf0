//! A reader of the feed, which sums it up as another system would. Unless it was told of a gap, it knows what the model knows.

use std::{collections::BTreeMap, ops::RangeInclusive};

use quorate_proto::{
    command::CommandBody,
    feed::{FeedCursor, FeedEntry, FeedEvent, FeedPage},
    ids::{ClusterVersion, ProductId, ShardId, SiteCode},
    query::Query,
    stock::{OutboxKind, OutboxRow},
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
    cursor: FeedCursor,
    /// Each event by its id, with the number of restores before it was last read.
    events: BTreeMap<String, (FeedEvent, u32)>,
    restores: u32,
    sums: Sums,
    /// The last that was said of each line of a sale.
    lines: BTreeMap<(RequestNumber, usize), OutboxRow>,
    /// The reader has every event of the requests after this one.
    complete_after: RequestNumber,
    /// Events with these times are erased as soon as they are the oldest.
    wrong_times: Vec<RangeInclusive<i64>>,
}

impl Reader {
    /// Does to the cursor what a gateway does.
    pub(super) fn note_restore(&mut self) {
        let complete_ms = std::mem::take(&mut self.cursor).complete_ms();
        self.cursor.set_complete(complete_ms.unwrap_or(0));
        self.restores += 1;
    }

    pub(super) fn note_wrong_times(&mut self, times: RangeInclusive<i64>) {
        self.wrong_times.push(times);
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
        self.feed.cursor.set_complete(self.now_ms());
        self.compare_feed()?;
        self.compare_last_events()?;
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
        let (positions, events_max) =
            (&self.feed.cursor.positions, self.random.random_range(1..60));
        let query = if self.cluster.view.cluster_version >= ClusterVersion::EIGHTH {
            let after = positions.clone();
            Query::Feeds { after, events_max }
        } else {
            let after = positions.get(&shard).copied().unwrap_or(0);
            Query::Feed { after, events_max }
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
        let shard = page.predecessor.unwrap_or(shard);
        if let Some(erased_ms) = self.feed.cursor.gap_before(shard, &page) {
            self.happen("gaps in the feed");
            let is_due = erased_ms <= self.now_ms() - KEPT_MS
                || self
                    .feed
                    .wrong_times
                    .iter()
                    .any(|it| it.contains(&erased_ms));
            self.ensure(Check::ErasedEarly, "events of the feed were due", is_due)?;
            self.feed.complete_after = self.last_request;
        }
        self.feed.cursor.positions.insert(shard, page.through);
        page.events
            .iter()
            .try_for_each(|event| self.add_event(event))?;
        Ok(page.has_more)
    }

    fn add_event(&mut self, event: &FeedEvent) -> Checked {
        let known = self
            .feed
            .events
            .insert(event.id(), (event.clone(), self.feed.restores));
        let is_new = known.is_none();
        let is_right =
            known.is_none_or(|(first, restores)| first == *event && restores < self.feed.restores);
        self.ensure(
            Check::Feed,
            ("this event is new, or the same as before a restore", event),
            is_right,
        )?;
        if let (true, FeedEntry::Sale { lines, .. }) = (is_new, &event.entry) {
            for row in lines {
                let (number, units) = (translate::request_number(row.request_id), row.units());
                let sum = self
                    .feed
                    .sums
                    .entry((number, row.site_code, row.sale.product));
                *sum.or_default() += units.sold.cast_signed() - units.voided.cast_signed();
                // The events of a sale can be in several shards.
                let order = |it: &OutboxRow| {
                    (
                        it.kind == OutboxKind::Voided,
                        it.sale.granted,
                        it.sale.flag.map(|it| it.changes),
                    )
                };
                let last = self
                    .feed
                    .lines
                    .entry((number, row.sale.line.unwrap_or(0).into()))
                    .or_insert(*row);
                *last = std::cmp::max_by_key(*last, *row, order);
            }
        }
        Ok(())
    }

    /// The last event of each recent sale says whether it is open, and how much of it is irregular.
    fn compare_last_events(&mut self) -> Checked {
        let (after, mut lines) = (
            self.feed.complete_after.max(self.columns.first_request),
            Vec::new(),
        );
        for who in self
            .everybody()
            .into_iter()
            .filter(|_| self.feed.is_on && self.expects_seventh())
        {
            for sale in self
                .holder(who)
                .sales
                .iter()
                .rev()
                .take(10)
                .filter(|it| it.number > after)
            {
                let is_known = !sale.flag.is_in_doubt;
                lines.extend((0..sale.granted.len()).map(|line| {
                    (
                        (sale.number, line),
                        is_known.then(|| (sale.is_open(), sale.irregular(line))),
                    )
                }));
            }
        }
        lines.into_iter().try_for_each(|(line, expected)| {
            let found = self
                .feed
                .lines
                .get(&line)
                .map(|it| (it.is_unsettled, it.sale.irregular()));
            self.expect(
                Check::Feed,
                ("unsettled and irregular", line),
                found,
                expected.map(Some).ok_or(Excuse::UnknownFlag),
            )
        })
    }

    fn compare_feed(&mut self) -> Checked {
        let (after, is_on) = (self.feed.complete_after, self.feed.is_on);
        let read = self.feed.sums.len();
        self.feed.sums.retain(|(number, ..), _| *number > after);
        self.skip(Check::Feed, Excuse::BeforeGap, read - self.feed.sums.len());
        let products = self.model.products();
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
