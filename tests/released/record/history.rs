//! What happens to a cluster until its files become a fixture. Only the released program acts, through its commands, its
//! till and its Python package.

mod eighth;
mod seventh;
mod sixth;

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use jiff::Timestamp;
use quorate_harness::{cluster::Process, shelves::drained};
use quorate_proto::admin::GetStatusResponse;
use quorate_released::{
    archive, browser,
    scene::{OPERATOR, Scene, Setup},
};
use serde_json::Value;

use crate::cast::{Person::*, Vehicle::*, *};

/// Programs, sites and an inventory.
const INPUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/record/input");

const DISKS: [&str; 3] = ["node-1/data", "node-2/data", "node-3/data"];

/// More than the 128 that a citizen's record holds.
const LISTED_SALES: u32 = 131;

/// Writes the archives of a fixture.
pub(crate) async fn write(
    program: &Path,
    sources: &Path,
    fixture: &Path,
) -> anyhow::Result<Issued> {
    let setup = Setup {
        cluster_id: CLUSTER_ID.to_owned(),
        shards: SHARDS,
        program: PROGRAM.to_owned(),
        archives: Vec::new(),
        is_new: true,
        // A day ahead, so that the clocks of the shards have to be set back.
        opens_at: on("2020-03-10", "10:00"),
    };
    let mut history = History {
        scene: Scene::lay_out(program, fixture, setup).await?,
        fixture: fixture.to_owned(),
        peppers: vec![key(0x11)],
    };
    sources.clone_into(&mut history.scene.sources);
    let played = history.play().await;
    history.scene.kept_on_failure(played)
}

struct History {
    scene: Scene,
    fixture: PathBuf,
    /// Oldest first.
    peppers: Vec<String>,
}

impl History {
    async fn play(&mut self) -> anyhow::Result<Issued> {
        self.found().await?;
        self.in_march().await?;

        self.sell_under_a_wrong_date().await?;
        self.across_peppers().await?;
        self.reshape().await?;
        self.sell_online().await?;
        let archiver = self.start_archiver().await?;
        let [used_voucher, unused_voucher] = self.issue_vouchers().await?;
        self.void_before_the_sale().await?;
        self.sell_on_paper().await?;
        self.at_third_version().await?;
        let [blocked_card, card] = self.at_fifth_version().await?;
        self.at_sixth_version().await?;
        self.at_seventh_version().await?;
        let [lost_at_portal, from_portal] = self.at_eighth_version().await?;
        self.run(PYTHON, OK, "fill").await?;
        browser::run(&self.scene, "released/record.mjs")?;
        self.administer().await?;
        self.stop_archiver(archiver).await?;
        self.leave_slips_waiting().await?;
        self.sell_while_suspended().await?;
        self.back_up_and_stop().await?;

        self.crash().await?;
        Ok(Issued {
            used_voucher,
            unused_voucher,
            blocked_card,
            card,
            lost_at_portal,
            from_portal,
        })
    }

    async fn found(&mut self) -> anyhow::Result<()> {
        self.move_nodes_aside()?;
        self.write_secret("pepper", &self.peppers[0])?;
        for (name, byte) in [("token-keys", 0x21), ("sealing-keys", 0x31)] {
            self.write_secret(name, &key(byte))?;
        }
        for (name, byte) in [
            ("voucher-keys", 0x41),
            ("backup-key", 0x51),
            ("card-keys", 0x61),
        ] {
            self.write_secret(name, &key(byte))?;
        }
        for file in fs::read_dir(INPUT)? {
            let file = file?;
            fs::copy(file.path(), self.path("").join(file.file_name()))?;
        }
        self.write_trust_history().await?;
        self.scene.start().await?;
        self.scene.setup.is_new = false;

        for program in [PROGRAM, "relief", "water"] {
            let apply = format!("admin program apply $DIR/{program}.yaml --now");
            self.operate(&apply).await?;
        }
        self.operate("admin sites import $DIR/sites.csv").await?;
        for (terminal, site) in [
            (PHARMACY, PHARMACY_SITE),
            (STOLEN, PHARMACY_SITE),
            (VOUCHER_DESK, PHARMACY_SITE),
            (PYTHON, PHARMACY_SITE),
            (PUMP, PHARMACY_SITE),
            (POST, POST_SITE),
            (SECOND_POST, POST_SITE),
            (MART, MART_SITE),
        ] {
            self.enroll(terminal, site).await?;
        }
        Ok(())
    }

    /// Nodes first look for each other at the addresses on their disks. No test listens on this host.
    fn move_nodes_aside(&self) -> anyhow::Result<()> {
        let nodes = [1, 2, 3].map(|node| format!("node-{node}/node.toml"));
        let files = nodes.iter().map(String::as_str);
        for file in files.chain(["cluster.toml", "gateway-1/gateway.toml"]) {
            let mut text = fs::read_to_string(self.path(file))?;
            for address in [1, 2, 3].map(|node| self.scene.cluster.node_address(node)) {
                text = text.replace(&address, &address.replace("127.0.0.1", "127.0.77.1"));
            }
            fs::write(self.path(file), text)?;
        }
        Ok(())
    }

    async fn enroll(&self, terminal: &str, site: &str) -> anyhow::Result<()> {
        let directory = format!("terminals/{terminal}");
        let key = format!("{directory}/device.key");
        let scheme = if terminal == VOUCHER_DESK {
            "VOUCHER"
        } else {
            "KR-RRN"
        };
        let context = format!(
            "id_scheme = \"{scheme}\"\n\n[terminal]\nsite = \"{site}\"\ndevice = \"{terminal}\"\nkey = \"{key}\"\n"
        );
        fs::create_dir_all(self.path(&directory))?;
        fs::write(self.path(&format!("{directory}/terminal.toml")), context)?;
        let enroll =
            format!("admin device enroll --site {site} --device {terminal} --key $DIR/{key}");
        self.operate(&enroll).await
    }

    /// What has expired by June.
    async fn in_march(&mut self) -> anyhow::Result<()> {
        self.set_clocks_back(on("2020-03-09", "10:00")).await?;
        self.replace_pepper(0x12).await?;
        self.run(PHARMACY, OK, &stock("receive 500", 1)).await?;
        self.run(PHARMACY, OK, &Returning.buys(2, 1)).await?;
        drained(&self.scene.cluster).await
    }

    /// Restarts the cluster at an earlier time. No shard may have been split yet.
    async fn set_clocks_back(&mut self, time: Timestamp) -> anyhow::Result<()> {
        self.restart_at(time).await?;
        let have_leaders = async |status: &GetStatusResponse| {
            let shards = &status.shards;
            !shards.is_empty() && shards.iter().all(|shard| shard.leader().is_some())
        };
        let cluster = &self.scene.cluster;
        cluster
            .await_status("shards have leaders", have_leaders)
            .await?;
        for shard in 1..=SHARDS {
            let set_back = format!("admin clock set-back --shard {shard} --reason wrong-date");
            self.operate(&set_back).await?;
        }
        cluster.await_whole().await.map(|_| ())
    }

    async fn across_peppers(&mut self) -> anyhow::Result<()> {
        self.operate("admin pepper retire").await?;
        self.peppers.remove(0);
        for sale in [Returning.buys(1, 2), Unseen.buys(2, 1), Copied.buys(1, 1)] {
            self.run(PHARMACY, OK, &sale).await?;
        }
        self.replace_pepper(0x13).await?;
        self.run(POST, OK, &Copied.buys(1, 2)).await.map(|_| ())
    }

    async fn replace_pepper(&mut self, byte: u8) -> anyhow::Result<()> {
        self.peppers.push(key(byte));
        self.write_secret("pepper", &self.peppers.join("\n"))?;
        let cluster = &mut self.scene.cluster;
        cluster.gateways[0].stop(&cluster.env).await?;
        cluster.gateways[0].start(&[])?;
        cluster.await_whole().await?;
        let status = self.run(OPERATOR, OK, "admin pepper status").await?;
        let name = status["at_gateway"][1].as_str().context("no new pepper")?;
        self.operate(&format!("admin pepper replace {name}")).await
    }

    /// Splits a shard, and refills a disk from snapshots.
    async fn reshape(&mut self) -> anyhow::Result<()> {
        self.operate("admin shard split --shard 1 --watch").await?;
        let cluster = &mut self.scene.cluster;
        let env = cluster.env.clone();
        cluster.await_whole().await?;
        cluster.node(3).stop(&env).await?;
        cluster.wipe(3)?;
        cluster.node(3).start(&[])?;
        let is_refilled = async |status: &GetStatusResponse| {
            let replicas = status.shards.iter().flat_map(|shard| &shard.replicas);
            let mut there = replicas.filter(|replica| replica.node_id == 3);
            there.all(|replica| replica.replica_id > 3)
        };
        cluster.await_status("node 3 is new", is_refilled).await?;
        cluster.await_whole().await.map(|_| ())
    }

    async fn sell_online(&self) -> anyhow::Result<()> {
        let by_proxy = Represented.buys(2, 1) + " --proxy family --product child";
        self.run_all(&[
            (PHARMACY, OK, stock("receive 80 --product child", 2)),
            (PHARMACY, OK, stock("adjust -3 --reason damaged", 3)),
            (PHARMACY, OK, stock("hold 20", 4)),
            (PHARMACY, OK, stock("notice 번호표는-9시부터", 5)),
            (POST, OK, stock("receive 40", 6)),
            (POST, OK, stock("stop --product child", 7)),
            (PHARMACY, OK, Served.buys(2, 1)),
            (POST, DENIED, Served.buys(1, 2)),
            (PHARMACY, OK, Voided.buys(2, 1)),
            (PHARMACY, OK, Voided.voids()),
            (MART, OK, Corrected.buys(2, 1)),
            (OPERATOR, OK, Corrected.correction()),
            (PHARMACY, OK, by_proxy),
            (POST, OK, OverQuota.buys(2, 1)),
            (PHARMACY, OK, LateVoided.buys(2, 1)),
            (PHARMACY, OK, Frequent.buys(1, 1) + " --program water"),
        ])
        .await
    }

    /// What has happened so far is in the base of the archive, and what follows only in its log.
    async fn start_archiver(&self) -> anyhow::Result<Process> {
        let (mut archiver, _) = self
            .scene
            .cluster
            .archiver("archive", "secrets/backup-key")?;
        for (name, value) in self.scene.clock.variables() {
            archiver.environment(&name, &value);
        }
        archiver.start(&[])?;
        self.await_archive().await?;
        Ok(archiver)
    }

    async fn stop_archiver(&self, mut archiver: Process) -> anyhow::Result<()> {
        drained(&self.scene.cluster).await?;
        self.await_archive().await?;
        archiver.stop(&self.scene.cluster.env).await?;
        self.pack("archive", &["archive"])
    }

    /// Waits until the archive has everything up to now.
    async fn await_archive(&self) -> anyhow::Result<()> {
        let Scene { cluster, clock, .. } = &self.scene;
        let now = Timestamp::from_millisecond(cluster.env.unix_ms() + clock.offset_ms())?;
        let dry_run = format!("restore {ARCHIVE} --dry-run");
        let is_covered = async |_: &GetStatusResponse| {
            let found = self.run(OPERATOR, OK, &dry_run).await.unwrap_or_default();
            let until = found["complete_until"].as_str().unwrap_or_default();
            until.parse().is_ok_and(|until: Timestamp| until > now)
        };
        cluster
            .await_status("the archive is complete", is_covered)
            .await
            .map(|_| ())
    }

    /// Returns a used and an unused one.
    async fn issue_vouchers(&self) -> anyhow::Result<[String; 2]> {
        let issued = self
            .run(OPERATOR, OK, "admin voucher issue --count 2")
            .await?;
        let number = |index: usize| {
            let number = issued[index]["number"].as_str().map(str::to_owned);
            number.with_context(|| format!("no voucher in {issued}"))
        };
        let (used, unused) = (number(0)?, number(1)?);
        self.run(VOUCHER_DESK, OK, &redeem(&used, 1)).await?;
        Ok([used, unused])
    }

    async fn sell_on_paper(&self) -> anyhow::Result<()> {
        let mut list = "date,time,id,quantity,proxy_reason\n".to_owned();
        for minute in 0..LISTED_SALES {
            let time = format!("{:02}:{:02}", 9 + minute / 60, minute % 60);
            list += &format!("2020-06-01,{time},{Frequent},1,\n");
        }
        fs::write(self.path("terminals/list.csv"), list)?;
        let lines: Vec<_> = (2..LISTED_SALES + 2).map(|it| it.to_string()).collect();
        self.run_all(&[
            (
                PHARMACY,
                OK,
                format!("{UPLOAD_LIST} --yes-for {}", lines.join(",")),
            ),
            // The journal gets the sealing key with an online sale.
            (PHARMACY, OK, format!("terminal {}", Unanswered.buys(2, 1))),
            (PHARMACY, OK, OnPaper.buys_on_paper(2, 1)),
            (PHARMACY, OK, OverQuota.buys_on_paper(1, 2)),
            (PHARMACY, OK, Unconfirmed.buys_on_paper(20, 1)),
            (PHARMACY, OK, Confirmed.buys_on_paper(6, 1)),
            (PHARMACY, OK, Rejected.buys_on_paper(22, 1)),
            (PHARMACY, OK, "terminal hand-in".to_owned()),
            (OPERATOR, OK, Confirmed.review("confirm")),
            (OPERATOR, OK, Rejected.review("reject")),
        ])
        .await
    }

    /// What only cluster version 3 stores.
    async fn at_third_version(&self) -> anyhow::Result<()> {
        self.run_all(&[
            (PHARMACY, DENIED, format!("check {Served}")),
            (PHARMACY, DENIED, Overtaken.voids()),
            // Writes the count of that check.
            (OPERATOR, OK, "admin report daily".to_owned()),
            (OPERATOR, OK, "admin program default water".to_owned()),
        ])
        .await
    }

    /// An extended program. Returns a blocked card, and the one that replaces it.
    async fn at_fifth_version(&self) -> anyhow::Result<[String; 2]> {
        let plates = Vehicle::ALL.map(Vehicle::plate);
        let plates = plates
            .iter()
            .map(String::as_str)
            .chain(TILL_PLATES)
            .chain([PYTHON_PLATE]);
        let rows: Vec<_> = plates
            .map(|it| format!("{it},car,1,2020-12-31,van\n"))
            .collect();
        let register = format!("id,class,members,until,then\n{}", rows.concat());
        fs::write(self.path("terminals/vehicles.csv"), register)?;
        self.operate("admin program apply $DIR/fuel.yaml --now")
            .await?;
        let to_van = format!("admin register set {WithBasket} --class van --members 3");
        self.run_all(&[
            (OPERATOR, OK, IMPORT_REGISTER.to_owned()),
            (OPERATOR, OK, to_van),
            // The tests of the till sell masks, which are no longer the first program by id.
            (OPERATOR, OK, format!("admin program default {PROGRAM}")),
            (POST, OK, stock("receive 600.5 --program fuel", 9)),
            (PHARMACY, OK, stock("receive 300 --program fuel", 10)),
            (POST, OK, Settled.buys("--qty 40 --or-less", 1)),
            (POST, OK, Settled.settles("12.345")),
            (POST, DENIED, Settled.buys("--qty 3", 3)),
            (POST, OK, Granted.buys("--qty 40 --or-less", 1)),
            (POST, OK, WithBasket.buys(BASKET, 1)),
            // The journal learns of the program with an online sale.
            (
                PHARMACY,
                OK,
                format!("terminal {}", WithSlip.buys("--qty 1", 3)),
            ),
        ])
        .await?;
        let issue = format!("admin card issue {WithNewCard}");
        let first = self.run(OPERATOR, OK, &issue).await?;
        let block = format!("admin card block {WithNewCard} --reason lost --replace");
        let second = self.run(OPERATOR, OK, &block).await?;
        let text = |card: &Value| card["text"].as_str().map(str::to_owned).context("no card");
        let cards = [text(&first)?, text(&second["card"])?];
        self.run(POST, OK, &with_card(&cards[1], 1)).await?;
        Ok(cards)
    }

    async fn administer(&self) -> anyhow::Result<()> {
        let stolen = format!("--site {PHARMACY_SITE} --device {STOLEN}");
        let water = fs::read_to_string(self.path("water.yaml"))?;
        let next_rule = "  - { id: ended, from: 2020-09-07T00:00, closed: true }\n";
        fs::write(self.path("water.yaml"), water + next_rule)?;
        for command in [
            &format!("admin device revoke {stolen} --reason stolen"),
            &format!("admin device accept-slips {stolen}"),
            &format!("admin sites suspend {MART_SITE}"),
            &format!("admin sites close {CLOSED_SITE}"),
            "admin sessions limit --site-type 02 --terminals 1",
            "admin upgrade hold",
            "admin program approval require",
            "admin program apply $DIR/water.yaml",
        ] {
            self.operate(command).await?;
        }
        Ok(())
    }

    async fn leave_slips_waiting(&mut self) -> anyhow::Result<()> {
        self.scene.stop().await?;
        self.scene.clock.set(on("2020-06-04", "09:05"))?;
        let misdated = self
            .run(PHARMACY, OK, &Misdated.buys_on_paper(2, 1))
            .await?;
        let correct = format!("terminal correct-time {} {DAY}T10:20", misdated["sequence"]);
        self.scene.clock.set(at("10:24"))?;
        self.scene.start().await?;
        let (grant, sale) = (WithSlip.buys("--qty 10 --or-less", 1), WithSlip.request(1));
        let unknown_program = Refused.buys_on_paper(1, 1) + " --program unknown";
        self.run_all(&[
            (PHARMACY, OK, unknown_program),
            (PHARMACY, DENIED, "terminal hand-in".to_owned()),
            (PHARMACY, OK, correct),
            (PHARMACY, OK, Served.buys_on_paper(1, 3)),
            (PHARMACY, OK, Unanswered.buys_on_paper(2, 1)),
            (PHARMACY, OK, format!("terminal {grant} --on-paper")),
            (
                PHARMACY,
                OK,
                format!("terminal settle --sale {sale} --qty 2.5"),
            ),
        ])
        .await
    }

    async fn back_up_and_stop(&mut self) -> anyhow::Result<()> {
        // These come last, because a session counts for 15 minutes, and an outbox row stays for one.
        self.run(POST, OK, &Returning.buys(1, 3)).await?;
        drained(&self.scene.cluster).await?;
        self.operate(&format!("admin backup create {BACKUPS}"))
            .await?;
        self.scene.stop().await?;
        // No gateway answers, so the journal notes an outage.
        let in_outage = format!("terminal {}", Waiting.buys(2, 1));
        self.run(PHARMACY, OK, &in_outage).await?;
        self.pack("stopped", &DISKS)?;
        self.pack("backup", &["backups"])?;
        self.pack("till", &["till"])?;
        self.pack("terminals", &["terminals", "secrets"])
    }

    /// A node first flushes its state after 22 seconds, so these sales are only in the logs.
    async fn crash(&mut self) -> anyhow::Result<()> {
        self.scene.clock.set(at("10:28"))?;
        self.scene.start().await?;
        self.run_all(&[
            (POST, OK, stock("receive 7", 8)),
            (PHARMACY, OK, LateVoided.voids()),
            (POST, OK, Late.buys(1, 1)),
            (PHARMACY, OK, Late.buys(1, 2)),
        ])
        .await?;
        for process in self.scene.processes() {
            process.kill();
        }
        self.pack("crashed", &DISKS)
    }

    async fn restart_at(&mut self, time: Timestamp) -> anyhow::Result<()> {
        self.scene.stop().await?;
        self.scene.clock.set(time)?;
        self.scene.spawn()
    }

    /// Runs a command that must end with this exit code, and returns its output.
    async fn run(&self, by: &str, code: i32, command: &str) -> anyhow::Result<Value> {
        let mut answer = self.scene.ask(by, command).await?;
        ensure!(answer["code"] == code, "{by}: {command}: {answer}");
        Ok(answer["output"].take())
    }

    async fn run_all(&self, commands: &[(&str, i32, String)]) -> anyhow::Result<()> {
        for (by, code, command) in commands {
            self.run(by, *code, command).await?;
        }
        Ok(())
    }

    async fn operate(&self, command: &str) -> anyhow::Result<()> {
        self.run(OPERATOR, OK, command).await.map(|_| ())
    }

    fn write_secret(&self, name: &str, keys: &str) -> anyhow::Result<()> {
        let path = self.path(&format!("secrets/{name}"));
        fs::write(&path, keys)?;
        Ok(fs::set_permissions(
            path,
            fs::Permissions::from_mode(0o600),
        )?)
    }

    fn pack(&self, name: &str, members: &[&str]) -> anyhow::Result<()> {
        let archive = self.fixture.join(format!("{name}.tar.gz"));
        archive::pack(&self.path(""), members, &archive)
    }

    fn path(&self, below: &str) -> PathBuf {
        self.scene.cluster.path(below)
    }
}

/// A key that is plainly no secret.
fn key(byte: u8) -> String {
    format!("{byte:02x}").repeat(32)
}
