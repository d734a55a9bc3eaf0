//! The rules that a journal stores, their clauses about days and proxies, and the objections to a sale. Pure.
//!
//! An objection stops the sale unless the clerk overrules it. `offline_rule.rs` finds the objections.

use derive_more::Display;
use prost::Message as _;
use quorate_client::{HolderError, SaleLine, SaleRequest};
use quorate_proto::{
    quantity::Amount,
    sale::Claims,
    time::unix_ms,
    v1::{DenialDetail, DenialReason, GetRulesResponse, RulePeriod},
};

use crate::limits::{RULES_BYTES_MAX, RULES_FRESH_MS};

/// What a terminal can say about a sale by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Review {
    /// False if the journal has no rule for that time. Then only the IDs were examined.
    pub is_rule_known: bool,
    /// Empty: nothing is known that speaks against the sale.
    pub objections: Vec<Objection>,
    /// The most that can be left of each product before this sale, as far as a limit is known.
    pub remaining: Vec<SaleLine>,
}

/// A reason to refuse a sale for which no gateway can be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
#[non_exhaustive]
pub enum Objection {
    /// The ID [is mistyped](quorate_client::NationalId::is_mistyped). Overruling the stored rule does not lift this.
    #[display("the ID's check digit does not match")]
    CheckDigit,
    /// The same for the person who buys for another.
    #[display("the check digit of the buyer's ID does not match")]
    BuyerCheckDigit,
    /// This site may sell to nobody now.
    #[display("{}", _0.text())]
    Closed(DenialReason),
    /// More units than this, which is the most that one sale may have.
    #[display("one sale may have at most {_0}")]
    LargestSale(u32),
    /// The rule does not let another person buy on this ground.
    #[display("{}", DenialReason::ProxyNotAllowed.text())]
    ProxyNotAllowed,
    /// It is not this person's day.
    #[display("{}", DenialReason::NotYourDay.text())]
    NotTheirDay,
    /// The ID or card is not valid under the program. No slip is written for it.
    InvalidId(HolderError),
    /// The ID was typed, and the program requires a card.
    #[display("{}", DenialDetail::CardNotValid.text())]
    CardRequired,
    /// The holder has no ration of one of the products, or is on hold.
    #[display("{}", DenialDetail::NotEntitled.text())]
    NotEntitled,
    /// The customer has bought as often as the rule allows.
    #[display("{}", DenialReason::AlreadyVisited.text())]
    AlreadyVisited,
    /// The lines count more than this, which is the most that can be left of one limit, in the program's unit.
    #[display("at most {_0} is left of the ration")]
    OverAmount(Amount),
    /// The ledger has refused this card as blocked.
    #[display("this card was refused as blocked")]
    CardBlocked,
    /// The ledger has said that the holder must buy at another site.
    #[display("{}", DenialDetail::NotOwnSite.text())]
    NotOwnSite,
    /// The customer's ration is used up unless a new period has begun, and only the wall clock shows that. The clerk should check the date.
    #[display("only this machine's clock shows that a new ration is due: check the date")]
    PeriodInDoubt,
}

/// The rules of one program, as a journal keeps them.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct KnownRules {
    /// When a gateway answered, Unix milliseconds by this machine's clock.
    pub(crate) asked_at_ms: i64,
    pub(crate) answer: GetRulesResponse,
}

impl Objection {
    /// Its name for programs: that of the denial or warning which the cluster would give.
    #[must_use]
    pub fn name(self) -> &'static str {
        let reason = match self {
            Self::CheckDigit => return "ID_CHECKSUM_MISMATCH",
            Self::BuyerCheckDigit => return "BUYER_ID_CHECKSUM_MISMATCH",
            Self::PeriodInDoubt => return "PERIOD_IN_DOUBT",
            Self::Closed(reason) => reason,
            Self::LargestSale(_) => DenialReason::QuantityTooLarge,
            Self::ProxyNotAllowed => DenialReason::ProxyNotAllowed,
            Self::NotTheirDay => DenialReason::NotYourDay,
            Self::NotEntitled | Self::OverAmount(_) => DenialReason::OverLimit,
            Self::InvalidId(_) => return "INVALID_CITIZEN_ID",
            Self::CardRequired | Self::CardBlocked => DenialReason::IdSchemeNotAccepted,
            Self::AlreadyVisited => DenialReason::AlreadyVisited,
            Self::NotOwnSite => DenialReason::SiteTypeNotAllowed,
        };
        reason.short_name()
    }
}

impl KnownRules {
    /// Keeps as many of the first periods as fit into a record.
    pub(crate) fn new(mut answer: GetRulesResponse, asked_at_ms: i64) -> Self {
        let proxies = answer.periods.iter_mut().flat_map(|it| &mut it.proxies);
        proxies.for_each(|proxy| proxy.note.clear());
        while answer.encoded_len() > RULES_BYTES_MAX && answer.periods.pop().is_some() {}
        Self {
            asked_at_ms,
            answer,
        }
    }

    /// `now_ms` is by this machine's clock.
    pub(crate) fn is_fresh(&self, now_ms: i64) -> bool {
        (0..RULES_FRESH_MS).contains(&now_ms.saturating_sub(self.asked_at_ms))
    }

    /// `at_ms` is by the ledger's clock.
    pub(crate) fn period_at(&self, at_ms: i64) -> Option<&RulePeriod> {
        self.answer.periods.iter().find(|period| {
            let start_ms = period.start.as_ref().and_then(unix_ms);
            let bounds = start_ms.zip(period.end.as_ref().and_then(unix_ms));
            bounds.is_some_and(|(start_ms, end_ms)| (start_ms..end_ms).contains(&at_ms))
        })
    }
}

pub(crate) fn admits_proxy(period: &RulePeriod, sale: &SaleRequest, claims: Claims) -> bool {
    sale.proxy.as_ref().is_none_or(|proxy| {
        let ground = proxy.ground.to_string();
        let mut listed = period.proxies.iter().filter(|it| it.ground == ground);
        listed.any(|it| is_born_in(claims, it.born_first, it.born_last).unwrap_or(true))
    })
}

pub(crate) fn is_their_day(period: &RulePeriod, claims: Claims, buyer: Option<Claims>) -> bool {
    let is_buyers_day = period.proxy_either_day && buyer.is_some_and(|it| is_day_of(period, it));
    is_day_of(period, claims) || is_buyers_day
}

/// `None`: the ID does not say.
pub(crate) fn is_born_in(claims: Claims, first: u32, last: u32) -> Option<bool> {
    let year = u32::from(claims.birth_year?);
    Some(first <= year && (last == 0 || year <= last))
}

/// A person whose ID does not contain the digit may buy on every day.
fn is_day_of(period: &RulePeriod, claims: Claims) -> bool {
    period.day_digits.as_ref().is_none_or(|day| {
        let digit = if day.of_birth_year {
            claims.birth_year.map(|year| u32::from(year % 10))
        } else {
            claims.id_digit.map(u32::from)
        };
        digit.is_none_or(|digit| day.digits.contains(&digit))
    })
}
