//! The lines of paper lists that the cluster has accepted from this terminal, as slips in a journal of their own.
//!
//! A list has readable IDs and is deleted after its upload, so only these slips can bring its sales back after a restore. The
//! terminal's own journal cannot have them: a long upload would keep sales from opening it.

use std::path::PathBuf;

use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{ids::RequestId, v1::VoidResponse};
use quorate_terminal::{SharedJournal, Slips};

use super::{open, peek, undo};

/// Opens it, or creates it.
pub(super) fn open(context: &CliContext) -> Result<SharedJournal, Failure> {
    open::journal_at(path(context)?)
}

/// For the commands that do not depend on it. `None`: this terminal has uploaded no list, or it is uploading one now.
pub(super) fn open_existing(context: &CliContext) -> Option<SharedJournal> {
    let opened = SharedJournal::open(path(context).ok().filter(|path| path.exists())?);
    if let Err(error) = &opened {
        tracing::warn!(%error, "lines of paper lists are not sent again now");
    }
    opened.ok()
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
    if is_line {
        undo::note_in(open(context), sale, request_id, answer);
    }
    is_line
}

fn path(context: &CliContext) -> Result<PathBuf, Failure> {
    let mut path = context.file.journal()?.into_os_string();
    path.push(".lists");
    Ok(path.into())
}
