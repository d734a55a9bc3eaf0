//! The programs of `deploy/programs`, which commands take by their ids.

macro_rules! files {
    ($($id:literal,)*) => {
        [$(($id, include_str!(concat!("../../../programs/", $id, ".yaml")))),*]
    };
}

/// The id and the file of each.
pub(crate) const ALL: [(&str, &str); 8] = files![
    "de-cannabis",
    "in-lpg",
    "in-ration-card",
    "kr-mask-2020",
    "lk-fuel-2026",
    "my-petrol",
    "tw-mask-2020",
    "us-pseudoephedrine",
];

/// The file of the program with this id.
pub(crate) fn text(id: &str) -> Option<&'static str> {
    let found = ALL.into_iter().find(|(name, _)| *name == id);
    found.map(|(_, text)| text)
}
