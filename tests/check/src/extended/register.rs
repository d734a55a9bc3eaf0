//! What the register says of one holder: their row, whether they are on hold, and which of their cards are blocked.

use quorate_proto::ids::RequestId;

use super::{history::Row, past::Changing};

/// One holder's part of the register, with its past.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Register {
    row: DatedRow,
    /// The numbered import that wrote the row last, and the row before it.
    undoable: Option<(RequestId, DatedRow)>,
    is_held: Changing<bool>,
    /// When the last hold or release was decided, Unix milliseconds.
    hold_decided_ms: Option<i64>,
    /// Cards with a lower serial are blocked.
    pub(super) first_serial: Changing<u32>,
}

/// What chooses a holder's limits at an instant.
#[derive(Clone, Copy)]
pub(super) struct Status<'r> {
    /// `None`: the row of the holder's enrolment.
    pub(super) row: Option<&'r Row>,
    pub(super) is_held: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct DatedRow {
    values: Changing<Option<Row>>,
    /// The date of its file or correction, Unix milliseconds.
    dated_ms: Option<i64>,
}

impl Register {
    pub(super) const fn now(&self) -> Status<'_> {
        Status {
            row: self.row.values.now.as_ref(),
            is_held: self.is_held.now,
        }
    }

    /// Every status that the holder may have had at an instant; at least one.
    pub(super) fn at(&self, at_ms: i64) -> impl Iterator<Item = Status<'_>> {
        let rows = self.row.values.at(at_ms).into_iter().map(Option::as_ref);
        rows.flat_map(move |row| {
            let holds = self.is_held.at(at_ms).into_iter();
            holds.map(move |&is_held| Status { row, is_held })
        })
    }

    /// Takes the row of a file, unless the stored one has a later date. Only an import with an id can be undone.
    pub(super) fn import(&mut self, id: Option<RequestId>, row: &Row, dated_ms: i64) {
        if self.row.dated_ms <= Some(dated_ms) {
            self.undoable = id.map(|id| (id, self.row.clone()));
            self.row.dated_ms = Some(dated_ms);
            self.row.values.set_from(Some(row.clone()), dated_ms);
        }
    }

    /// Restores the row, unless something else has written it since. The values of the import then count as never having held.
    pub(super) fn undo(&mut self, import: RequestId) {
        if let Some((_, before)) = self.undoable.take_if(|(id, _)| *id == import) {
            self.row = before;
        }
    }

    /// Takes a correction that arrives at about `at_ms`. One without a time of decision replaces any row.
    pub(super) fn correct(&mut self, row: &Row, decided_ms: Option<i64>, at_ms: i64) {
        if decided_ms.is_none() || self.row.dated_ms < decided_ms {
            self.undoable = None;
            self.row.dated_ms = decided_ms.or(Some(i64::MAX));
            self.row
                .values
                .set_around(Some(row.clone()), decided_ms.unwrap_or(at_ms));
        }
    }

    /// Takes a hold or a release. Unlike a correction, it counts from its arrival at about `at_ms`.
    pub(super) fn hold(&mut self, is_held: bool, decided_ms: i64, at_ms: i64) {
        if self.hold_decided_ms < Some(decided_ms) {
            self.hold_decided_ms = Some(decided_ms);
            self.is_held.set_around(is_held, at_ms);
        }
    }

    pub(super) fn block(&mut self, below_serial: u32, at_ms: i64) {
        let serial = self.first_serial.now.max(below_serial);
        self.first_serial.set_around(serial, at_ms);
    }
}
