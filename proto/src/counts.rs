//! Counts for reports and verification.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use crate::{
    encoding::added,
    ids::{GroundId, ProductId, ProgramId, RuleId, ShardId, SiteCode, SiteKey, SiteType},
    program::Program,
    ring::RingRange,
    sale::{DenialReason, Sale, SaleKind, SoldLine},
    site::Region,
    stock::{DeliveredRow, StockRecord},
};

/// A count for each denial reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct ReasonCounts(#[n(0)] BTreeMap<DenialReason, u64>);

impl ReasonCounts {
    /// Counts one more.
    pub fn add_one(&mut self, reason: DenialReason) {
        *self.0.entry(reason).or_default() += 1;
    }

    /// Adds other counts.
    pub fn add(&mut self, more: &Self) {
        for (reason, count) in &more.0 {
            *self.0.entry(*reason).or_default() += count;
        }
    }

    /// The count of a reason.
    #[must_use]
    pub fn get(&self, reason: DenialReason) -> u64 {
        self.0.get(&reason).copied().unwrap_or_default()
    }

    /// Reasons that were counted, in the order of the contract.
    pub fn iter(&self) -> impl Iterator<Item = (DenialReason, u64)> {
        self.0.iter().map(|(reason, count)| (*reason, *count))
    }

    /// All of them together.
    #[must_use]
    pub fn sum(&self) -> u64 {
        self.0.values().sum()
    }
}

impl FromIterator<(DenialReason, u64)> for ReasonCounts {
    fn from_iter<I: IntoIterator<Item = (DenialReason, u64)>>(counts: I) -> Self {
        Self(counts.into_iter().collect())
    }
}

/// Sales and denials of one local day, site type, region and program. A void counts on the day of its sale, so the
/// sales of a day less its voids are what was kept of that day.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct DayCounts {
    /// Sales granted online.
    #[n(0)]
    pub online_sales: u64,
    /// Units of them.
    #[n(1)]
    pub online_units: u64,
    /// Slips recorded.
    #[n(2)]
    pub paper_sales: u64,
    /// Units of them.
    #[n(3)]
    pub paper_units: u64,
    /// Slips and exceptions beyond the ration.
    #[n(4)]
    pub over_quota_sales: u64,
    /// Sales and slips undone.
    #[n(5)]
    pub voids: u64,
    /// Units of them.
    #[n(6)]
    pub voided_units: u64,
    /// Denied sales, and people whom a check turned away.
    #[n(7)]
    pub denials: ReasonCounts,
    /// Recorded sales and slips whose ID has a wrong check digit.
    #[n(8)]
    pub id_mismatches: u64,
    /// Of the denials, those of checks; `None`: there were none.
    #[n(9)]
    pub denied_checks: Option<u64>,
    /// Sales under an extended program, by product. The units above are then the whole units of their first lines, rounded up.
    #[n(10)]
    pub products: Option<BTreeMap<ProductId, SoldUnits>>,
    /// Sales with an exception, by its ground.
    #[n(11)]
    pub exceptions: Option<BTreeMap<GroundId, u64>>,
    /// Sites at which a sale left less of a product than its level `few`.
    #[n(12)]
    pub sold_out_sites: Option<u64>,
    /// Of `over_quota_sales`, those that a settlement or a void has brought back within the ration.
    #[n(13)]
    pub over_quota_cleared: Option<u64>,
    /// Slips that would have been denied for another reason than their quantity. Not counted before cluster version 6.
    #[n(14)]
    pub irregular_sales: Option<u64>,
}

impl DayCounts {
    /// Counts a recorded sale of this program.
    pub fn add_sale(&mut self, sale: &Sale, program: &Program) {
        let decimals = program.measure(sale.goods.product).decimals;
        let units = u64::from(decimals.whole_up(sale.quantity()));
        match sale.kind {
            SaleKind::Online => {
                self.online_sales += 1;
                self.online_units += units;
            }
            SaleKind::Paper => {
                self.paper_sales += 1;
                self.paper_units += units;
            }
        }
        self.over_quota_sales += u64::from(sale.over_by > 0);
        if sale.flags.is_some() && sale.irregularity.is_some() {
            *self.irregular_sales.get_or_insert(0) += 1;
        }
        if let Some(ground) = sale.exception() {
            *self
                .exceptions
                .get_or_insert_default()
                .entry(ground)
                .or_default() += 1;
        }
        self.add_lines(sale, program, |line| SoldUnits {
            sold: line.granted.into(),
            voided: 0,
        });
    }

    /// Counts that a sale was settled.
    pub fn add_settlement(&mut self, sale: &Sale, program: &Program) {
        let is_raised = sale.settlement().is_some_and(|it| it.over_by > 0);
        self.over_quota_sales += u64::from(sale.over_by == 0 && is_raised);
        self.add_lines(sale, program, |line| {
            SoldUnits::of_settlement(line.granted, line.kept)
        });
    }

    /// Counts that the excess of a sale has changed.
    pub fn add_change_of_excess(&mut self, over_by_before: u32, over_by: u32) {
        match (over_by_before, over_by) {
            (0, 1..) => self.over_quota_sales += 1,
            (1.., 0) => *self.over_quota_cleared.get_or_insert(0) += 1,
            _ => {}
        }
    }

    /// The slips and exceptions that are beyond the ration now.
    #[must_use]
    pub fn still_over_quota(&self) -> u64 {
        let cleared = self.over_quota_cleared.unwrap_or(0);
        self.over_quota_sales.saturating_sub(cleared)
    }

    /// Counts that a sale was undone.
    pub fn add_void(&mut self, sale: &Sale, program: &Program) {
        let decimals = program.measure(sale.goods.product).decimals;
        self.voids += 1;
        self.voided_units += u64::from(decimals.whole_up(sale.quantity()));
        self.add_lines(sale, program, |line| SoldUnits {
            sold: 0,
            voided: line.kept.into(),
        });
    }

    fn add_lines(&mut self, sale: &Sale, program: &Program, units: fn(SoldLine) -> SoldUnits) {
        for line in sale.lines().filter(|_| sale.details.is_some()) {
            let product = line.product.unwrap_or_else(|| program.first_product());
            let products = self.products.get_or_insert_default();
            products.entry(product).or_default().add(&units(line));
        }
    }

    /// Adds other counts.
    pub fn add(&mut self, more: &Self) {
        self.online_sales += more.online_sales;
        self.online_units += more.online_units;
        self.paper_sales += more.paper_sales;
        self.paper_units += more.paper_units;
        self.over_quota_sales += more.over_quota_sales;
        self.voids += more.voids;
        self.voided_units += more.voided_units;
        self.denials.add(&more.denials);
        self.id_mismatches += more.id_mismatches;
        for (count, added) in [
            (&mut self.denied_checks, more.denied_checks),
            (&mut self.sold_out_sites, more.sold_out_sites),
            (&mut self.over_quota_cleared, more.over_quota_cleared),
            (&mut self.irregular_sales, more.irregular_sales),
        ] {
            if let Some(added) = added {
                *count.get_or_insert(0) += added;
            }
        }
        for (product, units) in more.products.iter().flatten() {
            self.products
                .get_or_insert_default()
                .entry(*product)
                .or_default()
                .add(units);
        }
        for (ground, sales) in more.exceptions.iter().flatten() {
            *self
                .exceptions
                .get_or_insert_default()
                .entry(*ground)
                .or_default() += sales;
        }
    }
}

/// Which sales and denials are counted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct DayKey {
    /// Local date, as yyyymmdd.
    #[n(0)]
    pub date: u32,
    /// Type of site.
    #[n(1)]
    pub site_type: SiteType,
    /// Region of the site.
    #[n(2)]
    pub region: Region,
}

/// What a shadow rule would have decided about the online sales and the denied checks while it was in shadow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShadowCounts {
    /// Sales and checks decided.
    #[n(0)]
    pub evaluated: u64,
    /// Granted, but it would have denied them.
    #[n(1)]
    pub would_deny: ReasonCounts,
    /// Denied, but it would have granted them.
    #[n(2)]
    pub would_grant: u64,
}

impl ShadowCounts {
    /// Counts one decision: why the rule in force denied it, and why the shadow rule would have.
    pub fn add_decision(&mut self, denied: Option<DenialReason>, in_shadow: Option<DenialReason>) {
        self.evaluated += 1;
        match (denied, in_shadow) {
            (None, Some(reason)) => self.would_deny.add_one(reason),
            (Some(_), None) => self.would_grant += 1,
            (None, None) | (Some(_), Some(_)) => {}
        }
    }

    /// Adds other counts.
    pub fn add(&mut self, more: &Self) {
        self.evaluated += more.evaluated;
        self.would_grant += more.would_grant;
        self.would_deny.add(&more.would_deny);
    }
}

/// One shadow rule and its counts.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShadowRow {
    /// The rule version.
    #[n(0)]
    pub rule: RuleId,
    /// Since the rule was added.
    #[n(1)]
    pub counts: ShadowCounts,
}

/// People whom checks turned away, summed up. Nothing in it names a person or a site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct DeniedChecks {
    /// Why they were turned away.
    #[n(0)]
    pub days: BTreeMap<(ProgramId, DayKey), ReasonCounts>,
    /// What the shadow rules would have decided.
    #[n(1)]
    pub shadows: BTreeMap<(ProgramId, RuleId), ShadowCounts>,
}

/// Units sold at one site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SoldUnits {
    /// Sold, undone or not.
    #[n(0)]
    pub sold: u64,
    /// Undone.
    #[n(1)]
    pub voided: u64,
}

impl SoldUnits {
    /// What a settlement takes from the stock or gives back.
    #[must_use]
    pub fn of_settlement(granted: u32, kept: u32) -> Self {
        Self {
            sold: kept.saturating_sub(granted).into(),
            voided: granted.saturating_sub(kept).into(),
        }
    }

    /// Counts one sale, whatever the products of its lines.
    pub fn add_sale(&mut self, sale: &Sale) {
        sale.stock_moved_here()
            .for_each(|(_, units)| self.add(&units));
    }

    /// Adds other units.
    pub fn add(&mut self, more: &Self) {
        self.sold += more.sold;
        self.voided += more.voided;
    }
}

/// Counted with every command since the shard was created.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShardTotals {
    /// Granted sales, without slips.
    #[n(0)]
    pub grants: u64,
    /// Units of them.
    #[n(1)]
    pub units_granted: u64,
    /// Slips recorded.
    #[n(2)]
    pub slips: u64,
    /// Units of them.
    #[n(3)]
    pub units_on_slips: u64,
    /// Slips beyond the ration.
    #[n(4)]
    pub slips_over_quota: u64,
    /// Sales and slips undone.
    #[n(5)]
    pub voids: u64,
    /// Units of them.
    #[n(6)]
    pub units_voided: u64,
    /// Denied sales.
    #[n(7)]
    pub denials: ReasonCounts,
    /// Sales and slips dropped from records after the retention time, undone ones included.
    #[n(8)]
    pub grants_retired: u64,
    /// Units of them.
    #[n(9)]
    pub units_retired: u64,
    /// Outbox rows of settlements and changed flags, and of the lines after the first of sales and voids; `None`: there were none.
    #[n(10)]
    pub further_rows: Option<u64>,
}

impl ShardTotals {
    /// Counts a recorded sale.
    pub fn add_sale(&mut self, sale: &Sale) {
        let units = sale.units();
        self.add_rows(sale.more().len() as u64);
        match sale.kind {
            SaleKind::Online => {
                self.grants += 1;
                self.units_granted += units;
            }
            SaleKind::Paper => {
                self.slips += 1;
                self.units_on_slips += units;
                self.slips_over_quota += u64::from(sale.over_by > 0);
            }
        }
    }

    /// Counts that a sale was undone.
    pub fn add_void(&mut self, sale: &Sale) {
        self.voids += 1;
        self.units_voided += sale.units();
        self.add_rows(sale.more().len() as u64);
    }

    /// Counts that a sale was settled, or that its flags have changed.
    pub fn add_settlement(&mut self, sale: &Sale) {
        self.add_rows(sale.more().len() as u64 + 1);
    }

    fn add_rows(&mut self, rows: u64) {
        if rows > 0 {
            *self.further_rows.get_or_insert(0) += rows;
        }
    }

    /// Adds other totals.
    pub fn add(&mut self, more: &Self) {
        self.grants += more.grants;
        self.units_granted += more.units_granted;
        self.slips += more.slips;
        self.units_on_slips += more.units_on_slips;
        self.slips_over_quota += more.slips_over_quota;
        self.voids += more.voids;
        self.units_voided += more.units_voided;
        self.denials.add(&more.denials);
        self.grants_retired += more.grants_retired;
        self.units_retired += more.units_retired;
        self.add_rows(more.further_rows.unwrap_or(0));
    }

    /// Sales, settlements and voids: each writes one outbox row for each line.
    #[must_use]
    pub const fn outbox_rows(&self) -> u64 {
        let further = match self.further_rows {
            Some(rows) => rows,
            None => 0,
        };
        self.grants + self.slips + self.voids + further
    }
}

/// Counted again from the rows of a shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RecordTotals {
    /// Citizen records. A person can have one under each pepper.
    #[n(0)]
    pub citizens: u64,
    /// Sites.
    #[n(1)]
    pub sites: u64,
    /// Sales in the records, with undone ones and without copies.
    #[n(2)]
    pub grants: u64,
    /// Units of them.
    #[n(3)]
    pub units: u64,
    /// Records with a sale that exceeded its rule: right after it, the units that counted in its window were more than
    /// the limit it was granted under. Sales that were dropped are missing from the sum, so a correct record is never
    /// counted.
    #[n(4)]
    pub records_over_limit: u64,
    /// Outbox rows present, those deleted, and those that a backup made unnecessary.
    #[n(5)]
    pub outbox_rows: u64,
}

impl RecordTotals {
    /// Counts a sale of a record, unless it is a copy.
    pub fn add_sale(&mut self, sale: &Sale) {
        if sale.was_sold_here() {
            self.grants += 1;
            self.units += sale.units();
        }
    }
}

/// The rows of one program's register in a shard. One that blocks cards counts as a row and as a block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RegisterCounts {
    /// Under the current pepper.
    #[n(0)]
    pub rows: u64,
    /// Under the previous pepper, copied or not.
    #[n(1)]
    pub previous_rows: u64,
    /// Of these, the blocks.
    #[n(2)]
    pub previous_blocks: u64,
    /// Rows that were copied from the previous pepper to this shard.
    #[n(3)]
    pub copied_rows: u64,
    /// Of these, those that were blocks when they were copied.
    #[n(4)]
    pub copied_blocks: u64,
}

/// A shard at one log index, condensed. Replicas at the same index have equal summaries.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardSummary {
    /// SHA-256 over every row but the applied point, in key order: length of key and of value (4 bytes each,
    /// big-endian), key, value.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub digest: [u8; 32],
    /// As counted with every command.
    #[n(1)]
    pub totals: ShardTotals,
    /// As counted again from the rows.
    #[n(2)]
    pub records: RecordTotals,
    /// The programs by which the shard decides, by id.
    #[n(3)]
    pub programs: Vec<Program>,
    /// Whether the shard has given records to another one, or has taken them over. Totals stay where they were counted, so
    /// they then match the records only in the sum over all shards.
    #[n(4)]
    pub was_split: bool,
    /// `None`: no program has any rows here.
    #[n(5)]
    pub registers: Option<BTreeMap<ProgramId, RegisterCounts>>,
}

impl ShardSummary {
    /// The invariants that this shard breaks.
    #[must_use]
    pub fn contradictions(&self) -> Vec<String> {
        let (kept, records) = (&self.totals, &self.records);
        let mut found = match self.was_split {
            true => Vec::new(),
            false => Self::contradictions_of_all(&[self]),
        };
        found.extend(unequal(
            "outbox rows, and sales with voids",
            records.outbox_rows,
            kept.outbox_rows(),
        ));
        found.extend(unequal(
            "records over the limit",
            records.records_over_limit,
            0,
        ));
        found
    }

    /// The invariants that all shards of a cluster break together. Each may be summarized at a moment of its own.
    #[must_use]
    pub fn contradictions_of_all(shards: &[&Self]) -> Vec<String> {
        let sum = |of: fn(&Self) -> u64| shards.iter().copied().map(of).sum();
        let sales = unequal(
            "sales granted or on slips, and in the records",
            sum(|shard| shard.totals.grants + shard.totals.slips),
            sum(|shard| shard.records.grants + shard.totals.grants_retired),
        );
        let units = unequal(
            "units granted or on slips, and in the records",
            sum(|shard| shard.totals.units_granted + shard.totals.units_on_slips),
            sum(|shard| shard.records.units + shard.totals.units_retired),
        );
        sales.into_iter().chain(units).collect()
    }
}

fn unequal(what: &str, one: u64, other: u64) -> Option<String> {
    (one != other).then(|| format!("{what}: {one} is not {other}"))
}

/// Both sides of the stock identity, as one shard holds them at one log index: what its citizens bought, and what its
/// sites have. Sent in parts; [`StockAudit::merge`] puts them together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct StockAudit {
    /// The shard's clock, Unix milliseconds.
    #[n(0)]
    pub clock_ms: i64,
    /// The stock of its sites, in key order.
    #[n(1)]
    pub stock: Vec<AuditedStock>,
    /// Up to which sequence number the outbox of each source shard was applied here.
    #[n(2)]
    pub watermarks: Vec<(ShardId, u64)>,
    /// Units that its citizens bought, live and retired, by site and product.
    #[n(3)]
    pub sold: BTreeMap<(SiteCode, ProductId), SoldUnits>,
    /// Rows that are still in its outbox.
    #[n(4)]
    pub rows: Vec<DeliveredRow>,
    /// The shard's part of the ring. Earlier releases do not send it.
    #[n(5)]
    pub range: Option<RingRange>,
    /// Parts of that range where a source's outbox was applied beyond its watermark, and up to which sequence number.
    #[cbor(n(6), with = "added", has_nil)]
    pub watermarks_ahead: Vec<(ShardId, RingRange, u64)>,
    /// Rows that are still in the outboxes of the shards that were merged into it.
    #[cbor(n(7), with = "added", has_nil)]
    pub inherited_rows: Vec<(ShardId, DeliveredRow)>,
}

/// One product at one site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AuditedStock {
    /// The site.
    #[n(0)]
    pub site: SiteKey,
    /// The product.
    #[n(1)]
    pub product: ProductId,
    /// As kept.
    #[n(2)]
    pub stock: StockRecord,
    /// Code of the site; `None`: it was never imported.
    #[n(3)]
    pub code: Option<SiteCode>,
}

impl StockAudit {
    /// Parts with at most `rows_max` rows each, and at least one part.
    #[must_use]
    pub fn into_parts(self, rows_max: usize) -> Vec<Self> {
        let mut parts = vec![Self {
            clock_ms: self.clock_ms,
            watermarks: self.watermarks,
            watermarks_ahead: self.watermarks_ahead,
            range: self.range,
            ..Self::default()
        }];
        parts.extend(self.inherited_rows.chunks(rows_max).map(|rows| Self {
            inherited_rows: rows.to_vec(),
            ..Self::default()
        }));
        parts.extend(self.stock.chunks(rows_max).map(|stock| Self {
            stock: stock.to_vec(),
            ..Self::default()
        }));
        parts.extend(self.rows.chunks(rows_max).map(|rows| Self {
            rows: rows.to_vec(),
            ..Self::default()
        }));
        let mut sold = self.sold.into_iter().peekable();
        while sold.peek().is_some() {
            parts.push(Self {
                sold: sold.by_ref().take(rows_max).collect(),
                ..Self::default()
            });
        }
        parts
    }

    /// Adds a part of the same audit.
    pub fn merge(&mut self, part: Self) {
        self.clock_ms = self.clock_ms.max(part.clock_ms);
        self.range = self.range.or(part.range);
        self.stock.extend(part.stock);
        self.watermarks.extend(part.watermarks);
        self.sold.extend(part.sold);
        self.rows.extend(part.rows);
        self.watermarks_ahead.extend(part.watermarks_ahead);
        self.inherited_rows.extend(part.inherited_rows);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_audit_is_the_same_after_it_was_sent_in_parts() {
        let sold = |number: u64| {
            let site = SiteCode::parse(&format!("S-{number}")).unwrap();
            let units = SoldUnits {
                sold: number,
                voided: 0,
            };
            ((site, ProductId::parse("mask").unwrap()), units)
        };
        let audit = StockAudit {
            clock_ms: 7,
            range: Some(RingRange::FULL),
            watermarks: vec![(ShardId(1), 9)],
            sold: (1..=5).map(sold).collect(),
            ..StockAudit::default()
        };
        let parts = audit.clone().into_parts(2);
        assert_eq!(parts.len(), 4);
        let mut merged = StockAudit::default();
        for part in parts {
            merged.merge(part);
        }
        assert_eq!(merged, audit);
    }
}
