//! The lines of a request, from decimal text to the steps of their products, and back.

use std::num::NonZeroU32;

use thiserror::Error;

use super::GoodsError;
use crate::{
    ids::{GroundId, ProductId},
    limits,
    program::Program,
    quantity::{Amount, QuantityError},
    sale::{Goods, SlipRejection, Terms},
    v1,
};

/// What a check, a sale or a slip asks for, as it is written in the message.
#[derive(Clone, Copy, Debug)]
pub struct Ordered<'m> {
    quantity: u32,
    product: &'m str,
    lines: &'m [v1::Line],
    or_less: bool,
    exception: &'m str,
    /// A slip repeats its first line in `quantity` and `product`.
    is_slip: bool,
}

/// Why a message does not name the lines of a sale. No error repeats a text of the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum LinesError {
    /// The fields `quantity` and `product`.
    #[error(transparent)]
    Goods(#[from] GoodsError),
    /// The program takes no lines, or is not known.
    #[error(
        "the program takes one whole quantity only, without `lines`, `or_less`, `exception` or a settlement"
    )]
    NotExtended,
    /// The program has no such product.
    #[error("the program has no such product")]
    Product,
    /// A quantity cannot be read.
    #[error("a quantity {0}")]
    Quantity(#[from] QuantityError),
    /// A quantity is 0.
    #[error("a quantity must be above 0")]
    Zero,
    /// None, too many, or a product twice.
    #[error("a sale has 1 to {} lines, each of another product", limits::LINES_MAX)]
    Count,
    /// Both ways to name goods.
    #[error("with `lines`, `quantity` and `product` must be empty")]
    Both,
    /// `or_less` with several lines.
    #[error("`or_less` is for a sale with one line")]
    OrLess,
    /// The ground is no id.
    #[error("the program has no such exception")]
    Exception,
}

impl LinesError {
    /// The field at fault.
    #[must_use]
    pub const fn field(self) -> &'static str {
        match self {
            Self::Goods(GoodsError::Quantity) | Self::Quantity(_) | Self::Zero => "quantity",
            Self::Goods(GoodsError::Id { field, .. }) => field,
            Self::Product => "product",
            Self::NotExtended | Self::Count | Self::Both => "lines",
            Self::OrLess => "or_less",
            Self::Exception => "exception",
        }
    }
}

impl From<LinesError> for SlipRejection {
    fn from(error: LinesError) -> Self {
        match error {
            LinesError::Goods(error) => error.into(),
            // The gateway may not have the newest version of the program.
            LinesError::NotExtended => Self::UnknownProgram,
            LinesError::Product => Self::UnknownProduct,
            LinesError::Quantity(_) | LinesError::Zero => Self::InvalidQuantity,
            LinesError::Count | LinesError::Both | LinesError::OrLess | LinesError::Exception => {
                Self::Malformed
            }
        }
    }
}

macro_rules! ordered {
    ($message:ident, $or_less:expr, $is_slip:literal) => {
        impl<'m> From<&'m v1::$message> for Ordered<'m> {
            fn from(message: &'m v1::$message) -> Self {
                let or_less: fn(&v1::$message) -> bool = $or_less;
                Self {
                    quantity: message.quantity,
                    product: &message.product,
                    lines: &message.lines,
                    or_less: or_less(message),
                    exception: &message.exception,
                    is_slip: $is_slip,
                }
            }
        }
    };
}

ordered!(CheckRequest, |check| check.or_less, false);
ordered!(RecordRequest, |record| record.or_less, false);
ordered!(Slip, |_| false, true);

impl Ordered<'_> {
    /// The first line, and the rest if the program takes lines. `None`: the caller does not know the program.
    ///
    /// # Errors
    /// See [`LinesError`].
    pub fn read(self, program: Option<&Program>) -> Result<(Goods, Option<Terms>), LinesError> {
        let Some(program) = program.filter(|program| program.takes_lines()) else {
            if self.or_less || !self.lines.is_empty() || !self.exception.is_empty() {
                return Err(LinesError::NotExtended);
            }
            return Ok((Goods::read(self.quantity, self.product)?, None));
        };
        let goods = |(product, steps): (ProductId, u32)| {
            let quantity = NonZeroU32::new(steps).ok_or(LinesError::Zero)?;
            let product = Some(product);
            Ok(Goods { quantity, product })
        };
        let lines = self.steps(program)?.into_iter().map(goods);
        let mut more = lines.collect::<Result<Vec<_>, LinesError>>()?;
        let first = more.remove(0);
        if self.or_less && !more.is_empty() {
            return Err(LinesError::OrLess);
        }
        let exception = Some(self.exception).filter(|ground| !ground.is_empty());
        let exception = exception.map(GroundId::parse).transpose();
        let terms = Terms {
            more,
            or_less: self.or_less,
            exception: exception.map_err(|_| LinesError::Exception)?,
            card_serial: None,
        };
        Ok((first, Some(terms)))
    }

    /// One or more.
    fn steps(self, program: &Program) -> Result<Vec<(ProductId, u32)>, LinesError> {
        if self.lines.is_empty() {
            let product = product(program, self.product)?;
            let decimals = program.measure(Some(product)).decimals;
            return Ok(vec![(
                product,
                decimals.steps(Amount::whole(self.quantity))?,
            )]);
        }
        if !self.is_slip && (self.quantity != 0 || !self.product.is_empty()) {
            return Err(LinesError::Both);
        }
        settled_lines(program, self.lines)
    }
}

/// The products and steps of the lines of a settlement. A quantity may be 0.
///
/// # Errors
/// See [`LinesError`].
pub fn settled_lines(
    program: &Program,
    lines: &[v1::Line],
) -> Result<Vec<(ProductId, u32)>, LinesError> {
    if !program.takes_lines() {
        return Err(LinesError::NotExtended);
    }
    read_lines(program, lines)
}

/// The products and steps of the lines of a grant, under any program.
///
/// # Errors
/// See [`LinesError`].
pub fn granted_lines(
    program: &Program,
    lines: &[v1::Line],
) -> Result<Vec<(ProductId, u32)>, LinesError> {
    let read = read_lines(program, lines)?;
    if read.iter().any(|(_, steps)| *steps == 0) {
        return Err(LinesError::Zero);
    }
    Ok(read)
}

fn read_lines(program: &Program, lines: &[v1::Line]) -> Result<Vec<(ProductId, u32)>, LinesError> {
    if !(1..=limits::LINES_MAX).contains(&lines.len()) {
        return Err(LinesError::Count);
    }
    let mut read: Vec<(ProductId, u32)> = Vec::with_capacity(lines.len());
    for line in lines {
        let product = product(program, &line.product)?;
        if read.iter().any(|(earlier, _)| *earlier == product) {
            return Err(LinesError::Count);
        }
        let decimals = program.measure(Some(product)).decimals;
        read.push((product, decimals.parse(&line.quantity)?));
    }
    Ok(read)
}

fn product(program: &Program, text: &str) -> Result<ProductId, LinesError> {
    if text.is_empty() {
        return Ok(program.first_product());
    }
    let product = ProductId::parse(text).ok();
    product
        .filter(|id| program.has_product(*id))
        .ok_or(LinesError::Product)
}

impl Program {
    /// So many steps of a product as a line of the contract; `None`: of the first product.
    #[must_use]
    pub fn line(&self, product: Option<ProductId>, steps: u32) -> v1::Line {
        v1::Line {
            product: product.unwrap_or_else(|| self.first_product()).to_string(),
            quantity: self.measure(product).decimals.text(steps),
        }
    }
}
