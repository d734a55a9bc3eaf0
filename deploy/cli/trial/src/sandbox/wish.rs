//! What every customer of a run wants: one mask, or some litres at a pump. Pure.

use std::path::Path;

use quorate_common::exit::Failure;
use quorate_proto::{quantity::Decimals, v1::Purchase};

use super::limits;
use crate::local_cluster::programs::OtherProgram;

/// The ration is twice what a customer asks for, so that a sale that is recorded twice is not denied.
const FUEL: &str = "\
id: fuel
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}]
rules:
- {id: weekly, from: 2020-01-01T00:00, largest_sale: 10, allow: [{amount: 10, per: week}]}
";

/// Decides the program, and what the terminal must do for a customer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Wish {
    #[default]
    Mask,
    /// The terminal has more authorised than it hands over, and settles.
    Fuel,
}

impl Wish {
    /// `None`: the Korean example.
    pub(super) fn program(self) -> Result<Option<OtherProgram>, Failure> {
        if self == Self::Mask {
            return Ok(None);
        }
        let program = quorate_policy::parse(Path::new("fuel"), FUEL)?;
        let text = FUEL.to_owned();
        Ok(Some(OtherProgram { program, text }))
    }

    /// Of the product. The transcript counts its steps.
    pub(super) fn decimals(self) -> Decimals {
        Decimals::new(if self == Self::Fuel { 3 } else { 0 }).unwrap_or_default()
    }

    /// Steps that a customer who is served takes away.
    pub(super) const fn handed_over(self) -> u32 {
        match self {
            Self::Mask => limits::QUANTITY,
            Self::Fuel => limits::PUMPED_MILLILITRES,
        }
    }

    /// Sales after which nothing is left of a customer's ration. The last one at a pump gets only the rest.
    pub(super) const fn sales_in_ration(self) -> u32 {
        match self {
            Self::Mask => 2,
            Self::Fuel => (2_000 * limits::ASKED_LITRES).div_ceil(limits::PUMPED_MILLILITRES),
        }
    }

    /// Steps of a recorded sale, as it is settled.
    pub(super) fn steps(self, purchase: &Purchase) -> u32 {
        let exact = purchase
            .lines
            .first()
            .and_then(|line| self.decimals().parse(&line.quantity).ok());
        exact.unwrap_or(purchase.quantity)
    }

    /// What follows the ID on a line of a command's input.
    pub(super) fn for_command(self) -> String {
        let handed_over = self.decimals().text(self.handed_over());
        match self {
            Self::Mask => handed_over,
            Self::Fuel => format!("{} {handed_over}", limits::ASKED_LITRES),
        }
    }

    /// What follows "wants" for a person.
    pub(super) fn for_person(self) -> String {
        let handed_over = self.decimals().text(self.handed_over());
        match self {
            Self::Mask => handed_over,
            Self::Fuel => format!(
                "up to {} L, and takes {handed_over} L",
                limits::ASKED_LITRES
            ),
        }
    }
}
