//! Invented sites in the shape of India's ration shops, and what the public asks about them.

use std::{fmt::Write as _, ops::Range};

use quorate_proto::ids::SiteCode;

const DISTRICTS: u64 = 720;
const VILLAGES_PER_DISTRICT: u64 = 70;

pub(crate) fn code(number: u64) -> SiteCode {
    SiteCode::parse(&(20_000_000 + number).to_string()).expect("digits are a code")
}

/// A file for `admin sites import`.
pub(crate) fn csv(numbers: Range<u64>, street: &str) -> String {
    let mut text = "code,name,type,addr,latitude,longitude\n".to_owned();
    for number in numbers {
        let (code, town, (latitude, longitude)) = (code(number), town(number), place(number));
        let state = number % DISTRICTS / 20;
        let _ = writeln!(
            text,
            "{code},Shop {number},01,\"{} {street}, {town}, State {state}\",{latitude:.5},{longitude:.5}",
            1 + number % 97
        );
    }
    text
}

/// The path of the request with this number. One in ten reads every site.
pub(crate) fn request(number: u64, sites: u64) -> String {
    let site = number * 7919 % sites;
    let (latitude, longitude) = place(site);
    match number % 20 {
        0 => format!("/v1/sites?q=Shop+{site}"),
        10 => "/v1/sites?in_stock=true".to_owned(),
        1 | 11 => format!("/v1/sites?page={}", 1 + site / 100),
        2 | 12 => format!("/?q={}", town(site)),
        3..6 | 13..16 => format!("/v1/sites/{}", code(site)),
        _ => format!("/v1/sites?near={latitude:.4},{longitude:.4}"),
    }
}

fn village(number: u64) -> u64 {
    number / DISTRICTS % VILLAGES_PER_DISTRICT
}

/// In letters, because a long number in an address is taken for a postal code.
fn town(number: u64) -> String {
    let town = number % DISTRICTS * VILLAGES_PER_DISTRICT + village(number);
    let digits = format!("{town:05}").into_bytes().into_iter();
    let name = String::from_iter(digits.map(|digit| char::from(digit - b'0' + b'a')));
    format!("Nagar{name}")
}

/// The sites of a village are within a kilometre of each other.
fn place(number: u64) -> (f64, f64) {
    let (state, district) = (number % DISTRICTS / 20, number % 20);
    let village = village(number);
    let scatter = |prime: u64| (number * prime % 1000) as f64 / 100_000.0;
    let latitude =
        (state / 6) as f64 * 3.5 + (district / 4) as f64 * 0.7 + (village / 7) as f64 * 0.07;
    let longitude =
        (state % 6) as f64 * 2.8 + (district % 4) as f64 * 0.7 + (village % 7) as f64 * 0.1;
    (
        9.0 + latitude + scatter(617),
        72.0 + longitude + scatter(389),
    )
}
