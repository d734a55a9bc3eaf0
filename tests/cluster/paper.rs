//! Paper sales by the program's commands: slips during an outage, uploaded after it, and lists as CSV.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::{ListLine, NationalId, PaperSale, SaleRequest, SignedSlip};
use quorate_harness::{citizens, cli::Cli, cluster::Cluster, shelves::drained, with_cluster};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, Text as _, verify_at_rest},
    commands::{Commands as _, path_in, saved},
    setup::{local, with_limit, yesterday},
    station::rows,
};

/// Checks how many slips of a report have this outcome.
fn ensure_count(report: &Value, outcome: &str, count: usize) -> anyhow::Result<()> {
    let found = rows(&report["slips"]).filter(|slip| slip["outcome"] == outcome);
    ensure!(found.count() == count, "{report}");
    Ok(())
}

async fn sold_on_paper_and_handed_in(cluster: &mut Cluster, cli: &Cli) -> anyhow::Result<()> {
    let (hungry, modest) = (citizens::number(1), citizens::number(2));
    let online = cli.ok(&format!("terminal sell {hungry} --qty 2"))?;
    online.has(json!({"verdict/decision": "DECISION_GRANTED"}))?;

    cluster.gateways[0].kill();
    let error = cli.error(3, &["terminal", "sell", &hungry, "--qty", "2"])?;
    error.says("--override-stored-rule")?;
    for (citizen, option) in [(&hungry, "--override-stored-rule"), (&modest, "")] {
        let on_paper = cli.ok(&format!("terminal sell {citizen} --qty 2 {option}"))?;
        on_paper.has(json!({"paper": true}))?;
    }
    cli.ok("terminal slips")?.has(json!({"waiting": 2}))?;
    let journal = fs::read(cluster.path("secrets/slips.journal"))?;
    for citizen in [&hungry, &modest] {
        let found = journal
            .windows(citizen.len())
            .any(|bytes| bytes == citizen.as_bytes());
        ensure!(!found, "a national ID can be read in the journal");
    }

    cluster.gateways[0].start(&[])?;
    cluster.await_whole().await?;
    // The ledger would grant this, so the customer's slip is uploaded first.
    let denied = cli.exits(3, &format!("sell {modest} --qty 1"))?;
    denied.has(json!({"verdict/reason": "DENIAL_REASON_OVER_LIMIT"}))?;
    let handed_in = cli.ok("terminal hand-in")?;
    ensure!(rows(&handed_in["slips"]).count() == 1, "{handed_in}");
    ensure_count(&handed_in, "SLIP_OUTCOME_OVER_QUOTA_RECORDED", 1)?;

    drained(cluster).await?;
    let report = cli.ok("admin report over-quota")?;
    ensure!(rows(&report).count() == 1, "not one row: {report}");
    report[0].has(json!({"over_by": 2, "quantity": 2}))
}

/// Saves a list with these lines, and returns the command that uploads it.
fn upload_of(cluster: &Cluster, name: &str, lines: &str) -> anyhow::Result<String> {
    let path = saved(cluster, name, &format!("date,time,id,quantity\n{lines}"))?;
    Ok(format!("terminal upload {path}"))
}

fn a_list_is_typed_in_twice(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let yesterday = yesterday(cluster)?;
    let bad_id = "990230-1234567";
    let mut text = String::from("date,time,id,quantity,proxy_reason\n");
    for (index, time) in (10..13).zip(["09:10", "09:05", "09:20"]) {
        let citizen = citizens::number(index);
        text += &format!("{yesterday},{time},{citizen},2,\n");
    }
    text += &format!("{yesterday},09:10,{},2,\n", citizens::number(10));
    text += &format!("{yesterday},09:30,{bad_id},2,\n");
    let path = saved(cluster, "paper.csv", &text)?;
    let stop = cli.refusal(&format!("terminal upload {path}"))?;
    let names_line = stop.contains("line 6, id") && !stop.contains("990230");
    ensure!(names_line && stop.contains("--skip-bad-rows"), "{stop}");
    let upload = |options: &str| {
        let line = format!("terminal upload {path} --skip-bad-rows {options}");
        let report = cli.exits(2, &line)?;
        ensure!(!report.to_string().contains("990230"), "an ID is echoed");
        Ok(report)
    };
    let first = upload("")?;
    ensure_count(&first, "SLIP_OUTCOME_ACCEPTED", 3)?;
    let count = rows(&first["slips"]).count();
    ensure!(count == 3, "a line that is typed twice counts twice");
    ensure_count(&upload("")?, "SLIP_OUTCOME_DUPLICATE", 3)?;
    upload("--yes-for=5")?;
    ensure_count(&upload("")?, "SLIP_OUTCOME_DUPLICATE", 4)
}

/// Its other lines are sound, and must wait too. Once the wrong ID is recorded, the right one is no second sale.
fn a_doubt_stops_the_whole_list(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let day = yesterday(cluster)?;
    let [sound, mut mistyped] = [30, 31].map(citizens::number);
    let other_digit = if mistyped.ends_with('1') { "2" } else { "1" };
    mistyped.replace_range(12.., other_digit);
    let lines = format!("{day},08:00,{sound},1\n{day},08:01,{mistyped},1\n");
    let upload = upload_of(cluster, "doubtful.csv", &lines)?;
    for more in ["--dry-run", ""] {
        let refusal = cli.refusal(&format!("{upload} {more}"))?;
        refusal.says("in line 3")?.says("--accept check-digits")?;
    }
    let uploaded = cli.ok(&format!("{upload} --accept=check-digits"))?;
    ensure_count(&uploaded, "SLIP_OUTCOME_ACCEPTED", 2)?;
    let [mut right, other] = [31, 32].map(citizens::number);
    // Without it, this ID looks like a number that a spreadsheet has rounded.
    right.insert(6, '-');
    let lines = format!("{day},08:01,{right},1\n{day},08:00,{other},1\n{day},08:02,{other},1\n");
    let report = cli.exits(2, &upload_of(cluster, "doubtful.csv", &lines)?)?;
    let is_held = report["bad_lines"][0]["line"] == 2;
    ensure!(is_held && rows(&report["slips"]).count() == 2, "{report}");
    Ok(())
}

/// The ledger cannot compare a line with a slip that it does not have yet.
fn a_waiting_slip_is_also_on_the_list(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let [on_slip, other] = [40, 41].map(citizens::number);
    let slip = cli.ok(&format!("terminal sell {on_slip} --qty=1 --on-paper"))?;
    let day = local(&slip["sold_at"], "%Y-%m-%d")?;
    let lines = format!("{day},00:00,{on_slip},1\n{day},00:00,{other},1\n");
    let upload = upload_of(cluster, "both.csv", &lines)?;
    let is_held = |cause: &str| {
        let report = cli.exits(2, &upload)?;
        ensure!(rows(&report["slips"]).count() == 1, "{report}");
        report.says(cause).map(drop)
    };
    is_held("a waiting slip")?;
    cli.ok("terminal hand-in")?;
    is_held("this site has recorded")
}

fn a_dry_run_records_nothing(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let (day, id) = (yesterday(cluster)?, citizens::number(20));
    let lines = format!("{day},09:00,{id},1,\n2000-01-01,09:00,{id},1,\n");
    let list = format!("date,time,id,quantity,remark\n{lines}");
    let list = saved(cluster, "dry.csv", &list)?;
    for _ in 0..2 {
        let report = cli.exits(2, &format!("terminal upload {list} --dry-run"))?;
        report.has(json!({"lines/0/is_recorded": false}))?;
        report.has(json!({"bad_lines/0/line": 3}))?;
        report.has(json!({"notes/0": "the column `remark` is not read"}))?;
    }

    let sites = "Addr,Code,위도,경도,Name,Type\nSeoul,77000009,37.5,127,One,01\n";
    let sites = saved(cluster, "dry-sites.csv", sites)?;
    let dry = "--dry-run";
    for (option, counted) in [(dry, "added"), ("", "added"), (dry, "unchanged")] {
        let report = cli.ok(&format!("admin sites import {sites} {option}"))?;
        ensure!(report[counted] == 1, "{report}");
    }
    Ok(())
}

/// Earlier releases derived another request id if `--product` named the first product, and did not read `proxy reason`.
async fn a_line_of_an_earlier_release_counts_once(
    cluster: &Cluster,
    cli: &Cli,
) -> anyhow::Result<()> {
    let (terminal, limit) = (cluster.terminal(0)?, Duration::from_secs(30));
    terminal.log_in(limit).await?;
    let summary = terminal.programs().remove(0);
    let product = summary.products.first().map_or(&summary.id, |it| &it.id);
    let (day, number) = (yesterday(cluster)?, citizens::number(21).replace('-', ""));
    let sold_at = day.at(9, 0, 0, 0).in_tz("Asia/Seoul")?.timestamp();
    let line = ListLine {
        site: terminal.site(),
        program: summary.id.parse()?,
        product: Some(product.parse()?),
        sold_at_ms: sold_at.as_millisecond(),
        number: &number,
        quantity: 1,
        proxy_ground: None,
    };
    let request_id = terminal
        .paper_list_key()
        .context("no key")?
        .extended_line_request_id(&line, quorate_client::Amount::whole(line.quantity), None, 1);
    let holder = NationalId::new(NationalId::KR_RRN, &number);
    let sale = PaperSale {
        request_id,
        sequence: 0,
        sold_at_ms: line.sold_at_ms,
        answered_at_ms: None,
        sale: SaleRequest::new(holder, line.program, 1),
    };
    let key = terminal.sealing_key().context("no key")?;
    let slip = SignedSlip::write_lines(&sale, &[], None, terminal.identity(), &key, &cluster.env)?;
    terminal.hand_in(&[slip], limit, |_, _| {}).await?;

    let file = path_in(cluster, "earlier.csv");
    let upload = format!("terminal upload {file} --yes-for=2");
    let with_product = format!("{upload} --product {product}");
    let list = format!(
        "date,time,id,quantity,proxy reason\n{day},09:00,{} {},1,",
        &number[..6],
        &number[6..]
    );
    fs::write(&file, format!("{list}family"))?;
    cli.exits(2, &with_product)?.says("an earlier release")?;
    fs::write(&file, list)?;
    for line in [with_product, upload] {
        let report = cli.ok(&line)?;
        ensure!(rows(&report["slips"]).count() == 1, "{report}");
        ensure_count(&report, "SLIP_OUTCOME_DUPLICATE", 1)?;
        report.has(json!({"slips/0/request_id": request_id.to_string()}))?;
    }
    Ok(())
}

#[test]
fn a_terminal_sells_on_paper_and_uploads_later() {
    with_cluster(with_limit(2), async |cluster| {
        let cli = cluster.cli();
        sold_on_paper_and_handed_in(cluster, &cli).await?;
        a_list_is_typed_in_twice(cluster, &cli)?;
        a_doubt_stops_the_whole_list(cluster, &cli)?;
        a_waiting_slip_is_also_on_the_list(cluster, &cli)?;
        a_dry_run_records_nothing(cluster, &cli)?;
        a_line_of_an_earlier_release_counts_once(cluster, &cli).await?;
        verify_at_rest(cluster).await
    });
}

#[test]
fn a_list_with_more_people_than_may_be_looked_up_at_once_is_uploaded() {
    const LINES: usize = 200;
    with_cluster(with_limit(2), async |cluster| {
        let config = cluster.path("gateway-1/gateway.toml");
        let usual = fs::read_to_string(&config)?.replace("lookups_per_minute = 60000000\n", "");
        fs::write(&config, usual)?;
        cluster.gateways[0].kill();
        cluster.gateways[0].start(&[])?;
        cluster.await_whole().await?;

        let yesterday = yesterday(cluster)?;
        let mut text = String::new();
        for person in 0..LINES as u64 {
            let mut id = citizens::number(person);
            // Without it, some of these IDs look like numbers that a spreadsheet has rounded.
            id.insert(6, '-');
            text += &format!("{yesterday},09:00,{id},1\n");
        }
        let upload = upload_of(cluster, "paper.csv", &text)?;
        ensure_count(&cluster.ok(&upload)?, "SLIP_OUTCOME_ACCEPTED", LINES)?;
        // The upload has left the till all its look-ups, and has not run into a limit itself.
        cluster.ok(&upload)?;
        cluster
            .cli()
            .run(0, &["check", &citizens::number(LINES as u64)])?;
        let log = cluster.gateways[0].log();
        ensure!(!log.contains("its look-ups are limited"), "{log}");
        Ok(())
    });
}
