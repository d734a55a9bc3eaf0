//! Keeps the settlements and voids that the ledger has acknowledged, and removes them when they are old.

use quorate_client::SaleLine;
use quorate_proto::{
    ids::{ProgramId, RequestId},
    v1::{SealedCitizen, VoidRefusal, VoidResponse},
};

use super::{Journal, JournalError};
use crate::{
    correction::Correction, limits::EXPIRY_DELAY_MS, record::Record, settlement::Settlement,
    stored_void::StoredVoid,
};

impl Journal {
    /// As [`Journal::note_handed_over`], but also stores the request durably, so that it is sent again if the cluster may have lost it.
    /// `request_id` names the settlement or void that the ledger has carried out, `citizen` is the ID that it was sent with, and `now_ms`
    /// is by this machine's clock. [`PointOfSale`](crate::PointOfSale) does this for its own requests.
    ///
    /// # Errors
    /// See [`JournalError`]: the ledger has the request, but it will not be sent again.
    pub fn note_correction(
        &mut self,
        sale: RequestId,
        request_id: RequestId,
        program: ProgramId,
        citizen: SealedCitizen,
        lines: &[SaleLine],
        now_ms: i64,
    ) -> Result<(), JournalError> {
        self.keep_correction(
            sale,
            Correction::new(request_id, program, citizen, lines),
            now_ms,
        )
    }

    /// Stores the answer to the void of an online sale durably.
    pub(crate) fn note_online_void(
        &mut self,
        sale: RequestId,
        void: StoredVoid,
        answer: &VoidResponse,
        now_ms: i64,
    ) -> Result<(), JournalError> {
        let is_voided = answer.voided || answer.refusal() == VoidRefusal::AlreadyVoided;
        let (request, rest) = (void.request.clone(), void.answered(answer));
        if let Some(request) = request.filter(|_| is_voided) {
            self.keep_correction(sale, Correction::of_void(request), now_ms)?;
        } else if rest.request.is_none() {
            self.note_handed_over(sale, &[]);
        }
        self.keep_void(sale, rest)
    }

    /// Ends the wait of a settlement that was sent again, if the ledger counts what it says. Returns whether it did. Durable with
    /// the next [`Journal::sync`].
    pub(crate) fn confirm_settlement(
        &mut self,
        answered: &Settlement,
    ) -> Result<bool, JournalError> {
        let kept = self.slips.orders().correction_of(answered).cloned();
        let Some(kept) = kept.filter(|_| answered.is_confirmed()) else {
            return Ok(false);
        };
        self.note_handed_over(answered.sale, &kept.lines());
        self.write(Record::Correction(answered.sale, kept), false)?;
        Ok(true)
    }

    /// Removes the corrections that are too old at this time of the ledger, once one of them has been for a while.
    pub(crate) fn expire_corrections(&mut self, now_ms: i64) -> Result<(), JournalError> {
        let overdue_ms = now_ms.saturating_sub(EXPIRY_DELAY_MS);
        if self.slips.orders().old_corrections(overdue_ms).is_empty() {
            return Ok(());
        }
        self.slips.drop_old_corrections(now_ms);
        self.compact(None)
    }

    fn keep_correction(
        &mut self,
        sale: RequestId,
        mut correction: Correction,
        now_ms: i64,
    ) -> Result<(), JournalError> {
        // Sending it again does not make the journal keep its ID for longer.
        let known = self.slips.orders().corrections.get(&sale);
        let known = known.filter(|it| it.request_id == correction.request_id);
        correction.at_ms = known.map_or_else(|| self.slips.ledger_time_ms(now_ms), |it| it.at_ms);
        let lines = correction.lines();
        // First, so that no power cut leaves a closed sale without its correction.
        let written = self.write(Record::Correction(sale, correction), false);
        self.note_handed_over(sale, &lines);
        written.and_then(|()| self.sync())
    }
}
