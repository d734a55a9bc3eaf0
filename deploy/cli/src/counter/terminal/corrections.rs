//! Notes in the terminal's journals what `quorate settle` and `quorate void` have done without them.

use quorate_client::{RecordedSale, SaleLine, Terminal};
use quorate_common::context::CliContext;
use quorate_proto::{ids::RequestId, v1::VoidResponse};
use quorate_terminal::{SharedJournal, Slips};

use super::{list_journal, open, undo};

const NOT_KEPT: &str =
    "the journal does not have this correction: repeat it if the cluster is restored";

/// Keeps a settlement that the ledger has carried out, if this terminal has a journal.
pub(crate) fn note_settlement(
    sale: &RecordedSale,
    request_id: RequestId,
    lines: &[SaleLine],
    by: &Terminal,
    context: &CliContext,
) {
    if let Some(journal) = open::journal_if_free(context) {
        keep(&journal, sale, request_id, lines, by, context);
    }
}

/// The same for a void. `known` is the journal as it was before.
pub(crate) fn note_void(
    sale: &RecordedSale,
    request_id: RequestId,
    answer: &VoidResponse,
    known: &Slips,
    by: &Terminal,
    context: &CliContext,
) {
    let id = sale.request_id;
    // A line of a list may have settled a sale of the terminal's own journal, so both may have it.
    let is_line = list_journal::note_void(id, request_id, answer, context);
    if known.find(id).is_some() {
        undo::note_in(open::journal(context), id, request_id, answer);
    } else if known.program_of(id).is_some() {
        match open::journal(context) {
            Ok(journal) => keep(&journal, sale, request_id, &[], by, context),
            Err(failure) => tracing::warn!(
                error = failure.what,
                "in an outage, the sale still counts against its customer; {NOT_KEPT}"
            ),
        }
    } else if !is_line && let Some(journal) = open::journal_if_free(context) {
        keep(&journal, sale, request_id, &[], by, context);
    }
}

fn keep(
    journal: &SharedJournal,
    sale: &RecordedSale,
    request_id: RequestId,
    lines: &[SaleLine],
    by: &Terminal,
    context: &CliContext,
) {
    let (mut journal, id, env) = (journal.lock(), sale.request_id, open::env(context));
    let sealed = by
        .sealing_key()
        .and_then(|key| sale.citizen.sealed(&key, id, &env).ok());
    let Some(sealed) = sealed else {
        journal.note_handed_over(id, lines);
        return tracing::warn!(error = "the ID cannot be encrypted", "{NOT_KEPT}");
    };
    if let Err(error) =
        journal.note_correction(id, request_id, sale.program, sealed, lines, env.unix_ms())
    {
        tracing::warn!(%error, "{NOT_KEPT}");
    }
}
