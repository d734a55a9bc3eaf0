//! What a journal keeps beside slips: the summaries of programs, the keys of cards, open sales, settlements, voids and visits. Pure.

use std::collections::BTreeMap;

use quorate_proto::{
    ids::{ProgramId, RequestId},
    v1::ProgramSummary,
};

use crate::{
    correction::Correction,
    limits::{CORRECTION_KEPT_MS, SETTLED_KEPT, SETTLED_KEPT_MS},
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
    /// What the ledger has acknowledged, by the request id of the sale.
    pub(crate) corrections: BTreeMap<RequestId, Correction>,
}

impl Orders {
    pub(crate) fn keep_sale(&mut self, id: RequestId, mut sale: OwnSale) {
        let tag = std::mem::take(&mut sale.card_tag);
        if !tag.is_empty() {
            self.visits.insert(id, Visit::of_format_3(&sale, tag));
        }
        self.sales.insert(id, sale);
    }

    pub(crate) fn keep_correction(&mut self, sale: RequestId, correction: Correction) {
        self.corrections.insert(sale, correction);
        if self
            .settlements
            .get(&sale)
            .is_some_and(|it| self.correction_of(it).is_some())
        {
            self.settlements.remove(&sale);
        }
    }

    /// The acknowledged correction that this settlement sends again.
    pub(crate) fn correction_of(&self, settlement: &Settlement) -> Option<&Correction> {
        let kept = self.corrections.get(&settlement.sale);
        kept.filter(|it| it.request_id == settlement.request.request_id)
    }

    /// Whether a settlement or a void of this sale waits.
    pub(crate) fn waits(&self, sale: RequestId) -> bool {
        self.settlements
            .get(&sale)
            .is_some_and(|it| it.answer.is_none())
            || self.voids.get(&sale).is_some_and(StoredVoid::waits)
    }

    /// The sales whose acknowledged correction need not be kept at this time of the ledger.
    pub(crate) fn old_corrections(&self, now_ms: i64) -> Vec<RequestId> {
        let old = self.corrections.iter().filter(|(sale, it)| {
            now_ms.saturating_sub(it.at_ms) >= CORRECTION_KEPT_MS && !self.waits(**sale)
        });
        old.map(|(sale, _)| *sale).collect()
    }

    /// Lets every settlement and void that the ledger has acknowledged wait again.
    pub(crate) fn resend_all(&mut self) {
        let mut resent = Vec::new();
        for (sale, correction) in &self.corrections {
            if let Some(void) = correction.as_void(*sale) {
                // A settlement could bring the sale back on a slip.
                self.settlements.remove(sale);
                self.voids.insert(*sale, void);
            } else if self
                .settlements
                .get(sale)
                .is_none_or(|it| it.answer.is_some())
            {
                resent.extend(correction.as_settlement(*sale));
            }
        }
        let answered = self.settlements.values().filter(|it| it.answer.is_some());
        resent.extend(answered.filter(|it| !it.is_refused()).cloned());
        for mut settlement in resent {
            // The ledger has found the sale under this ID, so a slip may use it if the sale is lost too.
            if let Some(own) = self
                .sales
                .get_mut(&settlement.sale)
                .filter(|it| !it.lines.is_empty())
            {
                own.sealed.clone_from(&settlement.request.sealed_citizen);
            }
            settlement.answer = None;
            self.settlements.insert(settlement.sale, settlement);
        }
    }

    /// Whether a sale, a visit, or an answered settlement or void is of no more use at this time of the ledger.
    pub(crate) fn has_expired(&self, now_ms: i64) -> bool {
        let answered = self.settlements.values().filter(|it| it.answer.is_some());
        let sales = self.sales.values().map(|sale| sale.at_ms);
        let refused = self.voids.values().filter(|it| !it.waits());
        let answered = answered
            .map(|it| it.at_ms)
            .chain(refused.map(|it| it.at_ms));
        let acknowledged = self.corrections.values().map(|it| it.at_ms);
        let oldest_ms = sales.chain(answered).chain(acknowledged).min();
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
        // Before the settlements, because each would end the one that sends it again.
        let corrections = self
            .corrections
            .iter()
            .filter(|(_, it)| is_current(it.at_ms));
        let corrections =
            corrections.map(|(id, it)| (it.at_ms, Record::Correction(*id, it.clone())));
        records.extend(newest(corrections.collect()));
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
