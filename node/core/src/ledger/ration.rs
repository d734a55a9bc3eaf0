//! What the limits of a rule leave to a holder at an instant. Rules of both forms are lists of limits here.

use std::borrow::Cow;

use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Limit, Program, Rule},
    quantity::{Amount, Counted},
    register::RegisterRow,
    sale::{Balance, Claims, Standing, Window},
};

use super::rows::KnownProgram;
use crate::error::CoreError;

/// What a decision needs to know of a holder.
#[derive(Clone, Debug, Default)]
pub(super) struct Holder {
    pub(super) claims: Claims,
    /// The default if they are not in the register.
    pub(super) row: RegisterRow,
    /// In any order, under whatever rule and class.
    pub(super) bought: Vec<Bought>,
}

/// A line of an earlier sale that counts, or a sum of such lines of one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bought {
    pub(super) sold_at_ms: i64,
    pub(super) line: Line,
    /// Only one line of each sale counts as its visit.
    pub(super) visits: u64,
}

/// A quantity of a product, as limits count it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) product: ProductId,
    pub(super) steps: u64,
    /// What one step counts.
    pub(super) step: Counted,
}

/// The limits of one rule that apply to a holder, and what is left of each.
#[derive(Clone, Debug)]
pub(super) struct Ration<'p> {
    limits: Cow<'p, [Limit]>,
    shares: Vec<Share>,
    pub(super) class: ClassId,
    members: u16,
}

/// A holder's share of one limit. A visit counts as one unit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Share {
    /// Among the limits of the rule.
    pub(super) index: usize,
    pub(super) window: Window,
    pub(super) allowed: Counted,
    pub(super) left: Counted,
}

impl Line {
    /// `None`: the program's first product.
    pub(super) fn new(program: &Program, product: Option<ProductId>, steps: u64) -> Self {
        Self {
            product: product.unwrap_or_else(|| program.first_product()),
            steps,
            step: program.measure(product).step(),
        }
    }

    pub(super) const fn counted(self) -> Counted {
        self.step.times(self.steps)
    }
}

impl Holder {
    /// Adds the lines of one sale. Without any units it is no visit.
    pub(super) fn add(&mut self, sold_at_ms: i64, lines: impl IntoIterator<Item = Line>) {
        let lines = lines.into_iter().filter(|line| line.steps > 0).enumerate();
        self.bought.extend(lines.map(|(index, line)| Bought {
            sold_at_ms,
            line,
            visits: u64::from(index == 0),
        }));
    }

    /// The earlier sales that count towards a limit in a window.
    pub(super) fn counting<'h>(
        &'h self,
        limit: &'h Limit,
        window: Window,
    ) -> impl Iterator<Item = &'h Bought> {
        self.bought.iter().filter(move |it| {
            window.contains(it.sold_at_ms)
                && (limit.counts_visits() || limit.covers(it.line.product))
        })
    }
}

impl<'p> Ration<'p> {
    /// `None`: there is no rule, or it allows no sales at this instant.
    pub(super) fn at(
        rule: Option<&'p Rule>,
        known: &KnownProgram,
        holder: &Holder,
        at_ms: i64,
    ) -> Result<Option<Self>, CoreError> {
        let Some(rule) = rule.filter(|rule| !rule.closed) else {
            return Ok(None);
        };
        let date = known.calendar.day(at_ms)?.date;
        if !rule.is_open_on(date) {
            return Ok(None);
        }
        let entitlement = &holder.row.entitlement;
        let (class, members) = (entitlement.class_on(date), entitlement.members);
        let limits = rule.limits(holder.claims.birth_year);
        let mut shares = Vec::new();
        for (index, limit) in limits.iter().enumerate().filter(|(_, it)| it.is_for(class)) {
            let window = known.calendar.window(limit.per, at_ms)?;
            let used = holder.counting(limit, window).map(|it| {
                if limit.counts_visits() {
                    visits(it.visits)
                } else {
                    it.line.counted()
                }
            });
            let allowed = Counted::from(limit.allowed(members));
            shares.push(Share {
                index,
                window,
                allowed,
                left: allowed.minus(used.sum()),
            });
        }
        Ok(Some(Self {
            limits,
            shares,
            class,
            members,
        }))
    }

    /// Each limit with the holder's share of it.
    pub(super) fn shares(&self) -> impl Iterator<Item = (&Limit, &Share)> + Clone {
        self.shares.iter().map(|it| (&self.limits[it.index], it))
    }

    /// Whether any amount covers the product.
    pub(super) fn covers(&self, product: ProductId) -> bool {
        self.amounts(product).next().is_some()
    }

    /// Of the limits on visits that are used up, the one whose window ends last.
    pub(super) fn spent_visits(&self) -> Option<&Share> {
        let visits = self.shares().filter(|(limit, _)| limit.counts_visits());
        let spent = visits
            .map(|(_, share)| share)
            .filter(|it| it.left == Counted::ZERO);
        spent.max_by_key(|share| share.window.end_ms)
    }

    /// Of the amounts that cover the product, the one that leaves the least, and of those the one whose window ends last.
    pub(super) fn tightest_amount(&self, product: ProductId) -> Option<&Share> {
        let amounts = self.amounts(product);
        amounts.min_by_key(|it| (it.left, std::cmp::Reverse(it.window.end_ms)))
    }

    /// The limit that leaves the least of the product; `None`: no amount covers it.
    pub(super) fn tightest(&self, product: ProductId) -> Option<&Share> {
        let amount = self.tightest_amount(product)?;
        Some(self.spent_visits().unwrap_or(amount))
    }

    /// Steps of the line's product that the limits leave.
    pub(super) fn remaining(&self, line: Line) -> u32 {
        let tightest = self.tightest(line.product);
        tightest.map_or(0, |share| share.left.steps_down(line.step))
    }

    /// Steps of the line's product that the tightest amount allows in its window.
    pub(super) fn limit(&self, line: Line) -> u32 {
        let tightest = self.tightest_amount(line.product);
        tightest.map_or(0, |share| share.allowed.steps_down(line.step))
    }

    /// Steps of the line's product that the amounts would leave if nothing had been bought.
    pub(super) fn unused(&self, line: Line) -> u32 {
        let allowed = self.amounts(line.product).map(|share| share.allowed).min();
        allowed.map_or(0, |allowed| allowed.steps_down(line.step))
    }

    /// The limits that a sale of these lines would exceed, each with the excess. Without a visit, all of the sale is excess.
    pub(super) fn exceeded<'r>(
        &'r self,
        lines: &'r [Line],
    ) -> impl Iterator<Item = (&'r Limit, &'r Share, Counted)> {
        self.shares().filter_map(|(limit, share)| {
            let excess = if !limit.counts_visits() {
                counted_by(limit, lines).minus(share.left)
            } else if share.left == Counted::ZERO {
                lines.iter().map(|line| line.counted()).sum()
            } else {
                Counted::ZERO
            };
            (excess > Counted::ZERO).then_some((limit, share, excess))
        })
    }

    /// Deducts a sale that is made now.
    pub(super) fn take(&mut self, lines: &[Line]) {
        for share in &mut self.shares {
            let limit = &self.limits[share.index];
            let used = if limit.counts_visits() {
                visits(1)
            } else {
                counted_by(limit, lines)
            };
            share.left = share.left.minus(used);
        }
    }

    /// For the answer about these lines.
    pub(super) fn balance(&self, lines: &[Line]) -> Balance {
        let tightest = lines.first().and_then(|line| self.tightest(line.product));
        Balance {
            remaining: lines.iter().map(|line| self.remaining(*line)).collect(),
            standings: self.standings(),
            tightest: tightest.map(|share| share.standing().limit),
            class: self.class,
            members: self.members,
        }
    }

    pub(super) fn standings(&self) -> Vec<Standing> {
        self.shares.iter().map(Share::standing).collect()
    }

    fn amounts(&self, product: ProductId) -> impl Iterator<Item = &Share> {
        let covering = self
            .shares()
            .filter(move |(limit, _)| limit.covers(product));
        covering.map(|(_, share)| share)
    }
}

impl Share {
    fn standing(&self) -> Standing {
        Standing {
            // A rule has at most 32 limits.
            limit: self.index as u8,
            allowed: self.allowed.to_amount(),
            left: self.left.to_amount(),
            window: self.window,
        }
    }
}

/// For each line, the steps of its product that the rule in force leaves; 0 while the program is closed.
pub(super) fn remaining(
    known: &KnownProgram,
    holder: &Holder,
    products: impl Iterator<Item = Option<ProductId>>,
    at_ms: i64,
) -> Result<Vec<u32>, CoreError> {
    let ration = Ration::at(known.program.rule_at(at_ms), known, holder, at_ms)?;
    let lines = products.map(|product| Line::new(&known.program, product, 0));
    Ok(lines
        .map(|line| ration.as_ref().map_or(0, |it| it.remaining(line)))
        .collect())
}

/// Steps of its first line by which a sale exceeds the ration, in its own windows or in those of later sales which contain it
/// too. `holder` does not include it. Outside every window there is no ration to exceed.
pub(super) fn over_by(
    known: &KnownProgram,
    holder: &Holder,
    lines: &[Line],
    sold_at_ms: i64,
) -> Result<u32, CoreError> {
    let times = holder.bought.iter().map(|it| it.sold_at_ms);
    let mut instants: Vec<i64> = times.filter(|at_ms| *at_ms > sold_at_ms).collect();
    instants.push(sold_at_ms);
    instants.sort_unstable();
    let (mut excess, mut same_until_ms) = (Counted::ZERO, i64::MIN);
    for at_ms in instants {
        // All sales of one day under one rule have the same windows.
        if at_ms < same_until_ms {
            continue;
        }
        let change_ms = known.program.next_change_ms(at_ms).unwrap_or(i64::MAX);
        same_until_ms = change_ms.min(known.calendar.day(at_ms)?.span.end_ms);
        if let Some(ration) = Ration::at(known.program.rule_at(at_ms), known, holder, at_ms)? {
            let exceeded = ration.exceeded(lines);
            let inside = exceeded.filter(|(_, share, _)| share.window.contains(sold_at_ms));
            excess = inside.map(|(_, _, by)| by).fold(excess, Ord::max);
        }
    }
    Ok(lines.first().map_or(0, |first| excess.steps_up(first.step)))
}

/// What the lines count towards an amount.
pub(super) fn counted_by(limit: &Limit, lines: &[Line]) -> Counted {
    let covered = lines.iter().filter(|line| limit.covers(line.product));
    covered.map(|line| line.counted()).sum()
}

fn visits(count: u64) -> Counted {
    Counted::from(Amount::ONE).times(count)
}
