//! Ration programs: what is rationed, and dated rule versions in a time zone.
//!
//! [`Program::new`] checks every invariant once, so code that has a [`Program`] does not check it again. Programs are
//! stored and sent as a [`ProgramDraft`]; [`contract`] converts them from and to the operators' contract.

mod checks;
pub mod contract;
mod erasure;
mod error;
mod horizons;
mod limit;
mod options;
mod own_site;
mod product;
mod rule;
#[doc(hidden)]
pub mod sample;
mod successor;
mod zone;

use jiff::{civil::Date, tz::TimeZone};
use minicbor::{Decode, Decoder, Encode, Encoder, encode::Write};

use crate::{
    encoding::added,
    id_scheme::{DefinedScheme, IdScheme},
    ids::{ClassId, ProductId, ProgramId, RuleId},
    limits,
    quantity::Decimals,
    sale::Sale,
};

pub use error::{LimitError, OwnSiteError, ProgramError, RuleError};
pub use horizons::Horizons;
pub use limit::{Allowance, Limit, Period};
pub use options::{CardUse, Exception, Names};
pub use own_site::OwnSite;
pub use product::{Measure, Product, StockLevels};
pub use rule::{
    BirthYearLimit, BirthYears, Digits, ProxyGround, Rotation, RotationDates, RotationDigit, Rule,
    RuleState, WindowKind,
};
pub(crate) use rule::{date, optional_date};
pub use zone::ZoneRules;

/// A valid program. See [`Program::new`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// The holidays ascend, and the time zone has its canonical name.
    parts: Box<ProgramDraft>,
    zone: TimeZone,
    /// See [`Program::is_extended`].
    is_extended: bool,
}

/// A program that has not been checked.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ProgramDraft {
    /// Identifies the program.
    #[n(0)]
    pub id: ProgramId,
    /// Increases by one with every change.
    #[n(1)]
    pub version: u64,
    /// IANA name.
    #[n(2)]
    pub time_zone: String,
    /// What is rationed; the first is the default. Empty: one product with the id of the program.
    #[n(3)]
    pub products: Vec<Product>,
    /// Local dates.
    #[cbor(n(4), with = "rule::dates")]
    pub holidays: Vec<Date>,
    /// By effective instant.
    #[n(5)]
    pub rules: Vec<Rule>,
    /// The accepted built-in schemes of IDs; one or more, unless the program defines its own.
    #[n(6)]
    pub id_schemes: Vec<IdScheme>,
    /// The offsets of the time zone; `None`: those of this build. The cluster sets them, so that replicas of different builds
    /// agree on when a day begins.
    #[n(7)]
    pub zone_rules: Option<ZoneRules>,
    /// Days after which sales and denials are erased; `None`: [`limits::ERASE_AFTER_DAYS_DEFAULT`].
    #[n(8)]
    pub erase_after_days: Option<u16>,
    /// Set if this is what is left of a removed program: when it was removed, Unix milliseconds.
    #[n(9)]
    pub removed_at_ms: Option<i64>,
    /// The unit of amounts, and of products that name none; `None`: pieces.
    #[n(10)]
    pub unit: Option<String>,
    /// Of products that name none; `None`: whole units.
    #[n(11)]
    pub decimals: Option<Decimals>,
    /// The classes of holders, without [`ClassId::other`].
    #[cbor(n(12), with = "added", has_nil)]
    pub classes: Vec<ClassId>,
    /// Further accepted schemes of IDs. Cards name them by their index.
    #[cbor(n(13), with = "added", has_nil)]
    pub defined_schemes: Vec<DefinedScheme>,
    /// `None`: it has no cards.
    #[n(14)]
    pub cards: Option<CardUse>,
    /// Grounds that a clerk may state.
    #[cbor(n(15), with = "added", has_nil)]
    pub exceptions: Vec<Exception>,
    /// The languages of pages, the default first.
    #[cbor(n(16), with = "added", has_nil)]
    pub languages: Vec<Names>,
    /// A symbol for pages, such as an emoji.
    #[n(17)]
    pub icon: Option<String>,
}

impl Program {
    /// Checks a program. Without rules of its own, its time zone must be in the database compiled into this crate; the
    /// machine's is never used.
    /// Rules ascend by effective instant, and no two active ones share theirs; ids are distinct; a rule that is not
    /// closed has a limit and a largest sale of 1 or more; a window spans at most 31 days. The largest sale may be
    /// above the limit: a quantity between them is denied instead of being an error.
    ///
    /// # Errors
    /// Names the broken invariant and the rule.
    pub fn new(mut draft: ProgramDraft) -> Result<Self, ProgramError> {
        if draft.time_zone.len() > limits::TIME_ZONE_BYTES_MAX {
            return Err(ProgramError::TimeZone);
        }
        let zone = zone::load(&draft.time_zone, draft.zone_rules.as_ref());
        let zone = zone.ok_or(ProgramError::TimeZone)?;
        draft.time_zone = zone.iana_name().ok_or(ProgramError::TimeZone)?.to_owned();
        checks::products(&draft.products)?;
        checks::id_schemes(&draft.id_schemes, &draft.defined_schemes)?;
        options::check(&draft)?;
        draft.holidays = checks::holidays(draft.holidays)?;
        if draft.rules.is_empty() || draft.rules.len() > limits::RULES_MAX {
            return Err(ProgramError::RuleCount);
        }
        for (index, rule) in draft.rules.iter().enumerate() {
            checks::order(&draft.rules[..index], rule)?;
            let checked = checks::rule(rule)
                .and_then(|()| limit::check_all(rule, &draft))
                .and_then(|()| own_site::check(rule, &draft).map_err(RuleError::OwnSite));
            checked.map_err(|error| ProgramError::Rule {
                rule: rule.id,
                error,
            })?;
        }
        checks::erase_after_days(draft.erase_after_days, &draft.rules)?;
        Ok(Self {
            is_extended: options::uses_a_later_key(&draft),
            parts: Box::new(draft),
            zone,
        })
    }

    /// The parts, to be changed or encoded.
    #[must_use]
    pub fn to_draft(&self) -> ProgramDraft {
        ProgramDraft::clone(&self.parts)
    }

    /// The same program as version `version`.
    #[must_use]
    pub fn with_version(mut self, version: u64) -> Self {
        self.parts.version = version;
        self
    }

    /// The rules of its time zone, once the cluster has set them.
    #[must_use]
    pub fn zone_rules(&self) -> Option<&ZoneRules> {
        self.parts.zone_rules.as_ref()
    }

    /// The same program with these rules of its time zone; `None` if it has the same or later ones, or they cannot be read.
    #[must_use]
    pub fn with_zone_rules(&self, rules: &ZoneRules) -> Option<Self> {
        if !rules.supersede(self.zone_rules()) {
            return None;
        }
        Some(Self {
            zone: zone::load(self.time_zone(), Some(rules))?,
            is_extended: self.is_extended,
            parts: Box::new(ProgramDraft {
                zone_rules: Some(rules.clone()),
                ..self.to_draft()
            }),
        })
    }

    /// The program as an operator has written it. It stays as it is if this build does not know its time zone.
    #[must_use]
    pub fn without_zone_rules(&self) -> Self {
        // A removed program would not get them again.
        if self.is_removed() {
            return self.clone();
        }
        let written = Self::new(ProgramDraft {
            zone_rules: None,
            ..self.to_draft()
        });
        written.unwrap_or_else(|_| self.clone())
    }

    /// Whether this is a later version than `stored`, or the same one with later rules of its time zone.
    #[must_use]
    pub fn supersedes(&self, stored: &Self) -> bool {
        let has_later_zone = |rules: &ZoneRules| rules.supersede(stored.zone_rules());
        self.version() > stored.version()
            || self.version() == stored.version() && self.zone_rules().is_some_and(has_later_zone)
    }

    /// The same program without the rules that `newer` omits and that had ended by this instant, Unix milliseconds. A rule ends
    /// when a later one comes into force.
    #[must_use]
    pub fn without_ended_rules(&self, newer: &Self, ended_by_ms: i64) -> Self {
        let rules = self.rules();
        let is_in_force =
            |rule: &Rule| rule.state == RuleState::Active && rule.effective_from_ms <= ended_by_ms;
        let ended = &rules[..rules.iter().rposition(is_in_force).unwrap_or(0)];
        let mut kept = self.clone();
        kept.parts
            .rules
            .retain(|rule| !ended.contains(rule) || newer.rule(rule.id).is_some());
        kept.is_extended = options::uses_a_later_key(&kept.parts);
        kept
    }

    /// The same program without the rules that had ended long before `now_ms` and precede all that `stored` has kept. A file that
    /// still has them does not bring them back.
    #[must_use]
    pub fn without_rules_dropped_from(&self, stored: &Self, now_ms: i64) -> Self {
        let starts = stored.rules().iter().map(|rule| rule.effective_from_ms);
        let long_ago_ms = now_ms.saturating_sub(limits::ENDED_RULE_KEPT_MS);
        self.without_ended_rules(stored, starts.fold(long_ago_ms, i64::min))
    }

    /// Identifies the program.
    #[must_use]
    pub fn id(&self) -> ProgramId {
        self.parts.id
    }

    /// IANA name.
    #[must_use]
    pub fn time_zone(&self) -> &str {
        &self.parts.time_zone
    }

    /// The time zone itself.
    #[must_use]
    pub fn zone(&self) -> &TimeZone {
        &self.zone
    }

    /// Increases by one with every change.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.parts.version
    }

    /// As listed; empty: one product with the id of the program.
    #[must_use]
    pub fn products(&self) -> &[Product] {
        &self.parts.products
    }

    /// The default product: sales that name none are of it.
    #[must_use]
    pub fn first_product(&self) -> ProductId {
        let first = self.parts.products.first();
        first.map_or_else(|| self.parts.id.into(), |product| product.id)
    }

    /// The product of a sale.
    #[must_use]
    pub fn product_of(&self, sale: &Sale) -> ProductId {
        sale.goods.product.unwrap_or_else(|| self.first_product())
    }

    /// Whether this product is rationed by the program.
    #[must_use]
    pub fn has_product(&self, id: ProductId) -> bool {
        id == self.first_product() || self.parts.products.iter().any(|product| product.id == id)
    }

    /// The accepted built-in schemes of IDs, as listed.
    #[must_use]
    pub fn id_schemes(&self) -> &[IdScheme] {
        &self.parts.id_schemes
    }

    /// Whether a person with an ID of this scheme has a ration.
    #[must_use]
    pub fn accepts(&self, scheme: IdScheme) -> bool {
        match scheme {
            IdScheme::Defined => !self.parts.defined_schemes.is_empty(),
            built_in => self.parts.id_schemes.contains(&built_in),
        }
    }

    /// Local dates, ascending.
    #[must_use]
    pub fn holidays(&self) -> &[Date] {
        &self.parts.holidays
    }

    /// Whether the local date is listed.
    #[must_use]
    pub fn is_holiday(&self, date: Date) -> bool {
        self.parts.holidays.binary_search(&date).is_ok()
    }

    /// By effective instant.
    #[must_use]
    pub fn rules(&self) -> &[Rule] {
        &self.parts.rules
    }

    /// The rule in force: the last active one that is not after this instant, Unix milliseconds.
    #[must_use]
    pub fn rule_at(&self, at_ms: i64) -> Option<&Rule> {
        let mut latest_first = self.parts.rules.iter().rev();
        latest_first.find(|rule| rule.state == RuleState::Active && rule.effective_from_ms <= at_ms)
    }

    /// The next instant after this one at which another rule comes into force, Unix milliseconds.
    #[must_use]
    pub fn next_change_ms(&self, after_ms: i64) -> Option<i64> {
        let rules = self.parts.rules.iter();
        let mut active = rules.filter(|rule| rule.state == RuleState::Active);
        let next = active.find(|rule| rule.effective_from_ms > after_ms)?;
        Some(next.effective_from_ms)
    }

    /// Shadow rules that have started at this instant, Unix milliseconds.
    pub fn shadows_at(&self, at_ms: i64) -> impl Iterator<Item = &Rule> {
        self.parts
            .rules
            .iter()
            .filter(move |rule| rule.state == RuleState::Shadow && rule.effective_from_ms <= at_ms)
    }

    /// The rule version with that id.
    #[must_use]
    pub fn rule(&self, id: RuleId) -> Option<&Rule> {
        self.parts.rules.iter().find(|rule| rule.id == id)
    }
}

impl<C> Encode<C> for Program {
    fn encode<W: Write>(
        &self,
        e: &mut Encoder<W>,
        ctx: &mut C,
    ) -> Result<(), minicbor::encode::Error<W::Error>> {
        self.parts.encode(e, ctx)
    }
}

impl<'b, C> Decode<'b, C> for Program {
    fn decode(d: &mut Decoder<'b>, ctx: &mut C) -> Result<Self, minicbor::decode::Error> {
        let draft = ProgramDraft::decode(d, ctx)?;
        Self::new(draft).map_err(minicbor::decode::Error::message)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn rule(id: &str, effective_from_ms: i64) -> Rule {
        sample::rule(id, effective_from_ms, 2)
    }

    fn draft() -> ProgramDraft {
        sample::draft(vec![rule("r1", 1), rule("r2", 2)])
    }

    #[test]
    fn each_broken_invariant_is_named() {
        type Break = fn(&mut ProgramDraft);
        let cases: [(Break, &str); 14] = [
            (|p| p.time_zone = "Asia/Nowhere".to_owned(), "time zone"),
            (|p| p.time_zone = "x".repeat(99), "time zone"),
            (|p| p.rules.clear(), "1 to 64 rules"),
            (|p| p.id_schemes.clear(), "ID schemes"),
            (|p| p.id_schemes.push(IdScheme::KrRrn), "ID schemes"),
            (
                |p| p.rules = vec![rule("r1", 1); limits::RULES_MAX + 1],
                "1 to 64 rules",
            ),
            (|p| p.rules[1].effective_from_ms = 1, "come into force"),
            (|p| p.rules[0].effective_from_ms = -1, "come into force"),
            (|p| p.rules[1].id = p.rules[0].id, "listed twice"),
            (|p| p.rules[1].limit = 0, "rule r2: the limit"),
            (
                |p| p.rules[1].sale_quantity_max = 0,
                "rule r2: the largest sale",
            ),
            (
                |p| p.rules[1].window = WindowKind::RollingDays(32),
                "rule r2: the window",
            ),
            (
                |p| p.holidays = vec![Date::constant(2020, 5, 5); 2],
                "holiday 2020-05-05",
            ),
            (
                |p| p.products = vec![Product::new(p.id.into(), "Mask"); 2],
                "product mask",
            ),
        ];
        assert!(Program::new(draft()).is_ok());
        for (break_it, expected) in cases {
            let mut broken = draft();
            break_it(&mut broken);
            let error = Program::new(broken).unwrap_err().to_string();
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
