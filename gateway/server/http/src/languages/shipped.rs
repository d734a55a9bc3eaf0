//! The languages in the binary. Each has a file in `gateway/web/public/languages`, and one in `gateway/web/till/languages`.

use serde_json::{Map, Value};

use super::{Direction, Language, LanguageFile};

const TESTED: &str = "a test reads every shipped language";

macro_rules! files {
    ($($tag:literal),+) => {
        &[$([
            include_str!(concat!("../../../../web/public/languages/", $tag, ".json")),
            include_str!(concat!("../../../../web/till/languages/", $tag, ".json")),
        ]),+]
    };
}

/// The texts of the public page and of the till. English is the first.
const FILES: &[[&str; 2]] = files!("en", "ko", "es", "ar", "si", "ta", "hi", "ms");

/// English first. Each has the reviews of its files.
pub(super) fn all() -> Vec<Language> {
    let files: Vec<LanguageFile> = FILES.iter().map(read).collect();
    let english = Language {
        tag: files[0].tag.clone(),
        name: String::new(),
        direction: Direction::Ltr,
        origin: String::new(),
        public: files[0].public.clone(),
        till: files[0].till.clone(),
        reviews: None,
    };
    let language = |file| Language::of(file, &english, &english);
    files.iter().map(language).collect()
}

/// Joins the two files of a language into one, as an operator writes it.
fn read(texts: &[&str; 2]) -> LanguageFile {
    let [mut public, mut till] =
        texts.map(|text| serde_json::from_str::<Map<String, Value>>(text).expect(TESTED));
    let head = ["language", "name", "direction", "origin"];
    let mut file: Map<_, _> = (head.iter().filter_map(|key| public.remove_entry(*key))).collect();
    till.remove("about");
    till.remove("direction");
    file.insert("public".to_owned(), public.into());
    file.insert("till".to_owned(), till.into());
    LanguageFile::parse(&Value::from(file).to_string()).expect(TESTED)
}
