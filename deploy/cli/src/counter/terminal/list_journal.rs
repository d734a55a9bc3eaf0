//! The lines of paper lists that the cluster has accepted from this terminal, as slips in a journal of their own.
//!
//! A list has readable IDs and is deleted after its upload, so only these slips can bring its sales back after a restore. The
//! terminal's own journal cannot have them: a long upload would keep sales from opening it.

use std::path::PathBuf;

use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{ids::RequestId, v1::VoidResponse};
use quorate_terminal::{SharedJournal, Slips};

use super::{peek, undo};

/// Opens it, or creates it. `None`, with a warning, if that fails: the sales of other commands do not depend on it.
pub(super) fn open(context: &CliContext) -> Option<SharedJournal> {
    let opened = SharedJournal::open(path(context).ok()?);
    if let Err(error) = &opened {
        tracing::warn!(%error, "lines of paper lists are neither kept nor sent again now");
    }
    opened.ok()
}

/// The same if this terminal has uploaded a list.
pub(super) fn open_existing(context: &CliContext) -> Option<SharedJournal> {
    path(context).ok().filter(|path| path.exists())?;
    open(context)
}

/// Reads it without its lock.
pub(super) fn read(context: &CliContext) -> Result<Slips, Failure> {
    peek::read_journal(&path(context)?)
}

/// Notes that a sale was undone, if it is a line of a list, so that it does not come back. Returns whether it is one.
pub(super) fn note_void(
    sale: RequestId,
    request_id: RequestId,
    answer: &VoidResponse,
    context: &CliContext,
) -> bool {
    let is_line = read(context).is_ok_and(|lines| lines.find(sale).is_some());
    if is_line && let Some(journal) = open(context) {
        undo::note_in(Ok(journal), sale, request_id, answer);
    }
    is_line
}

fn path(context: &CliContext) -> Result<PathBuf, Failure> {
    let mut path = context.file.journal()?.into_os_string();
    path.push(".lists");
    Ok(path.into())
}
