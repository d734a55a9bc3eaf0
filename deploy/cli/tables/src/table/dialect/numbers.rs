//! The decimal mark of all numbers of a table.
//!
//! Invariant: `1,250` is never taken for a thousand because of a guess: only an option, or a number such as `1,234.5`, makes it one.

use super::evidence::{Evidence, Place, Question};
use crate::{
    counts::is_digits,
    table::{
        DecimalMark::{self, Comma, Point},
        Setting, plain,
    },
};

const MARKS: [DecimalMark; 2] = [Point, Comma];

/// The Arabic marks of decimals and of thousands.
const ARABIC_MARKS: [char; 2] = ['\u{66b}', '\u{66c}'];

/// What the numbers show. Arrays are indexed by [`DecimalMark`].
#[derive(Default)]
pub(super) struct Numbers {
    marks: Evidence<2>,
    /// The first number such as `1,250` that this decimal mark makes a thousand.
    thousand: [Option<Place>; 2],
    /// Whether a number such as `1,234.5` shows that the table separates thousands.
    has_thousands: bool,
}

/// A number under each [`DecimalMark`], with a decimal point and no other mark. Neither: the dialect does not change the cell.
pub(super) fn readings(cell: &str, is_workbook: bool) -> [Option<String>; 2] {
    let text = plain(cell);
    let end = text.find(|letter: char| !letter.is_ascii_digit() && !"., '’".contains(letter));
    let (number, unit) = text.split_at(end.unwrap_or(text.len()));
    let number = number.trim_end();
    let has_exponent = unit.starts_with(['e', 'E']) && unit.contains(char::is_numeric);
    // A workbook's number cells have a point in every country, so that point neither decides nor needs a decision.
    if has_exponent || is_digits(number) || is_workbook && cell.parse::<f64>().is_ok() {
        return [None, None];
    }
    ['.', ','].map(|mark| {
        // `plain` has made the Arabic marks a decimal point and a comma between thousands.
        let mark = if cell.contains(ARABIC_MARKS) {
            '.'
        } else {
            mark
        };
        let (whole, fraction) = number.split_once(mark).unwrap_or((number, "0"));
        let groups: Vec<_> = whole
            .split(|letter: char| !letter.is_ascii_digit())
            .collect();
        let is_number = is_digits(fraction) && (is_digits(whole) || are_thousands(&groups));
        let fraction = fraction.trim_end_matches('0');
        let point = if fraction.is_empty() { "" } else { "." };
        is_number.then(|| [&groups.concat(), point, fraction, unit].concat())
    })
}

/// As in `1,234,567`, or as in India, `12,34,567`.
fn are_thousands(groups: &[&str]) -> bool {
    let [first, middle @ .., last] = groups else {
        return false;
    };
    (1..=3).contains(&first.len())
        && !first.starts_with('0')
        && last.len() == 3
        && middle.iter().all(|group| matches!(group.len(), 2 | 3))
}

impl Numbers {
    pub(super) fn add(&mut self, cell: &str, is_workbook: bool, place: Place) {
        let readings = readings(cell, is_workbook);
        let is_open = self.marks.add(place, &readings);
        let text = plain(cell);
        if is_open {
            let mark = if text.contains(',') { Point } else { Comma };
            self.thousand[mark as usize].get_or_insert(place);
        }
        let is_shown = readings[0].is_some() != readings[1].is_some();
        self.has_thousands |= is_shown && text.matches(['.', ',']).count() > 1;
    }

    /// `None`: each number is read by itself.
    pub(super) fn mark(
        &self,
        given: Option<DecimalMark>,
        has_semicolons: bool,
        setting: &Setting,
    ) -> Result<Option<DecimalMark>, Question> {
        let ask = |(what, marks): (String, Vec<usize>)| {
            let remedy =
                "write all numbers with one decimal mark, and without separators of thousands";
            Question::new(
                what,
                "--decimal-mark",
                marks.into_iter().map(|mark| MARKS[mark]),
                remedy,
            )
        };
        // Three decimals are as on the display of a pump. Spreadsheet programs separate by semicolons where the comma is the mark.
        let is_usual = |mark: usize| {
            let fits_separator = match MARKS[mark] {
                Point => !has_semicolons || setting.decimal_mark() != Some(Comma),
                Comma => has_semicolons,
            };
            setting.has_three_decimals && fits_separator && self.thousand[mark].is_none()
        };
        let marks = self
            .marks
            .settle(given.map(|mark| mark as usize), is_usual, "number");
        let [mark] = marks.map_err(ask)?[..] else {
            return Ok(None);
        };
        match self.thousand[mark].filter(|_| given.is_none() && !self.has_thousands) {
            Some(place) => {
                let what = format!(
                    "{place}: the mark may separate thousands, since other rows have a decimal {}",
                    MARKS[mark]
                );
                Err(ask((what, vec![mark])))
            }
            // A point that only custom has chosen is not saved: it would make a thousand of `1,250` in a later file.
            None if MARKS[mark] == Point && !self.marks.rules_out(Comma as usize) => Ok(given),
            None => Ok(Some(MARKS[mark])),
        }
    }
}
