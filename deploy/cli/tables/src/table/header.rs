//! Finds the row that names the columns.

use super::{
    Cells, Findings, TableError,
    findings::quoted,
    glossary::{Entry, Kind},
    names::{self, Likeness, Names, folded},
    row::NOT_TEXT,
    setting::{Setting, digits},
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
}

/// The row that names the columns.
pub(super) struct Header {
    pub(super) line: u64,
    pub(super) columns: &'static [Column],
    pub(super) cells: Vec<String>,
    /// In the order of `columns`.
    pub(super) used: Vec<UsedColumn>,
}

/// A column of the layout that the header names.
pub(super) struct UsedColumn {
    /// Its index in the layout.
    pub(super) index: usize,
    /// The index of its cells.
    pub(super) place: usize,
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// The unit that its header names.
    pub(super) unit: Option<String>,
    likeness: Likeness,
    /// The [`folded`] texts that name it.
    titles: Vec<String>,
}

/// Looks at rows until one is the header, and remembers why the others are not.
pub(super) struct Search<'a> {
    names: &'a Names<'a>,
    /// The row that lacks the fewest columns, and these.
    closest: Option<(u64, Vec<usize>)>,
    /// The first row that could not be read.
    unreadable: Option<(u64, &'static str)>,
    /// Whether a row has letters that a wrong guess of the encoding may have made.
    has_foreign_letters: bool,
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
        }
    }

    pub(crate) const fn optional(
        names: &'static [&'static str],
        aliases: &'static [&'static str],
    ) -> Self {
        Self::required(names, aliases).required_if(false)
    }

    pub(crate) const fn required_if(self, is_required: bool) -> Self {
        Self {
            is_required,
            ..self
        }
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
            has_foreign_letters: false,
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
        // UTF-16 without a byte order mark is read with zeros between its letters.
        if cells
            .iter()
            .any(|cell| cell.contains([char::REPLACEMENT_CHARACTER, '\0']))
        {
            self.unreadable.get_or_insert((line, NOT_TEXT));
        }
        self.has_foreign_letters |= cells
            .iter()
            .any(|cell| !cell.is_ascii() || cell.contains('\0'));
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
        let saved = self
            .names
            .saved_title(column)
            .filter(|saved| titles.contains(saved));
        let likeness = |title: &String| match (&saved, self.names.likeness(column, title)) {
            (Some(saved), likeness) => {
                (saved == title).then(|| likeness.unwrap_or(Likeness::Given))
            }
            (None, likeness) => likeness,
        };
        let likeness: Vec<_> = titles.iter().map(likeness).collect();
        let best = *likeness.iter().flatten().min()?;
        let places = (0..titles.len()).filter(|place| likeness[*place] == Some(best));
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
        let mut used = Vec::new();
        for (index, found) in found.iter().enumerate() {
            let Some((likeness, places)) = found else {
                continue;
            };
            let (name, place) = (columns[index].name(), places[0]);
            if let Some(&second) = places.get(1) {
                let can_choose = self.names.options.is_some() && titles[place] != titles[second];
                let advice = if can_choose {
                    "choose one with --column"
                } else {
                    "put blocks below each other"
                };
                let (first, second) = (letter(place), letter(second));
                return Err(TableError::Unclear(format!(
                    "line {line} names `{name}` twice, in the columns {first} and {second}: {advice}, or rename one"
                )));
            }
            // `--column` can name the cells of a first holder, who would then be left out, and be remembered as the header.
            let title = &cells[place];
            if name == "id"
                && (digits(title) > HEADER_DIGITS_MAX || self.names.setting.shows_id(title))
            {
                return Err(TableError::NoHeader(format!(
                    "line {line} has an ID, so it is no header: add a line that names the columns"
                )));
            }
            // A header that the user has mapped may name a unit that no product has.
            let unit = |remark| {
                self.names
                    .unit(remark)
                    .or_else(|| names::usual_unit(remark))
            };
            let known = self.names.headers(index).chain([&*titles[place]]);
            used.push(UsedColumn {
                index,
                place,
                name,
                kind: Entry::of(name).kind,
                unit: names::remark(&titles[place])
                    .and_then(unit)
                    .map(str::to_owned),
                likeness: *likeness,
                titles: known.map(str::to_owned).collect(),
            });
        }
        Ok(Header {
            line,
            columns,
            cells: cells.to_vec(),
            used,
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
            if self.has_foreign_letters {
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
        self.kind(index).is_some()
    }

    /// The indices of the columns that have a header and are not read.
    pub(super) fn unread(&self) -> impl Iterator<Item = usize> {
        (0..self.width()).filter(|it| self.is_named(*it) && !self.is_used(*it))
    }

    /// What the cells at this index are. `None`: they are not used.
    pub(super) fn kind(&self, place: usize) -> Option<Kind> {
        Some(self.used.iter().find(|column| column.place == place)?.kind)
    }

    /// The index of the cells of the layout's column with this index. `None`: the table lacks it.
    pub(super) fn place(&self, index: usize) -> Option<usize> {
        Some(self.used.iter().find(|column| column.index == index)?.place)
    }

    /// The columns whose cells the reader uses.
    pub(super) fn read_by(&self, setting: &Setting) -> impl Iterator<Item = &UsedColumn> {
        self.used
            .iter()
            .filter(|column| setting.reads(column.index))
    }

    /// Whether a row has content beyond the last column, as if a separator had shifted its cells.
    pub(super) fn is_exceeded_by(&self, cells: &[String]) -> bool {
        cells.iter().skip(self.width()).any(|cell| !cell.is_empty())
    }

    /// Whether a row names the same columns in the same places, as in files that were joined and in headers of two languages.
    pub(super) fn is_repeated_by(&self, cells: &[String]) -> bool {
        self.used.iter().all(|column| {
            let cell = cells.get(column.place);
            cell.is_some_and(|cell| column.titles.contains(&folded(cell)))
        })
    }

    /// The columns that an option or a translation names, each with its header.
    pub(super) fn renamed(&self) -> impl Iterator<Item = (String, String)> {
        let renamed = self
            .used
            .iter()
            .filter(|column| matches!(column.likeness, Likeness::Given | Likeness::Translation));
        renamed.map(|column| {
            let title = quoted(&self.cells[column.place]);
            (column.name.to_owned(), title.trim_matches('`').to_owned())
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
        for column in &self.used {
            if column.likeness == Likeness::WithRemark {
                let (title, name) = (quoted(&self.cells[column.place]), column.name);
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
