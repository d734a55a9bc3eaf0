//! Queries and their answers. They change nothing.

use std::collections::BTreeMap;

use derive_more::TryInto;
use minicbor::{Decode, Encode, bytes::ByteArray};

use crate::{
    audit::AuditEntry,
    backup::StoredRow,
    balance::{BalanceAnswer, HolderQuery},
    books::{StatementQuery, StockStatement, UnsettledSale},
    command::RecordSlip,
    counts::{DayCounts, DayKey, ShadowRow},
    desk::DeskDay,
    encoding::{added, field},
    feed::FeedPage,
    fleet::{KeyHolder, SiteCodes, SiteFleet},
    ids::{CitizenKey, DeviceId, ProgramId, RequestId, ShardId, SiteCode},
    log::{EntryId, LogRun},
    outcome::CommandError,
    program::Program,
    register::{
        HolderAnswer,
        import::{ImportRows, Imports, ListImports, RowEffects},
        scan::{Scan, Scanned},
    },
    sale::{Claims, Sale, SaleRequest, Verdict, Window},
    set_aside::{RecordName, SetAsideRecord},
    site::{Device, SiteProfile, SiteState},
    stock::ListedSale,
    time::LocalDay,
};

/// One question.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Query {
    /// May this sale be made now? → [`Answer::Check`]
    #[n(0)]
    Check(#[n(0)] SaleRequest),
    /// What was sold to this person inside the retention time? → [`Answer::Sales`]
    #[n(1)]
    Sales {
        /// Whose ration.
        #[n(0)]
        citizen: CitizenKey,
        /// Under which program.
        #[n(1)]
        program: ProgramId,
        /// [`Page::next`] of the previous page; empty: the first page.
        #[cbor(n(2), with = "minicbor::bytes")]
        after: Vec<u8>,
    },
    /// The site's profile and one device's key, for a login. → [`Answer::Device`]
    #[n(2)]
    Device {
        /// The site.
        #[n(0)]
        site_code: SiteCode,
        /// The device.
        #[n(1)]
        device_id: DeviceId,
    },
    /// Sales and denials by day. → [`Answer::Daily`]
    #[n(3)]
    Daily {
        /// Of which program.
        #[n(0)]
        program: ProgramId,
        /// First local date, as yyyymmdd.
        #[n(1)]
        first_date: u32,
        /// Last local date, as yyyymmdd.
        #[n(2)]
        last_date: u32,
        /// Which part.
        #[n(3)]
        page: PageRequest,
    },
    /// What the shadow rules of a program would have decided. → [`Answer::Shadow`]
    #[n(4)]
    Shadow {
        /// Of which program.
        #[n(0)]
        program: ProgramId,
    },
    /// A site and its stock. → [`Answer::Stock`]
    #[n(5)]
    Stock {
        /// The site.
        #[n(0)]
        site_code: SiteCode,
    },
    /// What a site sold, oldest first. Sales are listed for two days. → [`Answer::SiteSales`]
    #[n(6)]
    SiteSales {
        /// The site.
        #[n(0)]
        site_code: SiteCode,
        /// When.
        #[n(1)]
        sold: TimeRange,
        /// Which part.
        #[n(2)]
        page: PageRequest,
    },
    /// Paper sales beyond the ration, at all sites of this shard. → [`Answer::OverQuota`]
    #[n(7)]
    OverQuota {
        /// When.
        #[n(0)]
        sold: TimeRange,
        /// Which part.
        #[n(1)]
        page: PageRequest,
    },
    /// The devices of a site. → [`Answer::Devices`]
    #[n(8)]
    Devices {
        /// The site.
        #[n(0)]
        site_code: SiteCode,
    },
    /// Was this key of a device revoked, at any site? → [`Answer::KeyBlocked`]
    #[n(9)]
    KeyBlocked {
        /// Ed25519 public key.
        #[cbor(n(0), with = "minicbor::bytes")]
        public_key: [u8; 32],
    },
    /// What did operators do? Oldest first. → [`Answer::Audit`]
    #[n(10)]
    Audit {
        /// Only entries with a higher number.
        #[n(0)]
        after: u64,
        /// Entries in the answer, 1 to [`crate::limits::PAGE_ROWS_MAX`].
        #[cbor(n(1), decode_with = "field::page_rows")]
        entries_max: u32,
    },
    /// Which log entry was applied last? The position of the answer says so. → [`Answer::LogPosition`]
    #[n(11)]
    LogPosition,
    /// What does this person have under the previous pepper? → [`Answer::FrozenRecord`]
    #[n(12)]
    FrozenRecord {
        /// The key under the previous pepper.
        #[n(0)]
        citizen: CitizenKey,
        /// Under which program.
        #[n(1)]
        program: ProgramId,
        /// [`Page::next`] of the previous page; empty: the first page.
        #[cbor(n(2), with = "minicbor::bytes")]
        after: Vec<u8>,
    },
    /// What has this shard committed since? From cluster version 4 on. → [`Answer::Log`]
    #[n(13)]
    Log {
        /// `None`: since the shard was split off, if its log reaches back that far, or else from now on.
        #[n(0)]
        after: Option<EntryId>,
    },
    /// Which slips wait for an operator's decision? From cluster version 4 on. → [`Answer::AwaitedSlips`]
    #[n(14)]
    AwaitedSlips(#[n(0)] PageRequest),
    /// What does the help desk need to know of this holder? From cluster version 5 on. → [`Answer::Holder`]
    #[n(15)]
    Holder {
        /// The holder.
        #[n(0)]
        citizen: CitizenKey,
        /// Under which program.
        #[n(1)]
        program: ProgramId,
        /// What their ID says.
        #[n(2)]
        claims: Claims,
    },
    /// What can this holder buy now? From cluster version 6 on. → [`Answer::Balance`]
    #[n(27)]
    Balance(#[n(0)] HolderQuery),
    /// Lines of sales that are beyond the ration or irregular, at all sites of this shard. From cluster version 6 on.
    /// → [`Answer::OverQuota`]
    #[n(16)]
    Irregular {
        /// When.
        #[n(0)]
        sold: TimeRange,
        /// Which part.
        #[n(1)]
        page: PageRequest,
    },
    /// Which records are set aside? From cluster version 6 on. → [`Answer::SetAside`]
    #[n(17)]
    SetAside(#[n(0)] PageRequest),
    /// Does this slip await confirmation under the previous pepper? From cluster version 6 on. → [`Answer::FrozenRecord`], with
    /// its row or with none
    #[n(18)]
    KeptSlip {
        /// The holder's record under the previous pepper.
        #[n(0)]
        record: RecordName,
        /// The slip.
        #[n(1)]
        request_id: RequestId,
    },
    /// Which devices of this shard's sites have or had this key? From cluster version 6 on. → [`Answer::KeyHolders`]
    #[n(19)]
    KeyHolders {
        /// Ed25519 public key.
        #[cbor(n(0), with = "minicbor::bytes")]
        public_key: [u8; 32],
        /// Which sites.
        #[n(1)]
        page: PageRequest,
    },
    /// How far are this shard's sites equipped? From cluster version 6 on. → [`Answer::Fleet`]
    #[n(20)]
    Fleet(#[n(0)] PageRequest),
    /// What did this version of a program say? From cluster version 6 on. → [`Answer::ProgramVersion`]
    #[n(21)]
    ProgramVersion {
        /// Of which program.
        #[n(0)]
        program: ProgramId,
        /// The present version, or an earlier one.
        #[n(1)]
        version: u64,
    },
    /// What would these rows do to the register? From cluster version 6 on. → [`Answer::RowEffects`]
    #[n(22)]
    PlanRows(#[n(0)] ImportRows),
    /// Which rows of this page of a register would the job change? From cluster version 6 on. → [`Answer::Scanned`]
    #[n(23)]
    ScanRegister(#[n(0)] Scan),
    /// Which files were imported, and what does the cluster demand of imports? From cluster version 6 on. → [`Answer::Imports`]
    #[n(24)]
    Imports(#[n(0)] ListImports),
    /// What has moved at this shard's sites in a period? From cluster version 6 on. → [`Answer::Statements`]
    #[n(25)]
    Statements(#[n(0)] StatementQuery),
    /// What follows in this shard's feed? From cluster version 6 on. → [`Answer::Feed`]
    #[n(26)]
    Feed {
        /// [`FeedPage::through`] of the previous page; 0: from the beginning.
        #[n(0)]
        after: u64,
        /// Events in the answer, 1 to [`crate::limits::PAGE_ROWS_MAX`].
        #[cbor(n(1), decode_with = "field::page_rows")]
        events_max: u32,
    },
    /// The same for a shard that may have the feeds of merged shards. From cluster version 8 on. → [`Answer::Feed`]
    #[n(30)]
    Feeds {
        /// What the reader has read of this shard, and of those that no longer exist.
        #[n(0)]
        after: BTreeMap<ShardId, u64>,
        /// Events in the answer, 1 to [`crate::limits::PAGE_ROWS_MAX`].
        #[cbor(n(1), decode_with = "field::page_rows")]
        events_max: u32,
    },
    /// Which authorisations at this shard's sites are not settled? From cluster version 7 on. → [`Answer::Unsettled`]
    #[n(28)]
    Unsettled {
        /// `None`: all sites.
        #[n(0)]
        site: Option<SiteCode>,
        /// Which part. A page can be empty without being the last.
        #[n(1)]
        page: PageRequest,
    },
    /// What has each operator done at the help desk? From cluster version 7 on. → [`Answer::DeskDays`]
    #[n(29)]
    DeskDays {
        /// The first day.
        #[n(0)]
        first: LocalDay,
        /// The last day, inclusive.
        #[n(1)]
        last: LocalDay,
        /// Which part.
        #[n(2)]
        page: PageRequest,
    },
    /// What has each portal done in this shard? From cluster version 8 on. → [`Answer::DeskDays`], in no order
    #[n(31)]
    PortalDays {
        /// The first day.
        #[n(0)]
        first: LocalDay,
        /// The last day, inclusive.
        #[n(1)]
        last: LocalDay,
        /// Which part.
        #[n(2)]
        page: PageRequest,
    },
}

/// A span of time, Unix milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct TimeRange {
    /// Inclusive.
    #[n(0)]
    pub from_ms: i64,
    /// Exclusive.
    #[n(1)]
    pub to_ms: i64,
}

/// Which part of a long list.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PageRequest {
    /// [`Page::next`] of the previous page; empty: the first page.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub after: Vec<u8>,
    /// Rows in the page, 1 to [`crate::limits::PAGE_ROWS_MAX`].
    #[cbor(n(1), decode_with = "field::page_rows")]
    pub rows_max: u32,
}

/// Part of a long list.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Page<T> {
    /// The rows. A page may be empty and not the last.
    #[n(0)]
    pub rows: Vec<T>,
    /// Where the next page starts; empty: this was the last.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub next: Vec<u8>,
}

/// The answer to a [`Query`].
#[derive(Clone, Debug, PartialEq, Encode, Decode, TryInto)]
pub enum Answer {
    /// Whether this sale may be made now.
    #[n(0)]
    Check(#[n(0)] Verdict),
    /// Sales inside the retention time, newest first within the page. The first page has those that were recorded last.
    #[n(1)]
    Sales(#[n(0)] Page<Sale>),
    /// For a login.
    #[n(2)]
    Device(#[n(0)] DeviceAnswer),
    /// By date, site type and region.
    #[n(3)]
    Daily(#[n(0)] Page<(DayKey, DayCounts)>),
    /// Every shadow rule that was counted.
    #[n(4)]
    Shadow(#[n(0)] Vec<ShadowRow>),
    /// A site and its stock.
    #[n(5)]
    Stock(#[n(0)] StockAnswer),
    /// Oldest first.
    #[n(6)]
    SiteSales(#[n(0)] Page<ListedSale>),
    /// Site by site; the profile is `None` where the site was never imported.
    #[n(7)]
    OverQuota(#[n(0)] Page<(Option<SiteProfile>, ListedSale)>),
    /// The query itself was wrong.
    #[n(8)]
    Error(#[n(0)] CommandError),
    /// The devices of a site.
    #[n(9)]
    Devices(#[n(0)] DevicesAnswer),
    /// Whether the key was revoked.
    #[n(10)]
    KeyBlocked(#[n(0)] bool),
    /// Entries of the audit log; none after the last one.
    #[n(11)]
    Audit(#[n(0)] Vec<AuditEntry>),
    /// Nothing but the position of this answer.
    #[n(12)]
    LogPosition,
    /// The record, its older sales and its unconfirmed slips, in this order.
    #[n(13)]
    FrozenRecord(#[n(0)] Page<StoredRow>),
    /// The next entries; `None`: the log does not have the one that they were to follow.
    #[n(14)]
    Log(#[n(0)] Option<LogRun>),
    /// As they were uploaded.
    #[n(15)]
    AwaitedSlips(#[n(0)] Page<RecordSlip>),
    /// The row, the limits and the denials of a holder.
    #[n(16)]
    Holder(#[n(0)] HolderAnswer),
    /// What a holder can buy now.
    #[n(26)]
    Balance(#[n(0)] BalanceAnswer),
    /// By key.
    #[n(17)]
    SetAside(#[n(0)] Page<SetAsideRecord>),
    /// Site by site.
    #[n(18)]
    KeyHolders(#[n(0)] Page<KeyHolder>),
    /// In the order of the ring.
    #[n(19)]
    Fleet(#[n(0)] Page<SiteFleet>),
    /// `None`: this shard has never had that version, or has erased it.
    #[n(20)]
    ProgramVersion(#[n(0)] Option<Program>),
    /// In the order of the rows.
    #[n(21)]
    RowEffects(#[n(0)] RowEffects),
    /// The counts of one page.
    #[n(22)]
    Scanned(#[n(0)] Scanned),
    /// The guards, and imports.
    #[n(23)]
    Imports(#[n(0)] Imports),
    /// In the order of the ring, and by product.
    #[n(24)]
    Statements(#[n(0)] Page<StockStatement>),
    /// The next events.
    #[n(25)]
    Feed(#[n(0)] FeedPage),
    /// By site, and then by request id.
    #[n(27)]
    Unsettled(#[n(0)] Page<UnsettledSale>),
    /// By day, and then by operator.
    #[n(28)]
    DeskDays(#[n(0)] Page<DeskDay>),
}

/// A site and one of its devices.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct DeviceAnswer {
    /// `None`: no such site.
    #[n(0)]
    pub site: Option<SiteProfile>,
    /// Ed25519 public key; `None`: no such device at that site, or it is revoked.
    #[n(1)]
    pub public_key: Option<ByteArray<32>>,
    /// Whether the site is suspended.
    #[n(2)]
    pub suspended: bool,
    /// The revoked keys of that device, the latest last.
    #[n(3)]
    pub revoked: Vec<Device>,
    /// See [`Device::slips_until_ms`].
    #[n(4)]
    pub slips_until_ms: Option<i64>,
    /// See [`SiteRecord::suspensions`](crate::site::SiteRecord::suspensions).
    #[cbor(n(5), with = "added", has_nil)]
    pub suspensions: Vec<Window>,
}

/// The devices of a site.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DevicesAnswer {
    /// In the order of enrolment, revoked ones included; `None`: no such site.
    #[n(0)]
    pub devices: Option<Vec<Device>>,
    /// See [`SiteRecord::codes`](crate::site::SiteRecord::codes).
    #[n(1)]
    pub codes: Option<SiteCodes>,
}

/// A site and its stock.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct StockAnswer {
    /// `None`: no such site.
    #[n(0)]
    pub site: Option<SiteState>,
    /// The shard's time, Unix milliseconds: decides what "today" means at the site.
    #[n(1)]
    pub now_ms: i64,
}
