//! Opens the context's terminal and its journal.

use std::{path::PathBuf, time::Duration};

use quorate_client::{Order, Terminal};
use quorate_common::{context::CliContext, exit::Failure};
use quorate_link::Env;
use quorate_proto::{
    ids::{ProgramId, RequestId},
    v1::Verdict,
};
use quorate_terminal::{PointOfSale, SetupError, SharedJournal, file::OpenError, limits};

use super::resend;
use crate::counter::goods;

/// A program may keep the journal open all day, and must not slow down the commands that can do without it.
const NOTE_WAIT_MAX: Duration = Duration::from_millis(200);

/// The journal of the context's terminal. Logs what it had to skip.
pub(super) fn journal(context: &CliContext) -> Result<SharedJournal, Failure> {
    journal_at(context.file.journal()?)
}

/// Waits a moment while another command has the journal open.
pub(super) fn journal_at(path: PathBuf) -> Result<SharedJournal, Failure> {
    SharedJournal::open_within(path, limits::JOURNAL_WAIT_MAX, sleep).map_err(|error| match error {
        SetupError::File(OpenError::InUse(_)) => {
            Failure::usage(error.to_string()).next("use the program that has it open, or end it")
        }
        SetupError::File(_) => Failure::usage(error.to_string()),
        _ => Failure::unexpected(error.to_string()),
    })
}

/// The same for a command that can do without it. `None`: the terminal has none, or it cannot be opened now.
pub(super) fn journal_if_free(context: &CliContext) -> Option<SharedJournal> {
    let path = context.file.journal().ok().filter(|it| it.exists())?;
    SharedJournal::open_within(path, NOTE_WAIT_MAX, sleep)
        .inspect_err(|error| tracing::info!(%error, "this answer is not remembered for an outage or a restore"))
        .ok()
}

/// Runs `work` with the context's terminal and its journal. While it waits for a gateway, other commands can use the journal.
pub(super) async fn with_terminal<T>(
    context: &CliContext,
    work: impl AsyncFnOnce(&PointOfSale<Terminal>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (online, first_key) = (context.terminal()?, context.file.sealing_key()?);
    let terminal = PointOfSale::new(online, journal(context)?, first_key, env(context));
    let work = async {
        let result = work(&terminal).await;
        resend::finish_upload(&terminal, context).await;
        result
    };
    terminal.journal().released_while_waiting(work).await
}

/// Remembers the verdict of a command that needs no journal, if this terminal has one. `sale` is the request, if that was to record.
pub(crate) fn note_verdict(
    sale: Option<RequestId>,
    order: &Order,
    verdict: &Verdict,
    by: &Terminal,
    context: &CliContext,
) {
    let Some(journal) = journal_if_free(context) else {
        return;
    };
    let mut journal = journal.lock();
    // An open sale counts as another terminal's, until `terminal settle` takes it over with its ID.
    let own = sale.filter(|id| !order.or_less && journal.slips().program_of(*id).is_none());
    let (id, is_sold) = (
        own.unwrap_or_else(|| by.new_request_id()),
        own.is_some() && verdict.is_granted(),
    );
    journal.note_outage(None);
    journal.note_verdict(id, order, verdict, is_sold, by.identity());
}

#[expect(
    clippy::disallowed_methods,
    reason = "the journal's lock is taken by a synchronous call"
)]
fn sleep(time: Duration) {
    std::thread::sleep(time);
}

/// With the clock of the cluster, if the cluster has a clock of its own.
pub(super) fn env(context: &CliContext) -> Env {
    context.file.on_cluster_clock(&context.env)
}

/// How long a customer waits for a gateway on a fast line.
pub(super) fn patience(context: &CliContext) -> Duration {
    context.time_limit.min(limits::ONLINE_PATIENCE)
}

/// The cluster's default program, or the one that the journal remembers.
pub(super) async fn default_program(
    is_on_paper: bool,
    context: &CliContext,
) -> Result<ProgramId, Failure> {
    let default = if is_on_paper {
        let journal = journal(context)?;
        journal
            .lock()
            .slips()
            .programs()
            .first()
            .map(|default| default.id)
    } else {
        let read = async |terminal: &PointOfSale<_>| {
            Ok(terminal.default_program(patience(context)).await?)
        };
        with_terminal(context, read).await?
    };
    default.ok_or_else(goods::no_default)
}
