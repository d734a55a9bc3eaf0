//! Which column a cell of a header names.

use super::{
    Column, DateOrder, Layout, SavedHeader, Setting, TableError, TableOptions,
    findings::quoted,
    glossary::{Entry, Kind, UNITS},
    row::plain,
};

/// The headers by which the columns of one table are known.
pub(super) struct Names<'a> {
    /// See [`Layout::name`].
    pub(super) table: &'static str,
    /// The header of the dialect, if that was saved from this kind of table.
    pub(super) saved: Option<&'a SavedHeader>,
    pub(super) columns: &'static [Column],
    pub(super) setting: &'a Setting,
    /// `None`: the user cannot give any.
    pub(super) options: Option<&'a TableOptions>,
    /// For each of `columns`, its [`folded`] headers.
    known: Vec<Vec<(String, Likeness)>>,
    /// The [`folded`] headers that the user has mapped or wants ignored.
    taken: Vec<String>,
}

/// How well a cell names a column, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Likeness {
    /// The user has said so.
    Given,
    Name,
    Alias,
    /// Such as `수량(매)` or `quantity (L)`.
    WithRemark,
    /// With or without a remark.
    Translation,
}

impl<'a> Names<'a> {
    pub(super) fn new(
        &Layout {
            name: table,
            columns,
            ..
        }: &Layout,
        setting: &'a Setting,
        options: Option<&'a TableOptions>,
    ) -> Result<Self, TableError> {
        let given = || options.into_iter().flat_map(|it| &it.columns);
        if let Some((name, _)) =
            given().find(|(name, _)| columns.iter().all(|it| it.name() != *name))
        {
            let all: Vec<_> = columns.iter().map(Column::name).collect();
            let (name, all) = (quoted(name), all.join(", "));
            return Err(TableError::Options(format!(
                "--column names {name}, but this table has the columns {all}"
            )));
        }
        let ignored = options.into_iter().flat_map(|it| &it.ignore_columns);
        let mut taken = Vec::new();
        for header in given().map(|(_, header)| header) {
            if taken.contains(&folded(header))
                || ignored.clone().any(|it| folded(it) == folded(header))
            {
                let header = quoted(header);
                return Err(TableError::Options(format!(
                    "--column and --ignore-column name the header {header} twice"
                )));
            }
            taken.push(folded(header));
        }
        let saved = options
            .and_then(|it| it.header.as_ref())
            .filter(|it| it.table == table);
        let ignored = ignored.chain(saved.into_iter().flat_map(|it| &it.ignored));
        taken.extend(ignored.map(|it| folded(it)));
        let known = columns.iter().map(|column| {
            if let Some((_, header)) = given().find(|(name, _)| *name == column.name()) {
                return vec![(folded(header), Likeness::Given)];
            }
            usual_headers(column).collect()
        });
        Ok(Self {
            table,
            saved,
            columns,
            setting,
            options,
            known: known.collect(),
            taken,
        })
    }

    /// Lets a sheet that lacks a mapped header have a usual one instead.
    pub(super) fn keep_usual_headers(&mut self) {
        for (index, column) in self.columns.iter().enumerate() {
            if self.given(index).is_some() {
                let free = usual_headers(column).filter(|(name, _)| !self.taken.contains(name));
                self.known[index].extend(free);
            }
        }
    }

    /// The header that the user has given a column.
    pub(super) fn given(&self, column: usize) -> Option<&'a str> {
        let header = self.options?.columns.get(self.columns[column].name());
        header.map(String::as_str)
    }

    /// The [`folded`] header that the saved dialect has for a column, unless an option says otherwise.
    pub(super) fn saved_title(&self, column: usize) -> Option<String> {
        let title = folded(self.saved?.read.get(self.columns[column].name())?);
        (self.given(column).is_none() && !self.is_taken(&title)).then_some(title)
    }

    /// Whether the user has mapped this [`folded`] title, or wants it ignored.
    pub(super) fn is_taken(&self, title: &str) -> bool {
        self.taken.iter().any(|it| it == title)
    }

    /// The [`folded`] headers of a column.
    pub(super) fn headers(&self, column: usize) -> impl Iterator<Item = &str> {
        self.known[column].iter().map(|(name, _)| &**name)
    }

    /// `title` is [`folded`].
    pub(super) fn likeness(&self, column: usize, title: &str) -> Option<Likeness> {
        let exact = |title: &str| {
            let found = self.known[column].iter().find(|(name, _)| name == title);
            found.map(|(_, likeness)| *likeness)
        };
        if self.given(column).is_some() {
            return exact(title);
        }
        if self.is_taken(title) {
            return None;
        }
        exact(title).or_else(|| {
            let (title, remark) = title.split_once(['(', '['])?;
            let (likeness, remark) = (exact(title)?, remark.trim_end_matches([')', ']']));
            let kind = Entry::of(self.columns[column].name()).kind;
            let is_format = kind.is_day() && date_order(remark).is_some();
            let mut words = remark.split(['/', ',']);
            let is_unit = kind == Kind::Amount && words.all(|word| self.unit(word).is_some());
            let is_known = is_harmless(remark) || is_format || is_unit || exact(remark).is_some();
            is_known.then(|| likeness.max(Likeness::WithRemark))
        })
    }

    /// The unit of a product that a [`folded`] word names.
    pub(super) fn unit(&self, word: &str) -> Option<&'a str> {
        let usual = usual_unit(word);
        let is_it = |name: &str| name == word || usual == Some(name);
        let found = self.setting.units.iter().find(|(name, _)| is_it(name));
        found.map(|(_, unit)| &**unit)
    }

    /// Such as `` `date` (fecha) ``, in the language of the place.
    pub(super) fn in_words(&self, column: usize) -> String {
        let name = self.columns[column].name();
        if let Some(header) = self.given(column) {
            return format!("{}, which --column gives for `{name}`", quoted(header));
        }
        let Column { names, aliases, .. } = self.columns[column];
        let is_hangul = |name: &&str| name.starts_with(|it| ('가'..='힣').contains(&it));
        let translated = self.setting.language().and_then(|language| {
            let own = names.iter().chain(aliases).copied().find(is_hangul);
            own.filter(|_| language == "ko")
                .or(Entry::of(name).header_in(language))
        });
        match translated {
            Some(word) => format!("`{name}` ({word})"),
            None => format!("`{name}`"),
        }
    }
}

/// The [`folded`] headers that name a column without an option.
fn usual_headers(column: &Column) -> impl Iterator<Item = (String, Likeness)> {
    let names = column.names.iter().map(|it| (*it, Likeness::Name));
    let aliases = column.aliases.iter().map(|it| (*it, Likeness::Alias));
    let translations = Entry::of(column.name()).headers();
    let all = names
        .chain(aliases)
        .chain(translations.map(|it| (it, Likeness::Translation)));
    all.map(|(name, likeness)| (folded(name), likeness))
}

/// A name without what people write differently.
pub(crate) fn folded(name: &str) -> String {
    // Lists, not strings: a string is slow to search for a letter outside ASCII.
    const ACCENTS: [(&[char], char); 6] = [
        (&['á', 'à', 'â', 'ä'], 'a'),
        (&['é', 'è', 'ê', 'ë'], 'e'),
        (&['í', 'î', 'ï', 'ì'], 'i'),
        (&['ó', 'ô', 'ö', 'ò'], 'o'),
        (&['ú', 'ù', 'û', 'ü'], 'u'),
        (&['’'], '\''),
    ];
    const FILLERS: [char; 8] = ['_', '-', '.', '*', ':', '#', '\u{200c}', '\u{200d}'];
    let is_filler = |letter: char| letter.is_whitespace() || FILLERS.contains(&letter);
    let bare = |letter: char| {
        let mut accents = ACCENTS.iter().filter(|_| !letter.is_ascii());
        let found = accents.find(|(letters, _)| letters.contains(&letter));
        found.map_or(letter, |(_, bare)| *bare)
    };
    let name = plain(name).to_lowercase();
    name.chars()
        .filter(|it| !is_filler(*it))
        .map(bare)
        .collect()
}

/// The unit that a [`folded`] word stands for, whether or not a product has it.
pub(crate) fn usual_unit(word: &str) -> Option<&'static str> {
    let names_it =
        |(unit, words): &&(&str, &str)| *unit == word || words.split('|').any(|it| it == word);
    UNITS.iter().find(names_it).map(|(unit, _)| *unit)
}

/// What stands in brackets in a [`folded`] title.
pub(super) fn remark(title: &str) -> Option<&str> {
    let (_, remark) = title.split_once(['(', '['])?;
    Some(remark.trim_end_matches([')', ']']))
}

/// The order that a [`folded`] remark such as `dd/mm/yyyy`, `ttmmjjjj` or `jj/mm/aaaa` shows.
pub(super) fn date_order(remark: &str) -> Option<DateOrder> {
    let mut letters: Vec<_> = remark.chars().filter(|it| *it != '/').collect();
    letters.dedup();
    match letters[..] {
        ['d', 'm', 'y' | 'a'] | ['t', 'm', 'j'] | ['j', 'm', 'a'] | ['д', 'м', 'г'] => {
            Some(DateOrder::Dmy)
        }
        ['m', 'd', 'y' | 'a'] => Some(DateOrder::Mdy),
        ['y' | 'a', 'm', 'd'] | ['j', 'm', 't'] | ['a', 'm', 'j'] => Some(DateOrder::Ymd),
        _ => None,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remark_that_may_change_the_meaning_names_no_column() {
        const COLUMNS: &[Column] = &[Column::required(&["quantity", "수량"], &[])];
        let layout = Layout {
            name: "test",
            columns: COLUMNS,
            bytes_max: 0,
            rows_max: 0,
        };
        let mut setting = Setting::default();
        setting.add_unit("L", "L");
        let names = Names::new(&layout, &setting, None).expect("there are no options");
        let is_named = |title| names.likeness(0, &folded(title)).is_some();
        for title in [
            "수량(매)",
            "수량 (단위: 개)",
            "수량[quantity]",
            "Quantity (pcs)",
            "quantity (L)",
            "Cantidad (litros)",
        ] {
            assert!(is_named(title), "{title}");
        }
        for title in [
            "수량(박스)",
            "수량(반품)",
            "수량(10매)",
            "quantity (boxes)",
            "quantity (kg)",
        ] {
            assert!(!is_named(title), "{title}");
        }
    }
}
