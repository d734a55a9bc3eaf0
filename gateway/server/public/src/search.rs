//! Finds the place that a visitor means: a station or landmark, a district, quarter or street, or a shop.
//!
//! `query` splits what was typed into words, `reading` finds the sites that these can mean, and `ranking` makes places of
//! them and chooses one. What was typed is taken literally before anything is guessed. `abroad` finds places outside Korea.

mod abroad;
mod query;
mod ranking;
mod reading;

use quorate_gateway_view::sites::{SiteIndex, region, spelling};
use quorate_places::Landmark;
use quorate_proto::site::Coordinates;

use crate::limits;
pub(super) use abroad::by_address;
use query::Query;
use reading::Reader;

/// What a search has found.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Found {
    /// `None`: the query means no place, or several equally well.
    pub(super) chosen: Option<Chosen>,
    /// Other places that it can mean, the likeliest first. Each of these names is a query.
    pub(super) alternatives: Vec<String>,
    /// Whether nothing has the name as it was typed, so that a word was corrected or left out.
    pub(super) is_guess: bool,
}

/// The place that a search has chosen.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Chosen {
    /// With its region and district; empty if the visitor gave coordinates.
    pub(super) name: String,
    /// `None`: no site of its district has coordinates.
    pub(super) place: Option<Place>,
    /// Whether `place` is only the middle of its district, because none of its own sites has coordinates.
    pub(super) is_rough: bool,
    /// The few sites that were asked for by name or by kind.
    pub(super) named: Vec<u32>,
    /// Its sites without coordinates.
    pub(super) unlocated: Vec<u32>,
}

/// A place around which sites are listed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Place {
    pub(super) centre: Coordinates,
    /// Most of the place is within this distance, metres.
    pub(super) radius_m: f64,
}

impl Place {
    /// Within walking distance of these coordinates.
    pub(super) fn around(centre: Coordinates) -> Place {
        Place {
            centre,
            radius_m: limits::PAGE_RADIUS_M_MIN,
        }
    }
}

impl Found {
    /// The surroundings of a point.
    pub(super) fn at(name: &str, centre: Coordinates) -> Found {
        let chosen = Chosen {
            name: name.to_owned(),
            place: Some(Place::around(centre)),
            ..Chosen::default()
        };
        Found {
            chosen: Some(chosen),
            ..Found::default()
        }
    }
}

/// A landmark, and the spellings by which it is found.
pub(super) struct KnownLandmark {
    landmark: Landmark,
    joined: String,
    loose: String,
}

impl From<Landmark> for KnownLandmark {
    fn from(landmark: Landmark) -> KnownLandmark {
        let joined = spelling::joined(&landmark.name);
        KnownLandmark {
            loose: spelling::loose(&spelling::latin(&joined)),
            joined,
            landmark,
        }
    }
}

/// The places that a visitor can choose from before any search. Each of these names is a query. Korea's page has only Korean
/// regions, whatever a few of its addresses look like.
pub(super) fn first_choices(index: &SiteIndex, is_koreas_page: bool) -> Vec<String> {
    let mut names = if is_koreas_page {
        Vec::new()
    } else {
        abroad::first_choices(index)
    };
    let regions = region::all().filter(|it| !index.areas.sites(it).is_empty());
    names.extend(regions.map(str::to_owned));
    names
}

/// Finds the place with this name.
pub(super) fn find(index: &SiteIndex, landmarks: &[KnownLandmark], typed: &str) -> Found {
    let query = Query::new(typed);
    if query.words.is_empty() {
        return Found::default();
    }
    let name = query.words.concat();
    if let Some(found) =
        landmark(landmarks, &name).or_else(|| landmark(landmarks, &spelling::joined(typed)))
    {
        return found;
    }
    // Koreans name the larger area first, many others last.
    let mut orders = vec![query.words.clone()];
    if query.words.len() > 1 {
        orders.push(query.words.iter().rev().cloned().collect());
    }
    let readers = |guesses: bool| {
        let orders = orders.iter();
        orders.map(move |words| Reader::new(index, words, guesses))
    };
    let is_foreign_region =
        || abroad::is_region(index, &query) && readers(false).all(|it| it.areas().is_none());
    let is_abroad = index.gazetteer.is_abroad() || is_foreign_region();
    if is_abroad && let Some(found) = abroad::find(index, &query) {
        return found;
    }
    if let Some(selections) = readers(false).find_map(|it| it.areas().or_else(|| it.shops())) {
        return ranking::choose(index, &query, &selections);
    }
    if !is_abroad && let Some(found) = abroad::find(index, &query) {
        return found;
    }
    // People call a station by its name alone.
    if let Some(found) = landmark(landmarks, &query::station(&name)) {
        return found;
    }
    let readers: Vec<Reader<'_>> = readers(true).collect();
    let corrected = readers.iter().find_map(Reader::areas);
    let selections = corrected.or_else(|| readers.iter().find_map(Reader::leading_areas));
    selections.map_or_else(Found::default, |selections| Found {
        is_guess: true,
        ..ranking::choose(index, &query, &selections)
    })
}

fn landmark(landmarks: &[KnownLandmark], name: &str) -> Option<Found> {
    let loose = name.is_ascii().then(|| spelling::loose(name));
    let exact = landmarks.iter().find(|it| it.joined == name);
    let known = exact.or_else(|| {
        landmarks
            .iter()
            .find(|it| Some(&it.loose) == loose.as_ref())
    })?;
    Some(Found::at(&known.landmark.name, known.landmark.coordinates))
}

#[cfg(test)]
mod tests;
