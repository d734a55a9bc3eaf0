//! The calls of a run's clients and the replies to them: one record per call.
//!
//! A citizen is an index into the run's population, never an ID. Times are microseconds on one monotonic clock, from
//! the start of the run. A client that resends a request writes one record per call: all calls with one request id are
//! attempts of one operation. `tests/check/README.md` describes the file format.

pub mod answers;
pub(crate) mod read;
pub(crate) mod text;
mod write;

use quorate_proto::{
    ids::RequestId,
    outcome::SlipResult,
    sale::{DenialReason, VoidRefusal, Window},
};
use serde::{Deserialize, Serialize};

pub use self::{read::HistoryError, write::Writer};
use crate::{facts::Fact, rules::Rules};

/// The version of the format that this crate reads and writes.
pub const FORMAT: u32 = 1;

/// A run: its rules, its clients' calls, and facts about the cluster that were collected afterwards.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct History {
    /// In force during the run.
    pub rules: Rules,
    /// In any order. In a file, record `i` is in line `i + 2`.
    pub records: Vec<Record>,
    /// In any order. In a file they come last.
    pub facts: Vec<Fact>,
}

/// One call and its reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    /// The caller. Calls of one client do not overlap.
    pub client: u32,
    /// When the call started.
    pub start_us: u64,
    /// When the reply arrived; not before `start_us`.
    pub end_us: u64,
    /// Index into the run's population.
    pub citizen: u64,
    /// The request.
    pub call: Call,
    /// The reply.
    pub reply: Reply,
}

/// A request of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// May this citizen take that many?
    Check {
        /// Units asked for.
        quantity: u32,
    },
    /// Decide and record.
    Sell {
        /// Names the sale through all attempts.
        #[serde(with = "text")]
        request: RequestId,
        /// Units asked for.
        quantity: u32,
    },
    /// A site undoes a sale.
    Void {
        /// Names the void through all attempts.
        #[serde(with = "text")]
        request: RequestId,
        /// The sale to undo.
        #[serde(with = "text")]
        sale: RequestId,
    },
    /// An administrator undoes a sale, of any site and any day.
    Correct {
        /// Names the correction through all attempts.
        #[serde(with = "text")]
        request: RequestId,
        /// The sale to undo.
        #[serde(with = "text")]
        sale: RequestId,
    },
    /// Upload a sale that was made on paper.
    Slip {
        /// Names the sale through all attempts. It may be the id of an online attempt whose answer was lost.
        #[serde(with = "text")]
        request: RequestId,
        /// Units sold.
        quantity: u32,
        /// By the device's clock, Unix milliseconds.
        sold_ms: i64,
    },
    /// Which sales were made to this citizen?
    List,
}

/// The reply to a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Reply {
    /// To a check or a sale.
    Verdict(Verdict),
    /// To a void or a correction.
    Voided(VoidReply),
    /// To a slip.
    HandedIn(SlipReply),
    /// To a list.
    Listed(ListReply),
    /// The service reported that nothing was done, or the request was never sent.
    NotDone {
        /// In words.
        cause: String,
    },
    /// The request may or may not have been done.
    Unknown {
        /// In words.
        cause: String,
    },
}

/// The log position at which an answer was decided.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(from = "(u32, u64, u64, u32)", into = "(u32, u64, u64, u32)")]
pub struct Position {
    /// The Raft group.
    pub shard: u32,
    /// Of the entry; for a read, of the leader that answered.
    pub term: u64,
    /// Of the entry; for a read, the applied index.
    pub index: u64,
    /// Orders the commands of one entry; 0 for a read.
    pub ordinal: u32,
}

/// A verdict, reduced to what can be checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Verdict {
    /// Why not; `None`: granted.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "text::optional"
    )]
    pub denied: Option<DenialReason>,
    /// Units still available after this answer.
    pub remaining: u32,
    /// Units the rule allows in the window.
    pub limit: u32,
    /// `None`: no rule is in force.
    #[serde(default, with = "text::window")]
    pub window_ms: Option<Window>,
    /// The leader's clock, Unix milliseconds.
    pub decided_ms: i64,
    /// Sales in the window that are not undone. In a repeated answer: at the time of the decision.
    pub purchases: Vec<Purchase>,
    /// True if this repeats an earlier answer.
    #[serde(default, skip_serializing_if = "is_false")]
    pub repeated: bool,
    /// Of this answer's own entry, repeated or not.
    pub position: Position,
}

/// One sale in a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Purchase {
    /// The request that recorded it.
    pub request: RequestId,
    /// Units.
    pub quantity: u32,
    /// Whether it has been undone.
    pub voided: bool,
}

/// The answer to a void or a correction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VoidReply {
    /// Why not; `None`: the sale was undone.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "text::optional"
    )]
    pub refused: Option<VoidRefusal>,
    /// Units given back.
    pub quantity: u32,
    /// Units available after this answer.
    pub remaining: u32,
    /// The leader's clock, Unix milliseconds.
    pub decided_ms: i64,
    /// True if this repeats an earlier answer.
    #[serde(default, skip_serializing_if = "is_false")]
    pub repeated: bool,
    /// Of this answer's own entry, repeated or not.
    pub position: Position,
}

/// The answer to a slip. A slip that was not decided is [`Reply::NotDone`] or [`Reply::Unknown`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlipReply {
    /// Whether it was recorded.
    #[serde(with = "text")]
    pub outcome: SlipResult,
    /// Units above what was left at the time of the sale.
    pub over_by: u32,
    /// Units available after this answer.
    pub remaining: u32,
    /// Of this answer's own entry.
    pub position: Position,
}

/// The answer to a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListReply {
    /// Every sale inside the retention time.
    pub purchases: Vec<Purchase>,
    /// Where the list was read.
    pub position: Position,
}

impl History {
    /// A history without facts.
    #[must_use]
    pub fn new(rules: Rules, records: Vec<Record>) -> Self {
        Self {
            rules,
            records,
            facts: Vec::new(),
        }
    }

    /// The line of a record in the file that [`History::save`] writes, counted from 1.
    #[must_use]
    pub const fn line_of(record: usize) -> usize {
        record + 2
    }
}

impl Call {
    /// The request id, for calls that have one.
    #[must_use]
    pub const fn request(&self) -> Option<RequestId> {
        match *self {
            Self::Sell { request, .. }
            | Self::Void { request, .. }
            | Self::Correct { request, .. }
            | Self::Slip { request, .. } => Some(request),
            Self::Check { .. } | Self::List => None,
        }
    }
}

impl Verdict {
    /// Whether the sale is allowed; after a sale: whether it was recorded.
    #[must_use]
    pub const fn granted(&self) -> bool {
        self.denied.is_none()
    }
}

impl VoidReply {
    /// Whether the sale was undone.
    #[must_use]
    pub const fn voided(&self) -> bool {
        self.refused.is_none()
    }
}

impl SlipReply {
    /// Whether the sale is recorded, now or by an earlier attempt.
    #[must_use]
    pub const fn recorded(&self) -> bool {
        !matches!(
            self.outcome,
            SlipResult::Rejected(_) | SlipResult::AwaitsConfirmation
        )
    }
}

impl Reply {
    /// The position at which it was decided, if it was.
    #[must_use]
    pub const fn position(&self) -> Option<Position> {
        match self {
            Self::Verdict(verdict) => Some(verdict.position),
            Self::Voided(reply) => Some(reply.position),
            Self::HandedIn(reply) => Some(reply.position),
            Self::Listed(reply) => Some(reply.position),
            Self::NotDone { .. } | Self::Unknown { .. } => None,
        }
    }

    /// True if this repeats an earlier answer.
    #[must_use]
    pub const fn repeated(&self) -> bool {
        match self {
            Self::Verdict(verdict) => verdict.repeated,
            Self::Voided(reply) => reply.repeated,
            Self::HandedIn(reply) => matches!(reply.outcome, SlipResult::Duplicate),
            Self::Listed(_) | Self::NotDone { .. } | Self::Unknown { .. } => false,
        }
    }

    /// The sales that it lists.
    #[must_use]
    pub fn purchases(&self) -> Option<&[Purchase]> {
        match self {
            Self::Verdict(verdict) => Some(&verdict.purchases),
            Self::Listed(list) => Some(&list.purchases),
            Self::Voided(_) | Self::HandedIn(_) | Self::NotDone { .. } | Self::Unknown { .. } => {
                None
            }
        }
    }
}

impl From<(u32, u64, u64, u32)> for Position {
    fn from((shard, term, index, ordinal): (u32, u64, u64, u32)) -> Self {
        Self {
            shard,
            term,
            index,
            ordinal,
        }
    }
}

impl From<Position> for (u32, u64, u64, u32) {
    fn from(at: Position) -> Self {
        (at.shard, at.term, at.index, at.ordinal)
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
pub(crate) const fn is_false(value: &bool) -> bool {
    !*value
}
