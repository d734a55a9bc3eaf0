//! The sheets of an `.xls` file of Excel 97 or later, which [MS-XLS] describes.
//!
//! The library that reads our other workbooks is not used here. For this format it does not expose number formats, so a code
//! would lose its zeros. It also panics on a damaged list of merged cells, and reads a missing string or the rest of a cut-off
//! sheet as empty cells.
//!
//! [MS-XLS]: https://learn.microsoft.com/en-us/openspecs/office_file_formats/ms-xls/

mod cells;
mod globals;
mod records;
#[cfg(test)]
mod tests;

use calamine::{Data, ExcelDateTime, ExcelDateTimeType};
use cfb::CompoundFile;
use zeroize::Zeroizing;

use self::{
    cells::{Cell, Content, Value},
    globals::{Format, Globals},
};
use super::{rows::Rows, unreadable, value};
use crate::{
    limits::{UNPACKED_BYTES_MAX, XLS_BYTES_MAX},
    table::{
        CellKind, Grid, HiddenRows, TableError, View, Visitor,
        header::{Header, Holds},
        row::{UNCOMPUTED, cell},
        source::{Input, first_bytes},
    },
};

pub(super) struct Book {
    /// The records of the whole workbook.
    stream: Zeroizing<Vec<u8>>,
    globals: Globals,
    /// Of the cells of one sheet. Any number of cells can refer to one long string.
    text_bytes_max: u64,
    /// Whether the sheet that was scanned last has something in the last row that the format has.
    is_full: bool,
}

impl Book {
    pub(super) fn open(mut input: Input<'_>) -> Result<Self, TableError> {
        if input.seek(std::io::SeekFrom::End(0))? > XLS_BYTES_MAX {
            return Err(TableError::TooLarge(XLS_BYTES_MAX));
        }
        let mut file = CompoundFile::open(input).map_err(unreadable)?;
        // Some programs use the name of Excel 95. An `.xlsx` file with a password has neither.
        let stream = file
            .open_stream("Workbook")
            .or_else(|_| file.open_stream("Book"));
        let stream = stream.map_err(unreadable)?;
        let stream = first_bytes(stream, XLS_BYTES_MAX).map_err(unreadable)?;
        Self::of(stream)
    }

    fn of(stream: Zeroizing<Vec<u8>>) -> Result<Self, TableError> {
        Ok(Self {
            globals: Globals::read(&stream).ok_or(TableError::Workbook)?,
            stream,
            text_bytes_max: UNPACKED_BYTES_MAX,
            is_full: false,
        })
    }

    fn content(&self, view: usize) -> Result<Content, TableError> {
        let records = self.stream.get(self.globals.sheets[view].bytes.clone());
        Content::read(
            records.ok_or(TableError::Workbook)?,
            self.globals.was_computed,
        )
    }

    /// `holds`: `None` if the column is not used. Returns `None` if the cell refers to something that the file lacks.
    fn text(&self, found: &Cell, content: &Content, holds: Option<Holds>) -> Option<String> {
        let is_1904 = self.globals.is_1904;
        Some(match found.value {
            Value::Shared(index) => cell(self.globals.strings.get(index)?),
            Value::Own(index) => cell(content.strings.get(index)?),
            Value::Number(number) => {
                let (data, shown) = match self.globals.format(found.style)? {
                    Format::Date { .. } => {
                        let days = ExcelDateTime::new(number, ExcelDateTimeType::DateTime, is_1904);
                        (Data::DateTime(days), None)
                    }
                    Format::Digits(format) if holds == Some(Holds::Text) => {
                        let shown = format.show(number);
                        (
                            Data::Float(number),
                            shown.and_then(|it| value::code(number, &it)),
                        )
                    }
                    Format::Digits(format) if holds == Some(Holds::Quantity) => {
                        (Data::Float(number), format.in_rare_unit(number))
                    }
                    _ => (Data::Float(number), None),
                };
                shown.unwrap_or_else(|| value::typed(&data, is_1904))
            }
            Value::Bool(value) => value::typed(&Data::Bool(value), is_1904),
            Value::Failed => value::FAILED.to_owned(),
            Value::Uncomputed if holds.is_some() => UNCOMPUTED.to_owned(),
            Value::Uncomputed => String::new(),
        })
    }
}

impl Grid for Book {
    fn views(&self) -> Vec<View> {
        let view = |sheet: &globals::Sheet| View {
            sheet: Some(sheet.name.clone()),
            is_hidden: sheet.is_hidden,
        };
        self.globals.sheets.iter().map(view).collect()
    }

    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<(), TableError> {
        let mut content = self.content(view)?;
        self.is_full = content.cells.last().is_some_and(|it| it.row == u16::MAX);
        let mut rows = Rows::new(header, std::mem::take(&mut content.merged), visit);
        let mut text_bytes = 0;
        for cell in &content.cells {
            let holds = header.and_then(|it| it.holds(cell.column.into()));
            let text = self.text(cell, &content, holds);
            let text = text.ok_or(TableError::Workbook)?;
            text_bytes += text.len() as u64;
            if text_bytes > self.text_bytes_max {
                return Err(TableError::Expands);
            }
            let kind = match (cell.value, self.globals.format(cell.style)) {
                (Value::Number(_), Some(Format::Date { hides_day })) => {
                    value::date_kind(&text, *hides_day)
                }
                _ => CellKind::Plain,
            };
            if rows
                .add((cell.row.into(), cell.column.into()), text, kind)
                .is_break()
            {
                return Ok(());
            }
        }
        let _last = rows.end_row();
        Ok(())
    }

    fn hidden_rows(&self, view: usize) -> Result<HiddenRows, TableError> {
        let mut hidden = HiddenRows::default();
        for row in self.content(view)?.hidden {
            hidden.add(row.into(), 1);
        }
        Ok(hidden)
    }

    fn doubt(&self) -> Option<&'static str> {
        self.is_full.then_some(
            "the sheet has all 65,536 rows that .xls can hold: if the original has more, save it as .xlsx",
        )
    }
}
