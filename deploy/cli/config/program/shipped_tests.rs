//! The programs in `deploy/programs`.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{fs, path::Path};

use super::ProgramInFile;

/// Every file, by its name.
pub(super) fn shipped() -> Vec<(String, ProgramInFile)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/programs");
    let files = fs::read_dir(directory).unwrap().map(|entry| {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        (name, ProgramInFile::load(&path).unwrap())
    });
    files.collect()
}

#[test]
fn every_shipped_file_has_the_name_of_its_program() {
    let shipped = shipped();
    assert_eq!(shipped.len(), 8);
    for (name, file) in shipped {
        assert_eq!(file.program().id().as_str(), name);
        let is_of_2020 = name.ends_with("-mask-2020");
        assert_eq!(file.program().is_extended(), !is_of_2020, "{name}");
    }
}
