//! By how much slips and exceptions exceed the ration.
//!
//! A sale is measured against the limits that held when it was made, together with the holder's other purchases up to its day.
//! A purchase of a later day was granted without knowing of a slip, so it counts against the slip too, but only as far as both
//! together also exceed the limits of that later day: a raised ration excuses it, and a lowered one does not turn a lawful sale
//! into an offence.
//!
//! A settlement or a void makes room, so the holder's flagged sales are then measured again. That never raises a flag.

use std::rc::Rc;

use derive_more::Constructor;
use quorate_proto::{
    grant::Grant,
    program::Program,
    quantity::Counted,
    sale::{Claims, Excess, Flags, Sale},
    time::LocalDay,
};

use crate::{
    error::CoreError,
    ledger::{
        holder::{
            account::{self, Account},
            earlier::{self, Then},
            outside,
        },
        legacy,
        rows::KnownProgram,
        rules::{
            ration::{self, Entitled, Line},
            usage::Usage,
        },
        step::Step,
    },
    limits,
};

/// Measures the sales of one holder.
#[derive(Constructor)]
pub(super) struct Measure<'a> {
    account: &'a Account,
    /// The program as it is now.
    known: &'a KnownProgram,
    claims: Claims,
    now_ms: i64,
}

/// An excess before it is rounded to steps.
struct Over {
    /// The largest over any limit.
    total: Counted,
    lines: Vec<Counted>,
}

impl Measure<'_> {
    /// Sets the excess of a sale that is being recorded, and its flags if it is to be reported.
    pub(crate) fn mark(&self, sale: &mut Sale, then: &Then) -> Result<(), CoreError> {
        let Some(usage) = &self.account.record.usage else {
            sale.over_by =
                legacy::counting::over_by_of_sale(self.account, sale, self.claims, self.known)?;
            return Ok(());
        };
        let excess = self.excess(sale, then, usage)?;
        sale.over_by = excess.over_by;
        if sale.over_by > 0 || sale.irregularity.is_some() {
            sale.flags = Some(Box::new(excess.into()));
        }
        Ok(())
    }

    /// The excess of a sale as it counts now, beside `others`. While the program was closed, there was no ration to exceed.
    fn excess(&self, sale: &Sale, then: &Then, others: &Usage) -> Result<Excess, CoreError> {
        let (program, calendar) = (&self.known.program, &self.known.calendar);
        let sold_on = match sale.day {
            Some(day) => day,
            None => calendar.day(sale.sold_at_ms)?.number,
        };
        let lines = Line::kept(sale, program);
        let rule = then.known.program.rule_at(sale.sold_at_ms);
        let Some((rule, entitled)) =
            rule.zip(Entitled::on(rule, &then.row, self.claims, sold_on.date()))
        else {
            return Ok(Over::none(&lines).in_steps(&lines));
        };
        let over_on = |entitled: &Entitled<'_>, day| {
            Over::of(
                entitled,
                (program, &then.known.program),
                (others, &self.account.record.grants),
                &lines,
                (sold_on, day),
            )
        };
        let mut over = over_on(&entitled, sold_on);
        let last_day = sold_on.plus(rule.window_days_max().into());
        for day in others
            .days()
            .filter(|day| sold_on < *day && *day < last_day)
        {
            let mut later = over_on(&entitled, day);
            if later.total == Counted::ZERO {
                continue;
            }
            let end_ms = calendar.days_after(day.date(), 1, sale.sold_at_ms)?;
            let at_ms = self.now_ms.min(end_ms - 1);
            let row = earlier::row_at(&self.account.record, at_ms);
            if let Some(of_day) =
                Entitled::on(program.rule_at(at_ms), &row, self.claims, day.date())
            {
                later.combine(&over_on(&of_day, day), Ord::min);
            }
            over.combine(&later, Ord::max);
        }
        Ok(over.in_steps(&lines))
    }
}

/// Lowers the excess of a sale that has just been settled by what each line has given back. Returns whether it has changed.
pub(crate) fn deduct_settlement(
    step: &mut Step<'_, '_>,
    sale: &mut Sale,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<bool, CoreError> {
    let Some(mut lowered) = current(sale) else {
        return Ok(false);
    };
    for (over_by, line) in lowered.lines.iter_mut().zip(sale.lines()) {
        *over_by = over_by.saturating_sub(line.granted.saturating_sub(line.kept));
    }
    lower(step, sale, &lowered, known, at_ms)
}

/// Measures the holder's last flagged sales again, after a settlement or a void with this stamp. Indexes of sales change.
pub(crate) fn follow(
    step: &mut Step<'_, '_>,
    account: &mut Account,
    known: &Rc<KnownProgram>,
    claims: Claims,
    at_ms: i64,
) -> Result<(), CoreError> {
    if !account.follows_flags() {
        return Ok(());
    }
    // The sums and the rules of older sales may be erased.
    let since_ms = step.now_ms - limits::RETENTION_MS;
    outside::take_sales(&*step.overlay, account, limits::FLAGS_FOLLOWED_MAX, |it| {
        it.is_over && it.sold_at_ms > since_ms
    })?;
    let last_from_ms = outside::last_sales_from_ms(account);
    let is_recent = |it: &Sale| it.sold_at_ms > since_ms && it.recorded_at_ms >= last_from_ms;
    let is_over = |it: &Sale| it.over_by_as_settled() > 0 && it.void().is_none() && is_recent(it);
    let sales = account.record.sales.iter().enumerate().rev();
    let flagged = sales
        .filter(|(_, sale)| is_over(sale))
        .map(|(index, _)| index);
    let flagged: Vec<usize> = flagged.take(limits::FLAGS_FOLLOWED_MAX).collect();
    let Some(mut others) = account
        .record
        .usage
        .as_ref()
        .filter(|_| !flagged.is_empty())
        .cloned()
    else {
        return Ok(());
    };
    // Newest first, and each stays out of the sums: of two sales that exceed the ration together, the later one is at fault.
    for index in flagged {
        let sale = &account.record.sales[index];
        account::uncount(&mut others, sale, &account.key)?;
        let then = Then::at(step, known, &account.record, sale.sold_at_ms)?;
        let excess =
            Measure::new(account, known, claims, step.now_ms).excess(sale, &then, &others)?;
        let reference = step.reference(&account.record, sale, known);
        let sale = &mut account.record.sales[index];
        if lower(step, sale, &excess, known, at_ms)? {
            step.note_flags(sale, reference, known, at_ms)?;
        }
    }
    Ok(())
}

/// Measures the sale at this index again after a slip has raised it. Returns whether its excess has changed.
pub(crate) fn raise(
    step: &mut Step<'_, '_>,
    account: &mut Account,
    index: usize,
    (claims, then): (Claims, &Then),
    known: &KnownProgram,
    at_ms: i64,
) -> Result<bool, CoreError> {
    let Some(mut others) = account.record.usage.clone() else {
        return Ok(false);
    };
    let sale = &account.record.sales[index];
    account::uncount(&mut others, sale, &account.key)?;
    let excess = Measure::new(account, known, claims, step.now_ms).excess(sale, then, &others)?;
    let has_changed = excess.over_by != sale.over_by_as_settled();
    if has_changed {
        change(step, &mut account.record.sales[index], excess, known, at_ms)?;
    }
    Ok(has_changed)
}

/// Gives a sale another excess. The caller reports it.
fn change(
    step: &mut Step<'_, '_>,
    sale: &mut Sale,
    excess: Excess,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<(), CoreError> {
    let over_by_before = sale.over_by_as_settled();
    let mut flags = Flags::from(excess);
    flags.changes = sale.flags.as_ref().map_or(0, |it| it.changes) + 1;
    flags.changed_ms = Some(at_ms);
    flags.tag = sale.flags.as_ref().and_then(|it| it.tag);
    sale.flags = Some(Box::new(flags));
    step.count_flags(sale, over_by_before, known)
}

/// Lowers the excess of a sale wherever `most` is lower. Returns whether it has changed.
fn lower(
    step: &mut Step<'_, '_>,
    sale: &mut Sale,
    most: &Excess,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<bool, CoreError> {
    let Some(before) = current(sale) else {
        return Ok(false);
    };
    let steps = before
        .lines
        .iter()
        .zip(&most.lines)
        .map(|(one, other)| *one.min(other));
    let steps: Vec<u32> = steps.collect();
    let lines = Line::kept(sale, &known.program);
    let counted = lines
        .iter()
        .zip(&steps)
        .map(|(line, steps)| line.step.times((*steps).into()));
    let over_by = counted.sum::<Counted>().steps_up(lines[0].step);
    let excess = Excess::new(over_by.min(before.over_by).min(most.over_by), steps);
    if excess == before {
        return Ok(false);
    }
    change(step, sale, excess, known, at_ms)?;
    Ok(true)
}

/// The excess of a sale that is beyond the ration. `None` also for a basket from before cluster version 6: which of its lines
/// were beyond it is not known.
fn current(sale: &Sale) -> Option<Excess> {
    let over_by = sale.over_by_as_settled();
    match &sale.flags {
        _ if over_by == 0 => None,
        Some(flags) => Some(flags.excess.clone()),
        None => sale
            .more()
            .is_empty()
            .then(|| Excess::new(over_by, vec![over_by])),
    }
}

impl Over {
    fn none(lines: &[Line]) -> Self {
        Self {
            total: Counted::ZERO,
            lines: vec![Counted::ZERO; lines.len()],
        }
    }

    /// Of lines that were sold on the first day, in the windows of the second one, beside the purchases and grants up to then.
    fn of(
        entitled: &Entitled<'_>,
        (program, sold_under): (&Program, &Program),
        (others, grants): (&Usage, &[Grant]),
        lines: &[Line],
        (sold_on, day): (LocalDay, LocalDay),
    ) -> Self {
        // A product without an amount, or one that was added later, exceeds a ration of nothing.
        let is_uncovered = |line: &Line| {
            !sold_under.has_product(line.product)
                || !entitled.limits().any(|(_, it)| it.covers(line.product))
        };
        let uncovered = lines.iter().filter(|line| is_uncovered(line));
        let mut over = Self::spread(uncovered.map(|it| it.counted()).sum(), lines, is_uncovered);
        for (_, limit) in entitled.limits() {
            let first = limit
                .per
                .days_around(day.date())
                .map(|(first, _)| first.into());
            if let Some(first) = first.filter(|first| *first <= sold_on) {
                let days = first..=day;
                let used = ration::used(limit, program, others, &days);
                let left = entitled.allowed(limit, program, grants, &days).minus(used);
                let counts = |line: &Line| limit.counts_visits() || limit.covers(line.product);
                let total = ration::excess_over(limit, left, lines);
                over.combine(&Self::spread(total, lines, counts), Ord::max);
            }
        }
        over
    }

    /// Puts an excess on the lines that count towards its limit, beginning with the last one.
    fn spread(total: Counted, lines: &[Line], counts: impl Fn(&Line) -> bool) -> Self {
        let (mut over, mut rest) = (Self::none(lines), total);
        for (part, line) in over
            .lines
            .iter_mut()
            .zip(lines)
            .rev()
            .filter(|(_, it)| counts(it))
        {
            *part = rest.min(line.counted());
            rest = rest.minus(*part);
        }
        Self { total, ..over }
    }

    fn combine(&mut self, other: &Self, choose: fn(Counted, Counted) -> Counted) {
        self.total = choose(self.total, other.total);
        for (own, other) in self.lines.iter_mut().zip(&other.lines) {
            *own = choose(*own, *other);
        }
    }

    fn in_steps(&self, lines: &[Line]) -> Excess {
        let steps = self
            .lines
            .iter()
            .zip(lines)
            .map(|(over, line)| over.steps_up(line.step));
        // Two sets of limits may blame different lines, and then neither line is beyond both.
        let total = self.total.min(self.lines.iter().copied().sum());
        Excess::new(total.steps_up(lines[0].step), steps.collect())
    }
}
