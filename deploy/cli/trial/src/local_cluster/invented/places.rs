//! Towns in a program's time zone, and invented names for their streets and shops.

use jiff::{Timestamp, tz::TimeZone};

/// The system's list of time zones, with the coordinates of the city that each is named after.
const ZONE_TABLE: &str = "/usr/share/zoneinfo/zone.tab";

/// Where sites are invented.
pub(super) struct Country {
    /// One or more.
    pub(super) towns: Vec<Town>,
    /// Of shops and streets.
    pub(super) names: [&'static str; 8],
    /// An address without its town, with `{number}` and `{name}`.
    pub(super) address: &'static str,
}

pub(super) struct Town {
    pub(super) name: String,
    pub(super) region: String,
    /// Latitude and longitude, degrees.
    pub(super) centre: (f64, f64),
}

const TREES: [&str; 8] = [
    "Maple", "Cedar", "Willow", "Juniper", "Hazel", "Birch", "Laurel", "Rowan",
];

impl Country {
    /// `name` is that of the zone, such as `Asia/Colombo`.
    pub(super) fn of_zone(name: &str, zone: &TimeZone) -> Self {
        let (address, names, towns) = match name {
            "Asia/Colombo" => (
                "{number} {name} Mawatha",
                [
                    "Araliya", "Nelum", "Manel", "Ehela", "Sapu", "Olu", "Mara", "Kumbuk",
                ],
                [
                    ("Colombo", "Western", 6.9147, 79.8730),
                    ("Kandy", "Central", 7.2850, 80.6250),
                    ("Anuradhapura", "North Central", 8.3250, 80.4050),
                ],
            ),
            "Asia/Kolkata" => (
                "{number} {name} Marg",
                [
                    "Gulmohar", "Neem", "Peepal", "Champa", "Kamal", "Tulsi", "Amaltas", "Chameli",
                ],
                [
                    ("Lucknow", "Uttar Pradesh", 26.8467, 80.9462),
                    ("Jaipur", "Rajasthan", 26.9124, 75.7873),
                    ("Patna", "Bihar", 25.5941, 85.1376),
                ],
            ),
            "Asia/Kuala_Lumpur" => (
                "{number} Jalan {name}",
                [
                    "Melur", "Cempaka", "Kenanga", "Teratai", "Mawar", "Seroja", "Meranti",
                    "Angsana",
                ],
                [
                    ("Kuala Lumpur", "Kuala Lumpur", 3.1478, 101.6953),
                    ("Ipoh", "Perak", 4.5975, 101.0901),
                    ("Seremban", "Negeri Sembilan", 2.7258, 101.9424),
                ],
            ),
            "Asia/Taipei" => (
                "{number} {name} Road",
                [
                    "Meihua", "Lanhua", "Guihua", "Lianhua", "Moli", "Songbai", "Zhulin", "Rongshu",
                ],
                [
                    ("Taipei", "Taipei City", 25.0375, 121.5437),
                    ("Taichung", "Taichung City", 24.1477, 120.6736),
                    ("Tainan", "Tainan City", 22.9908, 120.2133),
                ],
            ),
            "Europe/Berlin" => (
                "{name}weg {number}",
                [
                    "Linden", "Birken", "Ahorn", "Eichen", "Ulmen", "Buchen", "Erlen", "Tannen",
                ],
                [
                    ("Berlin", "Berlin", 52.5290, 13.4050),
                    ("Leipzig", "Sachsen", 51.3397, 12.3731),
                    ("München", "Bayern", 48.1450, 11.5650),
                ],
            ),
            "America/New_York" => (
                "{number} {name} Street",
                TREES,
                [
                    ("Columbus", "Ohio", 39.9690, -82.9880),
                    ("Albany", "New York", 42.6600, -73.7800),
                    ("Raleigh", "North Carolina", 35.7796, -78.6382),
                ],
            ),
            _ => return Self::around_city(name, zone),
        };
        let town = |(name, region, latitude, longitude): (&str, &str, f64, f64)| Town {
            name: name.to_owned(),
            region: region.to_owned(),
            centre: (latitude, longitude),
        };
        Self {
            towns: towns.map(town).into(),
            names,
            address,
        }
    }

    /// The city that the zone is named after. A zone without one gets a place on the equator that has its solar time.
    fn around_city(name: &str, zone: &TimeZone) -> Self {
        let table = std::fs::read_to_string(ZONE_TABLE).unwrap_or_default();
        let centre = coordinates_in(&table, name).unwrap_or_else(|| {
            let hours = f64::from(zone.to_offset(Timestamp::UNIX_EPOCH).seconds()) / 3600.0;
            (0.5, (hours * 15.0).clamp(-179.0, 179.0))
        });
        let city = name.rsplit('/').next().unwrap_or(name).replace('_', " ");
        Self {
            towns: vec![Town {
                name: city.clone(),
                region: city,
                centre,
            }],
            names: TREES,
            address: "{number} {name} Street",
        }
    }
}

/// Each line has a country, coordinates as `±DDMM±DDDMM` or `±DDMMSS±DDDMMSS`, and a zone, separated by tabs.
fn coordinates_in(table: &str, zone: &str) -> Option<(f64, f64)> {
    let mut lines = table.lines().map(|line| line.split('\t').skip(1));
    let both = lines.find_map(|mut it| it.next().filter(|_| it.next() == Some(zone)))?;
    let (latitude, longitude) = both.split_at(both.rfind(['+', '-'])?);
    Some((degrees(latitude, 2)?, degrees(longitude, 3)?))
}

/// Seconds are ignored.
fn degrees(text: &str, digits: usize) -> Option<f64> {
    let whole: f64 = text.get(1..=digits)?.parse().ok()?;
    let minutes: f64 = text.get(digits + 1..digits + 3)?.parse().ok()?;
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    Some(sign * (whole + minutes / 60.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_city_of_a_zone_is_found() {
        let table =
            "# a comment\nAA\t-1230-07715\tAmerica/One\nBB\t+300300+0313000\tAfrica/Two\tall\n";
        assert_eq!(coordinates_in(table, "America/One"), Some((-12.5, -77.25)));
        assert_eq!(coordinates_in(table, "Africa/Two"), Some((30.05, 31.5)));
        assert_eq!(coordinates_in(table, "UTC"), None);
    }
}
