//! The calls for one order. Each answer is counted, and written to the history if there is one.
//!
//! Invariant: a sale with an unknown outcome is kept with its request id, and [`Buyer::resolve`] repeats it.

use std::{mem, time::Duration};

use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorate_client::{Outage, ReadError, SessionError, Terminal, WriteError, new_request_id};
use quorate_proto::{ids::RequestId, status::ErrorReason, v1::RecordResponse};
use quorate_workload::Sale;

use super::{
    history::HistoryFile,
    plan::{Act, Order},
    tally::Tally,
    testbed::Testbed,
};

/// A client of a closed loop waits this long after a failed call, as a clerk would, unless the service names a time.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(100);

/// How long unknown outcomes are retried after the load.
const RESOLVE_TIME_MAX: Duration = Duration::from_secs(60);

/// Sales that are repeated at the same time: no more than a gateway always admits.
const RESOLVE_AT_ONCE: usize = 64;

/// Between two rounds of repeats.
const RESOLVE_PAUSE: Duration = Duration::from_millis(500);

/// Makes the calls of all clients.
pub(super) struct Buyer {
    pub(super) testbed: Testbed,
    pub(super) history: Option<HistoryFile>,
    /// The end of the warm-up.
    pub(super) measured_from: Duration,
    pub(super) tally: Mutex<Tally>,
    /// Sales that may or may not have been recorded.
    pub(super) in_doubt: Mutex<Vec<(Purchase, RequestId)>>,
}

/// One order at one terminal.
#[derive(Clone, Copy)]
pub(super) struct Purchase {
    pub(super) client: u64,
    pub(super) site: usize,
    pub(super) order: Order,
}

/// An error is the time for which the client should pause.
type Answered<T> = Result<T, Duration>;

impl Buyer {
    /// Makes the calls of an order. The latency of the first call counts from `start`.
    pub(super) async fn buy(
        &self,
        purchase: Purchase,
        terminal: &Terminal,
        start: Duration,
    ) -> Answered<()> {
        let sale = &self.testbed.sale(purchase.order);
        let sell = |start| self.sell(purchase, sale, terminal, start);
        match purchase.order.act {
            Act::Check => self.check(purchase, sale, terminal, start).await?,
            Act::Sell => drop(sell(start).await?),
            Act::CheckThenSell => {
                let _sells_anyway = self.check(purchase, sale, terminal, start).await;
                sell(self.now()).await?;
            }
            Act::SellTwice => {
                let (request_id, first) = sell(start).await?;
                let again = self
                    .record(purchase, sale, terminal, request_id, self.now())
                    .await;
                let is_unequal = again.is_ok_and(|again| !repeats(&again, &first));
                let resent = &mut self.tally.lock().resent;
                resent.count += 1;
                resent.unequal += u64::from(is_unequal);
            }
        }
        Ok(())
    }

    /// Repeats each sale with an unknown outcome until the sale is answered, or the time for that is up.
    pub(super) async fn resolve(&self) {
        let give_up = self.now() + RESOLVE_TIME_MAX;
        let mut open = mem::take(&mut *self.in_doubt.lock());
        if !open.is_empty() {
            let (sales, seconds) = (open.len(), RESOLVE_TIME_MAX.as_secs());
            tracing::warn!(
                sales,
                "repeating sales with an unknown outcome, for up to {seconds} s"
            );
        }
        let stays_open = async |(purchase, request_id): (Purchase, RequestId)| {
            let terminal = self.testbed.terminal(purchase.site, purchase.client);
            let sale = self.testbed.sale(purchase.order);
            if self.now() < give_up
                && let Ok(answer) = self
                    .record(purchase, &sale, &terminal, request_id, self.now())
                    .await
            {
                let mut tally = self.tally.lock();
                tally.sold(&answer, purchase.site, sale.goods, None);
                tally.unknown.resolved += 1;
                return None;
            }
            Some((purchase, request_id))
        };
        while !open.is_empty() && self.now() < give_up {
            let repeated = stream::iter(open)
                .map(stays_open)
                .buffer_unordered(RESOLVE_AT_ONCE);
            open = repeated.filter_map(async |open| open).collect().await;
            if !open.is_empty() {
                self.testbed.env.sleep(RESOLVE_PAUSE).await;
            }
        }
        self.tally.lock().unknown.left = open.len() as u64;
    }

    pub(super) fn now(&self) -> Duration {
        self.testbed.env.monotonic()
    }

    /// The time since `start`; `None` if that was during the warm-up.
    pub(super) fn latency(&self, start: Duration) -> Option<Duration> {
        (start >= self.measured_from).then(|| self.now().saturating_sub(start))
    }

    async fn check(
        &self,
        purchase: Purchase,
        sale: &Sale,
        terminal: &Terminal,
        start: Duration,
    ) -> Answered<()> {
        let answer = terminal
            .check_order(&sale.order, self.testbed.time_limit)
            .await;
        let latency = self.latency(start);
        if let Some(history) = &self.history {
            history.add(purchase.site, start..self.now(), |by| {
                sale.checked(by, &answer)
            });
        }
        let mut tally = self.tally.lock();
        tally.lowered += u64::from(sale.is_lowered);
        match answer {
            Ok(verdict) => {
                tally.checks.count(&verdict, sale.goods, latency);
                return Ok(());
            }
            Err(ReadError::Unavailable(outage)) => return Err(unavailable(&outage, &mut tally)),
            Err(ReadError::Rejected(rejection)) => tally.rejected(rejection),
            Err(ReadError::Session(error)) => tally.failed(session_cause(&error)),
            Err(ReadError::Malformed(_)) => tally.failed("MALFORMED_ANSWER"),
        }
        Err(PAUSE_AFTER_FAILURE)
    }

    async fn sell(
        &self,
        purchase: Purchase,
        sale: &Sale,
        terminal: &Terminal,
        start: Duration,
    ) -> Answered<(RequestId, RecordResponse)> {
        let request_id = new_request_id(&self.testbed.env);
        let answer = self
            .record(purchase, sale, terminal, request_id, start)
            .await;
        let (latency, mut tally) = (self.latency(start), self.tally.lock());
        tally.lowered += u64::from(sale.is_lowered);
        match answer {
            Ok(answer) => {
                tally.sold(&answer, purchase.site, sale.goods, latency);
                return Ok((request_id, answer));
            }
            Err(WriteError::Unavailable(outage)) => return Err(unavailable(&outage, &mut tally)),
            Err(WriteError::Rejected(rejection)) => tally.rejected(rejection),
            Err(WriteError::Session(error)) => tally.failed(session_cause(&error)),
            Err(WriteError::OutcomeUnknown { .. }) => {
                tally.unknown.count += 1;
                self.in_doubt.lock().push((purchase, request_id));
            }
        }
        Err(PAUSE_AFTER_FAILURE)
    }

    async fn record(
        &self,
        purchase: Purchase,
        sale: &Sale,
        terminal: &Terminal,
        request_id: RequestId,
        start: Duration,
    ) -> Result<RecordResponse, WriteError> {
        let answer = terminal
            .record_order(request_id, &sale.order, self.testbed.time_limit)
            .await;
        if let Some(history) = &self.history {
            history.add(purchase.site, start..self.now(), |by| {
                sale.recorded(by, request_id, &answer)
            });
        }
        answer
    }
}

/// Whether an answer is marked as a repetition, and has the decision of the first answer.
fn repeats(again: &RecordResponse, first: &RecordResponse) -> bool {
    let decision = |answer: &RecordResponse| {
        let verdict = answer.verdict.as_ref()?;
        Some((verdict.decision, verdict.remaining, verdict.decided_at))
    };
    again.repeated_answer && decision(again) == decision(first)
}

fn session_cause(error: &SessionError) -> &'static str {
    match error {
        SessionError::Rejected(_) => "LOGIN_REFUSED",
        SessionError::Unavailable(_) | SessionError::Malformed(_) => "LOGIN_NOT_ANSWERED",
    }
}

/// Counts an outage, and returns the pause that follows. An outage without a reason means that no gateway answered.
fn unavailable(outage: &Outage, tally: &mut Tally) -> Duration {
    tally.failed(outage.reason.map_or("NO_GATEWAY", ErrorReason::name));
    outage.retry_after.unwrap_or(PAUSE_AFTER_FAILURE)
}
