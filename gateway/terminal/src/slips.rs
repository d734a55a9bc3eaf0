//! The slips of a journal, as all its records together describe them. Pure.
//!
//! State owned: the slips in the order in which they were written, which of them are undone, the last sequence, and what is
//! kept for an outage: the gateways' key, programs and rules. Invariants: a slip is listed once, however often it was written, as it
//! was written last; its first outcome stays; a slip that is undone stays so.

use std::collections::{BTreeMap, HashMap};

use quorate_client::{SaleRequest, SignedSlip};
use quorate_link::SealingKey;
use quorate_proto::ids::{ProgramId, RequestId};

use crate::{
    clock::KnownClock,
    frame::scan,
    limits::SETTLED_KEPT,
    programs::KnownProgram,
    record::{Record, Settled},
    rules::{self, KnownRules, Review},
    undo::{Undo, UndoState},
};

/// See the module's documentation.
#[derive(Debug, Default)]
pub struct Slips {
    entries: Vec<Entry>,
    by_request: HashMap<RequestId, usize>,
    key: Option<SealingKey>,
    last_sequence: u64,
    waiting: usize,
    outage_ms: Option<i64>,
    clock: Option<KnownClock>,
    /// By the request id of the sale.
    undos: HashMap<RequestId, Undo>,
    programs: Vec<KnownProgram>,
    rules: BTreeMap<ProgramId, KnownRules>,
}

/// One slip.
#[derive(Clone, Debug)]
pub struct Entry {
    /// As it was written.
    pub slip: SignedSlip,
    /// Its final outcome; `None`: it waits.
    pub settled: Option<Settled>,
    /// The last rejection of a slip that waits: it will be uploaded again.
    pub refused: Option<Settled>,
    /// Why the last upload brought no answer. Not durable.
    pub last_error: Option<String>,
}

impl Slips {
    /// The slips in the bytes of a journal, for a program that only looks while another may have it open.
    #[must_use]
    pub fn from_journal(bytes: &[u8]) -> Self {
        let mut slips = Self::default();
        let bodies = scan(bytes).bodies.into_iter();
        let records = bodies.filter_map(|body| Record::from_body(&bytes[body]));
        records.for_each(|record| slips.apply(record));
        slips
    }

    /// Every slip, the oldest first.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The number of slips that [wait](Self::waits).
    #[must_use]
    pub const fn waiting(&self) -> usize {
        self.waiting
    }

    /// Whether the slip of this sale waits: for its final outcome, or to be undone.
    #[must_use]
    pub fn waits(&self, request_id: RequestId) -> bool {
        match self.undos.get(&request_id) {
            Some(undo) => undo.answer.is_none(),
            None => self.find(request_id).is_some_and(|it| it.settled.is_none()),
        }
    }

    /// The slips that must be uploaded, the oldest first.
    pub fn open(&self) -> impl Iterator<Item = &SignedSlip> {
        let open = self.entries.iter();
        let open = open.filter(|it| it.settled.is_none() && self.waits(it.slip.request_id()));
        open.map(|entry| &entry.slip)
    }

    /// The slip of this sale.
    #[must_use]
    pub fn find(&self, request_id: RequestId) -> Option<&Entry> {
        self.entries.get(*self.by_request.get(&request_id)?)
    }

    /// The decision to undo the slip of this sale.
    #[must_use]
    pub fn undo(&self, request_id: RequestId) -> Option<&Undo> {
        self.undos.get(&request_id)
    }

    /// How far it has come; `None`: the slip is not to be undone.
    #[must_use]
    pub fn undo_state(&self, request_id: RequestId) -> Option<UndoState> {
        Some(self.undo(request_id)?.state(self.find(request_id)?))
    }

    /// The programs when a gateway last answered, the default first.
    #[must_use]
    pub fn programs(&self) -> &[KnownProgram] {
        &self.programs
    }

    /// Applies the stored rule to a sale that is made when this machine's clock shows `now_ms`.
    #[must_use]
    pub fn review(&self, sale: &SaleRequest, now_ms: i64) -> Review {
        let ahead_ms = self.clock.map_or(0, |clock| clock.ahead_at(now_ms));
        let at_ms = now_ms.saturating_sub(ahead_ms);
        let period = self.rules(sale.program).and_then(|it| it.period_at(at_ms));
        rules::review(sale, period, at_ms)
    }

    /// The gateways' newest key.
    #[must_use]
    pub const fn key(&self) -> Option<&SealingKey> {
        self.key.as_ref()
    }

    /// When a sale or an upload last found no gateway, Unix milliseconds; `None`: a gateway answered since.
    #[must_use]
    pub const fn outage_ms(&self) -> Option<i64> {
        self.outage_ms
    }

    /// How wrong this machine's clock is; `None`: no gateway has answered yet.
    #[must_use]
    pub const fn clock(&self) -> Option<KnownClock> {
        self.clock
    }

    /// The sequence of the next slip.
    #[must_use]
    pub const fn next_sequence(&self) -> u64 {
        self.last_sequence + 1
    }

    pub(crate) fn rules(&self, program: ProgramId) -> Option<&KnownRules> {
        self.rules.get(&program)
    }

    /// The undone slips whose void can be sent now, the oldest first.
    pub(crate) fn due_voids(&self) -> Vec<(Entry, Undo)> {
        let due = self.entries.iter().filter_map(|entry| {
            let undo = self.undo(entry.slip.request_id())?;
            let is_due = undo.answer.is_none() && entry.may_be_voided();
            is_due.then(|| (entry.clone(), undo.clone()))
        });
        due.collect()
    }

    pub(crate) fn apply(&mut self, record: Record) {
        let sale = match &record {
            Record::Slip(slip) => Some(slip.request_id()),
            Record::Settled(sale, _) | Record::Undo(sale, _) => Some(*sale),
            _ => None,
        };
        let waiting = |slips: &Self| usize::from(sale.is_some_and(|sale| slips.waits(sale)));
        self.waiting -= waiting(self);
        self.change(record);
        self.waiting += waiting(self);
    }

    fn change(&mut self, record: Record) {
        match record {
            Record::Slip(slip) => {
                self.last_sequence = self.last_sequence.max(slip.message().sequence);
                if let Some(entry) = self.find_mut(slip.request_id()) {
                    // Its time was corrected.
                    if entry.settled.is_none() {
                        (entry.slip, entry.refused) = (slip, None);
                    }
                    return;
                }
                self.by_request
                    .insert(slip.request_id(), self.entries.len());
                self.entries.push(Entry {
                    slip,
                    settled: None,
                    refused: None,
                    last_error: None,
                });
            }
            Record::Settled(request_id, settled) => {
                let entry = self.find_mut(request_id);
                if let Some(entry) = entry.filter(|entry| entry.settled.is_none()) {
                    entry.settled = Some(settled);
                    (entry.refused, entry.last_error) = (None, None);
                }
            }
            Record::Refused(request_id, refused) => {
                let entry = self.find_mut(request_id);
                if let Some(entry) = entry.filter(|entry| entry.settled.is_none()) {
                    (entry.refused, entry.last_error) = (Some(refused), None);
                }
            }
            Record::Key(key) => self.key = Some(key),
            Record::Sequence(last) => self.last_sequence = self.last_sequence.max(last),
            Record::Outage(at_ms) => self.outage_ms = at_ms,
            Record::Clock(clock) => self.clock = Some(clock),
            Record::Undo(sale, undo) => {
                if self.find(sale).is_some() && self.undo_state(sale) != Some(UndoState::Undone) {
                    self.undos.insert(sale, undo);
                }
            }
            Record::Programs(programs) => self.programs = programs,
            Record::Rules(program, rules) => {
                self.rules.insert(program, rules);
            }
        }
    }

    pub(crate) fn failed(&mut self, request_id: RequestId, why: String) {
        if let Some(entry) = self.find_mut(request_id) {
            entry.last_error = Some(why);
        }
    }

    /// The gateways answered as before.
    pub(crate) fn answered(&mut self, request_id: RequestId) {
        if let Some(entry) = self.find_mut(request_id) {
            entry.last_error = None;
        }
    }

    fn find_mut(&mut self, request_id: RequestId) -> Option<&mut Entry> {
        self.entries.get_mut(*self.by_request.get(&request_id)?)
    }

    /// The records of a compacted journal: everything that waits, and the newest outcomes.
    pub(crate) fn compacted(&self) -> Vec<Record> {
        let settled = self.entries.len() - self.waiting;
        let mut dropped = settled.saturating_sub(SETTLED_KEPT);
        let mut records = vec![Record::Sequence(self.last_sequence)];
        records.extend(self.key.clone().map(Record::Key));
        records.extend(self.outage_ms.map(|at_ms| Record::Outage(Some(at_ms))));
        records.extend(self.clock.map(Record::Clock));
        if !self.programs.is_empty() {
            records.push(Record::Programs(self.programs.clone()));
        }
        let rules = self.rules.clone().into_iter();
        records.extend(rules.map(|(program, rules)| Record::Rules(program, rules)));
        for entry in &self.entries {
            let request_id = entry.slip.request_id();
            if !self.waits(request_id) && dropped > 0 {
                dropped -= 1;
                continue;
            }
            records.push(Record::Slip(entry.slip.clone()));
            let settled = entry.settled.clone();
            records.extend(settled.map(|settled| Record::Settled(request_id, settled)));
            let refused = entry.refused.clone();
            records.extend(refused.map(|refused| Record::Refused(request_id, refused)));
            let undo = self.undo(request_id).cloned();
            records.extend(undo.map(|undo| Record::Undo(request_id, undo)));
        }
        records
    }
}
