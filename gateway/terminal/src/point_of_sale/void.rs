//! Undoing any sale of the site, with or without a gateway.

use std::time::Duration;

use quorate_client::RecordedSale;
use quorate_proto::{ids::RequestId, v1::VoidRequest};

use super::{HandedOver, PointOfSale, SellError, conflict};
use crate::{
    online::Online,
    stored_void::StoredVoid,
    undo::{UndoError, UndoState},
};

impl<O: Online> PointOfSale<O> {
    /// Undoes a sale, whether it has a slip or was made online, by a void with the id `request_id`. The decision is on disk before any
    /// gateway is asked. If none answers within `patience`, the next [`hand_in`](crate::hand_in) carries it out, and
    /// [`Slips::problems`](crate::Slips::problems) lists the sale if the ledger refuses then.
    ///
    /// # Errors
    /// See [`SellError`]: the sale stands.
    pub async fn undo_sale(
        &self,
        sale: &RecordedSale,
        request_id: RequestId,
        patience: Duration,
    ) -> Result<UndoState, SellError> {
        let id = sale.request_id;
        if request_id == id {
            return Err(UndoError::SameRequestId.into());
        }
        if self.journal.lock().slips().find(id).is_some() {
            return Ok(self.undo(id, request_id, patience).await?);
        }
        self.store_void(sale, request_id, false)?;
        self.send_now(id, patience).await;
        let mut journal = self.journal.lock();
        let void = journal.slips().stored_void(id);
        let state = void.map_or(UndoState::Undone, StoredVoid::state);
        if matches!(state, UndoState::Refused(_)) {
            // The customer is still there, and keeps the goods.
            journal.keep_void(id, StoredVoid::default())?;
        }
        Ok(state)
    }

    /// Takes back a sale that the ledger may have recorded, and of which nothing is handed over.
    pub(super) fn abandon(&self, sale: &RecordedSale) {
        if let Err(error) = self.store_void(sale, quorate_client::new_request_id(&self.env), true) {
            tracing::warn!(%error, sale = %sale.request_id, "this sale may be recorded: undo it");
        }
    }

    fn store_void(
        &self,
        sale: &RecordedSale,
        request_id: RequestId,
        may_lack_sale: bool,
    ) -> Result<(), SellError> {
        let mut journal = self.journal.lock();
        let (slips, id) = (journal.slips(), sale.request_id);
        if slips.stored_void(id).is_some_and(StoredVoid::waits) {
            return Ok(());
        }
        let named = HandedOver::new(id, sale.program, Some(sale.citizen.clone()), Vec::new());
        self.check_without_gateway(&named, slips)?;
        let at_ms = slips.ledger_time_ms(self.env.unix_ms());
        sale.citizen.check_shape(at_ms)?;
        let sealed = sale
            .citizen
            .sealed(&self.sealing_key(slips)?, id, &self.env)?;
        let request = VoidRequest {
            request_id: request_id.to_string(),
            citizen: None,
            program: sale.program.to_string(),
            sale_request_id: id.to_string(),
            sealed_citizen: Some(sealed),
        };
        let void = StoredVoid {
            request: Some(request),
            at_ms,
            refusal: None,
            may_lack_sale,
        };
        Ok(journal.keep_void(id, void)?)
    }
}

impl From<UndoError> for SellError {
    fn from(error: UndoError) -> Self {
        match error {
            UndoError::Journal(error) => error.into(),
            other => conflict(&other.to_string()),
        }
    }
}
