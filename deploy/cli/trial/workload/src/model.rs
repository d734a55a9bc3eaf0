//! A program as the checker's model has it. Only data is copied, so the model still shares no decision with the ledger.

use quorate_proto::{
    program::{
        Allowance, CardUse, Limit, Period, Program, Rotation, RotationDates, RotationDigit, Rule,
        RuleState, WindowKind,
    },
    quantity::Amount,
};

use crate::history::{
    Decimal, Outcome,
    program::{self as model, BirthYearLimit, Most, Turns},
};

pub(crate) fn program(program: &Program) -> model::Program {
    let products = program.product_ids().map(|id| {
        let measure = program.measure(Some(id));
        model::Product {
            id: id.to_string(),
            decimals: measure.decimals.get().into(),
            weight: decimal(measure.weight),
        }
    });
    let lifting = program
        .exceptions()
        .iter()
        .filter(|exception| exception.lifts_limits);
    let active = program
        .rules()
        .iter()
        .filter(|rule| rule.state == RuleState::Active);
    model::Program {
        time_zone: Some(program.time_zone().to_owned()),
        single_limit: !program.takes_lines(),
        products: products.collect(),
        cards_required: program.cards() == Some(CardUse::Required),
        lifting_grounds: lifting
            .map(|exception| exception.ground.to_string())
            .collect(),
        rules: active.map(|active| rule(active, program)).collect(),
    }
}

pub(crate) const fn decimal(amount: Amount) -> Decimal {
    Decimal(amount.millionths())
}

fn rule(rule: &Rule, program: &Program) -> model::Rule {
    let by_birth = rule.birth_year_limits.iter().map(|other| BirthYearLimit {
        first: other.born.first,
        last: other.born.last,
        limit: other.limit,
    });
    model::Rule {
        from_ms: rule.effective_from_ms,
        largest_sale: Decimal::whole(rule.sale_quantity_max),
        allow: limits(rule),
        birth_year_limits: by_birth.collect(),
        rotation: rule.rotation.map(|days| rotation(days, program)),
        // Invented holders buy in person, with IDs that the program accepts, so no other denial can be believed.
        may_deny: Vec::from_iter(rule.site_types.first().map(|_| Outcome::SiteTypeNotAllowed)),
    }
}

/// Does not call `Rule::limits`, so that a mistake in that conversion shows.
fn limits(rule: &Rule) -> Vec<model::Limit> {
    if rule.closed {
        return Vec::new();
    }
    if !rule.allow.is_empty() {
        return rule.allow.iter().map(limit).collect();
    }
    let per = match rule.window {
        WindowKind::CalendarWeek => model::Period::WEEK,
        WindowKind::RollingDays(days) => model::Period::RollingDays(days.into()),
        WindowKind::FixedDates { first, last } => model::Period::Dates(first, last),
    };
    let (amount, visit) = (
        Most::Amount(Decimal::whole(rule.limit)),
        rule.single_visit.then_some(Most::Sales(1)),
    );
    [amount]
        .into_iter()
        .chain(visit)
        .map(|most| model::Limit::new(most, per))
        .collect()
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
