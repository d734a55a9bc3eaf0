//! Random programs, changes of them, and sales. All values come from short lists, so that they often meet.

use std::num::NonZeroU32;

use jiff::{ToSpan as _, civil::Date};
use quorate_core::ledger::Situation;
use quorate_proto::{
    id_scheme::IdScheme,
    ids::SiteType,
    program::{
        Allowance, BirthYearLimit, BirthYears, CardUse, Digits, Exception, Limit, OwnSite, Period,
        Product, Program, ProgramDraft, ProxyGround, Rotation, RotationDates, RotationDigit, Rule,
        RuleState, WindowKind, sample,
    },
    quantity::Amount,
    register::{Entitlement, RegisterRow},
    sale::{Claims, Goods, Proxy},
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::{gives_birth_year, gives_last_digit, text::allow::all_classes};

const HOUR_MS: i64 = 3_600_000;

/// Midnight of [`FIRST_DAY`] in Seoul.
const START_MS: i64 = 1_772_290_800_000;
const FIRST_DAY: Date = Date::constant(2026, 3, 1);

/// The time of each change. Rules begin before it and after it.
pub(super) const NOW_MS: i64 = START_MS + (6 * 24 + 10) * HOUR_MS;

const GROUNDS: [&str; 2] = ["age", "storm"];

pub(super) struct Random(StdRng);

impl Random {
    pub(super) fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    fn one<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.0.random_range(0..all.len())].clone()
    }

    fn some<T>(&mut self, all: impl IntoIterator<Item = T>) -> Vec<T> {
        all.into_iter().filter(|_| self.one_in(2)).collect()
    }

    fn one_in(&mut self, count: u32) -> bool {
        self.0.random_ratio(1, count)
    }

    fn date(&mut self) -> Date {
        FIRST_DAY + self.0.random_range(0..24).days()
    }

    fn born(&mut self) -> BirthYears {
        BirthYears {
            first: self.one(&[None, Some(1998), Some(2002)]),
            last: self.one(&[None, Some(2002), Some(2005)]),
        }
    }

    pub(super) fn program(&mut self) -> Program {
        loop {
            let mut draft = sample::draft(Vec::new());
            for _ in 0..self.one(&[1, 2, 3]) {
                add_product(&mut draft);
            }
            for _ in 0..self.one(&[0, 1, 2]) {
                add_class(&mut draft);
            }
            for _ in 0..self.one(&[1, 2, 3]) {
                self.add_rule(&mut draft);
            }
            draft.rules[0].effective_from_ms = START_MS;
            for _ in 0..8 {
                self.change_option(&mut draft);
            }
            if let Ok(program) = Program::new(draft) {
                return program;
            }
        }
    }

    /// A version that the cluster takes, with one change or a few.
    pub(super) fn successor(&mut self, program: &Program) -> Program {
        loop {
            let mut draft = program.to_draft();
            for _ in 0..self.one(&[1, 1, 3]) {
                match self.0.random_range(0..15) {
                    0 => add_product(&mut draft),
                    1 => add_class(&mut draft),
                    2 | 3 => self.add_rule(&mut draft),
                    4..=6 => self.change_option(&mut draft),
                    7..=9 => self.repeat_rule(&mut draft),
                    _ => self.change_rule(&mut draft),
                }
            }
            let next = Program::new(draft).ok();
            if let Some(next) = next.filter(|it| program.check_successor(it).is_ok()) {
                return next;
            }
        }
    }

    fn change_option(&mut self, draft: &mut ProgramDraft) {
        match self.0.random_range(0..4) {
            0 => draft.cards = self.one(&[None, Some(CardUse::Optional), Some(CardUse::Required)]),
            1 => draft.id_schemes = self.some(IdScheme::ALL),
            2 => draft.holidays = self.some((5..15).map(|days| FIRST_DAY + days.days())),
            _ => {
                let grounds = self.some(GROUNDS).into_iter();
                let exceptions = grounds.map(|ground| Exception {
                    ground: ground.parse().unwrap(),
                    lifts_limits: self.one_in(2),
                });
                draft.exceptions = exceptions.collect();
            }
        }
    }

    fn add_rule(&mut self, draft: &mut ProgramDraft) {
        let rule = self.rule(draft);
        draft.rules.push(rule);
        draft.rules.sort_by_key(|rule| rule.effective_from_ms);
    }

    /// Adds a copy of the last rule whose limits have the same numbers, but for other products or for each member.
    fn repeat_rule(&mut self, draft: &mut ProgramDraft) {
        let mut rule = draft.rules.last().unwrap().clone();
        rule.id = format!("r{}", draft.rules.len()).parse().unwrap();
        rule.effective_from_ms += 24 * HOUR_MS;
        for limit in &mut rule.allow {
            match limit.allowance {
                Allowance::Sales(_) => {}
                Allowance::Amount(amount) if self.one_in(3) => {
                    limit.allowance = Allowance::AmountPerMember(amount);
                }
                _ => limit.products = self.some(draft.products.iter().map(|it| it.id)),
            }
        }
        draft.rules.push(rule);
    }

    fn change_rule(&mut self, draft: &mut ProgramDraft) {
        let (other, index) = (self.rule(draft), self.0.random_range(0..draft.rules.len()));
        let rule = &mut draft.rules[index];
        match self.0.random_range(0..13) {
            0 => rule.effective_from_ms = other.effective_from_ms,
            1 => rule.state = self.one(&[RuleState::Active, RuleState::Withdrawn]),
            2 => rule.sale_quantity_max = other.sale_quantity_max,
            3 => rule.rotation = other.rotation,
            4 => rule.site_types = other.site_types,
            5 => rule.proxies = other.proxies,
            6 | 10 | 11 => rule.proxy_either_day ^= true,
            7 => rule.birth_year_limits = other.birth_year_limits,
            9 => rule.own_site = other.own_site,
            8 if rule.allow.is_empty() => rule.single_visit ^= true,
            _ => match rule.allow.first_mut() {
                Some(limit) => limit.allowance = self.allowance(),
                None => rule.limit = other.limit,
            },
        }
        draft.rules.sort_by_key(|rule| rule.effective_from_ms);
    }

    fn rule(&mut self, draft: &ProgramDraft) -> Rule {
        let from_ms = START_MS + self.0.random_range(1..40) * 12 * HOUR_MS;
        let mut rule = sample::rule(&format!("r{}", draft.rules.len()), from_ms, 0);
        if self.one_in(2) {
            let entries = 0..self.one(&[1, 2, 4]);
            rule.allow = entries.map(|_| self.limit(draft)).collect();
        } else {
            let first = self.date();
            let last = first + 9.days();
            let fixed = WindowKind::FixedDates { first, last };
            rule.window = self.one(&[WindowKind::CalendarWeek, WindowKind::RollingDays(3), fixed]);
            (rule.limit, rule.single_visit) = (self.0.random_range(1..6), self.one_in(3));
            for limit in self.some([1, 6]) {
                let born = self.born();
                rule.birth_year_limits.push(BirthYearLimit { born, limit });
            }
        }
        (rule.closed, rule.sale_quantity_max) = (self.one_in(12), self.one(&[1, 3, 20, 20]));
        rule.rotation = self.one_in(2).then(|| self.rotation());
        if self.one_in(3) {
            rule.site_types = self.some([SiteType::POST_OFFICE, SiteType::MART]);
        }
        for ground in self.some([GROUNDS[0], GROUNDS[0], GROUNDS[1]]) {
            rule.proxies.push(ProxyGround {
                id: ground.parse().unwrap(),
                born: self.born(),
                note: String::new(),
            });
        }
        rule.proxy_either_day = self.one_in(2);
        rule.own_site = self.one_in(3).then(|| {
            OwnSite::new(
                self.some(draft.classes.iter().copied()),
                self.some([SiteType::POST_OFFICE, SiteType::MART]),
                self.some(draft.exceptions.iter().map(|it| it.ground)),
            )
        });
        rule
    }

    fn rotation(&mut self) -> Rotation {
        let dates = self.one_in(3).then_some(RotationDates::OddEven);
        let days = std::array::from_fn(|_| {
            let digits = Digits::new(self.some(0..10));
            digits.filter(|_| dates.is_none()).unwrap_or(Digits::ALL)
        });
        Rotation {
            digit: self.one(&[RotationDigit::BirthYear, RotationDigit::Id]),
            days,
            holidays_open: self.one_in(2),
            dates,
        }
    }

    fn allowance(&mut self) -> Allowance {
        let amount = Amount::whole(self.0.random_range(1..7));
        let all = [
            Allowance::Amount(amount),
            Allowance::Amount(amount),
            Allowance::AmountPerMember(amount),
            Allowance::Sales(self.one(&[1, 2])),
        ];
        self.one(&all)
    }

    fn limit(&mut self, draft: &ProgramDraft) -> Limit {
        let per = self.one(&[Period::WEEK, Period::WEEK, Period::DAY, Period::MONTH]);
        let mut limit = Limit::new(self.allowance(), per);
        limit.classes = self.some(draft.classes.iter().copied());
        if !limit.counts_visits() {
            limit.products = self.some(draft.products.iter().map(|it| it.id));
        }
        limit
    }

    fn claims(&mut self, scheme: IdScheme) -> Claims {
        Claims {
            birth_year: gives_birth_year(scheme).then(|| self.0.random_range(1996..2008)),
            id_digit: gives_last_digit(scheme).then(|| self.0.random_range(0..10)),
        }
    }

    /// A sale after the change, by a holder who has bought under the version `before`.
    pub(super) fn sale(&mut self, before: &Program, after: &Program) -> Situation {
        let at_ms = NOW_MS + self.0.random_range(0..24 * 24) * HOUR_MS;
        let like = self.one(&[before, after]);
        let id_scheme = self.one(like.id_schemes());
        let mut products = self.some(after.product_ids());
        if products.is_empty() || self.one_in(2) {
            products = vec![self.one(&Vec::from_iter(after.product_ids()))];
        }
        let lines = Vec::from_iter(products.into_iter().map(|product| Goods {
            quantity: NonZeroU32::new(self.one(&[1, 1, 1, 2, 3, 5])).unwrap(),
            product: Some(product),
        }));
        let bought = Vec::from_iter((0..self.one(&[0, 0, 1, 2])).map(|_| {
            let product = self.one(&Vec::from_iter(before.product_ids()));
            let ago_ms = self.0.random_range(0..5 * 24) * HOUR_MS;
            (at_ms - ago_ms, Some(product), self.one(&[1, 2]))
        }));
        let ground = self.one(&GROUNDS).parse().unwrap();
        let buyer = self.one_in(2).then(|| self.claims(id_scheme));
        let entitlement = Entitlement {
            class: self.one(&Vec::from_iter(all_classes(after))),
            members: self.one(&[1, 1, 2, 7]),
            ..Entitlement::default()
        };
        Situation {
            at_ms,
            id_scheme,
            claims: self.claims(id_scheme),
            site_type: self.one(&[SiteType::PHARMACY, SiteType::POST_OFFICE, SiteType::MART]),
            is_elsewhere: self.one_in(3),
            proxy: self.one_in(3).then_some(Proxy { ground, buyer }),
            or_less: lines.len() == 1 && self.one_in(4),
            lines,
            exception: self.one_in(5).then_some(ground),
            card_serial: (like.cards().is_some() && self.one_in(2)).then_some(0),
            row: RegisterRow {
                entitlement,
                ..RegisterRow::default()
            },
            bought,
            granted: Vec::new(),
        }
    }
}

fn add_product(draft: &mut ProgramDraft) {
    let number = draft.products.len();
    draft.products.push(Product {
        weight: (number == 1).then_some(Amount::whole(2)),
        ..Product::new(format!("p{number}").parse().unwrap(), "A product")
    });
}

fn add_class(draft: &mut ProgramDraft) {
    let class = format!("c{}", draft.classes.len()).parse().unwrap();
    draft.classes.push(class);
}
