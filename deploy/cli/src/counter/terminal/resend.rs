//! Sends what waits after an online answer, and settled slips that the cluster may have lost, and says what became of them.

use std::time::Duration;

use jiff::tz::TimeZone;
use quorate_client::Terminal;
use quorate_common::{
    context::CliContext,
    exit::Exit,
    ui::{
        output::{Painter, Style, counted, table},
        time,
    },
};
use quorate_proto::ids::RequestId;
use quorate_terminal::{
    Entry, HandInReport, PointOfSale, Resend, SharedJournal, Slips, UndoState, limits,
};
use serde::Serialize;

use super::{list_journal, open, slip_text};

/// How long a command that has printed its answer waits for an upload, beyond a round trip. A script may wait for its exit code.
const UPLOAD_WAIT_MAX: Duration = Duration::from_secs(2);

/// What became of the slips that were sent again.
#[derive(Debug, Default, Serialize)]
pub(super) struct Resent {
    /// The cluster has these as the terminal knew them.
    confirmed: usize,
    /// Somebody must look at these.
    slips: Vec<Notable>,
}

/// A slip that the cluster had lost, or has not confirmed.
#[derive(Debug, Serialize)]
struct Notable {
    /// 0: a line of a paper list.
    sequence: u64,
    request_id: String,
    state: State,
    detail: String,
    #[serde(skip)]
    sold: String,
}

/// How sending a slip again has ended, or that it has not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    /// The cluster may lack it.
    Waiting,
    /// The cluster had lost it, and has it again.
    Recovered,
    /// The cluster has refused the slip, or its void.
    Refused,
}

/// Waits briefly for the batch that an online answer has started. What is not answered by then goes with the next batch.
pub(super) async fn finish_upload(terminal: &PointOfSale<Terminal>, context: &CliContext) {
    let time_limit = UPLOAD_WAIT_MAX + terminal.online().round_trip().unwrap_or_default();
    if let Ok(Some(report)) = context
        .env
        .timeout(time_limit, terminal.finish_upload())
        .await
    {
        log(&report, terminal.journal(), context);
    }
}

/// After an online sale: sends all that the login has put in doubt. `was_resending`: some of the terminal's own slips waited for
/// that before. Those go in batches, so that a slip that cannot be recorded does not delay every sale.
pub(super) async fn after_sale(
    terminal: &PointOfSale<Terminal>,
    was_resending: bool,
    context: &CliContext,
) {
    finish_upload(terminal, context).await;
    if !was_resending {
        send_and_log(terminal.online(), terminal.journal(), context).await;
    }
    if let Some(lines) = list_journal::open_existing(context) {
        catch_up(terminal.online(), &lines, context).await;
    }
}

/// Sends the slips of a journal again if the cluster's history has changed since it was last opened.
pub(super) async fn catch_up(terminal: &Terminal, journal: &SharedJournal, context: &CliContext) {
    let was_resending = is_resending(journal);
    let (env, patience) = (open::env(context), limits::RULES_PATIENCE);
    let watched = quorate_terminal::watch_history(terminal, journal, &env, patience).await;
    if watched.is_err() {
        return;
    }
    let sent = send_and_log(terminal, journal, context);
    if was_resending {
        // A line that cannot be recorded must not delay every sale for long. The next command goes on with the rest.
        let _late = context.env.timeout(UPLOAD_WAIT_MAX, sent).await;
    } else {
        sent.await;
    }
}

/// Whether a slip, a settlement or a void of the journal waits to be sent again.
pub(super) fn is_resending(journal: &SharedJournal) -> bool {
    let journal = journal.lock();
    let slips = journal.slips();
    slips
        .resending()
        .chain(slips.resending_corrections())
        .next()
        .is_some()
}

/// For commands whose output is about something else.
async fn send_and_log(terminal: &Terminal, journal: &SharedJournal, context: &CliContext) {
    if !is_resending(journal) {
        return;
    }
    let report = quorate_terminal::hand_in(terminal, journal, &open::env(context), || {}).await;
    log(&report, journal, context);
}

/// Logs what a person must look at after an upload that nobody has asked for.
fn log(report: &HandInReport, journal: &SharedJournal, context: &CliContext) {
    let mut resent = Resent::default();
    resent.add(report, journal.lock().slips(), &context.time_zone);
    if !resent.slips.is_empty() {
        tracing::warn!("{}; `quorate terminal slips` lists them", resent.summary());
    }
    let problems = journal.lock().slips().problems();
    let was_sent = |sale: RequestId| {
        let id = sale.to_string();
        report.corrections.contains(&sale) || report.answers.iter().any(|it| it.request_id == id)
    };
    for problem in problems.iter().filter(|it| was_sent(it.sale)) {
        tracing::warn!("sale {}: {problem}", problem.sale);
    }
}

impl Resent {
    /// Adds the slips of an upload from this journal.
    pub(super) fn add(&mut self, report: &HandInReport, slips: &Slips, zone: &TimeZone) {
        let entries = slips.entries().iter();
        for entry in entries.filter(|it| report.resent.contains(&it.slip.request_id())) {
            let slip = entry.slip.message();
            let Some(state) =
                state(entry.slip.request_id(), slips).or_else(|| refusal(entry, slips))
            else {
                self.confirmed += 1;
                continue;
            };
            self.slips.push(Notable {
                sequence: slip.sequence,
                request_id: slip.request_id.clone(),
                state,
                detail: slip_text::state_in_words(entry, slips),
                sold: time::short(slip.sold_at, zone),
            });
        }
    }

    pub(super) fn exit(&self) -> Exit {
        match (self.count(State::Waiting), self.count(State::Refused)) {
            (0, 0) => Exit::Ok,
            (0, _) => Exit::Denied,
            _ => Exit::Unavailable,
        }
    }

    /// `None` if nothing was sent again.
    pub(super) fn in_words(&self, painter: Painter) -> Option<String> {
        if self.slips.is_empty() {
            return (self.confirmed > 0).then(|| painter.paint(Style::Good, &self.summary()));
        }
        let rows = self.slips.iter().map(|it| {
            let (sequence, sold) = (slip_text::number(it.sequence), it.sold.clone());
            [sequence, sold, it.request_id.clone(), it.detail.clone()]
        });
        let table = table(["slip", "sold", "request", "outcome"], &[0], rows);
        let summary = painter.paint(Style::Warning, &self.summary());
        Some(format!("{summary}\n\n{table}"))
    }

    fn summary(&self) -> String {
        format!(
            "{} checked again with the cluster: {} confirmed, {} recovered, {} refused, {} waiting",
            counted(self.confirmed + self.slips.len(), "slip"),
            self.confirmed,
            self.count(State::Recovered),
            self.count(State::Refused),
            self.count(State::Waiting),
        )
    }

    fn count(&self, state: State) -> usize {
        self.slips.iter().filter(|it| it.state == state).count()
    }
}

/// `None`: the cluster has the slip as the terminal knows it, or has never answered it.
pub(super) fn state(sale: RequestId, slips: &Slips) -> Option<State> {
    match (slips.resend(sale)?, slips.undo_state(sale)) {
        (_, Some(UndoState::Undone)) => None,
        (_, Some(UndoState::Refused(_))) | (Resend::TooOld, _) => Some(State::Refused),
        (Resend::Recovered, _) => Some(State::Recovered),
        _ => Some(State::Waiting),
    }
}

/// A slip that was sent again can be rejected for good: an operator has rejected it since its first upload.
fn refusal(entry: &Entry, slips: &Slips) -> Option<State> {
    let is_undone = slips.undo(entry.slip.request_id()).is_some();
    (!entry.is_accepted() && !is_undone).then_some(State::Refused)
}
