//! One test client of `mask`: chooses and makes calls, and remembers their answers. When it stops, it passes requests without an
//! answer to the load.

use std::sync::Arc;
use std::time::Duration;

use quorate_check::history::{Call, Decimal, Outcome, Reply};
use quorate_proto::ids::RequestId;
use quorate_workload::Request;

use super::{Load, LoadKind, request_of};
use crate::plan::CITIZENS;
use crate::point_of_sale::{masks, request_id};
use crate::prng::Prng;

/// Quantities are this many powers of two, so that a balance shows which sales it contains.
const QUANTITIES: u64 = 7;
/// Age of the oldest slips. The run starts in the middle of a week and of a day, so all slips are of the same window.
const SLIP_AGE_MS_MAX: u64 = 10 * 60 * 1000;
/// A client repeats requests among its last answered ones, this many.
const ANSWERS_RECENT: usize = 20;

pub(super) struct Client {
    number: u32,
    load: Arc<Load>,
    prng: Prng,
    /// Granted sales that it has not undone.
    sold: Vec<(u64, RequestId)>,
    answered: Vec<Request>,
    open: Vec<Request>,
    calls: u64,
}

impl Client {
    pub(super) fn new(number: u32, load: Arc<Load>) -> Self {
        let mut prng = Prng::new(load.plan.seed ^ u64::from(number).rotate_left(32));
        Self {
            number,
            load,
            prng: prng.fork("client"),
            sold: Vec::new(),
            answered: Vec::new(),
            open: Vec::new(),
            calls: 0,
        }
    }

    pub(super) async fn run(mut self) {
        while !self.load.state.lock().stopped {
            match self.next() {
                (kind, Some(request)) => self.call(kind, request).await,
                (kind, None) => self.other(kind).await,
            }
            let pause_max = self.load.plan.load.pause_max;
            let pause = self.prng.duration(Duration::ZERO, pause_max);
            self.load.env.sleep(pause).await;
        }
        let left = self.open.into_iter().map(|request| vec![request]);
        let mut state = self.load.state.lock();
        state.open.extend(left);
        state.running -= 1;
    }

    fn next(&mut self) -> (LoadKind, Option<Request>) {
        self.calls += 1;
        // A few citizens are hot for a while, so that no record grows without bound.
        let hot = self.calls / 40 * 2;
        let citizen = hot + self.prng.below(CITIZENS);
        let order = masks(1 << self.prng.below(QUANTITIES));
        let request = request_id(self.load.env.unix_ms(), self.prng.u64());
        let client = self.number;
        let about = |citizen, call| Some(request_of(client, citizen, call));
        match self.prng.below(100) {
            0..14 => (LoadKind::Check, about(citizen, Call::Check(order))),
            14..18 => (LoadKind::List, about(citizen, Call::List)),
            18..25 if !self.sold.is_empty() => {
                let (citizen, sale) = self.sold.swap_remove(0);
                (LoadKind::Void, about(citizen, Call::Void { request, sale }))
            }
            25..32 if !self.answered.is_empty() => {
                let recent = self.answered.len().saturating_sub(ANSWERS_RECENT);
                (
                    LoadKind::Repeat,
                    Some(self.prng.pick(&self.answered[recent..]).clone()),
                )
            }
            32..50 if !self.open.is_empty() => (LoadKind::Resolve, Some(self.open.swap_remove(0))),
            50..52 => (LoadKind::Stock, None),
            52 => match self.conflict() {
                None => (LoadKind::Check, about(citizen, Call::Check(masks(1)))),
                other => (LoadKind::Conflict, other),
            },
            53 => (LoadKind::Program, None),
            54..62 => {
                let age_ms = self
                    .prng
                    .one_in(4)
                    .then(|| self.prng.below(SLIP_AGE_MS_MAX));
                let sold_ms = self.load.env.unix_ms() - age_ms.unwrap_or(0).cast_signed();
                (
                    LoadKind::Slip,
                    about(
                        citizen,
                        Call::Slip {
                            request,
                            order,
                            sold_ms,
                        },
                    ),
                )
            }
            62..64 if !self.sold.is_empty() => {
                let (holder, sale) = *self.prng.pick(&self.sold);
                (
                    LoadKind::Correct,
                    Some(Request {
                        site: None,
                        holder,
                        call: Call::Void { request, sale },
                    }),
                )
            }
            _ => (
                LoadKind::Sell,
                about(citizen, Call::Sell { request, order }),
            ),
        }
    }

    /// A recently answered sale with another quantity.
    fn conflict(&mut self) -> Option<Request> {
        let recent = self.answered.iter().rev().take(ANSWERS_RECENT);
        let sales: Vec<_> = recent
            .filter(|request| matches!(request.call, Call::Sell { .. }))
            .collect();
        let mut other = (!sales.is_empty()).then(|| sales[self.prng.index(sales.len())].clone())?;
        if let Call::Sell { order, .. } = &mut other.call {
            *order = masks((order.lines[0].1.0 / Decimal::ONE.0) as u32 ^ 3);
        }
        Some(other)
    }

    async fn call(&mut self, kind: LoadKind, request: Request) {
        let choice = self.prng.u64();
        let is_done = if kind == LoadKind::Conflict {
            self.load.conflict(request, choice).await
        } else {
            let reply = self
                .load
                .recorder
                .call(std::slice::from_ref(&request), choice)
                .await;
            self.note(request, &reply);
            reply.answer().is_some()
        };
        if is_done {
            self.load.coverage.load(kind);
        }
    }

    fn note(&mut self, request: Request, reply: &Reply) {
        let Some(id) = request.call.request() else {
            return;
        };
        if !self.load.recorder.is_final(&request.call, reply) {
            self.open.push(request);
        } else if !self.answered.contains(&request) {
            self.sold.extend(
                (reply.outcome() == Some(Outcome::Granted)).then_some((request.holder, id)),
            );
            self.answered.push(request);
        }
    }

    /// Makes a call that does not concern a citizen.
    async fn other(&mut self, kind: LoadKind) {
        let choice = self.prng.u64();
        let cluster = &self.load.cluster;
        let done = match kind {
            LoadKind::Stock => {
                let site = Load::site_of(self.number);
                let units = u32::try_from(self.prng.between(1, 1000)).unwrap_or(1);
                cluster
                    .shelves()
                    .receive(cluster, site, units, choice)
                    .await
            }
            _ => cluster.change_program(choice).await,
        };
        if done {
            self.load.coverage.load(kind);
        }
    }
}
