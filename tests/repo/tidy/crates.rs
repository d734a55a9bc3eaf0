//! Rules for the crates that makers of terminals use: they can be packaged, and the manual's examples of them compile.
//!
//! `make crates` packages and builds them, which takes minutes. These rules find the usual causes of its failure.

use std::{fs, path::Path};

use crate::{
    report,
    source::{Finding, SourceFile, files},
};

/// Their directories, each after those that it depends on.
const CRATES: [&str; 4] = ["proto", "proto/link", "gateway/client", "gateway/terminal"];

const PAGE: &str = "docs/terminals/rust-client.md";

#[test]
fn the_client_crates_can_be_packaged() {
    let root: toml::Table = read("Cargo.toml").parse().expect("valid TOML");
    let workspace = &root["workspace"];
    let mut packaged = Vec::new();
    for directory in CRATES {
        let manifest = read(&format!("{directory}/Cargo.toml"));
        let manifest: toml::Table = manifest.parse().expect("valid TOML");
        let package = &manifest["package"];
        let name = package["name"].as_str().expect("a name");
        for key in ["description", "license", "readme"] {
            assert!(package.get(key).is_some(), "{name} has no `{key}`");
        }
        assert!(package.get("publish").is_none(), "{name} has `publish`");
        assert_eq!(read(&format!("{directory}/LICENSE")), read("LICENSE"));
        assert_eq!(
            workspace["dependencies"][name].get("version"),
            Some(&workspace["package"]["version"]),
            "the version of {name} in [workspace.dependencies]"
        );
        let sections = manifest
            .iter()
            .filter(|(key, _)| key.ends_with("dependencies"));
        let dependencies = sections
            .flat_map(|(_, section)| section.as_table())
            .flatten();
        for (ours, _) in dependencies.filter(|(it, _)| it.starts_with("quorate")) {
            assert!(packaged.contains(ours), "{name} depends on {ours}");
        }
        packaged.push(name.to_owned());
    }
}

#[test]
fn the_client_crates_include_only_their_own_files() {
    report(
        files(&CRATES, &["rs"])
            .iter()
            .flat_map(foreign_includes)
            .collect(),
        "A package contains only the directory of its crate. Move the file there, or the test to `tests`.",
    );
}

#[test]
fn the_examples_of_the_manual_are_documentation_tests() {
    let sources = files(&CRATES, &["rs"]);
    let lines = sources.iter().flat_map(|file| file.text.lines());
    let comments = lines.filter_map(|line| {
        let line = line.trim_start();
        line.strip_prefix("///").or(line.strip_prefix("//!"))
    });
    let shown = comments.map(|line| line.strip_prefix(' ').unwrap_or(line));
    let shown: Vec<_> = shown.filter(|line| !line.starts_with("# ")).collect();
    let documentation = shown.join("\n");

    let page = read(PAGE);
    let examples: Vec<_> = page.split("```rust\n").skip(1).collect();
    assert!(examples.len() > 2, "{PAGE} has lost its examples");
    for example in examples {
        let (code, _) = example.split_once("```").expect("the block ends");
        assert!(
            documentation.contains(&format!("```no_run\n{code}```")),
            "no doc comment has this example of {PAGE}:\n{code}"
        );
    }
}

fn read(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Finds files that are compiled in from outside the directory of the crate.
fn foreign_includes(file: &SourceFile) -> Vec<Finding> {
    let mut insides = CRATES
        .iter()
        .rev()
        .filter_map(|it| file.path.strip_prefix(it));
    let inside = insides.next().expect("a file of these crates");
    let depth = inside.matches('/').count() - 1;
    let marks = ["include_str!(\"", "include_bytes!(\"", "#[path = \""];
    let mut found = Vec::new();
    for (line, text) in (1..).zip(file.text.lines()) {
        let paths = marks
            .iter()
            .filter_map(|mark| text.split_once(mark)?.1.split('"').next());
        let foreign = paths.filter(|path| path.matches("../").count() > depth);
        found.extend(foreign.map(|path| file.at(line, path)));
    }
    found
}

#[test]
fn a_file_of_another_crate_is_found() {
    let found = |path: &str| {
        let text = "const A: &str = include_str!(\"../../a.json\");".to_owned();
        let path = path.to_owned();
        foreign_includes(&SourceFile { path, text }).len()
    };
    assert_eq!(found("proto/src/a/b.rs"), 0);
    assert_eq!(found("proto/link/src/a.rs"), 1);
}
