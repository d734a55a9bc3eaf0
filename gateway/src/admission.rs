//! Which calls are served, how many at once, and for how long.
//!
//! [`guard`] asks here before a call's message is decoded. A terminal's call needs a permit, and [`policy`] decides who gets one. A
//! rejected call fails with `OVERLOADED` and a delay from the [`retry_scheduler`]. A terminal that calls `WaitForCapacity` may
//! return earlier if the overload ends.
//!
//! New connections are taken more slowly while calls are slow, so that handshakes leave time for sales. Connections with too many calls
//! that are not served are read more slowly (see [`reject_rate`]).
//!
//! Every call, whatever it is for, also counts among the [`open_calls`] until its answer was taken. Operators, uploads of slips and
//! long lists have fixed limits of their own, so that none of them can crowd out sales. [`holder_reads`] get only what terminals leave.

mod caller;
mod deadline;
mod error_bodies;
mod guard;
mod holder_reads;
mod lists;
mod message;
mod metadata;
mod open_calls;
mod policy;
mod reject_rate;
#[cfg(test)]
mod replay;
mod retry_scheduler;
#[cfg(test)]
mod tests;
mod traces;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use quorate_link::{Env, Started, TlsStream, identity::is_peer_name};
use quorate_proto::admin::{GetAdmissionResponse, SiteTypeAdmission};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError, oneshot};
use tonic::{Request, Status, transport::server::Connected as _};

pub(crate) use caller::{Caller, Kind};
pub(crate) use deadline::{
    HEADER as TIMEOUT_HEADER, OPERATOR, TERMINAL, TimeLimits, has_passed, time_for_answer,
};
pub(crate) use error_bodies::ErrorBodies;
pub(crate) use guard::{ClientAddress, Gate, Guard, with_reason};
pub(crate) use holder_reads::{HolderReader, ReadPermit};
pub(crate) use message::collect as collect_message;
pub(crate) use metadata::Malformed;
pub(crate) use open_calls::OpenCalls;

use crate::{auth::Session, errors, fair_lock::FairLock, limits};
use caller::Class;
use holder_reads::HolderReads;
use lists::{ListPlace, Lists};
use policy::{Decision, Policy, Turn};
use reject_rate::RejectRateLimiter;
use retry_scheduler::RetryScheduler;

/// The limits on the calls of one gateway.
pub(crate) struct Admission {
    state: Mutex<State>,
    reject_rate: RejectRateLimiter,
    lists: Arc<Lists>,
    operator_calls: Arc<Semaphore>,
    /// Of these, the calls that consoles make for staff.
    staff_calls: Arc<Semaphore>,
    /// By name, for those who have a call under way.
    calls_by_operator: Mutex<BTreeMap<String, Arc<Semaphore>>>,
    slip_streams: Arc<Semaphore>,
    slips: Arc<Semaphore>,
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
pub(crate) struct SlipPermit {
    _call: Permit,
    _under_way: OwnedSemaphorePermit,
}

/// The permits of an operator's call.
pub(crate) struct OperatorPlace {
    _own: OwnedSemaphorePermit,
    _of_staff: Option<OwnedSemaphorePermit>,
    _shared: OwnedSemaphorePermit,
}

struct State {
    policy: Policy<oneshot::Sender<Started>>,
    rejections: BTreeMap<Class, Rejections>,
    /// When the last call was rejected for lack of a permit.
    rejected_at: Option<Duration>,
    /// When it is the turn of the next new connection.
    next_connection_at: Duration,
    reads: HolderReads,
}

/// The rejected calls of one class.
#[derive(Default)]
struct Rejections {
    /// Since this process started.
    total: u64,
    retries: RetryScheduler,
    /// Of the terminals that wait for capacity, the one that is called back next holds the lock.
    line: Arc<FairLock<()>>,
}

/// A call in the queue. Dropping it takes the call out, and returns a permit that it has not taken.
struct Waiting<'a> {
    admission: &'a Admission,
    caller: Caller,
    turn: Turn,
    permit: oneshot::Receiver<Started>,
}

impl Admission {
    #[cfg(test)]
    pub(crate) fn new(env: Env) -> Arc<Admission> {
        Self::with_holder_budget(limits::HOLDER_READS_PER_SECOND_DEFAULT, env)
    }

    /// `reads_per_second`: see [`HoldersConfig`](crate::HoldersConfig).
    pub(crate) fn with_holder_budget(reads_per_second: u32, env: Env) -> Arc<Admission> {
        Arc::new(Admission {
            state: Mutex::new(State {
                policy: Policy::new(),
                rejections: BTreeMap::new(),
                rejected_at: None,
                next_connection_at: Duration::ZERO,
                reads: HolderReads::new(reads_per_second),
            }),
            reject_rate: RejectRateLimiter::new(env.clone()),
            lists: Arc::default(),
            operator_calls: Arc::new(Semaphore::new(limits::ADMIN_CALLS_MAX)),
            staff_calls: Arc::new(Semaphore::new(limits::STAFF_CALLS_MAX)),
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
        let mut permit = None;
        let decision = {
            let (mut state, now) = (self.state(), self.env.monotonic());
            if !state.policy.limit.can_end_within(time_left, now) {
                return Err(errors::overloaded(state.retry_after(caller, now)));
            }
            // Permits also become free without an end of a call: when the limit rises, and when calls stall.
            state.hand_out(now);
            state.policy.arrive(caller, now, || {
                let (sender, receiver) = oneshot::channel();
                permit = Some(receiver);
                sender
            })
        };
        let started = match (decision, permit) {
            (Decision::Start(started), _) => Some(started),
            (Decision::Wait(turn), Some(permit)) => {
                let mut waiting = Waiting {
                    admission: self,
                    caller,
                    turn,
                    permit,
                };
                let time = limits::WAIT_MAX.min(time_left / 2);
                let granted = self.env.timeout(time, &mut waiting.permit).await;
                granted.ok().and_then(Result::ok)
            }
            _ => None,
        };
        let Some(started) = started else {
            let delay = self.state().reject(caller, self.env.monotonic());
            return Err(errors::overloaded(delay));
        };
        Ok(Permit {
            admission: self.clone(),
            caller,
            started,
            is_answered: false,
        })
    }

    /// Returns when a rejected terminal may call again, at the latest at the deadline. Sites of one type are called back in turn.
    pub(crate) async fn wait_for_capacity(&self, caller: Caller, deadline: Duration) {
        let line = Arc::clone(&self.state().rejections(caller).line);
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
        self.reject_rate.connected(&connection.connect_info());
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
    pub(crate) fn ensure_not_busy(&self) -> Result<(), Status> {
        let now = self.env.monotonic();
        let rejected_at = self.state().rejected_at;
        if rejected_at.is_some_and(|at| now < at + limits::BUSY_TIME) {
            return Err(errors::busy_with_terminals(&self.env));
        }
        Ok(())
    }

    /// What this gateway serves and rejects, by type of site.
    pub(crate) fn counts(&self) -> GetAdmissionResponse {
        let State {
            policy, rejections, ..
        } = &*self.state();
        let site_types = policy
            .classes()
            .iter()
            .map(|(class, calls)| SiteTypeAdmission {
                site_type: match class {
                    Class::Logins => String::new(),
                    Class::Sites(site_type) => site_type.to_string(),
                },
                serving: calls.serving(),
                waiting: calls.waiting(),
                guaranteed: policy.share(*class),
                served_total: calls.served_total,
                rejected_total: rejections.get(class).map_or(0, |it| it.total),
                ..SiteTypeAdmission::default()
            });
        GetAdmissionResponse {
            places: policy.limit.places(),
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

    /// Notes that a call got no permit, and returns its retry-after delay.
    fn reject(&mut self, caller: Caller, now: Duration) -> Duration {
        self.rejected_at = Some(now);
        // The gateway itself tries a slip again. It takes none of its site's turns, and delays no call-back.
        if caller.kind == Kind::Slip {
            return limits::SLIP_PAUSE;
        }
        self.rejections(caller).retries.note_full(now);
        self.retry_after(caller, now)
    }

    fn retry_after(&mut self, caller: Caller, now: Duration) -> Duration {
        let interval = self.policy.limit.interval(now);
        let rejections = self.rejections(caller);
        rejections.total += 1;
        rejections.retries.next(caller.source.origin, now, interval)
    }

    /// See [`RetryScheduler::call_back`].
    fn call_back(&mut self, caller: Caller, now: Duration) -> Result<(), Duration> {
        let interval = self.policy.limit.interval(now);
        let retries = &mut self.rejections(caller).retries;
        retries.call_back(caller.source.origin, now, interval)
    }

    fn rejections(&mut self, caller: Caller) -> &mut Rejections {
        self.rejections.entry(caller.class).or_default()
    }

    /// How long one more new connection must wait.
    fn pace_connection(&mut self, now: Duration) -> Duration {
        let interval = self.policy.limit.interval(now) * limits::CALLS_PER_NEW_CONNECTION;
        let turn = self.next_connection_at.max(now);
        self.next_connection_at = turn + interval.min(limits::CONNECTION_INTERVAL_MAX);
        turn.saturating_sub(now + limits::CONNECTIONS_AHEAD_MAX)
    }
}

impl Permit {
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
        state.hand_out(now);
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let (mut state, now) = (self.admission.state(), self.admission.env.monotonic());
        state.policy.give_up(self.caller, self.turn);
        if let Ok(started) = self.permit.try_recv() {
            state.policy.end(self.caller, started, false, now);
            state.hand_out(now);
        }
    }
}
