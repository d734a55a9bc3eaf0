//! Programs: how they begin, grow, change and end. The system shard refuses some of what is drawn here.

use quorate_proto::cluster::{ProtectedChange, SettingChange};
use rand::{
    RngExt as _,
    seq::{IndexedRandom as _, IteratorRandom as _},
};

use super::{HOLDERS, World};
use crate::{
    failure::Checked,
    model::{DAY_MS, HOUR_MS, Kind, Limit, OwnSite, Per, Product, Program, Rule, Scheme},
    translate::{self, program_id},
};

/// Programs share them.
const PRODUCTS: [&str; 6] = ["fuel", "rice", "oil", "sugar", "soap", "gas"];
const PRODUCTS_MAX: usize = 4;
const CLASSES_MAX: usize = 3;
const PROGRAMS_AT_ONCE_MAX: usize = 2;

impl World {
    pub(super) fn begin_program(&mut self) -> Checked {
        let is_plain = self.chance(0.5);
        let mut scheme = Scheme {
            products: Vec::new(),
            classes: if is_plain {
                0
            } else {
                self.random.random_range(0..=CLASSES_MAX)
            },
            has_cards: !is_plain && self.chance(0.5),
            has_exception: !is_plain && self.chance(0.6),
            erase_after_days: self.any_period(),
            rules: Vec::new(),
        };
        for _ in 0..self.random.random_range(1..=3) {
            self.add_product(&mut scheme, is_plain);
        }
        let rule = self.any_rule(&scheme, self.now_ms(), is_plain);
        scheme.rules.push(rule);
        let number = self.model.programs.len();
        if !scheme.products.is_empty() && self.propose(number, &scheme, false)? {
            self.happen("programs");
            self.model
                .programs
                .push(Program::new(scheme, HOLDERS, self.now_ms()));
            self.publish(number)?;
            self.open_accounts(number)?;
        }
        Ok(())
    }

    pub(super) fn change_program(&mut self) -> Checked {
        let (program, now_ms) = (self.any_program(), self.now_ms());
        let mut scheme = self.scheme(program).clone();
        let is_plain = !self.takes_lines(program) && self.chance(0.7);
        let recent = scheme.rules.len().saturating_sub(2)..scheme.rules.len();
        let recent = self.random.random_range(recent);
        let mut is_immediate = false;
        match self.random.random_range(0..16) {
            0..6 => {
                let from_ms = self.any_start_ms(&scheme);
                let mut rule = self.any_rule(&scheme, from_ms, is_plain);
                rule.is_closed = self.chance(0.05);
                scheme.rules.push(rule);
            }
            6..9 => {
                let rule = &mut scheme.rules[recent];
                let is_editable = |it: &&mut Limit| it.kind != Kind::Visits || !rule.is_plain;
                if let Some(limit) = rule
                    .limits
                    .iter_mut()
                    .filter(is_editable)
                    .choose(&mut self.random)
                {
                    limit.number = (limit.number * self.random.random_range(1..=6))
                        .div_ceil(3)
                        .min(10_000);
                }
                rule.largest_sale = self.random.random_range(8..30);
                is_immediate = true;
            }
            9 if recent > 0 => (scheme.rules[recent].is_withdrawn, is_immediate) = (true, true),
            10 => self.add_product(&mut scheme, is_plain),
            11 if !is_plain => scheme.classes = CLASSES_MAX.min(scheme.classes + 1),
            12 if !is_plain => (scheme.has_cards, scheme.has_exception) = (true, true),
            13 => scheme.erase_after_days = self.any_period(),
            _ => {
                let ended_ms = now_ms - 71 * DAY_MS;
                let first_needed = scheme
                    .rules
                    .iter()
                    .rposition(|it| !it.is_withdrawn && it.from_ms <= ended_ms);
                scheme.rules.drain(..first_needed.unwrap_or(0));
            }
        }
        self.change_to(program, scheme, is_immediate)
    }

    /// Gives a program that lists its limits a register, cards, and a rule that requires the holder's own site.
    pub(super) fn tie_to_sites(&mut self) -> Checked {
        if !self.begin_eighth() {
            return Ok(());
        }
        let program = self.any_program();
        let mut scheme = self.scheme(program).clone();
        // The limits stay, because a longer window would reach erased sums, and leave little that can be compared.
        let Some(mut rule) = scheme.open_rule(i64::MAX).cloned() else {
            return Ok(());
        };
        if rule.is_plain {
            return Ok(());
        }
        (scheme.classes, scheme.has_cards) = (scheme.classes.max(2), true);
        (rule.number, rule.from_ms) = (self.new_request(), self.any_start_ms(&scheme));
        rule.own_site = Some(self.any_own_site(&scheme));
        scheme.rules.push(rule);
        self.change_to(program, scheme, false)
    }

    /// Begins a program, ends the oldest one, or removes it.
    pub(super) fn succeed(&mut self) -> Checked {
        let programs = self.programs();
        if programs.len() < PROGRAMS_AT_ONCE_MAX {
            return self.begin_program();
        }
        let (oldest, mut scheme) = (programs[0], self.scheme(programs[0]).clone());
        if scheme.open_rule(i64::MAX).is_some() {
            let from_ms = self.any_start_ms(&scheme);
            let last = self.any_rule(&scheme, from_ms, true);
            scheme.rules.push(Rule {
                is_closed: true,
                ..last
            });
            return self.change_to(oldest, scheme, false);
        }
        self.protected(ProtectedChange::DefaultProgram {
            program: program_id(programs[1]),
        })?;
        if self.protected(ProtectedChange::RemoveProgram {
            program: program_id(oldest),
        })? {
            self.happen("removals");
            self.model.programs[oldest].is_removed = true;
            self.removals.push((oldest, self.now_ms(), self.is_early()));
            self.cluster.catch_up()?;
        }
        Ok(())
    }

    fn change_to(&mut self, program: usize, scheme: Scheme, is_immediate: bool) -> Checked {
        if !self.propose(program, &scheme, is_immediate)? {
            return Ok(());
        }
        self.happen("changes of programs");
        let now_ms = self.now_ms();
        self.model.programs[program].versions.push((now_ms, scheme));
        self.publish(program)
    }

    fn propose(&mut self, number: usize, scheme: &Scheme, immediate: bool) -> Checked<bool> {
        let Some(program) = translate::program(number, scheme) else {
            return Ok(false);
        };
        self.cluster
            .change_setting(SettingChange::program(program, immediate, "operator"))
    }

    fn protected(&mut self, change: ProtectedChange) -> Checked<bool> {
        self.cluster.change_setting(SettingChange::Protected {
            change,
            operator: "operator".to_owned(),
            proposed_at_ms: 0,
        })
    }

    /// Gives the shards a version that the system shard has accepted.
    fn publish(&mut self, program: usize) -> Checked {
        let (now_ms, is_early, scheme) =
            (self.now_ms(), self.is_early(), self.scheme(program).clone());
        self.note(|| format!("program {program} is {scheme:?}"));
        let changed = &mut self.model.programs[program];
        changed.grow_older(now_ms + DAY_MS, is_early);
        if is_early {
            changed.unknown_spans.push(0..i64::MAX);
        }
        if let Some(loss) = &mut self.loss {
            loss.changed_programs.push(program);
        }
        self.send_zone_rules()
    }

    fn add_product(&mut self, scheme: &mut Scheme, is_plain: bool) {
        let name = *PRODUCTS
            .choose(&mut self.random)
            .expect("there are products");
        let mut product = Product {
            name,
            decimals: if is_plain {
                0
            } else {
                [0, 0, 1, 3][self.random.random_range(0..4)]
            },
            weight: if is_plain {
                10
            } else {
                [10, 10, 5, 25][self.random.random_range(0..4)]
            },
        };
        // An earlier cluster version does not know the decimals of removed programs.
        let forgotten = self
            .removals
            .iter()
            .filter(|(_, _, was_early)| *was_early || self.is_early());
        let mut known = forgotten.flat_map(|(program, ..)| &self.scheme(*program).products);
        if let Some(known) = known.find(|it| it.name == name) {
            product.decimals = known.decimals;
        }
        if scheme.products.len() < PRODUCTS_MAX && scheme.products.iter().all(|it| it.name != name)
        {
            scheme.products.push(product);
        }
    }

    fn any_period(&mut self) -> u16 {
        [42, 66, 70, 70, 70, 120, 400, 730][self.random.random_range(0..8)]
    }

    /// After all rules so far, and often at midnight.
    fn any_start_ms(&mut self, scheme: &Scheme) -> i64 {
        let last_ms = scheme.rules.last().map_or(0, |it| it.from_ms);
        let at_ms = last_ms.max(self.now_ms()) + self.random.random_range(HOUR_MS..6 * DAY_MS);
        if self.chance(0.6) {
            self.model.zone.start_ms(self.model.zone.day(at_ms) + 1)
        } else {
            at_ms
        }
    }

    fn any_rule(&mut self, scheme: &Scheme, from_ms: i64, is_plain: bool) -> Rule {
        let mut limits = Vec::new();
        if is_plain {
            let per = if self.chance(0.5) {
                Per::WEEK
            } else {
                Per::Rolling([1, 7, 14, 30, 31][self.random.random_range(0..5)])
            };
            limits.push(self.any_limit(Kind::Amount, per));
            if self.chance(0.15) {
                limits.push(Limit {
                    number: 1,
                    ..self.any_limit(Kind::Visits, per)
                });
            }
        }
        for place in 0..if is_plain {
            0
        } else {
            self.random.random_range(1..=5)
        } {
            let kinds = [
                Kind::Amount,
                Kind::Amount,
                Kind::Amount,
                Kind::AmountPerMember,
                Kind::Visits,
            ];
            let kind = kinds[self.random.random_range(0..if place == 0 { 4 } else { 5 })];
            let per = self.any_per();
            let mut limit = self.any_limit(kind, per);
            if scheme.classes > 0 && self.chance(0.5) {
                limit.classes = (0..=scheme.classes).sample(&mut self.random, scheme.classes);
            }
            if kind != Kind::Visits && self.chance(0.4) {
                limit.products = (0..scheme.products.len())
                    .sample(&mut self.random, scheme.products.len().div_ceil(2));
            }
            limits.push(limit);
        }
        Rule {
            number: self.new_request(),
            from_ms,
            is_withdrawn: false,
            is_closed: false,
            is_plain,
            only_pharmacies: self.chance(0.08),
            largest_sale: self.random.random_range(8..30),
            own_site: (self.draws_eighth && !is_plain && self.chance(0.5))
                .then(|| self.any_own_site(scheme)),
            limits,
        }
    }

    fn any_own_site(&mut self, scheme: &Scheme) -> OwnSite {
        let count = if self.chance(0.3) { scheme.classes } else { 0 };
        OwnSite {
            classes: (0..=scheme.classes).sample(&mut self.random, count),
            exempts_pharmacies: self.chance(0.25),
            exempts_exceptions: scheme.has_exception && self.chance(0.5),
        }
    }

    fn any_per(&mut self) -> Per {
        // The first of January 2027, or one of the following 27 days.
        let from = 20_819 + self.random.random_range(0..28);
        let days = [1, 1, 3, 7, 14, 30, 45, 90, 365][self.random.random_range(0..9)];
        match self.random.random_range(0..5) {
            0 | 1 => Per::Rolling(days),
            2 => Per::Days { days, from },
            3 => Per::Months {
                months: [1, 1, 3, 12][self.random.random_range(0..4)],
                from,
            },
            _ => Per::WEEK,
        }
    }

    /// Some allow less than most holders want, and some enough for the most frequent ones.
    fn any_limit(&mut self, kind: Kind, per: Per) -> Limit {
        let days = match per {
            Per::Rolling(days) | Per::Days { days, .. } => days,
            Per::Months { months, .. } => 30 * months,
        };
        let per_day = [0.1, 0.3, 1.0, 3.0, 10.0, 30.0][self.random.random_range(0..6)];
        let number = match kind {
            Kind::Visits => 1.0 + f64::from(days) * per_day / 2.0,
            Kind::Amount | Kind::AmountPerMember => 3.0 + f64::from(days) * per_day,
        };
        Limit {
            kind,
            number: number as u32,
            per,
            classes: Vec::new(),
            products: Vec::new(),
        }
    }
}
