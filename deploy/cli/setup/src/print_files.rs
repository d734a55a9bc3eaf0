//! The files of a print run: a table for a print shop, and a page with QR codes for a browser to print.
//!
//! Invariants: one item is in memory at a time; only their owner can read the files; a file gets its name when it is complete.

use std::{
    io::{self, BufWriter, Write as _},
    path::{Path, PathBuf},
};

use qrcode::{Color, EcLevel, QrCode};
use quorate_common::{
    exit::Failure,
    files,
    ui::{
        spreadsheet,
        workbook::{Kind, Workbook},
    },
};
use quorate_link::durable::Draft;

/// What follows the last card or letter of a page.
pub(crate) const PAGE_END: &str = "</body>\n</html>\n";

/// The white border that scanners need, in modules (ISO/IEC 18004).
const QUIET_ZONE: usize = 4;

/// Unless they are finished, none is left.
pub(crate) struct PrintFiles {
    table: Option<(PathBuf, Table)>,
    sheet: Option<BufWriter<Draft>>,
}

enum Table {
    Workbook(Box<Workbook<BufWriter<Draft>>>),
    Csv(Box<csv::Writer<BufWriter<Draft>>>),
}

impl PrintFiles {
    /// A file may have items that are not printed yet, or be the table that is read.
    pub(crate) fn refuse_existing(
        table: Option<&Path>,
        sheet: Option<&Path>,
    ) -> Result<(), Failure> {
        if let Some(path) = table.into_iter().chain(sheet).find(|it| it.exists()) {
            let what = format!("{} exists", path.display());
            return Err(Failure::usage(what).next("name a new file; nothing was changed"));
        }
        if table.is_some() && table == sheet {
            return Err(Failure::usage("--csv and --html name the same file"));
        }
        Ok(())
    }

    /// `columns` are those of the table.
    pub(crate) fn create(
        table: Option<&Path>,
        columns: &[(&str, Kind)],
        sheet: Option<&Path>,
    ) -> Result<Self, Failure> {
        let begin = |path: &Path| Table::create(path, columns).map(|it| (path.to_owned(), it));
        Ok(Self {
            table: table.map(begin).transpose()?,
            sheet: sheet.map(create).transpose()?,
        })
    }

    /// Adds a row to the table, if there is one.
    pub(crate) fn record(&mut self, cells: &[&str]) -> Result<(), Failure> {
        let Some((path, table)) = &mut self.table else {
            return Ok(());
        };
        let written = table.record(cells);
        written.map_err(|error| files::cannot_write(path, &error))
    }

    /// Adds to the page, if there is one.
    pub(crate) fn markup(
        &mut self,
        text: impl FnOnce() -> Result<String, Failure>,
    ) -> Result<(), Failure> {
        let Some(sheet) = &mut self.sheet else {
            return Ok(());
        };
        let written = sheet.write_all(text()?.as_bytes());
        written.map_err(|error| files::cannot_write(sheet.get_ref().target(), &error))
    }

    /// Ends the page, and gives the files their names.
    pub(crate) fn finish(mut self) -> Result<(), Failure> {
        self.markup(|| Ok(PAGE_END.to_owned()))?;
        if let Some((path, table)) = self.table {
            commit(
                table
                    .finish()
                    .map_err(|error| files::cannot_write(&path, &error))?,
            )?;
        }
        self.sheet.map_or(Ok(()), commit)
    }
}

impl Table {
    /// A workbook if the path ends with `.xlsx`, and CSV otherwise.
    fn create(path: &Path, columns: &[(&str, Kind)]) -> Result<Self, Failure> {
        let file = create(path)?;
        let begun = if path
            .extension()
            .is_some_and(|it| it.eq_ignore_ascii_case("xlsx"))
        {
            let mut book = Box::new(Workbook::new(file));
            let columns = columns.iter().map(|&(name, kind)| (name.to_owned(), kind));
            book.header(columns.collect())
                .map(|()| Self::Workbook(book))
        } else {
            let mut table = Self::Csv(Box::new(csv::Writer::from_writer(file)));
            let names: Vec<_> = columns.iter().map(|(name, _)| *name).collect();
            table.record(&names).map(|()| table)
        };
        begun.map_err(|error| files::cannot_write(path, &error))
    }

    fn record(&mut self, cells: &[&str]) -> io::Result<()> {
        match self {
            Self::Workbook(book) => book.row(cells),
            Self::Csv(writer) => {
                let fields = cells.iter().map(|it| spreadsheet::field(it).into_owned());
                Ok(writer.write_record(fields)?)
            }
        }
    }

    fn finish(self) -> io::Result<BufWriter<Draft>> {
        match self {
            Self::Workbook(mut book) => book.finish([]).map(|()| book.into_inner()),
            Self::Csv(writer) => writer.into_inner().map_err(csv::IntoInnerError::into_error),
        }
    }
}

/// A QR code as an `svg` element.
pub(crate) fn qr_code(text: &str) -> Result<String, Failure> {
    // Level M survives a crease, and keeps the modules of the longest card larger than half a millimetre.
    let code = QrCode::with_error_correction_level(text, EcLevel::M);
    let code = code.map_err(|error| Failure::unexpected(format!("no QR code: {error}")))?;
    let (size, path) = (code.width() + 2 * QUIET_ZONE, strokes(&code));
    Ok(format!(
        r##"<svg viewBox="0 0 {size} {size}" role="img" aria-label="QR" shape-rendering="crispEdges"><path stroke="#000" d="{path}"/></svg>"##
    ))
}

/// One stroke for each run of dark modules. The library's SVG has a square for each module, and is four times as large.
fn strokes(code: &QrCode) -> String {
    let mut path = String::new();
    for (row, y) in code.to_colors().chunks(code.width()).zip(QUIET_ZONE..) {
        path.push_str(&format!("M{QUIET_ZONE} {y}.5"));
        for run in row.chunk_by(|one, next| one == next) {
            let length = run.len();
            path.push_str(&match run[0] {
                Color::Dark => format!("h{length}"),
                Color::Light => format!("m{length} 0"),
            });
        }
    }
    path
}

fn create(path: &Path) -> Result<BufWriter<Draft>, Failure> {
    let temporary = path.with_added_extension(format!("{}.part", std::process::id()));
    let draft = Draft::create(&temporary, path).map(BufWriter::new);
    draft.map_err(|error| files::cannot_write(path, &error))
}

fn commit(writer: BufWriter<Draft>) -> Result<(), Failure> {
    let path = writer.get_ref().target().to_owned();
    let draft = writer.into_inner().map_err(io::Error::from);
    draft
        .and_then(Draft::commit)
        .map_err(|error| files::cannot_write(&path, &error))
}
