//! What a terminal can say about an order from its journal alone. Pure.

use quorate_client::{Holder, NationalId, Order, Rejection, SaleLine, TerminalIdentity};
use quorate_proto::{
    ids::RequestId,
    quantity::{Amount, Counted},
    status::ErrorReason,
    v1::{CardUse, DenialReason, ProgramSummary, RulePeriod},
};

use crate::{
    goods::{self, Measured},
    memory::Memory,
    ration::Ration,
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
        let ration = self.ration(&holder);
        if order.or_less {
            lines[0].steps = self.fitting(&ration, program, lines[0]);
        }
        if lines[0].steps == 0 {
            let why = if ration.is_entitled(lines[0].product) {
                "nothing of this product is left of the ration; to sell all the same, name a fixed quantity"
            } else {
                "this holder has no ration of this product, or their card is blocked"
            };
            return Err(Rejection {
                reason: Some(ErrorReason::InvalidQuantity),
                message: format!("no gateway answers, and {why}"),
                field: Some("or_less".to_owned()),
            });
        }
        Ok(goods::named(&lines))
    }

    pub(crate) fn review(&self) -> Review {
        let (order, sale) = (self.order, &self.order.sale);
        let period = self.slips.period_at(sale.program, self.at_ms);
        let Some(program) = self.slips.summary(sale.program) else {
            return self.review_in_older_form(period);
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
        let is_blocked = self.memory().last_answer().is_some_and(|it| it.is_blocked);
        review
            .objections
            .extend(is_blocked.then_some(Objection::CardBlocked));
        let (None, Ok(mut lines)) = (closed, goods::ordered(order, program)) else {
            return review;
        };
        let ration = self.ration(&holder);
        if order.or_less {
            lines[0].steps = self.fitting(&ration, program, lines[0]).max(1);
        }
        review
            .objections
            .extend(self.broken_clauses(program, &holder, &lines));
        if !is_blocked {
            review
                .objections
                .extend(ration.objections(&lines, self.is_lifted(program)));
        }
        let left = lines
            .iter()
            .filter_map(|it| Some(it.line(ration.remaining(*it)?)));
        review.remaining = left.collect();
        review
    }

    fn review_in_older_form(&self, period: Option<&RulePeriod>) -> Review {
        let sale = &self.order.sale;
        let mut review = rules::review(sale, period, self.at_ms);
        let mut holder = Holder::default();
        holder.reading = sale.citizen.read(self.at_ms).ok().flatten();
        let line = Measured::in_older_form(sale.program, sale.quantity);
        let first = self
            .ration(&holder)
            .objections(&[line], false)
            .into_iter()
            .next();
        // More than the whole ration has an objection of its own.
        let is_said = matches!(first, Some(Objection::OverAmount(left)) if review.objections.contains(&Objection::OverLimit(left.whole_down())));
        review.objections.extend(first.filter(|_| !is_said));
        review
    }

    /// The clauses that do not depend on earlier sales, in the order in which the ledger applies them.
    fn broken_clauses(
        &self,
        program: &ProgramSummary,
        holder: &Holder,
        lines: &[Measured],
    ) -> Vec<Objection> {
        let (Some(period), sale) = (self.open_period(), &self.order.sale) else {
            return Vec::new();
        };
        let buyer = sale.proxy.as_ref().and_then(|it| it.buyer.as_ref());
        let buyer = buyer.and_then(|id| Some(self.holder(id, program).ok()?.reading?.claims));
        let claims = holder.reading.map(|it| it.claims).unwrap_or_default();
        let is_typed = holder.card.is_none();
        let is_accepted = program
            .id_schemes
            .iter()
            .any(|it| it == sale.citizen.scheme());
        let total: Counted = lines.iter().map(|line| line.counted()).sum();
        let clauses = [
            (is_typed && program.cards() == CardUse::Required).then_some(Objection::CardRequired),
            (is_typed && !is_accepted)
                .then_some(Objection::Closed(DenialReason::IdSchemeNotAccepted)),
            (total > largest_sale(period)).then_some(Objection::LargestSale(period.largest_sale)),
            (!rules::admits_proxy(period, sale, claims)).then_some(Objection::ProxyNotAllowed),
            (!rules::is_their_day(period, claims, buyer)).then_some(Objection::NotTheirDay),
        ];
        clauses.into_iter().flatten().collect()
    }

    /// The steps that `or_less` grants of a line.
    fn fitting(&self, ration: &Ration, program: &ProgramSummary, line: Measured) -> u32 {
        let left = ration.remaining(line).filter(|_| !self.is_lifted(program));
        let most = self
            .open_period()
            .map(|it| largest_sale(it).steps_down(line.step));
        left.into_iter().chain(most).fold(line.steps, u32::min)
    }

    fn is_lifted(&self, program: &ProgramSummary) -> bool {
        let mut lifting = program.exceptions.iter().filter(|it| it.lifts_limits);
        self.order
            .exception
            .is_some_and(|ground| lifting.any(|it| it.ground == ground.as_str()))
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

    fn ration(&self, holder: &Holder) -> Ration {
        Ration::new(self.open_period(), holder, &self.memory(), self.at_ms)
    }

    /// `None`: no rule is known, or the site may sell to nobody.
    fn open_period(&self) -> Option<&RulePeriod> {
        let period = self.slips.period_at(self.order.sale.program, self.at_ms);
        period.filter(|it| it.closed() == DenialReason::Unspecified)
    }
}

fn largest_sale(period: &RulePeriod) -> Counted {
    Amount::whole(period.largest_sale).into()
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
