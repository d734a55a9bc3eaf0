//! What a generator and its parent exchange, as lines of JSON: first a [`Part`], then [`Command`]s. Each command is answered at once
//! with [`Notes`].

use std::time::Duration;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use crate::{country::Country, ration::Ration, schedule::Customer};

/// A customer counts as checked if the ledger has decided within this time.
pub(crate) const CHECK_TIME_MAX: Duration = Duration::from_secs(5);

/// The terminals of one generator, and their cluster.
#[derive(Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) ration: Ration,
    pub(crate) country: Country,
    pub(crate) terminals: Vec<u32>,
    pub(crate) listeners: Listeners,
    pub(crate) authority_pem: String,
    pub(crate) sealing_key: [u8; 32],
    /// The instant from which all times count, Unix milliseconds.
    pub(crate) start_ms: i64,
}

/// `host:port` of two listeners of each gateway.
#[derive(Serialize, Deserialize)]
pub(crate) struct Listeners {
    pub(crate) terminals: Vec<String>,
    pub(crate) tills: Vec<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Serve these customers when they are due. They are sorted by time, and follow those of earlier commands.
    Serve(Vec<Customer>),
    /// Make one successful call at each terminal. It is then connected and logged in, and has no retry-after delay left.
    Open,
    /// Change what happens to waiting slips.
    Slips(SlipMode),
    /// Only send the notes.
    Report,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SlipMode {
    /// Hand them in with the pauses of a real terminal.
    InRounds,
    /// Hand them in as fast as the cluster takes them.
    AtOnce,
}

/// What has happened since the previous notes.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Notes {
    pub(crate) visits: Vec<Visit>,
    pub(crate) counts: Counts,
    /// Answers that no load explains.
    pub(crate) faults: Vec<String>,
    /// Visits, logins, settlements and outboxes that are not finished now.
    pub(crate) unfinished: usize,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Counts {
    /// Attempts beyond the first of their calls.
    pub(crate) retries: u64,
    /// Slips with a final answer.
    pub(crate) slips_handed_in: u64,
    /// Connections of tills and JSON clients.
    pub(crate) web_connections: u64,
    /// Connections over slow lines, which the kernel counts twice.
    pub(crate) relayed_connections: u64,
}

/// How one customer was served.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Visit {
    pub(crate) terminal: u32,
    pub(crate) holder: u32,
    pub(crate) is_first: bool,
    pub(crate) due: Duration,
    pub(crate) left: Duration,
    /// By how much the generator was late.
    pub(crate) delay: Duration,
    /// The time at the counter, plus `delay`. It excludes the wait for earlier customers of that counter.
    pub(crate) time: Duration,
    pub(crate) end: End,
    /// What has left the site's stock, steps.
    pub(crate) handed_over: u32,
    /// The day in the program's time zone; `None`: it changed during the visit.
    pub(crate) day: Option<Date>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum End {
    Granted,
    Denied,
    /// Sold on a slip, because the ledger did not decide.
    Unanswered,
    /// Sold on a slip, with the request id of a sale that may have been recorded.
    Unknown,
    /// Sold on a slip without a call, because all terminals were busy.
    NoTerminal,
}

impl End {
    /// Whether the ledger has decided. Otherwise the customer has bought on a slip.
    pub(crate) const fn is_decided(self) -> bool {
        matches!(self, Self::Granted | Self::Denied)
    }
}

impl Visit {
    pub(crate) fn is_checked(&self) -> bool {
        self.end.is_decided() && self.time <= CHECK_TIME_MAX
    }
}

impl Counts {
    pub(crate) const fn add(&mut self, more: Self) {
        self.retries += more.retries;
        self.slips_handed_in += more.slips_handed_in;
        self.web_connections += more.web_connections;
        self.relayed_connections += more.relayed_connections;
    }
}
