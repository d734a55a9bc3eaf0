//! The feed of one shard. `tests/faults/years` follows it through splits, restores and repairs.

use quorate_proto::{
    feed::{FeedEntry, FeedPage, FeedReference},
    register::{Entitlement, HolderAnswer},
    stock::AdjustmentReason,
};

use crate::{
    books,
    common::*,
    extended::{Order, entitlement, register, rice, set_row, settle},
    story::Story,
};

const ON: CommandBody = CommandBody::SetFeed { is_on: true };
const OFF: CommandBody = CommandBody::SetFeed { is_on: false };

fn reference() -> Option<FeedReference> {
    FeedReference::parse("6f1c2a4e-93d7-4b58-8a10-5e2f7c9d3b61")
}

fn referenced(class: &str, until: Option<&str>) -> Entitlement {
    Entitlement {
        reference: reference(),
        then: None,
        ..entitlement(class, 1, until)
    }
}

fn with_reference(who: u64, class: &str, until: Option<&str>) -> CommandBody {
    set_row(who, referenced(class, until), None)
}

impl Shard {
    fn feed(&self, after: u64, events_max: u32) -> FeedPage {
        self.ask(&Query::Feed { after, events_max })
    }
}

/// For each event, the kind and the steps of its lines, and whether it has a reference. `None`: the feed has resumed.
fn outline(page: &FeedPage) -> Vec<Option<(OutboxKind, Vec<u32>, bool)>> {
    let outline = |entry: &FeedEntry| match entry {
        FeedEntry::Sale { lines, reference } => {
            let steps = lines.iter().map(|it| it.sale.quantity).collect();
            Some((lines[0].kind, steps, reference.is_some()))
        }
        FeedEntry::Resumed { .. } => None,
    };
    page.events.iter().map(|it| outline(&it.entry)).collect()
}

impl Story {
    /// What cluster version 6 has added for statements and the feed.
    pub(crate) fn of_feed() -> Self {
        use_version(ClusterVersion::SIXTH);
        let mut shard = Shard::extended();
        let commands = vec![
            ON,
            OFF,
            ON,
            with_reference(1, "large", None),
            books::receive(1, 9_000),
            books::adjust(2, -5, AdjustmentReason::Counted),
            rice(1, 500).slip(3, NINE_MS - DAY_MS),
            correct(4, 1, 3),
        ];
        let outcomes = shard.batch(commands.clone());
        shard.settle();
        let queries = vec![
            Query::Statements(books::query(0, 0, true)),
            Query::Feed {
                after: 0,
                events_max: 2,
            },
        ];
        let mut story = Self::asking(queries, shard, commands, outcomes);
        // The pinned page is from a node that sent no time.
        if let Answer::Feed(page) = &mut story.answers[1] {
            page.now_ms = None;
        }
        story
    }
}

#[test]
fn it_has_each_sale_settlement_and_void_once_and_only_while_it_is_on() {
    let mut shard = Shard::extended();
    shard.apply(rice(7, 1).sale(1));
    assert_eq!(
        shard.count(&[
            StateKind::FeedSwitch,
            StateKind::FeedBounds,
            StateKind::FeedRow
        ]),
        0
    );
    let basket = Order::of(7, &[("rice", 20), ("oil", 1)]).sale(2);
    shard.batch(vec![
        ON,
        ON,
        basket.clone(),
        basket,
        rice(7, 300).or_less().sale(3),
    ]);
    shard.batch(vec![
        settle(4, 7, 3, &[("rice", 250)]),
        void(5, 7, 3, 1),
        // Denied.
        rice(8, 1).sale(6),
        OFF,
        rice(7, 1).sale(7),
        ON,
    ]);
    let expected = [
        Some((OutboxKind::Sold, vec![20, 1], false)),
        Some((OutboxKind::Sold, vec![300], false)),
        Some((OutboxKind::Settled, vec![250], false)),
        Some((OutboxKind::Voided, vec![250], false)),
        None,
    ];
    let all = shard.feed(0, 500);
    assert_eq!(outline(&all), expected);
    for (after, event) in (0..).zip(&all.events) {
        let page = shard.feed(after, 1);
        assert_eq!(page.events, std::slice::from_ref(event));
        assert_eq!((page.through, page.has_more), (after + 1, after < 4));
    }
}

#[test]
fn events_are_erased_unread_and_the_reader_is_told() {
    let mut shard = Shard::extended();
    shard.pass_days(15);
    shard.apply(ON);
    let (sales, sold_ms) = (3 * limits::FEED_ROWS_READ_MAX as u64, shard.now_ms);
    for id in 1..=sales {
        shard.apply(rice(id, 1).slip(id, sold_ms));
    }
    shard.pass_days(limits::FEED_DAYS_KEPT - 1);
    shard.apply(rice(7, 2).sale(1_000));
    assert_eq!(shard.feed(0, 500).events.len() as u64, sales + 1);
    shard.pass_days(1);
    assert_eq!(shard.count(&[StateKind::FeedRow]), 1);
    for (after, erased_through_ms) in [(sales - 1, Some(sold_ms)), (sales, None)] {
        let page = shard.feed(after, 500);
        assert_eq!(
            (page.events.len(), page.erased_through_ms),
            (1, erased_through_ms)
        );
    }
}

#[test]
fn a_reference_outlasts_rows_that_do_not_name_it() {
    let mut shard = Shard::extended();
    shard.batch(vec![
        ON,
        with_reference(7, "large", None),
        register(7, "small", 1),
    ]);
    shard.batch(vec![
        rice(7, 9).or_less().sale(1),
        settle(2, 7, 1, &[("rice", 8)]),
        void(3, 7, 1, 1),
    ]);
    let references: Vec<_> = outline(&shard.feed(0, 9))
        .into_iter()
        .map(|it| it.unwrap().2)
        .collect();
    assert_eq!(references, [true; 3]);
}

#[test]
fn a_reference_lapses_only_with_the_last_day_of_its_row() {
    let mut shard = Shard::extended();
    shard.batch(vec![
        with_reference(1, "other", None),
        with_reference(2, "large", Some("2020-03-31")),
    ]);
    shard.pass_days(500);
    let stored = [1, 2].map(|who| {
        let holder: HolderAnswer = shard.ask(&holder_query(who));
        holder.row.and_then(|row| row.entitlement.reference)
    });
    assert_eq!(stored, [reference(), None]);
}

#[test]
fn a_late_slip_and_its_void_name_the_owner_of_their_day() {
    let mut shard = Shard::extended();
    shard.batch(vec![ON, with_reference(1, "large", None)]);
    shard.pass_days(2);
    let mut sold = referenced("large", None);
    let next_owner = FeedReference::parse("11111111-93d7-4b58-8a10-5e2f7c9d3b61");
    sold.reference = next_owner;
    shard.batch(vec![
        set_row(1, sold, None),
        rice(1, 5).slip(1, NINE_MS + 1),
        correct(2, 1, 1),
        rice(1, 5).sale(3),
    ]);
    let named = shard
        .feed(0, 10)
        .events
        .into_iter()
        .map(|event| match event.entry {
            FeedEntry::Sale { reference, .. } => reference,
            FeedEntry::Resumed { .. } => None,
        });
    assert_eq!(
        Vec::from_iter(named),
        [reference(), reference(), next_owner]
    );
}
