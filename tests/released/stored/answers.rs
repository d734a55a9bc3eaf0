//! Opens each fixture with today's build, and asks all that the release was asked.

use std::{fs, path::Path};

use anyhow::{Context as _, ensure};
use quorate_link::certs::History;
use quorate_proto::admin::{GetStatusResponse, TrustStatus};
use quorate_released::{
    browser,
    scene::{CA_FILE, OPERATOR, Scene, TRUST_HISTORY},
    transcript::Transcript,
};

use super::{finish_upgrade, fixture};
use crate::PROGRAM;

#[tokio::test]
async fn b_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("b", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn b_disks_at_the_latest_cluster_version() -> anyhow::Result<()> {
    check_at_the_latest_version("b").await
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
async fn g_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check_and_upgrade("g").await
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
    check_and_upgrade("h").await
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
async fn i_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check_and_upgrade("i").await
}

#[tokio::test]
async fn i_disks_after_a_crash() -> anyhow::Result<()> {
    check("i", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn i_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("i", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn i_archive_in_a_new_cluster() -> anyhow::Result<()> {
    check("i", "replayed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn i_journal_of_the_python_package() -> anyhow::Result<()> {
    check("i", "python.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn i_till_in_a_browser() -> anyhow::Result<()> {
    check("i", "till.jsonl", |scene| {
        browser::run(scene, browser::PUMP_TEST)
    })
    .await
}

#[tokio::test]
async fn i_corrections_of_the_till() -> anyhow::Result<()> {
    let (_, mut scene) = open("i", "till.jsonl").await?;
    let ran = browser::run(&scene, browser::CORRECTIONS_TEST);
    scene.kept_on_failure(ran)
}

/// A terminal reads these records only while no gateway answers, so no transcript shows them.
#[tokio::test]
async fn i_journals_in_an_outage() -> anyhow::Result<()> {
    let scene = lay_out("i").await?;
    let at_suspended_site = scene
        .ask("mart", "terminal sell 5001201000009 --qty 1")
        .await?;
    let reason = &at_suspended_site["output"]["error"]["reason"];
    ensure!(reason == "SITE_SUSPENDED", "{at_suspended_site}");

    let request = "--request-id 5e1ea5ed-0000-4000-8000-000000008603";
    let denied = format!("terminal sell ZZA0006 --program fuel --qty 1 {request}");
    let repeated = scene.ask("pump", &denied).await?;
    let rule = &repeated["output"]["verdict"]["rule_version"];
    ensure!(repeated["code"] == 3 && rule == "first", "{repeated}");
    Ok(())
}

/// Only a server that lacks the last change shows that the disks remember it.
#[tokio::test]
async fn i_disks_notice_an_older_ca_file() -> anyhow::Result<()> {
    let mut scene = lay_out("i").await?;
    let history = fs::read_to_string(scene.cluster.path(TRUST_HISTORY))?;
    let mark = History::in_pem(history.as_bytes()).mark();
    let mark = mark.context("the history is empty")?;
    let of_authorities = mark.of_authorities.context("no authority was added")?;
    let (last, of_authorities) = (mark.last.to_string(), of_authorities.to_string());
    let ca_file = scene.cluster.path(CA_FILE);
    fs::write(
        &ca_file,
        fs::read_to_string(&ca_file)?.replace(&history, ""),
    )?;
    scene.spawn()?;

    let lacks = |trust: Option<&TrustStatus>, change: &str| {
        trust.is_some_and(|it| it.missing_change == change)
    };
    let is_noticed = async |status: &GetStatusResponse| {
        let (mut gateways, mut nodes) = (status.gateways.iter(), status.nodes.iter());
        gateways.any(|it| lacks(it.trust.as_ref(), &last))
            && nodes.any(|it| lacks(it.trust.as_ref(), &of_authorities))
    };
    let cluster = &scene.cluster;
    let noticed = cluster
        .await_status("changes are missing", is_noticed)
        .await;
    scene.kept_on_failure(noticed.map(|_| ()))
}

#[tokio::test]
async fn j_disks_after_a_clean_stop() -> anyhow::Result<()> {
    check("j", "stopped.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn j_disks_at_the_latest_cluster_version() -> anyhow::Result<()> {
    check_at_the_latest_version("j").await
}

#[tokio::test]
async fn j_disks_after_a_crash() -> anyhow::Result<()> {
    check("j", "crashed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn j_backup_in_a_new_cluster() -> anyhow::Result<()> {
    check("j", "restored.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn j_archive_in_a_new_cluster() -> anyhow::Result<()> {
    check("j", "replayed.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn j_journal_of_the_python_package() -> anyhow::Result<()> {
    check("j", "python.jsonl", |_| Ok(())).await
}

#[tokio::test]
async fn j_till_in_a_browser() -> anyhow::Result<()> {
    check("j", "till.jsonl", |scene| {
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

/// Asks the questions at the cluster version of the fixture, and then verifies the cluster at the latest one.
async fn check_and_upgrade(release: &str) -> anyhow::Result<()> {
    let (transcript, mut scene) = open(release, "stopped.jsonl").await?;
    let checked = async {
        transcript.check(&scene).await?;
        finish_upgrade(&scene).await?;
        let verified = scene.ask(OPERATOR, "admin verify").await?;
        ensure!(verified["code"] == 0, "{verified}");
        Ok(())
    };
    let checked = checked.await;
    scene.kept_on_failure(checked)
}

async fn check_at_the_latest_version(release: &str) -> anyhow::Result<()> {
    let (mut transcript, mut scene) = open(release, "stopped.jsonl").await?;
    // The upgrade is in the audit log, and takes the number that the next proposed change would have.
    let exchanges = &mut transcript.exchanges;
    exchanges.retain(|exchange| !exchange.command.starts_with("admin audit"));
    exchanges.retain(|exchange| exchange.shows != "the earlier version of a program is kept");
    let checked = async {
        finish_upgrade(&scene).await?;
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

/// The files after the clean stop. No process runs yet.
async fn lay_out(release: &str) -> anyhow::Result<Scene> {
    let directory = fixture(release);
    let transcript = Transcript::load(&directory.join("stopped.jsonl"))?;
    Scene::lay_out(Path::new(PROGRAM), &directory, transcript.setup).await
}
