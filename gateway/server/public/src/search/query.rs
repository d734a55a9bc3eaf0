//! What a visitor has typed, without the words that name no place.

use quorate_gateway_view::sites::spelling;
use quorate_proto::ids::SiteType;

use crate::limits;

/// The words of a search.
pub(super) struct Query<'a> {
    pub(super) typed: &'a str,
    /// In the form of [`spelling::words`].
    pub(super) words: Vec<String>,
    /// The kind of site that it asks for: 동작구 우체국.
    pub(super) kind: Option<SiteType>,
}

/// Words for a kind of site, and its code.
const KINDS: [(&str, &[&str]); 3] = [
    ("01", &["약국", "pharmacy", "pharmacies", "drugstore"]),
    ("02", &["우체국", "post", "office"]),
    ("03", &["농협", "하나로마트", "마트", "nonghyup", "mart"]),
];

/// Words that people add to the name of a place.
const FILLERS: [&str; 16] = [
    "근처",
    "주변",
    "부근",
    "앞",
    "판매처",
    "재고",
    "마스크",
    "공적마스크",
    "near",
    "in",
    "mask",
    "masks",
    "city",
    "district",
    "province",
    "korea",
];

/// "Station" at the end of a Korean name, and in Latin letters.
const STATION_ENDS: [&str; 2] = ["역", "yeok"];
/// "Station" as a word of its own.
const STATION_WORDS: [&str; 5] = ["역", "yeok", "station", "stn", "sta"];

impl<'a> Query<'a> {
    pub(super) fn new(typed: &'a str) -> Query<'a> {
        let mut words: Vec<String> = Vec::new();
        for word in spelling::words(typed) {
            match words.last_mut() {
                Some(name) if STATION_WORDS.contains(&&*word) => *name = station(name),
                _ => words.push(word),
            }
        }
        let kind = words.iter().find_map(|word| kind(word));
        if !words.iter().all(|word| is_filler(word)) {
            words.retain(|word| !is_filler(word));
        }
        words.truncate(limits::SEARCH_WORDS_MAX);
        Query { typed, words, kind }
    }
}

/// Whether a word says nothing about the place.
pub(super) fn is_filler(word: &str) -> bool {
    FILLERS.contains(&word) || kind(word).is_some()
}

fn kind(word: &str) -> Option<SiteType> {
    let (code, _) = KINDS.iter().find(|(_, words)| words.contains(&word))?;
    SiteType::parse(code).ok()
}

/// The station that is named after a place.
pub(super) fn station(place: &str) -> String {
    format!("{place}{}", STATION_ENDS[usize::from(place.is_ascii())])
}

/// The place after which a station is named; `None`: the word names no station.
pub(super) fn place_of_station(word: &str) -> Option<&str> {
    STATION_ENDS.iter().find_map(|end| word.strip_suffix(end))
}
