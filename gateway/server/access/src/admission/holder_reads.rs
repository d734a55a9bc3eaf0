//! Reads of holders' balances, which get only what terminals leave.
//!
//! Invariants: such a read never waits, and never holds a permit of terminals; it is rejected long before a terminal's call is,
//! and its rejection delays nobody else.
//!
//! Each connected system has a budget, and so has the page for cards. Each gateway counts for itself.

use std::{collections::HashMap, sync::Arc, time::Duration};

use quorate_link::{ConcurrencyLimit, Started, shares::Network};
use tonic::Status;

use super::{Admission, State};
use crate::{errors, limits, metrics::Metrics};

/// Who reads.
#[derive(Clone, Copy, Debug)]
pub enum HolderReader<'a> {
    /// The connected system with this name.
    System(&'a str),
    /// A visitor of the page for cards.
    Page(Network),
}

/// The right of a read to be served.
pub struct ReadPermit {
    admission: Arc<Admission>,
    started: Started,
}

/// The reads of one gateway. Pure; all times are monotonic.
pub(super) struct HolderReads {
    /// Only counts them. Those that wait for a lost shard soon stop counting, so that they keep no other holder out.
    in_progress: ConcurrencyLimit,
    /// What one read takes from a budget.
    price: Duration,
    /// When each budget is full again.
    full_at: HashMap<Budget, Duration>,
    forgotten_at: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Budget {
    System(String),
    Page,
    /// Its part of the page's.
    Network(Network),
}

impl Admission {
    /// Admits a read until the permit is dropped, and counts it.
    pub fn admit_read(
        self: &Arc<Self>,
        reader: HolderReader<'_>,
        metrics: &Metrics,
    ) -> Result<ReadPermit, Status> {
        let (mut state, now) = (self.state(), self.env.monotonic());
        let has_room = state.has_room_for_read(now);
        let taken = has_room.then(|| state.reads.take(reader, now));
        drop(state);
        let (result, admitted) = match taken {
            Some(Ok(started)) => ("admitted", Ok(started)),
            Some(Err(wait)) => ("over_budget", Err(errors::too_many_reads(wait))),
            None => ("shed", Err(errors::too_many(&self.env))),
        };
        let name = match reader {
            HolderReader::System(name) => name,
            // No system has a space in its name.
            HolderReader::Page(_) => "card page",
        };
        metrics.count_holder_read(name, result);
        Ok(ReadPermit {
            started: admitted?,
            admission: self.clone(),
        })
    }
}

impl State {
    fn has_room_for_read(&mut self, now: Duration) -> bool {
        let limit = &mut self.policy.limit;
        let are_terminals_busy = limit.taken(now)
            >= limit.places() / limits::HOLDER_READS_SHED_PART
            || self.is_busy(now);
        !are_terminals_busy && self.reads.in_progress.taken(now) < limits::HOLDER_READS_AT_ONCE
    }
}

impl HolderReads {
    /// `per_second`: 1 or more.
    pub(super) fn new(per_second: u32) -> Self {
        Self {
            in_progress: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
            price: Duration::from_secs(1) / per_second.max(1),
            full_at: HashMap::new(),
            forgotten_at: Duration::ZERO,
        }
    }

    /// Takes a read from all of the reader's budgets, or from none. The error is the time until they allow one.
    fn take(&mut self, reader: HolderReader<'_>, now: Duration) -> Result<Started, Duration> {
        if now >= self.forgotten_at + limits::HOLDER_BUDGET {
            self.forgotten_at = now;
            self.full_at.retain(|_, full_at| *full_at > now);
        }
        let prices = match reader {
            HolderReader::System(name) => vec![(Budget::System(name.to_owned()), self.price)],
            HolderReader::Page(network) => vec![
                (Budget::Page, self.price),
                (
                    Budget::Network(network),
                    self.price * limits::CARD_PAGE_NETWORK_PART,
                ),
            ],
        };
        let last_full = prices
            .iter()
            .filter_map(|(it, _)| self.full_at.get(it))
            .max();
        if let Some(wait) = last_full.and_then(|it| it.checked_sub(now + limits::HOLDER_BUDGET)) {
            return Err(wait + self.price);
        }
        for (budget, price) in prices {
            let full_at = self.full_at.entry(budget).or_default();
            *full_at = now.max(*full_at) + price;
        }
        Ok(self.in_progress.start_anyway(now))
    }
}

impl Drop for ReadPermit {
    fn drop(&mut self) {
        let (mut state, now) = (self.admission.state(), self.admission.env.monotonic());
        state.reads.in_progress.abandon(self.started, now);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::iter::from_fn;

    use futures_util::{FutureExt as _, stream};
    use quorate_link::Env;
    use quorate_proto::{
        ids::SiteType,
        status::{ErrorReason, reason_of, retry_after_of},
    };

    use super::*;
    use crate::admission::{Caller, Kind, Permit, caller::Class, replay::VirtualClock};

    const APP: HolderReader<'_> = HolderReader::System("app");

    struct Gateway {
        admission: Arc<Admission>,
        clock: Arc<VirtualClock>,
        metrics: Metrics,
    }

    impl Gateway {
        fn new(reads_per_second: u32) -> Self {
            let clock = Arc::new(VirtualClock::default());
            let env = Env {
                clock: clock.clone(),
                ..Env::system()
            };
            Self {
                admission: Admission::with_limits(1, reads_per_second, env),
                clock,
                metrics: Metrics::new(),
            }
        }

        fn read(&self, reader: HolderReader<'_>) -> Result<ReadPermit, Status> {
            self.admission.admit_read(reader, &self.metrics)
        }

        /// Reads, one after the other, until one is rejected.
        fn reads(&self, reader: HolderReader<'_>) -> usize {
            from_fn(|| self.read(reader).ok()).count()
        }

        /// `None` unless it is admitted at once.
        fn sale(&self) -> Option<Permit> {
            let caller = Caller {
                class: Class::Sites(SiteType::PHARMACY),
                kind: Kind::Sale,
                ..Caller::login(None)
            };
            self.admission
                .admit(caller, Duration::MAX)
                .now_or_never()?
                .ok()
        }

        fn pass(&self, time: Duration) {
            let until = self.admission.env.monotonic() + time;
            self.clock.run_until(until, &mut stream::empty::<()>());
        }
    }

    #[test]
    fn reads_are_shed_before_any_sale() {
        let gateway = Gateway::new(1_000_000);
        let places = gateway.admission.counts().places as usize;
        let reads: Vec<_> = from_fn(|| gateway.read(APP).ok()).collect();
        assert_eq!(reads.len(), limits::HOLDER_READS_AT_ONCE as usize);
        // Their rejection does not even keep reports out, and sales still get every permit.
        gateway.admission.ensure_not_busy().unwrap();
        let mut sales: Vec<_> = (0..places).map(|_| gateway.sale().unwrap()).collect();
        drop(reads);

        sales.truncate(places / 2);
        let shed = gateway.read(APP).err().unwrap();
        assert_eq!(reason_of(&shed), Some(ErrorReason::Overloaded));
        sales.pop();
        assert!(gateway.read(APP).is_ok());
    }

    #[test]
    fn reads_stay_out_for_a_while_after_a_terminal_was_rejected() {
        let gateway = Gateway::new(1_000_000);
        let caller = Caller::login(None);
        gateway
            .admission
            .state()
            .reject(caller, Duration::ZERO, 0.0);
        assert!(gateway.read(APP).is_err());
        gateway.pass(limits::BUSY_TIME);
        assert!(gateway.read(APP).is_ok());
    }

    #[test]
    fn reads_that_wait_for_a_lost_shard_keep_no_others_out() {
        let gateway = Gateway::new(1_000_000);
        let _stalled: Vec<_> = from_fn(|| gateway.read(APP).ok()).collect();
        gateway.pass(Duration::from_secs(1));
        assert!(gateway.read(APP).is_ok());
    }

    #[test]
    fn each_reader_has_a_budget_of_its_own() {
        let gateway = Gateway::new(100);
        assert_eq!(gateway.reads(APP), 200);
        let refused = gateway.read(APP).err().unwrap();
        assert_eq!(reason_of(&refused), Some(ErrorReason::TooManyLookups));
        gateway.pass(retry_after_of(&refused).unwrap());
        assert_eq!(gateway.reads(APP), 1);
        assert_eq!(gateway.reads(HolderReader::System("portal")), 200);

        let visitor = |network| HolderReader::Page(Network::of([10, network, 0, 1].into()));
        let served = Vec::from_iter((0..11).map(|network| gateway.reads(visitor(network))));
        assert_eq!(served, [[20; 10].as_slice(), &[0]].concat());
    }
}
