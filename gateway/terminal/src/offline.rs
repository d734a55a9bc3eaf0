//! What a terminal can say about an order from its journal alone. Pure.

use quorate_client::{Holder, NationalId, Order, Rejection, SaleLine, TerminalIdentity};
use quorate_proto::{
    ids::RequestId,
    status::ErrorReason,
    v1::{DenialReason, ProgramSummary},
};

use crate::{
    goods,
    memory::Memory,
    ration::{self, Ration},
    rules::{self, Objection, Review},
    slips::Slips,
};

/// One sale, at one instant.
pub(crate) struct Offline<'a> {
    pub(crate) slips: &'a Slips,
    pub(crate) order: &'a Order,
    /// Of this sale, if it may be in the journal already: it does not count against itself.
    pub(crate) request_id: Option<RequestId>,
    pub(crate) by: &'a TerminalIdentity,
    /// Unix milliseconds, by the ledger's clock.
    pub(crate) at_ms: i64,
}

impl Offline<'_> {
    /// The lines for its slip; none for a program that takes none. With `or_less`, the line has as much as seems to fit.
    pub(crate) fn lines(&self) -> Result<Vec<SaleLine>, Rejection> {
        let order = self.order;
        let Some(program) = self.slips.summary(order.sale.program) else {
            if order.is_plain() && !order.sale.citizen.is_card() {
                return Ok(Vec::new());
            }
            return Err(takes_no_lines());
        };
        let holder = self.holder(&order.sale.citizen, program)?;
        let mut lines = goods::ordered(order, program).map_err(goods::rejection)?;
        if let Some(ration) = self.ration(program, &holder).filter(|_| order.or_less) {
            lines[0].steps = ration.fitting(order, lines[0]);
        }
        if lines[0].steps == 0 {
            return Err(Rejection {
                reason: Some(ErrorReason::InvalidQuantity),
                message: "no gateway answers, and nothing of this product is left of the ration; to sell all the same, name a fixed quantity"
                    .to_owned(),
                field: Some("or_less".to_owned()),
            });
        }
        Ok(goods::named(&lines))
    }

    pub(crate) fn review(&self) -> Review {
        let (order, sale) = (self.order, &self.order.sale);
        let period = self.slips.period_at(sale.program, self.at_ms);
        let Some(program) = self.slips.summary(sale.program) else {
            let mut review = rules::review(sale, period, self.at_ms);
            if let Some(period) = period.filter(|it| it.closed() == DenialReason::Unspecified) {
                let reading = sale.citizen.read(self.at_ms).ok().flatten();
                let claims = reading.map(|it| it.claims).unwrap_or_default();
                let objection =
                    ration::of_earlier_visits(period, claims, sale.quantity, &self.memory());
                review.objections.extend(objection);
            }
            return review;
        };
        let mut review = rules::review(sale, None, self.at_ms);
        review.is_rule_known = period.is_some();
        let holder = match sale
            .citizen
            .read_for(program, self.slips.card_keys(), self.at_ms)
        {
            Ok(holder) => holder,
            Err(error) => {
                review.objections.push(Objection::InvalidId(error));
                return review;
            }
        };
        let closed = period
            .map(|it| it.closed())
            .filter(|it| *it != DenialReason::Unspecified);
        review.objections.extend(closed.map(Objection::Closed));
        let is_blocked = self.memory().is_blocked();
        review
            .objections
            .extend(is_blocked.then_some(Objection::CardBlocked));
        if let Some(ration) = self.ration(program, &holder)
            && let Ok(lines) = goods::ordered(order, program)
        {
            let buyer = sale.proxy.as_ref().and_then(|it| it.buyer.as_ref());
            let buyer = buyer.and_then(|id| self.holder(id, program).ok()?.reading);
            let objections = ration.objections(order, &lines, buyer.map(|it| it.claims));
            review.objections.extend(objections);
            let left = lines
                .iter()
                .filter_map(|it| Some(it.line(ration.remaining(*it)?)));
            review.remaining = left.collect();
        }
        review
    }

    pub(crate) fn memory(&self) -> Memory<'_> {
        let sale = &self.order.sale;
        Memory::of(
            self.slips,
            sale.program,
            &sale.citizen,
            self.request_id,
            self.by,
        )
    }

    fn holder(&self, id: &NationalId, program: &ProgramSummary) -> Result<Holder, Rejection> {
        read_holder(id, program, self.slips, self.at_ms)
    }

    /// `None`: no rule is known, or the site may sell to nobody.
    fn ration<'a>(&'a self, program: &'a ProgramSummary, holder: &'a Holder) -> Option<Ration<'a>> {
        let sale = &self.order.sale;
        let period = self.slips.period_at(sale.program, self.at_ms)?;
        let is_open = period.closed() == DenialReason::Unspecified;
        is_open.then(|| Ration::new(program, period, holder, &self.memory()))
    }
}

/// Checks an ID or a card before it is sealed, after which nobody can correct it.
pub(crate) fn read_holder(
    id: &NationalId,
    program: &ProgramSummary,
    slips: &Slips,
    at_ms: i64,
) -> Result<Holder, Rejection> {
    let read = id.read_for(program, slips.card_keys(), at_ms);
    read.map_err(|error| Rejection {
        reason: Some(ErrorReason::InvalidCitizenId),
        message: format!("no gateway answers, and this is not a valid ID: {error}"),
        field: Some("citizen".to_owned()),
    })
}

pub(crate) fn takes_no_lines() -> Rejection {
    Rejection {
        reason: Some(ErrorReason::UnknownProgram),
        message: "no gateway answers, and this terminal does not know that the program takes decimals, baskets, settlements or cards: \
                  sell under it once online"
            .to_owned(),
        field: Some("program".to_owned()),
    }
}
