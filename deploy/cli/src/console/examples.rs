//! Decides invented sales by the cluster's program and by an edited one, with the function that decides real sales.

use std::num::NonZeroU32;

use quorate_common::{exit::Failure, ui::moment::Moment};
use quorate_core::ledger::{self, Situation};
use quorate_policy::{gives_birth_year, gives_last_digit};
use quorate_proto::{
    admin,
    id_scheme::IdScheme,
    ids::{GroundId, ProductId, SiteType},
    limits::LINES_MAX,
    program::Program,
    register::{Entitlement, RegisterRow},
    sale::{Claims, Goods},
    v1,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Desk, limits, programs};

#[derive(Deserialize)]
struct Trial {
    /// The edited program, as YAML.
    text: String,
    examples: Vec<Example>,
}

/// The fields of the page, as they were typed.
#[derive(Deserialize)]
struct Example {
    #[serde(flatten)]
    sale: Sale,
    class: String,
    members: String,
    birth_year: String,
    id_digit: String,
    site_type: String,
    /// "other": the register names another site for the holder.
    #[serde(default)]
    site: String,
    /// Empty: none.
    exception: String,
    /// The further lines of a basket.
    basket: Vec<Line>,
    bought: Vec<Sale>,
}

#[derive(Deserialize)]
struct Sale {
    /// In the program's time zone.
    at: String,
    #[serde(flatten)]
    line: Line,
}

#[derive(Deserialize)]
struct Line {
    /// Empty: the first.
    product: String,
    quantity: String,
}

impl Desk {
    pub(super) async fn try_program(&self, request: Value) -> Result<Value, Failure> {
        let trial: Trial = serde_json::from_value(request)
            .map_err(|error| Failure::usage(format!("the request cannot be read: {error}")))?;
        let is_long = |example: &Example| example.bought.len() > limits::EXAMPLE_PURCHASES_MAX;
        if trial.examples.len() > limits::EXAMPLES_MAX || trial.examples.iter().any(is_long) {
            return Err(Failure::usage("there are too many examples or purchases"));
        }
        let stored = self.stored().await?;
        let edited = programs::read(&trial.text, &stored, self.context.now_ms())?;
        let in_force = stored.iter().find(|it| it.id() == edited.program().id());
        let pair = |example: &Example| {
            let outcome = |program: &Program| {
                decide(program, example).unwrap_or_else(|problem| json!({ "problem": problem }))
            };
            json!({ "in_force": in_force.map(outcome), "edited": outcome(edited.program()) })
        };
        Ok(trial.examples.iter().map(pair).collect())
    }
}

fn decide(program: &Program, example: &Example) -> Result<Value, String> {
    let situation = example.situation(program)?;
    let explained = ledger::explain(program, &situation).map_err(|error| error.to_string())?;
    let decimals = program.measure(situation.lines[0].product).decimals;
    Ok(json!({
        "reason": explained.denied.map_or("", |it| v1::DenialReason::from(it).as_str_name()),
        "detail": explained.detail.map_or("", |it| v1::DenialDetail::from(it).as_str_name()),
        "clause": explained.clause,
        "rule": explained.rule.map(|rule| rule.to_string()).unwrap_or_default(),
        "remaining": explained.balance.is_some().then(|| decimals.text(explained.remaining)),
        "next_ms": explained.next_eligible_ms,
    }))
}

impl Example {
    /// The holder has an ID of the program's first scheme, and a valid card if the program has cards.
    fn situation(&self, program: &Program) -> Result<Situation, String> {
        let (at_ms, goods) = self.sale.read(program)?;
        let mut lines = vec![goods];
        for line in &self.basket {
            let goods = line.read(program)?;
            if lines.iter().any(|it| it.product == goods.product) {
                return Err("a sale has each product once".to_owned());
            }
            lines.push(goods);
        }
        if lines.len() > 1 && !program.takes_lines() {
            return Err("this program sells one product at a time".to_owned());
        }
        if lines.len() > LINES_MAX {
            return Err(format!("a sale has at most {LINES_MAX} products"));
        }
        let id_scheme = program.id_schemes().first().copied();
        let id_scheme = id_scheme.unwrap_or(IdScheme::Defined);
        let members = self.members.parse().ok().filter(|members| *members > 0);
        let entitlement = admin::Entitlement {
            class: self.class.clone(),
            members: members.ok_or("members must be 1 or more")?,
            ..admin::Entitlement::default()
        };
        let entitlement =
            Entitlement::read(&entitlement, program).map_err(|error| error.to_string())?;
        let birth_year = gives_birth_year(id_scheme).then(|| self.birth_year.parse());
        let has_digit = id_scheme == IdScheme::Defined || gives_last_digit(id_scheme);
        let id_digit = self.id_digit.parse().ok().filter(|digit| *digit <= 9);
        let ground = GroundId::parse(&self.exception).ok();
        if ground.is_some_and(|it| program.exception(it).is_none()) {
            return Err("the program has no such exception".to_owned());
        }
        let earlier = |sale: &Sale| {
            let (sold_at_ms, goods) = sale.read(program)?;
            if sold_at_ms > at_ms {
                return Err("an earlier purchase is later than the sale".to_owned());
            }
            Ok((sold_at_ms, goods.product, goods.quantity.get()))
        };
        Ok(Situation {
            at_ms,
            id_scheme,
            claims: Claims {
                birth_year: birth_year
                    .transpose()
                    .map_err(|_| "the year of birth is no year")?,
                id_digit: id_digit.filter(|_| has_digit),
            },
            site_type: SiteType::parse(&self.site_type).map_err(|error| error.to_string())?,
            is_elsewhere: self.site == "other",
            proxy: None,
            lines,
            or_less: false,
            exception: ground,
            card_serial: program.cards().map(|_| 0),
            row: RegisterRow {
                entitlement,
                ..RegisterRow::default()
            },
            granted: Vec::new(),
            bought: self.bought.iter().map(earlier).collect::<Result<_, _>>()?,
        })
    }
}

impl Sale {
    /// Its instant in Unix milliseconds, and its goods.
    fn read(&self, program: &Program) -> Result<(i64, Goods), String> {
        let at = Moment::parse(&self.at)?.instant(program.zone())?;
        Ok((at.as_millisecond(), self.line.read(program)?))
    }
}

impl Line {
    fn read(&self, program: &Program) -> Result<Goods, String> {
        let product = if self.product.is_empty() {
            Some(program.first_product())
        } else {
            ProductId::parse(&self.product).ok()
        };
        let product = product.filter(|id| program.has_product(*id));
        let product = Some(product.ok_or("the program has no such product")?);
        let steps = program.measure(product).decimals.parse(&self.quantity);
        let steps = steps.map_err(|error| format!("a quantity {error}"))?;
        let quantity = NonZeroU32::new(steps).ok_or("a quantity must be above 0")?;
        Ok(Goods { quantity, product })
    }
}
