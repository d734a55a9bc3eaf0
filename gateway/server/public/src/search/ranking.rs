//! Makes places of the sites that a query can mean, and chooses the largest if it clearly is.
//!
//! The size of a place is its number of sites, which follows its population.

use std::collections::BTreeMap;

use quorate_gateway_view::sites::{
    SiteIndex,
    plane::{distance_m, median},
    region,
    spelling::{is_korean, joined},
};
use quorate_proto::site::Coordinates;

use super::{
    Chosen, Found, Place,
    query::{Query, place_of_station},
    reading::Selection,
};
use crate::limits;

/// A place is chosen if it is this many times as large as the next, and as large as all others together. Otherwise the visitor is asked.
const LEAD_MIN: f64 = 2.0;
/// Beside the districts of a region, a place of the same name is offered if it has this part of the region's size.
const BESIDE_REGION_PART_MIN: f64 = 0.05;
/// The middle and the radius of a place are those of this many of its sites at most.
const SAMPLE_MAX: usize = 256;

/// The sites of a selection in one district.
struct Group<'a> {
    selection: &'a Selection<'a>,
    sites: Vec<u32>,
}

struct Candidate<'a> {
    selection: &'a Selection<'a>,
    score: f64,
    chosen: Chosen,
}

pub(super) fn choose(index: &SiteIndex, query: &Query<'_>, selections: &[Selection<'_>]) -> Found {
    let (regions, others): (Vec<&Selection<'_>>, _) =
        selections.iter().partition(|it| is_region(it));
    let mut candidates = candidates(index, query, &others);
    let best = candidates.first().map_or(0.0, |it| it.score);
    let mut found = Found::default();
    if let Some(region) = regions.iter().find(|it| it.score() >= best) {
        // A region is too large to be near anything.
        let name = &region.areas[0];
        let districts = index.gazetteer.districts(name);
        found.alternatives = districts.map(|it| format!("{name} {}", it.name)).collect();
        candidates.retain(|it| it.score >= region.score() * BESIDE_REGION_PART_MIN);
    } else if has_lead(&candidates) {
        found.chosen = Some(candidates.remove(0).chosen);
    }
    for candidate in candidates {
        let name = candidate.chosen.name;
        let is_chosen = found.chosen.as_ref().is_some_and(|it| it.name == name);
        if !is_chosen && !found.alternatives.contains(&name) {
            found.alternatives.push(name);
        }
    }
    found.alternatives.truncate(match found.chosen {
        Some(_) => limits::PAGE_ALTERNATIVES_MAX,
        None => limits::PAGE_CHOICES_MAX,
    });
    found
}

fn is_region(selection: &Selection<'_>) -> bool {
    let is_divided = |name: &str| region::is_official(name) && !region::is_undivided(name);
    selection.sign.is_empty() && matches!(&selection.areas[..], [name] if is_divided(name))
}

fn has_lead(candidates: &[Candidate<'_>]) -> bool {
    let Some((first, others)) = candidates.split_first() else {
        return false;
    };
    let all: f64 = others.iter().map(|it| it.score).sum();
    let next = others.first().map_or(0.0, |it| it.score);
    // That a town has two shops of one name does not make it the likelier one.
    let rival = if first.selection.sign.is_empty() {
        next
    } else {
        all
    };
    first.score >= all.max(LEAD_MIN * rival)
}

/// The largest first. Neighbouring groups are one place: a street can lead through several districts.
fn candidates<'a>(
    index: &SiteIndex,
    query: &Query<'_>,
    selections: &[&'a Selection<'a>],
) -> Vec<Candidate<'a>> {
    let mut groups: Vec<Group<'a>> = selections.iter().flat_map(|it| groups(index, it)).collect();
    groups.sort_by(|a, b| b.score().total_cmp(&a.score()));
    groups.truncate(2 * limits::PAGE_CHOICES_MAX);
    let mut candidates: Vec<Candidate<'a>> = Vec::new();
    for group in groups {
        let chosen = group.chosen(index, query);
        match candidates
            .iter_mut()
            .find(|it| are_neighbours(&it.chosen, &chosen))
        {
            Some(larger) if std::ptr::eq(larger.selection, group.selection) => {
                larger.chosen.named.extend(chosen.named);
                larger.chosen.unlocated.extend(chosen.unlocated);
            }
            Some(_) => {}
            None => candidates.push(Candidate {
                selection: group.selection,
                score: group.score(),
                chosen,
            }),
        }
    }
    for candidate in &mut candidates {
        if candidate.chosen.named.len() > limits::PAGE_NAMED_SITES_MAX {
            candidate.chosen.named.clear();
        }
    }
    candidates
}

fn groups<'a>(index: &SiteIndex, selection: &'a Selection<'a>) -> Vec<Group<'a>> {
    let mut districts: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for site in selection.sites.iter() {
        let district = index.gazetteer.district_number(*site);
        districts.entry(district).or_default().push(*site);
    }
    let groups = districts
        .into_values()
        .map(|sites| Group { selection, sites });
    groups.collect()
}

fn are_neighbours(larger: &Chosen, smaller: &Chosen) -> bool {
    larger
        .place
        .zip(smaller.place)
        .is_some_and(|(larger, smaller)| {
            distance_m(larger.centre, smaller.centre)
                < larger.radius_m.max(limits::PAGE_PLACE_M_MIN)
        })
}

impl Group<'_> {
    fn score(&self) -> f64 {
        self.selection.weight * self.sites.len() as f64
    }

    fn chosen(&self, index: &SiteIndex, query: &Query<'_>) -> Chosen {
        let district = index.gazetteer.district(self.sites[0]);
        let own = self.place(index);
        let unlocated = district.unlocated.iter().copied();
        Chosen {
            name: self.name(index, query),
            place: own.or(district.centre.map(Place::around)),
            is_rough: own.is_none(),
            named: self.named(index, query),
            unlocated: unlocated
                .filter(|it| self.sites.binary_search(it).is_ok())
                .collect(),
        }
    }

    /// `None`: none of its sites has coordinates.
    fn place(&self, index: &SiteIndex) -> Option<Place> {
        let sample = self
            .sites
            .iter()
            .step_by(self.sites.len().div_ceil(SAMPLE_MAX));
        let places = sample.filter_map(|site| index.site(*site).profile.coordinates);
        let places: Vec<Coordinates> = places.collect();
        let centre = median(places.clone())?;
        let mut distances: Vec<f64> = places.iter().map(|it| distance_m(centre, *it)).collect();
        distances.sort_unstable_by(f64::total_cmp);
        // A few have the wrong coordinates.
        let most = distances[distances.len() * 4 / 5];
        let radius_m = most.clamp(limits::PAGE_RADIUS_M_MIN, limits::PAGE_RADIUS_M_MAX);
        Some(Place { centre, radius_m })
    }

    /// One more than can be listed, if there are as many.
    fn named(&self, index: &SiteIndex, query: &Query<'_>) -> Vec<u32> {
        let is_named = |site: &u32| match self.selection.sign.first() {
            // Shops near a station are named after it, but the visitor did not ask for them.
            Some(word) => place_of_station(word).is_none() && index.signs.is_in_name(word, *site),
            None => query.kind == Some(index.site(*site).profile.site_type),
        };
        let named = self.sites.iter().copied().filter(is_named);
        named.take(limits::PAGE_NAMED_SITES_MAX + 1).collect()
    }

    fn name(&self, index: &SiteIndex, query: &Query<'_>) -> String {
        let Selection { areas, sign, .. } = self.selection;
        let district = index.gazetteer.district(self.sites[0]);
        let mut names = self.sites.iter().map(|it| &index.site(*it).profile.name);
        let first = names.next().filter(|first| names.all(|it| it == *first));
        let is_by_name = |word: &String| {
            place_of_station(word).is_none() && index.signs.is_in_name(word, self.sites[0])
        };
        let shop = match first {
            _ if sign.is_empty() => String::new(),
            Some(name) if is_by_name(&sign[0]) => name.clone(),
            _ if areas.is_empty() => query.typed.to_owned(),
            _ => sign.join(" "),
        };
        if !is_korean(&index.site(self.sites[0]).profile.address) {
            return with_town(shop, &district.name);
        }
        let mut words = vec![district.region, &*district.name];
        for word in areas.iter().chain([&shop]) {
            if !words.contains(&&**word) {
                words.push(word);
            }
        }
        words.retain(|word| !word.is_empty());
        words.join(" ")
    }
}

/// Outside Korea the larger area comes last: "Bodega El Sol, Miraflores, Lima". Neither is said twice.
fn with_town(shop: String, town: &str) -> String {
    let (joined_shop, joined_town) = (joined(&shop), joined(town));
    if joined_town.contains(&joined_shop) {
        town.to_owned()
    } else if joined_shop.ends_with(&joined_town) {
        shop
    } else {
        format!("{shop}, {town}")
    }
}
