//! One site offers more than the peak with `quorate load --rate`, which ignores retry-after delays. Meanwhile terminals of another
//! site connect from the same address, and log in.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_harness::median;
use serde_json::Value;

use super::Plan;
use crate::{
    report::{Bar, Outcome, ms},
    stage::{SETTLING, Stage},
};

/// As a multiple of the peak.
const OFFERED: f64 = 1.5;

/// The peak and the flood take turns.
const ROUNDS: usize = 3;

const LOGIN_INTERVAL: Duration = Duration::from_millis(400);
const LOGIN_TIME_MAX: Duration = Duration::from_secs(5);

pub(crate) async fn pushback(stage: &Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let (mut peaks, mut floods, mut logins) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let (peak, _) = load(stage, plan, "--clients=512").await?;
        let (flood, times) = load(stage, plan, &format!("--rate={:.0}", OFFERED * peak)).await?;
        println!("  peak {peak:.0}/s, flood {flood:.0}/s");
        peaks.push(peak);
        floods.push(flood);
        logins.extend(times);
    }
    let (peak, flood) = (median(peaks), median(floods));
    let slowest = logins.iter().max().copied().map(ms);
    let what = format!(
        "goodput while one site offers {OFFERED} x the peak and ignores delays, of the peak"
    );
    Ok(Outcome {
        bars: vec![
            Bar::at_least(&what, 80.0, "%", 100.0 * flood / peak, true),
            Bar::at_most(
                "slowest login of another site from the same address meanwhile",
                1000.0,
                "ms",
                slowest,
                true,
            ),
        ],
        notes: vec![format!(
            "Medians of {ROUNDS} rounds: {peak:.0} sales a second with 512 clients, and {flood:.0} in the flood. There were {} logins.",
            logins.len()
        )],
        ..Outcome::default()
    })
}

/// Returns the sales a second, and the time of each login.
async fn load(stage: &Stage, plan: Plan, pace: &str) -> anyhow::Result<(f64, Vec<Duration>)> {
    let (cluster, env) = (&stage.cluster, &stage.env);
    let warm_up = format!("--warmup={}s", SETTLING.as_secs());
    let duration = format!("--duration={}s", plan.time.as_secs());
    let program = format!(
        "--program={}",
        stage.people.recorder().scheme().program().id()
    );
    let arguments = [
        "load",
        "--citizens=100000000",
        &program,
        pace,
        &warm_up,
        &duration,
    ];
    let mut command = cluster.cli().command(&arguments);
    let mut generator = command
        .arg("--log=info")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    // It may have to enrol holders first. The pipe stays open until the load has ended.
    let mut log = BufReader::new(generator.stderr.as_mut().context("no log")?).lines();
    let has_started = log.any(|line| line.is_ok_and(|line| line.contains("the load starts")));
    ensure!(has_started, "the load did not start: {}", generator.wait()?);
    env.sleep(SETTLING).await;
    let (end, mut logins) = (env.monotonic() + plan.time, Vec::new());
    while env.monotonic() + LOGIN_INTERVAL < end {
        let (terminal, started) = (cluster.terminal(1)?, env.monotonic());
        let logged_in = terminal.log_in(LOGIN_TIME_MAX).await;
        logins.push(logged_in.map_or(LOGIN_TIME_MAX, |()| env.monotonic() - started));
        env.sleep(LOGIN_INTERVAL).await;
    }
    let output = generator.wait_with_output()?;
    ensure!(
        !output.stdout.is_empty(),
        "the load ended with {}",
        output.status
    );
    let report: Value = serde_json::from_slice(&output.stdout)?;
    let sold = report["sales"]["per_second"].as_f64();
    Ok((sold.context("the load reports no rate")?, logins))
}
