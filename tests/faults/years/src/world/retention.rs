//! Whatever is past its time is gone, and nothing else. Request ids are searched for in the bytes of all rows, so that no
//! kind of row is overlooked.

use std::collections::BTreeMap;

use memchr::memmem::Finder;
use quorate_core::keys::{self, StateKind};
use quorate_proto::{
    query::Query,
    register::{Entitlement, HolderAnswer},
};

use super::World;
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked},
    model::{DAY_MS, HOUR_MS, RETENTION_MS, RequestNumber},
    translate::{self, REQUEST_PREFIX, program_id},
};

/// How late a sweep may be: a shard that is split off misses the time since the last one.
const SLACK_MS: i64 = 3 * DAY_MS;

impl World {
    pub(super) fn compare_retention(&mut self) -> Checked {
        let stored = self.stored_requests();
        let is_on_time = self.probations.are_over();
        for (program, model) in self.model.programs.clone().iter().enumerate() {
            let removed_ms = self
                .removals
                .iter()
                .find(|it| it.0 == program)
                .map(|it| it.1);
            // Sites remember for the retention time what they have counted.
            let due_ms = match removed_ms {
                Some(at_ms) if at_ms + RETENTION_MS + SLACK_MS < self.now_ms() => i64::MAX,
                Some(_) => 0,
                None => self.now_ms() - model.scheme().erase_after_ms() - SLACK_MS,
            };
            let (mut missing, mut overdue) = (Vec::new(), Vec::new());
            for holder in &model.holders {
                let mut last_ms = BTreeMap::<RequestNumber, i64>::new();
                let sales = holder.sales.iter().map(|it| (it.number, it.changed_ms));
                let denials = holder.denials.iter().map(|it| (it.number, it.at_ms));
                let undone = holder
                    .undone_early
                    .iter()
                    .map(|(number, _, at_ms)| (*number, *at_ms));
                let awaited = holder.awaited.iter().map(|it| (it.number, i64::MAX - 1));
                for (number, at_ms) in sales
                    .chain(denials)
                    .chain(undone)
                    .chain(awaited)
                    .chain(holder.grants.iter().map(|it| (it.number, it.at_ms)))
                    .chain(holder.decided.iter().copied())
                {
                    let orphaned_ms = self.orphans.get(&number).copied().unwrap_or(0);
                    let last_ms = last_ms.entry(number).or_insert(orphaned_ms);
                    *last_ms = at_ms.max(*last_ms);
                }
                overdue.extend(
                    last_ms
                        .iter()
                        .filter(|(_, at_ms)| **at_ms < due_ms)
                        .filter_map(|(number, at_ms)| {
                            Some((*number, *stored.get(number)?, (due_ms - at_ms) / HOUR_MS))
                        }),
                );
                let kept = holder
                    .sales
                    .iter()
                    .filter(|it| it.recorded_ms > model.erasable_before_ms && !it.is_in_doubt);
                missing.extend(
                    kept.filter(|it| !model.is_removed && !stored.contains_key(&it.number))
                        .map(|it| it.number),
                );
            }
            self.expect_empty(Check::ErasedEarly, ("sales of program", program), missing)?;
            self.expect(
                Check::KeptTooLong,
                (
                    "requests, their rows and hours overdue, of program",
                    program,
                ),
                overdue,
                is_on_time.then(Vec::new).ok_or(Excuse::UntrustedClock),
            )?;
        }
        if is_on_time {
            self.everybody()
                .into_iter()
                .try_for_each(|who| self.compare_record(who))?;
        } else {
            self.skip(
                Check::KeptTooLong,
                Excuse::UntrustedClock,
                self.everybody().len(),
            );
        }
        Ok(())
    }

    /// A row that has lapsed is erased, and so is the whole record of a holder who has stayed away.
    fn compare_record(&mut self, who: Who) -> Checked {
        let (scheme, holder, citizen) = (
            self.scheme(who.0),
            self.holder(who),
            self.cluster.key(who.1),
        );
        let due_ms = self.now_ms() - scheme.erase_after_ms() - SLACK_MS;
        let sums_due_ms =
            due_ms.min(self.now_ms() - RETENTION_MS - scheme.longest_window_ms() - 2 * SLACK_MS);
        let key = keys::citizen(&citizen, &program_id(who.0));
        let home = self.cluster.home(who.1);
        if !self.cluster.shards[&home].rows.contains_key(&key) {
            return Ok(());
        }
        // While there is a previous pepper, an empty record marks that the old one was copied.
        let is_due = !holder.may_have_row()
            && holder.last_named_ms < sums_due_ms
            && self.cluster.previous_key(who.1).is_none();
        let has_lapsed = holder.has_lapsed((due_ms, self.model.zone.day(due_ms) - 1))
            && holder.imported_ms < due_ms
            && !self.counts_members_of_others(who.0);
        self.expect(
            Check::KeptTooLong,
            ("the record is due", who),
            is_due,
            Ok(false),
        )?;
        let query = Query::Holder {
            citizen,
            program: program_id(who.0),
            claims: translate::CLAIMS,
        };
        // A record that is half copied answers nothing.
        let Some(answer) = HolderAnswer::try_from(self.cluster.answer(home, &query)?)
            .ok()
            .filter(|_| has_lapsed)
        else {
            return Ok(());
        };
        let found = answer.row.map(|it| it.entitlement).unwrap_or_default();
        self.expect(
            Check::KeptTooLong,
            ("the lapsed row", who),
            found,
            Ok(Entitlement::default()),
        )
    }

    /// Each with the kind of a row that has it.
    fn stored_requests(&self) -> BTreeMap<RequestNumber, Option<StateKind>> {
        let (finder, mut stored) = (Finder::new(&REQUEST_PREFIX), BTreeMap::new());
        let rows = self.cluster.shards.values().flat_map(|shard| &shard.rows);
        for (key, bytes) in rows.flat_map(|(key, value)| [(key, key), (key, value)]) {
            let numbers = finder
                .find_iter(bytes)
                .filter_map(|at| bytes[at + REQUEST_PREFIX.len()..].first_chunk());
            stored.extend(numbers.map(|number| (u64::from_be_bytes(*number), StateKind::of(key))));
        }
        stored
    }
}
