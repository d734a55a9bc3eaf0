//! Finds the place that a visitor means: a station or landmark, a district, quarter or street, or a shop.
//!
//! Names are typed as people say them: without the last syllable (노량진), with a building's number, or in Latin letters.

use std::collections::BTreeMap;

use quorate_proto::site::{Coordinates, SiteProfile};

use crate::{
    config::Landmark,
    limits,
    sites::{
        SiteIndex,
        plane::{distance_m, median},
        region,
    },
};

/// What a search has found.
#[derive(Debug, PartialEq)]
pub(super) enum Found {
    Place(Place),
    /// More exact names of the places that it can mean.
    Several(Vec<String>),
    Nothing,
}

/// A place around which sites are listed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Place {
    pub(super) centre: Coordinates,
    /// Most of the place is within this distance, metres.
    pub(super) radius_m: f64,
}

/// Last syllables that people leave out.
const ENDS: [&str; 6] = ["동", "읍", "면", "리", "로", "대로"];

impl Place {
    /// Within walking distance of these coordinates.
    pub(super) fn around(centre: Coordinates) -> Place {
        Place {
            centre,
            radius_m: limits::PAGE_RADIUS_M_MIN,
        }
    }
}

/// Finds the place with this name.
pub(super) fn find(index: &SiteIndex, landmarks: &[Landmark], query: &str) -> Found {
    let korean: Vec<&str> = query
        .split_whitespace()
        .map(|word| index.gazetteer.korean(word).unwrap_or(word))
        .collect();
    let query = korean.join(" ");
    if let Some(landmark) = landmarks.iter().find(|it| is_called(it, &query)) {
        return Found::Place(Place::around(landmark.coordinates));
    }
    if let Some((region, "")) = region::split(&query)
        && !region::is_undivided(region)
    {
        let districts = index.gazetteer.districts(region);
        return several(districts.map(|it| format!("{region} {}", it.name)));
    }
    let sites = matching(index, &query);
    let places = places(index, &sites);
    match &places[..] {
        [(_, place)] => Found::Place(*place),
        _ => several(places.iter().map(|(site, _)| {
            let district = index.gazetteer.district(*site);
            let names = [district.region, &*district.name];
            let is_named = |word: &&str| {
                names.contains(word) || region::split(word).is_some_and(|(_, rest)| rest.is_empty())
            };
            let rest = query.split(' ').filter(|word| !is_named(word));
            let words = names.into_iter().chain(rest);
            let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
            words.join(" ")
        })),
    }
}

fn several(names: impl Iterator<Item = String>) -> Found {
    let mut names: Vec<String> = names.collect();
    names.sort_unstable();
    names.dedup();
    names.truncate(limits::PAGE_CHOICES_MAX);
    match names.is_empty() {
        true => Found::Nothing,
        false => Found::Several(names),
    }
}

/// Whether people can mean the landmark by this name: 노량진역, or 노량진 역.
fn is_called(landmark: &Landmark, name: &str) -> bool {
    let letters = |text: &str| -> String { text.split_whitespace().collect() };
    letters(&landmark.name) == letters(name)
}

/// The sites whose address has every part that the query names. What is no part of an address is the name of a shop.
fn matching(index: &SiteIndex, query: &str) -> Vec<u32> {
    let is_part = |word: &str| region::split(word).is_some() || index.addresses.knows(word);
    let is_number = |word: &str| word.starts_with(|it: char| it.is_ascii_digit());
    let (parts, others): (Vec<&str>, Vec<&str>) = query
        .split(' ')
        .partition(|word| !word.ends_with('역') && is_part(word));
    let name: String = others.into_iter().filter(|it| !is_number(it)).collect();
    let address = parts.join(" ");
    let is_at = |site: &u32, text: &str| index.site(*site).profile.address.contains(text);
    if name.is_empty() {
        let found = index.addresses.find(&address);
        let exact: Vec<u32> = found
            .iter()
            .copied()
            .filter(|it| is_at(it, query))
            .collect();
        return if exact.is_empty() { found } else { exact };
    }
    let bare = name.strip_suffix('역').unwrap_or(&name);
    let longer = ENDS.iter().map(|end| format!("{bare}{end}"));
    let quarter = longer.into_iter().find(|word| index.addresses.knows(word));
    let by_quarter = || quarter.map(|it| index.addresses.find(&format!("{address} {it}")));
    let by_name = || -> Vec<u32> {
        let inside = match parts.is_empty() {
            true => (0..).take(index.sites.len()).collect(),
            false => index.addresses.find(&address),
        };
        let is_it = |site: &u32| {
            let SiteProfile { name: own, .. } = &index.site(*site).profile;
            own.contains(&name) || is_at(site, &name)
        };
        inside.into_iter().filter(is_it).collect()
    };
    // Shops near a station are named after it.
    let found = match bare.len() < name.len() {
        true => Some(by_name())
            .filter(|found| !found.is_empty())
            .or_else(by_quarter),
        false => by_quarter()
            .filter(|found| !found.is_empty())
            .or_else(|| Some(by_name())),
    };
    found.unwrap_or_default()
}

/// Groups sites by district, and returns one site of each group with the group's place. Neighbouring groups are one
/// place: a street can lead through several districts.
fn places(index: &SiteIndex, sites: &[u32]) -> Vec<(u32, Place)> {
    let mut districts: BTreeMap<_, Vec<u32>> = BTreeMap::new();
    for site in sites {
        let district = index.gazetteer.district(*site);
        districts.entry(district).or_default().push(*site);
    }
    let mut districts: Vec<Vec<u32>> = districts.into_values().collect();
    districts.sort_by_key(|sites| std::cmp::Reverse(sites.len()));
    let mut places: Vec<(u32, Place)> = Vec::new();
    for sites in districts {
        let located = |site: &u32| index.site(*site).profile.coordinates;
        let coordinates: Vec<Coordinates> = sites.iter().filter_map(located).collect();
        let Some(centre) = median(coordinates.clone()) else {
            continue;
        };
        let is_near = |(_, place): &(u32, Place)| {
            distance_m(place.centre, centre) < place.radius_m.max(limits::PAGE_PLACE_M_MIN)
        };
        if places.iter().any(is_near) {
            continue;
        }
        let mut distances: Vec<f64> = coordinates
            .into_iter()
            .map(|place| distance_m(centre, place))
            .collect();
        distances.sort_unstable_by(f64::total_cmp);
        // A few have the wrong coordinates.
        let most = distances[distances.len() * 4 / 5];
        let radius_m = most.clamp(limits::PAGE_RADIUS_M_MIN, limits::PAGE_RADIUS_M_MAX);
        places.push((sites[0], Place { centre, radius_m }));
    }
    places
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::Arc;

    use super::*;
    use crate::public::{
        app::App,
        tests::{app, site},
    };

    fn sites() -> Arc<App> {
        let mut named = site(
            "5",
            "서울 강남구 강남대로 396 (역삼동)",
            Some((37.4979, 127.0276)),
            None,
        );
        named.profile.name = "강남역큰약국".into();
        app(vec![
            site(
                "1",
                "서울특별시 동작구 노량진로 152 (노량진동)",
                Some((37.5134, 126.9427)),
                None,
            ),
            site(
                "2",
                "서울특별시 동작구 노량진로 110 (노량진동)",
                Some((37.5132, 126.9380)),
                None,
            ),
            site(
                "3",
                "강원도 동해시 한섬로 10 (중앙동)",
                Some((37.5247, 129.1143)),
                None,
            ),
            site(
                "4",
                "부산광역시 중구 중앙대로 20 (중앙동)",
                Some((35.1037, 129.0361)),
                None,
            ),
            named,
            site(
                "6",
                "서울 강남구 압구정로 100 (압구정동)",
                Some((37.5270, 127.0286)),
                None,
            ),
        ])
    }

    fn found(app: &App, query: &str) -> Found {
        let landmark = Landmark {
            name: "노량진역".to_owned(),
            coordinates: Coordinates::new(37.5141, 126.9417).unwrap(),
        };
        find(&app.snapshot.index(), &[landmark], query)
    }

    fn latitude(app: &App, query: &str) -> f64 {
        match found(app, query) {
            Found::Place(place) => place.centre.latitude(),
            other => panic!("{query}: {other:?}"),
        }
    }

    #[test]
    fn a_place_is_found_as_people_call_it() {
        let app = sites();
        for (query, expected) in [
            ("노량진동", 37.5134),
            ("노량진", 37.5134),
            ("  서울 동작구  노량진동 ", 37.5134),
            ("노량진로 110", 37.5132),
            ("노량진역", 37.5141),
            ("노량진 역", 37.5141),
            ("Noryangjin", 37.5134),
            ("강남역", 37.4979),
            ("강남역큰약국", 37.4979),
            ("압구정", 37.5270),
            ("부산 중앙동", 35.1037),
        ] {
            assert_eq!(latitude(&app, query), expected, "{query}");
        }
    }

    #[test]
    fn a_name_of_several_places_asks_which() {
        let app = sites();
        let several =
            |names: &[&str]| Found::Several(names.iter().map(|name| (*name).to_owned()).collect());
        let both = several(&["강원도 동해시 중앙동", "부산광역시 중구 중앙동"]);
        assert_eq!(found(&app, "중앙동"), both);
        assert_eq!(
            found(&app, "서울"),
            several(&["서울특별시 강남구", "서울특별시 동작구"])
        );
        // Each answer leads to one place.
        for name in ["강원도 동해시 중앙동", "서울특별시 강남구"] {
            assert!(matches!(found(&app, name), Found::Place(_)), "{name}");
        }
    }

    #[test]
    fn what_nobody_knows_is_not_found() {
        let app = sites();
        for query in ["", " ", "없는곳", "Atlantis", "152", "%"] {
            assert_eq!(found(&app, query), Found::Nothing, "{query}");
        }
    }
}
