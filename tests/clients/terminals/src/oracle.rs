//! How much a terminal may offer. Pure.
//!
//! It works from the program and the ledger's list of sales. It reads no verdict, so it also examines the allowances that gateways send.

use jiff::{Timestamp, civil::Date};
use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Limit, Program},
    quantity::{Amount, Counted},
};
use quorate_workload::Holder;

/// The contract's household for a holder whom a terminal does not know.
const UNKNOWN_MEMBERS: u16 = 7;

/// For so long, a terminal must go on refusing a holder who gets nothing.
const REFUSAL_MS: i64 = 14 * 86_400_000;

/// Goods of the scenario's product.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Taken {
    pub(crate) at_ms: i64,
    pub(crate) millionths: u64,
}

/// What the ledger had of a customer when it answered a terminal.
#[derive(Clone, Debug)]
pub(crate) struct Snapshot {
    pub(crate) at_ms: i64,
    /// They were on hold, or their card was blocked.
    pub(crate) is_refused: bool,
    /// The sales that counted. Those of the scenario's site have their request id.
    pub(crate) sales: Vec<(Option<String>, Taken)>,
    /// The request ids of slips that are larger than a sale may be. They count only once an operator has confirmed them.
    pub(crate) unconfirmed: Vec<String>,
}

/// An order of one customer at one terminal.
pub(crate) struct Offer<'a> {
    pub(crate) program: &'a Program,
    pub(crate) product: ProductId,
    pub(crate) holder: &'a Holder,
    pub(crate) now: Taken,
    /// What the customer has from this terminal's earlier sales.
    pub(crate) own: Vec<Taken>,
}

impl Offer<'_> {
    /// Whether it fits into what that answer left, less the terminal's sales since. `is_own` tells those by their request id.
    pub(crate) fn fits_answer(&self, answer: &Snapshot, is_own: impl Fn(&str) -> bool) -> bool {
        let row = self.holder.entitlement;
        let limits = self.limits(row.class);
        if answer.is_refused || limits.iter().all(Limit::counts_visits) {
            return self.now.at_ms >= answer.at_ms + REFUSAL_MS;
        }
        let mut unexpired = limits
            .iter()
            .filter(|it| self.is_in_window(it, answer.at_ms))
            .peekable();
        if !limits.iter().any(|it| it.covers(self.product)) {
            return unexpired.peek().is_none();
        }
        unexpired.all(|limit| {
            let all = self.counted(limit, answer.sales.iter().map(|(_, it)| it));
            let own = answer
                .sales
                .iter()
                .filter(|(id, _)| id.as_deref().is_some_and(&is_own));
            let left = Counted::from(limit.allowed(row.members)).minus(all);
            self.needed(limit)
                <= [left, self.counted(limit, own.map(|(_, it)| it))]
                    .into_iter()
                    .sum()
        })
    }

    /// Whether the terminal's sales to this customer stay within the ration of some class.
    pub(crate) fn fits_some_class(&self) -> bool {
        let members = self.holder.entitlement.members.max(UNKNOWN_MEMBERS);
        let mut classes = self
            .program
            .classes()
            .iter()
            .copied()
            .chain([ClassId::other()]);
        classes.any(|class| self.fits_class(class, members))
    }

    /// Whether a terminal that has never seen this customer has no reason to refuse.
    pub(crate) fn is_due_to_stranger(&self) -> bool {
        let row = self.holder.entitlement;
        self.program.rules()[0].rotation.is_none()
            && self.fits_class(row.class, row.members.min(UNKNOWN_MEMBERS))
    }

    fn fits_class(&self, class: ClassId, members: u16) -> bool {
        let limits = self.limits(class);
        limits.iter().any(|it| it.covers(self.product))
            && limits
                .iter()
                .all(|it| self.needed(it) <= it.allowed(members).into())
    }

    fn limits(&self, class: ClassId) -> Vec<Limit> {
        let mut limits = self.program.rules()[0]
            .limits(self.holder.claims.birth_year)
            .into_owned();
        limits.retain(|it| it.is_for(class));
        limits
    }

    fn needed(&self, limit: &Limit) -> Counted {
        self.counted(limit, self.own.iter().chain([&self.now]))
    }

    fn counted<'t>(&self, limit: &Limit, sales: impl Iterator<Item = &'t Taken>) -> Counted {
        let measure = self.program.measure(Some(self.product));
        let of_sale = |sale: &Taken| {
            if limit.counts_visits() {
                return Amount::ONE.into();
            }
            let steps = sale.millionths / measure.decimals.amount(1).millionths();
            measure
                .step()
                .times(steps * u64::from(limit.covers(self.product)))
        };
        sales
            .filter(|it| it.millionths > 0 && self.is_in_window(limit, it.at_ms))
            .map(of_sale)
            .sum()
    }

    fn is_in_window(&self, limit: &Limit, at_ms: i64) -> bool {
        let (first, _) = limit
            .per
            .days_around(self.date(self.now.at_ms))
            .expect("a day of this century");
        first <= self.date(at_ms)
    }

    fn date(&self, at_ms: i64) -> Date {
        let at = Timestamp::from_millisecond(at_ms).expect("a time of this century");
        at.to_zoned_datetime(self.program.zone().clone()).date()
    }
}
