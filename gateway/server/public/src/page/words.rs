//! Numbers, dates, distances and headings in the words of a language.

use jiff::civil::{Date, Weekday};
use quorate_gateway_http::languages::primary;
use quorate_gateway_view::sites::{Level, region, romanize::romanize, spelling::is_korean};

use super::texts::{Phrase, Text, Words};

/// When something happened, as precisely as it matters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum When {
    /// Less than an hour ago.
    Minutes(u64),
    /// `HH:MM`.
    Today(String),
    On(Date),
}

impl Words {
    pub(super) fn today(&self, weekday: Weekday) -> String {
        let at = usize::from(weekday.to_monday_zero_offset().unsigned_abs());
        self.today.with(&[("weekday", &self.weekdays[at])])
    }

    /// 3월 10일, or 10 Mar.
    pub(super) fn date(&self, date: Date) -> String {
        let month = &self.months[usize::from(date.month().unsigned_abs()) - 1];
        self.date.with(&[("day", &date.day()), ("month", month)])
    }

    pub(super) fn date_with_year(&self, date: Date) -> String {
        self.date_with_year
            .with(&[("date", &self.date(date)), ("year", &date.year())])
    }

    /// What stands between groups of three digits. A file may have set a decimal comma, and left this as it is in English.
    pub(super) fn thousands(&self) -> &str {
        if self.thousands_separator == self.decimal_point {
            return "\u{a0}";
        }
        &self.thousands_separator
    }

    /// 12,400.5 for `12400.5`.
    pub(super) fn number(&self, number: &str) -> String {
        let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
        let mut written = String::new();
        for (at, digit) in whole.char_indices() {
            if at > 0 && (whole.len() - at) % 3 == 0 {
                written += self.thousands();
            }
            written.push(digit);
        }
        if !decimals.is_empty() {
            written.extend([&*self.decimal_point, decimals]);
        }
        written
    }

    /// `number` has a point before its decimals. `unit`: its name; `None`: pieces.
    pub(super) fn quantity(&self, number: &str, unit: Option<&str>) -> String {
        let number = self.number(number);
        match unit {
            Some(unit) => self.quantity.with(&[("number", &number), ("unit", &unit)]),
            None => self.pieces.with(&[("number", &number)]),
        }
    }

    /// A heading about so many places: "In stock at 6 places nearby".
    pub(super) fn about_places(&self, heading: &Text, places: usize) -> Phrase {
        heading.phrase(&[("places", &self.counted(&self.places, places as u64, &[]))])
    }

    /// "None within 1 km. The nearest is 2.3 km away".
    pub(super) fn nearest_is(&self, within_m: f64, distance_m: f64) -> Phrase {
        let (within, distance) = (self.length(within_m), self.length(distance_m));
        self.nearest_is
            .phrase(&[("within", &within), ("distance", &distance)])
    }

    /// Whether Korean needs Latin letters for these readers.
    pub(super) fn romanizes(&self, text: &str) -> bool {
        primary(&self.language) != "ko" && is_korean(text)
    }

    /// The name of a place to choose. Visitors who do not read Korean still need it to ask their way.
    pub(super) fn place_name(&self, name: String) -> String {
        if !self.romanizes(&name) {
            return name;
        }
        let words: Vec<&str> = name.split(' ').map(region::short).collect();
        format!("{} {name}", romanize(&words.join(" ")))
    }

    /// "Show 3 with none left and 5 not known"; `None`: there are neither.
    pub(super) fn show_others(&self, empty: usize, unknown: usize) -> Option<String> {
        let part = |text, n: usize| (n > 0).then(|| self.counted(text, n as u64, &[]).to_string());
        let others = match (part(&self.with_none, empty), part(&self.not_known, unknown)) {
            (Some(first), Some(second)) => {
                self.both.with(&[("first", &first), ("second", &second)])
            }
            (first, second) => first.or(second)?,
        };
        Some(self.show_others.with(&[("others", &others)]))
    }

    pub(super) fn last_report(&self, date: Date, level: Option<Level>) -> String {
        self.last_report
            .with(&[("date", &self.date(date)), ("level", &self.level(level))])
    }

    /// The level as a word; `None`: the site has reported nothing, or nothing for a long time.
    pub(super) fn level(&self, level: Option<Level>) -> &str {
        let text = match level {
            Some(Level::Plenty) => &self.plenty,
            Some(Level::Some) => &self.some,
            Some(Level::Few) => &self.few,
            Some(Level::Empty) => &self.empty,
            Some(Level::Break) => &self.stopped,
            None => &self.not_sure,
        };
        text.as_str()
    }

    /// On foot if that is reasonable.
    pub(super) fn distance(&self, distance_m: f64) -> String {
        // Streets are a quarter longer than the straight line, and a minute is 67 m.
        let minutes = (distance_m * 1.25 / 67.0).round().max(1.0);
        if minutes > 40.0 {
            return self.length(distance_m);
        }
        self.counted(&self.walk, minutes as u64, &[]).to_string()
    }

    /// 250 m, or 2.3 km.
    pub(super) fn length(&self, length_m: f64) -> String {
        if length_m < 950.0 {
            return self
                .metres
                .with(&[("number", &((length_m / 10.0).round() * 10.0))]);
        }
        let number = format!("{:.1}", length_m / 1000.0);
        let number = number
            .trim_end_matches(".0")
            .replace('.', &self.decimal_point);
        self.kilometres.with(&[("number", &number)])
    }

    /// A text with the gap `{when}`.
    pub(super) fn happened(&self, text: &Text, when: When) -> String {
        let when = match when {
            When::Minutes(0) => self.just_now.to_string(),
            When::Minutes(minutes) => self.counted(&self.minutes_before, minutes, &[]).to_string(),
            When::Today(time) => time,
            When::On(date) => self.date(date),
        };
        text.with(&[("when", &when)])
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn words(tag: &str) -> &'static Words {
        crate::page::Texts::shipped().find(tag).unwrap()
    }

    #[test]
    fn places_to_choose_have_both_spellings_in_english() {
        let name = "서울특별시 동작구".to_owned();
        assert_eq!(words("ko").place_name(name.clone()), "서울특별시 동작구");
        assert_eq!(
            words("en").place_name(name),
            "Seoul Dongjak-gu 서울특별시 동작구"
        );
    }

    #[test]
    fn large_numbers_have_groups_of_three_digits() {
        let numbers = ["0", "999.25", "1000", "12400.5", "1000000"];
        assert_eq!(
            numbers.map(|it| words("en").number(it)),
            ["0", "999.25", "1,000", "12,400.5", "1,000,000"]
        );
        assert_eq!(words("es").number("12400.5"), "12\u{a0}400,5");
        let file = r#"{"language": "de", "public": {"decimal_point": ","}}"#;
        let german = quorate_gateway_http::languages::Languages::with(vec![
            quorate_gateway_http::languages::LanguageFile::parse(file).unwrap(),
        ])
        .unwrap();
        let texts = crate::page::Texts::of(&german);
        assert_eq!(texts.find("de").unwrap().number("1000.5"), "1\u{a0}000,5");
    }

    #[test]
    fn short_distances_are_minutes_on_foot() {
        assert_eq!(words("ko").distance(10.0), "걸어서 1분");
        assert_eq!(words("en").distance(500.0), "9 min walk");
        assert_eq!(words("en").distance(3000.0), "3 km");
        assert_eq!(words("en").distance(2345.0), "2.3 km");
        assert_eq!(words("es").distance(2345.0), "2,3 km");
    }
}
