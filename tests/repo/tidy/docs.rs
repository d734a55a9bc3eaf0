//! Rules for the documentation: links and paths lead somewhere, and the README is short and has the current figures.

use std::{fs, path::Path};

use crate::{
    TOPS, report,
    source::{Finding, SourceFile, files},
};

const README_WORDS_MAX: usize = 1000;

/// Where the pages of the manual are.
const MANUAL: [&str; 5] = [
    "docs",
    "README.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "SECURITY.md",
];

/// The pages with measurements.
const RESULTS: &str = "docs/internals/results/";

/// Files that may name paths.
const EXTENSIONS: [&str; 12] = [
    "md", "rs", "proto", "toml", "yaml", "service", "sh", "py", "js", "mjs", "html", "css",
];

#[test]
fn links_lead_to_files_and_headings() {
    let pages = everything(&["md"]);
    assert!(pages.len() > 20, "found only {} pages", pages.len());
    report(
        pages.iter().flat_map(broken_links).collect(),
        "Link relative to the page. An anchor is a heading in lower case, with hyphens for its spaces.",
    );
}

#[test]
fn named_paths_exist() {
    let mut files = everything(&EXTENSIONS);
    files.push(SourceFile::read("Makefile"));
    // The tests of these rules invent paths.
    files.retain(|file| !file.path.starts_with("tests/repo/tidy/"));
    report(
        files.iter().flat_map(missing_paths).collect(),
        "Name the file by its present path from the root of the repository.",
    );
}

#[test]
fn the_summary_lists_every_page_once() {
    let summary = SourceFile::read("docs/SUMMARY.md");
    let wrong = files(&MANUAL, &["md"]).into_iter().filter_map(|page| {
        let from_root = format!("../{}", page.path);
        let path = page.path.strip_prefix("docs/").unwrap_or(&from_root);
        let count = links(&summary.text).filter(|(_, it)| *it == path).count();
        (count != 1 && page.path != summary.path)
            .then(|| page.at(1, format!("listed {count} times")))
    });
    report(wrong.collect(), "List the page in docs/SUMMARY.md.");
}

#[test]
fn results_name_their_date_and_version() {
    let mut pages = files(&[RESULTS], &["md"]);
    assert!(pages.len() >= 5, "found only {} pages", pages.len());
    let new = tempfile::NamedTempFile::new().expect("a temporary file");
    quorate_harness::results::write_page(new.path(), "# Title\n\nText.\n")
        .expect("the page is written");
    let text = fs::read_to_string(&new).expect("the page can be read");
    assert!(
        text.contains(env!("CARGO_PKG_VERSION")) && text.ends_with(".\n\nText.\n"),
        "{text}"
    );
    pages.push(SourceFile {
        path: "a new page".to_owned(),
        text,
    });

    let date = |page: &SourceFile| {
        let stamp = page.text.lines().nth(2)?.strip_prefix("Measured on ")?;
        let (date, _) = stamp.split_once(" with version ")?;
        date.parse::<jiff::civil::Date>().ok()
    };
    let unstamped = pages.iter().filter(|page| date(page).is_none());
    report(
        unstamped
            .map(|page| page.at(3, "no date and version"))
            .collect(),
        "Write the page with `make measure`.",
    );
}

#[test]
fn the_readme_is_short() {
    let words = SourceFile::read("README.md")
        .text
        .split_whitespace()
        .count();
    assert!(
        words <= README_WORDS_MAX,
        "README.md has {words} words: move details to docs/"
    );
}

#[test]
fn the_figures_of_the_readme_are_those_of_the_results() {
    let readme = SourceFile::read("README.md");
    let mut stale = Vec::new();
    let mut checked = 0;
    for (line, text) in prose(&readme) {
        for (label, page) in links(text).filter(|(_, target)| target.starts_with(RESULTS)) {
            let results = SourceFile::read(page).text;
            let measured: Vec<_> = numbers(&results).collect();
            checked += numbers(label).count();
            let missing = numbers(label).filter(|number| !measured.contains(number));
            stale.extend(
                missing.map(|number| readme.at(line, format!("{number} is not in {page}"))),
            );
        }
    }
    assert!(checked > 0, "no figure links to {RESULTS}");
    report(stale, "Copy the figure from the page that it links to.");
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The source and the documentation.
fn everything(extensions: &[&str]) -> Vec<SourceFile> {
    let tops = [&TOPS[..], &MANUAL].concat();
    files(&tops, extensions)
}

/// The lines outside code blocks, with their numbers.
fn prose(page: &SourceFile) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(page.text.lines()).filter(move |(_, line)| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}

/// The label and the target of each link and picture in a line.
fn links(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let markdown = line.match_indices("](").filter_map(|(at, mark)| {
        let label = line[..at].rsplit('[').next()?;
        Some((label, line[at + mark.len()..].split(')').next()?))
    });
    let pictures = line.split(" src=\"").skip(1);
    markdown.chain(pictures.filter_map(|rest| Some(("", rest.split('"').next()?))))
}

fn broken_links(page: &SourceFile) -> Vec<Finding> {
    let own = root().join(&page.path);
    let is_broken = |target: &str| {
        let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
        let linked = own.with_file_name(path);
        let text = match path {
            "" => page.text.clone(),
            _ if !linked.exists() => return true,
            _ => fs::read_to_string(linked).unwrap_or_default(),
        };
        let linked = SourceFile {
            path: path.to_owned(),
            text,
        };
        !anchor.is_empty()
            && !prose(&linked).any(|(_, line)| anchor_of(line).is_some_and(|it| it == anchor))
    };
    let targets =
        prose(page).flat_map(|(line, text)| links(text).map(move |(_, target)| (line, target)));
    targets
        .filter(|(_, target)| !target.contains("://") && is_broken(target))
        .map(|(line, target)| page.at(line, target))
        .collect()
}

/// The anchor that GitHub gives a heading; `None` for other lines.
fn anchor_of(line: &str) -> Option<String> {
    let title = line.strip_prefix('#')?.trim_start_matches('#').trim();
    let kept = title.matches(|it: char| it.is_alphanumeric() || " -_".contains(it));
    Some(kept.collect::<String>().to_lowercase().replace(' ', "-"))
}

/// Finds words that start with a top-level directory and name no file, neither from the root nor from a directory above
/// this file, such as its crate. Pages are searched whole, source only in its comments and for `docs/`.
fn missing_paths(file: &SourceFile) -> Vec<Finding> {
    let is_page = file.path.ends_with(".md");
    let mut found = Vec::new();
    for (line, text) in (1..).zip(file.text.lines()) {
        let is_comment = ["//", "/*", "* ", "# "]
            .iter()
            .any(|mark| text.trim_start().starts_with(mark));
        let tops = if is_page || is_comment {
            &TOPS[..]
        } else {
            &[]
        };
        let words = text.split(|it: char| !(it.is_ascii_alphanumeric() || "/._-*{<$".contains(it)));
        let paths = words.map(|word| word.trim_end_matches('.')).filter(|word| {
            let top = word.split_once('/').map_or("", |(top, _)| top);
            // In source, `node/3` is more likely a part of a URI.
            let is_path = is_page || word.contains('.') || word.matches('/').count() > 1;
            (top == "docs" || tops.contains(&top) && is_path)
                && !word.contains(['*', '{', '<', '$'])
        });
        let own = root().join(&file.path);
        let bases = || {
            own.ancestors()
                .skip(1)
                .take_while(|base| base.starts_with(root()))
        };
        let missing = paths.filter(|path| !bases().any(|base| exists(&base.join(path))));
        found.extend(missing.map(|path| file.at(line, path)));
    }
    found
}

/// An ADR may be named by its number.
fn exists(path: &Path) -> bool {
    let Some((directory, name)) = path.parent().zip(path.file_name()) else {
        return false;
    };
    if directory.ends_with("adr") {
        let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
        return entries.any(|entry| {
            entry
                .file_name()
                .as_encoded_bytes()
                .starts_with(name.as_encoded_bytes())
        });
    }
    path.exists()
}

/// The numbers in a text, without separators of thousands.
fn numbers(text: &str) -> impl Iterator<Item = String> {
    let runs = text.split(|it: char| !(it.is_ascii_digit() || ".,".contains(it)));
    let numbers = runs.map(|run| run.trim_matches(['.', ',']).replace(',', ""));
    numbers.filter(|number| !number.is_empty())
}

#[test]
fn broken_links_and_missing_paths_are_found() {
    let found = |rule: fn(&SourceFile) -> Vec<Finding>, path: &str, text: &str| {
        let (path, text) = (path.to_owned(), text.to_owned());
        let findings = rule(&SourceFile { path, text }).into_iter();
        findings.map(|finding| finding.what).collect::<Vec<_>>()
    };
    let page = "## A `b`, c\n[1](#a-b-c) [2](#d) [3](start.md#sell) [4](start.md#buy) [5](gone.md) [6](https://example.org)\n\
                <img src=\"gone.png\">\n```\n[7](code.md)\n# d\n```\n";
    assert_eq!(
        found(broken_links, "docs/a.md", page),
        ["#d", "start.md#buy", "gone.md", "gone.png"]
    );
    let source = "// node/src/lib.rs, node/src/gone.rs, docs/internals/adr/0001 and docs/internals/adr/9999.\n\
                  let (message, route) = (\"see docs/gone.md\", \"gateway/one\");";
    let missing = [
        "node/src/gone.rs",
        "docs/internals/adr/9999",
        "docs/gone.md",
    ];
    assert_eq!(found(missing_paths, "node/src/a.rs", source), missing);
}
