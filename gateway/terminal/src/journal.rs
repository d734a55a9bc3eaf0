//! The journal: slips on disk.
//!
//! State owned: the file, and the slips that its records describe. Invariants: [`Journal::add_slip`] returns once the
//! slip is synced; after a failed write the file is truncated to its previous length, and if that fails too, every
//! later write is refused. Outcomes need no sync of their own: a slip whose outcome was lost is uploaded again and
//! answered as a duplicate. Only a final outcome settles a slip; with any other it waits and is uploaded again. One record
//! lets all settled slips wait again, and it precedes the new history, so no crash leaves a part of them out.

mod corrections;
mod shared;

use std::{io, mem, time::Duration};

use prost::Message as _;
use quorate_client::{Order, SaleLine, SignedSlip, TerminalIdentity};
use quorate_link::SealingKey;
use quorate_proto::{
    ids::{HistoryId, ProgramId, RequestId},
    v1::{ProgramSummary, SlipOutcome, SlipRejection, UploadSlipsResponse, Verdict, VoidResponse},
};

use crate::{
    clock::{KnownClock, Reading},
    file::JournalFile,
    frame::{frame, scan},
    limits::{
        COMPACT_ABOVE_BYTES, EXPIRY_DELAY_MS, PROGRAMS_KEPT, RECORD_BYTES_MAX, ROUND_TRIP_NOTED,
    },
    memory::Memory,
    own_sale::OwnSale,
    programs::KnownProgram,
    record::{FORMAT_OPEN_SALES, Record, Settled},
    resend::Resend,
    rules::KnownRules,
    settlement::Settlement,
    slips::Slips,
    stored_void::StoredVoid,
    undo::{Undo, UndoError, UndoState},
    visit::Visit,
};
pub use shared::SharedJournal;

/// Why the journal could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The file cannot be read.
    #[error("the journal cannot be read: {0}")]
    Read(io::Error),
    /// It was not written; the file is as it was before.
    #[error("the slip could not be stored: {0}")]
    Write(io::Error),
    /// An earlier write failed and could not be undone, or another program has not given the file back.
    #[error(
        "the journal's disk has failed, or another program has taken it: restart this program, if necessary with another disk"
    )]
    Broken,
}

/// What a journal held besides readable records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// Bytes of an incomplete record at the end: a write that was interrupted by a loss of power and never
    /// acknowledged. They were removed.
    pub torn_bytes: usize,
    /// Bytes of damaged records. They are left in place.
    pub damaged_bytes: usize,
    /// Complete records of an unknown kind.
    pub unknown_records: usize,
}

/// A terminal's slips, and the file that makes them durable.
pub struct Journal {
    file: Box<dyn JournalFile>,
    slips: Slips,
    /// Length of the file, bytes.
    length: u64,
    /// The file is compacted when it is longer than this, bytes.
    compact_above: u64,
    broken: bool,
    /// How often all slips had to be sent again since the journal was opened.
    generation: u64,
}

impl Journal {
    /// Reads the journal and removes an incomplete record at its end.
    ///
    /// # Errors
    /// It cannot be read or truncated, or has a later format.
    pub fn open(file: Box<dyn JournalFile>) -> Result<(Self, Recovery), JournalError> {
        let mut journal = Self {
            file,
            slips: Slips::default(),
            length: 0,
            compact_above: COMPACT_ABOVE_BYTES,
            broken: false,
            generation: 0,
        };
        let recovery = journal.load()?;
        Ok((journal, recovery))
    }

    fn load(&mut self) -> Result<Recovery, JournalError> {
        let bytes = self.file.read().map_err(JournalError::Read)?;
        let scan = scan(&bytes);
        let mut recovery = Recovery {
            torn_bytes: bytes.len() - scan.end,
            damaged_bytes: scan.damaged_bytes,
            unknown_records: 0,
        };
        let mut slips = Slips::default();
        for body in scan.bodies {
            match Record::from_body(&bytes[body]) {
                Some(record) => slips.apply(record),
                None => recovery.unknown_records += 1,
            }
        }
        if let Some(format) = slips.format().filter(|it| *it > FORMAT_OPEN_SALES) {
            let why = format!("it has format {format}, which needs a later release");
            let error = io::Error::new(io::ErrorKind::InvalidData, why);
            return Err(JournalError::Read(error));
        }
        if recovery.torn_bytes > 0 {
            self.file
                .truncate(scan.end as u64)
                .map_err(JournalError::Read)?;
        }
        slips.keep_stopwatch(&self.slips);
        (self.slips, self.length) = (slips, scan.end as u64);
        Ok(recovery)
    }

    /// Its slips.
    #[must_use]
    pub const fn slips(&self) -> &Slips {
        &self.slips
    }

    /// Stores a slip durably. A slip that is stored already is not written again. Its ID is sealed, so the caller must have
    /// applied the stored rule.
    pub(crate) fn add_slip(&mut self, slip: SignedSlip) -> Result<(), JournalError> {
        if self.slips.find(slip.request_id()).is_some() {
            return Ok(());
        }
        self.write(Record::Slip(slip), true)
    }

    /// Stores a slip that was uploaded without this journal, with its final answer, in case the cluster loses it. Durable with
    /// the next [`Journal::sync`].
    ///
    /// # Errors
    /// See [`JournalError`].
    pub fn add_settled(
        &mut self,
        slip: SignedSlip,
        answer: UploadSlipsResponse,
        at_ms: i64,
    ) -> Result<(), JournalError> {
        let sale = slip.request_id();
        if self.slips.find(sale).is_none() {
            self.write(Record::Slip(slip), false)?;
        }
        if !self.slips.waits(sale) {
            return Ok(());
        }
        self.settle(sale, answer, at_ms)
    }

    /// Replaces a slip that waits by the same sale with another time.
    ///
    /// # Errors
    /// See [`JournalError`]: the slip is as it was.
    pub fn replace_slip(&mut self, slip: SignedSlip) -> Result<(), JournalError> {
        if self.slips.find(slip.request_id()).is_none() {
            let error = io::Error::other("the journal has no slip with this request id");
            return Err(JournalError::Write(error));
        }
        self.write(Record::Slip(slip), true)
    }

    /// Stores the answer to a slip: it settles the slip, or says why it waits. Durable with the next
    /// [`Journal::sync`], or the next slip.
    ///
    /// # Errors
    /// See [`JournalError`]: the slip will be uploaded once more, which changes nothing.
    pub fn settle(
        &mut self,
        request_id: RequestId,
        answer: UploadSlipsResponse,
        at_ms: i64,
    ) -> Result<(), JournalError> {
        if answer.is_final() {
            let settled = Settled { answer, at_ms };
            return self.write(Record::Settled(request_id, settled), false);
        }
        if answer.outcome() != SlipOutcome::Rejected {
            self.slips.failed(request_id, answer.detail);
            return Ok(());
        }
        let is_resent = self.slips.resend(request_id) == Some(Resend::Waiting);
        if is_resent && answer.rejection() == SlipRejection::TooOld {
            return self.write(Record::Resend(request_id, Resend::TooOld), false);
        }
        let known = self.slips.find(request_id);
        let known = known.and_then(|entry| entry.refused.as_ref());
        // Written once, however often the slip is uploaded.
        if known.is_some_and(|known| known.answer.rejection == answer.rejection) {
            self.slips.answered(request_id);
            return Ok(());
        }
        let refused = Settled { answer, at_ms };
        self.write(Record::Refused(request_id, refused), false)
    }

    /// Stores durably that the slip of `sale` is to be undone, by a void with the id `request_id`. A slip that is undone
    /// already stays as it is.
    ///
    /// # Errors
    /// See [`UndoError`]: the slip is as it was.
    pub fn undo(&mut self, sale: RequestId, request_id: RequestId) -> Result<(), UndoError> {
        self.slips.find(sale).ok_or(UndoError::NoSlip)?;
        if request_id == sale {
            return Err(UndoError::SameRequestId);
        }
        if self.slips.undo_state(sale) == Some(UndoState::Undone) {
            return Ok(());
        }
        let answer = None;
        Ok(self.write(Record::Undo(sale, Undo { request_id, answer }), true)?)
    }

    /// Stores the answer to the void `request_id` of a slip's `sale`. Durable with the next [`Journal::sync`].
    ///
    /// # Errors
    /// See [`JournalError`]: a void that waits will be sent once more, which changes nothing.
    pub fn note_void(
        &mut self,
        sale: RequestId,
        request_id: RequestId,
        answer: VoidResponse,
    ) -> Result<(), JournalError> {
        let answer = Some(answer);
        self.write(Record::Undo(sale, Undo { request_id, answer }), false)
    }

    /// Notes what remains of a sale that was settled, or with no `lines` of one that was undone, without this journal. It is then no
    /// longer open, and counts rightly in the next outage. A sale that the journal does not remember changes nothing.
    pub fn note_handed_over(&mut self, sale: RequestId, lines: &[SaleLine]) {
        self.note_closed(sale, lines, false);
    }

    /// Stores a settlement, or the slip that [takes its place](Settlement::needs_slip). What waits is durable at once, and an answer
    /// with the next [`Journal::sync`]. Returns whether a slip was written.
    pub(crate) fn keep_settlement(
        &mut self,
        settlement: Settlement,
        by: &TerminalIdentity,
    ) -> Result<bool, JournalError> {
        let (sale, lines) = (settlement.sale, settlement.lines());
        let own = self.slips.own_sale(sale).cloned();
        let own = own.filter(|own| self.slips.find(sale).is_none() && settlement.needs_slip(own));
        let sequence = self.slips.next_sequence();
        let Some((slip, own)) = own.and_then(|it| Some((settlement.slip(&it, sequence, by)?, it)))
        else {
            let is_settled = settlement.answer.as_ref().is_some_and(|it| it.settled);
            let waits = settlement.answer.is_none();
            self.write(Record::Settlement(settlement), waits)?;
            self.note_closed(sale, &lines, !is_settled);
            return Ok(false);
        };
        self.add_slip(slip)?;
        if self.slips.settlement(sale).is_some() {
            self.forget_sale(sale)?;
            self.keep_sale(sale, own)?;
        }
        self.note_closed(sale, &lines, false);
        Ok(true)
    }

    /// The settlement stands even if this fails.
    fn note_closed(&mut self, sale: RequestId, lines: &[SaleLine], keeps_id: bool) {
        if let Err(error) = self.close(sale, lines, keeps_id) {
            tracing::warn!(%error, "this sale may still be listed as open, and count as it was granted");
        }
    }

    /// Ends an open sale, and lowers its visit.
    fn close(
        &mut self,
        sale: RequestId,
        lines: &[SaleLine],
        keeps_id: bool,
    ) -> Result<(), JournalError> {
        if let Some(own) = self.slips.own_sale(sale).cloned() {
            let own = OwnSale {
                lines: SaleLine::to_messages(lines),
                is_open: false,
                sealed: own.sealed.filter(|_| keeps_id),
                ..own
            };
            self.keep_sale(sale, own)?;
        }
        let lowered = self.slips.visit(sale).map(|visit| visit.lowered_to(lines));
        lowered.map_or(Ok(()), |visit| self.keep_visit(sale, visit))
    }

    /// Durable with the next slip, or the next [`Journal::sync`].
    pub(crate) fn keep_sale(&mut self, id: RequestId, sale: OwnSale) -> Result<(), JournalError> {
        self.write(Record::OwnSale(id, sale), false)
    }

    /// The same for a visit.
    pub(crate) fn keep_visit(&mut self, id: RequestId, visit: Visit) -> Result<(), JournalError> {
        // With its kind and its id.
        if visit.encoded_len() + 17 > RECORD_BYTES_MAX {
            return Err(JournalError::Write(io::Error::other(
                "the answer is too large for the journal",
            )));
        }
        self.write(Record::Visit(id, visit), false)
    }

    /// Remembers a verdict about an order for the next outage, once. `is_sold`: the ledger has recorded the order, so this is no
    /// denial and no check. A check needs a new `request_id`. [`PointOfSale`](crate::PointOfSale) does this for its own sales.
    pub fn note_verdict(
        &mut self,
        request_id: RequestId,
        order: &Order,
        verdict: &Verdict,
        is_sold: bool,
        by: &TerminalIdentity,
    ) {
        let tag = by.key.holder_tag(&order.sale.citizen);
        if self
            .slips
            .visit(request_id)
            .is_some_and(|it| it.is_on_paper || it.tag.len() != tag.len() || it.tag == tag)
        {
            return;
        }
        let (program, citizen) = (order.sale.program, &order.sale.citizen);
        let changed =
            Memory::of(&self.slips, program, citizen, None, by).changed_elsewhere(verdict);
        let kept = changed
            .into_iter()
            .try_for_each(|(id, visit)| self.keep_visit(id, visit));
        let sold = is_sold.then(|| order.granted_by(verdict));
        let memory = Memory::of(&self.slips, program, citizen, None, by);
        let answered = memory.answered(request_id, verdict, &sold.unwrap_or_default());
        let kept = kept.and(answered.map_or(Ok(()), |visit| self.keep_visit(request_id, visit)));
        if let Err(error) = kept.and_then(|()| self.sync()) {
            tracing::warn!(%error, "in an outage, this visit may not be remembered");
        }
    }

    /// Stores the void of an online sale durably, or what is left of it after its answer.
    pub(crate) fn keep_void(
        &mut self,
        sale: RequestId,
        void: StoredVoid,
    ) -> Result<(), JournalError> {
        self.write(Record::Void(sale, void), true)
    }

    /// Removes a sale with `or_less`, and its settlement.
    pub(crate) fn forget_sale(&mut self, sale: RequestId) -> Result<(), JournalError> {
        self.write(Record::Forgotten(sale), false)
    }

    /// Stores the summary of a program and the keys of cards for the next outage, without the names in other languages.
    pub(crate) fn keep_summary(
        &mut self,
        id: ProgramId,
        mut summary: ProgramSummary,
        card_keys: Vec<[u8; 32]>,
    ) -> Result<(), JournalError> {
        summary.languages.clear();
        if summary.encoded_len().max(card_keys.as_flattened().len()) >= RECORD_BYTES_MAX {
            return Err(JournalError::Write(io::Error::other(
                "the program is too large for the journal",
            )));
        }
        if !card_keys.is_empty() && self.slips.card_keys() != card_keys {
            self.write(Record::CardKeys(card_keys), true)?;
        }
        if self.slips.summary(id) == Some(&summary) {
            return Ok(());
        }
        self.write(Record::Summary(id, summary), true)
    }

    /// Lets the settled slips, settlements and voids wait again, durably, as if the cluster's history had changed.
    ///
    /// # Errors
    /// See [`JournalError`]: they are as they were.
    pub fn resend_all(&mut self) -> Result<(), JournalError> {
        self.write(Record::ResendAll, true)?;
        self.generation += 1;
        Ok(())
    }

    /// Stores the cluster's history, and returns whether it is another one. Then the settled slips wait again. So do those that
    /// were settled under no known history.
    pub(crate) fn note_history(&mut self, history: HistoryId) -> Result<bool, JournalError> {
        if self.slips.history() == Some(history) {
            return Ok(false);
        }
        if self.slips.has_anything_to_resend() {
            self.resend_all()?;
        }
        self.write(Record::History(history), false)?;
        Ok(true)
    }

    /// An answer to what was sent in an earlier generation may be among those that the cluster has lost.
    pub(crate) const fn generation(&self) -> u64 {
        self.generation
    }

    /// Removes the settled slips that are too old at this time of the ledger, once one of them has been for a while.
    pub(crate) fn expire(&mut self, now_ms: i64) -> Result<(), JournalError> {
        let (slips, overdue_ms) = (&self.slips, now_ms.saturating_sub(EXPIRY_DELAY_MS));
        let is_overdue =
            |entry| slips.is_expired(entry, overdue_ms) && slips.is_expired(entry, now_ms);
        if !slips.entries().iter().any(is_overdue) && !slips.orders().has_expired(overdue_ms) {
            return Ok(());
        }
        self.compact(Some(now_ms))
    }

    /// Notes why slips could not be uploaded.
    pub fn failed(&mut self, request_ids: impl IntoIterator<Item = RequestId>, why: &str) {
        for request_id in request_ids {
            self.slips.failed(request_id, why.to_owned());
        }
    }

    /// Notes that no gateway can be reached, or that one answered, also for the next program that opens the journal.
    pub fn note_outage(&mut self, at_ms: Option<i64>) {
        if self.slips.outage_ms() != at_ms {
            self.note(Record::Outage(at_ms), "whether a gateway answers");
        }
    }

    /// Writes a record that no sale depends on, so a failure is only logged.
    fn note(&mut self, record: Record, what: &str) {
        if let Err(error) = self.write(record, false) {
            tracing::warn!(%error, "cannot store {what}");
        }
    }

    /// Notes that the device with this public key is revoked, or that a gateway has accepted the device.
    pub(crate) fn note_revoked(&mut self, key: Option<[u8; 32]>) {
        if self.slips.revoked_key() != key {
            self.note_ban(Record::Revoked(key));
        }
    }

    pub(crate) fn note_suspended(&mut self, is_suspended: bool) {
        if self.slips.is_suspended() != is_suspended {
            self.note_ban(Record::Suspended(is_suspended));
        }
    }

    /// It holds while the journal is open, even if it cannot be stored.
    fn note_ban(&mut self, record: Record) {
        if let Err(error) = self.write(record.clone(), true) {
            tracing::warn!(%error, "cannot store whether this terminal may sell");
            self.slips.apply(record);
        }
    }

    /// Notes how slow the line is, so that the next program allows enough time for its handshake.
    pub(crate) fn note_round_trip(&mut self, measured: Option<Duration>) {
        let is_new = |time: &Duration| time.abs_diff(self.slips.round_trip()) >= ROUND_TRIP_NOTED;
        if let Some(time) = measured.filter(is_new) {
            self.note(Record::RoundTrip(time), "how slow the line is");
        }
    }

    /// Notes how wrong this machine's clock is, for the next outage.
    pub fn note_clock(&mut self, clock: KnownClock) {
        let known = self.slips.clock();
        if known.is_none_or(|known| known.is_outdated(clock)) {
            self.note(Record::Clock(clock), "how wrong this machine's clock is");
        }
    }

    /// Counts the time from an answer that has just arrived.
    pub(crate) const fn start_stopwatch(&mut self, decided_at_ms: i64, reading: Reading) {
        self.slips.start_stopwatch(decided_at_ms, reading);
    }

    /// Notes how much time has certainly passed since the last answer, whatever this machine's clock shows.
    pub(crate) fn read_stopwatch(&mut self, reading: Reading) {
        self.slips.read_stopwatch(reading);
    }

    /// Stores the gateways' key for the next outage.
    ///
    /// # Errors
    /// See [`JournalError`].
    pub fn keep_key(&mut self, key: SealingKey) -> Result<(), JournalError> {
        if self.slips.key() == Some(&key) {
            return Ok(());
        }
        self.write(Record::Key(key), true)
    }

    /// Stores the programs for the next outage. A cluster without programs changes nothing.
    pub(crate) fn keep_programs(
        &mut self,
        mut programs: Vec<KnownProgram>,
    ) -> Result<(), JournalError> {
        programs.truncate(PROGRAMS_KEPT);
        if programs.is_empty() || self.slips.programs() == programs {
            return Ok(());
        }
        self.write(Record::Programs(programs), true)
    }

    /// Stores the rules of a program for the next outage.
    pub(crate) fn keep_rules(
        &mut self,
        program: ProgramId,
        rules: KnownRules,
    ) -> Result<(), JournalError> {
        self.write(Record::Rules(program, rules), false)?;
        // A terminal that never writes a slip compacts its journal here.
        self.sync()
    }

    /// Makes outcomes durable, and compacts the journal if it is long.
    ///
    /// # Errors
    /// See [`JournalError`].
    pub fn sync(&mut self) -> Result<(), JournalError> {
        if self.broken {
            return Err(JournalError::Broken);
        }
        if self.length > self.compact_above {
            return self.compact(None);
        }
        self.file.sync().map_err(JournalError::Write)
    }

    fn compact(&mut self, now_ms: Option<i64>) -> Result<(), JournalError> {
        if self.broken {
            return Err(JournalError::Broken);
        }
        let records = self.slips.compacted(now_ms);
        let bytes = frames(&records);
        if let Err(error) = self.file.replace(&bytes) {
            // Only opening the file again shows which of the two versions it holds.
            self.broken = true;
            return Err(JournalError::Write(error));
        }
        self.length = bytes.len() as u64;
        // Slips that wait stay, so the file may still be long.
        self.compact_above = COMPACT_ABOVE_BYTES.max(2 * self.length);
        let before = mem::take(&mut self.slips);
        records
            .into_iter()
            .for_each(|record| self.slips.apply(record));
        self.slips.keep_stopwatch(&before);
        let given_up = before.waiting().saturating_sub(self.slips.waiting());
        if given_up > 0 {
            tracing::warn!(
                given_up,
                "old slips were removed before they could be sent again; the cluster may lack them"
            );
        }
        Ok(())
    }

    fn write(&mut self, record: Record, durably: bool) -> Result<(), JournalError> {
        if self.broken {
            return Err(JournalError::Broken);
        }
        let is_earlier = self.slips.format() < Some(record.format());
        let format = is_earlier.then_some(Record::Format(record.format()));
        let records: Vec<_> = format.into_iter().chain([record]).collect();
        let bytes = frames(&records);
        let appended = self.file.append(&bytes);
        let written = appended.and_then(|()| if durably { self.file.sync() } else { Ok(()) });
        if let Err(error) = written {
            // The caller sees an error, so the record must not be in the file.
            self.broken = self.file.truncate(self.length).is_err();
            return Err(JournalError::Write(error));
        }
        self.length += bytes.len() as u64;
        for record in records {
            self.slips.apply(record);
        }
        Ok(())
    }
}

fn frames(records: &[Record]) -> Vec<u8> {
    let frames = records.iter().map(|record| frame(&record.to_body()));
    frames.collect::<Vec<_>>().concat()
}
