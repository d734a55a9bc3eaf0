//! An accountant pays each month once, by its statement as it then reads. A paid month is read again only if a later statement says
//! so. At every audit, the payments and what is not due yet equal the goods that were handed over.

use std::collections::BTreeMap;

use jiff::civil::Date;
use quorate_proto::{books::BookedPeriod, time::LocalDay};

use super::{
    World,
    statements::{FAR_AHEAD_DAYS, Stock},
};
use crate::{
    failure::{Check, Checked},
    model::{DAY_MS, date_of},
    translate,
};

/// Steps of each stock.
type Sums = BTreeMap<Stock, i64>;

#[derive(Debug, Default)]
pub(super) struct Accountant {
    /// By the first day of the month.
    paid: BTreeMap<Date, Sums>,
    /// The first day of the first month that is not paid.
    unpaid_from: Date,
    /// What was handed over before the accountant's first month.
    earlier: Sums,
}

impl World {
    /// Begins with this month. All outboxes are delivered.
    pub(super) fn hire_accountant(&mut self) -> Checked {
        self.accountant.unpaid_from = date_of(self.today() - 1).first_of_month();
        let mut earlier = self.goods();
        add(&mut earlier, &payable(&self.unpaid_lines()?), -1);
        self.accountant.earlier = earlier;
        self.begin_comparing_columns()
    }

    /// Pays the months that have ended.
    pub(super) fn pay(&mut self) -> Checked {
        while self.expects_seventh() {
            let month = self.accountant.unpaid_from;
            if month.last_of_month() >= date_of(self.model.zone.day(self.now_ms() - DAY_MS / 12)) {
                break;
            }
            let lines = self.lines_of_month(month)?;
            self.recheck(&lines)?;
            self.accountant.paid.insert(month, payable(&lines));
            self.accountant.unpaid_from = LocalDay::from(month.last_of_month()).plus(1).date();
            self.happen("months paid");
        }
        Ok(())
    }

    /// All outboxes are delivered.
    pub(super) fn compare_payments(&mut self) -> Checked {
        if !self.expects_seventh() {
            return Ok(());
        }
        let lines = self.unpaid_lines()?;
        self.recheck(&lines)?;
        let (mut payments, goods) = (payable(&lines), self.goods());
        for sums in self
            .accountant
            .paid
            .values()
            .chain([&self.accountant.earlier])
        {
            add(&mut payments, sums, 1);
        }
        add(&mut payments, &goods, -1);
        self.expect_empty(Check::Payment, "payments less goods", payments)
    }

    /// The statements of these sites must say that they may have lost sales from this instant on. Only that shows a sale which
    /// nobody has sent again.
    pub(super) fn expect_marks(&mut self, sites: &[usize], from_ms: i64) -> Checked {
        if !self.expects_seventh() {
            return Ok(());
        }
        for (stock, line) in self.unpaid_lines()? {
            if sites
                .iter()
                .any(|site| translate::site_key(*site) == stock.0)
            {
                // A removed program gets no updates of its time zone, and under an earlier version it has lost that zone.
                let is_sold = self
                    .cluster
                    .view
                    .programs
                    .iter()
                    .any(|it| it.has_product(stock.1));
                let day = date_of(self.model.zone.day(from_ms) + i64::from(!is_sold));
                let is_marked = line.recheck_from.is_some_and(|it| it.date() <= day);
                self.ensure(Check::Mark, ("the loss is marked", line), is_marked)?;
            }
        }
        Ok(())
    }

    /// Corrects the payments that these lines call into question. So does a statement that has lost all its lines.
    fn recheck(&mut self, lines: &BTreeMap<Stock, BookedPeriod>) -> Checked {
        let last_paid = self.accountant.paid.keys().next_back().copied();
        let marked = lines.values().filter_map(|it| it.recheck_from).min();
        let Some(first) = marked
            .map(|it| it.date().first_of_month())
            .or(last_paid.filter(|_| lines.is_empty()))
        else {
            return Ok(());
        };
        let first = first.max(date_of(self.today() - 365));
        let months: Vec<Date> = self
            .accountant
            .paid
            .range(first..)
            .map(|(it, _)| *it)
            .collect();
        for month in months {
            let sums = payable(&self.lines_of_month(month)?);
            if self.accountant.paid.insert(month, sums.clone()) != Some(sums) {
                self.happen("payments corrected");
            }
        }
        Ok(())
    }

    fn lines_of_month(&self, month: Date) -> Checked<BTreeMap<Stock, BookedPeriod>> {
        self.period(month.into(), month.last_of_month().into(), None)
    }

    fn unpaid_lines(&self) -> Checked<BTreeMap<Stock, BookedPeriod>> {
        self.period(
            self.accountant.unpaid_from.into(),
            date_of(self.today() + FAR_AHEAD_DAYS).into(),
            None,
        )
    }

    /// What was handed over, without the sales that a marked loss has taken from sites and records alike.
    fn goods(&self) -> Sums {
        let products = self.model.products();
        let products: BTreeMap<_, _> = products.map(|it| (it.name, it)).collect();
        let in_steps = |((site, product), thousandths)| {
            let stock = (translate::site_key(site), translate::product_id(product));
            (stock, thousandths / products[product].thousandths(1))
        };
        self.model.stock_moved().into_iter().map(in_steps).collect()
    }
}

fn payable(lines: &BTreeMap<Stock, BookedPeriod>) -> Sums {
    lines
        .iter()
        .map(|(stock, it)| (*stock, it.moved.sold - it.moved.returned))
        .filter(|(_, steps)| *steps != 0)
        .collect()
}

fn add(sums: &mut Sums, more: &Sums, sign: i64) {
    for (stock, steps) in more {
        *sums.entry(*stock).or_default() += sign * steps;
    }
    sums.retain(|_, steps| *steps != 0);
}
