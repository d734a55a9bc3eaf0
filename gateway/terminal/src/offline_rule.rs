//! What a terminal can decide without a gateway. Pure.
//!
//! The Python package and the till have the same function. `proto/vectors/offline-rule.json` has examples for all three.

use quorate_client::{Holder, HolderError, NationalId, Order, Rejection, SaleLine};
use quorate_proto::{
    quantity::{Amount, Counted},
    status::ErrorReason,
    v1::{CardUse, DenialReason, ProgramSummary, RulePeriod},
};

use crate::{
    goods::{self, Measured},
    memory::Memory,
    ration::Ration,
    rules::{self, Objection, Review},
};

/// What gateways have said about the program of an order.
#[derive(Clone, Copy)]
pub(crate) struct Stored<'a> {
    /// `None`: it is not known to take lines.
    pub(crate) program: Option<&'a ProgramSummary>,
    pub(crate) card_keys: &'a [[u8; 32]],
    /// The rule in force; `None`: it is not known.
    pub(crate) period: Option<&'a RulePeriod>,
}

/// The result of the offline rule.
pub(crate) struct Decision {
    /// The lines for the slip, or why there can be none. Empty for a program that takes no lines. With `or_less`, the line has as
    /// much as seems to fit. If nothing does, the review objects, and the line has what a clerk who overrules that may sell.
    pub(crate) lines: Result<Vec<SaleLine>, Rejection>,
    pub(crate) review: Review,
}

/// Objects to the order where the ledger would, as far as the stored rule and the customer's earlier visits show that. `at_ms` is by
/// the ledger's clock.
pub(crate) fn decide(
    order: &Order,
    stored: Stored<'_>,
    customer: &Memory<'_>,
    at_ms: i64,
) -> Decision {
    let case = Case {
        order,
        stored,
        customer,
        at_ms,
    };
    let Some(program) = stored.program else {
        let is_plain = order.is_plain() && !order.sale.citizen.is_card();
        return Decision {
            lines: is_plain.then(Vec::new).ok_or_else(takes_no_lines),
            review: case.review_in_older_form(),
        };
    };
    let mut review = rules::review(&order.sale, None, at_ms);
    review.is_rule_known = stored.period.is_some();
    let lines = match case.holder(&order.sale.citizen, program) {
        Ok(holder) => {
            case.review(program, &holder, &mut review);
            case.lines(program, &holder)
        }
        Err(error) => {
            review.objections.push(Objection::InvalidId(error));
            Err(invalid_id(error))
        }
    };
    Decision { lines, review }
}

/// Whether a remembered customer had too little left at `at_ms` for the `lines` that [`decide`] grants at a later time.
pub(crate) fn was_used_up(
    order: &Order,
    lines: &[SaleLine],
    stored: Stored<'_>,
    customer: &Memory<'_>,
    at_ms: i64,
) -> bool {
    let case = Case {
        order,
        stored,
        customer,
        at_ms,
    };
    customer.is_known() && case.exceeds_ration(lines)
}

/// The arguments of [`decide`].
struct Case<'a> {
    order: &'a Order,
    stored: Stored<'a>,
    customer: &'a Memory<'a>,
    at_ms: i64,
}

impl Case<'_> {
    fn lines(&self, program: &ProgramSummary, holder: &Holder) -> Result<Vec<SaleLine>, Rejection> {
        let mut lines = goods::ordered(self.order, program).map_err(goods::rejection)?;
        if self.order.or_less {
            lines[0].steps = match self.fitting(&self.ration(holder), program, lines[0]) {
                0 => self.within_largest_sale(lines[0]).max(1),
                steps => steps,
            };
        }
        Ok(goods::named(&lines))
    }

    fn review(&self, program: &ProgramSummary, holder: &Holder, review: &mut Review) {
        let closed = self.stored.period.map(RulePeriod::closed);
        let closed = closed.filter(|it| *it != DenialReason::Unspecified);
        review.objections.extend(closed.map(Objection::Closed));
        let is_blocked = self.customer.last_answer().is_some_and(|it| it.is_blocked);
        review
            .objections
            .extend(is_blocked.then_some(Objection::CardBlocked));
        let (None, Ok(mut lines)) = (closed, goods::ordered(self.order, program)) else {
            return;
        };
        let ration = self.ration(holder);
        if self.order.or_less {
            lines[0].steps = self.fitting(&ration, program, lines[0]).max(1);
        }
        review
            .objections
            .extend(self.broken_clauses(program, holder, &lines));
        if !is_blocked {
            review
                .objections
                .extend(ration.objections(&lines, self.is_lifted(program)));
        }
        let left = lines
            .iter()
            .filter_map(|it| Some(it.line(ration.remaining(*it)?)));
        review.remaining = left.collect();
    }

    fn review_in_older_form(&self) -> Review {
        let sale = &self.order.sale;
        let mut review = rules::review(sale, self.stored.period, self.at_ms);
        let first = self.objection_in_older_form();
        // More than the whole ration has an objection of its own.
        let is_said = matches!(first, Some(Objection::OverAmount(left)) if review.objections.contains(&Objection::OverLimit(left.whole_down())));
        review.objections.extend(first.filter(|_| !is_said));
        review
    }

    fn objection_in_older_form(&self) -> Option<Objection> {
        let sale = &self.order.sale;
        let mut holder = Holder::default();
        holder.reading = sale.citizen.read(self.at_ms).ok().flatten();
        let line = Measured::in_older_form(sale.program, sale.quantity);
        self.ration(&holder)
            .objections(&[line], false)
            .into_iter()
            .next()
    }

    fn exceeds_ration(&self, lines: &[SaleLine]) -> bool {
        let Some(program) = self.stored.program else {
            return self.objection_in_older_form().is_some();
        };
        let lines = goods::measured(lines, program).unwrap_or_default();
        let is_lifted = self.is_lifted(program);
        self.holder(&self.order.sale.citizen, program)
            .is_ok_and(|holder| {
                !self
                    .ration(&holder)
                    .objections(&lines, is_lifted)
                    .is_empty()
            })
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
        left.unwrap_or(u32::MAX).min(self.within_largest_sale(line))
    }

    /// The steps of a line that one sale may have.
    fn within_largest_sale(&self, line: Measured) -> u32 {
        let most = self
            .open_period()
            .map(|it| largest_sale(it).steps_down(line.step));
        most.unwrap_or(u32::MAX).min(line.steps)
    }

    fn is_lifted(&self, program: &ProgramSummary) -> bool {
        let mut lifting = program.exceptions.iter().filter(|it| it.lifts_limits);
        self.order
            .exception
            .is_some_and(|ground| lifting.any(|it| it.ground == ground.as_str()))
    }

    fn holder(&self, id: &NationalId, program: &ProgramSummary) -> Result<Holder, HolderError> {
        id.read_for(program, self.stored.card_keys, self.at_ms)
    }

    fn ration(&self, holder: &Holder) -> Ration {
        Ration::new(self.open_period(), holder, self.customer, self.at_ms)
    }

    /// `None`: no rule is known, or the site may sell to nobody.
    fn open_period(&self) -> Option<&RulePeriod> {
        let is_open = |it: &&RulePeriod| it.closed() == DenialReason::Unspecified;
        self.stored.period.filter(is_open)
    }
}

fn largest_sale(period: &RulePeriod) -> Counted {
    Amount::whole(period.largest_sale).into()
}

/// An ID or a card is checked before it is sealed, after which nobody can correct it.
pub(crate) fn invalid_id(error: HolderError) -> Rejection {
    Rejection {
        reason: Some(ErrorReason::InvalidCitizenId),
        message: format!("no gateway answers, and this is not a valid ID: {error}"),
        field: Some("citizen".to_owned()),
    }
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
