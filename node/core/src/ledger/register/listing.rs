//! Whether a file has ever listed a holder. A complete file says nothing about those whom only a portal or an operator has added.

use jiff::{Timestamp, tz::TimeZone};

use super::{
    edit::{Edit, row_of},
    mark,
};
use crate::ledger::{facts::ShardMeta, holder::record::CitizenRecord};

/// Whether a file has listed the holder.
pub(super) fn is_listed(record: &CitizenRecord, zone: &TimeZone) -> bool {
    // An older row shows it only by its traces: a file is dated to the start of a day, and a correction to its instant.
    record.is_listed.unwrap_or_else(|| {
        let date = |at_ms| Timestamp::from_millisecond(at_ms).map(|it| zone.to_datetime(it).date());
        let starts_a_day = |at_ms: i64| date(at_ms.saturating_sub(1)).ok() != date(at_ms).ok();
        row_of(record).dated_ms.is_some_and(starts_a_day)
            || mark::all(record).any(|it| !it.is_undone())
    })
}

/// Notes who states the row. Call it before the edit, which replaces the row's date.
pub(super) fn note(record: &mut CitizenRecord, edit: &Edit, facts: &ShardMeta, zone: &TimeZone) {
    if !facts.spares_unlisted_holders() {
        return;
    }
    match *edit {
        // An older file leaves no mark, so an undo could not take its listing back.
        Edit::File(_, dated_ms) if row_of(record).dated_ms <= Some(dated_ms) => {
            record.is_listed = Some(true);
        }
        Edit::Correction(..) => record.is_listed = Some(is_listed(record, zone)),
        Edit::File(..) | Edit::Block(_) | Edit::Hold(_) => {}
    }
}
