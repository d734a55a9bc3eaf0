//! How soon a revoked device is locked out.
//!
//! An operator revokes a device at one gateway, while the device calls another gateway. The time counts from the operator's answer to
//! the first refusal.

use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::Args;
use quorate_client::{AdminClient, DeviceKey, ReadError, Terminal, TerminalIdentity};
use quorate_driver::Latencies;
use quorate_harness::cluster::{Cluster, ClusterOptions};
use quorate_meter::{figures, report::Report};
use quorate_proto::{admin::RevokeDeviceRequest, ids::DeviceId, status::ErrorReason};

use crate::bench::{CALL_TIME_MAX, on_cluster};

const CALL_INTERVAL: Duration = Duration::from_millis(10);
/// A device that can call for this long fails the run.
const WAIT_MAX: Duration = Duration::from_secs(120);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Devices that are revoked, one after the other
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    devices: u32,
}

pub(crate) async fn run(
    &Options { devices }: &Options,
    cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    on_cluster(cluster.gateways(2), async |cluster| {
        let mut times = Latencies::default();
        for number in 0..devices {
            times.add(time_to_lock_out(cluster, number).await?);
        }
        report.add(figures! { devices, median_ms: times.ms_at(0.5), longest_ms: times.ms_at(1.0) });
        report
            .targets
            .at_most("the longest lockout, ms", 5000.0, times.ms_at(1.0));
        Ok(())
    })
    .await
}

/// Enrols a new device, and revokes it.
async fn time_to_lock_out(cluster: &Cluster, number: u32) -> Result<Duration> {
    let (env, operator) = (&cluster.env, cluster.operator()?);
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
    cluster
        .founder_as(cluster.operator()?)
        .enrol(&identity)
        .await?;
    let terminal = Terminal::new(cluster.connection(1)?, identity);
    terminal.stock(CALL_TIME_MAX).await?;

    operator
        .change(revocation, AdminClient::revoke_device, CALL_TIME_MAX)
        .await?;
    let revoked_at = env.monotonic();
    let refused = async {
        loop {
            match terminal.stock(CALL_TIME_MAX).await {
                Ok(_) => env.sleep(CALL_INTERVAL).await,
                Err(ReadError::Rejected(why)) if why.reason == Some(ErrorReason::DeviceRevoked) => {
                    return Ok(env.monotonic() - revoked_at);
                }
                Err(error) => return Err(error.into()),
            }
        }
    };
    env.timeout(WAIT_MAX, refused)
        .await
        .context("the device is not locked out")?
}
