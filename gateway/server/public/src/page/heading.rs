//! What the page says above its list: the answer in words, and how old it is.

use super::{
    sites,
    surroundings::Surroundings,
    texts::{Phrase, Text},
    view::View,
};
use crate::{limits, search::Found};

/// The answer in words.
pub(super) struct Said {
    /// The place that the search has chosen; empty if there is none.
    pub(super) place: String,
    pub(super) heading: Phrase,
    pub(super) hints: Vec<String>,
}

/// How old the answer is.
pub(super) struct Age {
    pub(super) is_old: bool,
    pub(super) lag_seconds: u64,
    /// From when it is old. The page's script counts on.
    pub(super) old_seconds: u64,
    pub(super) text: String,
}

impl View<'_> {
    pub(super) fn said(&self, found: &Found, sites: Option<&Surroundings<'_>>) -> Said {
        let (words, typed) = (self.words(), &self.params.query);
        let named = |text: &Text| text.phrase(&[("name", typed)]);
        let is_complete = self.app.freshness().is_complete();
        let mut hints = Vec::new();
        let heading = match sites {
            // The sites that are missing may have stock.
            Some(sites) if !is_complete && sites.is_sold_out() => words.not_known_yet.phrase(&[]),
            Some(sites) => sites.heading(words),
            None if typed.is_empty() => words.where_are_you.phrase(&[]),
            None if found.alternatives.is_empty() => {
                let korean = if words.language == "ko" {
                    "노량진동"
                } else {
                    "Noryangjin"
                };
                let example = self.example().unwrap_or(korean);
                hints.push(words.try_another.with(&[("example", &example)]));
                named(&words.not_found)
            }
            None if found.is_guess => {
                hints.push(words.try_similar.to_string());
                named(&words.not_found)
            }
            None => named(&words.which),
        };
        let chosen = found.chosen.as_ref();
        let is_rough = chosen.is_some_and(|it| it.is_rough && it.place.is_some());
        hints.extend(
            (found.is_guess && chosen.is_some()).then(|| named(&words.is_guess).to_string()),
        );
        hints.extend(is_rough.then(|| words.is_rough.to_string()));
        hints.extend((!is_complete).then(|| words.is_incomplete.to_string()));
        Said {
            place: chosen.map_or_else(String::new, |it| words.place_name(it.name.clone())),
            heading,
            hints,
        }
    }

    pub(super) fn age(&self) -> Age {
        let words = self.words();
        // In steps, so that an unchanged answer keeps its tag.
        let lag_seconds = self.app.freshness().lag_ms.unwrap_or(0) / 10_000 * 10;
        let is_old = lag_seconds > limits::PAGE_OLD_SECONDS;
        let time = sites::local(self.now_ms, &self.shown.zone);
        let time = time.map_or_else(String::new, |time| time.strftime("%H:%M").to_string());
        Age {
            is_old,
            lag_seconds,
            old_seconds: limits::PAGE_OLD_SECONDS,
            text: if is_old {
                words
                    .counted(&words.is_old, lag_seconds.div_ceil(60), &[])
                    .to_string()
            } else {
                words.checked_at.with(&[("time", &time)])
            },
        }
    }
}
