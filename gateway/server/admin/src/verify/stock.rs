//! Compares the stock of every site with what the citizens' records say was sold there.
//!
//! The stock of the sites is read first, the citizens' records later. A sale that its site's shard has not applied yet
//! is still in an outbox, behind the watermark of the site's shard. So the records, less those outbox rows, must match
//! the stock exactly, while sales go on. Outbox rows are kept for a minute after they were applied: if more time passed
//! between the two checkpoints, a difference proves nothing and is reported as unknown. A difference that an operator has accepted is
//! left out.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use quorate_proto::{
    admin::{self, Health, StockDifference, StockVerification},
    counts::StockAudit,
    ids::{ProductId, RingPosition, ShardId, SiteCode, SiteKey},
    ring::RingRange,
    stock::StockOffset,
};

use crate::limits;

/// Both sides, as far as they were read.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Comparison {
    /// By site and product.
    entries: BTreeMap<(SiteKey, ProductId), Entry>,
    /// By source; each list ascends by target.
    watermarks: BTreeMap<ShardId, Vec<(ShardId, u64)>>,
    /// By source: parts of the ring where its outbox was applied beyond the watermark of their shard.
    ahead: BTreeMap<ShardId, Vec<(RingRange, u64)>>,
    /// When the first shard's sites were read, Unix milliseconds.
    sites_at_ms: Option<i64>,
    /// When the last shard's citizens were read, Unix milliseconds.
    citizens_at_ms: Option<i64>,
    missing: Vec<String>,
}

/// One product at one site. The sums wrap around, so that the counts of a damaged record cannot overflow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Encode, Decode)]
pub(super) struct Entry {
    #[n(0)]
    code: Option<SiteCode>,
    #[n(1)]
    on_hand: i64,
    /// Units sold according to the site, less those in the citizens' records and those accepted. It must be 0 in the end.
    #[n(2)]
    sold: i64,
    /// The same for voided units.
    #[n(3)]
    voided: i64,
    #[n(4)]
    accepted: Option<StockOffset>,
    /// `None`: it was saved by an earlier release, or the site has no stock of the product.
    #[n(5)]
    is_adjusted: Option<bool>,
}

/// A piece of a saved [`Comparison`].
#[derive(Debug, Encode, Decode)]
pub(super) enum Part {
    #[n(0)]
    Entries(#[n(0)] Vec<((SiteKey, ProductId), Entry)>),
    /// Those of one source.
    #[n(1)]
    Watermarks(#[n(0)] ShardId, #[n(1)] Vec<(ShardId, u64)>),
    #[n(2)]
    Rest {
        #[n(0)]
        sites_at_ms: Option<i64>,
        #[n(1)]
        citizens_at_ms: Option<i64>,
        #[n(2)]
        missing: Vec<String>,
    },
    /// Those of one source.
    #[n(3)]
    Ahead(#[n(0)] ShardId, #[n(1)] Vec<(RingRange, u64)>),
}

impl Comparison {
    /// Adds the stock of a shard's sites.
    pub(super) fn add_sites(&mut self, shard: ShardId, audit: StockAudit) {
        let at_ms = audit.clock_ms;
        self.sites_at_ms = Some(self.sites_at_ms.map_or(at_ms, |first| first.min(at_ms)));
        for (source, seq) in audit.watermarks {
            let targets = self.watermarks.entry(source).or_default();
            let place = targets.partition_point(|(target, _)| *target < shard);
            targets.insert(place, (shard, seq));
        }
        for (source, range, seq) in audit.watermarks_ahead {
            // A split copies them whole.
            let own = audit.range.and_then(|own| own.intersection(range));
            self.ahead
                .entry(source)
                .or_default()
                .extend(own.map(|it| (it, seq)));
        }
        for audited in audit.stock {
            let (stock, accepted) = (&audited.stock, audited.stock.accepted.unwrap_or_default());
            let entry = Entry {
                code: audited.code,
                on_hand: stock.on_hand(),
                sold: stock.sold.cast_signed().wrapping_sub(accepted.sold),
                voided: stock.voided.cast_signed().wrapping_sub(accepted.voided),
                accepted: stock.accepted,
                is_adjusted: Some(stock.adjusted != 0),
            };
            self.entries.insert((audited.site, audited.product), entry);
        }
    }

    /// Adds what a shard's citizens bought, or a part of it, after the sites of all shards were added.
    pub(super) fn add_citizens(
        &mut self,
        source: ShardId,
        audit: StockAudit,
        owner: impl Fn(RingPosition) -> Option<ShardId>,
    ) {
        let at_ms = audit.clock_ms;
        self.citizens_at_ms = Some(self.citizens_at_ms.map_or(at_ms, |last| last.max(at_ms)));
        for ((code, product), units) in audit.sold {
            let entry = self.entry(code, product);
            entry.sold = entry.sold.wrapping_sub_unsigned(units.sold);
            entry.voided = entry.voided.wrapping_sub_unsigned(units.voided);
        }
        let own = audit.rows.into_iter().map(|row| (source, row));
        for (source, delivered) in own.chain(audit.inherited_rows) {
            let row = delivered.row;
            let position = SiteKey::of(&row.site_code).position();
            let ahead = self.ahead.get(&source).into_iter().flatten();
            let ahead = ahead.filter_map(|(range, seq)| range.contains(position).then_some(*seq));
            let watermark = owner(position).and_then(|target| self.watermark(source, target));
            let applied = ahead.chain(watermark).max();
            if applied.is_some_and(|applied| delivered.seq <= applied) {
                continue;
            }
            let entry = self.entry(row.site_code, row.sale.product);
            entry.sold = entry.sold.wrapping_add_unsigned(row.units().sold);
            entry.voided = entry.voided.wrapping_add_unsigned(row.units().voided);
        }
    }

    /// Frees what was needed to add the citizens of this shard.
    pub(super) fn end_citizens(&mut self, source: ShardId) {
        self.watermarks.remove(&source);
    }

    fn watermark(&self, source: ShardId, target: ShardId) -> Option<u64> {
        let targets = self.watermarks.get(&source)?;
        let place = targets.binary_search_by_key(&target, |(target, _)| *target);
        Some(targets[place.ok()?].1)
    }

    /// Whether a shard could not be read, so that reading the others is of no use.
    pub(super) fn is_incomplete(&self) -> bool {
        !self.missing.is_empty()
    }

    /// The pieces from which [`Comparison::add_part`] makes the same comparison.
    pub(super) fn parts(&self) -> impl Iterator<Item = Part> {
        let mut entries = self.entries.iter();
        let entries = std::iter::from_fn(move || {
            let some = entries.by_ref().take(limits::VERIFY_ROWS_PER_PART);
            let some: Vec<_> = some.map(|(place, entry)| (*place, *entry)).collect();
            (!some.is_empty()).then_some(Part::Entries(some))
        });
        let watermarks = self.watermarks.iter();
        let watermarks = watermarks.map(|(source, all)| Part::Watermarks(*source, all.clone()));
        let ahead = self.ahead.iter();
        let ahead = ahead.map(|(source, all)| Part::Ahead(*source, all.clone()));
        entries.chain(watermarks).chain(ahead).chain([Part::Rest {
            sites_at_ms: self.sites_at_ms,
            citizens_at_ms: self.citizens_at_ms,
            missing: self.missing.clone(),
        }])
    }

    /// Adds a piece of a saved comparison.
    pub(super) fn add_part(&mut self, part: Part) {
        match part {
            Part::Entries(entries) => self.entries.extend(entries),
            Part::Watermarks(source, targets) => {
                self.watermarks.insert(source, targets);
            }
            Part::Ahead(source, ranges) => {
                self.ahead.insert(source, ranges);
            }
            Part::Rest {
                sites_at_ms,
                citizens_at_ms,
                missing,
            } => {
                self.sites_at_ms = sites_at_ms;
                self.citizens_at_ms = citizens_at_ms;
                self.missing = missing;
            }
        }
    }

    /// A shard could not be read. Its citizens may have bought anywhere, so nothing can be compared.
    pub(super) fn add_missing(&mut self, shard: ShardId, why: &str) {
        self.missing.push(format!("shard {shard}: {why}"));
    }

    fn entry(&mut self, code: SiteCode, product: ProductId) -> &mut Entry {
        let key = (SiteKey::of(&code), product);
        let entry = self.entries.entry(key).or_default();
        entry.code = Some(code);
        entry
    }

    /// The result, with every difference.
    pub(super) fn result(self) -> StockVerification {
        if self.is_incomplete() {
            return StockVerification {
                health: Health::Unknown.into(),
                detail: format!("not compared: {}", self.missing.join("; ")),
                ..StockVerification::default()
            };
        }
        let apart_ms = match (self.sites_at_ms, self.citizens_at_ms) {
            (Some(sites), Some(citizens)) => citizens.saturating_sub(sites),
            _ => 0,
        };
        let compared = self.entries.len() as u64;
        let entries = self.entries.into_iter();
        let differences: Vec<StockDifference> = entries
            .filter_map(|((site, product), entry)| entry.difference(site, product))
            .collect();
        let (health, detail) = match differences.len() {
            0 => (Health::Ok, String::new()),
            _ if apart_ms > limits::STOCK_SIDES_APART_MS_MAX => (
                Health::Unknown,
                format!("reading took {apart_ms} ms, too long to compare; verify again"),
            ),
            different => (
                Health::Bad,
                format!("{different} of {compared} sites and products differ"),
            ),
        };
        StockVerification {
            health: health.into(),
            detail,
            compared,
            differences,
        }
    }
}

impl Entry {
    fn difference(&self, site: SiteKey, product: ProductId) -> Option<StockDifference> {
        if (self.sold, self.voided) == (0, 0) {
            return None;
        }
        let surplus = self.sold.wrapping_sub(self.voided);
        let accepted = self.accepted.unwrap_or_default();
        let site_key = self.code.is_none().then(|| site.get().to_vec());
        let offset = admin::StockOffset {
            site_code: self.code.map(|it| it.to_string()).unwrap_or_default(),
            site_key: site_key.unwrap_or_default().into(),
            product: product.to_string(),
            sold: self.sold.wrapping_add(accepted.sold),
            voided: self.voided.wrapping_add(accepted.voided),
        };
        Some(StockDifference {
            site_code: match self.code {
                Some(code) => code.to_string(),
                None => format!("site {site}, never imported"),
            },
            product: product.to_string(),
            on_hand: self.on_hand,
            expected: self.on_hand.wrapping_add(surplus),
            is_adjusted: self.is_adjusted == Some(true),
            sold: self.sold,
            voided: self.voided,
            offset: Some(offset),
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::{
        counts::{AuditedStock, SoldUnits},
        ids::{ProgramId, RequestId},
        sale::SaleKind,
        stock::{DeliveredRow, OutboxRow, SiteSale, StockRecord},
    };

    use quorate_proto::stock::OutboxKind;

    use super::*;

    const SITES: ShardId = ShardId(1);
    const CITIZENS: ShardId = ShardId(2);

    fn code() -> SiteCode {
        SiteCode::parse("P-1").unwrap()
    }

    fn product() -> ProductId {
        ProductId::parse("mask").unwrap()
    }

    /// The site's shard has applied the outbox up to row 7.
    fn sites(sold: u64, voided: u64) -> StockAudit {
        let stock = StockRecord {
            received: 250,
            adjusted: -3,
            sold,
            voided,
            ..StockRecord::default()
        };
        StockAudit {
            stock: vec![AuditedStock {
                site: SiteKey::of(&code()),
                product: product(),
                stock,
                code: Some(code()),
            }],
            watermarks: vec![(CITIZENS, 7)],
            ..StockAudit::default()
        }
    }

    fn citizens(sold: u64, voided: u64, rows: &[(u64, OutboxKind, u32)]) -> StockAudit {
        let row = |(seq, kind, quantity): &(u64, OutboxKind, u32)| DeliveredRow {
            seq: *seq,
            row: OutboxRow {
                is_unsettled: false,
                kind: *kind,
                at_ms: 0,
                site_code: code(),
                request_id: RequestId::from_bytes([7; 16]).unwrap(),
                sold_at_ms: 0,
                sale: SiteSale {
                    program: ProgramId::parse("mask").unwrap(),
                    product: product(),
                    quantity: *quantity,
                    kind: SaleKind::Online,
                    over_by: 0,
                    voided_at_ms: None,
                    granted: None,
                    line: None,
                    flag: None,
                },
            },
        };
        StockAudit {
            sold: [((code(), product()), SoldUnits { sold, voided })].into(),
            rows: rows.iter().map(row).collect(),
            ..StockAudit::default()
        }
    }

    fn compare(sites: StockAudit, citizens: StockAudit) -> StockVerification {
        let mut comparison = Comparison::default();
        comparison.add_sites(SITES, sites);
        comparison.add_citizens(CITIZENS, citizens, |_| Some(SITES));
        comparison.result()
    }

    #[test]
    fn sales_in_the_outbox_are_no_difference() {
        use OutboxKind::{Sold, Voided};
        let citizens = citizens(13, 3, &[(7, Sold, 2), (8, Sold, 3), (9, Voided, 1)]);
        let result = compare(sites(10, 2), citizens.clone());
        assert_eq!(result.health(), Health::Ok, "{result:?}");
        assert_eq!(result.compared, 1);

        // The same with a row lost, and with one applied twice.
        for sold in [8, 12] {
            let result = compare(sites(sold, 2), citizens.clone());
            assert_eq!(result.health(), Health::Bad);
            let found = &result.differences[0];
            assert_eq!((found.site_code.as_str(), found.expected), ("P-1", 239));
            assert_eq!(found.on_hand, 249 - sold as i64);
        }
    }

    #[test]
    fn an_accepted_difference_is_left_out_and_is_part_of_the_next_offset() {
        let accepted = |sold| {
            let mut sites = sites(sold, 2);
            sites.stock[0].stock.accepted = Some(StockOffset::new(30, -1));
            compare(sites, citizens(10, 3, &[]))
        };
        assert_eq!(accepted(40).health(), Health::Ok);
        let found = &accepted(45).differences[0];
        assert_eq!((found.sold, found.voided, found.is_adjusted), (5, 0, true));
        let offset = found.offset.as_ref().unwrap();
        assert_eq!(
            (&*offset.site_code, offset.sold, offset.voided),
            ("P-1", 35, -1)
        );
    }

    #[test]
    fn a_sale_that_its_site_never_received_is_found() {
        let result = compare(StockAudit::default(), citizens(2, 0, &[]));
        assert_eq!(result.health(), Health::Bad);
        let found = &result.differences[0];
        assert_eq!((found.on_hand, found.expected), (0, -2));
        let delayed = citizens(2, 0, &[(1, OutboxKind::Sold, 2)]);
        let result = compare(StockAudit::default(), delayed);
        assert_eq!(result.health(), Health::Ok, "it is still in the outbox");
    }

    #[test]
    fn errors_that_cancel_out_are_found() {
        let result = compare(sites(12, 4), citizens(10, 2, &[]));
        assert_eq!(result.health(), Health::Bad);
    }

    #[test]
    fn a_difference_proves_nothing_if_reading_took_too_long() {
        let early = |audit| StockAudit {
            clock_ms: 1_000,
            ..audit
        };
        let late = |audit| StockAudit {
            clock_ms: 1_000 + limits::STOCK_SIDES_APART_MS_MAX + 1,
            ..audit
        };
        let result = compare(early(sites(10, 0)), late(citizens(12, 0, &[])));
        assert_eq!(result.health(), Health::Unknown);
        assert!(result.detail.contains("verify again"), "{}", result.detail);
        let result = compare(early(sites(10, 0)), late(citizens(10, 0, &[])));
        assert_eq!(result.health(), Health::Ok);
    }

    #[test]
    fn without_every_shard_the_result_is_unknown() {
        let mut comparison = Comparison::default();
        comparison.add_sites(SITES, sites(10, 0));
        comparison.add_missing(CITIZENS, "no answer in time");
        let result = comparison.result();
        assert_eq!(result.health(), Health::Unknown);
        assert!(result.detail.contains("shard 2"), "{}", result.detail);
    }

    #[test]
    fn every_difference_is_listed() {
        let sold = |number: usize| {
            let code = SiteCode::parse(&format!("P-{number}")).unwrap();
            ((code, product()), SoldUnits { sold: 1, voided: 0 })
        };
        let citizens = StockAudit {
            sold: (0..150).map(sold).collect(),
            ..StockAudit::default()
        };
        let result = compare(StockAudit::default(), citizens);
        assert_eq!(result.differences.len(), 150);
        assert_eq!(result.compared, 150);
        assert!(result.detail.starts_with("150 of 150"), "{}", result.detail);
    }
}
