//! The stock of sites: what a site changes by itself, deliveries from other shards, and queries.

use quorate_core::ledger::{StockJournal, site_keys, site_state};
use quorate_proto::{
    ids::{ProductId, SiteKey},
    outcome::{PutDeviceOutcome, StockOutcome},
    query::{StockAnswer, TimeRange},
    ring::even_split,
    sale::SaleKind,
    site::SiteState,
    stock::{
        AdjustmentReason, DeliveredRow, ListedSale, OutboxRow, SiteSale, StockAdjustment,
        StockChange, StockRecord,
    },
};

use crate::common::*;

const SOURCE: ShardId = ShardId(9);

fn product(number: usize) -> ProductId {
    ProductId::parse(&format!("product-{number}")).unwrap()
}

fn change(id: u64, at_site: u64, kind: StockChangeKind) -> CommandBody {
    CommandBody::ChangeStock {
        site_code: site_code(at_site),
        change: StockChange {
            request_id: request(id),
            kind,
            at_ms: 0,
            device_id: Some(device_id()),
        },
    }
}

fn held(id: u64, at_site: u64, product: ProductId, units: u32) -> CommandBody {
    change(id, at_site, StockChangeKind::Held(product, units))
}

fn received(id: u64, units: u32) -> CommandBody {
    change(id, 1, StockChangeKind::Received(product(1), units))
}

/// The stock after a change, and whether the change was a repeat.
fn stock(outcome: Outcome) -> (Option<StockRecord>, bool) {
    match outcome {
        Outcome::Stock(StockOutcome::Changed { stock, repeated }) => {
            (stock.map(|(_, stock)| stock), repeated)
        }
        other => panic!("not a change of stock: {other:?}"),
    }
}

/// A shard with sites 1 and 2.
fn shard() -> Shard {
    let mut shard = Shard::new(4, 2);
    let sites = vec![profile(1, "One"), profile(2, "Two")];
    shard.apply(CommandBody::PutSites(sites));
    shard
}

fn row(seq: u64, at_site: u64, quantity: u32, kind: OutboxKind, sold_at_ms: i64) -> DeliveredRow {
    DeliveredRow {
        seq,
        row: OutboxRow {
            is_unsettled: false,
            kind,
            at_ms: sold_at_ms + 5,
            site_code: site_code(at_site),
            request_id: request(quantity.into()),
            sold_at_ms,
            sale: SiteSale {
                program: mask(),
                product: product(1),
                quantity,
                kind: SaleKind::Online,
                over_by: 0,
                voided_at_ms: None,
                granted: None,
                line: None,
                flag: None,
            },
        },
    }
}

fn delivery(through: u64, rows: Vec<DeliveredRow>) -> CommandBody {
    deliver_rows(SOURCE, through, rows)
}

/// Delivers one row, and nothing after it.
fn deliver(shard: &mut Shard, row: DeliveredRow) {
    shard.apply(delivery(row.seq, vec![row]));
}

fn state(shard: &Shard, number: u64) -> SiteState {
    let state = site_state(&shard.rows, &site_key(number), shard.now_ms);
    state.unwrap().unwrap()
}

/// The stock of the first product at a site.
fn first_stock(shard: &Shard, number: u64) -> StockRecord {
    state(shard, number).products[0].1
}

#[test]
fn on_hand_is_the_sum_of_all_changes() {
    let mut shard = shard();
    let (after, _) = stock(shard.apply(received(1, 250)));
    assert_eq!(after.unwrap().on_hand(), 250);
    let adjustment = StockAdjustment {
        delta: -7,
        reason: AdjustmentReason::Damaged,
        note: "a torn box".to_owned(),
    };
    shard.apply(change(
        2,
        1,
        StockChangeKind::Adjusted(product(1), adjustment),
    ));
    shard.apply(delivery(
        3,
        vec![
            row(1, 1, 2, OutboxKind::Sold, NINE_MS),
            row(3, 1, 3, OutboxKind::Sold, NINE_MS),
        ],
    ));
    deliver(&mut shard, row(4, 1, 2, OutboxKind::Voided, NINE_MS));
    shard.apply(held(3, 1, product(1), 30));
    let (after, _) = stock(shard.apply(change(
        4,
        1,
        StockChangeKind::SalesStopped(product(1), true),
    )));
    assert_eq!(
        StockRecord {
            books: None,
            ..after.unwrap()
        },
        StockRecord {
            received: 250,
            adjusted: -7,
            sold: 5,
            voided: 2,
            held: 30,
            sales_stopped: true,
            last_received_ms: Some(NINE_MS),
            last_sold_ms: Some(NINE_MS),
            updated_at_ms: NINE_MS,
            ..StockRecord::default()
        }
    );
    assert_eq!(after.unwrap().on_hand(), 240);

    // Sold before the goods were entered.
    deliver(&mut shard, row(5, 2, 4, OutboxKind::Sold, NINE_MS));
    assert_eq!(first_stock(&shard, 2).on_hand(), -4);
}

#[test]
fn a_repeated_change_is_applied_once_and_a_reused_request_id_is_refused() {
    let mut shard = shard();
    assert!(!stock(shard.apply(received(1, 250))).1);
    shard.apply(received(2, 10));
    shard.now_ms += 34 * DAY_MS;
    let (after, repeated) = stock(shard.apply(received(1, 250)));
    assert!(repeated);
    assert_eq!(after.unwrap().on_hand(), 260, "the current stock");
    let refused = [
        received(1, 251),
        held(1, 1, product(1), 250),
        change(1, 1, StockChangeKind::Received(product(2), 250)),
    ];
    for command in refused {
        shard.assert_error(command, CommandErrorKind::RequestIdConflict);
    }
    // Request ids of different sites are independent.
    shard.apply(change(1, 2, StockChangeKind::Received(product(1), 5)));
    assert_eq!(first_stock(&shard, 2).received, 5);

    // After the retention time it is a new change.
    shard.now_ms += DAY_MS;
    assert!(!stock(shard.apply(received(1, 250))).1);
    assert_eq!(first_stock(&shard, 1).received, 510);
}

#[test]
fn changes_products_and_devices_of_a_site_are_bounded() {
    let mut shard = shard();
    for id in 0..limits::STOCK_CHANGES_KEPT_MAX as u64 + 10 {
        shard.apply(held(id, 1, product(1), id as u32));
    }
    let journal = &shard.rows[&keys::journal(&site_key(1))];
    let journal: StockJournal = codec::decode(journal).unwrap();
    assert_eq!(journal.changes.len(), limits::STOCK_CHANGES_KEPT_MAX);
    assert_eq!(
        journal.changes[0].request_id,
        request(10),
        "the oldest ones were dropped"
    );

    for number in 2..=limits::SITE_PRODUCTS_MAX {
        shard.apply(held(5000 + number as u64, 1, product(number), 1));
    }
    let one_more = StockChangeKind::Held(product(limits::SITE_PRODUCTS_MAX + 1), 1);
    shard.assert_error(change(6000, 1, one_more), CommandErrorKind::TooMany);

    let device = |number| put_device(2, till(number), 1, None);
    let devices = (0..limits::SITE_DEVICES_MAX).map(device).collect();
    shard.batch(devices);
    shard.assert_error(device(limits::SITE_DEVICES_MAX), CommandErrorKind::TooMany);
    let known = shard.apply(device(3));
    assert_eq!(known, Outcome::PutDevice(PutDeviceOutcome::AlreadyEnrolled));
}

#[test]
fn a_closed_site_stays_closed_until_it_is_opened() {
    let mut shard = shard();
    let close = suspend(1, true, true);
    assert_eq!(stock(shard.apply(suspend(1, true, false))), (None, false));
    assert_eq!(stock(shard.apply(close.clone())), (None, false));
    assert_eq!(stock(shard.apply(close)), (None, true));
    shard.apply(put_site(1, "Renamed"));
    assert!(state(&shard, 1).suspended && state(&shard, 1).closed);
    assert_eq!(stock(shard.apply(suspend(1, false, false))), (None, false));
    assert!(!state(&shard, 1).suspended && !state(&shard, 1).closed);
}

#[test]
fn suspension_and_notice_survive_another_import_of_the_site() {
    let mut shard = shard();
    assert_eq!(stock(shard.apply(suspend(1, true, false))), (None, false));
    assert_eq!(stock(shard.apply(suspend(1, true, false))), (None, true));
    let notice = StockChangeKind::Notice("tickets from 08:30".to_owned());
    shard.now_ms += 1000;
    assert_eq!(
        stock(shard.apply(change(1, 1, notice.clone()))),
        (None, false)
    );
    assert_eq!(stock(shard.apply(change(1, 1, notice))), (None, true));
    assert_eq!(state(&shard, 1).updated_at_ms, NINE_MS + 1000);
    shard.now_ms += 1000;
    shard.apply(put_site(1, "One"));
    assert_eq!(
        state(&shard, 1).updated_at_ms,
        NINE_MS + 1000,
        "the same profile"
    );
    shard.apply(put_site(1, "Renamed"));
    let after = state(&shard, 1);
    assert!(after.suspended);
    assert_eq!(after.notice, "tickets from 08:30");
    assert_eq!(
        (after.profile.name.as_str(), after.updated_at_ms),
        ("Renamed", NINE_MS + 2000)
    );
    for unknown_site in [held(9, 7, product(1), 1), suspend(7, true, false)] {
        assert_eq!(
            shard.apply(unknown_site),
            Outcome::Stock(StockOutcome::SiteUnknown)
        );
    }
}

#[test]
fn a_repeated_or_overlapping_delivery_applies_each_row_once() {
    let mut shard = shard();
    let sold = |seq: u64| row(seq, 1, seq as u32, OutboxKind::Sold, NINE_MS);
    shard.apply(delivery(3, vec![sold(2), sold(3)]));
    for again in [
        delivery(3, vec![sold(2), sold(3)]),
        delivery(2, vec![sold(2)]),
        delivery(5, vec![sold(3)]),
    ] {
        assert_eq!(shard.apply(again), Outcome::Done);
        assert_eq!(first_stock(&shard, 1).sold, 5);
    }
    shard.apply(delivery(9, vec![sold(3), sold(7)]));
    assert_eq!(first_stock(&shard, 1).sold, 12);
    // Each source has its own sequence numbers.
    let rows = vec![row(1, 1, 1, OutboxKind::Sold, NINE_MS)];
    shard.apply(deliver_rows(ShardId(8), 1, rows));
    assert_eq!(first_stock(&shard, 1).sold, 13);
    assert_eq!(shard.audit().watermarks, [(ShardId(8), 1), (SOURCE, 9)]);
}

#[test]
fn a_delivery_with_a_site_of_another_shard_is_refused_as_a_whole() {
    let half = even_split(2)[0];
    let mut shard = Shard::owning(half);
    let (mine, other): (Vec<u64>, Vec<u64>) =
        (1..50).partition(|number| half.contains(site_key(*number).position()));
    let rows = vec![
        row(1, mine[0], 1, OutboxKind::Sold, NINE_MS),
        row(2, other[0], 1, OutboxKind::Sold, NINE_MS),
    ];
    let before = shard.rows.clone();
    shard.assert_error(delivery(2, rows), CommandErrorKind::WrongShard);
    assert_eq!(shard.rows, before);
}

/// Units and time of void of a site's sales.
fn sales(shard: &Shard, from_ms: i64, to_ms: i64, rows_max: u32) -> Vec<(u32, Option<i64>)> {
    let sales = shard.all_pages::<ListedSale>(rows_max, |page| Query::SiteSales {
        site_code: site_code(1),
        sold: TimeRange { from_ms, to_ms },
        page,
    });
    let sales = sales.into_iter();
    sales
        .map(|listed| (listed.sale.quantity, listed.sale.voided_at_ms))
        .collect()
}

#[test]
fn the_sales_of_a_site_are_listed_for_two_days() {
    let mut shard = shard();
    let sold = |seq: u64, at_ms| row(seq, 1, seq as u32, OutboxKind::Sold, at_ms);
    let rows = (1..=9).map(|seq| sold(seq, NINE_MS + 1000 * seq as i64));
    shard.apply(delivery(9, rows.collect()));
    deliver(&mut shard, row(10, 2, 77, OutboxKind::Sold, NINE_MS));
    let all: Vec<(u32, Option<i64>)> = (1..=9).map(|units| (units, None)).collect();
    for rows_max in [1, 2, 4, 500] {
        assert_eq!(sales(&shard, NINE_MS, NINE_MS + DAY_MS, rows_max), all);
    }
    assert_eq!(sales(&shard, NINE_MS + 3000, NINE_MS + 5000, 10), all[2..4]);

    let mut undone = row(11, 1, 4, OutboxKind::Voided, NINE_MS + 4000);
    undone.row.at_ms = NINE_MS + 9000;
    shard.apply(delivery(11, vec![undone]));
    assert_eq!(
        sales(&shard, NINE_MS + 4000, NINE_MS + 4001, 10),
        [(4, Some(NINE_MS + 9000))]
    );

    // Three days later these sales are no longer listed; voiding one of them still counts.
    shard.now_ms += 3 * DAY_MS;
    shard.apply(delivery(12, vec![sold(12, shard.now_ms)]));
    assert_eq!(sales(&shard, 0, i64::MAX, 500), [(12, None)]);
    deliver(
        &mut shard,
        row(13, 1, 5, OutboxKind::Voided, NINE_MS + 5000),
    );
    assert_eq!(sales(&shard, 0, i64::MAX, 500), [(12, None)]);
    assert_eq!(first_stock(&shard, 1).voided, 9);
    // A paper sale that is reported later than that is counted but not listed.
    shard.apply(delivery(14, vec![sold(14, NINE_MS)]));
    assert_eq!(sales(&shard, 0, i64::MAX, 500), [(12, None)]);
    assert_eq!(first_stock(&shard, 1).sold, 45 + 12 + 14);
}

#[test]
fn paper_sales_over_the_ration_are_listed_for_twice_the_retention_time() {
    use_version(ClusterVersion::FIRST);
    let mut shard = shard();
    let over = |seq: u64, at_site: u64, at_ms: i64| {
        let mut over = row(seq, at_site, seq as u32, OutboxKind::Sold, at_ms);
        over.row.sale.kind = SaleKind::Paper;
        over.row.sale.over_by = 1;
        over
    };
    let week_ago = NINE_MS - 7 * DAY_MS;
    shard.apply(delivery(
        4,
        vec![
            over(1, 1, week_ago),
            over(2, 2, week_ago),
            over(3, 1, NINE_MS),
            row(4, 1, 4, OutboxKind::Sold, NINE_MS),
        ],
    ));
    let listed = |shard: &Shard, from_ms: i64, rows_max: u32| {
        let sold = TimeRange {
            from_ms,
            ..ALL_TIME
        };
        let outline = |(site, ListedSale { sale, .. }): ReportRow| {
            (site.unwrap().name, sale.quantity, sale.over_by)
        };
        let mut sales = Vec::from_iter(shard.over_quota(sold, rows_max).into_iter().map(outline));
        sales.sort();
        sales
    };
    let one = |units| ("One".to_owned(), units, 1);
    let two = |units| ("Two".to_owned(), units, 1);
    for rows_max in [1, 2, 500] {
        assert_eq!(listed(&shard, 0, rows_max), [one(1), one(3), two(2)]);
    }
    assert_eq!(listed(&shard, NINE_MS, 1), [one(3)]);
    let site_code = site_code(1);
    let StockAnswer { site, now_ms } = shard.ask(&Query::Stock { site_code });
    assert_eq!((site.unwrap().products[0].1.sold, now_ms), (8, NINE_MS));

    shard.now_ms += limits::DELETION_MS - 5 * DAY_MS;
    let today = row(5, 1, 5, OutboxKind::Sold, shard.now_ms);
    deliver(&mut shard, today);
    assert_eq!(
        listed(&shard, 0, 500),
        [one(3), two(2)],
        "old sales are dropped when something is delivered to their site"
    );
}

#[test]
fn acknowledged_rows_are_deleted_after_a_minute_but_still_counted() {
    let mut shard = shard();
    for id in 1..=6 {
        assert!(shard.sell(id, id, 1).denied.is_none());
    }
    let acknowledge = |seq| CommandBody::AcknowledgeOutbox { seq };
    shard.apply(acknowledge(4));
    shard.apply(acknowledge(2));
    shard.apply(acknowledge(400));
    let facts = shard.facts();
    assert_eq!((facts.outbox_acknowledged, facts.outbox_rows), (6, 6));
    let rows = |shard: &Shard| shard.audit().rows.len();
    assert_eq!(rows(&shard), 6);
    shard.now_ms += limits::OUTBOX_KEPT_MS - 1;
    shard.apply(acknowledge(6));
    assert_eq!(rows(&shard), 6);
    shard.now_ms += 1;
    shard.apply(acknowledge(6));
    assert_eq!(rows(&shard), 2, "the rows acknowledged first are deleted");
    shard.now_ms += limits::OUTBOX_KEPT_MS;
    shard.apply(acknowledge(6));
    assert_eq!((rows(&shard), shard.facts().outbox_trimmed), (0, 6));
    assert_eq!(shard.summary().records.outbox_rows, 6);
}

#[test]
fn sites_are_listed_in_pages_in_the_order_of_their_keys() {
    let mut shard = shard();
    let more = (3..30).map(|number| profile(number, "More")).collect();
    shard.apply(CommandBody::PutSites(more));
    let mut expected: Vec<SiteKey> = (1..30).map(site_key).collect();
    expected.sort();
    for max in [1, 7, 29, 100] {
        let mut listed: Vec<SiteKey> = Vec::new();
        loop {
            let after = listed.last().copied();
            let page = site_keys(&shard.rows, RingRange::FULL, after, max).unwrap();
            let last = page.len() < max;
            listed.extend(page);
            if last {
                break;
            }
        }
        assert_eq!(listed, expected);
    }
    assert_eq!(site_state(&shard.rows, &site_key(99), 0).unwrap(), None);
}

#[test]
fn changes_stay_in_order_when_the_clock_is_set_back() {
    let mut shard = shard();
    shard.now_ms = NINE_MS + 8 * DAY_MS;
    stock(shard.apply(received(1, 10)));
    shard.now_ms = NINE_MS;
    shard.apply(set_back("operator", "wrong clock"));
    stock(shard.apply(received(2, 10)));
    let (known, repeated) = stock(shard.apply(received(2, 10)));
    assert!(repeated);
    assert_eq!(known.unwrap().received, 20);
}

#[test]
fn held_units_change_once_and_stay_in_their_bounds() {
    let mut shard = Shard::new(2, 2);
    shard.apply(put_site(1, "Sample"));
    let most = limits::STOCK_QUANTITY_MAX;
    for (id, delta, held) in [
        (1, 10, 10),
        (2, -2, 8),
        (2, -2, 8),
        (3, -9, 0),
        (4, 1, 1),
        (5, most as i32, most),
    ] {
        let changed = change(id, 1, StockChangeKind::HeldChanged(product(1), delta));
        assert_eq!(stock(shard.apply(changed)).0.unwrap().held, held, "{id}");
    }
}
