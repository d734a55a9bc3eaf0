//! CSV that spreadsheet programs read as it is meant.

use std::{fs::File, io, os::fd::AsFd};

pub use quorate_proto::spreadsheet::field;

/// Tells a spreadsheet program that the file is UTF-8. Without it, Excel shows Korean text as code page 949.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Whether the output is a new file, which a person will open. A pipe gets no mark: most programs would read it as a part
/// of the first column's name.
pub(crate) fn needs_mark(output: impl AsFd) -> bool {
    let file = output.as_fd().try_clone_to_owned().map(File::from);
    let metadata = file.and_then(|file: File| file.metadata());
    metadata.is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0)
}

/// The mark for CSV on the standard output, or nothing.
pub fn mark() -> &'static str {
    match needs_mark(io::stdout()) {
        true => BYTE_ORDER_MARK,
        false => "",
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_new_file_gets_a_mark_and_a_pipe_none() {
        let mut file = tempfile::tempfile().unwrap();
        assert!(needs_mark(&file));
        file.write_all(b"there is a line").unwrap();
        assert!(!needs_mark(&file));
        let (_reader, writer) = io::pipe().unwrap();
        assert!(!needs_mark(&writer));
    }
}
