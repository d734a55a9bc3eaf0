//! A program as the checker's models have it. Only data is copied, so the models still share no decision with the ledger.

use std::collections::BTreeSet;

use jiff::civil::Date;
use quorate_check::{
    AnyHistory,
    extended::{
        self, Decimal,
        program::{self as model, Most, Turns},
    },
    history::History,
    rules::{self, BirthYearLimit, Rules},
};
use quorate_proto::{
    program::{
        Allowance, CardUse, Limit, Period, Program, Rotation, RotationDates, RotationDigit, Rule,
        RuleState, WindowKind,
    },
    quantity::Amount,
    sale::DenialReason,
};

use crate::holders::local_date;

/// A history without calls, in the format that has everything that the program's answers say.
pub(crate) fn empty_history(program: &Program) -> AnyHistory {
    let time_zone = program.time_zone().to_owned();
    if !program.takes_lines() {
        let rules = Rules {
            time_zone: Some(time_zone),
            rules: active(program).map(single_limit).collect(),
        };
        return AnyHistory::Plain(History::new(rules, Vec::new()));
    }
    let products = program.product_ids().map(|id| {
        let measure = program.measure(Some(id));
        model::Product {
            id: id.to_string(),
            decimals: measure.decimals.get().into(),
            weight: decimal(measure.weight),
        }
    });
    let lifting = program.exceptions().iter().filter(|it| it.lifts_limits);
    let program = model::Program {
        time_zone,
        products: products.collect(),
        cards_required: program.cards() == Some(CardUse::Required),
        lifting_grounds: lifting.map(|it| it.ground.to_string()).collect(),
        rules: changes_ms(program)
            .into_iter()
            .filter_map(|at_ms| rule_from(program, at_ms))
            .collect(),
    };
    AnyHistory::Extended(extended::history::History {
        program,
        records: Vec::new(),
        facts: Vec::new(),
    })
}

pub(crate) const fn decimal(amount: Amount) -> Decimal {
    Decimal(amount.millionths())
}

fn active(program: &Program) -> impl Iterator<Item = &Rule> {
    program
        .rules()
        .iter()
        .filter(|rule| rule.state == RuleState::Active)
}

/// A rule of format 1. Invented holders buy in person, with IDs that the program accepts.
fn single_limit(rule: &Rule) -> rules::Rule {
    let may_deny = [
        rule.rotation.map(|_| DenialReason::NotYourDay),
        rule.site_types
            .first()
            .map(|_| DenialReason::SiteTypeNotAllowed),
    ];
    rules::Rule {
        from_ms: rule.effective_from_ms,
        limit: rule.limit,
        window: match rule.window {
            WindowKind::CalendarWeek => rules::WindowKind::CalendarWeek,
            WindowKind::RollingDays(days) => rules::WindowKind::RollingDays(days),
            WindowKind::FixedDates { first, last } => rules::WindowKind::FixedDates(first, last),
        },
        birth_year_limits: birth_year_limits(rule),
        single_visit: rule.single_visit,
        closed: rule.closed,
        may_deny: Some(may_deny.into_iter().flatten().collect()),
    }
}

/// The instants at which a rule begins, or its fixed dates begin or end. Format 2 has a rule for each.
fn changes_ms(program: &Program) -> BTreeSet<i64> {
    let start_ms = |day: Date| {
        Some(
            day.to_zoned_datetime(program.zone().clone())
                .ok()?
                .timestamp()
                .as_millisecond(),
        )
    };
    let days = active(program).flat_map(|rule| match rule.window {
        WindowKind::FixedDates { first, last } => [Some(first), last.tomorrow().ok()],
        _ => [None, None],
    });
    let starts = active(program).map(|rule| rule.effective_from_ms);
    days.flatten().filter_map(start_ms).chain(starts).collect()
}

fn rule_from(program: &Program, from_ms: i64) -> Option<model::Rule> {
    let rule = program.rule_at(from_ms)?;
    let is_open = rule.is_open_on(local_date(program, from_ms));
    Some(model::Rule {
        from_ms,
        largest_sale: Decimal::whole(rule.sale_quantity_max),
        allow: rule
            .limits(None)
            .iter()
            .filter(|_| is_open)
            .map(limit)
            .collect(),
        birth_year_limits: birth_year_limits(rule),
        rotation: rule.rotation.map(|it| rotation(it, program)),
    })
}

fn limit(limit: &Limit) -> model::Limit {
    model::Limit {
        most: match limit.allowance {
            Allowance::Amount(amount) => Most::Amount(decimal(amount)),
            Allowance::AmountPerMember(amount) => Most::PerMember(decimal(amount)),
            Allowance::Sales(sales) => Most::Sales(sales),
        },
        per: match limit.per {
            Period::Rolling(days) => model::Period::RollingDays(days),
            Period::Days { days, from } => model::Period::Days(days, from),
            Period::Months { months, from } => model::Period::Months(months, from),
        },
        classes: limit.classes.iter().map(ToString::to_string).collect(),
        products: limit.products.iter().map(ToString::to_string).collect(),
    }
}

fn rotation(rotation: Rotation, program: &Program) -> model::Rotation {
    model::Rotation {
        of_birth_year: rotation.digit == RotationDigit::BirthYear,
        turns: match rotation.dates {
            Some(RotationDates::OddEven) => Turns::OddEven,
            None => Turns::Weekdays(rotation.days.map(|digits| digits.iter().collect())),
        },
        open_days: if rotation.holidays_open {
            program.holidays().to_vec()
        } else {
            Vec::new()
        },
    }
}

fn birth_year_limits(rule: &Rule) -> Vec<BirthYearLimit> {
    let limits = rule.birth_year_limits.iter();
    limits
        .map(|it| BirthYearLimit {
            first: it.born.first,
            last: it.born.last,
            limit: it.limit,
        })
        .collect()
}
