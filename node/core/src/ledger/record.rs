//! Values that only shards store: citizen records, stock journals and facts about the shard itself.

use minicbor::{Decode, Encode, bytes::ByteVec};
use quorate_proto::{
    audit::AuditEntry,
    backup::BackupId,
    command::RecordSlip,
    counts::ShardTotals,
    encoding::{DecodeError, added_list, sized_list},
    ids::{
        ClusterVersion, DeviceId, Epoch, GroundId, ProductId, RequestId, RingPosition, RuleId,
        SiteCode,
    },
    pepper::Peppers,
    register::RegisterRow,
    ring::RingRange,
    sale::{
        Confirmation, DenialReason, Goods, Sale, SaleDetails, SaleKind, Terms, VerdictDetails,
        VoidAttempt,
    },
    stock::StockChange,
};

use super::erasure::Erasure;
use super::repair::RepairFacts;
use crate::{
    codec::{ENTRY_BYTES, Stored},
    limits,
};

/// One citizen in one program.
///
/// Invariants: sales ascend by `recorded_at_ms`, denials by `decided_at_ms`; a request id occurs once inside the
/// retention time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct CitizenRecord {
    /// Granted sales and slips, in the order in which they were recorded; the last [`limits::SALES_KEPT_MAX`].
    #[cbor(n(0), decode_with = "sized_list")]
    pub sales: Vec<Sale>,
    /// Denied sales, oldest first.
    #[cbor(n(1), decode_with = "sized_list")]
    pub denials: Vec<Denial>,
    /// Older sales, which have rows of their own. Nearly nobody has any.
    #[n(2)]
    pub older: Option<OlderSales>,
    /// Set while only a part of what the person has under the previous pepper has been copied: where the next page starts.
    #[n(3)]
    pub copying_after: Option<ByteVec>,
    /// The last [`limits::EARLY_VOIDS_KEPT_MAX`], oldest first; never empty.
    #[n(4)]
    pub early_voids: Option<Vec<EarlyVoid>>,
    /// The holder's row of the register.
    #[n(5)]
    pub row: Option<Box<RegisterRow>>,
    /// What erased sales still count towards windows of more than a month. They name no rule.
    #[cbor(n(6), with = "added_list", has_nil)]
    pub totals: Vec<DayUnits>,
    /// Set if `row` was copied from the previous pepper: its card serial at that time. Nothing else links the two records, so
    /// only these marks show how many rows have yet to be copied.
    #[n(7)]
    pub copied_serial: Option<u32>,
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
    }
}

/// A site's attempt to undo a sale that the shard did not know. If the sale was only delayed, it must not be granted any more.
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

/// A slip that no operator has confirmed. It has more units than one sale may have, or is so old that it may be a duplicate.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct UnconfirmedSlip {
    /// As it was uploaded.
    #[n(0)]
    pub slip: RecordSlip,
    /// What was sold, also if the slip does not name it.
    #[n(1)]
    pub product: ProductId,
    /// Unix milliseconds.
    #[n(2)]
    pub uploaded_at_ms: i64,
    /// Set if an operator rejected it.
    #[n(3)]
    pub rejected: Option<VoidAttempt>,
    /// Whether reports leave it out: it is a copy of a slip under the previous pepper, or its copy was reviewed, or it was
    /// booked without a record.
    #[n(4)]
    pub unlisted: bool,
}

impl UnconfirmedSlip {
    /// Whether reports list it as waiting for an operator's decision.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        self.rejected.is_none() && !self.unlisted
    }

    /// Whether it can be listed and reviewed: inside the retention time, and from the fourth cluster version on for as long as
    /// it is awaited.
    #[must_use]
    pub fn is_live(&self, version: ClusterVersion, now_ms: i64) -> bool {
        if version < ClusterVersion::FOURTH {
            return self.is_younger_than(limits::RETENTION_MS, now_ms);
        }
        self.is_awaited() || self.last_changed_ms() > now_ms.saturating_sub(limits::RETENTION_MS)
    }

    /// When it was sold, uploaded or rejected, whichever is latest. Unix milliseconds.
    #[must_use]
    pub fn last_changed_ms(&self) -> i64 {
        let rejected_ms = self.rejected.as_ref().map_or(0, |it| it.decided_at_ms);
        self.uploaded_at_ms
            .max(self.slip.sold_at_ms)
            .max(rejected_ms)
    }

    /// Whether it expired long ago; see [`limits::DELETION_MS`].
    #[must_use]
    pub fn is_deletable(&self, now_ms: i64) -> bool {
        !self.is_younger_than(limits::DELETION_MS, now_ms)
    }

    fn is_younger_than(&self, age_ms: i64, now_ms: i64) -> bool {
        let kept_from_ms = self.uploaded_at_ms.max(self.slip.sold_at_ms);
        kept_from_ms > now_ms.saturating_sub(age_ms)
    }

    /// When the sale counts as made, Unix milliseconds.
    #[must_use]
    pub fn sold_at_ms(&self) -> i64 {
        self.slip.counts_at_ms(self.uploaded_at_ms)
    }

    /// The sale that it would be.
    #[must_use]
    pub fn into_sale(self) -> Sale {
        let sold_at_ms = self.sold_at_ms();
        let RecordSlip {
            request_id,
            sale,
            sold_at_ms: dated_ms,
            ..
        } = self.slip;
        let details = sale.terms.map(|terms| SaleDetails {
            more: terms.more,
            exception: terms.exception,
            ..SaleDetails::default()
        });
        Sale {
            request_id,
            goods: sale.goods,
            site: sale.site,
            sold_at_ms,
            recorded_at_ms: self.uploaded_at_ms,
            kind: SaleKind::Paper,
            remaining: 0,
            limit: 0,
            rule: None,
            over_by: 0,
            next_eligible_ms: None,
            proxy_ground: sale.proxy.map(|proxy| proxy.ground),
            irregularity: Some(DenialReason::QuantityTooLarge),
            confirmation: Some(Confirmation::Awaited),
            void_attempts: self.rejected.into_iter().collect(),
            postdated_ms: (dated_ms > sold_at_ms).then_some(dated_ms),
            copied: None,
            details: details.map(Box::new),
        }
    }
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

/// Rows of a source shard's outbox up to and including `seq` have been applied here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Watermark {
    /// Sequence number, from 1.
    #[n(0)]
    pub seq: u64,
}

/// What a shard stores about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShardFacts {
    /// Its part of the ring, once adopted.
    #[n(0)]
    pub range: Option<RingRange>,
    /// Generation of the range; 0: none adopted yet.
    #[n(1)]
    pub epoch: Epoch,
    /// Latest time of any batch, Unix milliseconds. Only an operator can set it back.
    #[n(2)]
    pub clock_ms: i64,
    /// Outbox rows ever written, and the sequence number of the newest: they count from 1.
    #[n(3)]
    pub outbox_rows: u64,
    /// Outbox rows up to and including this one have been applied by the shards of their sites.
    #[n(4)]
    pub outbox_acknowledged: u64,
    /// Outbox rows up to and including this one are deleted: a minute after they were acknowledged.
    #[n(5)]
    pub outbox_trimmed: u64,
    /// Acknowledged rows up to and including this one are deleted next.
    #[n(6)]
    pub outbox_trim_next: u64,
    /// When they had been acknowledged, Unix milliseconds.
    #[n(7)]
    pub outbox_trim_since_ms: i64,
    /// Counted since the shard was created.
    #[n(8)]
    pub totals: ShardTotals,
    /// When the clock was set back and why, oldest first; at most [`crate::limits::CLOCK_CORRECTIONS_KEPT_MAX`].
    #[n(9)]
    pub clock_corrections: Vec<ClockCorrection>,
    /// The backup that the shard was filled from; `None`: it started empty.
    #[n(10)]
    pub restored: Option<RestoredBackup>,
    /// The version by which commands are decided: the latest of any batch. A new leader that has not received the newest
    /// cluster view yet does not lower it.
    #[n(11)]
    pub version: ClusterVersion,
    /// As in the cluster view; `None`: the first pepper has not been replaced.
    #[n(12)]
    pub peppers: Option<Peppers>,
    /// Set while the records of retired peppers are being deleted: the last key that was examined.
    #[n(13)]
    pub deleting_after: Option<ByteVec>,
    /// `None` until the first sweep.
    #[n(14)]
    pub erasure: Option<Erasure>,
    /// `None` until a shard of the cluster is repaired.
    #[n(15)]
    pub repairs: Option<RepairFacts>,
}

/// The backup that a shard was filled from.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RestoredBackup {
    /// Names it.
    #[n(0)]
    pub backup: BackupId,
    /// Sales and voids in it. Their sites have them already, so the outbox has no rows for them.
    #[n(1)]
    pub outbox_rows: u64,
    /// While the shard is being filled: what operators do meanwhile, and have done before. It is added to the audit log
    /// at the end. `None`: the shard has all its rows.
    #[n(2)]
    pub actions: Option<Vec<AuditEntry>>,
}

/// One correction of a shard's clock by an operator.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClockCorrection {
    /// The shard's clock before, Unix milliseconds.
    #[n(0)]
    pub before_ms: i64,
    /// The time it was set to, Unix milliseconds.
    #[n(1)]
    pub now_ms: i64,
    /// Who did it.
    #[n(2)]
    pub operator: String,
    /// Why.
    #[n(3)]
    pub reason: String,
}

impl ShardFacts {
    /// Whether this shard owns the position.
    #[must_use]
    pub fn owns(&self, position: RingPosition) -> bool {
        self.range.is_some_and(|range| range.contains(position))
    }

    /// Whether rows are erased by sweeps and the trusted time, as from the fourth cluster version on.
    #[must_use]
    pub fn sweeps(&self) -> bool {
        self.version >= ClusterVersion::FOURTH
    }

    /// Whether a sweep is under way.
    #[must_use]
    pub fn is_sweeping(&self) -> bool {
        let erasure = self.erasure.as_ref();
        erasure.is_some_and(|erasure| erasure.sweeping_after.is_some())
    }

    /// Whether the shard is being filled from a backup.
    #[must_use]
    pub fn is_being_restored(&self) -> bool {
        let restored = self.restored.as_ref();
        restored.is_some_and(|restored| restored.actions.is_some())
    }
}

impl Stored for SiteSessions {
    const NAME: &'static str = "sessions of a site";
}

impl Stored for RevokedKey {
    const NAME: &'static str = "revoked key";
}

impl Stored for Watermark {
    const NAME: &'static str = "watermark";
}

impl Stored for CitizenRecord {
    const NAME: &'static str = "citizen record";

    fn len_hint(&self) -> usize {
        (self.sales.len() + self.denials.len()) * ENTRY_BYTES
    }

    fn check(&self) -> Result<(), DecodeError> {
        let sorted = self.sales.is_sorted_by_key(|sale| sale.recorded_at_ms)
            && self.denials.is_sorted_by_key(|denial| denial.decided_at_ms);
        check(sorted, Self::NAME, "is out of order")?;
        let counted = self
            .older
            .as_ref()
            .is_none_or(|older| older.rows > 0 && older.days.iter().all(|day| day.sales > 0));
        check(counted, Self::NAME, "counts older sales that have no row")?;
        let bounded = self.sales.len() <= limits::SALES_KEPT_MAX;
        check(bounded, Self::NAME, "has too many sales")
    }
}

impl Stored for UnconfirmedSlip {
    const NAME: &'static str = "unconfirmed slip";
}

impl Stored for StockJournal {
    const NAME: &'static str = "list of stock changes";

    fn check(&self) -> Result<(), DecodeError> {
        let sorted = self.changes.is_sorted_by_key(|change| change.at_ms);
        check(sorted, Self::NAME, "is out of order")
    }
}

impl Stored for ShardFacts {
    const NAME: &'static str = "shard facts";

    fn check(&self) -> Result<(), DecodeError> {
        let sequence = [
            self.outbox_trimmed,
            self.outbox_trim_next,
            self.outbox_acknowledged,
            self.outbox_rows,
        ];
        let why =
            "delete an outbox row before it is acknowledged, or acknowledge it before it exists";
        check(sequence.is_sorted(), Self::NAME, why)
    }
}

fn check(holds: bool, what: &'static str, why: &str) -> Result<(), DecodeError> {
    match holds {
        true => Ok(()),
        false => Err(DecodeError::invalid(what, why)),
    }
}
