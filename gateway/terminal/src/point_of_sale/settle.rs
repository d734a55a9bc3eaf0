//! Settling a sale: online if a gateway answers, and otherwise through the journal.
//!
//! | the sale | what is stored without a gateway |
//! |---|---|
//! | has `or_less`, and its slip is still held back | that slip again, with what was handed over |
//! | has `or_less`, and the journal has its sealed ID | a slip with the sale's request id, unless nothing was handed over |
//! | any other | a `Settle`, which is sent after the sale's slip |
//!
//! [`Settlement::needs_slip`] decides between the last two, here and when a `Settle` that has waited is refused.

#![expect(
    clippy::redundant_field_names,
    reason = "`derive_more::Constructor` writes them"
)]

use std::time::Duration;

use derive_more::Constructor;
use quorate_client::{NationalId, Rejection, SaleLine, SessionError, WriteError};
use quorate_proto::{
    ids::{ProgramId, RequestId},
    quantity::Amount,
    status::ErrorReason,
    v1::{SealedCitizen, SettleRefusal, SettleRequest, SettleResponse},
};

use super::{PointOfSale, SellError, conflict, no_answer, refused};
use crate::{
    goods,
    hand_in::Round,
    journal::Journal,
    offline_rule,
    online::Online,
    settlement::{Settlement, Settling},
    slips::Slips,
};

/// What was handed over of a sale.
#[derive(Clone, Debug, Constructor)]
#[non_exhaustive]
pub struct HandedOver {
    /// The request that made the sale.
    pub sale: RequestId,
    /// The program of the sale.
    pub program: ProgramId,
    /// The ID or card of the sale. It is not needed if the journal [has it](Slips::has_id_of).
    pub citizen: Option<NationalId>,
    /// Every product of the sale. A quantity may be 0. If this terminal remembers the sale, a single line need not name its product.
    pub lines: Vec<SaleLine>,
}

impl HandedOver {
    fn is_nothing(&self) -> bool {
        self.lines.iter().all(|line| line.quantity == Amount::ZERO)
    }

    fn citizen(&self) -> Result<&NationalId, SellError> {
        let missing = "this terminal has not stored the ID of that sale, so it is needed";
        let missing = || wrong(ErrorReason::InvalidCitizenId, missing);
        self.citizen.as_ref().ok_or_else(missing)
    }

    /// Without the ID.
    fn request(&self, request_id: RequestId) -> SettleRequest {
        SettleRequest {
            request_id: request_id.to_string(),
            program: self.program.to_string(),
            sale_request_id: self.sale.to_string(),
            lines: SaleLine::to_messages(&self.lines),
            ..SettleRequest::default()
        }
    }
}

impl<O: Online> PointOfSale<O> {
    /// Says what was handed over of a sale. `request_id` is the settlement's own. If no gateway answers within `patience`, it is on
    /// disk when this returns, and the next [`hand_in`](crate::hand_in) carries it out.
    ///
    /// # Errors
    /// See [`SellError`]: nothing was stored. If the journal has failed, repeat the call with the same `request_id`.
    pub async fn settle(
        &self,
        request_id: RequestId,
        handed: &HandedOver,
        patience: Duration,
    ) -> Result<Settling, SellError> {
        if request_id == handed.sale {
            let message = "a settlement needs a request id of its own";
            return Err(conflict(message));
        }
        let (handed, is_stored) = {
            let mut journal = self.journal.lock();
            let handed = checked(handed, journal.slips())?;
            let is_stored = self.settle_slip(&mut journal, request_id, &handed)?;
            (handed, is_stored)
        };
        if !is_stored {
            let generation = self.journal.lock().generation();
            let answer = self.settle_online(request_id, &handed, patience).await?;
            let mut journal = self.journal.lock();
            let is_answered = answer.is_some();
            match answer {
                Some(answer) if !self.ends_open_sale(&answer, &handed, journal.slips()) => {
                    if answer.settled
                        && let Err(error) =
                            self.keep_settled(&mut journal, request_id, &handed, generation)
                    {
                        tracing::warn!(%error, "this settlement is not sent again if the cluster loses it");
                        journal.note_handed_over(handed.sale, &handed.lines);
                    }
                    return Ok(Settling::Answered(answer));
                }
                answer => self.store(&mut journal, request_id, &handed, answer)?,
            }
            // The customer has waited for a gateway once.
            if !is_answered || !journal.slips().waits(handed.sale) {
                journal.sync()?;
                return Ok(state(journal.slips(), handed.sale));
            }
        }
        self.send_now(handed.sale, patience).await;
        Ok(state(self.journal.lock().slips(), handed.sale))
    }

    /// Keeps a settlement that the ledger has acknowledged. It was sent in this `generation` of the journal.
    fn keep_settled(
        &self,
        journal: &mut Journal,
        request_id: RequestId,
        handed: &HandedOver,
        generation: u64,
    ) -> Result<(), SellError> {
        let (slips, sale, now_ms) = (journal.slips(), handed.sale, self.env.unix_ms());
        let sealed = match &handed.citizen {
            Some(citizen) => citizen.sealed(&self.sealing_key(slips)?, sale, &self.env)?,
            None => self.sealed(handed, slips)?,
        };
        journal.note_correction(
            sale,
            request_id,
            handed.program,
            sealed,
            &handed.lines,
            now_ms,
        )?;
        // The history has changed meanwhile, so this answer may be among the lost ones.
        if journal.generation() != generation {
            journal.resend_all()?;
        }
        Ok(())
    }

    /// True if the journal has the sale's slip, or a settlement that waits, and now says what was handed over.
    fn settle_slip(
        &self,
        journal: &mut Journal,
        request_id: RequestId,
        handed: &HandedOver,
    ) -> Result<bool, SellError> {
        let (slips, sale) = (journal.slips(), handed.sale);
        if let Some(earlier) = slips.settlement(sale).filter(|it| !it.is_refused()) {
            if earlier.lines() != handed.lines {
                return Err(conflict(SettleRefusal::AlreadySettled.text()));
            }
            return Ok(true);
        }
        let Some(slip) = slips.find(sale).map(|entry| entry.slip.clone()) else {
            return Ok(false);
        };
        if slips.undo(sale).is_some() {
            if handed.is_nothing() {
                return Ok(true);
            }
            return Err(conflict(SettleRefusal::AlreadyVoided.text()));
        }
        if !slips.is_held(sale, self.env.unix_ms()) {
            if slip.lines() == handed.lines {
                journal.note_handed_over(sale, &handed.lines);
            } else {
                self.store(journal, request_id, handed, None)?;
            }
        } else if handed.is_nothing() {
            journal.undo(sale, request_id)?;
        } else {
            journal.replace_slip(slip.with_lines(&handed.lines, self.online.identity()))?;
            journal.note_handed_over(sale, &handed.lines);
        }
        Ok(true)
    }

    /// Whether this is a refusal of an open sale that no corrected request would change.
    fn ends_open_sale(&self, answer: &SettleResponse, handed: &HandedOver, slips: &Slips) -> bool {
        let is_final = match answer.refusal() {
            SettleRefusal::TooLate
            | SettleRefusal::MoreThanSold
            | SettleRefusal::AlreadySettled
            | SettleRefusal::AlreadyVoided => true,
            SettleRefusal::SaleNotFound => {
                slips.has_id_of(handed.sale) && !self.names_other_customer(handed, slips)
            }
            _ => false,
        };
        is_final && slips.own_sale(handed.sale).is_some_and(|it| it.is_open)
    }

    /// `None`: no gateway has decided it.
    async fn settle_online(
        &self,
        request_id: RequestId,
        handed: &HandedOver,
        patience: Duration,
    ) -> Result<Option<SettleResponse>, SellError> {
        let mut request = handed.request(request_id);
        let stored = self.journal.lock().slips().sealed_id(handed.sale);
        match stored.filter(|_| handed.citizen.is_none()) {
            Some(sealed) => request.sealed_citizen = Some(sealed),
            None => request.citizen = Some(handed.citizen()?.to_message()),
        }
        if self.is_offline() {
            return Ok(None);
        }
        let patience = self.connect(patience).await;
        match self.online.settle(request_id, request, patience).await {
            Ok(answer) => {
                self.end_outage();
                self.start_upload();
                Ok(Some(answer))
            }
            // The goods have been handed over, so a limit on look-ups is no reason to forget how many.
            Err(
                WriteError::Unavailable(outage)
                | WriteError::Session(SessionError::Unavailable(outage)),
            ) => {
                self.note_unavailable(&outage);
                Ok(None)
            }
            // Nor is a record or a site that waits for an operator.
            Err(
                WriteError::Rejected(rejection)
                | WriteError::Session(SessionError::Rejected(rejection)),
            ) if matches!(
                rejection.reason,
                Some(ErrorReason::RecordSetAside | ErrorReason::SiteSuspended)
            ) =>
            {
                self.note_rejection(&rejection);
                Ok(None)
            }
            Err(error) if no_answer(&error).is_some() => Ok(None),
            Err(error) => Err(SellError::Refused(error)),
        }
    }

    /// Stores a settlement that no gateway has answered, or that one has refused.
    pub(super) fn store(
        &self,
        journal: &mut Journal,
        request_id: RequestId,
        handed: &HandedOver,
        answer: Option<SettleResponse>,
    ) -> Result<(), SellError> {
        let slips = journal.slips();
        if answer.is_none() {
            self.check_without_gateway(handed, slips)?;
        }
        let settlement = Settlement {
            request_id,
            sale: handed.sale,
            at_ms: slips.ledger_time_ms(self.env.unix_ms()),
            request: SettleRequest {
                sealed_citizen: Some(self.sealed(handed, slips)?),
                ..handed.request(request_id)
            },
            answer,
        };
        journal.keep_settlement(settlement, self.online.identity())?;
        Ok(())
    }

    /// Refuses what the ledger would, while the clerk can still correct it.
    pub(super) fn check_without_gateway(
        &self,
        handed: &HandedOver,
        slips: &Slips,
    ) -> Result<(), SellError> {
        if self.names_other_customer(handed, slips) {
            let message = "this is not the card or the ID of that sale";
            return Err(wrong(ErrorReason::InvalidCitizenId, message));
        }
        let sold = slips.sold_lines(handed.sale).unwrap_or_default();
        let is_more = |line: &SaleLine| {
            let mut same = sold.iter().filter(|it| it.product == line.product);
            same.any(|it| it.quantity < line.quantity)
        };
        // A pump may stop too late, and that must not be forgotten.
        let is_open = slips.own_sale(handed.sale).is_some_and(|it| it.is_open);
        if !is_open && handed.lines.iter().any(is_more) {
            return Err(wrong(
                ErrorReason::InvalidQuantity,
                SettleRefusal::MoreThanSold.text(),
            ));
        }
        Ok(())
    }

    /// A card and a typed ID cannot be compared, and their tags differ in length.
    fn names_other_customer(&self, handed: &HandedOver, slips: &Slips) -> bool {
        let given = handed.citizen.as_ref().map(|citizen| self.tag(citizen));
        let both = given.zip(slips.visit(handed.sale));
        both.is_some_and(|(given, visit)| given.len() == visit.tag.len() && given != visit.tag)
    }

    /// The ID that the journal has, or else the one that was given.
    fn sealed(&self, handed: &HandedOver, slips: &Slips) -> Result<SealedCitizen, SellError> {
        if let Some(stored) = slips.sealed_id(handed.sale) {
            return Ok(stored);
        }
        let citizen = handed.citizen()?;
        let program = slips
            .summary(handed.program)
            .ok_or_else(|| refused(offline_rule::takes_no_lines()))?;
        let now_ms = slips.ledger_time_ms(self.env.unix_ms());
        let read = citizen.read_for(program, slips.card_keys(), now_ms);
        read.map_err(|error| refused(offline_rule::invalid_id(error)))?;
        Ok(citizen.sealed(&self.sealing_key(slips)?, handed.sale, &self.env)?)
    }

    /// Sends what waits of one sale, unless an outage was just found.
    pub(super) async fn send_now(&self, sale: RequestId, patience: Duration) {
        if self.is_offline() {
            return;
        }
        let round = Round {
            online: self.online(),
            journal: &self.journal,
            env: &self.env,
            only: Some(&[sale]),
            patience: self.connect(patience).await,
        };
        if let Some(error) = round.run(|| {}).await.stopped_by {
            tracing::info!(%error, "it waits for the next upload");
        }
    }
}

/// With the product of each line, and compared with the sale as far as the journal knows it.
fn checked(handed: &HandedOver, slips: &Slips) -> Result<HandedOver, SellError> {
    let mut handed = handed.clone();
    let sold = slips.sold_lines(handed.sale).unwrap_or_default();
    if let ([line], [only]) = (&mut handed.lines[..], &sold[..]) {
        line.product = line.product.or(only.product);
    }
    if slips
        .program_of(handed.sale)
        .is_some_and(|it| it != handed.program)
    {
        return Err(wrong(
            ErrorReason::UnknownProgram,
            "that sale was made under another program",
        ));
    }
    let Some(program) = slips.summary(handed.program) else {
        if slips.find(handed.sale).is_some() {
            return Err(refused(offline_rule::takes_no_lines()));
        }
        return Ok(handed);
    };
    let lines = goods::measured(&handed.lines, program);
    handed.lines = goods::named(&lines.map_err(|error| refused(goods::rejection(error)))?);
    let in_order = sold.iter().map(|sold| {
        handed
            .lines
            .iter()
            .find(|it| it.product == sold.product)
            .copied()
    });
    let in_order: Option<Vec<_>> = in_order.collect();
    match in_order {
        _ if sold.is_empty() => {}
        Some(lines) if lines.len() == handed.lines.len() => handed.lines = lines,
        _ => {
            return Err(wrong(
                ErrorReason::InvalidField,
                SettleRefusal::OtherProducts.text(),
            ));
        }
    }
    Ok(handed)
}

fn state(slips: &Slips, sale: RequestId) -> Settling {
    match slips.settlement(sale).map(|it| it.answer.clone()) {
        Some(Some(answer)) => Settling::Answered(answer),
        Some(None) => Settling::Waiting,
        None => Settling::OnSlip,
    }
}

fn wrong(reason: ErrorReason, message: &str) -> SellError {
    refused(Rejection::new(reason, message))
}
