//! Measures what connected terminals cost a gateway: `make bench`.
//!
//! Each terminal has a TLS connection of its own, over which it asks for one check. Then it is idle for longer than the
//! time after which the gateway pings it. Afterwards all connections are closed and opened again, this time by resuming
//! their TLS sessions. Measured are the memory of an idle connection, and the CPU time of the gateway for each
//! connection with its check. The report is printed and written to `dist/results/` as Markdown and JSON.

mod output;

use std::time::Duration;

use anyhow::Context as _;
use clap::Parser;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Connection, ConnectionOptions, SaleRequest, Terminal};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, program_id},
    machine, with_cluster,
};
use quorate_link::{Role, TlsClient};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::Serialize;

/// Connections that are opened at the same time.
const OPENED_AT_ONCE: usize = 64;
/// For one check, with its connection.
const CALL_TIME_MAX: Duration = Duration::from_secs(20);

// Targets.
const KIB_PER_CONNECTION_MAX: f64 = 40.0;

/// Measure idle terminals.
#[derive(Parser, Debug)]
struct Options {
    /// Number of terminals
    #[arg(long, default_value_t = 8_000)]
    terminals: usize,

    /// Seconds for which they are idle; the gateway pings them after 30
    #[arg(long, default_value_t = 35)]
    idle_seconds: u64,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    terminals: usize,
    /// Of the gateway, for each connection.
    kib_per_connection: f64,
    /// CPU time of the gateway for a new connection and one check, microseconds.
    new_connection_us: f64,
    /// The same, if the TLS session is resumed.
    resumed_connection_us: f64,
    /// The same, over a connection that exists.
    check_us: f64,
}

fn main() {
    let options = Options::parse();
    raise_open_files();
    with_cluster(
        ClusterOptions::new(&options.output.program),
        async |cluster| {
            let report = measure(cluster, &options).await?;
            options
                .output
                .write("terminals", &report.to_markdown(), &report)
        },
    );
}

/// Each terminal is an open file here, too.
fn raise_open_files() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: maximum,
        maximum,
    };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        println!("cannot raise the limit of open files: {error}");
    }
}

/// A gateway, and the terminals that use it.
struct Testbed<'c> {
    cluster: &'c Cluster,
    /// All terminals share its session.
    terminal: Terminal,
    gateway: u32,
}

impl Testbed<'_> {
    /// Opens a connection for each client, with one check over each. Returns the connections, and the CPU time of the
    /// gateway, in microseconds for each.
    async fn connect(&self, clients: &[TlsClient]) -> anyhow::Result<(Vec<Terminal>, f64)> {
        let addresses = self.cluster.gateway_addresses();
        let options = ConnectionOptions::default();
        let terminals = clients.iter().map(|tls| {
            let env = self.cluster.env.clone();
            let connection = Connection::open(&addresses, tls, options, env)?;
            Ok(self.terminal.over(connection))
        });
        let terminals = terminals.collect::<anyhow::Result<Vec<_>>>()?;
        let time_us = self.check(&terminals).await?;
        Ok((terminals, time_us))
    }

    /// One check over each connection. Returns the CPU time of the gateway, in microseconds for each.
    async fn check(&self, terminals: &[Terminal]) -> anyhow::Result<f64> {
        let sale = SaleRequest::new(citizens::national_id(1), program_id(), 1);
        let before = machine::cpu_time(self.gateway)?;
        stream::iter(terminals)
            .map(|terminal| terminal.check(&sale, CALL_TIME_MAX))
            .buffer_unordered(OPENED_AT_ONCE)
            .try_for_each(|_verdict| async { Ok(()) })
            .await?;
        let spent = machine::cpu_time(self.gateway)? - before;
        Ok(spent.as_secs_f64() * 1e6 / terminals.len() as f64)
    }
}

async fn measure(cluster: &Cluster, options: &Options) -> anyhow::Result<Report> {
    let gateway = cluster.gateways[0]
        .pid()
        .context("the gateway does not run")?;
    let testbed = Testbed {
        cluster,
        terminal: cluster.terminal(0)?,
        gateway,
    };
    let ca_pem = cluster.material(&Role::operator("bench"))?.ca_pem;
    let clients = |count| {
        let clients = (0..count).map(|_| TlsClient::anonymous(&ca_pem, &cluster.env));
        clients.collect::<Result<Vec<_>, _>>()
    };

    // Afterwards the gateway has what it needs for any number of terminals.
    let (_first, _) = testbed.connect(&clients(options.terminals / 10)?).await?;
    let memory_before = machine::resident_bytes(gateway)?;
    let clients = clients(options.terminals)?;
    let (terminals, new_connection_us) = testbed.connect(&clients).await?;
    println!("{} terminals are connected", terminals.len());
    let idle = Duration::from_secs(options.idle_seconds);
    cluster.env.sleep(idle).await;
    let memory = machine::resident_bytes(gateway)?.saturating_sub(memory_before);
    let check_us = testbed.check(&terminals).await?;

    drop(terminals);
    let (_terminals, resumed_connection_us) = testbed.connect(&clients).await?;
    Ok(Report {
        machine: machine::describe(),
        terminals: options.terminals,
        kib_per_connection: memory as f64 / 1024.0 / options.terminals as f64,
        new_connection_us,
        resumed_connection_us,
        check_us,
    })
}

impl Report {
    fn to_markdown(&self) -> String {
        let reached = match self.kib_per_connection <= KIB_PER_CONNECTION_MAX {
            true => "reached",
            false => "**missed**",
        };
        format!(
            "# Connected terminals\n\n\
             {} terminals at one gateway. {}.\n\n\
             | | measured | target | |\n|---|---|---|---|\n\
             | memory of the gateway for an idle TLS connection | {:.1} KiB | at most {KIB_PER_CONNECTION_MAX:.0} KiB | {reached} |\n\
             | CPU time of the gateway for a new connection and a check | {:.0} µs | | |\n\
             | the same, if the TLS session is resumed | {:.0} µs | | |\n\
             | a check over an open connection | {:.0} µs | | |\n",
            self.terminals,
            self.machine,
            self.kib_per_connection,
            self.new_connection_us,
            self.resumed_connection_us,
            self.check_us,
        )
    }
}
