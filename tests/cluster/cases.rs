//! Files and situations that once had a wrong outcome, with the right one: lists as people and spreadsheet programs leave
//! them, clocks that are wrong, a node that is started twice, a suspended site.
//!
//! One more is in `storm.rs`: one crowd that is more than the cluster can serve.

use std::{fs, process::Output, time::Duration};

use anyhow::{Context as _, ensure};
use jiff::{
    Timestamp,
    civil::{Date, DateTime},
};
use quorate_chaos::shim::{self, Shim};
use quorate_harness::{citizens, cli::Cli, cluster::Cluster, with_cluster};
use quorate_proto::admin::{GetStatusResponse, ShardStatus};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, eventually, verify_at_rest},
    commands::{Commands as _, path_in, result_or_error, with_context, words},
    public,
    setup::{with_limit, yesterday},
    station::rows,
};

/// The file of each case. A copy of node 1's configuration must be beside the original: the paths in it are relative.
const INPUT: &str = "node-1/input";
/// The first person of these cases.
const PERSON: u64 = 95_000;
const END_TIME_MAX: Duration = Duration::from_secs(30);
const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;

/// Runs the commands of one terminal and its operator.
struct Till<'c> {
    cluster: &'c Cluster,
    cli: Cli,
}

impl Till<'_> {
    /// Checks the exit code of a command, and a part of the JSON that it prints; see [`contains`].
    fn check(&self, line: &str, code: i32, says: Value) -> anyhow::Result<()> {
        let output = self.cli.output(&words(line))?;
        let printed = printed(&output);
        let is_right = output.status.code() == Some(code) && contains(&printed, &says);
        ensure!(is_right, "{line}: {}: not {says}: {printed}", output.status);
        Ok(())
    }

    /// Writes a file, and returns the command that ends with its path.
    fn on_file(&self, command: &str, content: impl AsRef<[u8]>) -> anyhow::Result<String> {
        let path = self.cluster.path(INPUT);
        fs::write(&path, content)?;
        Ok(format!("{command} {}", path.display()))
    }

    /// The first login also brings the key with which IDs are encrypted.
    fn sells_online(&self, person: u64) -> anyhow::Result<()> {
        let sell = format!("terminal sell {} --qty 1", citizens::number(person));
        self.check(&sell, 0, granted())
    }

    fn sells_on_paper(&self, person: u64) -> anyhow::Result<()> {
        let number = citizens::number(person);
        let sell = format!("terminal sell {number} --qty 1 --on-paper");
        self.check(&sell, 0, json!({"paper": true, "waiting": 1}))
    }

    fn hands_in(&self) -> anyhow::Result<()> {
        let says = json!({"slips": [{"outcome": "ACCEPTED"}], "waiting": 0});
        self.check("terminal hand-in", 0, says)
    }
}

fn first_till(cluster: &Cluster) -> Till<'_> {
    let cli = cluster.cli();
    Till { cluster, cli }
}

fn granted() -> Value {
    json!({"verdict": {"decision": "DECISION_GRANTED"}})
}

fn error(message: &str) -> Value {
    json!({"error": {"message": message}})
}

/// The JSON document with the result of a command, or with the failure that ended it. A text if there is none.
fn printed(output: &Output) -> Value {
    let text = result_or_error(output);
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
    Ok(now.in_tz("Asia/Seoul")?.datetime())
}

/// Another terminal of the same site, with a journal of its own. `more` is added to its context.
fn other_till<'c>(cluster: &'c Cluster, name: &str, more: &str) -> anyhow::Result<Till<'c>> {
    let site = cluster.identity(0).site;
    let key = path_in(cluster, &format!("secrets/{name}.key"));
    cluster.ok(&format!(
        "admin device enroll --site {site} --device {name} --key {key}"
    ))?;
    let more: toml::Table = more.parse()?;
    let cli = with_context(cluster, &format!("{name}.toml"), |context| {
        let terminal = context["terminal"]
            .as_table_mut()
            .expect("the context has a terminal");
        let journal = format!("secrets/{name}.journal");
        for (field, value) in [("device", name), ("key", &key), ("journal", &journal)] {
            terminal.insert(field.to_owned(), value.into());
        }
        context.extend(more);
    })?;
    Ok(Till { cluster, cli })
}

/// The setting of a clock that is ahead by so many minutes.
fn clock_ahead(cluster: &Cluster, minutes: i64) -> anyhow::Result<String> {
    let now_ms = cluster.env.unix_ms();
    let shown = Timestamp::from_millisecond(now_ms + minutes * MINUTE_MS)?;
    Ok(format!(
        "\n[clock]\nstarts_at = \"{shown}\"\nstarted_real_ms = {now_ms}\nspeed = 1\n"
    ))
}

const UNCLOSED: &str = "line 2: a quotation mark is not closed";
const HEAD: &str = "date,time,id,quantity";

/// Lists of paper sales, as people and spreadsheet programs leave them.
fn paper_lists(till: &Till, day: Date) -> anyhow::Result<()> {
    let [a, b, c, d, e, f, g, h, i, j] =
        std::array::from_fn(|at| citizens::number(PERSON + 1 + at as u64));
    let (year, month, of_month) = (day.year(), day.month(), day.day());
    let open_quotation_mark = format!(
        "{HEAD},remark\n{day},00:41,{a},1,\"7cm band\n{day},00:42,{b},1,\n{day},00:43,{c},1,\n"
    );
    let short_hours = format!("{HEAD}\n{day},0:05,{d},1\n{day},0:10:30,{e},1\n");
    let slashes_and_dots = format!(
        "{HEAD}\n{year}/{month}/{of_month},00:01,{f},1\n{year}. {month}. {of_month},00:02,{g},1\n"
    );
    let empty_rows = format!("{HEAD}\n{day},00:22,{h},1\n,,,\n,,,\n");
    let of_windows = format!("{HEAD}\r\n{day},00:23,{i},1\r\n{day},25:99,{j},1\r\n");
    for (list, accepted, held_back) in [
        (short_hours, &[2, 3][..], &[][..]),
        (slashes_and_dots, &[2, 3], &[]),
        (empty_rows, &[2], &[]),
        (of_windows, &[2], &[3]),
    ] {
        let sales = Vec::from_iter(accepted.iter().map(|line| (*line, "ACCEPTED")));
        let (command, code) = match held_back {
            [] => ("terminal upload", 0),
            _ => ("terminal upload --skip-bad-rows", 2),
        };
        let upload = till.on_file(command, list)?;
        till.check(&upload, code, uploaded(&sales, held_back))?;
    }
    let unclosed = till.on_file("terminal upload --skip-bad-rows", open_quotation_mark)?;
    till.check(&unclosed, 2, error(UNCLOSED))?;
    let workbook = till.on_file("terminal upload", "PK\x03\x04 and so on")?;
    till.check(&workbook, 2, error("save it as `CSV UTF-8`"))
}

/// `other` is a second terminal of the site.
fn two_terminals_upload_one_list(till: &Till, other: &Till, day: Date) -> anyhow::Result<()> {
    let [first, second, third] = [51, 52, 53].map(|at| citizens::number(PERSON + at));
    let list = format!("{HEAD}\n{day},00:30,{first},1\n{day},00:31,{second},1\n");
    let upload = till.on_file("terminal upload", &list)?;
    for (till, outcome) in [(till, "ACCEPTED"), (other, "DUPLICATE")] {
        till.check(&upload, 0, uploaded(&[(2, outcome), (3, outcome)], &[]))?;
    }
    // A correction is no second sale. The cluster cannot know that an ID was corrected; the terminal that uploaded the list does.
    let other_time = list.replace("00:31", "00:32");
    for (corrected, why) in [
        (&other_time, "00:31:00 for the same person"),
        (&list.replace(&second, &third), "another line of that time"),
    ] {
        let mut report = uploaded(&[(2, "DUPLICATE")], &[3]);
        report["bad_lines"][0]["message"] = why.into();
        other.check(&other.on_file("terminal upload", corrected)?, 2, report)?;
    }
    // A second sale is recorded if somebody says that it is one.
    let confirmed = other.on_file("terminal upload --yes-for 3", other_time)?;
    let report = uploaded(&[(2, "DUPLICATE"), (3, "OVER_QUOTA_RECORDED")], &[]);
    other.check(&confirmed, 0, report)
}

fn site_lists(operator: &Till) -> anyhow::Result<()> {
    let import = |rows: &[u8], code, says| {
        let table = [b"addr,code,latitude,longitude,name,type\n", rows].concat();
        operator.check(&operator.on_file("admin sites import", table)?, code, says)
    };
    let site = |(code, name): (u32, &str)| {
        format!("서울특별시 종로구 보기로 {code},{code},37.5740,126.9840,{name},01")
    };
    let sites = (77_000_001..).zip(["\"보기약국", "다음약국", "셋째약국"]);
    let sites = Vec::from_iter(sites.map(site)).join("\n");
    import(sites.as_bytes(), 2, error(UNCLOSED))?;
    // "서울" and "한글약국" in the Korean code page.
    let korean =
        b"\xbc\xad\xbf\xef,77000004,37.5740,126.9840,\xc7\xd1\xb1\xdb\xbe\xe0\xb1\xb9,01\n";
    import(korean, 0, json!({"added": 1, "left_out": []}))?;
    import(b"a,b,c,d,e,f\n", 2, error("no valid site"))
}

fn slips_of_fast_clocks(cluster: &Cluster) -> anyhow::Result<()> {
    for (minutes, person) in [(6, PERSON + 100), (600, PERSON + 102)] {
        let name = format!("fast-{minutes}");
        let till = other_till(cluster, &name, &clock_ahead(cluster, minutes)?)?;
        till.sells_online(person)?;
        till.sells_on_paper(person + 1)?;
        till.hands_in()?;
    }
    Ok(())
}

/// The terminal cannot know that its clock is wrong until the slip is uploaded.
fn a_clock_jumps_before_a_paper_sale(cluster: &Cluster) -> anyhow::Result<()> {
    let till = other_till(cluster, "jumping", "")?;
    till.sells_online(PERSON + 104)?;
    let sold_at = local_time(cluster)?;
    let config = cluster.path("jumping.toml");
    let text = fs::read_to_string(&config)? + &clock_ahead(cluster, 600)?;
    fs::write(&config, text)?;

    till.sells_on_paper(PERSON + 105)?;
    till.check("terminal hand-in", 3, json!({"waiting": 1}))?;
    let reason = json!({"slips": [{"refused": {"rejection": "SLIP_REJECTION_IN_THE_FUTURE"}}]});
    till.check("terminal slips", 0, reason)?;
    let correct = format!("terminal correct-time 1 {sold_at}");
    till.check(&correct, 0, json!({"slip": 1}))?;
    // A corrected slip must be uploaded before it is corrected again.
    till.check(&correct, 2, error("may be recorded"))?;
    till.hands_in()
}

/// With a copy of its configuration in which the port is another one.
fn a_node_is_started_twice(cluster: &Cluster) -> anyhow::Result<()> {
    let process = cluster.nodes[0].pid().context("node 1 runs")?;
    let config = fs::read_to_string(cluster.path("node-1/node.toml"))?;
    let other_port = config.replace(&cluster.node_listens_at(1), "127.0.0.1:0");
    let says = error(&format!("already running as process {process},"));
    let operator = first_till(cluster);
    operator.check(&operator.on_file("node --config", other_port)?, 2, says)
}

/// The site of the list in the Korean code page, which shows also that its name was read.
async fn a_suspended_site_is_on_a_break(cluster: &Cluster) -> anyhow::Result<()> {
    let suspended = cluster.ok("admin sites suspend 77000004")?;
    suspended.has(json!({"changed": true}))?;
    let nearby = "/corona19-masks/v1/storesByGeo/json?lat=37.574&lng=126.984&m=100";
    let expected = json!({"code": "77000004", "name": "한글약국", "remain_stat": "break"});
    eventually(&cluster.env, async || {
        let shown = public::get(cluster, nearby).await?;
        let is_shown = rows(&shown["stores"]).any(|site| contains(site, &expected));
        ensure!(is_shown, "{shown}");
        Ok(())
    })
    .await
}

/// Node 3 starts with a clock that shows next week. It does not lead, even when node 2 hands its shards over and only node 1
/// is left, and nobody gets a second ration.
async fn a_node_in_next_week_does_not_lead(cluster: &mut Cluster) -> anyhow::Result<()> {
    let env = cluster.env.clone();
    let sell = format!("sell {} --qty 1", citizens::number(PERSON + 200));
    first_till(cluster).check(&sell, 0, granted())?;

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
    first_till(cluster).check(&sell, 3, denied)?;
    first_till(cluster).check("admin status", 0, status)?;

    shim.set_clock(0, 0)?;
    cluster.node(2).start(&[])?;
    cluster.await_whole().await.map(drop)
}

#[test]
fn what_once_went_wrong_has_the_right_outcome() {
    with_cluster(with_limit(1), async |cluster| {
        let (till, other) = (first_till(cluster), other_till(cluster, "till-b", "")?);
        paper_lists(&till, yesterday(cluster)?)?;
        two_terminals_upload_one_list(&till, &other, yesterday(cluster)?)?;
        site_lists(&till)?;
        slips_of_fast_clocks(cluster)?;
        a_clock_jumps_before_a_paper_sale(cluster)?;
        a_node_is_started_twice(cluster)?;
        a_suspended_site_is_on_a_break(cluster).await?;
        a_node_in_next_week_does_not_lead(cluster).await?;
        verify_at_rest(cluster).await
    });
}
