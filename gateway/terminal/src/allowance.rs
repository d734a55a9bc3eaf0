//! A bound on what a terminal may sell to one customer without the ledger, and what counts towards it. Pure.

use quorate_proto::{
    ids::ProductId,
    quantity::{Amount, Counted},
    time::unix_ms,
    v1::{Limit, Verdict},
};

use crate::goods::Measured;

/// What the sales of other terminals have left of one limit. This terminal's own are not subtracted, because they may yet be settled
/// or undone. Its encoding is part of the journal's format.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Allowance {
    /// [Without its scope](without_scope).
    #[prost(message, optional, tag = "1")]
    pub(crate) limit: Option<Limit>,
    /// Sales from this instant on count, Unix milliseconds.
    #[prost(int64, tag = "2")]
    pub(crate) window_start_ms: i64,
    /// In the program's unit, or visits.
    #[prost(string, tag = "3")]
    pub(crate) amount: String,
    /// When it ends, Unix milliseconds. Release 1.0.0 stored this only if nothing was left.
    #[prost(int64, optional, tag = "4")]
    pub(crate) until_ms: Option<i64>,
    /// The customer's whole ration, which `amount` never exceeds. `None`: the answer did not name it.
    #[prost(string, optional, tag = "5")]
    pub(crate) allowed: Option<String>,
}

impl Allowance {
    /// Those of a verdict, before this terminal's sales are [added back](Self::add_back).
    pub(crate) fn all_of(verdict: &Verdict) -> Vec<Self> {
        let allowances = verdict.allowances.iter().cloned().filter_map(|it| {
            Some(Self {
                limit: Some(without_scope(it.limit?)),
                window_start_ms: unix_ms(&it.window_start?)?,
                amount: it.remaining,
                until_ms: it.window_end.as_ref().and_then(unix_ms),
                allowed: Some(it.allowed),
            })
        });
        allowances.collect()
    }

    /// Without a stored end, it holds while one of today's limits has the same window.
    pub(crate) fn holds_at(&self, at_ms: i64, today: &[Self]) -> bool {
        let is_same =
            |it: &Self| it.limit == self.limit && it.window_start_ms == self.window_start_ms;
        self.until_ms
            .map_or_else(|| today.iter().any(is_same), |until_ms| at_ms < until_ms)
    }

    /// Whether the customer gets nothing, not even under an exception.
    pub(crate) fn is_refusal(&self) -> bool {
        self.allowed.as_deref() == Some("0")
    }

    /// Adds sales of this terminal that the ledger had subtracted. One that exceeded the ration gives back no more than that.
    pub(crate) fn add_back(&mut self, lines: &[Measured], sold_at_ms: i64) {
        if let (Some(limit), Ok(amount)) = (&self.limit, self.amount.parse::<Amount>())
            && sold_at_ms >= self.window_start_ms
        {
            let sum = [amount.into(), counted(limit, lines)]
                .into_iter()
                .sum::<Counted>()
                .to_amount();
            let allowed = self.allowed.as_ref().and_then(|it| it.parse().ok());
            self.amount = sum.min(allowed.unwrap_or(sum)).to_string();
        }
    }

    /// Keeps it within what these sales of other terminals leave. A verdict does not say by how much the ration is exceeded, so an own
    /// sale would otherwise give back what others have taken.
    pub(crate) fn leave_to(&mut self, others: &[(Vec<Measured>, i64)]) {
        let allowed = self
            .allowed
            .as_ref()
            .and_then(|it| it.parse::<Amount>().ok());
        if let (Some(limit), Some(allowed), Ok(amount)) =
            (&self.limit, allowed, self.amount.parse())
        {
            let in_window = others
                .iter()
                .filter(|(_, at_ms)| *at_ms >= self.window_start_ms);
            let taken = in_window.map(|(lines, _)| counted(limit, lines)).sum();
            self.amount = Counted::from(allowed)
                .minus(taken)
                .to_amount()
                .min(amount)
                .to_string();
        }
    }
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

pub(crate) fn covers(limit: &Limit, product: Option<ProductId>) -> bool {
    let is_listed =
        product.is_some_and(|id| limit.products.iter().any(|listed| listed == id.as_str()));
    limit.sales == 0 && (limit.products.is_empty() || is_listed)
}

/// Without the period and the classes, as limits are compared between a verdict and a rule.
pub(crate) fn without_scope(limit: Limit) -> Limit {
    Limit {
        per: None,
        classes: Vec::new(),
        ..limit
    }
}
