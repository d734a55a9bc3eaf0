//! Chooses the sheets of a workbook that are read, and numbers their lines.
//!
//! Invariant: the number of a line depends only on its row and on the position of its sheet. So numbers rise through a run, and an
//! edit of one sheet changes no number in another.

use serde::Serialize;

use super::{BadLine, TableError, View, findings::quoted, plain, row::cell};
use crate::limits::SHEET_LINES_MAX;

/// The sheets that the user wants.
#[derive(Clone, Default)]
pub(super) enum Choice {
    /// The only visible one that has the columns.
    #[default]
    Only,
    Named(String),
    /// Every visible one that has content and is not named here.
    AllBut(Vec<String>),
}

/// The sheets of a run over all sheets, in their order. Empty in any other run: lines then have the numbers that they have in the file.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Sheets(Vec<Sheet>);

#[derive(Clone, Debug, Serialize)]
struct Sheet {
    /// As it may be shown.
    name: String,
    /// What is added to the lines of this sheet.
    line_offset: u64,
}

impl Choice {
    pub(super) const fn is_all(&self) -> bool {
        matches!(self, Self::AllBut(_))
    }

    pub(super) fn wants(&self, view: &View) -> bool {
        match self {
            Self::Only => !view.is_hidden,
            Self::Named(name) => is_named(view, name),
            Self::AllBut(names) => !view.is_hidden && !names.iter().any(|it| is_named(view, it)),
        }
    }

    /// Refuses a name that no sheet has.
    pub(super) fn check(&self, views: &[View]) -> Result<(), TableError> {
        let names = match self {
            Self::Only => &[],
            Self::Named(name) => std::slice::from_ref(name),
            Self::AllBut(names) => &names[..],
        };
        let exists = |name: &String| views.iter().any(|view| is_named(view, name));
        if names.iter().all(exists) {
            return Ok(());
        }
        Err(TableError::NoSheet(match listed(views.iter()) {
            names if names.is_empty() => "it is no workbook".to_owned(),
            names => format!("its sheets are {names}"),
        }))
    }
}

impl Sheets {
    /// Whether lines have the numbers that they have in the file.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A line for a sentence: `line 5`, or ``line 5 of the sheet `Lima` ``.
    #[must_use]
    pub fn line(&self, line: u64) -> String {
        match self.find(line) {
            Some((name, line)) => format!("line {line} of the sheet `{name}`"),
            None => format!("line {line}"),
        }
    }

    /// A line for a column of lines: `5`, or `Lima:5`.
    #[must_use]
    pub fn short(&self, line: u64) -> String {
        match self.find(line) {
            Some((name, line)) => format!("{name}:{line}"),
            None => line.to_string(),
        }
    }

    /// A bad line with its place and its fault.
    #[must_use]
    pub fn describe(&self, bad: &BadLine) -> String {
        match bad.column {
            "" => format!("{}: {}", self.line(bad.line), bad.message),
            column => format!("{}, {column}: {}", self.line(bad.line), bad.message),
        }
    }

    /// The name of the sheet that has a line, and the number of the line in that sheet.
    pub(crate) fn find(&self, line: u64) -> Option<(&str, u64)> {
        let before = self.0.partition_point(|sheet| sheet.line_offset < line);
        let sheet = self.0[..before].last()?;
        Some((&sheet.name, line - sheet.line_offset))
    }

    /// Adds the sheet that is read next. `view` is its position in the workbook, from 0.
    pub(super) fn begin(&mut self, view: usize, name: &str) {
        self.0.push(Sheet {
            name: quoted(name).trim_matches('`').to_owned(),
            line_offset: (view as u64 + 1) * SHEET_LINES_MAX,
        });
    }

    /// The number in the run of a line of the sheet that is being read.
    pub(super) fn number(&self, line: u64) -> u64 {
        self.0.last().map_or(0, |sheet| sheet.line_offset) + line
    }
}

/// The names of sheets, for a message.
pub(super) fn listed<'a>(views: impl Iterator<Item = &'a View>) -> String {
    let names = views.filter_map(|view| view.sheet.as_deref());
    names.map(quoted).collect::<Vec<_>>().join(", ")
}

fn is_named(view: &View, name: &str) -> bool {
    view.sheet.as_deref().map(|it| plain(&cell(it))) == Some(plain(name))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use crate::table::{
        Column, Findings, Layout, Source, read,
        tests::{Sheet, xlsx},
    };

    const LAYOUT: Layout = Layout {
        name: "test",
        columns: &[Column::required(&["a"], &[]), Column::optional(&["b"], &[])],
        bytes_max: 1 << 20,
        rows_max: 4,
    };
    const LIMA: Sheet<'_> = &[&["a", "b"], &["1", "x"], &["", "y"]];
    const CUSCO: Sheet<'_> = &[&["title"], &["remark", "a"], &["z", "2"]];

    fn read_all(bytes: &[u8], skipped: &[&str]) -> Result<(Vec<String>, Findings), String> {
        let mut rows = Vec::new();
        let findings = read(Source::from(bytes).all_sheets(skipped), &LAYOUT, |row| {
            if row.text(0).is_empty() {
                return Err(row.fault(0, "is empty"));
            }
            rows.push(format!("{}: {} {:?}", row.line, row.text(0), row.get(1)));
            Ok(())
        });
        Ok((rows, findings.map_err(|error| error.to_string())?))
    }

    #[test]
    fn each_sheet_has_its_own_header_and_messages_name_it() {
        let book = xlsx(&[("Lima", LIMA), ("empty", &[]), ("Cusco", CUSCO)]);
        let (rows, findings) = read_all(&book, &[]).unwrap();
        assert_eq!(rows, ["10000002: 1 Some(\"x\")", "30000003: 2 None"]);
        assert_eq!(
            findings.sheets.describe(&findings.bad_lines[0]),
            "line 3 of the sheet `Lima`, a: is empty"
        );
        assert_eq!(findings.sheets.short(30_000_003), "Cusco:3");
        assert_eq!(
            findings.notes(),
            [
                "the sheets `Lima`, `Cusco` are read",
                "sheet `Cusco`: the column `remark` is not read",
                "sheet `Cusco`: line 1 is above the header and is not read",
            ]
        );
    }

    #[test]
    fn a_sheet_without_the_columns_stops_the_run_unless_it_is_skipped() {
        let book = xlsx(&[("Puno", &[&["aa", "b"], &["3"]]), ("Cusco", CUSCO)]);
        let error = read_all(&book, &[]).unwrap_err();
        assert!(error.starts_with("the sheet `Puno`: the header in line 1 has no column `a`"));
        assert!(error.contains("--skip-sheet"), "{error}");
        let (rows, findings) = read_all(&book, &["Puno"]).unwrap();
        assert_eq!(rows, ["20000003: 2 None"]);
        assert_eq!(findings.notes()[0], "the sheet `Puno` is not read");
        let error = read_all(&book, &["Pumo"]).unwrap_err();
        assert!(error.contains("no such sheet"), "{error}");
    }

    #[test]
    fn a_sheet_that_nobody_has_left_out_is_missed() {
        let book = xlsx(&[("Puno", &[&["aa"], &["3"]]), ("Cusco", CUSCO)]);
        let missed = |sheet| {
            let source = Source::from(&book[..]).sheet(sheet);
            read(source, &LAYOUT, |_| Ok(())).unwrap().missed_sheet
        };
        assert_eq!(missed(None).as_deref(), Some("`Puno`"));
        assert_eq!(missed(Some("Cusco")), None);
    }

    #[test]
    fn one_sheet_may_have_a_mapped_header_and_another_the_usual_one() {
        let book = xlsx(&[("Puno", &[&["aa"], &["3"]]), ("Cusco", CUSCO)]);
        let options = crate::TableOptions {
            columns: [("a".to_owned(), "aa".to_owned())].into(),
            ..Default::default()
        };
        let source = Source::from(&book[..])
            .all_sheets(&[""; 0])
            .options(options);
        let mut cells = String::new();
        let take = |row: &mut crate::table::Row<'_>| {
            cells += row.text(0);
            Ok(())
        };
        read(source, &LAYOUT, take).unwrap();
        assert_eq!(cells, "32");
    }

    #[test]
    fn the_limit_of_lines_is_for_all_sheets_together() {
        let book = xlsx(&[("1", LIMA), ("2", LIMA), ("3", LIMA)]);
        assert!(read_all(&book, &[]).unwrap_err().contains("more than 4"));
    }

    #[test]
    fn a_text_is_read_as_without_the_option() {
        let (rows, findings) = read_all(b"a;b\n1;x\n", &[]).unwrap();
        assert_eq!(rows, ["2: 1 Some(\"x\")"]);
        assert!(findings.sheets.is_empty() && findings.notes().is_empty());
    }
}
