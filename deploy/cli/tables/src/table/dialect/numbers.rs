//! The decimal mark of all numbers of a table.
//!
//! Invariant: `1,250` is never taken for a thousand because of a guess: only an option, or a number such as `1,234.5`, makes it one.

use super::question::{Place, Question};
use crate::table::{
    DecimalMark,
    DecimalMark::{Comma, Point},
    Setting, plain,
};

const ARABIC_DECIMAL: char = '\u{66b}';
const ARABIC_THOUSANDS: char = '\u{66c}';

/// A number that has a mark.
#[derive(Debug)]
pub(super) struct Number {
    /// Without marks.
    digits: String,
    /// How many of them follow the last mark.
    last_group: usize,
    shape: Shape,
    /// What follows the number.
    unit: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    /// `12,5`, or with thousands, `1.234,5`.
    Decimal {
        mark: DecimalMark,
        has_thousands: bool,
    },
    /// `1.234.567`, with the decimal mark that this implies, or `1 234`.
    Whole(Option<DecimalMark>),
    /// `1,250`.
    Open(DecimalMark),
}

/// What the numbers show. Arrays are indexed by [`DecimalMark`].
#[derive(Default)]
pub(super) struct Numbers {
    /// The first number that has this decimal mark for certain.
    shown: [Option<Place>; 2],
    /// Whether one of them separates thousands by the other mark.
    has_thousands: [bool; 2],
    /// The first number with this mark and two readings.
    open: [Option<Place>; 2],
}

impl DecimalMark {
    const fn of(letter: char) -> Option<Self> {
        match letter {
            '.' => Some(Point),
            ',' => Some(Comma),
            _ => None,
        }
    }

    const fn other(self) -> Self {
        match self {
            Point => Comma,
            Comma => Point,
        }
    }
}

impl Number {
    /// `None`: the dialect does not change the cell. A workbook's number cells have a point in every country, so there it decides
    /// nothing and needs no decision.
    pub(super) fn parse(cell: &str, is_workbook: bool) -> Option<Self> {
        if cell.bytes().all(|it| it.is_ascii_digit()) {
            return None;
        }
        let text = plain(cell);
        let end = text.find(|it: char| !it.is_ascii_digit() && !"., '’".contains(it));
        let (number, unit) = text.split_at(end.unwrap_or(text.len()));
        let number = number.trim_end();
        let marks: Vec<_> = number.chars().filter(|it| !it.is_ascii_digit()).collect();
        let groups: Vec<_> = number.split(|it: char| !it.is_ascii_digit()).collect();
        let (last, before) = marks.split_last()?;
        let has_exponent =
            unit.contains(|it: char| it.is_ascii_digit()) && unit.starts_with(['e', 'E']);
        if has_exponent
            || groups.contains(&"")
            || (is_workbook && marks == ['.'] && !cell.contains(ARABIC_DECIMAL))
        {
            return None;
        }
        let is_grouped = |marks: &[char]| {
            marks.iter().all(|it| *it == marks[0]) && are_thousands(&groups[..=marks.len()])
        };
        let shape = match (DecimalMark::of(*last), before) {
            (Some(mark), []) if !is_grouped(&marks) || cell.contains(ARABIC_DECIMAL) => {
                Shape::Decimal {
                    mark,
                    has_thousands: false,
                }
            }
            (Some(mark), []) if !cell.contains(ARABIC_THOUSANDS) => Shape::Open(mark),
            (mark, _) if is_grouped(&marks) => Shape::Whole(mark.map(DecimalMark::other)),
            (Some(mark), [first, ..]) if first != last && is_grouped(before) => Shape::Decimal {
                mark,
                has_thousands: DecimalMark::of(*first).is_some(),
            },
            _ => return None,
        };
        Some(Self {
            digits: groups.concat(),
            last_group: groups.last()?.len(),
            shape,
            unit: unit.to_owned(),
        })
    }

    /// With a decimal point, and no other mark. `None`: it has two readings.
    pub(super) fn canonical(&self, decimal_mark: Option<DecimalMark>) -> Option<String> {
        let has_decimals = match self.shape {
            Shape::Decimal { .. } => true,
            Shape::Whole(_) => false,
            Shape::Open(mark) => mark == decimal_mark?,
        };
        let decimals = if has_decimals { self.last_group } else { 0 };
        let (whole, fraction) = self.digits.split_at(self.digits.len() - decimals);
        let fraction = fraction.trim_end_matches('0');
        let point = if fraction.is_empty() { "" } else { "." };
        Some([whole, point, fraction, &self.unit].concat())
    }
}

/// As in `1,234,567`, or as in India, `12,34,567`.
fn are_thousands(groups: &[&str]) -> bool {
    let [first, middle @ .., last] = groups else {
        return false;
    };
    first.len() <= 3
        && !first.starts_with('0')
        && last.len() == 3
        && middle.iter().all(|it| matches!(it.len(), 2 | 3))
}

impl Numbers {
    pub(super) fn add(&mut self, number: &Number, place: Place) {
        let (mark, has_thousands) = match number.shape {
            Shape::Decimal {
                mark,
                has_thousands,
            } => (mark, has_thousands),
            Shape::Whole(Some(mark)) => (mark, true),
            Shape::Whole(None) => return,
            Shape::Open(mark) => {
                self.open[mark as usize].get_or_insert(place);
                return;
            }
        };
        self.shown[mark as usize].get_or_insert(place);
        self.has_thousands[mark as usize] |= has_thousands;
    }

    /// `None`: each number is read by itself.
    pub(super) fn mark(
        &self,
        given: Option<DecimalMark>,
        has_semicolons: bool,
        setting: &Setting,
    ) -> Result<Option<DecimalMark>, Question> {
        let shown = match self.shown {
            [Some(place), None] => Some((Point, place)),
            [None, Some(place)] => Some((Comma, place)),
            _ => None,
        };
        let Some(open) = self.open.into_iter().flatten().min_by_key(|it| it.line) else {
            return Ok(given.or(shown.map(|(mark, _)| mark)));
        };
        let is_only_open = |mark: DecimalMark| self.open[mark.other() as usize].is_none();
        let is_bare = self.shown.iter().all(Option::is_none) && setting.has_three_decimals;
        // Spreadsheet programs separate by semicolons where the comma is the decimal mark.
        let expects_comma = has_semicolons && setting.decimal_mark() == Some(Comma);
        match (given, shown) {
            // A saved option must not outlive a change of the export.
            (Some(given), Some((mark, place))) if given != mark => Err(ask(
                format!("{place}: the number has no decimal {given}"),
                &[mark],
            )),
            (Some(given), _) => Ok(Some(given)),
            (None, Some((mark, _))) if is_only_open(mark) || self.has_thousands[mark as usize] => {
                Ok(Some(mark))
            }
            (None, None) if is_bare && is_only_open(Comma) && has_semicolons => Ok(Some(Comma)),
            // As on the display of a pump.
            (None, None) if is_bare && is_only_open(Point) && !expects_comma => Ok(None),
            (None, Some((mark, _))) => {
                let open = self.open[mark.other() as usize].unwrap_or(open);
                let what = format!(
                    "{open}: the {} may separate thousands, since other rows have a decimal {mark}",
                    mark.other()
                );
                Err(ask(what, &[mark]))
            }
            (None, None) => {
                let what = format!(
                    "{open}: the mark in the number may stand before decimals or separate thousands"
                );
                Err(ask(what, &[Point, Comma]))
            }
        }
    }
}

fn ask(what: String, marks: &[DecimalMark]) -> Question {
    Question {
        what,
        options: marks
            .iter()
            .map(|it| format!("--decimal-mark {it}"))
            .collect(),
        remedy: "write all numbers with one decimal mark, and without separators of thousands"
            .to_owned(),
    }
}
