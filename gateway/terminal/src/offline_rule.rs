//! What a terminal can decide without a gateway. Pure.
//!
//! The Python package and the till have the same function. `proto/vectors/offline-rule.json` has examples for all three.

use quorate_client::{
    Holder, HolderError, NationalId, Order, Rejection, SaleLine, SaleRequest, TerminalIdentity,
};
use quorate_proto::{
    ids::RequestId,
    quantity::{Amount, Counted},
    status::ErrorReason,
    v1::{CardUse, DenialReason, ProgramSummary, RulePeriod},
};

use crate::{
    clock::{LedgerTime, time_for_ids},
    goods::{self, Measured},
    memory::Memory,
    ration::Ration,
    rules::{self, Objection, Review},
    slips::Slips,
};

/// The result of the offline rule.
pub(crate) struct Decision {
    /// The lines to sell, or why there can be no slip. With `or_less`, the line has as much as seems to fit. If nothing does, the
    /// review objects, and the line has what a clerk who overrules that may sell.
    pub(crate) lines: Result<Vec<SaleLine>, Rejection>,
    pub(crate) review: Review,
}

impl Slips {
    /// Applies the stored rule to an order that is made when this machine's clock shows `now_ms`, with what this terminal remembers of
    /// the customer. `request_id` names the sale if it may have been made already, so that it does not count against itself.
    #[must_use]
    pub fn review_order(
        &self,
        order: &Order,
        request_id: Option<RequestId>,
        by: &TerminalIdentity,
        now_ms: i64,
    ) -> Review {
        let customer = Memory::of(
            self,
            order.sale.program,
            &order.sale.citizen,
            request_id,
            by,
        );
        self.decide(order, &customer, self.ledger_time(now_ms))
            .review
    }

    /// [`Slips::review_order`] for a whole quantity of one product, without what this terminal remembers of the customer.
    #[must_use]
    pub fn review(&self, sale: &SaleRequest, now_ms: i64) -> Review {
        let (order, stranger) = (sale.clone().into(), Memory::empty(self, sale.program));
        self.decide(&order, &stranger, self.ledger_time(now_ms))
            .review
    }

    /// Objects to the order where the ledger would, as far as the stored rule and the customer's earlier visits show that. It also
    /// objects if the order fits only into a period that may not have begun.
    pub(crate) fn decide(
        &self,
        order: &Order,
        customer: &Memory<'_>,
        time: LedgerTime,
    ) -> Decision {
        let program = order.sale.program;
        let case = |period, at_ms| Case {
            order,
            program: self.described(program),
            card_keys: self.card_keys(),
            period,
            customer,
            at_ms,
        };
        let mut decision = case(self.period_at(program, time.now_ms), time.now_ms).decide();
        if let (Some(proven_ms), Ok(lines)) = (time.proven_ms, &decision.lines)
            && decision.review.objections.is_empty()
            && customer.is_known()
            && case(self.open_period_from(program, proven_ms), proven_ms).exceeds_ration(lines)
        {
            decision.review.objections.push(Objection::PeriodInDoubt);
        }
        decision
    }
}

/// An order at one instant, with what gateways have said about its program and its customer.
struct Case<'a> {
    order: &'a Order,
    program: &'a ProgramSummary,
    card_keys: &'a [[u8; 32]],
    /// The rule in force; `None`: it is not known.
    period: Option<&'a RulePeriod>,
    customer: &'a Memory<'a>,
    /// By the ledger's clock.
    at_ms: i64,
}

impl Case<'_> {
    fn decide(&self) -> Decision {
        let citizen = &self.order.sale.citizen;
        let mut review = Review {
            is_rule_known: self.period.is_some(),
            ..Review::default()
        };
        let objections = &mut review.objections;
        objections.extend(citizen.is_mistyped().then_some(Objection::CheckDigit));
        let is_buyer_mistyped = self.buyer().is_some_and(NationalId::is_mistyped);
        objections.extend(is_buyer_mistyped.then_some(Objection::BuyerCheckDigit));
        let needs_lines = !self.order.is_plain() || citizen.is_card();
        let lines = match self.holder(citizen) {
            _ if needs_lines && !self.program.takes_lines() => Err(takes_no_lines()),
            Ok(holder) => {
                self.review(&holder, &mut review);
                self.lines(&holder)
            }
            Err(error) => {
                objections.push(Objection::InvalidId(error));
                Err(invalid_id(error))
            }
        };
        Decision { lines, review }
    }

    fn lines(&self, holder: &Holder) -> Result<Vec<SaleLine>, Rejection> {
        let mut lines = goods::ordered(self.order, self.program).map_err(goods::rejection)?;
        if self.order.or_less {
            lines[0].steps = match self.fitting(&self.ration(holder), lines[0]) {
                0 => self.within_largest_sale(lines[0]).max(1),
                steps => steps,
            };
        }
        Ok(goods::named(&lines))
    }

    fn review(&self, holder: &Holder, review: &mut Review) {
        let closed = self.period.map(RulePeriod::closed);
        let closed = closed.filter(|it| *it != DenialReason::Unspecified);
        review.objections.extend(closed.map(Objection::Closed));
        let is_blocked = self.customer.last_answer().is_some_and(|it| it.is_blocked);
        review
            .objections
            .extend(is_blocked.then_some(Objection::CardBlocked));
        let (None, Ok(mut lines)) = (closed, goods::ordered(self.order, self.program)) else {
            return;
        };
        let ration = self.ration(holder);
        if self.order.or_less {
            lines[0].steps = self.fitting(&ration, lines[0]).max(1);
        }
        review
            .objections
            .extend(self.broken_clauses(holder, &lines));
        if !is_blocked {
            review
                .objections
                .extend(ration.objections(&lines, self.is_lifted()));
        }
        let left = lines
            .iter()
            .filter_map(|it| Some(it.line(ration.remaining(*it)?)));
        review.remaining = left.collect();
    }

    fn exceeds_ration(&self, lines: &[SaleLine]) -> bool {
        let lines = goods::measured(lines, self.program).unwrap_or_default();
        let ration = self
            .holder(&self.order.sale.citizen)
            .map(|holder| self.ration(&holder));
        ration.is_ok_and(|ration| !ration.objections(&lines, self.is_lifted()).is_empty())
    }

    /// The clauses that do not depend on earlier sales, in the order in which the ledger applies them.
    fn broken_clauses(&self, holder: &Holder, lines: &[Measured]) -> Vec<Objection> {
        let (Some(period), sale) = (self.open_period(), &self.order.sale) else {
            return Vec::new();
        };
        let buyer = self
            .buyer()
            .and_then(|id| Some(self.holder(id).ok()?.reading?.claims));
        let claims = holder.reading.map(|it| it.claims).unwrap_or_default();
        let is_typed = holder.card.is_none();
        // No schemes are stored for a program in the older form, so only the ledger checks the scheme.
        let schemes = &self.program.id_schemes;
        let is_accepted =
            schemes.is_empty() || schemes.iter().any(|scheme| scheme == sale.citizen.scheme());
        let total: Counted = lines.iter().map(|line| line.counted()).sum();
        let clauses = [
            (is_typed && self.program.cards() == CardUse::Required)
                .then_some(Objection::CardRequired),
            (is_typed && !is_accepted)
                .then_some(Objection::Closed(DenialReason::IdSchemeNotAccepted)),
            (total > largest_sale(period)).then_some(Objection::LargestSale(period.largest_sale)),
            (!rules::admits_proxy(period, sale, claims)).then_some(Objection::ProxyNotAllowed),
            (!rules::is_their_day(period, claims, buyer)).then_some(Objection::NotTheirDay),
        ];
        clauses.into_iter().flatten().collect()
    }

    /// The steps that `or_less` grants of a line.
    fn fitting(&self, ration: &Ration, line: Measured) -> u32 {
        let left = ration.remaining(line).filter(|_| !self.is_lifted());
        left.unwrap_or(u32::MAX).min(self.within_largest_sale(line))
    }

    /// The steps of a line that one sale may have.
    fn within_largest_sale(&self, line: Measured) -> u32 {
        let most = self
            .open_period()
            .map(|it| largest_sale(it).steps_down(line.step));
        most.unwrap_or(u32::MAX).min(line.steps)
    }

    fn is_lifted(&self) -> bool {
        let mut lifting = self.program.exceptions.iter().filter(|it| it.lifts_limits);
        self.order
            .exception
            .is_some_and(|ground| lifting.any(|it| it.ground == ground.as_str()))
    }

    fn buyer(&self) -> Option<&NationalId> {
        self.order.sale.proxy.as_ref()?.buyer.as_ref()
    }

    fn holder(&self, id: &NationalId) -> Result<Holder, HolderError> {
        id.read_for(self.program, self.card_keys, time_for_ids(self.at_ms))
    }

    fn ration(&self, holder: &Holder) -> Ration {
        Ration::new(self.open_period(), holder, self.customer, self.at_ms)
    }

    /// `None`: no rule is known, or the site may sell to nobody.
    fn open_period(&self) -> Option<&RulePeriod> {
        let is_open = |it: &&RulePeriod| it.closed() == DenialReason::Unspecified;
        self.period.filter(is_open)
    }
}

fn largest_sale(period: &RulePeriod) -> Counted {
    Amount::whole(period.largest_sale).into()
}

/// An ID or a card is checked before it is sealed, after which nobody can correct it.
pub(crate) fn invalid_id(error: HolderError) -> Rejection {
    let message = format!("no gateway answers, and this is not a valid ID: {error}");
    Rejection::new(ErrorReason::InvalidCitizenId, message).of_field("citizen")
}

pub(crate) fn takes_no_lines() -> Rejection {
    let message = "no gateway answers, and this terminal does not know that the program takes decimals, baskets, settlements or cards: \
                   sell under it once online";
    Rejection::new(ErrorReason::UnknownProgram, message).of_field("program")
}
