//! What a journal keeps beside slips: the summaries of programs, the keys of cards, open sales, settlements, voids and visits. Pure.

use std::collections::BTreeMap;

use quorate_proto::{
    ids::{ProgramId, RequestId},
    v1::ProgramSummary,
};

use crate::{
    limits::{SETTLED_KEPT, SETTLED_KEPT_MS},
    own_sale::OwnSale,
    record::Record,
    settlement::Settlement,
    stored_void::StoredVoid,
    visit::Visit,
};

/// A terminal that sells under no program that takes lines has only visits and voids.
#[derive(Debug, Default)]
pub(crate) struct Orders {
    pub(crate) summaries: BTreeMap<ProgramId, ProgramSummary>,
    pub(crate) card_keys: Vec<[u8; 32]>,
    /// By the request id of the sale.
    pub(crate) sales: BTreeMap<RequestId, OwnSale>,
    /// By the request id of the sale.
    pub(crate) settlements: BTreeMap<RequestId, Settlement>,
    /// By the request id of the sale.
    pub(crate) visits: BTreeMap<RequestId, Visit>,
    /// By the request id of the sale.
    pub(crate) voids: BTreeMap<RequestId, StoredVoid>,
}

impl Orders {
    pub(crate) fn keep_sale(&mut self, id: RequestId, mut sale: OwnSale) {
        let tag = std::mem::take(&mut sale.card_tag);
        if !tag.is_empty() {
            self.visits.insert(id, Visit::of_format_3(&sale, tag));
        }
        self.sales.insert(id, sale);
    }

    /// Whether a sale, a visit, or an answered settlement or void is of no more use at this time of the ledger.
    pub(crate) fn has_expired(&self, now_ms: i64) -> bool {
        let answered = self.settlements.values().filter(|it| it.answer.is_some());
        let sales = self.sales.values().map(|sale| sale.at_ms);
        let refused = self.voids.values().filter(|it| !it.waits());
        let answered = answered
            .map(|it| it.at_ms)
            .chain(refused.map(|it| it.at_ms));
        let oldest_ms = sales.chain(answered).min();
        oldest_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) >= SETTLED_KEPT_MS)
            || self.visits.values().any(|visit| visit.until_ms <= now_ms)
    }

    /// Its records in a compacted journal: every settlement and void that waits, and the newest of the rest that has not expired.
    pub(crate) fn compacted(&self, now_ms: Option<i64>) -> Vec<Record> {
        let is_current =
            |at_ms| now_ms.is_none_or(|now| now.saturating_sub(at_ms) < SETTLED_KEPT_MS);
        let summaries = self.summaries.clone().into_iter();
        let mut records: Vec<_> = summaries.map(|(id, it)| Record::Summary(id, it)).collect();
        if !self.card_keys.is_empty() {
            records.push(Record::CardKeys(self.card_keys.clone()));
        }
        let mut spare = Vec::new();
        for (id, sale) in &self.sales {
            spare.push((sale.at_ms, Record::OwnSale(*id, sale.clone())));
        }
        for settlement in self.settlements.values() {
            let record = Record::Settlement(settlement.clone());
            if settlement.answer.is_none() {
                records.push(record);
            } else {
                spare.push((settlement.at_ms, record));
            }
        }
        for (sale, void) in &self.voids {
            let record = Record::Void(*sale, void.clone());
            if void.waits() {
                records.push(record);
            } else {
                spare.push((void.at_ms, record));
            }
        }
        spare.retain(|(at_ms, _)| is_current(*at_ms));
        records.extend(newest(spare));
        let visits = self.visits.iter();
        let visits = visits.filter(|(_, it)| now_ms.is_none_or(|now_ms| now_ms < it.until_ms));
        let visits = visits.map(|(id, it)| (it.at_ms, Record::Visit(*id, it.clone())));
        records.extend(newest(visits.collect()));
        records
    }
}

/// As many of these records, each with its time, as a journal keeps.
fn newest(mut records: Vec<(i64, Record)>) -> impl Iterator<Item = Record> {
    records.sort_by_key(|(at_ms, _)| *at_ms);
    let dropped = records.len().saturating_sub(SETTLED_KEPT);
    records.into_iter().skip(dropped).map(|(_, record)| record)
}
