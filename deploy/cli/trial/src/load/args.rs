//! The options of `quorate load`.

use std::{num::NonZeroU64, path::PathBuf};

use clap::{Args, ValueEnum};
use quorate_common::{
    quantity::Quantity,
    sheet_args::SheetArgs,
    ui::time::{self, Span},
};
use quorate_proto::ids::ProgramId;
use quorate_workload::people::PERSONS_MAX;

/// The duration of a steady load without `--duration`.
const DURATION_DEFAULT: Span = Span::from_secs(10);

/// The arguments of `quorate load`.
#[derive(Args, Debug)]
#[command(mut_group("SheetArgs", |group| group.requires("sites")))]
pub struct LoadArgs {
    /// The kind of load
    #[arg(long, value_enum, default_value_t = Profile::Steady)]
    pub(super) profile: Profile,

    /// The program to sell [default: that of the context]
    #[arg(long, value_name = "ID")]
    pub(super) program: Option<ProgramId>,

    /// Run although the cluster does not report that it is a trial, for a test before the launch. The invented sales, deliveries
    /// and holders stay in the ledger, and a real holder with the same ID loses what is sold
    #[arg(long)]
    pub(super) invent_sales: bool,

    /// Closed loop: this many clients, each waiting for its answer before its next request
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(super) clients: u32,

    /// Open loop instead: this many arrivals a second, whether or not answers keep up; latency counts
    /// from the moment a request was due
    #[arg(long, value_name = "PER_SECOND", conflicts_with = "clients", value_parser = parse_rate)]
    pub(super) rate: Option<f64>,

    /// Connections that the clients share
    #[arg(long, value_name = "M", default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    pub(super) connections: u32,

    /// How long [default: 10s; a morning ends by itself]
    #[arg(long, value_name = "TIME", value_parser = time::parse_span)]
    pub(super) duration: Option<Span>,

    /// End after this many arrivals
    #[arg(long, value_name = "N")]
    pub(super) count: Option<NonZeroU64>,

    /// Time at the start that is counted and not measured
    #[arg(long, value_name = "TIME", value_parser = time::parse_span)]
    pub(super) warmup: Option<Span>,

    /// Share of checks, 0 to 1: among all requests, or, in a morning, sales that follow a check
    /// [default: 0; a morning: 0.25]
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub(super) checks: Option<f64>,

    /// Units of a sale or check, with decimals if the products have any. Up to 1, a smaller ration is bought whole. A morning
    /// chooses its own
    #[arg(long, value_name = "N", default_value = "1", value_parser = Quantity::parse)]
    pub(super) qty: Quantity,

    /// Size of the population; only as many as the load can reach are put into the register
    #[arg(long, value_name = "N", default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=PERSONS_MAX))]
    pub(super) citizens: u64,

    /// Index of its first person: loads of one seed with ranges that do not overlap have different people
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true, value_parser = clap::value_parser!(u64).range(..PERSONS_MAX))]
    pub(super) first_citizen: u64,

    /// Sites to import and sell at, as for `admin sites import` [default: the context's own site]
    #[arg(long, value_name = "FILE")]
    pub(super) sites: Option<PathBuf>,

    #[command(flatten)]
    pub(super) sheets: SheetArgs,

    /// Use the first N sites of the file [default: 100; a morning: all]
    #[arg(long, value_name = "N", requires = "sites", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) site_count: Option<u32>,

    /// Determines the people and their order [default: a new one, which is printed]
    #[arg(long, value_name = "N")]
    pub(super) seed: Option<u64>,

    /// Threads of the generator
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(super) threads: u16,

    /// Write every call and its answer to this file, as JSON lines for `quorate-check`, and list every person at the end
    #[arg(long, value_name = "FILE")]
    pub(super) history: Option<PathBuf>,

    /// Compare the counts with those of `admin verify`, before and after; a morning always does. There must
    /// be no other sales in between
    #[arg(long)]
    pub(super) verify: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Profile {
    /// One request per person, in turn
    Steady,
    /// A national morning: families, second attempts elsewhere, lost answers
    Morning,
}

impl LoadArgs {
    /// The time after the warm-up; `None`: the load ends by its count or by itself.
    pub(super) fn measured_time(&self) -> Option<Span> {
        let has_no_end = self.profile == Profile::Steady && self.count.is_none();
        self.duration.or(has_no_end.then_some(DURATION_DEFAULT))
    }

    /// Threads of the runtime.
    pub const fn threads(&self) -> u16 {
        self.threads
    }
}

fn parse_share(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("a share is a number from 0 to 1".to_owned()),
    }
}

fn parse_rate(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(rate) if (0.001..=1e6).contains(&rate) => Ok(rate),
        _ => Err("a rate is a number from 0.001 to 1000000".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_and_rates_have_bounds() {
        assert_eq!(parse_share("0.5"), Ok(0.5));
        assert!(parse_share("1.1").is_err() && parse_share("NaN").is_err());
        assert_eq!(parse_rate("10000"), Ok(10_000.0));
        assert!(parse_rate("0").is_err() && parse_rate("inf").is_err());
    }
}
