//! The page's texts in each language of the gateway, and how their gaps are filled.
//!
//! A text has gaps such as `{name}`, and may mark a part that stands out with `*`. One with the gap `{n}` may instead be an object with
//! a text for each plural category of CLDR.

use std::{collections::BTreeMap, fmt};

use derive_more::Display;
use icu_locale_core::LanguageIdentifier;
use icu_plurals::{PluralCategory, PluralRules};
use quorate_gateway_http::languages::{Language, Languages, primary};
use serde::Deserialize;
use serde_json::json;

/// The texts of every language, English first.
pub(crate) struct Texts(Vec<Words>);

/// The texts of one language. `en.json` shows what each one says.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Words {
    /// A BCP 47 tag.
    pub(super) language: String,
    /// What the language calls itself; empty if its file does not say.
    pub(super) name: String,
    /// `ltr` or `rtl`.
    pub(super) direction: String,
    /// Whether the operator has a file for it.
    pub(super) is_added: bool,
    pub(super) about: Text,
    pub(super) more_languages: Text,
    pub(super) search: Text,
    pub(super) search_hint: Text,
    pub(super) search_example: Text,
    pub(super) search_label: Text,
    pub(super) near_me: Text,
    /// `page.js` fills the gap `{}` of this text and the next.
    pub(super) seconds_ago: Text,
    pub(super) minutes_ago: Text,
    pub(super) in_stock_only: Text,
    pub(super) route: Text,
    pub(super) not_on_the_map: Text,
    pub(super) is_rough: Text,
    pub(super) other_places: Text,
    pub(super) zoom_in: Text,
    pub(super) map: Text,
    pub(super) map_source: Text,
    pub(super) open_map: Text,
    pub(super) close_map: Text,
    pub(super) how_it_counts: Text,
    pub(super) please_do_not_call: Text,
    pub(super) use_the_data: Text,
    pub(super) show_all: Text,
    /// From Monday.
    pub(super) weekdays: [String; 7],
    pub(super) months: [String; 12],
    pub(super) date: Text,
    pub(super) date_with_year: Text,
    pub(super) decimal_point: String,
    pub(super) thousands_separator: String,
    pub(super) list_separator: String,
    pub(super) digit_separator: String,
    pub(super) pieces: Text,
    pub(super) quantity: Text,
    pub(super) metres: Text,
    pub(super) kilometres: Text,
    pub(super) walk: Text,
    pub(super) today: Text,
    pub(super) not_begun: Text,
    pub(super) closed: Text,
    pub(super) everybody: Text,
    pub(super) everybody_entitled: Text,
    pub(super) birth_year_ends: Text,
    pub(super) id_ends: Text,
    pub(super) named_id_ends: Text,
    pub(super) number_ends: Text,
    pub(super) born_from: Text,
    pub(super) born_until: Text,
    pub(super) born_between: Text,
    pub(super) a_day: Text,
    pub(super) a_week: Text,
    pub(super) a_month: Text,
    pub(super) in_days: Text,
    pub(super) until: Text,
    pub(super) between: Text,
    pub(super) per_member: Text,
    pub(super) purchases: Text,
    pub(super) together: Text,
    pub(super) all_products: Text,
    pub(super) limits: Text,
    pub(super) other_class: Text,
    pub(super) no_ration: Text,
    pub(super) bring_card: Text,
    pub(super) sold_only_at: Text,
    pub(super) proxies: Text,
    pub(super) exceptions: Text,
    pub(super) places: Text,
    pub(super) in_stock_at: Text,
    pub(super) had_stock_at: Text,
    pub(super) unknown_at: Text,
    pub(super) in_district_at: Text,
    pub(super) nearest_is: Text,
    pub(super) not_known_yet: Text,
    pub(super) nowhere: Text,
    pub(super) where_are_you: Text,
    pub(super) which: Text,
    pub(super) not_found: Text,
    pub(super) is_guess: Text,
    pub(super) try_similar: Text,
    pub(super) try_another: Text,
    pub(super) with_none: Text,
    pub(super) not_known: Text,
    pub(super) both: Text,
    pub(super) show_others: Text,
    pub(super) last_report: Text,
    pub(super) plenty: Text,
    pub(super) some: Text,
    pub(super) few: Text,
    pub(super) empty: Text,
    pub(super) stopped: Text,
    pub(super) not_sure: Text,
    pub(super) just_now: Text,
    pub(super) minutes_before: Text,
    pub(super) delivered: Text,
    pub(super) reserved: Text,
    pub(super) checked_at: Text,
    pub(super) is_old: Text,
    pub(super) is_incomplete: Text,
}

/// A text with gaps.
#[derive(Debug, Deserialize, Display)]
#[serde(untagged)]
#[display("{}", self.as_str())]
pub(super) enum Text {
    Plain(String),
    /// By plural category; `other` stands for those that are missing.
    Plural(BTreeMap<String, String>),
}

/// A text with a part that stands out.
#[derive(Clone, Debug, PartialEq, Eq, Display)]
#[display("{before}{strong}{after}")]
pub(super) struct Phrase {
    pub(super) before: String,
    pub(super) strong: String,
    pub(super) after: String,
}

/// The names of gaps, and what fills them.
pub(super) type Gaps<'a> = [(&'a str, &'a dyn fmt::Display)];

impl Texts {
    pub(crate) fn of(languages: &Languages) -> Texts {
        Texts(languages.all().iter().map(Words::of).collect())
    }

    pub(super) fn all(&self) -> &[Words] {
        &self.0
    }

    /// The texts for a BCP 47 tag; or else those of its language alone, or of another region. The till chooses likewise.
    pub(super) fn find(&self, tag: &str) -> Option<&Words> {
        let with = |tag: &str| {
            self.0
                .iter()
                .find(|it| it.language.eq_ignore_ascii_case(tag))
        };
        let is_related = |it: &&Words| primary(&it.language).eq_ignore_ascii_case(primary(tag));
        let related = || self.0.iter().find(is_related);
        with(tag).or_else(|| with(primary(tag))).or_else(related)
    }

    pub(super) fn english(&self) -> &Words {
        &self.0[0]
    }

    /// Those that we ship.
    #[cfg(test)]
    pub(super) fn shipped() -> &'static Texts {
        static SHIPPED: std::sync::OnceLock<Texts> = std::sync::OnceLock::new();
        SHIPPED.get_or_init(|| Texts::of(&Languages::default()))
    }
}

impl Words {
    fn of(language: &Language) -> Words {
        let mut all = json!(language.public);
        all["language"] = json!(language.tag);
        all["name"] = json!(language.name);
        all["direction"] = json!(language.direction);
        all["is_added"] = json!(language.is_added());
        serde_json::from_value(all)
            .expect("every language has the shape of English, which a test reads")
    }

    /// The form of a text for this number, which fills its gap `{n}`.
    pub(super) fn counted(&self, text: &Text, n: u64, gaps: &Gaps<'_>) -> Phrase {
        let category = plural_category(&self.language, n);
        let number: &Gaps<'_> = &[("n", &n)];
        phrase(text.form(category), &[number, gaps].concat())
    }
}

impl Text {
    pub(super) fn phrase(&self, gaps: &Gaps<'_>) -> Phrase {
        phrase(self.form("other"), gaps)
    }

    /// With its gaps filled, and nothing standing out.
    pub(super) fn with(&self, gaps: &Gaps<'_>) -> String {
        self.phrase(gaps).to_string()
    }

    /// For a text without gaps.
    pub(super) fn as_str(&self) -> &str {
        self.form("other")
    }

    fn form(&self, category: &str) -> &str {
        match self {
            Text::Plain(text) => text,
            Text::Plural(forms) => {
                let form = forms.get(category).or_else(|| forms.get("other"));
                form.map_or("", String::as_str)
            }
        }
    }
}

/// The plural category of CLDR that a number has in a language.
pub(super) fn plural_category(tag: &str, n: u64) -> &'static str {
    // Looked up for each use, because threads cannot share the rules.
    let language = tag.parse::<LanguageIdentifier>().ok();
    let rules = language.and_then(|it| PluralRules::try_new_cardinal(it.into()).ok());
    match rules.map(|rules| rules.category_for(n)) {
        Some(PluralCategory::Zero) => "zero",
        Some(PluralCategory::One) => "one",
        Some(PluralCategory::Two) => "two",
        Some(PluralCategory::Few) => "few",
        Some(PluralCategory::Many) => "many",
        Some(PluralCategory::Other) | None => "other",
    }
}

fn phrase(text: &str, gaps: &Gaps<'_>) -> Phrase {
    let mut parts = text.splitn(3, '*');
    let [before, strong, after] = std::array::from_fn(|_| fill(parts.next().unwrap_or(""), gaps));
    Phrase {
        before,
        strong,
        after,
    }
}

/// In one pass, so that braces in a visitor's or an operator's text stay as they are.
fn fill(text: &str, gaps: &Gaps<'_>) -> String {
    let mut pieces = text.split('{');
    let mut filled = pieces.next().unwrap_or("").to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once('}').unwrap_or(("", piece));
        filled.extend(
            gaps.iter()
                .find(|(gap, _)| *gap == name)
                .map(|(_, value)| value.to_string()),
        );
        filled += rest;
    }
    filled
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_number_chooses_the_form_of_its_language() {
        let places = |tag, n| {
            let words = Texts::shipped().find(tag).unwrap();
            words.counted(&words.places, n, &[]).to_string()
        };
        assert_eq!([1, 2].map(|n| places("es-PE", n)), ["1 lugar", "2 lugares"]);
        assert_eq!(
            [1, 2, 3, 11, 100, 103].map(|n| places("ar", n)),
            [
                "مكان واحد",
                "مكانين",
                "3 أماكن",
                "11 مكانًا",
                "100 مكان",
                "103 أماكن"
            ]
        );
    }

    #[test]
    fn what_fills_a_gap_is_not_read_again() {
        let said = phrase("a *{x}* {y}", &[("x", &"{y}*"), ("y", &1)]);
        assert_eq!((&*said.strong, &*said.after), ("{y}*", " 1"));
    }
}
