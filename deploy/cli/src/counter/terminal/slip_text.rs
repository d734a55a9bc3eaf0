//! Says in words what has become of a slip.

use quorate_common::ui::show;
use quorate_proto::v1::{
    DenialDetail, DenialReason, SlipOutcome, SlipRejection, UploadSlipsResponse, VoidRefusal,
};
use quorate_terminal::{Entry, Resend, Slips, UndoState};

/// What the terminal knows of a slip of this journal.
pub(super) fn state_in_words(entry: &Entry, slips: &Slips) -> String {
    let sale = entry.slip.request_id();
    if let Some(state) = slips.undo_state(sale) {
        return undo_in_words(state, entry);
    }
    let Some(known) = entry.settled.as_ref().or(entry.refused.as_ref()) else {
        return "not uploaded yet".to_owned();
    };
    let outcome = outcome(&known.answer, WrittenIn::Journal);
    match slips.resend(sale) {
        Some(resend) => resend_in_words(resend, entry, &outcome),
        None => outcome,
    }
}

/// The outcome of an undone slip as text.
pub(super) fn undo_in_words(state: UndoState, entry: &Entry) -> String {
    let outcome = entry.settled.as_ref().map(|it| it.answer.outcome());
    match state {
        UndoState::Undone => "undone".to_owned(),
        UndoState::Refused(VoidRefusal::SaleNotFound) if outcome == Some(SlipOutcome::AwaitsConfirmation) => {
            "NOT UNDONE: it is too large to count by itself; ask an operator to reject it with `quorate admin large-sale reject`".to_owned()
        }
        UndoState::Refused(refusal) => {
            format!("NOT UNDONE: {}; an operator can undo it with `quorate admin correct`", refusal.text())
        }
        _ => "undone here, not yet in the ledger".to_owned(),
    }
}

/// The state of a slip that is not undone, if the cluster's history has changed it. `outcome` is that of its last answer.
fn resend_in_words(resend: Resend, entry: &Entry, outcome: &str) -> String {
    let refused = entry.refused.as_ref();
    let refused = refused.map(|it| self::outcome(&it.answer, WrittenIn::Journal));
    match (resend, refused.as_ref().or(entry.last_error.as_ref())) {
        (Resend::Recovered, _) => format!(
            "RECOVERED, the cluster had lost it: {outcome}; if it had been undone elsewhere, undo it again"
        ),
        (Resend::TooOld, _) => {
            "LOST: the cluster does not have it, and it is too old to be recorded".to_owned()
        }
        (_, Some(why)) => format!("TO BE SENT AGAIN, the cluster may have lost it: {why}"),
        (_, None) => "TO BE SENT AGAIN: the cluster may have lost it".to_owned(),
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

/// The outcome of a slip as text.
pub(crate) fn outcome(answer: &UploadSlipsResponse, written_in: WrittenIn) -> String {
    let mut text = match answer.outcome() {
        SlipOutcome::Accepted => "accepted".to_owned(),
        SlipOutcome::Duplicate if answer.undone_at.is_some() => {
            let advice = match written_in {
                WrittenIn::Journal => "sell them again",
                WrittenIn::List => "give the line another minute, and upload the file again",
            };
            format!(
                "NOT COUNTED: this sale was undone; if the customer has kept the goods, {advice}"
            )
        }
        SlipOutcome::Duplicate => "duplicate: counted once".to_owned(),
        SlipOutcome::OverQuotaRecorded => "OVER QUOTA, recorded".to_owned(),
        SlipOutcome::AwaitsConfirmation => {
            "KEPT: counts once an operator has confirmed it".to_owned()
        }
        SlipOutcome::Rejected => {
            let rejection = answer.rejection().text();
            match answer.is_final() {
                true if answer.rejection() == SlipRejection::RequestIdConflict => format!(
                    "REJECTED: {rejection}, or that sale was undone or settled otherwise; tell an operator what was handed over"
                ),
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

/// The number of a slip. A line of a paper list has none.
pub(super) fn number(sequence: u64) -> String {
    match sequence {
        0 => "list".to_owned(),
        sequence => sequence.to_string(),
    }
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
