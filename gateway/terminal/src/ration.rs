//! What is left to a customer while no gateway can be asked. Pure.
//!
//! Two kinds of bound apply together: the allowances of the ledger's last answer, and today's limits. The terminal subtracts its own
//! sales from each. It does not know what has happened elsewhere since.

use quorate_client::Holder;
use quorate_proto::{
    ids::ProductId,
    quantity::{Amount, Counted},
    time::unix_ms,
    v1::{DenialDetail, Limit, LimitOfPeriod, RulePeriod},
};

use crate::{
    allowance::{Allowance, counted, covers, without_scope},
    goods::Measured,
    memory::Memory,
    rules::{self, Objection},
};

/// What is left to one customer at one instant.
pub(crate) struct Ration {
    /// Each bound, with what is left of its amount or its visits.
    left: Vec<(Limit, Counted)>,
    /// The ledger has said that the customer gets nothing.
    is_refused: bool,
    /// It has said so because they must buy at another site.
    is_elsewhere: bool,
    is_rule_known: bool,
}

impl Ration {
    /// `period`: the rule at `at_ms`, if it is known and lets this site sell.
    pub(crate) fn new(
        period: Option<&RulePeriod>,
        holder: &Holder,
        memory: &Memory<'_>,
        at_ms: i64,
    ) -> Self {
        let today = period.map_or_else(Vec::new, |it| of_rule(it, holder, memory));
        let told = memory
            .last_answer()
            .into_iter()
            .flat_map(|it| &it.allowances);
        let told: Vec<_> = told.filter(|it| it.holds_at(at_ms, &today)).collect();
        // The ledger knows better than the rule: an operator may have granted more.
        let untold = today
            .iter()
            .filter(|rule| told.iter().all(|it| it.limit != rule.limit));
        // An allowance of a rolling window begins with a sale that the ledger has. A slip that it lacks may be older.
        let widened = told.iter().map(|&it| {
            let same = today.iter().filter(|rule| rule.limit == it.limit);
            let starts = same.map(|rule| rule.window_start_ms);
            Allowance {
                window_start_ms: starts.fold(it.window_start_ms, i64::min),
                ..it.clone()
            }
        });
        let bounds = widened.chain(untold.cloned());
        let is_refused = told.iter().any(|it| it.is_refusal());
        let verdict = memory.last_answer().and_then(|it| it.verdict.as_ref());
        Self {
            left: bounds
                .filter_map(|it| Some((it.limit.clone()?, memory.left_of(&it)?)))
                .collect(),
            is_refused,
            is_elsewhere: is_refused
                && verdict.is_some_and(|it| it.detail() == DenialDetail::NotOwnSite),
            is_rule_known: period.is_some(),
        }
    }

    fn is_entitled(&self, product: Option<ProductId>) -> bool {
        let is_covered = self.left.iter().any(|(limit, _)| covers(limit, product));
        !self.is_refused && (is_covered || !self.is_rule_known)
    }

    /// Steps of the line's product that the tightest bound leaves. `None`: no bound is known.
    pub(crate) fn remaining(&self, line: Measured) -> Option<u32> {
        if self.has_visited() || !self.is_entitled(line.product) {
            return Some(0);
        }
        let covering = self
            .left
            .iter()
            .filter(|(limit, _)| covers(limit, line.product));
        covering.map(|(_, left)| left.steps_down(line.step)).min()
    }

    /// Why these lines do not fit, in the order of the ledger. `is_lifted`: an exception lifts the amounts and visits.
    pub(crate) fn objections(&self, lines: &[Measured], is_lifted: bool) -> Vec<Objection> {
        if self.is_elsewhere {
            return vec![Objection::NotOwnSite];
        }
        if !lines.iter().all(|line| self.is_entitled(line.product)) {
            return vec![Objection::NotEntitled];
        }
        let exceeded = self
            .left
            .iter()
            .filter(|(limit, left)| limit.sales == 0 && counted(limit, lines) > *left);
        let least = exceeded.map(|(_, left)| left.to_amount()).min();
        let objections = [
            self.has_visited().then_some(Objection::AlreadyVisited),
            least.map(Objection::OverAmount),
        ];
        objections
            .into_iter()
            .flatten()
            .filter(|_| !is_lifted)
            .collect()
    }

    fn has_visited(&self) -> bool {
        self.left
            .iter()
            .any(|(limit, left)| limit.sales > 0 && *left == Counted::ZERO)
    }
}

/// What the rule gives this customer. The register may have changed since a card was printed, so the ledger's answer comes first.
fn of_rule(period: &RulePeriod, holder: &Holder, memory: &Memory<'_>) -> Vec<Allowance> {
    let verdict = memory.last_answer().and_then(|it| it.verdict.as_ref());
    let told = verdict.filter(|it| !it.holder_class.is_empty());
    let told =
        told.and_then(|it| Some((it.holder_class.as_str(), u16::try_from(it.members).ok()?)));
    let household = told.or(holder
        .card
        .as_ref()
        .map(|it| (it.class.as_str(), it.members)));
    let applies = |limit: &Limit| match household {
        Some((class, _)) => limit.classes.is_empty() || limit.classes.iter().any(|it| it == class),
        None => limit.classes.is_empty() && !limit.per_member,
    };

    let is_published = household.is_none() && !period.unknown_holder_limits.is_empty();
    let all = if is_published {
        &period.unknown_holder_limits
    } else {
        &period.limits
    };
    let mut listed = all.clone();
    listed.retain(|it| it.limit.as_ref().is_some_and(applies));
    // The single amount is that of a rule without a list. It also bounds an unknown holder if the gateway publishes no ration for them.
    if all.is_empty() || (household.is_none() && listed.len() < all.len()) {
        listed.extend(single_limit(period, holder));
    }

    let allowances = listed.into_iter().filter_map(|listed| {
        let limit = listed.limit?;
        let members = household
            .filter(|_| limit.per_member)
            .map_or(1, |(_, members)| members);
        let amount = limit.amount.parse().unwrap_or(Amount::whole(limit.sales));
        Some(Allowance {
            limit: Some(without_scope(limit)),
            // Without a start, no earlier sale is known to count.
            window_start_ms: listed
                .window_start
                .as_ref()
                .and_then(unix_ms)
                .unwrap_or(i64::MAX),
            amount: amount.times(members).to_string(),
            ..Allowance::default()
        })
    });
    allowances.collect()
}

/// Converts the `limit`, the `birth_year_limits` and the `single_visit` of a rule into a list of limits.
fn single_limit(period: &RulePeriod, holder: &Holder) -> impl Iterator<Item = LimitOfPeriod> {
    let claims = holder
        .reading
        .map(|reading| reading.claims)
        .unwrap_or_default();
    let mut by_year = period.birth_year_limits.iter();
    let own = by_year
        .find(|limit| rules::is_born_in(claims, limit.born_first, limit.born_last) == Some(true));
    let (mut amount, mut visit) = (Limit::default(), Limit::default());
    (amount.amount, visit.sales) = (own.map_or(period.limit, |own| own.limit).to_string(), 1);
    let limits = [amount]
        .into_iter()
        .chain(period.single_visit.then_some(visit));
    limits.map(|limit| LimitOfPeriod {
        limit: Some(limit),
        window_start: period.window_start,
    })
}
