//! Files and situations that once had a wrong outcome, with the right one: lists as people and spreadsheet programs leave
//! them, clocks that are wrong, a node that is started twice, a suspended site.
//!
//! One more is in `storm.rs`: one crowd that is more than the cluster can serve.

use std::{fs, path::Path, process::Output, time::Duration};

use anyhow::{Context as _, ensure};
use jiff::{
    Timestamp,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use quorate_chaos::shim::{self, Shim};
use quorate_harness::{
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    shelves::drained,
    with_cluster,
};
use quorate_proto::admin::{GetStatusResponse, ShardStatus};
use serde_json::{Value, json};

use crate::{PROGRAM, public};

/// The file of each case. A copy of node 1's configuration must be beside the original: the paths in it are relative.
const INPUT: &str = "node-1/input";
/// The first person of these cases.
const PERSON: u64 = 95_000;
const END_TIME_MAX: Duration = Duration::from_secs(30);
const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;

/// A command, and what must come of it.
struct Case<'a> {
    name: &'static str,
    /// With the context of a terminal and its operator.
    cli: &'a Cli,
    /// The content of the file with which the command ends; empty: it has none.
    file: Vec<u8>,
    command: String,
    exit_code: i32,
    /// A part of the JSON that it prints, see [`contains`].
    says: Value,
}

fn case<'a>(
    name: &'static str,
    cli: &'a Cli,
    file: impl Into<Vec<u8>>,
    command: impl Into<String>,
    exit_code: i32,
    says: Value,
) -> Case<'a> {
    Case {
        name,
        cli,
        file: file.into(),
        command: command.into(),
        exit_code,
        says,
    }
}

/// Runs the cases in their order.
fn check(cluster: &Cluster, cases: &[Case]) -> anyhow::Result<()> {
    let input = cluster.path(INPUT);
    let path = input.to_string_lossy();
    for case in cases {
        let mut arguments: Vec<&str> = case.command.split(' ').collect();
        if !case.file.is_empty() {
            fs::write(&input, &case.file)?;
            arguments.push(&path);
        }
        let output = case.cli.output(&arguments)?;
        let printed = printed(&output);
        ensure!(
            output.status.code() == Some(case.exit_code) && contains(&printed, &case.says),
            "{}: {}: {printed}",
            case.name,
            output.status
        );
    }
    Ok(())
}

/// The JSON document with the result of a command, or with the failure that ended it. A text if there is none.
fn printed(output: &Output) -> Value {
    let printed = match output.stdout.is_empty() {
        true => &output.stderr,
        false => &output.stdout,
    };
    let text = String::from_utf8_lossy(printed);
    // Log lines may precede a failure.
    let last = text.lines().last().unwrap_or_default();
    serde_json::from_str(last).unwrap_or_else(|_| json!(text))
}

/// Whether a value has all that is expected. Objects may have more fields, and texts may be longer.
fn contains(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(found), Value::Object(expected)) => {
            let mut fields = expected.iter();
            fields.all(|(name, value)| found.get(name).is_some_and(|found| contains(found, value)))
        }
        (Value::Array(found), Value::Array(expected)) => {
            let mut pairs = found.iter().zip(expected);
            found.len() == expected.len() && pairs.all(|(found, value)| contains(found, value))
        }
        (Value::String(found), Value::String(expected)) => found.contains(expected.as_str()),
        _ => found == expected,
    }
}

/// The report of an uploaded list: the outcome of each sale by its line, and the lines that were not uploaded.
fn uploaded(sales: &[(u64, &str)], held_back: &[u64]) -> Value {
    let sales = sales.iter();
    let sales = sales.map(|(line, outcome)| json!({"line": line, "outcome": outcome}));
    let held_back = held_back.iter().map(|line| json!({"line": line}));
    json!({"slips": sales.collect::<Vec<_>>(), "bad_lines": held_back.collect::<Vec<_>>()})
}

/// The time in the program's zone.
fn local_time(cluster: &Cluster) -> anyhow::Result<DateTime> {
    let now = Timestamp::from_millisecond(cluster.env.unix_ms())?;
    Ok(now
        .to_zoned_datetime(TimeZone::get("Asia/Seoul")?)
        .datetime())
}

/// Another terminal of the same site, with a journal of its own. `more` is added to its context.
fn other_till(cluster: &Cluster, name: &str, more: &str) -> anyhow::Result<Cli> {
    let context = fs::read_to_string(cluster.path("context.toml"))?;
    let site = context
        .lines()
        .find_map(|line| line.strip_prefix("site = "));
    let site = site.context("the context names a site")?.trim_matches('"');
    let key = cluster.path(&format!("secrets/{name}.key"));
    let key = key.to_string_lossy();
    let enroll = [
        "admin", "device", "enroll", "--site", site, "--device", name, "--key", &key,
    ];
    cluster.cli().run(0, &enroll)?;
    let lines = context.lines().map(|line| match line {
        line if line.starts_with("device = ") => format!("device = \"{name}\""),
        "key = \"secrets/device-key\"" => {
            format!("key = \"secrets/{name}.key\"\njournal = \"secrets/{name}.journal\"")
        }
        line => line.to_owned(),
    });
    let text = lines.collect::<Vec<_>>().join("\n");
    let path = cluster.path(&format!("{name}.toml"));
    fs::write(&path, format!("{text}\n{more}"))?;
    Ok(Cli::new(Path::new(PROGRAM), &path))
}

/// The setting of a clock that is ahead by so many minutes.
fn clock_ahead(cluster: &Cluster, minutes: i64) -> anyhow::Result<String> {
    let now_ms = cluster.env.unix_ms();
    let shown = Timestamp::from_millisecond(now_ms + minutes * MINUTE_MS)?;
    Ok(format!(
        "\n[clock]\nstarts_at = \"{shown}\"\nstarted_real_ms = {now_ms}\nspeed = 1\n"
    ))
}

/// Lists of paper sales. `other` is a second terminal of the site.
fn paper_lists<'a>(till: &'a Cli, other: &'a Cli, day: Date) -> Vec<Case<'a>> {
    const HEAD: &str = "date,time,id,quantity";
    const UPLOAD: &str = "terminal upload";
    let mut person = PERSON;
    let mut id = || {
        person += 1;
        citizens::number(person)
    };
    let (year, month, of_month) = (day.year(), day.month(), day.day());
    let (first, second) = (id(), id());
    let list = format!("{HEAD}\n{day},00:30,{first},1\n{day},00:31,{second},1\n");
    let other_time = list.replace("00:31", "00:32");
    let other_id = list.replace(&second, &id());
    vec![
        case(
            "a quotation mark is not closed",
            till,
            format!(
                "{HEAD},remark\n{day},00:41,{},1,\"7cm band\n{day},00:42,{},1,\n{day},00:43,{},1,\n",
                id(),
                id(),
                id()
            ),
            "terminal upload --skip-bad-rows",
            2,
            uploaded(&[(3, "ACCEPTED"), (4, "ACCEPTED")], &[2]),
        ),
        case(
            "hours have no zero",
            till,
            format!("{HEAD}\n{day},0:05,{},1\n{day},0:10:30,{},1\n", id(), id()),
            UPLOAD,
            0,
            uploaded(&[(2, "ACCEPTED"), (3, "ACCEPTED")], &[]),
        ),
        case(
            "dates have slashes and dots",
            till,
            format!(
                "{HEAD}\n{year}/{month}/{of_month},00:01,{},1\n{year}. {month}. {of_month},00:02,{},1\n",
                id(),
                id()
            ),
            UPLOAD,
            0,
            uploaded(&[(2, "ACCEPTED"), (3, "ACCEPTED")], &[]),
        ),
        case(
            "rows are empty",
            till,
            format!("{HEAD}\n{day},00:22,{},1\n,,,\n,,,\n", id()),
            UPLOAD,
            0,
            uploaded(&[(2, "ACCEPTED")], &[]),
        ),
        case(
            "lines end as on Windows",
            till,
            format!(
                "{HEAD}\r\n{day},00:23,{},1\r\n{day},25:99,{},1\r\n",
                id(),
                id()
            ),
            "terminal upload --skip-bad-rows",
            2,
            uploaded(&[(2, "ACCEPTED")], &[3]),
        ),
        case(
            "a workbook is no list",
            till,
            "PK\x03\x04 and so on",
            UPLOAD,
            2,
            json!({"error": {"message": "save it as `CSV UTF-8`"}}),
        ),
        case(
            "two terminals upload one list: the first",
            till,
            list.clone(),
            UPLOAD,
            0,
            uploaded(&[(2, "ACCEPTED"), (3, "ACCEPTED")], &[]),
        ),
        case(
            "two terminals upload one list: the second",
            other,
            list,
            UPLOAD,
            0,
            uploaded(&[(2, "DUPLICATE"), (3, "DUPLICATE")], &[]),
        ),
        case(
            "a corrected time is no second sale",
            other,
            other_time.clone(),
            UPLOAD,
            2,
            json!({
                "slips": [{"line": 2, "outcome": "DUPLICATE"}],
                "bad_lines": [{"line": 3, "message": "00:31:00 for the same person"}],
            }),
        ),
        // The cluster cannot know that an ID was corrected; the terminal that uploaded the list does.
        case(
            "a corrected ID is no second sale",
            other,
            other_id,
            UPLOAD,
            2,
            json!({
                "slips": [{"line": 2, "outcome": "DUPLICATE"}],
                "bad_lines": [{"line": 3, "message": "another line of that time"}],
            }),
        ),
        case(
            "a second sale is recorded if somebody says that it is one",
            other,
            other_time,
            "terminal upload --yes-for 3",
            0,
            uploaded(&[(2, "DUPLICATE"), (3, "OVER_QUOTA_RECORDED")], &[]),
        ),
    ]
}

/// Lists of sites.
fn site_lists(operator: &Cli) -> Vec<Case<'_>> {
    const HEAD: &str = "addr,code,latitude,longitude,name,type";
    const IMPORT: &str = "admin sites import";
    let site = |code: u32, name: &str| {
        format!("서울특별시 종로구 보기로 {code},{code},37.5740,126.9840,{name},01")
    };
    // "서울" and "한글약국" in the Korean code page.
    let korean =
        b"\xbc\xad\xbf\xef,77000004,37.5740,126.9840,\xc7\xd1\xb1\xdb\xbe\xe0\xb1\xb9,01\n";
    vec![
        case(
            "a quotation mark is not closed in a list of sites",
            operator,
            [
                HEAD,
                &site(77_000_001, "\"보기약국"),
                &site(77_000_002, "다음약국"),
                &site(77_000_003, "셋째약국"),
            ]
            .join("\n"),
            IMPORT,
            2,
            json!({"added": 2, "left_out": [{"line": 2}]}),
        ),
        case(
            "sites are in the Korean code page",
            operator,
            [HEAD.as_bytes(), b"\n", korean].concat(),
            IMPORT,
            0,
            json!({"added": 1, "left_out": []}),
        ),
        case(
            "there is no valid site",
            operator,
            format!("{HEAD}\na,b,c,d,e,f\n"),
            IMPORT,
            2,
            json!({"error": {"message": "no valid site"}}),
        ),
    ]
}

/// The first login also brings the key with which IDs are encrypted.
fn sells_online(till: &Cli, person: u64) -> Case<'_> {
    let sell = format!("terminal sell {} --qty 1", citizens::number(person));
    let says = json!({"verdict": {"decision": "DECISION_GRANTED"}});
    case("a terminal sells online", till, "", sell, 0, says)
}

fn sells_on_paper(till: &Cli, person: u64) -> Case<'_> {
    let number = citizens::number(person);
    let sell = format!("terminal sell {number} --qty 1 --on-paper");
    let says = json!({"paper": true, "waiting": 1});
    case("a terminal sells on paper", till, "", sell, 0, says)
}

fn hands_in<'a>(name: &'static str, till: &'a Cli) -> Case<'a> {
    let says = json!({"slips": [{"outcome": "ACCEPTED"}], "waiting": 0});
    case(name, till, "", "terminal hand-in", 0, says)
}

fn slips_of_fast_clocks(cluster: &Cluster) -> anyhow::Result<()> {
    for (minutes, person) in [(6, PERSON + 100), (600, PERSON + 102)] {
        let name = format!("fast-{minutes}");
        let till = other_till(cluster, &name, &clock_ahead(cluster, minutes)?)?;
        let cases = [
            sells_online(&till, person),
            sells_on_paper(&till, person + 1),
            hands_in("a slip of a fast clock is recorded", &till),
        ];
        check(cluster, &cases)?;
    }
    Ok(())
}

/// The terminal cannot know that its clock is wrong until the slip is uploaded.
fn a_clock_jumps_before_a_paper_sale(cluster: &Cluster) -> anyhow::Result<()> {
    let name = "jumping";
    let till = other_till(cluster, name, "")?;
    check(cluster, &[sells_online(&till, PERSON + 104)])?;
    let sold_at = local_time(cluster)?;
    let config = cluster.path(&format!("{name}.toml"));
    let text = fs::read_to_string(&config)? + &clock_ahead(cluster, 600)?;
    fs::write(&config, text)?;
    let reason = json!({"slips": [{"refused": {"rejection": "SLIP_REJECTION_IN_THE_FUTURE"}}]});
    let correct = format!("terminal correct-time 1 {sold_at}");
    let cases = [
        sells_on_paper(&till, PERSON + 105),
        case(
            "a slip that is ten hours ahead waits",
            &till,
            "",
            "terminal hand-in",
            3,
            json!({"waiting": 1}),
        ),
        case(
            "a waiting slip has its reason",
            &till,
            "",
            "terminal slips",
            0,
            reason,
        ),
        case(
            "the time of a waiting slip is corrected",
            &till,
            "",
            &correct,
            0,
            json!({"slip": 1}),
        ),
        case(
            "a corrected slip must be uploaded before it is corrected again",
            &till,
            "",
            &correct,
            2,
            json!({"error": {"message": "may be recorded"}}),
        ),
        hands_in("a corrected slip is recorded", &till),
    ];
    check(cluster, &cases)
}

/// With a copy of its configuration in which the port is another one.
fn a_node_is_started_twice(cluster: &Cluster) -> anyhow::Result<()> {
    let process = cluster.nodes[0].pid().context("node 1 runs")?;
    let config = fs::read_to_string(cluster.path("node-1/node.toml"))?;
    let other_port = config.replace(&cluster.node_listens_at(1), "127.0.0.1:0");
    let says = json!({"error": {"message": format!("already running as process {process},")}});
    let operator = cluster.cli();
    let name = "a running node is started on another port";
    let started = case(name, &operator, other_port, "node --config", 2, says);
    check(cluster, &[started])
}

/// The site of the list in the Korean code page, which shows also that its name was read.
async fn a_suspended_site_is_on_a_break(cluster: &Cluster) -> anyhow::Result<()> {
    let operator = cluster.cli();
    let (name, suspend) = ("a site is suspended", "admin sites suspend 77000004");
    let says = json!({"changed": true});
    check(cluster, &[case(name, &operator, "", suspend, 0, says)])?;
    let nearby = "/corona19-masks/v1/storesByGeo/json?lat=37.574&lng=126.984&m=100";
    let expected = json!({"code": "77000004", "name": "한글약국", "remain_stat": "break"});
    let is_shown = async |_: &GetStatusResponse| {
        let shown = public::get(cluster, nearby).await.unwrap_or_default();
        let mut sites = shown["stores"].as_array().into_iter().flatten();
        sites.any(|site| contains(site, &expected))
    };
    cluster
        .await_status("the public sees the break", is_shown)
        .await
        .map(|_| ())
}

/// Node 3 starts with a clock that shows next week. It does not lead, even when node 2 hands its shards over and only node 1
/// is left, and nobody gets a second ration.
async fn a_node_in_next_week_does_not_lead(cluster: &mut Cluster) -> anyhow::Result<()> {
    let (env, cli) = (cluster.env.clone(), cluster.cli());
    let sell = format!("sell {} --qty 1", citizens::number(PERSON + 200));
    let granted = json!({"verdict": {"decision": "DECISION_GRANTED"}});
    let bought = case("a person buys the ration", &cli, "", &*sell, 0, granted);
    check(cluster, &[bought])?;

    let library = shim::build(&cluster.path(""))?;
    let control = cluster.path("node-3.control");
    let node = cluster.node(3);
    let shim = Shim::preload(&library, node, &control)?;
    shim.set_clock(8 * DAY_MS, 0)?;
    node.kill();
    node.start(&[])?;
    let reason = "the clock is 8 days ahead of the other nodes' clocks";
    let is_noticed = async |status: &GetStatusResponse| {
        let mut nodes = status.nodes.iter();
        nodes.any(|node| node.node_id == 3 && node.detail.contains(reason))
    };
    cluster
        .await_status("the wrong clock is noticed", is_noticed)
        .await?;

    cluster.node(2).ask_to_end()?;
    cluster.node(2).ended(&env, END_TIME_MAX).await?;
    let led_by_1 = |shard: &ShardStatus| shard.leader() == Some(1);
    let is_taken_over = async |status: &GetStatusResponse| status.shards.iter().all(led_by_1);
    cluster
        .await_status("node 1 leads every shard", is_taken_over)
        .await?;
    let denied = json!({"verdict": {"reason": "DENIAL_REASON_OVER_LIMIT"}});
    let wrong = json!({"node_id": 3, "health": "HEALTH_BAD", "leaders": 0, "detail": reason});
    let status = json!({"nodes": [{"node_id": 1}, {"node_id": 2}, wrong]});
    check(
        cluster,
        &[
            case("there is no second ration", &cli, "", sell, 3, denied),
            case("the status says why", &cli, "", "admin status", 0, status),
        ],
    )?;

    shim.set_clock(0, 0)?;
    cluster.node(2).start(&[])?;
    cluster.await_whole().await.map(|_| ())
}

#[test]
fn what_once_went_wrong_has_the_right_outcome() {
    let one_a_week = ClusterOptions {
        limit: 1,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(one_a_week, async |cluster| {
        let (till, other) = (cluster.cli(), other_till(cluster, "till-b", "")?);
        // No time of yesterday lies in the future.
        let yesterday = local_time(cluster)?.date().yesterday()?;
        check(cluster, &paper_lists(&till, &other, yesterday))?;
        check(cluster, &site_lists(&till))?;
        slips_of_fast_clocks(cluster)?;
        a_clock_jumps_before_a_paper_sale(cluster)?;
        a_node_is_started_twice(cluster)?;
        a_suspended_site_is_on_a_break(cluster).await?;
        a_node_in_next_week_does_not_lead(cluster).await?;
        drained(cluster).await?;
        cluster.verify().await.map(|_| ())
    });
}
