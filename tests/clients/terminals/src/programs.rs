//! The programs under which scenarios sell: those of the vectors, the shipped ones, and drawn ones.

use std::path::Path;

use anyhow::Context as _;
use quorate_harness::scheme;
use quorate_proto::program::Program;
use quorate_workload::prng::Prng;
use serde_json::{Value, json};

use crate::scenario;

/// Every login lists all programs of the cluster, so there are not as many as seeds.
const DRAWN: u64 = 12;

/// The id of the program for a random scenario. Even seeds go through the shipped ones and `fuel`, and odd ones through the drawn.
pub(crate) fn id_of(seed: u64) -> String {
    if seed % 2 == 1 {
        return format!("drawn-{}", seed / 2 % DRAWN);
    }
    let shipped = scheme::shipped::ALL;
    let index = (seed / 2) as usize % (shipped.len() + 1);
    shipped.get(index).map_or("fuel", |(id, _)| id).to_owned()
}

/// It has a single rule, which never ends.
pub(crate) fn named(id: &str) -> anyhow::Result<Program> {
    if scheme::shipped::text(id).is_some() {
        return scheme::read(id);
    }
    let file = match id.strip_prefix("drawn-") {
        Some(number) => drawn(id, Prng::new(number.parse()?)),
        None => scenario::vectors()
            .programs
            .remove(id)
            .context("no such program")?,
    };
    Ok(quorate_policy::parse(Path::new(id), &file.to_string())?)
}

/// Its windows are short, so that they end during a scenario.
fn drawn(id: &str, mut prng: Prng) -> Value {
    let products = ["a", "b"].map(|it| format!("{id}-{it}"));
    let periods = [
        json!("day"),
        json!("week"),
        json!("month"),
        json!({"days": 2}),
        json!({"days": 8}),
        json!({"days": 40}),
    ];
    let mut allow = Vec::new();
    for class in ["small", "large"] {
        let mut own =
            json!({"for": [class], "amount": prng.between(4, 30), "per": prng.pick(&periods)});
        if prng.one_in(3) {
            own["times"] = json!("members");
        }
        if class == "small" && prng.one_in(3) {
            own["of"] = json!([prng.pick(&products)]);
        }
        allow.push(own);
    }
    if prng.one_in(2) {
        allow.push(json!({"amount": prng.between(10, 40), "per": prng.pick(&periods)}));
    }
    if prng.one_in(2) {
        allow.push(json!({"sales": prng.between(1, 3), "per": prng.pick(&periods)}));
    }
    json!({
        "id": id,
        "time_zone": "Asia/Colombo",
        "id_schemes": [{"name": "PLATE", "shapes": ["A{2,3}9{4}"]}],
        "cards": prng.pick(&["optional", "optional", "required"]),
        "unit": "kg",
        "decimals": prng.pick(&[0, 2, 3]),
        "products": products.map(|it| json!({"id": it, "name": it, "weight": prng.pick(&[1.0, 1.0, 0.75, 2.0])})),
        "classes": ["small", "large"],
        "rules": [{"id": "drawn", "from": "2020-01-01T00:00", "largest_sale": 100, "allow": allow}],
    })
}
