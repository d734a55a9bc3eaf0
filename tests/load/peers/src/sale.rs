//! The operation that all systems are measured with, and what an adapter provides.

use std::path::Path;

use clap::ValueEnum;
use quorate_meter::figure::thousands;
use rand_xoshiro::{
    SplitMix64,
    rand_core::{Rng as _, SeedableRng as _},
};
use uuid::Uuid;

use crate::zones;

/// Units that a citizen may buy in a week.
pub(crate) const LIMIT: i32 = 2;

/// The week of all sales, counted from 1970.
pub(crate) const WEEK: i32 = 2_920;

/// The sites at which a load sells.
pub(crate) const SITES: u32 = 2_000;

/// Connections of a protocol that carries many calls at once.
const SHARED_CONNECTIONS: usize = 8;

/// One unit for one citizen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sale {
    pub(crate) citizen: i64,
    /// Weeks since 1970.
    pub(crate) week: i32,
    /// Chosen by the caller. A sale with the same id again is the same sale.
    pub(crate) request: Uuid,
}

impl Sale {
    /// The first sale to citizen `number`. Citizens come in random order, as hashes of their IDs do.
    pub(crate) fn first(number: u64) -> Self {
        // The first number of this generator is a permutation of its seed, so no two citizens are the same.
        let mut random = SplitMix64::seed_from_u64(number);
        Self {
            citizen: random.next_u64().cast_signed(),
            week: WEEK,
            request: Uuid::from_u64_pair(random.next_u64(), number),
        }
    }

    /// One of [`SITES`].
    pub(crate) fn site(self) -> u32 {
        (self.request.as_u64_pair().0 % u64::from(SITES)) as u32
    }

    /// Another sale to the same citizen.
    pub(crate) fn another(self, number: u64) -> Self {
        Self {
            request: Uuid::from_u64_pair(number, number),
            ..self
        }
    }
}

/// What the clients do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) clients: usize,
    pub(crate) kind: Kind,
}

/// How a load differs from sales at [`SITES`] over a few connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// It does not
    Sales,
    /// Each client has a connection of its own
    Separate,
    /// Checks instead of sales
    Checks,
    /// All sales are at one site
    OneSite,
    /// Allocations and copies are counted, which is slow
    Counted,
    /// A round trip to each server that stores sales takes 2 ms
    Zones,
    /// Fuel, for vehicles with a year of weekly sales; playing that year takes minutes
    Fuel,
}

impl Load {
    pub(crate) const ONE_SITE: Self = Self::new(512, Kind::OneSite);
    pub(crate) const COUNTED: Self = Self::new(64, Kind::Counted);
    pub(crate) const SEPARATE: Self = Self::new(2_000, Kind::Separate);
    pub(crate) const ZONES: Self = Self::new(64, Kind::Zones);
    pub(crate) const FUEL: Self = Self::new(512, Kind::Fuel);

    /// In the order of the report.
    pub(crate) const ALL: [Self; 10] = [
        Self::sales(1),
        Self::sales(8),
        Self::sales(64),
        Self::sales(512),
        Self::ONE_SITE,
        Self::COUNTED,
        Self::SEPARATE,
        Self::new(512, Kind::Checks),
        Self::ZONES,
        Self::FUEL,
    ];

    const fn new(clients: usize, kind: Kind) -> Self {
        Self { clients, kind }
    }

    pub(crate) const fn sales(clients: usize) -> Self {
        Self::new(clients, Kind::Sales)
    }

    /// Connections of a protocol that carries many calls at once.
    pub(crate) fn shared_connections(self) -> usize {
        match self.kind {
            Kind::Separate => self.clients,
            _ => self.clients.min(SHARED_CONNECTIONS),
        }
    }

    /// For people.
    pub(crate) fn name(self) -> String {
        let clients = thousands(self.clients as u64);
        match self.kind {
            Kind::Sales if self.clients == 1 => "sales, 1 client".to_owned(),
            Kind::Sales => format!("sales, {clients} clients"),
            Kind::Separate => format!("sales, {clients} clients with a connection each"),
            Kind::Checks => format!("checks, {clients} clients"),
            Kind::OneSite => format!("sales at one site, {clients} clients"),
            Kind::Counted => format!("counted sales, {clients} clients"),
            Kind::Zones => {
                let ms = zones::ROUND_TRIP.as_millis();
                format!("sales with {ms} ms between zones, {clients} clients")
            }
            Kind::Fuel => format!("fuel with a year of history, {clients} clients"),
        }
    }
}

/// A running system that this program calls itself.
pub(crate) trait Peer: Sized {
    type Connection: Calls;

    /// Whether it checks the limit at all.
    const DECIDES: bool = true;

    /// Starts an empty system with its data below `directory`.
    async fn start(directory: &Path) -> anyhow::Result<Self>;

    async fn connect(&self) -> anyhow::Result<Self::Connection>;

    /// The number of connections that the clients of a load share.
    fn connections(load: Load) -> usize;
}

/// A connection to a system. Several clients use it at the same time.
pub(crate) trait Calls: Send + Sync + 'static {
    /// May this citizen buy one more this week? If so, records it. The sale is synced on two machines before this
    /// returns. Returns whether it was granted.
    fn sell(&self, sale: Sale) -> impl Future<Output = anyhow::Result<bool>> + Send;

    /// May this citizen buy one more this week?
    fn check(&self, sale: Sale) -> impl Future<Output = anyhow::Result<bool>> + Send;
}
