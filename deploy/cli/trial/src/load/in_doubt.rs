//! Sales with an unknown outcome, which are repeated with their own ids until they are answered.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_common::context::CliContext;
use quorate_proto::{ids::RequestId, v1::RecordResponse};

use super::{history::HistoryFile, plan::Order, tally::Tally, testbed::Testbed};

/// How long unknown outcomes are retried after the load.
const RESOLVE_TIME_MAX: Duration = Duration::from_secs(60);

/// Sales that are repeated at the same time: no more than a gateway always admits.
const RESOLVE_AT_ONCE: usize = 64;

/// Between two rounds.
const RESOLVE_PAUSE: Duration = Duration::from_millis(500);

/// A sale that may or may not have been recorded.
pub(super) struct InDoubt {
    pub(super) client: u64,
    pub(super) site: usize,
    pub(super) request_id: RequestId,
    pub(super) order: Order,
}

/// Repeats each sale until it is answered; returns how many are still open.
pub(super) async fn resolve(
    mut open: Vec<InDoubt>,
    testbed: &Testbed,
    history: Option<&HistoryFile>,
    tally: &mut Tally,
    context: &CliContext,
) -> usize {
    let env = &context.env;
    let give_up = env.monotonic() + RESOLVE_TIME_MAX;
    if !open.is_empty() {
        let (sales, seconds) = (open.len(), RESOLVE_TIME_MAX.as_secs());
        tracing::warn!(
            sales,
            "repeating sales with an unknown outcome, for up to {seconds} s"
        );
    }
    while !open.is_empty() && env.monotonic() < give_up {
        let repeats = open.into_iter().map(async |sale| {
            let answer = match env.monotonic() < give_up {
                true => repeat(&sale, testbed, history).await,
                false => None,
            };
            (sale, answer)
        });
        let mut answers = stream::iter(repeats).buffer_unordered(RESOLVE_AT_ONCE);
        let mut left = Vec::new();
        while let Some((sale, answer)) = answers.next().await {
            match answer {
                Some(answer) => {
                    tally.sold(&answer, sale.site, testbed.sale(sale.order).goods, None);
                    tally.resolved += 1;
                }
                None => left.push(sale),
            }
        }
        open = left;
        if !open.is_empty() {
            env.sleep(RESOLVE_PAUSE).await;
        }
    }
    open.len()
}

async fn repeat(
    sale: &InDoubt,
    testbed: &Testbed,
    history: Option<&HistoryFile>,
) -> Option<RecordResponse> {
    let terminal = testbed.terminal(sale.site, sale.client);
    let request = testbed.sale(sale.order);
    let start = testbed.env.monotonic();
    let answer = terminal
        .record_order(sale.request_id, &request.order, testbed.time_limit)
        .await;
    if let Some(history) = history {
        let record = |by| request.recorded(by, sale.request_id, &answer);
        history.add(
            sale.client,
            sale.site,
            start..testbed.env.monotonic(),
            record,
        );
    }
    answer.ok()
}
