//! The calls of a run, the replies to them, and facts about the cluster. `quorate-check` checks such a history, and
//! `tests/check/README.md` describes its file.
//!
//! A holder is an index into the run's population, never an ID. Times are microseconds on one monotonic clock. A client that resends
//! a request writes one record for each call: all calls with one request id are attempts of one operation.

pub mod answers;
mod decimal;
pub mod program;

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    ops::Not,
    path::Path,
};

use jiff::civil::Date;
use quorate_proto::{ids::RequestId, v1::LogPosition};
use serde::{Deserialize, Serialize};

pub use self::decimal::Decimal;
use self::program::Program;

/// The version of the format in which histories are written.
pub const FORMAT: u32 = 2;

/// Makes serde write a value as its text.
pub type AsText = serde_with::As<serde_with::DisplayFromStr>;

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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[strum(serialize_all = "snake_case")]
pub enum Call {
    /// May the holder take this?
    Check(Order),
    /// Decide and record.
    Sell {
        /// Names the sale.
        #[serde(with = "AsText")]
        request: RequestId,
        /// What is asked for.
        order: Order,
    },
    /// Upload a sale that was made on paper.
    Slip {
        /// With the id of an `or_less` sale, it settles that sale.
        #[serde(with = "AsText")]
        request: RequestId,
        /// What was handed over.
        order: Order,
        /// Unix milliseconds.
        sold_ms: i64,
    },
    /// Lower a sale to what was handed over.
    Settle {
        /// Names the settlement.
        #[serde(with = "AsText")]
        request: RequestId,
        /// The sale.
        #[serde(with = "AsText")]
        sale: RequestId,
        /// What was handed over.
        lines: Vec<Line>,
    },
    /// Undo a sale.
    Void {
        /// Names the void.
        #[serde(with = "AsText")]
        request: RequestId,
        /// The sale.
        #[serde(with = "AsText")]
        sale: RequestId,
    },
    /// Write the holder's row of a numbered import.
    Import {
        /// Names the import. Only the history has it.
        #[serde(with = "AsText")]
        request: RequestId,
        /// The new values.
        row: Row,
        /// The date of its file, Unix milliseconds.
        dated_ms: i64,
    },
    /// Undo a numbered import, as far as it concerns the holder.
    Undo {
        /// Only the history has it.
        #[serde(with = "AsText")]
        request: RequestId,
        /// The import.
        #[serde(with = "AsText")]
        import: RequestId,
    },
    /// Correct the holder's row, unless it has this date or a later one.
    Correct {
        /// Only the history has it.
        #[serde(with = "AsText")]
        request: RequestId,
        /// The new values.
        row: Row,
        /// When the operator decided it, Unix milliseconds.
        decided_ms: i64,
    },
    /// Put the holder on hold or release them, unless an order of this time or a later one has arrived.
    Hold {
        /// Only the history has it.
        #[serde(with = "AsText")]
        request: RequestId,
        /// False releases the holder.
        is_held: bool,
        /// When the operator decided it, Unix milliseconds.
        decided_ms: i64,
    },
    /// Give the holder more than the ration.
    Grant {
        /// Names the grant.
        #[serde(with = "AsText")]
        request: RequestId,
        /// What the holder may take in addition, in one more visit.
        lines: Vec<Line>,
    },
    /// Block the holder's cards.
    Block {
        /// Only the history has it.
        #[serde(with = "AsText")]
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
    #[serde(default, skip_serializing_if = "Not::not")]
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
    #[serde(default, skip_serializing_if = "Not::not")]
    pub repeated: bool,
    /// Of this answer's own entry, repeated or not. The operators' API gives none for a grant or a change of the register.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<Position>,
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
    /// Of checks and sales under a [single limit](Program::single_limit), in place of `standings`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<Box<Window>>,
    /// Of a slip, and of a void of an unknown sale, under a single limit: what the holder may still take.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remaining: Option<Decimal>,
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

/// The limit of a verdict, and what counts towards it. It is empty while the program is closed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Window {
    /// What the rule allows.
    pub limit: Decimal,
    /// The start and the exclusive end, Unix milliseconds.
    pub span_ms: Option<(i64, i64)>,
    /// The sales of that time that are not undone, in any order.
    pub sales: Vec<Listed>,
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
    /// The rule excludes sites of this type.
    SiteTypeNotAllowed,
    /// The rule does not let this person buy for the holder.
    ProxyNotAllowed,
    /// The site may not sell.
    SiteSuspended,
    /// The program does not accept this kind of ID.
    IdSchemeNotAccepted,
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
    #[serde(with = "AsText")]
    pub request: RequestId,
    /// Each product, what was granted, and what counts after any settlement.
    pub lines: Vec<(String, Decimal, Decimal)>,
    /// How much of its first line exceeded the ration.
    #[serde(default, skip_serializing_if = "Decimal::is_zero")]
    pub over_by: Decimal,
    /// A slip recorded it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub paper: bool,
    /// Whether it was undone.
    #[serde(default, skip_serializing_if = "Not::not")]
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
    /// The answers lack the flags of listed sales and the irregularities of slips, as in a file of format 1.
    Unflagged {},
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
    /// `None`: only the sales are checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub supply: Option<Supply>,
    /// Slips that were sold before this time are not in `listed`, Unix milliseconds.
    pub listed_from_ms: i64,
    /// The site's sales of the product, in any order.
    pub listed: Vec<Listed>,
}

/// The goods that have come to a site, in whole units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Supply {
    /// What clients have entered as received.
    pub expected_received: u64,
    /// The sum of the adjustments that clients have entered.
    pub expected_adjusted: i64,
    /// As the site reports it.
    pub received: u64,
    /// As the site reports it.
    pub adjusted: i64,
    /// As the site reports it, rounded down.
    pub on_hand: i64,
}

/// One sale in the list of a site or of a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listed {
    /// The request that recorded the sale.
    #[serde(with = "AsText")]
    pub request: RequestId,
    /// As settled.
    pub quantity: Decimal,
    /// Whether it was undone.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub voided: bool,
}

/// The cluster's counts since it was created, with units in the smallest steps of their products.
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

/// What a record says about its call, for statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary<'h> {
    /// Index into the run's population.
    pub holder: u64,
    /// When the call started.
    pub start_us: u64,
    /// When the reply arrived.
    pub end_us: u64,
    /// Where it was decided, if the reply says so.
    pub position: Option<Position>,
    /// Why it was not answered; `None`: it was.
    pub failure: Option<&'h str>,
    /// It was not answered, and may have been done.
    pub is_unknown: bool,
    /// The answer repeats an earlier one.
    pub is_repeated: bool,
    /// It asks for a sale.
    pub is_sale: bool,
    /// It asks for a sale, which is granted.
    pub is_grant: bool,
    /// It uploads a slip.
    pub is_slip: bool,
    /// An operator has made it, so it has also written to the audit log.
    pub is_by_operator: bool,
}

impl History {
    /// A history without calls.
    #[must_use]
    pub const fn new(program: Program) -> Self {
        Self {
            program,
            records: Vec::new(),
            facts: Vec::new(),
        }
    }

    /// A summary of each record.
    pub fn calls(&self) -> impl Iterator<Item = Summary<'_>> {
        self.records.iter().map(Record::summary)
    }

    /// Adds the records and facts of another history.
    pub fn append(&mut self, other: Self) {
        self.records.extend(other.records);
        self.facts.extend(other.facts);
    }

    /// Notes that the cluster knew a holder before the run.
    pub fn add_known_before(&mut self, holder: u64) {
        self.facts.push(Fact::KnownBefore { holder });
    }

    /// Notes that the pepper was replaced during the run.
    pub fn add_pepper_replaced(&mut self) {
        self.facts.push(Fact::PepperReplaced {});
    }

    /// Writes a file, replacing what was there.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        self.write(&mut file)?;
        file.flush()
    }

    /// Writes the text of its file.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write(&self, to: &mut impl Write) -> io::Result<()> {
        // A `json!` object would sort its keys, and people look for the format first.
        let program = serde_json::to_string(&self.program)?;
        writeln!(to, r#"{{"history":{FORMAT},"program":{program}}}"#)?;
        self.records
            .iter()
            .try_for_each(|record| record.write(to))?;
        self.write_facts(to)
    }

    /// Writes only its facts, which end a file whose records were [written one by one](Record::write).
    ///
    /// # Errors
    /// They cannot be written.
    pub fn write_facts(&self, to: &mut impl Write) -> io::Result<()> {
        self.facts.iter().try_for_each(|fact| write_line(to, fact))
    }
}

impl Record {
    /// What it says about its call.
    #[must_use]
    pub fn summary(&self) -> Summary<'_> {
        let is_sale = matches!(self.call, Call::Sell { .. });
        Summary {
            holder: self.holder,
            start_us: self.start_us,
            end_us: self.end_us,
            position: self.reply.position(),
            failure: self.reply.failure(),
            is_unknown: self.reply.is_unknown(),
            is_repeated: self.reply.answer().is_some_and(Answer::is_repeat),
            is_sale,
            is_grant: is_sale && self.reply.answer().is_some_and(Answer::granted),
            is_slip: matches!(self.call, Call::Slip { .. }),
            is_by_operator: self.site.is_none() && self.call != Call::List,
        }
    }

    /// Writes its line.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write(&self, to: &mut impl Write) -> io::Result<()> {
        write_line(to, self)
    }
}

impl Order {
    /// One line, with a typed ID and no exception.
    #[must_use]
    pub fn of(product: impl ToString, quantity: Decimal) -> Self {
        Self {
            lines: vec![(product.to_string(), quantity)],
            ..Self::default()
        }
    }
}

impl Totals {
    /// What was counted besides these counts; `None`: one of them is higher.
    #[must_use]
    pub fn without(self, part: Self) -> Option<Self> {
        Some(Self {
            grants: self.grants.checked_sub(part.grants)?,
            units_granted: self.units_granted.checked_sub(part.units_granted)?,
            slips: self.slips.checked_sub(part.slips)?,
            units_on_slips: self.units_on_slips.checked_sub(part.units_on_slips)?,
            voids: self.voids.checked_sub(part.voids)?,
            units_voided: self.units_voided.checked_sub(part.units_voided)?,
        })
    }
}

impl Listed {
    /// A sale of whole units.
    #[must_use]
    pub const fn whole(request: RequestId, units: u32, voided: bool) -> Self {
        Self {
            request,
            quantity: Decimal::whole(units),
            voided,
        }
    }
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
            Self::Import { .. }
                | Self::Undo { .. }
                | Self::Correct { .. }
                | Self::Hold { .. }
                | Self::Block { .. }
        )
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
    /// Nothing was done.
    #[must_use]
    pub fn not_done(cause: impl ToString) -> Self {
        Self::NotDone {
            cause: cause.to_string(),
        }
    }

    /// The request may or may not have been done.
    #[must_use]
    pub fn unknown(cause: impl ToString) -> Self {
        Self::Unknown {
            cause: cause.to_string(),
        }
    }

    /// Whether the request may have been done without an answer.
    #[must_use]
    pub const fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown { .. })
    }

    /// Why the call was not answered; `None`: it was.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        match self {
            Self::NotDone { cause } | Self::Unknown { cause } => Some(cause),
            Self::Answer(_) => None,
        }
    }

    /// The outcome of its answer.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        Some(self.answer()?.decision.outcome)
    }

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

impl Answer {
    /// Whether a check, a sale or a grant is granted.
    #[must_use]
    pub fn granted(&self) -> bool {
        self.decision.outcome == Outcome::Granted
    }

    /// Whether it says that its request was decided before.
    #[must_use]
    pub fn is_repeat(&self) -> bool {
        self.repeated || self.decision.outcome == Outcome::Duplicate
    }
}

impl From<Outcome> for Decision {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            lines: Vec::new(),
            standings: Vec::new(),
            window: None,
            remaining: None,
            over_by: Decimal::ZERO,
            irregularity: None,
            purchases: Vec::new(),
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

impl From<LogPosition> for Position {
    fn from(at: LogPosition) -> Self {
        (at.shard, at.term, at.log_index, at.ordinal).into()
    }
}

fn write_line(to: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *to, value)?;
    to.write_all(b"\n")
}
