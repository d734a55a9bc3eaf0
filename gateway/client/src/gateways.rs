//! The links to the gateways, and which gateway is in use.
//!
//! A terminal [dials](crate::dial) in a task of its own. So a connection that is too late for one customer is there for the next.
//!
//! A gateway that answers, but fails calls, is left only for one that has said that it is ready. The fault may be the cluster's, and a
//! terminal that moved to a dead gateway could not serve the holders of the other shards either.

use std::{
    future::ready,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::{
    FutureExt as _, StreamExt as _, TryFutureExt as _,
    future::{BoxFuture, Shared},
    stream::FuturesUnordered,
};
use parking_lot::Mutex;
use quorate_link::{ChannelOptions, Env, TlsClient};
use tokio::{runtime::Handle, sync::watch};
use tonic::Status;

use crate::{
    channel::{Link, not_connected},
    deadline::ATTEMPT_TIME_MIN,
    dial, health,
    round_trip::RoundTrip,
};

/// A search for a better gateway takes at most this long, and the next one begins no sooner.
const SEARCH_TIME: Duration = Duration::from_secs(5);
/// Each gateway has this head start on the next, beyond the round trips for asking it. So most searches cost one handshake.
const SEARCH_HEAD_START: Duration = Duration::from_millis(500);
/// The time without a search after one that has moved. If calls still fail, the fault is probably the cluster's, and all terminals see it.
const SEARCH_PAUSE: Duration = Duration::from_secs(60);

/// An operator's time to connect doubles up to this. It is enough for round trips of 2 s.
const CONNECT_TIMEOUT_MAX: Duration = Duration::from_secs(8);

/// Completes when a search for a better gateway has ended.
pub(crate) type Search = Shared<BoxFuture<'static, ()>>;

/// The index of a gateway, and a link to it or the reason why there is none.
pub(crate) type Route = (usize, Result<Arc<Link>, Status>);

/// Who makes the calls of a channel.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Operator,
    Terminal,
}

pub(crate) struct Gateways {
    addresses: Vec<String>,
    /// Index into `addresses`.
    in_use: AtomicUsize,
    /// Whether the first gateway was left because it was down while another one worked.
    was_first_down: AtomicBool,
    /// By that index and by [`Role`]. Each is made when it is first used, and again when it is lost.
    links: Mutex<Vec<[Option<Arc<Link>>; 2]>>,
    /// While a terminal dials: where the outcome will be. Dropping the last receiver ends the dialling.
    dialling: Mutex<Option<watch::Receiver<Option<Route>>>>,
    /// The last search, and the monotonic time before which no other begins.
    search: Mutex<Option<(Search, Duration)>>,
    pub(crate) round_trip: Arc<RoundTrip>,
    tls: TlsClient,
    options: ChannelOptions,
    /// Drives the channels, whichever thread uses them first.
    runtime: Handle,
    env: Env,
}

impl Gateways {
    pub(crate) fn new(
        addresses: &[String],
        tls: &TlsClient,
        options: ChannelOptions,
        env: Env,
    ) -> Arc<Self> {
        Arc::new(Self {
            addresses: addresses.to_vec(),
            in_use: AtomicUsize::new(0),
            was_first_down: AtomicBool::new(false),
            links: Mutex::new(vec![[None, None]; addresses.len()]),
            dialling: Mutex::default(),
            search: Mutex::default(),
            round_trip: Arc::default(),
            tls: tls.clone(),
            options,
            runtime: Handle::current(),
            env,
        })
    }

    pub(crate) fn count(&self) -> usize {
        self.addresses.len()
    }

    /// The index and the address of the gateway in use.
    pub(crate) fn current(&self) -> (usize, &str) {
        let index = self.in_use.load(Relaxed);
        (index, &self.addresses[index])
    }

    pub(crate) fn address(&self, index: usize) -> &str {
        &self.addresses[index]
    }

    pub(crate) fn operator_link(&self, index: usize) -> Arc<Link> {
        self.links.lock()[index][Role::Operator as usize]
            .get_or_insert_with(|| self.new_operator_link(index, self.options.connect_timeout))
            .clone()
    }

    /// Gives an operator's next connection to this gateway twice the time that `link` had.
    pub(crate) fn connect_for_longer(&self, index: usize, link: &Link) {
        if link.connect_timeout < CONNECT_TIMEOUT_MAX {
            let time = CONNECT_TIMEOUT_MAX.min(2 * link.connect_timeout);
            self.links.lock()[index][Role::Operator as usize] =
                Some(self.new_operator_link(index, time));
        }
    }

    fn new_operator_link(&self, index: usize, connect_timeout: Duration) -> Arc<Link> {
        let _runtime = self.runtime.enter();
        let options = ChannelOptions {
            connect_timeout,
            keepalive_timeout: self
                .options
                .keepalive_timeout
                .saturating_add(connect_timeout - self.options.connect_timeout),
            ..self.options
        };
        Arc::new(Link::for_operator(self.address(index), &self.tls, options))
    }

    /// `None`: there is no connection to this gateway.
    pub(crate) fn terminal_link(&self, index: usize) -> Option<Arc<Link>> {
        let link = &mut self.links.lock()[index][Role::Terminal as usize];
        link.take_if(|it| it.is_lost());
        link.clone()
    }

    /// The link to the gateway in use. A terminal without one waits until any gateway is connected, or the dialling has failed.
    /// The caller enforces `time_limit`.
    pub(crate) async fn route(self: &Arc<Self>, role: Role, time_limit: Duration) -> Route {
        let (index, _) = self.current();
        if role == Role::Operator {
            return (index, Ok(self.operator_link(index)));
        }
        if let Some(link) = self.terminal_link(index) {
            return (index, Ok(link));
        }
        let mut dialling = self
            .dialling
            .lock()
            .get_or_insert_with(|| self.begin_dialling(time_limit))
            .clone();
        let route = dialling
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|it| it.clone());
        route.unwrap_or_else(|| {
            (
                index,
                Err(not_connected("the runtime has stopped".to_owned())),
            )
        })
    }

    /// Switches from gateway `index` to a later one, unless another call has left it already.
    pub(crate) fn leave(&self, index: usize, steps: usize) {
        let next = (index + steps) % self.count();
        if self
            .in_use
            .compare_exchange(index, next, Relaxed, Relaxed)
            .is_ok()
            && next != index
        {
            tracing::info!(
                from = self.addresses[index],
                to = self.addresses[next],
                "switching to another gateway"
            );
        }
    }

    /// Moves from gateway `index` to the first other one that says that it is ready, in a task of its own. A terminal with one address
    /// makes a new connection, for which a load balancer chooses again. Returns the last search instead if that is recent.
    pub(crate) fn search(self: &Arc<Self>, role: Role, index: usize) -> Search {
        let (mut last, now) = (self.search.lock(), self.env.monotonic());
        if let Some((search, _)) = last.as_ref().filter(|(_, next_at)| now < *next_at) {
            return search.clone();
        }
        let others = match role {
            Role::Terminal if self.count() == 1 => 1,
            _ => self.count() - 1,
        };
        let ask = |steps| self.ask_if_ready(role, index, steps);
        let answers: FuturesUnordered<_> = (1..=others).map(ask).collect();
        let (gateways, env) = (Arc::downgrade(self), self.env.clone());
        let search = async move {
            let mut ready_ones = answers.filter_map(ready);
            let found = env.timeout(SEARCH_TIME, ready_ones.next()).await;
            if let (Ok(Some((steps, link))), Some(gateways)) = (found, gateways.upgrade()) {
                gateways.end_search(role, index, steps, link);
            }
        };
        let search = search.boxed().shared();
        *last = Some((search.clone(), now + SEARCH_TIME));
        let _runtime = self.runtime.enter();
        drop(self.env.spawn("search", search.clone()));
        search
    }

    /// The link to the gateway so many `steps` after `index`, if that is ready.
    fn ask_if_ready(
        self: &Arc<Self>,
        role: Role,
        index: usize,
        steps: usize,
    ) -> BoxFuture<'static, Option<(usize, Arc<Link>)>> {
        // TCP, TLS and the health check take a round trip each.
        let head_start = SEARCH_HEAD_START + 3 * self.round_trip.get().unwrap_or_default();
        let turn = self.env.sleep(head_start * (steps as u32 - 1));
        let (weak, other) = (Arc::downgrade(self), (index + steps) % self.count());
        Box::pin(async move {
            turn.await;
            let link = match role {
                Role::Operator => ready(Ok(weak.upgrade()?.operator_link(other))).boxed(),
                Role::Terminal if other == index => weak.upgrade()?.connect(other),
                Role::Terminal => Self::reach(&weak, other),
            };
            let link = link.await.ok()?;
            let health = health::check(link.channel.clone()).await?;
            health.is_ready.then_some((steps, link))
        })
    }

    fn end_search(&self, role: Role, index: usize, steps: usize, link: Arc<Link>) {
        if self.current().0 != index {
            return;
        }
        if let Some((_, next_at)) = &mut *self.search.lock() {
            *next_at = self.env.monotonic() + SEARCH_PAUSE;
        }
        if role == Role::Operator {
            return self.leave(index, steps);
        }
        if self.adopt(index, steps, link) != index {
            // It closes when its calls have ended. Gateways have no room for a second connection of every terminal.
            self.links.lock()[index][Role::Terminal as usize] = None;
        }
    }

    /// Notes that the first gateway was down or not ready, and that the next attempt was answered.
    pub(crate) fn note_first_down(&self) {
        self.was_first_down.store(true, Relaxed);
    }

    /// Notes that the gateway in use is overloaded, and tries the first one again if that was down. After its restart, it would
    /// otherwise stay idle. A first gateway that was only slow is not tried: it is probably as busy, and a handshake adds to that.
    pub(crate) fn note_overload(&self) {
        let (index, _) = self.current();
        if let Some(link) = self.terminal_link(index) {
            link.note_overload();
        }
        if self.was_first_down.swap(false, Relaxed) {
            self.leave(index, self.count() - index);
        }
    }

    fn begin_dialling(self: &Arc<Self>, time_limit: Duration) -> watch::Receiver<Option<Route>> {
        let (outcome, receiver) = watch::channel(None);
        let (first, count) = (self.current().0, self.count());
        // A short call keeps half of its time for the next gateway.
        let head_start = (time_limit / 2)
            .max(ATTEMPT_TIME_MIN)
            .min(self.options.connect_timeout);
        let (gateways, env) = (Arc::downgrade(self), self.env.clone());
        let task = async move {
            let dial = |steps| {
                Self::reach(&gateways, (first + steps) % count).map_ok(move |link| (steps, link))
            };
            let connected = tokio::select! {
                biased;
                () = outcome.closed() => return,
                connected = dial::race(count, head_start, &env, dial) => connected,
            };
            if let Some(gateways) = gateways.upgrade() {
                let route = match connected {
                    Ok((steps, link)) => (gateways.adopt(first, steps, link.clone()), Ok(link)),
                    Err(status) => (first, Err(status)),
                };
                *gateways.dialling.lock() = None;
                outcome.send_replace(Some(route));
            }
        };
        let _runtime = self.runtime.enter();
        drop(self.env.spawn("dial", task));
        receiver
    }

    /// The terminal's link to a gateway, or else a new one.
    fn reach(gateways: &Weak<Self>, index: usize) -> BoxFuture<'static, Result<Arc<Link>, Status>> {
        let Some(gateways) = gateways.upgrade() else {
            return ready(Err(not_connected("the terminal is closed".to_owned()))).boxed();
        };
        match gateways.terminal_link(index) {
            Some(link) => ready(Ok(link)).boxed(),
            None => gateways.connect(index),
        }
    }

    fn connect(self: &Arc<Self>, index: usize) -> BoxFuture<'static, Result<Arc<Link>, Status>> {
        let gateways = Arc::downgrade(self);
        let replace = Box::new(move |attempt: u32| match gateways.upgrade() {
            Some(gateways) => gateways.replace(index, attempt as usize),
            None => ready(true).boxed(),
        });
        let (address, tls) = (self.address(index).to_owned(), self.tls.clone());
        let (round_trip, env, began_at) = (
            self.round_trip.clone(),
            self.env.clone(),
            self.env.monotonic(),
        );
        Link::for_terminal(address, tls, self.options, replace, self.env.clone())
            .inspect_ok(move |_| round_trip.note_handshake(env.monotonic() - began_at))
            .map_ok(Arc::new)
            .boxed()
    }

    /// Puts a terminal's link to use, to the gateway that is so many `steps` after `index`. Returns the index of that gateway.
    fn adopt(&self, index: usize, steps: usize, link: Arc<Link>) -> usize {
        let next = (index + steps) % self.count();
        self.links.lock()[next][Role::Terminal as usize] = Some(link);
        self.leave(index, steps);
        next
    }

    /// Returns whether a terminal can do without its silent link to gateway `index`. With one address, the new link is to the same.
    fn replace(self: Arc<Self>, index: usize, steps: usize) -> BoxFuture<'static, bool> {
        Box::pin(async move {
            if self.current().0 != index {
                return true;
            }
            let answering = async {
                let link = self.connect((index + steps) % self.count()).await.ok()?;
                link.answers().await.then_some(link)
            };
            // TCP, TLS and the health check take a round trip each.
            let line = 3 * self.round_trip.get().unwrap_or_default();
            let time = self
                .options
                .connect_timeout
                .saturating_add(self.options.keepalive_timeout)
                .saturating_add(line);
            let Ok(Some(link)) = self.env.timeout(time, answering).await else {
                return false;
            };
            self.adopt(index, steps, link);
            true
        })
    }
}
