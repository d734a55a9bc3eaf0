//! What must hold when an index takes seconds, and when there are more sites than are handled at once.

use std::time::Duration;

use futures_util::StreamExt as _;
use quorate_gateway_view::{
    limits,
    sites::{Audience, Scales, Shown},
    start::Start,
};
use serde_json::Value;

use super::{change, *};

fn many(count: usize) -> Vec<SiteState> {
    let masks = Some(stock(100, 0));
    let shop = |number| site(&format!("{number:05}"), "서울 중구", None, masks);
    (0..count).map(shop).collect()
}

fn list(app: &App, query: &str) -> Value {
    let answer = v1::sites::answer(app, Some(query), &http::HeaderMap::new()).unwrap();
    serde_json::from_str(&text(answer)).unwrap()
}

#[test]
fn a_change_is_published_only_as_the_list_shows_it() {
    let app = app(vec![site("A", "서울 중구", None, Some(stock(100, 0)))]);
    let listing = &app.snapshot.listing;
    let published = || {
        let changes = listing.take_changes().unwrap().into_values().flatten();
        Vec::from_iter(changes.map(|site| {
            let available = site.state().stock(Some(product("mask"))).unwrap().available;
            (site.profile.address.clone(), available.unwrap())
        }))
    };
    let report = |received| {
        let sites = [("A", "서울 종로구"), ("B", "부산 중구")];
        let sites =
            sites.map(|(code, address)| site(code, address, None, Some(stock(received, 0))));
        change(&app, sites);
    };
    published();

    report(100);
    assert_eq!(published(), []);
    report(70);
    assert_eq!(
        published(),
        [("서울 중구".to_owned(), 70)],
        "the stock does not wait for the index"
    );
    listing.rebuild_index();
    assert_eq!(
        published(),
        [("서울 종로구".to_owned(), 70), ("부산 중구".to_owned(), 70)]
    );
}

#[test]
fn more_changes_than_a_batch_holds_are_a_reset() {
    for (count, is_published) in [
        (limits::DELTA_BATCH_MAX, true),
        (limits::DELTA_BATCH_MAX + 1, false),
    ] {
        let listing = &app(many(count)).snapshot.listing;
        assert_eq!(listing.take_changes().is_some(), is_published);
        assert!(listing.take_changes().unwrap().is_empty());
    }
}

#[test]
fn the_list_is_complete_and_the_gateway_ready_only_with_an_index_of_all_sites() {
    let app = empty_app(false);
    publish(&app, 1, masks_and_soap());
    let mut start = Start::Connecting;
    let map = app.directory.view().unwrap();
    let mut has_sites = |later| start.has_sites(&map, &app.snapshot, app.env.monotonic() + later);

    assert!(!has_sites(Duration::ZERO));
    app.snapshot.apply(&frame(1, true, many(3)));
    assert!(!app.freshness().is_complete());
    assert!(!has_sites(limits::SITES_SILENCE_MAX * 9));
    app.snapshot.listing.rebuild_index();
    assert!(app.freshness().is_complete());
    assert!(has_sites(Duration::ZERO));

    app.snapshot.apply(&frame(2, true, many(4)));
    assert!(app.freshness().is_complete(), "an import is no outage");
    assert!(has_sites(Duration::ZERO));
}

#[test]
fn a_shard_that_is_down_delays_the_start_only_briefly() {
    let directory = app(Vec::new()).directory.clone();
    let snapshot = Snapshot::new(Env::system(), Audience::Terminals);
    let mut start = Start::Connecting;
    let map = directory.view().unwrap();
    let mut has_sites = |now| start.has_sites(&map, &snapshot, now);
    assert!(!has_sites(Duration::ZERO));
    assert!(has_sites(limits::SITES_SILENCE_MAX));
}

#[test]
fn rows_are_rendered_again_page_by_page() {
    let app = app(many(2 * limits::SITES_AT_ONCE_MAX + 1));
    let index = app.snapshot.index();
    let row = |at: usize| index.sites[at].state().legacy_row.clone();
    let (second_page, last) = (limits::SITES_AT_ONCE_MAX, index.sites.len() - 1);
    let before = [second_page, last].map(row);
    let soap = Shown {
        product: Some(product("soap")),
        ..app.snapshot.shown()
    };

    let mut rest = app
        .snapshot
        .show(soap, Scales::of(&app.directory.view().unwrap()));
    assert_eq!([second_page, last].map(row), before);
    while let Some(unrendered) = rest {
        rest = app.snapshot.render_more(unrendered);
    }
    assert!(row(second_page) != before[0] && row(last) != before[1]);
}

#[tokio::test]
async fn a_gateway_for_terminals_lists_all_sites_in_pages_and_keeps_nothing_for_the_public() {
    let snapshot = Snapshot::new(Env::system(), Audience::Terminals);
    let sites = many(limits::SITES_AT_ONCE_MAX + 1);
    snapshot.apply(&frame(1, true, sites.iter().rev().cloned().collect()));
    assert!(!snapshot.listing.is_outdated() && !snapshot.are_all_suspended());

    let pages: Vec<_> = Arc::new(snapshot).pages().collect().await;
    assert_eq!(
        Vec::from_iter(pages.iter().map(Vec::len)),
        [limits::SITES_AT_ONCE_MAX, 1]
    );
    for (listed, site) in pages.iter().flatten().zip(&sites) {
        let state = listed.state();
        assert_eq!(listed.profile, site.profile);
        assert_eq!(state.is_sold_out(|_| Some(Default::default())), Some(false));
        assert!(state.products().is_empty() && state.legacy_row.is_empty());
    }
}

#[test]
fn every_page_has_the_total_with_a_filter_and_without() {
    let app = app(many(25));
    for filter in ["", "&in_stock=1", "&address=서울+중구"] {
        for (page, rows) in [(1, 10), (3, 5), (4, 0)] {
            let answer = list(&app, &format!("per_page=10&page={page}{filter}"));
            let sites = answer["sites"].as_array().unwrap();
            assert_eq!(
                (answer["total"].as_u64(), sites.len()),
                (Some(25), rows),
                "{filter}"
            );
            assert!(rows == 0 || sites[0]["code"] == format!("{:05}", 10 * (page - 1)));
        }
    }
}
