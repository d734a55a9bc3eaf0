//! Compares every column of each program's statement with what has happened since the last comparison.
//!
//! What is unsettled or irregular now is compared with the lists of those sales, and the audit compares the lists with the model.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::limits::RELISTED_MS_MAX;
use quorate_proto::{
    books::{Movements, UnsettledSale},
    ids::{ProgramId, SiteKey},
    query::Query,
    site::SiteProfile,
    stock::ListedSale,
};

use super::{
    World,
    audit::ALWAYS,
    statements::{FAR_AHEAD_DAYS, Stock},
};
use crate::{
    excuse::Excuse,
    failure::{Check, Checked},
    model::{DAY_MS, HOUR_MS, RequestNumber, Sale, date_of},
    translate::{self, program_id},
};

/// One stock under one program.
type Account = (Stock, ProgramId);

/// The steps that are unsettled, and those that are irregular.
type Listed = BTreeMap<Account, [i64; 2]>;

#[derive(Clone, Debug, Default)]
pub(super) struct Columns {
    /// The requests after this one were made under cluster version 7.
    pub(super) first_request: RequestNumber,
    /// The first day of the statements in `read`.
    first_day: i64,
    /// What the statements said at the last comparison.
    read: BTreeMap<Account, Movements>,
    /// What the lists had then, less what was erased since.
    listed: Listed,
    expected: BTreeMap<Account, Expected>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Expected {
    /// Its late parts are the least that must be late: a delivery can delay any sale.
    moved: Movements,
    has_unknown_flag: bool,
}

impl World {
    /// A new program reports what is known to belong to no other, so it does not begin with an empty statement.
    pub(super) fn open_accounts(&mut self, program: usize) -> Checked {
        let (id, lines) = (
            program_id(program),
            self.movements(Some(program_id(program)))?,
        );
        self.columns
            .read
            .extend(lines.into_iter().map(|(stock, moved)| ((stock, id), moved)));
        Ok(())
    }

    pub(super) fn begin_comparing_columns(&mut self) -> Checked {
        self.columns.first_request = self.last_request;
        self.reread_columns()
    }

    /// Notes a sale that has just been recorded, settled or undone.
    pub(super) fn expect_booking(&mut self, program: usize, sale: &Sale) {
        let is_late = self.now_ms() - sale.reported_ms() > DAY_MS + 2 * HOUR_MS;
        for (index, (granted, kept)) in sale.granted.iter().zip(sale.kept_lines()).enumerate() {
            let [sold, returned] = match (sale.voided, &sale.settled) {
                (Some(_), _) => [0, kept.steps],
                (None, Some(_)) => [
                    kept.steps.saturating_sub(granted.steps),
                    granted.steps.saturating_sub(kept.steps),
                ],
                (None, None) => [granted.steps, 0],
            }
            .map(i64::from);
            let product = translate::product_id(self.scheme(program).products[kept.product].name);
            let account = (
                (translate::site_key(sale.request.site), product),
                program_id(program),
            );
            let Expected {
                moved,
                has_unknown_flag,
            } = self.columns.expected.entry(account).or_default();
            moved.sold += sold;
            moved.returned += returned;
            moved.parts.sold_irregular += sold.min(sale.irregular(index).into());
            *has_unknown_flag |= sold > 0 && sale.flag.is_in_doubt;
            if sale.is_paper || sale.settled.is_some() {
                moved.parts.sold_on_paper += sold;
            }
            if is_late {
                moved.parts.sold_late += sold;
                moved.parts.returned_late += returned;
            }
        }
    }

    /// Delivers all outboxes, and compares what has been booked.
    pub(super) fn deliver_and_compare(&mut self) -> Checked {
        self.cluster.drain()?;
        if !self.expects_seventh() {
            return Ok(());
        }
        let mut expected = std::mem::take(&mut self.columns.expected);
        let booked = self.booked_as_listed()?;
        for account in booked.keys() {
            expected.entry(*account).or_default();
        }
        for (
            account,
            Expected {
                mut moved,
                has_unknown_flag,
            },
        ) in expected
        {
            let found = booked.get(&account).copied().unwrap_or_default();
            let parts = &mut moved.parts;
            let irregular = (!has_unknown_flag)
                .then_some(parts.sold_irregular)
                .ok_or(Excuse::UnknownFlag);
            self.expect(
                Check::Column,
                ("sold_irregular", account),
                found.parts.sold_irregular,
                irregular,
            )?;
            // These three are compared above.
            (
                parts.sold_irregular,
                parts.irregular_cleared,
                parts.unsettled,
            ) = (
                found.parts.sold_irregular,
                found.parts.irregular_cleared,
                found.parts.unsettled,
            );
            parts.sold_late = found.parts.sold_late.clamp(parts.sold_late, moved.sold);
            parts.returned_late = found
                .parts
                .returned_late
                .clamp(parts.returned_late, moved.returned);
            self.expect(Check::Column, account, found, Ok(moved))?;
        }
        Ok(())
    }

    /// Runs a sweep. What it erases from the lists stays in the books.
    pub(super) fn erasing(&mut self, sweep: impl FnOnce(&mut Self) -> Checked) -> Checked {
        self.without_booking(i64::MAX, sweep)
    }

    /// Runs a restore, which must book what was on its way as corrected, and make the books follow its lists.
    pub(super) fn recounting(&mut self, restore: impl FnOnce(&mut Self) -> Checked) -> Checked {
        let before = self.all_programs()?;
        self.without_booking(self.cluster.clock_ms()? - RELISTED_MS_MAX, restore)?;
        if self.expects_seventh() {
            self.expect_corrections(&before)?;
            self.booked_as_listed()?;
            self.columns.expected.clear();
        }
        Ok(())
    }

    /// Everything that was booked since `before` must be marked as a correction. Returns it.
    pub(super) fn expect_corrections(
        &mut self,
        before: &BTreeMap<Stock, Movements>,
    ) -> Checked<BTreeMap<Stock, Movements>> {
        let booked = since(&self.all_programs()?, before);
        for (stock, moved) in &booked {
            self.expect(
                Check::Mark,
                ("corrected", stock),
                moved.parts.corrected,
                Ok(moved.handed_over()),
            )?;
        }
        Ok(booked)
    }

    /// The recent statement of all programs together.
    pub(super) fn all_programs(&self) -> Checked<BTreeMap<Stock, Movements>> {
        self.movements(None)
    }

    /// Goes on from the statements as they are now. After a repair, the accountant checks their sums and their marks.
    pub(super) fn reread_columns(&mut self) -> Checked {
        self.columns.first_day = self.today() - 5;
        (self.columns.read, self.columns.listed) = (self.accounts()?, self.listed(i64::MAX)?);
        self.columns.expected.clear();
        Ok(())
    }

    /// The list has exactly the authorisations that are open.
    pub(super) fn compare_unsettled(&mut self) -> Checked {
        let listed = self
            .unsettled()?
            .into_iter()
            .map(|it| translate::request_number(it.request_id));
        let (listed, mut sales): (BTreeSet<_>, _) = (listed.collect(), Vec::new());
        for who in self
            .everybody()
            .into_iter()
            .filter(|_| self.expects_seventh())
        {
            let kept_ms = self.model.programs[who.0].erasable_before_ms;
            let recent = self
                .holder(who)
                .sales
                .iter()
                .filter(|it| it.number > self.columns.first_request && it.sold_ms > kept_ms);
            let pumps = recent.filter(|it| it.request.or_less || listed.contains(&it.number));
            sales.extend(pumps.map(|it| {
                (
                    it.number,
                    (!it.flag.may_differ_at_site).then(|| it.is_open()),
                )
            }));
        }
        sales.into_iter().try_for_each(|(number, is_open)| {
            self.expect(
                Check::Unsettled,
                number,
                listed.contains(&number),
                is_open.ok_or(Excuse::RepairedList),
            )
        })
    }

    /// What was booked since the last comparison, which must agree with the change of the lists.
    fn booked_as_listed(&mut self) -> Checked<BTreeMap<Account, Movements>> {
        let (read, listed) = (self.accounts()?, self.listed(i64::MAX)?);
        let booked = since(&read, &self.columns.read);
        let changes = booked.iter().map(|(account, Movements { parts, .. })| {
            (
                *account,
                [
                    parts.unsettled,
                    parts.sold_irregular - parts.irregular_cleared,
                ],
            )
        });
        let mut surplus: Listed = changes.collect();
        add(&mut surplus, self.columns.listed.clone(), 1);
        add(&mut surplus, listed.clone(), -1);
        self.expect_empty(
            Check::Column,
            "unsettled and irregular, less what is listed",
            surplus,
        )?;
        (self.columns.read, self.columns.listed) = (read, listed);
        if self.columns.first_day < self.today() - 200 {
            self.reread_columns()?;
        }
        Ok(booked)
    }

    fn without_booking(
        &mut self,
        through_ms: i64,
        change: impl FnOnce(&mut Self) -> Checked,
    ) -> Checked {
        let before = self.listed(through_ms)?;
        change(self)?;
        let after = self.listed(through_ms)?;
        add(&mut self.columns.listed, before, -1);
        add(&mut self.columns.listed, after, 1);
        Ok(())
    }

    fn accounts(&self) -> Checked<BTreeMap<Account, Movements>> {
        let mut accounts = BTreeMap::new();
        for program in (0..self.model.programs.len()).map(program_id) {
            let own = self.movements(Some(program))?.into_iter();
            accounts.extend(own.map(|(stock, moved)| ((stock, program), moved)));
        }
        Ok(accounts)
    }

    fn movements(&self, program: Option<ProgramId>) -> Checked<BTreeMap<Stock, Movements>> {
        let [first, last] =
            [self.columns.first_day, self.today() + FAR_AHEAD_DAYS].map(|day| date_of(day).into());
        let lines = self.period(first, last, program)?.into_iter();
        Ok(lines.map(|(stock, it)| (stock, it.moved)).collect())
    }

    /// Of the sales that were recorded up to this instant, or under a removed program.
    fn listed(&self, through_ms: i64) -> Checked<Listed> {
        let mut listed = Listed::new();
        let mut count =
            |site: Option<SiteProfile>, (product, program), at_ms, column: usize, steps: u32| {
                if at_ms <= through_ms
                    || self
                        .cluster
                        .view
                        .removed_programs
                        .iter()
                        .any(|it| it.id() == program)
                {
                    let site = SiteKey::of(&site.expect("all sites are imported").code);
                    listed.entry(((site, product), program)).or_default()[column] +=
                        i64::from(steps);
                }
            };
        for UnsettledSale {
            site,
            authorisation: it,
            ..
        } in self.unsettled()?
        {
            // Only a sweep takes one off the list without booking that.
            if through_ms == i64::MAX {
                count(
                    site,
                    (it.product, it.program),
                    it.sold_at_ms,
                    0,
                    it.quantity,
                );
            }
        }
        let query = |page| Query::Irregular { sold: ALWAYS, page };
        for (
            site,
            ListedSale {
                sale, sold_at_ms, ..
            },
        ) in self
            .cluster
            .gather::<(Option<SiteProfile>, ListedSale)>(query)?
        {
            let at_ms = sale.flag.map_or(sold_at_ms, |it| it.recorded_at_ms);
            count(
                site,
                (sale.product, sale.program),
                at_ms,
                1,
                sale.voided_at_ms.map_or(sale.irregular(), |_| 0),
            );
        }
        Ok(listed)
    }

    fn unsettled(&self) -> Checked<Vec<UnsettledSale>> {
        self.cluster
            .gather(|page| Query::Unsettled { site: None, page })
    }
}

fn since<K: Copy + Ord>(
    now: &BTreeMap<K, Movements>,
    before: &BTreeMap<K, Movements>,
) -> BTreeMap<K, Movements> {
    let of = |all: &BTreeMap<K, Movements>, key| all.get(key).copied().unwrap_or_default();
    let changes = now
        .keys()
        .chain(before.keys())
        .map(|key| (*key, of(now, key).since(&of(before, key))));
    changes
        .filter(|(_, moved)| *moved != Movements::default())
        .collect()
}

fn add(sums: &mut Listed, more: Listed, sign: i64) {
    for (account, [unsettled, irregular]) in more {
        let sum = sums.entry(account).or_default();
        *sum = [sum[0] + sign * unsettled, sum[1] + sign * irregular];
    }
    sums.retain(|_, it| *it != [0; 2]);
}
