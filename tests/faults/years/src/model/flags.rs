//! By how much slips and exceptions exceed the ration, as `docs/policy/reports.md` defines it.

use super::{
    Model, Program, RETENTION_MS,
    holder::{Holder, Line, Sale, Status},
    purchases::Purchases,
    scheme::{Kind, Rule},
    zone::{Day, Zone},
};

/// How many flagged sales of a holder are measured again after a settlement or a void.
const FOLLOWED_MAX: usize = 16;

/// An excess: the largest over any limit, and the part of each line.
#[derive(Clone, Debug)]
struct Over {
    total: u64,
    lines: Vec<u64>,
}

/// Measures the sales of one holder.
struct Scales<'m> {
    program: &'m Program,
    holder: &'m Holder,
    zone: &'m Zone,
    others: Purchases<'m>,
    now_ms: i64,
}

impl Model {
    /// Sets the excess of a sale that was just recorded or raised.
    pub(crate) fn measure(&mut self, (program, holder): (usize, usize), index: usize, now_ms: i64) {
        let measured = self.scales(program, holder, now_ms).excess(index);
        let flag = &mut self.programs[program].holders[holder].sales[index].flag;
        match measured {
            Some((over_by, lines)) => (flag.over_by, flag.lines) = (over_by, lines),
            None => flag.is_in_doubt = true,
        }
    }

    /// Lowers the excess of the holder's last flagged sales after a settlement or a void. Of two sales that exceed the ration
    /// together, the later one is at fault.
    pub(crate) fn follow(&mut self, (program, holder): (usize, usize), now_ms: i64) {
        let mut scales = self.scales(program, holder, now_ms);
        let may_be_over =
            |sale: &Sale| (sale.flag.over_by > 0 || sale.flag.is_in_doubt) && sale.voided.is_none();
        let flagged = scales.holder.last_sales();
        let flagged =
            flagged.filter(|(_, it)| may_be_over(it) && it.sold_ms > now_ms - RETENTION_MS);
        let (mut measured, mut is_in_doubt) = (Vec::new(), false);
        for (place, (index, sale)) in flagged.enumerate() {
            // It is not known whether the ledger has left that sale out of the sums, or counted it among the last ones.
            is_in_doubt |= sale.flag.is_in_doubt;
            if is_in_doubt {
                measured.push((index, None));
            } else if place < FOLLOWED_MAX {
                measured.push((index, scales.excess(index)));
            }
        }
        for (index, excess) in measured {
            self.lower((program, holder), index, excess);
        }
    }

    /// Takes what a settlement has given back off the excess of each line.
    pub(crate) fn deduct_settlement(&mut self, who: (usize, usize), index: usize) {
        let sale = &self.programs[who.0].holders[who.1].sales[index];
        let returned = sale
            .granted
            .iter()
            .zip(sale.kept_lines())
            .map(|(granted, kept)| granted.steps.saturating_sub(kept.steps));
        let lines = sale
            .flag
            .lines
            .iter()
            .zip(returned)
            .map(|(over, returned)| over.saturating_sub(returned));
        self.lower(who, index, Some((sale.flag.over_by, lines.collect())));
    }

    fn lower(
        &mut self,
        (program, holder): (usize, usize),
        index: usize,
        most: Option<(u32, Vec<u32>)>,
    ) {
        let products = self.programs[program].scheme().products.clone();
        let Sale { flag, granted, .. } = &mut self.programs[program].holders[holder].sales[index];
        let Some((over_by, lines)) = most else {
            flag.is_in_doubt = true;
            return;
        };
        flag.lines
            .iter_mut()
            .zip(lines)
            .for_each(|(own, most)| *own = most.min(*own));
        let step = |line: &Line| products[line.product].step();
        let counted: u64 = granted
            .iter()
            .zip(&flag.lines)
            .map(|(line, over)| step(line) * u64::from(*over))
            .sum();
        flag.over_by = flag
            .over_by
            .min(over_by)
            .min(counted.div_ceil(step(&granted[0])) as u32);
    }

    fn scales(&self, program: usize, holder: usize, now_ms: i64) -> Scales<'_> {
        let program = &self.programs[program];
        let holder = &program.holders[holder];
        Scales {
            program,
            holder,
            zone: &self.zone,
            others: Purchases::new(program, holder, &self.zone, now_ms),
            now_ms,
        }
    }
}

impl Scales<'_> {
    /// In steps of the first line, and of each line; `None`: the model is in doubt. The sale stays out of the sums from now on.
    fn excess(&mut self, index: usize) -> Option<(u32, Vec<u32>)> {
        let sale = &self.holder.sales[index];
        self.others.leave_out(sale);
        if sale.is_in_doubt || !self.program.knows(sale.sold_ms) {
            return None;
        }
        let lines: Vec<Line> = sale.kept_lines().collect();
        let Some(rule) = self.program.scheme_at(sale.sold_ms).open_rule(sale.sold_ms) else {
            return Some((0, vec![0; lines.len()]));
        };
        let then = (rule, self.holder.status_at(sale.sold_ms), sale.day);
        let mut over = self.over(then, &lines, sale, sale.day);
        for day in self.others.days_after(sale.day) {
            // A later purchase counts as far as both exceed the limits of the sale and those of its own day.
            let mut later = self.over(then, &lines, sale, day);
            let at_ms = self.now_ms.min(self.zone.start_ms(day + 1) - 1);
            if let Some(rule) = self
                .program
                .scheme()
                .open_rule(at_ms)
                .filter(|_| later.total > 0)
            {
                let of_day = (rule, self.holder.status_at(at_ms), day);
                later.combine(&self.over(of_day, &lines, sale, day), u64::min);
            }
            over.combine(&later, u64::max);
        }
        let in_steps = |counted: u64, line: &Line| counted.div_ceil(self.others.step(line)) as u32;
        let over_by = in_steps(over.total.min(over.lines.iter().sum()), &lines[0]);
        let of_lines = over
            .lines
            .iter()
            .zip(&lines)
            .map(|(over, line)| in_steps(*over, line));
        (!self.others.is_in_doubt.take()).then(|| (over_by, of_lines.collect()))
    }

    /// Of the lines of a sale, in the windows of `day`, under the limits of a holder with this row on some day.
    fn over(
        &self,
        (rule, status, class_day): (&Rule, Status, Day),
        lines: &[Line],
        sale: &Sale,
        day: Day,
    ) -> Over {
        let limits = rule.limits.iter().filter(|it| status.has(it, class_day));
        let products = self.program.scheme_at(sale.sold_ms).products.len();
        let has_no_ration = |line: &Line| {
            line.product >= products || !limits.clone().any(|it| it.covers(line.product))
        };
        let mut over = self.beyond(0, lines, has_no_ration);
        for limit in limits.clone() {
            let first = *limit.per.around(day).start();
            if first <= sale.day {
                let left = self
                    .others
                    .left(limit, status.row.on(class_day).members, first..=day);
                let beyond = match limit.kind {
                    Kind::Visits => self.beyond(0, lines, |_| left == 0),
                    _ => self.beyond(left, lines, |line| limit.covers(line.product)),
                };
                over.combine(&beyond, u64::max);
            }
        }
        over
    }

    /// The lines that count take what is left in their order, and the rest of each is excess.
    fn beyond(&self, mut left: u64, lines: &[Line], counts: impl Fn(&Line) -> bool) -> Over {
        let lines = lines.iter().map(|line| {
            let counted = if counts(line) {
                self.others.counted(line)
            } else {
                0
            };
            let taken = counted.min(left);
            left -= taken;
            counted - taken
        });
        let lines: Vec<u64> = lines.collect();
        Over {
            total: lines.iter().sum(),
            lines,
        }
    }
}

impl Over {
    fn combine(&mut self, other: &Self, choose: fn(u64, u64) -> u64) {
        self.total = choose(self.total, other.total);
        for (own, other) in self.lines.iter_mut().zip(&other.lines) {
            *own = choose(*own, *other);
        }
    }
}
