//! Finds sites by distance, with an R-tree of points on a sphere.
//!
//! A point has three coordinates instead of two angles. The order by straight distance is then the same as by distance
//! over ground, at every latitude and across the date line.

use quorate_proto::site::Coordinates;
use rstar::{PointDistance as _, RTree, primitives::GeomWithData};

/// Mean radius of the Earth, metres.
pub(super) const EARTH_RADIUS_M: f64 = 6_371_008.8;

/// A point, and the position of its site in the list of sites.
type Place = GeomWithData<[f64; 3], u32>;

/// An R-tree of sites, for searches by distance.
#[derive(Debug, Default)]
pub struct SpatialIndex(RTree<Place>);

/// A site that was found.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Near {
    /// Position in the list of sites.
    pub site: u32,
    /// Over ground, metres.
    pub distance_m: f64,
}

impl SpatialIndex {
    pub(super) fn new(places: impl Iterator<Item = (u32, Coordinates)>) -> SpatialIndex {
        let places = places.map(|(site, location)| Place::new(on_sphere(location), site));
        SpatialIndex(RTree::bulk_load(places.collect()))
    }

    /// Sites within `radius_m` metres over ground, nearest first.
    pub fn within(&self, center: Coordinates, radius_m: f64) -> Vec<Near> {
        let center = on_sphere(center);
        let chord = chord(radius_m);
        let mut found: Vec<Near> = self
            .0
            .locate_within_distance(center, chord * chord)
            .map(|place| Near {
                site: place.data,
                distance_m: arc(place.distance_2(&center).sqrt()),
            })
            .collect();
        found.sort_unstable_by(|a, b| {
            let by_distance = a.distance_m.total_cmp(&b.distance_m);
            by_distance.then(a.site.cmp(&b.site))
        });
        found
    }

    /// The first site that [`Self::within`] would return.
    pub(super) fn nearest(&self, center: Coordinates, radius_m: f64) -> Option<u32> {
        let (center, chord) = (on_sphere(center), chord(radius_m));
        let nearest = self.0.nearest_neighbors(&center).into_iter();
        let inside = nearest.filter(|place| place.distance_2(&center) <= chord * chord);
        inside.map(|place| place.data).min()
    }
}

fn on_sphere(location: Coordinates) -> [f64; 3] {
    let (latitude, longitude) = (
        location.latitude().to_radians(),
        location.longitude().to_radians(),
    );
    let across = EARTH_RADIUS_M * latitude.cos();
    [
        across * longitude.cos(),
        across * longitude.sin(),
        EARTH_RADIUS_M * latitude.sin(),
    ]
}

/// The straight distance between two points that are `arc_m` metres apart over ground, metres.
fn chord(arc_m: f64) -> f64 {
    let half = (arc_m / (2.0 * EARTH_RADIUS_M)).clamp(0.0, std::f64::consts::FRAC_PI_2);
    2.0 * EARTH_RADIUS_M * half.sin()
}

/// The distance over ground between two points with the straight distance `chord_m`, metres.
fn arc(chord_m: f64) -> f64 {
    2.0 * EARTH_RADIUS_M * (chord_m / (2.0 * EARTH_RADIUS_M)).clamp(0.0, 1.0).asin()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use proptest::prelude::*;

    use super::*;

    /// Distance over ground by the usual formula, metres.
    fn haversine(a: Coordinates, b: Coordinates) -> f64 {
        let (lat_a, lat_b) = (a.latitude().to_radians(), b.latitude().to_radians());
        let half_lat = (lat_b - lat_a) / 2.0;
        let half_lng = (b.longitude() - a.longitude()).to_radians() / 2.0;
        let h = half_lat.sin().powi(2) + lat_a.cos() * lat_b.cos() * half_lng.sin().powi(2);
        2.0 * EARTH_RADIUS_M * h.sqrt().min(1.0).asin()
    }

    fn location() -> impl Strategy<Value = Coordinates> {
        (37.0..37.2, 126.9..127.2)
            .prop_map(|(latitude, longitude)| Coordinates::new(latitude, longitude).unwrap())
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(64) })]

        #[test]
        fn finds_the_same_sites_as_a_full_scan_nearest_first(
            places in prop::collection::vec(location(), 0..200),
            center in location(),
            radius_m in 0.0..20_000.0,
        ) {
            let index = SpatialIndex::new((0..).zip(places.iter().copied()));
            let found = index.within(center, radius_m);
            prop_assert_eq!(index.nearest(center, radius_m), found.first().map(|near| near.site));
            prop_assert!(found.is_sorted_by(|a, b| a.distance_m <= b.distance_m));
            for near in &found {
                let apart = haversine(center, places[near.site as usize]);
                prop_assert!((near.distance_m - apart).abs() < 0.01, "{near:?}, but {apart}");
            }
            let mut found: Vec<u32> = found.iter().map(|near| near.site).collect();
            found.sort_unstable();
            let expected: Vec<u32> = (0..)
                .zip(&places)
                .filter(|(_, place)| haversine(center, **place) <= radius_m)
                .map(|(site, _)| site)
                .collect();
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn distances_cross_the_date_line_and_the_poles() {
        let at = |latitude, longitude| Coordinates::new(latitude, longitude).unwrap();
        let index = SpatialIndex::new((0..).zip([at(0.0, 179.999), at(89.999, 0.0)]));
        assert_eq!(index.within(at(0.0, -179.999), 500.0).len(), 1);
        assert_eq!(index.within(at(89.999, 180.0), 500.0).len(), 1);
    }
}
