//! Compares today's facts with those of the last release, `record/SURFACE.txt`, and with the breaks that `accepted.txt` lists.

use std::{env, fs, path::Path};

use anyhow::{Context as _, Result, bail, ensure};

use super::{facts::Facts, own_file, source_file};

/// Names a directory into which today's facts are also written. `make record-release` sets it.
const RECORD_INTO: &str = "RECORD_RELEASE_INTO";

/// Fails if a surface has a break that is not accepted, or an accepted break that no longer exists.
pub(super) fn check<const N: usize>(surfaces: [(&str, Facts); N]) -> Result<()> {
    let accepted = parse_accepted(&fs::read_to_string(own_file("accepted.txt"))?)?;
    let mut findings = Vec::new();
    for (surface, today) in surfaces {
        write_if_recording(&format!("baseline/record/{surface}.txt"), &today)?;
        findings.extend(compare(surface, &read(surface)?, &today, &accepted));
    }
    ensure!(
        findings.is_empty(),
        "this build differs from the manual of the last release:\n{}\n\
         Restore what is gone, and give a default to what is newly required. If users gain from the break, write its upgrade \
         step in CHANGELOG.md, and list it in tests/released/baseline/accepted.txt. Do not edit the record.",
        findings.join("\n")
    );
    Ok(())
}

/// The facts of a surface in the last release.
pub(super) fn read(surface: &str) -> Result<Facts> {
    let path = own_file(&format!("record/{surface}.txt"));
    let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    ensure!(!text.is_empty(), "{} is empty", path.display());
    Ok(Facts::parse(&text))
}

pub(super) fn is_recording() -> bool {
    env::var_os(RECORD_INTO).is_some()
}

/// Writes the next version of `file`, which is named from `tests/released`.
pub(crate) fn write_if_recording(file: &str, today: &Facts) -> Result<()> {
    if let Some(directory) = env::var_os(RECORD_INTO) {
        fs::write(Path::new(&directory).join(file), today.to_string())?;
    }
    Ok(())
}

/// An entry of `accepted.txt`.
struct Accepted {
    surface: String,
    /// A whole line of the record, or its beginning.
    start: String,
    /// Words of the changelog that say how to upgrade.
    step: String,
}

impl Accepted {
    /// The entry must end where a name ends, so that `--yes` does not cover `--yes-for`.
    fn covers(&self, line: &str) -> bool {
        let continues_name = |next: char| next.is_alphanumeric() || "-_".contains(next);
        let rest = line.strip_prefix(&self.start);
        rest.is_some_and(|rest| !rest.starts_with(continues_name))
    }
}

fn parse_accepted(text: &str) -> Result<Vec<Accepted>> {
    let (mut accepted, mut awaiting_step) = (Vec::new(), Vec::<(&str, &str)>::new());
    let lines = text.lines();
    for line in lines.filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
        if line.starts_with(' ') {
            ensure!(!awaiting_step.is_empty(), "no break precedes `{line}`");
            accepted.extend(awaiting_step.drain(..).map(|(surface, start)| Accepted {
                surface: surface.to_owned(),
                start: start.trim().to_owned(),
                step: single_spaced(line),
            }));
        } else {
            let entry = line.split_once(": ");
            awaiting_step.push(entry.with_context(|| format!("`{line}` names no surface"))?);
        }
    }
    if let Some((surface, start)) = awaiting_step.first() {
        bail!("no upgrade step follows `{surface}: {start}`");
    }
    Ok(accepted)
}

fn compare(surface: &str, recorded: &Facts, today: &Facts, accepted: &[Accepted]) -> Vec<String> {
    let breaks = recorded.breaks(today);
    let entries = || accepted.iter().filter(|entry| entry.surface == surface);
    let unlisted = breaks
        .iter()
        .filter(|(_, line)| !entries().any(|entry| entry.covers(line)))
        .map(|(change, line)| format!("  {change} {surface}: {line}"));
    let stale = entries()
        .filter(|entry| !breaks.iter().any(|(_, line)| entry.covers(line)))
        .map(|entry| format!("  accepted, but not broken: {surface}: {}", entry.start));
    unlisted.chain(stale).collect()
}

/// The steps that the section "Unreleased" of a changelog lacks.
fn missing_steps<'a>(accepted: &'a [Accepted], changelog: &str) -> Vec<&'a str> {
    let mut sections = changelog.split("\n## ");
    let unreleased = sections.find(|section| section.starts_with("Unreleased"));
    let unreleased = single_spaced(unreleased.unwrap_or_default());
    let steps = accepted.iter().map(|entry| entry.step.as_str());
    steps.filter(|step| !unreleased.contains(step)).collect()
}

fn single_spaced(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn accepted_breaks_have_their_steps_in_the_changelog() -> Result<()> {
    let accepted = parse_accepted(&fs::read_to_string(own_file("accepted.txt"))?)?;
    for entry in &accepted {
        read(&entry.surface).context("accepted.txt names an unknown surface")?;
    }
    let changelog = fs::read_to_string(source_file("CHANGELOG.md"))?;
    let missing = missing_steps(&accepted, &changelog);
    ensure!(
        missing.is_empty(),
        "the section \"Unreleased\" of CHANGELOG.md lacks these upgrade steps: {missing:?}"
    );
    Ok(())
}

#[test]
fn an_entry_covers_only_its_subject_and_must_cover_a_break() -> Result<()> {
    let recorded = Facts::parse("sell --yes | switch\nsell --yes-for | takes 7\nvoid\n");
    let findings = |list: &str| {
        let accepted = parse_accepted(&format!("{list}\n  Remove it."))?;
        anyhow::Ok(compare(
            "flags",
            &recorded,
            &Facts::parse("void"),
            &accepted,
        ))
    };
    assert!(findings("flags: sell")?.is_empty());
    assert_eq!(
        findings("flags: sell --yes\njson: sell")?,
        ["  gone flags: sell --yes-for"]
    );
    assert_eq!(
        findings("flags: sell\nflags: void")?,
        ["  accepted, but not broken: flags: void"]
    );
    Ok(())
}

#[test]
fn a_step_counts_only_in_the_unreleased_section() -> Result<()> {
    let accepted = parse_accepted("flags: sell\n  Remove `--yes`.\njson: void\n  Read `sale`.")?;
    let changelog = "#\n## Unreleased\n### Upgrading\nRemove\n`--yes`.\n## 1.2.0\nRead `sale`.";
    assert_eq!(missing_steps(&accepted, changelog), ["Read `sale`."]);
    assert!(parse_accepted("flags: sell\n").is_err());
    Ok(())
}
