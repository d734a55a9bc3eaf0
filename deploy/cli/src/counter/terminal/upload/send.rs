//! Uploads slips that are in no journal.
//!
//! Invariant: every slip is retried until it is answered or the gateways stop answering.

use std::{collections::BTreeMap, time::Duration};

use indicatif::ProgressBar;
use quorate_client::{ReadError, SignedSlip, Terminal, retry::RetryPolicy};
use quorate_common::{context::CliContext, ui::progress};
use quorate_proto::{ids::RequestId, time::instant, v1::UploadSlipsResponse};
use quorate_terminal::limits;

use crate::counter::terminal::answers;

/// Consecutive streams without an answer before the upload stops.
const FAILED_STREAMS_MAX: u32 = 6;

/// The answers, and the error that left slips without one.
type Sent = (BTreeMap<RequestId, UploadSlipsResponse>, Option<ReadError>);

/// As [`send`], with a progress bar of its own.
pub(crate) async fn upload(
    terminal: &Terminal,
    open: BTreeMap<RequestId, SignedSlip>,
    context: &CliContext,
) -> Sent {
    let bar = progress::counter("slips", open.len() as u64, context.output);
    let sent = send(terminal, open, &bar, context).await;
    bar.finish_and_clear();
    sent
}

/// Uploads slips, and tries again if the gateway cannot decide now.
pub(super) async fn send(
    terminal: &Terminal,
    mut open: BTreeMap<RequestId, SignedSlip>,
    bar: &ProgressBar,
    context: &CliContext,
) -> Sent {
    let pauses = RetryPolicy {
        backoff_first: Duration::from_millis(200),
        backoff_max: Duration::from_secs(2),
    };
    let mut answers = BTreeMap::new();
    let mut failures = 0;
    let mut stopped_by = None;
    while !open.is_empty() && failures < FAILED_STREAMS_MAX {
        let before = open.len();
        let mut failed = None;
        let mut batches: Vec<SignedSlip> = open.values().cloned().collect();
        // If the device reaches its limit for a day, it is the last sales that wait.
        batches.sort_by_key(|slip| instant(slip.message().sold_at));
        for batch in batches.chunks(limits::HAND_IN_BATCH) {
            let answered = |request_id: RequestId, answer: UploadSlipsResponse| {
                if !answers::is_undecided(&answer) && open.remove(&request_id).is_some() {
                    bar.inc(1);
                }
                answers.insert(request_id, answer);
            };
            if let Err(error) = terminal
                .hand_in(batch, limits::HAND_IN_PATIENCE, answered)
                .await
            {
                failed = Some(error);
                break;
            }
        }
        failures = if open.len() < before { 0 } else { failures + 1 };
        let rejected = matches!(failed, Some(ReadError::Rejected(_)));
        stopped_by = failed;
        if rejected {
            break;
        }
        if !open.is_empty() {
            let pause = pauses.pause(failures.max(1), None, context.env.random_u64());
            context.env.sleep(pause).await;
        }
    }
    (answers, stopped_by.filter(|_| !open.is_empty()))
}
