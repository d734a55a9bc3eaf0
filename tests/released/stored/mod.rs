//! Today's build opens what releases have stored, and answers as they did. `tests/released/README.md` describes the fixtures.

mod answers;
mod copies;
mod migrated;
mod protos;
mod rows;

use std::path::{Path, PathBuf};

/// The directory of a release's fixture.
fn fixture(release: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/released").join(release)
}
