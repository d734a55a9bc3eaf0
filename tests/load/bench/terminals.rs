//! What connected terminals cost a gateway: the memory of an idle connection, and the processor time of a connection with its check.
//!
//! Each terminal has a TLS connection of its own, over which it asks for one check. Then the terminal is idle for longer than the
//! time after which the gateway pings it. Afterwards all connections are closed and opened again, this time by resuming their TLS sessions.

use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Connection, ConnectionOptions, Terminal};
use quorate_harness::cluster::ClusterOptions;
use quorate_link::{Role, TlsClient};
use quorate_meter::{figures, machine, report::Report};

use crate::bench::{CALL_TIME_MAX, on_cluster, one_unit};

/// Connections that are opened at the same time.
const OPENED_AT_ONCE: usize = 64;

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Number of terminals
    #[arg(long, default_value_t = 8_000)]
    terminals: usize,

    /// Seconds for which they are idle; the gateway pings them after 30
    #[arg(long, default_value_t = 35)]
    idle_seconds: u64,
}

pub(crate) async fn run(
    &Options {
        terminals,
        idle_seconds,
    }: &Options,
    cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    on_cluster(cluster, async |cluster| {
        let gateway = cluster.gateways[0].pid().context("the gateway does not run")?;
        // All terminals share the session of this one.
        let (env, terminal, sale) = (&cluster.env, cluster.terminal(0)?, one_unit(1));
        let (ca_pem, addresses) = (cluster.material(&Role::operator("bench"))?.ca_pem, cluster.gateway_addresses());
        let clients = |count| (0..count).map(|_| TlsClient::anonymous(&ca_pem, env)).collect::<Result<Vec<_>, _>>();
        let connect = |clients: &[TlsClient]| {
            let open = |tls| Connection::open(&addresses, tls, ConnectionOptions::default(), env.clone());
            clients.iter().map(|tls| Ok(terminal.over(open(tls)?))).collect::<Result<Vec<_>>>()
        };
        // One check at each terminal. Returns the processor time of the gateway, in microseconds for each.
        let check = async |terminals: &[Terminal]| {
            let before = machine::cpu_time(gateway)?;
            let checks = stream::iter(terminals).map(|terminal| terminal.check(&sale, CALL_TIME_MAX));
            checks.buffer_unordered(OPENED_AT_ONCE).try_for_each(async |_verdict| Ok(())).await?;
            anyhow::Ok((machine::cpu_time(gateway)? - before).as_secs_f64() * 1e6 / terminals.len() as f64)
        };

        // Afterwards the gateway has what it needs for any number of terminals.
        let first = connect(&clients(terminals / 10)?)?;
        check(&first).await?;
        let (memory_before, clients) = (machine::resident_bytes(gateway)?, clients(terminals)?);
        let connected = connect(&clients)?;
        let new_connection_us = check(&connected).await?;
        env.sleep(Duration::from_secs(idle_seconds)).await;
        let memory = machine::resident_bytes(gateway)?.saturating_sub(memory_before);
        let check_us = check(&connected).await?;
        drop(connected);
        let resumed_connection_us = check(&connect(&clients)?).await?;

        let kib_per_connection = memory as f64 / 1024.0 / terminals as f64;
        report.add(figures! { terminals, kib_per_connection, new_connection_us, resumed_connection_us, check_us });
        report.targets.at_most("memory of the gateway for an idle connection, KiB", 40.0, kib_per_connection);
        Ok(())
    })
    .await
}
