//! `quorate load` and the workload of chaos runs under every shipped program, and some unusual ones, on one cluster.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_check::{Report, history::Outcome};
use quorate_harness::{
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    judge::{judge, judge_file},
    scheme::{self, Scheme},
    shelves::Shelves,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_policy::shipped;
use quorate_workload::Holders;
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _},
    commands::{Commands as _, saved},
    setup::with_shards,
};

const GRANTS_TIME_MAX: Duration = Duration::from_secs(120);

/// What no shipped program has: vouchers, and limits by year of birth beside optional cards.
const UNUSUAL: [&str; 2] = [
    "id: water\ntime_zone: UTC\nid_schemes: [VOUCHER]\n\
     rules: [{id: a, from: 2024-01-01T00:00, limit: 6, largest_sale: 6, window: calendar-week}]",
    "id: milk\ntime_zone: Asia/Seoul\nid_schemes: [KR-RRN]\ncards: optional\n\
     rules: [{id: a, from: 2024-01-01T00:00, limit: 3, limits: [{born: '1980..', limit: 5}], largest_sale: 5, window: calendar-week}]",
];

/// A ration below one unit.
const OIL: &str = "id: oil\ntime_zone: Asia/Taipei\nid_schemes: [TW-NID]\nunit: L\ndecimals: 2\n\
    rules: [{id: a, from: 2024-01-01T00:00, largest_sale: 4, allow: [{amount: 0.5, per: week}]}]";

#[test]
fn every_program_sells_and_its_histories_pass() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let mut names = shipped::ALL.map(|(id, _)| id.to_owned()).to_vec();
        for (number, text) in UNUSUAL.iter().enumerate() {
            names.push(saved(cluster, &format!("unusual-{number}.yaml"), text)?);
        }
        for name in names {
            let scheme = Scheme::install(cluster, Some(&scheme::read(&name)?)).await?;
            let played = async {
                mixed_calls(cluster, &scheme).await?;
                two_loads(cluster, &scheme)
            };
            played.await.context(name)?;
        }
        a_real_row_stays(cluster)?;
        invalid_requests_are_explained(cluster)?;
        quantities_are_exact(cluster).await
    });
}

async fn mixed_calls(cluster: &Cluster, scheme: &Scheme) -> anyhow::Result<()> {
    let shelves = Shelves::stock_up_under(scheme, cluster).await?;
    let workload = Workload::under(scheme, cluster, WorkloadOptions::with_slips(1)).await?;
    workload.await_grants(60, GRANTS_TIME_MAX).await?;
    let history = workload.finish().await?;
    let report = judge(cluster, &history, false).await?;
    println!("{}: {report}", scheme.program().id());
    ensure!(report.slips > 0, "{report}");
    if !history.program.single_limit {
        let mut answers = history.records.iter().filter_map(|it| it.reply.answer());
        ensure!(
            answers.any(|it| it.decision.outcome == Outcome::Settled),
            "nothing was settled"
        );
    }
    shelves.judge(cluster, &history).await
}

/// The second load meets the holders of the first again.
fn two_loads(cluster: &Cluster, scheme: &Scheme) -> anyhow::Result<()> {
    let program = scheme.program().id();
    let (first, checked) = load(cluster, &format!("--program={program} --count=40 --verify"))?;
    // The day may change during a load, and with it the holders who may buy.
    let too_late = first["sales"]["denied"]["NOT_YOUR_DAY"]
        .as_u64()
        .unwrap_or(0);
    ensure!(
        checked.grants + too_late == 40 && first["sales"]["granted"] == checked.grants,
        "{first}"
    );
    ensure!(
        first["verify"]["agrees"] == true && checked.known_before == 0,
        "{first}"
    );
    let options = format!("--program={program} --count=200 --citizens=60 --checks=0.2");
    let (_, checked) = load(cluster, &options)?;
    ensure!(
        checked.citizens == 60 && checked.known_before <= 40,
        "{checked}"
    );
    Ok(())
}

/// An invented ID is that of a holder whom an operator has registered.
fn a_real_row_stays(cluster: &Cluster) -> anyhow::Result<()> {
    let holders = Holders::new(scheme::read("my-petrol")?, 1, cluster.env.unix_ms());
    let register = format!("id,class\n{},other\n", holders.get(1007).id);
    let file = saved(cluster, "register.csv", &register)?;
    cluster.ok(&format!(
        "admin register import {file} --program=my-petrol --dated=2024-01-01"
    ))?;
    let options = "--program=my-petrol --first-citizen=1000 --count=20";
    let (played, checked) = load(cluster, options)?;
    ensure!(
        (checked.grants, checked.denials, checked.known_before) == (19, 1, 1),
        "{played}"
    );
    Ok(())
}

fn invalid_requests_are_explained(cluster: &Cluster) -> anyhow::Result<()> {
    for (options, cause) in [
        (
            "--program=lk-fuel-2026 --qty=500",
            "one sale may have at most",
        ),
        ("--program=nope", "lists the programs"),
    ] {
        let played = cluster.exits(2, &format!("load --count=5 {options}"))?;
        let why = played["nothing_granted"].as_str().unwrap_or_default();
        ensure!(why.contains(cause), "{played}");
    }
    let id = citizens::number(1);
    for command in ["check", "sell", "terminal sell"] {
        let line = format!("{command} {id} --program=kr-mask-2020 --qty=11");
        cluster.refuses(&line, "one sale may have at most 10\"")?;
    }
    let error = cluster.refusal("load --program=kr-mask-2020 --qty=0.5")?;
    error.says("--qty must be a whole number")?;
    Ok(())
}

async fn quantities_are_exact(cluster: &mut Cluster) -> anyhow::Result<()> {
    let path = saved(cluster, "oil.yaml", OIL)?;
    Scheme::install(cluster, Some(&scheme::read(&path)?)).await?;
    for (first, quantity, sold, units, below) in [(0, "1", "2.5", 3, 5), (10, "0.25", "1.25", 2, 0)]
    {
        let options =
            format!("--program=oil --count=5 --first-citizen={first} --qty={quantity} --verify");
        let (played, _) = load(cluster, &options)?;
        played.has(json!({"goods": [{"product": "oil", "quantity": sold, "unit": "L"}]}))?;
        played.has(json!({"sales/units": units, "below_qty": below, "verify/agrees": true}))?;
        ensure!(played["history"].is_string(), "{played}");
    }
    let options = "--program=oil --count=5 --first-citizen=20 --qty=3";
    let (played, _) = load(cluster, options)?;
    let why = played["nothing_granted"].as_str().unwrap_or_default();
    ensure!(why.ends_with("more than 0.5 left; lower --qty"), "{played}");
    Ok(())
}

/// The context claims a trial, but only the cluster's own word counts.
#[test]
fn invented_sales_stay_out_of_production() {
    with_cluster(with_shards(1).production(1), async |cluster| {
        let context = cluster.path("claims-a-trial.toml");
        let text = fs::read_to_string(cluster.context())?;
        fs::write(&context, text.replace("\"production\"", "\"trial\""))?;
        let cli = Cli::new(cluster.program(), &context);
        let state = || {
            let totals = cli.ok("admin verify")?["totals"].take();
            anyhow::Ok((totals, cli.ok("admin sites list")?))
        };
        let before = state()?;
        cli.refuses("load --count=5", "add --invent-sales")?;
        let record = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/replay/two-sites.csv");
        let said = cli.error(2, &["replay", record, "--running"])?;
        said.says("not report that it is a trial")?;
        ensure!(state()? == before);
        let sold = cli.ok("load --count=5 --invent-sales")?;
        sold.has(json!({"sales/granted": 5}))
    });
}

/// Returns the reports of the load and of the checker.
fn load(cluster: &Cluster, options: &str) -> anyhow::Result<(Value, Report)> {
    let history = cluster.path("load.jsonl");
    let fixed = "--clients=8 --connections=1 --seed=1 --history";
    let played = cluster.ok(&format!("load {fixed} {} {options}", history.display()))?;
    Ok((played, judge_file(&history)?))
}
