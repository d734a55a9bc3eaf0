//! Days of fuel on a fast clock, with late slips, unsettled pumps, a theft, a split, a killed leader, a restore and a lossy repair.
//! Then three sets of books must agree to the millilitre: the statements, the feed as DuckDB sums it up, and the stations' own. They
//! must still agree after the program has ended and is removed.
//!
//! A day takes 24 seconds. The suite plays two, and `make test-month` thirty.

mod repair;
mod station;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{
    archive::{Archive, complete_until_ms},
    cli::Cli,
    cluster::{Cluster, SITES},
    need,
    shelves::drained,
    with_cluster,
};
use quorate_link::CLOCK_SPEED_MAX;
use serde_json::{Value, json};

use self::station::{Books, Place, Station, millilitres};
use crate::{
    checks::{Fields as _, soon},
    commands::{Commands as _, feed_reader, json_lines, saved},
    setup::{Running, with_shards},
};

const FUEL: &str = "\
id: fuel
time_zone: Asia/Colombo
id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}]
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
rules:
  - {id: a, from: 2020-01-01T00:00, largest_sale: 60, allow: [{amount: 60, per: {days: 7}}]}
";

const MONTH: &str = "2026-06";
const FIRST_DAY: &str = "2026-06-01";
const DAY: Duration = Duration::from_secs(24 * 3600 / CLOCK_SPEED_MAX as u64);

/// Between two customers of a station.
const PAUSE: Duration = Duration::from_millis(150);

/// The only vehicle with a reference, and that reference.
const VICTIM: (&str, &str) = ("ZZV0001", "6f1c2a4e-93d7-4b58-8a10-5e2f7c9d3b61");

type Sums = BTreeMap<Place, i64>;

#[test]
#[expect(clippy::disallowed_methods, reason = "`make test-month` sets it")]
fn statements_the_feed_and_the_stations_agree() {
    let days =
        std::env::var("QUORATE_MONTH_DAYS").map_or(2, |days| days.parse().expect("a number"));
    let starts_at = format!("{FIRST_DAY}T00:00Z").parse().expect("a time");
    let options = with_shards(3).clock(starts_at, CLOCK_SPEED_MAX);
    // Half a day is left for the restores and the repair.
    let part = (DAY * days).saturating_sub(DAY / 2) / 5;
    with_cluster(options, async |cluster| play(cluster, part).await);
}

/// The month has five parts of this length.
async fn play(cluster: &mut Cluster, part: Duration) -> Result<()> {
    let (duckdb, feed) = (need("duckdb")?, cluster.path("feed.jsonl"));
    let program = saved(cluster, "fuel.yaml", FUEL)?;
    let register = format!("id,feed_reference\n{},{}\n", VICTIM.0, VICTIM.1);
    let register = saved(cluster, "register.csv", &register)?;
    cluster.ok(&format!("admin program apply --now {program}"))?;
    cluster.ok(&format!("admin register import {register} --program fuel"))?;
    cluster.await_whole().await?;
    let reader = feed_reader(cluster)?;
    reader.refuses("admin feed", "the feed is off")?;
    ensure!(cluster.ok("admin feed on")?["is_on"] == true);
    let refused = cluster.cli().output(&["admin", "feed"])?;
    ensure!(
        !refused.status.success() && refused.stdout.is_empty(),
        "an operator reads the feed"
    );

    let mut follower = follow(&reader, &feed)?;
    let stations = (0..SITES.len()).map(|number| Station::new(cluster, number));
    let mut stations = stations.collect::<Result<Vec<_>>>()?;
    trade(cluster, &mut stations, part).await?;
    theft(cluster, &mut stations).await?;
    cluster.ok("admin shard split --shard 1")?;
    trade(cluster, &mut stations, part).await?;
    cluster.await_operations().await?;
    let leader = cluster.busiest_leader().await?;
    cluster.node(leader).kill();
    // The reader dies too, in the middle of whatever it does.
    drop(follower);
    follower = follow(&reader, &feed)?;
    trade(cluster, &mut stations, part).await?;
    cluster.node(leader).start(&[])?;
    trade(cluster, &mut stations, part).await?;
    cluster.await_whole().await?;
    drained(cluster).await?;
    let closed = closed_days(cluster)?;
    ensure!(!closed.is_empty(), "no day has ended");

    let archive = Archive::new(cluster)?;
    archive.create(cluster)?;
    for station in &mut stations {
        station.sell_after_the_backup().await?;
    }
    drop(follower);
    read_feed(&reader, &feed)?;
    let new = &mut cluster.successor(2).await?;
    let complete_until_ms = complete_until_ms(&archive.restore(new, None, 0)?)?;
    new.await_whole().await?;
    for (number, station) in stations.iter_mut().enumerate() {
        station.move_to(new, number, complete_until_ms).await?;
    }
    trade(new, &mut stations, part).await?;
    drained(new).await?;
    read_feed(&feed_reader(new)?, &feed)?;

    let new = &mut repair::slow_successor(new).await?;
    for (number, station) in stations.iter_mut().enumerate() {
        station.connect(new, number)?;
    }
    repair::lose_sales(new, &mut stations, &feed).await?;
    trade(new, &mut stations, PAUSE * 5).await?;
    for station in &mut stations {
        station.upload(true).await?;
    }
    drained(new).await?;
    read_feed(&feed_reader(new)?, &feed)?;

    let still_closed = closed_days(new)?;
    let changed = closed.iter().find(|line| !still_closed.contains(line));
    ensure!(changed.is_none(), "a closed day has changed: {changed:?}");
    compare_books(new, &stations, &duckdb, &feed)?;
    check_notices_and_references(&feed)?;
    check_unsettled(new, &stations)?;
    new.verify().await?;

    end_and_remove(new, &mut stations[0]).await?;
    compare_books(new, &stations, &duckdb, &feed)
}

/// Returns when the holders' records are erased.
async fn end_and_remove(cluster: &Cluster, station: &mut Station) -> Result<()> {
    // A program can be removed 35 days after its end. The end is dated back, which saves 14 minutes.
    let end = "  - {id: end, from: 2026-04-01T00:00, closed: true}\n";
    let file = saved(cluster, "ended.yaml", &format!("{FUEL}{end}"))?;
    let cli = cluster.cli();
    cli.ok(&format!("admin program apply --now {file}"))?;
    cluster.await_whole().await?;
    ensure!(
        station.fill_up("ZZE0001", 1_000).await? == 0,
        "a sale after the end"
    );
    cli.ok("admin program remove fuel --yes")?;
    soon(|| cli.ok("admin verify")?.has(json!({"totals/citizens": 0}))).await
}

fn check_unsettled(cluster: &Cluster, stations: &[Station]) -> Result<()> {
    let listed = cluster.ok("admin report unsettled")?;
    let listed = sums(listed.as_array().context("no sales")?, "quantity")?;
    let mut own = Books::of(stations).unsettled;
    own.retain(|_, ml| *ml != 0);
    ensure!(
        listed == own,
        "{listed:?} are listed as unsettled, and the stations have {own:?}"
    );
    Ok(())
}

async fn trade(cluster: &Cluster, stations: &mut [Station], time: Duration) -> Result<()> {
    let end = cluster.env.monotonic() + time;
    while cluster.env.monotonic() < end {
        for station in &mut *stations {
            station.serve().await?;
        }
        cluster.env.sleep(PAUSE).await;
    }
    Ok(())
}

/// A thief takes the whole ration at one station, and the holder gets a grant. Both stations have handed over fuel, and both are paid for it.
async fn theft(cluster: &Cluster, stations: &mut [Station]) -> Result<()> {
    ensure!(stations[0].fill_up(VICTIM.0, 60_000).await? == 60_000);
    ensure!(stations[1].fill_up(VICTIM.0, 60_000).await? == 0);
    let grant = format!(
        "admin grant {} --program fuel --line petrol=40 --reason theft --case 1",
        VICTIM.0
    );
    cluster.ok(&grant)?;
    ensure!(stations[1].fill_up(VICTIM.0, 60_000).await? == 40_000);
    Ok(())
}

fn compare_books(
    cluster: &Cluster,
    stations: &[Station],
    duckdb: &Path,
    feed: &Path,
) -> Result<()> {
    let Books {
        handed_over,
        paid,
        unsettled,
        unrecorded,
        on_hand,
    } = Books::of(stations);
    ensure!(
        summed_up(duckdb, feed)? == handed_over,
        "the feed differs from {handed_over:?}"
    );

    let period = format!("--program fuel --from {FIRST_DAY}");
    let lines = cluster.ok(&format!("admin report sites {period}"))?;
    let lines = lines.as_array().context("no lines")?;
    let column = |name: &str| sums(lines, name);
    let (sold, returned) = (column("sold")?, column("returned")?);
    for (name, own) in [
        ("unsettled", &unsettled),
        ("unsettled_closing", &unsettled),
        ("lost", &unrecorded),
    ] {
        let stated = column(name)?;
        ensure!(
            stated == *own,
            "{name} is {stated:?}, and the stations have {own:?}"
        );
    }
    for line in lines {
        ensure!(line["recheck_from"] != "", "{line}");
        line.has(json!({"program": "fuel", "unit": "L"}))?;
    }
    let net: Sums = sold
        .iter()
        .map(|(place, sold)| (place.clone(), sold - returned[place] - unsettled[place]))
        .collect();
    ensure!(
        net == paid,
        "the statements have {net:?}, and the stations {paid:?}"
    );
    // An accepted difference leaves the stock as it is, and is offset in `adjusted`. The stations adjust nothing themselves.
    let (adjusted, mut closing) = (column("adjusted")?, column("closing")?);
    for (place, ml) in &mut closing {
        *ml -= adjusted[place];
    }
    ensure!(
        closing == on_hand,
        "{lines:?} does not end with {on_hand:?}"
    );
    let total = |sums: &Sums| sums.values().sum::<i64>();
    let paper = total(&column("sold_on_paper")?);
    let late = total(&column("sold_late")?);
    let (unsettled, unrecorded) = (total(&unsettled), total(&unrecorded));
    let lost = total(&handed_over) - total(&paid) - unsettled;
    ensure!(
        paper > 0 && late > 0 && lost > 0 && unsettled > 0,
        "{paper} on paper, {late} late, {lost} lost, {unsettled} unsettled"
    );
    let missed = total(&adjusted);
    ensure!(
        unrecorded > 0 && missed > 0,
        "the repair has left {unrecorded} unrecorded and {missed} missed"
    );
    ensure!(column("corrected")? == adjusted, "{lines:?}");
    println!(
        "{} sales, {} mL handed over: {paper} on paper, {late} booked late, {unsettled} unsettled, {lost} lost, \
         {unrecorded} only in the books of sites, {missed} only in the records of holders",
        stations.iter().map(Station::sales).sum::<usize>(),
        total(&handed_over)
    );

    // A site gets its own lines, and has no way to name another.
    let own = cluster.ok(&format!("stock statement {period}"))?;
    let own = sums(own.as_array().context("no lines")?, "sold")?;
    ensure!(
        own.iter()
            .eq(sold.iter().filter(|((site, _), _)| site == SITES[0])),
        "{own:?}"
    );
    Ok(())
}

/// What the query of the manual finds in the file.
fn summed_up(duckdb: &Path, feed: &Path) -> Result<Sums> {
    let manual = include_str!("../../docs/operating/feed.md");
    let query = manual
        .split("```sql")
        .nth(1)
        .and_then(|it| it.split("```").next());
    let mut command = Command::new(duckdb);
    command.args([
        "-json",
        "-c",
        "SET autoinstall_known_extensions = false",
        "-c",
        query.context("the manual has no query")?,
    ]);
    let output = command
        .current_dir(feed.parent().context("no directory")?)
        .output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    sums(
        &serde_json::from_slice::<Vec<Value>>(&output.stdout)?,
        "handed_over",
    )
}

fn check_notices_and_references(feed: &Path) -> Result<()> {
    let text = fs::read_to_string(feed)?;
    let events = json_lines(&text)?;
    let notices: Vec<_> = events.iter().filter(|it| it["note"] != "").collect();
    // Both shards are repaired between two reads, which gives one notice.
    let expected =
        ["RESTORE", "RESTORE", "REPAIR"].map(|it| json!(format!("FEED_EVENT_KIND_{it}")));
    ensure!(
        notices.iter().map(|it| &it["kind"]).eq(&expected),
        "{notices:?}"
    );
    let mut ids = BTreeSet::new();
    for event in events.iter().take_while(|it| it["note"] == "") {
        let is_new = ids.insert(event["id"].as_str());
        ensure!(is_new, "repeated before the restore: {event}");
    }
    let references = BTreeSet::from_iter(events.iter().filter_map(|it| it["reference"].as_str()));
    ensure!(
        references == BTreeSet::from(["", VICTIM.1]) && !text.contains(VICTIM.0),
        "{references:?}"
    );
    Ok(())
}

fn closed_days(cluster: &Cluster) -> Result<Vec<Value>> {
    let lines = cluster.ok(&format!("admin report sites --by-day --month {MONTH}"))?;
    let mut lines: Vec<Value> = serde_json::from_value(lines)?;
    lines.retain(|line| line["is_closed"] == true);
    Ok(lines)
}

/// One column of litres, by site and product.
fn sums(lines: &[Value], column: &str) -> Result<Sums> {
    let mut sums = Sums::new();
    for line in lines {
        let text = |name: &str| {
            line[name]
                .as_str()
                .with_context(|| format!("no {name} in {line}"))
        };
        let place = (text("site_code")?.to_owned(), text("product")?.to_owned());
        *sums.entry(place).or_default() += millilitres(text(column)?)?;
    }
    Ok(sums)
}

fn read_feed(reader: &Cli, feed: &Path) -> Result<()> {
    reader
        .ok(&format!("admin feed --out {}", feed.display()))
        .map(drop)
}

fn follow(reader: &Cli, feed: &Path) -> Result<Running> {
    let mut command = reader.command(&["admin", "feed", "--follow", "--out"]);
    Ok(Running(command.arg(feed).stderr(Stdio::null()).spawn()?))
}
