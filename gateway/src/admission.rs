//! Which calls are served, how many at once, and for how long.
//!
//! [`guard`] asks here before a call's message is decoded. While calls are fast enough, everybody is served. When there are
//! more than that, a call waits for at most [`WAIT_MAX`](limits::WAIT_MAX) for its turn (see [`queue`]). Then it is
//! rejected with `OVERLOADED` and the time at which to return (see [`returns`]). A terminal that calls `WaitForCapacity`
//! may return earlier if the overload ends.
//!
//! New connections are taken more slowly while calls are slow, so that handshakes leave time for sales. Connections with too many calls
//! that are not served are read more slowly (see [`floods`]).
//!
//! Every call, whatever it is for, also counts among the [`open_calls`] until its answer was taken.
//!
//! Operators, uploads of slips and long lists have limits of their own, so that none of them can take the place of
//! sales.

mod deadline;
mod floods;
mod guard;
mod holders;
mod lists;
mod message;
mod metadata;
mod open_calls;
mod queue;
#[cfg(test)]
mod replay;
mod returns;
mod traces;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use quorate_link::{ConcurrencyLimit, Env, Started, TlsStream, shares::Network};
use quorate_proto::admin::{GetAdmissionResponse, SiteTypeAdmission};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError, oneshot};
use tonic::{Request, Status, transport::server::Connected as _};

pub(crate) use deadline::{OPERATOR, TERMINAL, TimeLimits, has_passed, time_for_answer};
pub(crate) use guard::{ClientAddress, Gate, with_reason};
pub(crate) use open_calls::OpenCalls;
pub(crate) use queue::{Caller, Kind};

use crate::{auth::Session, errors, fair_lock::FairLock, limits};
use floods::Floods;
use holders::Holders;
use lists::{ListPlace, Lists};
use queue::{Class, Origin, Queue, Source};
use returns::Returns;

/// The place of an operator's call, until it is dropped.
pub(crate) struct OperatorPlace {
    _own: OwnedSemaphorePermit,
    _shared: OwnedSemaphorePermit,
}

/// See the module's documentation.
pub(crate) struct Admission {
    state: Mutex<State>,
    floods: Floods,
    lists: Arc<Lists>,
    operator_calls: Arc<Semaphore>,
    /// By name. Only the cluster's authority makes new names.
    calls_by_operator: Mutex<BTreeMap<String, Arc<Semaphore>>>,
    slip_streams: Arc<Semaphore>,
    slips: Arc<Semaphore>,
    env: Env,
}

struct State {
    limit: ConcurrencyLimit,
    calls: BTreeMap<Class, Calls>,
    /// The number of calls in progress, by kind.
    kinds: BTreeMap<Kind, u32>,
    origins: Holders<Origin>,
    /// Logins are also counted by network, because one caller can open many connections.
    networks: Holders<Network>,
    queue: Queue<oneshot::Sender<Permit>>,
    returns: BTreeMap<Class, Returns>,
    /// Of the terminals that wait for capacity, the one that is called back next holds the lock.
    lines: BTreeMap<Class, Arc<FairLock<()>>>,
    /// When the last call was rejected for lack of a place.
    rejected_at: Option<Duration>,
    /// When it is the turn of the next new connection.
    next_connection_at: Duration,
}

/// The calls of one class.
#[derive(Clone, Copy, Default)]
struct Calls {
    /// In progress.
    serving: u32,
    /// Served lately; see [`limits::RECENT_CALLS_PER_PLACE`].
    recent: u32,
    /// Since this process started.
    served_total: u64,
    rejected_total: u64,
}

impl State {
    /// Takes a place for a call that need not wait: there is one, or the call is entitled to one. Calls end in batches, so it would
    /// otherwise often be rejected although it is next in turn.
    fn start(&mut self, caller: Caller, now: Duration) -> Option<Started> {
        let free = match self.queue.is_empty() {
            true => self.limit.start(now),
            false => None,
        };
        let started = free.or_else(|| {
            let is_entitled = self.is_entitled(caller);
            is_entitled.then(|| self.limit.start_anyway(now))
        })?;
        self.serve(caller);
        Some(started)
    }

    /// Whether a call is served although the limit is reached.
    fn is_entitled(&self, caller: Caller) -> bool {
        let class = caller.class;
        let used = self.calls.get(&class).map_or(0, |calls| calls.serving);
        if used < self.guaranteed(class) {
            return true;
        }
        let passes_checks = || self.has_room_without(Kind::Check) && self.has_reserve();
        caller.kind != Kind::Slip
            && (self.may_burst(class)
                || self.has_room_without(Kind::Slip)
                || (caller.kind == Kind::Sale && passes_checks())
                || self.favours(caller.source))
    }

    /// Whether a call is served because its network, site or connection calls less than others.
    fn favours(&self, source: Source) -> bool {
        let network = source.origin.network();
        if network.is_some_and(|network| self.networks.holds_few(&network)) {
            return true;
        }
        let is_quiet = source.site().is_some_and(|site| self.queue.is_quiet(site));
        let holds_few = self.origins.holds_few(&source.origin);
        // Such a site does not need the reserve, which a flood or a falling limit can use up.
        (is_quiet && holds_few) || ((is_quiet || holds_few) && self.has_reserve())
    }

    /// Whether the reserve is not used up; see [`limits::PLACES_PER_RESERVED`].
    fn has_reserve(&self) -> bool {
        let places = self.limit.places();
        self.serving() < places + places / limits::PLACES_PER_RESERVED
    }

    fn serving(&self) -> u32 {
        self.calls.values().map(|calls| calls.serving).sum()
    }

    /// Whether a class has lately been served less than its share, and may therefore exceed the limit. Otherwise it would be
    /// rejected whenever calls are slow for a moment, although it is another class that sends too many.
    fn may_burst(&self, class: Class) -> bool {
        let calls = self.calls.get(&class).copied().unwrap_or_default();
        let places = self.limit.places();
        let share = f64::from(self.guaranteed(class)) / f64::from(places);
        calls.serving < limits::BURST_PER_PLACE * places
            && f64::from(calls.recent) < share * f64::from(self.recent())
    }

    fn recent(&self) -> u32 {
        self.calls.values().map(|calls| calls.recent).sum()
    }

    /// Whether it is only because of calls of this kind that no place is free.
    fn has_room_without(&self, kind: Kind) -> bool {
        let calls = self.kinds.get(&kind).copied().unwrap_or(0);
        calls > 0 && self.serving() - calls < self.limit.places()
    }

    fn serve(&mut self, caller: Caller) {
        let origin = caller.source.origin;
        *self.kinds.entry(caller.kind).or_default() += 1;
        self.origins.take(origin);
        if let Some(network) = origin.network() {
            self.networks.take(network);
        }
        let calls = self.calls.entry(caller.class).or_default();
        calls.serving += 1;
        calls.recent += 1;
        calls.served_total += 1;
        if self.recent() > limits::RECENT_CALLS_PER_PLACE * self.limit.places() {
            self.calls.values_mut().for_each(|calls| calls.recent /= 2);
        }
    }

    fn end(&mut self, caller: Caller) {
        let origin = caller.source.origin;
        self.kinds
            .entry(caller.kind)
            .and_modify(|calls| *calls -= 1);
        self.calls
            .entry(caller.class)
            .and_modify(|calls| calls.serving -= 1);
        self.origins.release(origin);
        if let Some(network) = origin.network() {
            self.networks.release(network);
        }
    }

    /// The places to which a class is entitled beside the others that are served now.
    fn guaranteed(&self, class: Class) -> u32 {
        let busy = self.calls.iter().filter(|(_, calls)| calls.serving > 0);
        let others = busy
            .map(|(other, _)| *other)
            .filter(|other| *other != class);
        let all = class.share() + others.map(Class::share).sum::<u32>();
        match all == class.share() {
            // It has all of them already.
            true => 0,
            false => self.limit.places() * class.share() / all,
        }
    }

    /// How many calls of a class can be served before they give up.
    fn room_to_wait(&mut self, now: Duration) -> usize {
        let interval = self.limit.interval(now).as_nanos().max(1);
        let served = limits::WAIT_MAX.as_nanos() / interval;
        (served as usize).clamp(1, limits::WAITING_PER_CLASS_MAX)
    }

    /// How long one more new connection must wait.
    fn pace_connection(&mut self, now: Duration) -> Duration {
        let interval = self.limit.interval(now) * limits::CALLS_PER_NEW_CONNECTION;
        let turn = self.next_connection_at.max(now);
        self.next_connection_at = turn + interval.min(limits::CONNECTION_INTERVAL_MAX);
        turn.saturating_sub(now + limits::CONNECTIONS_AHEAD_MAX)
    }

    /// Notes that a call found no place.
    fn note_full(&mut self, caller: Caller, now: Duration) {
        self.rejected_at = Some(now);
        // A rejected slip does not delay call-backs: other calls count the places of slips as free.
        if caller.kind != Kind::Slip {
            self.returns.entry(caller.class).or_default().note_full(now);
        }
    }

    /// How long a rejected caller should wait.
    fn send_back(&mut self, caller: Caller, now: Duration) -> Duration {
        // A slip is tried again by the gateway, and takes none of its site's turns.
        if caller.kind == Kind::Slip {
            return limits::SLIP_PAUSE;
        }
        self.calls.entry(caller.class).or_default().rejected_total += 1;
        let interval = self.limit.interval(now);
        let returns = self.returns.entry(caller.class).or_default();
        returns.next(caller.source.origin, now, interval)
    }

    /// See [`Returns::call_back`].
    fn call_back(&mut self, caller: Caller, now: Duration) -> Result<(), Duration> {
        let interval = self.limit.interval(now);
        let returns = self.returns.entry(caller.class).or_default();
        returns.call_back(caller.source.origin, now, interval)
    }
}

impl Caller {
    /// A terminal with a session.
    pub(crate) fn new(session: &Session, kind: Kind) -> Caller {
        Caller {
            class: Class::Sites(session.site.site_type),
            kind,
            source: Source {
                origin: Origin::Site(session.site.code),
                device: Some(session.device),
            },
        }
    }

    /// A terminal that has none yet.
    pub(crate) fn login(address: Option<SocketAddr>) -> Caller {
        Caller {
            class: Class::Logins,
            kind: Kind::Login,
            source: Source {
                origin: Origin::Connection(address),
                device: None,
            },
        }
    }
}

/// A place among the calls that are served. Dropping it lets the next call in.
pub(crate) struct Permit {
    admission: Arc<Admission>,
    caller: Caller,
    started: Started,
    is_answered: bool,
}

impl Permit {
    fn new(admission: &Arc<Admission>, caller: Caller, started: Started) -> Permit {
        Permit {
            admission: admission.clone(),
            caller,
            started,
            is_answered: false,
        }
    }

    /// Ends a call that has succeeded. Only these show how long calls take: anybody can make one fail slowly.
    pub(crate) fn answered(mut self) {
        self.is_answered = true;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let now = self.admission.env.monotonic();
        let mut state = self.admission.state();
        match self.is_answered {
            true => state.limit.finish(self.started, now),
            false => state.limit.abandon(self.started, now),
        }
        state.end(self.caller);
        let mut next = Vec::new();
        while !state.queue.is_empty()
            && let Some(started) = state.limit.start(now)
            && let Some((caller, turn)) = state.queue.pop()
        {
            state.serve(caller);
            next.push((turn, caller, started));
        }
        // Without the lock: if a caller has gone, its permit is dropped here.
        drop(state);
        for (turn, caller, started) in next {
            let _ = turn.send(Permit::new(&self.admission, caller, started));
        }
    }
}

/// The place of a slip.
pub(crate) struct SlipPermit {
    _call: Permit,
    _under_way: OwnedSemaphorePermit,
}

/// Takes a call out of the queue when its caller stops waiting.
struct Waiting<'a> {
    admission: &'a Admission,
    number: u64,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.admission.state().queue.remove(self.number);
    }
}

impl Admission {
    pub(crate) fn new(env: Env) -> Arc<Admission> {
        Arc::new(Admission {
            state: Mutex::new(State {
                limit: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
                calls: BTreeMap::new(),
                kinds: BTreeMap::new(),
                origins: Holders::new(),
                networks: Holders::new(),
                queue: Queue::new(Class::share),
                returns: BTreeMap::new(),
                lines: BTreeMap::new(),
                rejected_at: None,
                next_connection_at: Duration::ZERO,
            }),
            floods: Floods::new(env.clone()),
            lists: Arc::default(),
            operator_calls: Arc::new(Semaphore::new(limits::ADMIN_CALLS_MAX)),
            calls_by_operator: Mutex::default(),
            slip_streams: Arc::new(Semaphore::new(limits::SLIP_STREAMS_MAX)),
            slips: Arc::new(Semaphore::new(limits::SLIPS_UNDER_WAY_MAX)),
            env,
        })
    }

    /// Admits a terminal's call until the permit is dropped. `time_left`: until its answer must be sent.
    pub(crate) async fn admit(
        self: &Arc<Self>,
        caller: Caller,
        time_left: Duration,
    ) -> Result<Permit, Status> {
        let (waiting, turn) = {
            let now = self.env.monotonic();
            let mut state = self.state();
            if !state.limit.can_end_within(time_left, now) {
                let wait = state.send_back(caller, now);
                drop(state);
                return Err(errors::overloaded(wait));
            }
            if let Some(started) = state.start(caller, now) {
                state.queue.pass(caller.source);
                return Ok(Permit::new(self, caller, started));
            }
            let (sender, turn) = oneshot::channel();
            let room = state.room_to_wait(now);
            // The call that is removed for this one learns it when its sender is dropped.
            let (number, _removed) = state.queue.push(caller, room, sender);
            let admission = &**self;
            (Waiting { admission, number }, turn)
        };
        let turn = self.env.timeout(limits::WAIT_MAX, turn).await;
        drop(waiting);
        match turn {
            Ok(Ok(permit)) => Ok(permit),
            _ => {
                let now = self.env.monotonic();
                let mut state = self.state();
                state.note_full(caller, now);
                let wait = state.send_back(caller, now);
                drop(state);
                Err(errors::overloaded(wait))
            }
        }
    }

    /// Returns when a rejected terminal may call again, at the latest at the deadline. Sites of one type are called back in turn.
    pub(crate) async fn wait_for_capacity(&self, caller: Caller, deadline: Duration) {
        let line = Arc::clone(self.state().lines.entry(caller.class).or_default());
        let call_back = || self.state().call_back(caller, self.env.monotonic());
        let called_back = async {
            let _first = line.lock(caller.source.origin).await;
            while let Err(pause) = call_back() {
                self.env.sleep(pause).await;
            }
        };
        let time_left = deadline.saturating_sub(self.env.monotonic());
        // Either way, it is the terminal's turn.
        let _ = self.env.timeout(time_left, called_back).await;
    }

    /// Returns a new connection when it is its turn.
    pub(crate) async fn admit_connection(&self, connection: TlsStream) -> TlsStream {
        let wait = self.state().pace_connection(self.env.monotonic());
        if !wait.is_zero() {
            self.env.sleep(wait).await;
        }
        self.floods.connected(&connection.connect_info());
        connection
    }

    /// Admits a slip. It can wait as long as its upload does.
    pub(crate) async fn admit_slip(self: &Arc<Self>, caller: Caller) -> Result<SlipPermit, Status> {
        let slip = self.slips.clone().acquire_owned().await;
        let slip = slip.map_err(|_| errors::too_many(&self.env))?;
        loop {
            match self.admit(caller, Duration::MAX).await {
                Ok(call) => {
                    return Ok(SlipPermit {
                        _call: call,
                        _under_way: slip,
                    });
                }
                Err(_) => self.env.sleep(limits::SLIP_PAUSE).await,
            }
        }
    }

    /// Admits a long list, which is answered with a stream.
    pub(crate) fn admit_list(&self, session: &Session) -> Result<ListPlace, Status> {
        let place = self.lists.open(session);
        place.ok_or_else(|| errors::too_many(&self.env))
    }

    pub(crate) fn admit_operator(&self, name: &str) -> Result<OperatorPlace, Status> {
        let own = {
            // No code panics while it holds the lock.
            let calls = self.calls_by_operator.lock();
            let mut calls = calls.unwrap_or_else(PoisonError::into_inner);
            let own = calls.entry(name.to_owned());
            let own =
                own.or_insert_with(|| Arc::new(Semaphore::new(limits::CALLS_PER_OPERATOR_MAX)));
            Arc::clone(own)
        };
        Ok(OperatorPlace {
            _own: self.or_overloaded(own.try_acquire_owned())?,
            _shared: self.or_overloaded(self.operator_calls.clone().try_acquire_owned())?,
        })
    }

    /// Rejects work that can wait, such as a report, while there is too much to do for terminals.
    pub(crate) fn ensure_not_busy(&self) -> Result<(), Status> {
        let now = self.env.monotonic();
        let rejected_at = self.state().rejected_at;
        match rejected_at.is_some_and(|at| now < at + limits::BUSY_TIME) {
            true => Err(errors::busy_with_terminals(&self.env)),
            false => Ok(()),
        }
    }

    /// What this gateway serves and rejects, by type of site.
    pub(crate) fn counts(&self) -> GetAdmissionResponse {
        let state = self.state();
        let places = state.limit.places();
        let site_types = state.calls.iter().map(|(class, calls)| SiteTypeAdmission {
            site_type: match class {
                Class::Logins => String::new(),
                Class::Sites(site_type) => site_type.to_string(),
            },
            serving: calls.serving,
            waiting: state.queue.waiting(*class),
            guaranteed: match state.guaranteed(*class) {
                // No other class wants any.
                0 => places,
                guaranteed => guaranteed,
            },
            served_total: calls.served_total,
            rejected_total: calls.rejected_total,
            ..SiteTypeAdmission::default()
        });
        GetAdmissionResponse {
            places,
            site_types: site_types.collect(),
            ..GetAdmissionResponse::default()
        }
    }

    pub(crate) fn admit_slip_stream(&self) -> Result<OwnedSemaphorePermit, Status> {
        self.or_overloaded(self.slip_streams.clone().try_acquire_owned())
    }

    /// When the answer must be sent, by the monotonic clock.
    pub(crate) fn deadline<T>(
        &self,
        request: &Request<T>,
        limits: TimeLimits,
    ) -> Result<Duration, Status> {
        let header = request.metadata().get(deadline::HEADER);
        let header = header.map(tonic::metadata::MetadataValue::as_encoded_bytes);
        let time = deadline::time_for_answer(header, limits);
        if time.is_zero() {
            return Err(errors::deadline_passed());
        }
        Ok(self.env.monotonic() + time)
    }

    /// The deadline of a stream; `None`: its client did not set one.
    pub(crate) fn stream_deadline<T>(
        &self,
        request: &Request<T>,
    ) -> Result<Option<Duration>, Status> {
        match request.metadata().contains_key(deadline::HEADER) {
            true => self.deadline(request, OPERATOR).map(Some),
            false => Ok(None),
        }
    }

    fn or_overloaded<T>(&self, permit: Result<T, TryAcquireError>) -> Result<T, Status> {
        permit.map_err(|_| errors::too_many(&self.env))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // No code panics while it holds the lock.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::FutureExt as _;
    use quorate_link::env::{BoxFuture, Clock};
    use quorate_proto::ids::{SiteCode, SiteType};

    use super::*;

    /// Time stands still, so that a slow machine does not end any period.
    struct StoppedClock(Env);

    impl Clock for StoppedClock {
        fn unix_ms(&self) -> i64 {
            0
        }

        fn monotonic(&self) -> Duration {
            Duration::ZERO
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            self.0.sleep(duration)
        }
    }

    fn admission() -> Arc<Admission> {
        Admission::new(Env {
            clock: Arc::new(StoppedClock(Env::system())),
            ..Env::system()
        })
    }

    fn pharmacy(kind: Kind) -> Caller {
        Caller {
            class: Class::Sites(SiteType::PHARMACY),
            kind,
            ..Caller::login(None)
        }
    }

    #[tokio::test]
    async fn slips_take_no_place_from_sales() {
        let admission = admission();
        let (mut slips, mut sales) = (Vec::new(), Vec::new());
        for _ in 0..admission.counts().places {
            slips.push(admission.admit_slip(pharmacy(Kind::Slip)).await.unwrap());
        }
        while let Ok(permit) = admission.admit(pharmacy(Kind::Sale), Duration::MAX).await {
            sales.push(permit);
        }
        assert_eq!(sales.len(), slips.len());
    }

    #[tokio::test]
    async fn checks_are_rejected_before_sales() {
        let admission = admission();
        let admit_all = |kind| -> Vec<Permit> {
            let admit = || {
                admission
                    .admit(pharmacy(kind), Duration::MAX)
                    .now_or_never()?
                    .ok()
            };
            std::iter::from_fn(admit).collect()
        };
        let mut checks = admit_all(Kind::Check);
        let sales = admit_all(Kind::Sale);
        assert_eq!(sales.len(), checks.len() / 4);
        checks.truncate(checks.len() - sales.len());
        assert_eq!(admit_all(Kind::Check).len(), 0);
        assert_eq!(admit_all(Kind::Sale).len(), sales.len());
    }

    #[test]
    fn rejected_slips_delay_no_terminal() {
        let admission = admission();
        let (slip, sale) = (pharmacy(Kind::Slip), pharmacy(Kind::Sale));
        let (mut state, now) = (admission.state(), Duration::ZERO);
        let call = state.limit.start(now).unwrap();
        state.limit.finish(call, Duration::from_millis(50));
        for _ in 0..100_000 {
            state.note_full(slip, now);
            state.send_back(slip, now);
        }
        assert_eq!(state.call_back(sale, now), Ok(()));
        assert!(state.send_back(sale, now) < Duration::from_secs(1));
        state.note_full(sale, now);
        assert!(state.call_back(sale, now).is_err());
    }

    #[tokio::test]
    async fn a_type_of_site_below_its_share_may_burst() {
        let admission = admission();
        let places = admission.counts().places as usize;
        let post_office = Caller {
            class: Class::Sites(SiteType::POST_OFFICE),
            ..pharmacy(Kind::Sale)
        };
        let admit_all = |caller| -> Vec<Permit> {
            let admit = || admission.admit(caller, Duration::MAX).now_or_never()?.ok();
            std::iter::from_fn(admit).collect()
        };
        for _ in 0..100 {
            drop(admit_all(post_office));
        }
        let _flood = admit_all(post_office);
        let burst = admit_all(pharmacy(Kind::Sale));
        assert_eq!(burst.len(), 4 * places);
        drop(burst);

        for _ in 0..100 {
            drop(admit_all(pharmacy(Kind::Sale)));
        }
        let lasting = admit_all(pharmacy(Kind::Sale));
        assert_eq!(lasting.len(), places / 2, "only its share remains");
    }

    #[tokio::test]
    async fn quiet_sites_find_a_place_while_another_one_holds_all() {
        let admission = admission();
        let admit = |site: u32| {
            let origin = Origin::Site(SiteCode::parse(&format!("site-{site}")).unwrap());
            let caller = Caller {
                source: Source {
                    origin,
                    device: None,
                },
                ..pharmacy(Kind::Sale)
            };
            admission.admit(caller, Duration::MAX).now_or_never()?.ok()
        };
        // Between its served calls lie so many that it seems quiet, and takes the reserve.
        let flood: Vec<_> = (0..100_000).filter_map(|_| admit(0)).collect();
        let places = admission.counts().places as usize;
        assert_eq!(flood.len(), places + places / 4);
        let quiet: Vec<_> = (1..).map_while(admit).collect();
        assert_eq!(quiet.len(), flood.len() - 1);
    }

    #[tokio::test]
    async fn logins_find_a_place_while_another_connection_holds_all() {
        let admission = admission();
        let admit_all = |port: u16| -> Vec<Permit> {
            let caller = Caller::login(Some(([127, 0, 0, 1], port).into()));
            let admit = || admission.admit(caller, Duration::MAX).now_or_never()?.ok();
            std::iter::from_fn(admit).collect()
        };
        let flood = admit_all(1);
        assert_eq!(flood.len(), admission.counts().places as usize);
        assert_eq!(admit_all(2).len(), flood.len() / 4);
    }

    #[tokio::test]
    async fn logins_find_a_place_while_the_connections_of_another_network_hold_all() {
        let admission = admission();
        let admit = |address: [u8; 4], port: u16| {
            let caller = Caller::login(Some((address, port).into()));
            admission.admit(caller, Duration::MAX).now_or_never()?.ok()
        };
        let flood = (0..).map_while(|port| admit([192, 0, 2, 1], port));
        let _flood: Vec<_> = flood.collect();
        assert!(admit([192, 0, 2, 2], 1).is_none());
        assert!(admit([198, 51, 100, 1], 1).is_some());
    }

    #[tokio::test]
    async fn reports_are_rejected_while_terminals_are() {
        let (admission, caller) = (admission(), pharmacy(Kind::Sale));
        let mut served = Vec::new();
        while let Ok(permit) = admission.admit(caller, Duration::MAX).await {
            admission.ensure_not_busy().unwrap();
            served.push(permit);
        }
        let rejected = admission.ensure_not_busy().unwrap_err();
        assert!(rejected.message().contains("before reports"), "{rejected}");

        let counts = admission.counts();
        let pharmacies = &counts.site_types[0];
        assert_eq!(pharmacies.site_type, "01");
        assert_eq!(pharmacies.serving as usize, served.len());
        assert_eq!(pharmacies.guaranteed, counts.places);
        assert_eq!(pharmacies.served_total as usize, served.len());
        assert_eq!((pharmacies.waiting, pharmacies.rejected_total), (0, 1));
        drop(served);
        assert_eq!(admission.counts().site_types[0].serving, 0);
    }

    #[tokio::test]
    async fn a_short_deadline_does_not_keep_reports_out() {
        let admission = admission();
        let call = admission.state().limit.start(Duration::ZERO).unwrap();
        let took = Duration::from_millis(50);
        admission.state().limit.finish(call, took);
        let rejected = admission.admit(Caller::login(None), Duration::from_millis(1));
        assert!(rejected.await.is_err());
        admission.ensure_not_busy().unwrap();
    }

    #[test]
    fn new_connections_wait_while_calls_are_slow() {
        let hundredth_waits = |call_time: Duration| {
            let admission = Admission::new(Env::system());
            let mut state = admission.state();
            let calls: Vec<_> = std::iter::from_fn(|| state.limit.start(Duration::ZERO)).collect();
            for call in calls {
                state.limit.finish(call, call_time);
            }
            assert_eq!(
                state.pace_connection(call_time),
                Duration::ZERO,
                "the first one"
            );
            (1..100)
                .map(|_| state.pace_connection(call_time))
                .max()
                .unwrap()
        };
        let ms = Duration::from_millis;
        assert!(hundredth_waits(ms(2)) < ms(30));
        assert!(hundredth_waits(ms(100)) > ms(500));
        assert!(hundredth_waits(ms(5000)) < 100 * limits::CONNECTION_INTERVAL_MAX);
    }

    #[test]
    fn one_operator_leaves_places_for_others() {
        let admission = Admission::new(Env::system());
        let places = std::iter::from_fn(|| admission.admit_operator("kim").ok());
        let places: Vec<_> = places.collect();
        assert_eq!(places.len(), limits::CALLS_PER_OPERATOR_MAX);
        assert!(admission.admit_operator("lee").is_ok());
        drop(places);
        assert!(admission.admit_operator("kim").is_ok());
    }
}
