//! What the register says of one holder: their row, whether they are on hold, and which of their cards are blocked.

use quorate_proto::ids::RequestId;

use super::past::Changing;
use crate::history::Row;

/// One holder's part of the register, with its past.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Register {
    /// Whatever has written the row and is not undone, oldest first.
    updates: Vec<RowUpdate>,
    /// What follows from them. `None`: the row of the holder's enrolment.
    row: Changing<Option<Row>>,
    is_held: Changing<bool>,
    /// When the last hold or release was decided, Unix milliseconds.
    hold_decided_ms: Option<i64>,
    /// Cards with a lower serial are blocked.
    pub(crate) first_serial: Changing<u32>,
}

/// What chooses a holder's limits at an instant.
#[derive(Clone, Copy)]
pub(crate) struct Status<'r> {
    /// `None`: the row of the holder's enrolment.
    pub(crate) row: Option<&'r Row>,
    pub(crate) is_held: bool,
}

/// The row of a file or of a correction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RowUpdate {
    row: Row,
    /// The id of a file, which can be undone. `None`: it is a correction, whose time of effect is only estimated.
    import: Option<RequestId>,
    /// Orders it among the others, Unix milliseconds.
    dated_ms: i64,
}

impl RowUpdate {
    fn apply_to(&self, row: &mut Changing<Option<Row>>) {
        let values = Some(self.row.clone());
        match self.import {
            Some(_) => row.set_from(values, self.dated_ms),
            None => row.set_around(values, self.dated_ms),
        }
    }
}

impl Register {
    pub(crate) const fn now(&self) -> Status<'_> {
        Status {
            row: self.row.now.as_ref(),
            is_held: self.is_held.now,
        }
    }

    /// Every status that the holder may have had at an instant; at least one.
    pub(crate) fn at(&self, at_ms: i64) -> impl Iterator<Item = Status<'_>> {
        let rows = self.row.at(at_ms).into_iter().map(Option::as_ref);
        rows.flat_map(move |row| {
            let holds = self.is_held.at(at_ms).into_iter();
            holds.map(move |&is_held| Status { row, is_held })
        })
    }

    /// Takes the row of a file, unless the stored one has a later date.
    pub(crate) fn import(&mut self, import: RequestId, row: &Row, dated_ms: i64) {
        if self.dated_ms() <= Some(dated_ms) {
            self.push(RowUpdate {
                row: row.clone(),
                import: Some(import),
                dated_ms,
            });
        }
    }

    /// The values of the import count as never having held, even if something else has written the row since.
    pub(crate) fn undo(&mut self, import: RequestId) {
        self.updates.retain(|it| it.import != Some(import));
        self.row = Changing::default();
        for update in &self.updates {
            update.apply_to(&mut self.row);
        }
    }

    /// Takes a correction, unless the stored row has its date or a later one.
    pub(crate) fn correct(&mut self, row: &Row, decided_ms: i64) {
        if self.dated_ms() < Some(decided_ms) {
            self.push(RowUpdate {
                row: row.clone(),
                import: None,
                dated_ms: decided_ms,
            });
        }
    }

    fn dated_ms(&self) -> Option<i64> {
        self.updates.last().map(|it| it.dated_ms)
    }

    fn push(&mut self, update: RowUpdate) {
        update.apply_to(&mut self.row);
        self.updates.push(update);
    }

    /// Takes a hold or a release. Unlike a correction, it counts from its arrival at about `at_ms`.
    pub(crate) fn hold(&mut self, is_held: bool, decided_ms: i64, at_ms: i64) {
        if self.hold_decided_ms < Some(decided_ms) {
            self.hold_decided_ms = Some(decided_ms);
            self.is_held.set_around(is_held, at_ms);
        }
    }

    pub(crate) fn block(&mut self, below_serial: u32, at_ms: i64) {
        let serial = self.first_serial.now.max(below_serial);
        self.first_serial.set_around(serial, at_ms);
    }
}
