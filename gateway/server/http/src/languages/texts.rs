//! Compares the texts of a file with the English ones, and takes those that a page can use.
//!
//! A text has gaps such as `{name}` or `{0}`. One that counts something may instead be an object with a form for each plural category of
//! CLDR. Texts are grouped in objects and in lists.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::limits::LANGUAGE_TEXT_BYTES_MAX;

/// A page that has texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Page {
    /// The page for everybody.
    Public,
    /// The till in a browser.
    Till,
}

/// What is wrong with the texts that a file has for one page. Texts are named by their paths, such as `till.problems.id`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Review {
    pub(super) page: Page,
    /// Whether the file has nothing for this page.
    is_absent: bool,
    pub(super) missing: Vec<String>,
    /// Those that are the English text.
    pub(super) untranslated: Vec<String>,
    /// Keys that the page does not have, each with the one that was probably meant.
    unknown: Vec<String>,
    /// Each with its fault.
    unusable: Vec<String>,
}

const CATEGORIES: [&str; 6] = ["zero", "one", "two", "few", "many", "other"];

/// The texts that may have a gap which English leaves out.
const OPTIONAL_GAPS: [(&str, &str); 1] = [("public.today", "weekday")];

/// From this similarity on, from 0 to 1, an unknown key is taken for a typing error.
const SIMILARITY_MIN: f64 = 0.7;

impl Page {
    /// Its key in a language file.
    const fn key(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Till => "till",
        }
    }

    /// The gap whose number chooses a plural form.
    const fn count(self) -> &'static str {
        match self {
            Self::Public => "n",
            Self::Till => "0",
        }
    }
}

impl Review {
    /// One sentence for each kind of fault, and for each text that cannot be used. None: the texts are complete.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        if self.is_absent && !self.missing.is_empty() {
            let key = self.page.key();
            return vec![format!("`{key}` is missing, so that page is in English")];
        }
        let lists = [
            ("missing, and shown in English", &self.missing),
            ("still in English", &self.untranslated),
            ("unknown, and ignored", &self.unknown),
        ];
        let lists = lists.into_iter().filter(|(_, keys)| !keys.is_empty());
        let lists = lists.map(|(what, keys)| format!("{what}: {}", keys.join(", ")));
        let unusable = self.unusable.iter().map(|it| format!("not used: {it}"));
        lists.chain(unusable).collect()
    }

    fn table(
        &mut self,
        path: &str,
        english: &Map<String, Value>,
        own: &Map<String, Value>,
        merged: &mut Map<String, Value>,
    ) {
        for (key, merged) in merged {
            let own = own.get(key).unwrap_or(&Value::Null);
            self.entry(format!("{path}.{key}"), &english[key], own, merged);
        }
        for key in own.keys().filter(|key| !english.contains_key(*key)) {
            let unused = english.keys().filter(|it| !own.contains_key(*it));
            let rated = unused.map(|it| (strsim::normalized_damerau_levenshtein(key, it), it));
            let similar = rated.filter(|(similarity, _)| *similarity >= SIMILARITY_MIN);
            let meant = similar.max_by(|a, b| a.0.total_cmp(&b.0));
            let hint = meant.map_or_else(String::new, |(_, it)| format!(" (is it {it}?)"));
            self.unknown.push(format!("{path}.{key}{hint}"));
        }
    }

    fn entry(&mut self, path: String, english: &Value, own: &Value, merged: &mut Value) {
        if let Some(model) = usual_form(english) {
            return self.text(path, model, own, merged);
        }
        match (english, own, merged) {
            (Value::Object(english), Value::Object(own), Value::Object(merged)) => {
                self.table(&path, english, own, merged);
            }
            (Value::Object(english), Value::Null, Value::Object(merged)) => {
                self.table(&path, english, &Map::new(), merged);
            }
            (Value::Array(english), Value::Array(own), Value::Array(merged))
                if own.len() == english.len() =>
            {
                for (at, merged) in merged.iter_mut().enumerate() {
                    self.entry(format!("{path}.{at}"), &english[at], &own[at], merged);
                }
            }
            (_, Value::Null, _) => self.missing.push(path),
            (Value::Array(english), ..) => {
                let fault = format!("{path} must be a list of {} texts", english.len());
                self.unusable.push(fault);
            }
            _ => {
                let fault = format!("{path} must be an object with texts");
                self.unusable.push(fault);
            }
        }
    }

    fn text(&mut self, path: String, model: &str, own: &Value, merged: &mut Value) {
        if own.is_null() || own == "" {
            self.missing.extend((!model.is_empty()).then_some(path));
        } else if let Err(fault) = self.check(&path, model, own) {
            self.unusable.push(format!("{path} {fault}"));
        } else {
            let is_english = usual_form(own) == Some(model) && is_sentence(model);
            self.untranslated.extend(is_english.then_some(path));
            *merged = own.clone();
        }
    }

    /// Fails with what keeps a page from using a text in place of `model`.
    fn check(&self, path: &str, model: &str, own: &Value) -> Result<(), String> {
        let forms = match own {
            Value::String(text) => return self.check_form(path, model, "other", text),
            Value::Object(forms) if gaps(model).contains(self.page.count()) => forms,
            _ => return Err("must be a text".to_owned()),
        };
        if !forms.contains_key("other") {
            return Err("lacks the form `other`".to_owned());
        }
        forms.iter().try_for_each(|(category, form)| {
            if !CATEGORIES.contains(&category.as_str()) {
                let known = CATEGORIES.join(", ");
                return Err(format!(
                    "has the form `{category}`, which is none of {known}"
                ));
            }
            let form = form.as_str().filter(|it| !it.is_empty());
            let form = form.ok_or_else(|| format!("has no text in the form `{category}`"))?;
            let checked = self.check_form(path, model, category, form);
            checked.map_err(|fault| format!("{fault}, in the form `{category}`"))
        })
    }

    fn check_form(
        &self,
        path: &str,
        model: &str,
        category: &str,
        text: &str,
    ) -> Result<(), String> {
        if text.len() > LANGUAGE_TEXT_BYTES_MAX {
            return Err(format!("is longer than {LANGUAGE_TEXT_BYTES_MAX} bytes"));
        }
        if text.contains(char::is_control) {
            return Err("has a line break or another control character".to_owned());
        }
        if is_damaged(text) {
            return Err("has lost letters, because the file was not saved as UTF-8".to_owned());
        }
        let (mut expected, mut found) = (gaps(model), gaps(text));
        found.retain(|gap| !OPTIONAL_GAPS.contains(&(path, *gap)));
        if category != "other" && !found.contains(self.page.count()) {
            // A form may spell its number out.
            expected.remove(self.page.count());
        }
        if found != expected {
            return Err(format!(
                "has {}, but needs {}",
                listed(&found),
                listed(&expected)
            ));
        }
        if text.matches(['{', '}']).count() != 2 * gaps_in_order(text).count() {
            return Err("has a brace that belongs to no placeholder".to_owned());
        }
        let stars = |text: &str| text.matches('*').count();
        if self.page == Page::Public && ![0, stars(model)].contains(&stars(text)) {
            return Err(format!(
                "has {} of `*`, but needs {}",
                stars(text),
                stars(model)
            ));
        }
        Ok(())
    }
}

/// Replaces each text of `merged`, which has the shape of `english`, by that of `own` if it can be used.
pub(super) fn merge(
    page: Page,
    english: &Map<String, Value>,
    own: &Map<String, Value>,
    merged: &mut Map<String, Value>,
) -> Review {
    let mut review = Review {
        page,
        is_absent: own.is_empty(),
        missing: Vec::new(),
        untranslated: Vec::new(),
        unknown: Vec::new(),
        unusable: Vec::new(),
    };
    review.table(page.key(), english, own, merged);
    review
}

/// Whether an editor has replaced letters that its code page lacks.
pub(super) fn is_damaged(text: &str) -> bool {
    text.contains("???") || text.contains(char::REPLACEMENT_CHARACTER)
}

/// A text, or its form for most numbers; `None`: it is a group of texts.
fn usual_form(value: &Value) -> Option<&str> {
    value.get("other").unwrap_or(value).as_str()
}

/// Whether it has several words, so that no other language has the same text.
fn is_sentence(text: &str) -> bool {
    let is_word = |it: &&str| !it.contains('{') && it.contains(char::is_alphabetic);
    text.split_whitespace().filter(is_word).count() > 1
}

fn gaps_in_order(text: &str) -> impl Iterator<Item = &str> {
    let opened = text.split('{').skip(1);
    opened.filter_map(|it| Some(it.split_once('}')?.0))
}

fn gaps(text: &str) -> BTreeSet<&str> {
    gaps_in_order(text).collect()
}

fn listed(gaps: &BTreeSet<&str>) -> String {
    if gaps.is_empty() {
        return "no placeholder".to_owned();
    }
    Vec::from_iter(gaps.iter().map(|gap| format!("{{{gap}}}"))).join(" ")
}
