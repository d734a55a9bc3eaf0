//! Today's build opens what releases have stored, and answers as they did. `tests/released/README.md` describes the fixtures.

mod answers;
mod copies;
mod migrated;
mod rows;

use std::path::{Path, PathBuf};

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

/// The directory of a release's fixture.
fn fixture(release: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/released").join(release)
}
