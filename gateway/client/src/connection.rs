//! Connections to the gateways: which one is called, how often a call is tried, how long it may take.
//!
//! State owned: the gateways, which of them is in use, the retry budget. Invariants: an attempt is retried only
//! if [`Attempt::retryable`] is set, only inside the deadline, and only if the budget allows it; an attempt that never
//! left this machine, or that moves from a lost gateway to one not tried yet, costs no budget. If any attempt may have
//! been carried out, the call's error says so.

use std::{
    future::Future,
    ops::Range,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::FutureExt as _;
use quorate_link::{ChannelOptions, Env, TlsClient, TlsError};
use quorate_proto::{reach::NEEDS_MAJORITY_HEADER, status::ErrorReason};
use thiserror::Error;
use tonic::{Request, Status, metadata::MetadataValue, transport::Channel};

use crate::{
    channel::Link,
    deadline::{ATTEMPT_TIME_MIN, Deadline},
    error::Failed,
    gateways::{Gateways, Role, Route},
    majority::Choice,
    outcome::Attempt,
    retry::{Budget, RetryPolicy},
    second_attempt,
};

/// How a connection behaves.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionOptions {
    /// Pauses between attempts.
    pub retry: RetryPolicy,
    /// Timeouts and windows of the channels. Without `keepalive_while_idle`, a terminal tests a silent gateway with a call, not with pings.
    /// After `connect_timeout`, or half the time of a short call, a terminal also dials the next gateway, but goes on waiting for the first.
    pub channel: ChannelOptions,
}

impl Default for ConnectionOptions {
    /// For a terminal: a gateway that disappears during a call is noticed within 4 s on a fast line, unless it has deferred the
    /// connection in an overload. An idle terminal sends nothing, so that tens of thousands of them cost a gateway nothing.
    fn default() -> Self {
        Self {
            retry: RetryPolicy::default(),
            channel: ChannelOptions {
                keepalive_while_idle: false,
                ..ChannelOptions::default()
            },
        }
    }
}

/// Why a connection cannot be set up. Nothing is dialled before the first call.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The list of gateways is empty.
    #[error("no gateway is configured")]
    NoGateway,
    /// The caller is not inside a tokio runtime.
    #[error(
        "a connection needs a tokio runtime: open it inside `block_on`, or in an async function"
    )]
    NoRuntime,
    /// The channel's TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Connections to the gateways of one cluster, one of which is in use. Cheap to clone; clones share
/// everything.
#[derive(Clone)]
pub struct Connection {
    shared: Arc<Shared>,
    role: Role,
}

struct Shared {
    gateways: Arc<Gateways>,
    choice: Choice,
    retry: RetryPolicy,
    budget: Budget,
    connect_timeout: Duration,
    retries: AtomicU64,
    env: Env,
}

impl Connection {
    /// Prepares connections to `addresses` (`host:port`), the first of which is used until it fails. A terminal returns to it
    /// if it was down, and the gateway that has taken over is overloaded. An operator also leaves a gateway that reaches no majority
    /// of the nodes, unless no other reaches more.
    /// Must run inside the runtime that will drive the calls.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(
        addresses: &[String],
        tls: &TlsClient,
        options: ConnectionOptions,
        env: Env,
    ) -> Result<Self, OpenError> {
        if addresses.is_empty() {
            return Err(OpenError::NoGateway);
        }
        tokio::runtime::Handle::try_current().map_err(|_| OpenError::NoRuntime)?;
        let gateways = Gateways::new(addresses, tls, options.channel, env.clone());
        Ok(Self {
            role: Role::Operator,
            shared: Arc::new(Shared {
                gateways,
                choice: Choice::default(),
                retry: options.retry,
                budget: Budget::new(),
                connect_timeout: options.channel.connect_timeout,
                retries: AtomicU64::new(0),
                env,
            }),
        })
    }

    /// The gateway that the next call goes to.
    #[must_use]
    pub fn gateway(&self) -> &str {
        self.shared.gateways.current().1
    }

    /// Attempts beyond the first of their calls, since the connection was opened.
    #[must_use]
    pub fn retries(&self) -> u64 {
        self.shared.retries.load(Ordering::Relaxed)
    }

    pub(crate) fn for_terminal(self) -> Self {
        Self {
            role: Role::Terminal,
            ..self
        }
    }

    pub(crate) fn env(&self) -> &Env {
        &self.shared.env
    }

    /// The gateway in use, for an operator's streams: they are not repeated as a whole.
    pub(crate) fn channel(&self) -> (usize, &str, Channel) {
        let (index, address) = self.shared.gateways.current();
        (
            index,
            address,
            self.shared.gateways.operator_link(index).channel.clone(),
        )
    }

    /// A request of an operator. See [`majority`](crate::majority).
    pub(crate) fn preferring_majority<T>(&self, mut request: Request<T>) -> Request<T> {
        let Shared {
            gateways,
            choice,
            env,
            ..
        } = &*self.shared;
        if choice.needs_majority(gateways, env) {
            let yes = MetadataValue::from_static("true");
            request.metadata_mut().insert(NEEDS_MAJORITY_HEADER, yes);
        }
        request
    }

    /// Chooses the gateway for the next attempt at an operator's stream, which has failed at gateway `index`.
    pub(crate) async fn after_stream(&self, index: usize, judged: &Attempt) {
        let Shared {
            gateways,
            choice,
            env,
            ..
        } = &*self.shared;
        if judged.lacks_majority {
            choice.make(gateways, index, Duration::MAX, env).await;
        } else if judged.unreachable {
            self.leave(index);
        }
    }

    pub(crate) fn address(&self, index: usize) -> &str {
        self.shared.gateways.address(index)
    }

    /// The monotonic times between which the gateway in use has last left this terminal's connection unread.
    pub(crate) fn last_deferral(&self) -> Option<Range<Duration>> {
        let gateways = &self.shared.gateways;
        gateways
            .terminal_link(gateways.current().0)?
            .last_deferral()
    }

    /// Whether a terminal's gateway is known to be overloaded, or is being replaced.
    pub(crate) fn is_busy(&self) -> bool {
        let gateways = &self.shared.gateways;
        let link = gateways.terminal_link(gateways.current().0);
        link.is_some_and(|it| it.is_busy())
    }

    pub(crate) fn round_trip(&self) -> Option<Duration> {
        self.shared.gateways.round_trip.get()
    }

    /// Waits until a gateway is connected, or connecting has failed.
    pub(crate) async fn establish(&self, time_limit: Duration) {
        let Shared { gateways, env, .. } = &*self.shared;
        let _is_reported_by_the_call = env
            .timeout(time_limit, gateways.route(self.role, time_limit))
            .await;
    }

    /// Waits until a request may be sent, or connecting has failed. Fails itself if that is too late for this deadline.
    pub(crate) async fn route(&self, deadline: Deadline) -> Result<Route, Failed> {
        let Shared { gateways, env, .. } = &*self.shared;
        let left = deadline.left(env);
        let route = env.timeout(left, gateways.route(self.role, left)).await;
        let route = route.map_err(|_| Failed::unconnected(self.gateway(), gateways.count()))?;
        if let (_, Ok(link)) = &route {
            let read = link.wait_until_read(deadline.left(env)).await;
            read.inspect_err(|_| self.note_overload())?;
        }
        Ok(route)
    }

    /// Makes one call: `attempt` sends the request over a channel, with the time it may take.
    pub(crate) async fn call<T, F, Answer>(
        &self,
        deadline: Deadline,
        mut attempt: F,
    ) -> Result<T, Failed>
    where
        F: FnMut(Channel, Duration) -> Answer + Send,
        Answer: Future<Output = Result<T, Status>> + Send,
    {
        let Shared {
            gateways,
            choice,
            budget,
            env,
            ..
        } = &*self.shared;
        budget.deposit();
        let mut attempts = 0;
        let mut maybe_done = false;
        let (mut was_unreachable, mut has_only_first_refused) = (false, false);
        loop {
            let began_at = env.monotonic();
            let (index, link) = self.route(deadline).await.map_err(|failed| Failed {
                attempts: attempts + failed.attempts,
                maybe_done,
                ..failed
            })?;
            let left = deadline.left(env);
            if left.is_zero() {
                return Err(Failed::late(attempts, maybe_done));
            }
            attempts += 1;
            let is_busy = || link.as_ref().is_ok_and(|it| it.is_busy());
            let is_repeated = AtomicBool::new(false);
            let answer = match &link {
                Ok(link) => {
                    let first = pin!(attempt(link.channel.clone(), left));
                    let second = async {
                        // Boxed after the wait, because few calls get so far.
                        env.sleep(second_attempt::SILENCE_USUAL).await;
                        let at = (index, &**link);
                        self.repeat_elsewhere(at, deadline, &mut attempt, &is_repeated)
                            .boxed()
                            .await
                    };
                    let is_sent = || is_repeated.load(Ordering::Relaxed);
                    let answer =
                        second_attempt::first_success(link.run(first, left), second, is_sent);
                    env.timeout(left, answer).await
                }
                Err(status) => Ok(Err(status.clone())),
            };
            let status = match answer {
                Ok(Ok(answer)) => {
                    self.shared
                        .gateways
                        .round_trip
                        .note_call(left.saturating_sub(deadline.left(env)));
                    if has_only_first_refused {
                        self.shared.gateways.note_first_down();
                    }
                    return Ok(answer);
                }
                Ok(Err(status)) => status,
                Err(_elapsed) => {
                    // A working gateway answers before the deadline, so the next call avoids this one.
                    if left >= ATTEMPT_TIME_MIN && !is_busy() {
                        self.leave(index);
                    }
                    return Err(Failed::late(attempts, true));
                }
            };
            let judged = Attempt::judge(&status);
            maybe_done |= judged.maybe_done || is_repeated.load(Ordering::Relaxed);
            if judged.lacks_majority {
                let chosen = choice.make(gateways, index, deadline.left(env), env);
                chosen.boxed().await;
                continue;
            }
            let time = env.monotonic() - began_at;
            if judged.reason == Some(ErrorReason::Overloaded) {
                self.note_overload();
                if has_only_first_refused {
                    self.shared.gateways.note_first_down();
                }
            }
            let is_refused = judged.never_sent() && time < self.shared.connect_timeout;
            has_only_first_refused = index == 0 && is_refused && !was_unreachable;
            was_unreachable |= judged.unreachable;
            // The channel has a timer of its own for the deadline, which may end first.
            let is_only_late = deadline.left(env) < ATTEMPT_TIME_MIN && is_busy();
            if judged.unreachable && !is_only_late {
                self.leave(index);
            }
            // Where `leave` has another address to go to, it has done so.
            let is_still_in_use = gateways.current().0 == index;
            if judged.found_no_shard(time) && is_still_in_use && !is_busy() {
                drop(gateways.search(self.role, index));
            }
            // While another gateway is untried, a short limit finds that one sooner.
            if let (Role::Operator, Ok(link)) = (self.role, &link)
                && judged.never_sent()
                && time >= link.connect_timeout
                && !self.has_untried(attempts)
            {
                gateways.connect_for_longer(index, link);
            }
            let pause_max = if maybe_done {
                // Only another attempt can find out whether the request was carried out.
                deadline.left(env)
            } else if judged.reason == Some(ErrorReason::Overloaded) {
                deadline.wait_max(env)
            } else {
                deadline.left(env).saturating_sub(ATTEMPT_TIME_MIN)
            };
            match self.pause_before_next(&judged, attempts) {
                Some(pause) if pause < pause_max => {
                    tracing::debug!(attempts, ?pause, message = status.message(), "retrying");
                    self.shared.retries.fetch_add(1, Ordering::Relaxed);
                    if !pause.is_zero() {
                        env.sleep(pause).await;
                    }
                }
                _ => {
                    return Err(Failed::new(
                        judged,
                        &status,
                        self.address(index),
                        attempts,
                        maybe_done,
                    ));
                }
            }
        }
    }

    /// Makes the [`second_attempt`] of a call that gateway `index` has left unanswered for the usual time, if one is due and another
    /// gateway is ready. Sets `is_sent` before.
    async fn repeat_elsewhere<T, Answer: Future<Output = Result<T, Status>>>(
        &self,
        (index, link): (usize, &Link),
        deadline: Deadline,
        attempt: &mut impl FnMut(Channel, Duration) -> Answer,
        is_sent: &AtomicBool,
    ) -> Option<T> {
        let Shared {
            gateways,
            budget,
            env,
            ..
        } = &*self.shared;
        if self.role == Role::Operator || gateways.count() == 1 {
            return None;
        }
        let round_trip = self.round_trip().unwrap_or_default();
        if !second_attempt::is_due(link, round_trip, env).await {
            return None;
        }
        if gateways.current().0 == index {
            gateways.search(self.role, index).await;
        }
        let (other, left) = (gateways.current().0, deadline.left(env));
        let other = gateways.terminal_link(other).filter(|_| other != index)?;
        if left < ATTEMPT_TIME_MIN || other.is_busy() || !budget.withdraw() {
            return None;
        }
        self.shared.retries.fetch_add(1, Ordering::Relaxed);
        is_sent.store(true, Ordering::Relaxed);
        let answer = pin!(attempt(other.channel.clone(), left));
        let answer = other.run(answer, left).await;
        if answer
            .as_ref()
            .is_err_and(|it| Attempt::judge(it).reason == Some(ErrorReason::Overloaded))
        {
            self.note_overload();
        }
        answer.ok()
    }

    /// How long to wait before the next attempt; `None`: do not retry.
    pub(crate) fn pause_before_next(&self, judged: &Attempt, attempts: u32) -> Option<Duration> {
        let shared = &*self.shared;
        if !judged.retryable {
            return None;
        }
        if judged.unreachable && self.has_untried(attempts) {
            // The request goes at once to each gateway that has not been tried yet.
            return Some(Duration::ZERO);
        }
        // An attempt that never left this machine costs the service nothing.
        if !judged.never_sent() && !shared.budget.withdraw() {
            return None;
        }
        let random = shared.env.random_u64();
        Some(shared.retry.pause(attempts, judged.retry_after, random))
    }

    /// See [`Gateways::note_overload`]. Operators are too few to overload a gateway.
    pub(crate) fn note_overload(&self) {
        if self.role == Role::Terminal {
            self.shared.gateways.note_overload();
        }
    }

    fn has_untried(&self, attempts: u32) -> bool {
        (attempts as usize) < self.shared.gateways.count()
    }

    /// Switches from gateway `index` to the next one, unless another call has done so already.
    pub(crate) fn leave(&self, index: usize) {
        self.shared.gateways.leave(index, 1);
    }
}
