//! What a cluster reports after a run, and the population's years of birth: the lines after the records.

use quorate_proto::ids::RequestId;
use serde::{Deserialize, Serialize};

use crate::history::Purchase;

/// One line after the records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Fact {
    /// A citizen's year of birth, if a rule depends on it.
    Born {
        /// Index into the population.
        citizen: u64,
        /// Year of birth.
        year: u16,
    },
    /// A site's stock, after every sale has reached it.
    Shelf(Shelf),
    /// The cluster's counts. Only if the history has every sale of the cluster.
    Totals(Totals),
    /// The state of one replica.
    Replica(Replica),
    /// The pepper was replaced during the run, so a citizen may have moved to another shard.
    PepperReplaced {},
    /// The cluster knew this citizen before the run, so the model cannot predict the answers.
    KnownBefore {
        /// Index into the population.
        citizen: u64,
    },
}

/// The stock of a site's only product: what the site reports, and what its clients did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Shelf {
    /// Code of the site.
    pub site: String,
    /// The clients of this site. Their sales are all its sales.
    pub clients: Vec<u32>,
    /// Units that clients entered as received.
    pub expected_received: u64,
    /// Sum of the adjustments that clients entered.
    pub expected_adjusted: i64,
    /// Reported: units received.
    pub received: u64,
    /// Reported: sum of all adjustments.
    pub adjusted: i64,
    /// Reported: units sold.
    pub sold: u64,
    /// Reported: units given back.
    pub voided: u64,
    /// Reported: units on hand.
    pub on_hand: i64,
    /// Reported: every sale of the site.
    pub listed: Vec<Purchase>,
}

/// The cluster's counts since it was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Totals {
    /// Sales granted, without slips.
    pub grants: u64,
    /// Units of them.
    pub units_granted: u64,
    /// Slips recorded.
    pub slips: u64,
    /// Units of them.
    pub units_on_slips: u64,
    /// Sales and slips undone.
    pub voids: u64,
    /// Units of them.
    pub units_voided: u64,
}

/// The state of one replica at one log index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replica {
    /// The Raft group.
    pub shard: u32,
    /// The node that hosts it.
    pub node: u64,
    /// Applied index.
    pub index: u64,
    /// Digest of the state. Replicas at the same index have the same digest.
    pub digest: String,
}

impl Shelf {
    /// A listed sale.
    #[must_use]
    pub const fn sale(request: RequestId, quantity: u32, voided: bool) -> Purchase {
        Purchase {
            request,
            quantity,
            voided,
        }
    }
}
