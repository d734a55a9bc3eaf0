//! The sites around a place, and what the page says about them.
//!
//! The page says "none" only about sites that have reported so. Stock that was not reported, or not for a day, is not known.

use quorate_gateway_view::sites::{Near, SiteIndex};

use super::{
    sites::{Context, Nearby, Outlook},
    texts::{Phrase, Words},
};
use crate::{
    limits,
    search::{Chosen, Place},
};

/// Each site once.
pub(super) struct Surroundings<'a> {
    /// Those that were asked for, then those of the place, nearest first.
    pub(super) here: Vec<Nearby<'a>>,
    /// How many of `here` were asked for.
    named: usize,
    /// If nothing is in stock here: the nearest sites with stock.
    pub(super) further: Vec<Nearby<'a>>,
    /// Sites with stock in the same district that have no coordinates, and may be near.
    unlocated: Vec<Nearby<'a>>,
    radius_m: f64,
}

impl<'a> Surroundings<'a> {
    pub(super) fn new(index: &'a SiteIndex, chosen: &Chosen, context: &Context<'_>) -> Self {
        let nearby = |site: &u32| context.nearby(index.site(*site), chosen.place);
        let inside = chosen
            .place
            .map_or_else(Vec::new, |it| index.places.within(it.centre, it.radius_m));
        // Around the middle of a district, the sites of the place itself come first.
        let (own, near) = (chosen.unlocated.iter(), inside.iter().map(|it| &it.site));
        let others: Vec<&u32> = if chosen.is_rough {
            own.chain(near).collect()
        } else {
            near.chain(own).collect()
        };
        let others = others.into_iter().filter(|it| !chosen.named.contains(it));
        let here: Vec<Nearby<'a>> = chosen.named.iter().chain(others).map(nearby).collect();

        let is_new = |site: &&u32| {
            !chosen.named.contains(site)
                && !chosen.unlocated.contains(site)
                && context.supply(index.site(**site)).may_have_stock()
        };
        let has_stock = here.iter().any(|it| it.supply.may_have_stock());
        let wider = chosen.place.filter(|_| !has_stock);
        let wider = wider.map_or_else(Vec::new, |place| widen(index, place, context));
        let further = wider.iter().map(|it| &it.site).filter(is_new);
        let nearest = inside.first().or(wider.first());
        let district = nearest.map(|it| index.gazetteer.district(it.site));
        let unlocated = district.into_iter().flat_map(|it| &it.unlocated);
        Surroundings {
            further: further
                .take(limits::PAGE_FURTHER_SITES_MAX)
                .map(nearby)
                .collect(),
            unlocated: unlocated.filter(is_new).map(nearby).collect(),
            named: chosen.named.len(),
            radius_m: chosen.place.map_or(0.0, |it| it.radius_m),
            here,
        }
    }

    /// "In stock at 6 places nearby", or the next best thing that is true.
    pub(super) fn heading(&self, words: &Words) -> Phrase {
        let [in_stock, had_stock, unknown] =
            [Outlook::InStock, Outlook::HadStock, Outlook::Unknown].map(|it| self.count(it));
        if in_stock > 0 {
            words.about_places(&words.in_stock_at, in_stock)
        } else if had_stock > 0 {
            words.about_places(&words.had_stock_at, had_stock)
        } else if unknown > 0 {
            words.about_places(&words.unknown_at, unknown)
        } else if !self.unlocated.is_empty() {
            words.about_places(&words.in_district_at, self.unlocated.len())
        } else if let Some(distance_m) = self.nearest_m() {
            words.nearest_is(self.radius_m, distance_m)
        } else {
            words.nowhere.phrase(&[])
        }
    }

    /// Whether the heading says that there is none here.
    pub(super) fn is_sold_out(&self) -> bool {
        self.count(Outlook::None) == self.here.len() && self.unlocated.is_empty()
    }

    /// The sites of the list, in order. `all`: also those without stock, and those whose stock is not known.
    pub(super) fn listed(&self, all: bool) -> impl Iterator<Item = &Nearby<'a>> {
        let (named, here) = self.here.split_at(self.named);
        let with = move |outlook| here.iter().filter(move |it| it.supply.outlook() == outlook);
        (named.iter())
            .chain(with(Outlook::InStock))
            .chain(with(Outlook::HadStock))
            .chain(&self.unlocated)
            .chain(&self.further)
            .chain(with(Outlook::Unknown).filter(move |_| all))
            .chain(with(Outlook::None).filter(move |_| all))
    }

    /// The text of the link to the sites that are not listed at first; `None`: there are none.
    pub(super) fn more(&self, words: &Words) -> Option<String> {
        let count = |outlook| {
            let unnamed = self.here[self.named..].iter();
            unnamed.filter(|it| it.supply.outlook() == outlook).count()
        };
        words.show_others(count(Outlook::None), count(Outlook::Unknown))
    }

    fn count(&self, outlook: Outlook) -> usize {
        let here = self.here.iter();
        here.filter(|it| it.supply.outlook() == outlook).count()
    }

    fn nearest_m(&self) -> Option<f64> {
        self.further.first()?.distance_m
    }
}

/// The sites of the smallest larger circle in which one has stock, nearest first.
fn widen(index: &SiteIndex, place: Place, context: &Context<'_>) -> Vec<Near> {
    let mut radius_m = place.radius_m;
    loop {
        radius_m = (radius_m * 4.0).min(limits::PUBLIC_RADIUS_M_MAX);
        let near = index.places.within(place.centre, radius_m);
        let has_stock = |it: &Near| context.supply(index.site(it.site)).may_have_stock();
        if radius_m >= limits::PUBLIC_RADIUS_M_MAX || near.iter().any(has_stock) {
            return near;
        }
    }
}
