//! Compares the stock of sites with the last list of each holder. The model has checked those lists.

use super::{
    Decimal,
    history::{Call, Fact, History, Listed, Purchase, Record, Stock},
    operation::Numbered,
};
use crate::{
    checks::violation,
    report::{Check, Violation},
};

/// A sale at the end of the run.
pub(super) struct Sold<'h> {
    pub(super) purchase: &'h Purchase,
    /// The call that made it.
    record: &'h Record,
}

/// The sales in a holder's last list, which must have begun after every answer that can have changed it.
pub(super) fn last_list<'h>(records: &[Numbered<'h>], found: &mut Vec<Violation>) -> Vec<Sold<'h>> {
    let answered = records
        .iter()
        .filter_map(|&(number, it)| Some((number, it, it.reply.answer()?)));
    let lists = answered.clone().filter(|(_, it, _)| it.call == Call::List);
    let list = lists.max_by_key(|(_, it, _)| it.start_us);
    let mut writes = answered.filter(|(_, it, _)| it.call.request().is_some());
    if let Some((number, write, _)) =
        writes.find(|(_, it, _)| list.is_none_or(|list| list.1.start_us <= it.end_us))
    {
        let why = "the holder was not listed after the last change";
        found.push(violation(Check::Audited, Some(write.holder), [number], why));
    }
    let purchases = list
        .into_iter()
        .flat_map(|(_, _, answer)| &answer.decision.purchases);
    let sold = purchases.filter_map(|purchase| {
        let (_, record) = *records.iter().find(|(_, it)| {
            it.call.request() == Some(purchase.request)
                && matches!(it.call, Call::Slip { .. }) == purchase.paper
        })?;
        Some(Sold { purchase, record })
    });
    sold.collect()
}

/// Checks every stock among the facts.
pub(super) fn check(history: &History, sold: &[Sold<'_>]) -> Vec<Violation> {
    let mut found = Vec::new();
    for (line, fact) in (history.records.len()..).zip(&history.facts) {
        let Fact::Stock(stock) = fact else { continue };
        let (own, name) = (
            expected(stock, sold),
            format!("{} at site {}", stock.product, stock.site),
        );
        if (stock.sold, stock.voided) != (own.sold, own.voided) {
            let why = format!(
                "{name}: {} sold and {} given back, expected {} and {}",
                stock.sold, stock.voided, own.sold, own.voided
            );
            found.push(violation(Check::Shelf, None, [line], why));
        }
        let mut listed = stock.listed.clone();
        listed.sort_unstable();
        if listed != own.listed {
            let same = listed
                .iter()
                .zip(&own.listed)
                .take_while(|(one, other)| one == other)
                .count();
            let why = format!(
                "{name}: lists {:?}, expected {:?}",
                listed.get(same),
                own.listed.get(same)
            );
            found.push(violation(Check::ShelfList, None, [line], why));
        }
    }
    found
}

/// What the site must report, with its list in order.
fn expected(reported: &Stock, sold: &[Sold<'_>]) -> Stock {
    let mut stock = Stock {
        sold: Decimal::ZERO,
        voided: Decimal::ZERO,
        listed: Vec::new(),
        ..reported.clone()
    };
    for Sold { purchase, record } in sold
        .iter()
        .filter(|it| it.record.site == Some(reported.site))
    {
        for &(_, granted, quantity) in purchase.lines.iter().filter(|it| it.0 == reported.product) {
            let (taken, gone) = (
                granted.max(quantity).0,
                if purchase.voided { 0 } else { quantity.0 },
            );
            stock.sold.0 = stock.sold.0.saturating_add(taken);
            stock.voided.0 = stock.voided.0.saturating_add(taken - gone);
            if !matches!(record.call, Call::Slip { sold_ms, .. } if sold_ms < reported.listed_from_ms)
            {
                let (request, voided) = (purchase.request, purchase.voided);
                stock.listed.push(Listed {
                    request,
                    quantity,
                    voided,
                });
            }
        }
    }
    stock.listed.sort_unstable();
    stock
}
