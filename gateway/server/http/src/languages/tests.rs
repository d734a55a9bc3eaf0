#![allow(clippy::unwrap_used, reason = "tests")]

use serde_json::json;

use super::*;

const PAGES: [Page; 2] = [Page::Public, Page::Till];

fn with(files: &[Value]) -> Languages {
    let parse = |file: &Value| LanguageFile::parse(&file.to_string()).unwrap();
    Languages::with(files.iter().map(parse).collect()).unwrap()
}

fn only(file: Value) -> Language {
    let languages = with(&[file]);
    let added = languages.all().iter().find(|it| it.is_added());
    added.unwrap().clone()
}

fn warnings(language: &Language) -> Vec<String> {
    let reviews = PAGES.map(|page| language.review(page).unwrap().warnings());
    reviews.concat()
}

#[test]
fn every_shipped_language_has_every_text_with_the_gaps_of_the_english_one() {
    for language in shipped::all() {
        assert_eq!(warnings(&language), [""; 0], "{}", language.tag);
        assert!(!language.name.is_empty() && language.origin.to_lowercase().contains("model"));
    }
}

#[test]
fn the_template_of_a_shipped_language_changes_nothing() {
    for shipped in Languages::default().all() {
        let template = json!(Languages::template(&shipped.tag).unwrap());
        let read = only(template.clone());
        assert_eq!((json!(read), warnings(&read)), (template, Vec::new()));
    }
}

#[test]
fn the_template_of_a_new_language_is_still_in_english() {
    let read = only(json!(Languages::template("pt_br").unwrap()));
    assert_eq!((&*read.tag, &*read.name, &*read.origin), ("pt-BR", "", ""));
    let [public, till] = &warnings(&read)[..] else {
        panic!("{:?}", warnings(&read));
    };
    assert!(public.starts_with("still in English: ") && till.starts_with("still in English: "));
    assert!(public.contains("public.near_me") && !public.contains("public.metres"));
}

#[test]
fn what_a_file_lacks_is_english_and_is_named() {
    let public = json!({"near_me": "Près de moi", "search": "", "route": null});
    let french = only(json!({"language": "fr", "public": public}));
    assert_eq!(french.public["near_me"], "Près de moi");
    assert_eq!(french.public["search"], "Search");
    assert_eq!(french.till, Languages::default().all()[0].till);
    let warnings = warnings(&french);
    let missing = warnings[0].strip_prefix("missing, and shown in English: ");
    let missing: Vec<_> = missing.unwrap().split(", ").collect();
    assert_eq!(missing.len(), french.public.len() - 1);
    assert!(missing.contains(&"public.search") && missing.contains(&"public.route"));
    assert_eq!(
        warnings[1..],
        ["`till` is missing, so that page is in English"]
    );
}

#[test]
fn a_file_changes_only_its_own_texts_of_the_same_language_in_any_order() {
    let peru = json!({"language": "es-PE", "public": {"decimal_point": "."}});
    let spain = json!({"language": "es", "public": {"near_me": "Por aquí"}});
    for files in [[peru.clone(), spain.clone()], [spain, peru]] {
        let languages = with(&files);
        let peru = languages.all().last().unwrap();
        let texts = ["decimal_point", "near_me", "search"].map(|key| &peru.public[key]);
        assert_eq!(texts, [".", "Por aquí", "Buscar"]);
        assert_eq!((&*peru.name, warnings(peru)), ("Español", Vec::new()));
    }
}

#[test]
fn a_text_that_a_page_cannot_use_is_named_and_changes_nothing() {
    let shipped = Languages::template("es").unwrap();
    let long = "a".repeat(3000);
    for (page, key, text, fault) in [
        (
            "public",
            "not_found",
            json!("*{nombre}*"),
            "has {nombre}, but needs {name}",
        ),
        (
            "public",
            "not_found",
            json!("*{name}"),
            "has 1 of `*`, but needs 2",
        ),
        (
            "public",
            "not_found",
            json!("{name} {"),
            "has a brace that belongs to no placeholder",
        ),
        (
            "public",
            "seconds_ago",
            json!("ya"),
            "has no placeholder, but needs {}",
        ),
        ("public", "search", json!(7), "must be a text"),
        (
            "public",
            "search",
            json!("a\u{0}"),
            "has a line break or another control character",
        ),
        ("public", "search", json!({"other": "a"}), "must be a text"),
        ("public", "search", json!(long), "is longer than 2000 bytes"),
        (
            "public",
            "search",
            json!("????"),
            "has lost letters, because the file was not saved as UTF-8",
        ),
        (
            "public",
            "weekdays",
            json!(["lun"]),
            "must be a list of 7 texts",
        ),
        (
            "public",
            "places",
            json!({"one": "uno"}),
            "lacks the form `other`",
        ),
        (
            "public",
            "places",
            json!({"other": "muchos"}),
            "has no placeholder, but needs {n}, in the form `other`",
        ),
        (
            "public",
            "places",
            json!({"one": 1, "other": "{n}"}),
            "has no text in the form `one`",
        ),
        (
            "public",
            "places",
            json!({"uno": "a", "other": "{n}"}),
            "has the form `uno`, which is none of zero, one, two, few, many, other",
        ),
        (
            "till",
            "title",
            json!("Caja {0}"),
            "has {0}, but needs no placeholder",
        ),
        (
            "till",
            "refused",
            json!("No"),
            "has no placeholder, but needs {0}",
        ),
        (
            "till",
            "refusals",
            json!("No"),
            "must be an object with texts",
        ),
    ] {
        let read = only(json!({"language": "es", page: {key: text}}));
        assert_eq!(warnings(&read), [format!("not used: {page}.{key} {fault}")]);
        assert_eq!((&read.public, &read.till), (&shipped.public, &shipped.till));
    }
}

#[test]
fn an_unknown_key_is_named_with_the_one_that_was_meant() {
    let till = json!({"titel": "a", "colour": "b", "refusals": {"site": "c"}});
    let read = only(json!({"language": "es", "public": {"near-me": "d"}, "till": till}));
    let warnings = warnings(&read);
    assert_eq!(
        warnings[0],
        "unknown, and ignored: public.near-me (is it near_me?)"
    );
    for key in [
        "till.titel (is it title?)",
        "till.colour",
        "till.refusals.site",
    ] {
        assert!(warnings[1].contains(key), "{warnings:?}");
    }
}

#[test]
fn a_file_that_cannot_be_used_is_refused_with_its_cause() {
    for (text, cause) in [
        (" \n", "the file is empty"),
        ("{\"till\": {}", "the file ends before its last `}`"),
        (
            "{\n“till”: {}}",
            "2: JSON needs the straight quotation mark \" instead of “",
        ),
        ("{\n\n// French\n}", "3: JSON has no comments"),
        (
            "{\"till\":\u{a0}{}}",
            "1: JSON needs a plain space instead of U+00A0",
        ),
        ("{\"till\": {},\n}", "2: this is no JSON: trailing comma"),
        (
            "{\"till\": {\"a\": \"\",\n\"a\": \"\"}}",
            "2: the key \"a\" is there twice",
        ),
        ("```json\n{}\n```", "1: remove the lines with ```"),
        (
            r#"{"till": {}, "name": "a\nb"}"#,
            "`name` must be one short line",
        ),
        ("[]", "it is no JSON object"),
        (
            r#"{"language": "fr", "search": "a"}"#,
            "it has neither `public` nor `till`",
        ),
        (r#"{"till": {}}"#, "`language` is missing"),
        (
            r#"{"till": {}, "pubic": {}}"#,
            "the key \"pubic\" is not one of",
        ),
        (
            r#"{"till": [], "language": "fr"}"#,
            "`till` must be an object",
        ),
        (
            r#"{"till": {}, "language": "French"}"#,
            "\"French\" is no language tag",
        ),
        (r#"{"till": {}, "language": "../fr"}"#, "is no language tag"),
        (
            r#"{"till": {}, "language": "he", "direction": "left"}"#,
            "`direction` must be",
        ),
        (
            r#"{"till": {}, "language": "si", "name": "?????"}"#,
            "not saved as UTF-8",
        ),
    ] {
        let said = match LanguageFile::parse(text).unwrap_err() {
            LanguageError::Syntax { line, why } => format!("{line}: {why}"),
            other => other.to_string(),
        };
        assert!(said.contains(cause), "{text}: {said}");
    }
    let file = |tag| LanguageFile::parse(&json!({"language": tag, "till": {}}).to_string());
    let twice = Languages::with(["fr", "de", "FR"].map(|tag| file(tag).unwrap()).into());
    assert_eq!(
        twice.unwrap_err().to_string(),
        "two files have the language fr"
    );
}
