//! Finds the types that callers of the client libraries fill in. These get no new field; all others may.

use std::collections::BTreeSet;

use super::{
    items::Items,
    modules::{PublicPaths, crate_of, is_generated},
};
use crate::protos::DESCRIPTORS;

const CLIENT_CRATES: [&str; 2] = ["quorate_client", "quorate_terminal"];
const PUBLIC_PACKAGES: [&str; 2] = ["quorate.v1", "quorate.admin.v1"];

/// The ids of the public requests, of what the items of the client crates take, and of everything in their fields.
pub(super) fn of_clients(items: &Items, public: &PublicPaths) -> BTreeSet<String> {
    let services = DESCRIPTORS
        .services()
        .filter(|it| PUBLIC_PACKAGES.contains(&it.package_name()));
    let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
    let requests = methods.map(|it| {
        format!(
            "quorate_proto::{}",
            it.input().full_name().replace('.', "::")
        )
    });

    let is_offered = |id: &String| {
        public[id]
            .iter()
            .any(|path| CLIENT_CRATES.contains(&crate_of(path)))
    };
    let offered = items.iter().filter(|(id, _)| is_offered(id));
    let arguments = offered.flat_map(|(_, item)| item.takes.iter().cloned());

    let mut inputs = with_contents(requests.collect(), items, |_| true);
    // A message that is part of no request is an answer, which callers only pass on.
    inputs.extend(with_contents(arguments.collect(), items, |id| {
        !is_generated(id)
    }));
    inputs
}

fn with_contents(
    mut open: Vec<String>,
    items: &Items,
    counts: impl Fn(&str) -> bool,
) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    while let Some(id) = open.pop() {
        if let Some(item) = items.get(&id)
            && counts(&id)
            && found.insert(id)
        {
            open.extend(item.contains.iter().cloned());
        }
    }
    found
}
