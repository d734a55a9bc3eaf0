//! Today's build opens what releases have stored, and answers as they did. `tests/released/README.md` describes the fixtures.

mod answers;
mod disks;
mod migrated;
mod protos;
mod rows;

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::ensure;
use quorate_released::{scene::Scene, transcript::Transcript};
use serde_json::Value;

use crate::PROGRAM;

/// The directory of a release's fixture.
fn fixture(release: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/released").join(release)
}

/// The questions in a file of a fixture, and the files that they are about. No process runs yet.
async fn lay_out(release: &str, file: &str) -> anyhow::Result<(Transcript, Scene)> {
    let directory = fixture(release);
    let transcript = Transcript::load(&directory.join(file))?;
    let scene = Scene::lay_out(Path::new(PROGRAM), &directory, transcript.setup.clone()).await?;
    Ok((transcript, scene))
}

fn ensure_refused(answer: &Value, words: &str) -> anyhow::Result<()> {
    ensure!(
        answer["code"] == 2 && answer.to_string().contains(words),
        "{answer}"
    );
    Ok(())
}

/// The name, size and time of change of everything in a directory, except for the lock of a running node.
fn listing(dir: &Path) -> anyhow::Result<Vec<u8>> {
    let found = Command::new("find")
        .arg(dir)
        .args(["-mindepth", "1", "!", "-name", "RUNNING"])
        .args(["-printf", "%p %s %T@\n"])
        .output()?;
    ensure!(found.status.success() && !found.stdout.is_empty());
    Ok(found.stdout)
}
