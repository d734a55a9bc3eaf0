//! The programs of `deploy/programs`, which commands take by their ids.

macro_rules! files {
    ($($id:literal,)*) => {
        [$(($id, include_str!(concat!("../../../programs/", $id, ".yaml")))),*]
    };
}

/// The id and the file of each.
pub const ALL: [(&str, &str); 8] = files![
    "de-cannabis",
    "in-lpg",
    "in-ration-card",
    "kr-mask-2020",
    "lk-fuel-2026",
    "my-petrol",
    "tw-mask-2020",
    "us-pseudoephedrine",
];

/// The id of a simple program that is always in force. It has no file in `deploy/programs`.
pub const EXAMPLE_ID: &str = "mask";

/// The file of the program with this id, which may be [`EXAMPLE_ID`].
pub fn text(id: &str) -> Option<&'static str> {
    let mut programs = ALL.into_iter().chain([(EXAMPLE_ID, EXAMPLE)]);
    let found = programs.find(|(name, _)| *name == id);
    found.map(|(_, text)| text)
}

/// Two a week, Monday to Sunday. The largest single sale exceeds the limit, so that a third unit is denied instead of
/// refused as invalid.
const EXAMPLE: &str = "\
# The program, as `quorate admin program apply` takes it.

id: mask
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products:
  - id: mask
    name: 공적 마스크
rules:
  - id: \"2020-03-09\"
    from: 2020-03-09T00:00
    limit: 2
    largest_sale: 10
    window: calendar-week
    visit: split
";
