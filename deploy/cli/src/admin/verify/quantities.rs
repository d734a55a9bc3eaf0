//! Shows the ledger's counts of smallest steps in the units of their products.

use quorate_common::{
    context::CliContext,
    ui::{
        output::{counted, thousands},
        show,
    },
};
use quorate_policy::stored::Stored;
use quorate_proto::program::{Measure, Program};

/// The measures of the cluster's products. The default knows none, and shows steps.
#[derive(Debug, Default)]
pub(crate) struct Quantities {
    programs: Vec<Program>,
}

impl Quantities {
    /// A verification is worth showing also if the programs cannot be read.
    pub(crate) async fn read(context: &CliContext) -> Self {
        let stored = Stored::read(context).await;
        Self::of(stored.map(|it| it.programs).unwrap_or_default())
    }

    pub(super) fn of(programs: Vec<Program>) -> Self {
        Self { programs }
    }

    /// A sum over all products, such as "4,797.5 L".
    pub(super) fn sum(&self, steps: u64) -> String {
        let Some(Measure { unit, decimals, .. }) = self.common() else {
            return counted(steps, "smallest step");
        };
        let per_unit = u64::from(decimals.steps_per_unit());
        let fraction = decimals.text(steps % per_unit);
        let fraction = fraction.trim_start_matches('0');
        match unit {
            None if fraction.is_empty() => counted(steps / per_unit, "unit"),
            unit => format!(
                "{}{fraction} {}",
                thousands(steps / per_unit),
                unit.unwrap_or("units")
            ),
        }
    }

    /// Explains the sums, if they are not in a unit.
    pub(super) fn note(&self) -> Option<&'static str> {
        self.common().is_none().then_some(show::UNITS_NOTE)
    }

    /// A quantity of one product, without its unit. Programs that share a product agree on its decimals.
    pub(super) fn of_product(&self, product: &str, steps: i64) -> String {
        let product = product.parse().ok();
        let mut programs = self.programs.iter();
        match programs.find(|it| product.is_some_and(|product| it.has_product(product))) {
            Some(program) => program.measure(product).decimals.text(steps),
            None => format!("{steps} steps"),
        }
    }

    /// The measure of all products, if they have the same unit and decimals.
    fn common(&self) -> Option<Measure<'_>> {
        let mut measures = (self.programs.iter())
            .flat_map(|program| program.product_ids().map(|it| program.measure(Some(it))));
        let first = measures.next()?;
        let is_alike = |it: Measure<'_>| (it.unit, it.decimals) == (first.unit, first.decimals);
        measures.all(is_alike).then_some(first)
    }
}
