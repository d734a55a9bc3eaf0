//! Demos of other programs than the Korean one, and the life of a card in one of them.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::cli::Cli;
use quorate_link::Env;
use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, soon},
    commands::Commands,
    demo::{Demo, free_port_base},
    setup::block_on,
};

/// A Monday on which every vehicle may buy.
pub(crate) const FUEL: [&str; 4] = [
    "--program",
    "lk-fuel-2026",
    "--clock",
    "2026-03-16T10:00+05:30",
];

/// The directory of a demo, and its commands.
pub(crate) struct Place {
    directory: tempfile::TempDir,
    port_base: u16,
    cli: Cli,
}

impl Commands for Place {
    fn binary(&self) -> Cli {
        self.cli.clone()
    }

    /// `@` stands for the directory.
    fn exits(&self, code: i32, line: &str) -> Result<Value> {
        let root = format!("{}/", self.directory.path().display());
        self.cli.exits(code, &line.replace('@', &root))
    }
}

impl Place {
    pub(crate) fn new() -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let context = directory.path().join("demo/context.toml");
        Ok(Self {
            port_base: free_port_base(&Env::system())?,
            cli: Cli::new(PROGRAM.as_ref(), &context),
            directory,
        })
    }

    pub(crate) fn start(&self, arguments: &[&str]) -> Result<Demo> {
        let mut command = Demo::command(&self.path("demo"), self.port_base);
        Demo::run(command.arg("--shards=1").args(arguments))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn rows(&self, name: &str) -> Result<Vec<Vec<String>>> {
        let text = fs::read_to_string(self.path(name))?;
        let cells = |line: &str| line.split(',').map(str::to_owned).collect();
        Ok(text.lines().skip(1).map(cells).collect())
    }

    /// The plate and the card of a car, which may buy 15 litres a week.
    pub(crate) fn car(&self) -> Result<(String, String)> {
        let rows = self.rows("demo/cards.csv")?;
        let row = rows.iter().find(|row| row[1] == "car").context("no car")?;
        Ok((row[0].clone(), row[3].clone()))
    }

    /// Blocks a holder's cards, and returns the answer's new card.
    pub(crate) fn replace_card(&self, plate: &str, options: &str) -> Result<String> {
        let replaced = self.ok(&format!("admin card block {plate} --replace {options}"))?;
        let card = replaced["card"]["text"].as_str().context("no card")?;
        Ok(card.to_owned())
    }

    pub(crate) fn ensure_litres_left(&self, card: &str, litres: u32) -> Result<()> {
        self.ok(&format!("check {card} --qty {litres}"))?;
        let denied = self.exits(3, &format!("check {card} --qty {litres}.001"))?;
        denied.has(json!({"reason": "DENIAL_REASON_OVER_LIMIT"}))
    }

    fn ensure_no_valid_card(&self, shown: &str) -> Result<()> {
        let denied = &self.exits(3, &format!("sell {shown}"))?["verdict"];
        denied.has(json!({"detail": "DENIAL_DETAIL_CARD_NOT_VALID"}))
    }
}

#[test]
fn a_replaced_card_continues_the_ration_and_the_old_one_is_refused() -> Result<()> {
    let place = Place::new()?;
    let demo = place.start(&FUEL)?;
    let (plate, old) = place.car()?;
    place.ensure_no_valid_card(&plate)?;
    place.ok(&format!("sell {old} --qty 6"))?;

    let by_card = format!("admin card block {old} --reason=lost --replace");
    place.refuses(&by_card, "holder's ID")?;
    for command in ["block --reason=lost", "issue"] {
        let error = place.refusal(&format!("admin card {command} ZZ1599"))?;
        error.says("add --unregistered")?;
    }
    place.ensure_litres_left(&old, 9)?;
    let new = &*place.replace_card(&plate, "--reason=lost --html @new.html")?;
    ensure!(fs::read_to_string(place.path("new.html"))?.contains(&plate));
    place.ensure_no_valid_card(&old)?;
    place.ensure_litres_left(new, 9)?;
    // The lost card is found and handed in.
    place.ok(&format!("admin card block {old} --reason=found"))?;
    place.ensure_litres_left(new, 9)?;

    // A terminal without a connection has the rules and keys of its last hand-in, but knows no blocks. What it has sold counts.
    place.ok("terminal hand-in")?;
    place.ok(&format!("terminal sell {old} --qty 2 --on-paper"))?;
    place.ok("terminal hand-in")?.says("CARD_NOT_VALID")?;
    place.ensure_litres_left(new, 7)?;

    demo.end()?;
    let demo = place.start(&[])?;
    ensure!(place.car()? == (plate, new.to_owned()));
    place.ensure_no_valid_card(&old)?;
    place.ensure_litres_left(new, 7)?;
    demo.end()
}

#[test]
fn cards_and_blocks_outlast_a_new_pepper_and_a_new_card_key() -> Result<()> {
    let place = Place::new()?;
    let demo = place.start(&FUEL)?;
    let (plate, blocked) = place.car()?;
    let card = &*place.replace_card(&plate, "--reason=lost")?;
    place.ok(&format!("sell {card} --qty 6"))?;

    for (name, is_first) in [("card-keys", true), ("pepper", false)] {
        let path = place.path("demo/secrets").join(name);
        let (old, new) = (fs::read_to_string(&path)?, "a".repeat(64));
        let keys = if is_first {
            [&*new, old.trim()]
        } else {
            [old.trim(), &*new]
        };
        fs::write(path, keys.join("\n"))?;
    }
    kill_process(demo.pid_of("gateway-1")?, Signal::HUP)?;
    let pepper = block_on(soon(|| {
        let peppers = place.ok("admin pepper status")?;
        let new = peppers["at_gateway"][1].as_str();
        new.map(str::to_owned).context("no new pepper")
    }))?;
    place.ok(&format!("admin pepper replace {pepper}"))?;

    place.ensure_no_valid_card(&blocked)?;
    place.ensure_litres_left(card, 9)?;
    let reprinted = place.ok(&format!("admin card issue {plate}"))?;
    ensure!(
        reprinted["text"] != card && reprinted["serial"] == 1,
        "{reprinted}"
    );
    place.ensure_litres_left(reprinted["text"].as_str().context("no card")?, 9)?;
    demo.end()
}

#[test]
fn a_print_run_keeps_its_order_and_names_the_lines_without_a_card() -> Result<()> {
    let place = Place::new()?;
    let demo = place.start(&FUEL)?;
    let (plate, card) = place.car()?;
    let others = String::from_iter((1000..1600).map(|number| format!("ZZ-{number}\n")));
    let plates = format!("plate\n{plate}\nQ7\n{others}");
    fs::write(place.path("plates.csv"), plates)?;
    let command = "admin card issue --from @plates.csv --csv @cards.csv";
    place.exits(2, command)?;
    ensure!(
        !place.path("cards.csv").exists(),
        "600 holders are not registered"
    );
    let report = place.exits(2, &format!("{command} --unregistered"))?;
    report.has(json!({"issued": 601, "without_class": 600}))?;
    ensure!(
        report["left_out"][0]["line"] == 3 && !report.to_string().contains("Q7"),
        "{report}"
    );
    let rows = place.rows("cards.csv")?;
    ensure!(rows[0] == [&plate, "car", "1", &card] && rows[600][0] == "ZZ1599");
    let denied = place.exits(3, &format!("check {}", rows[600][3]))?;
    denied.has(json!({"detail": "DENIAL_DETAIL_NOT_ENTITLED"}))?;

    // The table of cards is a table of holders.
    place.ok("admin card issue --from @cards.csv --csv @again.csv --unregistered")?;
    ensure!(place.rows("again.csv")? == rows);

    // An existing file is not replaced.
    fs::write(place.path("plates.csv"), format!("plate\n{plate}\n"))?;
    ensure!(place.exits(2, command)?.is_null() && place.rows("cards.csv")? == rows);
    demo.end()
}

#[test]
fn a_program_that_has_ended_or_is_the_users_own_can_be_tried() -> Result<()> {
    let place = Place::new()?;
    let own = place.path("own.yaml");
    let program = "
id: flour
time_zone: Africa/Cairo
id_schemes: [{name: FAMILY, shapes: ['9{9}'], check: [luhn]}]
unit: kg
decimals: 1
classes: [family]
rules:
- {id: a, from: 2025-01-01T00:00, largest_sale: 20, site_types: ['03'], allow: [{for: [family], amount: 2.5, times: members, per: month}]}
";
    fs::write(&own, program)?;
    // The first invented family has four members.
    for (program, ration) in [("tw-mask-2020", 9), (own.to_str().context("path")?, 10)] {
        let demo = place.start(&["--fresh", "--program", program])?;
        let holder = place.rows("demo/holders.csv")?.remove(0).remove(0);
        place.ok(&format!("sell {holder} --qty {ration}"))?;
        place.exits(3, &format!("sell {holder}"))?;
        demo.end()?;
    }
    // A mistake in the name costs no data.
    let mut command = Demo::command(&place.path("demo"), place.port_base);
    let refused = command.args(["--fresh", "--program", "lk-fuel"]).output()?;
    ensure!(String::from_utf8_lossy(&refused.stderr).contains("lk-fuel-2026"));
    ensure!(refused.status.code() == Some(2) && place.path("demo/holders.csv").exists());
    Ok(())
}

#[test]
fn a_cluster_from_before_cards_gets_a_key() -> Result<()> {
    let place = Place::new()?;
    let inventory = include_str!("../../deploy/config/inventory.toml");
    fs::write(place.path("inventory.toml"), inventory)?;
    place.ok("init @inventory.toml --dir @old")?;
    let read = |name: &str| fs::read_to_string(place.path("old").join(name));
    let new = read("machines/gateway-1/gateway.toml")?;
    let earlier = new.replace("card_keys = \"card-keys\"\n", "");
    ensure!(earlier != new);
    fs::remove_file(place.path("old/secrets/card-keys"))?;
    fs::remove_file(place.path("old/machines/gateway-1/card-keys"))?;
    fs::write(place.path("old/machines/gateway-1/gateway.toml"), &earlier)?;
    fs::remove_dir_all(place.path("old/machines/gateway-2"))?;
    place.ok("init @inventory.toml --dir @old --add")?;
    ensure!(!read("machines/gateway-2/gateway.toml")?.contains("card"));

    for count in [1, 2] {
        ensure!(place.ok("pki key add card-keys --dir @old")?["keys"] == count);
        ensure!(read("machines/gateway-1/gateway.toml")? == new);
        for gateway in ["gateway-1", "gateway-2"] {
            ensure!(read(&format!("machines/{gateway}/card-keys"))? == read("secrets/card-keys")?);
        }
    }
    ensure!(read("machines/public-1/card-keys").is_err());
    Ok(())
}
