//! Compares what the cluster reports with the last list of each holder: the stock of its sites, and its counts. The model has
//! checked those lists. Also compares its replicas with each other.

use std::collections::BTreeMap;

use crate::{
    history::{Call, Decimal, Fact, History, Listed, Purchase, Record, Replica, Stock},
    order::Numbered,
    report::{Check, Report, Violation},
};

/// A sale at the end of the run.
pub(crate) struct Sold<'h> {
    pub(crate) purchase: &'h Purchase,
    /// The call that made it.
    record: &'h Record,
}

/// The sales in a holder's last list, which must have begun after every answer that can have changed it.
pub(crate) fn last_list<'h>(records: &[Numbered<'h>], found: &mut Vec<Violation>) -> Vec<Sold<'h>> {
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
        found.push(Violation::new(
            Check::Audited,
            Some(write.holder),
            [number],
            why,
        ));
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

/// Checks every fact. The report has the counts of the sales.
pub(crate) fn check(history: &History, sold: &[Sold<'_>], report: &Report) -> Vec<Violation> {
    let listed = report.totals();
    let mut found = Vec::new();
    // The first replica that was reported for each shard and log index, with its line.
    let mut digests: BTreeMap<(u32, u64), (usize, &Replica)> = BTreeMap::new();
    for (line, fact) in (history.records.len()..).zip(&history.facts) {
        match fact {
            Fact::Stock(stock) => {
                for (check, what) in differences(stock, &expected(stock, sold)) {
                    let why = format!("{} at site {}: {what}", stock.product, stock.site);
                    found.push(Violation::new(check, None, [line], why));
                }
            }
            Fact::Totals(totals) if *totals != listed => {
                let why = format!("the cluster counts {totals:?}, the clients {listed:?}");
                found.push(Violation::new(Check::Conservation, None, [line], why));
            }
            Fact::Replica(replica) => {
                let (first_line, first) = *digests
                    .entry((replica.shard, replica.index))
                    .or_insert((line, replica));
                if first.digest != replica.digest {
                    let why = format!("{first:?} differs from {replica:?}");
                    found.push(Violation::new(
                        Check::Replicas,
                        None,
                        [first_line, line],
                        why,
                    ));
                }
            }
            _ => {}
        }
    }
    found
}

fn differences(reported: &Stock, own: &Stock) -> Vec<(Check, String)> {
    let mut found = Vec::new();
    if (reported.sold, reported.voided) != (own.sold, own.voided) {
        let why = format!(
            "{} sold and {} given back, expected {} and {}",
            reported.sold, reported.voided, own.sold, own.voided
        );
        found.push((Check::Shelf, why));
    }
    if let Some(supply) = reported.supply {
        let taken = (own.sold.0 - own.voided.0).div_ceil(Decimal::ONE.0);
        let on_hand = i128::from(supply.expected_received) + i128::from(supply.expected_adjusted)
            - i128::from(taken);
        if (supply.received, supply.adjusted, supply.on_hand.into())
            != (supply.expected_received, supply.expected_adjusted, on_hand)
        {
            found.push((
                Check::Shelf,
                format!("reports {supply:?}, and should have {on_hand} on hand"),
            ));
        }
    }
    let mut listed = reported.listed.clone();
    listed.sort_unstable();
    if listed != own.listed {
        let same = listed
            .iter()
            .zip(&own.listed)
            .take_while(|(one, other)| one == other)
            .count();
        let why = format!(
            "lists {:?}, expected {:?}",
            listed.get(same),
            own.listed.get(same)
        );
        found.push((Check::ShelfList, why));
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
