//! The steps of a tour that are more than one command or request.

use std::{
    fmt::Write as _,
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use anyhow::{Result, bail};
use jiff::{Timestamp, tz::TimeZone};
use quorate_link::Env;
use quorate_released::{archive, certificate::operator_without_roles};
use rustix::process::Signal;
use serde_json::Value;

use super::{
    super::{
        cluster::{Cluster, PATIENCE, STARTS_AT},
        columns,
        program::{self, Ended},
    },
    Step, Tour, command, first_line, printed,
};

/// Where the ports of the second cluster and of a demo begin, after the first port of the tour.
const SECOND_CLUSTER_PORTS: u16 = 20;
const DEMO_PORTS: u16 = 40;

const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];

impl Tour {
    pub(super) fn act(&mut self, step: &Step, action: &str) -> Result<()> {
        match action.split(' ').collect::<Vec<_>>()[..] {
            ["found", "the", "cluster"] => {
                for (arguments, line) in found(&mut self.cluster)? {
                    self.note_result(step, &arguments, &line);
                }
                let port = (self.first_port + DEMO_PORTS).to_string();
                self.cluster.variables.insert("demo".into(), port);
            }
            ["found", "a", "cluster", "in", name] => {
                let directory = self.cluster.directory.join(name);
                let first_port = self.first_port + SECOND_CLUSTER_PORTS;
                let cluster = Cluster::lay_out(&directory, name, first_port)?;
                found(self.second_cluster.insert(cluster))?;
            }
            ["stop", name] => {
                let code = self.cluster.stop(name)?;
                self.note_exit(step, code);
            }
            ["read", "the", "columns", "of", file] => {
                let text = fs::read_to_string(self.cluster.directory.join(file))?;
                columns::add_csv(&mut self.seen.columns, &step.line, &text);
            }
            ["copy", from, "to", to] => {
                let path = |name| self.cluster.directory.join(name);
                fs::create_dir_all(path(to))?;
                fs::copy(path(from), path(to).join(from))?;
            }
            ["freeze", "the", "nodes"] => self.signal_nodes(Signal::STOP)?,
            ["thaw", "the", "nodes"] => self.signal_nodes(Signal::CONT)?,
            ["write", count, "sites", "to", file] => self.write_sites(count.parse()?, file)?,
            ["lay", "out", "files", "of", "2891c27"] => self.lay_out_first_release()?,
            ["replay", "with", "a", "surplus"] => {
                let ended = self.replay()?;
                self.note_ended(step, "replay", &ended);
            }
            _ => bail!("there is no such action"),
        }
        Ok(())
    }

    fn signal_nodes(&mut self, signal: Signal) -> Result<()> {
        let mut nodes = NODES.iter();
        nodes.try_for_each(|node| self.cluster.signal(node, signal))
    }

    /// Its disks and an operator's certificate, in `first`.
    fn lay_out_first_release(&self) -> Result<()> {
        let path = |name| self.cluster.directory.join(name);
        let disks = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/released/a/stopped.tar.gz"
        );
        fs::create_dir(path("first"))?;
        archive::unpack(disks.as_ref(), &path("first"))?;
        let (ca, key) = (
            fs::read_to_string(path("ca.pem"))?,
            fs::read_to_string(path("ca.key"))?,
        );
        self.cluster
            .write("first/operator.pem", &operator_without_roles(&ca, &key)?.0)
    }

    /// Sites without coordinates, which no search finds.
    fn write_sites(&self, count: u32, file: &str) -> Result<()> {
        let mut text = String::from("addr,code,latitude,longitude,name,type\n");
        for number in 0..count {
            writeln!(text, "unknown,{},,,site {number},03", 90_000_000 + number)?;
        }
        self.cluster.write(file, &text)
    }

    /// Replays a delivery while the site's own terminal stops and resumes sales, which the record does not have. Only then
    /// does the report have a surplus. A busy machine needs a later delivery.
    fn replay(&self) -> Result<Ended> {
        let mut lead = Duration::from_secs(8);
        loop {
            let ended = self.replay_delivery_in(lead)?;
            lead *= 2;
            if !printed(&ended).is_null() || lead > PATIENCE {
                return Ok(ended);
            }
        }
    }

    fn replay_delivery_in(&self, lead: Duration) -> Result<Ended> {
        let started_ms: i64 = self.cluster.variables["started-ms"].parse()?;
        let passed = Duration::from_millis((Env::system().unix_ms() - started_ms).try_into()?);
        let due = STARTS_AT.parse::<Timestamp>()? + passed + lead;
        let due = due.to_zoned_datetime(TimeZone::get("Asia/Seoul")?);
        let head =
            "site_code,date,stock_at_previous_day,plenty_at,some_at,few_at,empty_at,break_at";
        let record = format!("{head}\n11000001,{},,,,\n", due.strftime("%F,,%T"));
        self.cluster.write("record.csv", &record)?;

        let run = |arguments| program::run(command(&self.cluster, "json", arguments));
        let has_ended = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| {
                while !has_ended.load(Ordering::Relaxed) {
                    for arguments in ["stock stop", "stock resume"] {
                        // If it fails, the report lacks its surplus.
                        let _ended = run(arguments);
                        thread::sleep(Duration::from_millis(500));
                    }
                }
            });
            let ended = run("replay record.csv --sites sites.csv --running");
            has_ended.store(true, Ordering::Relaxed);
            ended
        })
    }
}

/// Starts three nodes and a gateway. Returns their arguments and their first lines.
fn found(cluster: &mut Cluster) -> Result<Vec<(String, Value)>> {
    let nodes = NODES.map(|name| (name, format!("node --config {name}.toml --bootstrap")));
    let gateway = ("gateway", "gateway --config gateway.toml".to_owned());
    let processes = [&nodes[..], &[gateway]].concat();
    for (name, arguments) in &processes {
        cluster.start(name, command(cluster, "json", arguments))?;
    }
    let lines = processes.into_iter();
    lines
        .map(|(name, arguments)| Ok((arguments, first_line(cluster, name)?)))
        .collect()
}
