//! The recorded facts of the releases, `releases/RELEASE/SURFACE.txt`: compares today's with them, or records them.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};

use crate::facts::Facts;

/// Names a directory into which today's facts are written. `make record-release` sets it.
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
        if let Some(directory) = env::var_os(RECORD_INTO) {
            fs::write(file(Path::new(&directory), &surface), today.to_string())?;
        }
        for (release, text) in recorded(&surface)? {
            let breaks = Facts::parse(&text).breaks(&today);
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
    let texts = recorded(surface)?.into_iter().map(|(_, text)| text);
    Ok(texts.collect())
}

/// The name and the facts of each release.
fn recorded(surface: &Surface) -> Result<Vec<(String, String)>> {
    let root = crate::own_file("releases");
    let mut releases = Vec::new();
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if only().is_some_and(|only| only != name) {
            continue;
        }
        if *name < *surface.since {
            releases.push((name, String::new()));
            continue;
        }
        let path = file(&entry.path(), surface);
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        ensure!(!text.is_empty(), "{} is empty", path.display());
        releases.push((name, text));
    }
    ensure!(!releases.is_empty(), "no such release is recorded");
    releases.sort();
    Ok(releases)
}

fn file(directory: &Path, surface: &Surface) -> PathBuf {
    directory.join(format!("{}.txt", surface.name))
}
