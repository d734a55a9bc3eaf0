//! One caller sends far more than can be served. The others must not notice.

use std::{
    cell::Cell,
    io::{BufRead as _, BufReader},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use quorate_client::Context;
use quorate_link::{ChannelOptions, IntegrationRole, TlsClient, certs::GATEWAY_SERVER_NAME};
use quorate_meter::{calls::Pace, figure::median, figures, report::Report};
use quorate_proto::{
    ids::SiteType,
    status::{ErrorReason, reason_of},
    v1::{GetBalanceRequest, holders_client::HoldersClient},
};
use serde_json::Value;

use super::{
    phase,
    stage::{PATIENT, SETTLING, Stage},
};

/// The app has a bounded number of calls under way, as any server has. So the requests that the gateway does not read wait in the app.
const APP_CONNECTIONS: usize = 16;
const APP_CALLS_PER_CONNECTION: usize = 128;
/// Its requests are about so many holders, in turn.
const APP_HOLDERS: usize = 1000;

/// The peak and the flood of one site take so many turns.
const ROUNDS: usize = 3;
const LOGIN_INTERVAL: Duration = Duration::from_millis(400);
const LOGIN_TIME_MAX: Duration = Duration::from_secs(5);

/// One site with 50 terminals has 3.5 times the capacity, and 50 sites with one terminal have half the capacity.
pub(super) async fn one_site(stage: &mut Stage, report: &mut Report) -> Result<()> {
    let large = stage
        .crowd("large", SiteType::MART, (1, 50), PATIENT)
        .await?;
    let small = stage
        .crowd("small", SiteType::MART, (50, 50), PATIENT)
        .await?;
    let loads = [
        (&large, 3.5 * stage.capacity),
        (&small, 0.5 * stage.capacity),
    ];
    let rows = stage
        .step("4 times the capacity", &loads, stage.time, report)
        .await?;
    let what = "% served at sites with one terminal, beside an overloaded site with 50";
    let is_valid = rows.iter().all(|(row, _)| row.is_valid);
    report
        .targets
        .at_least(what, 99.0, rows[1].0.served_percent)
        .valid_if(is_valid);
    Ok(())
}

/// Pharmacies sell at half the capacity, while holders ask an app for their balance at 10 times the capacity. The app ignores delays.
pub(super) async fn balances(stage: &mut Stage, report: &mut Report) -> Result<()> {
    let (pharmacies, env) = (stage.pharmacies().await?, stage.cluster.env.clone());
    let (sales, origin) = ([(&pharmacies, 0.5 * stage.capacity)], env.monotonic());
    let (alone, seen) = stage
        .step("alone", &sales, stage.time, report)
        .await?
        .remove(0);
    phase::plot("sales alone", &seen, alone.machine.window, origin, report);

    let context = Context::read(stage.cluster.integration(IntegrationRole::Holders)?)?;
    let (tls, mut clients) = (TlsClient::new(&context.operator()?, &env)?, Vec::new());
    for _ in 0..APP_CONNECTIONS {
        let connected = tls.connect(
            &context.value.gateways[0],
            GATEWAY_SERVER_NAME,
            ChannelOptions::default(),
        );
        clients.push(HoldersClient::new(connected.await?));
    }
    let holders = &stage.people.recorder.scheme().holders;
    let requests = Vec::from_iter((0..APP_HOLDERS as u64).map(|holder| GetBalanceRequest {
        citizen: Some(holders.id(holder).to_message()),
        program: holders.program().id().to_string(),
    }));
    let rejections = Cell::new(0_u32);
    let ask = async |number: u64| {
        let mut client = clients[number as usize % APP_CONNECTIONS].clone();
        let answer = client
            .get_balance(requests[number as usize % APP_HOLDERS].clone())
            .await;
        let is_rejected = matches!(
            answer.as_ref().map_err(reason_of),
            Err(Some(ErrorReason::Overloaded | ErrorReason::TooManyLookups))
        );
        rejections.update(|count| count + u32::from(is_rejected));
        Ok(answer.is_ok())
    };
    let (asked, time) = (10.0 * stage.capacity, SETTLING + stage.time);
    let pace = Pace {
        at_once: APP_CONNECTIONS * APP_CALLS_PER_CONNECTION,
        ..Pace::open(asked)
    };
    let (flood, app) = tokio::join!(
        stage.step("with balances", &sales, stage.time, report),
        pace.during(env.sleep(time), ask)
    );
    let ((flood, seen), (calls, ())) = (flood?.remove(0), app?);
    phase::plot(
        "sales during the flood",
        &seen,
        flood.machine.window,
        origin,
        report,
    );

    let counts = [
        calls.count,
        calls.count - calls.failed,
        rejections.get().into(),
    ];
    let [read, answered, rejected] = counts.map(|count| count as f64 / time.as_secs_f64());
    report.add(figures! { balances_per_second: figures! { asked, read, answered, rejected } });
    let (targets, is_valid) = (&mut report.targets, flood.is_valid_in_seconds);
    targets
        .at_least(
            "% of the sales served during the flood",
            99.0,
            flood.served_percent,
        )
        .valid_if(is_valid);
    targets
        .at_least("balances answered each second meanwhile", 100.0, answered)
        .valid_if(is_valid);
    Ok(())
}

/// One site offers 1.5 times the peak with `quorate load --rate`, which ignores retry-after delays. Meanwhile terminals of another site
/// connect from the same address, and log in.
pub(super) async fn pushback(stage: &Stage, report: &mut Report) -> Result<()> {
    let (mut peaks, mut floods, mut slowest_ms) = (Vec::new(), Vec::new(), 0.0_f64);
    for _ in 0..ROUNDS {
        let (peak, _) = load(stage, "--clients=512").await?;
        let (flood, slowest_login_ms) = load(stage, &format!("--rate={:.0}", 1.5 * peak)).await?;
        report.add_row("rounds", &figures! { peak, flood, slowest_login_ms });
        peaks.push(peak);
        floods.push(flood);
        slowest_ms = slowest_ms.max(slowest_login_ms);
    }
    report.targets.at_least(
        "goodput in the flood, % of the peak",
        80.0,
        100.0 * median(floods) / median(peaks),
    );
    report.targets.at_most(
        "slowest login of another site meanwhile, ms",
        1000.0,
        slowest_ms,
    );
    Ok(())
}

/// Returns the sales a second, and the milliseconds of the slowest login.
async fn load(stage: &Stage, pace: &str) -> Result<(f64, f64)> {
    let (cluster, env) = (&stage.cluster, &stage.cluster.env);
    let (program, time) = (stage.people.recorder.scheme().program().id(), stage.time);
    let line = format!(
        "load --log=info --citizens=100000000 --program={program} {pace} --warmup={SETTLING:?} --duration={time:?}"
    );
    let mut command = cluster.cli().command(&Vec::from_iter(line.split(' ')));
    let mut generator = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    // The load may have to enrol holders first. The pipe stays open until the load has ended.
    let mut log = BufReader::new(generator.stderr.as_mut().context("no log")?).lines();
    let has_started = log.any(|line| line.is_ok_and(|line| line.contains("the load starts")));
    ensure!(has_started, "the load did not start: {}", generator.wait()?);
    env.sleep(SETTLING).await;
    let (end, mut slowest) = (env.monotonic() + time, Duration::ZERO);
    while env.monotonic() + LOGIN_INTERVAL < end {
        let (terminal, started) = (cluster.terminal(1)?, env.monotonic());
        let logged_in = terminal.log_in(LOGIN_TIME_MAX).await;
        slowest = slowest.max(logged_in.map_or(LOGIN_TIME_MAX, |()| env.monotonic() - started));
        env.sleep(LOGIN_INTERVAL).await;
    }
    let output = generator.wait_with_output()?;
    let result: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("the load ended with {}", output.status))?;
    let sold = result["sales"]["per_second"]
        .as_f64()
        .context("the load reports no rate")?;
    Ok((sold, slowest.as_secs_f64() * 1e3))
}
