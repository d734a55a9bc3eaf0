//! Columns with an unknown header that may be a column which the table lacks.
//!
//! Invariant: a header alone raises no question. A cell must hold something that would change the result if it were read.

use super::question::Question;
use crate::{
    counts, dates,
    dates::Written,
    table::{
        Calendar, DateOrder, Setting,
        findings::quoted,
        glossary::{Entry, Kind, OTHER_DATES},
        header::{Header, letter},
        names::{Names, folded},
    },
};

/// Cells after which a column without a hint in its header is given up if none has fitted. Parsing every name and address as a
/// date would double the time of an import.
const MISFITS_MAX: u64 = 1000;

/// The largest count of members or tills that points to such a column.
const SMALL_COUNT_MAX: u32 = 99;

/// An unknown column, and a missing one that it may be.
pub(super) struct Suspect {
    /// The index of its cells.
    place: usize,
    title: String,
    missing: &'static str,
    pub(super) kind: Kind,
    is_hinted: bool,
    filled: u64,
    fitting: u64,
    /// Whether a cell would change the result.
    matters: bool,
}

enum Fit {
    No,
    /// It could be such a cell, but need not be, or means the same as no cell.
    Idle,
    Matters,
}

/// All pairs that the header allows, those with a hint first.
pub(super) fn suspects(header: &Header, names: &Names<'_>) -> Vec<Suspect> {
    let mut suspects = Vec::new();
    let missing = (0..header.columns.len()).filter(|it| header.places[*it].is_none());
    for column in missing {
        let missing = header.columns[column].name();
        let entry = Entry::of(missing);
        let mut choices = names.setting.choices.iter();
        if entry.kind == Kind::Choice && !choices.any(|it| it.column == missing && !it.is_default) {
            continue;
        }
        for place in (0..header.width()).filter(|it| header.is_named(*it) && !header.is_used(*it)) {
            let title = &header.cells[place];
            let is_translation = names.likeness(column, &folded(title)).is_some();
            let is_other_date = entry.kind.is_day() && has_hint(title, OTHER_DATES);
            let is_hinted = is_translation || (has_hint(title, entry.hints) && !is_other_date);
            if (is_hinted || !(entry.needs_hint || is_other_date))
                && !names.is_taken(&folded(title))
            {
                suspects.push(Suspect {
                    place,
                    title: title.clone(),
                    missing,
                    kind: entry.kind,
                    is_hinted,
                    filled: 0,
                    fitting: 0,
                    matters: false,
                });
            }
        }
    }
    suspects.sort_by_key(|it| !it.is_hinted);
    suspects
}

/// One for each unknown column that is probably a missing one.
pub(super) fn questions<'a>(suspects: impl Iterator<Item = &'a Suspect>) -> Vec<Question> {
    let mut asked = Vec::new();
    let likely = suspects.filter(|it| it.matters && (it.is_hinted || it.fitting * 2 >= it.filled));
    let first = likely.filter(|it| {
        let is_new = !asked.contains(&&it.title);
        asked.push(&it.title);
        is_new
    });
    first.map(Suspect::question).collect()
}

impl Suspect {
    pub(super) fn add(&mut self, cells: &[String], setting: &Setting) {
        let is_given_up = !self.is_hinted && self.fitting == 0 && self.filled >= MISFITS_MAX;
        let Some(cell) = cells
            .get(self.place)
            .filter(|it| !it.is_empty() && !is_given_up)
        else {
            return;
        };
        let fit = self.fit(cell, setting);
        self.filled += 1;
        self.fitting += u64::from(!matches!(fit, Fit::No));
        self.matters |= matches!(fit, Fit::Matters);
    }

    fn fit(&self, cell: &str, setting: &Setting) -> Fit {
        let is_number = || cell.chars().all(char::is_numeric);
        let matters_if = |fits| if fits { Fit::Matters } else { Fit::No };
        match self.kind {
            Kind::FirstDay | Kind::LastDay | Kind::PastDay => {
                // Postal codes and customer numbers look like day numbers.
                if !self.is_hinted && is_number() {
                    return Fit::No;
                }
                let Ok(written) = Written::parse(cell, None) else {
                    return Fit::No;
                };
                // Days of birth and of registration are never in the future.
                if (self.is_hinted && self.kind == Kind::LastDay)
                    || may_be_future(&written, setting)
                {
                    Fit::Matters
                } else {
                    Fit::Idle
                }
            }
            Kind::Time => matters_if(dates::time(cell).is_ok() && !cell.starts_with("0.")),
            Kind::Count | Kind::Amount => {
                let count = counts::quantity(cell.trim_start_matches("till-"));
                matters_if(count.is_some_and(|it| it <= SMALL_COUNT_MAX))
            }
            Kind::Choice => {
                let name = folded(cell);
                let mut choices = setting.choices.iter();
                match choices.find(|it| it.column == self.missing && it.name == name) {
                    Some(choice) if choice.is_default => Fit::Idle,
                    Some(_) => Fit::Matters,
                    // A product may have a name that the program lacks. An `item` may also be the number of its line.
                    None => matters_if(
                        self.is_hinted
                            && self.missing == "product"
                            && !setting.has_named_product
                            && !is_number(),
                    ),
                }
            }
            Kind::Text | Kind::Degrees => Fit::Matters,
        }
    }

    fn question(&self) -> Question {
        let (missing, shown, letter) = (self.missing, quoted(&self.title), letter(self.place));
        let typed = shown.strip_prefix('`').and_then(|it| it.strip_suffix('`'));
        // A header that was shortened, or that a shell would change, must be typed by the user.
        let is_whole = |it: &&str| {
            folded(it) == folded(&self.title) && !it.contains(['"', '$', '`', '\\', '!'])
        };
        let typed = typed.filter(is_whole).unwrap_or("HEADER");
        Question {
            what: format!(
                "there is no column `{missing}`, but column {letter}, {shown}, seems to be it"
            ),
            options: vec![
                format!("--column \"{missing}={typed}\""),
                format!("--ignore-column \"{typed}\""),
            ],
            remedy: format!("rename it to `{missing}`, or remove it"),
        }
    }
}

/// Whether it is after today under any order and calendar that fit.
fn may_be_future(written: &Written, setting: &Setting) -> bool {
    let Some(today) = setting.today else {
        return false;
    };
    let calendar = written.year().and_then(|year| {
        let mut calendars = setting.calendars().chain(Calendar::OTHERS);
        calendars.find(|it| it.has_year(year))
    });
    let mut days = DateOrder::ALL
        .iter()
        .map(|it| written.day(Some(*it), calendar, Some(today)));
    days.any(|day| day.is_ok_and(|day| day > today))
}

/// A short Latin hint must be a whole word of the title: `end` is not in `amended`.
fn has_hint(title: &str, hints: &str) -> bool {
    let whole = folded(title);
    let words: Vec<_> = title
        .split(|it: char| !it.is_alphanumeric())
        .map(folded)
        .collect();
    hints.split_whitespace().any(|hint| {
        if hint.len() <= 4 {
            whole == hint || words.iter().any(|word| word == hint)
        } else {
            whole.contains(hint)
        }
    })
}
