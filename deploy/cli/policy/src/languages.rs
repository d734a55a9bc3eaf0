//! Reads the names that a program has in each language.

use std::collections::BTreeMap;

use quorate_proto::{
    limits::{LABEL_BYTES_MAX, LANGUAGES_MAX, SYMBOL_BYTES_MAX},
    program::Names,
    text,
};

use crate::{draft::label, holders::few_and_distinct, remark::Remark, schema::LanguageEntry};

pub(super) fn names(entries: &[LanguageEntry]) -> Result<Vec<Names>, Remark> {
    let languages = entries.iter().enumerate().map(|(index, entry)| {
        let title = format!("language {:?}", entry.language);
        language(entry).map_err(|remark| remark.within(format_args!("languages.{index}"), title))
    });
    let languages = languages.collect::<Result<Vec<_>, _>>()?;
    let tags = languages.iter().map(|it| it.language.to_ascii_lowercase());
    few_and_distinct("languages", &tags.collect::<Vec<_>>(), LANGUAGES_MAX)?;
    Ok(languages)
}

fn language(entry: &LanguageEntry) -> Result<Names, Remark> {
    if !is_tag(&entry.language) {
        let why = "`language` must be a tag such as es or zh-TW";
        return Err(Remark::new("language", why));
    }
    text::line(&entry.program, LABEL_BYTES_MAX)
        .map_err(|fault| Remark::new("program", format!("`program` {fault}")))?;
    Ok(Names {
        language: entry.language.clone(),
        program: label(&entry.program),
        products: by_id("products", &entry.products)?,
        classes: by_id("classes", &entry.classes)?,
        site_types: by_id("site_types", &entry.site_types)?,
        grounds: by_id("grounds", &entry.grounds)?,
        units: by_id("units", &entry.units)?,
        id_schemes: by_id("id_schemes", &entry.id_schemes)?,
    })
}

fn is_tag(text: &str) -> bool {
    let is_subtag = |part: &str| {
        (1..=8).contains(&part.len()) && part.bytes().all(|it| it.is_ascii_alphanumeric())
    };
    text.len() <= SYMBOL_BYTES_MAX && text.split('-').all(is_subtag)
}

fn by_id(key: &str, names: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Remark> {
    let names = names.iter().map(|(id, name)| {
        let refuse = |why: String| Remark::new(format!("{key}.{id}"), format!("`{key}`: {why}"));
        text::required_line(id, SYMBOL_BYTES_MAX)
            .map_err(|fault| refuse(format!("the key {id:?} {fault}")))?;
        text::required_line(name, LABEL_BYTES_MAX)
            .map_err(|fault| refuse(format!("the name of {id} {fault}")))?;
        Ok((id.clone(), label(name)))
    });
    names.collect()
}
