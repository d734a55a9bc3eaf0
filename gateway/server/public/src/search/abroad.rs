//! Finds places outside Korea, by plain words: a region, a town, or words of a site's name, address and region.

use std::borrow::Cow;

use quorate_gateway_view::sites::{SiteIndex, Town, spelling};

use super::{Found, query::Query, ranking, reading::Selection};
use crate::limits;

/// `None`: no site has these words.
pub(super) fn find(index: &SiteIndex, query: &Query<'_>) -> Option<Found> {
    let towns = &index.gazetteer.towns;
    let words = plain_words(query.typed);
    if !words.iter().any(|it| it.contains(char::is_alphabetic)) {
        return None;
    }
    let of_region = towns.of_region(&words.concat());
    if of_region.len() > 1 {
        // A region is too large to be near anything.
        return Some(Found {
            alternatives: choices(of_region.iter().map(|town| &town.name)),
            ..Found::default()
        });
    }
    let called = towns.called(&words.concat());
    let whole = sites_of(if called.is_empty() {
        &of_region
    } else {
        &called
    });
    let selection = selection(&[], whole).or_else(|| {
        // As the names of places to choose are written: a shop, then its town.
        let in_town = (1..words.len()).find_map(|cut| {
            let (sign, town) = words.split_at(cut);
            named(index, sign, &sites_of(&towns.called(&town.concat())))
        });
        in_town.or_else(|| named(index, &words, &towns.sites))
    })?;
    Some(ranking::choose(index, query, &[selection]))
}

/// Whether the query is the name of a region.
pub(super) fn is_region(index: &SiteIndex, query: &Query<'_>) -> bool {
    let name = plain_words(query.typed).concat();
    !index.gazetteer.towns.of_region(&name).is_empty()
}

/// The regions, or the towns if there is only one region.
pub(super) fn first_choices(index: &SiteIndex) -> Vec<String> {
    let towns = &index.gazetteer.towns;
    if towns.regions.len() > 1 {
        choices(towns.regions.iter())
    } else {
        choices(towns.all().iter().map(|town| &town.name))
    }
}

/// The sites outside Korea whose address or region has all of these words, ascending.
pub(crate) fn by_address(index: &SiteIndex, address: &str) -> Vec<u32> {
    let words = plain_words(address);
    let sites = index.gazetteer.towns.sites.iter().copied();
    sites
        .filter(|site| !words.is_empty() && index.signs.is_at(&words, *site))
        .collect()
}

/// As many as the page offers, in alphabetical order.
fn choices<'a>(largest_first: impl Iterator<Item = &'a String>) -> Vec<String> {
    let largest = largest_first.take(limits::PAGE_CHOICES_MAX);
    let mut names: Vec<String> = largest.cloned().collect();
    names.sort_by_cached_key(|name| spelling::joined(name));
    names
}

/// Unlike those of [`Query`], they keep "station" and "post office", which are parts of names.
fn plain_words(typed: &str) -> Vec<String> {
    let mut words = spelling::words(typed);
    words.truncate(limits::SEARCH_PLAIN_WORDS_MAX);
    words
}

fn sites_of(towns: &[&Town]) -> Vec<u32> {
    let mut sites: Vec<u32> = towns.iter().flat_map(|it| &it.sites).copied().collect();
    sites.sort_unstable();
    sites.dedup();
    sites
}

fn named(index: &SiteIndex, sign: &[String], among: &[u32]) -> Option<Selection<'static>> {
    if among.is_empty() {
        return None;
    }
    let words: Vec<&str> = sign.iter().map(String::as_str).collect();
    selection(sign, index.signs.find(&words, among.iter().copied()))
}

fn selection(sign: &[String], sites: Vec<u32>) -> Option<Selection<'static>> {
    (!sites.is_empty()).then(|| Selection {
        areas: Vec::new(),
        sign: sign.to_vec(),
        sites: Cow::Owned(sites),
        weight: 1.0,
    })
}
