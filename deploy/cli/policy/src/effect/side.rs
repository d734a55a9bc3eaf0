//! One version of a program at an instant at which it sells.

use quorate_core::{
    CoreError,
    ledger::{Finding, Inquiry, Question},
};
use quorate_proto::{
    id_scheme::IdScheme,
    ids::{ClassId, SiteType},
    program::{Program, Rule},
    sale::{Claims, DenialDetail, DenialReason},
};

use crate::text::allow::all_classes;

/// The judge names only the first clause that denies a sale. So each question changes one thing in a sale that is granted.
pub(super) struct Side<'i> {
    inquiry: &'i Inquiry,
    granted: Question,
    /// The rule in force.
    pub(super) rule: &'i Rule,
}

impl<'i> Side<'i> {
    /// Finds a sale that is granted, clause by clause in the judge's order. `None`: the program is closed.
    pub(super) fn open_at(inquiry: &'i Inquiry, at_ms: i64) -> Result<Option<Self>, CoreError> {
        let program = inquiry.program();
        let mut sale = Question {
            at_ms,
            id_scheme: IdScheme::Defined,
            has_card: false,
            // An ID without digits may buy on every day.
            claims: Claims::default(),
            class: ClassId::other(),
            site_type: SiteType::PHARMACY,
            proxy: None,
            product: program.first_product(),
        };
        let first = inquiry.ask(&sale)?;
        let is_open = first.denied != Some(DenialReason::ProgramClosed);
        let Some(rule) = program.rule_at(at_ms).filter(|_| is_open) else {
            return Ok(None);
        };
        sale.has_card = first.detail == Some(DenialDetail::CardNotValid);
        let (mut schemes, mut types) = (IdScheme::ALL.into_iter(), site_types());
        let mut classes = all_classes(program);
        loop {
            let finding = inquiry.ask(&sale)?;
            let is_covered = |id: &_| finding.limits.iter().any(|limit| limit.covers(*id));
            let next = match finding.denied {
                None => break,
                Some(DenialReason::IdSchemeNotAccepted) => {
                    let id_scheme = schemes.next();
                    id_scheme.map(|id_scheme| Question { id_scheme, ..sale })
                }
                Some(DenialReason::SiteTypeNotAllowed) => {
                    types.next().map(|site_type| Question { site_type, ..sale })
                }
                Some(_) => match program.product_ids().find(is_covered) {
                    Some(product) if product != sale.product => Some(Question { product, ..sale }),
                    _ => classes.next().map(|class| Question { class, ..sale }),
                },
            };
            let Some(next) = next else {
                return Ok(None);
            };
            sale = next;
        }
        Ok(Some(Self {
            inquiry,
            granted: sale,
            rule,
        }))
    }

    pub(super) fn program(&self) -> &'i Program {
        self.inquiry.program()
    }

    /// Judges the granted sale with this change.
    pub(super) fn ask(&self, change: impl FnOnce(&mut Question)) -> Result<Finding, CoreError> {
        let mut question = self.granted;
        change(&mut question);
        self.inquiry.ask(&question)
    }
}

/// Whether the sale with this change is newly granted (true) or newly denied (false) for this reason; `None`: neither.
pub(super) fn switch(
    sides: [&Side<'_>; 2],
    reason: DenialReason,
    change: impl Fn(&mut Question),
) -> Result<Option<bool>, CoreError> {
    let [was, is] = sides.map(|side| side.ask(&change).map(|it| it.denied != Some(reason)));
    let (was, is) = (was?, is?);
    Ok((was != is).then_some(is))
}

/// Every type that a site can have.
pub(super) fn site_types() -> impl Iterator<Item = SiteType> {
    (1..).map_while(|number: u32| SiteType::try_from(number).ok())
}
