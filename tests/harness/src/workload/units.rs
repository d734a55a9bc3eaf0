//! The clients of a program that takes one whole quantity. Each stays at its site, as format 1 of the history requires.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::BoxFuture;
use quorate_client::{Terminal, new_request_id};
use quorate_proto::ids::RequestId;
use quorate_workload::prng::Prng;
use tokio::sync::Mutex;

use super::Shared;
use crate::{
    cluster::Cluster,
    history::{Call, Reply},
};

/// Average calls for each citizen.
const CALLS_PER_CITIZEN: u64 = 20;
/// Answered requests that a client may repeat.
const ANSWERED_KEPT: usize = 20;

pub(super) fn clients(
    cluster: &Cluster,
    shared: &Arc<Shared>,
) -> anyhow::Result<Vec<Arc<Mutex<dyn super::Client>>>> {
    let (calls, mut prng) = (Arc::default(), Prng::new(shared.options.seed));
    let client = |number| {
        let client = Client {
            number,
            terminal: cluster.terminal(number as usize)?,
            shared: shared.clone(),
            calls: Arc::clone(&calls),
            random: prng.fork("calls"),
            sold: Vec::new(),
            answered: VecDeque::new(),
            open: Vec::new(),
        };
        Ok(Arc::new(Mutex::new(client)) as _)
    };
    (0..shared.options.clients).map(client).collect()
}

struct Client {
    number: u32,
    terminal: Terminal,
    shared: Arc<Shared>,
    /// The number of calls of all clients.
    calls: Arc<AtomicU64>,
    random: Prng,
    /// Granted sales that this client has not voided: only their own site may.
    sold: Vec<(u64, RequestId)>,
    /// The last answered requests, some of which are repeated.
    answered: VecDeque<(u64, Call)>,
    /// Requests without an answer. Only this client may repeat them: at another site, the same id would be another sale.
    open: Vec<(u64, Call)>,
}

impl super::Client for Client {
    fn call(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let (citizen, call) = self.next_call();
            let answer = self.send(citizen, call).await;
            self.note(citizen, call, answer);
        })
    }

    fn resolve(&mut self, deadline: Duration) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            for (citizen, call) in std::mem::take(&mut self.open) {
                while self.send(citizen, call).await.is_none() {
                    self.shared.before_retry(deadline, (citizen, call)).await?;
                }
            }
            Ok(())
        })
    }
}

impl Client {
    /// Makes a call. `None`: not answered; otherwise whether a sale was granted.
    async fn send(&self, citizen: u64, call: Call) -> Option<bool> {
        let reply = self
            .shared
            .recorder
            .call(self.number, &self.terminal, citizen, call)
            .await;
        let granted =
            matches!((call, &reply), (Call::Sell { .. }, Reply::Verdict(it)) if it.granted());
        self.shared.count(reply.position().is_some(), granted);
        reply.position().map(|_| granted)
    }

    fn next_call(&mut self) -> (u64, Call) {
        let (calls, options) = (
            self.calls.fetch_add(1, Ordering::Relaxed),
            self.shared.options,
        );
        let hot = calls / CALLS_PER_CITIZEN + self.random.below(options.hot_citizens());
        let holders = self.shared.holders(options.first_citizen + hot);
        let citizen = holders.start + hot % (holders.end - holders.start);
        // Powers of two, up to the ration.
        let exponent_max = self.shared.recorder.scheme().holders.units_max().ilog2();
        let quantity = 1 << self.random.between(0, exponent_max.into());
        let request = new_request_id(self.shared.env());
        match self.random.below(100) {
            0..12 => (citizen, Call::Check { quantity }),
            12..18 => (citizen, Call::List),
            18..22 if !self.sold.is_empty() => {
                let (citizen, sale) = self.sold.swap_remove(0);
                if self.random.one_in(4) {
                    (citizen, Call::Correct { request, sale })
                } else {
                    (citizen, Call::Void { request, sale })
                }
            }
            22..27 if !self.answered.is_empty() => {
                self.answered[self.random.index(self.answered.len())]
            }
            27..37 if !self.open.is_empty() => self.open.swap_remove(0),
            choice if choice >= 100 - u64::from(options.slips) => {
                let slip = Call::Slip {
                    request,
                    quantity,
                    sold_ms: made_at_ms(request),
                };
                (citizen, slip)
            }
            _ => (citizen, Call::Sell { request, quantity }),
        }
    }

    fn note(&mut self, citizen: u64, call: Call, answer: Option<bool>) {
        match (call, answer) {
            (Call::Check { .. } | Call::List, _) => {}
            (
                Call::Sell { .. } | Call::Void { .. } | Call::Correct { .. } | Call::Slip { .. },
                None,
            ) => self.open.push((citizen, call)),
            (call, Some(granted)) => {
                let again = self.answered.iter().any(|(_, answered)| *answered == call);
                if !again {
                    if self.answered.len() == ANSWERED_KEPT {
                        self.answered.pop_front();
                    }
                    self.answered.push_back((citizen, call));
                }
                if let Call::Sell { request, .. } = call
                    && granted
                    && !again
                {
                    self.sold.push((citizen, request));
                }
            }
        }
    }
}

/// The time of a slip, Unix milliseconds: a request id of version 7 begins with its time.
fn made_at_ms(request: RequestId) -> i64 {
    let [a, b, c, d, e, f, ..] = request.get();
    i64::from_be_bytes([0, 0, a, b, c, d, e, f])
}
