//! Compares a file of sites with those that the cluster has.
//!
//! Invariants: what a row does not have, or has exactly as it is stored, stays as it is stored; a code that a spreadsheet has
//! changed does not add a stored site a second time.

use std::collections::{HashMap, HashSet};

use quorate_places::region::region_of;
use quorate_proto::admin::{ImportSitesResponse, Site};

use super::{ADDRESS, NAME, PLACE, REGION, SitesFile, TYPE};
use crate::table::{Damage, Row, first_and_more};

/// Codes that an error names.
const SIMILAR_LISTED_MAX: usize = 5;

/// What a new code means whose row looks like another site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SimilarCodes {
    /// That site, which keeps its code.
    Same,
    /// Another site.
    New,
}

/// Why a file with such codes is not imported. The text names the first ones.
#[derive(Debug, thiserror::Error)]
pub enum SimilarCodesError {
    /// The user has not said what they mean.
    #[error("{0}")]
    Undecided(String),
    /// With [`SimilarCodes::Same`], a row would be several sites, or a site would have several rows.
    #[error("{0}")]
    NotUnique(String),
}

/// What a row says beyond its site.
#[derive(Debug)]
pub(super) struct Origin {
    line: u64,
    has_region: bool,
    has_type: bool,
    /// Whether it has coordinates. Those of the site are empty for 0, 0. `None`: the table lacks their columns.
    has_place: Option<bool>,
    /// The texts before they were cleaned up, as in [`texts`]. `None`: that changed none.
    written: Option<Box<[String; 3]>>,
}

/// A new site, and those that it may be: they have its name or address and its code with other leading zeros, or they have its
/// name and its address and are missing from the file.
struct Similar {
    /// Into the sites of the file.
    index: usize,
    codes: Vec<String>,
}

/// A code without the zeros that a spreadsheet removes from a number. `None`: it is no number.
#[must_use]
pub fn without_zeros(code: &str) -> Option<&str> {
    let is_number = code.bytes().all(|it| it.is_ascii_digit());
    is_number.then(|| code.trim_start_matches('0'))
}

impl SitesFile {
    /// Gives the sites what they keep of the `stored` ones, notes what is doubtful, and counts what an import would change.
    ///
    /// # Errors
    /// See [`SimilarCodesError`]. Then the file must not be imported.
    pub fn compare(
        &mut self,
        stored: &[Site],
        meaning: Option<SimilarCodes>,
    ) -> Result<ImportSitesResponse, SimilarCodesError> {
        let by_code: HashMap<_, _> = stored.iter().map(|site| (&*site.code, site)).collect();
        let similar = self.find_similar(stored, &by_code);
        match meaning {
            _ if similar.is_empty() => {}
            None => return Err(SimilarCodesError::Undecided(self.describe(&similar))),
            Some(SimilarCodes::Same) => self.use_stored_codes(similar)?,
            Some(SimilarCodes::New) => {}
        }
        let mut changes = ImportSitesResponse::default();
        let (mut without_region, mut without_place) = (Vec::new(), Vec::new());
        for (site, origin) in self.sites.iter_mut().zip(&self.origins) {
            let Some(&stored) = by_code.get(&*site.code) else {
                changes.added += 1;
                continue;
            };
            origin.keep(site, stored);
            changes.unchanged += u32::from(site == stored);
            changes.replaced += u32::from(site != stored);
            if site.region.is_empty() && !stored.region.is_empty() {
                without_region.push(origin.line);
            }
            if site.latitude.is_none() && stored.latitude.is_some() {
                without_place.push(origin.line);
            }
        }
        let emptied = [
            self.count_lines(
                "sites that would lose their region, because its cell is empty",
                &without_region,
            ),
            self.count_lines(
                "sites that would lose their coordinates, because the row has none",
                &without_place,
            ),
        ];
        let emptied: Vec<_> = emptied.into_iter().flatten().collect();
        if !emptied.is_empty() {
            self.suspicions
                .insert(Damage::EmptiedCells, emptied.join("; "));
        }
        Ok(changes)
    }

    /// Also notes the new sites that resemble a stored one less closely.
    fn find_similar(&mut self, stored: &[Site], by_code: &HashMap<&str, &Site>) -> Vec<Similar> {
        let in_file: HashSet<_> = self.sites.iter().map(|site| &*site.code).collect();
        let is_listed = |site: &Site| in_file.contains(&*site.code);
        let unlisted = stored.iter().filter(|site| !is_listed(site));
        let mut by_place: HashMap<_, Vec<_>> = HashMap::new();
        for site in unlisted {
            by_place
                .entry((&site.name, &site.address))
                .or_default()
                .push(&site.code);
        }
        let mut by_number: HashMap<_, Vec<_>> = HashMap::new();
        for site in stored {
            if let Some(number) = without_zeros(&site.code) {
                by_number.entry(number).or_default().push(site);
            }
        }
        let (mut similar, mut same_number) = (Vec::new(), Vec::new());
        for (index, (site, origin)) in self.sites.iter().zip(&self.origins).enumerate() {
            if by_code.contains_key(&*site.code) {
                continue;
            }
            let mut no_number = Vec::new();
            let twins = match without_zeros(&site.code) {
                Some(number) => by_number.entry(number).or_default(),
                None => &mut no_number,
            };
            // A file that has both codes tells them apart, unless it has one site twice.
            let is_alike = |twin: &&&Site| {
                let (name, address) = (twin.name == site.name, twin.address == site.address);
                if is_listed(twin) {
                    name && address
                } else {
                    name || address
                }
            };
            let codes: Vec<_> = twins
                .iter()
                .filter(is_alike)
                .map(|it| it.code.clone())
                .collect();
            if !codes.is_empty() {
                similar.push(Similar { index, codes });
            } else if let Some(codes) = by_place.get(&(&site.name, &site.address)) {
                let codes = codes
                    .iter()
                    .take(SIMILAR_LISTED_MAX)
                    .copied()
                    .cloned()
                    .collect();
                similar.push(Similar { index, codes });
            } else if twins.iter().any(|twin| !is_listed(twin)) {
                same_number.push(origin.line);
            }
            twins.push(site);
        }
        self.note_lines(
            "new sites whose codes differ from those of other sites only in leading zeros",
            &same_number,
        );
        similar
    }

    fn use_stored_codes(&mut self, similar: Vec<Similar>) -> Result<(), SimilarCodesError> {
        let mut taken: HashSet<_> = self.sites.iter().map(|site| site.code.clone()).collect();
        let is_unique =
            |it: &Similar| matches!(&it.codes[..], [code] if taken.insert(code.clone()));
        let (unique, others): (Vec<_>, Vec<_>) = similar.into_iter().partition(is_unique);
        if !others.is_empty() {
            return Err(SimilarCodesError::NotUnique(self.describe(&others)));
        }
        let mut lines = Vec::new();
        for Similar { index, mut codes } in unique {
            self.sites[index].code = codes.remove(0);
            lines.push(self.origins[index].line);
        }
        self.note_lines(
            "rows that are read with the stored code of their site",
            &lines,
        );
        Ok(())
    }

    fn describe(&self, similar: &[Similar]) -> String {
        let one = |Similar { index, codes }: &Similar| {
            let line = self.sheets.line(self.origins[*index].line);
            format!(
                "{line} has {} for {}",
                self.sites[*index].code,
                codes.join(" or ")
            )
        };
        let listed = first_and_more(
            similar.iter().take(SIMILAR_LISTED_MAX).map(one),
            similar.len(),
        );
        format!(
            "a new code would add a site a second time, as if a spreadsheet had removed its leading zeros, rounded it or made a date of it: {}",
            listed.join("; ")
        )
    }

    fn note_lines(&mut self, what: &str, lines: &[u64]) {
        self.notes.extend(self.count_lines(what, lines));
    }

    fn count_lines(&self, what: &str, lines: &[u64]) -> Option<String> {
        let (count, first) = (lines.len(), self.sheets.line(*lines.first()?));
        Some(format!("{what}: {count}, the first on {first}"))
    }
}

impl Origin {
    pub(super) fn new(row: &Row<'_>, site: &Site) -> Self {
        let written = [NAME, ADDRESS, REGION].map(|it| super::written(row, it));
        let has_region = row.get(REGION).is_some();
        let is_clean =
            written[..2] == texts(site)[..2] && (!has_region || written[2] == site.region);
        Self {
            line: row.line,
            has_region,
            has_type: !row.text(TYPE).is_empty(),
            has_place: row.get(PLACE[0]).map(|it| !it.is_empty()),
            written: (!is_clean).then(|| Box::new(written)),
        }
    }

    /// A site that was stored through the API may have what the reader cleans up, and its export must not change it.
    fn keep(&self, site: &mut Site, stored: &Site) {
        let derived = site.region.clone();
        let fields = [&mut site.name, &mut site.address, &mut site.region];
        for (at, (field, stored)) in fields.into_iter().zip(texts(stored)).enumerate() {
            let written = self.written.as_ref().map_or(&*field, |it| &it[at]);
            if written == stored.trim() {
                stored.clone_into(field);
            }
        }
        if !self.has_region {
            // A region that the address gave follows a site that has moved to another province.
            let was_derived = stored.region == region_of(&stored.address);
            let follows = !derived.is_empty() && (was_derived || stored.region.is_empty());
            site.region = if follows {
                derived
            } else {
                stored.region.clone()
            };
        }
        if !self.has_type {
            site.site_type.clone_from(&stored.site_type);
        }
        let place = (stored.latitude, stored.longitude);
        let is_origin = site.latitude.is_none() && place == (Some(0.0), Some(0.0));
        // A spreadsheet keeps 15 of the 17 digits that a geocoder may have given.
        let shown = |(north, east): (Option<f64>, Option<f64>)| {
            [north, east].map(|degrees| Some(format!("{:.14e}", degrees?)))
        };
        let is_same = shown((site.latitude, site.longitude)) == shown(place);
        if is_same
            || self
                .has_place
                .is_none_or(|has_place| has_place && is_origin)
        {
            (site.latitude, site.longitude) = place;
        }
    }
}

fn texts(site: &Site) -> [&str; 3] {
    [&site.name, &site.address, &site.region]
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::{super::read, *};

    /// Rows of the form `code,name,addr,region`. The table has the last column if its first row has.
    fn file(rows: &[&str]) -> SitesFile {
        let region = if rows[0].split(',').count() > 3 {
            ",region"
        } else {
            ""
        };
        let rows: String = rows.iter().map(|row| format!("01,,,{row}\n")).collect();
        let text = format!("type,latitude,longitude,code,name,addr{region}\n{rows}");
        read(text.as_bytes()).unwrap()
    }

    fn compared(
        stored: &[&str],
        rows: &[&str],
        meaning: Option<SimilarCodes>,
    ) -> Result<SitesFile, SimilarCodesError> {
        let mut new = file(rows);
        new.compare(&file(stored).sites, meaning).map(|_| new)
    }

    #[test]
    fn a_file_without_the_column_keeps_the_regions() {
        let stored = [
            "1,a,Calle 1,Lima",
            "2,b,서울 중구,North",
            "3,c,서울 중구,",
            "4,d,서울 중구,",
        ];
        let rows = [
            "1,a,Calle 9",
            "2,b,서울 중구",
            "3,c,부산 중구",
            "4,d,중구",
            "5,e,Calle 5",
        ];
        let file = compared(&stored, &rows, None).unwrap();
        let regions: Vec<_> = file.sites.iter().map(|site| &*site.region).collect();
        assert_eq!(regions, ["Lima", "North", "부산광역시", "서울특별시", ""]);
        assert_eq!(file.notes, [""; 0]);
    }

    #[test]
    fn an_empty_cell_that_erases_is_suspected_and_a_missing_one_erases_nothing() {
        let mut stored = file(&["1,a,x,Lima", "2,b,y,Lima"]).sites;
        (stored[1].latitude, stored[1].longitude) = (Some(1.5), Some(2.5));
        let mut file = file(&["1,a,x,", "2,b,y"]);
        assert_eq!(file.compare(&stored, None).unwrap().replaced, 2);
        assert_eq!(
            (&*file.sites[0].region, &*file.sites[1].region),
            ("", "Lima")
        );
        let said = &file.suspicions[&Damage::EmptiedCells];
        assert!(
            said.contains("region, because its cell is empty: 1, the first on line 2"),
            "{said}"
        );
        assert!(
            said.contains("lose their coordinates") && said.ends_with("line 3"),
            "{said}"
        );
    }

    #[test]
    fn a_changed_code_stops_the_import_until_its_meaning_is_given() {
        for (stored, row, code) in [
            ("0145089902,a,x", "145089902,a,x", "0145089902"),
            ("0145089902,a,x", "145089902,renamed,x", "0145089902"),
            ("145089902,a,x", "0145089902,a,moved", "145089902"),
            ("3-12,a,x", "12-Mar,a,x", "3-12"),
            (
                "1234567890123456,a,x",
                "1234567890123450,a,x",
                "1234567890123456",
            ),
        ] {
            let error = compared(&[stored], &[row], None).unwrap_err();
            assert!(matches!(error, SimilarCodesError::Undecided(_)));
            assert!(
                error.to_string().ends_with(&format!(" for {code}")),
                "{error}"
            );
            let read_as = |meaning| {
                compared(&[stored], &[row], Some(meaning))
                    .unwrap()
                    .sites
                    .remove(0)
                    .code
            };
            assert_eq!(read_as(SimilarCodes::Same), code);
            assert!(row.starts_with(&read_as(SimilarCodes::New)));
        }
    }

    #[test]
    fn coordinates_that_a_spreadsheet_has_rounded_change_no_site() {
        let at = |north| {
            let text = format!("code,name,addr,type,latitude,longitude\n1,a,x,01,{north},126.5\n");
            read(text.as_bytes()).unwrap()
        };
        let stored = at("37.566535123456786").sites;
        let replaced = |north| at(north).compare(&stored, None).unwrap().replaced;
        assert_eq!(
            ["37.5665351234568", "37.566535123457"].map(replaced),
            [0, 1]
        );
    }

    #[test]
    fn one_site_never_gets_two_rows() {
        for (stored, rows) in [
            (&["01,a,x"][..], &["01,a,x", "1,a,x"][..]),
            (&["001,a,x"], &["01,a,y", "1,a,z"]),
            (&["01,a,x", "001,a,y"], &["1,a,x"]),
            (&["9,b,y"], &["01,a,x", "1,a,x"]),
        ] {
            let error = compared(stored, rows, Some(SimilarCodes::Same)).unwrap_err();
            assert!(matches!(error, SimilarCodesError::NotUnique(_)), "{rows:?}");
        }
    }

    #[test]
    fn a_weaker_likeness_is_a_note_and_a_file_may_have_both_codes() {
        let notes = |rows| compared(&["01,a,x"], rows, None).unwrap().notes;
        assert!(notes(&["1,b,y"])[0].contains("only in leading zeros"));
        assert_eq!(notes(&["2,a,y", "3,b,x"]), [""; 0]);
        assert_eq!(notes(&["01,a,x", "1,a,y"]), [""; 0]);
    }
}
