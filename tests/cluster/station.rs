//! A filling station under a program with a register, for tests that use the commands.

use std::fs;

use anyhow::Context as _;
use jiff::{Timestamp, civil::Date};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    with_cluster,
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::Fields as _,
    commands::{Commands, under_program, words},
    setup::with_shards,
};

/// Holders without a row of the register have no ration.
pub(crate) const FUEL: &str = "\
id: fuel
time_zone: Asia/Seoul
erase_after_days: 730
id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}]
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
classes: [car, van]
exceptions: [{ground: ambulance, lifts_limits: true}]
rules:
  - id: a
    from: 2020-01-01T00:00
    largest_sale: 50
    allow:
      - {for: [car], of: [petrol], amount: 20, per: {days: 7}}
      - {for: [car], of: [diesel], amount: 2, per: {days: 7}}
      - {for: [van], amount: 40, per: {days: 7}}
";

/// Three cars and a van, since ten days before the test.
const REGISTER: &str = "id,class\nCAR0001,car\nCAR0002,car\nCAR0003,car\nVAN0001,van\n";

/// The first site of a cluster, and its operator.
pub(crate) struct Station {
    cli: Cli,
    directory: std::path::PathBuf,
    today: Date,
}

/// Runs a test at a station in a cluster of its own.
pub(crate) fn with_station(test: impl AsyncFnOnce(&mut Cluster, Station) -> anyhow::Result<()>) {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        test(cluster, station).await
    });
}

impl Commands for Station {
    fn binary(&self) -> Cli {
        self.cli.clone()
    }
}

impl Station {
    /// A small cluster whose clock starts in the morning, so that no test meets midnight.
    pub(crate) fn options() -> ClusterOptions {
        let morning: Timestamp = "2026-03-04T10:00+09:00".parse().expect("it is a time");
        with_shards(2).clock(morning, 1)
    }

    /// Applies the program and imports the register, in a cluster with [`Self::options`].
    pub(crate) async fn open(cluster: &Cluster) -> anyhow::Result<Self> {
        Self::open_with(cluster, FUEL).await
    }

    /// The same with another text of the program `fuel`.
    pub(crate) async fn open_with(cluster: &Cluster, program: &str) -> anyhow::Result<Self> {
        let station = Self {
            cli: under_program(cluster, "fuel", program, "").await?,
            directory: cluster.path(""),
            today: Date::constant(2026, 3, 4),
        };
        station.import(0, REGISTER, 10)?;
        Ok(station)
    }

    /// What a command prints for people, whatever its exit code.
    pub(crate) fn text(&self, line: &str) -> anyhow::Result<String> {
        let mut command = std::process::Command::new(PROGRAM);
        command
            .arg("--context")
            .arg(self.directory.join("fuel.toml"));
        let output = command.args(words(line)).output()?;
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Imports a register of so many days ago.
    pub(crate) fn import(&self, code: i32, rows: &str, days_ago: i8) -> anyhow::Result<Value> {
        let line = format!("admin register import --dated {}", self.day(days_ago)?);
        self.with_file(code, &line, "register.csv", rows)
    }

    /// Writes a paper list of sales at nine o'clock, and returns the command that uploads it. A sale is its age in days, and
    /// `ID,PRODUCT,QUANTITY`.
    pub(crate) fn list(&self, sales: &[(i8, &str)]) -> anyhow::Result<String> {
        let mut text = "date,time,id,product,quantity\n".to_owned();
        for (days_ago, sale) in sales {
            text += &format!("{},09:00,{sale}\n", self.day(*days_ago)?);
        }
        let path = self.directory.join("list.csv");
        fs::write(&path, text)?;
        let lines: Vec<_> = (2..sales.len() + 2).map(|it| it.to_string()).collect();
        Ok(format!(
            "terminal upload --yes-for {} {}",
            lines.join(","),
            path.display()
        ))
    }

    /// Checks what is left of a holder's petrol.
    pub(crate) fn ensure_left(&self, holder: &str, litres: &str) -> anyhow::Result<()> {
        ensure_left(&self.cli, holder, litres)
    }

    /// Imports a table of sites.
    pub(crate) fn import_sites(&self, table: &str) -> anyhow::Result<Value> {
        self.with_file(0, "admin sites import", "sites.csv", table)
    }

    /// Writes a file, and runs a command that ends with its path.
    pub(crate) fn with_file(
        &self,
        code: i32,
        line: &str,
        name: &str,
        text: &str,
    ) -> anyhow::Result<Value> {
        let path = self.directory.join(name);
        fs::write(&path, text)?;
        self.exits(code, &format!("{line} {}", path.display()))
    }

    fn day(&self, days_ago: i8) -> anyhow::Result<Date> {
        Ok(self.today.checked_sub(jiff::Span::new().days(days_ago))?)
    }
}

/// Checks what is left of a holder's first product.
pub(crate) fn ensure_left(cli: &Cli, holder: &str, litres: &str) -> anyhow::Result<()> {
    let output = cli.output(&["check", holder, "--qty", "0.001"])?;
    let verdict: Value = serde_json::from_slice(&output.stdout)?;
    verdict.has(json!({"lines/0/remaining": litres}))
}

/// The request id in an answer.
pub(crate) fn request(answer: &Value) -> anyhow::Result<&str> {
    answer["request_id"].as_str().context("no request id")
}

/// The elements of an array; none of anything else.
pub(crate) fn rows(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
