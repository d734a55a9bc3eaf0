//! The part of a gateway's configuration that serves terminals and operators.

use std::{net::SocketAddr, time::Duration};

use quorate_link::Reloadable;
use zeroize::Zeroizing;

use crate::limits;

/// What a gateway needs to serve terminals and operators.
pub struct TerminalsConfig {
    /// Where they connect.
    pub listen: SocketAddr,
    /// Tills in browsers; `None`: not served.
    pub tills: Option<TillsConfig>,
    /// What holders can do themselves: read their balance, and register.
    pub holders: HoldersConfig,
    /// The secrets.
    pub keys: Reloadable<RotatingKeys>,
    /// How long a session lasts: one minute to seven days.
    pub session_lifetime: Duration,
    /// People that a device may look up without selling to them, on average: 1 to 60,000,000.
    pub lookups_per_minute: u32,
    /// Paper sales that a device may record for one day, 1 to 1,000,000,000. More wait until an operator accepts them.
    pub paper_sales_per_day: u32,
    /// Whether terminals see all of other sites' sales: request ids, times, regions; and what people have left when a slip is
    /// recorded. Clerks could find out where a person shops, so only trials whose histories are checked set it.
    pub purchases_in_full: bool,
    /// The clusters that this one was restored from. Their operators are operators of this one.
    pub former_cluster_ids: Vec<String>,
}

/// What holders can do themselves: read their balance, and register.
#[derive(Clone, Debug)]
pub struct HoldersConfig {
    /// The budget of each connected system with the role `holders`, and of the page: 1 to 1,000,000.
    pub reads_per_second: u32,
    /// The budget of each connected system with the role `registration`: 1 to 1,000,000.
    pub registrations_per_second: u32,
    /// The page on which holders scan their cards; `None`: not served.
    pub page: Option<TillsConfig>,
}

impl Default for HoldersConfig {
    fn default() -> Self {
        Self {
            reads_per_second: limits::HOLDER_READS_PER_SECOND_DEFAULT,
            registrations_per_second: limits::REGISTRATIONS_PER_SECOND_DEFAULT,
            page: None,
        }
    }
}

/// The listener of a page to which browsers send IDs or cards: that of tills, or the page for cards.
#[derive(Clone, Debug)]
pub struct TillsConfig {
    /// Where the page is served.
    pub listen: SocketAddr,
}

impl TillsConfig {
    /// Whether its connections can come from other machines.
    pub fn needs_tls(&self) -> bool {
        !self.listen.ip().to_canonical().is_loopback()
    }
}

/// Keys that are the same in all gateways of a cluster, except while they are replaced. There are one to eight of each
/// kind. Except for peppers, the first is used for everything new, and all are accepted.
#[derive(Clone, PartialEq, Eq)]
pub struct RotatingKeys {
    /// Turn national IDs into keys. The cluster view says which are used; a new cluster takes the first.
    pub peppers: Vec<Zeroizing<[u8; 32]>>,
    /// Make the numbers of vouchers. With none, no voucher is issued or gets a ration, but slips with those of release 0.1.0 are recorded.
    pub voucher_keys: Vec<Zeroizing<[u8; 32]>>,
    /// Sign cards and encrypt the IDs on them. With none, no card is issued or accepted.
    pub card_keys: Vec<Zeroizing<[u8; 32]>>,
    /// Seal session tokens.
    pub token_keys: Vec<Zeroizing<[u8; 32]>>,
    /// Open national IDs that are sealed on slips.
    pub sealing_keys: Vec<Zeroizing<[u8; 32]>>,
}
