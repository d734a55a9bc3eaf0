#![allow(clippy::unwrap_used, reason = "tests")]

use std::{fs, path::Path, sync::Arc};

use http::StatusCode;
use quorate_gateway_http::headers;
use quorate_proto::site::SiteState;

use super::*;
use crate::tests::{app, assert_has, at, change_at, header, shop, site, stock, text};

const NEAR: &str = "near=37.513,126.942";

/// Two shops with stock, one without, on a street in Seoul; and two quarters with the same name elsewhere.
fn shops() -> Arc<App> {
    let address = "서울특별시 동작구 노량진로 152 (노량진동)";
    let mut few = shop("1", address, (37.5134, 126.9427), 12);
    few.profile.name = "<b>메디팜</b>약국".into();
    few.notice = "13:00부터 & 선착순".into();
    let sold_out = "서울 동작구 노량진로 166 (노량진동)";
    let donghae = "강원도 동해시 한섬로 10 (중앙동)";
    let busan = "부산광역시 중구 중앙대로 20 (중앙동)";
    let app = app(vec![
        few,
        second_shop(104),
        shop("3", sold_out, (37.5133, 126.9447), 0),
        shop("4", donghae, (37.5247, 129.1143), 50),
        shop("5", busan, (35.1037, 129.0361), 50),
    ]);
    change_at(&app, at_time(), []);
    app
}

fn second_shop(masks: u64) -> SiteState {
    let address = "서울 동작구 노량진로 155 (노량진동)";
    shop("2", address, (37.5139, 126.9432), masks)
}

/// A minute after the last change of every site's stock.
fn at_time() -> i64 {
    at("2020-03-10T21:31:00")
}

fn get(app: &App, path: &str, query: &str) -> Answer {
    answer(app, path, Some(query), &headers(&[])).unwrap()
}

fn page(app: &App, query: &str) -> String {
    text(get(app, "/", query))
}

#[test]
fn the_answer_is_in_the_page() {
    let app = shops();
    let page = page(&app, NEAR);
    assert_has(
        &page,
        &[
            "가까운 <b>2곳</b>에 있습니다",
            "걸어서 3분",
            "노량진로 155",
            "11:36 들어옴",
            "지금 없는 곳 1곳 보기",
            "<strong>판매하지 않습니다</strong>",
            "21:31 확인",
        ],
    );
    assert!(!page.contains("약국 3"), "it has no stock");
    assert!(self::page(&app, &format!("{NEAR}&all=1")).contains("약국 3"));
}

#[test]
fn texts_of_sites_are_no_markup() {
    let page = page(&shops(), NEAR);
    assert!(page.contains("&#60;b&#62;메디팜") && !page.contains("<b>메디팜"));
    assert!(page.contains("13:00부터 &#38; 선착순"));
}

#[test]
fn the_english_page_has_latin_addresses_and_links_to_the_korean_one() {
    let page = page(&shops(), &format!("{NEAR}&lang=en"));
    assert_has(
        &page,
        &[
            "<html lang=\"en\">",
            "In stock at <b>2 places</b> nearby",
            "Noryangjin-ro 155",
            "hreflang=\"ko\" href=\"/?near=37.513%2C126.942\"",
            "name=\"lang\" value=\"en\"",
        ],
    );
}

#[test]
fn a_search_leads_to_a_place_or_asks_which() {
    let app = shops();
    assert!(page(&app, "q=노량진").contains("<b>2곳</b>"));
    let which = page(&app, "q=중앙동");
    assert!(which.contains("강원도 동해시 중앙동") && which.contains("부산광역시 중구 중앙동"));
    assert!(page(&app, "q=없는곳").contains("찾지 못했습니다"));
    let regions = page(&app, "");
    assert!(regions.contains("서울특별시") && !regions.contains("경기도"));
    assert!(page(&app, "near=me").contains(" autofocus"));
}

#[test]
fn without_stock_nearby_the_nearest_is_named() {
    let page = page(&shops(), "near=37.53,126.942");
    assert!(
        page.contains("1 km 안에는 없습니다. 가장 가까운 곳은 <b>1.8 km</b>"),
        "{page}"
    );
}

#[test]
fn stock_that_is_old_or_was_never_reported_is_not_called_none() {
    let app = shops();
    change_at(&app, at("2020-03-12T09:00:00"), []);
    let after_a_day = page(&app, &format!("{NEAR}&lang=en"));
    assert_has(
        &after_a_day,
        &[
            "Last reported in stock at <b>2 places</b>",
            "Last report 10 Mar: Plenty",
            ">100?<",
            "Show 1 not known",
        ],
    );
    let never = page(&app, &format!("{NEAR}&lang=en&product=soap"));
    assert!(
        never.contains("Stock is not known at <b>3 places</b>"),
        "{never}"
    );
    assert!(never.contains("Show 3 not known") && !never.contains("none left"));
}

#[test]
fn a_shop_without_coordinates_is_listed_for_its_town_and_its_district() {
    let village = "경기도 평택시 서탄면 보기로 1";
    let app = app(vec![
        site("1", village, None, Some(stock(300, 0))),
        shop("2", "경기도 평택시 비전동 2", (36.99, 127.11), 0),
    ]);
    change_at(&app, at_time(), []);
    for (query, heading) in [
        ("q=서탄면", "In stock at <b>1 place</b>"),
        ("near=36.99,127.11", "in this district"),
    ] {
        let page = page(&app, &format!("{query}&lang=en"));
        assert_has(&page, &[heading, "약국 1", "Not on the map"]);
    }
}

#[test]
fn the_page_names_its_place_and_product_and_offers_the_others() {
    let app = shops();
    let guessed = page(&app, "q=노랑진");
    assert_has(
        &guessed,
        &[
            "서울특별시 동작구 노량진동</p>",
            "찾지 못했습니다: 노랑진",
            "<b>mask</b></span>",
        ],
    );
    assert!(page(&app, "").contains("href=\"/?product=soap\""));
}

#[test]
fn a_region_without_districts_is_on_the_first_page() {
    let app = app(vec![site("1", "세종 한누리대로 13", None, None)]);
    assert!(page(&app, "").contains("세종특별자치시"));
    assert!(page(&app, "q=세종특별자치시&all=1").contains("약국 1"));
}

#[test]
fn other_sites_may_show_the_list_and_nothing_else() {
    let app = shops();
    let policy = |path| header(&get(&app, path, NEAR), "content-security-policy");
    assert!(policy("/embed").contains("frame-ancestors *;"));
    for path in ["/", "/api"] {
        assert!(policy(path).contains("frame-ancestors 'none';"), "{path}");
    }
    let list = text(get(&app, "/embed", NEAR));
    assert!(list.contains("약국 2") && !list.contains("<form"));
}

#[test]
fn an_unchanged_page_is_not_sent_again() {
    let app = shops();
    let tag = header(&get(&app, "/", NEAR), "etag");
    let again = || answer(&app, "/", Some(NEAR), &headers(&[("if-none-match", &tag)])).unwrap();
    assert_eq!(again().status, StatusCode::NOT_MODIFIED);
    change_at(&app, at_time(), [second_shop(92)]);
    assert_eq!(again().status, StatusCode::OK);
}

#[test]
fn a_page_that_is_open_gets_only_its_answer() {
    let app = shops();
    for path in ["/", "/embed"] {
        let answer = text(get(&app, path, &format!("{NEAR}&part=answer")));
        assert!(answer.starts_with("<div id=\"answer\">") && answer.ends_with("</div>"));
        assert!(text(get(&app, path, NEAR)).contains(&answer), "{answer}");
    }
}

#[test]
fn other_tiles_are_allowed_and_named() {
    let tiles = MapTiles {
        url: "https://tiles.example.org:8443/a/{z}/{x}/{y}.png".to_owned(),
        source: "© Example".to_owned(),
    };
    assert_eq!(tiles.origin(), "https://tiles.example.org:8443");
    let ours = MapTiles {
        url: "/map/{z}/{x}/{y}.svg".to_owned(),
        ..tiles
    };
    assert_eq!(ours.origin(), "");
}

/// Writes the pages to a directory, to be looked at: `PAGES=/tmp/pages cargo test --release -p quorate-gateway pages`.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the directory is for this test only"
)]
fn sample_pages_can_be_written() {
    let app = shops();
    let pages = [
        ("near", NEAR.to_owned()),
        ("english", format!("{NEAR}&lang=en")),
        ("which", "q=중앙동".to_owned()),
        ("start", String::new()),
    ];
    for (name, query) in pages {
        let page = page(&app, &query);
        assert!(page.trim_end().ends_with("</html>"), "{name} is cut off");
        if let Some(directory) = std::env::var_os("PAGES") {
            fs::write(
                Path::new(&directory).join(name).with_extension("html"),
                page,
            )
            .unwrap();
        }
    }
}
