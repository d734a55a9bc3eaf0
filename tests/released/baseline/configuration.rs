//! The facts of the configuration files and the program file: each key in the reference, with its type, default and values.

use std::{fs, os::unix::fs::PermissionsExt as _};

use anyhow::Result;

use super::{facts::Facts, manual, program};

pub(super) fn facts() -> Result<Facts> {
    let mut facts = Facts::default();
    for page in ["configuration.md", "program-file.md"] {
        let mut file = "program.yaml".to_owned();
        for section in manual::reference(page)? {
            if section.heading.ends_with(".toml") {
                file.clone_from(&section.heading);
            }
            // A lower heading is the path of a table, such as `[[machine]]` or `rules.allow`.
            let (table, prefix) = if section.level > 2 {
                let table = format!("{file} .{}", section.heading.trim_matches(['[', ']']));
                (table.clone(), table)
            } else {
                (file.clone(), format!("{file} "))
            };
            for [key, kind, default, meaning] in section.rows() {
                let key = key.trim_matches('`');
                if default == "required" {
                    facts.requires(&table, key);
                }
                for alias in manual::code_after(meaning, "Also accepted as ") {
                    facts.exists(&format!("{prefix}.{alias}"));
                }
                add_key(
                    &mut facts,
                    &format!("{prefix}.{key}"),
                    kind,
                    default,
                    meaning,
                );
            }
        }
    }
    add_join_token(&mut facts)?;
    Ok(facts)
}

fn add_key(facts: &mut Facts, subject: &str, kind: &str, default: &str, meaning: &str) {
    // One fact for each alternative, so that a key may accept more.
    for alternative in kind.split(" or ") {
        facts.add(subject, alternative.replace('`', ""));
    }
    if let Some(default) = manual::literal_default(default) {
        facts.add(subject, format!("default {default}"));
    }
    for value in manual::code_after(meaning, "<br>") {
        facts.takes(subject, value);
    }
}

/// The reference does not list the keys of a token, because `quorate` writes it. A token with all of them must be unpacked.
fn add_join_token(facts: &mut Facts) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("token");
    fs::write(&path, include_str!("files/join-token.toml"))?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
    let words = "node --join token --config joined/node.toml".split(' ');
    program::run(program::command(directory.path(), words))?;
    if directory.path().join("joined/node.toml").exists() {
        facts.takes("join token", "files/join-token.toml");
    }
    Ok(())
}
