//! Applies the stored limits of a program to a sale for which no gateway can be asked. Pure.
//!
//! The result is an upper bound. A card says the class and the members; for a typed ID, only the limits that are the same for everybody
//! are known. The ledger's last answer about the customer corrects that, and the terminal subtracts its own sales. It does not know
//! what has happened elsewhere since.

use quorate_client::{Holder, Order};
use quorate_proto::{
    ids::ProductId,
    quantity::{Amount, Counted},
    sale::Claims,
    time::unix_ms,
    v1::{CardUse, DenialReason, Limit, LimitOfPeriod, ProgramSummary, RulePeriod},
};

use crate::{
    goods::Measured,
    memory::Memory,
    rules::{self, Objection},
};

/// What is left to a holder under one period of a rule.
pub(crate) struct Ration<'a> {
    program: &'a ProgramSummary,
    period: &'a RulePeriod,
    holder: &'a Holder,
    /// The limits that are known to apply.
    shares: Vec<Share>,
}

/// What is left of one limit.
struct Share {
    limit: Limit,
    /// Of its amount, or in whole units of its visits.
    left: Counted,
}

impl Share {
    fn covers(&self, product: ProductId) -> bool {
        covers(&self.limit, product)
    }
}

impl<'a> Ration<'a> {
    pub(crate) fn new(
        program: &'a ProgramSummary,
        period: &'a RulePeriod,
        holder: &'a Holder,
        memory: &Memory<'_>,
    ) -> Self {
        let claims = holder.reading.map(|it| it.claims).unwrap_or_default();
        let shares = limits(period, claims).into_iter().filter_map(|listed| {
            let start_ms = listed.window_start.as_ref().and_then(unix_ms)?;
            let limit = listed.limit?;
            let left = memory.left(period, &limit, start_ms, allowed(&limit, holder))?;
            Some(Share { limit, left })
        });
        Self {
            program,
            period,
            holder,
            shares: shares.collect(),
        }
    }

    /// Steps of the line's product that the tightest limit leaves. `None`: no limit is known.
    pub(crate) fn remaining(&self, line: Measured) -> Option<u32> {
        if self.has_visited() || !self.is_entitled(line.product) {
            return Some(0);
        }
        let covering = self.shares.iter().filter(|it| it.covers(line.product));
        covering.map(|share| share.left.steps_down(line.step)).min()
    }

    /// The steps that `or_less` grants of a line.
    pub(crate) fn fitting(&self, order: &Order, line: Measured) -> u32 {
        let left = self.remaining(line).filter(|_| !self.is_lifted(order));
        let most = self.largest_sale().steps_down(line.step);
        line.steps.min(most).min(left.unwrap_or(u32::MAX))
    }

    /// In the order in which the ledger applies them. With `or_less`, the line is judged as far as it fits.
    pub(crate) fn objections(
        &self,
        order: &Order,
        lines: &[Measured],
        buyer: Option<Claims>,
    ) -> Vec<Objection> {
        let (period, sale) = (self.period, &order.sale);
        let mut lines = lines.to_vec();
        if order.or_less {
            for line in &mut lines {
                line.steps = self.fitting(order, *line).max(1);
            }
        }
        let claims = self.holder.reading.map(|it| it.claims).unwrap_or_default();
        let is_typed = self.holder.card.is_none();
        let is_accepted = self
            .program
            .id_schemes
            .iter()
            .any(|it| it == sale.citizen.scheme());
        let total: Counted = lines.iter().map(|line| line.counted()).sum();
        let is_entitled = lines.iter().all(|line| self.is_entitled(line.product));
        let is_limited = is_entitled && !self.is_lifted(order);
        let mut amounts = self.shares.iter().filter(|share| share.limit.sales == 0);
        let exceeded = amounts.find(|share| counted(&share.limit, &lines) > share.left);
        let clauses = [
            (is_typed && self.program.cards() == CardUse::Required)
                .then_some(Objection::CardRequired),
            (is_typed && !is_accepted)
                .then_some(Objection::Closed(DenialReason::IdSchemeNotAccepted)),
            (total > self.largest_sale()).then_some(Objection::LargestSale(period.largest_sale)),
            (!rules::admits_proxy(period, sale, claims)).then_some(Objection::ProxyNotAllowed),
            (!is_entitled).then_some(Objection::NotEntitled),
            (!rules::is_their_day(period, claims, buyer)).then_some(Objection::NotTheirDay),
            (is_limited && self.has_visited()).then_some(Objection::AlreadyVisited),
            exceeded
                .filter(|_| is_limited)
                .map(|share| Objection::OverAmount(share.left.to_amount())),
        ];
        clauses.into_iter().flatten().collect()
    }

    fn has_visited(&self) -> bool {
        let mut visits = self.shares.iter().filter(|share| share.limit.sales > 0);
        visits.any(|share| share.left == Counted::ZERO)
    }

    /// Without a card the class is not known, and may be any.
    fn is_entitled(&self, product: ProductId) -> bool {
        self.holder.card.is_none() || self.shares.iter().any(|share| share.covers(product))
    }

    fn is_lifted(&self, order: &Order) -> bool {
        order.exception.is_some_and(|ground| {
            let mut listed = self.program.exceptions.iter();
            listed.any(|it| it.ground == ground.as_str() && it.lifts_limits)
        })
    }

    fn largest_sale(&self) -> Counted {
        Amount::whole(self.period.largest_sale).into()
    }
}

/// Why the customer's earlier visits speak against a sale under a program in the older form.
pub(crate) fn of_earlier_visits(
    period: &RulePeriod,
    claims: Claims,
    quantity: u32,
    memory: &Memory<'_>,
) -> Option<Objection> {
    // The visit comes first, as in the ledger.
    limits(period, claims).into_iter().rev().find_map(|listed| {
        let (limit, start_ms) = (listed.limit?, unix_ms(listed.window_start.as_ref()?)?);
        let allowed = allowed(&limit, &Holder::default())?;
        let left = memory
            .left(period, &limit, start_ms, Some(allowed))?
            .to_amount();
        if limit.sales > 0 {
            return (left == Amount::ZERO).then_some(Objection::AlreadyVisited);
        }
        // More than the whole ration has an objection of its own.
        (left < allowed && left < Amount::whole(quantity)).then_some(Objection::OverAmount(left))
    })
}

/// The single amount of a rule without a list.
pub(crate) fn amount_of(units: u32) -> Limit {
    Limit {
        amount: units.to_string(),
        ..Limit::default()
    }
}

/// The list of the rule. A rule without one has a single amount, and perhaps a single visit.
fn limits(period: &RulePeriod, claims: Claims) -> Vec<LimitOfPeriod> {
    if !period.limits.is_empty() {
        return period.limits.clone();
    }
    let amount = amount_of(rules::limit(period, claims));
    let visit = period.single_visit.then(|| Limit {
        sales: 1,
        ..Limit::default()
    });
    let listed = |limit| LimitOfPeriod {
        limit: Some(limit),
        window_start: period.window_start,
    };
    [amount].into_iter().chain(visit).map(listed).collect()
}

/// `None`: the limit does not apply to this holder, or that is not known.
fn allowed(limit: &Limit, holder: &Holder) -> Option<Amount> {
    let card = holder.card.as_ref();
    if !limit.classes.is_empty() {
        let class = card?.class;
        limit.classes.iter().find(|it| *it == class.as_str())?;
    }
    if limit.sales > 0 {
        return Some(Amount::whole(limit.sales));
    }
    let members = if limit.per_member { card?.members } else { 1 };
    Some(limit.amount.parse::<Amount>().ok()?.times(members))
}

fn covers(limit: &Limit, product: ProductId) -> bool {
    let is_listed = limit.products.iter().any(|it| it == product.as_str());
    limit.sales == 0 && (limit.products.is_empty() || is_listed)
}

/// What a sale counts towards a limit. One in which nothing was handed over is no visit.
pub(crate) fn counted(limit: &Limit, lines: &[Measured]) -> Counted {
    if limit.sales > 0 {
        let is_visit = lines.iter().any(|line| line.steps > 0);
        return Amount::whole(is_visit.into()).into();
    }
    let covered = lines.iter().filter(|line| covers(limit, line.product));
    covered.map(|line| line.counted()).sum()
}
