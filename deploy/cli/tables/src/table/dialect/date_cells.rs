//! Whether a spreadsheet program has exchanged days and months.
//!
//! One that expects the other order turns `01/07/2026` into a date cell with the wrong day, and leaves `31/12/2026` as text. Both
//! still look as they were typed.

use jiff::civil::Date;

use super::evidence::{Place, Question};
use crate::{
    dates::Written,
    table::{CellKind, DateCells, Findings},
};

/// What the dates of a workbook show, in all columns together.
#[derive(Default)]
pub(super) struct Conversion {
    /// Texts that have only one of the two orders.
    texts: Sample,
    /// Date cells that would be another day in the other order.
    swappable: Sample,
    /// Date cells that cannot come from the other order, because their day is after the twelfth.
    certain: Sample,
}

#[derive(Default)]
struct Sample {
    count: u64,
    first: Option<Place>,
}

/// The date with day and month exchanged, if there is one.
pub(super) fn swapped(day: Date) -> Option<Date> {
    Date::new(day.year(), day.day(), day.month()).ok()
}

impl Conversion {
    /// `kind`: `None` in a text.
    pub(super) fn add(&mut self, written: &Written, kind: Option<&CellKind>, place: Place) {
        let Some(kind) = kind else {
            return;
        };
        let sample = match (kind, written.readings, written.day(None, None, None)) {
            (CellKind::Plain, [dmy, mdy, _], _) if dmy.is_some() != mdy.is_some() => {
                &mut self.texts
            }
            (CellKind::Date, _, Ok(day)) if swapped(day).is_none() => &mut self.certain,
            (CellKind::Date, _, Ok(day)) if swapped(day) != Some(day) => &mut self.swappable,
            _ => return,
        };
        sample.count += 1;
        sample.first.get_or_insert(place);
    }

    /// A file without a day after the twelfth cannot show whether a saved option still holds.
    pub(super) fn note(&self, given: Option<DateCells>, findings: &mut Findings) {
        if let Some(place) = self
            .swappable
            .first
            .filter(|_| given == Some(DateCells::Swapped))
        {
            let proof = if self.texts.count == 0 {
                ", although nothing in this file shows that they were swapped"
            } else {
                ""
            };
            findings.note(|| {
                format!("from {place} on, day and month of the date cells are exchanged{proof}")
            });
        }
    }

    pub(super) fn question(&self, given: Option<DateCells>) -> Option<Question> {
        let (what, options): (_, &[_]) = match given {
            Some(DateCells::Stored) => return None,
            // A saved option must not outlive a change of the export.
            Some(DateCells::Swapped) => {
                let place = self.certain.first?;
                (
                    format!(
                        "{place}: day and month of this date cell cannot have been swapped. If only this cell was corrected, type it as text. If all date cells are right"
                    ),
                    &[DateCells::Stored],
                )
            }
            // In a sound workbook most date cells are certain. In a damaged one, only those that somebody has typed again.
            None if self.certain.count >= self.texts.count.min(self.swappable.count) => {
                return None;
            }
            None => {
                let (cell, text) = (self.swappable.first?, self.texts.first?);
                let what = format!(
                    "{cell} is a date cell and {text} is text, as if a spreadsheet had swapped day and month where it could"
                );
                (what, &[DateCells::Swapped, DateCells::Stored])
            }
        };
        let remedy = "import the original export instead";
        Some(Question::new(what, "--date-cells", options, remedy))
    }
}
