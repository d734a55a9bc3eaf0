//! How the stock of each product is counted. Nodes report it in steps, and only the programs say what a step is.

use std::{collections::BTreeMap, sync::Arc};

use quorate_proto::{
    ids::ProductId,
    program::{Program, StockLevels},
    quantity::{Amount, Counted, Decimals},
    shard_map::ShardMap,
};

use crate::limits;

/// How the stock of a product is counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scale {
    pub(crate) decimals: Decimals,
    /// From which stock on each level applies.
    pub levels: StockLevels,
    /// `None`: pieces.
    pub unit: Option<Arc<str>>,
    /// Whether answers have each quantity also as a decimal string.
    pub is_exact: bool,
    /// The public sees multiples of so many whole units. 0: it sees only the bounds of the levels.
    batch: u64,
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
        // Of all rules, so that the batch does not depend on the time.
        let largest = program.rules().iter().map(|rule| rule.sale_quantity_max);
        let largest = Counted::from(Amount::whole(largest.max().unwrap_or(0)));
        let units = measure.decimals.whole_up(largest.steps_up(measure.step()));
        Scale {
            batch: round_up(u64::from(units) * limits::PUBLIC_BATCH_SALES_MIN),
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

    /// The same, rounded down to whole batches.
    pub(super) fn batched(&self, steps: u64) -> u64 {
        self.whole(steps).checked_div(self.batch).unwrap_or(0) * self.batch
    }
}

/// Rounds up to 1, 2 or 5 times a power of ten; 0 stays 0.
fn round_up(units: u64) -> u64 {
    let power = units.checked_ilog10().map_or(0, |it| 10_u64.pow(it));
    let mut round = [1, 2, 5].into_iter().map(|factor| factor * power);
    round.find(|it| *it >= units).unwrap_or(10 * power)
}

impl Scales {
    /// Programs that share a product may differ in its levels: those of the default program count, or else of the first by id.
    /// The largest of their batches counts.
    pub fn of(map: &ShardMap) -> Scales {
        let mut listed = BTreeMap::<_, Scale>::new();
        for program in map.programs_default_first() {
            for product in program.product_ids() {
                let scale = Scale::of(program, product);
                let batch = scale.batch;
                let first = listed.entry(product).or_insert(scale);
                first.batch = first.batch.max(batch);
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

    /// Leaves the public only the bounds of the levels.
    pub(super) fn drop_batches(&mut self) {
        self.listed.values_mut().for_each(|scale| scale.batch = 0);
    }

    /// `None`: it is not known.
    pub fn get(&self, product: ProductId) -> Option<&Scale> {
        self.listed.get(&product).or(self.unlisted.as_ref())
    }
}
