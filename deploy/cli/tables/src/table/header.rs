//! Finds the row that names the columns.

use super::{
    Cells, Findings, TableError,
    findings::quoted,
    names::{self, Likeness, Names, folded},
    setting::digits,
    text::NOT_TEXT,
};

/// The header of the IDs may have a year. With more digits it is an ID, even if that is mistyped.
const HEADER_DIGITS_MAX: usize = 4;

/// A column that a kind of file has.
pub(crate) struct Column {
    /// The English name first. Case, spaces and underscores do not matter.
    pub(crate) names: &'static [&'static str],
    /// Other usual names. They count only if no cell has one of `names`.
    pub(crate) aliases: &'static [&'static str],
    pub(crate) is_required: bool,
    pub(crate) holds: Holds,
}

/// What the cells of a column are, as far as a workbook's formats and merged cells depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Holds {
    /// A format may add to it.
    Text,
    /// A format only decorates it.
    Number,
    /// A number that may be the sum of the rows over which it is merged.
    Quantity,
}

/// The row that names the columns.
pub(super) struct Header {
    pub(super) line: u64,
    pub(super) columns: &'static [Column],
    pub(super) cells: Vec<String>,
    /// For each of `columns`, the index of its cell.
    pub(super) places: Vec<Option<usize>>,
    /// For each of `columns`, how its cell names it.
    likeness: Vec<Option<Likeness>>,
    /// For each of `columns`, the unit that its cell names.
    pub(super) units: Vec<Option<String>>,
    /// The index of each cell that is used, with the [`folded`] texts that name its column.
    titles: Vec<(usize, Vec<String>)>,
}

/// Looks at rows until one is the header, and remembers why the others are not.
pub(super) struct Search<'a> {
    names: &'a Names<'a>,
    /// The row that lacks the fewest columns, and these.
    closest: Option<(u64, Vec<usize>)>,
    /// The first row that could not be read.
    unreadable: Option<(u64, &'static str)>,
}

impl Column {
    pub(crate) const fn required(
        names: &'static [&'static str],
        aliases: &'static [&'static str],
    ) -> Self {
        Self {
            names,
            aliases,
            is_required: true,
            holds: Holds::Text,
        }
    }

    pub(crate) const fn optional(
        names: &'static [&'static str],
        aliases: &'static [&'static str],
    ) -> Self {
        Self {
            names,
            aliases,
            is_required: false,
            holds: Holds::Text,
        }
    }

    pub(crate) const fn required_if(self, is_required: bool) -> Self {
        Self {
            is_required,
            ..self
        }
    }

    pub(crate) const fn holding(self, holds: Holds) -> Self {
        Self { holds, ..self }
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.names[0]
    }
}

impl<'a> Search<'a> {
    pub(super) const fn new(names: &'a Names<'a>) -> Self {
        Self {
            names,
            closest: None,
            unreadable: None,
        }
    }

    /// `None`: the row does not name all required columns.
    pub(super) fn offer(
        &mut self,
        line: u64,
        cells: Cells<'_>,
    ) -> Option<Result<Header, TableError>> {
        let cells = cells.inspect_err(|fault| {
            self.unreadable.get_or_insert((line, fault));
        });
        let cells = cells.ok()?;
        if cells
            .iter()
            .any(|it| it.contains(char::REPLACEMENT_CHARACTER))
        {
            self.unreadable.get_or_insert((line, NOT_TEXT));
        }
        let titles: Vec<_> = cells.iter().map(|cell| folded(cell)).collect();
        let columns = 0..self.names.columns.len();
        let mut found: Vec<_> = columns.map(|it| self.places(it, &titles)).collect();
        let missing: Vec<_> = self.required().filter(|it| found[*it].is_none()).collect();
        if !missing.is_empty() {
            let names_any = found.iter().any(Option::is_some);
            let is_closer = |(_, other): &(u64, Vec<_>)| missing.len() < other.len();
            if names_any && self.closest.as_ref().is_none_or(is_closer) {
                self.closest = Some((line, missing));
            }
            return None;
        }
        // One foreign word in an English header may have another meaning. The survey asks about it if its cells matter.
        let mut translated =
            (0..found.len()).filter(|it| matches!(found[*it], Some((Likeness::Translation, _))));
        if let (Some(only), None) = (translated.next(), translated.next())
            && !self.names.columns[only].is_required
            && self.names.saved_title(only).is_none()
        {
            found[only] = None;
        }
        Some(self.header(line, cells, &titles, &found))
    }

    /// The indices of the cells that name a column best, at least one.
    fn places(&self, column: usize, titles: &[String]) -> Option<(Likeness, Vec<usize>)> {
        if let Some(saved) = self
            .names
            .saved_title(column)
            .filter(|it| titles.contains(it))
        {
            let likeness = self
                .names
                .likeness(column, &saved)
                .unwrap_or(Likeness::Given);
            return Some((
                likeness,
                (0..titles.len())
                    .filter(|it| titles[*it] == saved)
                    .collect(),
            ));
        }
        let likeness: Vec<_> = titles
            .iter()
            .map(|it| self.names.likeness(column, it))
            .collect();
        let best = *likeness.iter().flatten().min()?;
        let places = (0..titles.len()).filter(|it| likeness[*it] == Some(best));
        Some((best, places.collect()))
    }

    /// A column that the user has mapped is required too.
    fn required(&self) -> impl Iterator<Item = usize> {
        let columns = self.names.columns;
        (0..columns.len()).filter(|it| columns[*it].is_required || self.names.given(*it).is_some())
    }

    fn header(
        &self,
        line: u64,
        cells: &[String],
        titles: &[String],
        found: &[Option<(Likeness, Vec<usize>)>],
    ) -> Result<Header, TableError> {
        let columns = self.names.columns;
        let mut places = Vec::new();
        for (column, found) in columns.iter().zip(found) {
            let cells = found.as_ref().map_or(&[][..], |(_, places)| places);
            if let [first, second, ..] = *cells {
                let can_choose = self.names.options.is_some() && titles[first] != titles[second];
                return Err(TableError::NamedTwice {
                    line,
                    name: column.name(),
                    first: letter(first),
                    second: letter(second),
                    advice: if can_choose {
                        "choose one with --column"
                    } else {
                        "put blocks below each other"
                    },
                });
            }
            places.push(cells.first().copied());
        }
        // `--column` can name the cells of a first holder, who would then be left out, and be remembered as the header.
        let id = columns.iter().position(|column| column.name() == "id");
        if let Some(title) = id.and_then(|column| Some(&cells[places[column]?]))
            && (digits(title) > HEADER_DIGITS_MAX || self.names.setting.shows_id(title))
        {
            return Err(TableError::NoHeader(format!(
                "line {line} has an ID, so it is no header: add a line that names the columns"
            )));
        }
        let unit = |place: &Option<usize>| {
            let remark = names::remark(&titles[(*place)?])?;
            // A header that the user has mapped may name a unit that no product has.
            self.names
                .unit(remark)
                .or_else(|| names::usual_unit(remark))
        };
        let used = places.iter().enumerate().filter_map(|(column, place)| {
            let headers = self.names.headers(column).chain([&*titles[(*place)?]]);
            Some(((*place)?, headers.map(str::to_owned).collect()))
        });
        Ok(Header {
            line,
            columns,
            cells: cells.to_vec(),
            likeness: found.iter().map(|it| Some(it.as_ref()?.0)).collect(),
            units: places
                .iter()
                .map(|it| unit(it).map(str::to_owned))
                .collect(),
            titles: used.collect(),
            places,
        })
    }

    /// Why there is no header.
    pub(super) fn failure(&self) -> TableError {
        let required: Vec<_> = self.required().collect();
        let missing = self.closest.as_ref().map_or(&required, |(_, it)| it);
        let listed: Vec<_> = missing.iter().map(|it| self.names.in_words(*it)).collect();
        let listed = listed.join(", ");
        let mut text = match (&self.closest, self.unreadable) {
            (Some((line, _)), Some((other, fault))) if *line == other && fault == NOT_TEXT => {
                format!("the header in line {line} has no column {listed}; {fault}")
            }
            (Some((line, _)), _) => format!("the header in line {line} has no column {listed}"),
            (None, Some((line, fault))) => {
                format!("no line names the columns {listed}; line {line}: {fault}")
            }
            (None, None) => format!("no line at its beginning names the columns {listed}"),
        };
        if let Some(first) = missing.first().filter(|_| self.names.options.is_some()) {
            let name = self.names.columns[*first].name();
            text += &format!("; if a column has another header, add --column \"{name}=HEADER\"");
            if missing.iter().any(|it| {
                self.names.columns[*it].name() == "type" && self.names.given(*it).is_none()
            }) {
                text += "; if the list has no types, add --default-type";
            }
            if self.unreadable.is_some_and(|(_, fault)| fault == NOT_TEXT) {
                text += "; if letters are damaged, add --encoding";
            }
            if self.closest.is_none() {
                text += "; if the cells are not told apart, add --separator";
            }
        }
        TableError::NoHeader(text)
    }
}

impl Header {
    pub(super) const fn width(&self) -> usize {
        self.cells.len()
    }

    pub(super) fn is_named(&self, index: usize) -> bool {
        self.cells.get(index).is_some_and(|cell| !cell.is_empty())
    }

    pub(super) fn is_used(&self, index: usize) -> bool {
        self.places.contains(&Some(index))
    }

    /// The indices of the columns that have a header and are not read.
    pub(super) fn unread(&self) -> impl Iterator<Item = usize> {
        (0..self.width()).filter(|it| self.is_named(*it) && !self.is_used(*it))
    }

    /// What the cells at this index are. `None`: they are not used.
    pub(super) fn holds(&self, index: usize) -> Option<Holds> {
        let column = self.places.iter().position(|it| *it == Some(index))?;
        Some(self.columns[column].holds)
    }

    /// Whether a row names the same columns in the same places, as in files that were joined and in headers of two languages.
    pub(super) fn is_repeated_by(&self, cells: &[String]) -> bool {
        let is_same = |(place, titles): &(usize, Vec<String>)| {
            cells
                .get(*place)
                .is_some_and(|cell| titles.contains(&folded(cell)))
        };
        self.titles.iter().all(is_same)
    }

    /// The columns that an option or a translation names, each with its header.
    pub(super) fn renamed(&self) -> impl Iterator<Item = (String, String)> {
        (0..self.columns.len()).filter_map(|column| {
            let is_renamed = matches!(
                self.likeness[column]?,
                Likeness::Given | Likeness::Translation
            );
            let title = quoted(&self.cells[self.places[column]?]);
            is_renamed.then(|| {
                (
                    self.columns[column].name().to_owned(),
                    title.trim_matches('`').to_owned(),
                )
            })
        })
    }

    /// Notes the columns that are not read, and those whose remark is not.
    pub(super) fn describe(&self, findings: &mut Findings) {
        let unused: Vec<_> = self
            .unread()
            .map(|index| quoted(&self.cells[index]))
            .collect();
        match &unused[..] {
            [] => {}
            [one] => findings.note(|| format!("the column {one} is not read")),
            all => findings.note(|| format!("the columns {} are not read", all.join(", "))),
        }
        for ((column, place), likeness) in self.columns.iter().zip(&self.places).zip(&self.likeness)
        {
            let Some(title) = place.map(|place| &self.cells[place]) else {
                continue;
            };
            if matches!(likeness, Some(Likeness::WithRemark | Likeness::WithUnit)) {
                let (title, name) = (quoted(title), column.name());
                findings.note(|| format!("the column {title} is read as `{name}`"));
            }
        }
    }
}

/// The letters by which spreadsheet programs name the column with this index.
pub(super) fn letter(index: usize) -> String {
    let last = char::from(b'A' + (index % 26) as u8);
    match (index / 26).checked_sub(1) {
        Some(before) => format!("{}{last}", letter(before)),
        None => last.to_string(),
    }
}
