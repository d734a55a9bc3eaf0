//! The sites of the benchmark: a real list, filled up with synthetic ones, each with some stock.

use std::{collections::HashMap, net::SocketAddr, path::Path};

use quorate_gateway::region_of;
use quorate_proto::{
    ids::{ProductId, SiteCode, SiteType},
    site::{Coordinates, Region, SiteProfile, SiteState},
    stock::StockRecord,
};
use serde::Serialize;

use crate::load;

/// Reads the list and adds synthetic sites up to `count`.
pub(crate) fn read(path: &Path, count: usize) -> Vec<SiteState> {
    let mut reader = csv::Reader::from_path(path).expect("a list of sites");
    let rows = reader.records().map(|row| row.expect("a row of the list"));
    let mut sites: Vec<SiteState> = rows.map(|row| site(&row)).collect();
    let listed = sites.len();
    for number in listed..count {
        let mut copy = sites[number - listed].clone();
        copy.profile.code = code(&format!("9900{number}"));
        // About a hundred metres north of the original.
        let moved = |at: Coordinates| Coordinates::new(at.latitude() + 0.001, at.longitude());
        copy.profile.coordinates = copy.profile.coordinates.and_then(moved);
        sites.push(copy);
    }
    sites
}

/// The columns are address, code, latitude, longitude and name.
fn site(row: &csv::StringRecord) -> SiteState {
    let degrees = |column: usize| row[column].parse().ok().filter(|it: &f64| *it != 0.0);
    let point = degrees(2).zip(degrees(3));
    let stock = StockRecord {
        received: 250,
        sold: 90 + row[1].len() as u64 * 31 % 160,
        last_received_ms: Some(1_583_800_000_000),
        updated_at_ms: 1_583_800_000_000,
        ..StockRecord::default()
    };
    SiteState {
        profile: SiteProfile {
            code: code(&row[1]),
            name: row[4].to_owned(),
            address: row[0].to_owned(),
            site_type: SiteType::PHARMACY,
            region: Region::new("").expect("a short name"),
            coordinates: point
                .and_then(|(latitude, longitude)| Coordinates::new(latitude, longitude)),
        },
        suspended: false,
        revoked_keys: Vec::new(),
        notice: String::new(),
        updated_at_ms: 0,
        products: vec![(ProductId::parse("mask").expect("a product"), stock)],
        closed: false,
    }
}

fn code(text: &str) -> SiteCode {
    SiteCode::parse(text).expect("a site's code")
}

/// The coordinates of the sites: clients search near them.
pub(crate) fn places(sites: &[SiteState]) -> Vec<Coordinates> {
    let places = sites.iter().filter_map(|site| site.profile.coordinates);
    places.collect()
}

/// Share of the sites that are found by parts of their own address.
#[derive(Debug, Serialize)]
pub(crate) struct FoundByAddress {
    pub(crate) by_district_percent: f64,
    pub(crate) by_quarter_percent: f64,
}

/// Queries made from addresses, each with the codes of the sites that it must find.
#[derive(Default)]
pub(crate) struct Queries {
    by_district: HashMap<String, Vec<SiteCode>>,
    by_quarter: HashMap<String, Vec<SiteCode>>,
}

impl Queries {
    pub(crate) fn of(sites: &[SiteState]) -> Queries {
        let mut queries = Queries::default();
        for SiteProfile { code, address, .. } in sites.iter().map(|site| &site.profile) {
            let Some((district, quarter)) = parts(address) else {
                continue;
            };
            if let Some(quarter) = quarter {
                let query = format!("{district} {quarter}");
                queries.by_quarter.entry(query).or_default().push(*code);
            }
            queries.by_district.entry(district).or_default().push(*code);
        }
        queries
    }

    pub(crate) async fn run(&self, address: SocketAddr) -> FoundByAddress {
        FoundByAddress {
            by_district_percent: found_percent(address, &self.by_district).await,
            by_quarter_percent: found_percent(address, &self.by_quarter).await,
        }
    }
}

/// Province and district, and the quarter in parentheses if there is one. `None`: the address does not start with a
/// province and a district.
fn parts(address: &str) -> Option<(String, Option<&str>)> {
    let province = region_of(address);
    let district = address.split_whitespace().nth(1)?;
    let (_, rest) = address.rsplit_once('(').unwrap_or_default();
    let quarter = rest.split([')', ',', ' ']).next();
    let quarter = quarter.filter(|quarter| quarter.ends_with(['동', '리']));
    let is_complete = !province.is_empty() && district.ends_with(['시', '군', '구']);
    is_complete.then(|| (format!("{province} {district}"), quarter))
}

async fn found_percent(address: SocketAddr, queries: &HashMap<String, Vec<SiteCode>>) -> f64 {
    let (mut all, mut found) = (0.0, 0.0);
    for (query, sites) in queries {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let path = format!("/corona19-masks/v1/storesByAddr/json?address={encoded}");
        let answer = load::get(address, &path).await;
        for site in sites {
            all += 1.0;
            found += f64::from(answer.contains(&format!("\"code\":\"{site}\"")));
        }
    }
    100.0 * found / all
}
