//! `quorate terminal slips`: lists the slips of this terminal with their outcomes, or why they wait.

use jiff::tz::TimeZone;
use quorate_proto::v1::{
    DenialDetail, DenialReason, SlipOutcome, SlipRejection, UploadSlipsResponse,
};
use quorate_terminal::{Entry, Slips};
use serde_json::{Value, json};

use super::{list_journal, open, resend, sell, settle, undo};
use crate::{
    commands::goods::Goods,
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, Style, table},
        show, time,
    },
};

pub(super) fn run(context: &CliContext) -> Result<Exit, Failure> {
    let journal = open::journal(context)?;
    let journal = journal.lock();
    let slips = journal.slips();
    let lines = list_journal::read(context)?;
    let notable_lines = notable(&lines).map(|entry| to_json(entry, &lines));
    let mut value = json!({
        "waiting": slips.waiting() + slips.settlements_waiting() + lines.waiting(),
        "history_id": slips.history().map(|history| history.to_string()),
        "list_lines": notable_lines.collect::<Vec<_>>(),
        "slips": slips.entries().iter().map(|entry| to_json(entry, slips)).collect::<Vec<_>>(),
    });
    let settlements = settle::listed(slips, |_| true);
    if !settlements.is_empty() {
        value["settlements"] = settle::to_json(&settlements);
    }
    context.output.print(&value, |painter| {
        in_words(slips, &lines, &context.time_zone, painter) + &settle::in_words(&settlements)
    })?;
    Ok(Exit::Ok)
}

/// The lines of paper lists that wait, or that the cluster had lost.
fn notable(lines: &Slips) -> impl Iterator<Item = &Entry> {
    lines.entries().iter().filter(|entry| {
        let sale = entry.slip.request_id();
        lines.waits(sale) || resend::state(sale, lines).is_some()
    })
}

fn to_json(entry: &Entry, slips: &Slips) -> Value {
    let settled = entry.settled.as_ref();
    json!({
        "slip": json::value(entry.slip.message()),
        "answer": settled.map(|settled| json::value(&settled.answer)),
        "refused": entry.refused.as_ref().map(|refused| json::value(&refused.answer)),
        "last_error": entry.last_error,
        "undo": slips.undo_state(entry.slip.request_id()).map(undo::to_json),
        "resend": resend::state(entry.slip.request_id(), slips),
    })
}

fn in_words(slips: &Slips, lines: &Slips, zone: &TimeZone, painter: Painter) -> String {
    let own = slips.entries().iter().map(|entry| (entry, slips));
    let entries: Vec<_> = own
        .chain(notable(lines).map(|entry| (entry, lines)))
        .collect();
    if entries.is_empty() {
        return "no slips".to_owned();
    }
    let rows = entries.iter().map(|(entry, journal)| {
        let slip = entry.slip.message();
        [
            number(slip.sequence),
            time::short(slip.sold_at, zone),
            slip.program.clone(),
            show::products(
                &slip.lines,
                &Goods::of_slip(slip, slips.programs()).product_text(),
            ),
            show::quantities(&slip.lines, slip.quantity),
            slip.request_id.clone(),
            state_in_words(entry, journal),
        ]
    });
    let head = [
        "slip", "sold", "program", "product", "units", "request", "outcome",
    ];
    let text = table(head, &[0, 4], rows);
    match slips.waiting() + lines.waiting() {
        0 => text,
        waiting => {
            let line = format!("{} to be handed in", sell::slips(waiting));
            format!("{text}\n\n{}", painter.paint(Style::Warning, &line))
        }
    }
}

/// The number of a slip. A line of a paper list has none.
pub(super) fn number(sequence: u64) -> String {
    match sequence {
        0 => "list".to_owned(),
        sequence => sequence.to_string(),
    }
}

/// What the terminal knows of a slip of this journal.
pub(super) fn state_in_words(entry: &Entry, slips: &Slips) -> String {
    let sale = entry.slip.request_id();
    if let Some(state) = slips.undo_state(sale) {
        return undo::in_words(state, entry);
    }
    let Some(known) = entry.settled.as_ref().or(entry.refused.as_ref()) else {
        return "not uploaded yet".to_owned();
    };
    let outcome = outcome(&known.answer, WrittenIn::Journal);
    match slips.resend(sale) {
        Some(resend) => resend::in_words(resend, entry, &outcome),
        None => outcome,
    }
}

/// Where a sale on paper was written down, and can be corrected.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WrittenIn {
    /// A terminal's journal.
    Journal,
    /// A list that was typed in.
    List,
}

/// What makes it possible to record a slip that was rejected for this reason.
const fn advice(rejection: SlipRejection, written_in: WrittenIn) -> &'static str {
    match rejection {
        SlipRejection::TooOld | SlipRejection::InTheFuture | SlipRejection::ClockBehind => {
            match written_in {
                WrittenIn::Journal => {
                    "if the clock was wrong, `quorate terminal correct-time` corrects the slip"
                }
                WrittenIn::List => {
                    "if the date is wrong, correct it in the file and upload the file again"
                }
            }
        }
        SlipRejection::ForeignDevice | SlipRejection::BadSignature => {
            "an operator enrols this device with `quorate admin device enroll`"
        }
        SlipRejection::UnreadableId => "an operator adds the older sealing key to the gateways",
        SlipRejection::UnknownProgram | SlipRejection::UnknownProduct => {
            "an operator adds it to the programs"
        }
        SlipRejection::InvalidId
        | SlipRejection::NotConfirmed
        | SlipRejection::InvalidQuantity
        | SlipRejection::RequestIdConflict
        | SlipRejection::Malformed
        | SlipRejection::Unspecified => "ask an operator",
    }
}

/// The outcome of a slip as text.
pub(crate) fn outcome(answer: &UploadSlipsResponse, written_in: WrittenIn) -> String {
    let mut text = match answer.outcome() {
        SlipOutcome::Accepted => "accepted".to_owned(),
        SlipOutcome::Duplicate => "duplicate: counted once".to_owned(),
        SlipOutcome::OverQuotaRecorded => "OVER QUOTA, recorded".to_owned(),
        SlipOutcome::AwaitsConfirmation => {
            "KEPT: counts once an operator has confirmed it".to_owned()
        }
        SlipOutcome::Rejected => {
            let rejection = answer.rejection().text();
            match answer.is_final() {
                true => format!("REJECTED: {rejection}"),
                false => format!(
                    "NOT RECORDED YET: {rejection}; {}",
                    advice(answer.rejection(), written_in)
                ),
            }
        }
        SlipOutcome::NotDecided | SlipOutcome::Unspecified => {
            format!("not decided: {}", answer.detail)
        }
    };
    if answer.irregularity() != DenialReason::Unspecified {
        let reason = match answer.irregularity_detail() {
            DenialDetail::Unspecified => answer.irregularity().text(),
            detail => detail.text(),
        };
        text.push_str(&format!(" (irregular: {reason})"));
    }
    for warning in answer.warnings.iter().copied().filter_map(show::warning) {
        text.push_str(&format!(" (note: {warning})"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejected(rejection: SlipRejection, written_in: WrittenIn) -> String {
        let answer = UploadSlipsResponse {
            outcome: SlipOutcome::Rejected.into(),
            rejection: rejection.into(),
            ..UploadSlipsResponse::default()
        };
        outcome(&answer, written_in)
    }

    #[test]
    fn a_wrong_time_is_corrected_where_it_was_written() {
        use SlipRejection::{ClockBehind, InTheFuture, TooOld};
        for rejection in [TooOld, InTheFuture, ClockBehind] {
            let slip = rejected(rejection, WrittenIn::Journal);
            assert!(slip.contains("terminal correct-time"), "{slip}");
            let line = rejected(rejection, WrittenIn::List);
            assert!(line.contains("correct it in the file"), "{line}");
            assert!(!line.contains("correct-time"), "{line}");
        }
    }

    #[test]
    fn a_slip_that_can_still_be_recorded_says_what_to_do() {
        let rejected = |rejection| rejected(rejection, WrittenIn::Journal);
        let unreadable = rejected(SlipRejection::UnreadableId);
        assert!(unreadable.starts_with("NOT RECORDED YET: "), "{unreadable}");
        assert!(unreadable.contains("older sealing key"), "{unreadable}");
        let conflict = rejected(SlipRejection::RequestIdConflict);
        assert!(conflict.starts_with("REJECTED: "), "{conflict}");
    }
}
