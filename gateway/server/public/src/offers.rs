//! The products of all programs, and which of them a request means.

use quorate_proto::{
    ids::{ProductId, ProgramId},
    program::Program,
};

/// A product of a program. Two programs can ration the same product: they share its stock, and each has its own rule.
#[derive(Clone, Copy)]
pub(super) struct Offer<'a> {
    pub(super) program: &'a Program,
    pub(super) product: ProductId,
}

/// What a request names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Wanted {
    pub(super) program: Option<ProgramId>,
    pub(super) product: Option<ProductId>,
}

impl<'a> Offer<'a> {
    /// The products of a program, its default first.
    pub(super) fn all_of(program: &'a Program) -> impl Iterator<Item = Offer<'a>> {
        let others = program.products().iter().skip(1).map(|it| it.id);
        let products = std::iter::once(program.first_product()).chain(others);
        products.map(move |product| Offer { program, product })
    }

    /// The product's name for people; its id if it has none.
    pub(super) fn name(&self) -> String {
        let mut products = self.program.products().iter();
        let named = products.find(|it| it.id == self.product && !it.name.is_empty());
        named.map_or_else(|| self.product.to_string(), |it| it.name.clone())
    }
}

impl Wanted {
    /// The first offer that fits, of `programs` with the default first. If only a product is named, a program that has begun
    /// comes before one that has not.
    pub(super) fn find<'a>(
        self,
        programs: impl Iterator<Item = &'a Program>,
        now_ms: i64,
    ) -> Option<Offer<'a>> {
        let fitting = programs.flat_map(Offer::all_of).filter(|offer| {
            self.program.is_none_or(|id| id == offer.program.id())
                && self.product.is_none_or(|id| id == offer.product)
        });
        // The first of equal ones.
        fitting.min_by_key(|it| self.product.is_some() && it.program.rule_at(now_ms).is_none())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::program::{Product, ProgramDraft, sample};

    use super::*;
    use crate::tests::{at, product};

    fn program(id: &str, from: &str, products: &[&str]) -> Program {
        let product = |id: &&str| Product {
            id: product(id),
            name: String::new(),
            unit: None,
            decimals: None,
            weight: None,
            levels: None,
        };
        let draft = ProgramDraft {
            id: ProgramId::parse(id).unwrap(),
            products: products.iter().map(product).collect(),
            ..sample::draft(vec![sample::rule("r1", at(from), 2)])
        };
        Program::new(draft).unwrap()
    }

    #[test]
    fn a_program_that_has_not_begun_is_shown_only_if_it_is_asked_for() {
        let programs = [
            program("masks", "2020-03-09T00:00:00", &["mask"]),
            program("a-later", "2021-03-08T00:00:00", &["soap", "kit"]),
            program("soaps", "2020-03-09T00:00:00", &["soap"]),
        ];
        for (program, wanted_product, expected) in [
            (None, None, Some("masks mask")),
            (None, Some("soap"), Some("soaps soap")),
            (None, Some("kit"), Some("a-later kit")),
            (Some("a-later"), None, Some("a-later soap")),
            (Some("masks"), Some("soap"), None),
        ] {
            let wanted = Wanted {
                program: program.map(|id| ProgramId::parse(id).unwrap()),
                product: wanted_product.map(product),
            };
            let offer = wanted.find(programs.iter(), at("2020-03-10T12:00:00"));
            let found = offer.map(|it| format!("{} {}", it.program.id(), it.product));
            assert_eq!(found.as_deref(), expected, "{wanted:?}");
        }
    }
}
