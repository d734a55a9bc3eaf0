//! Files of the register, corrections, holds, and blocks of cards.

use quorate_proto::{
    command::CommandBody,
    register::{
        self, BlockCards, Hold, RowOutcome, SetRegisterRow,
        import::Stamp,
        update::{CorrectRow, SetHold},
    },
};
use rand::{RngExt as _, seq::IteratorRandom as _};

use super::{HOLDERS, SITES, World};
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked},
    model::{DAY_MS, Entitlement, Given, Kind, Listing, OTHER, Permit, RowChange},
    translate::{self, program_id},
};

/// One export of the authority that keeps the register.
#[derive(Clone, Debug)]
pub(super) struct File {
    pub(super) dated_ms: i64,
    pub(super) rows: Vec<(usize, Entitlement)>,
}

/// Who states a row.
#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    /// With its date.
    File(i64),
    Numbered(Stamp),
    Correction,
    /// With the time at which it was decided.
    OrderedCorrection(i64),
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
            self.chance(0.85).then_some(file)
        } else {
            self.files
                .entry(program)
                .or_default()
                .iter()
                .choose(&mut self.random)
                .cloned()
        };
        let Some(file) = file else {
            return Ok(());
        };
        if self.cluster.is_sixth() && self.chance(0.6) {
            return self.import_numbered(program, file).map(drop);
        }
        let (mut rows, source) = (file.rows.into_iter(), Source::File(file.dated_ms));
        rows.try_for_each(|(holder, row)| self.set_row((program, holder), row, source))
    }

    pub(super) fn correct(&mut self) -> Checked {
        let who = (self.any_program(), self.random.random_range(0..HOLDERS));
        if self.scheme(who.0).has_cards && self.chance(0.3) {
            return self.block_card(who);
        }
        if self.scheme(who.0).classes == 0 {
            return Ok(());
        }
        if self.cluster.is_sixth() && self.chance(0.3) {
            return self.hold_or_release(who.0);
        }
        let row = self.any_entitlement(who.0);
        if !self.cluster.is_sixth() || self.chance(0.5) {
            return self.set_row(who, row, Source::Correction);
        }
        let late_ms = self.random.random_range(0..4) * DAY_MS;
        self.set_row(who, row, Source::OrderedCorrection(self.now_ms() - late_ms))
    }

    /// Most often it releases somebody, so that most holders can buy.
    fn hold_or_release(&mut self, program: usize) -> Checked {
        let is_held = |holder: &usize| {
            self.holder((program, *holder))
                .holds
                .last()
                .is_some_and(|it| it.1)
        };
        let held: Vec<usize> = (0..HOLDERS).filter(is_held).collect();
        let released = held
            .into_iter()
            .choose(&mut self.random)
            .filter(|_| self.chance(0.8));
        let who = (
            program,
            released.unwrap_or_else(|| self.random.random_range(0..HOLDERS)),
        );
        let (hold, now_ms) = (Hold::new(released.is_none(), self.now_ms()), self.now_ms());
        let holds = &mut self.holder_mut(who).holds;
        // Of two orders of one instant, the first stays.
        if holds.last().is_none_or(|(last_ms, _)| *last_ms < now_ms) {
            holds.push((now_ms, hold.is_held));
        }
        self.happen(if hold.is_held { "holds" } else { "releases" });
        self.note(|| format!("of {who:?}"));
        let command = SetHold {
            citizen: self.cluster.key(who.1),
            program: program_id(who.0),
            hold,
        };
        let command = CommandBody::SetHold(command);
        self.cluster.decide::<RowOutcome>(who, command).map(drop)
    }

    /// Whether the size of a household matters also without a class.
    pub(super) fn counts_members_of_others(&self, program: usize) -> bool {
        let mut limits = self.scheme(program).rules.iter().flat_map(|it| &it.limits);
        limits.any(|it| it.kind == Kind::AmountPerMember && it.is_for(OTHER))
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
        self.note_block(who, CommandBody::BlockCards(command));
        let command = CommandBody::BlockCards(command);
        self.cluster.decide::<RowOutcome>(who, command).map(drop)
    }

    /// Keeps the command that has blocked the holder's last card, if a repair is going to lose it.
    pub(super) fn note_block(&mut self, who: Who, command: CommandBody) {
        let (home, citizen) = (self.cluster.home(who.1), self.cluster.key(who.1));
        let below_serial = self.holder(who).card_serial_at(i64::MAX);
        if let Some(loss) = self.loss.as_mut().filter(|it| it.shards.contains(&home)) {
            let block = BlockCards {
                citizen,
                program: program_id(who.0),
                below_serial,
            };
            loss.blocks.push((who, block, command));
        }
    }

    /// Returns what the ledger says of the row.
    fn send_row(
        &mut self,
        who: Who,
        entitlement: Entitlement,
        source: Source,
    ) -> Checked<register::RowChange> {
        let (citizen, program) = (self.cluster.key(who.1), program_id(who.0));
        let values = translate::entitlement(entitlement);
        let set = |dated_ms| {
            CommandBody::SetRegisterRow(SetRegisterRow {
                citizen,
                program,
                entitlement: values,
                dated_ms,
            })
        };
        let command = match source {
            Source::Numbered(stamp) => return self.plan_and_write(who, entitlement, stamp),
            Source::File(dated_ms) => set(Some(dated_ms)),
            Source::Correction => set(None),
            Source::OrderedCorrection(decided_ms) => CommandBody::CorrectRow(CorrectRow {
                citizen,
                program,
                statement: self.statement(who.1, entitlement),
                decided_ms,
            }),
        };
        Ok(self.cluster.decide::<RowOutcome>(who, command)?.change)
    }

    pub(super) fn set_row(
        &mut self,
        who: Who,
        mut entitlement: Entitlement,
        source: Source,
    ) -> Checked {
        let stored = self.holder_mut(who).entitlement_at(i64::MAX);
        let is_older_call = matches!(source, Source::File(_) | Source::Correction);
        if is_older_call {
            // It would keep the site of a lapsed row, unless that is erased.
            if self.may_be_erased(who) && stored.seen_from(self.today()).site.is_some() {
                return Ok(());
            }
            (entitlement.site, entitlement.next) = (None, None);
        }
        let change = self.send_row(who, entitlement, source)?;
        self.note(|| format!("row of {who:?} {entitlement:?}, {source:?}: {change:?}"));

        let dated_ms = match source {
            Source::File(at_ms) | Source::OrderedCorrection(at_ms) => at_ms,
            Source::Numbered(stamp) => stamp.dated_ms,
            Source::Correction => self.now_ms(),
        };
        if is_older_call {
            entitlement = entitlement.stated_over(stored, self.model.zone.day(dated_ms));
        }
        let sent = RowChange {
            dated_ms,
            entitlement,
        };
        let holder = self.holder(who);
        let is_outdated = match source {
            Source::OrderedCorrection(_) => sent.dated_ms <= holder.row_dated_ms,
            _ => sent.dated_ms < holder.row_dated_ms,
        };
        // An earlier version erases a lapsed row with its date, unless the cluster has seen that it takes something away.
        let is_known_cut = holder.rows_sent.contains(&sent)
            && entitlement.last_day() > stored.last_day()
            && !holder.has_early_row;
        let may_be_erased = self.may_be_forgotten(who) && !is_known_cut;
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
                (!is_outdated || !may_be_erased)
                    .then_some(false)
                    .ok_or(Excuse::LapsedRow),
            )?;
        }

        let (is_early, remembered) = (self.is_early(), self.imports_remembered());
        let names_scheme = self.is_seventh()
            && matches!(source, Source::Numbered(_) | Source::OrderedCorrection(_));
        let import = match source {
            Source::Numbered(stamp) if self.is_eighth() => Some(stamp.begun_ms),
            _ => None,
        };
        let cuts = !is_early
            && stored.last_day() >= self.today()
            && entitlement.last_day() < stored.last_day();
        let is_eighth = self.is_eighth();
        let holder = self.holder_mut(who);
        // A file without a number that repeats the row and its date adds nothing, so an undo still takes that row back.
        let is_echo =
            matches!(source, Source::File(at_ms) if !is_taken && at_ms == holder.row_dated_ms);
        holder.has_early_row |= is_early;
        if change == register::RowChange::Added {
            holder.rows_sent.clear();
        }
        if is_taken || !is_outdated {
            holder.has_known_scheme = names_scheme;
            match source {
                Source::Numbered(stamp) => holder.note_import(stamp.begun_ms, remembered),
                _ if is_echo => {}
                _ => holder.imports.clear(),
            }
        }
        let is_file = matches!(source, Source::File(_) | Source::Numbered(_));
        if !is_eighth {
            holder.listing = Listing::Earlier;
        } else if is_file && (is_taken || !is_outdated) {
            holder.listing = Listing::Listed;
        }
        if is_taken && is_outdated {
            holder.row_dated_ms = sent.dated_ms;
        }
        holder.rows_sent.push(sent);
        if is_taken || !(is_outdated || is_echo) {
            holder.rows.push((sent, import));
            holder.was_cut |= cuts;
            holder.row_dated_ms = holder.row_dated_ms.max(sent.dated_ms);
        }
        Ok(())
    }

    /// Whether the holder's row has lapsed so long ago that its values may be erased.
    pub(super) fn may_be_erased(&self, who: Who) -> bool {
        let erasable_ms = self.model.programs[who.0].erasable_before_ms;
        self.holder(who)
            .has_lapsed((erasable_ms, self.model.zone.day(erasable_ms) + 1))
    }

    /// Whether an earlier cluster version may have erased the row with its date.
    pub(super) fn may_be_forgotten(&self, who: Who) -> bool {
        self.may_be_erased(who) && self.holder(who).listing == Listing::Earlier
    }

    fn new_file(&mut self, program: usize) -> File {
        let day = self.today() - self.random.random_range(0..15);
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

    pub(super) fn any_entitlement(&mut self, program: usize) -> Entitlement {
        let (classes, today) = (self.scheme(program).classes, self.today());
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
        let until = self
            .chance(0.4)
            .then(|| (today + self.random.random_range(-10..90), then));
        let first_day = (self.cluster.is_sixth() && self.chance(0.2))
            .then(|| today + self.random.random_range(-10..20))
            .filter(|first| until.is_none_or(|(last, _)| *first <= last));
        let mut row = Entitlement {
            class,
            members: self.any_members(),
            until,
            first_day,
            ..Entitlement::NONE
        };
        if self.draws_eighth {
            row.site = self.any_own_site_of_row();
            row.next = self
                .chance(0.35)
                .then(|| self.any_next_permit(classes, row));
        }
        row
    }

    /// It follows the row's permit at once or after a gap, or begins inside it.
    fn any_next_permit(&mut self, classes: usize, row: Entitlement) -> Permit {
        let first_day = match row.until {
            Some((last, _)) if self.chance(0.5) => last + 1,
            _ => self.today() + self.random.random_range(-10..60),
        };
        let first_day = first_day.max(row.first_day.map_or(first_day, |it| it + 1));
        Permit {
            first_day,
            last_day: self
                .chance(0.6)
                .then(|| first_day + self.random.random_range(0..60)),
            given: Given {
                class: self.random.random_range(0..=classes),
                members: self.any_members(),
                site: self.any_own_site_of_row(),
            },
        }
    }

    fn any_members(&mut self) -> u16 {
        if self.chance(0.5) {
            1
        } else {
            self.random.random_range(2..=5)
        }
    }

    fn any_own_site_of_row(&mut self) -> Option<usize> {
        self.chance(0.6).then(|| self.random.random_range(0..SITES))
    }
}
