//! Latitude and longitude in two cells: WGS 84 degrees.

use quorate_proto::site::Coordinates;

use crate::table::{Column, Fault, Row, plain};

pub(crate) const LATITUDE: Column = Column::required(&["latitude"], &["위도", "lat"]);
pub(crate) const LONGITUDE: Column =
    Column::required(&["longitude"], &["경도", "lng", "lon", "long"]);

/// Begins the fault of a number that is too large for degrees.
pub(crate) const BEYOND: &str = "is beyond";

/// Reads the columns of the latitude and the longitude. `None`: both are empty.
pub(crate) fn read(
    row: &mut Row<'_>,
    [north, east]: [usize; 2],
) -> Result<Option<Coordinates>, Fault> {
    match (row.text(north), row.text(east)) {
        ("", "") => return Ok(None),
        ("", _) => return Err(row.fault(north, "is empty and `longitude` is not")),
        (_, "") => return Err(row.fault(east, "is empty and `latitude` is not")),
        _ => {}
    }
    let (latitude, longitude) = (degrees(row, north)?, degrees(row, east)?);
    let Some(place) = Coordinates::new(latitude, longitude) else {
        let (column, limit) = if Coordinates::new(longitude, latitude).is_some() {
            (north, "90 degrees: is it swapped with `longitude`?")
        } else if latitude.abs() > 90.0 {
            (north, "90 degrees")
        } else {
            (east, "180 degrees")
        };
        return Err(row.fault(column, format!("{BEYOND} {limit}")));
    };
    if !is_origin(place) && latitude.fract() == 0.0 && longitude.fract() == 0.0 {
        row.note(
            north,
            "the coordinates are whole degrees: were they rounded?",
        );
    }
    Ok(Some(place))
}

/// Geocoders write this for an address that they do not find.
pub(crate) fn is_origin(place: Coordinates) -> bool {
    (place.latitude(), place.longitude()) == (0.0, 0.0)
}

/// Reads `37.57`, `37,57` and `37.57°`. Degrees have no thousands, so a comma can mean one thing only.
fn degrees(row: &Row<'_>, column: usize) -> Result<f64, Fault> {
    let text = plain(row.text(column)).replace(',', ".");
    let number = text.trim_end_matches('°').parse::<f64>().ok();
    let number = number.filter(|number| !number.is_nan());
    number.ok_or_else(|| row.fault(column, "is not a number"))
}
