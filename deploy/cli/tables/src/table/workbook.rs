//! The rows of `.xlsx`, `.xls` and `.ods` files. A cell becomes the text that a person would type for what it shows.
//!
//! The library reads all values. Before that, `inspect` checks the file's size, and notes what the library does not report.
//! Invariant: a cell whose value the file does not have, such as a formula that was never computed, is never read as an empty one.

mod inspect;
mod rows;
#[cfg(test)]
mod tests;
mod value;

use calamine::{Data, DataRef, Ods, Reader as _, SheetType, SheetVisible, Sheets};
use calamine::{Xls, XlsError, XlsOptions, Xlsx, XlsxError};

use self::{
    inspect::{Look, Position, unreadable},
    rows::Rows,
};
use super::{Ending, Grid, Header, TableError, View, Visitor, row::UNCOMPUTED, source::Input};
use crate::limits::XLS_CELLS_MAX;

pub(super) struct Book<'a> {
    values: Sheets<Input<'a>>,
    /// The sheets that have cells, unlike charts.
    sheets: Vec<(View, Look)>,
}

impl<'a> Book<'a> {
    /// Opens a zip archive as the `.xlsx` or `.ods` workbook that it holds.
    pub(super) fn of_archive(mut input: Input<'a>) -> Result<Self, TableError> {
        let (looks, is_ods) = inspect::archive(&mut input)?;
        input.rewind()?;
        let values = if is_ods {
            Sheets::Ods(Ods::new(input).map_err(unreadable)?)
        } else {
            Sheets::Xlsx(Xlsx::new(input).map_err(unreadable)?)
        };
        Ok(Self::new(values, looks))
    }

    /// Opens a compound file as the `.xls` workbook that it holds.
    pub(super) fn of_compound_file(mut input: Input<'a>) -> Result<Self, TableError> {
        let looks = inspect::xls::looks(&mut input)?;
        let mut options = XlsOptions::default();
        options.max_cells = XLS_CELLS_MAX;
        match Xls::new_with_options(input, options) {
            Ok(values) => Ok(Self::new(Sheets::Xls(values), looks)),
            Err(XlsError::CellLimitExceeded { .. }) => Err(TableError::Expands),
            Err(error) => Err(unreadable(error)),
        }
    }

    /// `looks`: one for each sheet, in the order of the workbook.
    fn new(values: Sheets<Input<'a>>, looks: Vec<Look>) -> Self {
        let all = values.sheets_metadata().iter().zip(looks);
        let with_cells = all.filter(|(sheet, _)| sheet.typ == SheetType::WorkSheet);
        let sheets = with_cells.map(|(sheet, mut look)| {
            let view = View {
                sheet: Some(sheet.name.clone()),
                is_hidden: sheet.visible != SheetVisible::Visible,
                hidden_lines: std::mem::take(&mut look.hidden_lines),
                text: None,
            };
            (view, look)
        });
        let sheets = sheets.collect();
        Self { values, sheets }
    }
}

impl Grid for Book<'_> {
    fn views(&self) -> Vec<View> {
        self.sheets.iter().map(|(view, _)| view.clone()).collect()
    }

    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<Ending, TableError> {
        let (view, look) = &self.sheets[view];
        let name = view.sheet.as_deref().unwrap_or_default();
        let (merged, is_1904) = match &mut self.values {
            Sheets::Xlsx(book) => return scan_xlsx(book, name, header, visit).map_err(unreadable),
            Sheets::Xls(book) => {
                let merged = book.merge_cells_by_sheet_name(name).map_err(unreadable)?;
                (merged, book.has_1904_epoch())
            }
            _ => (look.merged.clone(), false),
        };
        let mut range = self.values.worksheet_range(name).map_err(unreadable)?;
        let (top, left) = range.start().unwrap_or_default();
        // A column that is used has a header, so it is within the range.
        for &(row, column) in &look.uncomputed {
            if row >= top && is_used(header, column) {
                range.set_value((row, column), Data::String(UNCOMPUTED.to_owned()));
            }
        }
        let mut rows = Rows::new(header, merged, is_1904, visit);
        let _ended = range.used_cells().try_for_each(|(row, column, value)| {
            let position = (top + row as u32, left + column as u32);
            let format = look.formats.get(&position).map_or("", |code| code);
            rows.add(position, value, format)
        });
        rows.finish();
        let is_xls = matches!(self.values, Sheets::Xls(_));
        let is_full = is_xls
            && range
                .end()
                .is_some_and(|(row, _)| row == u32::from(u16::MAX));
        Ok(if is_full { Ending::Full } else { Ending::Whole })
    }
}

/// Only this format can be read cell by cell, and only here does the library report number formats.
fn scan_xlsx(
    book: &mut Xlsx<Input<'_>>,
    name: &str,
    header: Option<&Header>,
    visit: Visitor<'_>,
) -> Result<Ending, XlsxError> {
    let (mut merged, mut uncomputed) = (Vec::new(), Vec::<Position>::new());
    // The library needs a pass over the sheet for each of these, and the search for the header needs neither.
    if header.is_some() {
        merged = book.merge_cells_by_sheet_name(name)?;
        let mut cells = book.worksheet_cells_reader(name)?;
        while let Some(cell) = cells.next_cell_with_formula_metadata()? {
            let lacks_result = cell.formula.is_some() && cell.value == DataRef::Empty;
            uncomputed.extend((lacks_result && is_used(header, cell.pos.1)).then_some(cell.pos));
        }
    }
    let mut rows = Rows::new(header, merged, book.has_1904_epoch(), visit);
    let mut uncomputed = uncomputed.into_iter().peekable();
    let mut cells = book.worksheet_cells_reader(name)?;
    while let Some((cell, style)) = cells.next_cell_with_style_id()? {
        let value = match uncomputed.next_if_eq(&cell.get_position()) {
            Some(_) => Data::String(UNCOMPUTED.to_owned()),
            None => cell.get_value().clone().into(),
        };
        let style = cells.styles().get(style);
        let format = style.and_then(|style| style.number_format.as_ref());
        let format = format.map_or("", |format| &format.format_code);
        if rows.add(cell.get_position(), &value, format).is_break() {
            break;
        }
    }
    rows.finish();
    Ok(Ending::Whole)
}

fn is_used(header: Option<&Header>, column: u32) -> bool {
    header.is_some_and(|header| header.is_used(column as usize))
}
