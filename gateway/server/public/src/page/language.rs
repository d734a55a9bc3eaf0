//! The languages that a program's page offers, the one that a visitor gets, and what the program's things are called in it.

use std::{cmp::Reverse, collections::BTreeMap, fmt::Display};

use quorate_gateway_http::{languages::primary, web::has_korean_pages};
use quorate_proto::program::{Names, Program};

use super::texts::{Texts, Words, plural_category};
use crate::{limits, offers::Offer};

/// A language of a page.
#[derive(Clone, Copy)]
pub(super) struct Language<'a> {
    /// As the program lists it.
    pub tag: &'a str,
    /// English if the gateway has no texts in the language.
    pub(super) words: &'a Words,
    /// The program's names in this language, and in its default one.
    names: [Option<&'a Names>; 2],
}

impl<'a> Language<'a> {
    /// At least one, the default first.
    pub(super) fn all_of(program: Option<&'a Program>, texts: &'a Texts) -> Vec<Language<'a>> {
        let language = |tag: &'a str, names| Language {
            tag,
            words: texts.find(tag).unwrap_or(texts.english()),
            names,
        };
        let Some(program) = program.filter(|it| !has_korean_pages(it)) else {
            let own = ["ko", "en"];
            let added = texts.all().iter().filter(|it| it.is_added);
            let added = added
                .map(|it| &*it.language)
                .filter(|tag| !own.contains(tag));
            let tags = own.into_iter().chain(added);
            return tags.map(|tag| language(tag, [None; 2])).collect();
        };
        match program.languages() {
            [] => texts
                .all()
                .iter()
                .map(|it| language(&it.language, [None; 2]))
                .collect(),
            listed => listed
                .iter()
                .map(|it| language(&it.language, [Some(it), listed.first()]))
                .collect(),
        }
    }

    /// The offered language with this tag, or else one of the same language: `es` for `es-PE`.
    pub(super) fn find(offered: &[Language<'a>], tag: &str) -> Option<Language<'a>> {
        let same = offered.iter().find(|it| it.tag.eq_ignore_ascii_case(tag));
        let is_related = |it: &&Language<'a>| primary(it.tag).eq_ignore_ascii_case(primary(tag));
        same.or_else(|| offered.iter().find(is_related)).copied()
    }

    /// The offered language that an `Accept-Language` header prefers; `None`: it names none of them.
    pub(super) fn accepted(offered: &[Language<'a>], header: &str) -> Option<Language<'a>> {
        let ranges = header.split(',').take(limits::PAGE_ACCEPTED_LANGUAGES_MAX);
        let wanted = ranges.filter_map(|range| {
            let (tag, weight) = range.split_once(';').unwrap_or((range, "q=1"));
            let weight: f32 = weight
                .trim()
                .strip_prefix(['q', 'Q'])?
                .strip_prefix('=')?
                .parse()
                .ok()?;
            let thousandths = (weight.clamp(0.0, 1.0) * 1000.0).round() as u32;
            let language = Language::find(offered, tag.trim())?;
            (thousandths > 0).then_some((thousandths, language))
        });
        // The first of equal ones.
        let best = wanted.min_by_key(|(thousandths, _)| Reverse(*thousandths));
        best.map(|(_, language)| language)
    }

    /// What links need in order to keep it. Without a parameter, a page that does not follow the browser is Korean.
    pub(super) fn parameter(&self, follows_browser: bool) -> Option<String> {
        (follows_browser || self.tag != "ko").then(|| self.tag.to_owned())
    }

    /// What it calls itself; `None`: no file says so.
    pub(super) fn own_name(&self) -> Option<&'a str> {
        let is_own = primary(&self.words.language).eq_ignore_ascii_case(primary(self.tag));
        Some(&*self.words.name).filter(|name| is_own && !name.is_empty())
    }

    pub(super) fn program(&self, program: &Program) -> String {
        let names = self.names.iter().flatten().map(|it| &it.program);
        let name = names.into_iter().find(|it| !it.is_empty());
        name.cloned().unwrap_or_else(|| program.id().to_string())
    }

    /// A product's own name comes before that of the default language.
    pub(super) fn product(&self, offer: Offer<'_>) -> String {
        let (id, own) = (offer.product.as_str(), offer.name());
        let named = |names: Option<&'a Names>| names?.products.get(id).cloned();
        let default = || named(self.names[1]).filter(|_| own == id);
        named(self.names[0]).or_else(default).unwrap_or(own)
    }

    /// The name of a class, a ground or the like, from this table of the program's names; `None`: it has none.
    pub(super) fn name(
        &self,
        table: fn(&Names) -> &BTreeMap<String, String>,
        id: impl Display,
    ) -> Option<&'a str> {
        let id = id.to_string();
        let mut tables = self.names.into_iter().flatten().map(table);
        tables.find_map(|table| table.get(&id)).map(String::as_str)
    }

    /// The name of a unit after `number`. It is not taken from the default language: its symbol is understood more widely.
    pub(super) fn unit(&self, number: &str, unit: Option<&str>) -> Option<String> {
        let unit = unit?;
        let named = self.names[0].and_then(|names| {
            // Fractions take the form for most numbers.
            let category = number
                .parse()
                .map_or("other", |n| plural_category(self.tag, n));
            let form = names.units.get(&format!("{unit}.{category}"));
            form.or_else(|| names.units.get(unit))
        });
        Some(named.map_or(unit, String::as_str).to_owned())
    }

    /// `number` has a point before its decimals. `unit`: as the program has it; `None`: pieces.
    pub(super) fn quantity(&self, number: impl Display, unit: Option<&str>) -> String {
        let number = number.to_string();
        self.words
            .quantity(&number, self.unit(&number, unit).as_deref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::abroad;

    #[test]
    fn a_unit_has_the_plural_form_of_its_number() {
        let mut draft = abroad::program().to_draft();
        let forms = [("bag", "saco"), ("bag.other", "sacos")];
        draft.languages[0].units = forms
            .map(|(id, name)| (id.to_owned(), name.to_owned()))
            .into();
        let program = Program::new(draft).expect("a valid program");
        let spanish = Language::all_of(Some(&program), Texts::shipped())[0];
        let said = ["1", "2", "1.5"].map(|number| spanish.quantity(number, Some("bag")));
        assert_eq!(said, ["1 saco", "2 sacos", "1,5 sacos"]);
    }

    #[test]
    fn the_browser_chooses_among_the_languages_of_the_program() {
        let program = abroad::program();
        let offered = Language::all_of(Some(&program), Texts::shipped());
        for (header, tag) in [
            ("es-PE,es;q=0.9,en;q=0.8", Some("es")),
            ("en;q=0.2, AR-eg ; q=0.9", Some("ar")),
            ("ko,en;q=0.1", Some("en")),
            ("ar,en", Some("ar")),
            ("zh", Some("zh-TW")),
            ("ar;q=0,en;q=x,es;q=NaN", None),
            ("*", None),
            ("", None),
        ] {
            let chosen = Language::accepted(&offered, header);
            assert_eq!(chosen.map(|it| it.tag), tag, "{header}");
        }
    }
}
