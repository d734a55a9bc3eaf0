//! The invented sites and their terminals. Both are numbered from 0, and those of pharmacies come first.

use quorate_client::{DeviceKey, TerminalIdentity};
use quorate_proto::{
    admin,
    ids::{DeviceId, SiteCode, SiteType},
    sale::SaleSite,
    site::Region,
};
use quorate_workload::prng::Prng;
use serde::{Deserialize, Serialize};

use crate::size::Size;

/// Post offices among the 27,000 sites of 2020.
const POST_OFFICES: u64 = 1406;
const SITES: u64 = 27_000;
const FIRST_CODE: u32 = 11_000_000;

/// Each with the latitude and longitude around which its sites lie.
const REGIONS: [(&str, f64, f64); 6] = [
    ("서울특별시", 37.55, 126.99),
    ("부산광역시", 35.18, 129.05),
    ("대구광역시", 35.85, 128.58),
    ("인천광역시", 37.46, 126.70),
    ("광주광역시", 35.16, 126.86),
    ("대전광역시", 36.34, 127.39),
];
/// The width and the height of a region.
const REGION_DEGREES: f64 = 0.3;
const DISTRICTS: [&str; 5] = ["중구", "동구", "서구", "남구", "북구"];

/// Everything follows from these numbers, so that a generator needs no list.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Country {
    pub(crate) size: Size,
    /// Of the devices' keys.
    pub(crate) seed: u64,
}

impl Country {
    pub(crate) fn pharmacies(&self) -> u32 {
        let post_offices = u64::from(self.size.sites) * POST_OFFICES / SITES;
        self.size.sites - post_offices.max(1) as u32
    }

    pub(crate) fn site(&self, site: u32) -> admin::Site {
        let mut prng = Prng::new(site.into());
        let (region, latitude, longitude) = *prng.pick(&REGIONS);
        let (district, road) = (prng.pick(&DISTRICTS), prng.between(1, 200));
        let mut near = |centre: f64| Some(centre + (prng.fraction() - 0.5) * REGION_DEGREES);
        let (site_type, name) = if site < self.pharmacies() {
            (SiteType::PHARMACY, "약국")
        } else {
            (SiteType::POST_OFFICE, "우체국")
        };
        admin::Site {
            code: code(site).to_string(),
            name: format!("시험{name} {site}"),
            address: format!("{region} {district} 시험{road}로 {}", site % 300 + 1),
            site_type: site_type.to_string(),
            latitude: near(latitude),
            longitude: near(longitude),
            region: region.to_owned(),
        }
    }

    /// A pharmacy as a sale names it.
    pub(crate) fn pharmacy(&self, site: u32) -> SaleSite {
        SaleSite {
            code: code(site),
            site_type: SiteType::PHARMACY,
            region: Region::new(&self.site(site).region).expect("the names are short"),
        }
    }

    /// The site of a terminal, and its number there.
    pub(crate) fn place(&self, terminal: u32) -> (u32, u32) {
        let pharmacies = self.pharmacies();
        let post_offices = self.size.sites - pharmacies;
        match terminal.checked_sub(self.size.early_terminals) {
            None => (terminal % pharmacies, terminal / pharmacies),
            Some(late) => (pharmacies + late % post_offices, late / post_offices),
        }
    }

    /// Each terminal is a device with a key of its own.
    pub(crate) fn identity(&self, terminal: u32) -> TerminalIdentity {
        let (site, number) = self.place(terminal);
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&self.seed.to_be_bytes());
        seed[8..12].copy_from_slice(&terminal.to_be_bytes());
        TerminalIdentity {
            site: code(site),
            device: DeviceId::parse(&format!("till-{}", number + 1)).expect("a valid id"),
            key: DeviceKey::from_seed(&seed),
        }
    }
}

pub(crate) fn code(site: u32) -> SiteCode {
    SiteCode::parse(&(FIRST_CODE + site).to_string()).expect("digits are a code")
}
