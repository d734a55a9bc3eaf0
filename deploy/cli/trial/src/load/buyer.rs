//! The calls for one order. Each answer is counted, and written to the history if there is one.

use std::{sync::OnceLock, time::Duration};

use quorate_client::{Outage, ReadError, SessionError, Terminal, WriteError, new_request_id};
use quorate_proto::{ids::RequestId, status::ErrorReason, v1::RecordResponse};
use quorate_workload::Sale;

use super::{in_doubt::InDoubt, plan::Order, results::Results, tally::Tally};

/// One order at one terminal.
pub(super) struct Buyer<'a> {
    pub(super) results: &'a Results,
    pub(super) terminal: &'a Terminal,
    pub(super) client: u64,
    pub(super) site: usize,
    pub(super) order: Order,
    /// How long the service has asked the terminal to wait.
    pub(super) retry_after: OnceLock<Duration>,
}

impl Buyer<'_> {
    /// Returns whether there was an answer.
    pub(super) async fn check(&self, start: Duration) -> bool {
        let results = self.results;
        let sale = results.testbed.sale(self.order);
        let answer = self
            .terminal
            .check_order(&sale.order, results.testbed.time_limit)
            .await;
        let end = results.now();
        if let Some(history) = &results.history {
            history.add(self.client, self.site, start..end, |by| {
                sale.checked(by, &answer)
            });
        }
        self.count(&sale, |tally| match &answer {
            Ok(verdict) => tally.checked(verdict, sale.goods, results.latency(start, end)),
            Err(ReadError::Rejected(rejection)) => tally.rejected(rejection),
            Err(ReadError::Session(error)) => tally.failed(session_cause(error)),
            Err(ReadError::Unavailable(outage)) => tally.failed(unavailable(outage)),
            Err(ReadError::Malformed(_)) => tally.failed("MALFORMED_ANSWER"),
        });
        if let Err(ReadError::Unavailable(outage)) = &answer {
            self.note(outage);
        }
        answer.is_ok()
    }

    /// Returns the answer, if there was one.
    pub(super) async fn sell(&self, start: Duration) -> Option<(RequestId, RecordResponse)> {
        let results = self.results;
        let request_id = new_request_id(&results.testbed.env);
        let sale = results.testbed.sale(self.order);
        let limit = results.testbed.time_limit;
        let answer = self
            .terminal
            .record_order(request_id, &sale.order, limit)
            .await;
        let end = results.now();
        if let Some(history) = &results.history {
            history.add(self.client, self.site, start..end, |by| {
                sale.recorded(by, request_id, &answer)
            });
        }
        self.count(&sale, |tally| match &answer {
            Ok(answer) => {
                let latency = results.latency(start, end);
                tally.sold(answer, self.site, sale.goods, latency);
            }
            Err(WriteError::OutcomeUnknown { .. }) => tally.unknown += 1,
            Err(WriteError::Rejected(rejection)) => tally.rejected(rejection),
            Err(WriteError::Session(error)) => tally.failed(session_cause(error)),
            Err(WriteError::Unavailable(outage)) => tally.failed(unavailable(outage)),
        });
        match answer {
            Ok(answer) => Some((request_id, answer)),
            Err(WriteError::OutcomeUnknown { .. }) => {
                results.add_in_doubt(InDoubt {
                    client: self.client,
                    site: self.site,
                    request_id,
                    order: self.order,
                });
                None
            }
            Err(WriteError::Unavailable(outage)) => {
                self.note(&outage);
                None
            }
            Err(_) => None,
        }
    }

    fn count(&self, sale: &Sale, answer: impl FnOnce(&mut Tally)) {
        self.results.count(|tally| {
            tally.lowered += u64::from(sale.is_lowered);
            answer(tally);
        });
    }

    fn note(&self, outage: &Outage) {
        if let Some(wait) = outage.retry_after {
            self.retry_after.get_or_init(|| wait);
        }
    }

    /// Repeats an answered request: the answer must be the same.
    pub(super) async fn repeat(&self, request_id: RequestId, first: &RecordResponse) {
        let results = self.results;
        let sale = results.testbed.sale(self.order);
        let start = results.now();
        let limit = results.testbed.time_limit;
        let answer = self
            .terminal
            .record_order(request_id, &sale.order, limit)
            .await;
        if let Some(history) = &results.history {
            history.add(self.client, self.site, start..results.now(), |by| {
                sale.recorded(by, request_id, &answer)
            });
        }
        results.count(|tally| {
            tally.resent += 1;
            if let Ok(again) = &answer {
                let decision = |answer: &RecordResponse| {
                    let verdict = answer.verdict.as_ref()?;
                    Some((verdict.decision, verdict.remaining, verdict.decided_at))
                };
                let equal = again.repeated_answer && decision(again) == decision(first);
                tally.resent_unequal += u64::from(!equal);
            }
        });
    }
}

fn session_cause(error: &SessionError) -> &'static str {
    match error {
        SessionError::Rejected(_) => "LOGIN_REFUSED",
        SessionError::Unavailable(_) | SessionError::Malformed(_) => "LOGIN_NOT_ANSWERED",
    }
}

/// Without a reason, no gateway answered.
fn unavailable(outage: &Outage) -> &'static str {
    outage.reason.map_or("NO_GATEWAY", ErrorReason::name)
}
