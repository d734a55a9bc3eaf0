//! Reads a language file: JSON with the language's tag, name and direction, and the texts of each page.

use std::fmt;

use icu_locale_core::LanguageIdentifier;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error as _, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Map, Value};

use super::texts::is_damaged;
use crate::limits::{LANGUAGE_FILES_MAX, LANGUAGE_TEXT_BYTES_MAX};

/// A language file whose texts are not checked yet.
#[derive(Clone, Debug)]
pub struct LanguageFile {
    /// In its usual spelling, such as `pt-BR`.
    pub(super) tag: String,
    pub(super) name: Option<String>,
    pub(super) direction: Option<Direction>,
    pub(super) origin: String,
    pub(super) public: Map<String, Value>,
    pub(super) till: Map<String, Value>,
}

/// The direction in which a language is written, as in HTML.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    Ltr,
    Rtl,
}

/// Why language files cannot be used at all.
#[derive(Debug, thiserror::Error)]
pub enum LanguageError {
    /// The file is no JSON, or has a key twice.
    #[error("{why}")]
    Syntax {
        /// From 1.
        line: usize,
        /// What is wrong there.
        why: String,
    },
    /// The file is JSON of another kind.
    #[error("{0}; `quorate language TAG` prints a language file")]
    Shape(String),
    /// This text is no BCP 47 tag.
    #[error("{0:?} is no language tag such as fr or pt-BR")]
    Tag(String),
    /// Two files have this tag.
    #[error("two files have the language {0}")]
    Twice(String),
    /// There are more files than a gateway takes.
    #[error("there are more than {LANGUAGE_FILES_MAX} files")]
    TooMany,
}

const KEYS: [&str; 6] = ["language", "name", "direction", "origin", "public", "till"];

impl LanguageFile {
    /// Reads the decoded text of a file.
    ///
    /// # Errors
    /// It is no language file. A fault in one of its texts is no error: see [`super::Review`].
    pub fn parse(text: &str) -> Result<Self, LanguageError> {
        let Distinct(value) = serde_json::from_str(text).map_err(|error| syntax(text, &error))?;
        let shape = |why: &str| LanguageError::Shape(why.to_owned());
        let Value::Object(keys) = value else {
            return Err(shape("it is no JSON object"));
        };
        if !keys.contains_key("public") && !keys.contains_key("till") {
            return Err(shape("it has neither `public` nor `till`"));
        }
        if let Some(key) = keys.keys().find(|key| !KEYS.contains(&key.as_str())) {
            let known = KEYS.join(", ");
            return Err(shape(&format!("the key {key:?} is not one of {known}")));
        }
        let line = |key: &str| match keys.get(key) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) if is_line(text.trim()) => {
                Ok(Some(text.trim()).filter(|it| !it.is_empty()))
            }
            Some(_) => Err(shape(&format!("`{key}` must be one short line of text"))),
        };
        let table = |key: &str| match keys.get(key) {
            None | Some(Value::Null) => Ok(Map::new()),
            Some(Value::Object(texts)) => Ok(texts.clone()),
            Some(_) => Err(shape(&format!("`{key}` must be an object with texts"))),
        };
        let direction = match line("direction")?.map(str::to_ascii_lowercase).as_deref() {
            None => None,
            Some("ltr") => Some(Direction::Ltr),
            Some("rtl") => Some(Direction::Rtl),
            Some(_) => return Err(shape("`direction` must be \"ltr\" or \"rtl\"")),
        };
        let name = line("name")?;
        if name.is_some_and(is_damaged) {
            return Err(shape(
                "`name` has lost its letters, because the file was not saved as UTF-8",
            ));
        }
        Ok(Self {
            tag: tag(line("language")?.ok_or_else(|| shape("`language` is missing"))?)?,
            name: name.map(str::to_owned),
            direction,
            origin: line("origin")?.unwrap_or_default().to_owned(),
            public: table("public")?,
            till: table("till")?,
        })
    }

    /// The BCP 47 tag of its language: only ASCII letters, digits and `-`.
    #[must_use]
    pub fn tag(&self) -> &str {
        &self.tag
    }
}

fn is_line(text: &str) -> bool {
    text.len() <= LANGUAGE_TEXT_BYTES_MAX && !text.contains(char::is_control)
}

/// A tag in its usual spelling. Browsers refuse any other in `Intl`.
pub(super) fn tag(text: &str) -> Result<String, LanguageError> {
    // Systems write pt_BR.
    let parsed = text.replace('_', "-").parse::<LanguageIdentifier>();
    let parsed = parsed.map_err(|_| LanguageError::Tag(text.to_owned()))?;
    Ok(parsed.to_string())
}

/// Names the cause where an editor's habit is the likely one.
fn syntax(text: &str, error: &serde_json::Error) -> LanguageError {
    let line = text.lines().nth(error.line().saturating_sub(1));
    let found = line.and_then(|it| it.get(error.column().saturating_sub(1)..)?.chars().next());
    let message = error.to_string();
    let message = message
        .rsplit_once(" at line ")
        .map_or(&*message, |it| it.0);
    let why = match found {
        _ if text.trim().is_empty() => "the file is empty".to_owned(),
        _ if error.is_data() => message.to_owned(),
        _ if error.is_eof() => "the file ends before its last `}`".to_owned(),
        Some(quote @ ('“' | '”' | '„' | '«' | '»' | '‘' | '’' | '\'')) => {
            format!("JSON needs the straight quotation mark \" instead of {quote}")
        }
        Some('`') => "remove the lines with ``` around the JSON".to_owned(),
        Some('/' | '#') => "JSON has no comments".to_owned(),
        Some(space) if space.is_whitespace() && !space.is_ascii() => {
            format!(
                "JSON needs a plain space instead of U+{:04X}",
                u32::from(space)
            )
        }
        _ => format!("this is no JSON: {message}"),
    };
    LanguageError::Syntax {
        line: error.line().max(1),
        why,
    }
}

/// JSON in which no object has a key twice. `Value` would drop the first text without a word.
struct Distinct(Value);

impl<'de> Deserialize<'de> for Distinct {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DistinctVisitor).map(Distinct)
    }
}

struct DistinctVisitor;

impl<'de> Visitor<'de> for DistinctVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            if object.contains_key(&key) {
                return Err(A::Error::custom(format!("the key {key:?} is there twice")));
            }
            object.insert(key, entries.next_value::<Distinct>()?.0);
        }
        Ok(object.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(Distinct(item)) = items.next_element()? {
            list.push(item);
        }
        Ok(list.into())
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_f64<E>(self, number: f64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }
}
