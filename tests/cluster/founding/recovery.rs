//! A cluster from an inventory is archived, rehearsed, destroyed, and recovered from a copy of its directory that is out of date.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use quorate_harness::{cluster, http::get};
use quorate_link::Env;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{PROCESSES, Site};
use crate::demo::free_port_base;

const FUEL: &str = "{id: fuel, time_zone: UTC, id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}], cards: required, \
    products: [{id: petrol, name: Petrol}], rules: [{id: r, from: '2020-01-01T00:00', largest_sale: 9, allow: [{amount: 9, per: week}]}]}";

const ARCHIVER: [(&str, &str); 1] = [("b", "archiver")];
pub(super) const TILL: &str = "--timeout 60s --context quorate-cluster/terminal/context.toml";

#[tokio::test]
async fn a_recovery_is_rehearsed_and_brings_back_the_service_but_no_trust() -> Result<()> {
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let mut site = Site::new(free_port_base(&env)?, env)?;
    let tills = site.found_with_archive().await?;
    for name in ["desk", "dismissed"] {
        site.run(0, &format!("pki issue operator {name} --roles support"))?;
    }
    site.copy_directory("before-the-key")?;
    site.run(0, "pki key add card-keys")?;
    site.copy_directory("kept")?;
    site.run(0, "pki key promote card-keys")?;
    site.run(0, "pki revoke dismissed")?;
    site.deploy()?;
    site.until(
        2,
        "recover --dry-run --dir before-the-key",
        "card-keys lacks",
    )
    .await?;
    site.until(0, "recover --dry-run --dir kept", "stay revoked")
        .await?;

    let [stolen, honest] = ["AAA0001", "AAA0002"].map(|plate| site.card(plate));
    let (stolen, honest) = (stolen?, honest?);
    site.run(0, &format!("sell {honest} --qty 9 {TILL}"))?;
    let instant = site.await_archived().await?;
    site.run(0, "admin card block AAA0001 --reason stolen")?;
    site.run(
        0,
        "admin register set AAA0002 --class other --members 2 --reason typo",
    )?;
    site.await_archived().await?;
    site.until(2, "recover --yes --dir kept", "could buy in two")
        .await?;
    site.until(0, "recover --dry-run --dir kept", "stop it before")
        .await?;
    // The gateway refuses this copy's certificate, which shows just as well that it runs.
    site.copy_directory("refused")?;
    fs::write(
        site.path("refused/context.toml"),
        fs::read_to_string(site.path("refused/context.toml"))?.replace("/first/", "/dismissed/"),
    )?;
    site.until(
        2,
        "recover --yes --gateways-stopped --dir refused",
        "a gateway answers at",
    )
    .await?;
    a_deleted_file_is_replaced_by_a_new_base(&site).await?;
    a_rehearsal_leaves_nothing(&mut site)?;
    an_incomplete_copy_of_the_archive_stops_the_recovery(&site).await?;
    nodes_with_later_sales_stop_the_recovery(&mut site).await?;

    site.lose_disks()?;
    for machine in ["a", "b", "c"] {
        fs::remove_dir_all(site.path(machine))?;
    }
    let recover = format!("recover --dir kept --to {instant} --ssh ./login");
    site.until(2, &recover, "--yes").await?;
    // The context has one address, which could be that of a load balancer.
    site.until(2, &format!("{recover} --yes"), "add --gateways-stopped")
        .await?;
    ensure!(!site.path("kept-r1").exists());
    // After a break-in, the key is replaced before the recovery.
    site.run(0, "pki key add backup-key --dir kept")?;
    site.run(0, "pki key promote backup-key --dir kept")?;
    // Nothing starts the processes, so the first attempt is interrupted.
    site.run(
        5,
        &format!("{recover} --yes --gateways-stopped --wait 1s --timeout 1s"),
    )?;
    a_gateway_that_returns_stops_the_recovery(&mut site, &recover).await?;
    site.start_some(&[&PROCESSES[..], &ARCHIVER].concat())?;
    let recovered = site.run(0, &format!("{recover} --yes --timeout 60s"))?;
    ensure!(
        recovered["cluster_id"] == "first-r1" && recovered["selling"] == true,
        "{recovered}"
    );
    ensure!(
        recovered["applied_again"]["card_blocks"] == 1,
        "{recovered}"
    );
    ensure!(
        recovered["lost_actions"]
            .to_string()
            .contains("set-register-row"),
        "{recovered}"
    );
    site.until(2, &format!("{recover} --yes"), "is complete")
        .await?;

    // Everybody has the files of the old cluster.
    site.run(3, &format!("sell {honest} {TILL}"))?;
    site.until(3, &format!("sell {stolen} {TILL}"), "CARD_NOT_VALID")
        .await?;
    ensure!(get(&tills, "/")?.0 == 200);
    let history = |name| {
        format!("admin history AAA0002 --context quorate-cluster/operators/{name}/context.toml")
    };
    site.until(0, &history("desk"), "").await?;
    site.until(
        5,
        &format!("{} --timeout 1s", history("dismissed")),
        "revoked",
    )
    .await?;
    site.until(0, "admin status --check", "restorable_from")
        .await?;
    let archived = site.run(
        0,
        "admin archive list archive --key kept/secrets/backup.key",
    )?;
    let clusters = archived["clusters"].as_array().context("a list")?.iter();
    let owners: Vec<_> = clusters
        .map(|it| json!([it["cluster_id"], it["owner"]]))
        .collect();
    ensure!(
        owners
            == [
                json!(["first-r1", "first-r1"]),
                json!(["first", "first-r1"])
            ],
        "{archived}"
    );
    let card_keys = |dir: &str| fs::read(site.path(dir).join("secrets/card-keys"));
    ensure!(
        card_keys("kept-r1")? == card_keys("quorate-cluster")?,
        "the promotion is kept"
    );

    let backup_keys = |dir: &str| fs::read(site.path(dir).join("secrets/backup.key"));
    ensure!(backup_keys("kept-r1")? == backup_keys("kept")?);
    for replaced in ["kept", "quorate-cluster"] {
        site.until(2, &format!("pki revoke desk --dir {replaced}"), "kept-r1")
            .await?;
    }

    // The first directory also learns what the successor has withdrawn.
    site.run(0, "pki revoke desk --dir kept-r1")?;
    site.run(0, "pki key retire card-keys --yes --dir kept-r1")?;
    site.deploy_from("kept-r1")?;
    let again = format!("recover --dry-run --to {instant} --into again --dir");
    site.until(
        0,
        &format!("{again} kept"),
        "retired is left out of card-keys",
    )
    .await?;
    site.until(0, &format!("{again} kept"), r#""operators":["first"]"#)
        .await?;
    site.run(0, &format!("{again} kept-r1")).map(drop)
}

async fn an_incomplete_copy_of_the_archive_stops_the_recovery(site: &Site) -> Result<()> {
    let mut copy = Command::new("cp");
    let copy = copy
        .arg("-a")
        .args(["archive", "part"].map(|name| site.path(name)));
    ensure!(copy.status()?.success());
    fs::remove_dir_all(site.path("part/log-starts"))?;
    let restore = "restore part --key kept/secrets/backup.key --dry-run";
    site.until(2, restore, "add --accept-lost-sales").await?;
    site.run(0, &format!("{restore} --accept-lost-sales"))?;
    for names in files_in(&site.path("part/key-names"))? {
        fs::write(names, "damaged")?;
    }
    let rehearse = "recover --rehearse --dir kept --from part --accept-lost-sales";
    site.until(2, rehearse, "cannot be compared").await
}

/// The archiver has been killed, and the gateway is the last process.
async fn nodes_with_later_sales_stop_the_recovery(site: &mut Site) -> Result<()> {
    site.kill_last()?;
    site.run(0, "recover --dry-run --dir kept")?;
    // It ends while it waits for new machines.
    let begun = "recover --yes --gateways-stopped --no-deploy --wait 1s --timeout 1s --dir kept --into begun";
    site.run(5, begun)?;
    site.start_some(&[("a", "gateway")])?;
    site.until(0, "admin status", "SELLING_YES").await?;
    site.run(0, &format!("sell {} {TILL}", site.card("AAA0003")?))?;
    site.kill_last()?;
    site.until(2, begun, "later writes than the archive")
        .await?;
    fs::remove_dir_all(site.path("begun"))?;
    let recover = "recover --yes --gateways-stopped --no-deploy --wait 1s --dir kept";
    site.until(2, recover, "later writes than the archive")
        .await?;
    site.run(0, "recover --dry-run --accept-lost-sales --dir kept")
        .map(drop)
}

async fn a_gateway_that_returns_stops_the_recovery(site: &mut Site, recover: &str) -> Result<()> {
    site.run(0, "install kept/machines/a --to old")?;
    site.start_some(&[("old", "gateway")])?;
    let again = format!("{recover} --yes --wait 1s --timeout 1s");
    site.until(2, &again, "could buy in two").await?;
    site.kill();
    Ok(())
}

async fn a_deleted_file_is_replaced_by_a_new_base(site: &Site) -> Result<()> {
    let from = || {
        Ok::<_, anyhow::Error>(
            site.run(0, "admin status")?["archives"][0]["report"]["restorable_from"].take(),
        )
    };
    site.until(0, "admin status --check", "restorable_from")
        .await?;
    let before = from()?;
    // The earlier instants stay restorable, although the status no longer promises them.
    let (segments, metrics) = (
        files_in(&site.path("archive/log"))?,
        format!("127.0.0.1:{}", site.port_base + 151),
    );
    fs::remove_file(segments.last().context("a segment")?)?;
    let give_up = site.env.monotonic() + super::PATIENCE;
    while [&before, &Value::Null].contains(&&from()?) {
        ensure!(
            site.env.monotonic() < give_up,
            "{:?}",
            get(&metrics, "/ready")
        );
        site.env.sleep(super::POLL_INTERVAL).await;
    }
    ensure!(
        get(&metrics, "/metrics")?
            .1
            .contains("quorate_archive_gaps_total 1")
    );
    site.await_archived().await.map(drop)
}

fn a_rehearsal_leaves_nothing(site: &mut Site) -> Result<()> {
    // The archiver was started last.
    site.kill_last()?;
    // As a killed rehearsal leaves it.
    fs::create_dir_all(site.path("work/quorate-rehearsal-old/cluster"))?;
    let files = |site: &Site| {
        Ok::<_, anyhow::Error>((
            files_in(&site.path("archive"))?,
            files_in(&site.path("kept"))?,
        ))
    };
    let before = files(site)?;
    let rehearse = "recover --rehearse --dir kept --work-dir work --timeout 60s";
    let rehearsed = site.run(6, &format!("{rehearse} --max-loss 1ms"))?;
    ensure!(
        rehearsed["sales"] == 1 && rehearsed["warnings"] == json!([]),
        "{rehearsed}"
    );
    let faults = rehearsed["faults"].as_array().context("a list")?;
    ensure!(
        faults.len() == 1 && faults[0].to_string().contains("does the archiver run"),
        "{rehearsed}"
    );
    let copy = fs::read(site.path("b/rehearsal.tar"))?;
    ensure!(!String::from_utf8_lossy(&copy).contains("PRIVATE KEY"));
    // The archiver has been dead for as long as the first rehearsal took.
    let from_copy = rehearse.replace("kept", "b/rehearsal.tar") + " --max-loss 5m";
    ensure!(site.run(0, &from_copy)?["sales"] == 1);
    ensure!(files(site)? == before && fs::read_dir(site.path("work"))?.count() == 0);
    Ok(())
}

fn files_in(directory: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        match entry?.path() {
            path if path.is_dir() => files.extend(files_in(&path)?),
            path if path.extension().is_some_and(|it| it == "new") => {}
            path => drop(files.insert(path)),
        }
    }
    Ok(files)
}

impl Site {
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.place.path().join(name)
    }

    fn kill_last(&mut self) -> Result<()> {
        let mut last = self.processes.pop().context("no process runs")?;
        last.kill()?;
        last.wait()?;
        Ok(())
    }

    /// Returns the address of the tills, which only a bundle names.
    pub(super) async fn found_with_archive(&mut self) -> Result<String> {
        self.write_inventory("first")?;
        let metrics = self.port_base + 151;
        let inventory = fs::read_to_string(self.path("inventory.toml"))?
            .replace("archive = 'none'\n", "")
            .replace("'mask'", "'fuel.yaml'\npurpose = 'trial'")
            .replacen(
                "roles = ['node']\nports = {",
                &format!("roles = ['node', 'archiver', 'rehearsal']\nports = {{ archiver_metrics = {metrics},"),
                1,
            );
        let place = self.path("archive");
        fs::write(
            self.path("inventory.toml"),
            format!("{inventory}[archive]\nplace = {place:?}\n"),
        )?;
        fs::write(self.path("fuel.yaml"), FUEL)?;
        self.run(0, "init inventory.toml")?;
        let tills = format!("127.0.0.1:{}", self.port_base + 100);
        for (file, more) in [
            ("a/gateway.toml", format!("\n[tills]\nlisten = '{tills}'\n")),
            ("b/archiver.toml", "prove_every_seconds = 1\n".to_owned()),
        ] {
            let path = self.path("quorate-cluster/machines").join(file);
            fs::write(&path, fs::read_to_string(&path)? + &more)?;
        }
        self.run(0, "deploy --ssh ./login")?;
        self.start()?;
        self.run(0, "open")?;
        self.until(6, "admin status --check", "ARCHIVER_SILENT")
            .await?;
        self.start_some(&ARCHIVER)?;
        self.until(0, "admin status --check", "restorable_from")
            .await?;
        Ok(tills)
    }

    /// The archiver does not reload, and reads its `ca.pem` all the time.
    fn deploy_from(&self, dir: &str) -> Result<()> {
        self.run(0, &format!("deploy --ssh ./login --dir {dir}"))?;
        let gateway = &self.processes[PROCESSES.len() - 1];
        Ok(kill_process(Pid::from_child(gateway), Signal::HUP)?)
    }

    pub(super) fn copy_directory(&self, name: &str) -> Result<()> {
        let mut copy = Command::new("cp");
        let copy = copy
            .arg("-a")
            .arg(self.path("quorate-cluster"))
            .arg(self.path(name));
        ensure!(copy.status()?.success());
        Ok(())
    }

    pub(super) fn card(&self, plate: &str) -> Result<String> {
        let card = self.run(0, &format!("admin card issue {plate}"))?;
        Ok(card["text"].as_str().context("a card")?.to_owned())
    }

    /// Returns the present instant once a segment after it is stored too.
    async fn await_archived(&self) -> Result<Timestamp> {
        let restore = "restore archive --key kept/secrets/backup.key --dry-run --to";
        let now = || Timestamp::from_millisecond(self.env.unix_ms());
        let instant = now()?;
        self.until(0, &format!("{restore} {instant}"), "").await?;
        self.until(0, &format!("{restore} {}", now()?), "").await?;
        Ok(instant)
    }
}
