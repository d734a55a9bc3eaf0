//! One citizen's account and the answers that it allows. Pure and sequential.
//!
//! Sales are indexes into a table of every sale that was requested for the citizen, so an account is two small sets:
//! recorded sales, and those of them that were undone. [`Terms`] hold the rule and the sales of the window at the
//! time of a call; they are computed once per call.
//!
//! The model does not recognise repeated requests: the caller knows which replies are repeated.

use quorate_proto::{
    outcome::SlipResult,
    sale::{DenialReason, VoidRefusal},
};

use crate::{
    bits::Bits,
    history::{SlipReply, Verdict, VoidReply},
    limits,
};

/// A sale that was requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sale {
    /// Units.
    pub(crate) quantity: u32,
    /// Unix milliseconds: decides its window. `None`: unknown; it then counts in every window.
    pub(crate) at_ms: Option<i64>,
}

/// The rule at the time of a call, for one citizen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Terms {
    /// No sale is granted.
    pub(crate) closed: bool,
    /// Units that this citizen may take in the window.
    pub(crate) limit: u32,
    /// One sale in a window.
    pub(crate) single_visit: bool,
    /// Reasons outside the model that the rule can give; `None`: any.
    pub(crate) may_deny: Option<Vec<DenialReason>>,
    /// Sales in the window.
    pub(crate) counted: Bits,
}

/// The recorded sales of one citizen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Account {
    pub(crate) held: Bits,
    /// The undone ones among `held`.
    pub(crate) voided: Bits,
}

/// How a call changes an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Nothing,
    Hold(usize),
    Void(usize),
}

/// The model's decision about a sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Decision {
    pub(crate) denied: Option<DenialReason>,
    /// Before the sale.
    pub(crate) left: u32,
}

impl Account {
    /// Sales in the window that are not undone.
    pub(crate) fn in_window<'a>(&'a self, terms: &'a Terms) -> impl Iterator<Item = usize> + 'a {
        let held = self.held.iter();
        held.filter(|&sale| terms.counted.contains(sale) && !self.voided.contains(sale))
    }

    /// Units still available.
    pub(crate) fn remaining(&self, sales: &[Sale], terms: &Terms) -> u32 {
        let (mut visited, mut used) = (false, 0_u32);
        for sale in self.in_window(terms) {
            visited = true;
            used = used.saturating_add(sales[sale].quantity);
        }
        if terms.closed || (terms.single_visit && visited) {
            return 0;
        }
        terms.limit.saturating_sub(used)
    }

    /// Decides a sale.
    pub(crate) fn decide(&self, sales: &[Sale], terms: &Terms, quantity: u32) -> Decision {
        let left = self.remaining(sales, terms);
        let denied = if terms.closed {
            Some(DenialReason::ProgramClosed)
        } else if terms.single_visit && self.in_window(terms).next().is_some() {
            Some(DenialReason::AlreadyVisited)
        } else if quantity > left {
            Some(DenialReason::OverLimit)
        } else {
            None
        };
        Decision { denied, left }
    }

    /// Whether this is a valid answer to a check. Denials for reasons outside the model are accepted if the rule can
    /// give them.
    pub(crate) fn admits_check(
        &self,
        sales: &[Sale],
        terms: &Terms,
        quantity: u32,
        verdict: &Verdict,
    ) -> bool {
        let decision = self.decide(sales, terms, quantity);
        agree(decision, terms, verdict) && verdict.remaining == decision.left
    }

    /// The effect of a sale if this is a valid answer to it. A sale that was uploaded as a slip before is a repetition.
    pub(crate) fn admits_sale(
        &self,
        sales: &[Sale],
        terms: &Terms,
        sale: usize,
        verdict: &Verdict,
    ) -> Option<Effect> {
        if self.held.contains(sale) {
            return verdict.granted().then_some(Effect::Nothing);
        }
        let quantity = sales[sale].quantity;
        let decision = self.decide(sales, terms, quantity);
        if !agree(decision, terms, verdict) {
            return None;
        }
        let (effect, remaining) = match verdict.granted() {
            true if terms.single_visit => (Effect::Hold(sale), 0),
            true => (Effect::Hold(sale), decision.left - quantity),
            false => (Effect::Nothing, decision.left),
        };
        (verdict.remaining == remaining).then_some(effect)
    }

    /// The effect of a sale without a known answer.
    pub(crate) fn sell(&self, sales: &[Sale], terms: &Terms, sale: usize) -> Effect {
        let decision = self.decide(sales, terms, sales[sale].quantity);
        if decision.denied.is_none() && !self.held.contains(sale) {
            Effect::Hold(sale)
        } else {
            Effect::Nothing
        }
    }

    /// The effect of a void without a known answer. `sale`: `None` if no client requested the sale that it names.
    pub(crate) fn void(&self, sale: Option<usize>) -> Effect {
        match sale {
            Some(sale) if self.held.contains(sale) && !self.voided.contains(sale) => {
                Effect::Void(sale)
            }
            _ => Effect::Nothing,
        }
    }

    /// The effect of a void if this is a valid answer to it. A history does not say which site made a sale, so refusals
    /// for that reason are accepted.
    pub(crate) fn admits_void(
        &self,
        sales: &[Sale],
        terms: &Terms,
        void: &Void,
        reply: &VoidReply,
    ) -> Option<Effect> {
        let effect = self.void(void.sale);
        let held = void.sale.is_some_and(|sale| self.held.contains(sale));
        let valid = match reply.refused {
            None => {
                effect != Effect::Nothing && (void.by_administrator || void.in_time != Some(false))
            }
            Some(VoidRefusal::SaleNotFound) => !held,
            Some(VoidRefusal::AlreadyVoided) => held && effect == Effect::Nothing,
            Some(VoidRefusal::OtherSite) => held && !void.by_administrator,
            Some(VoidRefusal::TooLate) => {
                effect != Effect::Nothing && !void.by_administrator && void.in_time != Some(true)
            }
            // How many were undone by one site on one day is unknown, but they are not more than all.
            Some(VoidRefusal::TooManyToday) => {
                effect != Effect::Nothing
                    && !void.by_administrator
                    && self.voided.len() >= limits::VOIDS_PER_DAY_MAX
            }
        };
        if !valid {
            return None;
        }
        let effect = match reply.refused {
            None => effect,
            Some(_) => Effect::Nothing,
        };
        let mut after = self.clone();
        after.apply(effect);
        let given_back = match effect {
            Effect::Void(sale) => sales[sale].quantity,
            _ => 0,
        };
        let fits = reply.remaining == after.remaining(sales, terms) && reply.quantity == given_back;
        fits.then_some(effect)
    }

    /// The effect of a slip if this is a valid answer to it: slips are recorded whatever the rule says. `now`: the terms
    /// of every window in which it may have been uploaded.
    pub(crate) fn admits_slip(
        &self,
        sales: &[Sale],
        terms: &Terms,
        now: &[Terms],
        sale: usize,
        reply: &SlipReply,
    ) -> Option<Effect> {
        let effect = self.hand_in(sale);
        if reply.outcome == SlipResult::Duplicate {
            return Some(effect);
        }
        // More than one sale may have: it does not count until an operator confirms it.
        if reply.outcome == SlipResult::AwaitsConfirmation {
            return Some(Effect::Nothing);
        }
        let over_by = self.over_by(sales, terms, sale);
        let flagged = reply.outcome == SlipResult::OverQuotaRecorded;
        let mut after = self.clone();
        after.apply(effect);
        let valid = effect != Effect::Nothing
            && reply.over_by == over_by
            && flagged == (over_by > 0)
            && now
                .iter()
                .any(|terms| after.remaining(sales, terms) == reply.remaining);
        valid.then_some(effect)
    }

    /// The effect of a slip.
    pub(crate) fn hand_in(&self, sale: usize) -> Effect {
        match self.held.contains(sale) {
            true => Effect::Nothing,
            false => Effect::Hold(sale),
        }
    }

    /// Units of a slip above what was left in the window of the sale; 0 outside every window.
    pub(crate) fn over_by(&self, sales: &[Sale], terms: &Terms, sale: usize) -> u32 {
        match terms.closed {
            true => 0,
            false => sales[sale]
                .quantity
                .saturating_sub(self.remaining(sales, terms)),
        }
    }

    /// Applies an effect.
    pub(crate) fn apply(&mut self, effect: Effect) {
        match effect {
            Effect::Nothing => {}
            Effect::Hold(sale) => self.held.insert(sale),
            Effect::Void(sale) => self.voided.insert(sale),
        }
    }

    /// Reverts an effect.
    pub(crate) fn undo(&mut self, effect: Effect) {
        match effect {
            Effect::Nothing => {}
            Effect::Hold(sale) => self.held.remove(sale),
            Effect::Void(sale) => self.voided.remove(sale),
        }
    }
}

/// An attempt to undo a sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Void {
    /// `None`: no client requested such a sale.
    pub(crate) sale: Option<usize>,
    pub(crate) by_administrator: bool,
    /// Whether it was requested on a day on which the site may undo the sale; `None`: unknown.
    pub(crate) in_time: Option<bool>,
}

fn agree(decision: Decision, terms: &Terms, verdict: &Verdict) -> bool {
    let limit = if terms.closed { 0 } else { terms.limit };
    let reason = match (decision.denied, verdict.denied) {
        (own, given) if own == given => true,
        (Some(DenialReason::ProgramClosed), _) => false,
        // The ledger checks the clauses outside the model first.
        (_, Some(given)) => may_deny(terms, given),
        (_, None) => false,
    };
    reason && verdict.limit == limit
}

/// Whether the rule can deny a sale for a reason outside the model.
fn may_deny(terms: &Terms, given: DenialReason) -> bool {
    !predicts(given) && terms.may_deny.as_ref().is_none_or(|it| it.contains(&given))
}

/// Whether the model decides this clause itself.
pub(crate) const fn predicts(reason: DenialReason) -> bool {
    match reason {
        DenialReason::OverLimit | DenialReason::AlreadyVisited | DenialReason::ProgramClosed => {
            true
        }
        DenialReason::NotYourDay
        | DenialReason::SiteTypeNotAllowed
        | DenialReason::ProxyNotAllowed
        | DenialReason::QuantityTooLarge
        | DenialReason::SiteSuspended
        | DenialReason::IdSchemeNotAccepted => false,
    }
}
