//! Only one file of `node/core`, and one of the gateway, decides by the cluster version. All other code asks their named switches.
//! Only the ledger's replay, the migration and the readers of backups know a version that nodes no longer serve.

use crate::{
    report,
    source::{Finding, SourceFile, files},
};

const CHECKED: [&str; 2] = ["node/core/src", "gateway/server"];

const SWITCHES: [&str; 2] = [
    "node/core/src/ledger/legacy/versions.rs",
    "gateway/server/view/src/versions.rs",
];

/// These handle versions as data, and choose no behaviour: one says from which version on a command may be in the log, and one
/// raises the version of the cluster.
const BOOKKEEPING: [&str; 2] = [
    "node/core/src/version.rs",
    "node/core/src/system/upgrade.rs",
];

const COMPARISONS: [&str; 6] = ["<", "<=", "==", "!=", ">=", ">"];

/// Parts of an expression that is a cluster version. Programs and views have a `version` too, so that word alone says nothing.
const OPERANDS: [&str; 3] = ["facts.version", "cluster_version", "ClusterVersion"];

#[test]
fn only_the_switches_compare_cluster_versions() {
    let files = files(&CHECKED, &["rs"]);
    for path in BOOKKEEPING.into_iter().chain(SWITCHES) {
        assert!(
            files.iter().any(|file| file.path == path),
            "{path} is missing"
        );
    }
    report(
        files.iter().flat_map(comparisons).collect(),
        &format!(
            "Add a switch to one of {SWITCHES:?} that is named after the behaviour, and ask that."
        ),
    );
}

/// The versions before the first one that nodes serve.
const UNSERVED: [&str; 7] = [
    "FIRST", "SECOND", "THIRD", "FOURTH", "FIFTH", "SIXTH", "SEVENTH",
];

/// The last four are types and rules that the ledger's replay shares with gateways.
const REPLAYING: [&str; 7] = [
    "node/core/",
    "node/src/migrate/",
    "deploy/cli/backup-format/",
    "proto/src/version.rs",
    "proto/src/cluster.rs",
    "proto/src/register/import.rs",
    "proto/src/register/update.rs",
];

#[test]
fn only_the_replay_names_a_version_that_is_not_served() {
    let mut found = Vec::new();
    for file in files(&["deploy", "gateway", "node", "proto"], &["rs"]) {
        if file.is_test() || REPLAYING.iter().any(|path| file.path.starts_with(path)) {
            continue;
        }
        for (line, text) in (1..).zip(file.production_code().lines()) {
            let mut names = text.split("ClusterVersion::").skip(1);
            if names.any(|name| UNSERVED.iter().any(|old| name.starts_with(old))) {
                found.push(file.at(line, text.trim()));
            }
        }
    }
    report(
        found,
        "A cluster that serves has version 8 or later. Delete the code for earlier ones.",
    );
}

/// Finds the lines of production code that compare a cluster version, or name a particular one.
fn comparisons(file: &SourceFile) -> Vec<Finding> {
    let path = file.path.as_str();
    if file.is_test() || SWITCHES.contains(&path) || BOOKKEEPING.contains(&path) {
        return Vec::new();
    }
    let code = file.production_code();
    // rustfmt puts white space around an operator, and none around the brackets of a generic type.
    let words: Vec<(usize, &str)> = (1..)
        .zip(code.lines())
        .flat_map(|(line, text)| text.split_whitespace().map(move |word| (line, word)))
        .collect();
    let is_operator = |at: usize| {
        words
            .get(at)
            .is_some_and(|(_, word)| COMPARISONS.contains(word))
    };
    let mut found = Vec::new();
    for (at, &(line, word)) in words.iter().enumerate() {
        let is_compared = is_operator(at + 1) || at.checked_sub(1).is_some_and(is_operator);
        let is_version = OPERANDS.iter().any(|operand| word.contains(operand));
        let is_renamed = word.ends_with("ClusterVersion")
            && words.get(at + 1).is_some_and(|(_, next)| *next == "as");
        if names_a_version(word) || is_renamed || (is_version && is_compared) {
            found.push(file.at(line, word));
        }
    }
    found.dedup_by(|one, other| one.place == other.place);
    found
}

/// The first version is exempt, because code passes it to mean "whatever the shard has".
fn names_a_version(word: &str) -> bool {
    let word = word.replace("ClusterVersion::FIRST", "");
    word.contains("ClusterVersion::") || word.contains("ClusterVersion(")
}

#[test]
fn comparisons_of_cluster_versions_are_found() {
    const SALE: &str = "node/core/src/ledger/sales/sale.rs";
    let count = |path: &str, text: &str| {
        let (path, text) = (path.to_owned(), text.to_owned());
        comparisons(&SourceFile { path, text }).len()
    };
    for text in [
        "if step.facts.version >= ClusterVersion::SIXTH {}",
        "if version > ClusterVersion::FIRST {}",
        "if view.cluster_version.get() < 4 {}",
        "let is_new = needed\n    <= self.facts.version;",
        "matches!(version, ClusterVersion(6))",
        "use quorate_proto::ids::ClusterVersion as V;",
    ] {
        assert_eq!(count(SALE, text), 1, "{text}");
        assert_eq!(count(SWITCHES[0], text), 0, "{text}");
        assert_eq!(count("node/core/src/system/tests.rs", text), 0, "{text}");
    }
    for text in [
        "if step.facts.keeps_books() && stored.version() < program.version() {}",
        "fn of(version: ClusterVersion) -> Option<ClusterVersion> {}",
        "facts.version = facts.version.max(version);",
        "Step::new(overlay, shard, ClusterVersion::FIRST, now_ms)",
        "// facts.version >= ClusterVersion::SIXTH",
        "#[cfg(test)]\nmod tests { const V: ClusterVersion = ClusterVersion::SIXTH; }",
    ] {
        assert_eq!(count(SALE, text), 0, "{text}");
    }
}
