//! Gateways with the real [`Admission`], in front of a model of their processors and of the shards.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use futures_util::future::{join, join_all};
use quorate_link::Env;
use quorate_proto::status::retry_after_of;
use tokio::sync::oneshot;

use crate::admission::{Admission, Caller, caller::Class};

/// Customers a second that each [`Limit`] allows if calls may take a second. A customer needs a check and a sale.
pub(super) const CAPACITY: f64 = 200.0;

pub(super) const GATEWAYS: usize = 2;
const SHARDS: usize = 3;

/// The processor time that a gateway spends on new calls before it returns to those in progress.
const READING_TIME: Duration = Duration::from_millis(20);
const READING_PERCENT: u32 = 70;
const NEWEST_FIRST_FROM: Duration = Duration::from_millis(2800);
const IDLE_PAUSE: Duration = Duration::from_millis(5);

/// Dropping a sender lets its call go on.
type Calls = VecDeque<oneshot::Sender<()>>;

/// What limits a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    Nodes,
    Disks,
    Gateways,
    /// Nodes and gateways share one processor.
    Together,
}

/// The first `shards` answer nothing `during` this time.
#[derive(Clone, Default)]
pub(super) struct Outage {
    pub(super) shards: usize,
    pub(super) during: Range<Duration>,
}

pub(super) struct Cluster {
    limit: Limit,
    costs: Costs,
    outage: Outage,
    gateways: [Arc<Admission>; GATEWAYS],
    unread: [RefCell<BTreeMap<Class, Unread>>; GATEWAYS],
    shards: [RefCell<Calls>; SHARDS],
    /// When the processors of the gateways, and then those of the shards, have done their work.
    free_at: [Cell<Duration>; GATEWAYS + SHARDS],
    env: Env,
}

/// The calls of one class that a gateway has not read. Each is sent the wait of the oldest.
#[derive(Default)]
struct Unread {
    after_checks: VecDeque<oneshot::Sender<Duration>>,
    /// With their times of arrival.
    others: VecDeque<(oneshot::Sender<Duration>, Duration)>,
}

struct Costs {
    /// Of a served call. Reading it costs [`READING_PERCENT`] of that, and so does a rejection.
    gateway: Duration,
    command: Duration,
    entry: Duration,
    /// Takes no processor time.
    sync: Duration,
}

impl Limit {
    pub(super) const ALL: [Self; 4] = [Self::Nodes, Self::Disks, Self::Gateways, Self::Together];

    fn costs(self) -> Costs {
        let micros = match self {
            Self::Nodes => [300, 7200, 20_000, 1000],
            Self::Disks => [300, 7200, 2000, 20_000],
            Self::Gateways => [5000, 200, 2000, 1000],
            Self::Together => [1200, 1250, 3000, 1000],
        };
        let [gateway, command, entry, sync] = micros.map(Duration::from_micros);
        Costs {
            gateway,
            command,
            entry,
            sync,
        }
    }
}

impl Cluster {
    pub(super) fn new(limit: Limit, outage: Outage, env: Env) -> Self {
        Self {
            limit,
            costs: limit.costs(),
            outage,
            gateways: std::array::from_fn(|_| Admission::new(env.clone())),
            unread: Default::default(),
            shards: Default::default(),
            free_at: Default::default(),
            env,
        }
    }

    /// Lets each shard decide all its waiting calls in one entry, again and again.
    pub(super) async fn run(&self) {
        let decide = async |shard: usize| {
            loop {
                let Outage { shards, during } = &self.outage;
                if shard < *shards && during.contains(&self.env.monotonic()) {
                    self.env.sleep(during.end - self.env.monotonic()).await;
                }
                let mut calls = self.shards[shard].take();
                calls.retain(|call| !call.is_closed());
                let time = self.costs.entry + self.costs.command * calls.len() as u32;
                self.work(GATEWAYS + shard, time).await;
                self.env.sleep(self.costs.sync).await;
            }
        };
        let gateways = join_all((0..GATEWAYS).map(|it| self.read(it)));
        join(gateways, join_all((0..SHARDS).map(decide))).await;
    }

    /// An answer may have a pause, and a rejection has its retry-after delay.
    pub(super) async fn call(
        &self,
        gateway: usize,
        caller: Caller,
        follows_check: bool,
        holder: usize,
        time: Duration,
    ) -> Result<Option<Duration>, Duration> {
        let step = self.costs.gateway * (100 - READING_PERCENT) / 200;
        let ((call, read), sent_at) = (oneshot::channel(), self.env.monotonic());
        self.unread[gateway]
            .borrow_mut()
            .entry(caller.class)
            .or_default()
            .push(call, follows_check, sent_at);
        let unread = read.await.expect("every call is read");
        let gateway_lacks_time = matches!(self.limit, Limit::Gateways | Limit::Together);
        let (caller, time) = (
            Caller {
                unread,
                gateway_lacks_time,
                ..caller
            },
            time.saturating_sub(self.env.monotonic() - sent_at),
        );
        let admitted = self.gateways[gateway].admit(caller, time).await;
        let permit =
            admitted.map_err(|it| retry_after_of(&it).expect("a rejection has a delay"))?;
        self.work(gateway, step).await;
        let (call, answered) = oneshot::channel();
        self.shards[holder % SHARDS].borrow_mut().push_back(call);
        let _dropped = answered.await;
        self.work(gateway, step).await;
        let pause = permit.pause();
        permit.answered();
        Ok(pause)
    }

    /// Reads calls in rounds, and as many of each class, as [`quorate_link::intake`] does.
    async fn read(&self, gateway: usize) {
        loop {
            let (mut calls, mut time) = (Vec::new(), Duration::ZERO);
            while time < READING_TIME && !self.unread[gateway].borrow().is_empty() {
                self.unread[gateway].borrow_mut().retain(|_, unread| {
                    let call = unread.pop(self.env.monotonic());
                    call.map(|it| calls.push(it)).is_some()
                });
                time = self.costs.gateway * READING_PERCENT / 100 * calls.len() as u32;
            }
            if calls.is_empty() {
                self.env.sleep(IDLE_PAUSE).await;
            } else {
                self.work(gateway, time).await;
            }
            for (call, wait) in calls {
                let _was_given_up = call.send(wait);
            }
        }
    }

    /// Each processor works in the order of arrival.
    async fn work(&self, processor: usize, time: Duration) {
        let is_shared = self.limit == Limit::Together;
        let (free_at, now) = (
            &self.free_at[if is_shared { 0 } else { processor }],
            self.env.monotonic(),
        );
        free_at.update(|at| at.max(now) + time);
        self.env.sleep(free_at.get() - now).await;
    }
}

impl Unread {
    fn push(&mut self, call: oneshot::Sender<Duration>, follows_check: bool, now: Duration) {
        if follows_check {
            self.after_checks.push_back(call);
        } else {
            self.others.push_back((call, now));
        }
    }

    fn pop(&mut self, now: Duration) -> Option<(oneshot::Sender<Duration>, Duration)> {
        let wait = self.others.front().map_or(Duration::ZERO, |it| now - it.1);
        let call = match self.after_checks.pop_front() {
            Some(call) => call,
            None if wait < NEWEST_FIRST_FROM => self.others.pop_front()?.0,
            None => self.others.pop_back()?.0,
        };
        Some((call, wait))
    }
}
