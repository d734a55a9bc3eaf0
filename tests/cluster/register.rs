//! The register of a program, through the operator's commands: imports, corrections, splits, restores and peppers.

mod imports;
mod nightly;
mod permits;

use std::{fs, ops::Range, time::Duration};

use anyhow::{Context as _, Result, ensure};
use jiff::{SignedDuration, Timestamp};
use quorate_client::{AdminClient, NationalId, SaleRequest, new_request_id};
use quorate_harness::{archive::Archiver, cli::Cli, cluster::Cluster, pepper, with_cluster};
use quorate_link::Env;
use quorate_proto::admin::BlockCardsRequest;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    checks::{Fields as _, Text as _},
    commands::Commands as _,
    setup::with_shards as options,
    verdicts::cluster::SetCluster,
};

const GRAIN: &str = r#"
id: grain
time_zone: Asia/Kolkata
id_schemes: [{name: BOOK, shapes: ["9{8}"]}]
cards: optional
unit: kg
products: [{id: rice, name: Rice}]
classes: [small, large]
rules:
- id: first
  from: 2020-01-01T00:00
  largest_sale: 100
  allow:
  - {for: [small], amount: 3, per: {days: 60}}
  - {for: [large], amount: 5, times: members, per: {days: 60}}
"#;

const CALL_TIME_MAX: Duration = Duration::from_secs(20);

/// Dates of files.
const EARLIER: &str = "2020-05-01";
const LATER: &str = "2020-05-02";

/// An operator with a directory for files.
struct Registrar {
    cli: Cli,
    dir: TempDir,
}

fn id(holder: u32) -> String {
    (73_500_000 + holder).to_string()
}

fn book(holder: u32) -> NationalId {
    NationalId::new("BOOK", id(holder))
}

/// A file in which these holders are large households of this size.
fn file(holders: Range<u32>, members: u32) -> String {
    let rows = holders.map(|holder| format!("{},large,{members},,\n", id(holder)));
    format!("id,class,members,until,then\n{}", rows.collect::<String>())
}

impl Registrar {
    fn new(cli: Cli) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        Ok(Self { cli, dir })
    }

    /// Applies the program.
    fn open(cli: Cli) -> Result<Self> {
        let registrar = Self::new(cli)?;
        let file = registrar.save("grain.yaml", GRAIN)?;
        registrar.run(&format!("program apply {file} --now"))?;
        Ok(registrar)
    }

    fn save(&self, name: &str, content: &str) -> Result<String> {
        let path = self.dir.path().join(name);
        fs::write(&path, content)?;
        Ok(path.to_string_lossy().into_owned())
    }

    fn run_with(&self, code: i32, line: &str) -> Result<Value> {
        self.cli.exits(code, &format!("admin {line}"))
    }

    fn run(&self, line: &str) -> Result<Value> {
        self.run_with(0, line)
    }

    fn import_with(&self, code: i32, content: &str, flags: &str) -> Result<Value> {
        let file = self.save("register.csv", content)?;
        let import = format!("register import {file} --program grain {flags}");
        self.run_with(code, &import)
    }

    /// The report of an import that must succeed.
    fn imported(&self, content: &str, flags: &str) -> Result<Value> {
        self.import_with(0, content, flags)
    }

    /// Checks that an import stops with these words.
    fn stops(&self, content: &str, flags: &str, because: &str) -> Result<()> {
        self.stopped(content, flags)?.says(because).map(drop)
    }

    /// The message of an import that must stop.
    fn stopped(&self, content: &str, flags: &str) -> Result<String> {
        let file = self.save("register.csv", content)?;
        let import = format!("admin register import {file} --program grain {flags}");
        self.cli.refusal(&import)
    }

    /// The rows that were added, replaced, unchanged and outdated.
    fn import(&self, content: &str, dated: &str) -> Result<[u64; 4]> {
        let report = self.imported(content, &format!("--dated {dated}"))?;
        Ok(changes(&report))
    }

    /// Runs a command of `admin register` about one holder.
    fn about(&self, holder: u32, command: &str, flags: &str) -> Result<Value> {
        let id = id(holder);
        self.run(&format!("register {command} {id} --program grain {flags}"))
    }

    fn set(&self, holder: u32, flags: &str) -> Result<Value> {
        self.about(holder, "set", flags)
    }

    fn show(&self, holder: u32) -> Result<Value> {
        self.about(holder, "show", "")
    }

    /// Such as `large 4`.
    fn row(&self, holder: u32) -> Result<String> {
        let shown = self.show(holder)?;
        let row = &shown["row"]["entitlement"];
        Ok(row["class"].as_str().map_or("none".to_owned(), |class| {
            format!("{class} {}", row["members"])
        }))
    }

    /// What a verification has counted, which must find no difference.
    fn counted(&self) -> Result<Value> {
        Ok(self.run("verify")?["totals"]["registers"][0].clone())
    }

    fn refused_retirement(&self, flags: &str, because: &str) -> Result<()> {
        let refusal = self.cli.refusal(&format!("admin pepper retire {flags}"))?;
        refusal.says(because).map(drop)
    }
}

fn changes(report: &Value) -> [u64; 4] {
    ["added", "replaced", "unchanged", "outdated"]
        .map(|name| report[name].as_u64().unwrap_or(u64::MAX))
}

/// Whether the sale is granted.
async fn sell(cluster: &Cluster, holder: u32, kilograms: u32) -> Result<bool> {
    let sale = SaleRequest::new(book(holder), "grain".parse()?, kilograms);
    let (terminal, request) = (cluster.terminal(0)?, new_request_id(&cluster.env));
    let answer = terminal.record(request, &sale, CALL_TIME_MAX).await?;
    Ok(answer.verdict.context("no verdict")?.is_granted())
}

async fn block_cards(cluster: &Cluster, holder: u32) -> Result<()> {
    let request = BlockCardsRequest {
        citizen: Some(book(holder).to_message()),
        program: "grain".to_owned(),
        below_serial: 1,
        reason: "lost".to_owned(),
    };
    let operator = cluster.operator()?;
    operator
        .change(request, AdminClient::block_cards, CALL_TIME_MAX)
        .await?;
    Ok(())
}

#[test]
fn an_import_can_be_repeated_and_continued_and_keeps_what_is_later() {
    // More than one request.
    const HOLDERS: u32 = 10_500;
    with_cluster(options(3), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        let (whole, all) = (file(0..HOLDERS, 4), u64::from(HOLDERS));
        let tried = registrar.imported(&whole, "--dry-run")?;
        assert_eq!(tried["valid"], all);
        assert_eq!(changes(&tried), [all, 0, 0, 0]);
        assert!(!sell(cluster, 0, 1).await?);

        assert_eq!(registrar.import(&whole, LATER)?, [all, 0, 0, 0]);
        let audited = registrar.run("audit list")?.to_string();
        let entries = ["plan-import", "import-register", "import-done"];
        assert_eq!(
            entries.map(|it| audited.matches(it).count()),
            [2, 1, 1],
            "{audited}"
        );
        assert!(sell(cluster, 0, 20).await? && !sell(cluster, 0, 1).await?);

        registrar.set(1, "--class small")?;
        block_cards(cluster, 2).await?;
        assert_eq!(registrar.import(&whole, LATER)?, [0, 0, all - 1, 1]);
        let older = format!("--dated {EARLIER} --keep-newer-rows");
        let done = registrar.imported(&file(0..3, 9), &older)?;
        assert_eq!(changes(&done), [0, 0, 0, 3]);
        assert_eq!(registrar.import(&file(0..3, 5), LATER)?, [0, 2, 0, 1]);
        assert_eq!(registrar.row(1)?, "small 4");
        assert_eq!(registrar.show(2)?["row"]["card_serial"], 1);
        assert!(sell(cluster, 0, 5).await? && !sell(cluster, 0, 1).await?);

        let continued =
            registrar.imported(&file(3..7, 6), &format!("--from-line 4 --dated {LATER}"))?;
        assert_eq!(changes(&continued), [0, 2, 0, 0]);
        assert_eq!(
            [registrar.row(4)?, registrar.row(5)?],
            ["large 4", "large 6"]
        );
        assert_eq!(registrar.counted()?["rows"], all);
        Ok(())
    });
}

#[test]
fn a_damaged_file_cuts_nobody_off_and_no_id_is_repeated() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        let whole = file(0..10, 12);
        registrar.import(&whole, EARLIER)?;

        // It ends within the number of members of holder 4.
        let end = whole.find(&id(5)).context("no such row")? - "2,,\n".len();
        let flags = format!("--dated {LATER} --skip-bad-rows --accept cut-off");
        let cut = registrar.import_with(2, &whole[..end], &flags)?;
        assert_eq!(changes(&cut), [0, 0, 4, 0]);
        assert_eq!(cut["left_out"][0]["line"], 6);
        assert_eq!([registrar.row(4)?, registrar.row(9)?], ["large 12"; 2]);

        let (a, b) = (id(20), id(21));
        let mangled =
            format!("id,class,members\n7.35E+07,small,1\n735001,small,1\n{a},{b},1\n{b},small,1\n");
        let refusal = registrar.stopped(&mangled, "")?;
        assert!(!refusal.says("3 rows are bad")?.contains("7350"));
        assert_eq!(registrar.row(21)?, "none");
        let report =
            registrar.import_with(2, &mangled, "--skip-bad-rows --accept missing-columns")?;
        assert_eq!(changes(&report), [1, 0, 0, 0]);
        assert_eq!(report["left_out_count"], 3);
        let said = report.to_string();
        said.says("1.23E+11")?.says("leading zeros")?;
        assert!(!said.contains("7350") && !said.contains("7.35"), "{said}");

        let path = registrar.save("whole.csv", &whole)?;
        for (more, because) in [
            ("grain --dated 2999-01-01", "in the future"),
            ("grain --id-scheme KR-RRN", "BOOK"),
            ("ration", "has no register"),
        ] {
            let import = format!("admin register import {path} --program {more}");
            registrar.cli.refusal(&import)?.says(because)?;
        }

        let mut written = registrar.run("audit list")?.to_string();
        let servers = cluster.nodes.iter().chain(&cluster.gateways);
        written.extend(servers.map(|server| server.log()));
        assert!((0..22).all(|holder| !written.contains(&id(holder))));
        assert_eq!(registrar.counted()?["rows"], 11);
        Ok(())
    });
}

#[test]
fn rows_and_blocks_survive_a_split_a_backup_and_a_restore_to_an_instant() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        let before = file(0..300, 4);
        registrar.import(&before, EARLIER)?;
        // The rows so far are in its base backup, and all that follows is in its log.
        let mut archiver = Archiver::start(cluster).await?;
        block_cards(cluster, 7).await?;
        registrar.run("shard split --until 4 --watch")?;
        assert_eq!(
            registrar.import(&file(0..400, 4), EARLIER)?,
            [100, 0, 300, 0]
        );
        archiver.await_current(cluster).await?;
        let instant = Timestamp::from_millisecond(cluster.env.unix_ms())?.to_string();
        cluster.env.sleep(Duration::from_millis(100)).await;
        let grown = format!("--dated {LATER} --allow-mass-change");
        let done = registrar.imported(&file(0..500, 6), &grown)?;
        assert_eq!(changes(&done), [100, 400, 0, 0]);
        archiver.await_current(cluster).await?;
        archiver.process.kill();

        let successor = cluster.successor(3).await?;
        archiver.restore(&successor, &["--to", &instant])?;
        let restored = Registrar::new(successor.cli())?;
        assert_eq!(restored.counted()?["rows"], 400);
        assert_eq!(restored.import(&file(0..400, 4), EARLIER)?, [0, 0, 400, 0]);
        restored.set(8, "--class small --members 1")?;
        let backup = archiver.archive.create(&successor)?;
        drop(successor);

        let successor = cluster.successor(1).await?;
        archiver.archive.restore(&successor, Some(&backup), 0)?;
        let restored = Registrar::new(successor.cli())?;
        assert_eq!(restored.import(&file(0..400, 4), LATER)?, [0, 0, 399, 1]);
        assert_eq!(restored.show(7)?["row"]["card_serial"], 1);
        assert!(sell(&successor, 8, 3).await? && !sell(&successor, 8, 1).await?);
        assert_eq!(restored.counted()?["rows"], 400);
        Ok(())
    });
}

#[test]
fn an_import_copies_rows_blocks_and_sales_to_a_new_pepper() {
    with_cluster(options(2), async |cluster| {
        let registrar = Registrar::open(cluster.cli())?;
        registrar.import(&file(0..200, 4), EARLIER)?;
        registrar.import(&file(0..1, 4), EARLIER)?;
        assert!(sell(cluster, 0, 15).await?);
        registrar.set(1, "--class small")?;
        block_cards(cluster, 199).await?;
        pepper::replace(cluster).await?;
        registrar.refused_retirement("", "200 rows of the register of grain")?;

        // The file is recognised, although its hash was keyed with the previous pepper.
        let copy = registrar.imported(&file(0..1, 4), "--dry-run")?;
        assert_eq!(copy["dated"], EARLIER);

        // New holders do not make up for one who is missing.
        assert_eq!(registrar.import(&file(0..199, 4), EARLIER)?, [0, 0, 198, 1]);
        assert_eq!(
            registrar.import(&file(200..210, 4), EARLIER)?,
            [10, 0, 0, 0]
        );
        registrar.refused_retirement("--abandon-rows 1", "1 of them with blocked cards")?;
        assert_eq!(registrar.import(&file(199..200, 5), LATER)?, [0, 1, 0, 0]);
        let counted = json!({
            "program": "grain", "rows": 210, "previous_rows": 200, "previous_blocks": 1, "copied_rows": 200, "copied_blocks": 1,
        });
        assert_eq!(registrar.counted()?, counted);
        registrar.refused_retirement("", "in 98 days")?;

        assert!(!sell(cluster, 0, 6).await? && sell(cluster, 0, 5).await?);
        assert_eq!(registrar.row(1)?, "small 4");
        assert_eq!(registrar.show(199)?["row"]["card_serial"], 1);
        Ok(())
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pepper_is_retired_after_the_longest_window_and_another_import() -> Result<()> {
    let start = Timestamp::from_millisecond(Env::system().unix_ms())?;
    let cluster = SetCluster::start(start).await?;
    let pass_to = |day: i64| cluster.set_clock(start + SignedDuration::from_hours(24 * day));
    let ended = tokio::task::block_in_place(|| {
        let registrar = Registrar::open(cluster.cli())?;
        registrar.import(&file(0..50, 4), EARLIER)?;
        let peppers = registrar.run("pepper status")?;
        let new = peppers["at_gateway"][1]
            .as_str()
            .context("no second pepper")?;
        registrar.run(&format!("pepper replace {new}"))?;
        pass_to(40);
        registrar.refused_retirement("--abandon-rows 50", "in 58 days")?;
        pass_to(98);
        registrar.refused_retirement("", "50 rows of the register")?;
        ensure!(registrar.import(&file(0..50, 4), EARLIER)? == [0, 0, 50, 0]);
        ensure!(registrar.run("pepper retire")?["previous"] == "");
        ensure!(registrar.import(&file(0..50, 4), EARLIER)? == [0, 0, 50, 0]);
        registrar.counted()?.has(json!({"rows": 50}))?;
        Ok(())
    });
    cluster.stop().await;
    ended
}
