//! Columns that are not read, but may be one that the table lacks, or a better choice for one that it has.
//!
//! Invariant: a header alone raises no question, because earlier releases read such files correctly. A cell must hold something that
//! would change the result if it were read.

use std::ops::RangeInclusive;

use quorate_proto::id_scheme::DefinedScheme;

use super::question::{Question, typed};
use crate::{
    counts, dates,
    dates::Written,
    table::{
        Calendar, DateOrder,
        findings::quoted,
        glossary::{Entry, Kind, OTHER_DATES},
        header::{Header, letter},
        names::{Names, folded},
        plain, usual_unit,
    },
};

/// Cells after which a column without a hint in its header is given up if none has fitted. Parsing every name and address as a
/// date would double the time of an import.
const MISFITS_MAX: u64 = 1000;

/// The largest count of tills that points to such a column.
const SMALL_COUNT_MAX: u32 = 99;

/// The Gregorian years in which two numbers are taken for a month.
const MONTH_YEARS: RangeInclusive<i16> = 2000..=2099;

/// Bytes of the longest hint that is also a part of unrelated words, as `end` is of `amended`.
const SHORT_HINT_BYTES_MAX: usize = 4;

/// What a column such as `expired` or `validity` holds in place of a day, [`folded`].
const NO_DAYS: &str = "0 1 y n yes no true false n/a na null none never permanent valid active";

/// An unread column, and a column of the layout that it may be.
pub(super) struct Suspect {
    /// The index of its cells.
    place: usize,
    pub(super) title: String,
    name: &'static str,
    pub(super) kind: Kind,
    /// The index and the header of the column that is read as `name`. `None`: the table lacks it.
    rival: Option<(usize, String)>,
    hint: Hint,
    filled: u64,
    fitting: u64,
    /// Whether a cell would change the result.
    matters: bool,
    /// Whether a cell would change it if it were a month or a year.
    may_matter: bool,
}

/// How clearly a header points to a column, the clearest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Hint {
    /// Such as `expiry date` or `end`.
    Clear,
    /// Such as `assigned to`.
    Faint,
    None,
}

#[derive(PartialEq)]
enum Fit {
    No,
    /// It could be such a cell, but need not be, or changes nothing.
    Idle,
    /// It would matter as a month or a year, but other numbers look the same. So it counts only if most cells fit.
    Vague,
    Matters,
}

/// All pairs that the header allows and no option has decided, the clearest first.
pub(super) fn suspects(header: &Header, names: &Names<'_>) -> Vec<Suspect> {
    let undecided = header
        .unread()
        .filter(|it| !names.is_taken(&folded(&header.cells[*it])));
    let columns = (0..header.columns.len())
        .filter(|it| names.setting.only_column.is_none_or(|only| only == *it));
    let pairs = undecided.flat_map(|place| columns.clone().map(move |column| (place, column)));
    let mut suspects: Vec<_> = pairs
        .filter_map(|(place, column)| Suspect::new(header, names, place, column))
        .collect();
    suspects.sort_by_key(|it| it.hint);
    suspects
}

/// One for each unread column that should probably be read.
pub(super) fn questions<'a>(suspects: impl Iterator<Item = &'a Suspect>) -> Vec<Question> {
    let mut asked = Vec::new();
    let first = suspects
        .filter(|it| it.matters && it.is_likely() || it.may_matter && it.mostly_fits())
        .filter(|it| {
            let is_new = !asked.contains(&&it.title);
            asked.push(&it.title);
            is_new
        });
    first.map(Suspect::question).collect()
}

impl Suspect {
    fn new(header: &Header, names: &Names<'_>, place: usize, column: usize) -> Option<Self> {
        let (title, name) = (&header.cells[place], header.columns[column].name());
        let (entry, is_named) = (
            Entry::of(name),
            names.likeness(column, &folded(title)).is_some(),
        );
        let rival = header.places[column].map(|it| (it, header.cells[it].clone()));
        let mut choices = names.setting.choices.iter();
        if entry.kind == Kind::Choice && !choices.any(|it| it.column == name && !it.is_default) {
            return None;
        }
        let hint = match &rival {
            Some((_, read)) => {
                let is_chosen = names.is_taken(&folded(read))
                    || names.saved_title(column) == Some(folded(read));
                // Either of two names or addresses will do.
                let is_critical = !matches!(entry.kind, Kind::Text | Kind::Degrees | Kind::Time);
                (is_named && is_critical && !is_chosen).then_some(Hint::None)?
            }
            // A program that depends on the members requires their column.
            None if name == "members" => return None,
            None if name == "own_site" && !names.setting.needs_own_site => return None,
            None if is_named => Hint::Clear,
            None => match hint(title, entry.hints) {
                Hint::None if entry.needs_hint => return None,
                Hint::None if entry.kind.is_day() && hint(title, OTHER_DATES) != Hint::None => {
                    return None;
                }
                found => found,
            },
        };
        Some(Self {
            place,
            title: title.clone(),
            name,
            kind: entry.kind,
            rival,
            hint,
            filled: 0,
            fitting: 0,
            matters: false,
            may_matter: false,
        })
    }

    pub(super) fn add(&mut self, cells: &[String], names: &Names<'_>) {
        let is_given_up =
            self.hint == Hint::None && self.fitting == 0 && self.filled >= MISFITS_MAX;
        let Some(cell) = cells
            .get(self.place)
            .filter(|it| !it.is_empty() && !is_given_up)
        else {
            return;
        };
        let fit = match &self.rival {
            Some((place, _)) => {
                self.fit_beside(cell, cells.get(*place).map_or("", String::as_str), names)
            }
            None => self.fit(cell, names),
        };
        self.filled += 1;
        self.fitting += u64::from(fit != Fit::No);
        self.matters |= fit == Fit::Matters;
        self.may_matter |= fit == Fit::Vague;
    }

    /// Whether it seems to be the missing column, and only today's cells change nothing. A saved dialect must not ignore it unasked.
    pub(super) fn is_dormant(&self) -> bool {
        match self.kind {
            _ if self.rival.is_some() => false,
            Kind::LastDay => self.hint == Hint::Clear,
            Kind::Choice | Kind::Unit => self.fitting > 0 && self.is_likely(),
            _ => false,
        }
    }

    fn is_likely(&self) -> bool {
        self.hint != Hint::None || self.mostly_fits()
    }

    const fn mostly_fits(&self) -> bool {
        self.fitting * 2 >= self.filled
    }

    /// For a column that the table lacks.
    fn fit(&self, cell: &str, names: &Names<'_>) -> Fit {
        let (setting, is_hinted) = (names.setting, self.hint != Hint::None);
        let is_number = || cell.chars().all(char::is_numeric);
        let matters_if = |fits| if fits { Fit::Matters } else { Fit::No };
        match self.kind {
            // A last day that cannot be parsed is still one.
            Kind::LastDay if self.hint == Hint::Clear => {
                let word = folded(cell);
                matters_if(!word.is_empty() && NO_DAYS.split(' ').all(|it| it != word))
            }
            // Postal codes and customer numbers look like day numbers.
            Kind::FirstDay | Kind::LastDay | Kind::PastDay if !is_hinted && is_number() => Fit::No,
            Kind::FirstDay | Kind::LastDay | Kind::PastDay => {
                match Written::parse_day(cell, None, setting.zone.as_ref()) {
                    Err(_) => self.fit_of_month(cell, names),
                    Ok(day) if self.would_limit(&day, names) => Fit::Matters,
                    Ok(_) => Fit::Idle,
                }
            }
            Kind::Time => matters_if(dates::time(cell).is_ok() && !cell.starts_with("0.")),
            Kind::Count | Kind::Amount => {
                let count = counts::quantity(cell.trim_start_matches("till-"));
                matters_if(count.is_some_and(|it| it <= SMALL_COUNT_MAX))
            }
            Kind::Choice => match setting.choice(self.name, cell) {
                Some(choice) if choice.is_default => Fit::Idle,
                Some(_) => Fit::Matters,
                // A product may have a name that the program lacks. An `item` may also be the number of its line.
                None => matters_if(
                    is_hinted
                        && self.name == "product"
                        && !setting.has_named_product
                        && !is_number(),
                ),
            },
            Kind::Unit => {
                let (word, mut known) = (folded(cell), setting.units.iter().map(|(name, _)| name));
                // A single letter may be a grade or a size.
                let usual = usual_unit(&word).filter(|_| is_hinted || cell.len() > 1);
                let is_word = word.starts_with(char::is_alphabetic) && !counts::names_pieces(&word);
                if usual.is_none() && !(self.hint == Hint::Clear && is_word) {
                    Fit::No
                } else if known.any(|it| {
                    word.trim_end_matches('s') == it.trim_end_matches('s')
                        || usual.is_some() && usual_unit(it) == usual
                }) {
                    Fit::Idle
                } else {
                    Fit::Matters
                }
            }
            Kind::Text | Kind::Id | Kind::Degrees => Fit::Matters,
        }
    }

    /// For a cell that is no day. A permit may also end with a month or a year.
    fn fit_of_month(&self, cell: &str, names: &Names<'_>) -> Fit {
        let text = plain(cell);
        let is_year = text.len() == 4 && text.bytes().all(|it| it.is_ascii_digit());
        let written = Written::parse_month(&if is_year {
            format!("{text}-01")
        } else {
            text.clone()
        });
        // `3/1250` is the number of a house.
        let is_near =
            |it: &Written| readings(it, names).any(|day| MONTH_YEARS.contains(&day.year()));
        let Some(month) = written.filter(is_near) else {
            return Fit::No;
        };
        // `12.2045` may be a latitude, `202601` the number of a customer, and `10/12` that of a flat.
        let is_clear = month.year().is_some()
            && !text
                .chars()
                .all(|it| it.is_ascii_digit() || ".,".contains(it))
            && !text.starts_with('-');
        match (self.would_limit(&month, names), is_clear) {
            (_, false) if self.hint == Hint::None => Fit::No,
            (true, true) => Fit::Matters,
            (true, false) => Fit::Vague,
            (false, _) => Fit::Idle,
        }
    }

    /// Whether this day would limit a ration if the column were read.
    fn would_limit(&self, day: &Written, names: &Names<'_>) -> bool {
        (self.hint != Hint::None && self.kind == Kind::LastDay) || is_future(day, names)
    }

    /// For a column that the table has. `read`: its cell in the same row.
    fn fit_beside(&self, cell: &str, read: &str, names: &Names<'_>) -> Fit {
        let own = self.meanings(cell, names);
        if own.is_empty() {
            Fit::No
        } else if self.meanings(read, names).iter().any(|it| own.contains(it)) {
            Fit::Idle
        } else {
            Fit::Matters
        }
    }

    /// The values that a cell may have in this column, each in one spelling.
    fn meanings(&self, cell: &str, names: &Names<'_>) -> Vec<String> {
        let setting = names.setting;
        let only = match self.kind {
            Kind::FirstDay | Kind::LastDay | Kind::PastDay => {
                let written = Written::parse_day(cell, setting.today, setting.zone.as_ref());
                return written
                    .iter()
                    .flat_map(|it| readings(it, names))
                    .map(|it| it.to_string())
                    .collect();
            }
            Kind::Unit => usual_unit(&folded(cell)).map(str::to_owned),
            Kind::Choice => setting.choice(self.name, cell).map(|it| it.id.clone()),
            Kind::Count | Kind::Amount => plain(cell)
                .replace(',', ".")
                .parse::<f64>()
                .ok()
                .map(|it| it.to_string()),
            Kind::Id | Kind::Text | Kind::Degrees | Kind::Time => {
                let fits = setting.is_id.as_ref().is_none_or(|is_id| is_id(cell));
                fits.then(|| DefinedScheme::normalize(&counts::unformatted(cell)).to_string())
            }
        };
        only.into_iter().collect()
    }

    pub(super) fn question(&self) -> Question {
        let (name, shown, own) = (self.name, quoted(&self.title), typed(&self.title));
        let mapped = |header| format!("--column \"{name}={header}\"");
        match &self.rival {
            Some((_, read)) => Question {
                what: format!(
                    "the columns {} and {shown} could both be `{name}`, and they differ",
                    quoted(read)
                ),
                options: vec![mapped(own), mapped(typed(read))],
                remedy: "rename one".to_owned(),
            },
            None => Question {
                what: format!(
                    "there is no column `{name}`, but column {}, {shown}, may be it",
                    letter(self.place)
                ),
                options: vec![mapped(own.clone()), format!("--ignore-column \"{own}\"")],
                remedy: format!("rename it to `{name}`, or remove it"),
            },
        }
    }
}

/// Whether it is after today under every reading. Days of birth and of registration never are.
fn is_future(written: &Written, names: &Names<'_>) -> bool {
    let first = readings(written, names).min();
    first
        .zip(names.setting.today)
        .is_some_and(|(day, today)| day > today)
}

/// The days that it can be under the options.
fn readings(written: &Written, names: &Names<'_>) -> impl Iterator<Item = jiff::civil::Date> {
    let (setting, given) = (names.setting, names.options.and_then(|it| it.date_order));
    let calendar = names.options.and_then(|it| it.calendar).or_else(|| {
        let year = written.year()?;
        setting
            .calendars()
            .chain(Calendar::OTHERS)
            .find(|it| it.has_year(year))
    });
    let orders = DateOrder::ALL
        .into_iter()
        .filter(move |it| given.is_none_or(|given| given == *it));
    orders.filter_map(move |it| written.day(Some(it), calendar, setting.today).ok())
}

/// `hints`: separated by spaces.
fn hint(title: &str, hints: &str) -> Hint {
    let whole = folded(title);
    let words: Vec<_> = title
        .split(|it: char| !it.is_alphanumeric())
        .map(folded)
        .collect();
    let has = |word: &str| words.iter().any(|it| it == word);
    let clarity = |hint: &str| match hint.len() {
        _ if whole == hint => Hint::Clear,
        ..=SHORT_HINT_BYTES_MAX if !has(hint) => Hint::None,
        ..=SHORT_HINT_BYTES_MAX if !has("date") => Hint::Faint,
        _ if whole.contains(hint) => Hint::Clear,
        _ => Hint::None,
    };
    hints
        .split_whitespace()
        .map(clarity)
        .min()
        .unwrap_or(Hint::None)
}
