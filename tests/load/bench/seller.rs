//! A steady stream of sales beside what a benchmark measures.
//!
//! Sales start at a fixed rate, whether or not earlier ones were answered, and are timed from when they were due.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorate_client::{SaleRequest, Terminal, new_request_id};
use serde::Serialize;

const SALE_TIME_MAX: Duration = Duration::from_secs(20);

#[derive(Debug, Serialize)]
pub(crate) struct Sales {
    pub(crate) count: usize,
    /// Denied, or without an answer.
    pub(crate) failed: usize,
    pub(crate) median_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) longest_ms: f64,
}

impl Sales {
    /// Of one call or more: how long each took, and whether it succeeded.
    pub(crate) fn of(mut answered: Vec<(Duration, bool)>) -> Self {
        answered.sort();
        let ms_at = |percent: usize| {
            let (time, _) = answered[(answered.len() - 1) * percent / 100];
            time.as_secs_f64() * 1e3
        };
        Self {
            count: answered.len(),
            failed: answered.iter().filter(|(_, granted)| !granted).count(),
            median_ms: ms_at(50),
            p99_ms: ms_at(99),
            longest_ms: ms_at(100),
        }
    }
}

pub(crate) struct Seller {
    terminal: Terminal,
    sale: fn(u64) -> SaleRequest,
    interval: Duration,
    started: u64,
}

impl Seller {
    /// `sale` makes the request with this number.
    pub(crate) fn new(terminal: Terminal, rate: u32, sale: fn(u64) -> SaleRequest) -> Self {
        Self {
            terminal,
            sale,
            interval: Duration::from_secs(1) / rate,
            started: 0,
        }
    }

    /// Sells until `work` is done, and waits for the last answers.
    pub(crate) async fn sell_during<T>(
        &mut self,
        work: impl Future<Output = T>,
    ) -> Result<(Sales, T)> {
        let (terminal, env, request) = (&self.terminal, self.terminal.env(), self.sale);
        let sell = async |number: u64, due: Duration| {
            let sale = request(number);
            let answer = terminal.record(new_request_id(env), &sale, SALE_TIME_MAX);
            let verdict = answer.await.ok().and_then(|it| it.verdict);
            (
                env.monotonic().saturating_sub(due),
                verdict.is_some_and(|it| it.is_granted()),
            )
        };
        let (mut open, mut answered) = (FuturesUnordered::new(), Vec::new());
        let (mut work, mut due) = (std::pin::pin!(work), env.monotonic());
        let done = loop {
            tokio::select! {
                biased;
                done = &mut work => break done,
                Some(sale) = open.next() => answered.push(sale),
                () = env.sleep(due.saturating_sub(env.monotonic())) => {
                    // A timer takes at least a millisecond, so several sales may be due.
                    while due <= env.monotonic() {
                        open.push(sell(self.started, due));
                        self.started += 1;
                        due += self.interval;
                    }
                }
            }
        };
        answered.extend(open.collect::<Vec<_>>().await);
        ensure!(!answered.is_empty(), "there was no time for a sale");
        Ok((Sales::of(answered), done))
    }
}
