//! Sales: the request, the decision, and the record.

pub mod contract;
mod flags;
mod terms;

use std::num::NonZeroU32;

use minicbor::{Decode, Encode};

use crate::{
    closed_enum::closed_enum,
    encoding::{added, field},
    id_scheme::IdScheme,
    ids::{CitizenKey, GroundId, ProductId, ProgramId, RequestId, RuleId, SiteCode, SiteType},
    limits,
    site::Region,
    time::LocalDay,
};

pub use flags::{Excess, Flags};
pub use terms::{
    Balance, DenialDetail, LineBalance, SaleDetails, SettleRefusal, Settlement, SoldLine, Standing,
    Terms, VerdictDetails,
};

/// Product and quantity of a sale, or of one of its lines. Both are compared when a request is repeated. Here and in all
/// other units of a sale, a product with decimals is counted in its [steps](crate::quantity).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Goods {
    /// Units.
    #[n(0)]
    pub quantity: NonZeroU32,
    /// `None`: the program's first product.
    #[n(1)]
    pub product: Option<ProductId>,
}

impl From<NonZeroU32> for Goods {
    /// Units of the program's first product.
    fn from(quantity: NonZeroU32) -> Self {
        Self {
            quantity,
            product: None,
        }
    }
}

/// A requested sale: in a check, a sale or a paper slip.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SaleRequest {
    /// Whose ration it is.
    #[n(0)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(1)]
    pub program: ProgramId,
    /// The first line.
    #[n(2)]
    pub goods: Goods,
    /// Where.
    #[n(3)]
    pub site: SaleSite,
    /// What the person's ID says.
    #[n(4)]
    pub claims: Claims,
    /// Set if another person buys for this one.
    #[n(5)]
    pub proxy: Option<Proxy>,
    /// Whether the site is suspended, as far as the gateway knows.
    #[n(6)]
    pub site_suspended: bool,
    /// The scheme of the person's ID. The program must accept it.
    #[n(7)]
    pub id_scheme: IdScheme,
    /// Whether the ID has a wrong check digit. Korean numbers issued since October 2020 have none, so this only counts.
    #[n(8)]
    pub id_mismatch: bool,
    /// Set if the gateway knows that the program takes lines.
    #[n(9)]
    pub terms: Option<Box<Terms>>,
}

/// Where a sale is made: a copy of the parts of the site's profile that rules and reports need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SaleSite {
    /// Code of the site.
    #[n(0)]
    pub code: SiteCode,
    /// Pharmacy, post office, mart, …
    #[n(1)]
    pub site_type: SiteType,
    /// Province or metropolitan city.
    #[n(2)]
    pub region: Region,
}

/// What an ID says of its holder, as far as rules need it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Claims {
    /// Full year of birth; `None`: the ID does not say.
    #[n(0)]
    pub birth_year: Option<u16>,
    /// Last digit of the ID, 0 to 9; `None`: it has none.
    #[cbor(n(1), decode_with = "field::digit")]
    pub id_digit: Option<u8>,
}

/// A person who buys for another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Proxy {
    /// On what ground.
    #[n(0)]
    pub ground: GroundId,
    /// What the buyer's ID says; `None`: it was not shown.
    #[n(1)]
    pub buyer: Option<Claims>,
}

/// A span of time over which sales add up, Unix milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Window {
    /// Inclusive.
    #[n(0)]
    pub start_ms: i64,
    /// Exclusive.
    #[n(1)]
    pub end_ms: i64,
}

impl Window {
    /// Whether the instant lies inside.
    #[must_use]
    pub const fn contains(self, at_ms: i64) -> bool {
        self.start_ms <= at_ms && at_ms < self.end_ms
    }
}

/// The answer to "may this person take N more", with the state of the ration.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Verdict {
    /// Why not; `None`: granted.
    #[n(0)]
    pub denied: Option<DenialReason>,
    /// Units still available in the window, after this answer.
    #[n(1)]
    pub remaining: u32,
    /// Units that the rule allows in the window.
    #[n(2)]
    pub limit: u32,
    /// Unix milliseconds.
    #[n(3)]
    pub decided_at_ms: i64,
    /// The rule version that decided; `None` while none is in force.
    #[n(4)]
    pub rule: Option<RuleId>,
    /// The window that holds `decided_at_ms`; `None` while no rule is in force.
    #[n(5)]
    pub window: Option<Window>,
    /// The first instant at which such a sale can be granted again, Unix milliseconds. Set if nothing remains or the
    /// sale was denied, but not where waiting cannot help and asking for less can.
    #[n(6)]
    pub next_eligible_ms: Option<i64>,
    /// Sales in the last month of the window that were not undone at that time, newest first.
    #[n(7)]
    pub sales: Vec<Sale>,
    /// Set if the program takes lines. The units above are then steps of the first line's product, by its tightest limit.
    #[n(8)]
    pub details: Option<Box<VerdictDetails>>,
}

/// A recorded sale. Fields that most sales do not have come last, because they then take no space.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Sale {
    /// Identifies the sale.
    #[n(0)]
    pub request_id: RequestId,
    /// The first line, as it was granted. [`Sale::lines`] has all, as they count.
    #[n(1)]
    pub goods: Goods,
    /// Where.
    #[n(2)]
    pub site: SaleSite,
    /// When it was made, Unix milliseconds. An online sale is decided then.
    #[n(3)]
    pub sold_at_ms: i64,
    /// Its place in the order of the record, Unix milliseconds. Online: `sold_at_ms`, or a little later where several
    /// entries fall into one millisecond. Paper: when it was recorded.
    #[n(4)]
    pub recorded_at_ms: i64,
    /// How it was made.
    #[n(5)]
    pub kind: SaleKind,
    /// Units that remained in the window after it.
    #[n(6)]
    pub remaining: u32,
    /// Units that the rule allowed in the window.
    #[n(7)]
    pub limit: u32,
    /// The rule version in force when it was made; `None`: none was, and it is a slip.
    #[n(8)]
    pub rule: Option<RuleId>,
    /// Slips and exceptions only: units above what was left in the window of the sale when it was recorded.
    #[n(9)]
    pub over_by: u32,
    /// As answered, Unix milliseconds.
    #[n(10)]
    pub next_eligible_ms: Option<i64>,
    /// The ground of the proxy, if one bought it.
    #[n(11)]
    pub proxy_ground: Option<GroundId>,
    /// Slips only: why it would have been denied, other than for the quantity.
    #[n(12)]
    pub irregularity: Option<DenialReason>,
    /// Slips with more units than one sale may have only.
    #[n(13)]
    pub confirmation: Option<Confirmation>,
    /// Attempts to undo it, oldest first; at most one succeeded.
    #[cbor(n(14), skip_if = "Vec::is_empty")]
    pub void_attempts: Vec<VoidAttempt>,
    /// Slips that arrived before the time that they name only: that time, Unix milliseconds. They count as sold on arrival.
    #[n(15)]
    pub postdated_ms: Option<i64>,
    /// Set if it was copied from the person's record under an earlier pepper.
    #[n(16)]
    pub copied: Option<Copied>,
    /// Set if the program took lines.
    #[n(17)]
    pub details: Option<Box<SaleDetails>>,
    /// The day on which it counts, by the time zone rules of the moment it was recorded. `None` before cluster version 6.
    #[n(18)]
    pub day: Option<LocalDay>,
    /// Set if it has ever exceeded the ration, or is irregular. `None` before cluster version 6.
    #[n(19)]
    pub flags: Option<Box<Flags>>,
    /// Set if a wrong clock had dated it ahead: `sold_at_ms` and `day` before their correction. Its site, the feed and the daily
    /// counts keep it under those. From cluster version 7 on.
    #[n(20)]
    pub misdated: Option<Box<(i64, LocalDay)>>,
}

/// What had happened to a sale when it was copied. Sums over all records count this with the original only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Copied {
    /// It had been made.
    #[n(0)]
    Sold,
    /// It had been made and undone.
    #[n(1)]
    Voided,
}

impl Sale {
    /// The time by which a repeated slip is recognised, Unix milliseconds.
    #[must_use]
    pub fn dated_ms(&self) -> i64 {
        self.postdated_ms.unwrap_or(self.sold_at_ms)
    }

    /// The time under which its site and the feed know it, Unix milliseconds.
    #[must_use]
    pub fn reported_ms(&self) -> i64 {
        self.misdated.as_ref().map_or(self.sold_at_ms, |it| it.0)
    }

    /// Whether it is an authorisation at a pump that was neither settled nor undone.
    #[must_use]
    pub fn is_unsettled(&self) -> bool {
        let details = self.details.as_ref();
        details.is_some_and(|it| it.asked.is_some() && it.settlement.is_none())
            && self.void().is_none()
    }

    /// Units of the first line, as it was granted.
    #[must_use]
    pub fn quantity(&self) -> u32 {
        self.goods.quantity.get()
    }

    /// The attempt that undid the sale.
    #[must_use]
    pub fn void(&self) -> Option<&VoidAttempt> {
        self.void_attempts
            .iter()
            .find(|attempt| attempt.refused.is_none())
    }

    /// Whether it was recorded in the record that holds it, and not copied there.
    #[must_use]
    pub const fn was_sold_here(&self) -> bool {
        self.copied.is_none()
    }

    /// Whether it was undone in the record that holds it.
    #[must_use]
    pub fn was_voided_here(&self) -> bool {
        self.void().is_some() && self.copied != Some(Copied::Voided)
    }

    /// When the sale was undone, Unix milliseconds.
    #[must_use]
    pub fn voided_at_ms(&self) -> Option<i64> {
        self.void().map(|attempt| attempt.decided_at_ms)
    }
}

/// Whether an operator has confirmed a slip with more units than one sale may have.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Confirmation {
    /// Not yet, so it counts neither towards the ration nor against the stock.
    #[n(0)]
    Awaited,
    /// By this operator, for this reason.
    #[n(1)]
    Given(#[n(0)] Correction),
}

/// An attempt to undo a sale.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct VoidAttempt {
    /// Identifies the attempt.
    #[n(0)]
    pub request_id: RequestId,
    /// Who tried.
    #[n(1)]
    pub by: VoidBy,
    /// Units available after it, in the window of that time.
    #[n(2)]
    pub remaining: u32,
    /// Unix milliseconds.
    #[n(3)]
    pub decided_at_ms: i64,
    /// Why not; `None`: it undid the sale.
    #[n(4)]
    pub refused: Option<VoidRefusal>,
    /// As `remaining`, for each further line.
    #[cbor(n(5), with = "added", has_nil)]
    pub more_remaining: Vec<u32>,
}

/// Who undoes or settles a sale.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum VoidBy {
    /// The site that sold, on the day of the sale. A slip: also on the day on which it was recorded.
    #[n(0)]
    Site(#[n(0)] SiteCode),
    /// An administrator: a sale of any site, on any day.
    #[n(1)]
    Administrator(#[n(0)] Correction),
}

impl VoidBy {
    /// The administrator's correction.
    #[must_use]
    pub fn correction(&self) -> Option<&Correction> {
        match self {
            Self::Site(_) => None,
            Self::Administrator(correction) => Some(correction),
        }
    }
}

/// Why and by whom a sale was undone.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Correction {
    /// Identifies the dispute in the operator's records.
    #[cbor(
        n(0),
        decode_with = "field::line::<_, {limits::CASE_NUMBER_BYTES_MAX}>"
    )]
    pub case_number: String,
    /// Description.
    #[cbor(
        n(1),
        decode_with = "field::line::<_, {limits::CORRECTION_TEXT_BYTES_MAX}>"
    )]
    pub reason: String,
    /// The operator's name, from the certificate.
    #[cbor(
        n(2),
        decode_with = "field::line::<_, {limits::CORRECTION_TEXT_BYTES_MAX}>"
    )]
    pub operator: String,
}

/// How a sale was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum SaleKind {
    /// Decided and recorded in one step.
    #[n(0)]
    Online,
    /// Made without a connection and recorded later.
    #[n(1)]
    Paper,
}

impl From<SaleKind> for crate::v1::SaleKind {
    fn from(kind: SaleKind) -> Self {
        match kind {
            SaleKind::Online => Self::Online,
            SaleKind::Paper => Self::Paper,
        }
    }
}

closed_enum! {
    /// Why a sale was denied.
    DenialReason {
        /// More than the rule leaves in this window.
        OverLimit = "more than this person may still take",
        /// The rotation gives this person another day.
        NotYourDay = "not this person's day",
        /// The rule allows one visit in a window, and it was made.
        AlreadyVisited = "this person has already bought in this window",
        /// No rule is in force.
        ProgramClosed = "the program is not open",
        /// The rule does not admit this type of site.
        SiteTypeNotAllowed = "this type of site may not sell",
        /// Buying for this person is not allowed on this ground.
        ProxyNotAllowed = "buying for this person is not allowed",
        /// Above the rule's largest single sale.
        QuantityTooLarge = "more than may be sold at once",
        /// The site is suspended.
        SiteSuspended = "this site is suspended",
        /// The program does not accept IDs of this scheme.
        IdSchemeNotAccepted = "IDs of this kind are not accepted",
    }
}

closed_enum! {
    /// Why a sale was not undone.
    VoidRefusal {
        /// No such sale inside the retention time.
        SaleNotFound = "there is no such sale",
        /// Another site made the sale.
        OtherSite = "another site made the sale",
        /// The day of the sale is over. A slip: also that on which it was recorded.
        TooLate = "a sale can be undone on its own day only, and a paper sale on the day of its upload",
        /// The sale was undone before.
        AlreadyVoided = "the sale is undone already",
        /// The site has undone as many sales to this person on this day as it may.
        TooManyToday = "this site has undone too many sales to this person today: ask an operator to correct the sale",
    }
}

closed_enum! {
    /// Why a slip is not recorded.
    SlipRejection {
        /// Sold longer ago than the retention time.
        TooOld = "it was sold more than 35 days ago",
        /// Sold later than now.
        InTheFuture = "it was sold in the future: check the device's clock",
        /// Not a device of the session's site.
        ForeignDevice = "the device does not belong to this site",
        /// The signature is not the device's.
        BadSignature = "its signature is wrong",
        /// The sealed ID cannot be opened.
        UnreadableId = "the sealed ID cannot be opened",
        /// The sealed ID was opened and is not valid.
        InvalidId = "the ID is not valid",
        /// No such program.
        UnknownProgram = "there is no such program",
        /// The program has no such product.
        UnknownProduct = "the program has no such product",
        /// No units.
        InvalidQuantity = "the quantity is not valid",
        /// The request id was used for something else.
        RequestIdConflict = "its request id was used for another sale",
        /// A field is missing or cannot be read.
        Malformed = "a field is missing or cannot be read",
        /// More units than one sale may have, and an operator has rejected it.
        NotConfirmed = "it has more units than one sale may have, and an operator has rejected it",
        /// Sold earlier than the device knew it to be.
        ClockBehind = "the device's clock was behind when it was sold",
    }
}

impl SlipRejection {
    /// Whether no later upload of the slip can succeed. Only then may a terminal stop sending it: for every other
    /// reason the sale may have happened as the slip says, and an operator, a clock or another gateway can put right
    /// what prevents its recording.
    #[must_use]
    pub const fn is_final(self) -> bool {
        match self {
            // No units were sold, the sale of this request id is recorded, or the message is not a slip.
            Self::InvalidQuantity | Self::RequestIdConflict | Self::Malformed => true,
            // The cluster keeps the slip, and an operator can still confirm it.
            Self::NotConfirmed => true,
            // The clock of the terminal or of the cluster was wrong.
            Self::TooOld | Self::InTheFuture | Self::ClockBehind => false,
            // The device can be enrolled again.
            Self::ForeignDevice | Self::BadSignature => false,
            // A gateway lacks an older sealing key, or does not know the scheme of the ID yet.
            Self::UnreadableId | Self::InvalidId => false,
            // They can be added.
            Self::UnknownProgram | Self::UnknownProduct => false,
        }
    }
}
