//! Restates a verdict as what a terminal may sell to this holder without the ledger: so much, until then. Pure.
//!
//! Invariant: unless a grant expires, no allowance leaves more than the ledger would on the same day, after no further sale. It depends
//! only on the verdict and the program, so a repeated answer has the same.

use std::collections::BTreeMap;

use jiff::{ToSpan as _, civil::Date};
use quorate_proto::{
    ids::ClassId,
    limits::{SALES_KEPT_MAX, WINDOW_DAYS_MAX},
    program::{Allowance, Limit, Period, Program, Rule},
    quantity::{Amount, Counted},
    sale::{Confirmation, DenialDetail, DenialReason, Sale, Verdict, Window},
    time::timestamp,
    v1,
};

use crate::{limits, parse::dates};

/// The allowances of a verdict about a holder with this year of birth. None while the program is closed.
pub(crate) fn allowances(
    verdict: &Verdict,
    birth_year: Option<u16>,
    program: &Program,
) -> Vec<v1::Standing> {
    let rule = verdict.rule.and_then(|id| program.rule(id));
    let Some(rule) = rule.filter(|_| verdict.denied != Some(DenialReason::ProgramClosed)) else {
        return Vec::new();
    };
    let balance = verdict.details.as_ref().and_then(|it| it.balance.as_ref());
    let outlook = Outlook {
        verdict,
        program,
        birth_year,
        class: balance.map_or_else(ClassId::other, |it| it.class),
        members: balance.map_or(1, |it| it.members),
    };
    let limits = rule.limits(birth_year);
    let shares = outlook.shares(&limits);
    if shares.iter().all(|it| it.limit.counts_visits()) {
        return vec![outlook.refusal()];
    }
    let steps = shares
        .into_iter()
        .flat_map(|it| outlook.steps(it).unwrap_or_else(|| vec![it]));
    steps.map(|it| outlook.until_relaxed(it).into()).collect()
}

/// What is left of one limit, until the end of the window.
#[derive(Clone, Copy)]
struct Share<'l> {
    limit: &'l Limit,
    allowed: Amount,
    left: Amount,
    window: Window,
}

struct Outlook<'v> {
    verdict: &'v Verdict,
    program: &'v Program,
    birth_year: Option<u16>,
    class: ClassId,
    members: u16,
}

impl Outlook<'_> {
    /// The limits that apply to the holder, as the verdict has them.
    fn shares<'l>(&self, limits: &'l [Limit]) -> Vec<Share<'l>> {
        let details = self.verdict.details.as_deref();
        let detail = details.and_then(|it| it.detail);
        if matches!(
            detail,
            Some(DenialDetail::CardNotValid | DenialDetail::NotOwnSite)
        ) {
            return Vec::new();
        }
        let Some(balance) = details.and_then(|it| it.balance.as_ref()) else {
            let is_single_visit = limits.iter().any(Limit::counts_visits);
            return limits
                .iter()
                .filter_map(|it| self.share_in_older_form(it, is_single_visit))
                .collect();
        };
        let shares = balance.standings.iter().filter_map(|standing| {
            Some(Share {
                limit: limits.get(usize::from(standing.limit))?,
                allowed: standing.allowed,
                left: standing.left,
                window: standing.window,
            })
        });
        shares.collect()
    }

    /// Such a verdict has one figure for the amount and the visit, but it lists the sales of its window.
    fn share_in_older_form<'l>(
        &self,
        limit: &'l Limit,
        is_single_visit: bool,
    ) -> Option<Share<'l>> {
        let verdict = self.verdict;
        let window = verdict.window.filter(|_| verdict.limit > 0)?;
        let used: Counted = verdict.sales.iter().map(|it| self.counted(limit, it)).sum();
        let (used, has_visit) = (used.to_amount().whole_down(), verdict.remaining > 0);
        let (allowed, left) = if limit.counts_visits() {
            // A grant may have added a visit.
            (
                if has_visit { used.saturating_add(1) } else { 1 },
                has_visit.into(),
            )
        } else if is_single_visit && !has_visit {
            (verdict.limit, verdict.limit.saturating_sub(used))
        } else {
            (verdict.limit, verdict.remaining)
        };
        Some(Share {
            limit,
            allowed: Amount::whole(allowed),
            left: Amount::whole(left),
            window,
        })
    }

    /// For a holder on hold, one without a ration, one of another site, and a blocked card.
    fn refusal(&self) -> v1::Standing {
        let start_ms = self.verdict.decided_at_ms;
        let end_ms = start_ms.saturating_add(limits::REFUSAL_HOLDS_MS);
        let end_ms = self
            .verdict
            .next_eligible_ms
            .map_or(end_ms, |it| it.min(end_ms));
        let nothing = Share {
            limit: &Limit::new(Allowance::Amount(Amount::ZERO), Period::DAY),
            allowed: Amount::ZERO,
            left: Amount::ZERO,
            window: Window { start_ms, end_ms },
        };
        nothing.into()
    }

    /// A rolling window leaves more whenever a day with sales drops out of it. `None`: nothing changes before the window's end.
    fn steps<'l>(&self, share: Share<'l>) -> Option<Vec<Share<'l>>> {
        let Period::Rolling(length @ 2..) = share.limit.per else {
            return None;
        };
        let by_day = self.used_by_day(share, length)?;
        let last_day = *by_day.keys().next_back()?;
        let usual = Counted::from(share.limit.allowed(self.members));
        let mut steps = Vec::new();
        for (number, &day) in (1..=limits::ALLOWANCE_STEPS_MAX).zip(by_day.keys()) {
            let used = by_day.range(day..).map(|(_, used)| *used).sum();
            // The last step also stands for all that are left out.
            let day = if number == limits::ALLOWANCE_STEPS_MAX {
                last_day
            } else {
                day
            };
            let window = Window {
                start_ms: self.start_ms(day)?,
                end_ms: self.start_ms(day.checked_add(i32::from(length).days()).ok()?)?,
            };
            steps.push(Share {
                left: share.left.max(usual.minus(used).to_amount()),
                window,
                ..share
            });
        }
        Some(steps)
    }

    /// What counts towards a rolling limit. Sales that the verdict does not list get the latest day on which they can have been made.
    fn used_by_day(&self, share: Share<'_>, length: u16) -> Option<BTreeMap<Date, Counted>> {
        let verdict = self.verdict;
        let mut sales = Vec::new();
        for sale in verdict
            .sales
            .iter()
            .filter(|it| share.window.contains(it.sold_at_ms))
        {
            sales.push((self.date(sale.sold_at_ms)?, self.counted(share.limit, sale)));
        }
        let listed = sales.iter().map(|(_, used)| *used).sum();
        let unlisted = Counted::from(share.allowed)
            .minus(share.left.into())
            .minus(listed);
        sales.push((self.last_unlisted_day(share, length)?, unlisted));

        let mut by_day = BTreeMap::new();
        for (day, used) in sales.into_iter().filter(|(_, used)| *used > Counted::ZERO) {
            let sum = by_day.entry(day).or_default();
            *sum = [*sum, used].into_iter().sum();
        }
        Some(by_day)
    }

    /// A verdict lists the sales in the window of its tightest limit, and of a month at most. Of very many, it lists those recorded last.
    fn last_unlisted_day(&self, share: Share<'_>, length: u16) -> Option<Date> {
        let days_before = |at_ms, days: i32| self.date(at_ms)?.checked_sub(days.days()).ok();
        let is_whole = self.verdict.sales.len() < SALES_KEPT_MAX;
        let Some(listed) = self.verdict.window.filter(|_| is_whole) else {
            return self.date(self.verdict.decided_at_ms);
        };
        let mut day = days_before(listed.start_ms, 1)?.max(days_before(
            self.verdict.decided_at_ms,
            WINDOW_DAYS_MAX.into(),
        )?);
        if share.limit.allowance == Allowance::Sales(1)
            && let Some(next_ms) = self.verdict.next_eligible_ms
        {
            // The only visit has left the window by then.
            day = day.min(days_before(next_ms, length.into())?);
        }
        Some(day.max(self.date(share.window.start_ms)?))
    }

    /// Ends a share when a rule comes into force that has no limit as strict.
    fn until_relaxed<'l>(&self, mut share: Share<'l>) -> Share<'l> {
        let (program, old) = (self.program, share.limit);
        let is_as_strict = |new: &Limit| {
            new.is_for(self.class)
                && (new.counts_visits(), &new.products) == (old.counts_visits(), &old.products)
                && new.allowed(self.members) <= old.allowed(self.members)
                && new.per.days_max() >= old.per.days_max()
        };
        let relaxes =
            |rule: &Rule| !rule.closed && !rule.limits(self.birth_year).iter().any(is_as_strict);
        let first_ms = program.next_change_ms(self.verdict.decided_at_ms);
        let relaxed_ms = std::iter::successors(first_ms, |it| program.next_change_ms(*it))
            .take_while(|it| *it < share.window.end_ms)
            .find(|it| program.rule_at(*it).is_some_and(relaxes));
        share.window.end_ms = relaxed_ms.unwrap_or(share.window.end_ms);
        share
    }

    fn counted(&self, limit: &Limit, sale: &Sale) -> Counted {
        let counts = sale.confirmation != Some(Confirmation::Awaited);
        let mut lines = sale.lines().filter(|it| counts && it.kept > 0);
        if limit.counts_visits() {
            return Amount::whole(lines.next().is_some().into()).into();
        }
        let covered = lines
            .filter(|it| limit.covers(it.product.unwrap_or_else(|| self.program.first_product())));
        covered
            .map(|it| {
                self.program
                    .measure(it.product)
                    .step()
                    .times(it.kept.into())
            })
            .sum()
    }

    fn date(&self, at_ms: i64) -> Option<Date> {
        dates::date_at(at_ms, self.program.zone())
    }

    fn start_ms(&self, day: Date) -> Option<i64> {
        Some(dates::bounds_ms(day, self.program.zone())?.0)
    }
}

impl From<Share<'_>> for v1::Standing {
    fn from(share: Share<'_>) -> Self {
        Self {
            limit: Some(v1::Limit {
                per: None,
                classes: Vec::new(),
                ..share.limit.into()
            }),
            allowed: share.allowed.to_string(),
            remaining: share.left.to_string(),
            window_start: Some(timestamp(share.window.start_ms)),
            window_end: Some(timestamp(share.window.end_ms)),
            tightest: false,
        }
    }
}

#[cfg(test)]
mod tests;
