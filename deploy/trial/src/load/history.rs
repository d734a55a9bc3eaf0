//! Writes the calls of a load and their answers to a file for `quorate-check`.
//!
//! A person is an index into the population, never an ID. Times are counted from the start of the load.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, BufWriter},
    path::Path,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use quorate_check::{
    history::{Call, Record, Reply, Writer},
    rules::Rules,
};

use super::tally::micros;

/// Kept in memory before it is written: all of a short load. The cluster may be on this machine, where writing would
/// delay its syncs.
const BUFFER_BYTES: usize = 256 << 20;

/// A history file. Write errors are kept and returned at the end.
pub(super) struct HistoryFile {
    started: Duration,
    state: Mutex<State>,
}

struct State {
    writer: Writer<BufWriter<File>>,
    failure: Option<io::Error>,
    /// Persons with a call.
    persons: BTreeSet<u64>,
}

/// Who makes a call, and about whom.
#[derive(Clone, Copy)]
pub(super) struct Caller {
    /// Calls of one client do not overlap.
    pub(super) client: u64,
    pub(super) person: u64,
}

impl HistoryFile {
    /// Starts a file. `limit`: units that the rule in force allows.
    pub(super) fn create(path: &Path, limit: u32, started: Duration) -> io::Result<Self> {
        let file = BufWriter::with_capacity(BUFFER_BYTES, File::create(path)?);
        let state = State {
            writer: Writer::new(file, &Rules::limit(limit))?,
            failure: None,
            persons: BTreeSet::new(),
        };
        Ok(Self {
            started,
            state: Mutex::new(state),
        })
    }

    /// Adds a call that took place between two monotonic times.
    pub(super) fn add(
        &self,
        caller: Caller,
        start: Duration,
        end: Duration,
        call: Call,
        reply: Reply,
    ) {
        let record = Record {
            // The first of four billion calls is long over when its number is used again.
            client: caller.client as u32,
            start_us: micros(start.saturating_sub(self.started)),
            end_us: micros(end.saturating_sub(self.started)),
            citizen: caller.person,
            call,
            reply,
        };
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.persons.insert(caller.person);
        if state.failure.is_none() {
            state.failure = state.writer.record(&record).err();
        }
    }

    /// Every person with a call.
    pub(super) fn persons(&self) -> BTreeSet<u64> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.persons.clone()
    }

    /// Writes the rest.
    pub(super) fn finish(self) -> io::Result<()> {
        let state = self.state.into_inner();
        let state = state.unwrap_or_else(PoisonError::into_inner);
        match state.failure {
            Some(failure) => Err(failure),
            None => state.writer.finish()?.get_ref().sync_all(),
        }
    }
}
