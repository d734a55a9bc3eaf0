//! A file of places that visitors of the public page search for: `name,latitude,longitude`.

use quorate_places::Landmark;
use quorate_proto::text;

use crate::{
    coordinates,
    limits::{BAD_ROWS_LISTED_MAX, LIST_BYTES_MAX},
    table::{self, Column, Layout, Source, TableError},
};

const LAYOUT: Layout = Layout {
    name: "landmarks",
    columns: &[
        Column::required(
            &["name"],
            &["이름", "명칭", "장소", "장소명", "지명", "역명"],
        ),
        coordinates::LATITUDE,
        coordinates::LONGITUDE,
    ],
    bytes_max: LIST_BYTES_MAX,
    rows_max: usize::MAX,
};
const NAME: usize = 0;
const PLACE: [usize; 2] = [1, 2];

/// The places of a file.
#[derive(Debug)]
pub struct LandmarksFile {
    /// In the order of the file.
    pub landmarks: Vec<Landmark>,
    /// What was not read, or may be damaged.
    pub notes: Vec<String>,
    /// How it was read.
    pub dialect: crate::Dialect,
}

/// Why a file of places cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LandmarksError {
    /// Not such a table.
    #[error(transparent)]
    Unreadable(#[from] TableError),
    /// A row names no place.
    #[error("{0}")]
    Row(String),
}

/// Reads a whole file. A row without a name or coordinates is an error. One with another fault is left out with a note, so that
/// it does not keep a gateway from starting.
///
/// # Errors
/// See [`LandmarksError`].
pub fn read<'a>(source: impl Into<Source<'a>>) -> Result<LandmarksFile, LandmarksError> {
    let (mut landmarks, mut without_place) = (Vec::new(), Vec::new());
    let findings = table::read(source.into(), &LAYOUT, |row| {
        let name = row.text(NAME).split_whitespace().collect::<Vec<_>>();
        let place = coordinates::read(row, PLACE).and_then(|place| match place {
            _ if name.is_empty() => Err(row.fault(NAME, "is empty")),
            Some(place) => Ok(place),
            None => Err(row.fault(PLACE[0], "is empty")),
        });
        let coordinates = place.inspect_err(|_| {
            if without_place.len() < BAD_ROWS_LISTED_MAX {
                without_place.push(row.line);
            }
        })?;
        let name = text::required_line(&name.join(" "), usize::MAX);
        let name = name.map_err(|fault| row.fault(NAME, fault.to_string()))?;
        landmarks.push(Landmark { name, coordinates });
        Ok(())
    })?;
    let mut bad_lines = findings.bad_lines.iter();
    let is_fatal = |line| landmarks.is_empty() || without_place.binary_search(line).is_ok();
    if let Some(bad) = bad_lines.find(|bad| is_fatal(&bad.line)) {
        return Err(LandmarksError::Row(bad.to_string()));
    }
    let mut notes = findings.notes();
    // A landmark only helps a search, so a doubt about one must not keep a gateway from starting.
    notes.extend(findings.suspicions.into_values());
    notes.extend(
        findings
            .bad_lines
            .first()
            .map(|first| format!("rows that are left out: {}; {first}", findings.bad_count)),
    );
    Ok(LandmarksFile {
        landmarks,
        notes,
        dialect: findings.dialect,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn places_are_read() {
        let text = "latitude,longitude,line,name\n37.5141,126.9417,1,노량진역\n";
        let file = read(text.as_bytes()).unwrap();
        assert_eq!(file.notes, ["the column `line` is not read"]);
        let read = file.landmarks;
        assert_eq!(read.len(), 1);
        assert_eq!(read[0].name, "노량진역");
        assert_eq!(read[0].coordinates.latitude(), 37.5141);
    }

    #[test]
    fn a_name_is_composed_and_never_cut() {
        let text =
            "위도,경도,Name\n37.55,126.97,\u{110b}\u{1167}\u{11a8}\n37.51,126.94,Hall, East\n";
        let file = read(text.as_bytes()).unwrap();
        let names: Vec<_> = file.landmarks.iter().map(|it| &*it.name).collect();
        assert_eq!(names, ["역"]);
        assert!(file.notes[0].contains("line 3: it has more cells"));
    }

    #[test]
    fn a_row_without_a_place_is_named() {
        for row in [
            "노량진역,37.5,x",
            "노량진역,95,127",
            ",37.5,127",
            "노량진역",
        ] {
            let text = format!("name,latitude,longitude\n서울역,37.55,126.97\n{row}\n");
            let error = read(text.as_bytes()).unwrap_err().to_string();
            assert!(error.starts_with("line 3, "), "{row}: {error}");
        }
        let error = read("name,latitude\n".as_bytes()).unwrap_err();
        assert!(error.to_string().contains("`longitude`"));
    }
}
