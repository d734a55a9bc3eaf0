//! Compares what a sale needs beside a ration and the right day: its size, the site, the buyer, the ID and the card.

use std::collections::BTreeSet;

use quorate_core::CoreError;
use quorate_proto::{
    id_scheme::IdScheme,
    ids::GroundId,
    sale::{DenialReason, Proxy},
};

use super::{
    Change, Topic, holders, own_site,
    side::{Side, site_types, switch},
};
use crate::text::{allow::with_unit, listed, options};

/// The versions before and after.
type Sides<'s, 'i> = [&'s Side<'i>; 2];

pub(super) fn changes<'i>(was: &Side<'i>, is: &Side<'i>) -> Result<Vec<Change>, CoreError> {
    let sides = [was, is];
    let mut changes = Vec::from_iter(largest_sale(sides)?);
    changes.extend(sites(sides)?);
    changes.extend(own_site::changes(sides));
    changes.extend(proxies(sides)?);
    changes.extend(buyers_day(sides));
    changes.extend(ids_and_cards(sides)?);
    changes.extend(defined_schemes(sides));
    changes.extend(exceptions(sides));
    Ok(changes)
}

fn largest_sale(sides: Sides<'_, '_>) -> Result<Option<Change>, CoreError> {
    let [was, is] = sides.map(|side| side.ask(|_| ()).map(|it| it.largest_sale));
    let (was, is) = (was?.unwrap_or_default(), is?.unwrap_or_default());
    let values = [was, is].map(|amount| with_unit(amount, sides[1].program().unit()));
    let what = "the largest sale".to_owned();
    Ok((was != is).then(|| Change::for_everybody(Topic::LargestSale, is > was, what, values)))
}

fn sites(sides: Sides<'_, '_>) -> Result<Vec<Change>, CoreError> {
    let switches = switches(site_types(), |site_type| {
        let reason = DenialReason::SiteTypeNotAllowed;
        switch(sides, reason, |sale| sale.site_type = site_type)
    })?;
    let changes = switches.map(|(is_allowed, types)| {
        let others: Vec<_> = site_types().filter(|it| !types.contains(it)).collect();
        let what = if others.len() < types.len() {
            format!("at sites of any type but {}", listed(&others, "and"))
        } else {
            format!("at sites of type {}", listed(&types, "and"))
        };
        Change::switched(Topic::SiteTypes(types), is_allowed, what)
    });
    Ok(changes.collect())
}

fn proxies(sides: Sides<'_, '_>) -> Result<Vec<Change>, CoreError> {
    let entries = || sides.iter().flat_map(|side| &side.rule.proxies);
    let mut changes = Vec::new();
    for ground in entries().map(|it| it.id).collect::<BTreeSet<_>>() {
        let ranges = entries().filter(|it| it.id == ground).map(|it| it.born);
        let cohorts = holders::cohorts(&sides.map(Side::program), ranges);
        let switches = switches(cohorts.iter().copied(), |born| {
            switch(sides, DenialReason::ProxyNotAllowed, |sale| {
                let buyer = None;
                sale.proxy = Some(Proxy { ground, buyer });
                sale.claims.birth_year = holders::year_in(born);
            })
        })?;
        changes.extend(switches.map(|(is_allowed, born)| {
            let who = holders::named(None, (born != cohorts).then_some(&born));
            let what = format!("through a proxy, on the ground {ground}");
            let change = Change::switched(Topic::Proxy { ground, born }, is_allowed, what);
            Change { who, ..change }
        }));
    }
    Ok(changes)
}

/// If only one version has a rotation or proxies, their lines say it all.
fn buyers_day(sides: Sides<'_, '_>) -> Option<Change> {
    let [was, is] = sides.map(|Side { rule, .. }| {
        let is_asked = rule.rotation.is_some() && !rule.proxies.is_empty();
        is_asked.then_some(rule.proxy_either_day)
    });
    let (was, is) = (was?, is?);
    let what = "through a proxy, on the buyer's day".to_owned();
    (was != is).then(|| Change::switched(Topic::BuyersDay, is, what))
}

fn ids_and_cards(sides: Sides<'_, '_>) -> Result<Vec<Change>, CoreError> {
    let (reason, mut changes) = (DenialReason::IdSchemeNotAccepted, Vec::new());
    for (has_card, what) in [(false, "with a typed ID"), (true, "with a card")] {
        let switched = switch(sides, reason, |sale| sale.has_card = has_card)?;
        let topic = Topic::Card(has_card);
        changes.extend(switched.map(|it| Change::switched(topic, it, what.to_owned())));
    }
    for scheme in IdScheme::ALL {
        let switched = switch(sides, reason, |sale| sale.id_scheme = scheme)?;
        let (topic, what) = about_scheme(scheme.name());
        changes.extend(switched.map(|it| Change::switched(topic, it, what)));
    }
    Ok(changes)
}

/// Gateways match IDs against these schemes before the judge is asked. A later version can only add schemes and shapes.
fn defined_schemes([was, is]: Sides<'_, '_>) -> Vec<Change> {
    let changes = is.program().defined_schemes().iter().filter_map(|scheme| {
        let known = was.program().defined_scheme(&scheme.name);
        let before = known.map_or_else(|| "denied".to_owned(), options::scheme);
        let (topic, what) = about_scheme(&scheme.name);
        let values = [before, options::scheme(scheme)];
        (known != Some(scheme)).then(|| Change::for_everybody(topic, true, what, values))
    });
    changes.collect()
}

fn about_scheme(name: &str) -> (Topic, String) {
    let what = format!("with an ID of {name}");
    (Topic::Scheme(name.to_owned()), what)
}

/// Gateways refuse a ground that the program lacks before the judge is asked.
fn exceptions(sides: Sides<'_, '_>) -> Vec<Change> {
    let listed = sides.iter().flat_map(|side| side.program().exceptions());
    let grounds: BTreeSet<GroundId> = listed.map(|it| it.ground).collect();
    let changes = grounds.into_iter().filter_map(|ground| {
        let lifts = sides.map(|side| side.program().exception(ground).map(|it| it.lifts_limits));
        let values = lifts.map(|lifts| match lifts {
            None => "denied".to_owned(),
            Some(false) => "within the limits".to_owned(),
            Some(true) => "beyond the limits".to_owned(),
        });
        let (topic, what) = (
            Topic::Exception(ground),
            format!("with the exception {ground}"),
        );
        let [was, is] = lifts;
        (was != is).then(|| Change::for_everybody(topic, is > was, what, values))
    });
    changes.collect()
}

/// The candidates that become denied (false) and those that become allowed (true), if there are any.
fn switches<T: Copy>(
    candidates: impl Iterator<Item = T>,
    switch: impl Fn(T) -> Result<Option<bool>, CoreError>,
) -> Result<impl Iterator<Item = (bool, Vec<T>)>, CoreError> {
    let mut found = [(false, Vec::new()), (true, Vec::new())];
    for candidate in candidates {
        if let Some(is_allowed) = switch(candidate)? {
            found[usize::from(is_allowed)].1.push(candidate);
        }
    }
    Ok(found.into_iter().filter(|(_, all)| !all.is_empty()))
}
