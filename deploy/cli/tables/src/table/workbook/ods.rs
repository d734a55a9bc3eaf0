//! The sheets of an `.ods` file. The library has their values, and a pass of our own adds what the cells show.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
};

use calamine::{Data, Dimensions, Ods, Reader as _};
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::{
    ODS_CONTENT, repetitions,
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
    values: Ods<Input<'a>>,
    /// One for each sheet.
    looks: Vec<Look>,
}

/// How a sheet differs from its values.
#[derive(Default)]
struct Look {
    merged: Vec<Dimensions>,
    hidden: HiddenRows,
    /// The cells that show a code, or have a formula without a result.
    texts: Vec<(Dimensions, String)>,
    /// The date cells that show no day, by their first position.
    months: BTreeMap<Position, Dimensions>,
}

/// A cell whose end has not been read yet.
struct OpenCell {
    /// All its repetitions.
    place: Dimensions,
    number: Option<f64>,
    is_uncomputed: bool,
    is_date: bool,
    /// Its last paragraph: those of a comment come first.
    shown: String,
}

impl<'a> Book<'a> {
    /// Its size must have been checked.
    pub(super) fn open(mut input: Input<'a>) -> Result<Self, TableError> {
        let looks = {
            let mut archive = ZipArchive::new(&mut input).map_err(unreadable)?;
            looks(BufReader::new(
                archive.by_name(ODS_CONTENT).map_err(unreadable)?,
            ))?
        };
        input.rewind()?;
        let values = Ods::new(input).map_err(unreadable)?;
        Ok(Self { values, looks })
    }
}

impl Grid for Book<'_> {
    fn views(&self) -> Vec<View> {
        sheets(&self.values)
    }

    fn hidden_rows(&self, view: usize) -> Result<HiddenRows, TableError> {
        let look = self.looks.get(view).ok_or(TableError::Workbook)?;
        Ok(look.hidden.clone())
    }

    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<(), TableError> {
        let look = self.looks.get(view).ok_or(TableError::Workbook)?;
        let name = sheet_name(&self.values, view);
        let mut range = self.values.worksheet_range(&name).map_err(unreadable)?;
        let (top, left) = range.start().unwrap_or_default();
        for (Dimensions { start, end }, text) in &look.texts {
            let is_wanted = |column: &u32| {
                let holds = header.and_then(|it| it.holds(*column as usize));
                let is_for = if value::rare_unit(text).is_some() {
                    Holds::Quantity
                } else {
                    Holds::Text
                };
                holds.is_some_and(|it| it == is_for || text == UNCOMPUTED)
            };
            for column in (start.1..=end.1).filter(is_wanted) {
                for row in start.0.max(top)..=end.0 {
                    range.set_value((row, column), Data::String(text.clone()));
                }
            }
        }
        let mut rows = Rows::new(header, look.merged.clone(), visit);
        for (row, column, value) in range.used_cells() {
            let position = (top + row as u32, left + column as u32);
            let text = value::typed(value, false);
            let kind = value::kind(value, &text, look.hides_day(position));
            if rows.add(position, text, kind).is_break() {
                return Ok(());
            }
        }
        let _last = rows.end_row();
        Ok(())
    }
}

fn looks(content: impl BufRead) -> Result<Vec<Look>, TableError> {
    let mut xml = quick_xml::Reader::from_reader(content);
    xml.config_mut().check_end_names = false;
    xml.config_mut().expand_empty_elements = true;
    let (mut looks, mut look, mut buffer) = (Vec::new(), Look::default(), Vec::new());
    let (mut next, mut row_count): (Position, u32) = ((0, 0), 0);
    let mut cell: Option<OpenCell> = None;
    loop {
        buffer.clear();
        match xml.read_event_into(&mut buffer).map_err(unreadable)? {
            Event::Start(element) => match (element.name().as_ref(), &mut cell) {
                ("table:table", _) => (next, row_count) = ((0, 0), 0),
                ("table:table-row", _) => {
                    next = (next.0.saturating_add(row_count), 0);
                    row_count = repetitions(&element, "table:number-rows-repeated");
                    let visibility = element.try_get_attribute("table:visibility");
                    if visibility
                        .ok()
                        .flatten()
                        .is_some_and(|it| it.value != "visible")
                    {
                        look.hidden.add(next.0, row_count);
                    }
                }
                ("table:table-cell" | "table:covered-table-cell", _) => {
                    let count = repetitions(&element, "table:number-columns-repeated");
                    let height = repetitions(&element, "table:number-rows-spanned");
                    look.merged
                        .extend((height > 1).then(|| block(next, height, 1)));
                    cell = Some(OpenCell::new(&element, block(next, row_count, count)));
                    next.1 = next.1.saturating_add(count);
                }
                ("text:p", Some(cell)) => {
                    cell.is_uncomputed = false;
                    cell.shown.clear();
                }
                _ => {}
            },
            Event::Text(text) => {
                if let Some(cell) = cell.as_mut().filter(|it| it.number.is_some() || it.is_date) {
                    cell.shown += &text;
                }
            }
            Event::End(element) => match element.name().as_ref() {
                "table:table" => looks.push(std::mem::take(&mut look)),
                "table:table-cell" | "table:covered-table-cell" => {
                    let month = cell.as_ref().filter(|it| it.hides_day());
                    look.months
                        .extend(month.map(|it| (it.place.start, it.place)));
                    look.texts.extend(cell.take().and_then(OpenCell::end))
                }
                _ => {}
            },
            Event::Eof => return Ok(looks),
            _ => {}
        }
    }
}

impl Look {
    fn hides_day(&self, (row, column): Position) -> bool {
        // The cells of a repeated row all begin in its first repetition.
        let last = |row, column| {
            self.months
                .range(..=(row, column))
                .next_back()
                .map(|(_, it)| it)
        };
        let block = last(row, u32::MAX).and_then(|it| last(it.start.0, column));
        block.is_some_and(|it| it.contains(row, column))
    }
}

impl OpenCell {
    fn new(element: &BytesStart<'_>, place: Dimensions) -> Self {
        let (mut number, mut has_formula, mut has_value) = (None, false, false);
        for attribute in element.attributes().with_checks(false).flatten() {
            match attribute.key.as_ref() {
                "table:formula" => has_formula = true,
                "office:value" => number = attribute.value.parse().ok(),
                name => has_value |= name.ends_with("-value"),
            }
        }
        Self {
            place,
            number,
            is_uncomputed: has_formula && !has_value && number.is_none(),
            is_date: has_value
                && matches!(element.try_get_attribute("office:date-value"), Ok(Some(_))),
            shown: String::new(),
        }
    }

    /// Whether it is a date that is shown as `Mar-26` or `03/2026`: with two parts, of which one is too large for a first day or a month.
    fn hides_day(&self) -> bool {
        let parts = || {
            self.shown
                .split(|it: char| !it.is_alphanumeric())
                .filter(|it| !it.is_empty())
        };
        self.is_date
            && parts().count() == 2
            && parts().any(|it| it.parse::<u16>().is_ok_and(|year| year > 12))
    }

    fn end(self) -> Option<(Dimensions, String)> {
        let code = self.number.and_then(|it| {
            value::code(it, &self.shown).or_else(|| value::in_rare_unit(it, &self.shown))
        });
        let text = code.or_else(|| self.is_uncomputed.then(|| UNCOMPUTED.to_owned()));
        Some((self.place, text?))
    }
}

/// So many rows and columns from `start` on, and at least one cell.
fn block(start: Position, rows: u32, columns: u32) -> Dimensions {
    let last = |first: u32, count: u32| first.saturating_add(count.saturating_sub(1));
    Dimensions::new(start, (last(start.0, rows), last(start.1, columns)))
}
