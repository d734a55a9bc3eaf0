//! The numbers of a morning, and the flags that choose them.

use std::{fmt, thread, time::Duration};

use anyhow::ensure;
use clap::Args;
use quorate_meter::figure::thousands;
use serde::{Deserialize, Serialize};

/// Terminals of one gateway or generator. A process may have only 20,000 files. And from 14,000 connections to one address on,
/// Linux takes long to find a free port.
const TERMINALS_PER_PROCESS: u32 = 12_000;
/// Five weeks of 2 million holders are just more than a shard takes, and it would be split during the morning.
const HOLDERS_PER_SHARD: u32 = 1_700_000;
/// The nodes, and the gateway for the public.
const OTHER_SERVERS: usize = 4;

#[derive(Args, Debug)]
#[command(next_help_heading = "Size")]
pub(crate) struct SizeOptions {
    /// Multiplies the default numbers of sites, holders, terminals and public requests
    #[arg(long, default_value_t = 1.0)]
    scale: f64,

    /// Sites, of which one in 19 is a post office [default: 27,000]
    #[arg(long)]
    sites: Option<u32>,

    /// Holders [default: 10 million]
    #[arg(long)]
    holders: Option<u32>,

    /// Earlier weeks in which each holder has bought once. A record keeps the sales of about ten
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    weeks: u8,

    /// Terminals of pharmacies, which sell from the start [default: 12,000]
    #[arg(long)]
    early_terminals: Option<u32>,

    /// Terminals of post offices, which join them [default: 48,000]
    #[arg(long)]
    late_terminals: Option<u32>,

    /// Browser tills among ten terminals. One more sends JSON, and the others use our library
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=8))]
    tills_in_ten: u32,

    /// Mean time between two customers of a terminal
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    customer_seconds: u32,

    /// Requests to the public API [default: 100]
    #[arg(long)]
    public_per_second: Option<u32>,

    /// Gateways for terminals [default: one for 12,000 terminals, and at least 2]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=64))]
    gateways: Option<u16>,

    /// Terminals of one generator process
    #[arg(long, default_value_t = TERMINALS_PER_PROCESS, value_parser = clap::value_parser!(u32).range(1..))]
    terminals_per_generator: u32,

    /// Worker threads of each server [default: its share of the cores, and at least 1]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,

    /// Data shards [default: one for 1.7 million holders, and at least 3]
    #[arg(long)]
    shards: Option<u32>,

    /// Time in which the pharmacies' terminals connect
    #[arg(long, default_value_t = 40)]
    opening_seconds: u16,

    /// Time before the first and after the last terminal of a post office connects
    #[arg(long, default_value_t = 20)]
    calm_seconds: u16,

    /// Time in which the post offices' terminals connect
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u16).range(1..))]
    arrival_seconds: u16,

    /// Time until the killed node is started again
    #[arg(long, default_value_t = 30)]
    down_seconds: u16,

    /// After the morning, stop all gateways for this long, and sell at 0.7 of the last rate until all slips are in
    #[arg(long, default_value_t = 0)]
    outage_seconds: u16,
}

/// See [`SizeOptions`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Size {
    pub(crate) scale: f64,
    pub(crate) sites: u32,
    pub(crate) holders: u32,
    pub(crate) weeks: u8,
    pub(crate) early_terminals: u32,
    pub(crate) late_terminals: u32,
    pub(crate) tills_in_ten: u32,
    pub(crate) customer_interval: Duration,
    pub(crate) public_per_second: u32,
    pub(crate) gateways: u16,
    pub(crate) terminals_per_generator: u32,
    pub(crate) threads: u16,
    pub(crate) shards: u32,
    pub(crate) opening: Duration,
    pub(crate) calm: Duration,
    pub(crate) arrival: Duration,
    pub(crate) down: Duration,
    /// Zero: there is none.
    pub(crate) outage: Duration,
}

impl SizeOptions {
    pub(crate) fn resolve(&self) -> anyhow::Result<Size> {
        ensure!(
            self.scale > 0.0 && self.scale <= 100.0,
            "--scale must be above 0 and at most 100"
        );
        let scaled = |given: Option<u32>, full: u32| {
            given.unwrap_or_else(|| (f64::from(full) * self.scale).round().max(1.0) as u32)
        };
        let seconds = |seconds: u16| Duration::from_secs(seconds.into());
        let (sites, holders) = (scaled(self.sites, 27_000), scaled(self.holders, 10_000_000));
        let early_terminals = scaled(self.early_terminals, 12_000);
        let late_terminals = scaled(self.late_terminals, 48_000);
        ensure!(sites >= 2, "a morning needs at least 2 sites");
        ensure!(
            holders.min(early_terminals).min(late_terminals) > 0,
            "a morning needs holders, and terminals of both kinds"
        );
        let gateways = (early_terminals + late_terminals).div_ceil(TERMINALS_PER_PROCESS);
        let gateways = self.gateways.unwrap_or(gateways.max(2).try_into()?);
        let cores = thread::available_parallelism()?.get();
        let cores_each = cores / (usize::from(gateways) + OTHER_SERVERS);
        Ok(Size {
            scale: self.scale,
            sites,
            holders,
            weeks: self.weeks,
            early_terminals,
            late_terminals,
            tills_in_ten: self.tills_in_ten,
            customer_interval: Duration::from_secs(self.customer_seconds.into()),
            public_per_second: scaled(self.public_per_second, 100),
            gateways,
            terminals_per_generator: self.terminals_per_generator,
            threads: self.threads.unwrap_or(cores_each.max(1).try_into()?),
            shards: (self.shards).unwrap_or(holders.div_ceil(HOLDERS_PER_SHARD).max(3)),
            opening: seconds(self.opening_seconds),
            calm: seconds(self.calm_seconds),
            arrival: seconds(self.arrival_seconds),
            down: seconds(self.down_seconds),
            outage: seconds(self.outage_seconds),
        })
    }
}

/// Times count from the start of the morning.
impl Size {
    pub(crate) const fn terminals(&self) -> u32 {
        self.early_terminals + self.late_terminals
    }

    pub(crate) const fn is_pharmacy(&self, terminal: u32) -> bool {
        terminal < self.early_terminals
    }

    /// When the first terminal of a post office connects.
    pub(crate) fn nine_o_clock(&self) -> Duration {
        self.opening + self.calm
    }

    /// When a node is killed: most terminals are there, and the others still arrive.
    pub(crate) fn kill(&self) -> Duration {
        self.nine_o_clock() + Duration::from_secs(self.arrival.as_secs() * 3 / 4)
    }

    /// From then on no customer comes.
    pub(crate) fn end(&self) -> Duration {
        self.nine_o_clock() + self.arrival + self.calm
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [sites, holders, early, late] = [
            self.sites,
            self.holders,
            self.early_terminals,
            self.late_terminals,
        ]
        .map(|it| thousands(it.into()));
        write!(
            f,
            "{sites} sites, {holders} holders, {early} terminals and {late} more within {} s, each with a customer every {} s; \
             {} % of them are tills; {} public requests a second; 3 nodes, founded with {} shards; {} gateways for terminals and one for the public; \
             worker threads of each server: {}",
            self.arrival.as_secs(),
            self.customer_interval.as_secs(),
            self.tills_in_ten * 10,
            self.public_per_second,
            self.shards,
            self.gateways,
            self.threads,
        )
    }
}
