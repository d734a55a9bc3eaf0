//! Files of the register, corrections, and blocks of cards.

use quorate_proto::{
    command::CommandBody,
    register::{self, BlockCards, RowOutcome, SetRegisterRow},
};
use rand::{RngExt as _, seq::IteratorRandom as _};

use super::{HOLDERS, World};
use crate::{
    cluster::Who,
    failure::{Check, Checked, Failure},
    model::{Entitlement, OTHER, RowChange},
    translate::{self, program_id},
};

/// One export of the authority that keeps the register.
#[derive(Clone, Debug)]
pub(super) struct File {
    dated_ms: i64,
    rows: Vec<(usize, Entitlement)>,
}

impl World {
    /// Imports a new file, or any earlier one. Some files are not imported when they are new.
    pub(super) fn import(&mut self) -> Checked {
        let program = self.any_program();
        if self.scheme(program).classes == 0 {
            return Ok(());
        }
        let file = if self.chance(0.6) {
            let file = self.new_file(program);
            self.files.entry(program).or_default().push(file.clone());
            Some(file).filter(|_| self.chance(0.85))
        } else {
            self.files
                .entry(program)
                .or_default()
                .iter()
                .choose(&mut self.random)
                .cloned()
        };
        let Some(File { dated_ms, rows }) = file else {
            return Ok(());
        };
        rows.into_iter()
            .try_for_each(|(holder, row)| self.set_row((program, holder), row, Some(dated_ms)))
    }

    pub(super) fn correct(&mut self) -> Checked {
        let who = (self.any_program(), self.random.random_range(0..HOLDERS));
        if self.scheme(who.0).has_cards && self.chance(0.3) {
            return self.block_card(who);
        }
        if self.scheme(who.0).classes == 0 {
            return Ok(());
        }
        let row = self.any_entitlement(who.0);
        self.set_row(who, row, None)
    }

    pub(super) fn block_card(&mut self, who: Who) -> Checked {
        let now_ms = self.now_ms();
        let blocks = &mut self.holder_mut(who).blocks_ms;
        blocks.push(now_ms);
        let command = BlockCards {
            below_serial: blocks.len() as u32,
            citizen: self.cluster.key(who.1),
            program: program_id(who.0),
        };
        self.note(|| format!("block the card of {who:?}"));
        let home = self.cluster.home(who.1);
        if let Some(loss) = self.loss.as_mut().filter(|it| it.shards.contains(&home)) {
            loss.blocks.push((who, command));
        }
        let outcome = self
            .cluster
            .write_about(who, CommandBody::BlockCards(command))?;
        RowOutcome::try_from(outcome)
            .map(drop)
            .map_err(Failure::unexpected)
    }

    /// From a file of this date, or as an operator's correction.
    fn set_row(&mut self, who: Who, entitlement: Entitlement, dated_ms: Option<i64>) -> Checked {
        self.holder_mut(who);
        let command = SetRegisterRow {
            citizen: self.cluster.key(who.1),
            program: program_id(who.0),
            entitlement: translate::entitlement(entitlement),
            dated_ms,
        };
        let outcome = self
            .cluster
            .write_about(who, CommandBody::SetRegisterRow(command))?;
        let change = RowOutcome::try_from(outcome)
            .map_err(Failure::unexpected)?
            .change;
        self.note(|| format!("row of {who:?} {entitlement:?}, dated {dated_ms:?}: {change:?}"));

        let sent = RowChange {
            dated_ms: dated_ms.unwrap_or(self.now_ms()),
            entitlement,
        };
        let (holder, erasable_ms) = (
            self.holder(who),
            self.model.programs[who.0].erasable_before_ms,
        );
        let (stored, is_outdated) = (
            holder.entitlement_at(i64::MAX),
            sent.dated_ms < holder.row_dated_ms,
        );
        // A row that has lapsed is erased with its date, unless the cluster has seen that it takes something away.
        let is_known_cut = holder.rows_sent.contains(&sent)
            && entitlement.last_day() > stored.last_day()
            && !holder.has_early_row;
        let may_be_erased =
            holder.has_lapsed((erasable_ms, self.model.zone.day(erasable_ms) + 1)) && !is_known_cut;
        let is_taken = matches!(
            change,
            register::RowChange::Added | register::RowChange::Replaced
        );
        let is_kept = change == register::RowChange::Outdated;
        if entitlement != stored {
            let (found, what) = if is_outdated {
                (is_taken, "an older file has replaced")
            } else {
                (is_kept, "a newer file has left")
            };
            self.expect(
                Check::Register,
                (what, who),
                found,
                (!is_outdated || !may_be_erased).then_some(false),
            )?;
        }

        let is_early = self.is_early();
        let holder = self.holder_mut(who);
        holder.has_early_row |= is_early;
        if change == register::RowChange::Added {
            holder.rows_sent.clear();
        }
        if is_taken && is_outdated {
            holder.row_dated_ms = sent.dated_ms;
        }
        holder.rows_sent.push(sent);
        if is_taken || !is_outdated {
            holder.rows.push(sent);
            holder.row_dated_ms = holder.row_dated_ms.max(sent.dated_ms);
        }
        Ok(())
    }

    fn new_file(&mut self, program: usize) -> File {
        let day = self.model.zone.day(self.now_ms()) - self.random.random_range(0..15);
        let count = self.random.random_range(1..=HOLDERS);
        let holders = (0..HOLDERS).sample(&mut self.random, count);
        File {
            dated_ms: self.model.zone.start_ms(day),
            rows: holders
                .into_iter()
                .map(|it| (it, self.any_entitlement(program)))
                .collect(),
        }
    }

    fn any_entitlement(&mut self, program: usize) -> Entitlement {
        let (classes, today) = (
            self.scheme(program).classes,
            self.model.zone.day(self.now_ms()),
        );
        let class = if self.chance(0.12) {
            OTHER
        } else {
            self.random.random_range(1..=classes)
        };
        let then = if self.chance(0.7) {
            OTHER
        } else {
            self.random.random_range(1..=classes)
        };
        Entitlement {
            class,
            members: if self.chance(0.5) {
                1
            } else {
                self.random.random_range(2..=5)
            },
            until: self
                .chance(0.4)
                .then(|| (today + self.random.random_range(-10..90), then)),
        }
    }
}
