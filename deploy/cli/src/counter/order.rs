//! What a sale asks for on the command line: a quantity or a basket, `--or-less`, and an exception.

use clap::Args;
use quorate_client::{NationalId, Order, SaleLine, SaleRequest};
use quorate_common::{exit::Failure, quantity::Quantity};
use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId},
    quantity::Amount,
    v1::ProgramSummary,
};

#[derive(Args, Debug)]
pub(crate) struct OrderArgs {
    /// Units, with decimals if the product has any, such as 12.5
    #[arg(long, visible_alias = "quantity", value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = Quantity::parse)]
    qty: Quantity,

    /// The product [default: the program's first]
    #[arg(long, value_name = "ID")]
    product: Option<ProductId>,

    /// One line of a basket, such as `rice=2.5`; repeat it for each product. All are granted, or none
    #[arg(long, value_name = "PRODUCT=N", value_parser = parse_line, conflicts_with_all = ["qty", "product"])]
    line: Vec<SaleLine>,

    /// Grant as much of it as the ration allows; afterwards, say with `quorate settle` what was handed over
    #[arg(long)]
    or_less: bool,

    /// One of the program's grounds for an exception; it is recorded and reported
    #[arg(long, value_name = "GROUND")]
    exception: Option<GroundId>,
}

/// Reads `PRODUCT=N`.
pub(crate) fn parse_line(text: &str) -> Result<SaleLine, String> {
    let parts = text.split_once('=');
    let (product, quantity) =
        parts.ok_or("a line is a product and a quantity, such as rice=2.5")?;
    let product = ProductId::parse(product).map_err(|error| format!("the product: {error}"))?;
    let quantity = quantity.parse::<Amount>();
    let quantity = quantity.map_err(|error| format!("the quantity {error}"))?;
    Ok(SaleLine::new(Some(product), quantity))
}

impl OrderArgs {
    /// Whether every program takes it.
    pub(crate) fn is_plain(&self) -> bool {
        matches!(self.qty, Quantity::Whole(_))
            && self.line.is_empty()
            && !self.or_less
            && self.exception.is_none()
    }

    /// `summary` is `None` if the program is not known here.
    pub(crate) fn order(
        &self,
        citizen: NationalId,
        program: ProgramId,
        summary: Option<&ProgramSummary>,
    ) -> Result<Order, Failure> {
        if !self.is_plain() && summary.is_some_and(|it| !it.takes_lines()) {
            return Err(Failure::usage(format!(
                "under program {program}, a quantity is a whole number, 1 or more, without --line, --or-less or --exception"
            )));
        }
        let mut order = match self.qty {
            _ if !self.line.is_empty() => Order::new(citizen, program, self.line.clone()),
            Quantity::Decimal(amount) => {
                Order::new(citizen, program, vec![SaleLine::new(self.product, amount)])
            }
            Quantity::Whole(units) => Order::from(SaleRequest {
                product: self.product,
                ..SaleRequest::new(citizen, program, units)
            }),
        };
        (order.or_less, order.exception) = (self.or_less, self.exception);
        Ok(order)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_read_exactly() {
        let line = parse_line("rice=2.5").map(SaleLine::to_message);
        assert!(line.is_ok_and(|it| it.product == "rice" && it.quantity == "2.5"));
        for wrong in ["rice", "=2", "rice=", "rice=2,5", "Rice!=2"] {
            assert!(parse_line(wrong).is_err(), "{wrong}");
        }
    }
}
