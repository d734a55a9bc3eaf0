//! The calls of a run under an extended program, and the answers to them. `tests/check/README.md` describes the file.

use jiff::civil::Date;
use quorate_proto::ids::RequestId;
use serde::{Deserialize, Serialize};

use super::{Decimal, program::Program};
use crate::{
    checks::order::Positioned,
    facts::{Replica, Totals},
    history::{Position, is_false, text},
};

/// A run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// In force during the run.
    pub program: Program,
    /// In any order. In a file, record `i` is in line `i + 2`.
    pub records: Vec<Record>,
    /// In any order. In a file they come last.
    pub facts: Vec<Fact>,
}

/// One call and its reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    /// The caller's site; `None`: an operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<u64>,
    /// When the call started.
    pub start_us: u64,
    /// When the reply arrived; not before `start_us`.
    pub end_us: u64,
    /// Index into the run's population.
    pub holder: u64,
    /// The request.
    pub call: Call,
    /// The reply.
    pub reply: Reply,
}

/// A product and a quantity of it.
pub type Line = (String, Decimal);

/// A request. `request` names it through all attempts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// May the holder take this?
    Check(Order),
    /// Decide and record.
    Sell {
        /// Names the sale.
        #[serde(with = "text")]
        request: RequestId,
        /// What is asked for.
        order: Order,
    },
    /// Upload a sale that was made on paper.
    Slip {
        /// With the id of an `or_less` sale, it settles that sale.
        #[serde(with = "text")]
        request: RequestId,
        /// What was handed over.
        order: Order,
        /// Unix milliseconds.
        sold_ms: i64,
    },
    /// Lower a sale to what was handed over.
    Settle {
        /// Names the settlement.
        #[serde(with = "text")]
        request: RequestId,
        /// The sale.
        #[serde(with = "text")]
        sale: RequestId,
        /// What was handed over.
        lines: Vec<Line>,
    },
    /// Undo a sale.
    Void {
        /// Names the void.
        #[serde(with = "text")]
        request: RequestId,
        /// The sale.
        #[serde(with = "text")]
        sale: RequestId,
    },
    /// Set the holder's row of the register, as clients did before cluster version 6.
    Register {
        /// Only the history has it.
        #[serde(with = "text")]
        request: RequestId,
        /// The new values.
        row: Row,
        /// The date of its file, Unix milliseconds. `None`: a correction, which is later than every file of the run.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        dated_ms: Option<i64>,
    },
    /// Write the holder's row of a numbered import.
    Import {
        /// Names the import. Only the history has it.
        #[serde(with = "text")]
        request: RequestId,
        /// The new values.
        row: Row,
        /// The date of its file, Unix milliseconds.
        dated_ms: i64,
    },
    /// Undo a numbered import, as far as it concerns the holder.
    Undo {
        /// Only the history has it.
        #[serde(with = "text")]
        request: RequestId,
        /// The import.
        #[serde(with = "text")]
        import: RequestId,
    },
    /// Correct the holder's row, unless it has this date or a later one.
    Correct {
        /// Only the history has it.
        #[serde(with = "text")]
        request: RequestId,
        /// The new values.
        row: Row,
        /// When the operator decided it, Unix milliseconds.
        decided_ms: i64,
    },
    /// Put the holder on hold or release them, unless an order of this time or a later one has arrived.
    Hold {
        /// Only the history has it.
        #[serde(with = "text")]
        request: RequestId,
        /// False releases the holder.
        is_held: bool,
        /// When the operator decided it, Unix milliseconds.
        decided_ms: i64,
    },
    /// Give the holder more than the ration.
    Grant {
        /// Names the grant.
        #[serde(with = "text")]
        request: RequestId,
        /// What the holder may take in addition, in one more visit.
        lines: Vec<Line>,
    },
    /// Block the holder's cards.
    Block {
        /// Only the history has it.
        #[serde(with = "text")]
        request: RequestId,
        /// The lowest serial that stays valid.
        below_serial: u32,
    },
    /// Which sales were made to the holder?
    List,
}

/// What a check, a sale or a slip is about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Order {
    /// One or more, of different products.
    pub lines: Vec<Line>,
    /// As much of the only line as fits.
    #[serde(default, skip_serializing_if = "is_false")]
    pub or_less: bool,
    /// The ground that the clerk has stated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exception: Option<String>,
    /// The serial of the card that was shown; `None`: the ID was typed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub card: Option<u32>,
}

/// A holder's row of the register.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Row {
    /// Until the end of `until`.
    pub class: String,
    /// Of the household.
    pub members: u16,
    /// The last local day of `class`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Date>,
    /// The class after that day; `None`: "other".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub then: Option<String>,
}

/// The reply to a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Reply {
    /// A shard has decided.
    Answer(Answer),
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

/// A decision, with its time and place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Answer {
    /// What the model must decide too.
    pub decision: Decision,
    /// Unix milliseconds. Answers to checks, sales, settlements, voids and grants have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided_ms: Option<i64>,
    /// True if this repeats an earlier answer.
    #[serde(default, skip_serializing_if = "is_false")]
    pub repeated: bool,
    /// Of this answer's own entry, repeated or not. The operators' API gives none for a grant or a change of the register.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<Position>,
}

/// What a shard has decided. Fields that an answer does not have are empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Decision {
    /// In one word.
    pub outcome: Outcome,
    /// Of checks, sales, settlements, voids and grants: each product, its quantity in the answer, and what remains of it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<(String, Decimal, Decimal)>,
    /// Of checks and sales: what is left of each limit that applies, in the order of the rule.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standings: Vec<Decimal>,
    /// Of a slip: how much of its first line exceeds the ration.
    #[serde(default, skip_serializing_if = "Decimal::is_zero")]
    pub over_by: Decimal,
    /// Of a slip: why it would have been denied, other than for its quantity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub irregularity: Option<Outcome>,
    /// Of a list, in any order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purchases: Vec<Purchase>,
}

/// The result of a call, by its name in the contract. A denial with a detail is named by the detail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Outcome {
    /// A check or a sale is granted, or a grant is given.
    Granted,
    /// No rule allows sales.
    ProgramClosed,
    /// The card is blocked or missing.
    CardNotValid,
    /// The lines exceed the largest sale. Only the answer to a grant says so; for a sale it is an error.
    QuantityTooLarge,
    /// No amount of the holder's class covers a product, or the holder is on hold.
    NotEntitled,
    /// The rotation gives the holder other days.
    NotYourDay,
    /// No visit is left.
    AlreadyVisited,
    /// An amount is too small.
    OverLimit,
    /// A slip is recorded.
    Accepted,
    /// A slip is recorded, beyond the ration.
    OverQuotaRecorded,
    /// A slip was recorded before.
    Duplicate,
    /// The id of a slip belongs to another sale.
    RequestIdConflict,
    /// A slip exceeds the largest sale, and does not count.
    AwaitsConfirmation,
    /// A sale is settled.
    Settled,
    /// A sale is undone.
    Voided,
    /// There is no such sale.
    SaleNotFound,
    /// Another site made the sale.
    OtherSite,
    /// Only an operator can still change the sale, or an import can no longer be undone.
    TooLate,
    /// The sale was settled before.
    AlreadySettled,
    /// The sale was undone before.
    AlreadyVoided,
    /// A settlement has more than was granted.
    MoreThanSold,
    /// A settlement does not name the products of the sale.
    OtherProducts,
    /// The site has undone too many sales of the holder today.
    TooManyToday,
    /// The holder has as many grants as the ledger keeps.
    TooManyGrants,
    /// The register has taken a change, or sales are listed.
    Done,
}

/// A recorded sale.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Purchase {
    /// The request that recorded it.
    #[serde(with = "text")]
    pub request: RequestId,
    /// Each product, what was granted, and what counts after any settlement.
    pub lines: Vec<(String, Decimal, Decimal)>,
    /// How much of its first line exceeded the ration.
    #[serde(default, skip_serializing_if = "Decimal::is_zero")]
    pub over_by: Decimal,
    /// A slip recorded it.
    #[serde(default, skip_serializing_if = "is_false")]
    pub paper: bool,
    /// Whether it was undone.
    #[serde(default, skip_serializing_if = "is_false")]
    pub voided: bool,
}

/// One line after the records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Fact {
    /// A product's stock at a site, after every sale has reached it.
    Stock(Stock),
    /// The pepper was replaced during the run, so a holder may have moved to another shard.
    PepperReplaced {},
    /// The cluster was below version 6 for some of the run, so it has flagged sales by other rules than the model.
    EarlierVersion {},
    /// The cluster was at version 6 for some of the run, so it has also given grants that lapse before the holder's next day.
    SixthVersion {
        /// Whatever was decided later has a later version. Unix milliseconds, by the cluster's clock.
        until_ms: i64,
    },
    /// What was true of a holder before their first call.
    Enrolled(Enrolled),
    /// The cluster knew this holder before the run, so the model cannot predict the answers.
    KnownBefore {
        /// As in the records.
        holder: u64,
    },
    /// The cluster's counts, with units in steps. Only if the history has every sale of the cluster.
    Totals(Totals),
    /// The state of one replica.
    Replica(Replica),
}

/// What a holder's ID says, and their first row of the register.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Enrolled {
    /// As in the records.
    pub holder: u64,
    /// Older than every row that the run sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub row: Option<Row>,
    /// The year of birth.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub born: Option<u16>,
    /// The last digit of the ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id_digit: Option<u8>,
}

/// What a site reports of one product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stock {
    /// As in the records.
    pub site: u64,
    /// The product.
    pub product: String,
    /// What was granted, and what slips have added to that.
    pub sold: Decimal,
    /// What settlements and voids gave back.
    pub voided: Decimal,
    /// Slips that were sold before this time are not in `listed`, Unix milliseconds.
    pub listed_from_ms: i64,
    /// The site's sales of the product, in any order.
    pub listed: Vec<Listed>,
}

/// One line in a site's list of sales.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listed {
    /// The request that recorded the sale.
    #[serde(with = "text")]
    pub request: RequestId,
    /// As settled.
    pub quantity: Decimal,
    /// Whether it was undone.
    #[serde(default, skip_serializing_if = "is_false")]
    pub voided: bool,
}

impl Call {
    /// The request id; `None`: it is a read.
    #[must_use]
    pub const fn request(&self) -> Option<RequestId> {
        match *self {
            Self::Sell { request, .. }
            | Self::Slip { request, .. }
            | Self::Settle { request, .. }
            | Self::Void { request, .. }
            | Self::Register { request, .. }
            | Self::Import { request, .. }
            | Self::Undo { request, .. }
            | Self::Correct { request, .. }
            | Self::Hold { request, .. }
            | Self::Grant { request, .. }
            | Self::Block { request, .. } => Some(request),
            Self::Check(_) | Self::List => None,
        }
    }

    /// Whether it changes the register. Such a call is idempotent, and its answer does not say which attempt took effect.
    #[must_use]
    pub const fn changes_register(&self) -> bool {
        matches!(
            self,
            Self::Register { .. }
                | Self::Import { .. }
                | Self::Undo { .. }
                | Self::Correct { .. }
                | Self::Hold { .. }
                | Self::Block { .. }
        )
    }

    /// Its key in a file.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Check(_) => "check",
            Self::Sell { .. } => "sell",
            Self::Slip { .. } => "slip",
            Self::Settle { .. } => "settle",
            Self::Void { .. } => "void",
            Self::Register { .. } => "register",
            Self::Import { .. } => "import",
            Self::Undo { .. } => "undo",
            Self::Correct { .. } => "correct",
            Self::Hold { .. } => "hold",
            Self::Grant { .. } => "grant",
            Self::Block { .. } => "block",
            Self::List => "list",
        }
    }

    /// What a check, a sale or a slip is about.
    #[must_use]
    pub const fn order(&self) -> Option<&Order> {
        match self {
            Self::Check(order) | Self::Sell { order, .. } | Self::Slip { order, .. } => Some(order),
            _ => None,
        }
    }
}

impl Reply {
    /// The position at which it was decided, if it says so.
    #[must_use]
    pub fn position(&self) -> Option<Position> {
        self.answer()?.position
    }

    /// The answer, if there was one.
    #[must_use]
    pub const fn answer(&self) -> Option<&Answer> {
        match self {
            Self::Answer(answer) => Some(answer),
            Self::NotDone { .. } | Self::Unknown { .. } => None,
        }
    }
}

impl From<Outcome> for Decision {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            lines: Vec::new(),
            standings: Vec::new(),
            over_by: Decimal::ZERO,
            irregularity: None,
            purchases: Vec::new(),
        }
    }
}

impl Positioned for Record {
    fn position(&self) -> Option<Position> {
        self.reply.position()
    }

    fn request(&self) -> Option<RequestId> {
        self.call.request()
    }

    fn start_us(&self) -> u64 {
        self.start_us
    }

    fn end_us(&self) -> u64 {
        self.end_us
    }
}
