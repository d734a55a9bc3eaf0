//! Reads a table as people save it: as text (`text`) or as a workbook (`workbook`), with titles above its header.
//!
//! One `dialect` holds for the whole file. Rows are passed on one at a time.
//! Invariants: every cell is passed on, or its row or column is named in the [`Findings`];
//! memory does not grow with the number of bad rows; no message repeats a national ID.

mod damage;
mod dialect;
mod findings;
mod glossary;
mod header;
mod memory;
mod names;
mod options;
mod row;
mod setting;
mod sheets;
mod source;
#[cfg(test)]
pub(crate) mod tests;
mod text;
mod workbook;

use std::{
    collections::BTreeSet,
    io,
    ops::{ControlFlow, Range},
};

pub use damage::{Damage, Suspicions};
pub use dialect::Dialect;
use dialect::{Survey, Translator};
pub(crate) use findings::first_and_more;
pub use findings::{BadLine, Findings};
pub(crate) use header::Column;
use header::Header;
pub(crate) use memory::has_header_of;
use names::Names;
pub(crate) use names::{folded, usual_unit};
pub use options::{
    Calendar, DateCells, DateOrder, DecimalMark, MonthCells, SavedHeader, Separator, TableOptions,
    TextEncoding,
};
pub(crate) use row::{Fault, Row, plain};
pub(crate) use setting::Setting;
use sheets::Choice;
pub use sheets::Sheets;
pub use source::Source;
pub(crate) use text::guess_encoding;

use crate::limits::{
    BAD_ROWS_LISTED_MAX, HEADER_ROWS_MAX, SHEET_LINES_MAX, SHEETS_MAX, UNPACKED_BYTES_MAX,
};

/// Why a file cannot be read as a table.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    /// The file system returned an error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It has more bytes than this.
    #[error("it is larger than {} MiB: split it", .0 >> 20)]
    TooLarge(u64),
    /// It has more rows than this.
    #[error("it has more than {0} lines: split it")]
    TooManyRows(usize),
    /// The workbook is too large once it is unpacked.
    #[error(
        "the workbook unpacks to more than {} MiB, or has too many styles, sheets or cells: save it as `CSV UTF-8`",
        UNPACKED_BYTES_MAX >> 20
    )]
    Expands,
    /// It begins like a workbook, but is none that can be read.
    #[error(
        "the workbook is damaged, has a password, is older than Excel 97, or is not .xlsx, .xls or .ods: save it as `CSV UTF-8` or as .xlsx"
    )]
    Workbook,
    /// It is HTML or XML, as websites export it under the name of a workbook.
    #[error(
        "it is a web page or XML, whatever its name says: open it in a spreadsheet program, and save it as .xlsx"
    )]
    Markup,
    /// What is wrong with this line would also change other rows, or cannot be seen in its cells.
    #[error("line {0}: {1}")]
    Line(u64, &'static str),
    /// The sheet that was asked for does not exist.
    #[error("it has no such sheet; {0}")]
    NoSheet(String),
    /// Each of these sheets has the columns.
    #[error(
        "the sheets {0} all have the columns: read them all with --all-sheets if the command has it, choose one with --sheet if the command has it, or save each as a file of its own"
    )]
    SeveralSheets(String),
    /// In a run over all sheets, this one has content but cannot be read.
    #[error("the sheet {0}: {1}. Correct it, or leave it out with --skip-sheet")]
    InSheet(String, Box<TableError>),
    /// No row names all required columns.
    #[error("{0}")]
    NoHeader(String),
    /// It has two readings that give different values. The text says what decides between them.
    #[error("{0}")]
    Unclear(String),
    /// The options do not fit this kind of table.
    #[error("{0}")]
    Options(String),
}

/// What a kind of file looks like.
pub(crate) struct Layout {
    /// Says in a saved dialect to which kind of table its header belongs.
    pub(crate) name: &'static str,
    /// A [`Row`] is indexed like these.
    pub(crate) columns: &'static [Column],
    pub(crate) bytes_max: u64,
    pub(crate) rows_max: usize,
}

/// The cells of a row, or what is wrong with it as a whole.
type Cells<'a> = Result<&'a [String], &'static str>;

/// What a workbook knows of a cell beyond its text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum CellKind {
    /// A text or a number.
    #[default]
    Plain,
    /// A date or a time, which the spreadsheet program may have made of something else.
    Date,
    /// The first day of a month, shown without the day.
    Month,
}

/// Receives each row that has content, with its line in the file from 1, and the kinds of its cells. A text has no kinds.
type Visitor<'a> = &'a mut dyn FnMut(u64, Cells<'_>, &[CellKind]) -> ControlFlow<()>;

/// One way to see a file as rows: a sheet of a workbook, or a text with one of the separators.
#[derive(Clone, Default)]
struct View {
    /// `None`: it is a text.
    sheet: Option<String>,
    is_hidden: bool,
    /// The lines that a filter, a closed group or the user has hidden, in order.
    hidden_lines: Vec<Range<u64>>,
    /// `None`: it is a sheet.
    text: Option<(TextEncoding, Separator)>,
}

/// How a view ends, if a scan has reached its end.
#[derive(Clone, Copy)]
enum Ending {
    Whole,
    /// No line break follows the row that begins in this line.
    WithinLine(u64),
    /// An `.xls` sheet has content in the last row that the format has.
    Full,
}

/// A file in one of the formats.
trait Grid {
    fn views(&self) -> Vec<View>;

    /// Visits the rows of a view from the first. `header`: `None` while it is being looked for.
    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<Ending, TableError>;
}

/// Passes each row to `take`, which uses it or says what is wrong with it. Gives up after many bad rows without a good one.
pub(crate) fn read(
    source: Source<'_>,
    layout: &Layout,
    take: impl FnMut(&mut Row<'_>) -> Result<(), Fault>,
) -> Result<Findings, TableError> {
    read_while(source, layout, || true, take)
}

/// As [`read`], but it ends after the first row after which `is_wanted` returns false.
pub(crate) fn read_while(
    mut source: Source<'_>,
    layout: &Layout,
    is_wanted: impl Fn() -> bool,
    mut take: impl FnMut(&mut Row<'_>) -> Result<(), Fault>,
) -> Result<Findings, TableError> {
    let choice = std::mem::take(&mut source.sheets);
    let (setting, options) = (source.setting.clone(), source.options.clone());
    let mut names = Names::new(layout, &setting, options.as_ref())?;
    if choice.is_all() {
        names.keep_usual_headers();
    }
    let mut grid = source.open(layout.bytes_max, &names)?;
    let mut findings = Findings::default();
    let headers = find_headers(&mut *grid, &choice, &names, &mut findings)?;
    let (mut survey, views) = (Survey::default(), grid.views());
    for (view, header) in &headers {
        survey.add(
            &mut *grid,
            (*view, &views[*view]),
            header,
            &names,
            layout.rows_max,
        )?;
    }
    let translator = survey.conclude(&names, &mut findings)?;
    let (mut rows, mut taken) = (0, 0);
    for (view, header) in headers {
        findings.sheet.clone_from(&views[view].sheet);
        let sheet = views[view].sheet.as_deref().filter(|_| choice.is_all());
        if let Some(name) = sheet {
            findings.begin_sheet(view, name);
        }
        let mut reader = Reader {
            header: &header,
            translator: &translator,
            findings,
            unnamed: BTreeSet::new(),
            refuses_unknown: options.as_ref().is_some_and(|it| it.refuse_unknown_columns),
            hidden: &views[view].hidden_lines,
            hidden_taken: None,
            long_line: None,
            has_fitting_row: false,
            taken,
        };
        header.describe(&mut reader.findings);
        let mut is_too_long = false;
        let ending = grid.scan(view, Some(&header), &mut |line, cells, kinds| {
            rows += usize::from(line > header.line);
            is_too_long = sheet.is_some() && line > SHEET_LINES_MAX;
            if line != header.line && !is_too_long {
                reader.row(line, cells, kinds, &mut take);
            }
            let is_hopeless = reader.taken == 0 && reader.findings.bad_count >= BAD_ROWS_LISTED_MAX;
            if is_hopeless {
                reader.findings.gave_up_at = Some(reader.findings.sheets.number(line));
            }
            if is_hopeless || is_too_long || rows > layout.rows_max || !is_wanted() {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        if is_too_long {
            return Err(TableError::TooManyRows(SHEET_LINES_MAX as usize));
        }
        if rows > layout.rows_max {
            return Err(TableError::TooManyRows(layout.rows_max));
        }
        reader.suspect_hidden_rows();
        reader.suspect_long_rows();
        (findings, taken) = (reader.findings, reader.taken);
        match ending {
            Ending::Whole => {}
            Ending::WithinLine(line) => findings.open_line = Some(line),
            Ending::Full => findings.suspect(Damage::FullSheet, || {
                "the sheet has all 65,536 rows that .xls can hold: if the original has more, save it as .xlsx".to_owned()
            }),
        }
        findings.end_sheet();
        if findings.gave_up_at.is_some() || !is_wanted() {
            return Ok(findings);
        }
    }
    if findings.dialect.encoding.is_some() {
        check_ends(&options.unwrap_or_default(), &mut findings);
    }
    Ok(findings)
}

/// Records how a text and its rows end, and compares that with its dialect. A cut within a cell shows in no other way, and some
/// programs omit empty cells at the end of a row, so a short row alone means nothing.
fn check_ends(options: &TableOptions, findings: &mut Findings) {
    let (open_line, short_line) = (findings.open_line, findings.short_line);
    findings.dialect.ends_with_line_break = open_line.is_none();
    findings.dialect.has_whole_rows = short_line.is_none();
    if let Some(line) = open_line.filter(|_| options.ends_with_line_break) {
        findings.suspect(Damage::CutOff, || {
            format!("the file seems to be cut off in line {line}, because its dialect ends with a line break: get all of it again")
        });
    }
    // A last row that is cut off has a sign of its own.
    if let Some(line) = short_line.filter(|_| options.has_whole_rows && short_line != open_line) {
        findings.suspect(Damage::ShortRows, || {
            format!("line {line} has fewer cells than the header, unlike the rows of its dialect: the missing cells count as empty")
        });
    }
}

/// The views that are read, at least one, and their headers. Other sheets with content are noted.
fn find_headers(
    grid: &mut dyn Grid,
    choice: &Choice,
    names: &Names<'_>,
    findings: &mut Findings,
) -> Result<Vec<(usize, Header)>, TableError> {
    let views = grid.views();
    if views.len() > SHEETS_MAX {
        return Err(TableError::Expands);
    }
    choice.check(&views)?;
    let mut search = header::Search::new(names);
    let mut found = Vec::new();
    for (index, view) in views.iter().enumerate() {
        let (mut header, mut rows, mut id_rows) = (None, 0, 0);
        grid.scan(index, None, &mut |line, cells, kinds| {
            rows += 1;
            if choice.wants(view) {
                header = search.offer(line, cells);
                let mut cells = cells.unwrap_or_default().iter().zip(kinds);
                let has_id = cells
                    .any(|(cell, kind)| *kind == CellKind::Plain && names.setting.shows_id(cell));
                id_rows += usize::from(has_id);
            }
            if header.is_some() || rows == HEADER_ROWS_MAX {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        match (header, &view.sheet) {
            (Some(header), None) => return Ok(vec![(index, header?)]),
            // A note would not do: a province with a mistyped header would be missing from an import that succeeds.
            (header, Some(name)) if choice.is_all() && choice.wants(view) && rows > 0 => {
                let header = header.unwrap_or_else(|| Err(search.failure()));
                let in_sheet = |error| TableError::InSheet(findings::quoted(name), Box::new(error));
                found.push((index, header.map_err(in_sheet)?));
                search = header::Search::new(names);
            }
            (Some(header), Some(_)) => found.push((index, header?)),
            (None, Some(name)) if rows > 0 => {
                if choice.wants(view) {
                    findings.missed_sheet = Some(findings::quoted(name));
                }
                // A sheet of remarks or sums is ordinary. One whose rows have IDs has probably lost its header.
                if id_rows > 1 && id_rows * 2 >= rows {
                    findings.suspect_missed_sheet("its rows have IDs");
                }
                let hidden = if view.is_hidden { "hidden " } else { "" };
                findings
                    .note(|| format!("the {hidden}sheet {} is not read", findings::quoted(name)));
            }
            (None, _) => {}
        }
    }
    let names = sheets::listed(found.iter().map(|(index, _)| &views[*index]));
    match found.len() {
        0 => return Err(search.failure()),
        1 => {}
        _ if choice.is_all() => findings.note(|| format!("the sheets {names} are read")),
        _ => return Err(TableError::SeveralSheets(names)),
    }
    Ok(found)
}

/// Sorts rows into used, skipped and bad ones.
struct Reader<'a> {
    header: &'a Header,
    translator: &'a Translator<'a>,
    findings: Findings,
    /// The columns without a name that were noted.
    unnamed: BTreeSet<usize>,
    /// Whether every column must be read or ignored.
    refuses_unknown: bool,
    hidden: &'a [Range<u64>],
    /// The first hidden line that was taken, and the number of all of them.
    hidden_taken: Option<(u64, u64)>,
    /// The first line that was taken although a separator may have shifted its cells.
    long_line: Option<u64>,
    /// Whether a row was taken that has no more cells than the header.
    has_fitting_row: bool,
    taken: usize,
}

impl Reader<'_> {
    fn row(
        &mut self,
        line: u64,
        cells: Cells<'_>,
        kinds: &[CellKind],
        take: &mut impl FnMut(&mut Row<'_>) -> Result<(), Fault>,
    ) {
        let whole_line = |message| Fault::new("", message);
        let taken = cells.map_err(whole_line).and_then(|cells| {
            let row = Row::new(line, cells, self.header, &mut self.findings)?;
            let translated = self.translator.row(cells, kinds, self.header)?;
            take(&mut row.translated(&translated))?;
            self.note_unused(line, cells);
            if cells.len() < self.header.width() {
                self.findings.short_line.get_or_insert(line);
            }
            Ok(())
        });
        let Err(fault) = taken else {
            self.taken += 1;
            let run = self.hidden.partition_point(|run| run.end <= line);
            if self.hidden.get(run).is_some_and(|run| run.contains(&line)) {
                self.hidden_taken.get_or_insert((line, 0)).1 += 1;
            }
            return;
        };
        let skipped = match cells {
            // Sorting moves the header below some rows, so these were offered as well.
            _ if line < self.header.line => "is above the header",
            Ok(cells) if self.header.is_repeated_by(cells) => "repeats the header",
            Ok(cells) if row::is_total(cells) => "is a total",
            _ => {
                let line = self.findings.sheets.number(line);
                return self.findings.add_bad(line, fault);
            }
        };
        self.findings
            .note(|| format!("line {line} {skipped} and is not read"));
    }

    /// Whoever has filtered a sheet may believe that only the rows that they see are read.
    fn suspect_hidden_rows(&mut self) {
        let Some((line, count)) = self.hidden_taken else {
            return;
        };
        let rows = match count {
            1 => format!("line {line} is"),
            _ => format!("{count} rows from line {line} on are"),
        };
        self.findings.suspect(Damage::HiddenRows, || {
            format!("{rows} hidden, as by a filter, but read like the others: delete the hidden rows, or show them")
        });
    }

    /// Notes content that belongs to no named column.
    fn note_unused(&mut self, line: u64, cells: &[String]) {
        for (index, cell) in cells.iter().enumerate() {
            if !cell.is_empty() && !self.header.is_named(index) && self.unnamed.insert(index) {
                let letter = header::letter(index);
                let text = || {
                    format!(
                        "column {letter} has no name and is not read; line {line} has something in it"
                    )
                };
                // Scripts often write the numbers of the rows first, without a header.
                let is_row_number = index == 0 && cell.bytes().all(|it| it.is_ascii_digit());
                let header = self.findings.dialect.header.get_or_insert_default();
                let is_new = header.nameless.insert(letter.clone());
                if self.refuses_unknown && is_new && !is_row_number {
                    self.findings.suspect(Damage::NamelessColumns, text);
                } else {
                    self.findings.note(text);
                }
            }
        }
        // If the last cell of a row is empty, a separator in another cell pushes nothing beyond the header.
        let width = self.header.width();
        if cells.len() <= width {
            self.has_fitting_row = true;
        } else if !self.header.is_used(width - 1) && !cells[width - 1].is_empty() {
            self.long_line.get_or_insert(line);
        }
    }

    fn suspect_long_rows(&mut self) {
        let Some(line) = self.long_line else {
            return;
        };
        let text = || {
            format!(
                "line {line} has more cells than the header: put quotation marks around a cell with a separator"
            )
        };
        // Some programs end every row with a separator.
        if self.has_fitting_row {
            self.findings.suspect(Damage::LongRows, text);
        } else {
            self.findings.note(text);
        }
    }
}
