//! A cluster from an inventory is archived, rehearsed, destroyed, and recovered from a copy of its directory that is out of date.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use quorate_harness::http::get;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{PROCESSES, Site};
use crate::{
    checks::{Fields as _, Text as _, soon},
    setup::block_on,
    station::rows,
};

const FUEL: &str = "{id: fuel, time_zone: UTC, id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}], cards: required, \
    products: [{id: petrol, name: Petrol}], rules: [{id: r, from: '2020-01-01T00:00', largest_sale: 9, allow: [{amount: 9, per: week}]}]}";

const ARCHIVER: [(&str, &str); 1] = [("b", "archiver")];
pub(super) const TILL: &str = "--timeout 60s --context quorate-cluster/terminal/context.toml";

#[test]
fn a_recovery_is_rehearsed_and_brings_back_the_service_but_no_trust() -> Result<()> {
    let mut site = Site::new()?;
    let tills = site.found_with_archive()?;
    for name in ["desk", "dismissed"] {
        site.ok(&format!("pki issue operator {name} --roles support"))?;
    }
    site.copy_directory("before-the-key")?;
    site.ok("pki key add card-keys")?;
    site.copy_directory("kept")?;
    site.ok("pki key promote card-keys")?;
    site.ok("pki revoke dismissed")?;
    site.deploy()?;
    let before_the_key = "recover --dry-run --dir before-the-key";
    site.refuses(before_the_key, "card-keys lacks")?;
    site.until(0, "recover --dry-run --dir kept", "stay revoked")?;

    let [stolen, honest] = ["AAA0001", "AAA0002"].map(|plate| site.card(plate));
    let (stolen, honest) = (stolen?, honest?);
    site.ok(&format!("sell {honest} --qty 9 {TILL}"))?;
    let instant = site.await_archived()?;
    site.ok("admin card block AAA0001 --reason stolen")?;
    site.ok("admin register set AAA0002 --class other --members 2 --reason typo")?;
    site.await_archived()?;
    site.refuses("recover --yes --dir kept", "could buy in two")?;
    site.until(0, "recover --dry-run --dir kept", "stop it before")?;
    // The gateway refuses this copy's certificate, which shows just as well that it runs.
    site.copy_directory("refused")?;
    let context = site.read("refused/context.toml")?;
    let context = context.replace("/first/", "/dismissed/");
    site.write("refused/context.toml", &context)?;
    let recover = "recover --yes --gateways-stopped --dir refused";
    site.refuses(recover, "a gateway answers at")?;
    a_deleted_file_is_replaced_by_a_new_base(&site)?;
    a_rehearsal_leaves_nothing(&mut site)?;
    an_incomplete_copy_of_the_archive_stops_the_recovery(&site)?;
    nodes_with_later_sales_stop_the_recovery(&mut site)?;

    site.lose_disks()?;
    for machine in ["a", "b", "c"] {
        fs::remove_dir_all(site.path(machine))?;
    }
    let recover = format!("recover --dir kept --to {instant} --ssh ./login");
    site.refuses(&recover, "--yes")?;
    // The context has one address, which could be that of a load balancer.
    site.refuses(&format!("{recover} --yes"), "add --gateways-stopped")?;
    ensure!(!site.path("kept-r1").exists());
    // After a break-in, the key is replaced before the recovery.
    site.ok("pki key add backup-key --dir kept")?;
    site.ok("pki key promote backup-key --dir kept")?;
    // Nothing starts the processes, so the first attempt is interrupted.
    site.run(
        5,
        &format!("{recover} --yes --gateways-stopped --wait 1s --timeout 1s"),
    )?;
    a_gateway_that_returns_stops_the_recovery(&mut site, &recover)?;
    site.start_some(&[&PROCESSES[..], &ARCHIVER].concat())?;
    let recovered = site.ok(&format!("{recover} --yes --timeout 60s"))?;
    recovered.has(json!({"cluster_id": "first-r1", "selling": true}))?;
    recovered.has(json!({"applied_again/card_blocks": 1}))?;
    recovered["lost_actions"].says("set-register-row")?;
    site.refuses(&format!("{recover} --yes"), "is complete")?;

    // Everybody has the files of the old cluster.
    site.run(3, &format!("sell {honest} {TILL}"))?;
    site.until(3, &format!("sell {stolen} {TILL}"), "CARD_NOT_VALID")?;
    ensure!(get(&tills, "/")?.0 == 200);
    let history = |name| {
        format!("admin history AAA0002 --context quorate-cluster/operators/{name}/context.toml")
    };
    site.until(0, &history("desk"), "")?;
    site.until(5, &(history("dismissed") + " --timeout 1s"), "revoked")?;
    site.checks(0, "restorable_from")?;
    let archived = site.ok("admin archive list archive --key kept/secrets/backup.key")?;
    let clusters = rows(&archived["clusters"]);
    let owners = Value::from_iter(clusters.map(|it| json!([it["cluster_id"], it["owner"]])));
    let expected = json!([["first-r1", "first-r1"], ["first", "first-r1"]]);
    ensure!(owners == expected, "{archived}");
    let card_keys = |dir: &str| fs::read(site.path(dir).join("secrets/card-keys"));
    ensure!(
        card_keys("kept-r1")? == card_keys("quorate-cluster")?,
        "the promotion is kept"
    );

    let backup_keys = |dir: &str| fs::read(site.path(dir).join("secrets/backup.key"));
    ensure!(backup_keys("kept-r1")? == backup_keys("kept")?);
    for replaced in ["kept", "quorate-cluster"] {
        site.refuses(&format!("pki revoke desk --dir {replaced}"), "kept-r1")?;
    }

    // The first directory also learns what the successor has withdrawn.
    site.ok("pki revoke desk --dir kept-r1")?;
    site.ok("pki key retire card-keys --yes --dir kept-r1")?;
    site.deploy_from("kept-r1")?;
    let again = format!("recover --dry-run --to {instant} --into again --dir");
    let from_kept = format!("{again} kept");
    site.until(0, &from_kept, "retired is left out of card-keys")?;
    site.until(0, &from_kept, r#""operators":["first"]"#)?;
    site.ok(&format!("{again} kept-r1")).map(drop)
}

fn an_incomplete_copy_of_the_archive_stops_the_recovery(site: &Site) -> Result<()> {
    site.copy("archive", "part")?;
    fs::remove_dir_all(site.path("part/log-starts"))?;
    let restore = "restore part --key kept/secrets/backup.key --dry-run";
    site.refuses(restore, "add --accept-lost-sales")?;
    site.ok(&format!("{restore} --accept-lost-sales"))?;
    for names in files_in(&site.path("part/key-names"))? {
        fs::write(names, "damaged")?;
    }
    let rehearse = "recover --rehearse --dir kept --from part --accept-lost-sales";
    site.refuses(rehearse, "cannot be compared")
}

/// The archiver has been killed, and the gateway is the last process.
fn nodes_with_later_sales_stop_the_recovery(site: &mut Site) -> Result<()> {
    site.processes.pop();
    site.ok("recover --dry-run --dir kept")?;
    // It ends while it waits for new machines.
    let begun = "recover --yes --gateways-stopped --no-deploy --wait 1s --timeout 1s --dir kept --into begun";
    site.run(5, begun)?;
    site.start_some(&[("a", "gateway")])?;
    site.until(0, "admin status", "SELLING_YES")?;
    site.ok(&format!("sell {} {TILL}", site.card("AAA0003")?))?;
    site.processes.pop();
    site.refuses(begun, "later writes than the archive")?;
    fs::remove_dir_all(site.path("begun"))?;
    let recover = "recover --yes --gateways-stopped --no-deploy --wait 1s --dir kept";
    site.refuses(recover, "later writes than the archive")?;
    site.ok("recover --dry-run --accept-lost-sales --dir kept")
        .map(drop)
}

fn a_gateway_that_returns_stops_the_recovery(site: &mut Site, recover: &str) -> Result<()> {
    site.ok("install kept/machines/a --to old")?;
    site.start_some(&[("old", "gateway")])?;
    let again = format!("{recover} --yes --wait 1s --timeout 1s");
    site.refuses(&again, "could buy in two")?;
    site.processes.clear();
    Ok(())
}

fn a_deleted_file_is_replaced_by_a_new_base(site: &Site) -> Result<()> {
    let from = || {
        let mut status = site.ok("admin status")?;
        anyhow::Ok(status["archives"][0]["report"]["restorable_from"].take())
    };
    site.checks(0, "restorable_from")?;
    let before = from()?;
    // The earlier instants stay restorable, although the status no longer promises them.
    let segments = files_in(&site.path("archive/log"))?;
    let metrics = format!("127.0.0.1:{}", site.port_base + 151);
    fs::remove_file(segments.last().context("a segment")?)?;
    block_on(soon(|| {
        let is_new = ![&before, &Value::Null].contains(&&from()?);
        ensure!(is_new, "{:?}", get(&metrics, "/ready"));
        Ok(())
    }))?;
    let (_, counters) = get(&metrics, "/metrics")?;
    counters.says("quorate_archive_gaps_total 1")?;
    site.await_archived().map(drop)
}

fn a_rehearsal_leaves_nothing(site: &mut Site) -> Result<()> {
    // The archiver was started last.
    site.processes.pop();
    // As a killed rehearsal leaves it.
    fs::create_dir_all(site.path("work/quorate-rehearsal-old/cluster"))?;
    let files = |site: &Site| {
        let [archive, kept] = ["archive", "kept"].map(|name| files_in(&site.path(name)));
        anyhow::Ok((archive?, kept?))
    };
    let before = files(site)?;
    let rehearse = "recover --rehearse --dir kept --work-dir work --timeout 60s";
    let rehearsed = site.run(6, &format!("{rehearse} --max-loss 1ms"))?;
    rehearsed.has(json!({"sales": 1, "warnings": []}))?;
    let faults = rehearsed["faults"].as_array().context("a list")?;
    ensure!(
        faults.len() == 1 && faults[0].to_string().contains("does the archiver run"),
        "{rehearsed}"
    );
    let copy = fs::read(site.path("b/rehearsal.tar"))?;
    ensure!(!String::from_utf8_lossy(&copy).contains("PRIVATE KEY"));
    // The archiver has been dead for as long as the first rehearsal took.
    let from_copy = rehearse.replace("kept", "b/rehearsal.tar") + " --max-loss 5m";
    ensure!(site.ok(&from_copy)?["sales"] == 1);
    ensure!(files(site)? == before && fs::read_dir(site.path("work"))?.count() == 0);
    Ok(())
}

pub(crate) fn files_in(directory: &Path) -> Result<BTreeSet<PathBuf>> {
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

    /// Returns the address of the tills, which only a bundle names.
    pub(super) fn found_with_archive(&mut self) -> Result<String> {
        self.write_inventory("first")?;
        let metrics = self.port_base + 151;
        let inventory = self.read("inventory.toml")?
            .replace("archive = 'none'\n", "")
            .replace("'mask'", "'fuel.yaml'\npurpose = 'trial'")
            .replacen(
                "roles = ['node']\nports = {",
                &format!("roles = ['node', 'archiver', 'rehearsal']\nports = {{ archiver_metrics = {metrics},"),
                1,
            );
        let place = self.path("archive");
        let inventory = format!("{inventory}[archive]\nplace = {place:?}\n");
        self.write("inventory.toml", &inventory)?;
        self.write("fuel.yaml", FUEL)?;
        self.ok("init inventory.toml")?;
        let tills = format!("127.0.0.1:{}", self.port_base + 100);
        for (file, more) in [
            ("a/gateway.toml", format!("\n[tills]\nlisten = '{tills}'\n")),
            ("b/archiver.toml", "prove_every_seconds = 1\n".to_owned()),
        ] {
            let path = self.path("quorate-cluster/machines").join(file);
            fs::write(&path, fs::read_to_string(&path)? + &more)?;
        }
        self.ok("deploy --ssh ./login")?;
        self.start()?;
        self.ok("open")?;
        self.checks(6, "ARCHIVER_SILENT")?;
        self.start_some(&ARCHIVER)?;
        self.checks(0, "restorable_from")?;
        Ok(tills)
    }

    /// The archiver does not reload, and reads its `ca.pem` all the time.
    fn deploy_from(&self, dir: &str) -> Result<()> {
        self.ok(&format!("deploy --ssh ./login --dir {dir}"))?;
        let gateway = &self.processes[PROCESSES.len() - 1];
        Ok(kill_process(Pid::from_child(&gateway.0), Signal::HUP)?)
    }

    pub(super) fn copy_directory(&self, name: &str) -> Result<()> {
        self.copy("quorate-cluster", name)
    }

    fn copy(&self, from: &str, to: &str) -> Result<()> {
        let paths = [from, to].map(|name| self.path(name));
        ensure!(Command::new("cp").arg("-a").args(paths).status()?.success());
        Ok(())
    }

    pub(super) fn card(&self, plate: &str) -> Result<String> {
        let card = self.ok(&format!("admin card issue {plate}"))?;
        Ok(card["text"].as_str().context("a card")?.to_owned())
    }

    /// Returns the present instant once a segment after it is stored too.
    fn await_archived(&self) -> Result<Timestamp> {
        let restore = "restore archive --key kept/secrets/backup.key --dry-run --to";
        let now = || Timestamp::from_millisecond(self.env.unix_ms());
        let instant = now()?;
        self.until(0, &format!("{restore} {instant}"), "")?;
        self.until(0, &format!("{restore} {}", now()?), "")?;
        Ok(instant)
    }
}
