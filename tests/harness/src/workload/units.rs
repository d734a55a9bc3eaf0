//! The mix of one client under a program that takes one whole quantity.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_proto::ids::RequestId;
use quorate_workload::{Request, prng::Prng};

use super::Shared;
use crate::history::{Call, Decimal, Order, Reply};

/// Average calls for each citizen.
const CALLS_PER_CITIZEN: u64 = 20;
/// Answered requests that a client may repeat.
const ANSWERED_KEPT: usize = 20;

pub(super) struct Units {
    site: u64,
    /// The number of calls of all clients.
    calls: Arc<AtomicU64>,
    random: Prng,
    /// Granted sales that this client has not voided, with their holders.
    sold: Vec<(u64, RequestId)>,
    /// The last answered requests, some of which are repeated.
    answered: VecDeque<Request>,
    /// Requests without an answer.
    pub(super) open: Vec<Request>,
}

impl Units {
    pub(super) const fn new(site: u64, calls: Arc<AtomicU64>, random: Prng) -> Self {
        Self {
            site,
            calls,
            random,
            sold: Vec::new(),
            answered: VecDeque::new(),
            open: Vec::new(),
        }
    }

    /// `request`: the id for a new request.
    pub(super) fn next(&mut self, shared: &Shared, request: RequestId) -> Request {
        let (options, everybody) = (shared.options, &shared.recorder.scheme().holders);
        let hot = self.calls.fetch_add(1, Ordering::Relaxed) / CALLS_PER_CITIZEN
            + self.random.below(options.hot_citizens());
        let holders = shared.holders(options.first_citizen + hot);
        let holder = holders.start + hot % (holders.end - holders.start);
        // Powers of two, up to the ration.
        let units = 1 << self.random.between(0, everybody.units_max().ilog2().into());
        let order = Order::of(everybody.program().first_product(), Decimal::whole(units));
        let call = match self.random.below(100) {
            0..12 => Call::Check(order),
            12..18 => Call::List,
            18..22 if !self.sold.is_empty() => {
                let (holder, sale) = self.sold.swap_remove(0);
                let site = (!self.random.one_in(4)).then_some(self.site);
                return Request {
                    site,
                    holder,
                    call: Call::Void { request, sale },
                };
            }
            22..27 if !self.answered.is_empty() => {
                return self.answered[self.random.index(self.answered.len())].clone();
            }
            27..37 if !self.open.is_empty() => return self.open.swap_remove(0),
            choice if choice >= 100 - u64::from(options.slips) => Call::Slip {
                request,
                order,
                sold_ms: made_at_ms(request),
            },
            _ => Call::Sell { request, order },
        };
        Request {
            site: Some(self.site),
            holder,
            call,
        }
    }

    pub(super) fn note(&mut self, request: &Request, reply: &Reply) {
        match (request.call.request(), reply.answer()) {
            (Some(_), None) => self.open.push(request.clone()),
            (Some(id), Some(answer)) if !self.answered.contains(request) => {
                if self.answered.len() == ANSWERED_KEPT {
                    self.answered.pop_front();
                }
                self.answered.push_back(request.clone());
                self.sold
                    .extend(answer.granted().then_some((request.holder, id)));
            }
            _ => {}
        }
    }
}

/// The time of a slip, Unix milliseconds: a request id of version 7 begins with its time.
fn made_at_ms(request: RequestId) -> i64 {
    let [a, b, c, d, e, f, ..] = request.get();
    i64::from_be_bytes([0, 0, a, b, c, d, e, f])
}
