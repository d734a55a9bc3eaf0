#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;

use quorate_gateway_http::headers;
use quorate_proto::site::SiteState;
use serde_json::{Value, json};

use super::{super::app::App, *};
use crate::tests::{app, change, header, json, site, stock, text};

fn sites_with_stock() -> Arc<App> {
    let address = "서울 강남구 논현로 2 (논현동)";
    let far = site("FAR", address, Some((37.51, 127.03)), None);
    app(vec![near(40), far, nowhere(500)])
}

fn near(masks: u64) -> SiteState {
    let place = Some((37.566, 126.978));
    site("NEAR", "서울 중구 을지로 1", place, Some(stock(masks, 4)))
}

fn nowhere(masks: u64) -> SiteState {
    let address = "경북 포항시 북구 \"장성동\", 1층";
    site("NOWHERE", address, None, Some(stock(masks, 0)))
}

fn get(app: &App, query: &str) -> Value {
    let answer = sites::answer(app, Some(query), &headers(&[])).unwrap();
    assert_eq!(answer.status, StatusCode::OK, "{query}");
    json(answer)
}

fn codes(answer: &Value) -> Vec<&str> {
    let sites = answer["sites"].as_array().unwrap();
    sites
        .iter()
        .map(|site| site["code"].as_str().unwrap())
        .collect()
}

/// Clients depend on names and types. Fields may only be added.
#[test]
fn a_row_has_all_fields() {
    let app = sites_with_stock();
    let answer = get(&app, "near=37.5665,126.978&radius_m=1000");
    assert_eq!(
        answer["sites"],
        json!([{
            "code": "NEAR", "name": "약국 NEAR", "type": "01", "address": "서울 중구 을지로 1",
            "region": "서울특별시", "latitude": 37.566, "longitude": 126.978, "product": "mask",
            "level": "some", "available": 30, "held": 0, "sales_stopped": false, "suspended": false,
            "notice": null, "updated_at": "2020-03-10T21:00:00.000+09:00",
            "received_at": "2020-03-10T11:36:00.000+09:00", "last_sale_at": "2020-03-10T21:00:00.000+09:00",
            "distance_m": 55.6,
        }])
    );
    assert_eq!((&answer["total"], &answer["page"]), (&1.into(), &1.into()));
    assert_eq!(answer["complete"], true);
    assert!(answer["lag_ms"].as_u64().unwrap() < 60_000);
    assert!(answer["as_of"].as_str().unwrap().ends_with("+09:00"));
    let silent = &get(&app, "address=서울 강남구")["sites"][0];
    for name in ["level", "available", "held", "received_at"] {
        assert_eq!(silent[name], Value::Null, "{name}");
    }
}

#[test]
fn parameters_can_be_combined() {
    let app = sites_with_stock();
    let cases: [(&str, &[&str]); 8] = [
        ("", &["FAR", "NEAR", "NOWHERE"]),
        ("near=37.5665,126.978&radius_m=50000", &["NEAR", "FAR"]),
        (
            "near=37.5665,126.978&radius_m=50000&address=강남구",
            &["FAR"],
        ),
        ("bbox=126.9,37.5,127,37.6", &["NEAR"]),
        ("type=02", &[]),
        ("address=경상북도 포항시 북구", &["NOWHERE"]),
        ("in_stock=1", &["NEAR", "NOWHERE"]),
        ("q=논현동", &["FAR"]),
    ];
    for (query, expected) in cases {
        assert_eq!(codes(&get(&app, query)), expected, "{query}");
    }

    let second = get(&app, "per_page=2&page=2");
    assert_eq!(codes(&second), ["NOWHERE"]);
    assert_eq!(second["total"], 3);
    assert_eq!(get(&app, "product=soap")["sites"][0]["product"], "soap");
}

#[test]
fn errors_name_the_parameter() {
    let app = sites_with_stock();
    for (query, parameter) in [
        ("near=1", "near"),
        ("product=bread", "product"),
        ("x=1", "x"),
    ] {
        let answer = sites::answer(&app, Some(query), &headers(&[])).unwrap_or_else(Answer::from);
        assert_eq!(answer.status, StatusCode::BAD_REQUEST);
        assert_eq!(answer.headers["content-type"], PROBLEM);
        let problem = json(answer);
        assert_eq!(problem["parameter"], parameter);
        assert_eq!(problem["status"], 400);
    }
}

#[test]
fn the_entity_tag_changes_with_a_listed_site_only() {
    let app = sites_with_stock();
    let query = Some("near=37.5665,126.978");
    let tag_of = |answer: &Answer| header(answer, "etag");
    let tag = tag_of(&sites::answer(&app, query, &headers(&[])).unwrap());
    let again = || sites::answer(&app, query, &headers(&[("if-none-match", &tag)])).unwrap();
    let unchanged = again();
    assert_eq!(unchanged.status, StatusCode::NOT_MODIFIED);
    assert!(unchanged.body.is_empty());
    assert_eq!(tag_of(&unchanged), tag);
    // A site that is not listed.
    change(&app, [nowhere(499)]);
    assert_eq!(again().status, StatusCode::NOT_MODIFIED);
    change(&app, [near(33)]);
    let changed = again();
    assert_eq!(changed.status, StatusCode::OK);
    assert_ne!(tag_of(&changed), tag);
    let other_format =
        sites::answer(&app, Some("near=37.5665,126.978&format=csv"), &headers(&[])).unwrap();
    assert_ne!(tag_of(&other_format), tag_of(&changed));
}

#[test]
fn geo_json_and_csv_have_the_same_rows() {
    let app = sites_with_stock();
    let answer =
        sites::answer(&app, None, &headers(&[("accept", "application/geo+json")])).unwrap();
    assert_eq!(answer.headers["content-type"], "application/geo+json");
    let geo = json(answer);
    assert_eq!(geo["type"], "FeatureCollection");
    assert_eq!(
        geo["features"][1]["geometry"]["coordinates"],
        json!([126.978, 37.566])
    );
    assert_eq!(geo["features"][1]["properties"]["available"], 30);
    assert_eq!(geo["features"][2]["geometry"], Value::Null);

    let csv = text(sites::answer(&app, Some("format=csv"), &headers(&[])).unwrap());
    let lines: Vec<&str> = csv.split("\r\n").collect();
    assert!(
        lines[0]
            .starts_with("\u{feff}code,name,type,address,region,latitude,longitude,product,level")
    );
    assert_eq!(
        lines[2],
        "NEAR,약국 NEAR,01,서울 중구 을지로 1,서울특별시,37.566,126.978,mask,some,30,0,false,false,,\
         2020-03-10T21:00:00.000+09:00,2020-03-10T11:36:00.000+09:00,2020-03-10T21:00:00.000+09:00,"
    );
    assert!(lines[3].contains("\"경북 포항시 북구 \"\"장성동\"\", 1층\""));
    assert_eq!((lines.len(), lines[4]), (5, ""));
}

/// People open the list with a spreadsheet program, and sites write their notices.
#[test]
fn csv_has_no_formulas() {
    let mut shop = site("1", "서울 중구 을지로 1", None, None);
    shop.notice = "=HYPERLINK(\"https://example.org\")".into();
    let csv = text(sites::answer(&app(vec![shop]), Some("format=csv"), &headers(&[])).unwrap());
    let notice = ",\"'=HYPERLINK(\"\"https://example.org\"\")\",";
    assert!(csv.contains(notice), "{csv}");
}

#[test]
fn a_site_lists_all_its_products() {
    let app = sites_with_stock();
    let answer = site::answer(&app, "NEAR", None, &headers(&[])).unwrap();
    let site = json(answer);
    assert_eq!(site["available"], 30);
    assert_eq!(site["products"][0]["product"], "mask");
    for code in ["NONE", "", "%00", "NEAR/x"] {
        let answer = super::site::answer(&app, code, None, &headers(&[])).unwrap();
        assert_eq!(answer.status, StatusCode::NOT_FOUND, "{code}");
    }
}

#[test]
fn the_status_counts_sites_and_shards() {
    let app = sites_with_stock();
    let status = json(status::answer(&app, None).unwrap());
    assert_eq!(
        (&status["sites"], &status["shards"]),
        (&3.into(), &1.into())
    );
    assert_eq!(status["shards_complete"], 1);
    assert_eq!(status["feeds"][0]["complete"], true);
    assert_eq!(status["product"], "mask");
    let wrong = super::status::answer(&app, Some("x=1")).unwrap_or_else(Answer::from);
    assert_eq!(wrong.status, StatusCode::BAD_REQUEST);
}

#[test]
fn a_search_says_what_it_chose_and_lists_sites_without_coordinates() {
    let app = sites_with_stock();
    let place = json!({"name": "서울특별시 강남구 논현동", "guessed": true, "rough": false, "alternatives": []});
    assert_eq!(get(&app, "q=논헌동")["place"], place);
    assert_eq!(codes(&get(&app, "q=장성동")), ["NOWHERE"]);
}

#[test]
fn answers_name_their_program_and_a_request_can_choose_it() {
    let app = sites_with_stock();
    let programs = json(programs::answer(&app, None).unwrap());
    assert_eq!(programs["programs"][0]["products"][1]["id"], "soap");
    let query = "program=kr&product=soap";
    let site = json(site::answer(&app, "NEAR", Some(query), &headers(&[])).unwrap());
    for answer in [
        get(&app, query),
        json(today::answer(&app, Some(query)).unwrap()),
        site,
    ] {
        assert_eq!([&answer["program"], &answer["product"]], ["kr", "soap"]);
    }
    for (query, parameter) in [
        ("program=tw", "program"),
        ("program=kr&product=oil", "product"),
    ] {
        assert_eq!(
            json(today::answer(&app, Some(query)).unwrap_or_else(Answer::from))["parameter"],
            parameter
        );
    }
}
