//! Finds the row that names the columns.

use super::{Cells, Findings, TableError, findings::quoted, row::plain};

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

/// How well a cell names a column, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    Name,
    Alias,
    /// Such as `수량(매)`.
    WithRemark,
}

/// The row that names the columns.
pub(super) struct Header {
    pub(super) line: u64,
    pub(super) columns: &'static [Column],
    pub(super) cells: Vec<String>,
    /// For each of `columns`, the index of its cell.
    pub(super) places: Vec<Option<usize>>,
}

/// Looks at rows until one is the header, and remembers why the others are not.
pub(super) struct Search {
    columns: &'static [Column],
    /// The row that lacks the fewest columns, and these.
    closest: Option<(u64, Vec<&'static Column>)>,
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

    pub(crate) const fn holding(self, holds: Holds) -> Self {
        Self { holds, ..self }
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.names[0]
    }

    /// `title` is [`folded`].
    fn likeness(&self, title: &str) -> Option<Likeness> {
        let is_among = |names: &[&str], title: &str| names.iter().any(|it| folded(it) == title);
        if is_among(self.names, title) {
            return Some(Likeness::Name);
        }
        if is_among(self.aliases, title) {
            return Some(Likeness::Alias);
        }
        let (title, remark) = title.split_once(['(', '['])?;
        let remark = remark.trim_end_matches([')', ']']);
        let keeps_meaning = is_harmless(remark) || self.likeness(remark).is_some();
        self.likeness(title)
            .filter(|_| keeps_meaning)
            .map(|_| Likeness::WithRemark)
    }

    /// The indices of the cells that name it best.
    fn places(&self, titles: &[String]) -> Vec<usize> {
        let likeness: Vec<_> = titles.iter().map(|title| self.likeness(title)).collect();
        let best = likeness.iter().flatten().min();
        let is_best = |index: &usize| best.is_some() && likeness[*index].as_ref() == best;
        (0..titles.len()).filter(is_best).collect()
    }

    /// Such as `` `date` (날짜) ``.
    fn in_words(&self) -> String {
        let mut names = self.names.iter().chain(self.aliases);
        match names.find(|name| !name.is_ascii()) {
            Some(korean) => format!("`{}` ({korean})", self.name()),
            None => format!("`{}`", self.name()),
        }
    }
}

impl Search {
    pub(super) const fn new(columns: &'static [Column]) -> Self {
        Self {
            columns,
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
        let titles: Vec<_> = cells.iter().map(|cell| folded(cell)).collect();
        let places = self.columns.iter().map(|it| (it, it.places(&titles)));
        let places: Vec<_> = places.collect();
        let missing = places
            .iter()
            .filter(|(column, places)| column.is_required && places.is_empty());
        let missing: Vec<_> = missing.map(|(column, _)| *column).collect();
        if !missing.is_empty() {
            let names_any = places.iter().any(|(_, places)| !places.is_empty());
            let is_closer = |(_, other): &(u64, Vec<_>)| missing.len() < other.len();
            if names_any && self.closest.as_ref().is_none_or(is_closer) {
                self.closest = Some((line, missing));
            }
            return None;
        }
        let places = places.iter().map(|(column, places)| match places[..] {
            [first, second, ..] => Err(TableError::NamedTwice {
                line,
                name: column.name(),
                first: letter(first),
                second: letter(second),
            }),
            _ => Ok(places.first().copied()),
        });
        Some(places.collect::<Result<_, _>>().map(|places| Header {
            line,
            columns: self.columns,
            cells: cells.to_vec(),
            places,
        }))
    }

    /// Why there is no header.
    pub(super) fn failure(&self) -> TableError {
        let listed = |columns: Vec<&Column>| {
            let names: Vec<_> = columns.into_iter().map(Column::in_words).collect();
            names.join(", ")
        };
        let required = listed(self.columns.iter().filter(|it| it.is_required).collect());
        TableError::NoHeader(match (&self.closest, self.unreadable) {
            (Some((line, missing)), _) => {
                let missing = listed(missing.clone());
                format!("the header in line {line} has no column {missing}")
            }
            (None, Some((line, fault))) => {
                format!("no line names the columns {required}; line {line}: {fault}")
            }
            (None, None) => format!("no line at its beginning names the columns {required}"),
        })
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

    /// What the cells at this index are. `None`: they are not used.
    pub(super) fn holds(&self, index: usize) -> Option<Holds> {
        let column = self.places.iter().position(|it| *it == Some(index))?;
        Some(self.columns[column].holds)
    }

    /// Whether a row names the same columns in the same places, as in files that were joined.
    pub(super) fn is_repeated_by(&self, cells: &[String]) -> bool {
        let is_same = |place: &usize| {
            let cell = cells.get(*place);
            cell.is_some_and(|cell| folded(cell) == folded(&self.cells[*place]))
        };
        self.places.iter().flatten().all(is_same)
    }

    /// Notes the columns that are not read, and those whose remark is not.
    pub(super) fn describe(&self, findings: &mut Findings) {
        let unused = (0..self.width()).filter(|it| self.is_named(*it) && !self.is_used(*it));
        let unused: Vec<_> = unused.map(|index| quoted(&self.cells[index])).collect();
        match &unused[..] {
            [] => {}
            [one] => findings.note(|| format!("the column {one} is not read")),
            all => findings.note(|| format!("the columns {} are not read", all.join(", "))),
        }
        for (column, place) in self.columns.iter().zip(&self.places) {
            let Some(title) = place.map(|place| &self.cells[place]) else {
                continue;
            };
            if column.likeness(&folded(title)) == Some(Likeness::WithRemark) {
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

/// Whether a [`folded`] remark names only single units or a format. Any other may change what the cells mean, as "boxes" or
/// "returned" do.
fn is_harmless(remark: &str) -> bool {
    const WORDS: [&str; 15] = [
        "매",
        "개",
        "장",
        "ea",
        "pcs",
        "pieces",
        "units",
        "필수",
        "선택",
        "required",
        "optional",
        "wgs84",
        "24시간",
        "도로명",
        "지번",
    ];
    let is_format =
        |letter: char| letter.is_ascii_digit() || "ymdhs/년월일시분초자리".contains(letter);
    let remark = remark.trim_start_matches("단위");
    WORDS.contains(&remark) || remark.chars().all(is_format)
}

/// A name without what people write differently.
fn folded(name: &str) -> String {
    let is_filler = |letter: char| letter.is_whitespace() || "_-.*:#".contains(letter);
    plain(name).to_lowercase().replace(is_filler, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remark_that_may_change_the_meaning_names_no_column() {
        let quantity = Column::required(&["quantity", "수량"], &[]);
        let is_named = |title| quantity.likeness(&folded(title)).is_some();
        for title in [
            "수량(매)",
            "수량 (단위: 개)",
            "수량[quantity]",
            "Quantity (pcs)",
        ] {
            assert!(is_named(title), "{title}");
        }
        for title in ["수량(박스)", "수량(반품)", "수량(10매)", "quantity (boxes)"] {
            assert!(!is_named(title), "{title}");
        }
    }
}
