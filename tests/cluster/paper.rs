//! Paper sales by the program's commands: slips during an outage, uploaded after it, and lists as CSV.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::{ListLine, NationalId, PaperSale, SaleRequest, SignedSlip};
use quorate_harness::{
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    shelves::drained,
    with_cluster,
};
use serde_json::Value;

use crate::PROGRAM;

/// Two a week, as in March 2020.
fn two_a_week() -> ClusterOptions {
    ClusterOptions {
        limit: 2,
        ..ClusterOptions::new(PROGRAM)
    }
}

/// Outcomes by request id.
fn outcomes(report: &Value) -> anyhow::Result<Vec<(String, String)>> {
    let slips = report["slips"].as_array().context("no list of slips")?;
    slips
        .iter()
        .map(|slip| {
            let text = |name: &str| slip[name].as_str().unwrap_or_default().to_owned();
            Ok((text("request_id"), text("outcome")))
        })
        .collect()
}

fn count(outcomes: &[(String, String)], wanted: &str) -> usize {
    outcomes
        .iter()
        .filter(|(_, outcome)| outcome == wanted)
        .count()
}

async fn sold_on_paper_and_handed_in(cluster: &mut Cluster, cli: &Cli) -> anyhow::Result<()> {
    let (hungry, modest) = (citizens::number(1), citizens::number(2));
    let online = cli.run(0, &["terminal", "sell", &hungry, "--qty", "2"])?;
    ensure!(
        online["verdict"]["decision"] == "DECISION_GRANTED",
        "{online}"
    );

    cluster.gateways[0].kill();
    let error = cli.error(3, &["terminal", "sell", &hungry, "--qty", "2"])?;
    ensure!(error.contains("--override-stored-rule"), "{error}");
    for (citizen, option) in [(&hungry, Some("--override-stored-rule")), (&modest, None)] {
        let mut sell = vec!["terminal", "sell", citizen, "--qty", "2"];
        sell.extend(option);
        let on_paper = cli.run(0, &sell)?;
        ensure!(on_paper["paper"] == true, "{on_paper}");
    }
    let waiting = cli.run(0, &["terminal", "slips"])?;
    ensure!(waiting["waiting"] == 2, "{waiting}");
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
    let denied = cli.run(3, &["sell", &modest, "--qty", "1"])?;
    ensure!(
        denied["verdict"]["reason"] == "DENIAL_REASON_OVER_LIMIT",
        "{denied}"
    );
    let handed_in = outcomes(&cli.run(0, &["terminal", "hand-in"])?)?;
    ensure!(
        handed_in.len() == 1 && count(&handed_in, "SLIP_OUTCOME_OVER_QUOTA_RECORDED") == 1,
        "{handed_in:?}"
    );

    drained(cluster).await?;
    let report = cli.run(0, &["admin", "report", "over-quota"])?;
    let rows = report.as_array().context("no list")?;
    let [row] = &rows[..] else {
        anyhow::bail!("not one row: {report}");
    };
    ensure!(row["over_by"] == 2 && row["quantity"] == 2, "{row}");
    Ok(())
}

fn yesterday(cluster: &Cluster) -> anyhow::Result<jiff::civil::Date> {
    let zone = jiff::tz::TimeZone::get("Asia/Seoul").context("the program's zone")?;
    let now = jiff::Timestamp::from_millisecond(cluster.env.unix_ms())?;
    Ok(now.to_zoned_datetime(zone).date().yesterday()?)
}

fn a_list_is_typed_in_twice(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let file = cluster.path("paper.csv");
    let yesterday = yesterday(cluster)?;
    let bad_id = "990230-1234567";
    let mut text = String::from("date,time,id,quantity,proxy_reason\n");
    for (index, time) in (10..13).zip(["09:10", "09:05", "09:20"]) {
        let citizen = citizens::number(index);
        text += &format!("{yesterday},{time},{citizen},2,\n");
    }
    text += &format!("{yesterday},09:10,{},2,\n", citizens::number(10));
    text += &format!("{yesterday},09:30,{bad_id},2,\n");
    fs::write(&file, text)?;
    let path = file.to_string_lossy().into_owned();
    let stop = cli.error(2, &["terminal", "upload", &path])?;
    let names_line = stop.contains("line 6, id") && !stop.contains("990230");
    ensure!(names_line && stop.contains("--skip-bad-rows"), "{stop}");
    let upload = |code: i32| -> anyhow::Result<Vec<(String, String)>> {
        let report = cli.run(code, &["terminal", "upload", &path, "--skip-bad-rows"])?;
        ensure!(!report.to_string().contains("990230"), "an ID is echoed");
        outcomes(&report)
    };
    let first = upload(2)?;
    ensure!(count(&first, "SLIP_OUTCOME_ACCEPTED") == 3, "{first:?}");
    ensure!(first.len() == 3, "a line that is typed twice counts twice");
    let again = upload(2)?;
    ensure!(count(&again, "SLIP_OUTCOME_DUPLICATE") == 3, "{again:?}");
    cli.run(
        2,
        &[
            "terminal",
            "upload",
            &path,
            "--skip-bad-rows",
            "--yes-for=5",
        ],
    )?;
    let both = upload(2)?;
    ensure!(count(&both, "SLIP_OUTCOME_DUPLICATE") == 4, "{both:?}");
    Ok(())
}

/// Its other lines are sound, and must wait too. Once the wrong ID is recorded, the right one is no second sale.
fn a_doubt_stops_the_whole_list(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let (file, day) = (cluster.path("doubtful.csv"), yesterday(cluster)?);
    let [sound, mut mistyped] = [30, 31].map(citizens::number);
    let other_digit = if mistyped.ends_with('1') { "2" } else { "1" };
    mistyped.replace_range(12.., other_digit);
    fs::write(
        &file,
        format!("date,time,id,quantity\n{day},08:00,{sound},1\n{day},08:01,{mistyped},1\n"),
    )?;
    let upload = ["terminal", "upload", &file.to_string_lossy()];
    for more in [&["--dry-run"][..], &[]] {
        let refusal = cli.error(2, &[&upload, more].concat())?;
        ensure!(
            refusal.contains("in line 3") && refusal.contains("--accept check-digits"),
            "{refusal}"
        );
    }
    let uploaded = outcomes(&cli.run(0, &[&upload[..], &["--accept=check-digits"]].concat())?)?;
    ensure!(
        count(&uploaded, "SLIP_OUTCOME_ACCEPTED") == 2,
        "{uploaded:?}"
    );
    let [mut right, other] = [31, 32].map(citizens::number);
    // Without it, this ID looks like a number that a spreadsheet has rounded.
    right.insert(6, '-');
    fs::write(
        &file,
        format!(
            "date,time,id,quantity\n{day},08:01,{right},1\n{day},08:00,{other},1\n{day},08:02,{other},1\n"
        ),
    )?;
    let report = cli.run(2, &upload)?;
    let is_held = report["bad_lines"][0]["line"] == 2;
    ensure!(is_held && outcomes(&report)?.len() == 2, "{report}");
    Ok(())
}

/// The ledger cannot compare a line with a slip that it does not have yet.
fn a_waiting_slip_is_also_on_the_list(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let [on_slip, other] = [40, 41].map(citizens::number);
    let slip = cli.run(0, &["terminal", "sell", &on_slip, "--qty=1", "--on-paper"])?;
    let sold_at: jiff::Timestamp = slip["sold_at"].as_str().context("a time")?.parse()?;
    let zone = jiff::tz::TimeZone::get("Asia/Seoul").context("the program's zone")?;
    let (file, day) = (cluster.path("both.csv"), zone.to_datetime(sold_at).date());
    fs::write(
        &file,
        format!("date,time,id,quantity\n{day},00:00,{on_slip},1\n{day},00:00,{other},1\n"),
    )?;
    let upload = ["terminal", "upload", &file.to_string_lossy()];
    let report = cli.run(2, &upload)?;
    ensure!(
        outcomes(&report)?.len() == 1 && report.to_string().contains("a waiting slip"),
        "{report}"
    );
    cli.run(0, &["terminal", "hand-in"])?;
    let report = cli.run(2, &upload)?;
    ensure!(
        outcomes(&report)?.len() == 1 && report.to_string().contains("this site has recorded"),
        "{report}"
    );
    Ok(())
}

fn a_dry_run_records_nothing(cluster: &Cluster, cli: &Cli) -> anyhow::Result<()> {
    let (file, day, id) = (
        cluster.path("dry.csv"),
        yesterday(cluster)?,
        citizens::number(20),
    );
    let lines = format!("{day},09:00,{id},1,\n2000-01-01,09:00,{id},1,\n");
    fs::write(&file, format!("date,time,id,quantity,remark\n{lines}"))?;
    let upload = ["terminal", "upload", &file.to_string_lossy(), "--dry-run"];
    for _ in 0..2 {
        let report = cli.run(2, &upload)?;
        ensure!(report["lines"][0]["is_recorded"] == false, "{report}");
        ensure!(report["bad_lines"][0]["line"] == 3, "{report}");
        ensure!(
            report["notes"][0] == "the column `remark` is not read",
            "{report}"
        );
    }

    let sites = cluster.path("dry-sites.csv");
    fs::write(
        &sites,
        "Addr,Code,위도,경도,Name,Type\nSeoul,77000009,37.5,127,One,01\n",
    )?;
    let import = [
        "admin",
        "sites",
        "import",
        &sites.to_string_lossy(),
        "--dry-run",
    ];
    for (arguments, counted) in [(5, "added"), (4, "added"), (5, "unchanged")] {
        let report = cli.run(0, &import[..arguments])?;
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
    let line = ListLine {
        site: terminal.site(),
        program: summary.id.parse()?,
        product: Some(product.parse()?),
        sold_at_ms: day
            .at(9, 0, 0, 0)
            .in_tz("Asia/Seoul")?
            .timestamp()
            .as_millisecond(),
        number: &number,
        quantity: 1,
        proxy_ground: None,
    };
    let request_id = terminal
        .paper_list_key()
        .context("no key")?
        .line_request_id(&line, 1);
    let sale = PaperSale {
        request_id,
        sequence: 0,
        sold_at_ms: line.sold_at_ms,
        answered_at_ms: None,
        sale: SaleRequest::new(
            NationalId::new(NationalId::KR_RRN, &number),
            line.program,
            1,
        ),
    };
    let key = terminal.sealing_key().context("no key")?;
    let slip = SignedSlip::write(&sale, terminal.identity(), &key, &cluster.env)?;
    terminal.hand_in(&[slip], limit, |_, _| {}).await?;

    let file = cluster.path("earlier.csv");
    let upload = [
        "terminal",
        "upload",
        &file.to_string_lossy(),
        "--yes-for=2",
        "--product",
        product,
    ];
    let list = format!(
        "date,time,id,quantity,proxy reason\n{day},09:00,{} {},1,",
        &number[..6],
        &number[6..]
    );
    fs::write(&file, format!("{list}family"))?;
    let report = cli.run(2, &upload)?;
    ensure!(
        report.to_string().contains("an earlier release"),
        "{report}"
    );
    fs::write(&file, list)?;
    for arguments in [&upload[..], &upload[..4]] {
        let expected = (request_id.to_string(), "SLIP_OUTCOME_DUPLICATE".to_owned());
        let uploaded = outcomes(&cli.run(0, arguments)?)?;
        ensure!(uploaded == [expected], "{uploaded:?}");
    }
    Ok(())
}

#[test]
fn a_terminal_sells_on_paper_and_uploads_later() {
    with_cluster(two_a_week(), async |cluster| {
        let cli = cluster.cli();
        sold_on_paper_and_handed_in(cluster, &cli).await?;
        a_list_is_typed_in_twice(cluster, &cli)?;
        a_doubt_stops_the_whole_list(cluster, &cli)?;
        a_waiting_slip_is_also_on_the_list(cluster, &cli)?;
        a_dry_run_records_nothing(cluster, &cli)?;
        a_line_of_an_earlier_release_counts_once(cluster, &cli).await?;
        drained(cluster).await?;
        cluster.verify().await.map(|_| ())
    });
}

#[test]
fn a_list_with_more_people_than_may_be_looked_up_at_once_is_uploaded() {
    const LINES: usize = 200;
    with_cluster(two_a_week(), async |cluster| {
        let config = cluster.path("gateway-1/gateway.toml");
        let usual = fs::read_to_string(&config)?.replace("lookups_per_minute = 60000000\n", "");
        fs::write(&config, usual)?;
        cluster.gateways[0].kill();
        cluster.gateways[0].start(&[])?;
        cluster.await_whole().await?;

        let yesterday = yesterday(cluster)?;
        let mut text = String::from("date,time,id,quantity\n");
        for person in 0..LINES as u64 {
            let mut id = citizens::number(person);
            // Without it, some of these IDs look like numbers that a spreadsheet has rounded.
            id.insert(6, '-');
            text += &format!("{yesterday},09:00,{id},1\n");
        }
        let file = cluster.path("paper.csv");
        fs::write(&file, text)?;
        let upload = ["terminal", "upload", &file.to_string_lossy()];
        let uploaded = outcomes(&cluster.cli().run(0, &upload)?)?;
        ensure!(
            count(&uploaded, "SLIP_OUTCOME_ACCEPTED") == LINES,
            "{uploaded:?}"
        );
        // The upload has left the till all its look-ups, and has not run into a limit itself.
        let output = cluster.cli().output(&upload)?;
        ensure!(output.status.success(), "{output:?}");
        cluster
            .cli()
            .run(0, &["check", &citizens::number(LINES as u64)])?;
        let log = cluster.gateways[0].log();
        ensure!(!log.contains("its look-ups are limited"), "{log}");
        Ok(())
    });
}
