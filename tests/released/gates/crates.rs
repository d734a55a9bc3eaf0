//! The facts of the packaged crates: every public path, with its signature, fields, variants and trait implementations.
//!
//! They are read from the source, so they need no second build and are the same with every compiler.

mod inputs;
mod items;
mod macros;
mod modules;
mod types;

use std::collections::BTreeSet;

use anyhow::Result;
use modules::Modules;

use crate::facts::Facts;

/// The name and the root of each crate that `make crates` packages.
const CRATES: [(&str, &str); 4] = [
    ("quorate_proto", "proto/src/lib.rs"),
    ("quorate_link", "proto/link/src/lib.rs"),
    ("quorate_client", "gateway/client/src/lib.rs"),
    ("quorate_terminal", "gateway/terminal/src/lib.rs"),
];

/// What the crates offer.
pub(crate) struct Interface {
    pub(crate) facts: Facts,
    /// The public paths of each request and each hand-written type that callers can build or match in full.
    exhaustive: Vec<BTreeSet<String>>,
}

impl Interface {
    pub(crate) fn read() -> Result<Self> {
        let modules = Modules::read(&CRATES)?;
        let public = modules.public_paths();
        let items = items::describe(&modules, &public);
        let inputs = inputs::of_clients(&items, &public);

        let (mut facts, mut exhaustive) = (Facts::default(), Vec::new());
        for (id, paths) in public {
            let item = items.get(&id);
            for path in &paths {
                facts.exists(path);
                if modules::crate_of(path) != modules::crate_of(&id) {
                    facts.add(path, format!("is {}", modules::short_name(&id)));
                } else if let Some(item) = item {
                    let literals = item.literals.iter().filter(|_| inputs.contains(&id));
                    for fact in item.facts.iter().chain(literals) {
                        facts.add(path, fact);
                    }
                }
            }
            // Generated answers and enums may grow without the attribute.
            let is_request = inputs.contains(&id) && item.is_some_and(items::Described::is_struct);
            if item.is_some_and(items::Described::is_exhaustive)
                && (is_request || !modules::is_generated(&id))
            {
                exhaustive.push(paths);
            }
        }
        Ok(Self { facts, exhaustive })
    }

    /// The types that no release has, and that lack `#[non_exhaustive]`.
    pub(crate) fn new_exhaustive_types(&self, released: &Facts) -> Vec<&String> {
        let released: BTreeSet<&str> = released.subjects().collect();
        let is_new = |paths: &&BTreeSet<String>| paths.iter().all(|it| !released.contains(&**it));
        self.exhaustive.iter().filter(is_new).flatten().collect()
    }
}
