//! The rows of a numbered import: what they would do, and writing them.
//!
//! Invariant: rows are ordered by the date of their file, the start of their import and their line. An attempt that arrives late
//! changes nothing.

use quorate_proto::{
    ids::ShardId,
    outcome::Outcome,
    register::{
        RowChange,
        import::{ImportRows, Row, RowEffects, Stamp},
        update::RowEffect,
    },
};

use super::{
    Register,
    edit::{Edit, kept, row_of, stated},
    listing, mark,
};
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{
        errors::Undecided,
        holder::{earlier::Noted, pepper, record::CitizenRecord},
        rows,
        step::Step,
    },
    state::StateReader,
};

/// Writes the rows of those holders whose records this shard can change now.
pub(crate) fn write(step: &mut Step<'_, '_>, command: &ImportRows) -> Result<Outcome, Undecided> {
    let program = &command.program;
    let known = step.required_program(program)?;
    let register = Register::at(&step.facts, &known, step.now_ms)?;
    let (overlay, shard) = (&mut *step.overlay, step.shard);
    let effects = each_row(command, |row| {
        pepper::check_person(overlay, shard, register.facts, &row.citizen, program)?;
        let key = keys::citizen(&row.citizen, program);
        let mut record = rows::load_record(overlay, &key)?;
        let (effect, is_written) = register.import(&mut record, command.stamp, row);
        if is_written {
            rows::store(overlay, key, &record);
        }
        Ok(effect)
    });
    effects.map(Outcome::RowEffects)
}

/// What [`write`] would do, if each row were the only one.
pub(crate) fn plan(
    state: &dyn StateReader,
    shard: ShardId,
    register: &Register<'_>,
    query: &ImportRows,
) -> Result<RowEffects, Undecided> {
    each_row(query, |row| {
        pepper::check_person(state, shard, register.facts, &row.citizen, &query.program)?;
        let key = keys::citizen(&row.citizen, &query.program);
        let stored = state.get(&key).map_err(CoreError::from)?;
        let record = stored.as_deref().map(codec::decode_for_query).transpose();
        let record = record.map_err(|fault| rows::damaged(&key, fault))?;
        Ok(register
            .import(&mut record.unwrap_or_default(), query.stamp, row)
            .0)
    })
}

/// The refusal of a row is that of the command only if the row is alone.
fn each_row(
    command: &ImportRows,
    mut decide: impl FnMut(&Row) -> Result<RowEffect, Undecided>,
) -> Result<RowEffects, Undecided> {
    let effects = command.rows.iter().map(|row| match decide(row) {
        Err(Undecided::Refused(_)) if command.rows.len() > 1 => Ok(None),
        decided => decided.map(Some),
    });
    Ok(RowEffects {
        rows: effects.collect::<Result<_, _>>()?,
    })
}

impl Register<'_> {
    /// Whether a complete file of this import would end the holder, unless it has named them.
    pub(super) fn is_endable(&self, record: &CitizenRecord, stamp: Stamp) -> bool {
        let is_foreign = stamp
            .scheme
            .zip(record.scheme)
            .is_some_and(|(listed, own)| listed != own);
        let is_spared = self.facts.spares_unlisted_holders()
            && stamp.ends_unlisted.is_none()
            && !listing::is_listed(record, &self.zone);
        !is_foreign
            && !is_spared
            && self.gives_more(&row_of(record).entitlement)
            && !mark::is_up_to_date(record, stamp)
    }

    /// Applies one row to a record. Also returns whether the record has changed.
    fn import(&self, record: &mut CitizenRecord, stamp: Stamp, row: &Row) -> (RowEffect, bool) {
        let (stored, prior) = (row_of(record), mark::prior(record, stamp));
        let stated = stated(
            &row.statement,
            &stored.entitlement,
            stamp.dated_ms,
            &self.zone,
        );
        let is_same = stated == stored.entitlement;
        let mut effect = RowEffect {
            change: kept(is_same),
            before: stored.entitlement,
            stated: (!is_same).then_some(stated),
            was_endable: self.is_endable(record, stamp),
            is_repeated: false,
        };
        let edit = Edit::File(row.statement, stamp.dated_ms);
        match mark::own(record, stamp) {
            Some(own) if own.fate.is_some() || !mark::is_newest(record, stamp) => {
                return (effect, false);
            }
            Some(own) if own.line > row.line => {
                (effect.change, effect.stated) = (RowChange::Unchanged, None);
                return (effect, false);
            }
            Some(own) if own.line == row.line => {
                effect.change = match prior.dated_ms {
                    None => RowChange::Added,
                    Some(_) if own.has_changed() => RowChange::Replaced,
                    Some(_) => RowChange::Unchanged,
                };
                (effect.before, effect.stated) = (prior.values, Some(stored.entitlement));
                effect.is_repeated = true;
                return (effect, false);
            }
            Some(_) => {}
            None if stored.dated_ms > Some(stamp.dated_ms) => {
                // The row stays, but may turn out to have cut this one short.
                let before = (record.was_cut, record.scheme);
                edit.apply(record, self.now_ms, &self.zone, Noted::of(self.facts, None));
                return (effect, (record.was_cut, record.scheme) != before);
            }
            None if mark::is_up_to_date(record, stamp) => return (effect, false),
            None => {}
        }
        let noted = Noted::of(self.facts, Some(stamp.begun_ms));
        listing::note(record, &edit, self.facts, &self.zone);
        effect.change = edit.apply(record, self.now_ms, &self.zone, noted);
        mark::set(
            record,
            stamp,
            row.line,
            prior,
            self.facts.remembers_several_imports(),
        );
        (effect, true)
    }
}
