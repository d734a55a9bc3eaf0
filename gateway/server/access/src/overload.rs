//! Overload control: whose call is served, and how long the others stay away. Pure; all times are monotonic.
//!
//! [`Pressure`] says how far behind each [`Lane`] is, and whether processor time is short. Three things follow from it:
//!
//! 1. **The order of reads.** A gateway without idle time reads the connections of each lane by its [weight](Pressure::weight).
//! 2. **The [`permits`].** Calls that were read share them by the same weights.
//! 3. **Each terminal's delay.** A rejection delivers it, or a pause in the answer to a sale, which saves that rejection.
//!
//! [`crate::admission`] applies these decisions to calls and connections. ADR 9 gives the reasons.

mod caller;
mod permits;
mod pressure;
mod sites;
mod terminals;
#[cfg(test)]
mod tests;
mod turns;

use std::time::Duration;

use quorate_link::{Started, intake::Activity};

pub use caller::{Caller, Kind};
pub(crate) use caller::{Class, Lane, network_of};
#[cfg(test)]
pub(crate) use caller::{Origin, Source};
pub(crate) use permits::{Decision, Ticket};

use crate::limits;
use permits::Permits;
use pressure::Pressure;
use terminals::{Rejection, Terminals};

/// The overload control of one gateway. `T` wakes a call that waits for a permit.
pub(crate) struct Policy<T> {
    pub(crate) pressure: Pressure,
    pub(crate) permits: Permits<T>,
    pub(crate) terminals: Terminals,
    /// Counts the calls that were read late.
    late_calls: u64,
}

impl<T> Policy<T> {
    pub(crate) fn new() -> Self {
        Self {
            pressure: Pressure::default(),
            permits: Permits::new(),
            terminals: Terminals::default(),
            late_calls: 0,
        }
    }

    /// Decides on a call that was just read. `reads` is the state of the gateway's intake, and `waiter` is called if the call waits.
    pub(crate) fn arrive(
        &mut self,
        caller: Caller,
        reads: Activity,
        now: Duration,
        waiter: impl FnOnce() -> T,
    ) -> Decision {
        let permit_wait = self.permits.longest_wait(caller.lane(), now);
        self.pressure.note_call(caller, permit_wait, reads, now);
        // A visit that has begun is never turned away, or its first call would be wasted.
        let continues = self.terminals.resume(caller);
        if !continues {
            self.pressure.note_visit(caller, now);
            if self.is_early(caller, now) || self.is_too_late(caller) {
                return Decision::Reject;
            }
        }
        self.permits
            .ask(caller, continues, &self.pressure, now, waiter)
    }

    /// Takes a permit back.
    pub(crate) fn end(
        &mut self,
        caller: Caller,
        permit: Started,
        is_answered: bool,
        now: Duration,
    ) {
        if is_answered {
            self.permits.limit.finish(permit, now);
            self.terminals.note_answer(caller);
            self.pressure.note_answer(now);
        } else {
            self.permits.limit.abandon(permit, now);
        }
    }

    /// Notes that a call got no permit. `jitter` is random, from 0 to 1: terminals that were rejected together must not return together.
    pub(crate) fn reject(&mut self, caller: Caller, now: Duration, jitter: f64) -> Rejection {
        let left = self.terminals.delay_left(caller, now);
        // A terminal that ignores delays, or has many calls at once, must lengthen neither its own delay nor those of the others.
        let delay = left.unwrap_or_else(|| {
            let spacing = self.pressure.spacing(caller, now);
            self.send_away(caller, spacing, limits::RETRY_AFTER_MAX, now, jitter)
        });
        let delay = delay.min(limits::RETRY_AFTER_MAX);
        self.pressure.note_busy(now);
        self.terminals.send_away(caller, now + delay);
        Rejection {
            delay,
            is_repeated: left.is_some(),
        }
    }

    /// The time for which a terminal should begin no visit after this answered call. `jitter`: see [`Self::reject`].
    pub(crate) fn pause(
        &mut self,
        caller: Caller,
        now: Duration,
        jitter: impl FnOnce() -> f64,
    ) -> Option<Duration> {
        let lag = self.pressure.lasting_lag(caller.lane(), now);
        if caller.kind != Kind::Sale
            || lag <= limits::LAG_BEFORE_PAUSE
            || self.pressure.is_modest(caller)
        {
            return None;
        }
        self.pressure.note_busy(now);
        if let Some(left) = self.terminals.delay_left(caller, now) {
            return Some(left);
        }
        let step = if self.pressure.pauses_may_grow(caller.lane(), now) {
            limits::PAUSE_WEIGHT * self.pressure.spacing(caller, now)
        } else {
            Duration::ZERO
        };
        let pause = self.send_away(caller, step, limits::PAUSE_MAX, now, jitter());
        self.terminals.send_away(caller, now + pause);
        // It will have slips when it returns, and its upload would be rejected.
        self.reject_upload(now);
        Some(pause)
    }

    /// Notes that an upload of slips was rejected, or would be.
    pub(crate) fn reject_upload(&mut self, now: Duration) {
        let mean_max = limits::UPLOAD_PAUSE_MAX / limits::UPLOAD_PAUSE_FACTOR;
        self.pressure
            .lengthen_delay(Lane::Slips, limits::REJECTED_UPLOAD_SPACING, mean_max, now);
    }

    /// The time for which a terminal should send no slips. Some get almost none, so that uploads keep arriving.
    /// `jitter`: see [`Self::reject`].
    pub(crate) fn upload_pause(
        &self,
        now: Duration,
        jitter: impl FnOnce() -> f64,
    ) -> Option<Duration> {
        let longest = limits::UPLOAD_PAUSE_FACTOR * self.pressure.delay(Lane::Slips, now);
        (longest > limits::RETRY_AFTER_OVERLOADED).then(|| longest.mul_f64(jitter()))
    }

    /// Lengthens the delay of a lane by `step`, and returns that of one terminal: from two to four thirds of it, and at most `longest`.
    fn send_away(
        &mut self,
        caller: Caller,
        step: Duration,
        longest: Duration,
        now: Duration,
        jitter: f64,
    ) -> Duration {
        let mean = self
            .pressure
            .lengthen_delay(caller.lane(), step, longest * 3 / 4, now);
        let shortest = (mean * 2 / 3).max(limits::RETRY_AFTER_OVERLOADED / 2);
        shortest.mul_f64(1.0 + jitter)
    }

    /// Whether the terminal ignores its delay while others of its lane wait.
    fn is_early(&self, caller: Caller, now: Duration) -> bool {
        let others_wait = self.permits.has_waiting(caller.lane())
            || !self.pressure.lag(caller.lane(), now).is_zero();
        others_wait && self.terminals.delay_left(caller, now).is_some()
    }

    /// Whether the gateway cannot even read its calls in time. A few are served, because there can be more than it could ever reject.
    fn is_too_late(&mut self, caller: Caller) -> bool {
        let is_late = caller.unread > limits::UNREAD_MAX && !self.pressure.is_modest(caller);
        self.late_calls += u64::from(is_late);
        is_late
            && !self
                .late_calls
                .is_multiple_of(limits::LATE_CALLS_PER_SERVED)
    }
}
