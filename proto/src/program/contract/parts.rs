//! The products, limits, ID schemes, cards and names of a program in the contracts, and the summary that terminals get.

use super::{Field, FieldError, optional};
use crate::{
    admin,
    id_scheme::DefinedScheme,
    program::{
        Allowance, CardUse, Exception, Limit, LimitError, Names, Period, Product, Program,
        RuleState, StockLevels,
    },
    quantity::Decimals,
    v1,
};

impl Field {
    pub(super) fn decimals(&self, digits: Option<u32>) -> Result<Option<Decimals>, FieldError> {
        let read =
            |digits| Decimals::new(digits).ok_or_else(|| self.wrong("decimals", "must be 0 to 3"));
        digits.map(read).transpose()
    }
}

pub(super) fn read_product(field: &Field, product: admin::Product) -> Result<Product, FieldError> {
    let weight = optional(product.weight).map(|weight| field.parse("weight", &weight));
    Ok(Product {
        id: field.parse("id", &product.id)?,
        name: product.name,
        unit: optional(product.unit),
        decimals: field.decimals(product.decimals)?,
        weight: weight.transpose()?,
        levels: product.levels.map(|levels| StockLevels {
            few: levels.few,
            some: levels.some,
            plenty: levels.plenty,
        }),
    })
}

pub(super) fn write_product(product: &Product) -> admin::Product {
    admin::Product {
        id: product.id.to_string(),
        name: product.name.clone(),
        unit: product.unit.clone().unwrap_or_default(),
        decimals: product.decimals.map(|decimals| decimals.get().into()),
        weight: product.weight.map(|it| it.to_string()).unwrap_or_default(),
        levels: product.levels.map(|levels| admin::StockLevels {
            few: levels.few,
            some: levels.some,
            plenty: levels.plenty,
        }),
    }
}

pub(super) fn read_schemes(
    field: &Field,
    schemes: &[v1::IdSchemeDefinition],
) -> Result<Vec<DefinedScheme>, FieldError> {
    let read = |(index, scheme)| {
        let wrong = |why| field.wrong(&format!("id_scheme_definitions[{index}]"), why);
        DefinedScheme::try_from(scheme).map_err(wrong)
    };
    schemes.iter().enumerate().map(read).collect()
}

pub(super) fn read_cards(field: &Field, cards: i32) -> Result<Option<CardUse>, FieldError> {
    match v1::CardUse::try_from(cards) {
        Ok(v1::CardUse::Unspecified) => Ok(None),
        Ok(v1::CardUse::Optional) => Ok(Some(CardUse::Optional)),
        Ok(v1::CardUse::Required) => Ok(Some(CardUse::Required)),
        Err(_) => Err(field.wrong("cards", "must be optional or required")),
    }
}

pub(super) fn write_cards(cards: Option<CardUse>) -> i32 {
    i32::from(match cards {
        None => v1::CardUse::Unspecified,
        Some(CardUse::Optional) => v1::CardUse::Optional,
        Some(CardUse::Required) => v1::CardUse::Required,
    })
}

pub(super) fn read_exceptions(
    field: &Field,
    exceptions: &[v1::Exception],
) -> Result<Vec<Exception>, FieldError> {
    let read = |exception: &v1::Exception| {
        Ok(Exception {
            ground: field.parse("exceptions", &exception.ground)?,
            lifts_limits: exception.lifts_limits,
        })
    };
    exceptions.iter().map(read).collect()
}

pub(super) fn read_limit(field: &Field, limit: &v1::Limit) -> Result<Limit, FieldError> {
    let allowance = match (limit.amount.as_str(), limit.sales, limit.per_member) {
        ("", 1.., false) => Allowance::Sales(limit.sales),
        ("", 1.., true) => return Err(field.wrong("per_member", LimitError::VisitsOfProducts)),
        ("", 0, _) | (_, 1.., _) => {
            return Err(field.wrong(
                "amount",
                "a limit has either an amount or a number of sales",
            ));
        }
        (amount, 0, false) => Allowance::Amount(field.parse("amount", amount)?),
        (amount, 0, true) => Allowance::AmountPerMember(field.parse("amount", amount)?),
    };
    let per = limit.per.clone().unwrap_or_default();
    let from = optional(per.from).map(|from| field.date("per.from", &from));
    // The largest number is too large as well.
    let short = |number: u32| u16::try_from(number).unwrap_or(u16::MAX);
    let per = match (short(per.days), short(per.months), from.transpose()?) {
        (days @ 1.., 0, None) => Period::Rolling(days),
        (days @ 1.., 0, Some(from)) => Period::Days { days, from },
        (0, months @ 1.., Some(from)) => Period::Months { months, from },
        _ => return Err(field.wrong("per", "a period has days, or months and a date in `from`")),
    };
    Ok(Limit {
        allowance,
        per,
        classes: field.parse_all("classes", &limit.classes)?,
        products: field.parse_all("products", &limit.products)?,
    })
}

impl TryFrom<&v1::Limit> for Limit {
    type Error = FieldError;

    /// Does not check the bounds of its numbers.
    fn try_from(limit: &v1::Limit) -> Result<Self, FieldError> {
        read_limit(&Field("limit".to_owned()), limit)
    }
}

impl From<&Limit> for v1::Limit {
    fn from(limit: &Limit) -> Self {
        let (amount, sales) = match limit.allowance {
            Allowance::Amount(it) | Allowance::AmountPerMember(it) => (it.to_string(), 0),
            Allowance::Sales(sales) => (String::new(), sales),
        };
        let (days, months, from) = match limit.per {
            Period::Rolling(days) => (days, 0, String::new()),
            Period::Days { days, from } => (days, 0, from.to_string()),
            Period::Months { months, from } => (0, months, from.to_string()),
        };
        Self {
            amount,
            sales,
            per: Some(v1::Period {
                days: days.into(),
                months: months.into(),
                from,
            }),
            classes: limit.classes.iter().map(ToString::to_string).collect(),
            products: limit.products.iter().map(ToString::to_string).collect(),
            per_member: matches!(limit.allowance, Allowance::AmountPerMember(_)),
        }
    }
}

impl From<&Exception> for v1::Exception {
    fn from(exception: &Exception) -> Self {
        Self {
            ground: exception.ground.to_string(),
            lifts_limits: exception.lifts_limits,
        }
    }
}

/// The two types have the same fields.
macro_rules! names_as {
    ($names:expr) => {{
        let names = $names;
        Self {
            language: names.language,
            program: names.program,
            products: names.products,
            classes: names.classes,
            site_types: names.site_types,
            grounds: names.grounds,
            units: names.units,
            id_schemes: names.id_schemes,
        }
    }};
}

impl From<v1::Names> for Names {
    fn from(names: v1::Names) -> Self {
        names_as!(names)
    }
}

impl From<&Names> for v1::Names {
    fn from(names: &Names) -> Self {
        names_as!(names.clone())
    }
}

impl From<&Program> for v1::ProgramSummary {
    fn from(program: &Program) -> Self {
        let product = |product: &Product| {
            let plain = v1::ProductSummary {
                id: product.id.to_string(),
                name: product.name.clone(),
                ..v1::ProductSummary::default()
            };
            if !program.is_extended() {
                return plain;
            }
            let measure = program.measure(Some(product.id));
            v1::ProductSummary {
                unit: measure.unit.unwrap_or_default().to_owned(),
                decimals: measure.decimals.get().into(),
                weight: measure.weight.to_string(),
                ..plain
            }
        };
        let mut products: Vec<_> = program.products().iter().map(product).collect();
        if products.is_empty() && program.is_extended() {
            products.push(product(&Product::new(program.first_product(), "")));
        }
        Self {
            id: program.id().to_string(),
            products,
            proxy_grounds: proxy_grounds(program),
            time_zone: program.time_zone().to_owned(),
            id_schemes: program.id_scheme_names().map(str::to_owned).collect(),
            extended: program.is_extended(),
            unit: program.unit().unwrap_or_default().to_owned(),
            classes: program.classes().iter().map(ToString::to_string).collect(),
            id_scheme_definitions: program.defined_schemes().iter().map(Into::into).collect(),
            cards: write_cards(program.cards()),
            exceptions: program.exceptions().iter().map(Into::into).collect(),
            languages: program.languages().iter().map(Into::into).collect(),
            icon: program.icon().unwrap_or_default().to_owned(),
        }
    }
}

/// Of all active rules, each once.
fn proxy_grounds(program: &Program) -> Vec<String> {
    let rules = program.rules().iter();
    let active = rules.filter(|rule| rule.state == RuleState::Active);
    let mut grounds = Vec::new();
    for ground in active.flat_map(|rule| &rule.proxies) {
        let ground = ground.id.to_string();
        if !grounds.contains(&ground) {
            grounds.push(ground);
        }
    }
    grounds
}
