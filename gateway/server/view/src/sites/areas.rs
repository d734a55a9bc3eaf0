//! The regions, districts, quarters and streets that a typed word can mean.
//!
//! People leave out the last syllable (노량진 for 노량진동), write Latin letters, and make typing errors. One word often means
//! several areas; the search chooses among them.

use std::{cmp::Reverse, collections::HashMap, sync::Arc};

use super::{
    address::{AddressIndex, legal_quarter},
    region,
    spelling::{abbreviates, keys, latin, loose},
};
use crate::limits;

/// The names of all areas, in each of their spellings.
#[derive(Debug, Default)]
pub struct Areas {
    addresses: Arc<AddressIndex>,
    /// Areas that addresses name only by their parts: 명동 consists of 명동1가 and 명동2가.
    wholes: HashMap<Box<str>, Box<[u32]>>,
    /// The loose Latin spelling of every name, and the name. Ascending.
    latin: Vec<(Box<str>, Box<str>)>,
    /// Names with which typing errors are compared.
    common: Vec<Common>,
}

/// An area that a word can mean.
#[derive(Debug)]
pub struct Area<'a> {
    /// As the addresses spell it; for a region, its official name.
    pub name: String,
    /// Positions in the list of sites, ascending.
    pub sites: &'a [u32],
    /// How likely it is meant, compared with another area that has as many sites; at most 1.
    pub weight: f64,
}

/// One way to write the name of a large area.
#[derive(Debug)]
struct Common {
    name: Box<str>,
    keys: Box<str>,
    loose: Box<str>,
}

/// Last syllables that people leave out, and their Latin spelling.
const ENDS: [(&str, &str); 11] = [
    ("", ""),
    ("대로", "daero"),
    ("시", "si"),
    ("군", "gun"),
    ("구", "gu"),
    ("읍", "eup"),
    ("면", "myeon"),
    ("동", "dong"),
    ("리", "ri"),
    ("로", "ro"),
    ("길", "gil"),
];

/// Streets are named after the places to which they lead, so a name without its last syllable rarely means the street.
const STREET_WEIGHT: f64 = 0.25;
/// A spelling that fits only loosely wins only for a much larger area.
const LOOSE_WEIGHT: f64 = 0.05;

impl Areas {
    pub(super) fn new(addresses: Arc<AddressIndex>) -> Areas {
        let mut areas = Areas {
            wholes: wholes(&addresses),
            addresses,
            ..Areas::default()
        };
        let wholes = areas.wholes.keys().map(|name| &**name);
        let regions = region::names().map(|(_, name)| name as &str);
        let mut names: Vec<&str> = areas.addresses.words().chain(wholes).collect();
        names.extend(regions);
        names.sort_unstable();
        names.dedup();
        let spelled = |name: &&str| (loose(&latin(name)).into(), (*name).into());
        let mut spellings: Vec<(Box<str>, Box<str>)> = names.iter().map(spelled).collect();
        spellings.sort_unstable();

        names.sort_by_cached_key(|name| (is_street(name), Reverse(areas.sites(name).len())));
        names.truncate(limits::SEARCH_COMMON_NAMES_MAX);
        let mut common: Vec<&str> = names.iter().flat_map(|name| [*name, stem(name)]).collect();
        common.sort_unstable();
        common.dedup();
        let common = common.into_iter().map(|name| Common {
            name: name.into(),
            keys: keys(name).into(),
            loose: loose(&latin(name)).into(),
        });
        areas.common = common.collect();
        areas.latin = spellings;
        areas
    }

    /// The areas with this name. `word` is one of [`super::spelling::words`].
    pub fn called(&self, word: &str) -> Vec<Area<'_>> {
        let is_long_enough = word.chars().count() >= if word.is_ascii() { 3 } else { 2 };
        if !is_long_enough {
            return Vec::new();
        }
        let mut found = Vec::new();
        for (end, latin_end) in ENDS {
            let weight = if is_street(end) { STREET_WEIGHT } else { 1.0 };
            if word.is_ascii() {
                found.extend(self.spelled(&format!("{word}{latin_end}"), weight));
            } else {
                found.extend(self.area(&format!("{word}{end}"), weight));
            }
        }
        if found.is_empty() {
            found.extend(legal_quarter(word).and_then(|name| self.area(&name, 1.0)));
        }
        found
    }

    /// The areas whose name is most like a word that names none.
    pub fn similar(&self, word: &str) -> Vec<Area<'_>> {
        let typed = if word.is_ascii() {
            loose(word)
        } else {
            keys(word)
        };
        let errors_max = match typed.len() {
            0..5 => 0,
            5..10 => 1,
            10.. => 2,
        };
        let errors = |common: &Common| {
            if *common.keys == *word || abbreviates(word, &common.name) {
                return Some(0);
            }
            let right = if word.is_ascii() {
                &common.loose
            } else {
                &common.keys
            };
            distance(&typed, right, errors_max)
        };
        let close = self.common.iter().filter_map(|it| Some((errors(it)?, it)));
        let close: Vec<(usize, &Common)> = close.collect();
        let fewest = close.iter().map(|(errors, _)| *errors).min();
        let closest = close.iter().filter(|(errors, _)| Some(*errors) == fewest);
        closest.flat_map(|(_, it)| self.called(&it.name)).collect()
    }

    /// The sites of the area with exactly this name, ascending.
    pub fn sites(&self, name: &str) -> &[u32] {
        let name = region::official(name).unwrap_or(name);
        let whole = self.wholes.get(name).map(|sites| &**sites);
        whole.unwrap_or_else(|| self.addresses.list(name))
    }

    fn area(&self, name: &str, weight: f64) -> Option<Area<'_>> {
        let sites = self.sites(name);
        (!sites.is_empty()).then(|| Area {
            name: region::official(name).unwrap_or(name).to_owned(),
            sites,
            weight,
        })
    }

    fn spelled(&self, spelling: &str, weight: f64) -> Vec<Area<'_>> {
        let key = loose(spelling);
        let first = self.latin.partition_point(|(it, _)| **it < *key);
        let same = self.latin[first..]
            .iter()
            .take_while(|(it, _)| **it == *key);
        let areas = same.filter_map(|(_, name)| {
            let fit = if latin(name) == spelling {
                1.0
            } else {
                LOOSE_WEIGHT
            };
            self.area(name, weight * fit)
        });
        areas.collect()
    }
}

fn is_street(name: &str) -> bool {
    name.ends_with(['로', '길'])
}

/// A name without the syllable that people leave out.
fn stem(name: &str) -> &str {
    let mut stems = ENDS[1..]
        .iter()
        .filter_map(|(end, _)| name.strip_suffix(end));
    stems.find(|stem| stem.chars().count() > 1).unwrap_or(name)
}

/// The number of typing errors between two spellings; `None`: more than `max`.
fn distance(a: &str, b: &str, max: usize) -> Option<usize> {
    let ends = |text: &str| (text.bytes().next(), text.bytes().next_back());
    // Rules out most names at little cost.
    let may_be_close =
        a.len().abs_diff(b.len()) <= max && (ends(a).0 == ends(b).0 || ends(a).1 == ends(b).1);
    let distance = may_be_close.then(|| strsim::osa_distance(a, b));
    distance.filter(|distance| *distance <= max)
}

fn wholes(addresses: &AddressIndex) -> HashMap<Box<str>, Box<[u32]>> {
    let mut wholes: HashMap<&str, Vec<u32>> = HashMap::new();
    for part in addresses.words() {
        if let Some(whole) = whole(part) {
            let own = || addresses.list(whole).to_vec();
            let sites = wholes.entry(whole).or_insert_with(own);
            sites.extend(addresses.list(part));
        }
    }
    let sorted = wholes.into_iter().map(|(name, mut sites)| {
        sites.sort_unstable();
        sites.dedup();
        (name.into(), sites.into())
    });
    sorted.collect()
}

/// 명동1가 → 명동, and for the districts of a former town 일산서구 → 일산 and 마산합포구 → 마산.
fn whole(part: &str) -> Option<&str> {
    if let Some(numbered) = part.strip_suffix('가') {
        let name = numbered.trim_end_matches(|it: char| it.is_ascii_digit());
        return (name.len() < numbered.len()).then_some(name);
    }
    let (third, _) = part.char_indices().nth(2)?;
    let (town, district) = part.split_at(third);
    let is_district = ["동구", "서구"].contains(&district)
        || (district.chars().count() == 3 && district.ends_with('구'));
    (is_district && region::official(town).is_none()).then_some(town)
}
