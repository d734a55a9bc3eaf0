//! Measures how soon a revoked device is locked out: `make bench`.
//!
//! An operator revokes a device at one gateway, while the device calls another. The time counts from the operator's answer to the
//! first refusal.

mod output;

use std::time::Duration;

use anyhow::Context as _;
use clap::Parser;
use quorate_client::{AdminClient, DeviceKey, ReadError, StockClient, Terminal, TerminalIdentity};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    machine, with_cluster,
};
use quorate_proto::{
    admin::RevokeDeviceRequest, ids::DeviceId, status::ErrorReason, v1::GetStockRequest,
};
use serde::Serialize;

/// The guarantee.
const LOCKED_OUT_MS_MAX: u128 = 5_000;

const CALL_TIME_MAX: Duration = Duration::from_secs(20);
const CALL_INTERVAL: Duration = Duration::from_millis(10);
/// A device that can call for this long fails the run.
const WAIT_MAX: Duration = Duration::from_secs(120);

/// Measure the lockout of revoked devices.
#[derive(Parser, Debug)]
struct Options {
    /// Devices that are revoked, one after the other
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    devices: u32,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    devices: u32,
    median_ms: u128,
    longest_ms: u128,
}

fn main() {
    let options = Options::parse();
    with_cluster(
        ClusterOptions::new(&options.output.program).gateways(2),
        async |cluster| {
            let mut times = Vec::new();
            for number in 0..options.devices {
                times.push(time_to_lock_out(cluster, number).await?.as_millis());
            }
            times.sort_unstable();
            let report = Report {
                machine: machine::describe(),
                devices: options.devices,
                median_ms: times[times.len() / 2],
                longest_ms: times[times.len() - 1],
            };
            options
                .output
                .write("lockout", &report.to_markdown(), &report)
        },
    );
}

/// Enrols a new device, and revokes it.
async fn time_to_lock_out(cluster: &Cluster, number: u32) -> anyhow::Result<Duration> {
    let env = &cluster.env;
    let identity = TerminalIdentity {
        device: DeviceId::parse(&format!("stolen-{number}"))?,
        key: DeviceKey::generate(env),
        ..cluster.identity(0)
    };
    let revocation = RevokeDeviceRequest {
        site_code: identity.site.to_string(),
        device_id: identity.device.to_string(),
        reason: "stolen".to_owned(),
    };
    let operator = cluster.operator()?;
    let enroll = AdminClient::enroll_device;
    operator
        .change(identity.enrollment(), enroll, CALL_TIME_MAX)
        .await?;
    let terminal = Terminal::new(cluster.connection(1)?, identity);
    let call = || terminal.read(GetStockRequest {}, StockClient::get_stock, CALL_TIME_MAX);
    call().await?;

    operator
        .change(revocation, AdminClient::revoke_device, CALL_TIME_MAX)
        .await?;
    let revoked_at = env.monotonic();
    let refused = async {
        loop {
            match call().await {
                Ok(_) => env.sleep(CALL_INTERVAL).await,
                Err(ReadError::Rejected(why)) if why.reason == Some(ErrorReason::DeviceRevoked) => {
                    return Ok(env.monotonic() - revoked_at);
                }
                Err(error) => return Err(error.into()),
            }
        }
    };
    let refused = env.timeout(WAIT_MAX, refused).await;
    refused.context("the device is not locked out")?
}

impl Report {
    fn to_markdown(&self) -> String {
        let reached = if self.longest_ms <= LOCKED_OUT_MS_MAX {
            "reached"
        } else {
            "**missed**"
        };
        format!(
            "# Lockout of a revoked device\n\n\
             `make bench`: {} devices, each revoked at one gateway while it calls another. {}.\n\n\
             | | median | longest | target | |\n|---|--:|--:|---|---|\n\
             | from the operator's answer to the first refusal | {} ms | {} ms | at most {LOCKED_OUT_MS_MAX} ms | {reached} |\n",
            self.devices, self.machine, self.median_ms, self.longest_ms
        )
    }
}
