//! A file of sites: valid rows are returned, invalid ones are listed by line.
//!
//! Real files are untidy: surplus spaces, no coordinates, no province. Those rows are cleaned up and accepted. A row is
//! refused only if the site would be unusable: without a code or a type, or with one coordinate only.

use std::{collections::HashMap, io};

use csv::StringRecord;
use quorate_gateway::region_of;
use quorate_proto::{
    admin::Site,
    ids::{SiteCode, SiteType},
    spreadsheet,
};
use serde::Serialize;

use crate::table::{Table, TableError};

/// The columns that the header must name, in any order; others are ignored. The public list of sites, saved as CSV, has
/// them as well, with `address` for `addr`.
pub const COLUMNS: [&str; 6] = ["addr", "code", "latitude", "longitude", "name", "type"];

/// Longest name and address that gateways accept, bytes.
const NAME_BYTES_MAX: usize = 256;
const ADDRESS_BYTES_MAX: usize = 512;

/// The sites of a file, and its invalid rows.
#[derive(Debug)]
pub struct SitesFile {
    /// In the order of the file, each code once.
    pub sites: Vec<Site>,
    /// Rows that were left out.
    pub bad_rows: Vec<BadRow>,
}

/// A row that was left out.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct BadRow {
    /// Line of the file at which the row begins; the header is line 1.
    pub line: u64,
    /// Why.
    pub fault: String,
}

/// Why a file of sites cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SitesError {
    /// Not a table.
    #[error(transparent)]
    Unreadable(#[from] TableError),
    /// The header lacks one of [`COLUMNS`].
    #[error("there is no column `{0}`")]
    NoColumn(&'static str),
}

impl SitesFile {
    /// The number of sites without coordinates.
    #[must_use]
    pub fn without_coordinates(&self) -> usize {
        let without = |site: &&Site| site.latitude.is_none();
        self.sites.iter().filter(without).count()
    }

    /// The number of sites whose address names no known province.
    #[must_use]
    pub fn without_region(&self) -> usize {
        let without = |site: &&Site| site.region.is_empty();
        self.sites.iter().filter(without).count()
    }
}

/// Reads a whole file.
///
/// # Errors
/// See [`SitesError`].
pub fn read(file: impl io::Read) -> Result<SitesFile, SitesError> {
    let table = Table::read(file)?;
    let columns = columns(&table.header).map_err(SitesError::NoColumn)?;
    let mut file = SitesFile {
        sites: Vec::new(),
        bad_rows: Vec::new(),
    };
    let mut lines_by_code = HashMap::new();
    for (line, row) in table.rows() {
        let row = row.map_err(|fault| format!("the row {fault}"));
        let site = row.and_then(|row| parse_row(&row, &columns));
        let site = site.and_then(|site| match lines_by_code.insert(site.code.clone(), line) {
            None => Ok(site),
            Some(before) => {
                let fault = format!("code {} is already on line {before}", site.code);
                lines_by_code.insert(site.code, before);
                Err(fault)
            }
        });
        match site {
            Ok(site) => file.sites.push(site),
            Err(fault) => file.bad_rows.push(BadRow { line, fault }),
        }
    }
    Ok(file)
}

/// The index of each of [`COLUMNS`].
fn columns(head: &StringRecord) -> Result<[usize; COLUMNS.len()], &'static str> {
    let mut indices = [0; COLUMNS.len()];
    for (index, column) in indices.iter_mut().zip(COLUMNS) {
        let is_it = |name: &str| name == column || (name, column) == ("address", "addr");
        *index = head.iter().position(is_it).ok_or(column)?;
    }
    Ok(indices)
}

fn parse_row(row: &StringRecord, columns: &[usize; COLUMNS.len()]) -> Result<Site, String> {
    let [address, code, latitude, longitude, name, kind] =
        columns.map(|column| row.get(column).map(str::trim));
    let missing = |column: &str| format!("the row ends before `{column}`");
    let code = code.ok_or_else(|| missing("code"))?;
    let kind = kind.ok_or_else(|| missing("type"))?;
    let latitude = latitude.ok_or_else(|| missing("latitude"))?;
    let longitude = longitude.ok_or_else(|| missing("longitude"))?;
    let name = tidy(name.ok_or_else(|| missing("name"))?);
    let address = tidy(address.ok_or_else(|| missing("addr"))?);
    for (column, text, bytes_max) in [
        ("name", &name, NAME_BYTES_MAX),
        ("addr", &address, ADDRESS_BYTES_MAX),
    ] {
        if text.is_empty() {
            return Err(format!("`{column}` is empty"));
        }
        if text.chars().any(char::is_control) {
            return Err(format!("`{column}` holds a control character"));
        }
        if text.len() > bytes_max {
            return Err(format!("`{column}` is longer than {bytes_max} bytes"));
        }
    }
    let code = SiteCode::parse(code).map_err(|error| format!("`code`: {error}"))?;
    // Spreadsheet programs save `01` as `1`.
    let site_type =
        SiteType::parse(&format!("{kind:0>2}")).map_err(|error| format!("`type`: {error}"))?;
    let coordinates = coordinates(latitude, longitude)?;
    Ok(Site {
        code: code.to_string(),
        site_type: site_type.to_string(),
        latitude: coordinates.map(|(latitude, _)| latitude),
        longitude: coordinates.map(|(_, longitude)| longitude),
        region: region_of(&address).to_owned(),
        name,
        address,
    })
}

/// Removes surplus spaces, a trailing comma, and what the public list has in front of formulas.
fn tidy(text: &str) -> String {
    let words: Vec<_> = spreadsheet::text(text).split_whitespace().collect();
    words.join(" ").trim_end_matches([',', ' ']).to_owned()
}

/// WGS 84 degrees; both or neither.
fn coordinates(latitude: &str, longitude: &str) -> Result<Option<(f64, f64)>, String> {
    match (latitude.is_empty(), longitude.is_empty()) {
        (true, true) => Ok(None),
        (false, false) => {
            let place = (
                degrees("latitude", latitude, 90.0)?,
                degrees("longitude", longitude, 180.0)?,
            );
            // Geocoders write this for an address that they do not find.
            Ok((place != (0.0, 0.0)).then_some(place))
        }
        (true, false) => Err("`latitude` is empty and `longitude` is not".to_owned()),
        (false, true) => Err("`longitude` is empty and `latitude` is not".to_owned()),
    }
}

fn degrees(column: &str, text: &str, max: f64) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(value) if value.abs() <= max => Ok(value),
        Ok(value) if !value.is_nan() => Err(format!("`{column}` is beyond {max} degrees")),
        _ => Err(format!("`{column}` is not a number")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::table::tests::encoded;

    const HEAD: &str = "addr,code,latitude,longitude,name,type\n";

    fn parse_text(text: &str) -> SitesFile {
        read(text.as_bytes()).unwrap()
    }

    #[test]
    fn an_untidy_row_is_cleaned_up() {
        let text = format!(
            "{HEAD}\" 경북  고령군 쌍림면 대가야로 608 ,\",5038300744,35.6791963,128.2422529,고령쌍림우체국,02\n"
        );
        let file = parse_text(&text);
        assert!(file.bad_rows.is_empty());
        let site = &file.sites[0];
        assert_eq!(site.address, "경북 고령군 쌍림면 대가야로 608");
        assert_eq!(site.region, "경상북도");
        assert_eq!(site.site_type, "02");
        let coordinates = (site.latitude, site.longitude);
        assert_eq!(coordinates, (Some(35.6791963), Some(128.2422529)));
    }

    #[test]
    fn a_name_that_looked_like_a_formula_is_as_it_was() {
        let file = parse_text(&format!("{HEAD}서울특별시 중구,1,,,'+약국,01\n"));
        assert_eq!(file.sites[0].name, "+약국");
    }

    #[test]
    fn a_type_may_have_lost_its_zero() {
        let file = parse_text(&format!("{HEAD}서울특별시 중구,1,,,가나약국,1\n"));
        assert_eq!(file.sites[0].site_type, "01");
    }

    #[test]
    fn a_site_without_coordinates_is_accepted() {
        for place in [",", "0,0.0"] {
            let file = parse_text(&format!("{HEAD}서울특별시 중구,1,{place},가나약국,01\n"));
            assert_eq!(file.sites[0].latitude, None);
            assert_eq!(file.without_coordinates(), 1);
        }
    }

    #[test]
    fn bad_rows_are_listed_by_line_and_left_out() {
        let text = format!(
            "{HEAD}a,1,,,one,01\n\
             a,2 3,,,space,01\n\
             a,,,,nothing,01\n\
             a,4,,,kind,x\n\
             a,5,35.1,,half,01\n\
             a,6,x,128,letters,01\n\
             a,7,91,128,far,01\n\
             a,8,,,,01\n\
             a,1,,,again,01\n\
             a,9\n\
             a,10,NaN,128,none,01\n\
             a,12,,,be\u{7}ll,01\n\
             ,13,,,nowhere,01\n\
             \n\
             a,11,,,last,03\n"
        );
        let file = parse_text(&text);
        let codes: Vec<_> = file.sites.iter().map(|site| &*site.code).collect();
        assert_eq!(codes, ["1", "11"]);
        let bad: Vec<_> = file
            .bad_rows
            .iter()
            .map(|row| (row.line, row.fault.as_str()))
            .collect();
        let lines: Vec<_> = bad.iter().map(|(line, _)| *line).collect();
        assert_eq!(lines, [3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14]);
        assert_eq!(bad[7].1, "code 1 is already on line 2");
        assert_eq!(bad[8].1, "the row ends before `type`");
        assert_eq!(bad[9].1, "`latitude` is not a number");
        assert!(bad[3].1.contains("`longitude` is empty"), "{bad:?}");
    }

    #[test]
    fn an_open_quotation_mark_costs_one_row() {
        let text = format!("{HEAD}a,1,,,\"one,01\na,2,,,two,01\na,3,,,three,01\n");
        let file = parse_text(&text);
        let names: Vec<_> = file.sites.iter().map(|site| &*site.name).collect();
        assert_eq!(names, ["two", "three"]);
        assert_eq!(file.bad_rows.len(), 1);
        assert_eq!(file.bad_rows[0].line, 2);
    }

    #[test]
    fn a_file_in_any_encoding_of_a_spreadsheet_is_read() {
        let text = format!("{HEAD}서울특별시 종로구,77000004,37.5740,126.9840,한글약국,01\r\n");
        for (encoding, bytes) in encoded(&text) {
            let file = read(&bytes[..]).unwrap();
            assert_eq!(file.sites[0].name, "한글약국", "{encoding}");
            assert_eq!(file.sites[0].region, "서울특별시", "{encoding}");
        }
    }

    /// As `/v1/sites?format=csv` answers.
    #[test]
    fn the_public_list_can_be_imported() {
        let text = "code,name,type,address,region,latitude,longitude,product,level,available,held,\
                    sales_stopped,suspended,notice,updated_at,received_at,distance_m\r\n\
                    11,\"가,나약국\",01,서울특별시 중구,서울특별시,37.5,127.0,mask,few,3,0,\
                    false,false,,2026-12-17T00:00:00Z,,\r\n";
        let file = parse_text(text);
        assert_eq!(file.bad_rows, []);
        let site = &file.sites[0];
        assert_eq!((&*site.code, &*site.name), ("11", "가,나약국"));
        assert_eq!(
            (&*site.address, site.latitude),
            ("서울특별시 중구", Some(37.5))
        );
    }

    #[test]
    fn invalid_utf8_costs_one_row() {
        let mut bytes = HEAD.as_bytes().to_vec();
        bytes.extend(b"a,1,,,\xff\xfe,01\na,2,,,two,01\n");
        let file = read(&bytes[..]).unwrap();
        assert_eq!(file.sites.len(), 1);
        assert!(
            file.bad_rows[0]
                .fault
                .contains("save the file as `CSV UTF-8`")
        );
        assert_eq!(file.bad_rows[0].line, 2);
    }

    #[test]
    fn a_missing_column_is_named() {
        let error = read(&b"addr,code,lat,longitude,name,type\n"[..]).unwrap_err();
        assert_eq!(error.to_string(), "there is no column `latitude`");
    }

    #[test]
    fn columns_may_come_in_any_order() {
        let text = "\u{feff}type,name,code,addr,extra,latitude,longitude\n01,one,7,a,?,,\n";
        assert_eq!(parse_text(text).sites[0].code.as_str(), "7");
    }
}
