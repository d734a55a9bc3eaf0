//! Today's rule in plain words: whose day it is, and how much each class may buy of the product that is shown.

use jiff::civil::Date;
use quorate_proto::{
    ids::{ClassId, GroundId},
    program::{Allowance, CardUse, Limit, Period, Rule},
};

use super::{
    language::Language,
    texts::{Phrase, Text},
};
use crate::{
    offers::Offer,
    today::{self, DayOf, Digit, Ration, Today},
};

/// What the page says about today's rule.
pub(super) struct RuleText {
    pub(super) day: String,
    /// The first line.
    pub(super) parts: Vec<Phrase>,
    /// Empty if the first line has the limit.
    pub(super) groups: Vec<Group>,
    /// Whether a card is needed, where it is sold, and the grounds for proxies and exceptions.
    pub(super) notes: Vec<String>,
}

/// Classes that have the same limits.
pub(super) struct Group {
    /// Empty: all holders.
    pub(super) who: String,
    pub(super) limits: Vec<LimitText>,
}

/// "15 L a week".
pub(super) struct LimitText {
    pub(super) phrase: Phrase,
    /// The products that share it; empty if it is of one.
    pub(super) shared: String,
}

struct Writer<'a> {
    offer: Offer<'a>,
    language: Language<'a>,
    date: Date,
}

impl RuleText {
    /// `None`: beyond the calendar.
    pub(super) fn of(offer: Offer<'_>, now_ms: i64, language: Language<'_>) -> Option<RuleText> {
        let (today, words) = (Today::of(offer, now_ms)?, language.words);
        let writer = Writer {
            offer,
            language,
            date: today.date,
        };
        let mut text = RuleText {
            day: words.today(today.date.weekday()),
            parts: Vec::new(),
            groups: Vec::new(),
            notes: Vec::new(),
        };
        if let Some(first) = today.begins_on {
            text.parts.push(
                words
                    .not_begun
                    .phrase(&[("date", &words.date_with_year(first))]),
            );
        } else if let Some((ration, rule)) = today.ration.zip(offer.program.rule_at(now_ms)) {
            text.parts.push(writer.who(ration.day_of.as_ref()));
            if rule.allow.is_empty() {
                text.parts.extend(writer.single_limit(&ration));
            } else {
                text.groups = writer.groups(rule);
                text.notes
                    .extend(text.groups.is_empty().then(|| words.no_ration.to_string()));
                text.say_shared_once();
            }
            // The released page of the other programs has no notes.
            if offer.program.is_extended() {
                text.notes.extend(writer.notes(rule));
            }
        } else {
            text.parts.push(words.closed.phrase(&[]));
        }
        Some(text)
    }

    /// If several limits are all shared by the same products, a note says so for all.
    fn say_shared_once(&mut self) {
        let mut limits: Vec<&mut LimitText> = self
            .groups
            .iter_mut()
            .flat_map(|it| &mut it.limits)
            .collect();
        let [first, others @ ..] = &limits[..] else {
            return;
        };
        if !others.is_empty()
            && !first.shared.is_empty()
            && others.iter().all(|it| it.shared == first.shared)
        {
            self.notes.push(first.shared.clone());
            limits.iter_mut().for_each(|it| it.shared.clear());
        }
    }
}

impl Writer<'_> {
    fn who(&self, day_of: Option<&DayOf>) -> Phrase {
        let (words, program) = (self.language.words, self.offer.program);
        let Some(day) = day_of else {
            // With classes, some holders may have no ration.
            let all = if program.classes().is_empty() {
                &words.everybody
            } else {
                &words.everybody_entitled
            };
            return all.phrase(&[]);
        };
        let digits: Vec<String> = day.digits.iter().map(u8::to_string).collect();
        let digits = digits.join(&words.digit_separator);
        let schemes: Vec<&str> = program.id_scheme_names().collect();
        let id = match schemes[..] {
            [only] => self.language.name(|it| &it.id_schemes, only),
            _ => None,
        };
        let text = match day.digit {
            Digit::BirthYear => &words.birth_year_ends,
            Digit::Id if id.is_some() => &words.named_id_ends,
            Digit::Id if program.defined_schemes().is_empty() => &words.id_ends,
            Digit::Id => &words.number_ends,
        };
        text.phrase(&[("digits", &digits), ("id", &id.unwrap_or(""))])
    }

    /// Of a rule without a list of limits.
    fn single_limit(&self, ration: &Ration) -> Vec<Phrase> {
        let words = self.language.words;
        let quantity = |limit: u32| self.language.quantity(limit, self.offer.program.unit());
        let amount = quantity(ration.limit);
        let own = match ration.period {
            today::Period::Week => words.a_week.phrase(&[("amount", &amount)]),
            today::Period::Days(days) => {
                words.counted(&words.in_days, days.into(), &[("amount", &amount)])
            }
            today::Period::Until { last } => words
                .until
                .phrase(&[("amount", &amount), ("last", &words.date(last))]),
        };
        let others = ration.birth_year_limits.iter().map(|other| {
            let text = match (other.first, other.last) {
                (Some(_), None) => &words.born_from,
                (None, Some(_)) => &words.born_until,
                _ => &words.born_between,
            };
            let [first, last] = [other.first, other.last]
                .map(|year| year.map_or_else(String::new, |it| it.to_string()));
            text.phrase(&[
                ("first", &first),
                ("last", &last),
                ("amount", &quantity(other.limit)),
            ])
        });
        std::iter::once(own).chain(others).collect()
    }

    /// In the order of the program's classes, without those that have no ration of the product.
    fn groups(&self, rule: &Rule) -> Vec<Group> {
        let (program, product) = (self.offer.program, self.offer.product);
        let mut groups: Vec<(Vec<&Limit>, Vec<ClassId>)> = Vec::new();
        for class in program.classes().iter().copied().chain([ClassId::other()]) {
            let applies =
                |it: &&Limit| it.is_for(class) && (it.counts_visits() || it.covers(product));
            let limits: Vec<&Limit> = rule.allow.iter().filter(applies).collect();
            if let Some((_, classes)) = groups.iter_mut().find(|(same, _)| *same == limits) {
                classes.push(class);
            } else if limits.iter().any(|it| it.covers(product)) {
                groups.push((limits, vec![class]));
            }
        }
        let group = |(limits, classes): (Vec<&Limit>, Vec<ClassId>)| Group {
            who: if classes.len() > program.classes().len() {
                String::new()
            } else {
                self.list(classes.into_iter().map(|it| self.class(it)))
            },
            limits: limits.into_iter().filter_map(|it| self.limit(it)).collect(),
        };
        groups.into_iter().map(group).collect()
    }

    fn class(&self, class: ClassId) -> String {
        match self.language.name(|it| &it.classes, class) {
            Some(name) => name.to_owned(),
            None if class == ClassId::other() => self.language.words.other_class.to_string(),
            None => class.to_string(),
        }
    }

    /// `None`: beyond the calendar.
    fn limit(&self, limit: &Limit) -> Option<LimitText> {
        let words = self.language.words;
        let quantity = self
            .language
            .quantity(limit.allowed(1), self.offer.program.amount_unit(limit));
        let amount = match limit.allowance {
            Allowance::Amount(_) => quantity,
            Allowance::AmountPerMember(_) => words.per_member.with(&[("amount", &quantity)]),
            Allowance::Sales(sales) => words
                .counted(&words.purchases, sales.into(), &[])
                .to_string(),
        };
        let each = |text: &Text| text.phrase(&[("amount", &amount)]);
        let phrase = match limit.per {
            Period::Rolling(1) | Period::Days { days: 1, .. } => each(&words.a_day),
            Period::Rolling(days) => {
                words.counted(&words.in_days, days.into(), &[("amount", &amount)])
            }
            per if today::is_week(per) => each(&words.a_week),
            Period::Months { months: 1, from } if from.day() == 1 => each(&words.a_month),
            per => {
                let (first, last) = per.days_around(self.date)?;
                let in_one_year = first.year() == last.year();
                let [first, last] = [first, last].map(|day| {
                    if in_one_year {
                        words.date(day)
                    } else {
                        words.date_with_year(day)
                    }
                });
                words
                    .between
                    .phrase(&[("amount", &amount), ("first", &first), ("last", &last)])
            }
        };
        let all = || Offer::all_of(self.offer.program);
        let sharing: Vec<Offer<'_>> = all().filter(|it| limit.covers(it.product)).collect();
        let shared = if sharing.len() < 2 {
            String::new()
        } else if sharing.len() == all().count() {
            words.all_products.to_string()
        } else {
            let products = self.list(sharing.into_iter().map(|it| self.language.product(it)));
            words.together.with(&[("products", &products)])
        };
        Some(LimitText { phrase, shared })
    }

    fn notes(&self, rule: &Rule) -> Vec<String> {
        let words = self.language.words;
        let ground = |id: GroundId| {
            let name = self.language.name(|it| &it.grounds, id);
            name.map_or_else(|| id.to_string(), str::to_owned)
        };
        // The two digits of a type would tell a visitor nothing.
        let site_types = rule.site_types.iter().map(|id| {
            self.language
                .name(|it| &it.site_types, id)
                .map(str::to_owned)
        });
        let site_types: Option<Vec<String>> = site_types.collect();
        // A ground that lifts the limits, such as a threat, is for clerks: the page must not suggest it.
        let exceptions = self.offer.program.exceptions().iter();
        let exceptions = exceptions.filter(|it| !it.lifts_limits);
        let lists = [
            (
                &words.sold_only_at,
                self.list(site_types.into_iter().flatten()),
            ),
            (
                &words.proxies,
                self.list(rule.proxies.iter().map(|it| ground(it.id))),
            ),
            (
                &words.exceptions,
                self.list(exceptions.map(|it| ground(it.ground))),
            ),
        ];
        let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
        let lists = lists.map(|(text, names)| text.with(&[("names", &names)]));
        let needs_card = self.offer.program.cards() == Some(CardUse::Required);
        let card = needs_card.then(|| words.bring_card.to_string());
        card.into_iter().chain(lists).collect()
    }

    /// Each name once.
    fn list(&self, names: impl Iterator<Item = String>) -> String {
        let mut distinct: Vec<String> = Vec::new();
        for name in names {
            if !distinct.contains(&name) {
                distinct.push(name);
            }
        }
        distinct.join(&self.language.words.list_separator)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use jiff::civil::date;
    use quorate_proto::program::{
        BirthYearLimit, BirthYears, Digits, Program, Rotation, RotationDigit, WindowKind, sample,
    };

    use super::*;
    use crate::tests::{abroad, at, product};

    fn said(program: &Program, id: &str, tag: &str, now_ms: i64) -> String {
        let language = Language::find(
            &Language::all_of(Some(program), crate::page::Texts::shipped()),
            tag,
        )
        .unwrap();
        let offer = Offer {
            program,
            product: product(id),
        };
        let text = RuleText::of(offer, now_ms, language).unwrap();
        let mut lines: Vec<String> = text.parts.iter().map(Phrase::to_string).collect();
        for group in text.groups {
            let limits = group
                .limits
                .iter()
                .map(|it| format!("{} [{}]", it.phrase, it.shared));
            lines.push(format!(
                "{}: {}",
                group.who,
                limits.collect::<Vec<_>>().join(" + ")
            ));
        }
        lines.extend(text.notes);
        lines.join(" | ")
    }

    #[test]
    fn a_single_limit_is_said_in_korean_and_english() {
        let masks = |tag, change: fn(&mut Rule)| {
            let mut rule = sample::rule("r1", at("2020-03-09T00:00:00"), 2);
            change(&mut rule);
            let program = Program::new(sample::draft(vec![rule])).unwrap();
            said(&program, "mask", tag, at("2020-03-10T12:00:00"))
        };
        let rotating = |rule: &mut Rule| {
            let days = [Digits::new([2, 7]).unwrap(); 7];
            rule.rotation = Some(Rotation {
                digit: RotationDigit::BirthYear,
                days,
                holidays_open: false,
                dates: None,
            });
        };
        assert_eq!(masks("ko", rotating), "출생연도 끝자리 2·7 | 일주일에 2개");
        assert_eq!(
            masks("en", rotating),
            "birth year ending in 2, 7 | 2 a week"
        );
        assert_eq!(
            masks("ko", |it| it.window = WindowKind::RollingDays(7)),
            "누구나 | 7일에 2개"
        );
        let fixed = |it: &mut Rule| {
            it.window = WindowKind::FixedDates {
                first: date(2020, 3, 9),
                last: date(2020, 3, 12),
            }
        };
        assert_eq!(masks("en", fixed), "everybody | 2 until 12 Mar");
        let young = |it: &mut Rule| {
            it.birth_year_limits = vec![BirthYearLimit {
                born: BirthYears {
                    first: Some(2002),
                    last: None,
                },
                limit: 5,
            }];
        };
        assert_eq!(
            masks("ko", young),
            "누구나 | 일주일에 2개 | 2002년 이후 출생 5개"
        );
        assert_eq!(masks("ko", |it| it.closed = true), "판매하지 않습니다");
        let later = |it: &mut Rule| it.effective_from_ms = at("2021-03-08T00:00:00");
        assert_eq!(masks("ko", later), "판매 전입니다. 시작일: 2021년 3월 8일");
    }

    #[test]
    fn limits_are_listed_by_class_for_the_product_that_is_shown() {
        let (program, now_ms) = (abroad::program(), abroad::now_ms());
        assert_eq!(
            said(&program, "rice", "es", now_ms),
            "documento terminado en 0, 2, 4, 6, 8 \
             | Familia: 2,5 kg por persona al mes [Arroz, Trigo en total] + 2 compras por semana [] \
             | Comedor: 105 kg del 1 ene al 31 mar [entre todos los productos] + 2 compras por semana [] \
             | Excepciones: Sin huella"
        );
        assert_eq!(
            said(&program, "oil", "en", now_ms),
            "ID ending in 0, 2, 4, 6, 8 \
             | Comedor: 105 kg from 1 Jan to 31 Mar [all products together] + 2 purchases a week [] \
             | Exceptions: Sin huella"
        );
    }

    #[test]
    fn an_amount_has_the_unit_that_only_its_products_name() {
        let mut draft = abroad::program().to_draft();
        let unit = draft.unit.take();
        for grain in &mut draft.products[..2] {
            grain.unit.clone_from(&unit);
        }
        let text = said(
            &Program::new(draft).unwrap(),
            "rice",
            "es",
            abroad::now_ms(),
        );
        assert!(text.contains("Familia: 2,5 kg por persona"), "{text}");
    }

    #[test]
    fn a_required_card_is_named_and_a_ground_that_lifts_the_limits_is_not() {
        let mut draft = abroad::program().to_draft();
        draft.cards = Some(CardUse::Required);
        draft.exceptions[0].lifts_limits = true;
        let text = said(&Program::new(draft).unwrap(), "oil", "en", abroad::now_ms());
        assert!(
            text.ends_with("[] | Bring your card with the QR code."),
            "{text}"
        );
    }
}
