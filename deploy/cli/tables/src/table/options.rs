//! What a user says about how a table is written. Whatever is left out is inferred.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use encoding_rs::{EUC_KR, Encoding};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, value},
};

use super::Damage;

/// The options of a table. They are also the keys of the file in which they are saved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct TableOptions {
    /// The encoding of a text that is not recognisably Unicode.
    pub encoding: Option<TextEncoding>,
    /// What stands between the cells of a text.
    pub separator: Option<Separator>,
    /// Decides what `1,250` and `1.250` are.
    pub decimal_mark: Option<DecimalMark>,
    /// Decides what `01/07/2026` is.
    pub date_order: Option<DateOrder>,
    /// Decides what the year 1448 is.
    pub calendar: Option<Calendar>,
    /// Decides what the date cells of a workbook are, if a spreadsheet program may have misread them.
    pub date_cells: Option<DateCells>,
    /// Decides what a cell is that shows only a month, such as `03/2026`, unless it is a first day.
    pub month_cells: Option<MonthCells>,
    /// Whether a line break ends every whole text of this origin, so that a text without one was cut off.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ends_with_line_break: bool,
    /// Whether every text of this origin has all cells in each row, so that a shorter row has lost some.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_whole_rows: bool,
    /// Whether every column must be read or ignored, even without a saved `header`, and also a column without a name.
    #[serde(skip_serializing)]
    pub refuse_unknown_columns: bool,
    /// The headers of columns that are not read, whatever they hold.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignore_columns: Vec<String>,
    /// By the English name of a column, its header in the file.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, String>,
    /// What became of each column when the dialect was saved. The other options outrank it.
    pub header: Option<SavedHeader>,
}

/// The header of the file from which a dialect was saved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct SavedHeader {
    /// The kind of table. Other kinds can share the dialect, but not this part of it.
    pub table: String,
    /// The headers of the columns that were not read.
    pub ignored: Vec<String>,
    /// The headers of the columns that were not read, and that stop a later file if their cells matter.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undecided: Vec<String>,
    /// The letters of the columns that had content and no header.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub nameless: BTreeSet<String>,
    /// By the English name of each column that was read, its header.
    pub read: BTreeMap<String, String>,
}

/// What the date cells of a workbook mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DateCells {
    /// The days that they store.
    Stored,
    /// Those with day and month exchanged: the spreadsheet program has read them in the wrong order.
    Swapped,
}

/// Which day of its month a date cell means that shows no day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MonthCells {
    /// The one that a workbook stores.
    First,
    /// As on a card that expires in that month.
    Last,
}

/// An encoding, written as its name on the Web or as that of its Windows code page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct TextEncoding(pub(crate) &'static Encoding);

/// The character between cells, written as itself or as `comma`, `semicolon`, `tab` or `bar`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Separator(pub(crate) char);

/// What stands before decimals. The other mark separates thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DecimalMark {
    /// `1,234.5`
    #[serde(alias = ".")]
    Point,
    /// `1.234,5`
    #[serde(alias = ",")]
    Comma,
}

/// The order of the numbers of a date. One that begins with a year of four digits is read under each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DateOrder {
    /// `31/12/2026`
    Dmy,
    /// `12/31/2026`
    Mdy,
    /// `26/12/31`
    Ymd,
}

/// The calendar of the dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Calendar {
    /// Every year is taken as it is written.
    Gregorian,
    /// Thailand's: 2569 is 2026.
    Buddhist,
    /// The solar calendar of Iran and Afghanistan: 1405 begins in March 2026.
    Persian,
    /// The lunar calendar, by Saudi Arabia's Umm al-Qura tables: 1448 begins in June 2026.
    Hijri,
    /// Taiwan's: 115 is 2026.
    Minguo,
}

const SEPARATOR_NAMES: [(&str, char); 4] = [
    ("comma", ','),
    ("semicolon", ';'),
    ("tab", '\t'),
    ("bar", '|'),
];

/// Code pages whose number is no label on the Web.
const CODE_PAGES: [(&str, &str); 5] = [
    ("cp874", "windows-874"),
    ("cp932", "shift_jis"),
    ("cp936", "gbk"),
    ("cp949", "euc-kr"),
    ("cp950", "big5"),
];

impl TableOptions {
    /// Adds what only the `earlier` options say. What these say about a header replaces what those say about it.
    #[must_use]
    pub fn or(self, mut earlier: Self) -> Self {
        let is_named = |header: &String| {
            self.ignore_columns.contains(header) || self.columns.values().any(|it| it == header)
        };
        earlier.ignore_columns.retain(|header| !is_named(header));
        earlier.columns.retain(|_, header| !is_named(header));
        earlier.ignore_columns.extend(self.ignore_columns);
        earlier.columns.extend(self.columns);
        Self {
            encoding: self.encoding.or(earlier.encoding),
            separator: self.separator.or(earlier.separator),
            decimal_mark: self.decimal_mark.or(earlier.decimal_mark),
            date_order: self.date_order.or(earlier.date_order),
            calendar: self.calendar.or(earlier.calendar),
            date_cells: self.date_cells.or(earlier.date_cells),
            month_cells: self.month_cells.or(earlier.month_cells),
            ends_with_line_break: self.ends_with_line_break || earlier.ends_with_line_break,
            has_whole_rows: self.has_whole_rows || earlier.has_whole_rows,
            header: match (self.header, earlier.header) {
                (Some(mut own), Some(other)) if own.table == other.table => {
                    let is_read = |title: &String| own.read.values().any(|it| it == title);
                    let unread = other.ignored.into_iter().filter(|title| !is_read(title));
                    own.ignored.extend(unread);
                    own.undecided.extend(other.undecided);
                    own.nameless.extend(other.nameless);
                    Some(own)
                }
                (own, other) => other.or(own),
            },
            ..earlier
        }
    }
}

impl FromStr for TextEncoding {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut pages = CODE_PAGES.iter();
        let page = pages.find(|(name, _)| name.eq_ignore_ascii_case(text));
        let label = page.map_or(text, |(_, label)| label);
        let encoding = Encoding::for_label_no_replacement(label.as_bytes());
        encoding
            .map(Self)
            .ok_or("must be an encoding such as utf-8, windows-1252, windows-1256 or cp949")
    }
}

impl fmt::Display for TextEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // On the Web, the name EUC-KR stands for the larger code page.
        if self.0 == EUC_KR {
            return f.write_str("cp949");
        }
        f.write_str(&self.0.name().to_lowercase())
    }
}

impl FromStr for Separator {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let named = SEPARATOR_NAMES.iter().find(|(name, _)| *name == text);
        let own = text.parse().ok();
        let own = own.filter(|it: &char| !it.is_alphanumeric() && !"\"\r\n ".contains(*it));
        let separator = named.map(|(_, it)| *it).or(own);
        separator
            .map(Self)
            .ok_or("must be comma, semicolon, tab, bar or one punctuation mark")
    }
}

impl fmt::Display for Separator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match SEPARATOR_NAMES.iter().find(|(_, it)| *it == self.0) {
            Some((name, _)) => f.write_str(name),
            None => self.0.fmt(f),
        }
    }
}

/// Gives a type its text in files from its text on the command line.
macro_rules! saved_as_text {
    ($($name:ty),*) => {$(
        impl TryFrom<String> for $name {
            type Error = &'static str;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.to_string()
            }
        }
    )*};
}
saved_as_text!(TextEncoding, Separator);

/// Gives an enum its text on the command line from its text in files.
macro_rules! written_as_saved {
    ($($name:ty),*) => {$(
        impl FromStr for $name {
            type Err = value::Error;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                variant(text)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.serialize(f)
            }
        }
    )*};
}
written_as_saved!(
    Damage,
    DateCells,
    MonthCells,
    DecimalMark,
    DateOrder,
    Calendar
);

fn variant<T: DeserializeOwned>(text: &str) -> Result<T, value::Error> {
    T::deserialize(value::StringDeserializer::new(text.to_lowercase()))
}
