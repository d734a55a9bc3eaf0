//! What the limits of a rule leave to a holder at an instant. Rules of both forms are lists of limits here.

use std::borrow::Cow;

use jiff::civil::Date;
use quorate_proto::{
    grant::Grant,
    ids::{ClassId, ProductId, SiteCode},
    program::{Limit, OwnSite, Program, Rule},
    quantity::{Amount, Counted},
    register::RegisterRow,
    sale::{Balance, Claims, Sale, Standing, Window},
    time::LocalDay,
};

use super::usage::{Days, Usage};
use crate::{error::CoreError, ledger::rows::KnownProgram};

/// What a decision needs to know of a holder.
#[derive(Clone, Debug, Default)]
pub(crate) struct Holder<'u> {
    pub(crate) claims: Claims,
    /// The default if they are not in the register.
    pub(crate) row: RegisterRow,
    /// Under whatever rule and class.
    pub(crate) usage: Cow<'u, Usage>,
    /// What operators have given beyond the ration.
    pub(crate) grants: &'u [Grant],
}

/// A quantity of a product, as limits count it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) product: ProductId,
    pub(crate) steps: u64,
    /// What one step counts.
    pub(crate) step: Counted,
}

/// The limits of one rule that apply to a holder on one day.
#[derive(Clone, Debug)]
pub(crate) struct Entitled<'p> {
    /// All of the rule's; none for a holder on hold.
    limits: Cow<'p, [Limit]>,
    pub(crate) class: ClassId,
    pub(crate) members: u16,
    /// The site that the register names, whether or not the rule requires it.
    pub(crate) site: Option<SiteCode>,
}

/// Those limits, and what is left of each.
#[derive(Clone, Debug)]
pub(crate) struct Ration<'p> {
    pub(crate) entitled: Entitled<'p>,
    shares: Vec<Share>,
}

/// A holder's share of one limit. A visit counts as one unit.
#[derive(Clone, Debug)]
pub(crate) struct Share {
    /// Among the limits of the rule.
    pub(crate) index: usize,
    pub(crate) window: Window,
    pub(crate) days: Days,
    /// By the rule alone.
    usual: Counted,
    /// With the grants of these days.
    pub(crate) allowed: Counted,
    pub(crate) left: Counted,
}

impl Line {
    /// `None`: the program's first product.
    pub(crate) fn new(program: &Program, product: Option<ProductId>, steps: u64) -> Self {
        Self {
            product: product.unwrap_or_else(|| program.first_product()),
            steps,
            step: program.measure(product).step(),
        }
    }

    /// The lines of a sale, as they count.
    pub(crate) fn kept(sale: &Sale, program: &Program) -> Vec<Self> {
        let lines = sale.lines();
        lines
            .map(|it| Self::new(program, it.product, it.kept.into()))
            .collect()
    }

    pub(crate) const fn counted(self) -> Counted {
        self.step.times(self.steps)
    }
}

impl Holder<'_> {
    /// Adds the lines of one sale.
    pub(crate) fn add(&mut self, day: LocalDay, lines: impl IntoIterator<Item = Line>) {
        let lines = lines.into_iter().map(|it| (Some(it.product), it.steps));
        self.usage.to_mut().add(day, lines);
    }
}

impl<'p> Entitled<'p> {
    /// `None`: there is no rule, or it allows no sales on this day.
    pub(crate) fn on(
        rule: Option<&'p Rule>,
        row: &RegisterRow,
        claims: Claims,
        date: Date,
    ) -> Option<Self> {
        let rule = rule.filter(|rule| rule.is_open_on(date))?;
        Some(Self {
            // Without a limit that covers it, no product is sold, not even under an exception.
            limits: if row.is_held() {
                Cow::Borrowed(&[])
            } else {
                rule.limits(claims.birth_year)
            },
            class: row.entitlement.class_on(date),
            members: row.entitlement.members_on(date),
            site: row.entitlement.site_on(date),
        })
    }

    /// Each with its index in the rule.
    pub(crate) fn limits(&self) -> impl Iterator<Item = (usize, &Limit)> {
        let all = self.limits.iter().enumerate();
        all.filter(|(_, limit)| limit.is_for(self.class))
    }

    /// The rule's clause about the holder's site, if it applies to their class.
    pub(crate) fn own_site_clause<'r>(&self, rule: &'r Rule) -> Option<&'r OwnSite> {
        rule.own_site.as_ref().filter(|it| it.is_for(self.class))
    }

    /// What a limit allows on these days. A grant adds what a sale of the same lines would take.
    pub(crate) fn allowed(
        &self,
        limit: &Limit,
        program: &Program,
        grants: &[Grant],
        days: &Days,
    ) -> Counted {
        let line = |&(product, steps): &(_, u32)| Line::new(program, Some(product), steps.into());
        let of_days = grants.iter().filter(|grant| days.contains(&grant.day));
        let added = of_days.map(|it| needed(limit, &Vec::from_iter(it.lines.iter().map(line))));
        added.chain([limit.allowed(self.members).into()]).sum()
    }
}

impl<'p> Ration<'p> {
    /// `None`: there is no rule, or it allows no sales at this instant.
    pub(crate) fn at(
        rule: Option<&'p Rule>,
        known: &KnownProgram,
        holder: &Holder<'_>,
        at_ms: i64,
    ) -> Result<Option<Self>, CoreError> {
        if rule.is_none_or(|rule| rule.closed) {
            return Ok(None);
        }
        let date = known.calendar.day(at_ms)?.date;
        let Some(entitled) = Entitled::on(rule, &holder.row, holder.claims, date) else {
            return Ok(None);
        };
        let mut shares = Vec::new();
        for (index, limit) in entitled.limits() {
            let (window, days) = known.calendar.window_and_days(limit.per, at_ms)?;
            let allowed = entitled.allowed(limit, &known.program, holder.grants, &days);
            shares.push(Share {
                index,
                window,
                usual: limit.allowed(entitled.members).into(),
                allowed,
                left: allowed.minus(used(limit, &known.program, &holder.usage, &days)),
                days,
            });
        }
        Ok(Some(Self { entitled, shares }))
    }

    /// Each limit with the holder's share of it.
    pub(crate) fn shares(&self) -> impl Iterator<Item = (&Limit, &Share)> + Clone {
        let limits = &self.entitled.limits;
        self.shares.iter().map(|it| (&limits[it.index], it))
    }

    /// Whether any amount covers the product.
    pub(crate) fn covers(&self, product: ProductId) -> bool {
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
    pub(crate) fn tightest(&self, product: ProductId) -> Option<&Share> {
        let amount = self.tightest_amount(product)?;
        Some(self.spent_visits().unwrap_or(amount))
    }

    /// Steps of the line's product that the limits leave.
    pub(crate) fn remaining(&self, line: Line) -> u32 {
        let tightest = self.tightest(line.product);
        tightest.map_or(0, |share| share.left.steps_down(line.step))
    }

    /// Steps of the line's product that the tightest amount allows in its window.
    pub(crate) fn limit(&self, line: Line) -> u32 {
        let tightest = self.tightest_amount(line.product);
        tightest.map_or(0, |share| share.allowed.steps_down(line.step))
    }

    /// Steps of the line's product that the amounts would leave if nothing had been bought or granted.
    pub(super) fn unused(&self, line: Line) -> u32 {
        let allowed = self.amounts(line.product).map(|share| share.usual).min();
        allowed.map_or(0, |allowed| allowed.steps_down(line.step))
    }

    /// The limits that a sale of these lines would exceed, each with the excess. Without a visit, all of the sale is excess.
    pub(crate) fn exceeded<'r>(
        &'r self,
        lines: &'r [Line],
    ) -> impl Iterator<Item = (&'r Limit, &'r Share, Counted)> {
        self.shares().filter_map(|(limit, share)| {
            let excess = excess_over(limit, share.left, lines);
            (excess > Counted::ZERO).then_some((limit, share, excess))
        })
    }

    /// Deducts a sale that is made now.
    pub(crate) fn take(&mut self, lines: &[Line]) {
        for share in &mut self.shares {
            let limit = &self.entitled.limits[share.index];
            share.left = share.left.minus(needed(limit, lines));
        }
    }

    /// For the answer about these lines.
    pub(crate) fn balance(&self, lines: &[Line]) -> Balance {
        let tightest = lines.first().and_then(|line| self.tightest(line.product));
        Balance {
            remaining: lines.iter().map(|line| self.remaining(*line)).collect(),
            standings: self.standings(),
            tightest: tightest.map(|share| share.standing().limit),
            class: self.entitled.class,
            members: self.entitled.members,
        }
    }

    pub(crate) fn standings(&self) -> Vec<Standing> {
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
pub(crate) fn remaining(
    known: &KnownProgram,
    holder: &Holder<'_>,
    products: impl Iterator<Item = Option<ProductId>>,
    at_ms: i64,
) -> Result<Vec<u32>, CoreError> {
    let ration = Ration::at(known.program.rule_at(at_ms), known, holder, at_ms)?;
    let lines = products.map(|product| Line::new(&known.program, product, 0));
    Ok(lines
        .map(|line| ration.as_ref().map_or(0, |it| it.remaining(line)))
        .collect())
}

/// What the sales of these days count towards a limit.
pub(crate) fn used(limit: &Limit, program: &Program, usage: &Usage, days: &Days) -> Counted {
    if limit.counts_visits() {
        return visits(usage.visits().sum(days));
    }
    let first = program.first_product();
    let covered = usage
        .products()
        .filter(|(product, _)| limit.covers(product.unwrap_or(first)));
    covered
        .map(|(product, series)| Line::new(program, product, series.sum(days)).counted())
        .sum()
}

/// What a sale of these lines takes from a limit.
pub(crate) fn needed(limit: &Limit, lines: &[Line]) -> Counted {
    if limit.counts_visits() {
        visits(1)
    } else {
        counted_by(limit, lines)
    }
}

/// By how much a sale of these lines exceeds what is left of a limit. Without a visit, all of the sale is excess.
pub(crate) fn excess_over(limit: &Limit, left: Counted, lines: &[Line]) -> Counted {
    if !limit.counts_visits() {
        counted_by(limit, lines).minus(left)
    } else if left == Counted::ZERO {
        lines.iter().map(|line| line.counted()).sum()
    } else {
        Counted::ZERO
    }
}

/// What the lines count towards an amount.
pub(crate) fn counted_by(limit: &Limit, lines: &[Line]) -> Counted {
    let covered = lines.iter().filter(|line| limit.covers(line.product));
    covered.map(|line| line.counted()).sum()
}

fn visits(count: u64) -> Counted {
    Counted::from(Amount::ONE).times(count)
}
