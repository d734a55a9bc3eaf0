//! Compares reports and stock with the model, and verifies the cluster.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::checkpoint;
use quorate_proto::{
    books::Movements,
    command::{CommandBody, RecordSlip},
    counts::{DayCounts, DayKey, ShardSummary},
    ids::{ProductId, SiteKey},
    query::{Query, TimeRange},
    set_aside::SetAsideRecord,
    site::SiteProfile,
    stock::{AcceptStock, ListedSale, StockOffset, StockRecord},
    time::date_number,
};

use super::{SITES, World};
use crate::{
    cluster::failed,
    excuse::Excuse,
    failure::{Check, Checked},
    model::{DAY_MS, Denial, RequestNumber, Sale, date_of},
    translate::{self, program_id},
};

pub(super) const ALWAYS: TimeRange = TimeRange {
    from_ms: 0,
    to_ms: i64::MAX,
};

/// A row of the report of faults: the product, its steps, those beyond the ration, whether it was undone, and the reason.
type ReportRow = (ProductId, u32, u32, bool, Option<Denial>);

/// What a verification finds.
struct Verification {
    contradictions: Vec<String>,
    /// Each with what the site has counted beyond the holders' records.
    stock: BTreeMap<(SiteKey, ProductId), (StockRecord, StockOffset)>,
}

impl World {
    pub(super) fn audit(&mut self) -> Checked {
        if self.loss.is_some() {
            self.repair()?;
        }
        // The first round ends a sweep that is under way, and deletes the outbox rows that were acknowledged before.
        for _ in 0..2 {
            self.deliver_and_compare()?;
            self.advance_to(self.now_ms() + DAY_MS, usize::MAX)?;
        }
        self.deliver_and_compare()?;
        let set_aside = self.cluster.gather::<SetAsideRecord>(Query::SetAside)?;
        self.expect_empty(Check::Apply, "records that are set aside", set_aside)?;
        self.compare_stock()?;
        self.compare_statements()?;
        self.compare_erased_days()?;
        self.compare_payments()?;
        self.compare_unsettled()?;
        self.compare_reports()?;
        self.programs()
            .into_iter()
            .try_for_each(|it| self.compare_daily(it))?;
        self.compare_awaited()?;
        self.compare_retention()?;
        for who in self.everybody() {
            // A check has a record copied, and rare buyers are to stay under the previous pepper.
            if self.cluster.previous_key(who.1).is_none() {
                let request = self.any_request(who);
                let last_named_ms = self.holder(who).last_named_ms;
                self.check(who, &request)?;
                self.holder_mut(who).last_named_ms = last_named_ms;
            }
        }
        Ok(())
    }

    /// Before cluster version 7, the books of a repaired site stay as they are.
    pub(super) fn forgive_earlier_version(&mut self, sites: &[usize]) -> Checked {
        for (place, (found, expected)) in self.stock_moved(&self.verify()?) {
            if sites.contains(&place.0) {
                self.skip(
                    Check::Stock,
                    Excuse::EarlierRepair,
                    usize::from(expected != found),
                );
                *self.model.uncounted.entry(place).or_default() += expected - found;
            }
        }
        Ok(())
    }

    /// These sites have lost deliveries since this instant. An operator can have their sums booked, but not their single sales listed.
    pub(super) fn doubt_lists(&mut self, sites: &[usize], since_ms: i64) {
        let holders = self.model.holders_mut();
        // A change of any sale can lower the flags of others.
        for holder in holders.filter(|it| it.last_named_ms >= since_ms - 3 * DAY_MS) {
            for sale in holder
                .sales
                .iter_mut()
                .filter(|it| sites.contains(&it.request.site))
            {
                sale.flag.may_differ_at_site |= sale.changed_ms > since_ms - 36 * DAY_MS;
            }
        }
    }

    /// What an operator does after a repair. The statements must show each difference as lost or corrected.
    pub(super) fn accept_differences(&mut self) -> Checked {
        for ((site, product), (stock, offset)) in self.verify()?.stock {
            if offset != stock.accepted.unwrap_or_default() && self.cluster.is_sixth() {
                self.happen("differences accepted");
                let accept = CommandBody::AcceptStock(AcceptStock::new(site, product, offset));
                let before = self.all_programs()?;
                // The answer to the first attempt is lost.
                for _ in 0..2 {
                    self.cluster
                        .run(self.cluster.owner(site.position()), accept.clone())?;
                }
                if self.expects_seventh() {
                    let booked = self
                        .expect_corrections(&before)?
                        .remove(&(site, product))
                        .unwrap_or_default()
                        .parts;
                    let [whole, earlier] =
                        [offset, stock.accepted.unwrap_or_default()].map(|it| it.sold - it.voided);
                    self.expect(
                        Check::Mark,
                        ("lost less corrected", product),
                        booked.lost - booked.corrected,
                        Ok(whole - earlier),
                    )?;
                }
            }
        }
        Ok(())
    }

    fn compare_stock(&mut self) -> Checked {
        let verification = self.verify()?;
        for (place, (found, expected)) in self.stock_moved(&verification) {
            self.expect(Check::Stock, place, found, Ok(expected))?;
        }
        self.expect_empty(Check::Verify, "contradictions", verification.contradictions)?;
        for ((_, product), (stock, offset)) in verification.stock {
            self.expect(
                Check::Verify,
                ("difference", product),
                offset,
                Ok(stock.accepted.unwrap_or_default()),
            )?;
        }
        Ok(())
    }

    /// For each site and product, what has left it by its stock and by the model, in thousandths of a unit.
    fn stock_moved(
        &self,
        verification: &Verification,
    ) -> BTreeMap<(usize, &'static str), (i64, i64)> {
        let (expected, mut moved) = (self.model.stock_moved(), BTreeMap::new());
        // The last program that has a product says what its steps are.
        for product in self.model.products() {
            for site in 0..SITES {
                let key = (
                    translate::site_key(site),
                    translate::product_id(product.name),
                );
                let found = verification
                    .stock
                    .get(&key)
                    .map_or(0, |(stock, _)| Movements::of(stock).handed_over());
                let expected = expected.get(&(site, product.name)).copied().unwrap_or(0);
                moved.insert((site, product.name), (product.thousandths(found), expected));
            }
        }
        moved
    }

    fn verify(&self) -> Checked<Verification> {
        let (mut summaries, mut stock) =
            (Vec::new(), BTreeMap::<_, (StockRecord, StockOffset)>::new());
        for (id, shard) in &self.cluster.shards {
            let (summary, audit) = checkpoint::summarize(&shard.rows, *id).map_err(failed)?;
            summaries.push(summary);
            for audited in audit.stock {
                let (record, offset) = stock.entry((audited.site, audited.product)).or_default();
                offset.sold += audited.stock.sold.cast_signed();
                offset.voided += audited.stock.voided.cast_signed();
                *record = audited.stock;
            }
            for ((code, product), units) in audit.sold {
                let (_, offset) = stock.entry((SiteKey::of(&code), product)).or_default();
                offset.sold -= units.sold.cast_signed();
                offset.voided -= units.voided.cast_signed();
            }
        }
        let mut contradictions = ShardSummary::contradictions_of_all(&Vec::from_iter(&summaries));
        contradictions.extend(summaries.iter().flat_map(ShardSummary::contradictions));
        Ok(Verification {
            contradictions,
            stock,
        })
    }

    fn compare_reports(&mut self) -> Checked {
        let irregular = self.report(|page| Query::Irregular { sold: ALWAYS, page })?;
        let over_quota = self.report(|page| Query::OverQuota { sold: ALWAYS, page })?;
        let mut differences = Vec::new();
        for who in self.everybody() {
            let program = &self.model.programs[who.0];
            for sale in program.holders[who.1]
                .sales
                .iter()
                .filter(|it| it.recorded_ms > program.erasable_before_ms)
            {
                let known = if sale.flag.may_differ_at_site {
                    Err(Excuse::RepairedList)
                } else if sale.flag.is_in_doubt || sale.is_in_doubt {
                    Err(Excuse::UnknownFlag)
                } else {
                    Ok(())
                };
                let mut expected = self.report_rows(who.0, sale);
                let of = |report: &BTreeMap<_, Vec<_>>| {
                    report.get(&sale.number).cloned().unwrap_or_default()
                };
                if !expected.is_empty()
                    || irregular.contains_key(&sale.number)
                    || over_quota.contains_key(&sale.number)
                {
                    differences.push((
                        "irregular",
                        sale.number,
                        of(&irregular),
                        known.map(|()| expected.clone()),
                    ));
                    expected.retain(|(_, _, over_by, ..)| *over_by > 0);
                    differences.push((
                        "over quota",
                        sale.number,
                        of(&over_quota),
                        known.map(|()| expected),
                    ));
                }
            }
        }
        differences
            .into_iter()
            .try_for_each(|(report, number, found, expected)| {
                self.expect(Check::Report, (report, number), found, expected)
            })
    }

    fn report(
        &self,
        query: fn(quorate_proto::query::PageRequest) -> Query,
    ) -> Checked<BTreeMap<RequestNumber, Vec<ReportRow>>> {
        let mut report = BTreeMap::<_, Vec<_>>::new();
        for (_, listed) in self
            .cluster
            .gather::<(Option<SiteProfile>, ListedSale)>(query)?
        {
            let (line, number) = (listed.sale, translate::request_number(listed.request_id));
            if !listed.awaits_confirmation {
                let reason = line
                    .fault()
                    .and_then(|(reason, detail)| translate::denial(reason, detail));
                report.entry(number).or_default().push((
                    line.product,
                    line.quantity,
                    line.over_by,
                    line.voided_at_ms.is_some(),
                    reason,
                ));
            }
        }
        Ok(report)
    }

    fn report_rows(&self, program: usize, sale: &Sale) -> Vec<ReportRow> {
        let rows = sale.kept_lines().enumerate().filter_map(|(index, line)| {
            let (over_by, irregularity) = sale.fault(index);
            let reason = irregularity.or((over_by > 0).then_some(Denial::OverLimit))?;
            let product = translate::product_id(self.scheme(program).products[line.product].name);
            Some((
                product,
                line.steps,
                over_by,
                sale.voided.is_some(),
                Some(reason),
            ))
        });
        rows.collect()
    }

    /// Online sales, slips, voids, sales that are still beyond the ration, and irregular ones.
    fn compare_daily(&mut self, program: usize) -> Checked {
        let query = |page| Query::Daily {
            program: program_id(program),
            first_date: 0,
            last_date: 99_991_231,
            page,
        };
        let mut found = BTreeMap::<u32, DayCounts>::new();
        for (key, counts) in self.cluster.gather::<(DayKey, DayCounts)>(query)? {
            found.entry(key.date).or_default().add(&counts);
        }
        let after = |at_ms| self.model.zone.day(at_ms) + 2;
        let (first_day, first_known) = (
            after(self.now_ms() - 390 * DAY_MS),
            after(self.counts_known_from_ms),
        );
        let (mut expected, mut in_doubt) = (BTreeMap::<_, [u64; 5]>::new(), BTreeSet::new());
        let sales = self.model.programs[program]
            .holders
            .iter()
            .flat_map(|it| &it.sales);
        for sale in sales.filter(|it| it.reported_day() >= first_day) {
            let counted = [
                !sale.is_paper,
                sale.is_paper,
                sale.voided.is_some(),
                sale.flag.over_by > 0,
                sale.flag.irregularity.is_some(),
            ];
            let counts = expected.entry(sale.reported_day()).or_default();
            counts
                .iter_mut()
                .zip(counted)
                .for_each(|(count, counts)| *count += u64::from(counts));
            in_doubt.extend(sale.flag.is_in_doubt.then_some(sale.reported_day()));
        }
        for (day, expected) in expected {
            let it = found.remove(&date_number(date_of(day))).unwrap_or_default();
            let counts = [
                it.online_sales,
                it.paper_sales,
                it.voids,
                it.still_over_quota(),
                it.irregular_sales.unwrap_or(0),
            ];
            let (what, is_known) = ((program, date_of(day)), day >= first_known);
            let known = is_known.then_some(&expected).ok_or(Excuse::ChangedCounts);
            self.expect(Check::Daily, what, &counts[..3], known.map(|it| &it[..3]))?;
            let flags = (!in_doubt.contains(&day))
                .then_some(&expected[3..])
                .ok_or(Excuse::UnknownFlag);
            self.expect(Check::Daily, what, &counts[3..], known.and(flags))?;
        }
        Ok(())
    }

    fn compare_awaited(&mut self) -> Checked {
        let listed = self.cluster.gather::<RecordSlip>(Query::AwaitedSlips)?;
        let mut found: Vec<_> = listed
            .iter()
            .map(|it| translate::request_number(it.request_id))
            .collect();
        let mut expected = Vec::new();
        for who in self.everybody() {
            let certain: Vec<_> = self.awaited(who).map(|it| it.number).collect();
            found.retain(|number| {
                certain.contains(number)
                    || self
                        .holder(who)
                        .awaited
                        .iter()
                        .all(|it| it.number != *number)
            });
            self.skip(
                Check::Awaited,
                Excuse::ChangedGrant,
                self.holder(who).awaited.len() - certain.len(),
            );
            expected.extend(certain);
        }
        found.sort_unstable();
        expected.sort_unstable();
        self.expect(Check::Awaited, "listed slips", found, Ok(expected))
    }
}
