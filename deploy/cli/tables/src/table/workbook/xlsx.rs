//! The sheets of an `.xlsx` file, cell by cell.

mod hidden;

use std::collections::BTreeMap;

use calamine::{Data, DataRef, Reader as _, Xlsx};

use super::{
    date_format,
    digit_format::DigitFormat,
    rows::{Position, Rows},
    sheet_name, sheets, unreadable, value,
};
use crate::table::{
    Grid, HiddenRows, TableError, View, Visitor,
    header::{Header, Holds},
    row::UNCOMPUTED,
    source::Input,
};

pub(super) struct Book<'a> {
    values: Xlsx<Input<'a>>,
    /// By the name of the sheet.
    hidden: BTreeMap<String, HiddenRows>,
    /// By style: its format, and whether that shows a month without a day. All sheets share them, so the first scan sets them.
    formats: Option<Vec<(Option<DigitFormat>, bool)>>,
}

impl<'a> Book<'a> {
    /// Its size must have been checked.
    pub(super) fn open(mut input: Input<'a>) -> Result<Self, TableError> {
        let hidden = hidden::of_sheets(&mut input).ok_or(TableError::Workbook)?;
        input.rewind()?;
        let values = Xlsx::new(input).map_err(unreadable)?;
        let names = values.sheet_names();
        Ok(Self {
            hidden: names.into_iter().zip(hidden).collect(),
            values,
            formats: None,
        })
    }
}

impl Grid for Book<'_> {
    fn views(&self) -> Vec<View> {
        sheets(&self.values)
    }

    fn hidden_rows(&self, view: usize) -> Result<HiddenRows, TableError> {
        let hidden = self.hidden.get(&sheet_name(&self.values, view));
        Ok(hidden.cloned().unwrap_or_default())
    }

    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<(), TableError> {
        let book = &mut self.values;
        let (name, is_1904) = (sheet_name(book, view), book.has_1904_epoch());
        // The library needs a pass over the sheet for each of these.
        let (merged, uncomputed) = match header {
            Some(header) => (
                book.merge_cells_by_sheet_name(&name).map_err(unreadable)?,
                uncomputed(book, &name, header)?,
            ),
            None => Default::default(),
        };
        let mut rows = Rows::new(header, merged, visit);
        let mut uncomputed = uncomputed.into_iter().peekable();
        let mut cells = book.worksheet_cells_reader(&name).map_err(unreadable)?;
        let formats = self.formats.get_or_insert_with(|| {
            let formats = cells.styles().iter().map(|it| it.number_format.as_ref());
            let codes = formats.map(|it| it.map_or("", |it| &it.format_code));
            codes
                .map(|code| (DigitFormat::parse(code), date_format::hides_day(code)))
                .collect()
        });
        let holds = |column, what| header.and_then(|it| it.holds(column as usize)) == Some(what);
        while let Some((cell, style)) = cells.next_cell_with_style_id().map_err(unreadable)? {
            let (position, value) = (cell.get_position(), Data::from(cell.get_value().clone()));
            let shown = match (&value, formats.get(style)) {
                (Data::Float(number), Some((Some(format), _)))
                    if holds(position.1, Holds::Text) =>
                {
                    format
                        .show(*number)
                        .and_then(|it| value::code(*number, &it))
                }
                (Data::Float(number), Some((Some(format), _)))
                    if holds(position.1, Holds::Quantity) =>
                {
                    format.in_rare_unit(*number)
                }
                _ => uncomputed
                    .next_if_eq(&position)
                    .map(|_| UNCOMPUTED.to_owned()),
            };
            let text = shown.unwrap_or_else(|| value::typed(&value, is_1904));
            let kind = value::kind(&value, &text, formats.get(style).is_some_and(|it| it.1));
            if rows.add(position, text, kind).is_break() {
                return Ok(());
            }
        }
        let _last = rows.end_row();
        Ok(())
    }
}

/// The formulas without a stored result in the columns that are used, in reading order.
fn uncomputed(
    workbook: &mut Xlsx<Input<'_>>,
    sheet: &str,
    header: &Header,
) -> Result<Vec<Position>, TableError> {
    let mut cells = workbook.worksheet_cells_reader(sheet).map_err(unreadable)?;
    let mut found = Vec::new();
    while let Some(cell) = cells
        .next_cell_with_formula_metadata()
        .map_err(unreadable)?
    {
        if cell.formula.is_some()
            && cell.value == DataRef::Empty
            && header.is_used(cell.pos.1 as usize)
        {
            found.push(cell.pos);
        }
    }
    Ok(found)
}
