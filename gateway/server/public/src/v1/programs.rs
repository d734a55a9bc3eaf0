//! `/v1/programs`: the programs and products that a request can name.

use std::collections::BTreeMap;

use quorate_gateway_http::answer::Answer;
use quorate_gateway_view::sites::Scales;
use quorate_proto::program::{Names, Program};
use serde::Serialize;
use utoipa::ToSchema;

use super::query::{Pairs, ParameterError};
use crate::{app::App, offers::Offer, today};

pub(crate) const PATH: &str = "/v1/programs";

/// All programs.
#[derive(Serialize, ToSchema)]
pub(crate) struct Programs {
    /// The program that is shown if a request names none; null: there is none yet.
    program: Option<String>,
    /// The product that is shown if a request names none.
    product: Option<String>,
    /// The cluster's default first, then the others by id.
    programs: Vec<ProgramRow>,
}

/// A program and what it rations.
#[derive(Serialize, ToSchema)]
pub(crate) struct ProgramRow {
    /// For the parameter `program`.
    id: String,
    /// The day of its first rule, if that is still to come.
    #[schema(value_type = Option<String>, format = Date)]
    begins_on: Option<jiff::civil::Date>,
    /// Its default first.
    products: Vec<ProductName>,
    /// The unit of the amounts of its limits. Absent: pieces.
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<String>,
    /// The classes of holders, without "other". Absent: it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    classes: Option<Vec<String>>,
    /// A symbol, such as an emoji.
    #[serde(skip_serializing_if = "Option::is_none")]
    icon: Option<String>,
    /// What its things are called in each of its languages, the default first.
    #[serde(skip_serializing_if = "Option::is_none")]
    names: Option<Vec<NamesRow>>,
}

/// What the things of a program are called in one language, by their ids. Any may be missing.
#[derive(Serialize, ToSchema)]
pub(crate) struct NamesRow {
    /// A BCP 47 tag, such as "es" or "zh-TW".
    language: String,
    /// The program itself.
    program: Option<String>,
    products: BTreeMap<String, String>,
    classes: BTreeMap<String, String>,
    /// By the `type` of a site.
    site_types: BTreeMap<String, String>,
    /// Of proxies and of exceptions.
    grounds: BTreeMap<String, String>,
    units: BTreeMap<String, String>,
}

/// From how many whole units on a product has each level of stock. Below `few` it is `empty`.
#[derive(Serialize, ToSchema)]
pub(crate) struct LevelBounds {
    few: u32,
    some: u32,
    plenty: u32,
}

/// A product.
#[derive(Serialize, ToSchema)]
pub(crate) struct ProductName {
    /// For the parameter `product`.
    id: String,
    /// For people.
    name: String,
    /// Of its quantities. Absent: pieces.
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<String>,
    /// Digits after the point that its quantities may have. Only an extended program has this and the further fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    decimals: Option<u8>,
    /// How much one unit counts towards the amount of a limit, such as "1" or "0.024577".
    #[serde(skip_serializing_if = "Option::is_none")]
    weight: Option<String>,
    /// The bounds of `level`.
    #[serde(skip_serializing_if = "Option::is_none")]
    levels: Option<LevelBounds>,
}

impl ProductName {
    fn of(offer: Offer<'_>, scales: &Scales) -> ProductName {
        let program = offer.program;
        let measure = program
            .takes_lines()
            .then(|| program.measure(Some(offer.product)));
        let scale = scales
            .get(offer.product)
            .filter(|it| it.is_exact || program.takes_lines());
        ProductName {
            id: offer.product.to_string(),
            name: offer.name(),
            unit: measure.and_then(|it| it.unit).map(str::to_owned),
            decimals: measure.map(|it| it.decimals.get()),
            weight: measure.map(|it| it.weight.to_string()),
            levels: scale.map(|it| LevelBounds {
                few: it.levels.few,
                some: it.levels.some,
                plenty: it.levels.plenty,
            }),
        }
    }
}

impl From<&Names> for NamesRow {
    fn from(names: &Names) -> NamesRow {
        NamesRow {
            language: names.language.clone(),
            program: Some(names.program.clone()).filter(|it| !it.is_empty()),
            products: names.products.clone(),
            classes: names.classes.clone(),
            site_types: names.site_types.clone(),
            grounds: names.grounds.clone(),
            units: names.units.clone(),
        }
    }
}

fn unless_empty<T>(items: impl Iterator<Item = T>) -> Option<Vec<T>> {
    Some(items.collect::<Vec<T>>()).filter(|items| !items.is_empty())
}

/// The programs and their products.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "listPrograms",
    responses((status = 200, description = "The programs", body = Programs))
)]
pub(crate) fn answer(app: &App, query: Option<&str>) -> Result<Answer, ParameterError> {
    Pairs::new(query).finish(&[])?;
    let (view, shown) = (app.directory.view(), app.snapshot.shown());
    let scales = view.as_deref().map(Scales::of).unwrap_or_default();
    let product = |offer: Offer<'_>| ProductName::of(offer, &scales);
    let row = |program: &Program| ProgramRow {
        id: program.id().to_string(),
        begins_on: today::begins_on(program, app.now_ms()),
        products: Offer::all_of(program).map(product).collect(),
        unit: program.unit().map(str::to_owned),
        classes: unless_empty(program.classes().iter().map(ToString::to_string)),
        icon: program.icon().map(str::to_owned),
        names: unless_empty(program.languages().iter().map(NamesRow::from)),
    };
    let programs = view.iter().flat_map(|view| view.programs_default_first());
    let programs = Programs {
        program: shown.program.map(|it| it.to_string()),
        product: shown.product.map(|it| it.to_string()),
        programs: programs.map(row).collect(),
    };
    Ok(Answer::json(&programs).briefly_cached())
}
