//! Decides a sale without recording it. Checks and sales use it.

use std::num::NonZeroU32;

use quorate_proto::{
    ids::{GroundId, SiteCode},
    outcome::{CommandError, CommandErrorKind},
    program::{Program, Rule},
    quantity::Decimals,
    sale::{DenialReason, Goods, Sale, SaleRequest, VerdictDetails},
};

use crate::ledger::{
    errors::{Undecided, unknown_program},
    holder::{account::Account, record::Denial},
    rows::KnownProgram,
    rules::{
        eligible,
        judge::{self, Asked, Judgement},
        ration::Holder,
    },
};

/// The decision on a sale, before anything is recorded.
#[derive(Clone, Debug)]
pub(crate) struct Decision<'p> {
    pub(crate) asked: Asked,
    pub(crate) holder: Holder<'p>,
    pub(crate) result: Result<&'p Rule, DenialReason>,
    /// By the rule in force.
    pub(crate) judged: Judgement<'p>,
    /// Denials: when such a sale could be granted, Unix milliseconds.
    pub(crate) next_eligible_ms: Option<i64>,
    pub(crate) decided_at_ms: i64,
}

/// What must be the same when a request is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Content<'s> {
    first: Goods,
    more: &'s [Goods],
    or_less: bool,
    exception: Option<GroundId>,
    site: SiteCode,
    proxy_ground: Option<GroundId>,
}

/// Decides without recording. Refuses a quantity that no sale may have, and a ground that the program does not list.
pub(crate) fn decide<'p>(
    account: &'p Account,
    known: &'p KnownProgram,
    sale: &SaleRequest,
) -> Result<Decision<'p>, Undecided> {
    if sale
        .exception()
        .is_some_and(|ground| known.program.exception(ground).is_none())
    {
        let why = "the program has no such exception";
        return Err(CommandError::new(CommandErrorKind::UnknownException, why).into());
    }
    let at_ms = account.judged_ms(known)?;
    let (asked, holder) = (
        Asked::new(&known.program, sale),
        account.holder(known, sale.claims)?,
    );
    let judged = judge::judge(known, &asked, &holder, at_ms)?;
    if judged.denied == Some(DenialReason::QuantityTooLarge) {
        let most = judged.rule.map_or(0, |rule| rule.sale_quantity_max);
        let why = format!("one sale holds at most {most} units");
        return Err(CommandError::new(CommandErrorKind::QuantityTooLarge, why).into());
    }
    let result = match (judged.denied, judged.rule) {
        (None, Some(rule)) => Ok(rule),
        (denied, _) => Err(denied.unwrap_or(DenialReason::ProgramClosed)),
    };
    let next_eligible_ms = match result {
        Ok(_) => None,
        Err(_) => eligible::after_denial(known, &asked, &holder, &judged, at_ms)?,
    };
    Ok(Decision {
        asked,
        holder,
        result,
        judged,
        next_eligible_ms,
        decided_at_ms: at_ms,
    })
}

impl Decision<'_> {
    /// The quantity of the first line that `or_less` grants.
    pub(crate) fn granted(&self) -> Option<NonZeroU32> {
        let steps = u32::try_from(self.judged.lines[0].steps).ok()?;
        NonZeroU32::new(steps).filter(|_| self.asked.or_less && self.result.is_ok())
    }

    /// For the answer under an extended program, by the ration as it is now.
    pub(crate) fn details(&self) -> VerdictDetails {
        let Judgement {
            ration,
            lines,
            detail,
            ..
        } = &self.judged;
        VerdictDetails {
            detail: *detail,
            balance: ration.as_ref().map(|ration| ration.balance(lines)),
            granted: self.granted(),
        }
    }
}

/// A request as it is recorded: the program's first product is never named, so naming it or not is the same sale; and it has
/// terms if the program is extended, whatever the gateway knew.
pub(crate) fn recorded(program: &Program, sale: &SaleRequest) -> Result<SaleRequest, CommandError> {
    let mut recorded = sale.clone();
    let more = recorded.terms.iter_mut().flat_map(|terms| &mut terms.more);
    for goods in std::iter::once(&mut recorded.goods).chain(more) {
        if let Some(id) = goods.product.filter(|id| !program.has_product(*id)) {
            let why = format!("program \"{}\" has no product \"{id}\"", program.id());
            return Err(CommandError::new(CommandErrorKind::UnknownProduct, why));
        }
        goods.product.take_if(|id| *id == program.first_product());
    }
    if program.is_extended() && sale.terms.is_none() {
        // The gateway does not know the program's decimals, and has sent whole units.
        if program.measure(sale.goods.product).decimals != Decimals::NONE {
            return Err(unknown_program(&program.id()));
        }
        recorded.terms = Some(Box::default());
    }
    Ok(recorded)
}

impl<'s> From<&'s SaleRequest> for Content<'s> {
    fn from(sale: &'s SaleRequest) -> Self {
        Self {
            first: sale.goods,
            more: sale.more(),
            or_less: sale.terms.as_ref().is_some_and(|terms| terms.or_less),
            exception: sale.exception(),
            site: sale.site.code,
            proxy_ground: sale.proxy.map(|proxy| proxy.ground),
        }
    }
}

impl<'s> From<&'s Sale> for Content<'s> {
    fn from(sale: &'s Sale) -> Self {
        let asked = sale.details.as_ref().and_then(|details| details.asked);
        Self {
            first: Goods {
                quantity: asked.unwrap_or(sale.goods.quantity),
                ..sale.goods
            },
            more: sale.more(),
            or_less: asked.is_some(),
            exception: sale.exception(),
            site: sale.site.code,
            proxy_ground: sale.proxy_ground,
        }
    }
}

impl<'s> From<&'s Denial> for Content<'s> {
    fn from(denial: &'s Denial) -> Self {
        let terms = denial.details.as_ref().map(|details| &details.terms);
        Self {
            first: denial.goods,
            more: terms.map_or(&[], |terms| &terms.more),
            or_less: terms.is_some_and(|terms| terms.or_less),
            exception: terms.and_then(|terms| terms.exception),
            site: denial.site_code,
            proxy_ground: denial.proxy_ground,
        }
    }
}
