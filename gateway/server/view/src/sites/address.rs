//! Finds sites by the parts of their addresses: province, city or district, village or quarter, street.
//!
//! Addresses are typed by hand: the province has a short name or is missing, spaces are missing, and the quarter often
//! follows the street in parentheses. Addresses and queries are therefore split into words in the same way, and the
//! order of words does not matter. If an address names no province, that of other addresses in the same city is used if
//! they agree, otherwise that of the nearest site. Misspelled words are not corrected.

use std::{
    borrow::Cow,
    cell::LazyCell,
    collections::{HashMap, HashSet},
};

use quorate_proto::{site::SiteProfile, text};

use super::spatial::SpatialIndex;
use crate::sites::region;

/// An index of sites by the parts of their addresses.
#[derive(Debug, Default)]
pub struct AddressIndex {
    /// Word → positions in the list of sites, ascending.
    sites: HashMap<Box<str>, Box<[u32]>>,
}

/// The addresses of all sites, split into words.
pub(super) struct Addresses<'a> {
    words: Vec<Words<'a>>,
    /// From the address, its city or the nearest site; empty if none of them has one.
    regions: Vec<&'static str>,
    known: HashSet<&'a str>,
}

/// An address as words: the region under its official name, and the rest.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Words<'a> {
    region: &'static str,
    pub(super) rest: Vec<&'a str>,
}

impl<'a> Addresses<'a> {
    pub(super) fn new(profiles: &[&'a SiteProfile]) -> Addresses<'a> {
        let words: Vec<Words<'_>> = profiles
            .iter()
            .map(|site| Words::of(&site.address))
            .collect();
        Addresses {
            regions: regions(profiles, &words),
            known: known_words(&words),
            words,
        }
    }

    /// By site: its region and its words.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&'static str, &Words<'a>)> {
        self.regions.iter().copied().zip(&self.words)
    }

    /// The parts of an address; see [`Words::parts`].
    pub(super) fn parts(&self, words: &Words<'a>) -> Vec<Cow<'a, str>> {
        words.parts(&self.known)
    }
}

/// Last characters of words that name a part of an address.
const PART_ENDS: [char; 10] = ['시', '군', '구', '읍', '면', '동', '리', '가', '로', '길'];
/// Of these, those of cities, counties and districts.
const DISTRICT_ENDS: [char; 3] = ['시', '군', '구'];

/// How far away the site may be whose region is assumed, metres.
const NEIGHBOUR_DISTANCE_M_MAX: f64 = 20_000.0;

impl AddressIndex {
    pub(super) fn new(addresses: &Addresses<'_>) -> AddressIndex {
        let mut sites: HashMap<Box<str>, Vec<u32>> = HashMap::new();
        for (number, (region, words)) in (0..).zip(addresses.iter()) {
            let mut all = addresses.parts(words);
            all.push(region.into());
            all.sort_unstable();
            all.dedup();
            for word in all.into_iter().filter(|word| !word.is_empty()) {
                match sites.get_mut(&*word) {
                    Some(numbers) => numbers.push(number),
                    None => drop(sites.insert(word.into(), vec![number])),
                }
            }
        }
        let sites = sites
            .into_iter()
            .map(|(word, numbers)| (word, numbers.into_boxed_slice()));
        AddressIndex {
            sites: sites.collect(),
        }
    }

    /// The sites whose address has every part that the query names, ascending. A query that names a province only finds
    /// nothing, as in 2020.
    pub fn find(&self, query: &str) -> Vec<u32> {
        let query = text::composed(query);
        let words = Words::of(&query);
        let is_narrow = !words.rest.is_empty() || region::is_undivided(words.region);
        if !is_narrow {
            return Vec::new();
        }
        let mut lists: Vec<&[u32]> = Vec::new();
        if !words.region.is_empty() {
            lists.push(self.list(words.region));
        }
        for word in words.rest {
            match self.look_up(word) {
                Some(found) => lists.extend(found),
                None => return Vec::new(),
            }
        }
        lists.sort_unstable_by_key(|list| list.len());
        let Some((first, others)) = lists.split_first() else {
            return Vec::new();
        };
        let in_all = |number: &&u32| others.iter().all(|list| list.binary_search(number).is_ok());
        first.iter().filter(in_all).copied().collect()
    }

    /// Every word that names a part of an address.
    pub(crate) fn words(&self) -> impl Iterator<Item = &str> {
        self.sites.keys().map(|word| &**word)
    }

    /// The sites whose address has exactly this part, ascending.
    pub(super) fn list(&self, word: &str) -> &[u32] {
        self.sites.get(word).map_or(&[], |sites| &**sites)
    }

    /// The lists for a word: its own, that of its full name, or, if a space is missing, those of its two parts.
    fn look_up(&self, word: &str) -> Option<Vec<&[u32]>> {
        let own = self.list(word);
        if !own.is_empty() {
            return Some(vec![own]);
        }
        if let Some(quarter) = legal_quarter(word) {
            let list = self.list(&quarter);
            return (!list.is_empty()).then(|| vec![list]);
        }
        // 경남 진주: the last syllable is missing.
        let full = DISTRICT_ENDS.iter().find_map(|end| {
            let list = self.list(&format!("{word}{end}"));
            (!list.is_empty()).then_some(list)
        });
        if let Some(list) = full {
            return Some(vec![list]);
        }
        let is_known = |word: &str| self.sites.contains_key(word);
        let (district, rest) = halves(word, is_known)?;
        Some(vec![self.list(district), self.list(rest)])
    }
}

impl<'a> Words<'a> {
    fn of(address: &'a str) -> Words<'a> {
        let is_between =
            |letter: char| letter.is_whitespace() || "()[]{}<>,./·;:\"'".contains(letter);
        let mut rest: Vec<&str> = address
            .split(is_between)
            .filter(|word| !word.is_empty())
            .collect();
        let named = rest.first().and_then(|first| region::split(first));
        let Some((region, remainder)) = named else {
            return Words { region: "", rest };
        };
        if remainder.is_empty() {
            rest.remove(0);
        } else {
            rest[0] = remainder;
        }
        // 서울 서울특별시 강남구: the region is named twice.
        if rest.first().is_some_and(|word| region::is_official(word)) {
            rest.remove(0);
        }
        Words { region, rest }
    }

    /// The words that name a part of the address. Words with a missing space are split. Quarters are also listed
    /// without their number: 논현1동 is part of 논현동.
    fn parts(&self, known: &HashSet<&str>) -> Vec<Cow<'a, str>> {
        let mut parts = Vec::new();
        for word in self.rest.iter().copied().filter(|word| is_part(word)) {
            let halves = halves(word, |word| known.contains(word));
            match halves.filter(|_| !known.contains(word)) {
                Some((district, rest)) => parts.extend([district.into(), rest.into()]),
                None => parts.push(word.into()),
            }
            parts.extend(legal_quarter(word).map(Cow::Owned));
        }
        parts
    }

    pub(super) fn district(&self) -> Option<&'a str> {
        let first = *self.rest.first()?;
        (is_part(first) && first.ends_with(DISTRICT_ENDS)).then_some(first)
    }
}

/// Whether a word can name a part of an address. Numbers and names of houses do not.
pub(super) fn is_part(word: &str) -> bool {
    let begins = word
        .chars()
        .next()
        .is_some_and(|first| ('가'..='힣').contains(&first));
    begins && word.chars().nth(1).is_some() && word.ends_with(PART_ENDS)
}

/// Words that occur often enough not to be typing errors.
fn known_words<'a>(words: &[Words<'a>]) -> HashSet<&'a str> {
    const OFTEN: u32 = 3;
    let mut counts: HashMap<&str, u32> = HashMap::new();
    for word in words.iter().flat_map(|words| &words.rest) {
        if is_part(word) {
            *counts.entry(word).or_default() += 1;
        }
    }
    let often = counts.into_iter().filter(|(_, count)| *count >= OFTEN);
    often.map(|(word, _)| word).collect()
}

/// Splits a word such as 수원시장안구 after a district, if both parts are known.
fn halves(word: &str, is_known: impl Fn(&str) -> bool) -> Option<(&str, &str)> {
    word.char_indices().skip(1).find_map(|(at, letter)| {
        if !DISTRICT_ENDS.contains(&letter) {
            return None;
        }
        let (district, rest) = word.split_at(at + letter.len_utf8());
        (is_known(district) && is_known(rest)).then_some((district, rest))
    })
}

/// 논현1동 → 논현동.
pub(super) fn legal_quarter(word: &str) -> Option<String> {
    let name = word.strip_suffix('동')?;
    let bare = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let is_numbered = bare.len() < name.len() && !bare.is_empty();
    is_numbered.then(|| format!("{}동", bare.trim_end_matches('제')))
}

/// The region of every site: from its address, its city or the nearest site; empty if none of them has one.
fn regions(profiles: &[&SiteProfile], words: &[Words<'_>]) -> Vec<&'static str> {
    let mut of_district: HashMap<&str, Option<&'static str>> = HashMap::new();
    for words in words.iter().filter(|words| !words.region.is_empty()) {
        if let Some(district) = words.district() {
            let region = of_district.entry(district).or_insert(Some(words.region));
            if *region != Some(words.region) {
                *region = None;
            }
        }
    }
    let by_district = |words: &Words<'_>| of_district.get(words.district()?).copied().flatten();
    // Outside Korea it is empty.
    let with_region = LazyCell::new(|| {
        let named = (0..).zip(profiles.iter().zip(words));
        let named = named.filter(|(_, (_, words))| !words.region.is_empty());
        SpatialIndex::new(named.filter_map(|(site, (it, _))| Some((site, it.coordinates?))))
    });
    let by_neighbour = |profile: &SiteProfile| {
        let nearest = with_region.nearest(profile.coordinates?, NEIGHBOUR_DISTANCE_M_MAX)?;
        Some(words[nearest as usize].region)
    };
    let region = |(profile, words): (&&SiteProfile, &Words<'_>)| match words.region {
        "" => by_district(words)
            .or_else(|| by_neighbour(profile))
            .unwrap_or(""),
        region => region,
    };
    profiles.iter().zip(words).map(region).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::{
        ids::{SiteCode, SiteType},
        site::{Coordinates, Region},
    };

    use super::*;

    /// Forms of addresses in the list of 2020.
    const ADDRESSES: [&str; 16] = [
        "서울특별시 용산구 우사단로4길 42-1, 1층 (보광동)",
        "서울 강남구 학동로 100 (논현동)",
        "서울시  강남구 논현1동 5 ",
        "경상북도 포항시 북구 장성동 1",
        "경북 포항시 남구 대이로 2(대잠동)",
        "포항시 북구 죽도동 3",
        "경기도 광주시 오포읍 4",
        "광주 북구 용봉동 5",
        "부산광역시 북구 덕천동 6",
        "전북김제시 요촌동 7",
        "전라북도 김제시 8",
        "경기도 수원시장안구 파장동 9",
        "경기도 수원시 장안구 정자동 10",
        "충남 홍성군 갈산면 상촌리 12-1,",
        "세종 한누리대로 13",
        "북구 번지 없는 길 14",
    ];

    fn index() -> AddressIndex {
        let profile = |(number, address): (usize, &&str)| SiteProfile {
            code: SiteCode::parse(&format!("{number}")).unwrap(),
            name: "약국".into(),
            address: (*address).into(),
            site_type: SiteType::PHARMACY,
            region: Region::new("").unwrap(),
            // The last one names no province; the nearest site is in Gwangju.
            coordinates: match number {
                7 => Coordinates::new(35.17, 126.91),
                15 => Coordinates::new(35.171, 126.911),
                _ => Coordinates::new(37.0, 128.0 + number as f64 / 100.0),
            },
        };
        // Often enough to count as known words.
        let again = |word: &'static str| [word; 3];
        let known = ["수원시", "장안구"].map(again).concat();
        let profiles: Vec<SiteProfile> = ADDRESSES
            .iter()
            .chain(&known)
            .enumerate()
            .map(profile)
            .collect();
        let profiles: Vec<&SiteProfile> = profiles.iter().collect();
        AddressIndex::new(&Addresses::new(&profiles))
    }

    #[test]
    fn untidy_addresses_are_found_by_their_parts() {
        let index = index();
        for (query, found) in [
            ("서울특별시 용산구", vec![0]),
            ("서울특별시 용산구 보광동", vec![0]),
            ("서울특별시   용산구  ( 보광동 )", vec![0]),
            ("서울특별시 강남구", vec![1, 2]),
            ("서울 강남구 논현동", vec![1, 2]),
            ("서울특별시강남구 논현동", vec![1, 2]),
            ("강남구 논현1동", vec![2]),
            ("강남구 논현2동", vec![1, 2]),
            ("서울 서울특별시 강남구", vec![1, 2]),
            ("경상북도 포항시 북구", vec![3, 5]),
            ("경북 포항시 남구 대잠동", vec![4]),
            ("경북 포항", vec![3, 4, 5]),
            ("경기도 광주시", vec![6]),
            ("광주광역시 북구", vec![7, 15]),
            ("부산 북구", vec![8]),
            ("전라북도 김제시", vec![9, 10]),
            ("전북 김제시 요촌동", vec![9]),
            ("경기 수원시 장안구 파장동", vec![11]),
            ("경기 수원시장안구 정자동", vec![12]),
            ("충청남도 홍성군 갈산면", vec![13]),
            ("충남 홍성군 갈산면 상촌리", vec![13]),
            ("세종특별자치시", vec![14]),
            ("서울특별시 우사단로4길", vec![0]),
        ] {
            let mut all = index.find(query);
            all.retain(|number| (*number as usize) < ADDRESSES.len());
            assert_eq!(all, found, "{query}");
        }
    }

    #[test]
    fn a_province_alone_or_an_unknown_part_finds_nothing() {
        let index = index();
        for query in [
            "",
            "  ",
            "서울",
            "경기도",
            "서울 없는구",
            "1층",
            "경남 포항시",
        ] {
            assert!(index.find(query).is_empty(), "{query}");
        }
    }
}
