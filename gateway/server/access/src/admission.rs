//! Which calls are served, how many at once, and for how long.
//!
//! [`guard`] asks here before a call's message is decoded. A terminal's call needs a permit, and [`policy`] decides who gets one. A call
//! that gets none in time fails with `OVERLOADED` and a retry-after delay. Connections with too many calls
//! that are not served are read more slowly (see [`reject_rate`]).
//!
//! Every call, whatever it is for, also counts among the [`open_calls`] until its answer was taken. Operators, uploads of slips and
//! long lists have fixed limits of their own, so that none of them can crowd out sales. Calls of [`low_priority`] get only what terminals leave,
//! and slips little more than the [`spare_time`].

mod call;
mod caller;
mod deadline;
mod error_bodies;
mod fair_queue;
mod guard;
mod lag;
mod lists;
mod low_priority;
mod majority;
mod message;
mod metadata;
mod open_calls;
mod policy;
mod reject_rate;
#[cfg(test)]
mod replay;
mod retry_schedule;
mod site_demand;
mod spare_time;
mod terminals;
#[cfg(test)]
mod tests;
mod traces;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use quorate_link::{Env, Shares, Started, TlsStream, identity::is_peer_name, intake::Intake};
use quorate_proto::admin::{GetAdmissionResponse, SiteTypeAdmission};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError, oneshot};
use tonic::{Request, Status, transport::server::Connected as _};

pub use call::Call;
pub use caller::{Caller, Kind};
pub use deadline::{
    HEADER as TIMEOUT_HEADER, OPERATOR, TERMINAL, TimeLimits, read as read_timeout, time_for_answer,
};
pub use error_bodies::ErrorBodies;
pub use guard::{ClientAddress, Gate, Guard, with_reason};
pub use low_priority::{LowPriorityCaller, LowPriorityPermit};
pub use message::collect as collect_message;
pub use metadata::Malformed;
pub use open_calls::OpenCalls;

use crate::{auth::Session, config::HoldersConfig, errors, limits};
use caller::Class;
use lag::Lag;
use lists::{ListPlace, Lists};
use low_priority::LowPriorityCalls;
use policy::{Decision, Policy, Ticket};
use reject_rate::RejectRateLimiter;
use spare_time::SpareTime;
use terminals::Rejection;

/// The limits on the calls of one gateway.
pub struct Admission {
    /// The open connections of terminals and operators, and those of tills that have none of their own left.
    pub connections: Arc<Shares>,
    /// Reads the connections of both.
    pub intake: Arc<Intake>,
    state: Mutex<State>,
    /// Calls of `WaitForCapacity`.
    waits: Semaphore,
    held_rejections: Semaphore,
    reject_rate: RejectRateLimiter,
    lists: Arc<Lists>,
    operator_calls: Arc<Semaphore>,
    /// Of these, the calls that consoles make for staff.
    staff_calls: Arc<Semaphore>,
    /// By name, for those who have a call under way.
    calls_by_operator: Mutex<BTreeMap<String, Arc<Semaphore>>>,
    slip_streams: Arc<Semaphore>,
    slips: Arc<Semaphore>,
    spare_time: SpareTime,
    env: Env,
}

/// The right of a terminal's call to be served. Dropping it lets the next call in.
pub(crate) struct Permit {
    admission: Arc<Admission>,
    caller: Caller,
    started: Started,
    is_answered: bool,
}

/// The permits of a slip.
pub struct SlipPermit {
    _call: Permit,
    _under_way: OwnedSemaphorePermit,
}

/// The permits of an operator's call.
pub struct OperatorPlace {
    _own: OwnedSemaphorePermit,
    _of_staff: Option<OwnedSemaphorePermit>,
    _shared: OwnedSemaphorePermit,
}

struct State {
    policy: Policy<oneshot::Sender<Started>>,
    counts: BTreeMap<Class, SiteTypeAdmission>,
    /// When a terminal was last rejected or paused, or found waiting for a long time.
    busy_at: Option<Duration>,
    lag: Lag,
    reads: LowPriorityCalls,
    portal_calls: LowPriorityCalls,
}

/// A call in the queue. Dropping it takes the call out, and returns a permit that it has not taken.
struct Waiting<'a> {
    admission: &'a Admission,
    caller: Caller,
    ticket: Ticket,
    permit: oneshot::Receiver<Started>,
}

impl Admission {
    #[cfg(test)]
    pub(crate) fn new(env: Env) -> Arc<Admission> {
        Self::with_limits(limits::CONNECTIONS_DEFAULT, &HoldersConfig::default(), env)
    }

    /// The limits of a gateway with this configuration.
    pub fn with_limits(
        connections_max: usize,
        holders: &HoldersConfig,
        env: Env,
    ) -> Arc<Admission> {
        Arc::new(Admission {
            connections: Shares::new(connections_max),
            intake: Intake::new(env.clone()),
            held_rejections: Semaphore::new(limits::HELD_REJECTIONS_MAX),
            waits: Semaphore::new(limits::CAPACITY_WAITS_MAX),
            state: Mutex::new(State {
                policy: Policy::new(),
                counts: BTreeMap::new(),
                busy_at: None,
                lag: Lag::default(),
                reads: LowPriorityCalls::new(
                    holders.reads_per_second,
                    limits::HOLDER_READS_AT_ONCE,
                ),
                portal_calls: LowPriorityCalls::new(
                    holders.registrations_per_second,
                    limits::PORTAL_CALLS_AT_ONCE,
                ),
            }),
            reject_rate: RejectRateLimiter::new(env.clone()),
            lists: Arc::default(),
            operator_calls: Arc::new(Semaphore::new(limits::ADMIN_CALLS_MAX)),
            staff_calls: Arc::new(Semaphore::new(limits::STAFF_CALLS_MAX)),
            calls_by_operator: Mutex::default(),
            slip_streams: Arc::new(Semaphore::new(limits::SLIP_STREAMS_MAX)),
            slips: Arc::new(Semaphore::new(limits::SLIPS_UNDER_WAY_MAX)),
            spare_time: SpareTime::default(),
            env,
        })
    }

    /// Admits a terminal's call until the permit is dropped. `time_left`: until its answer must be sent.
    pub(crate) async fn admit(
        self: &Arc<Self>,
        caller: Caller,
        time_left: Duration,
    ) -> Result<Permit, Status> {
        let now = self.env.monotonic();
        if self.state().policy.is_too_short(time_left, now) {
            self.count_rejection(caller);
            return Err(errors::too_many(&self.env));
        }
        let wait_max = limits::WAIT_MAX - caller.unread.min(limits::WAIT_MAX / 2);
        let until = now + wait_max.min(time_left / 2);
        if let Some(permit) = self.permit(caller, until).await {
            self.note_wait(caller, now);
            return Ok(permit);
        }
        // Pauses take effect only at the next customers. Fewer new connections free processor time at once.
        if caller.gateway_lacks_time && self.env.monotonic() >= until {
            self.intake
                .slow_handshakes(until + limits::SLOW_HANDSHAKES_TIME);
        }
        Err(self.reject(caller, now, time_left).await)
    }

    /// Counts a call that was rejected before it could wait for a permit.
    fn count_rejection(&self, caller: Caller) {
        self.state().counts(caller).rejected_total += 1;
    }

    fn note_wait(&self, caller: Caller, arrived_at: Duration) {
        let now = self.env.monotonic();
        // The newest connections get the handshakes, and open ones go first, so a call is quick however many terminals wait.
        let has_overtaken = self.intake.activity().handshakes_waiting >= limits::LATE_HANDSHAKES;
        let is_late = has_overtaken || caller.unread + (now - arrived_at) >= limits::LATE_CALL_WAIT;
        self.state().lag.note_call(is_late, now);
    }

    async fn reject(&self, caller: Caller, arrived_at: Duration, time_left: Duration) -> Status {
        let (now, jitter) = (self.env.monotonic(), self.jitter());
        let rejection @ Rejection { delay, .. } = self.state().reject(caller, now, jitter);
        let time = time_left
            .min(limits::CALL_TIMEOUT_DEFAULT)
            .saturating_sub(limits::HELD_REJECTION_MARGIN);
        let held = self.state().policy.terminals.hold(
            caller,
            rejection,
            arrived_at..arrived_at + time,
            now,
        );
        if !held.is_zero()
            && let Ok(_held) = self.held_rejections.try_acquire()
        {
            self.env.sleep(held).await;
            return errors::overloaded(
                delay
                    .saturating_sub(held)
                    .max(limits::RETRY_AFTER_OVERLOADED / 2),
            );
        }
        errors::overloaded(delay)
    }

    /// Returns when a rejected terminal may call again, at the latest at the deadline.
    pub async fn wait_for_capacity(
        &self,
        caller: Caller,
        deadline: Duration,
    ) -> Result<(), Status> {
        let _waiting = self.or_overloaded(self.waits.try_acquire())?;
        let is_overloaded = |now| {
            self.state()
                .policy
                .retries
                .is_overloaded(caller.lane(), now)
        };
        loop {
            let now = self.env.monotonic();
            if now >= deadline || !is_overloaded(now) {
                return Ok(());
            }
            self.env
                .sleep(limits::WAIT_CHECK_INTERVAL.min(deadline - now))
                .await;
        }
    }

    /// Notes a successful login, so that the terminal's first customer goes ahead.
    pub fn note_login(&self, session: &Session) {
        let caller = Caller::new(session, Kind::Check);
        self.state().policy.terminals.note_login(caller);
    }

    /// See [`Policy::upload_pause`].
    pub(crate) fn upload_pause(&self) -> Option<Duration> {
        let (state, now) = (self.state(), self.env.monotonic());
        state.policy.upload_pause(now, || self.jitter())
    }

    /// Slows a new connection down if its network floods the gateway.
    pub fn note_connection(&self, connection: &TlsStream) {
        self.reject_rate.connected(&connection.connect_info());
    }

    /// Admits a slip. It can wait as long as its upload does.
    pub async fn admit_slip(self: &Arc<Self>, caller: Caller) -> Result<SlipPermit, Status> {
        let too_many = || errors::too_many(&self.env);
        let slip = self.slips.clone().acquire_owned().await;
        let activity = || self.intake.activity();
        let is_away = || {
            let (state, now) = (self.state(), self.env.monotonic());
            state.policy.retries.keeps_customers_away(now)
        };
        self.spare_time.turn(activity, is_away, &self.env).await;
        Ok(SlipPermit {
            _under_way: slip.map_err(|_| too_many())?,
            _call: self
                .permit(caller, Duration::MAX)
                .await
                .ok_or_else(too_many)?,
        })
    }

    /// Admits a long list, which is answered with a stream.
    pub fn admit_list(&self, session: &Session) -> Result<ListPlace, Status> {
        let place = self.lists.open(session);
        place.ok_or_else(|| errors::too_many(&self.env))
    }

    /// Takes one of the permits of an operator or a connected system.
    pub fn admit_operator(&self, name: &str) -> Result<OperatorPlace, Status> {
        let own = {
            let mut calls = self.calls_by_operator.lock();
            // A console can state any number of names. Each permit keeps a reference to its semaphore.
            calls.retain(|_, own| Arc::strong_count(own) > 1);
            let own = calls.entry(name.to_owned());
            let own =
                own.or_insert_with(|| Arc::new(Semaphore::new(limits::CALLS_PER_OPERATOR_MAX)));
            Arc::clone(own)
        };
        // Only staff have names that no certificate can have.
        let of_staff = (!is_peer_name(name)).then(|| self.staff_calls.clone().try_acquire_owned());
        Ok(OperatorPlace {
            _own: self.or_overloaded(own.try_acquire_owned())?,
            _of_staff: self.or_overloaded(of_staff.transpose())?,
            _shared: self.or_overloaded(self.operator_calls.clone().try_acquire_owned())?,
        })
    }

    /// Rejects work that can wait, such as a report, while there is too much to do for terminals.
    pub fn ensure_not_busy(&self) -> Result<(), Status> {
        if self.is_busy() {
            return Err(errors::busy_with_terminals(&self.env));
        }
        Ok(())
    }

    /// Whether calls or new connections keep waiting here. See [`lag`].
    pub(crate) fn is_behind(&self) -> bool {
        self.state().lag.is_behind(self.env.monotonic())
    }

    /// What this gateway serves and rejects, by type of site.
    pub fn counts(&self) -> GetAdmissionResponse {
        let (state, now) = (self.state(), self.env.monotonic());
        let places = state.policy.limit.places();
        let weight = |class: Class| state.policy.weight(class.into(), now);
        let site_types = state.counts.iter().map(|(&class, counts)| {
            let all = state.counts.iter();
            let active = all.filter(|(other, it)| **other == class || it.serving + it.waiting > 0);
            let weights: f64 = active.map(|(class, _)| weight(*class)).sum();
            SiteTypeAdmission {
                site_type: match class {
                    Class::Logins => String::new(),
                    Class::Sites(site_type) => site_type.to_string(),
                },
                guaranteed: (f64::from(places) * weight(class) / weights) as u32,
                delay_ms: state.policy.retries.length(class.into(), now).as_millis() as u64,
                ..*counts
            }
        });
        GetAdmissionResponse {
            places,
            site_types: site_types.collect(),
            connections_refused_total: self.connections.refused(),
            ..GetAdmissionResponse::default()
        }
    }

    /// Admits an upload of slips. While customers wait, a few uploads go on, instead of many that all time out.
    pub fn admit_slip_stream(&self) -> Result<OwnedSemaphorePermit, Status> {
        let now = self.env.monotonic();
        let wait = self.spare_time.longest_wait(now);
        let has_enough = if self.is_busy() {
            wait > limits::UNREAD_USUAL || self.state().policy.has_enough_slips()
        } else {
            wait + self.state().policy.slip_wait(now) > limits::SLIP_WAIT_MAX
        };
        if !has_enough && let Ok(permit) = self.slip_streams.clone().try_acquire_owned() {
            return Ok(permit);
        }
        let (mut state, now) = (self.state(), self.env.monotonic());
        state.policy.reject_upload(now);
        Err(errors::too_many(&self.env))
    }

    /// Delays the rejection of an upload until shortly before its deadline, if its terminal ignores a delay. It would try again at once.
    pub async fn hold_upload(&self, caller: Caller, deadline: Option<Duration>) {
        let now = self.env.monotonic();
        let is_early = self.state().policy.terminals.is_early(
            Caller {
                kind: Kind::Check,
                ..caller
            },
            now,
        );
        if let Some(deadline) = deadline.filter(|_| is_early)
            && let Ok(_held) = self.held_rejections.try_acquire()
        {
            let time = deadline.saturating_sub(now).min(limits::CALL_TIMEOUT_MAX);
            self.env
                .sleep(time.saturating_sub(2 * limits::HELD_REJECTION_MARGIN))
                .await;
        }
    }

    /// When the answer must be sent, by the monotonic clock.
    pub fn deadline<T>(
        &self,
        request: &Request<T>,
        limits: TimeLimits,
    ) -> Result<Duration, Status> {
        let time = deadline::time_for_answer(Call::of(request).timeout, limits);
        if time.is_zero() {
            return Err(errors::deadline_passed());
        }
        Ok(self.env.monotonic() + time)
    }

    /// The deadline of a stream; `None`: its client did not set one.
    pub fn stream_deadline<T>(&self, request: &Request<T>) -> Result<Option<Duration>, Status> {
        let timeout = Call::of(request).timeout;
        timeout
            .map(|_| self.deadline(request, OPERATOR))
            .transpose()
    }

    /// Waits for a permit until this monotonic time.
    async fn permit(self: &Arc<Self>, caller: Caller, until: Duration) -> Option<Permit> {
        let mut receiver = None;
        let decision = {
            let (mut state, now) = (self.state(), self.env.monotonic());
            state.hand_out(now);
            state.policy.arrive(caller, now, || {
                let (sender, permit) = oneshot::channel();
                receiver = Some(permit);
                sender
            })
        };
        let started = match decision {
            Decision::Start(started) => started,
            Decision::Wait(ticket) => {
                Waiting::new(self, caller, ticket, receiver?)
                    .until(until)
                    .await?
            }
            Decision::Reject => return None,
        };
        let mut state = self.state();
        let counts = state.counts(caller);
        counts.serving += 1;
        counts.served_total += 1;
        Some(Permit {
            admission: self.clone(),
            caller,
            started,
            is_answered: false,
        })
    }

    fn lacks_time(&self) -> bool {
        spare_time::is_lacking(self.intake.activity(), self.env.monotonic())
    }

    /// Whether work that can wait should give way to customers.
    fn is_busy(&self) -> bool {
        self.intake.longest_wait() >= limits::WAIT_CHECK_INTERVAL
            || self.state().is_busy(self.env.monotonic())
    }

    /// A random number from 0 to 1.
    fn jitter(&self) -> f64 {
        self.env.random_u64() as f64 / u64::MAX as f64
    }

    fn or_overloaded<T>(&self, permit: Result<T, TryAcquireError>) -> Result<T, Status> {
        permit.map_err(|_| errors::too_many(&self.env))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    /// Gives the free permits to waiting calls.
    fn hand_out(&mut self, now: Duration) {
        while let Some((waiting, started)) = self.policy.next(now) {
            waiting
                .send(started)
                .expect("a call leaves the queue before it drops its receiver");
        }
    }

    /// See [`Policy::reject`].
    fn reject(&mut self, caller: Caller, now: Duration, jitter: f64) -> Rejection {
        self.busy_at = Some(now);
        self.counts(caller).rejected_total += 1;
        self.policy.reject(caller, now, jitter)
    }

    fn is_busy(&self, now: Duration) -> bool {
        self.busy_at.is_some_and(|at| now < at + limits::BUSY_TIME)
    }

    fn counts(&mut self, caller: Caller) -> &mut SiteTypeAdmission {
        self.counts.entry(caller.class).or_default()
    }
}

impl Permit {
    /// The pause that the answer to this call asks for. See [`Policy::pause`].
    pub(crate) fn pause(&self) -> Option<Duration> {
        let admission = &self.admission;
        let (mut state, now) = (admission.state(), admission.env.monotonic());
        let pause = state
            .policy
            .pause(self.caller, now, || admission.jitter())?;
        state.busy_at = Some(now);
        Some(pause)
    }

    /// Ends a call that has succeeded.
    pub(crate) fn answered(mut self) {
        self.is_answered = true;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let (mut state, now) = (self.admission.state(), self.admission.env.monotonic());
        state
            .policy
            .end(self.caller, self.started, self.is_answered, now);
        state.counts(self.caller).serving -= 1;
        state.hand_out(now);
    }
}

impl<'a> Waiting<'a> {
    fn new(
        admission: &'a Admission,
        caller: Caller,
        ticket: Ticket,
        permit: oneshot::Receiver<Started>,
    ) -> Self {
        admission.state().counts(caller).waiting += 1;
        Self {
            admission,
            caller,
            ticket,
            permit,
        }
    }

    async fn until(mut self, end: Duration) -> Option<Started> {
        let env = &self.admission.env;
        loop {
            let left = end.saturating_sub(env.monotonic());
            if left.is_zero() {
                return self.permit.try_recv().ok();
            }
            let time = left.min(limits::WAIT_CHECK_INTERVAL);
            if let Ok(granted) = env.timeout(time, &mut self.permit).await {
                return granted.ok();
            }
            let (mut state, now) = (self.admission.state(), env.monotonic());
            if self.caller.kind != Kind::Slip {
                state.busy_at = Some(now);
            }
            // Permits also become free without an end of a call: when the limit rises, and when calls stall.
            state.hand_out(now);
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let (mut state, now) = (self.admission.state(), self.admission.env.monotonic());
        state.policy.give_up(self.caller, self.ticket);
        state.counts(self.caller).waiting -= 1;
        if let Ok(started) = self.permit.try_recv() {
            state.policy.end(self.caller, started, false, now);
            state.hand_out(now);
        }
    }
}
