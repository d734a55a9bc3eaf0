//! One holder's account, and the decision on each call. Pure and sequential.
//!
//! The model does not repeat answers: the caller executes all attempts of a request once.

use std::collections::BTreeMap;

use quorate_proto::ids::RequestId;

use super::{
    Decimal,
    history::{Call, Decision, Line, Order, Outcome, Purchase, Row},
    ration::{Ration, Taken, Terms},
};
use crate::limits;

/// Everything that the ledger knows of a holder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Account {
    /// With the date of its file, Unix milliseconds.
    row: Option<(i64, Row)>,
    /// Cards with a lower serial are blocked.
    first_serial: u32,
    sales: BTreeMap<RequestId, Sale>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Sale {
    listed: Purchase,
    order: Order,
    site: Option<u64>,
    sold_ms: i64,
    /// The request that has settled it.
    settled_by: Option<RequestId>,
}

/// The circumstances of a call.
#[derive(Clone, Copy)]
pub(super) struct Occasion<'t> {
    pub(super) terms: &'t Terms<'t>,
    /// `None`: an operator calls.
    pub(super) site: Option<u64>,
    /// Unix milliseconds.
    pub(super) at_ms: i64,
    /// The recorded outcome. It is believed only where a history lacks the facts: when a slip was uploaded, and who undid a sale when.
    pub(super) answered: Option<Outcome>,
}

impl Account {
    /// Decides a call, and records what it changes.
    pub(super) fn execute(&mut self, call: &Call, now: Occasion<'_>) -> Decision {
        match call {
            Call::Check(order) => self.sell(None, order, now),
            Call::Sell { request, .. } if self.sales.contains_key(request) => {
                Outcome::Duplicate.into()
            }
            Call::Sell { request, order } => self.sell(Some(*request), order, now),
            Call::Slip {
                request,
                order,
                sold_ms,
            } => {
                let then = Occasion {
                    at_ms: *sold_ms,
                    ..now
                };
                self.hand_in(*request, order, then)
            }
            Call::Settle {
                request,
                sale,
                lines,
            } => self.settle(*request, *sale, lines, now),
            Call::Void { sale, .. } => self.void(*sale, now),
            Call::Register { row, dated_ms, .. } => {
                let dated_ms = dated_ms.unwrap_or(i64::MAX);
                if self.row.as_ref().is_none_or(|stored| stored.0 <= dated_ms) {
                    self.row = Some((dated_ms, row.clone()));
                }
                Outcome::Done.into()
            }
            Call::Block { below_serial, .. } => {
                self.first_serial = self.first_serial.max(*below_serial);
                Outcome::Done.into()
            }
            Call::List => Decision {
                purchases: self.sales.values().map(|it| it.listed.clone()).collect(),
                ..Outcome::Done.into()
            },
        }
    }

    /// A sale, or without `request` a check.
    fn sell(&mut self, request: Option<RequestId>, order: &Order, now: Occasion<'_>) -> Decision {
        let judged = self.judge(order, now);
        let lines = judged.as_ref().unwrap_or(&order.lines);
        if let (Ok(lines), Some(request)) = (&judged, request) {
            let over_by = if lifts_limits(order, now) {
                self.over_by(request, lines, now)
            } else {
                Decimal::ZERO
            };
            self.sales
                .insert(request, Sale::new(request, order, lines, over_by, now));
        }
        let ration = self.ration(now).filter(|_| self.has_valid_card(order, now));
        Decision {
            lines: balances(lines.iter().cloned(), ration.as_ref()),
            standings: ration.map(|it| it.standings()).unwrap_or_default(),
            ..judged
                .as_ref()
                .err()
                .copied()
                .unwrap_or(Outcome::Granted)
                .into()
        }
    }

    /// The lines that are granted, or the first reason against them.
    fn judge(&self, order: &Order, now: Occasion<'_>) -> Result<Vec<Line>, Outcome> {
        let ration = self.ration(now).ok_or(Outcome::ProgramClosed)?;
        let (mut lines, is_lifted) = (order.lines.clone(), lifts_limits(order, now));
        if order.or_less {
            let (product, quantity) = &mut lines[0];
            let largest = ration.rule.largest_sale.times(Decimal::ONE);
            let mut most = now.terms.fitting(product, largest);
            if !is_lifted {
                most = most.min(ration.remaining(product).unwrap_or_default());
            }
            *quantity = most.min(*quantity).max(now.terms.step(product).0);
        }
        if !self.has_valid_card(order, now) {
            Err(Outcome::CardNotValid)
        } else if ration.is_too_large(&lines) {
            Err(Outcome::QuantityTooLarge)
        } else if lines.iter().any(|line| ration.remaining(&line.0).is_none()) {
            Err(Outcome::NotEntitled)
        } else if !ration.is_their_day() {
            Err(Outcome::NotYourDay)
        } else if is_lifted || ration.has_room(&lines) {
            Ok(lines)
        } else if ration.has_visit() {
            Err(Outcome::OverLimit)
        } else {
            Err(Outcome::AlreadyVisited)
        }
    }

    /// A slip that was sold at the instant of `then`.
    fn hand_in(&mut self, request: RequestId, order: &Order, then: Occasion<'_>) -> Decision {
        let earlier = self.sales.get(&request).cloned();
        if let Some(outcome) = earlier
            .as_ref()
            .and_then(|sale| sale.repeated_by(order, then))
        {
            return outcome.into();
        }
        if self
            .ration(then)
            .is_some_and(|it| it.is_too_large(&order.lines))
        {
            return Outcome::AwaitsConfirmation.into();
        }
        let (mut over_by, mut irregularity) = (Decimal::ZERO, None);
        let sale = if let Some(mut sale) = earlier {
            let (_, granted, kept) = &mut sale.listed.lines[0];
            *kept = order.lines[0].1;
            if *kept > *granted {
                let at_ms = sale.sold_ms;
                over_by = self.over_by(request, &order.lines, Occasion { at_ms, ..then });
            }
            sale.listed.over_by = sale.listed.over_by.max(over_by);
            sale.settled_by = Some(request);
            sale
        } else {
            let denied = self.judge(order, then).err();
            irregularity =
                denied.filter(|it| !matches!(it, Outcome::OverLimit | Outcome::AlreadyVisited));
            over_by = self.over_by(request, &order.lines, then);
            let mut sale = Sale::new(request, order, &order.lines, over_by, then);
            sale.listed.paper = true;
            sale
        };
        self.sales.insert(request, sale);
        let outcome = if over_by.is_zero() {
            Outcome::Accepted
        } else {
            Outcome::OverQuotaRecorded
        };
        Decision {
            over_by,
            irregularity,
            ..outcome.into()
        }
    }

    fn settle(
        &mut self,
        request: RequestId,
        id: RequestId,
        lines: &[Line],
        now: Occasion<'_>,
    ) -> Decision {
        let Some(sale) = self.sales.get_mut(&id) else {
            return Outcome::SaleNotFound.into();
        };
        if sale.is_foreign(now) {
            return Outcome::OtherSite.into();
        }
        let named = |product: &String| lines.iter().find(|it| it.0 == *product).map(|it| it.1);
        let settled = sale.listed.lines.iter();
        let settled: Option<Vec<_>> = settled
            .map(|it| Some((it.0.clone(), it.1, named(&it.0)?)))
            .collect();
        let is_late = now.at_ms.saturating_sub(sale.sold_ms) > limits::SETTLE_MS_MAX;
        let outcome = match settled.filter(|it| it.len() == lines.len()) {
            // Its first answer must be repeated, so any refusal is wrong.
            _ if sale.settled_by == Some(request) => Outcome::Duplicate,
            _ if sale.listed.voided => Outcome::AlreadyVoided,
            _ if sale.settled_by.is_some() => Outcome::AlreadySettled,
            _ if is_late && sale.may_expire(now) => Outcome::TooLate,
            None => Outcome::OtherProducts,
            Some(settled) if settled.iter().any(|it| it.2 > it.1) => Outcome::MoreThanSold,
            Some(settled) => {
                (sale.listed.lines, sale.settled_by) = (settled, Some(request));
                Outcome::Settled
            }
        };
        let kept = sale.kept();
        Decision {
            lines: balances(kept, self.ration(now).as_ref()),
            ..outcome.into()
        }
    }

    fn void(&mut self, id: RequestId, now: Occasion<'_>) -> Decision {
        let voids = self.sales.values().filter(|it| it.listed.voided).count();
        let Some(sale) = self.sales.get_mut(&id) else {
            return Outcome::SaleNotFound.into();
        };
        let may_be_too_many = now.site.is_some() && voids >= limits::VOIDS_PER_DAY_MAX;
        let outcome = if sale.is_foreign(now) {
            Outcome::OtherSite
        } else if sale.listed.voided {
            Outcome::AlreadyVoided
        } else if now.terms.day(sale.sold_ms) != now.terms.day(now.at_ms) && sale.may_expire(now) {
            Outcome::TooLate
        } else if may_be_too_many && now.answered == Some(Outcome::TooManyToday) {
            Outcome::TooManyToday
        } else {
            sale.listed.voided = true;
            Outcome::Voided
        };
        let mut given_back = sale.kept();
        if outcome != Outcome::Voided {
            given_back.iter_mut().for_each(|it| it.1 = Decimal::ZERO);
        }
        Decision {
            lines: balances(given_back, self.ration(now).as_ref()),
            ..outcome.into()
        }
    }

    fn has_valid_card(&self, order: &Order, now: Occasion<'_>) -> bool {
        let may_be_typed = !now.terms.program.cards_required;
        order
            .card
            .map_or(may_be_typed, |serial| serial >= self.first_serial)
    }

    fn ration<'t>(&self, now: Occasion<'t>) -> Option<Ration<'t>> {
        now.terms.ration(self.row(), &self.taken(None), now.at_ms)
    }

    fn over_by(&self, sale: RequestId, lines: &[Line], then: Occasion<'_>) -> Decimal {
        then.terms
            .over_by(self.row(), &self.taken(Some(sale)), lines, then.at_ms)
    }

    fn row(&self) -> Option<&Row> {
        self.row.as_ref().map(|(_, row)| row)
    }

    /// The sales that count. One of which nothing was handed over is no visit.
    fn taken(&self, except: Option<RequestId>) -> Vec<Taken> {
        let counts = |it: &Purchase| {
            !it.voided
                && Some(it.request) != except
                && it.lines.iter().any(|line| !line.2.is_zero())
        };
        let sales = self.sales.values().filter(|sale| counts(&sale.listed));
        sales.map(|sale| (sale.sold_ms, sale.kept())).collect()
    }
}

impl Sale {
    fn new(
        request: RequestId,
        order: &Order,
        lines: &[Line],
        over_by: Decimal,
        now: Occasion<'_>,
    ) -> Self {
        Self {
            listed: Purchase {
                request,
                lines: lines.iter().map(|it| (it.0.clone(), it.1, it.1)).collect(),
                over_by,
                paper: false,
                voided: false,
            },
            order: order.clone(),
            site: now.site,
            sold_ms: now.at_ms,
            settled_by: None,
        }
    }

    fn kept(&self) -> Vec<Line> {
        self.listed
            .lines
            .iter()
            .map(|it| (it.0.clone(), it.2))
            .collect()
    }

    fn is_foreign(&self, now: Occasion<'_>) -> bool {
        now.site.is_some() && now.site != self.site
    }

    /// Whether the time since the sale counts against the caller. That of a slip begins with its upload.
    fn may_expire(&self, now: Occasion<'_>) -> bool {
        now.site.is_some() && (!self.listed.paper || now.answered == Some(Outcome::TooLate))
    }

    /// The answer to a slip with the id of this sale; `None`: the slip settles it.
    fn repeated_by(&self, slip: &Order, then: Occasion<'_>) -> Option<Outcome> {
        let own = &self.order;
        let is_same = if self.site != then.site {
            false
        } else if !own.or_less {
            let is_same_time = !self.listed.paper || self.sold_ms == then.at_ms;
            is_same_time && (&own.lines, &own.exception) == (&slip.lines, &slip.exception)
        } else if self.settled_by.is_some() {
            self.kept() == slip.lines
        } else if !self.listed.voided
            && matches!(&slip.lines[..], [only] if only.0 == own.lines[0].0)
        {
            return None;
        } else {
            false
        };
        Some(if is_same {
            Outcome::Duplicate
        } else {
            Outcome::RequestIdConflict
        })
    }
}

fn lifts_limits(order: &Order, now: Occasion<'_>) -> bool {
    let lifting = &now.terms.program.lifting_grounds;
    order
        .exception
        .as_ref()
        .is_some_and(|ground| lifting.contains(ground))
}

/// Each line with what remains of its product.
fn balances(
    lines: impl IntoIterator<Item = Line>,
    ration: Option<&Ration<'_>>,
) -> Vec<(String, Decimal, Decimal)> {
    let balance = |(product, quantity): Line| {
        let remaining = ration.and_then(|ration| ration.remaining(&product));
        (product, quantity, remaining.unwrap_or_default())
    };
    lines.into_iter().map(balance).collect()
}
