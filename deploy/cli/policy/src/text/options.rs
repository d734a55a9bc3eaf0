//! The optional parts of a program, such as classes, cards and names, in words. Pure.
//!
//! Invariant: every stored value is in some fact, so that whoever approves a change sees all of it.

use quorate_common::ui::output::{counted, counted_as};
use quorate_proto::{
    id_scheme::{CheckDigit, DefinedScheme, Shape},
    program::{CardUse, Names, Product, Program, StockLevels},
    quantity::{Amount, Decimals},
};

use super::{Fact, allow::with_unit, fact, joined};

/// Empty if the program has none of these parts.
pub(super) fn facts(program: &Program) -> Vec<Fact> {
    let schemes = program.defined_schemes().iter();
    let mut facts: Vec<_> = schemes.map(|it| fact(&it.name, scheme(it))).collect();
    let cards = program.cards().map_or("", |cards| match cards {
        CardUse::Required => "required: a typed ID is denied",
        CardUse::Optional => "optional: a typed ID is accepted too",
    });

    let exceptions = program.exceptions().iter().map(|it| {
        let effect = if it.lifts_limits {
            "lifts the limits"
        } else {
            "is only recorded"
        };
        format!("{} ({effect})", it.ground)
    });
    facts.extend([
        fact("cards", cards),
        fact("classes", joined(program.classes())),
        fact("exceptions", joined(exceptions)),
        fact("unit", program.unit().unwrap_or_default()),
    ]);
    for id in program.product_ids() {
        let listed = program.products().iter().find(|it| it.id == id);
        facts.push(fact(format!("product {id}"), product(program, listed)));
    }
    let languages = program.languages().iter().map(|it| it.language.as_str());
    facts.extend([
        fact("icon", program.icon().unwrap_or_default()),
        fact("languages", joined(languages)),
    ]);
    facts.extend(program.languages().iter().flat_map(names));
    facts.retain(|(_, value)| !value.is_empty());
    facts
}

/// `None`: the only product of a program that lists none.
fn product(program: &Program, listed: Option<&Product>) -> String {
    let measure = program.measure(listed.map(|it| it.id));
    let mut parts = Vec::new();
    if measure.unit.is_some() || measure.decimals != Decimals::NONE {
        let step = with_unit(measure.decimals.text(1), measure.unit);
        parts.push(format!("sold in steps of {step}"));
    }
    if measure.weight != Amount::ONE {
        let counts = with_unit(measure.weight, program.unit());
        parts.push(format!("{} counts as {counts}", with_unit(1, measure.unit)));
    }
    if let Some(StockLevels { few, some, plenty }) = listed.and_then(|it| it.levels) {
        parts.push(format!(
            "stock is few from {few}, some from {some}, plenty from {plenty}"
        ));
    }
    parts.join("; ")
}

/// "2 to 3 letters, then 4 digits; or 5 to 7 digits; checked by luhn".
pub(crate) fn scheme(scheme: &DefinedScheme) -> String {
    let shapes: Vec<_> = scheme.shapes.iter().map(shape).collect();
    let checks = scheme.checks.iter().map(|check| match check {
        CheckDigit::Luhn => "; checked by luhn".to_owned(),
        CheckDigit::Verhoeff => "; checked by verhoeff".to_owned(),
        CheckDigit::Weighted { weights, map } => {
            format!("; checked by the weights {weights:?} and the map {map}")
        }
    });
    shapes.join("; or ") + &checks.collect::<String>()
}

fn shape(shape: &Shape) -> String {
    // "999" is three runs.
    let mut runs: Vec<(char, usize, usize)> = Vec::new();
    for (kind, counts) in shape.runs() {
        match runs.last_mut().filter(|last| last.0 == kind) {
            Some(last) => *last = (kind, last.1 + counts.start(), last.2 + counts.end()),
            None => runs.push((kind, *counts.start(), *counts.end())),
        }
    }
    let runs = runs.into_iter().map(|(kind, least, most)| {
        let what = match (kind, most) {
            ('9', _) => counted(most, "digit"),
            ('A', _) => counted(most, "letter"),
            _ => counted_as(most, "letter or digit", "letters or digits"),
        };
        if least == most {
            what
        } else {
            format!("{least} to {what}")
        }
    });
    runs.collect::<Vec<_>>().join(", then ")
}

fn names(names: &Names) -> Vec<Fact> {
    let label = |kind: &str| format!("{kind} in {}", names.language);
    let kinds = [
        ("products", &names.products),
        ("classes", &names.classes),
        ("site types", &names.site_types),
        ("grounds", &names.grounds),
        ("units", &names.units),
        ("ID schemes", &names.id_schemes),
    ];
    let lists = kinds.map(|(kind, by_id)| {
        let pairs = by_id.iter().map(|(id, name)| format!("{id} ({name})"));
        fact(label(kind), joined(pairs))
    });
    let program = fact(label("name"), &names.program);
    std::iter::once(program).chain(lists).collect()
}
