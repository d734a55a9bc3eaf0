//! The programs of a run. Each is written once for the ledger and once for the model, so that a mistake in either one shows.

use jiff::civil::date;
use quorate_check::history::{Decimal, Order, program as model};
use quorate_proto::ids::{ProductId, ProgramId};
use quorate_proto::program::{
    Allowance, CardUse, Exception, Limit, Period, Product, Program, ProgramDraft, Rule, sample,
};
use quorate_proto::quantity::Decimals;
use quorate_workload::{Cards, Menu, Offer};

use crate::plan::{LIMIT, SECOND_LIMIT, SITES, ZONE};

/// The only product of the program of that name.
const MASK: &str = "mask";
/// Of `grain`, each with its decimals and its weight.
const PRODUCTS: [(&str, u32, &str); 3] =
    [("rice", 3, "1"), ("oil", 0, "0.916"), ("sugar", 1, "1.5")];
const CLASSES: [&str; 2] = ["small", "large"];
/// The first lifts the limits.
const GROUNDS: [&str; 2] = ["storm", "no-print"];
/// Three units of each product fit.
const LARGEST_SALE: u32 = 11;

/// One of the two programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// One limit in whole units. Every run has it.
    Mask,
    /// An extended program, which only some runs have.
    Grain,
}

impl Scheme {
    pub(crate) fn id(self) -> ProgramId {
        parse(if self == Self::Mask { MASK } else { "grain" })
    }

    pub(crate) fn products(self) -> Vec<ProductId> {
        match self {
            Self::Mask => vec![parse(MASK)],
            Self::Grain => PRODUCTS.map(|(id, ..)| parse(id)).into(),
        }
    }

    /// Steps of a product as a line of a history. `None`: the first product.
    pub(crate) fn line(
        self,
        product: Option<ProductId>,
        steps: impl Into<u64>,
    ) -> (String, Decimal) {
        let product = product.unwrap_or_else(|| self.products()[0]).to_string();
        let quantity = Decimal(steps.into() * step(&product));
        (product, quantity)
    }

    /// `second_rule_ms`: when the second rule of `mask` begins, if it has one.
    pub(crate) fn for_the_model(self, second_rule_ms: Option<i64>) -> model::Program {
        if self == Self::Grain {
            return grain_for_the_model();
        }
        let rules = [(0, LIMIT)]
            .into_iter()
            .chain(second_rule_ms.zip(Some(SECOND_LIMIT)));
        let rules =
            rules.map(|(from_ms, limit)| model::Rule::single(from_ms, limit, model::Period::WEEK));
        model::Program::single(Some(ZONE), MASK, rules.collect())
    }
}

/// An order of so many masks.
#[must_use]
pub fn masks(units: u32) -> Order {
    Order::of(MASK, Decimal::whole(units))
}

pub(crate) fn grain_for_the_ledger() -> Program {
    let limit = |class: &str, products: &[&str], allowance, per| Limit {
        classes: vec![parse(class)],
        products: products.iter().copied().map(parse).collect(),
        ..Limit::new(allowance, per)
    };
    let amount = |text| Allowance::Amount(parse(text));
    let allow = vec![
        limit("small", &["rice", "oil"], amount("12.5"), Period::WEEK),
        limit(
            "large",
            &[],
            Allowance::AmountPerMember(parse("6.25")),
            Period::MONTH,
        ),
        limit("large", &["sugar"], amount("7"), Period::Rolling(7)),
        limit("other", &[], amount("15"), Period::Rolling(4)),
        Limit::new(Allowance::Sales(6), Period::DAY),
    ];
    let rule = Rule {
        sale_quantity_max: LARGEST_SALE,
        ..sample::allowing("all", 0, allow)
    };
    let product = |(id, decimals, weight): (&str, u32, &str)| Product {
        decimals: Decimals::new(decimals),
        weight: Some(parse(weight)),
        ..Product::new(parse(id), id)
    };
    let exception = |ground| Exception {
        ground: parse(ground),
        lifts_limits: ground == GROUNDS[0],
    };
    let draft = ProgramDraft {
        id: Scheme::Grain.id(),
        time_zone: ZONE.to_owned(),
        unit: Some("kg".to_owned()),
        products: PRODUCTS.map(product).into(),
        classes: CLASSES.map(parse).into(),
        cards: Some(CardUse::Optional),
        exceptions: GROUNDS.map(exception).into(),
        ..sample::draft(vec![rule])
    };
    Program::new(draft).expect("a valid program")
}

fn grain_for_the_model() -> model::Program {
    use model::{Most, Period};

    let limit = |classes: &[&str], products: &[&str], most, per| model::Limit {
        most,
        per,
        classes: classes.iter().copied().map(parse).collect(),
        products: products.iter().copied().map(parse).collect(),
    };
    let (week, month) = (Period::WEEK, Period::Months(1, date(2020, 1, 1)));
    let allow = vec![
        limit(
            &["small"],
            &["rice", "oil"],
            Most::Amount(parse("12.5")),
            week,
        ),
        limit(&["large"], &[], Most::PerMember(parse("6.25")), month),
        limit(
            &["large"],
            &["sugar"],
            Most::Amount(parse("7")),
            Period::RollingDays(7),
        ),
        limit(
            &["other"],
            &[],
            Most::Amount(parse("15")),
            Period::RollingDays(4),
        ),
        limit(&[], &[], Most::Sales(6), Period::RollingDays(1)),
    ];
    let product = |(id, decimals, weight): (&str, u32, &str)| model::Product {
        id: id.to_owned(),
        decimals,
        weight: parse(weight),
    };
    model::Program {
        time_zone: Some(ZONE.to_owned()),
        single_limit: false,
        products: PRODUCTS.map(product).into(),
        cards_required: false,
        lifting_grounds: vec![GROUNDS[0].to_owned()],
        rules: vec![model::Rule {
            from_ms: 0,
            largest_sale: Decimal::whole(LARGEST_SALE),
            allow,
            birth_year_limits: Vec::new(),
            rotation: None,
            may_deny: Vec::new(),
        }],
    }
}

/// What the clients of `grain` ask for. Only with `or_less` do they exceed the largest sale.
pub(crate) fn menu() -> Menu {
    let offer = |(product, decimals, _): (&str, u32, &str)| {
        let steps = |units: u32| u64::from(units) * 10_u64.pow(decimals);
        Offer {
            product: product.to_owned(),
            step: Decimal(step(product)),
            in_basket: steps(3),
            or_less: steps(LARGEST_SALE + 2),
            on_slip: steps(5),
        }
    };
    Menu {
        offers: PRODUCTS.map(offer).into(),
        lines_max: PRODUCTS.len(),
        grounds: GROUNDS.map(parse).into(),
        cards: Cards::Below(4),
        classes: CLASSES.map(parse).into(),
        last_days: [8, 12, 13].map(|day| date(2020, 3, day)).into(),
        import_interval_ms: 0,
        slip_ages_days: Menu::SLIP_AGES_DAYS.into(),
        sites: SITES,
        hot_holders: 4,
        follow_ups_max: u32::MAX,
    }
}

/// The smallest quantity of a product, in millionths.
pub(crate) fn step(product: &str) -> u64 {
    let found = PRODUCTS.iter().find(|it| it.0 == product);
    Decimal::ONE.0 / 10_u64.pow(found.map_or(0, |(_, decimals, _)| *decimals))
}

/// A line as the ledger counts it.
pub(crate) fn steps((product, quantity): &(String, Decimal)) -> (ProductId, u32) {
    let steps = u32::try_from(quantity.0 / step(product));
    (parse(product), steps.expect("a small quantity"))
}

pub(crate) fn parse<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
    text.parse().expect("the simulation has valid values")
}
