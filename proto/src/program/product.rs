//! Products, and how their quantities are measured.

use minicbor::{Decode, Encode};

use super::{Limit, Program};
use crate::{
    ids::ProductId,
    quantity::{Amount, Counted, Decimals},
    v1,
};

/// A rationed product, as it is written. [`Program::measure`] fills in the defaults.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Product {
    /// Identifies the product.
    #[n(0)]
    pub id: ProductId,
    /// Display name.
    #[n(1)]
    pub name: String,
    /// `None`: the program's.
    #[n(2)]
    pub unit: Option<String>,
    /// `None`: the program's.
    #[n(3)]
    pub decimals: Option<Decimals>,
    /// How much one unit counts towards an amount; `None`: 1.
    #[n(4)]
    pub weight: Option<Amount>,
    /// `None`: the default.
    #[n(5)]
    pub levels: Option<StockLevels>,
}

/// How the quantities of a product are written and counted. It never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Measure<'p> {
    /// `None`: pieces.
    pub unit: Option<&'p str>,
    /// Of every quantity.
    pub decimals: Decimals,
    /// How much one unit counts towards an amount; not 0.
    pub weight: Amount,
}

/// From how many whole units on the public sees each level of stock. They ascend from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StockLevels {
    /// Below this, the site counts as sold out.
    #[n(0)]
    pub few: u32,
    /// The next level.
    #[n(1)]
    pub some: u32,
    /// The highest level.
    #[n(2)]
    pub plenty: u32,
}

impl Product {
    /// A product with the program's unit and decimals.
    #[must_use]
    pub fn new(id: ProductId, name: impl Into<String>) -> Self {
        Self {
            id,
            name: name.into(),
            unit: None,
            decimals: None,
            weight: None,
            levels: None,
        }
    }
}

impl Measure<'_> {
    /// What one step counts towards an amount.
    #[must_use]
    pub const fn step(&self) -> Counted {
        Counted::step(self.decimals, self.weight)
    }
}

/// Those of Korea's map of 2020.
impl Default for StockLevels {
    fn default() -> Self {
        Self {
            few: 2,
            some: 30,
            plenty: 100,
        }
    }
}

impl Program {
    /// The ids of all products, the first one first.
    pub fn product_ids(&self) -> impl Iterator<Item = ProductId> + '_ {
        let others = self.products().iter().skip(1).map(|product| product.id);
        std::iter::once(self.first_product()).chain(others)
    }

    /// The measure of a product; `None`: of the first one. A product that is not listed has the program's defaults.
    #[must_use]
    pub fn measure(&self, product: Option<ProductId>) -> Measure<'_> {
        let listed = self.listed(product);
        Measure {
            unit: listed.and_then(|it| it.unit.as_deref()).or(self.unit()),
            decimals: (listed.and_then(|it| it.decimals))
                .or(self.parts.decimals)
                .unwrap_or_default(),
            weight: listed.and_then(|it| it.weight).unwrap_or(Amount::ONE),
        }
    }

    /// The unit in which a limit's amount is shown: that of its products if they share one and have no weights, or else the program's.
    #[must_use]
    pub fn amount_unit(&self, limit: &Limit) -> Option<&str> {
        let covered = self.product_ids().filter(|id| limit.covers(*id));
        let measures = covered.map(|id| self.measure(Some(id)));
        shared(measures.map(|it| it.unit.filter(|_| it.weight == Amount::ONE))).or(self.unit())
    }

    /// The levels of stock of a product; `None`: of the first one.
    #[must_use]
    pub fn stock_levels(&self, product: Option<ProductId>) -> StockLevels {
        let listed = self.listed(product);
        listed.and_then(|it| it.levels).unwrap_or_default()
    }

    fn listed(&self, product: Option<ProductId>) -> Option<&Product> {
        let mut products = self.products().iter();
        products.find(|listed| product.is_none_or(|id| listed.id == id))
    }
}

impl v1::ProgramSummary {
    /// As [`Program::amount_unit`]. Empty: pieces.
    #[must_use]
    pub fn amount_unit(&self, limit: &v1::Limit) -> &str {
        let products = self.products.iter();
        let covered =
            products.filter(|it| limit.products.is_empty() || limit.products.contains(&it.id));
        let is_unweighted = |it: &v1::ProductSummary| it.weight.parse().ok() == Some(Amount::ONE);
        shared(covered.map(|it| is_unweighted(it).then_some(&*it.unit))).unwrap_or(&self.unit)
    }
}

/// The unit that all have.
fn shared<'p>(mut units: impl Iterator<Item = Option<&'p str>>) -> Option<&'p str> {
    let first = units.next().flatten();
    first.filter(|_| units.all(|unit| unit == first))
}
