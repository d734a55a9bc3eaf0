//! Sums up the answers to uploaded slips, as a line and as an exit code.

use quorate_common::{
    exit::Exit,
    ui::output::{Painter, Style},
};
use quorate_proto::v1::{DenialReason, SlipOutcome, UploadSlipsResponse};

/// Counts the outcomes in one line. `waiting` includes the rejected slips that can still be recorded.
pub(super) fn summary<'a>(
    answers: impl Iterator<Item = &'a UploadSlipsResponse>,
    waiting: usize,
    painter: Painter,
) -> String {
    let (mut accepted, mut duplicate, mut over, mut rejected) = (0, 0, 0, 0);
    let (mut unconfirmed, mut irregular, mut undone) = (0, 0, 0);
    for answer in answers {
        let is_new = matches!(
            answer.outcome(),
            SlipOutcome::Accepted | SlipOutcome::OverQuotaRecorded
        );
        irregular += i32::from(is_new && answer.irregularity() != DenialReason::Unspecified);
        match answer.outcome() {
            SlipOutcome::Accepted => accepted += 1,
            SlipOutcome::Duplicate if answer.undone_at.is_some() => undone += 1,
            SlipOutcome::Duplicate => duplicate += 1,
            SlipOutcome::OverQuotaRecorded => over += 1,
            SlipOutcome::Rejected if answer.is_final() => rejected += 1,
            SlipOutcome::AwaitsConfirmation => unconfirmed += 1,
            SlipOutcome::Rejected | SlipOutcome::NotDecided | SlipOutcome::Unspecified => {}
        }
    }
    let mut line = format!(
        "{accepted} accepted, {over} over quota (recorded), {duplicate} duplicate, {rejected} rejected, {waiting} waiting"
    );
    if unconfirmed > 0 {
        line.push_str(&format!(", {unconfirmed} to be confirmed by an operator"));
    }
    if undone > 0 {
        line.push_str(&format!(", {undone} undone and not counted"));
    }
    if irregular > 0 {
        line.push_str(&format!("; {irregular} recorded as irregular"));
    }
    let style = match (rejected + over + unconfirmed + irregular + undone, waiting) {
        (0, 0) => Style::Good,
        (_, 0) => Style::Warning,
        _ => Style::Bad,
    };
    painter.paint(style, &line)
}

/// A rejected slip is an answer, like a denial; an undecided one must be uploaded again at once.
pub(super) fn exit<'a>(mut answers: impl Iterator<Item = &'a UploadSlipsResponse> + Clone) -> Exit {
    let rejected = |answer: &UploadSlipsResponse| answer.outcome() == SlipOutcome::Rejected;
    if answers.clone().any(is_undecided) {
        Exit::Unavailable
    } else if answers.any(rejected) {
        Exit::Denied
    } else {
        Exit::Ok
    }
}

/// Whether the gateway could not decide now. Trying again within seconds may help.
pub(super) fn is_undecided(answer: &UploadSlipsResponse) -> bool {
    !answer.is_final() && answer.outcome() != SlipOutcome::Rejected
}
