//! Lists of sites as JSON, GeoJSON or CSV.

use csv::{Terminator, WriterBuilder};
use quorate_gateway_http::answer::{Answer, JSON};
use quorate_gateway_view::sites::{Shown, Site};
use quorate_proto::spreadsheet;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{query::Format, rows};

/// The members of a list beside its rows.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Envelope {
    /// Every sale decided before this instant is included; null until the sites of every shard are known.
    pub(super) as_of: Option<String>,
    /// Upper bound of the data's age, milliseconds; null until the sites of every shard are known.
    pub(super) lag_ms: Option<u64>,
    /// Whether the sites of every shard are known. If not, sites are missing.
    pub(super) complete: bool,
    /// For `/v1/deltas?since=`, which sends the changes after this answer.
    pub(super) version: String,
    /// The program of `product`.
    pub(super) program: Option<String>,
    /// The product whose stock is shown.
    pub(super) product: Option<String>,
    /// Number of matching sites.
    pub(super) total: usize,
    /// Counted from 1.
    pub(super) page: usize,
    /// Largest number of sites in a page.
    pub(super) per_page: usize,
    /// What `q` was taken to mean.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) place: Option<ChosenPlace>,
}

/// The place that a search has chosen.
#[derive(Clone, Debug, Hash, Serialize, ToSchema)]
pub(crate) struct ChosenPlace {
    /// With its region and district.
    pub(super) name: String,
    /// Nothing has the name as it was typed: a word was corrected or left out.
    pub(super) guessed: bool,
    /// None of its sites has coordinates; distances are from the middle of its district.
    pub(super) rough: bool,
    /// Smaller places that the name can mean. Each is a value for `q`.
    pub(super) alternatives: Vec<String>,
}

/// A page of sites.
#[derive(Serialize, ToSchema)]
pub(crate) struct SitesPage<'a> {
    #[serde(flatten)]
    envelope: Envelope,
    sites: Vec<rows::SiteRow<'a>>,
}

/// A site and its distance in metres, if the query has `near`.
pub(super) type Found<'a> = (&'a Site, Option<f64>);

/// The columns of CSV, in order.
const COLUMNS: &str = "code,name,type,address,region,latitude,longitude,product,level,available,held,\
                       sales_stopped,suspended,notice,updated_at,received_at,last_sale_at,\
                       distance_m";

/// The further columns for exact quantities.
const EXACT_COLUMNS: &str = ",decimal_available,decimal_held,unit";

pub(super) fn write(
    format: Format,
    envelope: &Envelope,
    found: &[Found<'_>],
    shown: &Shown,
) -> Answer {
    match format {
        Format::Json => Answer::ok(JSON, json(envelope, found, shown)),
        Format::GeoJson => Answer::ok("application/geo+json", geo_json(envelope, found, shown)),
        Format::Csv => Answer::ok("text/csv; charset=utf-8; header=present", csv(found, shown)),
    }
}

fn append(body: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(body, value).expect("strings and finite numbers can be written as JSON");
}

/// The envelope with a list as its last member. `opening` is the text before the first row.
fn list(
    envelope: &Envelope,
    opening: &str,
    found: &[Found<'_>],
    shown: &Shown,
    append_row: impl Fn(&mut Vec<u8>, &rows::SiteRow<'_>),
) -> Vec<u8> {
    let mut body = Vec::with_capacity(512);
    append(&mut body, envelope);
    // The envelope's closing brace.
    body.pop();
    body.extend_from_slice(opening.as_bytes());
    for (at, (site, distance_m)) in found.iter().enumerate() {
        if at > 0 {
            body.push(b',');
        }
        rows::with_row(site, shown, *distance_m, |row| append_row(&mut body, row));
    }
    body.extend_from_slice(b"]}");
    body
}

fn json(envelope: &Envelope, found: &[Found<'_>], shown: &Shown) -> Vec<u8> {
    list(envelope, ",\"sites\":[", found, shown, |body, row| {
        append(body, row);
    })
}

/// Sites without coordinates have the geometry `null`,FC 7946 requires.
fn geo_json(envelope: &Envelope, found: &[Found<'_>], shown: &Shown) -> Vec<u8> {
    #[derive(Serialize)]
    struct Feature<'a> {
        r#type: &'a str,
        id: &'a str,
        geometry: Option<Point<'a>>,
        properties: &'a rows::SiteRow<'a>,
    }
    #[derive(Serialize)]
    struct Point<'a> {
        r#type: &'a str,
        coordinates: [f64; 2],
    }
    let opening = ",\"type\":\"FeatureCollection\",\"features\":[";
    list(envelope, opening, found, shown, |body, row| {
        let point = row.longitude.zip(row.latitude);
        let feature = Feature {
            r#type: "Feature",
            id: row.code,
            geometry: point.map(|(longitude, latitude)| Point {
                r#type: "Point",
                coordinates: [longitude, latitude],
            }),
            properties: row,
        };
        append(body, &feature);
    })
}

/// RFC 4180, with the fields of the JSON rows as columns. Names and notices are written by sites, so none is a formula.
fn csv(found: &[Found<'_>], shown: &Shown) -> Vec<u8> {
    let further = if shown.scale.is_exact {
        EXACT_COLUMNS
    } else {
        ""
    };
    let columns = [COLUMNS, further].concat();
    // Without a byte order mark, Excel reads the file in the code page of the system.
    let start = format!("\u{feff}{columns}\r\n").into_bytes();
    let mut writer = WriterBuilder::new()
        .terminator(Terminator::CRLF)
        .from_writer(start);
    for (site, distance_m) in found {
        let row = rows::with_row(site, shown, *distance_m, |row| serde_json::json!(row));
        let fields = columns.split(',').map(|column| match &row[column] {
            Value::Null => String::new(),
            Value::String(text) => spreadsheet::field(text).into(),
            other => other.to_string(),
        });
        writer
            .write_record(fields)
            .expect("every row has all columns");
    }
    writer
        .into_inner()
        .expect("writing to memory does not fail")
}
