//! What the terminals have handed over at one cluster. Pure.

use std::collections::{BTreeMap, HashMap};

use quorate_proto::ids::ProductId;

use crate::{
    messages::{End, Visit},
    schedule,
};

#[derive(Default)]
pub(crate) struct Books {
    /// Sales that a terminal saw granted.
    pub(crate) grants: u64,
    pub(crate) slips: u64,
    /// By site and product, steps.
    pub(crate) handed_over: BTreeMap<(u32, ProductId), u64>,
    pub(crate) second_rations_asked: u64,
    /// Holders who got goods twice, at least once on a slip.
    pub(crate) second_rations_on_slips: u64,
    /// Holders whom the ledger granted two rations.
    pub(crate) second_rations_granted: u64,
    /// The visit of each greedy holder who has come once.
    first_visits: HashMap<u32, Visit>,
}

impl Books {
    pub(crate) fn add(&mut self, site: u32, product: ProductId, visit: &Visit) {
        *self.handed_over.entry((site, product)).or_default() += u64::from(visit.handed_over);
        self.grants += u64::from(visit.end == End::Granted);
        self.slips += u64::from(!visit.end.is_decided());
        if !schedule::is_greedy(visit.holder) {
            return;
        }
        let Some(first) = self.first_visits.remove(&visit.holder) else {
            self.first_visits.insert(visit.holder, visit.clone());
            return;
        };
        // At midnight a new week may have begun.
        if first.day.is_none() || first.day != visit.day {
            return;
        }
        self.second_rations_asked += 1;
        match (first.end, visit.end) {
            (End::Denied, _) | (_, End::Denied) => {}
            (End::Granted, End::Granted) => self.second_rations_granted += 1,
            _ => self.second_rations_on_slips += 1,
        }
    }
}
