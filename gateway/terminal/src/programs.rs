//! What a terminal remembers of the cluster's programs. Pure.

use quorate_proto::{
    ids::{ProductId, ProgramId},
    v1::ProgramSummary,
};

/// A program, and the product of a sale that names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KnownProgram {
    /// Names the program.
    pub id: ProgramId,
    /// Its first product.
    pub first_product: ProductId,
}

impl KnownProgram {
    /// The programs of a login, in their order: the default first.
    #[must_use]
    pub fn all_of(summaries: &[ProgramSummary]) -> Vec<Self> {
        let known = summaries.iter().map(|summary| {
            // An `Online` of a vendor may pass on a summary in the older form, which can list no products.
            let first = summary.products.first().map_or(&summary.id, |it| &it.id);
            Self::parse(&summary.id, first)
        });
        known.flatten().collect()
    }

    pub(crate) fn parse(id: &str, first_product: &str) -> Option<Self> {
        Some(Self {
            id: ProgramId::parse(id).ok()?,
            first_product: ProductId::parse(first_product).ok()?,
        })
    }
}
