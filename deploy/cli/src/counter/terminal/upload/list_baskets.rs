//! Keeps track of which lines of a list are recorded together, or will be.
//!
//! Invariants: a line that the ledger counts, alone or in a basket, joins no new basket; an undone basket stays undone until its
//! visit is changed on the list.

use std::{collections::HashMap, sync::Arc};

use quorate_core::limits::{DAY_MS, ERASE_AFTER_DAYS_MIN, RETENTION_MS, SLIP_AHEAD_MS_MAX};
use quorate_proto::{
    ids::RequestId,
    time::unix_ms,
    v1::{ListSalesResponse, Purchase},
};
use quorate_tables::{
    Sheets,
    paper_list::{Basket, Baskets, Line},
};

use super::packing::{self, Packing};

const MINUTE_MS: i64 = 60_000;

/// Lines that a note names.
const NOTED_LINES_MAX: usize = 5;

/// The baskets of one list.
pub(super) struct ListBaskets {
    baskets: Baskets,
    packing: Packing,
    /// The ledger's time when the upload began, Unix milliseconds.
    pub(super) ledger_ms: i64,
    /// By the request id of the line.
    of_line: HashMap<RequestId, Arc<Basket>>,
    /// The first line of each visit that becomes several sales although the rule counts visits.
    split: Vec<u64>,
    /// The first line of each visit that lacks a line of its recorded basket.
    shortened: Vec<u64>,
}

/// A basket of a visit that the ledger has.
pub(super) struct Recorded {
    basket: Arc<Basket>,
    is_undone: bool,
}

impl Recorded {
    pub(super) fn has(&self, line: &Line) -> bool {
        self.basket.has(line.sale.request_id)
    }
}

impl ListBaskets {
    pub(super) fn new(baskets: Baskets, packing: Packing, ledger_ms: i64) -> Self {
        Self {
            baskets,
            packing,
            ledger_ms,
            of_line: HashMap::new(),
            split: Vec::new(),
            shortened: Vec::new(),
        }
    }

    pub(super) fn of(&self, line: RequestId) -> Option<&Basket> {
        self.of_line.get(&line).map(Arc::as_ref)
    }

    /// Takes over a basket that this terminal has uploaded. Returns false if these are not all of its lines.
    pub(super) fn remember(&mut self, request_id: RequestId, lines: &[&Line]) -> bool {
        let basket = self.baskets.of_lines(lines);
        let basket = basket.filter(|it| it.request_id == request_id);
        basket.map(|it| self.assign(&Arc::new(it))).is_some()
    }

    /// Gives the lines of a visit the baskets that count in the ledger, and returns all that it has.
    pub(super) fn find_recorded(
        &mut self,
        visit: &[Line],
        purchases: &[Purchase],
        is_listed: impl Fn(RequestId) -> bool,
    ) -> Vec<Recorded> {
        let first = &visit[0];
        let of_visit = |sale: &Purchase| {
            let basket = self.baskets.of_purchase(sale, first, first.sale.sold_at_ms);
            Some(Recorded {
                basket: Arc::new(basket?),
                is_undone: sale.voided_at.is_some(),
            })
        };
        let recorded: Vec<_> = purchases.iter().filter_map(of_visit).collect();
        for Recorded { basket, .. } in recorded.iter().filter(|it| it.is_undone) {
            for (line, _) in &basket.lines {
                if self.of(*line) == Some(basket) {
                    self.of_line.remove(line);
                }
            }
        }
        for Recorded { basket, .. } in recorded.iter().filter(|it| !it.is_undone) {
            self.assign(basket);
            let is_on_list = |(line, _): &(RequestId, _)| is_listed(*line);
            if basket.lines.iter().any(is_on_list) && !basket.lines.iter().all(is_on_list) {
                self.shortened.push(first.number);
            }
        }
        recorded
    }

    /// The basket that a sale to the buyer of `line` is, of this visit or of another.
    pub(super) fn of_purchase(&self, sale: &Purchase, line: &Line) -> Option<Basket> {
        let recorded_ms = unix_ms(sale.sold_at.as_ref()?)?;
        // A slip that arrives early is recorded as sold on arrival, so its lines may have one of the next minutes.
        let next_minute_ms = (recorded_ms.div_euclid(MINUTE_MS) + 1) * MINUTE_MS;
        let later = (0..SLIP_AHEAD_MS_MAX / MINUTE_MS).map(|it| next_minute_ms + it * MINUTE_MS);
        let mut times = [recorded_ms, line.sale.sold_at_ms].into_iter().chain(later);
        times.find_map(|sold_at_ms| self.baskets.of_purchase(sale, line, sold_at_ms))
    }

    /// If `new` are exactly the lines of undone baskets, gives them those again and returns true.
    pub(super) fn keep_undone(&mut self, new: &[&Line], recorded: &[Recorded]) -> bool {
        let undone = recorded.iter().filter(|it| it.is_undone);
        let mut undone: Vec<_> = undone.map(|it| &it.basket).collect();
        // A basket that was undone to add a line is part of the one that replaced it.
        undone.sort_by_key(|it| std::cmp::Reverse(it.lines.len()));
        let mut left: Vec<_> = new.iter().map(|line| line.sale.request_id).collect();
        undone.retain(|basket| {
            let is_whole = basket.lines.iter().all(|(line, _)| left.contains(line));
            left.retain(|line| !(is_whole && basket.has(*line)));
            is_whole
        });
        if left.is_empty() {
            for basket in undone {
                self.assign(basket);
            }
        }
        left.is_empty()
    }

    /// Why the ledger may have these lines although it has not listed them. As a basket, they would then count twice.
    pub(super) fn doubt(&self, new: &[&Line], sales: &ListSalesResponse) -> Option<String> {
        let [first, _, ..] = new else {
            return None;
        };
        // An older slip counts only once an operator has confirmed that it is no duplicate.
        let unlisted_ms = RETENTION_MS..i64::from(ERASE_AFTER_DAYS_MIN) * DAY_MS;
        let why = if unlisted_ms.contains(&(self.ledger_ms - first.sale.sold_at_ms)) {
            "this visit is too old to find out whether it is recorded. If it is not, let an operator run `quorate admin device \
             accept-slips`, and upload again with --yes-for LINE"
        } else if sales.incomplete {
            "this person has too many sales to find out whether the visit is recorded. If it is not, upload again with --yes-for LINE"
        } else {
            return None;
        };
        Some(why.to_owned())
    }

    /// Why these new lines of a visit should wait: they would count as several visits, and a correction of the list prevents that.
    pub(super) fn objection(&self, new: &[&Line], sheets: &Sheets) -> Option<String> {
        if !self.packing.counts_visits {
            return None;
        }
        let left_out = new.iter().find_map(|line| line.left_out_of_visit);
        let left_out =
            left_out.map(|it| format!("{} is not uploaded: see to it first", sheets.line(it)));
        let conflict = || {
            new.iter().enumerate().find_map(|(index, one)| {
                let with = |it: &&Line| Some((it.number, packing::conflict(one, it)?));
                let (other, why) = new[index + 1..].iter().find_map(with)?;
                let (one, other) = (sheets.line(one.number), sheets.line(other));
                Some(format!("{one} and {other} {why}"))
            })
        };
        let why = left_out.or_else(conflict)?;
        Some(format!(
            "the rule counts visits, and this one cannot be recorded as one sale yet, because {why}. To record it in parts, which \
             count as several visits, upload again with --yes-for LINE"
        ))
    }

    /// Puts the new lines of a visit into baskets. `has_more`: the ledger counts another part of the visit.
    pub(super) fn pack(&mut self, new: &[&Line], has_more: bool) {
        let sales = self.packing.sales(new);
        if self.packing.counts_visits && sales.len() + usize::from(has_more) > 1 {
            self.split.push(new[0].number);
        }
        for sale in sales {
            if let Some(basket) = self.baskets.of_lines(&sale) {
                self.assign(&Arc::new(basket));
            }
        }
    }

    /// For the report.
    pub(super) fn notes(&self, sheets: &Sheets) -> Vec<String> {
        let note = |lines: &[u64], what: &str| {
            let named = lines.iter().take(NOTED_LINES_MAX);
            let mut named: Vec<_> = named.map(|it| sheets.line(*it)).collect();
            if lines.len() > NOTED_LINES_MAX {
                named.push(format!("and {} more", lines.len() - NOTED_LINES_MAX));
            }
            (!lines.is_empty()).then(|| format!("{}: {what}", named.join(", ")))
        };
        let split = "the visit is recorded as several sales, and the rule counts each as a visit. A part of it was recorded \
                     before, or one sale cannot have all of its lines";
        let shortened = "the visit is recorded with a line that this list does not have, and that line still counts. If it was \
                         not sold, undo the sale, and upload again with --yes-for and a line of the visit";
        let notes = [note(&self.split, split), note(&self.shortened, shortened)];
        notes.into_iter().flatten().collect()
    }

    fn assign(&mut self, basket: &Arc<Basket>) {
        let lines = basket.lines.iter().map(|(line, _)| (*line, basket.clone()));
        self.of_line.extend(lines);
    }
}
