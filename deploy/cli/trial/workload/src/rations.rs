//! What a rule lets each class of holders buy.

use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Program, Rule},
    quantity::{Amount, Counted, Decimals},
};

/// A quantity of one product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Goods {
    /// The product.
    pub product: ProductId,
    /// Its decimals.
    pub decimals: Decimals,
    /// The quantity in its smallest steps, as the ledger counts it.
    pub steps: u32,
}

/// The most of each product that a holder of one class gets in a first sale, if they live alone.
pub(crate) struct Ration {
    pub(crate) class: ClassId,
    /// Never empty, and no quantity is 0.
    pub(crate) most: Vec<Goods>,
}

impl Goods {
    /// The quantity in the product's unit.
    #[must_use]
    pub const fn amount(self) -> Amount {
        self.decimals.amount(self.steps)
    }
}

/// The rations of the classes that get anything. If none does, holders without a row ask for the first product, and are denied.
pub(crate) fn under(program: &Program, rule: Option<&Rule>) -> Vec<Ration> {
    let goods = |product, steps| Goods {
        product,
        decimals: program.measure(Some(product)).decimals,
        steps,
    };
    let ration = |class| {
        let rule = rule.filter(|rule| !rule.closed)?;
        let limits = rule.limits(None);
        let most = program.product_ids().filter_map(|product| {
            let own = limits
                .iter()
                .filter(|it| it.is_for(class) && it.covers(product));
            let allowed = own.map(|limit| limit.allowed(1)).min()?;
            let steps = fitting(
                program,
                product,
                allowed.min(Amount::whole(rule.sale_quantity_max)),
            );
            (steps > 0).then(|| goods(product, steps))
        });
        Some(Ration {
            class,
            most: most.collect(),
        })
        .filter(|it| !it.most.is_empty())
    };
    // Without a list of limits there is no register, so nobody has a class.
    let classes = program
        .classes()
        .iter()
        .copied()
        .filter(|_| program.lists_limits());
    let mut rations: Vec<_> = classes
        .chain([ClassId::other()])
        .filter_map(ration)
        .collect();
    if rations.is_empty() {
        rations.push(Ration {
            class: ClassId::other(),
            most: vec![goods(program.first_product(), 1)],
        });
    }
    rations
}

/// The most steps of a product that count no more than `amount`, and that a request can name.
pub(crate) fn fitting(program: &Program, product: ProductId, amount: Amount) -> u32 {
    let measure = program.measure(Some(product));
    let largest = quorate_proto::limits::RULE_LIMIT_MAX * measure.decimals.steps_per_unit();
    Counted::from(amount)
        .steps_down(measure.step())
        .min(largest)
}

/// The sizes of invented households. They differ only if a limit depends on them.
pub(crate) fn household_sizes(program: &Program) -> &'static [u16] {
    let mut limits = program.rules().iter().flat_map(|rule| &rule.allow);
    if limits.any(|limit| limit.allowed(2) != limit.allowed(1)) {
        &[4, 2, 6, 1, 3]
    } else {
        &[1]
    }
}
