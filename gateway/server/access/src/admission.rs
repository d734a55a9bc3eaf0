//! Which calls are served, how many at once, and for how long.
//!
//! [`guard`] asks here before a call's message is decoded. A terminal's call needs a permit. This module lets it wait, and applies what
//! [`crate::overload`] decides. A call that gets no permit in time fails with `OVERLOADED` and a retry-after delay. Connections with too
//! many calls that are not served are read more slowly (see [`reject_rate`]).
//!
//! Every call, whatever it is for, also counts among the [`open_calls`] until its answer was taken. [`operators`] and long [`lists`] have
//! fixed limits of their own, so that none of them can crowd out sales. [`uploads`] and calls of [`low_priority`] get what terminals leave.

mod call;
mod deadline;
mod error_bodies;
mod guard;
mod lists;
mod low_priority;
mod majority;
mod message;
mod metadata;
mod open_calls;
mod operators;
mod reject_rate;
#[cfg(test)]
mod replay;
#[cfg(test)]
mod tests;
mod traces;
mod uploads;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use quorate_link::{Env, Shares, Started, TlsStream, intake::Intake};
use quorate_proto::admin::{GetAdmissionResponse, SiteTypeAdmission};
use tokio::sync::{Semaphore, TryAcquireError, oneshot};
use tonic::{Request, Status, transport::server::Connected as _};

pub use call::Call;
pub use deadline::{
    HEADER as TIMEOUT_HEADER, OPERATOR, TERMINAL, TimeLimits, read as read_timeout, time_for_answer,
};
pub use error_bodies::ErrorBodies;
pub use guard::{ClientAddress, Gate, Guard, with_reason};
pub use low_priority::{LowPriorityCaller, LowPriorityPermit};
pub use message::collect as collect_message;
pub use metadata::Malformed;
pub use open_calls::OpenCalls;
pub use operators::OperatorPlace;
pub use uploads::SlipPermit;

pub use crate::overload::{Caller, Kind};
use crate::{
    auth::Session,
    config::HoldersConfig,
    errors, limits,
    overload::{Class, Decision, Lane, Policy, Ticket},
};
use lists::{ListPlace, Lists};
use low_priority::LowPriorityCalls;
use operators::OperatorCalls;
use reject_rate::RejectRateLimiter;
use uploads::Uploads;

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
    operators: OperatorCalls,
    uploads: Uploads,
    env: Env,
}

/// The right of a terminal's call to be served. Dropping it lets the next call in.
pub(crate) struct Permit {
    admission: Arc<Admission>,
    caller: Caller,
    started: Started,
    is_answered: bool,
}

struct State {
    policy: Policy<oneshot::Sender<Started>>,
    counts: BTreeMap<Class, SiteTypeAdmission>,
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
            operators: OperatorCalls::new(),
            uploads: Uploads::new(),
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
        if self.state().policy.permits.is_too_short(time_left, now) {
            self.count_rejection(caller);
            return Err(errors::too_many(&self.env));
        }
        let until = now + limits::WAIT_MAX.min(time_left / 2);
        if let Some(permit) = self.permit(caller, until).await {
            return Ok(permit);
        }
        // Pauses take effect only at the next customers. Fewer new connections free processor time at once.
        if self.env.monotonic() >= until && self.state().policy.pressure.lacks_time(now) {
            self.intake
                .slow_handshakes(until + limits::SLOW_HANDSHAKES_TIME);
        }
        Err(self.reject(caller, now, time_left).await)
    }

    /// Counts a call that was rejected before it could wait for a permit.
    fn count_rejection(&self, caller: Caller) {
        self.state().counts(caller).rejected_total += 1;
    }

    async fn reject(&self, caller: Caller, arrived_at: Duration, time_left: Duration) -> Status {
        let time = time_left.min(limits::CALL_TIMEOUT_DEFAULT);
        let call = arrived_at..arrived_at + time.saturating_sub(limits::HELD_REJECTION_MARGIN);
        let (mut delay, held) = {
            let (mut state, now) = (self.state(), self.env.monotonic());
            state.counts(caller).rejected_total += 1;
            let rejection = state.policy.reject(caller, now, self.jitter());
            let held = state.policy.terminals.hold(caller, rejection, call, now);
            (rejection.delay, held)
        };
        if !held.is_zero()
            && let Ok(_held) = self.held_rejections.try_acquire()
        {
            self.env.sleep(held).await;
            delay = (delay.saturating_sub(held)).max(limits::RETRY_AFTER_OVERLOADED / 2);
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
            let pressure = &self.state().policy.pressure;
            pressure.is_busy(now) && pressure.is_overloaded(caller.lane(), now)
        };
        loop {
            let now = self.env.monotonic();
            if now >= deadline || !is_overloaded(now) {
                return Ok(());
            }
            let time = limits::WAIT_CHECK_INTERVAL.min(deadline - now);
            self.env.sleep(time).await;
        }
    }

    /// Notes a successful login, so that the terminal's first customer goes ahead.
    pub fn note_login(&self, session: &Session) {
        let caller = Caller::new(session, Kind::Check);
        self.state().policy.terminals.note_login(caller);
    }

    /// Slows a new connection down if its network floods the gateway.
    pub fn note_connection(&self, connection: &TlsStream) {
        self.reject_rate.connected(&connection.connect_info());
    }

    /// Admits a long list, which is answered with a stream.
    pub fn admit_list(&self, session: &Session) -> Result<ListPlace, Status> {
        let place = self.lists.open(session);
        place.ok_or_else(|| errors::too_many(&self.env))
    }

    /// Takes one of the permits of an operator or a connected system.
    pub fn admit_operator(&self, name: &str) -> Result<OperatorPlace, Status> {
        self.or_overloaded(self.operators.admit(name))
    }

    /// Rejects work that can wait, such as a report, while there is too much to do for terminals.
    pub fn ensure_not_busy(&self) -> Result<(), Status> {
        if self.state().policy.pressure.is_busy(self.env.monotonic()) {
            return Err(errors::busy_with_terminals(&self.env));
        }
        Ok(())
    }

    /// Whether the nodes should make larger entries, because calls or new connections keep waiting here.
    pub(crate) fn wants_batches(&self) -> bool {
        let now = self.env.monotonic();
        self.state().policy.pressure.wants_batches(now)
    }

    /// What this gateway serves and rejects, by type of site.
    pub fn counts(&self) -> GetAdmissionResponse {
        let (state, now) = (self.state(), self.env.monotonic());
        let (places, pressure) = (state.policy.permits.limit.places(), &state.policy.pressure);
        let weight = |class: Class| pressure.weight(class.into(), now);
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
                delay_ms: pressure.delay(class.into(), now).as_millis() as u64,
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
        let (mut receiver, reads) = (None, self.intake.activity());
        let (decision, weights) = {
            let (mut state, now) = (self.state(), self.env.monotonic());
            state.hand_out(now);
            let decision = state.policy.arrive(caller, reads, now, || {
                let (sender, permit) = oneshot::channel();
                receiver = Some(permit);
                sender
            });
            let weight = |lane: Lane| {
                (
                    lane.class_of_reads(),
                    state.policy.pressure.weight(lane, now),
                )
            };
            (decision, [caller.lane(), Lane::Logins].map(weight))
        };
        self.intake.set_weights(weights);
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
        while let Some((waiting, started)) = self.policy.permits.next(&self.policy.pressure, now) {
            waiting
                .send(started)
                .expect("a call leaves the queue before it drops its receiver");
        }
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
        state.policy.pause(self.caller, now, || admission.jitter())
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
            // Permits also become free without an end of a call: when the limit rises, and when calls stall.
            self.admission.state().hand_out(env.monotonic());
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let (mut state, now) = (self.admission.state(), self.admission.env.monotonic());
        state.policy.permits.give_up(self.caller, self.ticket);
        state.counts(self.caller).waiting -= 1;
        if let Ok(started) = self.permit.try_recv() {
            state.policy.end(self.caller, started, false, now);
            state.hand_out(now);
        }
    }
}
