//! One holder's account, and the decision on each call. Pure and sequential.
//!
//! The model does not repeat answers: the caller executes all attempts of a request once.
//!
//! * `ration`: what the limits leave on a day; `excess`: by how much a sale exceeds them; `lapse`: whether a grant is of use.
//! * `register`: the holder's row, hold and cards; `past`: what they were when a slip was sold.

mod excess;
mod lapse;
mod past;
pub(crate) mod ration;
mod register;

use std::{collections::BTreeMap, rc::Rc};

use jiff::civil::Date;
use quorate_proto::ids::RequestId;

use self::{
    excess::{Bounds, Measure},
    ration::{Ration, Terms, Usage},
    register::{Register, Status},
};
use crate::{
    history::{Call, Decimal, Decision, Line, Listed, Order, Outcome, Purchase, Window},
    limits,
};

/// Everything that the ledger knows of a holder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Account {
    register: Register,
    /// Shared, because a search copies the account for every step.
    sales: BTreeMap<RequestId, Rc<Sale>>,
    /// Each with its time, Unix milliseconds.
    grants: BTreeMap<RequestId, (i64, Vec<Line>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Sale {
    request: RequestId,
    /// The quantity of each line before any settlement.
    granted: Vec<Decimal>,
    /// What counts, unless it is undone.
    kept: Vec<Line>,
    is_paper: bool,
    void: Option<Void>,
    excess: Bounds,
    /// How many sales were recorded before it.
    number: usize,
    order: Order,
    site: Option<u64>,
    sold_ms: i64,
    /// The request that has settled it.
    settled_by: Option<RequestId>,
}

/// Who has undone a sale, and on which local day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Void {
    /// `None`: an operator.
    site: Option<u64>,
    day: Date,
}

/// The circumstances of a call.
#[derive(Clone, Copy)]
pub(crate) struct Occasion<'t> {
    pub(crate) terms: &'t Terms<'t>,
    /// `None`: an operator calls.
    pub(crate) site: Option<u64>,
    /// Unix milliseconds.
    pub(crate) at_ms: i64,
    /// The first and the last instant at which the ledger may have decided the call. For a slip, that is its upload.
    pub(crate) decided_ms: (i64, i64),
    /// The recorded decision. It is believed only where a history lacks the facts: when a slip was uploaded,
    /// when a change of the register took effect, which other imports have begun, and the type of a site.
    pub(crate) answered: Option<&'t Decision>,
}

impl Occasion<'_> {
    fn is_answered(&self, outcome: Outcome) -> bool {
        self.answered.is_some_and(|it| it.outcome == outcome)
    }

    /// The excess of a sale as an answer must show it. Within the bounds, the answered one is right.
    fn over_by(&self, sale: &Sale, answered: Option<Decimal>) -> Decimal {
        sale.excess
            .nearest(answered.unwrap_or_default(), self.terms, &sale.kept)
    }
}

impl Account {
    /// Decides a call, and records what it changes.
    pub(crate) fn execute(&mut self, call: &Call, now: Occasion<'_>) -> Decision {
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
                let decision = self.hand_in(*request, order, then);
                Decision {
                    remaining: self.remaining_after_slip(decision.outcome, now),
                    ..decision
                }
            }
            Call::Settle {
                request,
                sale,
                lines,
            } => self.settle(*request, *sale, lines, now),
            Call::Void { sale, .. } => self.void(*sale, now),
            Call::Grant { request, lines } => self.grant(*request, lines, now),
            Call::Import {
                request,
                row,
                dated_ms,
            } => self.change(|it| it.import(*request, row, *dated_ms)),
            Call::Undo { .. } if now.is_answered(Outcome::TooLate) => Outcome::TooLate.into(),
            Call::Undo { import, .. } => self.change(|it| it.undo(*import)),
            Call::Correct {
                row, decided_ms, ..
            } => self.change(|it| it.correct(row, *decided_ms)),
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
        let possible = lapse::possible(
            now.terms,
            self.register.now(),
            &self.usage(&[]),
            (now.at_ms, lines),
        );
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
            self.sales.insert(request, Rc::new(sale));
        }
        let is_valid = has_valid_card(order, first_serial, now);
        let ration = self.ration(now).filter(|_| is_valid);
        let mut decision = Decision::from(*judged.as_ref().err().unwrap_or(&Outcome::Granted));
        decision.lines = balances(lines.iter().cloned(), ration.as_ref());
        if now.terms.program.single_limit {
            decision.window = Some(Box::new(
                ration
                    .and_then(|ration| self.window(&ration))
                    .unwrap_or_default(),
            ));
        } else {
            decision.standings = ration.map(|ration| ration.standings()).unwrap_or_default();
        }
        decision
    }

    /// Of the first limit, which is the only amount of a program with a single limit.
    fn window(&self, ration: &Ration<'_>) -> Option<Window> {
        let share = ration.shares.first()?;
        let inside = self
            .sales
            .values()
            .filter(|sale| sale.void.is_none() && share.window.contains(&sale.sold_ms));
        let listed = inside.map(|sale| Listed {
            request: sale.request,
            quantity: sale.kept[0].1,
            voided: false,
        });
        Some(Window {
            limit: share.allowed(),
            span_ms: Some((share.window.start, share.window.end)),
            sales: listed.collect(),
        })
    }

    /// What the holder may still take at an instant; `None`: the answers of the program do not say.
    fn remaining(&self, terms: &Terms<'_>, at_ms: i64) -> Option<Decimal> {
        terms.program.single_limit.then(|| {
            let ration = terms.ration(self.register.now(), &self.usage(&[]), at_ms);
            ration
                .and_then(|ration| ration.remaining(&terms.program.products[0].id))
                .unwrap_or_default()
        })
    }

    /// No answer has the time of an upload, so the balance may be that of any window of the run.
    fn remaining_after_slip(&self, outcome: Outcome, now: Occasion<'_>) -> Option<Decimal> {
        let answered = now.answered.and_then(|decision| decision.remaining);
        let is_recorded_now = matches!(outcome, Outcome::Accepted | Outcome::OverQuotaRecorded);
        let mut instants_ms = now.terms.run.instants_ms.iter();
        if !is_recorded_now
            || instants_ms.any(|at_ms| self.remaining(now.terms, *at_ms) == answered)
        {
            return answered;
        }
        self.remaining(now.terms, now.at_ms)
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
        let stated = now
            .answered
            .map(|decision| decision.irregularity.unwrap_or(decision.outcome));
        if !has_valid_card(order, first_serial, now) {
            Err(Outcome::CardNotValid)
        } else if let Some(believed) = stated.filter(|denial| ration.rule.may_deny.contains(denial))
        {
            Err(believed)
        } else if ration.is_too_large(&lines) {
            Err(Outcome::QuantityTooLarge)
        } else if !ration.covers(&lines) {
            Err(Outcome::NotEntitled)
        } else if !ration.is_their_day() {
            Err(Outcome::NotYourDay)
        } else if is_lifted || ration.has_room(&lines, now.at_ms) {
            Ok(lines)
        } else if ration.has_visit() {
            Err(Outcome::OverLimit)
        } else {
            Err(Outcome::AlreadyVisited)
        }
    }

    /// A slip that was sold at the instant of `then`.
    fn hand_in(&mut self, request: RequestId, order: &Order, then: Occasion<'_>) -> Decision {
        let earlier = self.sales.get(&request).map(|sale| Sale::clone(sale));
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
            self.sales.insert(request, Rc::new(sale));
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
        sale.is_paper = true;
        let (others, mut possible) = (self.usage(&[]), Vec::new());
        for status in self.register.at(then.at_ms) {
            let excess = self.measure(&others, &order.lines, then).under(status);
            for serial in self.register.first_serial.at(then.at_ms) {
                let denied = self.judge(order, status, *serial, then).err();
                let irregularity =
                    denied.filter(|it| !matches!(it, Outcome::OverLimit | Outcome::AlreadyVisited));
                possible.push((
                    excess.clone(),
                    irregularity.filter(|_| !then.terms.run.is_unflagged),
                ));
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
        let request = sale.request;
        sale.kept[0].1 = slip.lines[0].1;
        let is_raised = sale.kept[0].1 > sale.granted[0];
        sale.settle(request, now.terms);
        if is_raised {
            let (others, at_ms) = (self.usage(&[request]), sale.sold_ms);
            let then = Occasion { at_ms, ..now };
            sale.excess = self.measure(&others, &slip.lines, then).bounds();
        }
        self.sales.insert(request, Rc::new(sale));
        if !is_raised {
            self.follow(now);
        }
        is_raised
    }

    /// Measures the last sales beyond the ration again, after a settlement or a void has made room. Of two that exceed it together,
    /// the later one is at fault. No excess rises.
    fn follow(&mut self, now: Occasion<'_>) {
        let standing = self.sales.values().filter(|it| it.void.is_none());
        let mut flagged: Vec<Sale> = standing
            .filter(|it| !it.excess.most.is_zero())
            .map(|sale| Sale::clone(sale))
            .collect();
        flagged.sort_by_key(|sale| std::cmp::Reverse(sale.number));
        // The later sales that may be beyond the ration, and those that certainly are.
        let (mut possibly, mut certainly) = (Vec::new(), Vec::new());
        for mut sale in flagged {
            let (request, lines, at_ms) = (sale.request, sale.kept.clone(), sale.sold_ms);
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
            self.sales.insert(request, Rc::new(sale));
        }
    }

    fn settle(
        &mut self,
        request: RequestId,
        id: RequestId,
        lines: &[Line],
        now: Occasion<'_>,
    ) -> Decision {
        let Some(sale) = self.sales.get_mut(&id).map(Rc::make_mut) else {
            return Outcome::SaleNotFound.into();
        };
        if sale.is_foreign(now) {
            return Outcome::OtherSite.into();
        }
        let named = |product: &String| lines.iter().find(|it| it.0 == *product).map(|it| it.1);
        let settled: Option<Vec<Line>> = sale
            .kept
            .iter()
            .map(|(product, _)| Some((product.clone(), named(product)?)))
            .collect();
        let is_late = now.at_ms.saturating_sub(sale.sold_ms) > limits::SETTLE_MS_MAX;
        let outcome = match settled.filter(|it| it.len() == lines.len()) {
            // Its first answer must be repeated, so any refusal is wrong.
            _ if sale.settled_by == Some(request) => Outcome::Duplicate,
            _ if sale.void.is_some() => Outcome::AlreadyVoided,
            _ if sale.settled_by.is_some() => Outcome::AlreadySettled,
            _ if is_late && sale.may_expire(now) => Outcome::TooLate,
            None => Outcome::OtherProducts,
            Some(settled)
                if settled
                    .iter()
                    .zip(&sale.granted)
                    .any(|(line, granted)| line.1 > *granted) =>
            {
                Outcome::MoreThanSold
            }
            Some(settled) => {
                sale.kept = settled;
                sale.settle(request, now.terms);
                Outcome::Settled
            }
        };
        let kept = sale.kept.clone();
        if outcome == Outcome::Settled {
            self.follow(now);
        }
        Decision {
            lines: balances(kept, self.ration(now).as_ref()),
            ..outcome.into()
        }
    }

    fn void(&mut self, id: RequestId, now: Occasion<'_>) -> Decision {
        let void = Void {
            site: now.site,
            day: now.terms.day(now.at_ms),
        };
        let is_too_many = now.site.is_some() && self.has_used_up_voids(void, now);
        let Some(sale) = self.sales.get_mut(&id).map(Rc::make_mut) else {
            return Decision {
                remaining: self.remaining(now.terms, now.at_ms),
                ..Outcome::SaleNotFound.into()
            };
        };
        let is_other_day = match now.terms.program.time_zone {
            Some(_) => now.terms.day(sale.sold_ms) != now.terms.day(now.at_ms),
            None => now.is_answered(Outcome::TooLate),
        };
        let outcome = if sale.is_foreign(now) {
            Outcome::OtherSite
        } else if sale.void.is_some() {
            Outcome::AlreadyVoided
        } else if is_other_day && sale.may_expire(now) {
            Outcome::TooLate
        } else if is_too_many {
            Outcome::TooManyToday
        } else {
            sale.void = Some(void);
            Outcome::Voided
        };
        let mut given_back = sale.kept.clone();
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

    /// Whether the site of the `next` void has undone as many sales on its day as a site may.
    fn has_used_up_voids(&self, next: Void, now: Occasion<'_>) -> bool {
        let voids = self.sales.values().filter_map(|sale| sale.void);
        if now.terms.counts_daily_voids() {
            voids.filter(|void| *void == next).count() >= limits::VOIDS_PER_DAY_MAX
        } else {
            // The voids of one site and day are not more than all voids.
            voids.count() >= limits::VOIDS_PER_DAY_MAX && now.is_answered(Outcome::TooManyToday)
        }
    }

    fn ration<'t>(&self, now: Occasion<'t>) -> Option<Ration<'t>> {
        now.terms
            .ration(self.register.now(), &self.usage(&[]), now.at_ms)
    }

    /// Of lines that were sold at the instant of `then`.
    const fn measure<'m>(
        &'m self,
        others: &'m Usage<'m>,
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
    fn usage(&self, except: &[RequestId]) -> Usage<'_> {
        let counts = |sale: &&Rc<Sale>| {
            sale.void.is_none()
                && !except.contains(&sale.request)
                && sale.kept.iter().any(|line| !line.1.is_zero())
        };
        Usage {
            sales: self
                .sales
                .values()
                .filter(counts)
                .map(|sale| (sale.sold_ms, &sale.kept[..]))
                .collect(),
            grants: self
                .grants
                .values()
                .map(|(at_ms, lines)| (*at_ms, &lines[..]))
                .collect(),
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
            request,
            granted: lines.iter().map(|line| line.1).collect(),
            kept: lines.to_vec(),
            is_paper: false,
            void: None,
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
        let answered = answered
            .find(|listed| listed.request == self.request)
            .map(|listed| listed.over_by);
        let lines = self.kept.iter().zip(&self.granted);
        Purchase {
            request: self.request,
            lines: lines
                .map(|((product, kept), granted)| (product.clone(), *granted, *kept))
                .collect(),
            over_by: answered
                .filter(|_| now.terms.run.is_unflagged)
                .unwrap_or_else(|| now.over_by(self, answered)),
            paper: self.is_paper,
            voided: self.void.is_some(),
        }
    }

    /// Notes that this request has set what is kept of each line.
    fn settle(&mut self, request: RequestId, terms: &Terms<'_>) {
        let lines = self.kept.iter().zip(&self.granted);
        let given_back = lines.map(|((product, kept), granted)| {
            (product.clone(), Decimal(granted.0.saturating_sub(kept.0)))
        });
        self.excess.deduct(&given_back.collect::<Vec<_>>(), terms);
        self.settled_by = Some(request);
    }

    fn is_foreign(&self, now: Occasion<'_>) -> bool {
        now.site.is_some() && now.site != self.site
    }

    /// Whether the time since the sale counts against the caller. That of a slip begins with its upload.
    fn may_expire(&self, now: Occasion<'_>) -> bool {
        now.site.is_some() && (!self.is_paper || now.is_answered(Outcome::TooLate))
    }

    /// The answer to a slip with the id of this sale; `None`: the slip settles it.
    fn repeated_by(&self, slip: &Order, then: Occasion<'_>) -> Option<Outcome> {
        let own = &self.order;
        let is_same = if self.site != then.site {
            false
        } else if !own.or_less {
            let is_same_time = !self.is_paper || self.sold_ms == then.at_ms;
            is_same_time && (&own.lines, &own.exception) == (&slip.lines, &slip.exception)
        } else if self.settled_by.is_some() {
            self.kept == slip.lines
        } else if self.void.is_none()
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
