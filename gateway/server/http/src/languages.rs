//! The languages of the public page and the till: those that we ship, and those of the operator's files.
//!
//! Invariant: every [`Language`] has every text of both pages, in the shape of the English one and with its gaps. A text that a
//! file lacks, or that cannot be used, comes from the same language without that file, or else from English.

mod file;
mod shipped;
#[cfg(test)]
mod tests;
mod texts;

use std::sync::{Arc, LazyLock};

use serde::Serialize;
use serde_json::{Map, Value};

pub use file::{LanguageError, LanguageFile};
pub use texts::{Page, Review};

use crate::limits;
use file::Direction;

/// The languages in which a gateway has texts, English first. The default has those that we ship.
#[derive(Clone, Debug)]
pub struct Languages {
    all: Arc<[Language]>,
}

/// A language with all its texts. As JSON, it is a language file.
#[derive(Clone, Debug, Serialize)]
pub struct Language {
    /// A BCP 47 tag.
    #[serde(rename = "language")]
    pub tag: String,
    /// What it calls itself; empty if its file does not say.
    pub name: String,
    /// The direction in which it is written.
    pub direction: Direction,
    /// For people: who wrote the texts.
    origin: String,
    /// The texts of the public page, by their names.
    pub public: Map<String, Value>,
    /// The texts of the till, by their names.
    pub till: Map<String, Value>,
    /// What is wrong with the operator's file, for each page; `None`: the language has no such file.
    #[serde(skip)]
    reviews: Option<[Review; 2]>,
}

impl Default for Languages {
    fn default() -> Self {
        static SHIPPED: LazyLock<Languages> = LazyLock::new(|| {
            let unreviewed = |language| Language {
                reviews: None,
                ..language
            };
            Languages {
                all: shipped::all().into_iter().map(unreviewed).collect(),
            }
        });
        SHIPPED.clone()
    }
}

impl Languages {
    /// The shipped languages, changed and extended by these files.
    ///
    /// # Errors
    /// There are too many files, or two of one language.
    pub fn with(mut files: Vec<LanguageFile>) -> Result<Self, LanguageError> {
        if files.len() > limits::LANGUAGE_FILES_MAX {
            return Err(LanguageError::TooMany);
        }
        // `fr-CA` builds on `fr`, in whatever order they are listed.
        files.sort_by(|a, b| a.tag.cmp(&b.tag));
        if let Some(pair) = files.windows(2).find(|it| it[0].tag == it[1].tag) {
            return Err(LanguageError::Twice(pair[0].tag.clone()));
        }
        let shipped = Self::default();
        let mut all = shipped.all.to_vec();
        for file in files {
            let language = Language::of(&file, base(&all, &file.tag), &shipped.all[0]);
            match all.iter_mut().find(|it| it.tag == file.tag) {
                Some(replaced) => *replaced = language,
                None => all.push(language),
            }
        }
        Ok(Self { all: all.into() })
    }

    /// The file from which a translator starts: it has the shipped texts of this language, or else the English ones.
    ///
    /// # Errors
    /// `tag` is no language tag.
    pub fn template(tag: &str) -> Result<Language, LanguageError> {
        let (tag, shipped) = (file::tag(tag)?, Self::default());
        let mut language = base(&shipped.all, &tag).clone();
        if primary(&language.tag) != primary(&tag) {
            language.name.clear();
            language.origin.clear();
        }
        Ok(Language { tag, ..language })
    }

    /// English first.
    #[must_use]
    pub fn all(&self) -> &[Language] {
        &self.all
    }
}

impl Language {
    /// Its BCP 47 tag.
    #[must_use]
    pub fn tag(&self) -> &str {
        &self.tag
    }

    /// Whether it is written from right to left.
    #[must_use]
    pub fn is_right_to_left(&self) -> bool {
        matches!(self.direction, Direction::Rtl)
    }

    /// A text of the till that has no gaps; empty if there is none with this key.
    #[must_use]
    pub fn till_text(&self, key: &str) -> &str {
        self.till
            .get(key)
            .and_then(Value::as_str)
            .unwrap_or_default()
    }

    /// What is wrong with its file's texts for a page; `None`: it has no file of the operator.
    #[must_use]
    pub fn review(&self, page: Page) -> Option<&Review> {
        let reviews = self.reviews.as_ref()?;
        reviews.iter().find(|it| it.page == page)
    }

    /// Whether the operator has a file for it.
    pub const fn is_added(&self) -> bool {
        self.reviews.is_some()
    }

    /// The texts of `file`, and otherwise those of `base`. `english` gives their shapes and gaps.
    fn of(file: &LanguageFile, base: &Language, english: &Language) -> Language {
        let is_related = primary(&base.tag) == primary(&file.tag);
        let (mut public, mut till) = (base.public.clone(), base.till.clone());
        let mut reviews = [
            texts::merge(Page::Public, &english.public, &file.public, &mut public),
            texts::merge(Page::Till, &english.till, &file.till, &mut till),
        ];
        for review in &mut reviews {
            if is_related {
                // The file only has to say what differs.
                let inherited = base.review(review.page).map_or(&[][..], |it| &it.missing);
                review.missing.retain(|key| inherited.contains(key));
            }
            if primary(&file.tag) == english.tag {
                review.untranslated.clear();
            }
        }
        let name = file.name.as_ref().or(is_related.then_some(&base.name));
        Language {
            tag: file.tag.clone(),
            name: name.cloned().unwrap_or_default(),
            direction: file.direction.unwrap_or(base.direction),
            origin: file.origin.clone(),
            public,
            till,
            reviews: Some(reviews),
        }
    }
}

/// The language of a tag: `es` of `es-PE`.
pub fn primary(tag: &str) -> &str {
    tag.split('-').next().unwrap_or(tag)
}

/// The language with this tag, or else the same language without a region, or else English.
fn base<'a>(all: &'a [Language], tag: &str) -> &'a Language {
    let with = |tag: &str| all.iter().find(|it| it.tag == tag);
    with(tag).or_else(|| with(primary(tag))).unwrap_or(&all[0])
}
