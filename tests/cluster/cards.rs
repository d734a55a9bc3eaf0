//! Demos of other programs than the Korean one, and the life of a card in one of them.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::cli::Cli;
use quorate_link::Env;
use rustix::process::{Signal, kill_process};
use serde_json::Value;

use crate::{
    PROGRAM,
    demo::{Demo, free_port_base},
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

impl Place {
    pub(crate) fn new() -> Result<Self> {
        let directory = tempfile::tempdir()?;
        Ok(Self {
            port_base: free_port_base(&Env::system())?,
            cli: Cli::new(
                PROGRAM.as_ref(),
                &directory.path().join("demo/context.toml"),
            ),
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

    /// `@` stands for the directory.
    pub(crate) fn run(&self, code: i32, line: &str) -> Result<Value> {
        let root = format!("{}/", self.directory.path().display());
        let words: Vec<_> = line.split(' ').map(|it| it.replace('@', &root)).collect();
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        self.cli.run(code, &words)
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

    pub(crate) fn ensure_litres_left(&self, card: &str, litres: u32) -> Result<()> {
        self.run(0, &format!("check {card} --qty {litres}"))?;
        let denied = self.run(3, &format!("check {card} --qty {litres}.001"))?;
        ensure!(denied["reason"] == "DENIAL_REASON_OVER_LIMIT", "{denied}");
        Ok(())
    }

    fn ensure_no_valid_card(&self, shown: &str) -> Result<()> {
        let denied = &self.run(3, &format!("sell {shown}"))?["verdict"];
        ensure!(
            denied["detail"] == "DENIAL_DETAIL_CARD_NOT_VALID",
            "{denied}"
        );
        Ok(())
    }
}

#[test]
fn a_replaced_card_continues_the_ration_and_the_old_one_is_refused() -> Result<()> {
    let place = Place::new()?;
    let demo = place.start(&FUEL)?;
    let (plate, old) = place.car()?;
    place.ensure_no_valid_card(&plate)?;
    place.run(0, &format!("sell {old} --qty 6"))?;

    let error = place.cli.error(
        2,
        &["admin", "card", "block", &old, "--reason=lost", "--replace"],
    )?;
    ensure!(error.contains("holder's ID"), "{error}");
    for command in [&["block", "--reason=lost"][..], &["issue"]] {
        let mistyped = [&["admin", "card"][..], command, &["ZZ1599"]].concat();
        let error = place.cli.error(2, &mistyped)?;
        ensure!(error.contains("add --unregistered"), "{error}");
    }
    place.ensure_litres_left(&old, 9)?;
    let replaced = place.run(
        0,
        &format!("admin card block {plate} --reason=lost --replace --html @new.html"),
    )?;
    let new = replaced["card"]["text"].as_str().context("no card")?;
    ensure!(fs::read_to_string(place.path("new.html"))?.contains(&plate));
    place.ensure_no_valid_card(&old)?;
    place.ensure_litres_left(new, 9)?;
    // The lost card is found and handed in.
    place.run(0, &format!("admin card block {old} --reason=found"))?;
    place.ensure_litres_left(new, 9)?;

    // A terminal without a connection has the rules and keys of its last hand-in, but knows no blocks. What it has sold counts.
    place.run(0, "terminal hand-in")?;
    place.run(0, &format!("terminal sell {old} --qty 2 --on-paper"))?;
    let uploaded = place.run(0, "terminal hand-in")?;
    ensure!(
        uploaded.to_string().contains("CARD_NOT_VALID"),
        "{uploaded}"
    );
    place.ensure_litres_left(new, 7)?;

    demo.end()?;
    let demo = place.start(&[])?;
    ensure!(place.car()? == (plate, new.to_owned()));
    place.ensure_no_valid_card(&old)?;
    place.ensure_litres_left(new, 7)?;
    demo.end()
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "waits for a process, in real time"
)]
fn cards_and_blocks_outlast_a_new_pepper_and_a_new_card_key() -> Result<()> {
    let place = Place::new()?;
    let demo = place.start(&FUEL)?;
    let (plate, blocked) = place.car()?;
    let replaced = place.run(
        0,
        &format!("admin card block {plate} --reason=lost --replace"),
    )?;
    let card = replaced["card"]["text"].as_str().context("no card")?;
    place.run(0, &format!("sell {card} --qty 6"))?;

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
    let pepper = (0..100).find_map(|_| {
        std::thread::sleep(Duration::from_millis(200));
        let peppers = place.run(0, "admin pepper status").ok()?;
        Some(peppers["at_gateway"][1].as_str()?.to_owned())
    });
    place.run(
        0,
        &format!("admin pepper replace {}", pepper.context("no new pepper")?),
    )?;

    place.ensure_no_valid_card(&blocked)?;
    place.ensure_litres_left(card, 9)?;
    let reprinted = place.run(0, &format!("admin card issue {plate}"))?;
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
    let others: String = (1000..1600)
        .map(|number| format!("ZZ-{number}\n"))
        .collect();
    fs::write(
        place.path("plates.csv"),
        format!("plate\n{plate}\nQ7\n{others}"),
    )?;
    let command = "admin card issue --from @plates.csv --csv @cards.csv";
    place.run(2, command)?;
    ensure!(
        !place.path("cards.csv").exists(),
        "600 holders are not registered"
    );
    let report = place.run(2, &format!("{command} --unregistered"))?;
    ensure!(
        report["issued"] == 601 && report["without_class"] == 600,
        "{report}"
    );
    ensure!(
        report["left_out"][0]["line"] == 3 && !report.to_string().contains("Q7"),
        "{report}"
    );
    let rows = place.rows("cards.csv")?;
    ensure!(rows[0] == [&plate, "car", "1", &card] && rows[600][0] == "ZZ1599");
    let denied = place.run(3, &format!("check {}", rows[600][3]))?;
    ensure!(denied["detail"] == "DENIAL_DETAIL_NOT_ENTITLED", "{denied}");

    // The table of cards is a table of holders.
    place.run(
        0,
        "admin card issue --from @cards.csv --csv @again.csv --unregistered",
    )?;
    ensure!(place.rows("again.csv")? == rows);

    // An existing file is not replaced.
    fs::write(place.path("plates.csv"), format!("plate\n{plate}\n"))?;
    ensure!(place.run(2, command)?.is_null() && place.rows("cards.csv")? == rows);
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
        place.run(0, &format!("sell {holder} --qty {ration}"))?;
        place.run(3, &format!("sell {holder}"))?;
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
    place.run(0, "init @inventory.toml --dir @old")?;
    let read = |name: &str| fs::read_to_string(place.path("old").join(name));
    let new = read("machines/gateway-1/gateway.toml")?;
    let earlier = new.replace("card_keys = \"card-keys\"\n", "");
    ensure!(earlier != new);
    fs::remove_file(place.path("old/secrets/card-keys"))?;
    fs::remove_file(place.path("old/machines/gateway-1/card-keys"))?;
    fs::write(place.path("old/machines/gateway-1/gateway.toml"), &earlier)?;
    fs::remove_dir_all(place.path("old/machines/gateway-2"))?;
    place.run(0, "init @inventory.toml --dir @old --add")?;
    ensure!(!read("machines/gateway-2/gateway.toml")?.contains("card"));

    for count in [1, 2] {
        ensure!(place.run(0, "pki key add card-keys --dir @old")?["keys"] == count);
        ensure!(read("machines/gateway-1/gateway.toml")? == new);
        for gateway in ["gateway-1", "gateway-2"] {
            ensure!(read(&format!("machines/{gateway}/card-keys"))? == read("secrets/card-keys")?);
        }
    }
    ensure!(read("machines/public-1/card-keys").is_err());
    Ok(())
}
