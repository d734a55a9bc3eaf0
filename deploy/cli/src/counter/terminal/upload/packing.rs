//! Divides the new lines of a visit into sales: one, unless a sale cannot have them all. Pure.

use quorate_client::SaleLine;
use quorate_proto::{
    limits::LINES_MAX,
    quantity::{Amount, Counted, Decimals},
    v1::{DenialReason, ProductSummary, RulePeriod},
};
use quorate_tables::paper_list::Line;

/// What the program's rule says about one sale. Terminals do not get past rules, so this is today's.
#[derive(Debug, Default)]
pub(super) struct Packing {
    /// Whether a second sale in one visit may be an offence.
    pub(super) counts_visits: bool,
    /// `None`: the program is closed.
    largest_sale: Option<Counted>,
    products: Vec<ProductSummary>,
}

impl Packing {
    /// Takes the first of the periods in which the site may sell.
    pub(super) fn new(periods: &[RulePeriod], products: &[ProductSummary]) -> Self {
        let is_open = |it: &&RulePeriod| it.closed() == DenialReason::Unspecified;
        let Some(rule) = periods.iter().find(is_open) else {
            return Self::default();
        };
        let mut limits = rule.limits.iter().filter_map(|it| it.limit.as_ref());
        Self {
            counts_visits: rule.single_visit || limits.any(|it| it.sales > 0),
            largest_sale: Some(Amount::whole(rule.largest_sale).into()),
            products: products.to_vec(),
        }
    }

    /// The lines of each sale. The result does not depend on the order of the file, so two terminals that upload a list at once agree.
    pub(super) fn sales<'a>(&self, lines: &[&'a Line]) -> Vec<Vec<&'a Line>> {
        let mut lines = lines.to_vec();
        lines.sort_by_key(|line| line.sale.request_id);
        let mut sales: Vec<Vec<&Line>> = Vec::new();
        for line in lines {
            match sales.iter_mut().find(|sale| self.fits(sale, line)) {
                Some(sale) => sale.push(line),
                None => sales.push(vec![line]),
            }
        }
        sales
    }

    fn fits(&self, sale: &[&Line], line: &Line) -> bool {
        let all = || sale.iter().copied().chain([line]);
        let goods = all().filter_map(|it| it.exact);
        let counted: Counted = goods.map(|it| self.counted(it)).sum();
        sale.len() < LINES_MAX
            && all().all(|it| it.repeats.is_none())
            && sale.iter().all(|it| conflict(it, line).is_none())
            // A larger basket would count only once an operator has confirmed it.
            && self.largest_sale.is_none_or(|largest| counted <= largest)
    }

    fn counted(&self, goods: SaleLine) -> Counted {
        let id = goods.to_message().product;
        let product = self.products.iter().find(|it| it.id == id);
        let weight = product.and_then(|it| it.weight.parse().ok());
        let decimals = product.and_then(|it| Decimals::new(it.decimals));
        let decimals = decimals.unwrap_or_default();
        let steps = decimals.steps(goods.quantity).unwrap_or(u32::MAX);
        Counted::step(decimals, weight.unwrap_or(Amount::ONE)).times(steps.into())
    }
}

/// Why two lines of a visit cannot be in one sale, and what the typist can do about it.
pub(super) fn conflict(one: &Line, other: &Line) -> Option<&'static str> {
    let grounds = |it: &Line| {
        (
            it.sale.sale.proxy.as_ref().map(|it| it.ground),
            it.exception,
        )
    };
    if one.sale.sale.product == other.sale.sale.product {
        Some("have the same product: add them up in one line")
    } else if grounds(one) == grounds(other) {
        None
    } else {
        Some("have different grounds: give all lines of the visit the same ones")
    }
}
