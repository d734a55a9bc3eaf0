//! Which call gets a permit. Pure.
//!
//! 1. A call that finds no free permit waits in its [`Lane`].
//! 2. A free permit goes to the lane that has lately had the fewest for its weight.
//! 3. There it goes to a call that continues a [visit](super::terminals), and otherwise [by turn](super::fair_queue).
//! 4. A rejected terminal stays away longer the more terminals its lane has rejected since its queue was last empty.
//!
//! Invariants: no permit is given beyond the limit; no call gets one while another waits, except through the queue.

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, time::Duration};

use quorate_link::{ConcurrencyLimit, Started};

use super::{
    caller::{Caller, Lane},
    fair_queue::FairQueue,
    terminals::Terminals,
};
use crate::limits;

/// The permits, and the calls that wait for one. `T` wakes such a call. All times are monotonic.
pub(super) struct Policy<T> {
    pub(super) limit: ConcurrencyLimit,
    lanes: BTreeMap<Lane, LaneCalls<T>>,
    terminals: Terminals,
    arrivals: u64,
    /// When the lanes' `usage` and `excess` were last lowered.
    decayed_at: Duration,
}

/// What becomes of a call that arrives.
pub(super) enum Decision {
    Start(Started),
    Wait(Ticket),
    /// Its lane is full, or the gateway cannot even read its calls in time.
    Reject,
}

/// Identifies a waiting call.
#[derive(Clone, Copy)]
pub(super) struct Ticket(u64);

/// What the terminal of a rejected call is due.
pub(super) struct Rejection {
    /// Its retry-after delay is between this and twice as much.
    pub(super) delay_min: Duration,
    /// Whether its last delay has not passed yet.
    pub(super) is_repeated: bool,
}

struct LaneCalls<T> {
    /// By ticket.
    continuing: BTreeMap<u64, T>,
    beginning: FairQueue<T>,
    /// The calls in both.
    waiting: usize,
    /// Recent permits, divided by the lane's weight.
    usage: f64,
    /// The time that the cluster would need for the rejected calls. It fades while no call of the lane waits.
    excess: Duration,
    /// Until then, calls of the lane probably wait unread.
    unread_until: Duration,
}

impl<T> Policy<T> {
    pub(super) fn new() -> Self {
        Self {
            limit: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
            lanes: BTreeMap::new(),
            terminals: Terminals::default(),
            arrivals: 0,
            decayed_at: Duration::ZERO,
        }
    }

    /// Whether a call with this time left would probably be wasted. Without load it is tried, whatever the last calls took.
    pub(super) fn is_too_short(&mut self, time_left: Duration, now: Duration) -> bool {
        self.limit.taken(now) >= self.limit.places() / 2
            && !self.limit.can_end_within(time_left, now)
    }

    /// Decides on a call. `waiter` is called if it waits.
    pub(super) fn arrive(
        &mut self,
        caller: Caller,
        now: Duration,
        waiter: impl FnOnce() -> T,
    ) -> Decision {
        self.decay(now);
        let continues = self.terminals.resume(caller);
        let unread_until = &mut self.lane(caller.lane()).unread_until;
        *unread_until = (now + caller.unread).max(*unread_until);
        if caller.unread > limits::UNREAD_MAX && !continues {
            return Decision::Reject;
        }
        let all_waiting: usize = self.lanes.values().map(|it| it.waiting).sum();
        if all_waiting == 0
            && let Some(started) = self.limit.start(now)
        {
            self.charge(caller.lane());
            return Decision::Start(started);
        }
        self.arrivals += 1;
        let (number, lanes) = (self.arrivals, self.lanes.len());
        let lane = self.lane(caller.lane());
        if continues {
            lane.continuing.insert(number, waiter());
        } else if all_waiting.min(lane.waiting * lanes) >= limits::WAITING_MAX {
            // The queues are full, and this lane has its part of them.
            return Decision::Reject;
        } else {
            lane.beginning.set_overloaded(lane.is_overloaded());
            lane.beginning.push(caller.source, number, waiter());
        }
        lane.waiting += 1;
        Decision::Wait(Ticket(number))
    }

    /// Gives a free permit to the call whose turn it is. `None`: no permit is free, or no call waits.
    pub(super) fn next(&mut self, now: Duration) -> Option<(T, Started)> {
        let waiting = self.lanes.iter_mut().filter(|(_, it)| it.waiting > 0);
        let (&lane, calls) = waiting.min_by(|one, other| one.1.usage.total_cmp(&other.1.usage))?;
        let started = self.limit.start(now)?;
        let continuing = calls.continuing.pop_first().map(|(_, waiter)| waiter);
        let waiter = continuing.or_else(|| calls.beginning.pop());
        calls.waiting -= 1;
        self.charge(lane);
        Some((waiter.expect("the lane has a waiting call"), started))
    }

    /// Removes a call that no longer waits, unless it has got a permit.
    pub(super) fn give_up(&mut self, caller: Caller, Ticket(number): Ticket) {
        let lane = self.lane(caller.lane());
        let continuing = lane.continuing.remove(&number);
        let removed = continuing.or_else(|| lane.beginning.remove(caller.source, number));
        lane.waiting -= usize::from(removed.is_some());
    }

    /// Takes a permit back.
    pub(super) fn end(
        &mut self,
        caller: Caller,
        started: Started,
        is_answered: bool,
        now: Duration,
    ) {
        if is_answered {
            self.limit.finish(started, now);
            self.terminals.note_answer(caller);
        } else {
            self.limit.abandon(started, now);
        }
    }

    /// Notes that a call got no permit.
    pub(super) fn reject(&mut self, caller: Caller, now: Duration) -> Rejection {
        let excess = self.lane(caller.lane()).excess;
        let delay_min = self.delay_min(caller.lane());
        let is_repeated = self.terminals.send_away(caller, delay_min, now);
        // Terminals that ignore their delays, or have many calls at once, must not lengthen those of the others.
        if !is_repeated {
            // In an outage nothing is answered, so this is zero, and terminals are back as soon as it ends.
            let time = self.limit.interval(now) * limits::CALLS_PER_REJECTION;
            self.lane(caller.lane()).excess = limits::RETRY_AFTER_MAX.min(excess + time);
        }
        Rejection {
            delay_min,
            is_repeated,
        }
    }

    /// See [`Rejection::delay_min`].
    pub(super) fn delay_min(&mut self, lane: Lane) -> Duration {
        self.lane(lane).excess.max(limits::RETRY_AFTER_OVERLOADED) / 2
    }

    pub(super) fn is_overloaded(&mut self, lane: Lane, now: Duration) -> bool {
        self.decay(now);
        self.lane(lane).is_overloaded()
    }

    /// Whether slips use more than their share beside the busiest lane, or several of them wait.
    pub(super) fn has_enough_slips(&self) -> bool {
        self.lanes.get(&Lane::Slips).is_some_and(|slips| {
            slips.waiting >= limits::BUSY_SLIP_STREAMS_MAX
                || (slips.usage > 1.0 && self.lanes.values().all(|it| it.usage <= slips.usage))
        })
    }

    fn decay(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.decayed_at);
        let kept = (-passed.div_duration_f64(limits::LANE_HALF_LIFE)).exp2();
        self.decayed_at = now;
        for lane in self.lanes.values_mut() {
            lane.usage *= kept;
            if lane.waiting == 0 && now >= lane.unread_until {
                lane.excess = lane.excess.mul_f64(kept);
            }
        }
    }

    fn charge(&mut self, lane: Lane) {
        self.lane(lane).usage += lane.weight().recip();
    }

    fn lane(&mut self, lane: Lane) -> &mut LaneCalls<T> {
        self.lanes.entry(lane).or_insert_with(|| LaneCalls {
            continuing: BTreeMap::new(),
            beginning: FairQueue::new(),
            waiting: 0,
            usage: 0.0,
            excess: Duration::ZERO,
            unread_until: Duration::ZERO,
        })
    }
}

impl<T> LaneCalls<T> {
    fn is_overloaded(&self) -> bool {
        self.excess > limits::RETRY_AFTER_OVERLOADED
    }
}
