//! Parameters of `/v1`. A parameter that is unknown, malformed or out of bounds is an error that names it.

use std::borrow::Cow;

use quorate_proto::{
    ids::{ProductId, ProgramId, SiteType},
    site::Coordinates,
};
use utoipa::IntoParams;

use crate::{limits, offers::Wanted};

/// An invalid parameter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ParameterError {
    pub(super) parameter: String,
    pub(super) detail: String,
}

impl ParameterError {
    pub(super) fn new(parameter: &str, detail: impl Into<String>) -> ParameterError {
        ParameterError {
            parameter: parameter.to_owned(),
            detail: detail.into(),
        }
    }
}

/// The format of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Format {
    Json,
    GeoJson,
    Csv,
}

impl Format {
    fn named(name: &str) -> Result<Format, String> {
        match name {
            "json" => Ok(Format::Json),
            "geojson" => Ok(Format::GeoJson),
            "csv" => Ok(Format::Csv),
            _ => Err("must be json, geojson or csv".to_owned()),
        }
    }

    /// The first supported type of an `Accept` header; JSON if there is none.
    fn accepted(accept: &str) -> Format {
        let mut types = accept.split(',').map(|part| {
            let name = part.split(';').next().unwrap_or("");
            name.trim().to_ascii_lowercase()
        });
        let supported = types.find_map(|name| match name.as_str() {
            "application/json" | "application/*" | "*/*" => Some(Format::Json),
            "application/geo+json" => Some(Format::GeoJson),
            "text/csv" => Some(Format::Csv),
            _ => None,
        });
        supported.unwrap_or(Format::Json)
    }
}

/// A rectangle, degrees. If `west` is greater than `east`, it crosses the date line.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Bounds {
    west: f64,
    south: f64,
    east: f64,
    north: f64,
}

impl Bounds {
    pub(super) fn contains(&self, place: Coordinates) -> bool {
        let east_of_west = self.west <= place.longitude();
        let west_of_east = place.longitude() <= self.east;
        let between_meridians = match self.west > self.east {
            true => east_of_west || west_of_east,
            false => east_of_west && west_of_east,
        };
        between_meridians && (self.south..=self.north).contains(&place.latitude())
    }
}

/// The parameters of `/v1/sites`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct SitesQuery {
    /// A place and a radius in metres.
    pub(super) near: Option<(Coordinates, f64)>,
    pub(super) bounds: Option<Bounds>,
    pub(super) address: Option<String>,
    /// The name of a place.
    pub(super) named: Option<String>,
    pub(super) in_stock: bool,
    pub(super) site_type: Option<SiteType>,
    pub(super) wanted: Wanted,
    /// Counted from 1.
    pub(super) page: usize,
    /// Largest number of sites in a page.
    pub(super) per_page: usize,
    pub(super) format: Format,
}

/// The description of [`SitesQuery`] in `openapi.json`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "only its description is used")]
pub(crate) struct SitesParams {
    /// `latitude,longitude` in degrees. Lists the nearest sites first, each with its distance.
    #[param(example = "37.5665,126.978")]
    near: Option<String>,
    /// Radius of `near`, metres. Only with `near`.
    #[param(minimum = 1, maximum = 50000, default = 5000)]
    radius_m: Option<f64>,
    /// `west,south,east,north` in degrees, as in GeoJSON.
    #[param(example = "126.9,37.5,127.1,37.6")]
    bbox: Option<String>,
    /// Parts of an address; a site's address must have all of them. The province may have any of its names. A province
    /// alone finds nothing. Outside Korea: any words of the address or the region.
    #[param(example = "서울특별시 강남구 논현동")]
    address: Option<String>,
    /// The name of a place as people type it: a quarter, street, district, station or shop. Lists the nearest sites
    /// first, as `near` does, and then those of the place that have no coordinates. The answer's `place` says what was chosen.
    #[param(example = "노량진역")]
    q: Option<String>,
    /// `1`: only sites that have some of the product and sell it.
    #[param(example = "1")]
    in_stock: Option<String>,
    /// Two digits, 01 to 99. In Korea: 01 pharmacy, 02 post office, 03 mart.
    #[param(example = "01")]
    r#type: Option<String>,
    /// The program whose product is shown; see `/v1/programs`. By default the cluster's default.
    program: Option<String>,
    /// The product whose stock is shown. By default the program's first one.
    product: Option<String>,
    /// Counted from 1.
    #[param(minimum = 1, default = 1)]
    page: Option<usize>,
    /// Largest number of sites in a page.
    #[param(minimum = 1, maximum = 1000, default = 100)]
    per_page: Option<usize>,
    /// `json`, `geojson` or `csv`. Without it, the `Accept` header counts.
    format: Option<String>,
}

/// The parameters of a request that have not been read yet.
pub(super) struct Pairs<'a>(Vec<(Cow<'a, str>, Cow<'a, str>)>);

impl<'a> Pairs<'a> {
    pub(super) fn new(query: Option<&'a str>) -> Pairs<'a> {
        Pairs(form_urlencoded::parse(query.unwrap_or("").as_bytes()).collect())
    }

    /// Reads a parameter and removes it; `None`: it is missing. `parse` returns what is wrong with it.
    pub(super) fn read<T>(
        &mut self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<Option<T>, ParameterError> {
        let Some(at) = self.0.iter().position(|(key, _)| key == name) else {
            return Ok(None);
        };
        let (_, text) = self.0.remove(at);
        let parsed = parse(&text).map_err(|detail| ParameterError::new(name, detail));
        parsed.map(Some)
    }

    /// Reads `program` and `product`.
    pub(super) fn wanted(&mut self) -> Result<Wanted, ParameterError> {
        let program = |text: &str| ProgramId::parse(text).map_err(|error| error.to_string());
        Ok(Wanted {
            program: self.read("program", program)?,
            product: self.read("product", product)?,
        })
    }

    /// Fails if a parameter is left. `known` are the valid names.
    pub(super) fn finish(self, known: &[&str]) -> Result<(), ParameterError> {
        let Some((name, _)) = self.0.first() else {
            return Ok(());
        };
        let detail = if known.contains(&&**name) {
            "is given twice".to_owned()
        } else if known.is_empty() {
            "is unknown; this path has no parameters".to_owned()
        } else {
            format!("is unknown; valid are: {}", known.join(", "))
        };
        Err(ParameterError::new(name, detail))
    }
}

impl SitesQuery {
    pub(super) fn parse(
        query: Option<&str>,
        accept: Option<&str>,
    ) -> Result<SitesQuery, ParameterError> {
        let mut pairs = Pairs::new(query);
        // The API of 2020 takes a place like this, and answers with Seoul if it cannot read it.
        for name in ["lat", "lng"] {
            pairs.read(name, |_| -> Result<(), String> {
                Err(format!("is unknown here; the place {NEAR}"))
            })?;
        }
        let near = pairs.read("near", place)?;
        let radius_m = pairs.read("radius_m", |text| radius(text, near.is_some()))?;
        let radius_m = radius_m.unwrap_or(limits::PUBLIC_RADIUS_M_DEFAULT);
        let page = |text: &str| count(text, usize::MAX);
        let per_page = |text: &str| count(text, limits::PUBLIC_PAGE_ROWS_MAX);
        let parsed = SitesQuery {
            near: near.map(|place| (place, radius_m)),
            bounds: pairs.read("bbox", bounds)?,
            address: pairs.read("address", address)?,
            named: pairs.read("q", |text| named(text, near.is_some()))?,
            in_stock: pairs.read("in_stock", in_stock)?.is_some(),
            site_type: pairs.read("type", site_type)?,
            wanted: pairs.wanted()?,
            page: pairs.read("page", page)?.unwrap_or(1),
            per_page: pairs
                .read("per_page", per_page)?
                .unwrap_or(limits::PUBLIC_PAGE_ROWS_DEFAULT),
            format: pairs
                .read("format", Format::named)?
                .unwrap_or_else(|| Format::accepted(accept.unwrap_or(""))),
        };
        pairs.finish(&[
            "near", "radius_m", "bbox", "address", "q", "in_stock", "type", "program", "product",
            "page", "per_page", "format",
        ])?;
        Ok(parsed)
    }
}

fn numbers<const N: usize>(text: &str) -> Option<[f64; N]> {
    let mut parts = text.split(',').map(|part| part.trim().parse::<f64>());
    let mut numbers = [0.0; N];
    for number in &mut numbers {
        *number = parts.next()?.ok().filter(|number| number.is_finite())?;
    }
    parts.next().is_none().then_some(numbers)
}

fn place(text: &str) -> Result<Coordinates, String> {
    let place =
        numbers(text).and_then(|[latitude, longitude]| Coordinates::new(latitude, longitude));
    // Devices that do not know their position say 0,0, which is in the sea.
    let place = place.filter(|place| (place.latitude(), place.longitude()) != (0.0, 0.0));
    place.ok_or_else(|| {
        format!("is no usable place: it {NEAR}; if the position is not known, search by address")
    })
}

const NEAR: &str =
    "must be given as near=latitude,longitude in degrees, such as near=37.5665,126.978";

fn radius(text: &str, has_near: bool) -> Result<f64, String> {
    if !has_near {
        return Err("is only valid together with near".to_owned());
    }
    let most = limits::PUBLIC_RADIUS_M_MAX;
    match numbers(text) {
        Some([radius_m]) if (1.0..=most).contains(&radius_m) => Ok(radius_m),
        _ => Err(format!("must be 1 to {most} metres")),
    }
}

fn bounds(text: &str) -> Result<Bounds, String> {
    let bounds = numbers(text).filter(|[west, south, east, north]| {
        let are_places = [(*south, *west), (*north, *east)]
            .into_iter()
            .all(|(latitude, longitude)| Coordinates::new(latitude, longitude).is_some());
        are_places && south <= north
    });
    let [west, south, east, north] =
        bounds.ok_or("must be west,south,east,north in degrees, such as 126.9,37.5,127.1,37.6")?;
    Ok(Bounds {
        west,
        south,
        east,
        north,
    })
}

fn address(text: &str) -> Result<String, String> {
    let most = limits::PUBLIC_ADDRESS_BYTES_MAX;
    match text.len() <= most && !text.trim().is_empty() {
        true => Ok(text.to_owned()),
        false => Err(format!("must be 1 to {most} bytes")),
    }
}

fn named(text: &str, has_near: bool) -> Result<String, String> {
    match has_near {
        true => Err("is not valid together with near".to_owned()),
        false => address(text),
    }
}

fn in_stock(text: &str) -> Result<(), String> {
    match text {
        "1" => Ok(()),
        _ => Err("must be 1".to_owned()),
    }
}

fn site_type(text: &str) -> Result<SiteType, String> {
    SiteType::parse(text).map_err(|_| "must be two digits, such as 01".to_owned())
}

fn product(text: &str) -> Result<ProductId, String> {
    ProductId::parse(text).map_err(|error| error.to_string())
}

fn count(text: &str, most: usize) -> Result<usize, String> {
    match text.parse() {
        Ok(number) if (1..=most).contains(&number) => Ok(number),
        _ if most == usize::MAX => Err("must be a number of 1 or more".to_owned()),
        _ => Err(format!("must be 1 to {most}")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn error(query: &str) -> (String, String) {
        let error = SitesQuery::parse(Some(query), None).unwrap_err();
        (error.parameter, error.detail)
    }

    #[test]
    fn every_error_names_its_parameter() {
        for (query, parameter) in [
            ("near=37.5", "near"),
            ("near=91,0", "near"),
            ("near=37.5,127,1", "near"),
            ("near=nan,1", "near"),
            ("near=", "near"),
            ("near=undefined,undefined", "near"),
            ("near=0,0", "near"),
            ("lat=undefined&lng=undefined", "lat"),
            ("lng=127", "lng"),
            ("radius_m=100", "radius_m"),
            ("near=37,127&radius_m=0", "radius_m"),
            ("near=37,127&radius_m=50001", "radius_m"),
            ("bbox=1,2,3", "bbox"),
            ("bbox=126,38,127,37", "bbox"),
            ("address=", "address"),
            ("q=", "q"),
            ("near=37,127&q=x", "q"),
            ("in_stock=yes", "in_stock"),
            ("type=1", "type"),
            ("product=Mask", "product"),
            ("page=0", "page"),
            ("per_page=1001", "per_page"),
            ("per_page=-1", "per_page"),
            ("format=xml", "format"),
            ("perPage=5", "perPage"),
            ("page=1&page=2", "page"),
        ] {
            let (named, detail) = error(query);
            assert_eq!(named, parameter, "{query}");
            assert!(!detail.is_empty());
        }
    }

    #[test]
    fn all_parameters_together_are_read() {
        let query = "near=37.5,127&radius_m=250&bbox=126,37,128,38&address=%EB%8F%99&type=02\
                     &product=mask&page=2&per_page=7&format=csv";
        let parsed = SitesQuery::parse(Some(query), None).unwrap();
        assert_eq!(parsed.near.unwrap().1, 250.0);
        assert_eq!(parsed.address.as_deref(), Some("동"));
        assert_eq!((parsed.page, parsed.per_page), (2, 7));
        assert_eq!(parsed.format, Format::Csv);
        let default = SitesQuery::parse(None, None).unwrap();
        assert_eq!((default.page, default.per_page), (1, 100));
        assert_eq!(default.format, Format::Json);
    }

    #[test]
    fn the_accept_header_counts_without_a_format_parameter() {
        for (accept, format) in [
            ("", Format::Json),
            ("text/html, */*;q=0.1", Format::Json),
            ("application/geo+json", Format::GeoJson),
            ("Text/CSV; charset=utf-8", Format::Csv),
            ("application/xml", Format::Json),
        ] {
            let parsed = SitesQuery::parse(None, Some(accept)).unwrap();
            assert_eq!(parsed.format, format, "{accept}");
        }
    }

    #[test]
    fn a_rectangle_can_cross_the_date_line() {
        let at = |longitude| Coordinates::new(0.0, longitude).unwrap();
        let across = bounds("170,-10,-170,10").unwrap();
        assert!(across.contains(at(175.0)) && across.contains(at(-175.0)));
        assert!(!across.contains(at(0.0)));
        let plain = bounds("126,-10,127,10").unwrap();
        assert!(plain.contains(at(126.5)) && !plain.contains(at(128.0)));
    }
}
