//! Crowds of terminals, their customers, and what these see of a [`Cluster`].

use std::{
    cell::{Cell, RefCell},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use futures_util::{FutureExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use quorate_link::{Env, env::Random};
use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::{
    clock::VirtualClock,
    cluster::{CAPACITY, Cluster, GATEWAYS, Limit, Outage},
};
use crate::admission::caller::{Caller, Class, Kind, Origin, Source};

/// The pause of a terminal that ignores its retry-after delay.
const PLAIN_PAUSE: Duration = Duration::from_secs(1);
/// A customer then buys on paper.
const TIME_LIMIT: Duration = Duration::from_secs(5);
const TICK: Duration = Duration::from_millis(5);

/// One run.
pub(super) struct Stage {
    pub(super) seed: u64,
    pub(super) limit: Limit,
    pub(super) outage: Outage,
    /// The customers count who arrive in this time.
    pub(super) measured: Range<Duration>,
}

/// Terminals, and the customers who arrive at them.
pub(super) struct Crowd {
    site_type: SiteType,
    sites: usize,
    terminals: usize,
    /// A multiple of [`CAPACITY`].
    load: f64,
    /// Until this time, it has another load.
    pub(super) storm: Option<(Duration, f64)>,
    /// Those of each customer.
    pub(super) calls: &'static [Kind],
    /// For all of them together.
    pub(super) time_limit: Duration,
    /// One terminal in so many ignores its retry-after delays.
    pub(super) plain_one_in: usize,
}

/// What the customers of a crowd saw.
#[derive(Debug)]
pub(super) struct Seen {
    /// The share whose calls were all answered in time, 0 to 1.
    pub(super) checked: f64,
    /// The same as a multiple of [`CAPACITY`].
    pub(super) sales: f64,
    /// Of their visits.
    pub(super) p99: Duration,
}

struct Terminal {
    caller: Caller,
    gateway: usize,
    is_plain: bool,
    customers: Cell<u32>,
    /// Until then, it makes no call.
    waits_until: Cell<Duration>,
}

/// A linear congruential generator.
struct Seeded(Mutex<u64>);

impl Stage {
    /// Lets the crowds arrive from time 0 on, until the last measured customer has gone.
    pub(super) fn play<const N: usize>(&self, crowds: [Crowd; N]) -> [Seen; N] {
        let clock = Arc::new(VirtualClock::default());
        let env = &Env {
            clock: clock.clone(),
            random: Arc::new(Seeded(self.seed.into())),
            ..Env::system()
        };
        let cluster = &Cluster::new(self.limit, self.outage.clone(), env.clone());
        let terminals: [_; N] = std::array::from_fn(|number| crowds[number].terminals(number));
        let visits: [RefCell<Vec<_>>; N] = std::array::from_fn(|_| RefCell::default());
        let mut running = FuturesUnordered::from_iter([cluster.run().boxed_local()]);
        let mut due = [Duration::ZERO; N];
        while env.monotonic() <= self.measured.end + TIME_LIMIT {
            let now = env.monotonic();
            for (number, crowd) in crowds.iter().enumerate() {
                while due[number] <= now {
                    due[number] += crowd.next_interval(env);
                    let (terminals, visits) = (&terminals[number], &visits[number]);
                    running.push(Box::pin(async move {
                        let took = crowd.visit(terminals, cluster, env).await;
                        visits
                            .borrow_mut()
                            .extend(self.measured.contains(&now).then_some(took));
                    }));
                }
            }
            clock.run_until(now + TICK, &mut running);
        }
        drop(running);
        visits.map(|it| Seen::of(&it.into_inner(), self.measured.end - self.measured.start))
    }
}

impl Crowd {
    pub(super) fn new(site_type: SiteType, sites: usize, terminals: usize, load: f64) -> Self {
        Self {
            site_type,
            sites,
            terminals,
            load,
            storm: None,
            calls: &[Kind::Check, Kind::Sale],
            time_limit: TIME_LIMIT,
            plain_one_in: 10,
        }
    }

    /// `crowd`: its number.
    fn terminals(&self, crowd: usize) -> Vec<Terminal> {
        let caller = |number: usize| {
            if self.calls == [Kind::Login] {
                return Caller::login(Some(([127, 0, 0, 1], number as u16).into()));
            }
            let site = SiteCode::parse(&format!("site-{crowd}-{}", number % self.sites));
            Caller {
                class: Class::Sites(self.site_type),
                kind: self.calls[0],
                source: Source {
                    origin: Origin::Site(site.expect("a code")),
                    device: DeviceId::parse(&format!("till-{number}")).ok(),
                },
                ..Caller::login(None)
            }
        };
        let terminal = |number| Terminal {
            caller: caller(number),
            gateway: number % GATEWAYS,
            is_plain: (number / GATEWAYS + 1).is_multiple_of(self.plain_one_in),
            customers: Cell::default(),
            waits_until: Cell::default(),
        };
        (0..self.terminals).map(terminal).collect()
    }

    /// Customers arrive independently of one another.
    fn next_interval(&self, env: &Env) -> Duration {
        let storm = self.storm.filter(|(until, _)| env.monotonic() < *until);
        let per_second = storm.map_or(self.load, |(_, load)| load) * CAPACITY;
        let fraction = env.random_u64().max(1) as f64 / u64::MAX as f64;
        Duration::from_secs_f64(fraction.ln().abs() / per_second)
    }

    /// Serves a customer at the least busy of a few terminals. `None`: they were not checked in time.
    async fn visit(
        &self,
        terminals: &[Terminal],
        cluster: &Cluster,
        env: &Env,
    ) -> Option<Duration> {
        let nearby = (0..4).map(|_| &terminals[env.random_u64() as usize % terminals.len()]);
        let (terminal, arrived) = (nearby.min_by_key(|it| it.customers.get())?, env.monotonic());
        terminal.customers.update(|it| it + 1);
        let calls = terminal.call(self.calls, arrived + self.time_limit, cluster, env);
        let is_checked = env.timeout(self.time_limit, calls).await.unwrap_or(false);
        terminal.customers.update(|it| it - 1);
        is_checked.then(|| env.monotonic() - arrived)
    }
}

impl Terminal {
    /// Returns whether all calls were answered.
    async fn call(
        &self,
        mut kinds: &[Kind],
        deadline: Duration,
        cluster: &Cluster,
        env: &Env,
    ) -> bool {
        let (holder, mut follows_check) = (env.random_u64() as usize, false);
        while let [kind, later @ ..] = kinds {
            let at = self.waits_until.get().max(env.monotonic());
            if at >= deadline {
                return false;
            }
            if at > env.monotonic() {
                env.sleep(at - env.monotonic()).await;
                // As in our clients, the longest delay that any call has got holds for all.
                continue;
            }
            let caller = Caller {
                kind: *kind,
                ..self.caller
            };
            let answer = cluster
                .call(self.gateway, caller, follows_check, holder, deadline - at)
                .await;
            follows_check = answer.is_ok() && *kind == Kind::Check;
            if let (Ok(Some(delay)) | Err(delay), false) = (answer, self.is_plain) {
                self.waits_until
                    .update(|it| it.max(env.monotonic() + delay));
            }
            if answer.is_ok() {
                kinds = later;
            } else if self.is_plain {
                env.sleep(PLAIN_PAUSE).await;
            }
        }
        true
    }
}

impl Seen {
    fn of(visits: &[Option<Duration>], time: Duration) -> Self {
        let mut times = Vec::from_iter(visits.iter().flatten().copied());
        times.sort_unstable();
        Self {
            checked: times.len() as f64 / visits.len() as f64,
            sales: times.len() as f64 / time.as_secs_f64() / CAPACITY,
            p99: times
                .get(times.len() * 99 / 100)
                .copied()
                .unwrap_or_default(),
        }
    }
}

impl Random for Seeded {
    fn fill(&self, buffer: &mut [u8]) {
        let mut state = self.0.lock();
        for byte in buffer {
            *state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            *byte = (*state >> 56) as u8;
        }
    }
}
