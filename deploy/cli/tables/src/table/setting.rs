//! What is known about a table before it is read: where it was probably made, and what its program has.

use std::sync::Arc;

use encoding_rs::{
    BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, WINDOWS_874, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252,
    WINDOWS_1253, WINDOWS_1254, WINDOWS_1255, WINDOWS_1256, WINDOWS_1258,
};
use jiff::{Timestamp, civil::Date, tz::TimeZone};

use super::{
    Calendar, DateOrder,
    DateOrder::{Dmy, Mdy, Ymd},
    DecimalMark,
    DecimalMark::{Comma, Point},
    names::folded,
};

/// With fewer digits, a cell is more likely a word or a count than an ID.
const ID_DIGITS_MIN: usize = 3;

/// The surroundings of a table. It is evidence only: a spreadsheet program may be set to any country.
#[derive(Clone, Default)]
pub(crate) struct Setting {
    /// Those of the program, without their regions.
    languages: Vec<String>,
    /// Those of the time zone, and then those of the languages.
    customs: Vec<&'static Customs>,
    pub(super) today: Option<Date>,
    pub(super) zone: Option<TimeZone>,
    /// `None`: any text can be an ID or a code.
    pub(crate) is_id: Option<IdTest>,
    pub(super) choices: Vec<Choice>,
    /// The [`folded`] names of the units of the products, each with its unit.
    pub(super) units: Vec<(String, String)>,
    /// Whether a product is measured in thousandths, so that `12.345` is a usual quantity.
    pub(crate) has_three_decimals: bool,
    /// Whether the user has named the product of a whole list.
    pub(crate) has_named_product: bool,
    /// Whether a rule ties holders to the site in their row.
    pub(crate) needs_own_site: bool,
    /// The only column whose cells the reader uses. `None`: it uses all.
    pub(crate) only_column: Option<usize>,
}

/// Says whether a cell fits the scheme of the IDs.
type IdTest = Arc<dyn Fn(&str) -> bool + Send + Sync>;

/// A value that a column can have.
#[derive(Clone, Debug)]
pub(super) struct Choice {
    pub(super) column: &'static str,
    /// What it stands for.
    pub(super) id: String,
    /// [`folded`].
    pub(super) name: String,
    /// Whether a table without the column means the same.
    pub(super) is_default: bool,
}

/// How spreadsheet programs write tables in some countries.
#[derive(Debug)]
struct Customs {
    /// Separated by spaces. Messages use the first.
    languages: &'static str,
    /// Separated by spaces: the last parts of the names of time zones.
    cities: &'static str,
    code_page: &'static Encoding,
    order: DateOrder,
    mark: DecimalMark,
    calendar: Option<Calendar>,
}

impl Setting {
    /// For a program with these languages.
    pub(crate) fn new<'a>(zone: &TimeZone, languages: impl Iterator<Item = &'a str>) -> Self {
        let primary = |tag: &str| tag.split('-').next().unwrap_or(tag).to_lowercase();
        let languages: Vec<_> = languages.map(primary).collect();
        let city = zone.iana_name().and_then(|name| name.rsplit('/').next());
        let has = |words: &str, word: &str| words.split(' ').any(|it| it == word);
        let of_zone = city.and_then(|city| CUSTOMS.iter().find(|it| has(it.cities, city)));
        let of_language = |language: &String| CUSTOMS.iter().find(|it| has(it.languages, language));
        let customs = of_zone
            .into_iter()
            .chain(languages.iter().filter_map(of_language));
        Self {
            customs: customs.collect(),
            zone: Some(zone.clone()),
            languages,
            ..Self::default()
        }
    }

    /// Sets today. `now_ms`: Unix milliseconds.
    pub(crate) fn at(self, zone: &TimeZone, now_ms: i64) -> Self {
        let now = Timestamp::from_millisecond(now_ms).ok();
        let today = now.map(|now| zone.to_datetime(now).date());
        Self { today, ..self }
    }

    /// Whether a cell is an ID and no word such as `Column1`, which some schemes would accept.
    pub(super) fn shows_id(&self, cell: &str) -> bool {
        digits(cell) >= ID_DIGITS_MIN && self.is_id.as_ref().is_some_and(|is_id| is_id(cell))
    }

    /// Adds an id or a name that the column can hold.
    pub(crate) fn add_choice(
        &mut self,
        column: &'static str,
        id: &str,
        name: &str,
        is_default: bool,
    ) {
        let name = folded(name);
        if !name.is_empty() {
            self.choices.push(Choice {
                column,
                id: id.to_owned(),
                name,
                is_default,
            });
        }
    }

    /// The value of a column that a cell names.
    pub(super) fn choice(&self, column: &str, cell: &str) -> Option<&Choice> {
        let name = folded(cell);
        self.choices
            .iter()
            .find(|it| it.column == column && it.name == name)
    }

    /// Adds a name by which a header may give a unit.
    pub(crate) fn add_unit(&mut self, name: &str, unit: &str) {
        if !unit.is_empty() {
            self.units.push((folded(name), unit.to_owned()));
        }
    }

    /// The language in which messages explain columns: that of the time zone, or else the program's first beside English.
    pub(super) fn language(&self) -> Option<&str> {
        let of_customs = self
            .customs
            .first()
            .and_then(|it| it.languages.split(' ').next());
        let of_program = self
            .languages
            .iter()
            .map(String::as_str)
            .find(|it| *it != "en");
        of_customs.or(of_program)
    }

    /// The code pages that are usual here, the most usual first.
    pub(super) fn code_pages(&self) -> Vec<&'static Encoding> {
        self.customs.iter().map(|it| it.code_page).collect()
    }

    /// The calendars that are used here beside the Gregorian one.
    pub(super) fn calendars(&self) -> impl Iterator<Item = Calendar> {
        self.customs.iter().filter_map(|it| it.calendar)
    }

    pub(super) fn date_order(&self) -> Option<DateOrder> {
        self.customs.first().map(|it| it.order)
    }

    pub(super) fn decimal_mark(&self) -> Option<DecimalMark> {
        self.customs.first().map(|it| it.mark)
    }
}

pub(super) fn digits(cell: &str) -> usize {
    cell.chars().filter(|it| it.is_numeric()).count()
}

const fn customs(
    languages: &'static str,
    cities: &'static str,
    code_page: &'static Encoding,
    order: DateOrder,
    mark: DecimalMark,
) -> Customs {
    Customs {
        languages,
        cities,
        code_page,
        order,
        mark,
        calendar: None,
    }
}

impl Customs {
    const fn with(self, calendar: Calendar) -> Self {
        Self {
            calendar: Some(calendar),
            ..self
        }
    }
}

/// A language has the customs of the first entry that names it. A place that is missing only causes more questions.
#[rustfmt::skip]
static CUSTOMS: &[Customs] = &[
    customs("en", "London Dublin Sydney Melbourne Auckland Singapore Nairobi Lagos Accra", WINDOWS_1252, Dmy, Point),
    customs("en", "New_York Chicago Denver Phoenix Los_Angeles Anchorage Honolulu Detroit Manila", WINDOWS_1252, Mdy, Point),
    customs("es", "Madrid Bogota Buenos_Aires Santiago Caracas Guayaquil La_Paz Asuncion Montevideo Havana", WINDOWS_1252, Dmy, Comma),
    customs("es", "Lima Mexico_City Guatemala El_Salvador Tegucigalpa Managua Santo_Domingo", WINDOWS_1252, Dmy, Point),
    customs("de", "Berlin Vienna", WINDOWS_1252, Dmy, Comma),
    customs("fr", "Paris Brussels Dakar Abidjan Kinshasa", WINDOWS_1252, Dmy, Comma),
    customs("pt it nl id", "Lisbon Sao_Paulo Rome Amsterdam Jakarta", WINDOWS_1252, Dmy, Comma),
    customs("ms", "Kuala_Lumpur Kuching", WINDOWS_1252, Dmy, Point),
    customs("hi ta bn", "Kolkata Calcutta Dhaka", WINDOWS_1252, Dmy, Point),
    customs("si", "Colombo", WINDOWS_1252, Dmy, Point),
    customs("pl cs sk ro hr sl", "Warsaw Prague Bratislava Bucharest Zagreb Ljubljana", WINDOWS_1250, Dmy, Comma),
    customs("ru uk bg be", "Moscow Kyiv Kiev Minsk Sofia Almaty", WINDOWS_1251, Dmy, Comma),
    customs("el", "Athens", WINDOWS_1253, Dmy, Comma),
    customs("tr", "Istanbul", WINDOWS_1254, Dmy, Comma),
    customs("he", "Jerusalem", WINDOWS_1255, Dmy, Point),
    customs("ar", "Riyadh Cairo Baghdad Amman Damascus Dubai Kuwait Qatar Khartoum Aden", WINDOWS_1256, Dmy, Point).with(Calendar::Hijri),
    customs("fa ps", "Tehran Kabul", WINDOWS_1256, Ymd, Point).with(Calendar::Persian),
    customs("vi", "Ho_Chi_Minh", WINDOWS_1258, Dmy, Comma),
    customs("th", "Bangkok", WINDOWS_874, Dmy, Point).with(Calendar::Buddhist),
    customs("ko", "Seoul", EUC_KR, Ymd, Point),
    customs("ja", "Tokyo", SHIFT_JIS, Ymd, Point),
    customs("zh", "Taipei", BIG5, Ymd, Point).with(Calendar::Minguo),
    customs("zh", "Shanghai", GBK, Ymd, Point),
];
