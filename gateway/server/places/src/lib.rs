//! The names of places, as gateways search for them and as tables list them: [`region`]s, their [`spelling`], and Korean names in
//! Latin letters ([`romanize`]). Pure.

#![forbid(unsafe_code)]

pub mod region;
pub mod romanize;
pub mod spelling;

use quorate_proto::site::Coordinates;

/// A place that is no site: a station, a school, a market.
#[derive(Clone, Debug, PartialEq)]
pub struct Landmark {
    /// As visitors call it.
    pub name: String,
    /// Where it is.
    pub coordinates: Coordinates,
}
