//! Finds what a cell means by the names that programs give their products, grounds and types of sites.

use crate::table::plain;

/// The id that has this name. `names` are pairs of an id and a name. `None`: no id has it, or several do.
pub(crate) fn id<'a>(
    cell: &str,
    names: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> Option<&'a str> {
    let mut ids = ids(cell, names);
    let first = ids.next()?;
    ids.all(|other| other == first).then_some(first)
}

/// The id of each pair that has this name.
pub(crate) fn ids<'a>(
    cell: &str,
    names: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> impl Iterator<Item = &'a str> {
    let wanted = folded(cell);
    let has_name = move |(_, name): &(_, &String)| !wanted.is_empty() && folded(name) == wanted;
    names.into_iter().filter(has_name).map(|(id, _)| &**id)
}

/// A name without what people write differently.
pub(crate) fn folded(name: &str) -> String {
    plain(name).to_lowercase().replace([' ', '-', '_'], "")
}
