//! The programs in `deploy/programs`.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{fs, path::Path};

use quorate_proto::program::Program;

use crate::{ProgramInFile, parse, shipped, yaml};

fn read(text: &str) -> Program {
    parse(Path::new("p.yaml"), text).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

#[test]
fn every_file_is_listed_under_the_id_of_its_program() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../programs");
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> = entries.map(|it| it.unwrap().file_name()).collect();
    names.sort();
    let listed = shipped::ALL.map(|(id, _)| format!("{id}.yaml"));
    assert_eq!(names, listed.each_ref().map(String::as_str));
    for (id, text) in shipped::ALL {
        assert_eq!(read(text).id().as_str(), id);
        assert_eq!(read(text).is_extended(), !id.ends_with("-mask-2020"));
        assert!(include_str!("../../../config/inventory.toml").contains(id));
    }
}

#[test]
fn none_has_a_warning() {
    for (id, text) in shipped::ALL {
        let warnings = ProgramInFile::parse(Path::new(id), text)
            .unwrap()
            .warnings_in_shadow();
        assert!(warnings.is_empty(), "{warnings:#?}");
    }
}

#[test]
fn a_written_program_is_read_back_as_it_was() {
    let awkward = r#"
id: "no"
time_zone: America/New_York
id_schemes: [VOUCHER, {name: "12", shapes: ["9{4}", "99999"], check: [luhn, verhoeff, {weights: [0, 3], map: "01"}]}]
cards: optional
decimals: 0
products: [{id: "1", name: "a: #b, {c} \"d\" \\ \u2028"}, {id: "null", name: "", weight: 1.10}]
classes: ["true", "1e3"]
erase_after_days: 100
languages: [{language: "no", classes: {"true": "~", "1e3": "null"}, site_types: {01: " x "}}]
rules:
- {id: "1.10", from: "2026-11-01T01:30-05:00", limit: 1, largest_sale: 1, window: {rolling_days: 2}}
- {id: b, from: 2026-12-01T00:00, largest_sale: 1, state: shadow, allow: [{amount: 1, per: {days: 14, from: 2026-12-02}}]}
"#;
    let shipped = shipped::ALL.map(|(_, text)| text);
    for program in shipped.into_iter().chain([awkward]).map(read) {
        assert_eq!(read(&yaml::write(&program)), program);
    }
}

#[test]
fn the_released_file_of_taiwan_can_be_replaced_by_the_present_one() {
    let released = include_str!("../../../../tests/cluster/programs/tw-mask-2020-as-released.yaml");
    let (released, present) = (read(released), read(shipped::text("tw-mask-2020").unwrap()));
    assert!(released.rules().iter().all(|rule| !rule.single_visit));
    assert_eq!(released.check_successor(&present), Ok(()));
    assert_eq!(present.check_successor(&released), Ok(()));
}
