//! Keeps sales with `or_less` open for their settlement, and finds those of the site's other terminals.

use std::time::Duration;

use quorate_client::{NationalId, Order, ReadError, SaleLine};
use quorate_proto::{
    ids::{ProgramId, RequestId},
    quantity::Amount,
    time::unix_ms,
    v1::RecordResponse,
};

use super::{HandedOver, PointOfSale, SellError};
use crate::{
    goods,
    journal::Journal,
    memory::Memory,
    online::Online,
    own_sale::{OpenSale, OwnSale},
};

impl<O: Online> PointOfSale<O> {
    /// The open sales of this site to one customer, the oldest first, whichever terminal has made them. If no gateway answers within
    /// `patience`, only those of this terminal are found. [`Slips::open_sales`](crate::Slips::open_sales) lists those without an ID.
    ///
    /// # Errors
    /// No gateway has answered, and this terminal has no open sale to the customer.
    pub async fn find_open_sales(
        &self,
        citizen: &NationalId,
        program: ProgramId,
        patience: Duration,
    ) -> Result<Vec<OpenSale>, ReadError> {
        let mut own = {
            let journal = self.journal.lock();
            let (slips, tag) = (journal.slips(), self.tag(citizen));
            let mut own = slips.open_sales();
            own.retain(|it| {
                it.program == program && slips.visit(it.sale).is_some_and(|it| it.tag == tag)
            });
            own
        };
        if self.is_offline() && !own.is_empty() {
            return Ok(own);
        }
        let patience = self.connect(patience).await;
        let purchases = match self.online.list_sales(citizen, program, patience).await {
            Ok(listed) => listed.purchases,
            Err(error) if own.is_empty() => return Err(error),
            Err(_) => return Ok(own),
        };
        self.end_outage();
        // The ledger cannot tell that a slip is open. Of an online sale it knows more than this terminal.
        let is_listed = |sale: RequestId| {
            let id = sale.to_string();
            purchases.iter().any(|it| it.request_id == id)
        };
        own.retain(|it| it.is_on_paper || !is_listed(it.sale));
        let journal = self.journal.lock();
        let listed = purchases.iter();
        let listed = listed.filter_map(|it| OpenSale::of_purchase(it, program));
        own.extend(listed.filter(|it| {
            // Its settlement may still wait here.
            let known = journal.slips().own_sale(it.sale);
            known.is_none_or(|known| known.is_open && !known.is_on_paper)
        }));
        own.sort_by_key(|it| it.at_ms);
        Ok(own)
    }

    /// Stores a sale that [`PointOfSale::find_open_sales`] has found for `citizen`, so that [`PointOfSale::settle`] treats it as one of
    /// this terminal: also late, with more than was granted, or without a gateway. It also counts in the next outage.
    ///
    /// # Errors
    /// See [`SellError`]: it is not taken over.
    pub fn take_over(&self, open: &OpenSale, citizen: &NationalId) -> Result<(), SellError> {
        let mut journal = self.journal.lock();
        if journal.slips().own_sale(open.sale).is_some() {
            return Ok(());
        }
        if journal.slips().visit(open.sale).is_none() {
            let by = self.online.identity();
            let memory = Memory::of(journal.slips(), open.program, citizen, None, by);
            for (id, visit) in memory.taking_over(open) {
                journal.keep_visit(id, visit)?;
            }
        }
        let own = OwnSale::open(open.program, &open.lines, open.at_ms);
        self.keep_open(&mut journal, open.sale, own, citizen)
    }

    /// Stores a sale with `or_less` before a gateway is asked. True if it is new in the journal.
    pub(super) fn note_asked(&self, sale: RequestId, order: &Order) -> bool {
        let mut journal = self.journal.lock();
        let slips = journal.slips();
        let is_new = order.or_less && slips.own_sale(sale).is_none();
        let program = slips.summary(order.sale.program).filter(|_| is_new);
        let Some(lines) = program.and_then(|program| goods::ordered(order, program).ok()) else {
            return false;
        };
        let at_ms = slips.ledger_time_ms(self.env.unix_ms());
        let own = OwnSale {
            is_unanswered: true,
            ..OwnSale::open(order.sale.program, &goods::named(&lines), at_ms)
        };
        let kept = self.keep_open(&mut journal, sale, own, &order.sale.citizen);
        if let Err(error) = &kept {
            tracing::warn!(%error, "this sale is not listed after a power cut");
        }
        kept.is_ok()
    }

    /// Stores the answer to a sale with `or_less`.
    pub(super) fn note_answer(&self, sale: RequestId, order: &Order, recorded: &RecordResponse) {
        let mut journal = self.journal.lock();
        let known = journal.slips().own_sale(sale);
        if !order.or_less || known.is_some_and(|it| !it.is_unanswered) {
            return;
        }
        let is_known = known.is_some();
        let kept = match recorded.verdict.as_ref().filter(|_| recorded.is_granted()) {
            Some(verdict) => {
                let at_ms = verdict.decided_at.as_ref().and_then(unix_ms);
                let at_ms = at_ms.unwrap_or_else(|| self.env.unix_ms());
                let lines = SaleLine::of_answer(&verdict.lines);
                let own = OwnSale::open(order.sale.program, &lines, at_ms);
                self.keep_open(&mut journal, sale, own, &order.sale.citizen)
            }
            None if is_known => journal.forget_sale(sale).map_err(Into::into),
            None => Ok(()),
        };
        if let Err(error) = kept {
            tracing::warn!(%error, "the list of open sales may be wrong about this sale");
        }
    }

    /// Ends a sale that was [asked for](Self::note_asked) and has failed. If the ledger may have granted it, it is settled with 0.
    pub(super) fn withdraw(&self, sale: RequestId, order: &Order, maybe_recorded: bool) {
        let mut journal = self.journal.lock();
        let ended = if maybe_recorded {
            let mut lines = journal.slips().sold_lines(sale).unwrap_or_default();
            lines.iter_mut().for_each(|it| it.quantity = Amount::ZERO);
            let nothing = HandedOver::new(sale, order.sale.program, None, lines);
            let request_id = quorate_client::new_request_id(&self.env);
            self.store(&mut journal, request_id, &nothing, None)
        } else {
            journal.forget_sale(sale).map_err(Into::into)
        };
        if let Err(error) = ended {
            tracing::warn!(%error, "this sale stays open: settle it with 0");
        }
    }

    pub(super) fn tag(&self, citizen: &NationalId) -> Vec<u8> {
        self.online.identity().key.holder_tag(citizen)
    }

    /// Stores it durably, with the sealed ID.
    fn keep_open(
        &self,
        journal: &mut Journal,
        sale: RequestId,
        own: OwnSale,
        citizen: &NationalId,
    ) -> Result<(), SellError> {
        let key = self.sealing_key(journal.slips())?;
        let sealed = Some(citizen.sealed(&key, sale, &self.env)?);
        journal.keep_sale(sale, OwnSale { sealed, ..own })?;
        Ok(journal.sync()?)
    }
}
