//! `quorate terminal hand-in`: uploads the waiting slips and prints their outcomes.

use std::path::PathBuf;

use clap::Args;
use quorate_client::Terminal;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, counted, table},
        progress,
    },
};
use quorate_proto::v1::UploadSlipsResponse;
use quorate_terminal::{
    Entry, HandInReport, PointOfSale, Problem, ProblemKind, Settlement, SharedJournal, Slips,
    UndoState,
    limits::{HAND_IN_PATIENCE, PUMPING_MS},
};
use serde_json::json;

use super::{
    answers, list_journal, open, problems,
    resend::Resent,
    saved_file, settle,
    slip_text::{self, WrittenIn},
    undo,
};
use crate::counter::goods;

/// A slip that was undone before this upload, and how far that has come.
type Undone = (Entry, UndoState);

/// What an upload has done about sales that are settled or undone afterwards.
#[derive(Default)]
struct Corrections {
    /// The stored settlements that it had to send.
    settlements: Vec<Settlement>,
    /// Slips that it has left, because their settlement is still to come.
    held: usize,
    /// How many other settlements and voids it has sent that the ledger now has.
    confirmed: usize,
    /// The sales of which the ledger counts something else than their settlement or void says.
    problems: Vec<Problem>,
}

impl Corrections {
    fn of(report: &HandInReport, slips: &Slips, now_ms: i64) -> Self {
        let settlements = settle::listed(slips, |it| report.corrections.contains(&it.sale));
        let mut problems = slips.problems();
        problems.retain(|it| {
            matches!(
                it.kind,
                ProblemKind::NotSettled(_) | ProblemKind::NotUndone(_)
            ) && report.corrections.contains(&it.sale)
        });
        let mut confirmed = report.corrections.clone();
        confirmed.retain(|sale| slips.settlement(*sale).is_none() && slips.find(*sale).is_none());
        for sale in slips
            .waiting_corrections()
            .chain(problems.iter().map(|it| it.sale))
        {
            confirmed.remove(&sale);
        }
        let held = slips
            .open()
            .filter(|slip| slips.is_held(slip.request_id(), now_ms));
        Self {
            settlements,
            held: held.count(),
            confirmed: confirmed.len(),
            problems,
        }
    }

    fn after(&self, mut text: String) -> String {
        if self.held > 0 {
            let (held, minutes) = (counted(self.held, "slip"), PUMPING_MS / 60_000);
            text = format!(
                "{}\n\n{held} of `quorate terminal sell --or-less` kept for `quorate terminal settle`, for up to {minutes} minutes",
                text.trim_end()
            );
        }
        if self.confirmed > 0 {
            let sales = counted(self.confirmed, "sale");
            text = format!(
                "{}\n\nthe cluster has confirmed the settlement or void of {sales}",
                text.trim_end()
            );
        }
        text + &settle::in_words(&self.settlements) + &problems::in_words(&self.problems)
    }
}

#[derive(Args, Debug)]
pub(crate) struct HandInArgs {
    /// Send the slips, settlements and voids that a till of this site has saved, instead of this terminal's own; at most 32 MiB
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,

    /// Send the slips, settlements and voids that this terminal has kept again. After a restore or a repair of the cluster, this happens by itself
    #[arg(long, conflicts_with = "file")]
    again: bool,
}

pub(super) async fn run(args: HandInArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (mut resent, mut corrections) = (Resent::default(), Corrections::default());
    let ((report, undone), corrected) = match args.file {
        Some(path) => {
            let (report, corrected) = saved_file::hand_in(&path, context).await?;
            ((report, Vec::new()), corrected)
        }
        None => (
            open::with_terminal(context, async |it| {
                own(it, args.again, &mut resent, &mut corrections, context).await
            })
            .await?,
            Vec::new(),
        ),
    };
    let undone_to_json = |(entry, state): &Undone| {
        let mut value = undo::to_json(*state);
        value["sequence"] = json!(entry.slip.message().sequence);
        value["request_id"] = json!(entry.slip.message().request_id);
        value
    };
    let mut value = json!({
        "undone": undone.iter().map(undone_to_json).collect::<Vec<_>>(),
        "slips": report.answers.iter().map(json::value).collect::<Vec<_>>(),
        "resent": &resent,
        "waiting": report.waiting,
        "stopped_by": report.stopped_by.as_ref().map(ToString::to_string),
    });
    if !corrections.settlements.is_empty() || corrections.held > 0 {
        (value["settlements"], value["held"]) = (
            settle::to_json(&corrections.settlements),
            json!(corrections.held),
        );
    }
    if corrections.confirmed > 0 || !corrections.problems.is_empty() {
        value["corrections_confirmed"] = json!(corrections.confirmed);
        value["problems"] = problems::to_json(&corrections.problems);
    }
    if !corrected.is_empty() {
        value["corrections"] = json!(corrected);
    }
    context.output.print(&value, |painter| {
        let first_time = corrections.after(in_words(&report, &undone, painter))
            + &saved_file::in_words(&corrected);
        match resent.in_words(painter) {
            Some(resent) if report.answers.is_empty() && undone.is_empty() => {
                corrections.after(resent)
            }
            Some(resent) => format!("{}\n\n{resent}", first_time.trim_end()),
            None => first_time,
        }
    })?;
    if let Some(error) = report.not_stored {
        return Err(Failure::unexpected(error.to_string())
            .next("the slips are recorded; uploading them again changes nothing"));
    }
    if let Some(error) = report.stopped_by {
        let failure = Failure::from(error);
        let waiting = counted(report.waiting, "slip");
        let failure = failure.with_effect(&format!("{waiting} not handed in yet"));
        let first = failure
            .next
            .as_ref()
            .map_or(String::new(), |advice| format!("{advice}; then "));
        let next = format!("{first}hand in again; no slip is lost");
        return Err(failure.next(next));
    }
    let is_refused = |(_, state): &Undone| matches!(state, UndoState::Refused(_));
    Ok(match answers::exit(counting(&report, &undone)) {
        Exit::Ok if undone.iter().any(is_refused) => Exit::Denied,
        Exit::Ok if !corrections.problems.is_empty() => Exit::Denied,
        Exit::Ok if corrected.iter().any(|it| it.refusal.is_some()) => Exit::Denied,
        Exit::Ok => resent.exit(),
        exit => exit,
    })
}

/// The answers to the slips that did not end as undone.
fn counting<'a>(
    report: &'a HandInReport,
    undone: &'a [Undone],
) -> impl Iterator<Item = &'a UploadSlipsResponse> + Clone {
    report.answers.iter().filter(|answer| {
        let is_it = |(entry, state): &Undone| {
            *state == UndoState::Undone && entry.slip.message().request_id == answer.request_id
        };
        !undone.iter().any(is_it)
    })
}

/// Uploads the slips in this terminal's journal, and the lines of paper lists that the cluster may have lost.
async fn own(
    terminal: &PointOfSale<Terminal>,
    again: bool,
    resent: &mut Resent,
    corrections: &mut Corrections,
    context: &CliContext,
) -> Result<(HandInReport, Vec<Undone>), Failure> {
    let lines = list_journal::open_existing(context);
    if again {
        for journal in lines.iter().chain([terminal.journal()]) {
            let marked = journal.lock().resend_all();
            marked.map_err(|error| Failure::unexpected(error.to_string()))?;
        }
    }
    let to_undo: Vec<_> = {
        let journal = terminal.journal().lock();
        let slips = journal.slips();
        let sales = slips.entries().iter().map(|entry| entry.slip.request_id());
        let to_undo = sales.filter(|sale| slips.undo_state(*sale) == Some(UndoState::Waiting));
        to_undo.collect()
    };
    let mut report = send(terminal.online(), terminal.journal(), resent, context).await;
    match &lines {
        Some(lines) if report.stopped_by.is_some() => {
            report.waiting += lines.lock().slips().waiting()
        }
        Some(lines) => {
            let of_lines = send(terminal.online(), lines, resent, context).await;
            report.waiting += of_lines.waiting;
            report.stopped_by = of_lines.stopped_by;
            report.not_stored = report.not_stored.or(of_lines.not_stored);
        }
        None => {}
    }
    if report.stopped_by.is_none()
        && let Err(failure) = prepare(terminal, context).await
    {
        tracing::warn!(error = failure.what, "the stored rules were not renewed");
    }
    let journal = terminal.journal().lock();
    let slips = journal.slips();
    *corrections = Corrections::of(&report, slips, context.now_ms());
    let undone = to_undo
        .into_iter()
        .filter(|sale| !report.resent.contains(sale));
    let undone = undone.filter_map(|sale| slips.find(sale).cloned().zip(slips.undo_state(sale)));
    let undone = undone.collect();
    Ok((report, undone))
}

/// Sends what waits in one journal.
async fn send(
    terminal: &Terminal,
    journal: &SharedJournal,
    resent: &mut Resent,
    context: &CliContext,
) -> HandInReport {
    let waiting = journal.lock().slips().open().count();
    let bar = progress::counter("slips", waiting as u64, context.output);
    let env = open::env(context);
    let report = quorate_terminal::hand_in(terminal, journal, &env, || bar.inc(1)).await;
    bar.finish_and_clear();
    resent.add(&report, journal.lock().slips(), &context.time_zone);
    report
}

/// Stores the rules of the terminal's program for the next outage.
async fn prepare(terminal: &PointOfSale<Terminal>, context: &CliContext) -> Result<(), Failure> {
    // No customer waits, so this is also where a new terminal learns that its line is slow.
    let patience = context.time_limit.max(HAND_IN_PATIENCE);
    let program = match goods::configured(None, context)? {
        Some(program) => Some(program),
        None => terminal.default_program(patience).await?,
    };
    let program = program.ok_or_else(goods::no_default)?;
    Ok(terminal.prepare(program, patience).await?)
}

fn in_words(report: &HandInReport, undone: &[Undone], painter: Painter) -> String {
    if report.answers.is_empty() && undone.is_empty() && report.waiting == 0 {
        return "no slips are waiting".to_owned();
    }
    let mut answers: Vec<_> = counting(report, undone).collect();
    answers.sort_by_key(|answer| answer.sequence);
    let rows = answers.iter().map(|answer| {
        [
            answer.sequence.to_string(),
            answer.request_id.clone(),
            slip_text::outcome(answer, WrittenIn::Journal),
        ]
    });
    let undone_rows = undone.iter().map(|(entry, state)| {
        let slip = entry.slip.message();
        [
            slip.sequence.to_string(),
            slip.request_id.clone(),
            slip_text::undo_in_words(*state, entry),
        ]
    });
    let text = table(
        ["slip", "request", "outcome"],
        &[0],
        rows.chain(undone_rows),
    );
    let mut summary = answers::summary(answers.into_iter(), report.waiting, painter);
    let done = undone
        .iter()
        .filter(|(_, state)| *state == UndoState::Undone)
        .count();
    if !undone.is_empty() {
        summary += &format!("; {done} of {} undone", undone.len());
    }
    format!("{summary}\n\n{text}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::v1::{SlipOutcome, SlipRejection};

    use super::*;

    #[test]
    fn a_rejected_slip_is_counted_once() {
        let rejected = |rejection: SlipRejection| UploadSlipsResponse {
            outcome: SlipOutcome::Rejected.into(),
            rejection: rejection.into(),
            ..UploadSlipsResponse::default()
        };
        let report = HandInReport {
            answers: vec![
                rejected(SlipRejection::InTheFuture),
                rejected(SlipRejection::Malformed),
            ],
            waiting: 1,
            ..HandInReport::default()
        };
        let text = in_words(&report, &[], Painter::default());
        assert!(text.contains(" 1 rejected, 1 waiting"), "{text}");
    }
}
