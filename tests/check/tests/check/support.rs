//! Functions that read and change the records of a history.

use quorate_check::{
    Check, check,
    history::{Answer, Call, Decision, History, Outcome, Record, Reply},
};

/// Both searches.
pub(crate) const MODEL: &[Check] = &[Check::LogOrder, Check::Linearizable];

pub(crate) fn answer(record: &mut Record) -> &mut Answer {
    match &mut record.reply {
        Reply::Answer(answer) => answer,
        other => panic!("not an answer: {other:?}"),
    }
}

pub(crate) fn decision(record: &mut Record) -> &mut Decision {
    &mut answer(record).decision
}

pub(crate) fn answers(history: &mut History) -> impl Iterator<Item = &mut Answer> {
    history
        .records
        .iter_mut()
        .filter(|record| record.reply.answer().is_some())
        .map(answer)
}

/// Whether it has this outcome, and repeats no earlier answer.
pub(crate) fn is_decided(record: &Record, outcome: Outcome) -> bool {
    record.reply.outcome() == Some(outcome) && !record.summary().is_repeated
}

pub(crate) fn is_new_grant(record: &Record) -> bool {
    matches!(record.call, Call::Sell { .. }) && is_decided(record, Outcome::Granted)
}

pub(crate) fn lose_answer(record: &mut Record) {
    record.reply = Reply::unknown("connection lost");
}

#[track_caller]
pub(crate) fn assert_fails(history: &History, expected: &[Check]) {
    let report = check(history);
    assert!(
        expected.iter().all(|it| report.failed(*it)),
        "{expected:?}: {report}"
    );
}
