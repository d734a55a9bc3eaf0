//! `/v1/programs`: the programs and products that a request can name.

use quorate_proto::program::Program;
use serde::Serialize;
use utoipa::ToSchema;

use super::query::Pairs;
use crate::{
    http::answer::{Answer, JSON},
    public::{app::App, offers::Offer, today},
};

pub(in crate::public) const PATH: &str = "/v1/programs";

/// All programs.
#[derive(Serialize, ToSchema)]
pub(in crate::public) struct Programs {
    /// The program that is shown if a request names none; null: there is none yet.
    program: Option<String>,
    /// The product that is shown if a request names none.
    product: Option<String>,
    /// The cluster's default first, then the others by id.
    programs: Vec<ProgramRow>,
}

/// A program and what it rations.
#[derive(Serialize, ToSchema)]
pub(in crate::public) struct ProgramRow {
    /// For the parameter `program`.
    id: String,
    /// The day of its first rule, if that is still to come.
    #[schema(value_type = Option<String>, format = Date)]
    begins_on: Option<jiff::civil::Date>,
    /// Its default first.
    products: Vec<ProductName>,
}

/// A product.
#[derive(Serialize, ToSchema)]
pub(in crate::public) struct ProductName {
    /// For the parameter `product`.
    id: String,
    /// For people.
    name: String,
}

/// The programs and their products.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "listPrograms",
    responses((status = 200, description = "The programs", body = Programs))
)]
pub(in crate::public) fn answer(app: &App, query: Option<&str>) -> Answer {
    if let Err(error) = Pairs::new(query).finish(&[]) {
        return error.into();
    }
    let product = |offer: Offer<'_>| ProductName {
        id: offer.product.to_string(),
        name: offer.name(),
    };
    let row = |program: &Program| ProgramRow {
        id: program.id().to_string(),
        begins_on: today::begins_on(program, app.now_ms()),
        products: Offer::all_of(program).map(product).collect(),
    };
    let (view, shown) = (app.directory.view(), app.snapshot.shown());
    let programs = view.iter().flat_map(|view| view.programs_default_first());
    let programs = Programs {
        program: shown.program.map(|it| it.to_string()),
        product: shown.product.map(|it| it.to_string()),
        programs: programs.map(row).collect(),
    };
    let body = serde_json::to_vec(&programs).expect("strings can be written as JSON");
    Answer::ok(JSON, body).briefly_cached()
}
