//! Applies a rule to a sale: which clause decides, and what remains.
//!
//! Checks, sales, slips, shadow rules and explanations all use this one function, so they cannot differ. The result
//! depends on the rule, the instant and the holder, and on nothing else.

use quorate_proto::{
    id_scheme::IdScheme,
    ids::{GroundId, SiteCode, SiteType},
    program::{CardUse, Program, Rotation, RotationDigit, Rule},
    quantity::{Amount, Counted},
    sale::{Claims, DenialDetail, DenialReason, Proxy, SaleRequest, Window},
};

use super::ration::{Entitled, Holder, Line, Ration};
use crate::{error::CoreError, ledger::rows::KnownProgram};

/// The parts of a sale that a rule depends on.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    pub(crate) id_scheme: IdScheme,
    /// `None`: the ID was typed.
    pub(crate) card_serial: Option<u32>,
    /// `None`: any site that may sell.
    pub(crate) site_type: Option<SiteType>,
    pub(crate) place: Place,
    pub(crate) site_suspended: bool,
    pub(crate) proxy: Option<Proxy>,
    /// One or more.
    pub(crate) lines: Vec<Line>,
    /// As much of the only line as fits.
    pub(crate) or_less: bool,
    /// An exception was stated that lifts the amounts and visits.
    pub(crate) lifts_limits: bool,
    /// The ground that was stated, if the program lists it.
    pub(crate) exception: Option<GroundId>,
}

/// Where a sale is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Site(SiteCode),
    /// An imagined sale at the holder's site.
    Own,
    /// An imagined sale to a holder who belongs to another site.
    Elsewhere,
}

/// What a rule allows and decides at an instant.
#[derive(Clone, Debug)]
pub(crate) struct Judgement<'p> {
    /// The rule; `None`: none is in force.
    pub(crate) rule: Option<&'p Rule>,
    /// Before this sale. `None`: the program is closed, or the card is not valid.
    pub(crate) ration: Option<Ration<'p>>,
    /// What was judged: the lines that were asked for, or as much as `or_less` grants, and at least one step.
    pub(crate) lines: Vec<Line>,
    /// The first clause that denies the sale.
    pub(crate) denied: Option<DenialReason>,
    pub(crate) detail: Option<DenialDetail>,
}

impl Asked {
    pub(crate) fn new(program: &Program, sale: &SaleRequest) -> Self {
        let terms = sale.terms.as_deref();
        let exception = sale
            .exception()
            .and_then(|ground| program.exception(ground));
        let lines = sale.lines();
        Self {
            id_scheme: sale.id_scheme,
            card_serial: terms.and_then(|terms| terms.card_serial),
            site_type: Some(sale.site.site_type),
            place: Place::Site(sale.site.code),
            site_suspended: sale.site_suspended,
            proxy: sale.proxy,
            lines: lines
                .map(|it| Line::new(program, it.product, it.quantity.get().into()))
                .collect(),
            or_less: terms.is_some_and(|terms| terms.or_less),
            lifts_limits: exception.is_some_and(|it| it.lifts_limits),
            exception: exception.map(|it| it.ground),
        }
    }

    /// The holder asks in person, with a valid card, at any site that may sell to them.
    pub(crate) fn in_person(
        program: &Program,
        id_scheme: IdScheme,
        holder: &Holder<'_>,
        lines: Vec<Line>,
    ) -> Self {
        Self {
            id_scheme,
            card_serial: program.cards().map(|_| holder.row.card_serial),
            site_type: None,
            place: Place::Own,
            site_suspended: false,
            proxy: None,
            lines,
            or_less: false,
            lifts_limits: false,
            exception: None,
        }
    }

    /// The same request for one step of its first product, within the limits.
    pub(crate) fn smallest(&self) -> Self {
        Self {
            lines: vec![Line {
                steps: 1,
                ..self.lines[0]
            }],
            lifts_limits: false,
            ..*self
        }
    }
}

impl Judgement<'_> {
    /// Of the tightest limit on the first line.
    pub(crate) fn window(&self) -> Option<Window> {
        let tightest = self.ration.as_ref()?.tightest(self.lines[0].product);
        tightest.map(|share| share.window)
    }

    /// Steps of the first line that its tightest amount allows; 0 while the program is closed.
    pub(crate) fn limit(&self) -> u32 {
        self.ration.as_ref().map_or(0, |it| it.limit(self.lines[0]))
    }

    /// Steps of the first line that are available; 0 once the last visit was made.
    pub(crate) fn remaining(&self) -> u32 {
        self.ration
            .as_ref()
            .map_or(0, |it| it.remaining(self.lines[0]))
    }
}

/// Applies the rule in force.
pub(crate) fn judge<'p>(
    known: &'p KnownProgram,
    asked: &Asked,
    holder: &Holder<'_>,
    at_ms: i64,
) -> Result<Judgement<'p>, CoreError> {
    judge_by(known.program.rule_at(at_ms), known, asked, holder, at_ms)
}

/// Applies this rule as if it were in force.
pub(crate) fn judge_by<'p>(
    rule: Option<&'p Rule>,
    known: &KnownProgram,
    asked: &Asked,
    holder: &Holder<'_>,
    at_ms: i64,
) -> Result<Judgement<'p>, CoreError> {
    let mut lines = asked.lines.clone();
    let without_ration = |lines, denied, detail| Judgement {
        rule,
        ration: None,
        lines,
        denied: Some(denied),
        detail,
    };
    let (Some(in_force), Some(ration)) = (rule, Ration::at(rule, known, holder, at_ms)?) else {
        return Ok(without_ration(lines, DenialReason::ProgramClosed, None));
    };
    if !has_valid_card(&known.program, asked, holder) {
        let detail = Some(DenialDetail::CardNotValid);
        return Ok(without_ration(
            lines,
            DenialReason::IdSchemeNotAccepted,
            detail,
        ));
    }
    if asked.or_less {
        let line = &mut lines[0];
        let left = if asked.lifts_limits {
            u32::MAX
        } else {
            ration.remaining(*line)
        };
        let most = left.min(largest_sale(in_force).steps_down(line.step));
        line.steps = line.steps.min(most.into()).max(1);
    }
    // A slip can name a product that was added after it was sold.
    let is_rationed =
        |it: &Line| known.program.has_product(it.product) && ration.covers(it.product);
    let mut detail = None;
    let denied = if !known.program.accepts(asked.id_scheme) {
        Some(DenialReason::IdSchemeNotAccepted)
    } else if is_too_large(&lines, largest_sale(in_force)) {
        Some(DenialReason::QuantityTooLarge)
    } else if asked.site_suspended {
        Some(DenialReason::SiteSuspended)
    } else if !asked.site_type.is_none_or(|it| admits_site(in_force, it)) {
        Some(DenialReason::SiteTypeNotAllowed)
    } else if is_tied_elsewhere(in_force, asked, &ration.entitled) {
        detail = Some(DenialDetail::NotOwnSite);
        Some(DenialReason::SiteTypeNotAllowed)
    } else if !admits_proxy(in_force, asked, holder.claims) {
        Some(DenialReason::ProxyNotAllowed)
    } else if !lines.iter().all(is_rationed) {
        detail = Some(DenialDetail::NotEntitled);
        Some(DenialReason::OverLimit)
    } else if !is_their_day(in_force, known, asked, holder.claims, at_ms)? {
        Some(DenialReason::NotYourDay)
    } else if asked.lifts_limits {
        None
    } else if ration.spent_visits().is_some() {
        Some(DenialReason::AlreadyVisited)
    } else {
        ration
            .exceeded(&lines)
            .next()
            .map(|_| DenialReason::OverLimit)
    };
    Ok(Judgement {
        rule,
        ration: Some(ration),
        lines,
        denied,
        detail,
    })
}

/// The most that the lines of one sale may count together.
pub(crate) fn largest_sale(rule: &Rule) -> Counted {
    Amount::whole(rule.sale_quantity_max).into()
}

pub(crate) fn is_too_large(lines: &[Line], largest: Counted) -> bool {
    lines.iter().map(|line| line.counted()).sum::<Counted>() > largest
}

/// A card must not be blocked, and a typed ID must not be able to bypass a block.
pub(crate) fn has_valid_card(program: &Program, asked: &Asked, holder: &Holder<'_>) -> bool {
    match asked.card_serial {
        Some(serial) => program.cards().is_some() && serial >= holder.row.card_serial,
        None => program.cards() != Some(CardUse::Required),
    }
}

fn admits_site(rule: &Rule, site_type: SiteType) -> bool {
    rule.site_types.is_empty() || rule.site_types.contains(&site_type)
}

/// Whether the rule requires the holder to buy at another site than this one.
fn is_tied_elsewhere(rule: &Rule, asked: &Asked, entitled: &Entitled<'_>) -> bool {
    let Some(own) = entitled.own_site_clause(rule) else {
        return false;
    };
    let is_elsewhere = match asked.place {
        Place::Site(code) => entitled.site.is_some_and(|site| site != code),
        Place::Own => false,
        Place::Elsewhere => true,
    };
    is_elsewhere
        && !asked
            .site_type
            .is_some_and(|it| own.exempts(it, asked.exception))
}

fn admits_proxy(rule: &Rule, asked: &Asked, claims: Claims) -> bool {
    let Some(proxy) = asked.proxy else {
        return true;
    };
    rule.proxies.iter().any(|listed| {
        let year = claims.birth_year;
        listed.id == proxy.ground && year.is_none_or(|year| listed.born.contains(year))
    })
}

/// Whether the day is the recipient's, or, where the rule says so, the buyer's.
fn is_their_day(
    rule: &Rule,
    known: &KnownProgram,
    asked: &Asked,
    claims: Claims,
    at_ms: i64,
) -> Result<bool, CoreError> {
    let Some(rotation) = &rule.rotation else {
        return Ok(true);
    };
    let date = known.calendar.day(at_ms)?.date;
    let digits = rotation.digits_on(date, known.program.is_holiday(date));
    let admits =
        |claims: Claims| digit_of(rotation, claims).is_none_or(|digit| digits.contains(digit));
    let buyer = asked.proxy.and_then(|proxy| proxy.buyer);
    Ok(admits(claims) || (rule.proxy_either_day && buyer.is_some_and(admits)))
}

/// The digit that decides which days are the person's; `None`: the ID does not contain it, and every day is.
pub(super) fn digit_of(rotation: &Rotation, claims: Claims) -> Option<u8> {
    match rotation.digit {
        RotationDigit::BirthYear => claims.birth_year.map(|year| (year % 10) as u8),
        RotationDigit::Id => claims.id_digit,
    }
}
