//! The key `own_site`: what it is read as, its errors and warnings, and the effect of changing it.
#![allow(clippy::unwrap_used, reason = "tests")]

use serde_json::json;

use super::*;

/// The value of `own_site` is on line 11.
fn text(own_site: &str) -> String {
    format!(
        "\
id: food
time_zone: America/Lima
id_schemes: [VOUCHER]
classes: [poor, basic]
exceptions: [{{ground: closed}}]
rules:
- id: a
  from: 2027-01-01T00:00
  largest_sale: 5
  allow: [{{amount: 5, per: month}}]
  own_site: {own_site}
"
    )
}

fn read(text: &str) -> Result<ProgramInFile, ConfigError> {
    ProgramInFile::parse(Path::new("p.yaml"), text)
}

fn program(own_site: &str) -> Program {
    read(&text(own_site)).unwrap().program().clone()
}

fn warned(text: &str) -> String {
    let file = read(text).unwrap();
    Vec::from_iter(file.warnings_in_shadow().iter().map(ToString::to_string)).join("\n")
}

const FULL: &str = "{for: [poor], except_site_types: [\"02\"], except_grounds: [closed]}";

#[test]
fn each_form_is_described_and_written_back() {
    assert!(!program("none").requires_own_sites());
    for (written, described) in [
        ("required", "required"),
        (
            FULL,
            "required for poor, except at sites of type 02, or with the exception closed",
        ),
    ] {
        assert_eq!(warned(&text(written)), "");
        let program = program(written);
        let differences = text::differences(Some(&self::program("none")), &program);
        assert_eq!(
            differences,
            [format!("~ rule a: own site \"\" → {described:?}")]
        );
        assert_eq!(read(&yaml::write(&program)).unwrap().program(), &program);
    }
}

#[test]
fn a_wrong_value_is_refused_with_its_line() {
    for (written, words) in [
        ("", "`own_site` is empty"),
        ("true", "required, none, or a section"),
        ("P-0001", "\"P-0001\" is not known"),
        ("{for: []}", "`own_site.for` is empty"),
        (
            "{for: [rich]}",
            "rich is not among the program's classes, which are poor and basic",
        ),
        ("{for: [poor, poor]}", "listed twice"),
        ("{except: [closed]}", "except_grounds"),
        ("{except_site_types: [mart]}", "not \"mart\""),
        ("{except_grounds: [moved]}", "list it under `exceptions`"),
    ] {
        let error = read(&text(written)).err().unwrap().to_string();
        assert!(
            error.contains("p.yaml:11") && error.contains(words),
            "{written}: {error}"
        );
    }
}

#[test]
fn a_clause_that_is_probably_not_meant_gets_a_warning() {
    let next =
        "- {id: b, from: 2027-02-01T00:00, largest_sale: 5, allow: [{amount: 5, per: month}]}\n";
    assert!(
        warned(&(text("required") + next)).contains("does not inherit the `own_site` of rule a")
    );
    assert_eq!(
        warned(&(text("required") + &next.replace("]}", "], own_site: none}"))),
        ""
    );
    assert_eq!(warned(&(text("none") + next)), "");
    assert!(warned(&(text(FULL) + "  site_types: [\"01\"]\n")).contains("`site_types` lacks 02"));
    assert!(warned(&text("{except_site_types: [\"20\"]}")).contains("the site type 20"));
}

#[test]
fn the_effect_names_who_may_buy_elsewhere() {
    let (before, after) = (program("required"), program(FULL));
    let effect = Effect::of(Some(&before), &after, before.rules()[0].effective_from_ms).to_json();
    let lines = effect["lines"].as_array().unwrap().iter();
    let lines = lines.map(|it| json!([it["who"], it["direction"], it["before"], it["after"]]));
    let only = "only at sites of type 02, or with the exception closed";
    assert_eq!(
        Vec::from_iter(lines),
        [
            json!(["poor", "gains", "denied", only]),
            json!(["basic and other", "gains", "denied", "allowed"]),
        ]
    );
}
