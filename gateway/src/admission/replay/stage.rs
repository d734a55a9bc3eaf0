//! Terminals, the real [`Admission`], and a model of a cluster on one core. Its costs are those that `make storm` shows.

use std::{
    cell::{Cell, RefCell},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use futures_util::{FutureExt as _, stream::FuturesUnordered};
use quorate_link::Env;
use quorate_proto::{
    ids::{DeviceId, SiteCode, SiteType},
    status::retry_after_of,
};
use tokio::sync::oneshot;

use super::clock::VirtualClock;
use crate::admission::{
    Admission,
    caller::{Caller, Class, Kind, Origin, Source},
};

/// Sales a second that the model serves quickly. At its peak, it serves a third more.
pub(super) const CAPACITY: f64 = 3000.0;

const SHARDS: usize = 8;
const ENTRY_TIME: Duration = Duration::from_micros(1200);
const CALL_TIME: Duration = Duration::from_micros(200);
const REJECTION_TIME: Duration = Duration::from_micros(15);

/// The cluster stalls for a moment after so many entries, as it does for a flush.
const ENTRIES_PER_STALL: usize = 200;
const STALL: Duration = Duration::from_millis(80);

/// A customer then buys on paper.
const PATIENCE: Duration = Duration::from_secs(3);

/// As in the client library.
const LONG_WAIT_MIN: Duration = Duration::from_millis(2500);

const ATTEMPTS_AT_ONCE: usize = 4;
const TICK: Duration = Duration::from_millis(1);

/// Terminals, and the customers who arrive at them.
pub(super) struct Crowd {
    site_type: SiteType,
    sites: usize,
    terminals: usize,
    kind: Kind,
    /// A multiple of [`CAPACITY`].
    load: f64,
    /// Until this time, it has another load.
    pub(super) storm: Option<(Duration, f64)>,
    pub(super) manner: Manner,
}

/// What a terminal does after a rejection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Manner {
    Waits,
    RetriesAtOnce,
}

/// What the customers of a crowd saw who arrived in the measured time.
#[derive(Debug)]
pub(super) struct Seen {
    /// Their share, 0 to 1.
    pub(super) served: f64,
    /// Answers in that time.
    pub(super) per_second: f64,
    /// From the customer's arrival.
    pub(super) sale_p99: Duration,
    /// Of single calls.
    pub(super) call_p99: Duration,
    pub(super) rejection_p99: Duration,
}

#[derive(Default)]
struct Tally {
    customers: u32,
    answers: u32,
    sales: Vec<Duration>,
    calls: Vec<Duration>,
    rejections: Vec<Duration>,
}

struct Terminal {
    caller: Caller,
    manner: Manner,
    /// Until then, it makes no call.
    waits_until: Cell<Duration>,
}

struct Stage {
    env: Env,
    admission: Arc<Admission>,
    measured: Range<Duration>,
    /// The calls that wait for each shard. Dropping a sender answers its call.
    shards: [RefCell<Vec<oneshot::Sender<()>>>; SHARDS],
    /// Since the last entry.
    rejections: Cell<u32>,
    random: Cell<u64>,
}

impl Crowd {
    pub(super) fn new(site_type: SiteType, sites: usize, terminals: usize, load: f64) -> Self {
        Self {
            site_type,
            sites,
            terminals,
            kind: Kind::Sale,
            load,
            storm: None,
            manner: Manner::Waits,
        }
    }

    pub(super) fn of(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    /// `crowd`: its number.
    fn terminals(&self, crowd: usize) -> Vec<Terminal> {
        let caller = |number: usize| {
            if self.kind == Kind::Login {
                return Caller::login(Some(([127, 0, 0, 1], number as u16).into()));
            }
            let site = SiteCode::parse(&format!("site-{crowd}-{}", number % self.sites));
            let source = Source {
                origin: Origin::Site(site.expect("a code")),
                device: DeviceId::parse(&format!("till-{number}")).ok(),
            };
            Caller {
                class: Class::Sites(self.site_type),
                kind: self.kind,
                source,
            }
        };
        let terminal = |number| Terminal {
            caller: caller(number),
            manner: self.manner,
            waits_until: Cell::default(),
        };
        (0..self.terminals).map(terminal).collect()
    }

    fn customers_per_tick(&self, now: Duration) -> f64 {
        let storm = self.storm.filter(|(until, _)| now < *until);
        storm.map_or(self.load, |(_, load)| load) * CAPACITY * TICK.as_secs_f64()
    }
}

/// Lets the crowds arrive from time 0 on, until the last measured customer has gone.
pub(super) fn play<const N: usize>(crowds: [Crowd; N], measured: Range<Duration>) -> [Seen; N] {
    let clock = Arc::new(VirtualClock::default());
    let env = Env {
        clock: clock.clone(),
        ..Env::system()
    };
    let stage = Stage {
        admission: Admission::new(env.clone()),
        env,
        measured: measured.clone(),
        shards: Default::default(),
        rejections: Cell::new(0),
        random: Cell::new(1),
    };
    let terminals: [_; N] = std::array::from_fn(|number| crowds[number].terminals(number));
    let tallies: [RefCell<Tally>; N] = std::array::from_fn(|_| RefCell::default());
    let mut running = FuturesUnordered::from_iter([stage.decide().boxed_local()]);
    let (mut now, mut due) = (Duration::ZERO, [0.0; N]);
    while now < measured.end + PATIENCE {
        for (number, crowd) in crowds.iter().enumerate() {
            due[number] += crowd.customers_per_tick(now);
            while due[number] >= 1.0 {
                due[number] -= 1.0;
                let terminal = &terminals[number][stage.random_below(crowd.terminals)];
                running.push(stage.visit(terminal, &tallies[number]).boxed_local());
            }
        }
        now += TICK;
        clock.run_until(now, &mut running);
    }
    drop(running);
    tallies.map(|tally| tally.into_inner().seen(measured.end - measured.start))
}

impl Stage {
    /// The shards take turns, and each decides all its calls in one entry.
    async fn decide(&self) {
        for (entry, shard) in (1..).zip(self.shards.iter().cycle()) {
            let calls = shard.take();
            let stall = if entry % ENTRIES_PER_STALL == 0 {
                STALL
            } else {
                Duration::ZERO
            };
            let work = CALL_TIME * calls.len() as u32 + REJECTION_TIME * self.rejections.take();
            self.env.sleep(ENTRY_TIME + work + stall).await;
        }
    }

    async fn visit(&self, terminal: &Terminal, tally: &RefCell<Tally>) {
        let arrived = self.env.monotonic();
        let unmeasured = RefCell::default();
        let own = if self.measured.contains(&arrived) {
            tally
        } else {
            &unmeasured
        };
        own.borrow_mut().customers += 1;
        for _ in 0..ATTEMPTS_AT_ONCE {
            if !self.await_turn(terminal, arrived + PATIENCE).await {
                return;
            }
            let sent = self.env.monotonic();
            let answer = self.call(terminal.caller).await;
            let now = self.env.monotonic();
            let Err(wait) = answer else {
                tally.borrow_mut().answers += u32::from(self.measured.contains(&now));
                own.borrow_mut().calls.push(now - sent);
                return own.borrow_mut().sales.push(now - arrived);
            };
            own.borrow_mut().rejections.push(now - sent);
            if terminal.manner == Manner::Waits {
                terminal.waits_until.update(|until| until.max(now + wait));
                if wait >= LONG_WAIT_MIN && terminal.caller.kind != Kind::Login {
                    self.admission
                        .wait_for_capacity(terminal.caller, now + wait)
                        .await;
                    return terminal.waits_until.set(self.env.monotonic());
                }
            }
        }
    }

    /// Returns whether the terminal may call before the deadline.
    async fn await_turn(&self, terminal: &Terminal, deadline: Duration) -> bool {
        while terminal.waits_until.get() <= deadline {
            let wait = terminal
                .waits_until
                .get()
                .saturating_sub(self.env.monotonic());
            if wait.is_zero() {
                return true;
            }
            self.env.sleep(wait).await;
        }
        false
    }

    /// A rejection has its retry-after delay.
    async fn call(&self, caller: Caller) -> Result<(), Duration> {
        let admitted = self.admission.admit(caller, PATIENCE).await;
        let permit = admitted.map_err(|status| {
            // A slip is rejected within the gateway, which takes no time.
            self.rejections
                .update(|count| count + u32::from(caller.kind != Kind::Slip));
            retry_after_of(&status).expect("a rejection has a delay")
        })?;
        let (call, answered) = oneshot::channel();
        self.shards[self.random_below(SHARDS)]
            .borrow_mut()
            .push(call);
        let _dropped = answered.await;
        permit.answered();
        Ok(())
    }

    /// A linear congruential generator, so that every run is the same.
    fn random_below(&self, end: usize) -> usize {
        self.random
            .update(|it| it.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
        (self.random.get() >> 33) as usize % end
    }
}

impl Tally {
    fn seen(self, time: Duration) -> Seen {
        let p99 = |mut times: Vec<Duration>| {
            times.sort_unstable();
            times
                .get(times.len() * 99 / 100)
                .copied()
                .unwrap_or_default()
        };
        Seen {
            served: self.sales.len() as f64 / f64::from(self.customers),
            per_second: f64::from(self.answers) / time.as_secs_f64(),
            sale_p99: p99(self.sales),
            call_p99: p99(self.calls),
            rejection_p99: p99(self.rejections),
        }
    }
}
