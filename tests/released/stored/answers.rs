//! Opens each fixture with today's build, and asks all that the release was asked.

use std::{fs, path::Path};

use anyhow::ensure;
use quorate_core::version::SUPPORTED;
use quorate_proto::admin::GetStatusResponse;
use quorate_released::{
    browser,
    scene::{OPERATOR, Scene},
    transcript::Transcript,
};

use crate::{PROGRAM, fixture};

#[tokio::test]
async fn b_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("b", "stopped.jsonl", |_| Ok(())).await
}

/// The fixture holds the cluster version.
#[tokio::test]
async fn b_disks_at_the_latest_cluster_version() -> anyhow::Result<()> {
    let (mut transcript, mut scene) = open("b", "stopped.jsonl").await?;
    // The upgrade is in the audit log.
    let exchanges = &mut transcript.exchanges;
    exchanges.retain(|exchange| !exchange.command.starts_with("admin audit"));
    let checked = async {
        let finished = scene.ask(OPERATOR, "admin upgrade finish").await?;
        let version = &finished["output"]["cluster_version"];
        ensure!(version == SUPPORTED.last.get(), "{finished}");
        let is_named = async |status: &GetStatusResponse| !status.founding.is_empty();
        let cluster = &scene.cluster;
        cluster.await_status("it has a founding", is_named).await?;
        transcript.check(&scene).await
    };
    let checked = checked.await;
    scene.kept_on_failure(checked)
}

#[tokio::test]
async fn b_disks_after_a_crash() -> anyhow::Result<()> {
    check("b", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn b_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("b", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn b_till_in_a_browser() -> anyhow::Result<()> {
    let use_till = |scene: &Scene| browser::run(scene, browser::STORAGE_TEST);
    check("b", "till.jsonl", use_till).await
}

#[tokio::test]
async fn c_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("c", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn c_disks_after_a_crash() -> anyhow::Result<()> {
    check("c", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn c_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("c", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn d_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("d", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn d_disks_after_a_crash() -> anyhow::Result<()> {
    check("d", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn d_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("d", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn e_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("e", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn e_disks_after_a_crash() -> anyhow::Result<()> {
    check("e", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn e_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("e", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn f_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("f", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn f_disks_after_a_crash() -> anyhow::Result<()> {
    check("f", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn f_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("f", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn g_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("g", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn g_disks_after_a_crash() -> anyhow::Result<()> {
    check("g", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn g_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("g", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn g_archive_in_a_new_cluster() -> anyhow::Result<()> {
    check("g", "replayed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn g_journal_of_the_python_package() -> anyhow::Result<()> {
    check("g", "python.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn g_till_in_a_browser() -> anyhow::Result<()> {
    check("g", "till.jsonl", |scene| {
        browser::run(scene, browser::PUMP_TEST)
    })
    .await
}

#[tokio::test]
async fn h_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("h", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn h_disks_after_a_crash() -> anyhow::Result<()> {
    check("h", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn h_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("h", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn h_archive_in_a_new_cluster() -> anyhow::Result<()> {
    check("h", "replayed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn h_journal_of_the_python_package() -> anyhow::Result<()> {
    check("h", "python.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn h_till_in_a_browser() -> anyhow::Result<()> {
    check("h", "till.jsonl", |scene| {
        browser::run(scene, browser::PUMP_TEST)
    })
    .await
}

#[tokio::test]
async fn lost_slips_are_noticed() -> anyhow::Result<()> {
    let (mut transcript, scene) = open("b", "stopped.jsonl").await?;
    let exchanges = &mut transcript.exchanges;
    exchanges.retain(|exchange| exchange.command == "terminal slips");
    transcript.check(&scene).await?;

    let journal = scene.cluster.path("terminals/pharmacy/slips.journal");
    let bytes = fs::read(&journal)?;
    fs::write(&journal, &bytes[..bytes.len() / 2])?;
    let checked = transcript.check(&scene).await;
    let report = checked.expect_err("slips are missing").to_string();
    ensure!(report.contains(".output.waiting was 5"), "{report}");
    Ok(())
}

/// `first` runs before the questions.
async fn check(
    release: &str,
    file: &str,
    first: impl FnOnce(&Scene) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let (transcript, mut scene) = open(release, file).await?;
    let checked = async {
        first(&scene)?;
        transcript.check(&scene).await
    };
    let checked = checked.await;
    scene.kept_on_failure(checked)
}

async fn open(release: &str, file: &str) -> anyhow::Result<(Transcript, Scene)> {
    let directory = fixture(release);
    let transcript = Transcript::load(&directory.join(file))?;
    let scene = Scene::open(Path::new(PROGRAM), &directory, transcript.setup.clone()).await?;
    Ok((transcript, scene))
}
