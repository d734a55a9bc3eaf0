//! The report, for people and for programs.

use std::{fmt::Write as _, fs, path::Path};

use serde::{Serialize, Serializer};

use crate::{
    System,
    chart::{Line, Panel, Scale, thousands, to_svg},
    generator::Round,
    machine::Machine,
    median::median,
    sale::{Kind, Load},
    targets,
    usage::Role,
};

/// All measurements.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) date: String,
    pub(crate) machine: Machine,
    pub(crate) versions: Vec<String>,
    pub(crate) seconds: u64,
    pub(crate) rounds: u16,
    /// Of the load with fuel.
    pub(crate) vehicles: u32,
    pub(crate) rows: Vec<Row>,
    /// Paper sales that one terminal uploads to Quorate, by round.
    pub(crate) slips_per_second: Vec<f64>,
    /// Measurements that are missing from the medians.
    pub(crate) failures: Vec<String>,
}

/// One load on one system.
#[derive(Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) system: System,
    #[serde(serialize_with = "name")]
    pub(crate) load: Load,
    pub(crate) rounds: Vec<Round>,
}

fn name<S: Serializer>(load: &Load, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&load.name())
}

impl Row {
    pub(crate) const fn new(system: System, load: Load) -> Self {
        Self {
            system,
            load,
            rounds: Vec::new(),
        }
    }

    pub(crate) fn median(&self, value: impl Fn(&Round) -> f64) -> f64 {
        median(self.rounds.iter().map(value))
    }

    pub(crate) fn p99_ms(&self) -> f64 {
        self.median(|round| round.p99_ms)
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.median(|round| round.per_second)
    }

    /// For one call.
    pub(crate) fn processor_us(&self, role: Role) -> f64 {
        self.median(|round| round.usage_of(role).processor_us)
    }

    /// Of all servers, for one call.
    pub(crate) fn switches(&self) -> f64 {
        self.median(|round| {
            round.usage_of(Role::Front).switches + round.usage_of(Role::Store).switches
        })
    }
}

impl Report {
    /// `None` if it was not measured.
    pub(crate) fn row(&self, system: System, load: Load) -> Option<&Row> {
        let mut rows = self.rows.iter();
        rows.find(|row| row.system == system && row.load == load && !row.rounds.is_empty())
    }

    pub(crate) fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Comparison with other systems\n\n\
             May this citizen buy one more this week? If so, record it, synced in two copies before the answer. \
             Written by `make bench-peers`; `docs/internals/benchmarks.md` describes how each system is set up.\n\n\
             {}. Servers and load generator share the cores. {}. Medians of {} × {} s.\n\n",
            self.machine.text(),
            self.versions.join(", "),
            self.rounds,
            self.seconds,
        );
        text += &format!(
            "## Targets\n\n{}\n## Measurements\n\n",
            targets::table(self)
        );
        text += &self.measurements();
        text += &self.notes();
        if !self.slips_per_second.is_empty() {
            let per_second = median(self.slips_per_second.clone());
            let per_second = thousands(per_second.round() as u64);
            let _ = writeln!(
                text,
                "\nOne terminal uploads {per_second} paper sales per second to Quorate."
            );
        }
        for failure in &self.failures {
            let _ = writeln!(text, "\nFailed: {failure}");
        }
        text
    }

    fn measurements(&self) -> String {
        let mut text = String::from(
            "The last four columns are for one call: the processor time of the client, of the gateway or the front, and of the nodes or \
             the database; and the thread switches of all servers.\n\n\
             | load | system | per second | p50 ms | p99 ms | Quorate / system | client µs | front µs | store µs | switches |\n\
             |---|---|---:|---:|---:|---:|---:|---:|---:|---:|\n",
        );
        let timed = self.rows.iter().filter(|row| row.load != Load::COUNTED);
        for row in timed.filter(|row| !row.rounds.is_empty()) {
            let quorate = self.row(System::Quorate, row.load);
            let ratio = match quorate {
                Some(quorate) if row.system != System::Quorate => {
                    format!("{:.2}", quorate.per_second() / row.per_second())
                }
                _ => String::new(),
            };
            let _ = writeln!(
                text,
                "| {} | {} | {} | {:.1} | {:.1} | {ratio} | {:.0} | {:.0} | {:.0} | {:.1} |",
                row.load.name(),
                row.system.name(),
                thousands(row.per_second().round() as u64),
                row.median(|round| round.p50_ms),
                row.p99_ms(),
                row.processor_us(Role::Client),
                row.processor_us(Role::Front),
                row.processor_us(Role::Store),
                row.switches(),
            );
        }
        text
    }

    /// What the table has no column for.
    fn notes(&self) -> String {
        let mut text = String::new();
        let zones = [System::Quorate, System::PostgresFront].map(|it| self.row(it, Load::ZONES));
        if let [Some(own), Some(other)] = zones {
            let [own, other] = [own, other].map(|row| row.processor_us(Role::Proxy));
            let _ = writeln!(
                text,
                "\nThe proxies between zones share the cores. For one sale, they take {own:.0} µs with Quorate and {other:.0} µs with PostgreSQL."
            );
        }
        if self.row(System::Quorate, Load::FUEL).is_some() {
            let vehicles = thousands(self.vehicles.into());
            let _ = writeln!(text, "\nThe fuel is sold to {vehicles} vehicles, in turn.");
        }
        if let Some(counted) = self.row(System::Quorate, Load::COUNTED) {
            let clients = Load::COUNTED.clients;
            let _ = writeln!(
                text,
                "\n| one sale, {clients} clients | allocations | KiB copied |\n|---|---:|---:|"
            );
            for (role, name) in [(Role::Front, "the gateway"), (Role::Store, "three nodes")] {
                let allocations = counted.median(|round| round.usage_of(role).allocations);
                let kib = counted.median(|round| round.usage_of(role).moved_bytes / 1024.0);
                let _ = writeln!(text, "| {name} | {allocations:.0} | {kib:.0} |");
            }
        }
        text
    }

    /// One line for each system, over the number of clients that sell.
    fn lines(&self, value: impl Fn(&Round) -> f64) -> Vec<Line> {
        let line = |system: System| {
            let mut rows: Vec<&Row> = self.rows.iter().collect();
            rows.retain(|row| {
                row.system == system && row.load.kind == Kind::Sales && !row.rounds.is_empty()
            });
            let point = |row: &&Row| (row.load.clients as f64, row.median(&value));
            Line {
                name: system.name().to_owned(),
                points: rows.iter().map(point).collect(),
            }
        };
        System::ALL.map(line).into()
    }

    /// Writes `peers.md`, `peers.json` and the charts.
    pub(crate) fn write(&self, directory: &Path) -> anyhow::Result<()> {
        fs::create_dir_all(directory)?;
        let chart = |title, lines| {
            let x_title = "clients (2,000: with a connection each)";
            to_svg(&[Panel {
                title,
                x_title,
                scale: Scale::Logarithmic,
                lines,
                marks: &[],
            }])
        };
        let throughput = chart("Sales per second", self.lines(|round| round.per_second));
        let latency = chart(
            "Median latency of a sale, ms",
            self.lines(|round| round.p50_ms),
        );
        let charts = "\n![Sales per second, by clients](peers-throughput.svg)\n\n\
                      ![Median latency of a sale, by clients](peers-latency.svg)\n";
        fs::write(directory.join("peers-throughput.svg"), throughput)?;
        fs::write(directory.join("peers-latency.svg"), latency)?;
        crate::results::write_page(&directory.join("peers.md"), &(self.to_markdown() + charts))?;
        let json = serde_json::to_string_pretty(self)?;
        fs::write(directory.join("peers.json"), json + "\n")?;
        println!("written to {}", directory.display());
        Ok(())
    }
}
