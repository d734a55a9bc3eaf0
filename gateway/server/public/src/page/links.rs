//! Links to the same page with another language, product or place.

use super::{language::Language, params::Params, view::View};
use crate::offers::{Offer, Wanted};

/// A link that looks like a button.
pub(super) struct Link {
    pub(super) text: String,
    pub(super) href: String,
    pub(super) is_on: bool,
}

/// The same page in another language.
pub(super) struct Translation {
    pub(super) tag: String,
    /// `None`: no file names the language.
    pub(super) name: Option<String>,
    pub(super) href: String,
}

impl View<'_> {
    pub(super) fn translations(&self) -> Vec<Translation> {
        let others = self
            .languages
            .iter()
            .filter(|it| it.tag != self.language.tag);
        let translation = |language: &Language<'_>| Translation {
            tag: language.tag.to_owned(),
            name: language.own_name().map(str::to_owned),
            href: self.link(|params| params.lang = language.parameter(self.follows_browser)),
        };
        others.map(translation).collect()
    }

    pub(super) fn link(&self, change: impl FnOnce(&mut Params)) -> String {
        let mut params = self.params.clone();
        change(&mut params);
        params.link("/")
    }

    /// A link to each product of each program; none if there is only one.
    pub(super) fn offers(&self) -> Vec<Link> {
        let Some(view) = self.cluster else {
            return Vec::new();
        };
        let has_one_program = view.programs().len() == 1;
        let link = |offer: Offer<'_>| {
            let languages = Language::all_of(Some(offer.program), &self.app.texts);
            let language = Language::find(&languages, self.language.tag).unwrap_or(languages[0]);
            let (name, program_name) = (language.product(offer), language.program(offer.program));
            let program = offer.program.id();
            let wanted = Wanted {
                program: (!has_one_program).then_some(program),
                product: Some(offer.product),
            };
            Link {
                href: self.link(|params| params.wanted = wanted),
                is_on: (Some(program), wanted.product) == (self.shown.program, self.shown.product),
                text: if has_one_program || name == program_name {
                    name
                } else {
                    format!("{name} · {program_name}")
                },
            }
        };
        let offers = view.programs_default_first().flat_map(Offer::all_of);
        let links: Vec<Link> = offers.map(link).collect();
        if links.len() > 1 { links } else { Vec::new() }
    }

    pub(super) fn places(&self, names: &[String]) -> Vec<Link> {
        let link = |name: &String| Link {
            href: self.link(|params| params.query.clone_from(name)),
            text: self.words().place_name(name.clone()),
            is_on: false,
        };
        names.iter().map(link).collect()
    }
}
