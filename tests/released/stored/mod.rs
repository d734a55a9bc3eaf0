//! Today's build opens what releases have stored, and answers as they did. `tests/released/README.md` describes the fixtures.

mod answers;
mod copies;
mod migrated;
mod protos;
mod rows;

use std::path::{Path, PathBuf};

use anyhow::ensure;
use quorate_core::version::SUPPORTED;
use quorate_proto::admin::GetStatusResponse;
use quorate_released::scene::{OPERATOR, Scene};

/// The directory of a release's fixture.
fn fixture(release: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/released").join(release)
}

/// Raises the cluster version to the latest one. Opening the disks must not have done that.
async fn finish_upgrade(scene: &Scene) -> anyhow::Result<()> {
    let (cluster, latest) = (&scene.cluster, SUPPORTED.last.get());
    let have_joined = async |status: &GetStatusResponse| {
        let upgrade = status.upgrade.as_ref();
        upgrade.is_some_and(|it| it.nodes.iter().all(|node| node.last == latest))
    };
    let status = cluster.await_status("all have joined", have_joined).await?;
    let opened_at = status.upgrade.unwrap_or_default().cluster_version;
    ensure!(opened_at < latest, "the version rose by itself");

    let finished = scene.ask(OPERATOR, "admin upgrade finish").await?;
    let version = &finished["output"]["cluster_version"];
    ensure!(version == latest, "{finished}");
    let is_named = async |status: &GetStatusResponse| !status.founding.is_empty();
    cluster.await_status("it has a founding", is_named).await?;
    Ok(())
}
