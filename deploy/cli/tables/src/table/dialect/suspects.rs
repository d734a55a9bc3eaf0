//! Columns that are not read, but may be one that the table lacks, or a better choice for one that it has.
//!
//! Invariant: a header alone raises no question. A cell must mean something else than what is read in its place.

use quorate_proto::id_scheme::DefinedScheme;

use super::evidence::Question;
use crate::{
    counts,
    dates::{self, Written},
    table::{
        Calendar, DateOrder,
        findings::{quoted, typed},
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
    /// The cells that could be such cells.
    fitting: u64,
    /// Whether a cell would change the result.
    matters: bool,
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

/// All pairs that the header allows and no option has decided, the clearest first.
pub(super) fn suspects(header: &Header, names: &Names<'_>) -> Vec<Suspect> {
    let mut suspects = Vec::new();
    for place in header
        .unread()
        .filter(|place| !names.is_taken(&folded(&header.cells[*place])))
    {
        let columns = (0..names.columns.len()).filter(|column| names.setting.reads(*column));
        suspects.extend(columns.filter_map(|column| Suspect::new(header, names, place, column)));
    }
    suspects.sort_by_key(|suspect| suspect.hint);
    suspects
}

/// One for each unread column that should probably be read.
pub(super) fn questions(suspects: &[Suspect]) -> Vec<Question> {
    let mut asked = std::collections::HashSet::new();
    let first = suspects
        .iter()
        .filter(|suspect| suspect.matters && suspect.is_likely() && asked.insert(&suspect.title));
    first.map(Suspect::question).collect()
}

impl Suspect {
    fn new(header: &Header, names: &Names<'_>, place: usize, column: usize) -> Option<Self> {
        let (title, name) = (&header.cells[place], names.columns[column].name());
        let (entry, setting) = (Entry::of(name), names.setting);
        let is_named = names.likeness(column, &folded(title)).is_some();
        let rival = header
            .place(column)
            .map(|place| (place, header.cells[place].clone()));
        let mut choices = setting.choices.iter();
        if entry.kind == Kind::Choice
            && !choices.any(|choice| choice.column == name && !choice.is_default)
        {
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
            None if name == "members" || name == "own_site" && !setting.needs_own_site => {
                return None;
            }
            None if is_named => Hint::Clear,
            None => {
                let is_other_date = entry.kind.is_day() && hint(title, OTHER_DATES) != Hint::None;
                let found = hint(title, entry.hints);
                (found != Hint::None || !entry.needs_hint && !is_other_date).then_some(found)?
            }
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
        })
    }

    pub(super) fn add(&mut self, cells: &[String], names: &Names<'_>) {
        let cell = |place: usize| cells.get(place).map_or("", String::as_str);
        let is_given_up =
            self.hint == Hint::None && self.fitting == 0 && self.filled >= MISFITS_MAX;
        if cell(self.place).is_empty() || is_given_up {
            return;
        }
        // `None`: the cell cannot be one of this column.
        let matters = match &self.rival {
            Some((place, _)) => {
                let (own, read) = (
                    self.meanings(cell(self.place), names),
                    self.meanings(cell(*place), names),
                );
                (!own.is_empty()).then(|| own.iter().all(|meaning| !read.contains(meaning)))
            }
            None => self.would_matter(cell(self.place), names),
        };
        self.filled += 1;
        self.fitting += u64::from(matters.is_some());
        self.matters |= matters == Some(true);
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
        self.hint != Hint::None || self.fitting * 2 >= self.filled
    }

    /// Whether a cell says something else than the lack of its column does. `None`: it cannot be one of that column.
    fn would_matter(&self, cell: &str, names: &Names<'_>) -> Option<bool> {
        let (setting, word, is_hinted) = (names.setting, folded(cell), self.hint != Hint::None);
        let is_number = || cell.chars().all(char::is_numeric);
        match self.kind {
            // A last day that cannot be parsed is still one.
            Kind::LastDay if self.hint == Hint::Clear => {
                (!word.is_empty() && NO_DAYS.split(' ').all(|none| none != word)).then_some(true)
            }
            // Postal codes and customer numbers look like day numbers.
            kind if kind.is_day() && !is_hinted && is_number() => None,
            Kind::FirstDay | Kind::LastDay | Kind::PastDay => {
                // `12.2045` may be a latitude, and `10/12` the number of a flat.
                let is_clear = |month: &Written| {
                    is_hinted || month.year().is_some() && !cell.contains(['.', ','])
                };
                let month = || {
                    Written::parse_month(cell)
                        .or_else(|| Written::parse_month(&format!("{cell}-01")))
                };
                let first = match Written::parse_day(cell, None, setting.zone.as_ref()) {
                    Ok(day) => days(day, names).min(),
                    // `3/1250` is the number of a house.
                    Err(_) => Some(
                        days(month().filter(is_clear)?, names)
                            .find(|day| day.year() / 100 == 20)?,
                    ),
                };
                // Days of birth and of registration are never in the future.
                let is_future = first
                    .zip(setting.today)
                    .is_some_and(|(day, today)| day > today);
                Some(is_future || is_hinted && self.kind == Kind::LastDay)
            }
            Kind::Time => (dates::time(cell).is_ok() && !cell.starts_with("0.")).then_some(true),
            Kind::Count | Kind::Amount => (counts::quantity(cell.trim_start_matches("till-"))?
                <= SMALL_COUNT_MAX)
                .then_some(true),
            Kind::Choice => {
                // A product may have a name that the program lacks. An `item` may also be the number of its line.
                let is_product = is_hinted
                    && self.name == "product"
                    && !setting.has_named_product
                    && !is_number();
                let choice = setting.choice(self.name, cell);
                choice
                    .map(|choice| !choice.is_default)
                    .or(is_product.then_some(true))
            }
            Kind::Unit => {
                // A single letter may be a grade or a size.
                let usual = usual_unit(&word).filter(|_| is_hinted || cell.len() > 1);
                let is_word = word.starts_with(char::is_alphabetic) && !counts::names_pieces(&word);
                let is_same = |(name, _): &(String, _)| {
                    word.trim_end_matches('s') == name.trim_end_matches('s')
                        || usual.is_some() && usual_unit(name) == usual
                };
                (usual.is_some() || self.hint == Hint::Clear && is_word)
                    .then(|| !setting.units.iter().any(is_same))
            }
            // The metres of a national grid are of no use.
            Kind::Degrees => (plain(cell)
                .replace(',', ".")
                .trim_end_matches('°')
                .parse::<f64>()
                .ok()?
                .abs()
                <= 180.0)
                .then_some(true),
            Kind::Text | Kind::Id => Some(true),
        }
    }

    /// The values that a cell may have in this column, each in one spelling.
    fn meanings(&self, cell: &str, names: &Names<'_>) -> Vec<String> {
        let setting = names.setting;
        let only = match self.kind {
            Kind::FirstDay | Kind::LastDay | Kind::PastDay => {
                let written = Written::parse_day(cell, setting.today, setting.zone.as_ref());
                let days = written.into_iter().flat_map(|written| days(written, names));
                return days.map(|day| day.to_string()).collect();
            }
            Kind::Unit => usual_unit(&folded(cell)).map(str::to_owned),
            Kind::Choice => setting
                .choice(self.name, cell)
                .map(|choice| choice.id.clone()),
            Kind::Count | Kind::Amount => {
                let number = plain(cell).replace(',', ".").parse::<f64>();
                number.ok().map(|number| number.to_string())
            }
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

/// The days that a date can be under the options.
fn days(written: Written, names: &Names<'_>) -> impl Iterator<Item = jiff::civil::Date> {
    let (setting, given) = (
        names.setting,
        names.options.and_then(|options| options.date_order),
    );
    let calendar = names
        .options
        .and_then(|options| options.calendar)
        .or_else(|| {
            let (year, mut all) = (written.year()?, setting.calendars().chain(Calendar::OTHERS));
            all.find(|calendar| calendar.has_year(year))
        });
    let orders = DateOrder::ALL
        .map(|order| given.or(Some(order)))
        .into_iter();
    orders.filter_map(move |order| written.day(order, calendar, setting.today).ok())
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
