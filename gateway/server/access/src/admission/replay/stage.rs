//! Crowds of terminals, their customers, and what these see of a [`Cluster`].

use std::{cell::RefCell, ops::Range, sync::Arc, time::Duration};

use futures_util::{FutureExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use quorate_link::{Env, env::Random};
use quorate_proto::ids::{DeviceId, SiteCode, SiteType};

use super::{
    clock::VirtualClock,
    cluster::{CAPACITY, Cluster, Fault, GATEWAYS, Limit},
    terminal::{PLAIN_PAUSE, Software, Terminal},
};
use crate::overload::{Caller, Class, Kind, Origin, Source};

/// A customer then buys on paper.
const TIME_LIMIT: Duration = Duration::from_secs(5);
const TICK: Duration = Duration::from_millis(5);
/// A customer goes to the least busy of so many terminals.
const NEARBY: usize = 16;

/// One run.
pub(super) struct Stage {
    pub(super) seed: u64,
    pub(super) limit: Limit,
    pub(super) fault: Option<Fault>,
    /// The customers count who arrive in this time.
    pub(super) measured: Range<Duration>,
}

/// Terminals, and the customers who arrive at them.
#[derive(Clone)]
pub(super) struct Crowd {
    site_type: SiteType,
    sites: usize,
    terminals: usize,
    /// A multiple of [`CAPACITY`].
    load: f64,
    /// During this time, it has another load.
    pub(super) storm: Option<(Range<Duration>, f64)>,
    /// Those of each customer.
    pub(super) calls: &'static [Kind],
    /// For all of them together.
    pub(super) time_limit: Duration,
    /// The terminals have these in turn.
    pub(super) software: &'static [Software],
    /// The customers that one terminal can serve at once.
    pub(super) counters: u32,
    pub(super) start: Start,
    /// Whether an unchecked customer leaves a slip.
    pub(super) writes_slips: bool,
}

/// How the terminals of a crowd begin.
#[derive(Clone)]
pub(super) enum Start {
    Connected,
    /// They connect and log in at even intervals of this time, each for its first customer.
    Opening(Range<Duration>),
    /// An outage has just ended, and each has so many slips.
    AfterOutage(usize),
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
    /// The connections that each terminal has had in the whole run.
    pub(super) connections: f64,
    /// The longest time from the opening of a terminal until its first sale.
    pub(super) first_sale: Duration,
    /// The slips that are not recorded at the end.
    pub(super) slips_left: usize,
}

/// A crowd during a run.
struct Playing<'a> {
    crowd: &'a Crowd,
    terminals: Vec<Terminal>,
    /// The time of each measured visit. `None`: its customer was not checked.
    visits: RefCell<Vec<Option<Duration>>>,
    first_sales: RefCell<Vec<Duration>>,
    cluster: &'a Cluster,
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
        let cluster = &Cluster::new(self.limit, self.fault.clone(), env.clone());
        let crowds: [_; N] = std::array::from_fn(|it| Playing::new(&crowds[it], it, cluster));
        let mut running = FuturesUnordered::from_iter([cluster.run().boxed_local()]);
        for crowd in &crowds {
            running.extend((0..crowd.terminals.len()).map(|it| crowd.begin(it).boxed_local()));
        }
        let mut due = [Duration::ZERO; N];
        while env.monotonic() <= self.measured.end + TIME_LIMIT {
            let now = env.monotonic();
            for (crowd, due) in crowds.iter().zip(&mut due) {
                while *due <= now {
                    *due += crowd.crowd.next_interval(env);
                    running.push(crowd.visit(self.measured.contains(&now)).boxed_local());
                }
            }
            clock.run_until(now + TICK, &mut running);
        }
        drop(running);
        crowds.map(|it| it.seen(self.measured.end - self.measured.start))
    }
}

impl Crowd {
    /// Connected terminals with any number of counters: eight in ten have our library, one is a till, and one ignores its delays.
    pub(super) fn new(site_type: SiteType, sites: usize, terminals: usize, load: f64) -> Self {
        use Software::{Library, Plain, Till};
        Self {
            site_type,
            sites,
            terminals,
            load,
            storm: None,
            calls: &[Kind::Check, Kind::Sale],
            time_limit: TIME_LIMIT,
            software: &[
                Library, Library, Library, Library, Till, Library, Library, Library, Library, Plain,
            ],
            counters: u32::MAX,
            start: Start::Connected,
            writes_slips: false,
        }
    }

    /// Customers arrive independently of one another.
    fn next_interval(&self, env: &Env) -> Duration {
        let storm = self
            .storm
            .as_ref()
            .filter(|it| it.0.contains(&env.monotonic()));
        let per_second = storm.map_or(self.load, |it| it.1) * CAPACITY;
        let fraction = env.random_u64().max(1) as f64 / u64::MAX as f64;
        Duration::from_secs_f64(fraction.ln().abs() / per_second)
    }
}

impl<'a> Playing<'a> {
    /// `number`: that of the crowd.
    fn new(crowd: &'a Crowd, number: usize, cluster: &'a Cluster) -> Self {
        let terminal = |index: usize| {
            let site = SiteCode::parse(&format!("site-{number}-{}", index % crowd.sites));
            let caller = Caller {
                class: Class::Sites(crowd.site_type),
                kind: Kind::Check,
                unread: Duration::ZERO,
                source: Source {
                    origin: Origin::Site(site.expect("a code")),
                    device: DeviceId::parse(&format!("till-{index}")).ok(),
                },
            };
            let software = crowd.software[index / GATEWAYS % crowd.software.len()];
            Terminal::new(caller, software, index % GATEWAYS)
        };
        Self {
            crowd,
            terminals: (0..crowd.terminals).map(terminal).collect(),
            visits: RefCell::default(),
            first_sales: RefCell::default(),
            cluster,
        }
    }

    async fn begin(&self, index: usize) {
        let (terminal, cluster) = (&self.terminals[index], self.cluster);
        match &self.crowd.start {
            Start::Connected => {
                let has_class = self.crowd.calls != [Kind::Login];
                let lane = if has_class {
                    terminal.caller
                } else {
                    Caller::login(None)
                }
                .lane();
                let is_deferrable = terminal.software == Software::Library;
                let connection =
                    cluster.gateways[terminal.gateway].connect(is_deferrable, Some(lane));
                terminal.connection.replace(Some(connection));
                terminal.connections_made.set(1);
            }
            Start::Opening(during) => {
                let part = index as f64 / self.terminals.len() as f64;
                self.open(
                    terminal,
                    during.start + (during.end - during.start).mul_f64(part),
                )
                .await;
            }
            Start::AfterOutage(slips) => {
                terminal.slips.set(*slips);
                // It was between two attempts.
                cluster
                    .env
                    .sleep(cluster.env.random_up_to(6 * TIME_LIMIT))
                    .await;
                terminal.hand_in(cluster).await;
            }
        }
    }

    /// Logs in and serves the first customer, however long that takes.
    async fn open(&self, terminal: &Terminal, at: Duration) {
        let (cluster, env) = (self.cluster, &self.cluster.env);
        terminal.has_session.set(false);
        env.sleep(at).await;
        while !terminal.call(&[Kind::Login; 2], TIME_LIMIT, cluster).await {
            env.sleep(PLAIN_PAUSE).await;
        }
        let admission = &cluster.gateways[terminal.gateway].admission;
        admission
            .state()
            .policy
            .terminals
            .note_login(terminal.caller);
        while !terminal.call(self.crowd.calls, TIME_LIMIT, cluster).await {
            env.sleep(PLAIN_PAUSE).await;
        }
        terminal.has_session.set(true);
        self.first_sales.borrow_mut().push(env.monotonic() - at);
    }

    async fn visit(&self, is_measured: bool) {
        let (crowd, env) = (self.crowd, &self.cluster.env);
        let (first, count) = (env.random_u64() as u32 as usize, self.terminals.len());
        let nearby = (first..first + NEARBY).map(|it| &self.terminals[it % count]);
        // No customer comes to a site that has not opened.
        let open = nearby.take_while(|it| it.has_session.get());
        let Some(terminal) = open.min_by_key(|it| it.customers.get()) else {
            return;
        };
        let (arrived, is_free) = (env.monotonic(), terminal.customers.get() < crowd.counters);
        terminal.customers.update(|it| it + 1);
        let is_checked = is_free
            && terminal
                .call(crowd.calls, crowd.time_limit, self.cluster)
                .await;
        terminal.customers.update(|it| it - 1);
        let took = is_checked.then(|| env.monotonic() - arrived);
        self.visits.borrow_mut().extend(is_measured.then_some(took));
        if !is_checked
            && crowd.writes_slips
            && terminal.slips.replace(terminal.slips.get() + 1) == 0
        {
            terminal.hand_in(self.cluster).await;
        }
    }

    fn seen(self, time: Duration) -> Seen {
        let (visits, first_sales) = (self.visits.into_inner(), self.first_sales.into_inner());
        let mut times = Vec::from_iter(visits.iter().flatten().copied());
        times.sort_unstable();
        let terminals = || self.terminals.iter();
        let connections: u32 = terminals().map(|it| it.connections_made.get()).sum();
        let never_sold = terminals()
            .filter(|it| !it.has_session.get())
            .map(|_| Duration::MAX);
        Seen {
            checked: times.len() as f64 / visits.len() as f64,
            sales: times.len() as f64 / time.as_secs_f64() / CAPACITY,
            p99: times
                .get(times.len() * 99 / 100)
                .copied()
                .unwrap_or_default(),
            connections: f64::from(connections) / self.terminals.len() as f64,
            first_sale: never_sold.chain(first_sales).max().unwrap_or_default(),
            slips_left: terminals().map(|it| it.slips.get()).sum(),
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
