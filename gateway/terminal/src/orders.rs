//! What a journal keeps for orders with lines: the summaries of programs, the keys of cards, own sales and settlements. Pure.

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
};

/// Empty on a terminal that sells under no program that takes lines.
#[derive(Debug, Default)]
pub(crate) struct Orders {
    pub(crate) summaries: BTreeMap<ProgramId, ProgramSummary>,
    pub(crate) card_keys: Vec<[u8; 32]>,
    /// By the request id of the sale.
    pub(crate) sales: BTreeMap<RequestId, OwnSale>,
    /// By the request id of the sale.
    pub(crate) settlements: BTreeMap<RequestId, Settlement>,
}

impl Orders {
    /// When the oldest sale or answered settlement was stored, Unix milliseconds.
    pub(crate) fn oldest_ms(&self) -> Option<i64> {
        let answered = self.settlements.values().filter(|it| it.answer.is_some());
        let sales = self.sales.values().map(|sale| sale.at_ms);
        sales.chain(answered.map(|it| it.at_ms)).min()
    }

    /// Its records in a compacted journal: every settlement that waits, and the newest of the rest that has not expired.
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
        spare.retain(|(at_ms, _)| is_current(*at_ms));
        spare.sort_by_key(|(at_ms, _)| *at_ms);
        let dropped = spare.len().saturating_sub(SETTLED_KEPT);
        records.extend(spare.into_iter().skip(dropped).map(|(_, record)| record));
        records
    }
}
