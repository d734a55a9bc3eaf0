//! Calls that get only what terminals leave: reads of holders' balances, and the calls of portals.
//!
//! Invariants: such a call never waits, and never holds a permit of terminals; it is rejected long before a terminal's call is,
//! and its rejection delays nobody else.
//!
//! Each connected system has a budget, and so has the page for cards. Each gateway counts for itself.

use std::{collections::HashMap, sync::Arc, time::Duration};

use quorate_link::{ConcurrencyLimit, Started, shares::Network};
use tonic::Status;

use super::{Admission, State};
use crate::{errors, limits, metrics::Metrics};

/// Who makes such a call.
#[derive(Clone, Copy, Debug)]
pub enum LowPriorityCaller<'a> {
    /// The app for holders with this name.
    App(&'a str),
    /// A visitor of the page for cards.
    Page(Network),
    /// The portal with this name.
    Portal(&'a str),
}

/// The right of such a call to be served.
pub struct LowPriorityPermit {
    admission: Arc<Admission>,
    is_of_portal: bool,
    started: Started,
}

/// The reads of one gateway, or the calls of its portals. Pure; all times are monotonic.
pub(super) struct LowPriorityCalls {
    /// Only counts them. Those that wait for a lost shard soon stop counting, so that they keep no other holder out.
    in_progress: ConcurrencyLimit,
    at_once: u32,
    /// What one call takes from a budget.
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
    /// Admits a call until the permit is dropped, and counts it.
    pub fn admit_low_priority(
        self: &Arc<Self>,
        caller: LowPriorityCaller<'_>,
        metrics: &Metrics,
    ) -> Result<LowPriorityPermit, Status> {
        let is_of_portal = matches!(caller, LowPriorityCaller::Portal(_));
        let (mut state, now) = (self.state(), self.env.monotonic());
        let are_terminals_busy = state.are_terminals_busy(now);
        let calls = state.low_priority(is_of_portal);
        let has_room = !are_terminals_busy && calls.in_progress.taken(now) < calls.at_once;
        let taken = has_room.then(|| calls.take(caller, now));
        drop(state);
        let (result, admitted) = match taken {
            Some(Ok(started)) => ("admitted", Ok(started)),
            Some(Err(wait)) => ("over_budget", Err(errors::too_many_holders(wait))),
            None => ("shed", Err(errors::too_many(&self.env))),
        };
        match caller {
            LowPriorityCaller::App(name) => metrics.holder_reads.count(name, result),
            // No system has a space in its name.
            LowPriorityCaller::Page(_) => metrics.holder_reads.count("card page", result),
            LowPriorityCaller::Portal(name) => metrics.portal_calls.count(name, result),
        }
        Ok(LowPriorityPermit {
            started: admitted?,
            is_of_portal,
            admission: self.clone(),
        })
    }
}

impl State {
    fn are_terminals_busy(&mut self, now: Duration) -> bool {
        self.policy.permits.are_half_taken(now) || self.policy.pressure.is_busy(now)
    }

    const fn low_priority(&mut self, is_of_portal: bool) -> &mut LowPriorityCalls {
        if is_of_portal {
            &mut self.portal_calls
        } else {
            &mut self.reads
        }
    }
}

impl LowPriorityCalls {
    /// `per_second`: 1 or more.
    pub(super) fn new(per_second: u32, at_once: u32) -> Self {
        Self {
            in_progress: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
            at_once,
            price: Duration::from_secs(1) / per_second.max(1),
            full_at: HashMap::new(),
            forgotten_at: Duration::ZERO,
        }
    }

    /// Takes a call from all of the caller's budgets, or from none. The error is the time until they allow one.
    fn take(&mut self, caller: LowPriorityCaller<'_>, now: Duration) -> Result<Started, Duration> {
        if now >= self.forgotten_at + limits::HOLDER_BUDGET {
            self.forgotten_at = now;
            self.full_at.retain(|_, full_at| *full_at > now);
        }
        let prices = match caller {
            LowPriorityCaller::App(name) | LowPriorityCaller::Portal(name) => {
                vec![(Budget::System(name.to_owned()), self.price)]
            }
            LowPriorityCaller::Page(network) => vec![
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

impl Drop for LowPriorityPermit {
    fn drop(&mut self) {
        let (mut state, now) = (self.admission.state(), self.admission.env.monotonic());
        let calls = state.low_priority(self.is_of_portal);
        calls.in_progress.abandon(self.started, now);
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
    use crate::config::HoldersConfig;
    use crate::{
        admission::{Caller, Kind, Permit, replay::VirtualClock},
        overload::Class,
    };

    const APP: LowPriorityCaller<'_> = LowPriorityCaller::App("app");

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
            let config = HoldersConfig {
                reads_per_second,
                registrations_per_second: 2 * reads_per_second,
                page: None,
            };
            Self {
                admission: Admission::with_limits(1, &config, env),
                clock,
                metrics: Metrics::new(),
            }
        }

        fn read(&self, reader: LowPriorityCaller<'_>) -> Result<LowPriorityPermit, Status> {
            self.admission.admit_low_priority(reader, &self.metrics)
        }

        /// Reads, one after the other, until one is rejected.
        fn reads(&self, reader: LowPriorityCaller<'_>) -> usize {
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
            .policy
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
    fn a_portal_has_its_own_limits_and_gives_way_to_sales() {
        let portal = LowPriorityCaller::Portal("app");
        let gateway = Gateway::new(100);
        assert_eq!([gateway.reads(portal), gateway.reads(APP)], [400, 200]);

        let gateway = Gateway::new(500_000);
        let flood: Vec<_> = from_fn(|| gateway.read(portal).ok()).collect();
        assert_eq!(flood.len(), limits::PORTAL_CALLS_AT_ONCE as usize);
        assert!(gateway.read(APP).is_ok());
        let places = gateway.admission.counts().places as usize;
        let mut sales: Vec<_> = (0..places).map(|_| gateway.sale().unwrap()).collect();
        drop(flood);
        sales.truncate(places / 2);
        assert!(gateway.read(portal).is_err());
        sales.pop();
        assert!(gateway.read(portal).is_ok());
    }

    #[test]
    fn each_reader_has_a_budget_of_its_own() {
        let gateway = Gateway::new(100);
        assert_eq!(gateway.reads(APP), 200);
        let refused = gateway.read(APP).err().unwrap();
        assert_eq!(reason_of(&refused), Some(ErrorReason::TooManyLookups));
        gateway.pass(retry_after_of(&refused).unwrap());
        assert_eq!(gateway.reads(APP), 1);
        assert_eq!(gateway.reads(LowPriorityCaller::App("other")), 200);

        let visitor = |network| LowPriorityCaller::Page(Network::of([10, network, 0, 1].into()));
        let served = Vec::from_iter((0..11).map(|network| gateway.reads(visitor(network))));
        assert_eq!(served, [[20; 10].as_slice(), &[0]].concat());
    }
}
