//! Writes a page of results. Benchmarks that cannot depend on this crate include this file, so it uses only `std`.

use std::{fs, io, path::Path, process::Command};

const STAMP: &str = "tests/load/bench/stamp.sh";

/// Writes the page, with today's date and the checkout's version and commit below its first line.
///
/// # Errors
/// The file cannot be written, or the checkout is gone.
pub fn write_page(path: &Path, markdown: &str) -> io::Result<()> {
    fs::write(path, markdown)?;
    let directories = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let script = directories.map(|it| it.join(STAMP)).find(|it| it.exists());
    let script = script.ok_or_else(|| io::Error::other(format!("{STAMP} was not found")))?;
    let status = Command::new(script).arg(path).status()?;
    if !status.success() {
        return Err(io::Error::other(format!("{STAMP} failed: {status}")));
    }
    Ok(())
}
