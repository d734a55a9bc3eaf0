//! Small text files in the data directory.

use std::{fs, io, path::Path};

use quorate_link::durable;

/// Creates or replaces a file that only its owner can read, and its directory if necessary. Atomic, and durable on return.
pub(super) fn replace(dir: &Path, name: &str, text: &str) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    durable::replace(&dir.join(name), text.as_bytes())
}
