//! How the stock of each product is counted. Nodes report it in steps, and only the programs say what a step is.

use std::{collections::BTreeMap, sync::Arc};

use quorate_proto::{
    ids::ProductId,
    program::{Program, StockLevels},
    quantity::Decimals,
    shard_map::ShardMap,
};

/// How the stock of a product is counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scale {
    pub(crate) decimals: Decimals,
    /// From which stock on each level applies.
    pub levels: StockLevels,
    /// `None`: pieces.
    pub unit: Option<Arc<str>>,
    /// Whether answers have exact quantities beside the whole ones.
    pub is_exact: bool,
}

/// The scales of all products.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scales {
    listed: BTreeMap<ProductId, Scale>,
    /// Of a product that no program has; `None`: its steps cannot be read, and it is not shown.
    unlisted: Option<Scale>,
}

impl Scale {
    /// The scale of a product of this program.
    pub fn of(program: &Program, product: ProductId) -> Scale {
        let measure = program.measure(Some(product));
        Scale {
            decimals: measure.decimals,
            levels: program.stock_levels(Some(product)),
            unit: measure.unit.map(Arc::from),
            is_exact: program.takes_lines(),
        }
    }

    /// The whole units in so many steps, rounded down.
    pub(crate) fn whole(&self, steps: u64) -> u64 {
        steps / u64::from(self.decimals.steps_per_unit())
    }
}

impl Scales {
    /// Programs that share a product may differ in its levels: those of the default program count, or else of the first by id.
    pub fn of(map: &ShardMap) -> Scales {
        let mut listed = BTreeMap::new();
        for program in map.programs_default_first() {
            for product in program.product_ids() {
                let scale = || Scale::of(program, product);
                listed.entry(product).or_insert_with(scale);
            }
        }
        // The stock of a removed program stays at its sites.
        let removed = &map.view().removed_programs;
        let is_whole = !removed.is_empty() && !removed.iter().any(Program::takes_lines);
        Scales {
            listed,
            unlisted: is_whole.then(Scale::default),
        }
    }

    /// `None`: it is not known.
    pub fn get(&self, product: ProductId) -> Option<&Scale> {
        self.listed.get(&product).or(self.unlisted.as_ref())
    }
}
