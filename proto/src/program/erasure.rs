//! When the sales of a program are erased, and how a whole program is.

use super::{Product, Program, ProgramDraft, Rule, RuleState, WindowKind};
use crate::limits;

impl Program {
    /// Days after which sales and denials are erased; `None`: [`limits::ERASE_AFTER_DAYS_DEFAULT`].
    #[must_use]
    pub fn erase_after_days(&self) -> Option<u16> {
        self.parts.erase_after_days
    }

    /// The age at which sales and denials are erased, milliseconds.
    #[must_use]
    pub fn erase_after_ms(&self) -> i64 {
        let days = self.erase_after_days();
        i64::from(days.unwrap_or(limits::ERASE_AFTER_DAYS_DEFAULT)) * limits::DAY_MS
    }

    /// The instant from which no rule allows a sale any more, Unix milliseconds; `None`: the program has no end.
    #[must_use]
    pub fn ends_at_ms(&self) -> Option<i64> {
        let mut rules = self.rules().iter();
        let last = rules.rfind(|rule| rule.state == RuleState::Active)?;
        match last.window {
            _ if last.closed => Some(last.effective_from_ms),
            WindowKind::FixedDates { last: day, .. } => {
                let end = self.zone.to_timestamp(day.tomorrow().ok()?.at(0, 0, 0, 0));
                Some(end.ok()?.as_millisecond().max(last.effective_from_ms))
            }
            WindowKind::CalendarWeek | WindowKind::RollingDays(_) => None,
        }
    }

    /// What is left of the program when it is removed: its next version, which allows nothing, and still names the product of
    /// the sales that have to be erased. As the newest version, it replaces the program wherever the two meet: in a shard that
    /// was away, and in a backup whose shards were copied at different times.
    #[must_use]
    pub fn removed(&self, at_ms: i64) -> Self {
        self.remains(at_ms, vec![Product::new(self.first_product(), "")])
    }

    /// The same with the unit and the decimals of every product. Sites keep their stock in these.
    #[must_use]
    pub fn removed_with_products(&self, at_ms: i64) -> Self {
        let products = self.product_ids().map(|id| {
            let listed = self.products().iter().find(|it| it.id == id);
            Product {
                unit: listed.and_then(|it| it.unit.clone()),
                decimals: listed.and_then(|it| it.decimals),
                ..Product::new(id, "")
            }
        });
        self.remains(at_ms, products.collect())
    }

    /// The same with its time zone, by which statements keep their days.
    #[must_use]
    pub fn removed_with_zone(&self, at_ms: i64) -> Self {
        let rest = Self::new(ProgramDraft {
            time_zone: self.time_zone().to_owned(),
            zone_rules: self.zone_rules().cloned(),
            ..self.removed_with_products(at_ms).to_draft()
        });
        rest.expect("its time zone is that of a valid program")
    }

    fn remains(&self, at_ms: i64, products: Vec<Product>) -> Self {
        let closed = Rule {
            closed: true,
            proxies: Vec::new(),
            birth_year_limits: Vec::new(),
            allow: Vec::new(),
            own_site: None,
            ..self.rules()[0].clone()
        };
        let rest = Self::new(ProgramDraft {
            version: self.version() + 1,
            time_zone: "UTC".to_owned(),
            products,
            holidays: Vec::new(),
            rules: vec![closed],
            zone_rules: None,
            erase_after_days: None,
            removed_at_ms: Some(at_ms),
            classes: Vec::new(),
            exceptions: Vec::new(),
            languages: Vec::new(),
            ..self.to_draft()
        });
        rest.expect("its parts are those of a valid program")
    }

    /// Whether this is what is left of a removed program.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.parts.removed_at_ms.is_some()
    }
}
