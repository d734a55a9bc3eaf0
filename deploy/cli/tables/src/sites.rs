//! A file of sites: valid rows are returned, invalid ones are listed by line.
//!
//! Real files are untidy: surplus spaces, no coordinates, no province. Those rows are cleaned up and accepted. A row is
//! refused only if the site would be unusable, or if a gateway would refuse it.

mod stored;

use std::collections::{HashMap, hash_map::Entry};

use quorate_places::{region::region_of, spelling};
use quorate_proto::{
    admin::Site,
    ids::{SiteCode, SiteType},
    limits::{REGION_BYTES_MAX, SITE_TEXT_BYTES_MAX},
    program::Names,
    spreadsheet, text,
};
use serde::Serialize;

use self::stored::Origin;
pub use self::stored::{SimilarCodes, SimilarCodesError, without_zeros};
use crate::{
    coordinates, counts, dates,
    limits::FILE_BYTES_MAX,
    named,
    table::{
        self, BadLine, Column, Damage, Fault, Layout, Row, Sheets, Source, Suspicions, TableError,
    },
};

/// The columns of a full list, in any order. The public list of sites, saved as CSV, has them as well, with
/// `address` for `addr`. A column `region` is optional.
pub const COLUMNS: [&str; 6] = ["addr", "code", "latitude", "longitude", "name", "type"];

/// The column with the code of a site.
pub(crate) const CODE_COLUMN: Column = Column::required(
    &["code"],
    &[
        "코드",
        "site_code",
        "판매처코드",
        "요양기관기호",
        "요양기호",
    ],
);

/// By whether the coordinates are required, and then by whether the type is.
static LAYOUTS: [[[Column; 9]; 2]; 2] = [
    [columns(false, false), columns(false, true)],
    [columns(true, false), columns(true, true)],
];
const ADDRESS: usize = 0;
const CODE: usize = 1;
const PLACE: [usize; 2] = [2, 3];
const NAME: usize = 4;
const TYPE: usize = 5;
const REGION: usize = 6;
const ADDRESS_PARTS: [usize; 3] = [ADDRESS, 7, 8];

/// The types that have names.
const TYPES: [(&str, [&str; 2]); 3] = [
    ("01", ["약국", "pharmacy"]),
    ("02", ["우체국", "post office"]),
    ("03", ["마트", "mart"]),
];

const NO_PLACES: &str = "without the columns `latitude` and `longitude`, stored sites keep their coordinates and new ones are on no map";

/// Longest name that gateways accept, bytes.
const NAME_BYTES_MAX: usize = 256;

/// The sites of a file, and its invalid rows.
#[derive(Debug)]
pub struct SitesFile {
    /// In the order of the file, each code once.
    pub sites: Vec<Site>,
    /// The first rows that were left out.
    pub bad_rows: Vec<BadRow>,
    /// All rows that were left out.
    pub bad_count: usize,
    /// What else was not read, or is unusual.
    pub notes: Vec<String>,
    /// What must stop an import.
    pub suspicions: Suspicions,
    /// How it was read.
    pub dialect: crate::Dialect,
    /// Names the lines.
    pub sheets: Sheets,
    /// One for each of `sites`.
    origins: Vec<Origin>,
}

/// What is known about the types of sites beside the file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Types<'a> {
    /// Those of the cluster's programs. A type may have the name that one of them gives it.
    pub languages: &'a [Names],
    /// The number or the name of the type of new sites whose rows have none. `None`: every row needs its own.
    pub default: Option<&'a str>,
}

/// A row that was left out.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct BadRow {
    /// Line of the file at which the row begins, from 1.
    pub line: u64,
    /// Why.
    pub fault: String,
}

impl SitesFile {
    /// The number of sites without coordinates.
    #[must_use]
    pub fn without_coordinates(&self) -> usize {
        let without = |site: &&Site| site.latitude.is_none();
        self.sites.iter().filter(without).count()
    }

    /// The number of sites that have no `region`, and whose address names no Korean province.
    #[must_use]
    pub fn without_region(&self) -> usize {
        let without = |site: &&Site| site.region.is_empty();
        self.sites.iter().filter(without).count()
    }
}

impl From<BadLine> for BadRow {
    fn from(bad: BadLine) -> Self {
        Self {
            line: bad.line,
            fault: match bad.column {
                "" => bad.message,
                column => format!("`{column}` {}", bad.message),
            },
        }
    }
}

/// Reads a whole file.
///
/// # Errors
/// See [`TableError`].
pub fn read<'a>(source: impl Into<Source<'a>>) -> Result<SitesFile, TableError> {
    read_with_types(source, Types::default())
}

/// As [`read`], with further types.
///
/// # Errors
/// See [`TableError`].
pub fn read_with_types<'a>(
    source: impl Into<Source<'a>>,
    types: Types<'_>,
) -> Result<SitesFile, TableError> {
    if let Some(Err(why)) = types.default.map(|it| site_type(it, types.languages)) {
        return Err(TableError::Options(format!("the default type {why}")));
    }
    let source = source.into().buffered()?;
    // A sheet with coordinates goes before others that have only the remaining columns.
    match read_sites(source.clone(), types, true) {
        Err(TableError::NoHeader(_) | TableError::InSheet(..)) => read_sites(source, types, false),
        read => read,
    }
}

fn read_sites(
    source: Source<'_>,
    types: Types<'_>,
    needs_place: bool,
) -> Result<SitesFile, TableError> {
    let layout = Layout {
        name: "sites",
        columns: &LAYOUTS[usize::from(needs_place)][usize::from(types.default.is_none())],
        bytes_max: FILE_BYTES_MAX,
        rows_max: usize::MAX,
    };
    let (mut sites, mut origins) = (Vec::new(), Vec::new());
    let mut lines_by_code = HashMap::new();
    let mut regions = Spellings::default();
    let (mut has_replaced, mut repeats) = (false, Vec::new());
    let (mut placed, mut misplaced) = (0, 0);
    let mut findings = table::read(source, &layout, |row| {
        placed += usize::from(!row.text(PLACE[0]).is_empty());
        let (code, site) = site(row, types).inspect_err(|fault| {
            misplaced += usize::from(fault.message.starts_with(coordinates::BEYOND))
        })?;
        match lines_by_code.entry(code) {
            Entry::Vacant(new) => new.insert((row.line, sites.len())),
            // Lists of prices have a row for each product of a site.
            Entry::Occupied(before) if sites[before.get().1] == site => {
                repeats.push(row.line);
                return Ok(());
            }
            Entry::Occupied(before) => {
                let before = row.sheets().line(before.get().0);
                let message = format!("code {code} is already on {before}");
                return Err(Fault::new("", message));
            }
        };
        regions.add(row, &site.region);
        has_replaced = has_replaced || note_replaced_province(row, &site);
        origins.push(Origin::new(row, &site));
        sites.push(site);
        Ok(())
    })?;
    let first = findings
        .bad_lines
        .iter()
        .find(|bad| bad.message.starts_with(coordinates::BEYOND));
    if let Some(first) = first.filter(|_| misplaced > 1 && misplaced * 2 > placed) {
        let first = findings.sheets.describe(first);
        return Err(TableError::Unclear(format!(
            "most of its coordinates are not WGS 84 degrees ({first}): convert them, or leave both columns out with `quorate admin sites import --ignore-column HEADER`"
        )));
    }
    if let Some(first) = repeats.first().map(|line| findings.sheets.line(*line)) {
        findings.note(|| {
            format!(
                "rows that repeat an earlier site, and are not read: {}, the first on {first}",
                repeats.len()
            )
        });
    }
    if !needs_place {
        findings.note(|| NO_PLACES.to_owned());
    }
    Ok(SitesFile {
        sites,
        origins,
        notes: findings.notes(),
        suspicions: findings.suspicions,
        dialect: findings.dialect,
        bad_count: findings.bad_count,
        bad_rows: findings.bad_lines.into_iter().map(BadRow::from).collect(),
        sheets: findings.sheets,
    })
}

const fn columns(needs_place: bool, needs_type: bool) -> [Column; 9] {
    [
        Column::required(&["addr"], &["주소", "address", "소재지", "도로명주소"]),
        CODE_COLUMN,
        coordinates::LATITUDE.required_if(needs_place),
        coordinates::LONGITUDE.required_if(needs_place),
        Column::required(
            &["name"],
            &[
                "이름",
                "명칭",
                "상호",
                "상호명",
                "판매처명",
                "약국명",
                "요양기관명",
            ],
        ),
        Column::required(
            &["type"],
            &["유형", "site_type", "종류", "구분", "판매처유형"],
        )
        .required_if(needs_type),
        Column::optional(&["region"], &["región"]),
        // No list has these headers, so only `--column` adds to an address.
        Column::optional(&["addr_part_2"], &[]),
        Column::optional(&["addr_part_3"], &[]),
    ]
}

/// Reads the code of a site, and points out what a spreadsheet program does to codes.
pub(crate) fn code(row: &mut Row<'_>, column: usize) -> Result<SiteCode, Fault> {
    const ADVICE: &str = "format the column as text and type it again";
    let text = counts::unformatted(row.text(column));
    if counts::is_scientific(&text) {
        return Err(row.fault(column, format!("has lost digits: {ADVICE}")));
    }
    let code = SiteCode::parse(&text).map_err(|error| row.fault(column, error.to_string()))?;
    let is_rounded = text.len() >= 12 && text.ends_with("00000");
    // Excel shows `3-11` as `11-Mar`.
    let is_date = text.contains('-')
        && [text.clone(), format!("{text}-2000")]
            .iter()
            .any(|it| dates::date(it).is_ok());
    if is_rounded || is_date {
        let what = if is_date {
            "a date"
        } else {
            "a rounded number"
        };
        row.note(
            column,
            format_args!("{code} looks like {what}: if it is wrong, {ADVICE}"),
        );
    }
    Ok(code)
}

fn site(row: &mut Row<'_>, types: Types<'_>) -> Result<(SiteCode, Site), Fault> {
    let mut columns = [CODE, TYPE, PLACE[0], PLACE[1], NAME, ADDRESS].into_iter();
    if let Some(column) = columns.find(|column| row.has(*column) && row.get(*column).is_none()) {
        let message = format!("the row ends before `{}`", COLUMNS[column]);
        return Err(Fault::new("", message));
    }
    let name = words(row, NAME, NAME_BYTES_MAX)?;
    let address = words(row, ADDRESS, SITE_TEXT_BYTES_MAX)?;
    let code = code(row, CODE)?;
    let written = types
        .default
        .filter(|_| row.text(TYPE).is_empty())
        .unwrap_or(row.text(TYPE));
    let site_type = site_type(written, types.languages).map_err(|why| row.fault(TYPE, why))?;
    let place = coordinates::read(row, PLACE)?.filter(|it| !coordinates::is_origin(*it));
    let site = Site {
        code: code.to_string(),
        site_type: site_type.to_string(),
        latitude: place.map(|place| place.latitude()),
        longitude: place.map(|place| place.longitude()),
        region: region(row, &address)?,
        name,
        address,
    };
    Ok((code, site))
}

/// The cell, or the province of a Korean address if it is empty. Reports group by this text, so Korea's short names become the
/// official ones.
fn region(row: &mut Row<'_>, address: &str) -> Result<String, Fault> {
    if row.text(REGION).trim().is_empty() {
        return Ok(region_of(address).to_owned());
    }
    let written = words(row, REGION, REGION_BYTES_MAX)?;
    let official = region_of(&written);
    let is_korean = !official.is_empty() && !written.contains(' ');
    Ok(if is_korean {
        official.to_owned()
    } else {
        written
    })
}

/// Points out a region that contradicts its address, and returns whether it does: the file may mean something else by `region`.
fn note_replaced_province(row: &mut Row<'_>, site: &Site) -> bool {
    let (region, province) = (&site.region, region_of(&site.address));
    let is_replaced = !province.is_empty() && province != region;
    if is_replaced {
        let advice = "if reports should not group by this column, rename it";
        row.note(
            REGION,
            format_args!("`{region}` replaces the province `{province}`: {advice}"),
        );
    }
    is_replaced
}

/// The spellings of the regions of a file, by the form in which the search compares them.
#[derive(Default)]
struct Spellings(HashMap<String, Vec<String>>);

impl Spellings {
    /// Points out each new spelling of a known region, because reports would list it as another one.
    fn add(&mut self, row: &mut Row<'_>, region: &str) {
        let known = self.0.entry(spelling::joined(region)).or_default();
        if known.iter().any(|it| it == region) {
            return;
        }
        if let Some(first) = known
            .first()
            .filter(|it| !it.is_empty() && !region.is_empty())
        {
            row.suspect(
                Damage::RegionSpellings,
                REGION,
                format_args!(
                    "`{region}` is also written `{first}`, so reports would count them as two regions"
                ),
            );
        }
        known.push(region.to_owned());
    }
}

/// The text of a cell. An address is joined from its parts.
fn written(row: &Row<'_>, column: usize) -> String {
    let columns = if column == ADDRESS {
        &ADDRESS_PARTS[..]
    } else {
        &[column]
    };
    let parts = columns.iter().map(|it| spreadsheet::text(row.text(*it)));
    parts
        .filter(|it| !it.is_empty())
        .collect::<Vec<_>>()
        .join(", ")
}

/// A name or address without surplus spaces, a trailing comma, and what the public list has in front of formulas.
fn words(row: &mut Row<'_>, column: usize, bytes_max: usize) -> Result<String, Fault> {
    let words = written(row, column)
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    let words = words.trim_end_matches([',', ' ']);
    if words.is_empty() {
        return Err(row.fault(column, "is empty"));
    }
    if words.contains("??") {
        row.suspect(
            Damage::LostLetters,
            column,
            "question marks stand for lost letters: save the original as `CSV UTF-8`",
        );
    } else if has_sign_in_word(words) {
        row.suspect(Damage::LostLetters,
            column,
            "a sign within a word may be a letter of another encoding: name the right one, as in `quorate admin sites import --encoding utf-8`, or save the original as `CSV UTF-8`",
        );
    }
    text::required_line(words, bytes_max).map_err(|fault| row.fault(column, fault.to_string()))
}

/// What the letters of UTF-8, DOS or Central Europe become under the Western code page, and those that a code page lacks.
fn has_sign_in_word(words: &str) -> bool {
    let mut triples = words
        .chars()
        .zip(words.chars().skip(1))
        .zip(words.chars().skip(2));
    triples.any(|((before, sign), after)| {
        let is_odd = matches!(sign, '?' | '‚' | '¡'..='¿') && !"ª®°´µ·º".contains(sign);
        is_odd && before.is_alphabetic() && after.is_alphabetic()
    })
}

/// The names of the programs come before the Korean meanings of the numbers.
fn site_type(cell: &str, languages: &[Names]) -> Result<SiteType, String> {
    let text = counts::unformatted(cell).to_lowercase();
    // Spreadsheet programs save `01` as `1`.
    if let Ok(site_type) = SiteType::parse(&format!("{text:0>2}")) {
        return Ok(site_type);
    }
    let mut own = named::ids(&text, languages.iter().flat_map(|it| &it.site_types));
    let first = own.next();
    if let Some((first, other)) = first.zip(own.find(|it| Some(*it) != first)) {
        let why = format!("is the name of both {first} and {other}: write the number");
        return Err(why);
    }
    let korean = TYPES.iter().find(|(_, names)| names.contains(&&*text));
    let digits = first.or(korean.map(|(digits, _)| *digits));
    digits.and_then(|it| SiteType::parse(it).ok()).ok_or_else(|| {
        let why = "must be a number from 01 to 99, such as 01 for a pharmacy, or a name under `site_types` in a program";
        why.to_owned()
    })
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
    fn a_list_without_types_and_coordinates_keeps_the_stored_ones() {
        let list = "code,name,address\nA1,North,Road 1\nA2,South,Road 2\n".as_bytes();
        assert!(
            read(list)
                .unwrap_err()
                .to_string()
                .contains("no column `type`")
        );
        let with = |default| {
            read_with_types(
                list,
                Types {
                    default: Some(default),
                    ..Types::default()
                },
            )
        };
        assert!(
            with("kiosk")
                .unwrap_err()
                .to_string()
                .starts_with("the default type must be")
        );
        let stored = parse_text(&format!("{HEAD}Road 1,A1,1.5,2.5,North,02\n")).sites;
        let mut file = with("mart").unwrap();
        let changes = file.compare(&stored, None).unwrap();
        assert_eq!((changes.unchanged, changes.added), (1, 1));
        assert_eq!(
            (&*file.sites[1].site_type, file.sites[1].latitude),
            ("03", None)
        );
    }

    #[test]
    fn an_address_is_joined_from_its_parts() {
        let file =
            parse_text("code,name,type,addr,addr_part_2,addr_part_3\nA1,North,1,,Road 1,Town\n");
        assert_eq!(file.sites[0].address, "Road 1, Town");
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
    fn the_region_is_its_column_or_else_the_province_of_the_address() {
        let long = "x".repeat(REGION_BYTES_MAX + 1);
        let file = parse_text(&format!(
            "addr,code,latitude,longitude,name,type,Region\n\
             Calle Prueba 9,1,,,Bodega,47, Lima  Metropolitana\n\
             서울 중구,2,,,약국,01,\n\
             중구,3,,,약국,01,부산\n\
             Calle Prueba 10,4,,,Bodega,99\n\
             Calle Prueba 11,5,,,Bodega,99,{long}\n"
        ));
        let regions: Vec<_> = file.sites.iter().map(|site| &*site.region).collect();
        assert_eq!(
            regions,
            ["Lima Metropolitana", "서울특별시", "부산광역시", ""]
        );
        assert!(file.bad_rows[0].fault.starts_with("`region`"), "{file:?}");
    }

    #[test]
    fn a_region_that_contradicts_the_address_is_pointed_out_once() {
        let file = parse_text(
            "addr,code,latitude,longitude,name,type,region\n\
             서울 중구,1,,,a,01,서울\n서울 중구,2,,,a,01,North\n부산 중구,3,,,a,01,South\n",
        );
        assert_eq!(file.notes.len(), 1, "{file:?}");
        assert!(
            file.notes[0].starts_with("line 3, region: `North` replaces the province `서울특별시`")
        );
        assert_eq!(file.sites[2].region, "South");
    }

    #[test]
    fn a_second_spelling_of_a_region_is_a_sign_of_damage() {
        let file = parse_text(
            "addr,code,latitude,longitude,name,type,region\n\
             a,1,,,a,01,Junín\na,2,,,a,01,JUNIN\na,3,,,a,01,JUNIN\na,4,,,a,01,Lima\n",
        );
        assert_eq!(
            file.suspicions[&Damage::RegionSpellings],
            "line 3, region: `JUNIN` is also written `Junín`, so reports would count them as two regions"
        );
    }

    #[test]
    fn a_type_may_have_lost_its_zero() {
        let file = parse_text(&format!("{HEAD}서울특별시 중구,1,,,가나약국,1\n"));
        assert_eq!(file.sites[0].site_type, "01");
    }

    #[test]
    fn a_type_may_have_the_name_that_a_program_gives_it() {
        let names = |types: &[(&str, &str)]| Names {
            site_types: types
                .iter()
                .map(|(id, name)| ((*id).to_owned(), (*name).to_owned()))
                .collect(),
            ..Names::default()
        };
        let languages = [
            names(&[
                ("04", "Estación de servicio"),
                ("05", "Pharmacy"),
                ("06", "Kiosk"),
            ]),
            names(&[
                ("04", "Filling station"),
                ("05", "pharmacy"),
                ("07", "Kiosk"),
            ]),
        ];
        let text = format!(
            "{HEAD}a,1,,,a,ESTACIÓN DE SERVICIO\na,2,,,a,filling-station\na,3,,,a,pharmacy\na,4,,,a,mart\na,5,,,a,kiosk\n"
        );
        let file = read_with_types(
            text.as_bytes(),
            Types {
                languages: &languages,
                default: None,
            },
        )
        .unwrap();
        let types: Vec<_> = file.sites.iter().map(|site| &*site.site_type).collect();
        assert_eq!(types, ["04", "04", "05", "03"]);
        assert!(
            file.bad_rows[0].fault.contains("both 06 and 07"),
            "{file:?}"
        );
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
    fn letters_of_another_encoding_are_told_from_signs() {
        assert!(has_sign_in_word("Jes£s Mar¡a") && has_sign_in_word("Gda?sk"));
        assert!(!has_sign_in_word("¡Hola! £1 Shop, why not?"));
    }

    #[test]
    fn a_korean_sheet_gives_the_same_site() {
        let clean = parse_text(&format!(
            "{HEAD}서울특별시 중구,11000001,37.57,126.98,약국,01\n"
        ));
        // With 약국 letter by letter, as macOS saves it.
        let saved = "판매처 목록\n\n판매처 코드;Name;주소;구분;위도;경도\n\
                     11,000,001;\u{110b}\u{1163}\u{11a8}\u{1100}\u{116e}\u{11a8};서울특별시 중구;약국;37,57;126,98\n";
        assert_eq!(parse_text(saved).sites, clean.sites);
    }

    #[test]
    fn a_row_that_is_shifted_or_that_a_gateway_would_refuse_is_left_out() {
        for (row, fault) in [
            (
                "1,01,,,Sample, Example and Sons,Seoul",
                "more cells than the header",
            ),
            ("1,01,,,Sample 850303-1970011,Seoul", "national ID"),
            ("1,01,,,Sam\u{202e}ple,Seoul", "direction"),
            ("1,01,,,#N/A,Seoul", "#N/A"),
            ("1,,,,Sample,Seoul", "`type` must be"),
            ("1.23457E+11,01,,,Sample,Seoul", "lost digits"),
            ("1,01,126.9,37.5,Sample,Seoul", "swapped"),
        ] {
            let file = parse_text(&format!("code,type,latitude,longitude,name,addr\n{row}\n"));
            assert!(file.bad_rows[0].fault.contains(fault), "{file:?}");
        }
    }

    #[test]
    fn what_a_spreadsheet_has_probably_damaged_is_pointed_out() {
        for (row, note) in [
            ("a,11-Mar,,,one,01", "looks like a date"),
            ("a,123457000000,,,one,01", "rounded number"),
            ("a,1,38,127,one,01", "whole degrees"),
            ("a,1,,,????,01", "lost letters"),
            ("a,1,,,SeÃ±or,01", "--encoding utf-8"),
            ("a,1,,,D³uga,01", "another encoding"),
        ] {
            let file = parse_text(&format!("{HEAD}{row}\n"));
            assert!(
                file.sites.len() == 1
                    && file
                        .suspicions
                        .values()
                        .chain(&file.notes)
                        .any(|it| it.contains(note)),
                "{file:?}"
            );
        }
    }

    #[test]
    fn coordinates_of_a_national_grid_are_not_advised_and_are_named_once() {
        let rows = "a,1,450000.5,201000.25,one,01\na,2,450070.5,201090.25,two,01\n";
        let unnamed = parse_text(&format!(
            "addr,code,좌표정보(Y),좌표정보(X),name,type\n{rows}"
        ));
        assert_eq!(unnamed.without_coordinates(), 2);
        let error = read(format!("{HEAD}{rows}").as_bytes())
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("not WGS 84") && error.contains("--ignore-column"),
            "{error}"
        );
    }

    #[test]
    fn a_row_that_repeats_a_site_is_noted_once() {
        let file = parse_text(&format!("{HEAD}{}", "a,1,,,one,01\n".repeat(3)));
        assert_eq!((file.sites.len(), file.bad_count), (1, 0));
        assert!(
            file.notes[0].ends_with("2, the first on line 3"),
            "{file:?}"
        );
    }

    #[test]
    fn a_missing_column_is_named() {
        let refusal = |text: &str| read(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(
            refusal("addr,code,latitude,longitude,type\n"),
            "the header in line 1 has no column `name`"
        );
        assert!(
            refusal("addr,code,y,longitude,name,type\na,1,1.5,2.5,b,1\n")
                .starts_with("there is no column `latitude`, but column C")
        );
    }

    #[test]
    fn columns_may_come_in_any_order() {
        let text = "\u{feff}type,name,code,addr,extra,latitude,longitude\n01,one,7,a,?,,\n";
        assert_eq!(parse_text(text).sites[0].code.as_str(), "7");
    }
}
