//! The towns and regions of sites outside Korea.
//!
//! The region is that of the import, or else the last part of the address. The town is the last other part after the street: in
//! "Calle Prueba 9, Miraflores, Lima" it is Miraflores. Nothing else is assumed about an address.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
};

use quorate_proto::site::SiteProfile;

use super::spelling::{is_korean, joined};

/// The towns, by each of their names in the form of [`joined`].
#[derive(Debug, Default)]
pub struct Towns {
    /// Those with the most sites first.
    all: Vec<Town>,
    /// Positions in `all`, by the town's own name and by its name with the region.
    by_name: HashMap<String, Vec<usize>>,
    /// Positions in `all`.
    by_region: HashMap<String, Vec<usize>>,
    /// Those with the most sites first.
    pub regions: Vec<String>,
    /// All sites outside Korea, ascending.
    pub sites: Vec<u32>,
}

/// A town, or a region whose addresses name none.
#[derive(Debug)]
pub struct Town {
    /// Without its region.
    pub own_name: String,
    /// "Miraflores, Lima".
    pub name: String,
    /// Ascending.
    pub sites: Vec<u32>,
}

/// Postal codes have at least this many digits. The numbers of districts, as in "Colombo 03", have fewer.
const POSTAL_DIGITS_MIN: usize = 4;

impl Towns {
    pub(super) fn new(profiles: &[&SiteProfile]) -> Towns {
        let mut towns = Towns::default();
        // Spellings that differ only in case and accents are one place, under the first of them.
        let mut regions: BTreeMap<String, (String, usize)> = BTreeMap::new();
        let mut members: BTreeMap<(String, String), (String, Vec<u32>)> = BTreeMap::new();
        for (site, profile) in (0..).zip(profiles) {
            if is_korean(&profile.address) {
                continue;
            }
            towns.sites.push(site);
            if let Some((town, region)) = town_and_region(profile) {
                let key = (joined(&region), joined(&town));
                regions.entry(key.0.clone()).or_insert((region, 0)).1 += 1;
                members
                    .entry(key)
                    .or_insert((town, Vec::new()))
                    .1
                    .push(site);
            }
        }
        let mut members: Vec<_> = members.into_iter().collect();
        members.sort_by_key(|(_, (_, sites))| Reverse(sites.len()));
        for (at, ((region_key, own_key), (own_name, sites))) in members.into_iter().enumerate() {
            let (region, region_sites) = &regions[&region_key];
            let is_whole_region = own_key == region_key && sites.len() == *region_sites;
            let name = if is_whole_region {
                region.clone()
            } else {
                format!("{own_name}, {region}")
            };
            for key in [format!("{own_key}{region_key}"), own_key] {
                towns.by_name.entry(key).or_default().push(at);
            }
            towns.by_region.entry(region_key).or_default().push(at);
            towns.all.push(Town {
                own_name,
                name,
                sites,
            });
        }
        let mut regions: Vec<_> = regions.into_values().collect();
        regions.sort_by_key(|(_, sites)| Reverse(*sites));
        towns.regions = regions.into_iter().map(|(name, _)| name).collect();
        towns
    }

    /// Those with the most sites first.
    pub fn all(&self) -> &[Town] {
        &self.all
    }

    /// The towns with this name, which may end with their region.
    pub fn called(&self, joined: &str) -> Vec<&Town> {
        self.at(self.by_name.get(joined))
    }

    /// The towns of the region with this name.
    pub fn of_region(&self, joined: &str) -> Vec<&Town> {
        self.at(self.by_region.get(joined))
    }

    fn at(&self, positions: Option<&Vec<usize>>) -> Vec<&Town> {
        let positions = positions.into_iter().flatten();
        positions.map(|at| &self.all[*at]).collect()
    }
}

/// The region stands for a town that is not named; `None`: neither is.
fn town_and_region(profile: &SiteProfile) -> Option<(String, String)> {
    let parts = profile.address.split([',', '،', '，', '、']).skip(1);
    let parts = parts.map(without_postal_code);
    let mut parts: Vec<String> = parts
        .filter(|it| it.contains(char::is_alphabetic))
        .collect();
    let region = match profile.region.as_str() {
        "" => parts.pop()?,
        imported => imported.to_owned(),
    };
    // What follows the region is the country.
    let key = joined(&region);
    let end = parts.iter().rposition(|part| joined(part) == key);
    parts.truncate(end.unwrap_or(parts.len()));
    Some((parts.pop().unwrap_or_else(|| region.clone()), region))
}

fn without_postal_code(part: &str) -> String {
    let is_name =
        |word: &&str| word.chars().filter(|it| it.is_numeric()).count() < POSTAL_DIGITS_MIN;
    let words: Vec<&str> = part.split_whitespace().filter(is_name).collect();
    words.join(" ")
}
