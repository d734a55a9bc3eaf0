//! The program and the product that a command of the counter is about.
//!
//! The program is that of the flag, else of the context, else the cluster's default. The product is that of the flag, else the
//! first of that program.

use prost::Name;
use quorate_client::{AdminClient, AdminError, SaleLine, SaleRequest, Terminal};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{json, show},
};
use quorate_proto::{
    admin::ListProgramsRequest,
    ids::{ProductId, ProgramId},
    program::Program,
    status::ErrorReason,
    v1::ProgramSummary,
};
use quorate_terminal::KnownProgram;
use serde_json::{Value, json};

/// The cluster's programs, the default first.
#[derive(Debug, Default)]
pub(crate) struct Programs(Vec<ProgramSummary>);

/// What was sold, or is stocked. `None`: it is not known here, or does not apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Goods {
    pub(crate) program: Option<ProgramId>,
    pub(crate) product: Option<ProductId>,
}

/// The program of the flag or of the context; `None`: the cluster's default applies.
pub(crate) fn configured(
    named: Option<ProgramId>,
    context: &CliContext,
) -> Result<Option<ProgramId>, Failure> {
    if named.is_none() && context.file.value.program.is_empty() {
        return Ok(None);
    }
    context.program(named).map(Some)
}

/// The program of a command. Logs in only to learn the default.
pub(crate) async fn program(
    named: Option<ProgramId>,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<ProgramId, Failure> {
    if let Some(program) = configured(named, context)? {
        return Ok(program);
    }
    let programs = Programs::read(terminal, context).await?.known();
    programs
        .first()
        .map(|default| default.id)
        .ok_or_else(no_default)
}

/// A program as the terminal's login describes it. `None`: it does not.
pub(crate) async fn summary(
    program: ProgramId,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<Option<ProgramSummary>, Failure> {
    terminal.log_in(context.time_limit).await?;
    Ok(terminal.known_program(program))
}

/// The part of a program's summary that is about IDs, for an operator. `None`: the operator cannot list such a program.
pub(crate) async fn id_schemes(
    program: ProgramId,
    context: &CliContext,
) -> Result<Option<ProgramSummary>, Failure> {
    let (operator, method) = (context.operator()?, AdminClient::list_programs);
    let listed = operator.call(ListProgramsRequest {}, method, context.time_limit);
    let listed = match listed.await {
        Ok(listed) => listed,
        // The command's own call says what is wrong.
        Err(AdminError::Rejected(_)) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let found = listed.programs.iter().find(|it| it.id == program.as_str());
    Ok(found.map(|found| {
        let defined = found.id_scheme_definitions.iter().map(|it| &it.name);
        ProgramSummary {
            id: found.id.clone(),
            id_schemes: found.id_schemes.iter().chain(defined).cloned().collect(),
            id_scheme_definitions: found.id_scheme_definitions.clone(),
            extended: Program::from_contract(found.clone(), listed.supplement_of(&found.id))
                .is_ok_and(|it| it.is_extended()),
            ..ProgramSummary::default()
        }
    }))
}

pub(crate) fn no_default() -> Failure {
    unknown_program("no default program is known".to_owned())
        .next("set `program` in the context, or choose one with --program if the command has it")
}

fn unknown_program(what: String) -> Failure {
    Failure {
        reason: Some(ErrorReason::UnknownProgram),
        ..Failure::usage(what)
    }
}

impl Programs {
    /// Logs in, unless the terminal has.
    pub(crate) async fn read(terminal: &Terminal, context: &CliContext) -> Result<Self, Failure> {
        terminal.log_in(context.time_limit).await?;
        Ok(Self(terminal.programs()))
    }

    pub(crate) fn known(&self) -> Vec<KnownProgram> {
        KnownProgram::all_of(&self.0)
    }

    /// The first program that has this product.
    pub(crate) fn of_product(&self, product: &str) -> Option<ProgramId> {
        let program = self.0.iter().find(|it| has_product(it, product))?;
        program.id.parse().ok()
    }

    /// What a type of site is called under the default program.
    pub(crate) fn site_type(&self, code: &str) -> String {
        let Some(program) = self.0.first().filter(|it| it.extended) else {
            return show::site_type(code);
        };
        let named = program
            .languages
            .first()
            .and_then(|names| names.site_types.get(code));
        named.cloned().unwrap_or_else(|| format!("type {code}"))
    }

    /// The unit of a product; empty for pieces.
    pub(crate) fn unit(&self, product: &str) -> &str {
        let mut products = self.0.iter().flat_map(|program| &program.products);
        products
            .find(|it| it.id == product)
            .map_or("", |it| &it.unit)
    }

    /// The product of a command about stock, with its program. A `product` may be of another program than the context's, but not
    /// than the one that is `named`.
    pub(crate) fn stocked(
        &self,
        named: Option<ProgramId>,
        product: Option<ProductId>,
        configured: Option<ProgramId>,
    ) -> Result<(Option<ProgramId>, ProductId), Failure> {
        let Some(product) = product else {
            let known = KnownProgram::all_of(std::slice::from_ref(self.find(configured)?)).pop();
            return known
                .map(|known| (Some(known.id), known.first_product))
                .ok_or_else(no_default);
        };
        let has_it = |program| {
            self.find(program)
                .map(|program| has_product(program, product.as_str()))
        };
        if let Some(program) = named
            && !has_it(named)?
        {
            return Err(Failure::usage(format!(
                "program {program} has no product {product}"
            )));
        }
        let preferred = configured.filter(|_| has_it(configured).unwrap_or(false));
        Ok((
            preferred.or_else(|| self.of_product(product.as_str())),
            product,
        ))
    }

    /// This program, or the default.
    pub(crate) fn find(&self, id: Option<ProgramId>) -> Result<&ProgramSummary, Failure> {
        let Some(id) = id else {
            return self.0.first().ok_or_else(no_default);
        };
        self.0
            .iter()
            .find(|it| it.id == id.as_str())
            .ok_or_else(|| {
                let ids: Vec<_> = self.0.iter().map(|it| it.id.as_str()).collect();
                unknown_program(format!("there is no program {id}"))
                    .next(format!("choose one with --program: {}", ids.join(", ")))
            })
    }
}

pub(crate) fn has_product(program: &ProgramSummary, product: &str) -> bool {
    program.products.iter().any(|listed| listed.id == product)
}

impl Goods {
    pub(crate) const fn of_program(program: ProgramId) -> Self {
        Self {
            program: Some(program),
            product: None,
        }
    }

    pub(crate) fn of_sale(sale: &SaleRequest, programs: &[KnownProgram]) -> Self {
        Self::sold(Some(sale.program), sale.product, programs)
    }

    pub(crate) fn of_slip(slip: &quorate_proto::v1::Slip, programs: &[KnownProgram]) -> Self {
        Self::sold(
            slip.program.parse().ok(),
            slip.product.parse().ok(),
            programs,
        )
    }

    fn sold(
        program: Option<ProgramId>,
        product: Option<ProductId>,
        programs: &[KnownProgram],
    ) -> Self {
        let known = programs.iter().find(|it| Some(it.id) == program);
        let product = product.or(known.map(|it| it.first_product));
        Self { program, product }
    }

    /// Gives these goods' product to a line that names none.
    pub(crate) fn named(self, mut lines: Vec<SaleLine>) -> Vec<SaleLine> {
        for line in &mut lines {
            line.product = line.product.or(self.product);
        }
        lines
    }

    /// As a request names it; empty if it is not known.
    pub(crate) fn product_text(self) -> String {
        self.product.map(|id| id.to_string()).unwrap_or_default()
    }

    /// The program as a detail of an answer, whose quantities name their products.
    pub(crate) fn facts(self) -> show::Facts {
        Vec::from_iter(self.program.map(|id| ("program", id.to_string())))
    }

    /// The program and the product, each with the name of its option and of its field in JSON.
    pub(crate) fn ids(self) -> impl Iterator<Item = (&'static str, String)> {
        let product = self.product.map(|id| ("product", id.to_string()));
        self.facts().into_iter().chain(product)
    }

    /// Adds `program` and `product` to a JSON object, as far as they are known.
    pub(crate) fn added_to(self, mut object: Value) -> Value {
        for (name, id) in self.ids() {
            object[name] = json!(id);
        }
        object
    }

    /// A message as JSON, with the goods.
    pub(crate) fn with<M: Name>(self, message: &M) -> Value {
        self.added_to(json::value(message))
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1::ProductSummary;

    use super::*;

    #[test]
    fn stock_is_booked_under_the_first_product_of_the_chosen_program() {
        let program = |id: &str, products: &[&str]| ProgramSummary {
            id: id.to_owned(),
            products: products
                .iter()
                .map(|id| ProductSummary {
                    id: (*id).to_owned(),
                    ..Default::default()
                })
                .collect(),
            ..ProgramSummary::default()
        };
        let programs = Programs(vec![
            program("mask", &["mask"]),
            program("fuel", &["petrol", "diesel"]),
        ]);
        // The flags --program and --product, the context's program, and the result.
        for (program, product, context, expected) in [
            ("", "", "", "mask mask"),
            ("", "", "fuel", "fuel petrol"),
            ("mask", "", "fuel", "mask mask"),
            ("", "diesel", "mask", "fuel diesel"),
            ("", "diesel", "gone", "fuel diesel"),
            ("mask", "diesel", "", "program mask has no product diesel"),
            (
                "",
                "",
                "gone",
                "there is no program gone; choose one with --program: mask, fuel",
            ),
        ] {
            let (named, product) = (program.parse().ok(), product.parse().ok());
            let chosen = match programs.stocked(named, product, named.or(context.parse().ok())) {
                Ok((program, product)) => format!("{} {product}", program.expect("a program")),
                Err(failure) => failure.to_string(),
            };
            assert_eq!(chosen, expected);
        }
    }
}
