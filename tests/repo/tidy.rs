//! The project's conventions as tests. Each failure lists the violations and says how to fix them.

#[path = "tidy/commit.rs"]
mod commit;
#[path = "tidy/crates.rs"]
mod crates;
#[path = "tidy/docs.rs"]
mod docs;
#[path = "tidy/layers.rs"]
mod layers;
#[path = "tidy/rules.rs"]
mod rules;
#[path = "tidy/source.rs"]
mod source;
#[path = "tidy/version.rs"]
mod version;
#[path = "tidy/versions.rs"]
mod versions;

use std::{collections::BTreeSet, fs, path::Path};

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use source::{Finding, SourceFile, files};

/// Top-level names that hold code.
const TOPS: [&str; 5] = ["proto", "node", "gateway", "tests", "deploy"];

/// Applies a rule to every file with one of the extensions. `fix` is shown below the violations.
fn check(rule: fn(&SourceFile) -> Vec<Finding>, extensions: &[&str], fix: &str) {
    let files = files(&TOPS, extensions);
    assert!(files.len() > 4, "found only {} source files", files.len());
    report(files.iter().flat_map(rule).collect(), fix);
}

fn report(findings: Vec<Finding>, fix: &str) {
    let list: Vec<String> = findings
        .iter()
        .map(|finding| format!("  {}: {}", finding.place, finding.what))
        .collect();
    assert!(list.is_empty(), "\n{}\n\n{fix}\n", list.join("\n"));
}

#[test]
fn foreign_crates_are_used_in_their_own_modules() {
    check(
        rules::foreign_crates,
        &["rs"],
        "Only the modules listed in tests/repo/tidy/rules.rs may use this crate. Move the code there, or use the \
         types that those modules export.",
    );
}

#[test]
fn every_path_of_a_rule_has_a_file() {
    let files = files(&TOPS, &["rs"]);
    let is_missing = |place: &&str| !files.iter().any(|file| file.path.starts_with(place));
    let missing: Vec<&str> = rules::places().filter(is_missing).collect();
    assert!(
        missing.is_empty(),
        "{missing:?}: correct tests/repo/tidy/rules.rs"
    );
}

#[test]
fn time_randomness_and_spawning_are_injected() {
    check(
        rules::ambient,
        &["rs"],
        "Use the clock, the random numbers and the spawner of an `Env` (quorate-link), and pass configuration \
         as a value, so that the simulation can run the same code.",
    );
}

#[test]
fn every_select_is_biased() {
    check(
        rules::unbiased,
        &["rs"],
        "Start the `select!` with `biased;` and order its branches by priority. Without it, the branch is chosen \
         at random, and a simulation with the same seed can run differently.",
    );
}

#[test]
fn only_the_command_line_prints() {
    check(
        rules::printing,
        &["rs"],
        "Log with `tracing`, where the event is handled.",
    );
}

#[test]
fn every_file_has_module_documentation() {
    check(
        rules::module_docs,
        &["rs"],
        "Start the file with a `//!` comment: its purpose and its invariants.",
    );
}

#[test]
fn there_is_no_unfinished_code() {
    check(
        rules::unfinished,
        &["rs", "proto", "sh", "js", "mjs", "css", "html"],
        "Finish it or remove it.",
    );
}

#[test]
fn no_test_is_ignored() {
    check(rules::ignored_tests, &["rs"], "Fix the test or delete it.");
}

#[test]
fn text_uses_the_agreed_terms() {
    check(
        rules::vocabulary,
        &[
            "rs", "proto", "sh", "toml", "md", "js", "mjs", "css", "html",
        ],
        "Use program, leader and follower, allow and deny. Use no em dashes and no paths of your own machine.",
    );
}

#[test]
fn files_of_other_projects_are_unchanged() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("gateway/web/vendor");
    let list = fs::read_to_string(folder.join("VENDOR.toml")).expect("the list of files");
    let list: toml::Table = list.parse().expect("the list is valid TOML");
    let files = fs::read_dir(&folder).expect("the folder can be read");
    let names = files.map(|file| file.expect("the folder can be read").file_name());
    for name in names.filter(|name| name != "VENDOR.toml") {
        let name = name.to_string_lossy();
        let bytes = fs::read(folder.join(&*name)).expect("the file can be read");
        let hash = HEXLOWER.encode(&Sha256::digest(&bytes));
        let listed = list
            .get(&*name)
            .and_then(|entry| entry.get("sha256")?.as_str());
        assert_eq!(
            listed,
            Some(&*hash),
            "{name}: write your changes elsewhere, or update VENDOR.toml"
        );
    }
}

#[test]
fn crates_depend_on_lower_layers_only() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut manifests = files(&TOPS, &["toml"]);
    manifests.retain(|file| file.path.ends_with("/Cargo.toml"));
    manifests.push(SourceFile {
        path: "Cargo.toml".to_owned(),
        text: fs::read_to_string(root.join("Cargo.toml")).expect("the root manifest"),
    });
    report(
        manifests.iter().flat_map(layers::dependencies).collect(),
        "The layers and their allowed dependencies are listed in tests/repo/tidy/layers.rs.",
    );
}

#[test]
fn project_files_are_complete() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    report(
        layers::project_files(|path| fs::read_to_string(root.join(path)).ok()),
        "Restore the file or the section.",
    );
}

#[test]
fn the_tests_that_prove_security_exist() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/security.md");
    let text = fs::read_to_string(path).expect("the page exists");
    let tables = text.lines().filter(|line| line.starts_with("| "));
    let quoted = tables.flat_map(|line| line.split('`').skip(1).step_by(2));
    let named: BTreeSet<&str> = quoted
        .filter(|name| name.matches('_').count() > 2)
        .collect();
    assert!(named.len() > 20, "{named:?}");
    let files = files(&TOPS, &["rs"]);
    let missing = named.iter().filter(|name| {
        let definition = format!("fn {name}(");
        !files.iter().any(|file| file.text.contains(&definition))
    });
    assert_eq!(missing.collect::<Vec<_>>(), Vec::<&&str>::new());
}
