//! The records of holders and the small rows of sites, which only shards store.

use minicbor::{Decode, Encode, bytes::ByteVec};
use quorate_proto::{
    encoding::{DecodeError, added, sized_list},
    grant::Grant,
    ids::{DeviceId, GroundId, ProductId, RequestId, RuleId, SiteCode},
    register::{RegisterRow, update::SchemeTag},
    sale::{DenialReason, Goods, Sale, Terms, VerdictDetails},
    stock::StockChange,
};

use super::{earlier::EarlierRows, outside::Outside};
use crate::{
    codec::{ENTRY_BYTES, Stored, check},
    ledger::{register::mark::ImportMark, rules::usage::Usage},
    limits,
};

/// One citizen in one program. Cluster version 6 replaces `older` and `totals` by `usage` and `outside` when it first writes it.
///
/// Invariants: sales ascend by `recorded_at_ms`, denials by `decided_at_ms`; a request id occurs once inside the
/// retention time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct CitizenRecord {
    /// Granted sales and slips, in the order in which they were recorded; the last few.
    #[cbor(n(0), decode_with = "sized_list")]
    pub sales: Vec<Sale>,
    /// Denied sales, oldest first; the last few.
    #[cbor(n(1), decode_with = "sized_list")]
    pub denials: Vec<Denial>,
    /// Before cluster version 6: older sales, which have rows of their own.
    #[n(2)]
    pub older: Option<OlderSales>,
    /// Set while only a part of what the person has under the previous pepper has been copied: where the next page starts.
    #[n(3)]
    pub copying_after: Option<ByteVec>,
    /// The last few, oldest first; never empty.
    #[n(4)]
    pub early_voids: Option<Vec<EarlyVoid>>,
    /// The holder's row of the register.
    #[n(5)]
    pub row: Option<Box<RegisterRow>>,
    /// Before cluster version 6: what erased sales still count towards windows of more than a month. They name no rule.
    #[cbor(n(6), with = "added", has_nil)]
    pub totals: Vec<DayUnits>,
    /// Set if `row` was copied from the previous pepper: its card serial at that time. Nothing else links the two records, so
    /// only these marks show how many rows have yet to be copied.
    #[n(7)]
    pub copied_serial: Option<u32>,
    /// What counts towards the ration. `None`: the holder has no sales, or the record is of an earlier cluster version.
    #[n(8)]
    pub usage: Option<Usage>,
    /// Whether a correction or a file has ever shortened what `row` gives. `None`: the row was set before cluster version 6.
    #[n(9)]
    pub was_cut: Option<bool>,
    /// What `row` was before its last changes.
    #[n(10)]
    pub earlier: Option<Box<EarlierRows>>,
    /// The entries that have rows of their own. Few holders have any.
    #[n(11)]
    pub outside: Option<Box<Outside>>,
    /// Set while the record is set aside: since when, Unix milliseconds. Its invariants may be broken.
    #[n(12)]
    pub set_aside_ms: Option<i64>,
    /// The last numbered import that wrote `row`.
    #[n(13)]
    pub import: Option<Box<ImportMark>>,
    /// Set beside `copied_serial` if the holder was on hold at that time. Never `Some(false)`.
    #[n(14)]
    pub copied_hold: Option<bool>,
    /// What operators have given beyond the ration, oldest first. From cluster version 6 on.
    #[cbor(n(15), with = "added", has_nil)]
    pub grants: Vec<Grant>,
    /// The scheme of the holder's ID, while they are in the register. From cluster version 7 on.
    #[n(16)]
    pub scheme: Option<SchemeTag>,
    /// The numbered imports that wrote `row` before `import` did, newest first. From cluster version 7 on.
    #[cbor(n(17), with = "added", has_nil)]
    pub earlier_imports: Vec<ImportMark>,
    /// Whether a file has listed the holder. `None`: nothing has stated `row` since cluster version 9.
    #[n(18)]
    pub is_listed: Option<bool>,
}

impl CitizenRecord {
    /// Whether nothing is recorded about the person.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.sales.is_empty()
            && self.denials.is_empty()
            && self.older.is_none()
            && self.early_voids.is_none()
            && self.row.is_none()
            && self.totals.is_empty()
            && self.grants.is_empty()
            && self.usage.as_ref().is_none_or(Usage::is_empty)
            && self.earlier.is_none()
            && self.outside.is_none()
    }

    /// Whether any of its sales has a row of its own.
    #[must_use]
    pub fn has_older_sales(&self) -> bool {
        self.older.is_some() || self.outside.as_ref().is_some_and(|it| it.sale_rows > 0)
    }

    /// The invariant that it breaks, as the end of a sentence about it.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        let is_sorted = self.sales.is_sorted_by_key(|sale| sale.recorded_at_ms)
            && self.denials.is_sorted_by_key(|denial| denial.decided_at_ms);
        let is_counted =
            |older: &OlderSales| older.rows > 0 && older.days.iter().all(|day| day.sales > 0);
        if !is_sorted {
            Some("is out of order")
        } else if !self.older.as_ref().is_none_or(is_counted) {
            Some("counts older sales that have no row")
        } else if self.sales.len() > limits::SALES_KEPT_MAX {
            Some("has too many sales")
        } else if self.usage.is_some() && self.sales.iter().any(|sale| sale.day.is_none()) {
            Some("has a sale without a day")
        } else {
            None
        }
    }
}

/// A site's attempt to undo a sale that the shard did not know, or has denied. It must not be granted any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct EarlyVoid {
    /// The sale.
    #[n(0)]
    pub sale_request_id: RequestId,
    /// The site.
    #[n(1)]
    pub site_code: SiteCode,
    /// Unix milliseconds.
    #[n(2)]
    pub decided_at_ms: i64,
}

/// What a record knows of the sales that have rows of their own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct OlderSales {
    /// Their rows; never 0.
    #[n(0)]
    pub rows: u64,
    /// What of them counts towards the ration. One for each local day, rule in force and product.
    #[n(1)]
    pub days: Vec<DayUnits>,
    /// Rows up to and including this one were checked last for having expired; `None`: continue with the first.
    #[n(2)]
    pub checked: Option<RequestId>,
}

/// Sales of one local day, under one rule and of one product. Every window contains all of them or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DayUnits {
    /// Time of the last of them, Unix milliseconds.
    #[n(0)]
    pub last_ms: i64,
    /// Their number; never 0.
    #[n(1)]
    pub sales: u64,
    /// Units sold.
    #[n(2)]
    pub units: u64,
    /// The rule version that these sales name.
    #[n(3)]
    pub rule: Option<RuleId>,
    /// `None`: the program's first.
    #[n(4)]
    pub product: Option<ProductId>,
    /// Of `sales`, the lines whose visit is counted with another product.
    #[n(5)]
    pub further_lines: Option<u64>,
}

/// A denied sale, kept so that repeating the request repeats the answer.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Denial {
    /// Identifies the request.
    #[n(0)]
    pub request_id: RequestId,
    /// What was requested.
    #[n(1)]
    pub goods: Goods,
    /// Where.
    #[n(2)]
    pub site_code: SiteCode,
    /// Why it was denied.
    #[n(3)]
    pub reason: DenialReason,
    /// Units that were available.
    #[n(4)]
    pub remaining: u32,
    /// Units that the rule allowed.
    #[n(5)]
    pub limit: u32,
    /// Unix milliseconds.
    #[n(6)]
    pub decided_at_ms: i64,
    /// As answered, Unix milliseconds.
    #[n(7)]
    pub next_eligible_ms: Option<i64>,
    /// The rule version that decided; `None`: none was in force.
    #[n(8)]
    pub rule: Option<RuleId>,
    /// The ground of the proxy, if one asked for the sale.
    #[n(9)]
    pub proxy_ground: Option<GroundId>,
    /// Set if the program was extended.
    #[n(10)]
    pub details: Option<Box<DenialDetails>>,
}

/// The rest of a denial under an extended program.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DenialDetails {
    /// As requested.
    #[n(0)]
    pub terms: Terms,
    /// As answered.
    #[n(1)]
    pub verdict: VerdictDetails,
}

/// Changes that a site made to its stock inside the retention time, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct StockJournal {
    /// Ascending by time.
    #[n(0)]
    pub changes: Vec<StockChange>,
}

/// Terminals that are logged in at a site, where their number is limited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteSessions {
    /// One for each terminal, in the order of their first logins.
    #[n(0)]
    pub sessions: Vec<CountedSession>,
}

/// A terminal that is logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CountedSession {
    /// The terminal.
    #[n(0)]
    pub device_id: DeviceId,
    /// From then on it no longer counts, Unix milliseconds.
    #[n(1)]
    pub ends_at_ms: i64,
}

/// A key of a device that was revoked. No site registers it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RevokedKey {
    /// When this was noted first, Unix milliseconds.
    #[n(0)]
    pub at_ms: i64,
}

impl Stored for SiteSessions {
    const NAME: &'static str = "sessions of a site";
}

impl Stored for RevokedKey {
    const NAME: &'static str = "revoked key";
}

impl Stored for CitizenRecord {
    const NAME: &'static str = "citizen record";

    fn len_hint(&self) -> usize {
        (self.sales.len() + self.denials.len()) * ENTRY_BYTES
    }

    fn check(&self) -> Result<(), DecodeError> {
        match self.contradiction().filter(|_| self.set_aside_ms.is_none()) {
            Some(why) => Err(DecodeError::invalid(Self::NAME, why)),
            None => Ok(()),
        }
    }
}

impl Stored for StockJournal {
    const NAME: &'static str = "list of stock changes";

    fn check(&self) -> Result<(), DecodeError> {
        let sorted = self.changes.is_sorted_by_key(|change| change.at_ms);
        check(sorted, Self::NAME, "is out of order")
    }
}
