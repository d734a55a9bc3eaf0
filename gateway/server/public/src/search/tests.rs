#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::{Arc, LazyLock};

use super::*;
use crate::{
    app::App,
    tests::{app, site},
};

/// Address, name, coordinates, and how many such sites there are.
type Sites = (&'static str, &'static str, Option<(f64, f64)>, usize);

#[rustfmt::skip]
const SITES: [Sites; 20] = [
    ("서울특별시 동작구 노량진로 152 (노량진동)", "보기약국", Some((37.5134, 126.9427)), 2),
    ("서울특별시 동작구 노량진로 110 (노량진동)", "예시약국", Some((37.5132, 126.9380)), 1),
    ("서울 강남구 강남대로 396 (역삼동)", "강남역큰약국", Some((37.4979, 127.0276)), 1),
    ("서울 강남구 압구정로 100 (압구정동, 보기타워)", "보기약국", Some((37.5270, 127.0286)), 4),
    ("경상남도 진주시 보기로 1 (강남동)", "강남약국", Some((35.18, 128.09)), 1),
    ("서울특별시 중구 보기길 1 (명동1가)", "보기약국", Some((37.5639, 126.9849)), 1),
    ("서울특별시 중구 보기길 2 (명동2가)", "보기약국", Some((37.5637, 126.9852)), 1),
    ("충북 제천시 보기로 1 (명동)", "보기약국", Some((37.13, 128.2)), 1),
    ("강원도 동해시 한섬로 10 (중앙동)", "보기약국", Some((37.5247, 129.1143)), 1),
    ("부산광역시 중구 중앙대로 20 (중앙동)", "보기약국", Some((35.1037, 129.0361)), 1),
    ("부산광역시 해운대구 보기로 1 (우동)", "보기약국", Some((35.16, 129.16)), 2),
    ("경기도 오산시 보기로 1 (부산동)", "보기약국", Some((37.15, 127.08)), 1),
    ("경기도 평택시 서탄면 보기로 1226", "들녘약국", None, 1),
    ("경기도 평택시 보기로 1 (비전동)", "보기약국", Some((36.99, 127.11)), 1),
    ("세종특별자치시 보기로 1", "보기약국", Some((36.5, 127.26)), 1),
    ("서울특별시 마포구 보기로 1 (서교동)", "홍대보기약국", Some((37.554, 126.922)), 1),
    ("Av. Ejemplo 340, Jesús María, Lima", "Bodega El Sol", Some((-12.0745, -77.0462)), 1),
    ("Calle Prueba 9, Miraflores, Lima", "Minimarket Ñandú", Some((-12.121, -77.03)), 1),
    ("臺北市大安區範例路100號", "範例藥局", Some((25.033, 121.543)), 1),
    // 대전 서구 낱자동, as macOS saves it.
    ("\u{1103}\u{1162}\u{110c}\u{1165}\u{11ab} 서구 \u{1102}\u{1161}\u{11c0}자동", "보기약국", Some((36.35, 127.38)), 1),
];

static APP: LazyLock<Arc<App>> = LazyLock::new(|| {
    let each = SITES.iter().flat_map(|it| std::iter::repeat_n(it, it.3));
    let sites = each.enumerate().map(|(code, (address, name, place, _))| {
        let mut site = site(&code.to_string(), address, *place, None);
        site.profile.name = (*name).to_owned();
        site
    });
    app(sites.collect())
});

fn found(query: &str) -> Found {
    let landmark = Landmark {
        name: "노량진역".to_owned(),
        coordinates: Coordinates::new(37.5141, 126.9417).unwrap(),
    };
    find(&APP.snapshot.index(), &[landmark.into()], query)
}

fn assert_chosen(is_guess: bool, cases: &[(&str, &[&str])]) {
    for (name, queries) in cases {
        for query in *queries {
            let found = found(query);
            let chosen = found.chosen.as_ref().map(|it| &*it.name);
            assert_eq!(
                (chosen, found.is_guess),
                (Some(*name), is_guess),
                "{query}: {found:?}"
            );
        }
    }
}

#[test]
#[rustfmt::skip]
fn a_place_is_found_as_people_call_it() {
    assert_chosen(false, &[
        ("서울특별시 동작구 노량진동", &[
            "노량진동", "노량진", "  서울 동작구  노량진동 ", "노량진1동", "노 량진", "노량진 약국", "노량진동약국", "노량진 마스크",
            "Noryangjin", "NORYANGJIN-DONG", "noryangjin dong", "Noryangjin, Seoul", "Noryangjin pharmacy", "\u{1102}\u{1169}량진",
        ]),
        ("서울특별시 동작구", &["서울동작구", "서울시 동작", "동작구 우체국"]),
        ("서울특별시 동작구 노량진로 110", &["노량진로 110", "노량진로１１０", "Noryangjin-ro 110"]),
        ("노량진역", &["노량진역", "노량진 역", "Noryangjin Station"]),
        ("서울특별시 강남구", &["강남", "Gangnam", "Kangnam", "Gangnam-gu"]),
        ("서울특별시 강남구 강남역", &["강남역"]),
        ("서울특별시 강남구 보기타워", &["보기타워"]),
        ("서울특별시 중구 명동", &["명동", "Myeongdong"]),
        ("부산광역시 해운대구", &["부산해운대", "Haeundae"]),
        ("부산광역시 중구 중앙동", &["부산 중앙동"]),
        ("세종특별자치시", &["세종", "Sejong"]),
        ("경상남도 진주시 강남약국", &["강남약국", "진주 강남약국", "강남약국 진주"]),
        ("서울특별시 마포구 홍대보기약국", &["홍대", "Hongdae"]),
        ("대전광역시 서구 낱자동", &["낱자동", "대전 서구 낱자동"]),
        ("Bodega El Sol, Jesús María, Lima", &["Bodega El Sol", "bodega elsol", "el sol"]),
        ("Jesús María, Lima", &["jesus maria", "Jesús María"]),
        ("Miraflores, Lima", &["miraflores"]),
        ("台北市", &["台北市"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn a_corrected_or_shortened_query_is_a_guess() {
    assert_chosen(true, &[
        ("서울특별시 동작구 노량진동", &["노랑진", "노량짐동", "ㄴㄹㅈ", "shfidwls", "Noryangjn", "서울 노랑진", "노량진 없는가게"]),
        ("서울특별시 강남구 압구정동", &["압구정역", "Apgujeong Station"]),
    ]);
}

#[test]
fn the_smaller_places_of_a_name_are_offered() {
    assert_eq!(found("Gangnam").alternatives, ["경상남도 진주시 강남동"]);
    assert_eq!(found("명동").alternatives, ["충청북도 제천시 명동"]);
}

#[test]
fn a_region_or_a_name_of_equal_places_asks_which() {
    let busan = [
        "부산광역시 중구",
        "부산광역시 해운대구",
        "경기도 오산시 부산동",
    ];
    for (query, names) in [
        (
            "중앙동",
            &["강원도 동해시 중앙동", "부산광역시 중구 중앙동"][..],
        ),
        ("부산", &busan),
        ("Busan", &busan),
        ("Pusan", &busan),
    ] {
        let found = found(query);
        assert_eq!(found.chosen, None, "{query}");
        assert_eq!(found.alternatives, names, "{query}");
        for name in names {
            assert_chosen(false, &[(name, &[name])]);
        }
    }
}

#[test]
fn a_shop_without_coordinates_is_found_by_name_and_by_town() {
    for (query, named) in [("평택시 들녘약국", 1), ("평택시 서탄면", 0)] {
        let chosen = found(query).chosen.unwrap();
        assert_eq!((chosen.unlocated.len(), chosen.named.len()), (1, named));
        assert!(chosen.is_rough, "{query}");
    }
}

#[test]
fn what_nobody_knows_is_not_found() {
    for query in [
        "",
        " ",
        "없는곳",
        "Atlantis",
        "서울대보기",
        "152",
        "%",
        "-",
        &"가".repeat(85),
    ] {
        let found = found(query);
        assert_eq!(found.chosen, None, "{query}");
        assert!(found.alternatives.is_empty(), "{query}");
    }
}
