//! Everything that we ship has the version of the workspace.
//!
//! The binary, its status and its metrics take the number from their crates. Packages and the image ask the binary.

use crate::{
    TOPS, report,
    source::{Finding, SourceFile, files},
};

/// Files that cannot take the version from Cargo, and the text that precedes it there.
const COPIES: [(&str, &str); 4] = [
    ("deploy/container/compose.yaml", "localhost/quorate:"),
    ("deploy/helm/quorate/Chart.yaml", "\nversion: "),
    ("deploy/helm/quorate/Chart.yaml", "\nappVersion: \""),
    ("gateway/python/pyproject.toml", "\nversion = \""),
];

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn crates_chart_image_and_wheel_have_one_version() {
    let mut versions = Vec::new();
    for (path, before) in COPIES {
        let file = SourceFile::read(path);
        let (_, rest) = file.text.split_once(before).expect(path);
        let version = rest.split(['"', '}', '\n']).next().expect(path);
        versions.push((path.to_owned(), version.to_owned()));
    }
    for file in files(&[&TOPS[..], &["Cargo.lock"]].concat(), &["lock"]) {
        versions.extend(our_crates(&file));
    }
    assert!(versions.len() > 20, "found only {versions:?}");
    let others = versions.into_iter().filter(|(_, it)| it != VERSION);
    report(
        others
            .map(|(place, what)| Finding { place, what })
            .collect(),
        &format!("Write {VERSION} there. `cargo update --workspace` updates a lock file."),
    );
}

/// The place and the version of each crate of this repository in a lock file.
fn our_crates(file: &SourceFile) -> Vec<(String, String)> {
    let lock: toml::Table = file.text.parse().expect("valid TOML");
    let packages = lock["package"].as_array().expect("a list of packages");
    let ours = packages.iter().filter(|it| it.get("source").is_none());
    ours.map(|package| {
        let text = |key: &str| package[key].as_str().expect("a string");
        (
            format!("{}, {}", file.path, text("name")),
            text("version").to_owned(),
        )
    })
    .collect()
}
