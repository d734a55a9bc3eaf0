//! What one command does to the row in a record. Plans and writes both use it, so they cannot differ.

use jiff::{Timestamp, tz::TimeZone};
use quorate_proto::register::{Entitlement, Hold, RegisterRow, RowChange, update::RowUpdate};

use crate::ledger::holder::{
    earlier::{self, Noted},
    record::CitizenRecord,
};

#[derive(Clone, Copy)]
pub(super) enum Edit {
    /// With the date of the file, Unix milliseconds.
    File(RowUpdate, i64),
    /// With the time at which it was decided. `None`: it is later than any row so far, whatever that was dated.
    Correction(RowUpdate, Option<i64>),
    /// Of the cards below this serial.
    Block(u32),
    Hold(Hold),
}

/// The default if the record has none.
pub(super) fn row_of(record: &CitizenRecord) -> RegisterRow {
    record.row.as_deref().copied().unwrap_or_default()
}

/// The values after a statement of this date, Unix milliseconds.
pub(super) fn stated(
    statement: &RowUpdate,
    stored: &Entitlement,
    dated_ms: i64,
    zone: &TimeZone,
) -> Entitlement {
    let dated = Timestamp::from_millisecond(dated_ms).unwrap_or(Timestamp::MAX);
    statement.applied_to(stored, zone.to_datetime(dated).date())
}

impl Edit {
    /// Applies the edit to the record's row.
    pub(super) fn apply(
        self,
        record: &mut CitizenRecord,
        now_ms: i64,
        zone: &TimeZone,
        noted: Noted,
    ) -> RowChange {
        let before = row_of(record);
        let mut row = before;
        let (change, is_cut) = match self {
            Self::File(statement, dated_ms) => {
                let values = stated(&statement, &before.entitlement, dated_ms, zone);
                // The two files may arrive in either order.
                let longest = values.last_day().max(before.entitlement.last_day());
                let change = replace(&mut row, values, dated_ms);
                (change, row.entitlement.last_day() < longest)
            }
            Self::Correction(statement, decided_ms) => {
                let after_ms = row.dated_ms.map_or(i64::MIN, |it| it.saturating_add(1));
                let dated_ms = decided_ms.unwrap_or(now_ms.max(after_ms));
                let values = stated(&statement, &before.entitlement, dated_ms, zone);
                if dated_ms < after_ms {
                    return kept(values == before.entitlement);
                }
                (replace(&mut row, values, dated_ms), true)
            }
            Self::Block(below_serial) if below_serial <= row.card_serial => {
                return RowChange::Unchanged;
            }
            Self::Block(below_serial) => {
                row.card_serial = below_serial;
                (RowChange::Replaced, false)
            }
            Self::Hold(hold) if row.hold.is_some_and(|it| it.ordered_ms >= hold.ordered_ms) => {
                return kept(hold.is_held == row.is_held());
            }
            Self::Hold(hold) => {
                row.hold = Some(hold);
                (RowChange::Replaced, false)
            }
        };
        if noted != Noted::Nothing {
            earlier::note_row(record, &before, &row, now_ms, noted);
            if is_cut || change == RowChange::Added {
                record.was_cut = Some(is_cut);
            }
        }
        if let Self::File(statement, _) | Self::Correction(statement, _) = self {
            record.scheme = statement.scheme.or(record.scheme);
        }
        record.row = Some(Box::new(row));
        change
    }
}

/// The answer to an edit that is older than what is stored.
pub(super) const fn kept(says_the_same: bool) -> RowChange {
    if says_the_same {
        RowChange::Unchanged
    } else {
        RowChange::Outdated
    }
}

fn replace(row: &mut RegisterRow, entitlement: Entitlement, dated_ms: i64) -> RowChange {
    let change = match row.dated_ms {
        None => RowChange::Added,
        Some(_) if row.entitlement == entitlement => RowChange::Unchanged,
        Some(stored_ms) if stored_ms > dated_ms => return RowChange::Outdated,
        Some(_) => RowChange::Replaced,
    };
    row.entitlement = entitlement;
    row.dated_ms = row.dated_ms.max(Some(dated_ms));
    change
}
