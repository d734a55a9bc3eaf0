//! Numbered imports: their plans, complete files, late attempts and undos.

use quorate_proto::{
    audit::POSITION,
    command::CommandBody,
    ids::ClusterVersion,
    limits::{IMPORT_OPEN_DAYS, IMPORT_UNDO_DAYS, IMPORTS_REMEMBERED},
    outcome::Outcome,
    query::Query,
    register::{
        self,
        import::{
            self, AdvanceImport, Import, ImportRows, Row, RowCounts, RowEffects, Stamp, State, Step,
        },
        scan::{Job, Scan, Scanned},
        update::{RowEffect, RowUpdate, SchemeTag},
    },
};
use rand::RngExt as _;

use super::{
    HOLDERS, World,
    register::{File, Source},
};
use crate::{
    cluster::Who,
    excuse::Excuse,
    failure::{Check, Checked, Failure},
    model::{DAY_MS, Entitlement, Given, Listing, RowChange},
    translate::{self, program_id},
};

/// The one holder whose ID has another scheme.
const FOREIGNER: usize = HOLDERS - 1;

#[derive(Clone, Debug)]
pub(super) struct Numbered {
    number: u32,
    stamp: Stamp,
    file: File,
    /// A repair may have lost it, or its rows.
    pub(super) may_be_lost: bool,
}

impl World {
    pub(super) fn import_numbered(&mut self, program: usize, file: File) -> Checked<Numbered> {
        // The model loses writes holder by holder, and a scan names no holder.
        let is_complete = self.loss.is_none() && self.chance(0.25);
        // The model does not guess who has stated an earlier row.
        let mut holders = self.model.programs[program].holders.iter();
        let spares = self.draws_eighth && holders.all(|it| it.listing != Listing::Earlier);
        let ends_unlisted =
            (self.is_eighth() && is_complete && !(spares && self.chance(0.8))).then_some(true);
        let described = import::File {
            name: String::new(),
            sha256: [0; 32],
            dated_ms: file.dated_ms,
            is_complete,
            batches: 1,
            content: self.random.random(),
            dialect: None,
            ends_unlisted,
        };
        let import = self.advance(program, 0, Step::Begin(described))?;
        let (number, stamp) = (import.number, import.stamp());
        self.happen("numbered imports");
        for (holder, row) in &file.rows {
            self.set_row((program, *holder), *row, Source::Numbered(stamp))?;
        }
        let counts = RowCounts::default();
        let spares_foreigner = self.holder((program, FOREIGNER)).has_known_scheme
            && file.rows.iter().all(|(holder, _)| *holder != FOREIGNER);
        let scheme = spares_foreigner.then(|| scheme_of(0));
        let stamp = self
            .advance(
                program,
                number,
                Step::Wrote {
                    batch: 0,
                    counts,
                    scheme,
                },
            )?
            .stamp();
        if is_complete {
            self.end_lacking(program, number, stamp, &file)?;
        }
        let import = Numbered {
            number,
            stamp,
            file,
            may_be_lost: false,
        };
        let imports = self.imports.entry(program).or_default();
        // The number of a lost import may have been given out again.
        imports.retain(|it| {
            !it.may_be_lost && stamp.begun_ms - it.stamp.begun_ms <= IMPORT_UNDO_DAYS * DAY_MS
        });
        imports.push(import.clone());
        Ok(import)
    }

    /// A row does what its plan has said.
    pub(super) fn plan_and_write(
        &mut self,
        who: Who,
        row: Entitlement,
        stamp: Stamp,
    ) -> Checked<register::RowChange> {
        let planned = self.plan_row(who, row, stamp)?;
        let effect = self.write_row(who, row, stamp)?;
        self.expect(
            Check::Register,
            ("the plan of a row", who),
            planned,
            Ok(Some(effect)),
        )?;
        Ok(effect.change)
    }

    fn plan_row(&mut self, who: Who, row: Entitlement, stamp: Stamp) -> Checked<Option<RowEffect>> {
        let stamp = Stamp::planned(stamp.dated_ms, stamp.ends_unlisted);
        let query = Query::PlanRows(self.one_row(who, row, stamp));
        let planned = RowEffects::try_from(self.cluster.read_about(who, &query)?);
        Ok(planned.map_err(Failure::unexpected)?.rows[0])
    }

    /// Whether the household of a lapsed row was erased before a rule began to count its members. The model does not know when
    /// the sweep comes, so it asks the ledger, but only about a row that is old enough.
    fn is_household_erased(&mut self, who: Who, stamp: Stamp) -> Checked<bool> {
        let row = self.holder(who).entitlement_at(i64::MAX);
        let is_counted = self.counts_members_of_others(who.0) && row.on(self.today()).members > 1;
        if !(is_counted && self.may_be_erased(who)) {
            return Ok(false);
        }
        self.holder_mut(who);
        let planned = self.plan_row(who, row, stamp)?;
        Ok(planned.is_some_and(|it| it.before == translate::entitlement(Entitlement::NONE)))
    }

    pub(super) fn undo_import(&mut self) -> Checked {
        let program = self.any_program();
        let mut imports = self.imports.get(&program).cloned().unwrap_or_default();
        let Some(last) = imports.pop().filter(|_| self.loss.is_none()) else {
            return Ok(());
        };
        for earlier in &imports {
            if self.is_seventh() && !earlier.may_be_lost && self.chance(0.4) {
                let age_ms = self.now_ms() - earlier.stamp.begun_ms;
                self.undo(program, earlier, age_ms <= IMPORT_UNDO_DAYS * DAY_MS)?;
                self.happen("undos of earlier imports");
            }
        }
        let age_ms = self.now_ms() - last.stamp.begun_ms;
        if self.chance(0.7) {
            self.undo(program, &last, age_ms <= IMPORT_UNDO_DAYS * DAY_MS)?;
        }
        if age_ms > IMPORT_OPEN_DAYS * DAY_MS || last.may_be_lost {
            return Ok(());
        }
        // The model stays as it is, so every later verdict shows that these attempts have changed nothing.
        let today = self.today();
        for (holder, row) in last.file.rows {
            let who = (program, holder);
            // The row of a holder without a ration may have been erased with its mark.
            if self.holder(who).imported_ms == last.stamp.begun_ms && row.last_day() >= today {
                self.holder_mut(who);
                self.write_row(who, row, last.stamp)?;
                self.happen("late rows of imports");
            }
        }
        Ok(())
    }

    pub(super) fn undo(&mut self, program: usize, last: &Numbered, is_in_time: bool) -> Checked {
        let begun = self.try_advance(program, last.number, Step::Undo)?;
        let Ok(import) = Box::<Import>::try_from(begun) else {
            let what = ("an undo is refused, in program", program);
            return self.expect(
                Check::Register,
                what,
                is_in_time,
                (!last.may_be_lost)
                    .then_some(false)
                    .ok_or(Excuse::LostImport),
            );
        };
        self.scan(program, *import, Job::Undo(last.stamp))?;
        self.note(|| format!("undo {:?}", last.stamp));
        let (begun_ms, is_eighth) = (last.stamp.begun_ms, self.is_eighth());
        for holder in 0..HOLDERS {
            let holder = &mut self.model.programs[program].holders[holder];
            let judged = holder.entitlement_at(last.stamp.dated_ms);
            let is_restored = if is_eighth {
                holder.strike_import(begun_ms)
            } else {
                holder.undo_import(begun_ms)
            };
            let has_other_past = holder.entitlement_at(last.stamp.dated_ms) != judged;
            if is_restored {
                self.happen("rows undone");
            } else if has_other_past {
                self.happen("rows undone below later ones");
            }
        }
        Ok(())
    }

    fn end_lacking(&mut self, program: usize, number: u32, stamp: Stamp, file: &File) -> Checked {
        let mut lacking = Vec::new();
        for index in (0..HOLDERS).filter(|it| file.rows.iter().all(|(named, _)| named != it)) {
            if !self.is_household_erased((program, index), stamp)? {
                lacking.push(index);
            }
        }
        let import = self.advance(program, number, Step::EndLacking)?;
        self.scan(program, import, Job::EndLacking(stamp))?;
        let today = self.today();
        let (members_count, remembered) = (
            self.counts_members_of_others(program),
            self.imports_remembered(),
        );
        let file_day = self.model.zone.day(stamp.dated_ms);
        let import = self.is_eighth().then_some(stamp.begun_ms);
        for index in lacking {
            if index == FOREIGNER && stamp.scheme.is_some() {
                self.happen("complete files of one scheme");
                continue;
            }
            let is_listed = self.holder((program, index)).listing != Listing::Unlisted;
            if import.is_some() && !is_listed && stamp.ends_unlisted.is_none() {
                self.happen("unlisted holders beside a complete file");
                continue;
            }
            let holder = &mut self.model.programs[program].holders[index];
            let row = holder.entitlement_at(i64::MAX);
            let matters = |it: Given| it.site.is_some() || (it.members > 1 && members_count);
            // No drawn row changes any more after a year.
            let gives_more =
                row.last_day() >= today || (today..today + 365).map(|day| row.on(day)).any(matters);
            if gives_more && holder.row_dated_ms <= stamp.dated_ms {
                holder.note_import(stamp.begun_ms, remembered);
                holder.row_dated_ms = stamp.dated_ms;
                holder.was_cut |= row.last_day() >= today;
                let ended = RowChange {
                    dated_ms: stamp.dated_ms,
                    entitlement: Entitlement {
                        members: if members_count {
                            1
                        } else {
                            row.seen_from(file_day).members
                        },
                        ..Entitlement::NONE
                    },
                };
                holder.rows.push((ended, import));
                self.happen("holders that a complete file lacks");
                self.note(|| format!("holder {index} of program {program}"));
            }
        }
        Ok(())
    }

    /// Walks the ring as a gateway does. Some pages are sent twice, and some are followed by a split and a merge, or by a holder's return.
    fn scan(&mut self, program: usize, mut import: Import, job: Job) -> Checked {
        while let State::Ending(cursor) | State::Undoing(cursor) = import.state {
            let scan = Scan {
                program: program_id(program),
                from: cursor.position,
                job,
            };
            let page = self.scan_page(scan)?;
            if self.chance(0.3) {
                let again = self.scan_page(scan)?.holders();
                self.expect(
                    Check::Register,
                    "a repeated page",
                    again,
                    Ok(page.holders()),
                )?;
            }
            if self.chance(0.02) {
                self.split()?;
                self.merge()?;
            }
            if self.chance(0.5) {
                let who = (program, self.random.random_range(0..HOLDERS));
                self.holder_mut(who);
                self.cluster.copy(who, usize::MAX)?;
            }
            let step = Step::Scanned {
                from: import.state,
                next: cursor.after(page.next, self.cluster.previous_key(0).is_some()),
                rows: page.holders(),
                superseded: page.superseded,
            };
            import = self.advance(program, import.number, step)?;
        }
        Ok(())
    }

    fn scan_page(&mut self, scan: Scan) -> Checked<Scanned> {
        let shard = self.cluster.owner(scan.from);
        let outcome = self.cluster.apply(shard, CommandBody::ScanRegister(scan))?;
        outcome.try_into().map_err(Failure::unexpected)
    }

    fn write_row(&mut self, who: Who, row: Entitlement, stamp: Stamp) -> Checked<RowEffect> {
        let command = CommandBody::ImportRows(self.one_row(who, row, stamp));
        let written: RowEffects = self.cluster.decide(who, command)?;
        written.rows[0].ok_or_else(|| Failure::unexpected(&written))
    }

    fn one_row(&self, (program, holder): Who, row: Entitlement, stamp: Stamp) -> ImportRows {
        let row = Row {
            citizen: self.cluster.key(holder),
            line: holder as u64 + 2,
            statement: self.statement(holder, row),
        };
        ImportRows {
            program: program_id(program),
            stamp,
            rows: vec![row],
        }
    }

    pub(super) fn statement(&self, holder: usize, row: Entitlement) -> RowUpdate {
        RowUpdate::new(translate::entitlement(row), 0)
            .about(scheme_of(holder), self.cluster.view.cluster_version)
    }

    pub(super) fn is_seventh(&self) -> bool {
        self.cluster.view.cluster_version >= ClusterVersion::SEVENTH
    }

    pub(super) fn is_eighth(&self) -> bool {
        self.cluster.view.cluster_version >= ClusterVersion::EIGHTH
    }

    pub(super) fn imports_remembered(&self) -> usize {
        if self.is_seventh() {
            IMPORTS_REMEMBERED
        } else {
            1
        }
    }

    fn advance(&mut self, program: usize, number: u32, step: Step) -> Checked<Import> {
        let import = Box::<Import>::try_from(self.try_advance(program, number, step)?);
        import.map(|it| *it).map_err(Failure::unexpected)
    }

    fn try_advance(&mut self, program: usize, number: u32, step: Step) -> Checked<Outcome> {
        let command = AdvanceImport {
            program: program_id(program),
            operator: "registrar".to_owned(),
            history: self.cluster.view.history(),
            number,
            step,
        };
        let keeper = self.cluster.owner(POSITION);
        self.cluster
            .apply(keeper, CommandBody::AdvanceImport(command))
    }
}

pub(super) fn scheme_of(holder: usize) -> SchemeTag {
    SchemeTag::of(if holder == FOREIGNER {
        "PASSPORT"
    } else {
        "CARD"
    })
}
