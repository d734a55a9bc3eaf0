//! Uploading slips until each is answered, voiding those that the clerk has undone, and sending the settlements that wait.
//!
//! Invariants: slips are uploaded as they were written; any order and any number of repetitions record each of them
//! once; a slip that is not decided, or is rejected for a reason that may pass, blocks no other and is uploaded again.

use std::{collections::BTreeSet, time::Duration};

use quorate_client::{ReadError, SignedSlip, WriteError};
use quorate_link::Env;
use quorate_proto::{
    ids::RequestId,
    status::ErrorReason,
    v1::{UploadSlipsResponse, VoidResponse},
};

use crate::{
    history,
    journal::{Journal, JournalError, SharedJournal},
    limits,
    online::Online,
    settlement::Settlement,
    slips::Entry,
    undo::Undo,
};

/// The result of uploading slips.
#[derive(Debug, Default)]
pub struct HandInReport {
    /// In the order in which they arrived. Answers to slips that were settled before are not among them.
    pub answers: Vec<UploadSlipsResponse>,
    /// The sales whose slip or void had to be sent again, because the cluster may have lost it.
    /// [`Slips::resend`](crate::Slips::resend) says what became of each.
    pub resent: BTreeSet<RequestId>,
    /// Slips that are still waiting: to be recorded, to be undone, or to be sent again. Settlements and voids that wait count too.
    pub waiting: usize,
    /// Why some slips or voids were not answered.
    pub stopped_by: Option<ReadError>,
    /// Why an outcome could not be stored; the slip will be uploaded again.
    pub not_stored: Option<JournalError>,
    /// The sales of which a settlement, or the void of an online sale, had to be sent: for the first time, or because the cluster may
    /// have lost it. [`Slips::problems`](crate::Slips::problems) has those that the ledger has refused.
    pub corrections: BTreeSet<RequestId>,
}

/// Uploads every waiting slip once, and then voids those that were undone. Calls `answered` for each answer to a slip.
/// [`Slips::undo_state`](crate::Slips::undo_state) has the outcomes of the voids, and
/// [`Slips::settlement`](crate::Slips::settlement) those of the settlements. Both go before the customer's later slips. A slip
/// that is [held](crate::Slips::is_held) stays.
///
/// Call it regularly, also while nothing waits: it notices if the cluster may have lost slips, settlements or voids, and sends them again.
pub async fn hand_in<O: Online>(
    online: &O,
    journal: &SharedJournal,
    env: &Env,
    answered: impl FnMut() + Send,
) -> HandInReport {
    let round_trip = online
        .round_trip()
        .unwrap_or_else(|| journal.lock().slips().round_trip());
    let round = Round {
        online,
        journal,
        env,
        only: None,
        patience: limits::HAND_IN_PATIENCE + limits::ROUND_TRIPS_OF_A_SALE * round_trip,
    };
    round.run(answered).await
}

/// One attempt at the waiting slips.
pub(crate) struct Round<'a, O> {
    pub(crate) online: &'a O,
    pub(crate) journal: &'a SharedJournal,
    pub(crate) env: &'a Env,
    /// What waits of these sales, and of no other.
    pub(crate) only: Option<&'a [RequestId]>,
    /// For each answer.
    pub(crate) patience: Duration,
}

impl<O: Online> Round<'_, O> {
    pub(crate) async fn run(&self, mut answered: impl FnMut() + Send) -> HandInReport {
        let mut report = HandInReport::default();
        let mut has_voided = false;
        if self.watch_history(&mut report).await {
            has_voided = self.send(&mut report, &mut answered).await;
            // A session that was refused meanwhile is the first sign of a restore.
            if history::note(self.online, self.journal) && report.stopped_by.is_none() {
                has_voided |= self.send(&mut report, &mut answered).await;
            }
        }
        let mut journal = self.journal.lock();
        journal.note_round_trip(self.online.round_trip());
        if let Some(key) = self.online.sealing_key() {
            report.note_stored(journal.keep_key(key));
        }
        if has_voided || !report.answers.is_empty() || !report.resent.is_empty() {
            report.note_stored(journal.sync());
        }
        report.waiting = journal.slips().all_waiting();
        report
    }

    /// Learns the history before anything is settled under it. False if no gateway answers.
    async fn watch_history(&self, report: &mut HandInReport) -> bool {
        let (online, journal) = (self.online, self.journal);
        let Err(error) = history::watch_history(online, journal, self.env, self.patience).await
        else {
            return true;
        };
        let mut journal = journal.lock();
        if journal.slips().all_waiting() == 0 {
            tracing::warn!(%error, "cannot tell whether the cluster still has the settled slips");
            return false;
        }
        let open = journal.slips().open().map(SignedSlip::request_id);
        let open: Vec<_> = open.filter(|sale| self.includes(*sale)).collect();
        self.list_waiting(&journal, report);
        journal.failed(open, &error.to_string());
        report.stopped_by = Some(error);
        false
    }

    /// Sends each slip once, and whatever lowers or undoes a sale before the customer's next slip. True if an answer is not durable yet.
    async fn send(&self, report: &mut HandInReport, mut answered: impl FnMut() + Send) -> bool {
        self.list_waiting(&self.journal.lock(), report);
        let due = self.due_slips();
        let (mut now, mut later) = self.journal.lock().slips().in_turn(due);
        let mut is_answered = false;
        loop {
            self.upload(now, report, &mut answered).await;
            if report.stopped_by.is_some() {
                return is_answered;
            }
            is_answered |= self.correct(report).await;
            if later.is_empty() {
                return is_answered;
            }
            // What has failed is tried again after the next slips, which it must not hold up.
            let has_failed = report.stopped_by.take().is_some();
            (now, later) = self.journal.lock().slips().in_turn(later);
            if has_failed || now.is_empty() {
                now.append(&mut later);
            }
        }
    }

    /// Sends the voids of slips, the settlements, and the voids of online sales. True if an answer is not durable yet.
    async fn correct(&self, report: &mut HandInReport) -> bool {
        let mut is_answered = self.void(report).await;
        is_answered |= report.may_go_on() && self.settle(report).await;
        if report.may_go_on() {
            self.void_online_sales(report).await;
        }
        is_answered
    }

    fn list_waiting(&self, journal: &Journal, report: &mut HandInReport) {
        let (slips, is_included) = (journal.slips(), |sale: &RequestId| self.includes(*sale));
        report.resent.extend(slips.resending().filter(is_included));
        report
            .corrections
            .extend(slips.waiting_corrections().filter(is_included));
    }

    fn includes(&self, sale: RequestId) -> bool {
        self.only.is_none_or(|only| only.contains(&sale))
    }

    fn due_slips(&self) -> Vec<SignedSlip> {
        let (journal, now_ms) = (self.journal.lock(), self.env.unix_ms());
        let is_due = |sale| self.includes(sale) && !journal.slips().is_held(sale, now_ms);
        let open = journal.slips().open();
        open.filter(|slip| is_due(slip.request_id()))
            .cloned()
            .collect()
    }

    async fn upload(
        &self,
        mut open: Vec<SignedSlip>,
        report: &mut HandInReport,
        mut answered: impl FnMut() + Send,
    ) {
        // New sales go first: most of the others are duplicates.
        open.sort_by_key(|slip| report.resent.contains(&slip.request_id()));
        let (journal, env) = (self.journal, self.env);
        for batch in open.chunks(limits::HAND_IN_BATCH) {
            let generation = journal.lock().generation();
            let mut unanswered: BTreeSet<_> = batch.iter().map(SignedSlip::request_id).collect();
            let mut receive = |request_id: RequestId, answer: UploadSlipsResponse| {
                if !unanswered.remove(&request_id) {
                    return;
                }
                let mut journal = journal.lock();
                if journal.generation() == generation {
                    let settled = journal.settle(request_id, answer.clone(), env.unix_ms());
                    report.note_stored(settled);
                }
                drop(journal);
                answered();
                if !report.resent.contains(&request_id) {
                    report.answers.push(answer);
                }
            };
            let uploaded = self.online.hand_in(batch, self.patience, &mut receive);
            let uploaded = uploaded.await;
            let mut journal = journal.lock();
            match uploaded {
                Ok(()) => journal.note_outage(None),
                Err(error) => {
                    // It does not prolong an outage: a gateway that takes no uploads may well serve customers.
                    journal.failed(unanswered, &error.to_string());
                    report.stopped_by = Some(error);
                    break;
                }
            }
        }
    }

    /// Sends the voids that are due. True if one was answered.
    async fn void(&self, report: &mut HandInReport) -> bool {
        let generation = self.journal.lock().generation();
        let mut due = self.journal.lock().slips().due_voids();
        due.retain(|(entry, _)| self.includes(entry.slip.request_id()));
        let mut has_voided = false;
        for (entry, undo) in due {
            match self.answer_to(&entry, &undo).await {
                Ok(answer) => {
                    let mut journal = self.journal.lock();
                    if journal.generation() != generation {
                        break;
                    }
                    let stored =
                        journal.note_void(entry.slip.request_id(), undo.request_id, answer);
                    report.note_stored(stored);
                    has_voided = true;
                }
                Err(error) => {
                    if !report.note_failure(error) {
                        break;
                    }
                }
            }
        }
        has_voided
    }

    /// Sends the settlements that are due. True if one was answered.
    async fn settle(&self, report: &mut HandInReport) -> bool {
        let generation = self.journal.lock().generation();
        let mut due = self.journal.lock().slips().due_settlements();
        due.retain(|settlement| self.includes(settlement.sale));
        let mut has_settled = false;
        for settlement in due {
            let is_foreign = self
                .journal
                .lock()
                .slips()
                .find(settlement.sale)
                .is_some_and(Entry::names_another_sale);
            let answer = if is_foreign {
                Ok(settlement.not_found())
            } else {
                let request = settlement.request.clone();
                self.online
                    .settle(settlement.request_id, request, self.patience)
                    .await
            };
            match answer {
                Ok(answer) => {
                    let (answer, only) = (Some(answer), [settlement.sale]);
                    let answered = Settlement {
                        answer,
                        ..settlement
                    };
                    let stored = {
                        let mut journal = self.journal.lock();
                        if journal.generation() != generation {
                            break;
                        }
                        // Another upload has stored its answer meanwhile, and perhaps a slip in its place.
                        if !journal.slips().orders().waits(answered.sale) {
                            continue;
                        }
                        match journal.confirm_settlement(&answered) {
                            Ok(false) => journal.keep_settlement(answered, self.online.identity()),
                            confirmed => confirmed.map(|_| false),
                        }
                    };
                    match stored {
                        // A slip has taken its place.
                        Ok(true) => {
                            let round = Round {
                                only: Some(&only),
                                ..*self
                            };
                            round.upload(round.due_slips(), report, || {}).await;
                        }
                        stored => report.note_stored(stored.map(drop)),
                    }
                    has_settled = true;
                }
                Err(error) => {
                    if !report.note_failure(error) {
                        break;
                    }
                }
            }
        }
        has_settled
    }

    async fn void_online_sales(&self, report: &mut HandInReport) {
        let generation = self.journal.lock().generation();
        let due: Vec<_> = {
            let journal = self.journal.lock();
            let voids = journal.slips().stored_voids();
            let due = voids.filter(|(sale, void)| void.waits() && self.includes(*sale));
            due.map(|(sale, void)| (sale, void.clone())).collect()
        };
        for (sale, void) in due {
            let request = void.request.clone().unwrap_or_default();
            let Ok(request_id) = RequestId::parse(&request.request_id) else {
                continue;
            };
            match self
                .online
                .void_slip(request_id, request, self.patience)
                .await
            {
                Ok(answer) => {
                    let mut journal = self.journal.lock();
                    if journal.generation() != generation {
                        break;
                    }
                    // Another upload has stored its answer meanwhile.
                    if !journal.slips().orders().waits(sale) {
                        continue;
                    }
                    let stored = journal.note_online_void(sale, void, &answer, self.env.unix_ms());
                    report.note_stored(stored);
                }
                Err(error) => {
                    if !report.note_failure(error) {
                        break;
                    }
                }
            }
        }
    }

    /// A rejected slip is voided too: its online attempt may have been recorded.
    async fn answer_to(&self, entry: &Entry, undo: &Undo) -> Result<VoidResponse, WriteError> {
        if entry.names_another_sale() {
            return Ok(undo.not_found());
        }
        let request = undo.request(&entry.slip);
        let answer = self
            .online
            .void_slip(undo.request_id, request, self.patience);
        match answer.await {
            Err(WriteError::Rejected(rejection))
                if !entry.is_accepted()
                    && matches!(
                        rejection.reason,
                        Some(ErrorReason::InvalidCitizenId | ErrorReason::UnknownProgram)
                    ) =>
            {
                Ok(undo.not_found())
            }
            answer => answer,
        }
    }
}

impl HandInReport {
    /// Keeps the first error of the journal.
    fn note_stored(&mut self, stored: Result<(), JournalError>) {
        self.not_stored = self.not_stored.take().or(stored.err());
    }

    /// Notes a void or a settlement without an answer. Returns whether the next one may be sent: a rejection concerns no other.
    fn note_failure(&mut self, error: WriteError) -> bool {
        self.stopped_by = Some(error.into());
        self.may_go_on()
    }

    const fn may_go_on(&self) -> bool {
        matches!(self.stopped_by, None | Some(ReadError::Rejected(_)))
    }
}
