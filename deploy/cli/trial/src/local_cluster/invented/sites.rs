//! Invented sites in the country of a program, and their first stock.

use quorate_proto::{
    ids::{ProductId, SiteType},
    program::Program,
};

use super::places::Country;
use crate::local_cluster::example;

/// The sites of the first town: how far north and east of its centre, in thousandths of a degree. They are along three streets.
const IN_FIRST_TOWN: [(i8, i8); 8] = [
    (0, 0),
    (0, 3),
    (0, -4),
    (3, 1),
    (6, 1),
    (-3, -5),
    (-3, 0),
    (-4, 5),
];

/// The same for each other town.
const IN_OTHER_TOWN: [(i8, i8); 2] = [(1, -2), (-2, 3)];

/// The largest delivery that a gateway takes, units.
const DELIVERY_MAX: u32 = 1_000_000;

/// A file as `quorate admin sites import` takes it. The first site is [`example::SITE`], and the codes count up from there.
pub(crate) fn sites(program: &Program) -> String {
    let country = Country::of_zone(program.time_zone(), program.zone());
    let site_type = site_type(program).to_string();
    let names = program.languages().first();
    let kind = names.and_then(|names| names.site_types.get(&site_type));
    let kind = kind.map_or("Shop", String::as_str);
    let places = country.towns.iter().enumerate().flat_map(|(index, town)| {
        let offsets: &[_] = if index == 0 {
            &IN_FIRST_TOWN
        } else {
            &IN_OTHER_TOWN
        };
        offsets.iter().map(move |offset| (town, offset))
    });
    let first: usize = example::SITE.parse().expect("the code is a number");
    let rows = places.enumerate().map(|(index, (town, (north, east)))| {
        let name = country.names[index % country.names.len()];
        let street = country.address.replace("{name}", name);
        let street = street.replace("{number}", &(5 + 7 * index).to_string());
        let degrees = |centre: f64, by: i8| format!("{:.4}", centre + f64::from(by) / 1000.0);
        [
            format!("{street}, {}", town.name),
            (first + index).to_string(),
            degrees(town.centre.0, *north),
            degrees(town.centre.1, *east),
            format!("{name} {kind}"),
            site_type.clone(),
            town.region.clone(),
        ]
    });
    let header = [
        "addr",
        "code",
        "latitude",
        "longitude",
        "name",
        "type",
        "region",
    ];
    table(header, rows)
}

/// The centres of the towns, as the file of places that the public page finds.
pub(crate) fn landmarks(program: &Program) -> String {
    let country = Country::of_zone(program.time_zone(), program.zone());
    let rows = country.towns.into_iter().map(|town| {
        let (latitude, longitude) = town.centre;
        [
            town.name,
            format!("{latitude:.4}"),
            format!("{longitude:.4}"),
        ]
    });
    table(["name", "latitude", "longitude"], rows)
}

/// A type of site at which the program sells: under all its rules if there is one, or else under the last.
pub(crate) fn site_type(program: &Program) -> SiteType {
    let lists = || program.rules().iter().rev().map(|rule| &rule.site_types);
    let is_in_all = |it: &&SiteType| lists().all(|list| list.is_empty() || list.contains(it));
    let listed = lists().flatten().find(is_in_all);
    let listed = listed.or_else(|| lists().flatten().next());
    listed.copied().unwrap_or(SiteType::PHARMACY)
}

/// Whole units of each product for the site at this index of the file. Every public level occurs, and the first three sites, at which
/// the tour sells, have plenty.
pub(crate) fn opening_stock(program: &Program, index: usize) -> Vec<(ProductId, u32)> {
    let stock = program.product_ids().enumerate().map(|(place, product)| {
        let levels = program.stock_levels(Some(product));
        let between = |low: u32, high: u32| low.midpoint(high);
        let units = match if index < 3 { 0 } else { (index + place) % 4 } {
            0 => levels.plenty.saturating_mul(2),
            1 => between(levels.some, levels.plenty),
            2 => between(levels.few, levels.some),
            _ => levels.few / 2,
        };
        (product, units.min(DELIVERY_MAX))
    });
    stock.filter(|(_, units)| *units > 0).collect()
}

/// CSV.
pub(crate) fn table<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> String {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for row in [header.map(str::to_owned)].into_iter().chain(rows) {
        writer.write_record(row).expect("it writes to memory");
    }
    let bytes = writer.into_inner().expect("it writes to memory");
    String::from_utf8(bytes).expect("every cell is a text")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_common::sites_file;

    use super::*;
    use crate::local_cluster::programs::tests::shipped;

    #[test]
    fn the_sites_of_every_shipped_program_can_be_imported() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sites.csv");
        for program in shipped() {
            std::fs::write(&path, sites(&program)).unwrap();
            let file = sites_file::read(&path).unwrap();
            assert_eq!((&file.bad_rows, &file.notes), (&vec![], &vec![]));
            assert_eq!(file.sites.len(), 12, "{}", program.id());
            assert_eq!((file.without_coordinates(), file.without_region()), (0, 0));
            assert_eq!(file.sites[0].code, example::SITE);
        }
    }
}
