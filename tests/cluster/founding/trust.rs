//! Secrets are rotated in a running cluster, a gateway gets older files without `install`, and IDs stay out of the audit log.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use quorate_harness::cluster;
use quorate_link::Env;
use serde_json::json;

use super::{PROCESSES, Site, recovery::TILL};
use crate::demo::free_port_base;

#[tokio::test]
async fn a_rotation_waits_where_it_must_and_no_step_back_goes_unnoticed() -> Result<()> {
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let mut site = Site::new(free_port_base(&env)?, env)?;
    site.found_with_archive().await?;
    let servers = site.processes[..PROCESSES.len()].iter();
    let ids: Vec<_> = servers.map(|it| it.id().to_string()).collect();
    let login = fs::read_to_string(site.path("login"))?.replace("exec ", "");
    fs::write(
        site.path("login"),
        format!("{} && kill -HUP {}\n", login.trim_end(), ids.join(" ")),
    )?;

    texts_and_tables_are_audited_without_ids(&site).await?;
    an_older_copy_is_refused_or_named(&site).await?;
    cards_work_until_their_key_is_retired(&site).await?;
    site.run(
        0,
        "pki renew quorate-cluster/machines/a/gateway.pem --days 20",
    )?;
    site.run(0, "deploy --ssh ./login")?;
    site.until(
        6,
        "admin status --check",
        "gateway a: the certificate expires",
    )
    .await?;
    ensure!(site.rotate("certificates")?.is_empty());
    site.until(0, "admin status --check", "").await?;

    an_authority_is_replaced_by_either_copy(&site)
}

fn an_authority_is_replaced_by_either_copy(site: &Site) -> Result<()> {
    let key = || fs::read(site.path("quorate-cluster/ca/ca.key"));
    ensure!(site.rotate("authority")?.contains("--confirm ca-file"));
    site.copy_directory("both")?;
    site.copy_directory("finished")?;
    site.run(0, "pki renew --dir finished")?;
    site.run(0, "pki authority retire --yes --dir finished")?;
    site.run(0, "pki catch-up finished/machines/a --dir both")?;
    ensure!(
        fs::read_to_string(site.path("both/machines/a/ca.pem"))?
            .matches("BEGIN CERTIFICATE")
            .count()
            == 1
    );

    ensure!(site.rotate("certificates")?.contains("a new authority"));
    let stolen = key()?;
    ensure!(
        site.rotate("authority --stolen --confirm ca-file")?
            .contains("--confirm certificates")
    );
    ensure!(
        site.rotate("authority --confirm certificates,ca-file")?
            .contains("--confirm ca-file")
    );
    ensure!(key()? != stolen);

    for file in ["ca.pem", "operator.pem", "operator.key"] {
        let path = site.path(&format!("quorate-cluster/operators/leaver/{file}"));
        fs::write(&path, format!("\u{feff}{}", fs::read_to_string(&path)?))?;
    }
    site.run(
        0,
        "admin status --context quorate-cluster/operators/leaver/context.toml",
    )?;
    Ok(())
}

async fn an_older_copy_is_refused_or_named(site: &Site) -> Result<()> {
    const LEAVER: &str = "admin status --timeout 2s --context older/operators/leaver/context.toml";
    site.run(0, "pki issue operator leaver --roles auditor")?;
    site.copy_directory("older")?;
    site.run(0, "pki renew --dir older")?;
    site.until(0, LEAVER, "").await?;
    site.run(0, "pki revoke leaver")?;
    site.run(0, "pki issue operator leaver --roles support")?;
    let version = site.run(0, "admin status")?["view_version"].take();
    site.run(0, "deploy --ssh ./login")?;
    site.until(5, LEAVER, "it is revoked").await?;
    site.until(0, &LEAVER.replace("older", "quorate-cluster"), "")
        .await?;
    site.until(
        1,
        "deploy --ssh ./login --dir older --replace",
        "older copy",
    )
    .await?;

    // The cluster remembers the change in a new view.
    let give_up = site.env.monotonic() + super::PATIENCE;
    while site.run(0, "admin status")?["view_version"] == version {
        ensure!(site.env.monotonic() < give_up);
    }
    // As Kubernetes replaces a Secret.
    fs::copy(site.path("older/ca/ca.pem"), site.path("a/ca.pem"))?;
    site.until(6, "admin status --check", "of gateway a went back")
        .await?;
    site.run(0, "pki catch-up older")?;
    site.run(0, "deploy --ssh ./login --replace")?;
    site.until(0, "admin status --check", "").await
}

async fn cards_work_until_their_key_is_retired(site: &Site) -> Result<()> {
    let old = format!("check {} {TILL}", site.card("AAA0001")?);
    site.run(1, "pki rotate card-keys --deploy-with false")?;
    site.until(5, "pki rotate --deploy-with true --wait 1s", "gateway a")
        .await?;
    ensure!(
        site.rotate("--confirm copies")?
            .contains("--confirm copies"),
        "it had not asked yet"
    );
    ensure!(
        fs::read_to_string(site.path("a/card-keys"))?
            .lines()
            .count()
            == 2
    );
    ensure!(site.rotate("--confirm copies")?.contains("log in again"));
    let stolen = fs::read_to_string(site.path("a/card-keys"))?;
    ensure!(
        site.rotate("card-keys --stolen")?
            .contains("--confirm copies")
    );
    ensure!(
        site.rotate("card-keys --stolen --confirm copies")?
            .contains("--confirm cards")
    );
    site.copy_directory("midway")?;
    let new = format!("check {} {TILL}", site.card("AAA0001")?);
    site.run(0, &old)?;
    ensure!(site.rotate("--confirm cards")?.is_empty());
    site.run(0, &new)?;
    site.run(2, &old)?;
    let left = fs::read_to_string(site.path("a/card-keys"))?;
    ensure!(stolen.lines().all(|key| !left.contains(key)));
    site.run(0, "pki catch-up a --dir midway")?;
    ensure!(site.run(0, "pki rotate --dir midway")?["rotations"] == json!([]));
    for _ in stolen.lines() {
        site.run(0, "pki key restore card-keys --yes")?;
    }
    site.run(0, "deploy --ssh ./login")?;
    site.until(0, &old, "").await
}

async fn texts_and_tables_are_audited_without_ids(site: &Site) -> Result<()> {
    let hold = format!("admin register hold {} --reason", site.card("AAA0002")?);
    site.until(2, &format!("{hold} aaa-0002"), "the holder's ID")
        .await?;
    site.run(0, &format!("{hold} towing:AAA0003"))?;
    fs::write(
        site.path("two.csv"),
        "id,class\nAAA0004,other\nAAA0005,other\n",
    )?;
    site.run(0, "admin card issue --from two.csv --csv cards.csv")?;
    site.run(
        0,
        "admin register import two.csv --dated 2021-01-01 --dry-run",
    )?;
    let log = String::from_utf8(site.command("admin audit list").output()?.stdout)?;
    ensure!(
        log.contains("towing:[ID]") && !log.to_uppercase().contains("AAA000"),
        "{log}"
    );

    let ended = site.command("admin audit person AAA0005").output()?;
    let found: Vec<serde_json::Value> = serde_json::from_slice(&ended.stdout)?;
    let actions: Vec<_> = found.iter().map(|it| &it["action"]).collect();
    ensure!(
        json!(actions) == json!(["issue-cards", "plan-import", "list-audit"]),
        "{actions:?}"
    );
    ensure!(
        String::from_utf8_lossy(&ended.stderr).contains("not searched: 2 entries"),
        "{ended:?}"
    );
    Ok(())
}

impl Site {
    /// What the one rotation of this run waits for; empty if it is complete.
    fn rotate(&self, arguments: &str) -> Result<String> {
        let printed = self.run(0, &format!("pki rotate {arguments} --ssh ./login"))?;
        let waits = printed["rotations"][0].get("waits").context("a rotation")?;
        Ok(waits.as_str().unwrap_or_default().to_owned())
    }
}
