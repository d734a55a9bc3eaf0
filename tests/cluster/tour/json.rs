//! What the pages do not show of a demo: the JSON of its commands, wrong usage, a load, and a second start.
#![expect(
    clippy::disallowed_methods,
    reason = "waits for processes, in real time"
)]

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use quorate_client::new_request_id;
use quorate_harness::{citizens, cli::Cli, judge::judge_file};
use quorate_link::Env;
use rustix::process::{Signal, kill_process, test_kill_process};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::Fields as _,
    commands::Commands as _,
    demo::{Demo, READY_TIME_MAX, free_port_base},
    setup::{Running, take_turn},
    station::rows,
};

fn await_health(cli: &Cli, health: &str) -> anyhow::Result<Value> {
    let deadline = Instant::now() + READY_TIME_MAX;
    loop {
        let status = cli.run(0, &["admin", "status"])?;
        if status["health"] == health {
            return Ok(status);
        }
        ensure!(Instant::now() < deadline, "not {health}: {status}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn sell_repeat_deny(cli: &Cli, citizen: &str, request: &str) -> anyhow::Result<()> {
    let check = cli.run(0, &["check", citizen, "--qty", "2"])?;
    check.has(json!({"decision": "DECISION_GRANTED", "remaining": 2}))?;
    let sell = ["sell", citizen, "--qty", "2", "--request-id", request];
    let mut first = cli.run(0, &sell)?;
    first.has(json!({"verdict/decision": "DECISION_GRANTED", "repeated_answer": false}))?;
    let mut again = cli.run(0, &sell)?;
    ensure!(again["repeated_answer"] == true, "{again}");
    for answer in [&mut first, &mut again] {
        answer["repeated_answer"] = Value::Null;
        answer["verdict"]["position"] = Value::Null;
    }
    ensure!(first == again, "{first} is not {again}");
    let third = cli.run(3, &["sell", citizen, "--qty", "1"])?;
    third.has(json!({"verdict/reason": "DENIAL_REASON_OVER_LIMIT"}))?;
    ensure!(
        third["verdict"]["next_eligible_time"].is_string(),
        "no date of the next: {third}"
    );
    let history = cli.run(0, &["history", citizen])?;
    history.has(json!({"purchases/0/request_id": request, "purchases/1": null}))?;
    Ok(())
}

/// Starts a process as the reader of the tour does.
fn restart(what: &str, config: &Path) -> anyhow::Result<Running> {
    let mut command = Command::new(PROGRAM);
    command.args([what, "--config"]).arg(config);
    command.stdout(Stdio::null()).stderr(Stdio::null());
    Ok(Running(command.spawn()?))
}

fn kill_a_leader_and_sell_on(cli: &Cli, demo: &Demo, directory: &Path) -> anyhow::Result<Running> {
    let status = await_health(cli, "HEALTH_OK")?;
    let nodes = status["nodes"].as_array().context("nodes")?;
    let busiest = nodes.iter().max_by_key(|node| node["leaders"].as_u64());
    let node = busiest
        .and_then(|node| node["node_id"].as_u64())
        .context("a leader")?;
    kill_process(demo.pid_of(&format!("node-{node}"))?, Signal::KILL)?;
    for citizen in 200..216 {
        cli.run(0, &["sell", &citizens::number(citizen), "--qty", "2"])?;
    }
    let config = directory.join(format!("node-{node}/node.toml"));
    let restarted = restart("node", &config)?;
    await_health(cli, "HEALTH_OK")?;
    let verified = cli.run(0, &["admin", "verify"])?;
    ensure!(verified["health"] == "HEALTH_OK" && verified["totals"]["records_over_limit"] == 0);
    Ok(restarted)
}

/// Kills one node after the other and starts it again by hand.
fn restart_every_node(cli: &Cli, demo: &Demo, directory: &Path) -> anyhow::Result<Vec<Running>> {
    let mut restarted = Vec::new();
    for node in ["node-1", "node-2", "node-3"] {
        let pid = demo.pid_of(node)?;
        kill_process(pid, Signal::KILL)?;
        // The next one needs its port and its files.
        while test_kill_process(pid).is_ok() {
            std::thread::sleep(Duration::from_millis(10));
        }
        let config = directory.join(node).join("node.toml");
        restarted.push(restart("node", &config)?);
        await_health(cli, "HEALTH_OK")?;
    }
    Ok(restarted)
}

fn stop_the_gateway_and_sell_on_paper(
    cli: &Cli,
    demo: &Demo,
    directory: &Path,
    citizen: &str,
) -> anyhow::Result<()> {
    kill_process(demo.pid_of("gateway-1")?, Signal::KILL)?;
    let on_paper = cli.run(0, &["terminal", "sell", citizen, "--qty", "2"])?;
    ensure!(on_paper["paper"] == true, "{on_paper}");
    let _gateway = restart("gateway", &directory.join("gateway-1/gateway.toml"))?;
    await_health(cli, "HEALTH_OK")?;
    let handed_in = cli.run(0, &["terminal", "hand-in"])?;
    let reported = cli.run(0, &["admin", "report", "over-quota"])?;
    handed_in
        .has(json!({"slips/0/outcome": "SLIP_OUTCOME_OVER_QUOTA_RECORDED", "slips/1": null}))?;
    ensure!(reported.is_array(), "{reported}");
    Ok(())
}

fn wrong_usage(cli: &Cli, directory: &Path) -> anyhow::Result<()> {
    let citizen = citizens::number(300);
    cli.run(2, &["sell", &citizen, "--qty=-1"])?;
    cli.run(2, &["sell", &citizen, "--qty", "0"])?;
    cli.run(2, &["sell", &citizen, "--program", "unknown"])?;
    cli.run(2, &["sell", &citizen, "--request-id", "17"])?;
    let secret = "9913011234567";
    let output = cli.output(&["check", secret])?;
    ensure!(output.status.code() == Some(2), "{output:?}");
    let said = [output.stdout, output.stderr].concat();
    ensure!(
        !String::from_utf8_lossy(&said).contains(secret),
        "the ID is echoed"
    );

    let sites = directory.join("more-sites.csv");
    fs::write(
        &sites,
        "addr,code,latitude,longitude,name,type\n\
         1 Test Road,T-1,37.5,127.0,First,01\n\
         2 Test Road,T-2,not a number,127.0,Second,01\n\
         3 Test Road,T-3,,,Third,03\n",
    )?;
    let imported = cli.run(2, &["admin", "sites", "import", &sites.to_string_lossy()])?;
    let left_out = imported["left_out"].as_array().context("rows left out")?;
    ensure!(imported["added"] == 2 && left_out.len() == 1, "{imported}");
    ensure!(left_out[0]["line"] == 3, "{imported}");
    Ok(())
}

/// A load with a history: the counts must agree, every check must pass, and the sold goods are replaced.
fn play_a_load(cli: &Cli, history: &Path) -> anyhow::Result<()> {
    let load = "load --clients=8 --count=2000 --citizens=500 --checks=0.2 --verify --history";
    let received =
        || anyhow::Ok(cli.run(0, &["stock", "show"])?["products"][0]["received"].clone());
    let before = received()?;
    let load = cli.ok(&format!("{load} {}", history.display()))?;
    ensure!(load["verify"]["agrees"] == true, "{load}");
    let report = judge_file(history)?;
    println!("{report}");
    // Few people, who buy until they are denied.
    ensure!(report.grants > 0 && report.denials > 0, "{report}");
    ensure!(load["sales"]["granted"] == report.grants, "{load}");
    let goods = received()?.as_u64().zip(before.as_u64());
    let goods = goods.map(|(after, before)| after - before);
    ensure!(
        load["sales"]["units"].as_u64() == goods,
        "{goods:?}: {load}"
    );
    Ok(())
}

/// A second demo in the same directory, or on the same ports, fails with one sentence.
fn second_demo_fails(directory: &Path, elsewhere: &Path, port_base: u16) -> anyhow::Result<()> {
    for (directory, port_base) in [(directory, port_base), (elsewhere, port_base)] {
        let output = Demo::command(directory, port_base).output()?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.code() == Some(2), "{}: {said}", output.status);
        ensure!(said.trim_end().lines().count() == 1, "one sentence: {said}");
    }
    Ok(())
}

#[test]
fn a_demo_answers_in_json_and_continues_with_its_data() -> anyhow::Result<()> {
    let (env, _turn) = (Env::system(), take_turn()?);
    let place = tempfile::tempdir()?;
    let directory = place.path().join("demo");
    let port_base = free_port_base(&env)?;
    let demo = Demo::start(&directory, port_base)?;
    let context = directory.join("context.toml");
    let cli = Cli::new(Path::new(PROGRAM), &context);

    let (citizen, request) = (citizens::number(100), new_request_id(&env).to_string());
    sell_repeat_deny(&cli, &citizen, &request)?;
    second_demo_fails(&directory, &place.path().join("other"), port_base)?;
    wrong_usage(&cli, place.path())?;
    let history = place.path().join("history.jsonl");
    if let Err(error) = play_a_load(&cli, &history) {
        let kept = place.keep();
        return Err(error.context(format!("the files are kept in {}", kept.display())));
    }
    let restarted = kill_a_leader_and_sell_on(&cli, &demo, &directory)?;
    stop_the_gateway_and_sell_on_paper(&cli, &demo, &directory, &citizen)?;
    // The next demo needs its port.
    drop(restarted);
    demo.end()?;

    // A second start continues with the same data.
    let demo = Demo::start(&directory, port_base)?;
    let history = cli.run(0, &["history", &citizen])?;
    // The sale and the slip.
    ensure!(rows(&history["purchases"]).count() == 2, "{history}");
    let void = cli.run(0, &["void", &citizen, "--sale", &request])?;
    ensure!(void["voided"] == true && void["quantity"] == 2, "{void}");
    // The paper sale still counts.
    let denied = cli.run(3, &["sell", &citizen, "--qty", "1"])?;
    denied.has(json!({"verdict/reason": "DENIAL_REASON_OVER_LIMIT"}))?;
    cli.run(0, &["admin", "verify"])?;
    // The demo goes on with nodes that it has not started.
    let _restarted = restart_every_node(&cli, &demo, &directory)?;
    demo.end()
}
