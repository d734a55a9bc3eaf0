//! One page of a walk over a register: counts its rows, ends those that a complete file lacks, or undoes an import.
//!
//! Rows under the previous pepper are changed too, because their holders bring them along when they return.

use quorate_proto::{
    ids::{ClassId, RingPosition},
    limits::UNDO_SLIPS_LISTED_MAX,
    outcome::Outcome,
    register::{
        Entitlement,
        import::Stamp,
        scan::{ClassCount, FlaggedSlip, Job, Scan, Scanned},
        update::RowUpdate,
    },
    ring::RingRange,
    sale::SaleKind,
};

use super::{
    Register,
    edit::{Edit, row_of},
    mark::{self, Fate, LACKING},
};
use crate::{
    codec,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        errors::{Undecided, check_owner},
        facts::ShardMeta,
        holder::{
            earlier::{
                Noted,
                sources::{self, Stated},
            },
            outside, pepper,
            record::CitizenRecord,
        },
        rows::{self, Row},
        step::Step,
    },
    limits,
    state::StateReader,
};

/// What a job has found in a record.
enum Found {
    Nothing,
    /// The values before the job. Those of the record are the ones after it.
    Row(Entitlement),
    /// The same, for a row that an earlier attempt has changed.
    DoneBefore(Entitlement),
    /// The job has changed only the date or the mark, or has taken a repeat out of the history.
    Date,
    /// The row has no mark that it could be restored by, but the import's values have left its history.
    Past,
    /// A correction keeps the row from being restored.
    Superseded,
    /// A later import does, and the mark notes that. Or a correction does, and the history has changed.
    Covered,
}

/// Does the job.
pub(crate) fn change(step: &mut Step<'_, '_>, scan: &Scan) -> Result<Outcome, Undecided> {
    let known = step.required_program(&scan.program)?;
    let register = Register::at(&step.facts, &known, step.now_ms)?;
    let (page, mut scanned) = register.page(&*step.overlay, scan)?;
    for (key, value) in page {
        let record = codec::decode_unchecked(&value);
        let mut record = record.map_err(|fault| rows::damaged(&key, fault))?;
        let found = register.visit(&mut record, scan.job);
        register.tally(&mut scanned, &key, &record, &found);
        if scan.job != Job::Count
            && matches!(
                found,
                Found::Row(_) | Found::Date | Found::Past | Found::Covered
            )
        {
            rows::store(step.overlay, key, &record);
        }
    }
    Ok(Outcome::Scanned(scanned))
}

/// Counts what the job has yet to do.
pub(crate) fn count(
    state: &dyn StateReader,
    register: &Register<'_>,
    scan: &Scan,
) -> Result<Scanned, Undecided> {
    let (page, mut scanned) = register.page(state, scan)?;
    for (key, value) in page {
        let record = codec::decode_for_query(&value);
        let mut record = record.map_err(|fault| rows::damaged(&key, fault))?;
        let found = register.visit(&mut record, scan.job);
        if let (
            Job::Undo(stamp),
            Found::Row(_) | Found::DoneBefore(_) | Found::Past | Found::Superseded | Found::Covered,
        ) = (scan.job, &found)
            && scanned.slips.len() < UNDO_SLIPS_LISTED_MAX
        {
            scanned
                .slips
                .extend(flagged_slips(state, &key, &record, stamp)?);
        }
        let found = match found {
            Found::DoneBefore(_) => Found::Nothing,
            found => found,
        };
        register.tally(&mut scanned, &key, &record, &found);
    }
    Ok(scanned)
}

impl Register<'_> {
    /// The program's records in the page, and a result that only says where the next page begins.
    fn page(&self, state: &dyn StateReader, scan: &Scan) -> Result<(Vec<Row>, Scanned), Undecided> {
        check_owner(self.facts, scan.from)?;
        let last = self.facts.range.map_or(scan.from, RingRange::last);
        let range = RingRange::new(scan.from, last).expect("the shard owns the position");
        let (first, end) = keys::data_range(range);
        let (mut page, is_full) = rows::page(state, &first, &end, limits::SCANNED_ROWS_MAX)?;
        let after = |position: RingPosition| position.get().checked_add(1).map(RingPosition);
        let cut_at = page.last().filter(|_| is_full);
        let next = match cut_at.and_then(|(key, _)| keys::position_of(key)) {
            None => after(last),
            // One holder fills the page. Their records come before their other rows, so it has those.
            Some(position) if position == scan.from => after(position),
            Some(position) => Some(position),
        };
        let oldest = self.facts.peppers.map(|it| it.oldest_epoch());
        page.retain(|(key, _)| {
            StateKind::of(key) == Some(StateKind::Citizen)
                && (next.is_none() || keys::position_of(key) < next)
                && keys::epoch_of_citizen_key(key) >= oldest
                && keys::program_of_citizen_key(key) == Some(scan.program)
        });
        let scanned = Scanned {
            next,
            ..Scanned::default()
        };
        Ok((page, scanned))
    }

    fn visit(&self, record: &mut CitizenRecord, job: Job) -> Found {
        let row = row_of(record);
        match job {
            Job::Count if row.dated_ms.is_some() || row.is_held() => Found::Row(row.entitlement),
            Job::Count => Found::Nothing,
            Job::EndLacking(stamp) => self.end(record, stamp),
            Job::Undo(stamp) => self.undo(record, stamp),
        }
    }

    fn undo(&self, record: &mut CitizenRecord, stamp: Stamp) -> Found {
        let by_mark = |record: &mut CitizenRecord| undo_by_mark(record, stamp, self.facts);
        if !self.facts.strikes_undone_imports() {
            return by_mark(record);
        }
        match sources::strike(record, stamp.begun_ms, self.now_ms, by_mark) {
            (Stated::Change, Found::Nothing | Found::Date) => Found::Past,
            (Stated::Repeat, Found::Nothing) => Found::Date,
            (Stated::Change | Stated::Repeat, Found::Superseded) => Found::Covered,
            (_, found) => found,
        }
    }

    fn end(&self, record: &mut CitizenRecord, stamp: Stamp) -> Found {
        let prior = mark::prior(record, stamp);
        match mark::own(record, stamp) {
            Some(own) if own.line == LACKING && own.fate.is_none() => {
                Found::DoneBefore(prior.values)
            }
            None if self.is_endable(record, stamp) => {
                // The size of the household stays for a help desk that gives the class back, unless it would give a ration.
                let omitted = if self.counts_members_of_others {
                    0
                } else {
                    RowUpdate::MEMBERS
                };
                let none = RowUpdate::new(Entitlement::default(), omitted);
                let noted = Noted::of(self.facts, Some(stamp.begun_ms));
                Edit::File(none, stamp.dated_ms).apply(record, self.now_ms, &self.zone, noted);
                mark::set(
                    record,
                    stamp,
                    LACKING,
                    prior,
                    self.facts.remembers_several_imports(),
                );
                Found::Row(prior.values)
            }
            _ => Found::Nothing,
        }
    }

    /// Whether the holder waits for a first permit, or is between two.
    fn is_still_to_begin(&self, row: &Entitlement) -> bool {
        let awaits_next = row.next.is_some_and(|next| {
            let other = ClassId::other();
            next.from > self.today && next.class != other && row.class_on(self.today) == other
        });
        row.from > Some(self.today) || awaits_next
    }

    fn tally(&self, scanned: &mut Scanned, key: &[u8], record: &CitizenRecord, found: &Found) {
        let frozen = pepper::frozen_epoch(self.facts);
        let before = match found {
            Found::Row(before) | Found::DoneBefore(before) => Some(before),
            _ => None,
        };
        if frozen.is_some() && keys::epoch_of_citizen_key(key) == frozen {
            scanned.frozen += u64::from(record.row.is_some());
            scanned.frozen_found += u64::from(before.is_some());
            return;
        }
        scanned.copied += u64::from(frozen.is_some() && record.copied_serial.is_some());
        scanned.superseded += u64::from(matches!(found, Found::Superseded | Found::Covered));
        if let Some(before) = before {
            let row = row_of(record);
            scanned.count(ClassCount {
                class: before.class_on(self.today),
                becomes: row.entitlement.class_on(self.today),
                holders: 1,
                members: before.members_on(self.today).into(),
                held: row.is_held().into(),
                not_begun: self.is_still_to_begin(before).into(),
                scheme: record.scheme,
            });
        }
    }
}

fn undo_by_mark(record: &mut CitizenRecord, stamp: Stamp, facts: &ShardMeta) -> Found {
    let written = row_of(record).entitlement;
    let is_due = mark::own(record, stamp).is_some_and(|it| it.fate.is_none());
    if is_due {
        mark::undo(record, stamp, facts);
    }
    let changed = mark::own(record, stamp).filter(|it| it.has_changed());
    match (changed.and_then(|it| it.fate), is_due) {
        (Some(Fate::Undone), true) => Found::Row(written),
        (Some(Fate::Undone), false) => Found::DoneBefore(written),
        (Some(Fate::Superseded), _) => Found::Superseded,
        (Some(Fate::Covered), _) => Found::Covered,
        (None, true) => Found::Date,
        (None, false) => Found::Nothing,
    }
}

/// The flagged slips of a holder that the row of this import may have judged.
fn flagged_slips(
    state: &dyn StateReader,
    key: &[u8],
    record: &CitizenRecord,
    stamp: Stamp,
) -> Result<Vec<FlaggedSlip>, CoreError> {
    let in_rows = outside::recorded_since(state, key, record, stamp.begun_ms)?;
    let flagged = in_rows.iter().chain(&record.sales).filter(|it| {
        let is_flagged = it
            .flags
            .as_ref()
            .is_some_and(|flags| flags.excess.over_by > 0 || it.irregularity.is_some());
        let is_judged = it.recorded_at_ms >= stamp.begun_ms && it.sold_at_ms >= stamp.dated_ms;
        it.kind == SaleKind::Paper && is_flagged && is_judged && it.void().is_none()
    });
    let slips = flagged.map(|it| FlaggedSlip {
        site: it.site.code,
        request_id: it.request_id,
        sold_at_ms: it.sold_at_ms,
    });
    Ok(slips.collect())
}
