//! The rows of `.xlsx` and `.ods` files. A cell becomes the text that a person would type for its value.

mod size;

use std::ops::ControlFlow;

use calamine::{
    Data, ExcelDateTime, ExcelDateTimeType, Ods, Reader, SheetType, SheetVisible, Xlsx,
};
use jiff::SignedDuration;

use super::{Grid, TableError, View, Visitor, row::cell, source::Input, text::TOO_LONG};
use crate::limits::{ROW_BYTES_MAX, ROW_CELLS_MAX};

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// Opens a zip archive as the workbook that it holds.
pub(super) fn open<'a>(mut input: Input<'a>) -> Result<Box<dyn Grid + 'a>, TableError> {
    let format = size::check(&mut input)?;
    input.rewind()?;
    Ok(match format {
        Format::Xlsx => Box::new(Xlsx::new(input).map_err(unreadable)?),
        Format::Ods => Box::new(Ods::new(input).map_err(unreadable)?),
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Xlsx,
    Ods,
}

/// The library's message is dropped: it may quote a cell.
fn unreadable<E>(_: E) -> TableError {
    TableError::Workbook
}

impl Grid for Xlsx<Input<'_>> {
    fn views(&self) -> Vec<View> {
        sheets(self)
    }

    fn scan(&mut self, view: usize, width: usize, visit: Visitor<'_>) -> Result<(), TableError> {
        let mut rows = Rows::new(width, self.has_1904_epoch(), visit);
        let name = sheet_name(self, view);
        let mut cells = self.worksheet_cells_reader(&name).map_err(unreadable)?;
        while let Some(found) = cells.next_cell().map_err(unreadable)? {
            let value = Data::from(found.get_value().clone());
            if rows.add(found.get_position(), &value).is_break() {
                return Ok(());
            }
        }
        let _last = rows.end_row();
        Ok(())
    }
}

impl Grid for Ods<Input<'_>> {
    fn views(&self) -> Vec<View> {
        sheets(self)
    }

    fn scan(&mut self, view: usize, width: usize, visit: Visitor<'_>) -> Result<(), TableError> {
        let mut rows = Rows::new(width, false, visit);
        let name = sheet_name(self, view);
        let range = self.worksheet_range(&name).map_err(unreadable)?;
        let (top, left) = range.start().unwrap_or_default();
        for (row, column, value) in range.used_cells() {
            let position = (top + row as u32, left + column as u32);
            if rows.add(position, value).is_break() {
                return Ok(());
            }
        }
        let _last = rows.end_row();
        Ok(())
    }
}

/// The sheets that have cells, unlike charts.
fn sheets<'a>(workbook: &impl Reader<Input<'a>>) -> Vec<View> {
    let all = workbook.sheets_metadata().iter();
    all.filter(|sheet| sheet.typ == SheetType::WorkSheet)
        .map(|sheet| View {
            sheet: Some(sheet.name.clone()),
            is_hidden: sheet.visible != SheetVisible::Visible,
        })
        .collect()
}

fn sheet_name<'a>(workbook: &impl Reader<Input<'a>>, view: usize) -> String {
    sheets(workbook).swap_remove(view).sheet.unwrap_or_default()
}

/// Collects cells, which arrive in reading order, into rows.
struct Rows<'a> {
    /// Rows are filled up to this many cells: a workbook does not store empty ones.
    width: usize,
    /// Whether days are counted from 1904, and not from 1900.
    is_1904: bool,
    visit: Visitor<'a>,
    /// From 0.
    row: u32,
    cells: Vec<String>,
    bytes: usize,
}

impl<'a> Rows<'a> {
    fn new(width: usize, is_1904: bool, visit: Visitor<'a>) -> Self {
        Self {
            width,
            is_1904,
            visit,
            row: 0,
            cells: Vec::new(),
            bytes: 0,
        }
    }

    fn add(&mut self, (row, column): (u32, u32), value: &Data) -> ControlFlow<()> {
        if row != self.row {
            self.end_row()?;
            self.row = row;
        }
        let (column, text) = (column as usize, typed(value, self.is_1904));
        if text.is_empty() {
            return ControlFlow::Continue(());
        }
        self.bytes += text.len();
        if column >= ROW_CELLS_MAX {
            self.bytes += ROW_BYTES_MAX;
        }
        if self.bytes <= ROW_BYTES_MAX {
            let width = self.cells.len().max(self.width).max(column + 1);
            self.cells.resize(width, String::new());
            self.cells[column] = text;
        }
        ControlFlow::Continue(())
    }

    fn end_row(&mut self) -> ControlFlow<()> {
        let (line, cells) = (u64::from(self.row) + 1, std::mem::take(&mut self.cells));
        match std::mem::take(&mut self.bytes) {
            0 => ControlFlow::Continue(()),
            1..=ROW_BYTES_MAX => (self.visit)(line, Ok(&cells)),
            _ => (self.visit)(line, Err(TOO_LONG)),
        }
    }
}

fn typed(value: &Data, is_1904: bool) -> String {
    match value {
        Data::String(text) => cell(text),
        Data::DateTime(days) => date_and_time(days.as_f64(), is_1904),
        Data::DurationIso(text) => match text.parse::<SignedDuration>() {
            Ok(duration) => clock(duration.as_secs_f64().round() as i64),
            Err(_) => text.clone(),
        },
        // There are more kinds than [`super::Row`] knows by name.
        Data::Error(_) => "#VALUE!".to_owned(),
        other => other.to_string(),
    }
}

/// Spreadsheet programs store both as days. A time alone is less than one.
fn date_and_time(days: f64, is_1904: bool) -> String {
    let seconds = (days * DAY_SECONDS as f64).round() as i64;
    if seconds < DAY_SECONDS {
        return clock(seconds);
    }
    let whole_days = (seconds / DAY_SECONDS) as f64;
    let date = ExcelDateTime::new(whole_days, ExcelDateTimeType::DateTime, is_1904);
    let (year, month, day, ..) = date.to_ymd_hms_milli();
    match seconds % DAY_SECONDS {
        0 => format!("{year}-{month:02}-{day:02}"),
        seconds => format!("{year}-{month:02}-{day:02} {}", clock(seconds)),
    }
}

fn clock(seconds: i64) -> String {
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    format!("{hour:02}:{minute:02}:{second:02}")
}
