//! What the journal has of a customer before the ledger is asked: an answer to the same request, or slips that the ledger lacks.

use std::time::Duration;

use quorate_client::{Order, SaleLine, new_request_id};
use quorate_proto::{ids::RequestId, status::ErrorReason, time::unix_ms, v1::RecordResponse};

use super::{PointOfSale, SellError, conflict};
use crate::{
    clock::LedgerTime, hand_in::Round, history, journal::Journal, memory::Memory, online::Online,
    rules::Objection, slips::Slips, visit::Visit,
};

const OTHER_SALE: &str = "this request id belongs to another sale";

impl<O: Online> PointOfSale<O> {
    /// Whether this request was answered with a slip, and the ledger would not repeat that answer.
    pub(super) fn was_sold_on_paper(&self, request_id: RequestId, order: &Order) -> bool {
        let journal = self.journal.lock();
        let slips = journal.slips();
        let is_own = self
            .same_visit(slips, request_id, order)
            .is_some_and(|it| it.is_on_paper);
        let slip = slips.find(request_id).filter(|_| is_own);
        slip.is_some_and(|it| order.or_less || slips.waits(request_id) || !it.is_accepted())
    }

    /// The ledger's answer to this request, if it has given one.
    pub(super) fn earlier_answer(
        &self,
        request_id: RequestId,
        order: &Order,
    ) -> Result<Option<RecordResponse>, SellError> {
        let journal = self.journal.lock();
        let visit = self.same_visit(journal.slips(), request_id, order);
        let Some(visit) = visit.filter(|it| !it.is_on_paper) else {
            return Ok(None);
        };
        if !visit.granted.is_empty() {
            return Err(conflict(
                "the sale with this request id was settled or undone: hand over nothing more",
            ));
        }
        let sold = SaleLine::of_messages(&visit.lines);
        if !sold.is_empty() && !has_same_goods(&sold, order) {
            return Err(conflict(OTHER_SALE));
        }
        Ok(Some(RecordResponse {
            verdict: Some(visit.repeated_verdict()),
            request_id: request_id.to_string(),
            repeated_answer: true,
            ..RecordResponse::default()
        }))
    }

    /// A request id has one slip, so goods that are handed over under the id of another sale's slip would never count.
    pub(super) fn refuse_other_slip(
        &self,
        slips: &Slips,
        request_id: RequestId,
        order: &Order,
    ) -> Result<(), SellError> {
        let Some(entry) = slips.find(request_id) else {
            return Ok(());
        };
        let is_same = entry.slip.message().program == order.sale.program.as_str()
            && has_same_goods(&entry.slip.lines(), order)
            && self.visit_of_other(slips, request_id, order).is_none();
        is_same.then_some(()).ok_or_else(|| conflict(OTHER_SALE))
    }

    /// The journal has one visit for each request id. If another customer has used this one online, their visit gets a new id.
    pub(super) fn make_way(
        &self,
        journal: &mut Journal,
        request_id: RequestId,
        order: &Order,
    ) -> Result<(), SellError> {
        let slips = journal.slips();
        let other = self.visit_of_other(slips, request_id, order);
        let Some(other) = other.filter(|_| slips.find(request_id).is_none()).cloned() else {
            return Ok(());
        };
        Ok(journal.keep_visit(new_request_id(&self.env), other)?)
    }

    fn visit_of_other<'s>(
        &self,
        slips: &'s Slips,
        request_id: RequestId,
        order: &Order,
    ) -> Option<&'s Visit> {
        let tag = self.tag(&order.sale.citizen);
        // A card and a typed ID may be of one person. Their tags differ in length.
        slips
            .visit(request_id)
            .filter(|it| it.tag.len() == tag.len() && it.tag != tag)
    }

    /// Lets the customer's waiting slips count before an online sale, as [`PointOfSale::sell_order`] does by itself. It uploads them,
    /// and subtracts those that still wait. `Some`: why the sale must go on paper instead.
    ///
    /// # Errors
    /// [`SellError::Objected`]: a slip that still waits has taken the ration.
    pub async fn count_waiting_slips(
        &self,
        request_id: RequestId,
        order: &Order,
        time: Duration,
    ) -> Result<Option<String>, SellError> {
        // The last login may have shown that the cluster has lost slips.
        history::note(self.online(), &self.journal);
        if self.journal.lock().slips().all_waiting() == 0 {
            return Ok(None);
        }
        let waiting = self.recall(order, |_, customer| customer.waiting());
        let is_repeated = self.journal.lock().slips().visit(request_id).is_some();
        if waiting.is_empty() || is_repeated {
            return Ok(None);
        }
        let round = Round {
            online: self.online(),
            journal: &self.journal,
            env: &self.env,
            only: Some(&waiting),
            patience: time / 2,
        };
        round.run(|| {}).await;
        if order.override_stored_rule
            || !self.recall(order, |_, customer| customer.has_uncounted_slip())
        {
            return Ok(None);
        }
        // Its pump may still run, or the gateway takes no uploads now. So the ledger says what is left, and the terminal subtracts.
        let id = request_id.to_string();
        let offered = match self.online.check_order(order, time).await {
            Ok(verdict) if !verdict.is_granted() => return Ok(None),
            // The ledger repeats its first answer.
            Ok(verdict) if verdict.purchases.iter().any(|it| it.request_id == id) => {
                return Ok(None);
            }
            Ok(verdict) => {
                self.compare_clocks(verdict.decided_at.as_ref().and_then(unix_ms));
                let (id, by) = (new_request_id(&self.env), self.online.identity());
                self.journal
                    .lock()
                    .note_verdict(id, order, &verdict, false, by);
                SaleLine::of_answer(&verdict.lines)
            }
            Err(error) => match error.outage() {
                Some(outage) if outage.reason != Some(ErrorReason::TooManyLookups) => {
                    self.note_unavailable(outage);
                    return Ok(Some(outage.to_string()));
                }
                _ => Vec::new(),
            },
        };
        self.subtract_slips(order, &offered)
    }

    /// Refuses an order that does not fit. Returns a cause if `or_less` fits, but with less than the ledger has `offered`.
    fn subtract_slips(
        &self,
        order: &Order,
        offered: &[SaleLine],
    ) -> Result<Option<String>, SellError> {
        const CAUSE: &str = "an earlier sale to this customer is not in the ledger yet";
        let decision = self.recall(order, |slips, customer| {
            let now_ms = slips.ledger_time_ms(self.env.unix_ms());
            slips.decide(order, customer, LedgerTime::of(now_ms))
        });
        let mut objections = decision.review.objections;
        objections.retain(|it| matches!(it, Objection::AlreadyVisited | Objection::OverAmount(_)));
        if !objections.is_empty() {
            let cause = CAUSE.to_owned();
            return Err(SellError::Objected { objections, cause });
        }
        let is_lowered =
            order.or_less && !offered.is_empty() && decision.lines.is_ok_and(|it| it != offered);
        Ok(is_lowered.then(|| CAUSE.to_owned()))
    }

    fn recall<T>(&self, order: &Order, read: impl FnOnce(&Slips, &Memory<'_>) -> T) -> T {
        let (journal, sale, by) = (self.journal.lock(), &order.sale, self.online.identity());
        let slips = journal.slips();
        read(
            slips,
            &Memory::of(slips, sale.program, &sale.citizen, None, by),
        )
    }

    /// The ledger tells request ids apart for each customer, and so does this.
    fn same_visit<'s>(
        &self,
        slips: &'s Slips,
        request_id: RequestId,
        order: &Order,
    ) -> Option<&'s Visit> {
        let visit = slips.visit(request_id)?;
        (visit.tag == self.tag(&order.sale.citizen) && visit.program == order.sale.program.as_str())
            .then_some(visit)
    }
}

/// Whether a sale of these lines can be the answer to the order.
fn has_same_goods(sold: &[SaleLine], order: &Order) -> bool {
    let is_same = |(sold, asked): (&SaleLine, &SaleLine)| {
        let fits =
            sold.quantity == asked.quantity || (order.or_less && sold.quantity < asked.quantity);
        let products = sold.product.zip(asked.product);
        fits && products.is_none_or(|(one, other)| one == other)
    };
    let asked = order.all_lines();
    sold.len() == asked.len() && sold.iter().zip(&asked).all(is_same)
}
