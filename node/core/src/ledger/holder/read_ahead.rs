//! Reads the citizens' records of a batch together, before its commands ask for them one by one.
//!
//! Invariant: every read has the same result as without it. An error is kept until a command asks for that row.

use std::{cell::RefCell, collections::BTreeMap};

use quorate_proto::command::{Batch, CommandBody};

use crate::{
    keys,
    state::{ReadError, RowRead, StateReader, VisitRow},
};

/// A state of which some rows have been read already.
pub(crate) struct ReadAhead<'s> {
    state: &'s dyn StateReader,
    /// A row leaves at its first use, which saves a copy. Later commands usually find it among the writes of the batch.
    rows: RefCell<BTreeMap<Vec<u8>, RowRead>>,
}

impl<'s> ReadAhead<'s> {
    pub(crate) fn new(state: &'s dyn StateReader, batch: &Batch) -> Self {
        let mut rows = BTreeMap::new();
        if batch.commands.len() > 1 {
            let commands = batch.commands.iter();
            let mut keys: Vec<_> = commands.filter_map(|it| record_key(&it.body)).collect();
            keys.sort_unstable();
            keys.dedup();
            let values = state.get_many(&keys.iter().map(Vec::as_slice).collect::<Vec<_>>());
            rows = keys.into_iter().zip(values).collect();
        }
        Self {
            state,
            rows: RefCell::new(rows),
        }
    }
}

impl StateReader for ReadAhead<'_> {
    fn get(&self, key: &[u8]) -> RowRead {
        let read = self.rows.borrow_mut().remove(key);
        read.unwrap_or_else(|| self.state.get(key))
    }

    fn scan(&self, first: &[u8], end: &[u8], visit: VisitRow<'_>) -> Result<(), ReadError> {
        self.state.scan(first, end, visit)
    }
}

/// The record that a terminal's command is about. Other commands are rare, and read for themselves.
fn record_key(body: &CommandBody) -> Option<Vec<u8>> {
    let (citizen, program) = match body {
        CommandBody::RecordSale(it) => (&it.sale.citizen, &it.sale.program),
        CommandBody::RecordSlip(it) | CommandBody::RecordLateSlip(it) => {
            (&it.sale.citizen, &it.sale.program)
        }
        CommandBody::VoidSale(it) => (&it.citizen, &it.program),
        CommandBody::SettleSale(it) => (&it.citizen, &it.program),
        _ => return None,
    };
    Some(keys::citizen(citizen, program))
}
