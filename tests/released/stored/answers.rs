//! Opens each fixture with today's build, and asks all that the release was asked. `disks` does the same for the nodes' disks.

use std::fs;

use anyhow::{Context as _, ensure};
use quorate_link::certs::History;
use quorate_proto::admin::{GetStatusResponse, TrustStatus};
use quorate_released::{
    browser::{self, PUMP_TEST, STORAGE_TEST},
    scene::{CA_FILE, Scene, TRUST_HISTORY},
    transcript::Transcript,
};

use super::lay_out;

/// Each row is a test: its name, the fixture, the questions, and what a browser does before them.
macro_rules! fixtures {
    ($($name:ident: $release:literal, $file:literal, $browser_test:expr;)*) => {$(
        #[tokio::test]
        async fn $name() -> anyhow::Result<()> {
            check($release, $file, $browser_test).await
        }
    )*};
}

fixtures! {
    b_backup_in_a_new_cluster: "b", "restored.jsonl", None;
    b_till_in_a_browser: "b", "till.jsonl", Some(STORAGE_TEST);
    g_backup_in_a_new_cluster: "g", "restored.jsonl", None;
    g_archive_in_a_new_cluster: "g", "replayed.jsonl", None;
    g_journal_of_the_python_package: "g", "python.jsonl", None;
    g_till_in_a_browser: "g", "till.jsonl", Some(PUMP_TEST);
    h_backup_in_a_new_cluster: "h", "restored.jsonl", None;
    h_archive_in_a_new_cluster: "h", "replayed.jsonl", None;
    h_journal_of_the_python_package: "h", "python.jsonl", None;
    h_till_in_a_browser: "h", "till.jsonl", Some(PUMP_TEST);
    i_backup_in_a_new_cluster: "i", "restored.jsonl", None;
    i_archive_in_a_new_cluster: "i", "replayed.jsonl", None;
    i_journal_of_the_python_package: "i", "python.jsonl", None;
    i_till_in_a_browser: "i", "till.jsonl", Some(PUMP_TEST);
    j_backup_in_a_new_cluster: "j", "restored.jsonl", None;
    j_archive_in_a_new_cluster: "j", "replayed.jsonl", None;
    j_journal_of_the_python_package: "j", "python.jsonl", None;
    j_till_in_a_browser: "j", "till.jsonl", Some(PUMP_TEST);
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
    let (_, scene) = lay_out("i", "stopped.jsonl").await?;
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
    let (_, mut scene) = lay_out("i", "stopped.jsonl").await?;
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

async fn check(release: &str, file: &str, browser_test: Option<&str>) -> anyhow::Result<()> {
    let (transcript, mut scene) = open(release, file).await?;
    let checked = async {
        if let Some(test) = browser_test {
            browser::run(&scene, test)?;
        }
        transcript.check(&scene).await
    };
    let checked = checked.await;
    scene.kept_on_failure(checked)
}

async fn open(release: &str, file: &str) -> anyhow::Result<(Transcript, Scene)> {
    let (transcript, mut scene) = lay_out(release, file).await?;
    let started = scene.start().await;
    scene.kept_on_failure(started)?;
    Ok((transcript, scene))
}
