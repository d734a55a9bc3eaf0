//! The sites that the words of a query can mean.
//!
//! Spaces are unreliable, so the words are joined and then cut in every way that gives names of areas: 서울동작구 and
//! 서울 동작 구 are the same. Areas that share no site end a reading at once, which keeps the number of readings small.

use std::{borrow::Cow, collections::BTreeMap};

use quorate_gateway_view::sites::{Area, SiteIndex, spelling};

use super::query::{is_filler, place_of_station};
use crate::limits;

/// The sites that one reading of a query means.
#[derive(Clone, Debug)]
pub(super) struct Selection<'a> {
    /// The names of the areas that all of them are in. A street's name may end with the number of a building.
    pub(super) areas: Vec<String>,
    /// The words on their signs; empty if the reading names only areas.
    pub(super) sign: Vec<String>,
    /// Ascending.
    pub(super) sites: Cow<'a, [u32]>,
    /// See [`Area::weight`].
    pub(super) weight: f64,
}

/// Reads the words of a query from the left, for as long as they name areas.
pub(super) struct Reader<'a> {
    index: &'a SiteIndex,
    /// The words without spaces. Positions are bytes of this text.
    text: String,
    /// Where each word ends.
    ends: Vec<usize>,
    /// The readings of the text before a position.
    readings: BTreeMap<usize, Vec<Selection<'a>>>,
}

impl<'a> Reader<'a> {
    /// If it `guesses`, a word that names no area stands for the areas with a similar name.
    pub(super) fn new(index: &'a SiteIndex, words: &[String], guesses: bool) -> Reader<'a> {
        let ends = words.iter().scan(0, |end, word| {
            *end += word.len();
            Some(*end)
        });
        let mut reader = Reader {
            index,
            text: words.concat(),
            ends: ends.collect(),
            readings: BTreeMap::new(),
        };
        let cuts = reader.cuts();
        for (at, start) in cuts.iter().enumerate() {
            if *start == 0 || reader.readings.contains_key(start) {
                for end in cuts[at + 1..].iter().take(limits::SEARCH_NAME_LETTERS_MAX) {
                    reader.read(*start, *end, guesses);
                }
            }
        }
        reader
    }

    /// The readings in which all of the query names areas.
    pub(super) fn areas(&self) -> Option<Vec<Selection<'a>>> {
        self.readings.get(&self.text.len()).cloned()
    }

    /// The readings of as many first words as name areas.
    pub(super) fn leading_areas(&self) -> Option<Vec<Selection<'a>>> {
        let mut ends = self.ends.iter().rev();
        ends.find_map(|end| self.readings.get(end)).cloned()
    }

    /// The readings in which the end of the query names shops. A word is cut only if no shop has all of it: 강남약국 is a name,
    /// and 노량진동약국 is not.
    pub(super) fn shops(&self) -> Option<Vec<Selection<'a>>> {
        let starts = self.readings.keys().rev().copied();
        let (between, inside): (Vec<usize>, _) = starts.partition(|it| self.ends.contains(it));
        let mut starts = between.into_iter().chain([0]).chain(inside);
        starts.find_map(|start| Some(self.shops_from(start)).filter(|it| !it.is_empty()))
    }

    fn shops_from(&self, start: usize) -> Vec<Selection<'a>> {
        let mut words = self.words_from(start);
        words.retain(|word| !is_number(word));
        let areas = self.readings.get(&start);
        let signs = &self.index.signs;
        let named = |areas: &[String], weight: f64, sites: Vec<u32>| {
            (!sites.is_empty()).then(|| Selection {
                areas: areas.to_vec(),
                sign: words.iter().map(|word| (*word).to_owned()).collect(),
                sites: sites.into(),
                weight,
            })
        };
        match (areas, &words[..]) {
            (_, []) => Vec::new(),
            (Some(areas), [word]) if is_filler(word) => areas.clone(),
            // 서울역 is not a shop in Seoul whose name begins with 역.
            (Some(_), [word]) if word.chars().count() == 1 => Vec::new(),
            (Some(areas), _) => {
                let found = areas.iter().filter_map(|it| {
                    let mut sites = signs.find(&words, it.sites.iter().copied());
                    if !self.ends.contains(&start) {
                        // 서울대입구 is not 건대입구 in Seoul.
                        sites.retain(|site| signs.begins_name(words[0], *site));
                    }
                    named(&it.areas, it.weight, sites)
                });
                found.collect()
            }
            (None, _) => {
                let all = (0..).take(self.index.sites.len());
                named(&[], 1.0, signs.find(&words, all))
                    .into_iter()
                    .collect()
            }
        }
    }

    fn words_from(&self, mut start: usize) -> Vec<&str> {
        let mut words = Vec::new();
        for end in &self.ends {
            if *end > start {
                words.push(&self.text[start..*end]);
                start = *end;
            }
        }
        words
    }

    /// Where a name may begin or end: between words, and beside a Korean letter.
    fn cuts(&self) -> Vec<usize> {
        let letters = self.text.char_indices().filter(|(_, it)| !it.is_ascii());
        let beside = letters.flat_map(|(at, letter)| [at, at + letter.len_utf8()]);
        let mut cuts: Vec<usize> = beside.chain(self.ends.iter().copied()).chain([0]).collect();
        cuts.sort_unstable();
        cuts.dedup();
        cuts
    }

    /// Continues the readings that end at `start` with the text up to `end`.
    fn read(&mut self, start: usize, end: usize, guesses: bool) {
        let piece = &self.text[start..end];
        let before = self.readings.get(&start);
        let mut longer: Vec<Selection<'a>> = Vec::new();
        if is_number(piece) {
            let before = before.filter(|_| self.ends.contains(&end));
            longer.extend(
                before
                    .into_iter()
                    .flatten()
                    .map(|it| it.at_number(piece, self.index)),
            );
        } else {
            let is_word = (start == 0 || self.ends.contains(&start))
                && self.ends.iter().find(|it| **it > start) == Some(&end);
            for area in areas_called(self.index, piece, guesses && is_word) {
                match before {
                    Some(before) => longer.extend(before.iter().filter_map(|it| it.within(&area))),
                    None => longer.push(area.into()),
                }
            }
        }
        if !longer.is_empty() {
            let readings = self.readings.entry(end).or_default();
            readings.append(&mut longer);
            readings.sort_by(|a, b| b.score().total_cmp(&a.score()));
            readings.dedup_by(|a, b| a.areas == b.areas);
            readings.truncate(limits::SEARCH_READINGS_MAX);
        }
    }
}

fn areas_called<'a>(index: &'a SiteIndex, word: &str, guesses: bool) -> Vec<Area<'a>> {
    let areas = index.areas.called(word);
    if !areas.is_empty() || !guesses {
        return areas;
    }
    let place = place_of_station(word).unwrap_or(word);
    let areas = index.areas.called(place);
    if areas.is_empty() {
        return index.areas.similar(place);
    }
    areas
}

/// The number of a building: 110, or 42-1.
fn is_number(word: &str) -> bool {
    word.bytes().all(|it| it.is_ascii_digit() || it == b'-')
}

impl<'a> From<Area<'a>> for Selection<'a> {
    fn from(area: Area<'a>) -> Selection<'a> {
        Selection {
            areas: vec![area.name],
            sign: Vec::new(),
            sites: area.sites.into(),
            weight: area.weight,
        }
    }
}

impl<'a> Selection<'a> {
    /// How likely it is meant.
    pub(super) fn score(&self) -> f64 {
        self.weight * self.sites.len() as f64
    }

    /// Its sites in a further area; `None`: it has none there.
    fn within(&self, area: &Area<'a>) -> Option<Selection<'a>> {
        if self.areas.contains(&area.name) {
            return Some(self.clone());
        }
        let mut lists = [&*self.sites, area.sites];
        lists.sort_by_key(|list| list.len());
        let shared = lists[0]
            .iter()
            .filter(|it| lists[1].binary_search(it).is_ok());
        let sites: Vec<u32> = shared.copied().collect();
        (!sites.is_empty()).then(|| Selection {
            areas: self.areas.iter().chain([&area.name]).cloned().collect(),
            sign: Vec::new(),
            sites: sites.into(),
            weight: self.weight * area.weight,
        })
    }

    /// Its sites in the building with this number, or all of them if there is none.
    fn at_number(&self, number: &str, index: &SiteIndex) -> Selection<'a> {
        let mut selection = self.clone();
        let street = selection.areas.last_mut();
        let Some(street) = street.filter(|it| it.ends_with(['로', '길', '동', '리', '가']))
        else {
            return selection;
        };
        let spaced = format!("{street} {number} ");
        let is_there = |site: &u32| {
            let address = &index.site(*site).profile.address;
            address.contains(number) && (spelling::words(address).join(" ") + " ").contains(&spaced)
        };
        let there: Vec<u32> = self.sites.iter().copied().filter(is_there).collect();
        if there.is_empty() {
            // Another reading may know the building.
            selection.weight /= self.sites.len() as f64 * 4.0;
        } else {
            *street = spaced.trim_end().to_owned();
            selection.sites = there.into();
        }
        selection
    }
}
