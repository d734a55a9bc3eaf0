//! Random tables of each kind in random dialects, read in random places.
//!
//! The result must be that of the clean table, or a refusal that names an option. With the true value of each option that a refusal
//! names, and with the right code page in place of a wrong guess, the result must be that of the clean table.

use encoding_rs::{BIG5, WINDOWS_1250};
use icu_calendar::cal::{Buddhist, Hijri, Persian, Roc};
use jiff::{ToSpan as _, civil::Date};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::*;

/// `TABLE_SEEDS=7..8` replays one.
const SEEDS: &str = "0..600";

const TODAY: Date = Date::constant(2026, 3, 4);

const ZONES: [&str; 10] = [
    "UTC",
    LIMA,
    "Europe/Berlin",
    "America/New_York",
    "Asia/Seoul",
    "Asia/Bangkok",
    "Asia/Tehran",
    "Asia/Riyadh",
    "Asia/Taipei",
    "Europe/Moscow",
];

/// Ordinary words for names of shops, in the scripts of these code pages.
static WORDS: [(&Encoding, &str); 8] = [
    (
        WINDOWS_1252,
        "Botica Estación Almacén Peña Jardín Río Norte Cañón",
    ),
    (
        WINDOWS_1252,
        "Apotheke Süß Mühle Straße Grün Brücke Süd Löwen",
    ),
    (
        WINDOWS_1250,
        "Apteka Główna Północ Łąka Słońce Źródło Rynek Piękna",
    ),
    (
        WINDOWS_1251,
        "Аптека Северная Рынок Улица Дом Мост Новая Сад",
    ),
    (
        WINDOWS_1256,
        "صيدلية النور السوق شارع مخبز الشمال الجديدة باب",
    ),
    (WINDOWS_874, "ร้านยา ตลาด ถนน เหนือ สะพาน ใหม่ สวน บ้าน"),
    (EUC_KR, "약국 시장 중앙 한글 새마을 우체국 북부 다리"),
    (BIG5, "藥局 市場 中央 北路 大橋 新村 花園 商店"),
];

/// The zeros of some scripts, and of the second of five runs of mathematical digits.
const ZEROS: [char; 8] = ['٠', '۰', '०', '০', '௦', '๐', '０', '𝟘'];

#[derive(Clone, Debug)]
enum Value {
    Text(String),
    Digits(u32),
    /// A number of parts, and how many decimals it has.
    Decimal(u32, usize),
    Day(Date),
    Time(i8, i8),
}

/// For each column, its English name and its values.
type Table = Vec<(&'static str, Vec<Value>)>;

#[derive(Debug)]
struct Style {
    /// `None`: a workbook with cells of text.
    encoding: Option<&'static Encoding>,
    separator: char,
    mark: DecimalMark,
    order: DateOrder,
    date_separator: char,
    is_padded: bool,
    has_short_years: bool,
    calendar: Calendar,
    zero: char,
    clock: usize,
    /// Of the header. One that the glossary lacks gives headers that the reader does not know.
    language: &'static str,
}

const CLEAN: Style = Style {
    encoding: Some(encoding_rs::UTF_8),
    separator: ',',
    mark: DecimalMark::Point,
    order: DateOrder::Ymd,
    date_separator: '-',
    is_padded: true,
    has_short_years: false,
    calendar: Calendar::Gregorian,
    zero: '0',
    clock: 0,
    language: "en",
};

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the variable is for this test only"
)]
fn a_table_in_any_dialect_is_read_like_the_clean_one_or_asked_about() {
    let seeds = std::env::var("TABLE_SEEDS").unwrap_or_else(|_| SEEDS.to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    let seeds = first.parse::<u64>().unwrap()..end.parse().unwrap();
    let (mut asked, mut failures) = (0, Vec::new());
    for seed in seeds.clone() {
        match std::panic::catch_unwind(|| run(seed)) {
            Ok(questions) => asked += u64::from(questions > 0),
            Err(_) => failures.push(format!("TABLE_SEEDS={seed}..{}", seed + 1)),
        }
    }
    assert!(failures.is_empty(), "replay with {}", failures.join(" or "));
    let count = seeds.end - seeds.start;
    println!("{asked} of {count} tables needed an option");
    // A reader that always asks would pass too.
    assert!(count < 100 || asked * 2 < count, "{asked} of {count}");
}

/// Returns the number of refusals.
fn run(seed: u64) -> usize {
    let rng = &mut StdRng::seed_from_u64(seed);
    use Reader::*;
    let reader = pick(
        rng,
        &[
            Register,
            Households,
            Ids,
            List,
            List,
            Sites,
            Orders,
            Withdrawals,
            Landmarks,
        ],
    );
    let (zone, (page, words)) = (pick(rng, &ZONES), pick(rng, &WORDS));
    let table = table(reader, words, rng);
    let style = Style::random(page, rng);
    let (expected, _) = read(reader, zone, &CLEAN.file(&table), &options("")).unwrap();
    assert!(
        expected.len() == table[0].1.len() && !expected.concat().contains("bad:"),
        "{expected:?}"
    );
    let (bytes, mut given) = (style.file(&table), TableOptions::default());
    let context = format!(
        "seed {seed}: {reader:?} in {zone}, {style:?}\n{:?}",
        style.rows(&table)
    );
    for refusals in 0..=table.len() + 4 {
        match read(reader, zone, &bytes, &given) {
            // A code page is a guess, which the command prints. An author who sees the wrong one names the right one.
            Ok((rows, dialect))
                if rows != expected
                    && dialect.has_code_page()
                    && dialect.encoding != Some(TextEncoding(page))
                    && given.encoding.is_none() =>
            {
                given.encoding = style.encoding.map(TextEncoding);
            }
            Ok((rows, dialect)) => {
                assert_eq!(rows, expected, "{context}\n{dialect}");
                let again = read(reader, zone, &bytes, &dialect.added_to(given));
                assert_eq!(
                    again.map(|(rows, _)| rows),
                    Ok(expected),
                    "with its saved dialect; {context}"
                );
                return refusals;
            }
            Err(refusal) => {
                let before = given.clone();
                style.answer(&refusal, &table, &mut given);
                assert_ne!(given, before, "no option helps: {refusal}\n{context}");
            }
        }
    }
    panic!("the questions do not end; {context}");
}

fn pick<T: Copy>(rng: &mut StdRng, all: &[T]) -> T {
    all[rng.random_range(0..all.len())]
}

fn table(reader: Reader, words: &str, rng: &mut StdRng) -> Table {
    let (rows, words) = (
        pick(rng, &[1, 1, 2, 3, 8, 40]),
        words.split(' ').collect::<Vec<_>>(),
    );
    let names: &[_] = match reader {
        Reader::Register => &["id", "class", "until", "remark"],
        Reader::Households => &["id", "class", "members", "until", "remark"],
        Reader::Ids => &["id", "remark"],
        Reader::List => &["date", "time", "id", "product", "quantity", "remark"],
        Reader::Sites => &["code", "name", "addr", "latitude", "longitude", "type"],
        Reader::Orders => &["code", "tills", "remark"],
        Reader::Withdrawals => &["code", "till"],
        Reader::Landmarks => &["name", "latitude", "longitude"],
    };
    let mut value = |name, row: u32| match name {
        "id" | "code" => Value::Digits(100_001 + row),
        "class" => Value::Text(pick(rng, &["small", "large"]).to_owned()),
        "product" => Value::Text(pick(rng, &["petrol", "diesel"]).to_owned()),
        "members" | "tills" | "till" | "type" => Value::Digits(rng.random_range(1..10)),
        "until" => Value::Day(TODAY + rng.random_range(-400..2000).days()),
        "date" => Value::Day(TODAY - rng.random_range(0..35).days()),
        "time" => Value::Time(rng.random_range(1..24), rng.random_range(0..60)),
        "quantity" => {
            let decimals = rng.random_range(0..4);
            Value::Decimal(
                rng.random_range(1..99 * 10_u32.pow(decimals)),
                decimals as usize,
            )
        }
        "latitude" | "longitude" => Value::Decimal(rng.random_range(1000..80_000), 3),
        _ => Value::Text(format!("{} {}", pick(rng, &words), pick(rng, &words))),
    };
    let mut table: Table = names
        .iter()
        .map(|name| (*name, (0..rows).map(|row| value(*name, row)).collect()))
        .collect();
    table.rotate_left(rng.random_range(0..names.len()));
    table
}

impl Style {
    fn random(page: &'static Encoding, rng: &mut StdRng) -> Self {
        let encoding = pick(
            rng,
            &[
                Some(page),
                Some(page),
                Some(encoding_rs::UTF_8),
                Some(encoding_rs::UTF_16LE),
                None,
            ],
        );
        let is_unicode = encoding != Some(page);
        let other = pick(rng, &Calendar::OTHERS);
        let calendar = if rng.random_bool(0.25) {
            other
        } else {
            Calendar::Gregorian
        };
        let order = if calendar == Calendar::Minguo {
            DateOrder::Ymd
        } else {
            pick(rng, &DateOrder::ALL)
        };
        let languages: &[_] = if is_unicode {
            &[
                "en", "en", "en", "own", "es", "de", "fr", "ar", "hi", "ms", "si", "ta", "zh",
            ]
        } else if page == WINDOWS_1252 {
            &["en", "en", "own", "es", "de"]
        } else {
            &["en", "en", "en", "own"]
        };
        Self {
            encoding,
            separator: pick(rng, &[',', ',', ';', ';', '\t', '|', '^']),
            mark: pick(rng, &[DecimalMark::Point, DecimalMark::Comma]),
            order,
            // No country writes points with the month first.
            date_separator: pick(
                rng,
                if order == DateOrder::Mdy {
                    &['/', '-']
                } else {
                    &['/', '-', '.']
                },
            ),
            is_padded: rng.random(),
            has_short_years: calendar != Calendar::Minguo && rng.random_bool(0.2),
            calendar,
            zero: if is_unicode && rng.random_bool(0.4) {
                pick(rng, &ZEROS)
            } else {
                '0'
            },
            clock: rng.random_range(0..if is_unicode { 5 } else { 4 }),
            language: pick(rng, languages),
        }
    }

    /// Sets the options that a refusal names, as the author of the file would.
    fn answer(&self, refusal: &str, table: &Table, given: &mut TableOptions) {
        let names = |option: String| refusal.contains(&option);
        if names("--encoding".to_owned()) {
            given.encoding = self.encoding.map(TextEncoding);
        }
        if names("--separator".to_owned()) {
            given.separator = Some(Separator(self.separator));
        }
        if names(format!("--decimal-mark {}", self.mark)) {
            given.decimal_mark = Some(self.mark);
        }
        if names(format!("--date-order {}", self.order)) {
            given.date_order = Some(self.order);
        }
        if names(format!("--calendar {}", self.calendar)) {
            given.calendar = Some(self.calendar);
        }
        for (name, _) in table
            .iter()
            .filter(|(name, _)| names(format!("--column \"{name}=")))
        {
            given.columns.insert((*name).to_owned(), self.title(name));
        }
    }

    fn title(&self, name: &str) -> String {
        match (self.language, name) {
            ("own", "until") => "expiry date".to_owned(),
            ("own", "members") => "family size".to_owned(),
            ("own", "tills") => "checkouts".to_owned(),
            ("own", "till") => "till no.".to_owned(),
            ("own", _) => format!("our {name}"),
            (language, _) => Entry::of(name)
                .header_in(language)
                .unwrap_or(name)
                .to_owned(),
        }
    }

    fn rows(&self, table: &Table) -> Vec<Vec<String>> {
        let header = table.iter().map(|(name, _)| self.title(name)).collect();
        let row = |row: usize| {
            table
                .iter()
                .map(|(_, values)| self.cell(&values[row]))
                .collect()
        };
        [header]
            .into_iter()
            .chain((0..table[0].1.len()).map(row))
            .collect()
    }

    fn file(&self, table: &Table) -> Vec<u8> {
        let rows = self.rows(table);
        let Some(encoding) = self.encoding else {
            let rows: Vec<Vec<&str>> = rows
                .iter()
                .map(|row| row.iter().map(String::as_str).collect())
                .collect();
            return xlsx(&[("list", &rows.iter().map(Vec::as_slice).collect::<Vec<_>>())]);
        };
        let quoted = |cell: &String| {
            if cell.contains(self.separator) {
                format!("\"{cell}\"")
            } else {
                cell.clone()
            }
        };
        let line = |row: &Vec<String>| {
            row.iter()
                .map(quoted)
                .collect::<Vec<_>>()
                .join(&self.separator.to_string())
                + "\r\n"
        };
        let text: String = rows.iter().map(line).collect();
        if encoding == encoding_rs::UTF_16LE {
            return format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect();
        }
        let (bytes, _, has_lost) = encoding.encode(&text);
        assert!(!has_lost, "not in {encoding:?}: {text}");
        bytes.into_owned()
    }

    fn cell(&self, value: &Value) -> String {
        let text = match *value {
            Value::Text(ref text) => return text.clone(),
            Value::Digits(number) | Value::Decimal(number, 0) => number.to_string(),
            Value::Decimal(parts, decimals) => {
                let unit = 10_u32.pow(decimals as u32);
                let mark = match (self.zero, self.mark) {
                    ('٠' | '۰', _) => '٫',
                    (_, DecimalMark::Point) => '.',
                    (_, DecimalMark::Comma) => ',',
                };
                format!("{}{mark}{:0decimals$}", parts / unit, parts % unit)
            }
            Value::Day(day) => self.day(day),
            Value::Time(hour, minute) => {
                let (short, half) = ((hour + 11) % 12 + 1, usize::from(hour >= 12));
                match self.clock {
                    0 => format!("{hour:02}:{minute:02}"),
                    1 => format!("{hour}h{minute:02}"),
                    2 => format!("{short}:{minute:02}:00 {}", ["AM", "PM"][half]),
                    3 => format!("{short}:{minute:02} {}", ["a. m.", "p. m."][half]),
                    _ => format!("{short:02}:{minute:02} {}", ["ص", "م"][half]),
                }
            }
        };
        let in_script = |letter: char| {
            letter
                .to_digit(10)
                .and_then(|it| char::from_u32(u32::from(self.zero) + it))
        };
        text.chars().map(|it| in_script(it).unwrap_or(it)).collect()
    }

    fn day(&self, day: Date) -> String {
        let iso =
            icu_calendar::Date::try_new_iso(day.year().into(), day.month() as u8, day.day() as u8)
                .unwrap();
        macro_rules! parts {
            ($date:expr) => {{
                let date = $date;
                (
                    date.era_year().year,
                    date.month().ordinal,
                    date.day_of_month().0,
                )
            }};
        }
        let (year, month, day) = match self.calendar {
            Calendar::Gregorian => parts!(iso),
            Calendar::Buddhist => parts!(iso.to_calendar(Buddhist)),
            Calendar::Persian => parts!(iso.to_calendar(Persian)),
            Calendar::Hijri => parts!(iso.to_calendar(Hijri::new_umm_al_qura())),
            Calendar::Minguo => parts!(iso.to_calendar(Roc)),
        };
        let width = if self.is_padded { 2 } else { 1 };
        let year = if self.has_short_years {
            format!("{:02}", year % 100)
        } else {
            year.to_string()
        };
        let (month, day) = (format!("{month:0width$}"), format!("{day:0width$}"));
        let parts = match self.order {
            DateOrder::Dmy => [day, month, year],
            DateOrder::Mdy => [month, day, year],
            DateOrder::Ymd => [year, month, day],
        };
        parts.join(&self.date_separator.to_string())
    }
}
