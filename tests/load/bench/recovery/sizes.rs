//! Time and peak memory of a restore, a verification and a backup, by the number of people.

use std::{fmt::Write as _, time::Duration};

use anyhow::{Context as _, ensure};
use clap::Args;
use quorate_backup_format::{Archive, Directory};
use quorate_harness::{citizens, cluster::Cluster, machine};
use quorate_proto::{admin::Site, ids::SiteCode};
use serde::Serialize;
use serde_json::Value;

use crate::{KEY, KEY_FILE, output::Output, people, run_observed, start_cluster};

/// As in Korea in 2020.
const PEOPLE_PER_SITE: u64 = 2000;
const IMPORT_TIME_MAX: Duration = Duration::from_secs(120);

/// How often the memory of a command is read. What it takes after the last reading is missed.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Numbers of people
    #[arg(long, value_delimiter = ',', default_value = "1000000,10000000")]
    people: Vec<u64>,

    /// Data shards
    #[arg(long, default_value_t = 8)]
    shards: u32,

    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    shards: u32,
    measurements: Vec<Measurement>,
}

/// One command.
#[derive(Debug, Serialize)]
struct Measurement {
    people: u64,
    command: &'static str,
    seconds: f64,
    command_bytes: u64,
    gateway: Memory,
    /// The node with the highest peak.
    node: Memory,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct Memory {
    before_bytes: u64,
    peak_bytes: u64,
}

pub(crate) async fn run(options: &Options) -> anyhow::Result<()> {
    let mut report = Report {
        machine: machine::describe(),
        shards: options.shards,
        measurements: Vec::new(),
    };
    for &people in &options.people {
        println!("writing a backup of {people} people");
        let mut old = start_cluster(&options.output.program, options.shards).await?;
        let [seed, filled, again, key] =
            ["seed", "filled", "again", KEY_FILE].map(|name| old.path(name).display().to_string());
        let sites = import_sites(&old, people.div_ceil(PEOPLE_PER_SITE).max(1)).await?;
        old.cli()
            .run(0, &["sell", &citizens::number(1), "--qty", "1"])?;
        old.cli()
            .run(0, &["admin", "backup", "create", &seed, "--key", &key])?;
        let [source, target] =
            [&seed, &filled].map(|path| Archive::new(Directory::new(path.as_ref()), &KEY));
        people::write(&source, &target, people, &sites).await?;

        let new = old.successor(options.shards).await?;
        let context = new.context().display().to_string();
        let commands: [(_, &[&str]); 3] = [
            ("restore", &[&filled, "--key", &key, "--config", &context]),
            ("admin verify", &[]),
            ("admin backup create", &[&again, "--key", &key]),
        ];
        for (command, arguments) in commands {
            let (measurement, output) = measure(&new, people, command, arguments).await?;
            println!("{command}: {:.1} s", measurement.seconds);
            if command == "admin verify" {
                let counted = output["totals"]["citizens"].to_string();
                ensure!(counted.trim_matches('"') == people.to_string(), "{output}");
            }
            report.measurements.push(measurement);
        }
    }
    options
        .output
        .write("recovery", &report.to_markdown(), &report)
}

async fn import_sites(cluster: &Cluster, count: u64) -> anyhow::Result<Vec<SiteCode>> {
    let site = |number: u64| Site {
        code: (11_000_000 + number).to_string(),
        name: format!("Pharmacy {number}"),
        address: format!("{number} Test Road"),
        site_type: "01".to_owned(),
        region: "Test".to_owned(),
        ..Site::default()
    };
    let sites: Vec<Site> = (0..count).map(site).collect();
    let operator = cluster.operator()?;
    operator
        .import_sites(&sites, IMPORT_TIME_MAX, |_| {})
        .await?;
    sites
        .iter()
        .map(|site| Ok(SiteCode::parse(&site.code)?))
        .collect()
}

/// Also returns the output of the command.
async fn measure(
    cluster: &Cluster,
    people: u64,
    command: &'static str,
    arguments: &[&str],
) -> anyhow::Result<(Measurement, Value)> {
    let gateway = cluster.gateways[0]
        .pid()
        .context("the gateway does not run")?;
    let servers = [vec![gateway], cluster.node_pids()?].concat();
    let mut before = Vec::new();
    for &pid in &servers {
        machine::forget_peak(pid)?;
        before.push(machine::resident_bytes(pid)?);
    }
    let line: Vec<&str> = command
        .split(' ')
        .chain(arguments.iter().copied())
        .collect();
    let (started, mut command_bytes) = (cluster.env.monotonic(), 0);
    let sample = |pid| {
        // It may just have ended.
        command_bytes = machine::peak_resident_bytes(pid).unwrap_or(command_bytes);
        Ok(())
    };
    let output = run_observed(cluster, &line, SAMPLE_INTERVAL, sample).await?;
    let seconds = cluster
        .env
        .monotonic()
        .saturating_sub(started)
        .as_secs_f64();
    let mut memories = Vec::new();
    for (pid, before_bytes) in servers.into_iter().zip(before) {
        memories.push(Memory {
            before_bytes,
            peak_bytes: machine::peak_resident_bytes(pid)?,
        });
    }
    let node = memories[1..].iter().max_by_key(|node| node.peak_bytes);
    let measurement = Measurement {
        people,
        command,
        seconds,
        command_bytes,
        gateway: memories[0],
        node: *node.context("there is no node")?,
    };
    Ok((measurement, output))
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Restore, verification and backup by the number of people\n\n{}. Three nodes, {} shards, one sale for each person. \
             Memory is the peak in MiB; in brackets, that before the command.\n\n\
             | people | command | seconds | the command | gateway | largest node |\n\
             |---:|---|---:|---:|---:|---:|\n",
            self.machine, self.shards
        );
        let shown = |memory: Memory| {
            format!(
                "{} ({})",
                memory.peak_bytes >> 20,
                memory.before_bytes >> 20
            )
        };
        for row in &self.measurements {
            let _ = writeln!(
                text,
                "| {} | `{}` | {:.1} | {} | {} | {} |",
                row.people,
                row.command,
                row.seconds,
                row.command_bytes >> 20,
                shown(row.gateway),
                shown(row.node)
            );
        }
        text
    }
}
