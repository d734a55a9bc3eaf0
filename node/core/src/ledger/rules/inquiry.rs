//! Asks the function that decides sales many questions about one program, to find out what the program allows.

use quorate_proto::{
    id_scheme::IdScheme,
    ids::{ClassId, ProductId, SiteType},
    program::{Limit, Program},
    quantity::Amount,
    register::{Entitlement, RegisterRow},
    sale::{Claims, DenialDetail, DenialReason, Proxy},
};

use super::{
    judge::{self, Asked, Place},
    ration::{Holder, Line},
};
use crate::{error::CoreError, ledger::rows::KnownProgram};

/// A program that is ready for questions. Unlike [`super::explain`], a question copies no program and searches no later day.
pub struct Inquiry(KnownProgram);

/// A sale without a quantity, so that no amount denies it and hides the other clauses.
#[derive(Clone, Copy, Debug)]
pub struct Question {
    /// When, Unix milliseconds.
    pub at_ms: i64,
    /// The scheme of the holder's ID.
    pub id_scheme: IdScheme,
    /// Whether a valid card is shown; otherwise the ID is typed.
    pub has_card: bool,
    /// What the holder's ID says.
    pub claims: Claims,
    /// The holder's class.
    pub class: ClassId,
    /// Where.
    pub site_type: SiteType,
    /// Who buys for the holder, if it is a proxy.
    pub proxy: Option<Proxy>,
    /// What is asked for.
    pub product: ProductId,
}

/// The answer to a [`Question`].
#[derive(Clone, Debug)]
pub struct Finding {
    /// The first clause that denies the sale.
    pub denied: Option<DenialReason>,
    /// Says more than `denied`.
    pub detail: Option<DenialDetail>,
    /// What the holder's purchases of all products are counted against. Empty while the program is closed, or the card is not valid.
    pub limits: Vec<Limit>,
    /// The most that one sale may count; `None`: no rule is in force.
    pub largest_sale: Option<Amount>,
}

impl Inquiry {
    /// Prepares questions about this version of a program.
    #[must_use]
    pub fn new(program: Program) -> Self {
        Self(KnownProgram::new(program))
    }

    /// The program that is asked about.
    #[must_use]
    pub fn program(&self) -> &Program {
        &self.0.program
    }

    /// Judges the sale for a holder who has bought nothing.
    ///
    /// # Errors
    /// The instant lies outside the calendar.
    pub fn ask(&self, question: &Question) -> Result<Finding, CoreError> {
        let asked = Asked {
            id_scheme: question.id_scheme,
            card_serial: question.has_card.then_some(0),
            site_type: Some(question.site_type),
            place: Place::Own,
            site_suspended: false,
            proxy: question.proxy,
            lines: vec![Line::new(self.program(), Some(question.product), 0)],
            or_less: false,
            lifts_limits: false,
            exception: None,
        };
        let holder = Holder {
            claims: question.claims,
            row: RegisterRow {
                entitlement: Entitlement {
                    class: question.class,
                    ..Entitlement::default()
                },
                ..RegisterRow::default()
            },
            ..Holder::default()
        };
        let judged = judge::judge(&self.0, &asked, &holder, question.at_ms)?;
        let shares = judged.ration.iter().flat_map(|ration| ration.shares());
        Ok(Finding {
            denied: judged.denied,
            detail: judged.detail,
            limits: shares.map(|(limit, _)| limit.clone()).collect(),
            largest_sale: judged.rule.map(|it| judge::largest_sale(it).to_amount()),
        })
    }
}
