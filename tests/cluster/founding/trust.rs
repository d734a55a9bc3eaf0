//! Secrets are rotated in a running cluster, a gateway gets older files without `install`, and IDs stay out of the audit log.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::{PROCESSES, Site, recovery::TILL};
use crate::{
    checks::{Text as _, soon},
    setup::block_on,
};

#[test]
fn a_rotation_waits_where_it_must_and_no_step_back_goes_unnoticed() -> Result<()> {
    let mut site = Site::new()?;
    site.found_with_archive()?;
    let servers = site.processes[..PROCESSES.len()].iter();
    let ids: Vec<_> = servers.map(|it| it.0.id().to_string()).collect();
    let login = site.read("login")?.replace("exec ", "");
    let login = format!("{} && kill -HUP {}\n", login.trim_end(), ids.join(" "));
    site.write("login", &login)?;

    texts_and_tables_are_audited_without_ids(&site)?;
    an_older_copy_is_refused_or_named(&site)?;
    cards_work_until_their_key_is_retired(&site)?;
    site.ok("pki renew quorate-cluster/machines/a/gateway.pem --days 20")?;
    site.ok("deploy --ssh ./login")?;
    site.checks(6, "gateway a: the certificate expires")?;
    ensure!(site.rotate("certificates")?.is_empty());
    site.checks(0, "")?;

    an_authority_is_replaced_by_either_copy(&site)
}

fn an_authority_is_replaced_by_either_copy(site: &Site) -> Result<()> {
    let key = || fs::read(site.path("quorate-cluster/ca/ca.key"));
    ensure!(site.rotate("authority")?.contains("--confirm ca-file"));
    site.copy_directory("both")?;
    site.copy_directory("finished")?;
    site.ok("pki renew --dir finished")?;
    site.ok("pki authority retire --yes --dir finished")?;
    site.ok("pki catch-up finished/machines/a --dir both")?;
    let trusted = site.read("both/machines/a/ca.pem")?;
    ensure!(trusted.matches("BEGIN CERTIFICATE").count() == 1);

    ensure!(site.rotate("certificates")?.contains("a new authority"));
    let stolen = key()?;
    site.rotate("authority --stolen --confirm ca-file")?
        .says("--confirm certificates")?;
    site.rotate("authority --confirm certificates,ca-file")?
        .says("--confirm ca-file")?;
    ensure!(key()? != stolen);

    for file in ["ca.pem", "operator.pem", "operator.key"] {
        let path = site.path(&format!("quorate-cluster/operators/leaver/{file}"));
        fs::write(&path, format!("\u{feff}{}", fs::read_to_string(&path)?))?;
    }
    site.ok("admin status --context quorate-cluster/operators/leaver/context.toml")?;
    Ok(())
}

fn an_older_copy_is_refused_or_named(site: &Site) -> Result<()> {
    const LEAVER: &str = "admin status --timeout 2s --context older/operators/leaver/context.toml";
    site.ok("pki issue operator leaver --roles auditor")?;
    site.copy_directory("older")?;
    site.ok("pki renew --dir older")?;
    site.until(0, LEAVER, "")?;
    site.ok("pki revoke leaver")?;
    site.ok("pki issue operator leaver --roles support")?;
    let version = site.ok("admin status")?["view_version"].take();
    site.ok("deploy --ssh ./login")?;
    site.until(5, LEAVER, "it is revoked")?;
    site.until(0, &LEAVER.replace("older", "quorate-cluster"), "")?;
    let deploy = "deploy --ssh ./login --dir older --replace";
    site.until(1, deploy, "older copy")?;

    // The cluster remembers the change in a new view.
    block_on(soon(|| {
        let now = site.ok("admin status")?;
        ensure!(now["view_version"] != version, "no new view");
        Ok(())
    }))?;
    // As Kubernetes replaces a Secret.
    fs::copy(site.path("older/ca/ca.pem"), site.path("a/ca.pem"))?;
    site.checks(6, "of gateway a went back")?;
    site.ok("pki catch-up older")?;
    site.ok("deploy --ssh ./login --replace")?;
    site.checks(0, "")
}

fn cards_work_until_their_key_is_retired(site: &Site) -> Result<()> {
    let old = format!("check {} {TILL}", site.card("AAA0001")?);
    site.run(1, "pki rotate card-keys --deploy-with false")?;
    site.until(5, "pki rotate --deploy-with true --wait 1s", "gateway a")?;
    site.rotate("--confirm copies")?.says("--confirm copies")?;
    ensure!(site.read("a/card-keys")?.lines().count() == 2);
    ensure!(site.rotate("--confirm copies")?.contains("log in again"));
    let stolen = site.read("a/card-keys")?;
    site.rotate("card-keys --stolen")?
        .says("--confirm copies")?;
    site.rotate("card-keys --stolen --confirm copies")?
        .says("--confirm cards")?;
    site.copy_directory("midway")?;
    let new = format!("check {} {TILL}", site.card("AAA0001")?);
    site.ok(&old)?;
    ensure!(site.rotate("--confirm cards")?.is_empty());
    site.ok(&new)?;
    site.run(2, &old)?;
    let left = site.read("a/card-keys")?;
    ensure!(stolen.lines().all(|key| !left.contains(key)));
    site.ok("pki catch-up a --dir midway")?;
    ensure!(site.ok("pki rotate --dir midway")?["rotations"] == json!([]));
    for _ in stolen.lines() {
        site.ok("pki key restore card-keys --yes")?;
    }
    site.ok("deploy --ssh ./login")?;
    site.until(0, &old, "")
}

fn texts_and_tables_are_audited_without_ids(site: &Site) -> Result<()> {
    let hold = format!("admin register hold {} --reason", site.card("AAA0002")?);
    site.refuses(&format!("{hold} aaa-0002"), "the holder's ID")?;
    site.ok(&format!("{hold} towing:AAA0003"))?;
    site.write("two.csv", "id,class\nAAA0004,other\nAAA0005,other\n")?;
    site.ok("admin card issue --from two.csv --csv cards.csv")?;
    site.ok("admin register import two.csv --dated 2021-01-01 --dry-run")?;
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
    String::from_utf8_lossy(&ended.stderr).says("not searched: 2 entries")?;
    Ok(())
}

impl Site {
    /// What the one rotation of this run waits for; empty if it is complete.
    fn rotate(&self, arguments: &str) -> Result<String> {
        let printed = self.ok(&format!("pki rotate {arguments} --ssh ./login"))?;
        let waits = printed["rotations"][0].get("waits").context("a rotation")?;
        Ok(waits.as_str().unwrap_or_default().to_owned())
    }
}
