//! Checks that every command and flag that a message or a page recommends exists.
//!
//! | advice | is checked against |
//! |---|---|
//! | `quorate admin status --check`, or a short form such as `status --check` | that command |
//! | a line of a code block | the same, and clap's rules about required and conflicting flags |
//! | a bare flag in a message | every command that can print it, by the call graph in [`reach`] |
//! | the same, followed by "if the command has it" | any command |
//! | a bare flag in a help | that command |
//! | a bare flag in a page or another file | the commands that the file names |

mod items;
mod line;
mod mentions;
mod reach;

use std::{collections::BTreeSet, fs};

use clap::{Command, CommandFactory as _};

use super::source;
use crate::cli::Cli;
use line::Tree;
use mentions::{Form, Mention};

/// Text files in which advice can stand.
const EXTENSIONS: [&str; 15] = [
    "md", "rs", "proto", "py", "js", "html", "json", "yaml", "toml", "tpl", "txt", "sh", "service",
    "conf", "",
];

/// Why the reader of tables may name flags that some of its callers lack.
const TABLE_OPTIONS: &str = "only a table that was opened with these options gets this advice";

/// Advice that looks wrong and is right: the file, a part of the finding, and why.
const EXCEPTIONS: &[(&str, &str, &str)] = &[
    (
        "CHANGELOG.md",
        "has no command `release`",
        "says that it is gone",
    ),
    ("CHANGELOG.md", "has --count-gains", "says that it is gone"),
    (
        "CHANGELOG.md",
        "--refuse-unknown-columns",
        "says that it is gone",
    ),
    (
        "CHANGELOG.md",
        "--ends-with-line-break",
        "says that it is gone",
    ),
    ("CHANGELOG.md", "--registrars-only", "says that it is gone"),
    ("CHANGELOG.md", "has --strict", "says that it is gone"),
    ("CHANGELOG.md", "has --details", "says that it is gone"),
    ("CHANGELOG.md", "has --grounds", "says that it is gone"),
    (
        "CHANGELOG.md",
        "has --invent-holders",
        "says that it is gone",
    ),
    ("CHANGELOG.md", "has --not-now", "says that it is gone"),
    ("CHANGELOG.md", "has --lang", "says that it is gone"),
    (
        "docs/internals/benchmarks.md",
        "named here",
        "flags of the benchmarks",
    ),
    (
        "docs/internals/testing.md",
        "named here",
        "flags of the test programs",
    ),
    (
        "tests/clients/terminals/README.md",
        "named here",
        "flags of that test program",
    ),
    (
        "deploy/cli/policy/src/remark.rs",
        "--accept",
        "the commands that found a cluster replace this advice",
    ),
    (
        "deploy/cli/policy/src/warning_tests.rs",
        "--accept",
        "the options that these tests expect",
    ),
    (
        "deploy/cli/src/counter/goods.rs",
        "--program is missing in `terminal slips`",
        "it calls another `find`",
    ),
    (
        "deploy/cli/tables/src/table/dialect/suspects.rs",
        " is missing in ",
        TABLE_OPTIONS,
    ),
    (
        "deploy/cli/tables/src/table/dialect/columns.rs",
        " is missing in ",
        TABLE_OPTIONS,
    ),
    (
        "deploy/cli/tables/src/table/dialect/translator.rs",
        " is missing in ",
        TABLE_OPTIONS,
    ),
    (
        "deploy/cli/tables/src/table.rs",
        "--skip-sheet is missing in ",
        "only a run over all sheets gets this advice",
    ),
    (
        "deploy/cli/tables/src/table/header.rs",
        " is missing in ",
        TABLE_OPTIONS,
    ),
    (
        "deploy/cli/tables/src/table/names.rs",
        " is missing in ",
        TABLE_OPTIONS,
    ),
    (
        "deploy/cli/common/src/exit.rs",
        "with --request-id {request_id}",
        "commands without the flag repeat their writes themselves",
    ),
    (
        "deploy/cli/common/src/exit.rs",
        "another --request-id",
        "only an id that was typed can be in conflict",
    ),
    (
        "deploy/cli/trial/src/demo.rs",
        "quorate {} --config",
        "a command line for a node or a gateway",
    ),
    (
        "deploy/cli/trial/src/demo/selling.rs",
        "--product {} --qty",
        "a part of a command line of `sell`",
    ),
];

/// A path from the root of the repository, and the text of that file.
type File = (String, String);

/// The file, and what is wrong in it.
type Finding = (String, String);

#[test]
fn every_recommended_command_and_flag_exists() {
    let root = built();
    let (tree, files) = (Tree::new(&root), files());
    let mut findings = BTreeSet::new();
    let mut checked = 0;
    for (path, text) in &files {
        let mentions = mentions::in_file(path, text);
        checked += mentions.iter().filter(|it| it.form.is_whole()).count();
        findings.extend(of_file(&tree, path, &mentions));
    }
    assert!(checked > 500, "found only {checked} commands");
    findings.extend(of_help(&tree));
    findings.extend(reach::bare_flags(&tree, &files));

    let excuses =
        |(path, part, _): &(&str, &str, &str), it: &Finding| it.0 == *path && it.1.contains(part);
    let wrong = findings
        .iter()
        .filter(|it| !EXCEPTIONS.iter().any(|one| excuses(one, it)));
    let mut lines: Vec<_> = wrong
        .map(|(path, what)| format!("  {path}: {what}"))
        .collect();
    let unused = EXCEPTIONS
        .iter()
        .filter(|one| !findings.iter().any(|it| excuses(one, it)));
    lines.extend(
        unused.map(|(path, part, _)| format!("  {path}: the exception for {part:?} is not needed")),
    );
    assert!(
        lines.is_empty(),
        "\n{}\n\nCorrect the advice. In code that several commands share, write the flag with its command, as in \
         `quorate restore --to`, or let the command add the advice.\n",
        lines.join("\n")
    );
}

#[test]
fn planted_mistakes_in_pages_and_messages_are_found() {
    let root = built();
    let tree = Tree::new(&root);
    for (path, text, expected) in [
        (
            "a.md",
            "Run `quorate admin\nstatus --check`, or `card block --replace`.",
            None,
        ),
        (
            "a.md",
            "```\nquorate -o json admin status | jq .nodes --raw-output\n```",
            None,
        ),
        (
            "a.md",
            "Run `quorate admin stats`.",
            Some("no command `stats`"),
        ),
        ("a.md", "Run `pki reissue`.", Some("no command `reissue`")),
        (
            "a.md",
            "Run `card issue --replace`.",
            Some("no flag --replace"),
        ),
        (
            "a.md",
            "Run `quorate admin status all`.",
            Some("no argument `all`"),
        ),
        (
            "a.md",
            "Run `quorate pki key add salt`.",
            Some("`salt` is not among"),
        ),
        (
            "a.md",
            "`quorate admin status` takes `--replace`.",
            Some("has --replace"),
        ),
        (
            "a.md",
            "```\nquorate admin status \\\n  -o yaml\n```",
            Some("`yaml` is not among"),
        ),
        (
            "a.md",
            "```\n$ quorate admin card block ID\n```",
            Some("--reason"),
        ),
        (
            "a.yaml",
            "summary: Run quorate admin status --all now.",
            Some("no flag --all"),
        ),
        (
            "a.yaml",
            "args: [node, --conf, /etc/node.toml]",
            Some("no flag --conf"),
        ),
        (
            "gateway/a.js",
            "const a = 'Start it with --write.';",
            Some("has --write"),
        ),
        (
            "a.toml",
            "# For `quorate node`. --role overrides it.",
            Some("has --role"),
        ),
        (
            "a.js",
            "const a = `Run \\`quorate console --write\\``;",
            Some("no flag --write"),
        ),
        (
            "a.html",
            "<code>quorate consol</code>",
            Some("no command `consol`"),
        ),
        (
            "a.rs",
            r#"const A: &str = "run `quorate admin \
                     verify --quick`";"#,
            Some("no flag --quick"),
        ),
    ] {
        let found = of_file(&tree, path, &mentions::in_file(path, text));
        let is_right = match expected {
            Some(words) => found.len() == 1 && found[0].1.contains(words),
            None => found.is_empty(),
        };
        assert!(is_right, "{text}: {found:?}");
    }
}

#[test]
fn a_planted_flag_is_found_for_the_command_that_lacks_it() {
    let root = built();
    let mut files = files();
    let mut plant = |path: &str, after: &str, advice: &str| {
        let file = files.iter_mut().find(|it| it.0 == path).expect("the file");
        assert!(file.1.contains(after), "{path} has no {after}");
        file.1 = file.1.replacen(after, &format!("{after} {advice:?};"), 1);
    };
    // `card issue` and `card block` share this function, and only the second has the flag.
    let card = "deploy/cli/src/admin/card.rs";
    plant(
        card,
        "fn too_few_cards() -> Failure {",
        "planted: add --replace",
    );
    plant(
        card,
        "fn too_few_cards() -> Failure {",
        "planted: add --html",
    );
    plant(
        card,
        "fn too_few_cards() -> Failure {",
        "planted: try `quorate admin card block` with --replace",
    );
    // In another crate, behind a method.
    let stored = "deploy/cli/policy/src/stored.rs";
    plant(
        stored,
        "-> Result<&Program, Failure> {",
        "planted: add --reason",
    );
    // A server cannot know which command prints its answer.
    let server = "gateway/server/admin/src/cards.rs";
    plant(server, "-> Vec<ClearId> {", "planted: add --csv");

    let mut found = reach::bare_flags(&Tree::new(&root), &files);
    found.retain(|(_, what)| what.contains("planted"));
    found.sort();
    let paths: Vec<_> = found.iter().map(|it| &it.0).collect();
    assert_eq!(paths, [stored, card, server], "{found:#?}");
    assert!(found[1].1.ends_with("`admin card issue`"), "{found:#?}");
    assert!(
        found[0].1.contains("`admin card issue`") && !found[0].1.contains("card block"),
        "{found:#?}"
    );
}

fn built() -> Command {
    let mut root = Cli::command();
    root.build();
    root
}

/// Everything that users read. Of the tests, that is only their pages.
fn files() -> Vec<File> {
    let mut files = Vec::new();
    let mut directories = vec![String::new()];
    while let Some(directory) = directories.pop() {
        for entry in
            fs::read_dir(source::root().join(&directory)).expect("the directory can be read")
        {
            let entry = entry.expect("the directory can be read");
            let name = entry.file_name().to_string_lossy().into_owned();
            let path = format!("{directory}{name}");
            let extension = name.rsplit_once('.').map_or("", |it| it.1);
            let is_test = path
                .split('/')
                .any(|it| matches!(it, "tests" | "tests.rs" | "benches"));
            if entry.path().is_dir() {
                let is_ours = !matches!(&*name, "target" | "vendor" | "node_modules");
                let is_source = !directory.is_empty()
                    || ["proto", "node", "gateway", "deploy", "docs", "tests"].contains(&&*name);
                if is_ours && is_source && !name.starts_with('.') {
                    directories.push(path + "/");
                }
            } else if EXTENSIONS.contains(&extension)
                && (!is_test || extension == "md")
                // It is generated from the help.
                && path != "docs/reference/commands.md"
                && let Ok(text) = fs::read_to_string(entry.path())
            {
                files.push((path, text));
            }
        }
    }
    files
}

fn of_file(tree: &Tree<'_>, path: &str, mentions: &[Mention]) -> Vec<Finding> {
    let named: Vec<_> = mentions.iter().flat_map(|it| tree.named_by(it)).collect();
    let is_foreign = |flag: &str| {
        let others = mentions
            .iter()
            .filter(|it| it.form != Form::Flag && tree.named_by(it).is_empty());
        others
            .flat_map(|it| &it.words)
            .any(|it| line::flag_of(it) == Some(flag))
    };
    let wrong = mentions.iter().filter_map(|mention| {
        let error = match mention.form {
            // The call graph knows better.
            Form::Flag if path.ends_with(".rs") => None,
            Form::Flag if line::flag_of(&mention.words[0]).is_some_and(is_foreign) => None,
            Form::Flag => tree.check_flag(&named, &mention.words).err(),
            _ => tree.check(mention).err(),
        };
        Some((
            path.to_owned(),
            format!("`{}`: {}", mention.words.join(" "), error?),
        ))
    });
    wrong.collect()
}

fn of_help(tree: &Tree<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, command) in tree.all() {
        let own = [
            command.get_about(),
            command.get_long_about(),
            command.get_after_help(),
            command.get_after_long_help(),
        ];
        let arguments = command
            .get_arguments()
            .filter(|it| !it.is_global_set() || path.is_empty());
        let texts = arguments
            .flat_map(|it| [it.get_help(), it.get_long_help()])
            .chain(own);
        for text in texts.flatten().map(ToString::to_string) {
            let place = format!("the help of `{}`", path.join(" "));
            let wrong = tree
                .bare_flags(&text)
                .into_iter()
                .filter(|it| !line::has_flag_below(command, it));
            findings.extend(wrong.map(|flag| {
                (
                    place.clone(),
                    format!("{text:?}: there is no flag --{flag}"),
                )
            }));
        }
    }
    findings
}
