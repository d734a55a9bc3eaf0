//! The files from which a till takes its texts: one for each language of the gateway, and their list.

use quorate_gateway_http::languages::{Language, Languages};
use serde_json::{Value, json};

/// A file of JSON at its path.
#[derive(Hash)]
pub(crate) struct TextFile {
    pub(crate) path: String,
    pub(crate) json: String,
}

/// `/languages.json`, and `/languages/TAG.json` for each language.
pub(crate) fn files(languages: &Languages) -> Vec<TextFile> {
    let entry = |it: &Language| json!({ "tag": it.tag, "name": it.name, "isAdded": it.is_added() });
    let list = TextFile {
        path: "/languages.json".to_owned(),
        json: Value::from_iter(languages.all().iter().map(entry)).to_string(),
    };
    let texts = languages.all().iter().map(|language| {
        let mut texts = language.till.clone();
        texts.insert("direction".to_owned(), json!(language.direction));
        TextFile {
            path: format!("/languages/{}.json", language.tag),
            json: Value::from(texts).to_string(),
        }
    });
    [list].into_iter().chain(texts).collect()
}
