//! What the register says of one holder: their row, whether they are on hold, and which of their cards are blocked.

use quorate_proto::ids::RequestId;

use super::{history::Row, past::Changing};

/// One holder's part of the register, with its past.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Register {
    /// Whatever has written the row and is not undone, oldest first.
    statements: Vec<Statement>,
    /// What follows from them. `None`: the row of the holder's enrolment.
    row: Changing<Option<Row>>,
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

/// The row of a file or of a correction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Statement {
    row: Row,
    /// Only a numbered import has an id, and can be undone.
    import: Option<RequestId>,
    /// Orders it among the others, Unix milliseconds.
    dated_ms: i64,
    /// About when a correction took effect. `None`: it is a file, which holds from its date.
    corrected_ms: Option<i64>,
}

impl Statement {
    fn apply_to(&self, row: &mut Changing<Option<Row>>) {
        let values = Some(self.row.clone());
        match self.corrected_ms {
            Some(at_ms) => row.set_around(values, at_ms),
            None => row.set_from(values, self.dated_ms),
        }
    }
}

impl Register {
    pub(super) const fn now(&self) -> Status<'_> {
        Status {
            row: self.row.now.as_ref(),
            is_held: self.is_held.now,
        }
    }

    /// Every status that the holder may have had at an instant; at least one.
    pub(super) fn at(&self, at_ms: i64) -> impl Iterator<Item = Status<'_>> {
        let rows = self.row.at(at_ms).into_iter().map(Option::as_ref);
        rows.flat_map(move |row| {
            let holds = self.is_held.at(at_ms).into_iter();
            holds.map(move |&is_held| Status { row, is_held })
        })
    }

    /// Takes the row of a file, unless the stored one has a later date.
    pub(super) fn import(&mut self, import: Option<RequestId>, row: &Row, dated_ms: i64) {
        if self.dated_ms() <= Some(dated_ms) {
            self.state(Statement {
                row: row.clone(),
                import,
                dated_ms,
                corrected_ms: None,
            });
        }
    }

    /// The values of the import count as never having held, even if something else has written the row since.
    pub(super) fn undo(&mut self, import: RequestId) {
        self.statements.retain(|it| it.import != Some(import));
        self.row = Changing::default();
        for statement in &self.statements {
            statement.apply_to(&mut self.row);
        }
    }

    /// Takes a correction that arrives at about `at_ms`. One without a time of decision replaces any row.
    pub(super) fn correct(&mut self, row: &Row, decided_ms: Option<i64>, at_ms: i64) {
        if decided_ms.is_none() || self.dated_ms() < decided_ms {
            self.state(Statement {
                row: row.clone(),
                import: None,
                dated_ms: decided_ms.unwrap_or(i64::MAX),
                corrected_ms: decided_ms.or(Some(at_ms)),
            });
        }
    }

    fn dated_ms(&self) -> Option<i64> {
        self.statements.last().map(|it| it.dated_ms)
    }

    fn state(&mut self, statement: Statement) {
        statement.apply_to(&mut self.row);
        self.statements.push(statement);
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
