//! A holder's sales and grants, added up by day for one decision.

use std::{cell::Cell, ops::RangeInclusive};

use super::{
    Program,
    holder::{Holder, Line, Sale},
    scheme::{Kind, Limit, OTHER, Scheme, UNIT},
    zone::{Day, Zone},
};

/// Days before today that any decision needs: a year's window around a slip that is still in time.
const DAYS_BACK: Day = 420;

/// The most products that a program has.
const PRODUCTS_MAX: usize = 4;

#[derive(Debug)]
pub(super) struct Purchases<'m> {
    /// Today's version, which has every product.
    pub(super) scheme: &'m Scheme,
    first_day: Day,
    days: Vec<Sum>,
    /// The ledger may have erased the holder's row, because it gives no class.
    is_row_in_doubt: bool,
    /// Set once a result has depended on something that the ledger may have lost.
    pub(super) is_in_doubt: Cell<bool>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    counted: [u64; PRODUCTS_MAX],
    visits: u64,
    /// What grants have added to these two.
    granted: [u64; PRODUCTS_MAX],
    granted_visits: u64,
    is_in_doubt: bool,
}

impl<'m> Purchases<'m> {
    pub(super) fn new(program: &'m Program, holder: &Holder, zone: &Zone, now_ms: i64) -> Self {
        let erasable_ms = program.erasable_before_ms;
        let mut purchases = Self {
            scheme: program.scheme(),
            first_day: zone.day(now_ms) - DAYS_BACK,
            days: vec![Sum::default(); DAYS_BACK as usize + 3],
            is_row_in_doubt: holder.has_lapsed((erasable_ms, zone.day(erasable_ms) + 1)),
            is_in_doubt: Cell::new(false),
        };
        for sale in &holder.sales {
            purchases.change(sale, u64::wrapping_add);
            if sale.is_in_doubt || sale.sold_ms <= program.uncounted_before_ms {
                // An earlier cluster version may count it on a neighbouring day.
                let reach = Day::from(sale.is_early);
                for day in sale.day - reach..=sale.day + reach {
                    purchases
                        .on(day)
                        .into_iter()
                        .for_each(|it| it.is_in_doubt = true);
                }
            }
        }
        for grant in &holder.grants {
            if let Some(sum) = purchases.on(grant.day) {
                for line in &grant.lines {
                    let step = program.scheme().products[line.product].step();
                    sum.granted[line.product] += step * u64::from(line.steps);
                }
                sum.granted_visits += 1;
                sum.is_in_doubt |= grant.is_in_doubt || grant.at_ms <= program.uncounted_before_ms;
            }
        }
        purchases
    }

    pub(super) fn leave_out(&mut self, sale: &Sale) {
        self.change(sale, u64::wrapping_sub);
    }

    /// The days after this one on which anything counts.
    pub(super) fn days_after(&self, day: Day) -> impl Iterator<Item = Day> {
        let days = (self.first_day..)
            .zip(&self.days)
            .filter(move |(it, _)| *it > day);
        days.filter(|(_, sum)| self.read(sum).visits > 0)
            .map(|(day, _)| day)
    }

    /// What these days leave of a limit. A visit counts as one unit.
    pub(super) fn left(&self, limit: &Limit, members: u16, days: RangeInclusive<Day>) -> u64 {
        let index = |day: Day| (day - self.first_day).clamp(0, self.days.len() as Day) as usize;
        let sums = self.days[index(*days.start())..index(*days.end() + 1)].iter();
        let towards = |counted: [u64; PRODUCTS_MAX], visits: u64| -> u64 {
            let covered = (0..PRODUCTS_MAX).filter(|it| limit.covers(*it));
            match limit.kind {
                Kind::Visits => visits * UNIT,
                _ => covered.map(|it| counted[it]).sum(),
            }
        };
        let granted: u64 = sums
            .clone()
            .map(|it| towards(it.granted, it.granted_visits))
            .sum();
        let used = sums
            .map(|sum| self.read(sum))
            .map(|it| towards(it.counted, it.visits));
        let is_shared = limit.kind == Kind::AmountPerMember && members > 1;
        if is_shared && self.is_row_in_doubt && limit.is_for(OTHER) {
            self.is_in_doubt.set(true);
        }
        let shares = if is_shared { members } else { 1 };
        (u64::from(limit.number) * u64::from(shares) * UNIT + granted).saturating_sub(used.sum())
    }

    /// What one step of a line counts.
    pub(super) fn step(&self, line: &Line) -> u64 {
        self.scheme.products[line.product].step()
    }

    pub(super) fn counted(&self, line: &Line) -> u64 {
        self.step(line) * u64::from(line.steps)
    }

    fn read<'s>(&self, sum: &'s Sum) -> &'s Sum {
        self.is_in_doubt
            .set(self.is_in_doubt.get() || sum.is_in_doubt);
        sum
    }

    fn change(&mut self, sale: &Sale, change: fn(u64, u64) -> u64) {
        let scheme = self.scheme;
        let Some(sum) = self.on(sale.day) else {
            return;
        };
        let mut visits = 0;
        for line in sale.counted_lines() {
            let counted = scheme.products[line.product].step() * u64::from(line.steps);
            sum.counted[line.product] = change(sum.counted[line.product], counted);
            visits = 1;
        }
        sum.visits = change(sum.visits, visits);
    }

    fn on(&mut self, day: Day) -> Option<&mut Sum> {
        self.days
            .get_mut(usize::try_from(day - self.first_day).ok()?)
    }
}
