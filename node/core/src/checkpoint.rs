//! Verifies a shard: condenses it into a digest, counts it again from its records, and collects both sides of the stock
//! identity: what its citizens bought, and what its sites have.
//!
//! Replicas at the same log index have equal summaries. Every row is part of the digest, except for the applied point,
//! which names a log entry and not the state.
//!
//! Sold and voided units are counted from citizen records and retired units, not from the outbox. Comparing them with
//! the stock of the sites therefore also verifies the outbox and its delivery.

use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_proto::{
    audit::AuditEntry,
    cluster::ClusterView,
    counts::{
        AuditedStock, DayCounts, RecordTotals, RegisterCounts, ShadowCounts, ShardSummary,
        ShardTotals, SoldUnits, StockAudit,
    },
    desk::{DeskAction, DeskDay},
    encoding::DecodeError,
    feed::FeedSwitch,
    ids::{PepperEpoch, ProgramId, ShardId, SiteCode, SiteKey},
    program::Program,
    register::import::{Guards, Import},
    sale::Sale,
    set_aside::SetAsideRecord,
    site::SiteRecord,
    stock::{DeliveredRow, OutboxKind, OutboxRow, SiteSale, StockRecord},
};
use sha2::{Digest as _, Sha256};

use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        self, BookNotes, CitizenRecord, CountedLine, FeedBounds, FeedRow, KnownProgram,
        Predecessors, RevokedKey, ShardMeta, SiteSessions, StockJournal, Totals, UnconfirmedSlip,
        UnsoldRequest, Watermark,
    },
    state::{ReadError, StateReader},
};

/// Reads every row of a shard.
///
/// # Errors
/// The state cannot be read, or a row is damaged.
pub fn summarize(
    state: &dyn StateReader,
    shard: ShardId,
) -> Result<(ShardSummary, StockAudit), CoreError> {
    let facts = ledger::facts(state, shard)?;
    Summarizer::default().read(state, facts.key_ranges(shard))
}

/// Reads every row of a shard, in memory that does not depend on their number.
///
/// # Errors
/// The state cannot be read, or a row is damaged.
pub fn summary(state: &dyn StateReader, shard: ShardId) -> Result<ShardSummary, CoreError> {
    let ranges = ledger::facts(state, shard)?.key_ranges(shard);
    Ok(Summarizer::without_audit().read(state, ranges)?.0)
}

/// Reads only the sites' side of a shard's audit: their stock, and the watermarks.
///
/// # Errors
/// The state cannot be read, or a row is damaged.
pub fn audit_sites(state: &dyn StateReader, shard: ShardId) -> Result<StockAudit, CoreError> {
    let facts = ledger::facts(state, shard)?;
    let mut ranges = vec![keys::watermarks(shard)];
    ranges.extend(facts.range.map(keys::sites_in));
    ranges.extend(facts.range.map(keys::stocks_in));
    let (_, audit) = Summarizer::default().read(state, ranges)?;
    Ok(StockAudit {
        clock_ms: facts.clock_ms,
        range: facts.range,
        ..audit
    })
}

/// SHA-256 over rows in key order, except for the applied point.
#[derive(Clone, Default)]
pub struct RowDigest(Sha256);

impl RowDigest {
    /// Adds the next row.
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        if StateKind::of(key) == Some(StateKind::Applied) {
            return;
        }
        for part in [key, value] {
            // A row is far smaller than 4 GiB, because it was written by one log entry.
            self.0.update((part.len() as u32).to_be_bytes());
        }
        self.0.update(key);
        self.0.update(value);
    }

    /// The digest of all rows.
    #[must_use]
    pub fn finish(self) -> [u8; 32] {
        self.0.finalize().into()
    }
}

/// Summarizes a shard from its rows, which must be added in key order.
#[derive(Default)]
pub struct Summarizer {
    digest: RowDigest,
    totals: ShardTotals,
    was_split: bool,
    /// For the numbers under which outbox rows are delivered.
    facts: ShardMeta,
    programs: BTreeMap<ProgramId, KnownProgram>,
    records: RecordTotals,
    registers: Option<BTreeMap<ProgramId, RegisterCounts>>,
    audit: StockAudit,
    /// The audit is not needed, and stays without sites and outbox rows.
    skips_audit: bool,
    /// Site records come before all stock.
    codes: BTreeMap<SiteKey, SiteCode>,
}

impl Summarizer {
    /// For callers that need only the summary. It keeps nothing about sites.
    #[must_use]
    pub fn without_audit() -> Self {
        Self {
            skips_audit: true,
            ..Self::default()
        }
    }

    /// Summarizes the rows of these `[first, end)` ranges.
    fn read(
        mut self,
        state: &dyn StateReader,
        ranges: Vec<(Vec<u8>, Vec<u8>)>,
    ) -> Result<(ShardSummary, StockAudit), CoreError> {
        for (first, end) in ranges {
            let mut failed = None;
            let scanned = state.scan(&first, &end, &mut |key, value| {
                self.add(key, value).map_err(|error| {
                    let end_of_scan = ReadError::new(&error);
                    failed = Some(error);
                    end_of_scan
                })
            });
            match failed {
                Some(error) => return Err(error),
                None => scanned?,
            }
        }
        Ok(self.finish())
    }

    /// The summary of the rows so far.
    #[must_use]
    pub fn finish(self) -> (ShardSummary, StockAudit) {
        let programs = self.programs.into_values();
        let summary = ShardSummary {
            digest: self.digest.finish(),
            totals: self.totals,
            records: self.records,
            programs: programs
                .map(|known| Rc::unwrap_or_clone(known.program))
                .filter(|program| !program.is_removed())
                .collect(),
            was_split: self.was_split,
            registers: self.registers,
        };
        (summary, self.audit)
    }

    /// Adds the next row.
    ///
    /// # Errors
    /// The row is damaged, or belongs to no program.
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), CoreError> {
        self.digest.add(key, value);
        let damaged = |fault| ledger::damaged(key, fault);
        match StateKind::of(key) {
            Some(StateKind::Citizen) => {
                self.add_citizen(key, &codec::decode(value).map_err(damaged)?)
            }
            Some(StateKind::OlderSale) => {
                let known = program_of(&self.programs, key)?;
                let sale: Sale = codec::decode(value).map_err(damaged)?;
                self.records.add_sale(&sale);
                if !self.skips_audit {
                    ledger::add_stock_moved(&mut self.audit.sold, &sale, &known.program);
                }
                Ok(())
            }
            kind => self.add_other(kind, key, value).map_err(damaged),
        }
    }

    /// Adds a row that is not a citizen record.
    fn add_other(
        &mut self,
        kind: Option<StateKind>,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), DecodeError> {
        let malformed = || DecodeError::invalid("key", "is malformed");
        self.records.outbox_rows += u64::from(kind == Some(StateKind::Outbox));
        self.records.sites += u64::from(kind == Some(StateKind::Site));
        let audit = &mut self.audit;
        match kind {
            // The facts and the programs of a shard come before all rows that need them.
            Some(StateKind::Facts) => {
                let facts: ShardMeta = codec::decode(value)?;
                self.facts = facts.clone();
                self.records.outbox_rows += facts.outbox_trimmed;
                let inherited = facts.heritage.as_ref().map(Predecessors::outbox_trimmed);
                self.records.outbox_rows += inherited.unwrap_or_default();
                let restored = facts.restored.map(|restored| restored.outbox_rows);
                self.records.outbox_rows += restored.unwrap_or_default();
                self.totals = facts.totals;
                self.was_split = facts.epoch.follows_split();
                audit.clock_ms = facts.clock_ms;
                audit.range = facts.range;
            }
            Some(StateKind::Program) => {
                let known = KnownProgram::new(codec::decode(value)?);
                self.programs.insert(known.program.id(), known);
            }
            // The other kinds add only to the audit.
            _ if self.skips_audit => check(kind, value)?,
            Some(StateKind::Retired) => {
                let place = keys::site_of_retired(key).ok_or_else(malformed)?;
                let retired: SoldUnits = codec::decode(value)?;
                audit.sold.entry(place).or_default().add(&retired);
            }
            Some(StateKind::Watermark) => {
                let source = keys::source_of_watermark(key).ok_or_else(malformed)?;
                let watermark: Watermark = codec::decode(value)?;
                audit.watermarks.push((source, watermark.seq));
                let ahead = watermark.ahead.into_iter();
                let ahead = ahead.map(|(range, seq)| (source, range, seq));
                audit.watermarks_ahead.extend(ahead);
            }
            Some(StateKind::Outbox) => {
                let seq = keys::outbox_sequence(key).ok_or_else(malformed)?;
                let source = keys::shard_of_inheritable(key).ok_or_else(malformed)?;
                let inherited = self.facts.inherited_outbox(source);
                let delivered = DeliveredRow {
                    seq: inherited.unwrap_or(&self.facts).delivered_seq(seq),
                    row: codec::decode(value)?,
                };
                match inherited {
                    // Such a row moves no units.
                    _ if delivered.row.kind == OutboxKind::Flagged => {}
                    Some(_) => audit.inherited_rows.push((source, delivered)),
                    None => audit.rows.push(delivered),
                }
            }
            Some(StateKind::Site) => {
                let site = keys::site_of(key).ok_or_else(malformed)?;
                let record: SiteRecord = codec::decode(value)?;
                self.codes.insert(site, record.profile.code);
            }
            Some(StateKind::Stock) => {
                let site = keys::site_of(key).ok_or_else(malformed)?;
                audit.stock.push(AuditedStock {
                    site,
                    product: keys::product_of(key).ok_or_else(malformed)?,
                    stock: codec::decode(value)?,
                    code: self.codes.get(&site).copied(),
                });
            }
            kind => check(kind, value)?,
        }
        Ok(())
    }

    fn add_citizen(&mut self, key: &[u8], record: &CitizenRecord) -> Result<(), CoreError> {
        self.records.citizens += 1;
        let known = program_of(&self.programs, key)?;
        if record.row.is_some() && !known.program.is_removed() {
            let registers = self.registers.get_or_insert_default();
            let counts = registers.entry(known.program.id()).or_default();
            count_row(counts, keys::epoch_of_citizen_key(key), record, &self.facts);
        }
        for sale in &record.sales {
            self.records.add_sale(sale);
            if !self.skips_audit {
                ledger::add_stock_moved(&mut self.audit.sold, sale, &known.program);
            }
        }
        // The order of a record that is set aside means nothing.
        for index in (0..record.sales.len()).filter(|_| record.set_aside_ms.is_none()) {
            // A misdated sale was granted by the window of its wrong date.
            if record.sales[index].misdated.is_none()
                && ledger::exceeded_its_rule(record, index, known)?
            {
                self.records.records_over_limit += 1;
                break;
            }
        }
        Ok(())
    }
}

/// Counts a record of this epoch that has a row of the register. One of a retired pepper is about to be deleted.
fn count_row(
    counts: &mut RegisterCounts,
    epoch: Option<PepperEpoch>,
    record: &CitizenRecord,
    facts: &ShardMeta,
) {
    let current = facts.peppers.map_or(PepperEpoch::FIRST, |it| it.epoch);
    let previous = facts.peppers.filter(|it| it.previous.is_some());
    if epoch == Some(current) {
        counts.rows += 1;
        if let Some(serial) = previous.and(record.copied_serial) {
            counts.copied_rows += 1;
            counts.copied_blocks += u64::from(serial > 0 || record.copied_hold.is_some());
        }
    } else if previous.is_some_and(|it| epoch == Some(it.oldest_epoch())) {
        let row = record.row.as_ref();
        let is_block = row.is_some_and(|row| row.card_serial > 0 || row.is_held());
        counts.previous_rows += 1;
        counts.previous_blocks += u64::from(is_block);
    }
}

/// The program of a row about a citizen, among those of the shard.
pub(crate) fn program_of<'p, P>(
    programs: &'p BTreeMap<ProgramId, P>,
    key: &[u8],
) -> Result<&'p P, CoreError> {
    let known = keys::program_of_citizen_key(key).and_then(|id| programs.get(&id));
    known.ok_or_else(|| {
        let row = keys::describe(key);
        CoreError::Contradiction(format!("the {row} belongs to no known program"))
    })
}

/// Checks that a value can be decoded.
pub(crate) fn check(kind: Option<StateKind>, value: &[u8]) -> Result<(), DecodeError> {
    match kind {
        // Raft's own records.
        Some(StateKind::Applied | StateKind::LastSplit) => Ok(()),
        Some(StateKind::Facts) => decode::<ShardMeta>(value),
        Some(StateKind::Program | StateKind::EarlierProgram) => decode::<Program>(value),
        Some(StateKind::ClusterView) => decode::<ClusterView>(value),
        Some(StateKind::Watermark) => decode::<Watermark>(value),
        Some(StateKind::DayCounts) => decode::<DayCounts>(value),
        Some(StateKind::ShadowCounts) => decode::<ShadowCounts>(value),
        Some(StateKind::Retired) => decode::<SoldUnits>(value),
        Some(StateKind::Citizen) => decode::<CitizenRecord>(value),
        Some(StateKind::OlderSale) => decode::<Sale>(value),
        Some(StateKind::Site) => decode::<SiteRecord>(value),
        Some(StateKind::Stock) => decode::<StockRecord>(value),
        Some(StateKind::StockJournal) => decode::<StockJournal>(value),
        Some(StateKind::SiteSale | StateKind::OverQuotaSale) => decode::<SiteSale>(value),
        Some(StateKind::Sessions) => decode::<SiteSessions>(value),
        Some(StateKind::RevokedKey) => decode::<RevokedKey>(value),
        Some(StateKind::Outbox) => decode::<OutboxRow>(value),
        Some(StateKind::UnconfirmedSlip) => decode::<UnconfirmedSlip>(value),
        Some(StateKind::AuditEntry) => decode::<AuditEntry>(value),
        Some(StateKind::UnsoldRequest) => decode::<UnsoldRequest>(value),
        Some(StateKind::CountedLine) => decode::<CountedLine>(value),
        Some(StateKind::SetAside) => decode::<SetAsideRecord>(value),
        Some(StateKind::ImportGuards) => decode::<Guards>(value),
        Some(StateKind::Import) => decode::<Import>(value),
        Some(StateKind::DayTotals | StateKind::Shares) => decode::<Totals>(value),
        Some(StateKind::BookNotes) => decode::<BookNotes>(value),
        Some(StateKind::DeskDay) => decode::<DeskDay>(value),
        Some(StateKind::DeskWork) => decode::<DeskAction>(value),
        Some(StateKind::FeedSwitch) => decode::<FeedSwitch>(value),
        Some(StateKind::FeedBounds) => decode::<FeedBounds>(value),
        Some(StateKind::FeedRow) => decode::<FeedRow>(value),
        None => Err(DecodeError::invalid("key", "does not belong here")),
    }
}

fn decode<T: Stored>(value: &[u8]) -> Result<(), DecodeError> {
    codec::decode::<T>(value).map(drop)
}
