//! Distances between places that are near each other, without trigonometry for each of them.

use quorate_proto::site::Coordinates;

use super::spatial::EARTH_RADIUS_M;

/// A plane that touches the ground at its origin. Within 50 km it is off by less than a hundredth.
#[derive(Clone, Copy, Debug)]
pub struct Plane {
    origin: Coordinates,
    /// Metres in a degree of longitude, at the latitude of the origin.
    east_m: f64,
}

/// Metres in a degree of latitude.
const NORTH_M: f64 = EARTH_RADIUS_M * std::f64::consts::PI / 180.0;

impl Plane {
    /// The plane that touches the earth at this point.
    pub fn new(origin: Coordinates) -> Plane {
        Plane {
            origin,
            east_m: NORTH_M * origin.latitude().to_radians().cos(),
        }
    }

    /// Metres east and north of the origin.
    pub fn at(&self, place: Coordinates) -> [f64; 2] {
        [
            (place.longitude() - self.origin.longitude()) * self.east_m,
            (place.latitude() - self.origin.latitude()) * NORTH_M,
        ]
    }
}

/// Metres between two places that are near each other.
pub fn distance_m(a: Coordinates, b: Coordinates) -> f64 {
    let [east, north] = Plane::new(a).at(b);
    east.hypot(north)
}

/// The place in the middle of most of these; `None`: there are none.
pub fn median(mut places: Vec<Coordinates>) -> Option<Coordinates> {
    let middle = places.len() / 2;
    let mut of = |degrees: fn(Coordinates) -> f64| {
        let by_degrees = |a: &Coordinates, b: &Coordinates| degrees(*a).total_cmp(&degrees(*b));
        places.sort_unstable_by(by_degrees);
        places.get(middle).copied().map(degrees)
    };
    Coordinates::new(of(Coordinates::latitude)?, of(Coordinates::longitude)?)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn at(latitude: f64, longitude: f64) -> Coordinates {
        Coordinates::new(latitude, longitude).unwrap()
    }

    #[test]
    fn a_degree_of_longitude_is_shorter_than_one_of_latitude() {
        let seoul = at(37.5, 127.0);
        assert!((distance_m(seoul, at(37.51, 127.0)) - 1112.0).abs() < 1.0);
        assert!((distance_m(seoul, at(37.5, 127.01)) - 882.0).abs() < 1.0);
    }

    #[test]
    fn a_place_with_a_wrong_address_does_not_move_the_median() {
        let places = vec![at(37.5, 127.0), at(37.51, 127.01), at(35.1, 129.0)];
        assert_eq!(median(places), Some(at(37.5, 127.01)));
        assert_eq!(median(Vec::new()), None);
    }
}
