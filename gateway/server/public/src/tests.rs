//! Sites for the tests of both APIs, and tests of the snapshot.
#![allow(clippy::unwrap_used, reason = "tests")]

pub(crate) mod abroad;
mod many;

use std::sync::Arc;

use jiff::Timestamp;
use quorate_gateway_http::{answer::Answer, headers, languages::Languages};
use quorate_gateway_view::{
    directory::{ClusterUpdate, Directory},
    fixtures,
    sites::Snapshot,
};
use quorate_link::Env;
use quorate_proto::{
    encoding::encode,
    ids::{ProductId, SiteCode, SiteType},
    internal::SiteFrame,
    program::Program,
    site::{Coordinates, Region, SiteProfile, SiteState},
    stock::StockRecord,
};

use super::{app::App, legacy, page, v1};
use crate::config::PublicConfig;

/// Unix milliseconds of a time in Seoul.
pub(super) fn at(time: &str) -> i64 {
    let time: Timestamp = format!("{time}+09:00").parse().unwrap();
    time.as_millisecond()
}

pub(super) fn product(id: &str) -> ProductId {
    ProductId::parse(id).unwrap()
}

/// The stock of a site that received this many masks.
pub(super) fn stock(received: u64, held: u32) -> StockRecord {
    StockRecord {
        received,
        held,
        last_received_ms: Some(at("2020-03-10T11:36:00")),
        last_sold_ms: Some(at("2020-03-10T21:29:40")),
        updated_at_ms: at("2020-03-10T21:30:00"),
        ..StockRecord::default()
    }
}

pub(super) fn site(
    code: &str,
    address: &str,
    place: Option<(f64, f64)>,
    stock: Option<StockRecord>,
) -> SiteState {
    SiteState {
        profile: SiteProfile {
            code: SiteCode::parse(code).unwrap(),
            name: format!("약국 {code}"),
            address: address.to_owned(),
            site_type: SiteType::PHARMACY,
            region: Region::new(quorate_gateway_view::sites::region::region_of(address)).unwrap(),
            coordinates: place
                .and_then(|(latitude, longitude)| Coordinates::new(latitude, longitude)),
        },
        suspended: false,
        revoked_keys: Vec::new(),
        notice: String::new(),
        updated_at_ms: at("2020-03-01T00:00:00"),
        products: stock
            .map(|stock| (product("mask"), stock))
            .into_iter()
            .collect(),
        closed: false,
    }
}

/// A site on the map with so many masks.
pub(super) fn shop(code: &str, address: &str, place: (f64, f64), masks: u64) -> SiteState {
    site(code, address, Some(place), Some(stock(masks, 0)))
}

/// A frame of the feed of shard 1. A snapshot is complete.
pub(super) fn frame(term: u64, is_snapshot: bool, sites: Vec<SiteState>) -> SiteFrame {
    SiteFrame {
        shard: 1,
        term,
        snapshot_start: is_snapshot,
        snapshot_end: is_snapshot,
        sites: sites.iter().map(|site| encode(site).into()).collect(),
        ..SiteFrame::default()
    }
}

/// The API with these sites and a program for masks and soap.
pub(super) fn app(sites: Vec<SiteState>) -> Arc<App> {
    app_showing(sites, false)
}

fn app_showing(sites: Vec<SiteState>, levels_only: bool) -> Arc<App> {
    let app = empty_app(levels_only);
    apply(&app, 1, masks_and_soap());
    app.snapshot.apply(&frame(1, true, sites));
    app.snapshot.listing.rebuild_index();
    app
}

fn masks_and_soap() -> Program {
    fixtures::program("kr", "Asia/Seoul", &["mask", "soap"])
}

/// The API before it has a view or any site.
fn empty_app(levels_only: bool) -> Arc<App> {
    let env = Env::system();
    let directory = Arc::new(Directory::new("demo"));
    let config = PublicConfig {
        levels_only,
        ..PublicConfig::new(([127, 0, 0, 1], 0).into())
    };
    let snapshot = Arc::new(Snapshot::new(env.clone(), config.audience()));
    let languages = Languages::default();
    Arc::new(App::new(config, &languages, directory, snapshot, env))
}

/// Publishes a view with this program.
fn publish(app: &App, version: u64, program: Program) {
    let view = fixtures::view_with_programs(version, "demo", 1, vec![program]);
    app.directory.apply(ClusterUpdate {
        view: Some(view),
        ..ClusterUpdate::default()
    });
}

/// The same, and has the API follow it.
fn apply(app: &App, version: u64, program: Program) {
    publish(app, version, program);
    app.follow_programs();
}

/// Reports a change of these sites.
pub(super) fn change(app: &App, sites: impl Into<Vec<SiteState>>) {
    app.snapshot.apply(&frame(1, false, sites.into()));
}

/// The same, in a frame that was sent at this time.
pub(super) fn change_at(app: &App, sent_at_ms: i64, sites: impl Into<Vec<SiteState>>) {
    app.snapshot.apply(&SiteFrame {
        sent_at_ms,
        ..frame(1, false, sites.into())
    });
}

pub(super) fn json(answer: Answer) -> serde_json::Value {
    serde_json::from_slice(&answer.body).unwrap()
}

#[track_caller]
pub(super) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part}: {text}");
    }
}

pub(super) fn header(answer: &Answer, name: &str) -> String {
    answer.headers[name].to_str().unwrap().to_owned()
}

pub(super) fn text(answer: Answer) -> String {
    String::from_utf8(answer.body).unwrap()
}

#[test]
fn a_suspension_counts_as_soon_as_it_is_reported() {
    let app = app(vec![site("A", "서울 중구", None, None)]);
    let code = |code| SiteCode::parse(code).unwrap();
    assert!(!app.snapshot.is_suspended(&code("A")));
    assert!(!app.snapshot.is_suspended(&code("B")));
    let suspended = SiteState {
        suspended: true,
        ..site("A", "서울 중구", None, None)
    };
    change(&app, [suspended]);
    assert!(app.snapshot.is_suspended(&code("A")));
}

#[test]
fn a_closed_site_is_not_shown_and_cannot_sell() {
    let place = Some((37.5, 127.0));
    let open = || site("A", "서울 중구", place, Some(stock(100, 0)));
    let app = app(vec![open(), site("B", "서울 중구", place, None)]);
    let shown = || {
        app.snapshot.listing.rebuild_index();
        app.snapshot.index().sites.len()
    };
    assert_eq!(shown(), 2);
    app.snapshot.listing.take_changes().unwrap();
    let closed = SiteState {
        suspended: true,
        closed: true,
        ..open()
    };
    change(&app, [closed]);
    assert!(app.snapshot.listing.is_outdated());
    assert_eq!(shown(), 1);
    let code = SiteCode::parse("A").unwrap();
    assert!(app.snapshot.is_suspended(&code));
    let changes = app.snapshot.listing.take_changes().unwrap();
    assert!(changes[&code].is_none(), "listeners remove it, too");
    change(&app, [open()]);
    assert_eq!(shown(), 2);
}

#[test]
fn frames_of_an_older_leader_are_ignored() {
    let place = Some((37.5, 127.0));
    let app = app(vec![site("A", "서울 중구", place, Some(stock(100, 0)))]);
    let available = || {
        let index = app.snapshot.index();
        let state = index.sites[0].state();
        state.stock(Some(product("mask"))).unwrap().available
    };
    for (term, is_snapshot, received) in [(3, true, 50), (2, true, 9), (1, false, 8)] {
        let shop = site("A", "서울 중구", place, Some(stock(received, 0)));
        app.snapshot.apply(&frame(term, is_snapshot, vec![shop]));
    }
    assert_eq!(available(), Some(50));
}

#[test]
fn only_a_new_profile_changes_the_index() {
    let place = Some((37.5, 127.0));
    let app = app(vec![site("A", "서울 중구", place, Some(stock(100, 0)))]);
    let before = app.snapshot.index();
    change(&app, [site("A", "서울 중구", place, Some(stock(1, 0)))]);
    assert!(!app.snapshot.listing.is_outdated());
    change(&app, [site("A", "서울 종로구", place, None)]);
    assert!(app.snapshot.listing.is_outdated());
    app.snapshot.listing.rebuild_index();
    let after = app.snapshot.index();
    assert!(Arc::ptr_eq(&before.places, &after.places));
    assert!(!Arc::ptr_eq(&before.addresses, &after.addresses));
    assert_eq!(after.addresses.find("서울특별시 종로구"), [0]);
    change(&app, [site("A", "서울 종로구", Some((35.0, 129.0)), None)]);
    app.snapshot.listing.rebuild_index();
    assert!(!Arc::ptr_eq(&after.places, &app.snapshot.index().places));
}

#[test]
fn with_levels_only_the_stock_is_the_bound_of_its_level() {
    let app = app_showing(
        vec![site("A", "서울 중구", None, Some(stock(95, 20)))],
        true,
    );
    let index = app.snapshot.index();
    let state = index.sites[0].state();
    let shown = state.stock(Some(product("mask"))).unwrap();
    assert_eq!((shown.available, shown.held), (Some(30), Some(0)));
}

/// Batches have 10 units, and the levels begin at 2, 30 and 100.
#[test]
fn only_a_whole_batch_another_level_or_a_delivery_is_published() {
    let shop = |stock| vec![site("A", "서울 중구", None, Some(stock))];
    let mut record = stock(39, 0);
    let app = app(shop(record));
    app.snapshot.listing.take_changes().unwrap();
    for (sold, received, shown) in [
        (9, 0, None),
        (1, 0, Some(20)),
        (9, 0, None),
        (2, 0, Some(10)),
        (9, 0, Some(2)),
        (7, 0, None),
        (1, 0, Some(0)),
        (0, 5, Some(2)),
        (0, 1, Some(2)),
    ] {
        record.sold += sold;
        record.received += received;
        record.updated_at_ms += 60_000;
        if received > 0 {
            record.last_received_ms = Some(record.updated_at_ms);
        } else {
            record.last_sold_ms = Some(record.updated_at_ms);
        }
        change(&app, shop(record));
        let changes = app.snapshot.listing.take_changes().unwrap();
        let site = changes.into_values().flatten().next();
        let available = site.and_then(|it| it.state().stock(Some(product("mask")))?.available);
        assert_eq!(available, shown, "{record:?}");
    }
}

/// Whatever the only customer of an hour has bought, with or without a ticket, all that the public gets is the same.
#[test]
fn nothing_tells_the_time_the_product_or_the_quantity_of_a_sale() {
    let mut shop = site("A", "서울 중구", Some((37.5, 127.0)), Some(stock(60, 15)));
    shop.products.push((product("soap"), stock(60, 15)));
    let app = app(vec![shop.clone()]);
    let published = |time: &str, product: usize, sold: u64, held: u32| {
        let mut after = shop.clone();
        after.products[product].1 = StockRecord {
            sold,
            last_sold_ms: Some(at(time)),
            updated_at_ms: at(time) + 24,
            ..stock(60, held)
        };
        change(&app, [shop.clone()]);
        app.snapshot.apply(&SiteFrame {
            sent_at_ms: at("2020-03-10T22:59:30"),
            outbox_lag_ms: 1234,
            ..frame(1, false, vec![after])
        });
        let none = headers(&[]);
        let list = |format| v1::sites::answer(&app, Some(format), &none).unwrap();
        let old = |path| {
            legacy::answer(
                &app,
                &format!("{}{path}", legacy::BASE),
                Some("lat=37.5&lng=127"),
            )
        };
        let answers = [
            list("format=json"),
            list("format=geojson"),
            list("format=csv"),
            v1::site::answer(&app, "A", None, &none).unwrap(),
            old("/storesByGeo/json"),
            old("/sales/json"),
            page::answer(&app, "/", Some("near=37.5,127"), &none).unwrap(),
        ];
        let tags = answers.each_ref().map(|it| it.headers.get("etag").cloned());
        let event = v1::rows::to_json(&app.snapshot.index().sites[0], &app.snapshot.shown());
        // The age of an answer follows the real clock.
        let is_age = |field: &&str| field.contains("\"as_of\"") || field.contains("\"lag_ms\"");
        let bodies = answers.map(|it| {
            text(it)
                .split(',')
                .filter(|it| !is_age(it))
                .collect::<String>()
        });
        (tags, bodies, event)
    };
    assert_eq!(
        published("2020-03-10T22:01:02.345", 0, 1, 15),
        published("2020-03-10T22:58:58.765", 1, 2, 13)
    );
    let status = text(v1::status::answer(&app, None).unwrap());
    assert!(status.contains("\"outbox_lag_ms\":2000"), "{status}");
}
