//! What is known about a table before it is read: where it was probably made, and what its program has.

use std::sync::Arc;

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
    /// The top-level domain of a country with the same code page. It is a hint for the detector of encodings.
    country: &'static str,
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

    pub(super) fn country(&self) -> Option<&'static str> {
        self.customs.first().map(|customs| customs.country)
    }

    /// Whether the reader uses the cells of this column.
    pub(super) fn reads(&self, column: usize) -> bool {
        self.only_column.is_none_or(|only| only == column)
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
    country: &'static str,
    order: DateOrder,
    mark: DecimalMark,
) -> Customs {
    Customs {
        languages,
        cities,
        country,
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
    customs("en", "London Dublin Sydney Melbourne Auckland Singapore Nairobi Lagos Accra", "fr", Dmy, Point),
    customs("en", "New_York Chicago Denver Phoenix Los_Angeles Anchorage Honolulu Detroit Manila", "fr", Mdy, Point),
    customs("es", "Madrid Bogota Buenos_Aires Santiago Caracas Guayaquil La_Paz Asuncion Montevideo Havana", "fr", Dmy, Comma),
    customs("es", "Lima Mexico_City Guatemala El_Salvador Tegucigalpa Managua Santo_Domingo", "fr", Dmy, Point),
    customs("de", "Berlin Vienna", "fr", Dmy, Comma),
    customs("fr", "Paris Brussels Dakar Abidjan Kinshasa", "fr", Dmy, Comma),
    customs("pt it nl id", "Lisbon Sao_Paulo Rome Amsterdam Jakarta", "fr", Dmy, Comma),
    customs("ms", "Kuala_Lumpur Kuching", "fr", Dmy, Point),
    customs("hi ta bn", "Kolkata Calcutta Dhaka", "fr", Dmy, Point),
    customs("si", "Colombo", "fr", Dmy, Point),
    customs("pl cs sk ro hr sl", "Warsaw Prague Bratislava Bucharest Zagreb Ljubljana", "cz", Dmy, Comma),
    customs("ru uk bg be", "Moscow Kyiv Kiev Minsk Sofia Almaty", "ru", Dmy, Comma),
    customs("el", "Athens", "gr", Dmy, Comma),
    customs("tr", "Istanbul", "tr", Dmy, Comma),
    customs("he", "Jerusalem", "il", Dmy, Point),
    customs("ar", "Riyadh Cairo Baghdad Amman Damascus Dubai Kuwait Qatar Khartoum Aden", "sa", Dmy, Point).with(Calendar::Hijri),
    customs("fa ps", "Tehran Kabul", "sa", Ymd, Point).with(Calendar::Persian),
    customs("vi", "Ho_Chi_Minh", "vn", Dmy, Comma),
    customs("th", "Bangkok", "th", Dmy, Point).with(Calendar::Buddhist),
    customs("ko", "Seoul", "kr", Ymd, Point),
    customs("ja", "Tokyo", "jp", Ymd, Point),
    customs("zh", "Taipei", "tw", Ymd, Point).with(Calendar::Minguo),
    customs("zh", "Shanghai", "cn", Ymd, Point),
];
