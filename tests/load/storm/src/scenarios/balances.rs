//! Holders ask an app for their balance far more often than the cluster could answer. Pharmacies must go on selling.
//!
//! The app ignores every delay that it is given. It has a bounded number of calls under way, as any server has, so the requests
//! that the gateway does not read wait in the app.

use std::{cell::Cell, time::Duration};

use futures_util::future::join_all;
use quorate_client::Context;
use quorate_link::{ChannelOptions, Env, IntegrationRole, TlsClient, certs::GATEWAY_SERVER_NAME};
use quorate_proto::{
    status::{ErrorReason, reason_of},
    v1::{GetBalanceRequest, holders_client::HoldersClient},
};
use tonic::transport::Channel;

use super::Plan;
use crate::{
    plot::Chart,
    report::{Bar, Outcome},
    stage::{SETTLING, Stage},
};

/// What pharmacies sell, of the capacity.
const SALES: f64 = 0.5;
/// Requests for balances, of the capacity.
const BALANCES: f64 = 10.0;

const CONNECTIONS: usize = 16;
const CALLS_PER_CONNECTION: usize = 128;
/// Requests are about so many holders, in turn.
const HOLDERS: u64 = 1000;

/// An app that gets requests at a constant rate.
struct App<'e> {
    requests: Vec<GetBalanceRequest>,
    per_second: f64,
    /// By the monotonic clock.
    from: Duration,
    until: Duration,
    sent: Cell<u64>,
    answered: Cell<u64>,
    rejected: Cell<u64>,
    env: &'e Env,
}

pub(crate) async fn balances(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let pharmacies = stage.pharmacies().await?;
    let sales = [(&pharmacies, SALES * plan.capacity)];
    let alone = stage.step("alone", &sales, plan.time).await?.remove(0);

    let context = Context::read(stage.cluster.integration(IntegrationRole::Holders)?)?;
    let tls = TlsClient::new(&context.operator()?, &stage.env)?;
    let mut callers = Vec::new();
    for _ in 0..CONNECTIONS {
        let (gateway, options) = (&context.value.gateways[0], ChannelOptions::default());
        let channel = tls.connect(gateway, GATEWAY_SERVER_NAME, options).await?;
        callers.extend(vec![HoldersClient::new(channel); CALLS_PER_CONNECTION]);
    }
    let holders = &stage.people.recorder().scheme().holders;
    let request = |holder| GetBalanceRequest {
        citizen: Some(holders.id(holder).to_message()),
        program: holders.program().id().to_string(),
    };
    let (from, time) = (stage.env.monotonic(), SETTLING + plan.time);
    let app = App {
        requests: (0..HOLDERS).map(request).collect(),
        per_second: BALANCES * plan.capacity,
        from,
        until: from + time,
        sent: Cell::new(0),
        answered: Cell::new(0),
        rejected: Cell::new(0),
        env: &stage.env,
    };
    let asking = join_all(callers.into_iter().map(|client| app.ask(client)));
    let (flood, _) = tokio::join!(stage.step("with balances", &sales, plan.time), asking);
    let flood = flood?.remove(0);

    let rate = |count: &Cell<u64>| count.get() as f64 / time.as_secs_f64();
    let note = format!(
        "Of {:.0} requests a second, the gateway read {:.0}, answered {:.0} and rejected {:.0}. The others waited in the app.",
        app.per_second,
        rate(&app.sent),
        rate(&app.answered),
        rate(&app.rejected),
    );
    println!("  {note}");
    let (row, valid) = (&flood.row, flood.row.is_valid_in_seconds());
    let what = format!("sales served while holders ask at {BALANCES} times the capacity");
    let bars = vec![
        Bar::at_least(&what, 99.0, "%", row.served_percent, valid),
        Bar::at_least(
            "balances answered meanwhile",
            100.0,
            "a second",
            rate(&app.answered),
            valid,
        ),
    ];
    let mut chart = Chart::default();
    chart.line(
        "sales alone",
        &alone.seen,
        alone.measured,
        alone.measured.from,
    );
    // Drawn right after the first step.
    let origin = flood.measured.from - plan.time;
    chart.line(
        "sales during the flood",
        &flood.seen,
        flood.measured,
        origin,
    );
    Ok(Outcome {
        bars,
        rows: vec![alone.row, flood.row],
        notes: vec![note],
        chart: Some(chart),
        ..Outcome::default()
    })
}

impl App<'_> {
    /// Sends the next request that is due, again and again.
    async fn ask(&self, mut client: HoldersClient<Channel>) {
        loop {
            let (number, now) = (self.sent.get(), self.env.monotonic());
            let due = self.from + Duration::from_secs_f64(number as f64 / self.per_second);
            if now.max(due) >= self.until {
                return;
            }
            self.sent.set(number + 1);
            if due > now {
                self.env.sleep(due - now).await;
            }
            let request = self.requests[(number % HOLDERS) as usize].clone();
            let answer = client.get_balance(request).await;
            let count = match answer.as_ref().map_err(reason_of) {
                Ok(_) => &self.answered,
                Err(Some(ErrorReason::Overloaded | ErrorReason::TooManyLookups)) => &self.rejected,
                Err(_) => continue,
            };
            count.set(count.get() + 1);
        }
    }
}
