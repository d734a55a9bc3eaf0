//! Finds sites by their names, and by the words of their addresses that name no Korean area: buildings, stations, and all of
//! a foreign address with its region.

use quorate_proto::site::SiteProfile;

use super::{
    address::is_part,
    region,
    spelling::{is_korean, joined, latin, words},
};

/// What is written on each site, in the form of [`joined`].
#[derive(Debug, Default)]
pub struct Signs {
    names: Lines,
    addresses: Lines,
    /// The Latin spelling of Korean names.
    latin: Lines,
}

/// A text for each site. They share one allocation, so that a word that no site has is ruled out in one pass.
#[derive(Debug, Default)]
struct Lines {
    text: String,
    /// Where each line ends in `text`.
    ends: Vec<usize>,
}

/// Shorter Latin words begin too many Korean names.
const LATIN_LETTERS_MIN: usize = 5;

impl Signs {
    pub(super) fn new(profiles: &[&SiteProfile]) -> Signs {
        let rest_of_address = |site: &&SiteProfile| {
            let mut words = words(&site.address);
            if is_korean(&site.address) {
                words.retain(|word| {
                    !is_part(word) && !word.starts_with(|it: char| it.is_ascii_digit())
                });
            }
            if !region::is_official(site.region.as_str()) {
                words.push(joined(site.region.as_str()));
            }
            words.concat()
        };
        Signs {
            names: Lines::new(profiles.iter().map(|site| joined(&site.name))),
            addresses: Lines::new(profiles.iter().map(rest_of_address)),
            latin: Lines::new(profiles.iter().map(|site| latin(&site.name))),
        }
    }

    /// Those of these sites that have this very name, or else all of these words.
    pub fn find(&self, words: &[&str], sites: impl Iterator<Item = u32> + Clone) -> Vec<u32> {
        let name = words.concat();
        let occurs =
            |word: &&str| self.names.text.contains(word) || self.addresses.text.contains(word);
        let has_words = |site: &u32| {
            let (name, address) = (self.names.line(*site), self.addresses.line(*site));
            words
                .iter()
                .all(|word| name.contains(word) || address.contains(word))
        };
        let mut found = Vec::new();
        if words.iter().all(occurs) {
            found.extend(sites.clone().filter(has_words));
        }
        let is_called = |site: &u32| self.names.line(*site) == name;
        if found.iter().any(is_called) {
            found.retain(is_called);
        }
        if found.is_empty() && name.is_ascii() && name.len() >= LATIN_LETTERS_MIN {
            found.extend(sites.filter(|site| self.latin.line(*site).starts_with(&name)));
        }
        found
    }

    /// Whether the address of a site has all of these words.
    pub fn is_at(&self, words: &[String], site: u32) -> bool {
        let address = self.addresses.line(site);
        words.iter().all(|word| address.contains(word))
    }

    /// Whether the name of a site begins with this word.
    pub fn begins_name(&self, word: &str, site: u32) -> bool {
        self.names.line(site).starts_with(word)
    }

    /// Whether a site was found by its name, and not by its address.
    pub fn is_in_name(&self, word: &str, site: u32) -> bool {
        self.names.line(site).contains(word)
            || (word.is_ascii() && self.latin.line(site).starts_with(word))
    }
}

impl Lines {
    fn new(lines: impl Iterator<Item = String>) -> Lines {
        let mut all = Lines::default();
        for line in lines {
            all.text += &line;
            all.ends.push(all.text.len());
        }
        all.text.shrink_to_fit();
        all
    }

    fn line(&self, site: u32) -> &str {
        let at = site as usize;
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.text[start..self.ends[at]]
    }
}
