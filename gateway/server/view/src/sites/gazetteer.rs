//! Where districts, quarters and streets are, according to the sites whose addresses name them.
//!
//! The gateway has no map. In a Korean address, the number of a building is its distance along the street in tens of
//! metres, so sites on a street are joined to a line where their distance fits their numbers. Compared with the places of
//! the sites that a line leaves out, it is 29 m off in the median.

use std::collections::BTreeMap;

use quorate_proto::site::{Coordinates, SiteProfile};

use super::{
    address::{Addresses, Words},
    plane::{distance_m, median},
    towns::Towns,
};

/// The locations of districts, quarters and streets, derived from the addresses of sites.
#[derive(Debug, Default)]
pub struct Gazetteer {
    /// Ascending.
    districts: Vec<District>,
    /// By site: its position in `districts`.
    district_of: Vec<u32>,
    /// The streets that the addresses name.
    pub streets: Vec<Street>,
    /// Those with the most sites first.
    pub quarters: Vec<Quarter>,
    /// The towns that they name.
    pub towns: Towns,
}

/// A city, county or district of a region.
#[derive(Debug)]
pub struct District {
    /// Official name of the province or metropolitan city; empty if it is not known.
    pub region: &'static str,
    /// Empty if the address names none. Outside Korea: the town with its region.
    pub name: Box<str>,
    /// Number of sites in it.
    sites: usize,
    /// The middle of its sites; `None`: none has coordinates.
    pub centre: Option<Coordinates>,
    /// Its sites without coordinates, ascending.
    pub unlocated: Vec<u32>,
}

/// A part of a street along which there are sites.
#[derive(Debug)]
pub struct Street {
    pub name: Box<str>,
    /// Two or more.
    pub line: Vec<Coordinates>,
}

/// A quarter, town or village.
#[derive(Debug)]
pub struct Quarter {
    pub name: Box<str>,
    /// The middle of its sites.
    pub centre: Coordinates,
}

/// Last characters of the names of quarters, towns and villages.
const QUARTER_ENDS: [char; 4] = ['동', '읍', '면', '리'];

/// Sites with the same number are at most this far apart, metres. Otherwise one of them has a wrong address.
const SAME_NUMBER_M_MAX: f64 = 80.0;
/// Longest line between two neighbouring sites, metres by their numbers.
const GAP_M_MAX: f64 = 1500.0;

impl Gazetteer {
    pub(super) fn new(profiles: &[&SiteProfile], addresses: &Addresses<'_>) -> Gazetteer {
        let towns = Towns::new(profiles);
        let mut town_of = vec![None; profiles.len()];
        for town in towns.all() {
            for site in &town.sites {
                town_of[*site as usize] = Some(&*town.name);
            }
        }
        let mut members: BTreeMap<(&'static str, &str), Vec<u32>> = BTreeMap::new();
        for (site, (town, (region, words))) in (0..).zip(town_of.into_iter().zip(addresses.iter()))
        {
            let name = words.district().or(town);
            members
                .entry((region, name.unwrap_or_default()))
                .or_default()
                .push(site);
        }
        let mut district_of = vec![0; profiles.len()];
        for (district, sites) in (0..).zip(members.values()) {
            for site in sites {
                district_of[*site as usize] = district;
            }
        }
        let place = |site: &u32| profiles[*site as usize].coordinates;
        let districts = members.into_iter().map(|((region, name), sites)| District {
            region,
            name: name.into(),
            sites: sites.len(),
            centre: median(sites.iter().filter_map(place).collect()),
            unlocated: sites.into_iter().filter(|it| place(it).is_none()).collect(),
        });
        let districts = districts.collect();
        let mut quarters = quarters(profiles, addresses, &district_of);
        quarters.extend(towns.all().iter().filter_map(|town| {
            Some(Quarter {
                name: town.own_name.as_str().into(),
                centre: median(town.sites.iter().filter_map(place).collect())?,
            })
        }));
        Gazetteer {
            districts,
            streets: streets(profiles, addresses, &district_of),
            quarters,
            district_of,
            towns,
        }
    }

    /// Whether most sites are outside Korea.
    pub fn is_abroad(&self) -> bool {
        self.towns.sites.len() * 2 > self.district_of.len()
    }

    /// A number that the sites of one district share.
    pub fn district_number(&self, site: u32) -> u32 {
        self.district_of[site as usize]
    }

    /// The district of the site at this position.
    pub fn district(&self, site: u32) -> &District {
        &self.districts[self.district_number(site) as usize]
    }

    /// The districts of a region. Those with hardly any sites are typing errors and left out.
    pub fn districts(&self, region: &str) -> impl Iterator<Item = &District> {
        let inside = move |it: &&District| it.region == region && !it.name.is_empty();
        let most = self.districts.iter().filter(inside);
        let most = most.map(|it| it.sites).max().unwrap_or(0);
        let all = self.districts.iter().filter(inside);
        all.filter(move |it| it.sites * 100 >= most)
    }
}

/// The street of an address and the number of the building. The number may follow without a space.
fn street<'a>(words: &Words<'a>) -> Option<(&'a str, u32)> {
    let is_street = |word: &str| word.ends_with(['로', '길']) && word.chars().nth(1).is_some();
    let mut next = words.rest.iter().skip(1);
    words.rest.iter().find_map(|word| {
        let next = next.next().copied().unwrap_or_default();
        let name = word.trim_end_matches(|it: char| it.is_ascii_digit() || it == '-');
        let number = match name.len() < word.len() {
            true => &word[name.len()..],
            false => next,
        };
        let digits = number.split(|it: char| !it.is_ascii_digit()).next()?;
        is_street(name).then(|| Some((name, digits.parse().ok()?)))?
    })
}

fn streets(
    profiles: &[&SiteProfile],
    addresses: &Addresses<'_>,
    district_of: &[u32],
) -> Vec<Street> {
    type Numbers = BTreeMap<u32, Vec<Coordinates>>;
    let mut all: BTreeMap<(u32, &str), Numbers> = BTreeMap::new();
    for ((profile, (_, words)), district) in profiles.iter().zip(addresses.iter()).zip(district_of)
    {
        if let Some(((name, number), place)) = street(words).zip(profile.coordinates) {
            let numbers = all.entry((*district, name)).or_default();
            numbers.entry(number).or_default().push(place);
        }
    }
    let mut streets = Vec::new();
    for ((_, name), numbers) in all {
        let mut line: Vec<(u32, Coordinates)> = Vec::new();
        let mut end = |line: &mut Vec<(u32, Coordinates)>| {
            let line = std::mem::take(line);
            if line.len() > 1 {
                streets.push(Street {
                    name: name.into(),
                    line: smooth(line.into_iter().map(|(_, place)| place).collect()),
                });
            }
        };
        for (number, places) in numbers {
            let is_near = |place: &Coordinates| distance_m(places[0], *place) < SAME_NUMBER_M_MAX;
            let Some(place) = Some(&places)
                .filter(|places| places.iter().all(is_near))
                .and_then(|places| median(places.clone()))
            else {
                continue;
            };
            if let Some((before, last)) = line.last()
                && !fits(number - before, distance_m(*last, place))
            {
                end(&mut line);
            }
            line.push((number, place));
        }
        end(&mut line);
    }
    streets
}

/// Whether two sites whose numbers differ by this much can be this far apart on one street.
fn fits(numbers: u32, apart_m: f64) -> bool {
    let along_m = 10.0 * f64::from(numbers);
    along_m <= GAP_M_MAX && (0.72 * along_m - 40.0..1.2 * along_m + 35.0).contains(&apart_m)
}

/// Sites are beside the street, on either side: the line between them is straighter.
fn smooth(mut line: Vec<Coordinates>) -> Vec<Coordinates> {
    for _ in 0..2 {
        let mean = |points: &[Coordinates]| {
            let of = |degrees: fn(Coordinates) -> f64| {
                let [before, here, after] = [0, 1, 2].map(|at| degrees(points[at]));
                (before + 2.0 * here + after) / 4.0
            };
            let smoothed = Coordinates::new(of(Coordinates::latitude), of(Coordinates::longitude));
            smoothed.unwrap_or(points[1])
        };
        let inner: Vec<Coordinates> = line.windows(3).map(mean).collect();
        let last = line.len() - 1;
        line[1..last].copy_from_slice(&inner);
    }
    line
}

fn quarters(
    profiles: &[&SiteProfile],
    addresses: &Addresses<'_>,
    district_of: &[u32],
) -> Vec<Quarter> {
    let mut places: BTreeMap<(u32, String), Vec<Coordinates>> = BTreeMap::new();
    for ((profile, (_, words)), district) in profiles.iter().zip(addresses.iter()).zip(district_of)
    {
        let Some(place) = profile.coordinates else {
            continue;
        };
        let parts = addresses.parts(words).into_iter();
        for part in parts.filter(|part| part.ends_with(QUARTER_ENDS)) {
            let quarter = (*district, part.into_owned());
            places.entry(quarter).or_default().push(place);
        }
    }
    let mut quarters: Vec<_> = places.into_iter().collect();
    quarters.sort_by_key(|(_, places)| std::cmp::Reverse(places.len()));
    let quarters = quarters.into_iter().filter_map(|((_, name), places)| {
        Some(Quarter {
            name: name.into(),
            centre: median(places)?,
        })
    });
    quarters.collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::ids::{SiteCode, SiteType};
    use quorate_proto::site::Region;

    use super::*;

    fn gazetteer(sites: &[(&str, f64, f64)]) -> Gazetteer {
        let profile =
            |(at, (address, latitude, longitude)): (usize, &(&str, f64, f64))| SiteProfile {
                code: SiteCode::parse(&format!("{at}")).unwrap(),
                name: "약국".into(),
                address: (*address).into(),
                site_type: SiteType::PHARMACY,
                region: Region::new("").unwrap(),
                coordinates: Coordinates::new(*latitude, *longitude),
            };
        let profiles: Vec<SiteProfile> = sites.iter().enumerate().map(profile).collect();
        let profiles: Vec<&SiteProfile> = profiles.iter().collect();
        let addresses = Addresses::new(&profiles);
        Gazetteer::new(&profiles, &addresses)
    }

    /// Numbers 152, 155 and 166 of a street that runs east, one of the same number far away, and one in another district.
    fn sites() -> Gazetteer {
        gazetteer(&[
            (
                "서울특별시 동작구 노량진로 152 (노량진동)",
                37.5134,
                126.9427,
            ),
            (
                "서울특별시 동작구 노량진로155, 1층 (노량진동)",
                37.5135,
                126.9432,
            ),
            ("서울 동작구 노량진로 166 (노량진1동)", 37.5133, 126.9446),
            ("서울 동작구 노량진로 400", 37.5133, 126.9447),
            ("서울 영등포구 우사단로4길 42-1", 37.52, 126.90),
        ])
    }

    #[test]
    fn sites_whose_distance_fits_their_numbers_are_a_street() {
        let streets = sites().streets;
        assert_eq!(streets.len(), 1, "{streets:?}");
        assert_eq!((&*streets[0].name, streets[0].line.len()), ("노량진로", 3));
    }

    #[test]
    fn a_quarter_is_where_its_sites_are() {
        let quarters = sites().quarters;
        assert_eq!(&*quarters[0].name, "노량진동");
        assert_eq!(
            quarters[0].centre,
            Coordinates::new(37.5134, 126.9432).unwrap()
        );
    }

    #[test]
    fn districts_are_listed_by_region() {
        let sites = sites();
        let names = sites.districts("서울특별시").map(|it| &*it.name);
        assert_eq!(names.collect::<Vec<_>>(), ["동작구", "영등포구"]);
        assert_eq!(&*sites.district(4).name, "영등포구");
        assert_eq!(sites.districts("부산광역시").count(), 0);
    }
}
