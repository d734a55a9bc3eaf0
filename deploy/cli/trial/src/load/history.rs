//! Writes the calls of a load and their answers to a file for `quorate-check`.
//!
//! A person is an index into the population, never an ID. Times are counted from the start of the load.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, BufWriter},
    ops::Range,
    path::Path,
    time::Duration,
};

use parking_lot::Mutex;
use quorate_driver::micros;
use quorate_workload::{
    Caller, Holders,
    history::{History, Record},
};

/// Kept in memory before it is written: all of a short load. The cluster may be on this machine, where writing would
/// delay its syncs.
const BUFFER_BYTES: usize = 256 << 20;

/// A history file. Write errors are kept and returned at the end.
pub(super) struct HistoryFile {
    started: Duration,
    /// The ledger's time at the start, Unix milliseconds.
    pub(super) started_ms: i64,
    /// Without records, which go to the file at once.
    history: History,
    state: Mutex<State>,
}

struct State {
    file: BufWriter<File>,
    failure: Option<io::Error>,
    /// Persons with a call.
    persons: BTreeSet<u64>,
}

impl HistoryFile {
    /// Starts a file with the first line of an empty history.
    pub(super) fn create(
        path: &Path,
        history: History,
        started: Duration,
        started_ms: i64,
    ) -> io::Result<Self> {
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, File::create(path)?);
        history.write(&mut file)?;
        let state = Mutex::new(State {
            file,
            failure: None,
            persons: BTreeSet::new(),
        });
        Ok(Self {
            started,
            started_ms,
            history,
            state,
        })
    }

    /// Adds a call that was made at a site between two monotonic times.
    pub(super) fn add(
        &self,
        site: usize,
        time: Range<Duration>,
        record: impl FnOnce(Caller) -> Record,
    ) {
        let record = record(Caller {
            site: site as u64,
            start_us: micros(time.start.saturating_sub(self.started)),
            end_us: micros(time.end.saturating_sub(self.started)),
        });
        let mut state = self.state.lock();
        state.persons.insert(record.holder);
        if state.failure.is_none() {
            state.failure = record.write(&mut state.file).err();
        }
    }

    /// Every person with a call.
    pub(super) fn persons(&self) -> BTreeSet<u64> {
        self.state.lock().persons.clone()
    }

    /// Writes the facts about the persons, of whom the cluster knew some before the load.
    pub(super) fn finish(
        mut self,
        holders: &Holders,
        known_before: &BTreeSet<u64>,
    ) -> io::Result<()> {
        let mut state = self.state.into_inner();
        if let Some(failure) = state.failure {
            return Err(failure);
        }
        holders.describe(state.persons, &mut self.history);
        for person in known_before {
            self.history.add_known_before(*person);
        }
        self.history.write_facts(&mut state.file)?;
        state.file.into_inner()?.sync_all()
    }
}
