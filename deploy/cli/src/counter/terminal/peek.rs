//! Reads the terminal's journal without its lock, for commands that must not keep a sale from opening it.

use std::{io, path::Path};

use quorate_client::Order;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_terminal::{Review, Slips, file};

/// Empty if the terminal has no journal.
pub(crate) fn read_slips(context: &CliContext) -> Result<Slips, Failure> {
    read_journal(&context.file.journal()?)
}

/// Empty if there is no such file.
pub(super) fn read_journal(path: &Path) -> Result<Slips, Failure> {
    match file::read(path) {
        Ok(bytes) => Ok(Slips::from_journal(&bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Slips::default()),
        Err(error) => Err(Failure::usage(format!(
            "cannot read {}: {error}",
            path.display()
        ))),
    }
}

/// The same for a command that can do without them.
pub(crate) fn peek_at_slips(context: &CliContext) -> Slips {
    read_slips(context).unwrap_or_else(|failure| {
        tracing::warn!(error = failure.what, "waiting slips are not allowed for");
        Slips::default()
    })
}

/// What the stored rule says about a sale now.
pub(crate) fn review(order: &Order, context: &CliContext) -> Review {
    let (slips, now_ms) = (peek_at_slips(context), context.now_ms());
    let identity = context.file.terminal();
    identity.map_or_else(
        |_| Review::default(),
        |by| slips.review_order(order, None, &by, now_ms),
    )
}
