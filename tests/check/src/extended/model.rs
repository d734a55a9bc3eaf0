//! One holder's account, and the decision on each call. Pure and sequential.
//!
//! The model does not repeat answers: the caller executes all attempts of a request once.

use std::collections::BTreeMap;

use quorate_proto::ids::RequestId;

use super::{
    Decimal,
    excess::{Bounds, Measure},
    history::{Call, Decision, Line, Order, Outcome, Purchase},
    ration::{Counted, Ration, Terms, Usage},
    register::{Register, Status},
};
use crate::limits;

/// Everything that the ledger knows of a holder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Account {
    register: Register,
    sales: BTreeMap<RequestId, Sale>,
    grants: BTreeMap<RequestId, Counted>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Sale {
    /// Without its excess.
    listed: Purchase,
    excess: Bounds,
    /// How many sales were recorded before it.
    number: usize,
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
    /// The first and the last instant at which the ledger may have decided the call. For a slip, that is its upload.
    pub(super) decided_ms: (i64, i64),
    /// The recorded decision. It is believed only where a history lacks the facts: when a slip was uploaded, who undid a sale when,
    /// when a change of the register took effect, and which other imports have begun.
    pub(super) answered: Option<&'t Decision>,
}

impl Occasion<'_> {
    fn is_answered(&self, outcome: Outcome) -> bool {
        self.answered.is_some_and(|it| it.outcome == outcome)
    }

    /// The excess of a sale as an answer must show it. Within the bounds, the answered one is right.
    fn over_by(&self, sale: &Sale, answered: Option<Decimal>) -> Decimal {
        let answered = answered.unwrap_or_default();
        if self.terms.believes_flags {
            return answered;
        }
        sale.excess.nearest(answered, self.terms, &sale.kept())
    }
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
            Call::Grant { request, lines } => self.grant(*request, lines, now),
            Call::Register { row, dated_ms, .. } => self.change(|it| match dated_ms {
                Some(dated_ms) => it.import(None, row, *dated_ms),
                None => it.correct(row, None, now.at_ms),
            }),
            Call::Import {
                request,
                row,
                dated_ms,
            } => self.change(|it| it.import(Some(*request), row, *dated_ms)),
            Call::Undo { .. } if now.is_answered(Outcome::TooLate) => Outcome::TooLate.into(),
            Call::Undo { import, .. } => self.change(|it| it.undo(*import)),
            Call::Correct {
                row, decided_ms, ..
            } => self.change(|it| it.correct(row, Some(*decided_ms), now.at_ms)),
            Call::Hold {
                is_held,
                decided_ms,
                ..
            } => self.change(|it| it.hold(*is_held, *decided_ms, now.at_ms)),
            Call::Block { below_serial, .. } => {
                self.change(|it| it.block(*below_serial, now.at_ms))
            }
            Call::List => Decision {
                purchases: self.sales.values().map(|it| it.purchase(now)).collect(),
                ..Outcome::Done.into()
            },
        }
    }

    fn change(&mut self, change: impl FnOnce(&mut Register)) -> Decision {
        change(&mut self.register);
        Outcome::Done.into()
    }

    /// A grant is refused if the holder could not use it on any day, or if no sale could have its lines.
    fn grant(&mut self, request: RequestId, lines: &[Line], now: Occasion<'_>) -> Decision {
        let Some(ration) = self.ration(now) else {
            return Outcome::ProgramClosed.into();
        };
        if ration.is_too_large(lines) {
            Outcome::QuantityTooLarge.into()
        } else if !ration.covers(lines) {
            Outcome::NotEntitled.into()
        } else if !ration.is_their_day() && self.would_lapse(lines, now) {
            Outcome::NotYourDay.into()
        } else if self.grants.len() >= limits::GRANTS_KEPT_MAX {
            Outcome::TooManyGrants.into()
        } else {
            self.grants.insert(request, (now.at_ms, lines.to_vec()));
            Decision {
                lines: balances(lines.to_vec(), self.ration(now).as_ref()),
                ..Outcome::Granted.into()
            }
        }
    }

    fn would_lapse(&self, lines: &[Line], now: Occasion<'_>) -> bool {
        let mut possible = super::lapse::possible(
            now.terms,
            self.register.now(),
            &self.usage(&[]),
            (now.at_ms, lines),
        );
        possible.extend(now.terms.gives_lapsing_grants(now.at_ms).then_some(false));
        let answered = now.is_answered(Outcome::NotYourDay);
        if possible.contains(&answered) {
            answered
        } else {
            !answered
        }
    }

    /// A sale, or without `request` a check.
    fn sell(&mut self, request: Option<RequestId>, order: &Order, now: Occasion<'_>) -> Decision {
        let first_serial = self.register.first_serial.now;
        let judged = self.judge(order, self.register.now(), first_serial, now);
        let lines = judged.as_ref().unwrap_or(&order.lines);
        if let (Ok(lines), Some(request)) = (&judged, request) {
            let mut sale = Sale::new(request, order, lines, self.sales.len(), now);
            if lifts_limits(order, now) {
                let others = self.usage(&[]);
                sale.excess = self.measure(&others, lines, now).under(self.register.now());
            }
            self.sales.insert(request, sale);
        }
        let is_valid = has_valid_card(order, first_serial, now);
        let ration = self.ration(now).filter(|_| is_valid);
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
    fn judge(
        &self,
        order: &Order,
        status: Status<'_>,
        first_serial: u32,
        now: Occasion<'_>,
    ) -> Result<Vec<Line>, Outcome> {
        let ration = now.terms.ration(status, &self.usage(&[]), now.at_ms);
        let ration = ration.ok_or(Outcome::ProgramClosed)?;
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
        if !has_valid_card(order, first_serial, now) {
            Err(Outcome::CardNotValid)
        } else if ration.is_too_large(&lines) {
            Err(Outcome::QuantityTooLarge)
        } else if !ration.covers(&lines) {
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
        let answered = then.answered.filter(|it| it.outcome != Outcome::Duplicate);
        let (over_by, irregularity) = if let Some(sale) = earlier {
            let is_raised = self.settle_by_slip(sale, order, then);
            let over_by = then.over_by(&self.sales[&request], answered.map(|it| it.over_by));
            (if is_raised { over_by } else { Decimal::ZERO }, None)
        } else {
            let (sale, irregularity) = self.paper_sale(request, order, answered, then);
            let over_by = then.over_by(&sale, answered.map(|it| it.over_by));
            self.sales.insert(request, sale);
            (over_by, irregularity)
        };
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

    /// A new slip with its irregularity, by what held when it was sold. If that is not certain, the answer chooses.
    fn paper_sale(
        &self,
        request: RequestId,
        order: &Order,
        answered: Option<&Decision>,
        then: Occasion<'_>,
    ) -> (Sale, Option<Outcome>) {
        let mut sale = Sale::new(request, order, &order.lines, self.sales.len(), then);
        sale.listed.paper = true;
        if then.terms.believes_flags {
            return (sale, answered.and_then(|it| it.irregularity));
        }
        let (others, mut possible) = (self.usage(&[]), Vec::new());
        for status in self.register.at(then.at_ms) {
            let excess = self.measure(&others, &order.lines, then).under(status);
            for serial in self.register.first_serial.at(then.at_ms) {
                let denied = self.judge(order, status, *serial, then).err();
                let irregularity =
                    denied.filter(|it| !matches!(it, Outcome::OverLimit | Outcome::AlreadyVisited));
                possible.push((excess.clone(), irregularity));
            }
        }
        let fits = |(excess, irregularity): &(Bounds, Option<Outcome>)| {
            answered.is_some_and(|it| {
                let over_by = excess.nearest(it.over_by, then.terms, &order.lines);
                (it.over_by, it.irregularity) == (over_by, *irregularity)
            })
        };
        if possible.iter().any(fits) {
            possible.retain(fits);
        }
        let irregularity = possible[0].1;
        let excess = possible.into_iter().map(|it| it.0).reduce(Bounds::or);
        sale.excess = excess.expect("some row has held");
        (sale, irregularity)
    }

    /// Returns whether the slip has more than was granted.
    fn settle_by_slip(&mut self, mut sale: Sale, slip: &Order, now: Occasion<'_>) -> bool {
        let (request, (_, granted, kept)) = (sale.listed.request, &mut sale.listed.lines[0]);
        *kept = slip.lines[0].1;
        let is_raised = *kept > *granted;
        sale.settle(request, now.terms);
        if is_raised {
            let (others, at_ms) = (self.usage(&[request]), sale.sold_ms);
            let then = Occasion { at_ms, ..now };
            sale.excess = self.measure(&others, &slip.lines, then).bounds();
        }
        self.sales.insert(request, sale);
        if !is_raised {
            self.follow(now);
        }
        is_raised
    }

    /// Measures the last sales beyond the ration again, after a settlement or a void has made room. Of two that exceed it together,
    /// the later one is at fault. No excess rises.
    fn follow(&mut self, now: Occasion<'_>) {
        let standing = self.sales.values().filter(|it| !it.listed.voided);
        let mut flagged: Vec<Sale> = standing
            .filter(|it| !it.excess.most.is_zero())
            .cloned()
            .collect();
        flagged.sort_by_key(|sale| std::cmp::Reverse(sale.number));
        // The later sales that may be beyond the ration, and those that certainly are.
        let (mut possibly, mut certainly) = (Vec::new(), Vec::new());
        for mut sale in flagged {
            let (request, lines, at_ms) = (sale.listed.request, sale.kept(), sale.sold_ms);
            let beside = |later: &[RequestId]| {
                let others = self.usage(&[later, &[request]].concat());
                self.measure(&others, &lines, Occasion { at_ms, ..now })
                    .bounds()
            };
            if certainly.len() >= limits::FLAGS_FOLLOWED_MAX {
                break;
            }
            let mut again = beside(&possibly).or(beside(&certainly));
            if possibly.len() >= limits::FLAGS_FOLLOWED_MAX {
                again = again.or(sale.excess.clone());
            }
            possibly.push(request);
            certainly.extend((!sale.excess.least.is_zero()).then_some(request));
            sale.excess.lower(&again, now.terms, &lines);
            self.sales.insert(request, sale);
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
                sale.listed.lines = settled;
                sale.settle(request, now.terms);
                Outcome::Settled
            }
        };
        let kept = sale.kept();
        if outcome == Outcome::Settled {
            self.follow(now);
        }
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
        } else if may_be_too_many && now.is_answered(Outcome::TooManyToday) {
            Outcome::TooManyToday
        } else {
            sale.listed.voided = true;
            Outcome::Voided
        };
        let mut given_back = sale.kept();
        if outcome == Outcome::Voided {
            self.follow(now);
        } else {
            given_back.iter_mut().for_each(|it| it.1 = Decimal::ZERO);
        }
        Decision {
            lines: balances(given_back, self.ration(now).as_ref()),
            ..outcome.into()
        }
    }

    fn ration<'t>(&self, now: Occasion<'t>) -> Option<Ration<'t>> {
        now.terms
            .ration(self.register.now(), &self.usage(&[]), now.at_ms)
    }

    /// Of lines that were sold at the instant of `then`.
    const fn measure<'m>(
        &'m self,
        others: &'m Usage,
        lines: &'m [Line],
        then: Occasion<'m>,
    ) -> Measure<'m> {
        Measure {
            terms: then.terms,
            register: &self.register,
            others,
            lines,
            sold_ms: then.at_ms,
            measured_ms: then.decided_ms,
        }
    }

    /// The grants, and the sales that count. A sale of which nothing was handed over is no visit.
    fn usage(&self, except: &[RequestId]) -> Usage {
        let counts = |it: &Purchase| {
            !it.voided
                && !except.contains(&it.request)
                && it.lines.iter().any(|line| !line.2.is_zero())
        };
        let sales = self.sales.values().filter(|sale| counts(&sale.listed));
        Usage {
            sales: sales.map(|sale| (sale.sold_ms, sale.kept())).collect(),
            grants: self.grants.values().cloned().collect(),
        }
    }
}

impl Sale {
    fn new(
        request: RequestId,
        order: &Order,
        lines: &[Line],
        number: usize,
        now: Occasion<'_>,
    ) -> Self {
        Self {
            listed: Purchase {
                request,
                lines: lines.iter().map(|it| (it.0.clone(), it.1, it.1)).collect(),
                over_by: Decimal::ZERO,
                paper: false,
                voided: false,
            },
            excess: Bounds::none(lines),
            number,
            order: order.clone(),
            site: now.site,
            sold_ms: now.at_ms,
            settled_by: None,
        }
    }

    /// As the answer to a list must have it.
    fn purchase(&self, now: Occasion<'_>) -> Purchase {
        let mut answered = now.answered.iter().flat_map(|it| &it.purchases);
        let answered = answered.find(|it| it.request == self.listed.request);
        Purchase {
            over_by: now.over_by(self, answered.map(|it| it.over_by)),
            ..self.listed.clone()
        }
    }

    /// Notes that this request has set what is kept of each line.
    fn settle(&mut self, request: RequestId, terms: &Terms<'_>) {
        let lines = self.listed.lines.iter();
        let given_back = lines.map(|it| (it.0.clone(), Decimal(it.1.0.saturating_sub(it.2.0))));
        self.excess.deduct(&given_back.collect::<Vec<_>>(), terms);
        self.settled_by = Some(request);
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
        now.site.is_some() && (!self.listed.paper || now.is_answered(Outcome::TooLate))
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

fn has_valid_card(order: &Order, first_serial: u32, now: Occasion<'_>) -> bool {
    let may_be_typed = !now.terms.program.cards_required;
    order
        .card
        .map_or(may_be_typed, |serial| serial >= first_serial)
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
