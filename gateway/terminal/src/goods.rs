//! Reads the lines of a sale by the stored summary of its program, as a gateway would. Pure.
//!
//! A slip with a wrong quantity is rejected for good, so it must be refused before the goods are handed over.

use quorate_client::{Order, Rejection, SaleLine};
use quorate_proto::{
    ids::ProductId,
    limits::LINES_MAX,
    quantity::{Amount, Counted, Decimals},
    sale::contract::LinesError,
    status::ErrorReason,
    v1::ProgramSummary,
};

/// A line in the steps of its product.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measured {
    /// `None`: the first product of a program whose products are not stored.
    pub(crate) product: Option<ProductId>,
    pub(crate) steps: u32,
    pub(crate) decimals: Decimals,
    /// What one step counts towards an amount; not 0.
    pub(crate) step: Counted,
}

impl Measured {
    pub(crate) const fn counted(self) -> Counted {
        self.step.times(self.steps as u64)
    }

    /// So many steps of its product.
    pub(crate) const fn line(self, steps: u32) -> SaleLine {
        SaleLine::new(self.product, self.decimals.amount(steps))
    }
}

/// The lines of a sale.
pub(crate) fn ordered(
    order: &Order,
    program: &ProgramSummary,
) -> Result<Vec<Measured>, LinesError> {
    let lines = measured(&order.all_lines(), program)?;
    let is_listed = |ground: &str| program.exceptions.iter().any(|it| it.ground == ground);
    if lines.iter().any(|line| line.steps == 0) {
        Err(LinesError::Zero)
    } else if order.or_less && lines.len() > 1 {
        Err(LinesError::OrLess)
    } else if order.exception.is_some_and(|it| !is_listed(it.as_str())) {
        Err(LinesError::Exception)
    } else {
        Ok(lines)
    }
}

/// The lines of a settlement, in which a quantity may be 0.
pub(crate) fn measured(
    lines: &[SaleLine],
    program: &ProgramSummary,
) -> Result<Vec<Measured>, LinesError> {
    if !(1..=LINES_MAX).contains(&lines.len()) {
        return Err(LinesError::Count);
    }
    let mut read: Vec<Measured> = Vec::new();
    for line in lines {
        let line = measure(*line, program)?;
        if read.iter().any(|earlier| earlier.product == line.product) {
            return Err(LinesError::Count);
        }
        read.push(line);
    }
    Ok(read)
}

/// The same lines, each with the name of its product.
pub(crate) fn named(lines: &[Measured]) -> Vec<SaleLine> {
    lines.iter().map(|line| line.line(line.steps)).collect()
}

/// The error that a gateway gives.
pub(crate) fn rejection(error: LinesError) -> Rejection {
    let reason = if error.field() == "quantity" {
        ErrorReason::InvalidQuantity
    } else {
        ErrorReason::InvalidField
    };
    Rejection::new(reason, error).of_field(error.field())
}

fn measure(line: SaleLine, program: &ProgramSummary) -> Result<Measured, LinesError> {
    if program.products.is_empty() {
        // In the older form, every product counts alike, in whole units.
        return Ok(Measured {
            product: line.product,
            steps: line.quantity.whole_up(),
            decimals: Decimals::NONE,
            step: Amount::ONE.into(),
        });
    }
    let mut products = program.products.iter();
    let found = products.find(|it| line.product.is_none_or(|id| it.id == id.as_str()));
    let found = found.ok_or(LinesError::Product)?;
    let decimals = Decimals::new(found.decimals).unwrap_or_default();
    let weight = found.weight.parse().ok().filter(|it| *it != Amount::ZERO);
    Ok(Measured {
        product: Some(found.id.parse().map_err(|_| LinesError::Product)?),
        steps: decimals.steps(line.quantity)?,
        decimals,
        step: Counted::step(decimals, weight.unwrap_or(Amount::ONE)),
    })
}
