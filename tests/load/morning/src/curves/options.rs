//! The flags of the curves.

use std::{collections::BTreeSet, env, io, path::PathBuf, time::Duration};

use anyhow::ensure;
use clap::{Args, value_parser};

use super::{
    recovery::Fault,
    results::{Binary, Setup},
    step::Timing,
};
use crate::{
    limit::{Limit, ShareOptions},
    size::Size,
    stage,
};

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// What limits the cluster, each in turn
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "nodes,disks,gateways,together"
    )]
    pub(super) limits: Vec<Limit>,

    /// Today's binary [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Also measure this binary of an earlier release
    #[arg(long, value_name = "PROGRAM")]
    released: Option<PathBuf>,

    /// Also measure this binary of `tests/faults/mutants/build.sh`, with gateways that admit every call
    #[arg(long, value_name = "PROGRAM")]
    control: Option<PathBuf>,

    /// Measure only these of the binaries
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Binary>,

    /// Run the terminals in another build of this tool, and so with its client library
    #[arg(long, value_name = "PROGRAM")]
    generator: Option<PathBuf>,

    /// The offered loads, in multiples of the capacity. Without a value: none
    #[arg(long, value_delimiter = ',', num_args = 0.., default_value = "0.5,1,2,5", value_parser = percent)]
    pub(super) multiples: Vec<u32>,

    /// Faults from which the cluster must recover, at 0.7 of its capacity
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(super) recoveries: Vec<Fault>,

    /// Runs of each measurement. The report has their medians
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(1..))]
    pub(super) runs: u8,

    /// Customers a second [default: as in the report, or else found with the first binary]
    #[arg(long, value_parser = value_parser!(u32).range(10..))]
    pub(super) capacity: Option<u32>,

    /// Search for the capacity even if the report has one, and drop the earlier results of these limits
    #[arg(long, conflicts_with = "capacity")]
    pub(super) search: bool,

    /// Customers a second with which the search begins
    #[arg(long, default_value_t = 300, value_parser = value_parser!(u32).range(10..))]
    pub(super) search_from: u32,

    /// Time at each load before it is measured
    #[arg(long, default_value_t = 15)]
    pub(super) warm_up_seconds: u32,

    /// Time for which each load is measured. A node flushes its state about every 30 s
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u32).range(2..))]
    measure_seconds: u32,

    /// Time until a killed node or gateway is started again
    #[arg(long, default_value_t = 5)]
    pub(super) down_seconds: u32,

    /// Length of the outage
    #[arg(long, default_value_t = 300)]
    pub(super) outage_seconds: u32,

    /// Time for which a recovery is watched after the restart
    #[arg(long, default_value_t = 45, value_parser = value_parser!(u32).range(10..))]
    pub(super) recovery_seconds: u32,

    /// Terminals of pharmacies
    #[arg(long, default_value_t = 800, value_parser = value_parser!(u32).range(10..=100_000))]
    pharmacy_terminals: u32,

    /// Terminals of post offices
    #[arg(long, default_value_t = 3200, value_parser = value_parser!(u32).range(10..=100_000))]
    post_office_terminals: u32,

    /// Terminals of one generator process
    #[arg(long, default_value_t = 4000, value_parser = value_parser!(u32).range(1..))]
    terminals_per_generator: u32,

    /// Save time: make no audit after the last measurement of a limit
    #[arg(long)]
    pub(super) no_audit: bool,

    /// Make no network namespace. The connections of other processes are then counted too
    #[arg(long)]
    pub(crate) shared_network: bool,

    /// Where the report is written
    #[arg(long, default_value = "dist/results")]
    pub(super) report_dir: PathBuf,

    /// Where the cluster has its files [default: the temporary directory]
    #[arg(long)]
    pub(super) data_dir: Option<PathBuf>,

    #[command(flatten)]
    shares: ShareOptions,
}

impl Options {
    pub(super) fn binaries(&self) -> anyhow::Result<Vec<(Binary, PathBuf)>> {
        let mut binaries = vec![(Binary::Today, stage::binary(self.program.as_deref())?)];
        binaries.extend(self.released.clone().map(|it| (Binary::Released, it)));
        binaries.extend(self.control.clone().map(|it| (Binary::Control, it)));
        for wanted in &self.only {
            ensure!(
                binaries.iter().any(|(it, _)| it == wanted),
                "--only {wanted} needs --{wanted}"
            );
        }
        binaries.retain(|(it, _)| self.only.is_empty() || self.only.contains(it));
        for (_, path) in &binaries {
            ensure!(path.is_file(), "{} does not exist", path.display());
        }
        Ok(binaries)
    }

    pub(super) fn generator(&self) -> io::Result<PathBuf> {
        self.generator.clone().map_or_else(env::current_exe, Ok)
    }

    /// The loads in percent of the capacity, from low to high.
    pub(super) fn percents(&self) -> BTreeSet<u32> {
        self.multiples.iter().copied().collect()
    }

    pub(super) fn setup(&self, limit: Limit) -> Setup {
        Setup {
            shares: self.shares.of(limit),
            pharmacy_terminals: self.pharmacy_terminals,
            post_office_terminals: self.post_office_terminals,
            timing: self.timing(),
        }
    }

    pub(super) fn timing(&self) -> Timing {
        Timing {
            warm_up_seconds: self.warm_up_seconds,
            measure_seconds: self.measure_seconds,
        }
    }

    /// A small country. The times of a morning do not apply.
    pub(super) fn size(&self) -> Size {
        Size {
            scale: 1.0,
            // A post office has as many terminals as at full size.
            sites: (self.post_office_terminals * 27 / 48).max(self.pharmacy_terminals),
            // Writing a history restarts the nodes, after which their leaders are uneven for half a minute.
            holders: 0,
            weeks: 0,
            early_terminals: self.pharmacy_terminals,
            late_terminals: self.post_office_terminals,
            tills_in_ten: 1,
            customer_interval: Duration::ZERO,
            public_per_second: 0,
            gateways: 2,
            terminals_per_generator: self.terminals_per_generator,
            threads: 1,
            shards: 3,
            opening: Duration::ZERO,
            calm: Duration::ZERO,
            arrival: Duration::ZERO,
            down: Duration::ZERO,
            outage: Duration::ZERO,
        }
    }
}

fn percent(multiple: &str) -> Result<u32, &'static str> {
    let multiple = multiple
        .parse::<f64>()
        .ok()
        .filter(|it| (0.1..=100.0).contains(it));
    Ok((multiple.ok_or("a multiple is from 0.1 to 100")? * 100.0).round() as u32)
}
