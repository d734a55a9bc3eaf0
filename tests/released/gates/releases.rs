//! The recorded facts of the releases, `releases/RELEASE/SURFACE.txt`: compares today's with them, or records them.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};

use crate::facts::Facts;

/// The files of releases up to this one have all their facts. A later one has only what it adds to the release before it.
const LAST_IN_FULL: &str = "d";

/// Names a directory into which today's additions are written. `make record-release` sets it.
const RECORD_INTO: &str = "GATES_RECORD_INTO";

/// Names the only release to compare with.
const ONLY: &str = "GATES_RELEASE";

/// One kind of thing that programs depend on.
pub(crate) struct Surface {
    pub(crate) name: &'static str,
    /// The first release that was recorded with it.
    pub(crate) since: &'static str,
    /// What to do about a break.
    pub(crate) advice: &'static str,
}

/// Fails if today's facts of a surface break a release.
pub(crate) fn check<const N: usize>(surfaces: [(Surface, Facts); N]) -> Result<()> {
    let mut report = String::new();
    for (surface, today) in surfaces {
        let releases = recorded(&surface)?;
        if let Some((directory, (_, last))) = env::var_os(RECORD_INTO).zip(releases.last()) {
            let added = today.added_to(last).to_string();
            fs::write(file(Path::new(&directory), &surface), added)?;
        }
        for (release, facts) in releases {
            let breaks = facts.breaks(&today);
            let Surface { name, advice, .. } = surface;
            if !breaks.is_empty() {
                report += &format!("\nThe gate `{name}` found breaks of release {release}:\n");
                report.extend(breaks.iter().map(|line| format!("  {name}: {line}\n")));
                report += &format!("{advice}\n");
            }
        }
    }
    ensure!(
        report.is_empty(),
        "{report}\nDo not edit the recorded facts. See docs/internals/compatibility.md."
    );
    Ok(())
}

/// The release whose binary is the client of the tours, if any. The facts of the others are left out.
pub(crate) fn only() -> Option<String> {
    env::var(ONLY).ok()
}

/// The lines of all releases together.
pub(crate) fn all_lines(surface: &Surface) -> Result<String> {
    let texts = recorded(surface)?
        .into_iter()
        .map(|(_, facts)| facts.to_string());
    Ok(texts.collect())
}

/// The name and all facts of each release, oldest first.
fn recorded(surface: &Surface) -> Result<Vec<(String, Facts)>> {
    let root = crate::own_file("releases");
    let mut names = Vec::new();
    for entry in fs::read_dir(&root)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    let (mut releases, mut facts) = (Vec::new(), Facts::default());
    for name in names {
        if *name >= *surface.since {
            let path = file(&root.join(&name), surface);
            let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            if *name <= *LAST_IN_FULL {
                ensure!(!text.is_empty(), "{} is empty", path.display());
                facts = Facts::parse(&text);
            } else {
                facts.extend(Facts::parse(&text));
            }
        }
        if only().is_none_or(|only| only == name) {
            releases.push((name, facts.clone()));
        }
    }
    ensure!(!releases.is_empty(), "no such release is recorded");
    Ok(releases)
}

fn file(directory: &Path, surface: &Surface) -> PathBuf {
    directory.join(format!("{}.txt", surface.name))
}
