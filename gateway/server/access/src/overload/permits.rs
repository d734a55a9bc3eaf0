//! The permits of a gateway, and the calls that wait for one. Their number follows the [time of calls](ConcurrencyLimit).
//!
//! A free permit goes to the lane that has lately had the fewest for its weight. There it goes to a call that continues a visit, and
//! otherwise [by turn](super::turns).
//!
//! Invariants: no permit is given beyond the limit; no call gets one while another that could have it waits, except through the queue.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_link::{ConcurrencyLimit, Started};

use super::{Caller, Lane, pressure::Pressure, turns::FairQueue};
use crate::limits;

/// `T` wakes a waiting call. All times are monotonic.
pub(crate) struct Permits<T> {
    pub(crate) limit: ConcurrencyLimit,
    lanes: BTreeMap<Lane, Queue<T>>,
    tickets: u64,
    /// When the lanes' `usage` was last lowered.
    decayed_at: Duration,
}

/// What becomes of a call that arrives.
pub(crate) enum Decision {
    Start(Started),
    Wait(Ticket),
    /// Its lane is full, its terminal has returned early, or the gateway cannot even read its calls in time.
    Reject,
}

/// Identifies a waiting call. Later calls have higher ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

struct Queue<T> {
    /// Each call, with its time of arrival. It is in one of the next two as well.
    calls: BTreeMap<Ticket, (T, Duration)>,
    continuing: BTreeSet<Ticket>,
    beginning: FairQueue,
    /// Recent permits, divided by the lane's weight.
    usage: f64,
}

impl<T> Permits<T> {
    pub(super) fn new() -> Self {
        Self {
            limit: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
            lanes: BTreeMap::new(),
            tickets: 0,
            decayed_at: Duration::ZERO,
        }
    }

    /// Gives a call a permit, or a place in its queue. `continues`: whether its visit has begun.
    pub(super) fn ask(
        &mut self,
        caller: Caller,
        continues: bool,
        pressure: &Pressure,
        now: Duration,
        waiter: impl FnOnce() -> T,
    ) -> Decision {
        self.decay(now);
        let (lane, held) = (caller.lane(), self.held_lane(now));
        if held != Some(lane)
            && self.next_lane(held).is_none()
            && let Some(started) = self.start(lane, pressure, now)
        {
            return Decision::Start(started);
        }
        self.tickets += 1;
        let all_waiting: usize = self.lanes.values().map(|it| it.calls.len()).sum();
        let (ticket, lanes) = (Ticket(self.tickets), self.lanes.len());
        let queue = self.queue(lane);
        if continues {
            queue.continuing.insert(ticket);
        } else if all_waiting.min(queue.calls.len() * lanes) >= limits::WAITING_MAX {
            // The queues are full, and this lane has its part of them.
            return Decision::Reject;
        } else {
            let is_overloaded = pressure.is_overloaded(lane, now);
            queue.beginning.push(caller.source, ticket, is_overloaded);
        }
        queue.calls.insert(ticket, (waiter(), now));
        Decision::Wait(ticket)
    }

    /// Gives a free permit to the call whose turn it is. `None`: no permit is free, or no call waits.
    pub(crate) fn next(&mut self, pressure: &Pressure, now: Duration) -> Option<(T, Started)> {
        let held = self.held_lane(now);
        let lane = self.next_lane(held)?;
        let started = self.start(lane, pressure, now)?;
        let queue = self.queue(lane);
        let ticket = (queue.continuing.pop_first()).or_else(|| queue.beginning.pop());
        let call = ticket.and_then(|it| queue.calls.remove(&it));
        Some((call.expect("the lane has a waiting call").0, started))
    }

    /// Removes a call that no longer waits, unless it has got a permit.
    pub(crate) fn give_up(&mut self, caller: Caller, ticket: Ticket) {
        let queue = self.queue(caller.lane());
        queue.calls.remove(&ticket);
        queue.continuing.remove(&ticket);
        queue.beginning.remove(caller.source, ticket);
    }

    /// Whether a call with this time left would probably be wasted. Without load it is tried, whatever the last calls took.
    pub(crate) fn is_too_short(&mut self, time_left: Duration, now: Duration) -> bool {
        self.are_half_taken(now) && !self.limit.can_end_within(time_left, now)
    }

    pub(crate) fn are_half_taken(&mut self, now: Duration) -> bool {
        self.limit.taken(now) >= self.limit.places() / 2
    }

    pub(super) fn has_waiting(&self, lane: Lane) -> bool {
        self.lanes.get(&lane).is_some_and(|it| !it.calls.is_empty())
    }

    /// The time for which the oldest call of a lane has been waiting.
    pub(super) fn longest_wait(&self, lane: Lane, now: Duration) -> Duration {
        let oldest = self
            .lanes
            .get(&lane)
            .and_then(|it| it.calls.values().next());
        oldest.map_or(Duration::ZERO, |(_, since)| now.saturating_sub(*since))
    }

    fn start(&mut self, lane: Lane, pressure: &Pressure, now: Duration) -> Option<Started> {
        let started = self.limit.start(now)?;
        self.queue(lane).usage += pressure.weight(lane, now).recip();
        Some(started)
    }

    /// The lane whose turn it is. `None`: no call waits outside the `held` lane.
    fn next_lane(&self, held: Option<Lane>) -> Option<Lane> {
        let lanes = self.lanes.iter();
        let waiting = lanes.filter(|(lane, it)| held != Some(**lane) && !it.calls.is_empty());
        let next = waiting.min_by(|one, other| one.1.usage.total_cmp(&other.1.usage));
        next.map(|(lane, _)| *lane)
    }

    /// The lane that must wait although a permit may be free: beyond their share, slips leave half of the permits. A batch returns many at
    /// once. If slips took them all, every customer would wait for the next batch, and a cluster with room to spare would lag.
    fn held_lane(&mut self, now: Duration) -> Option<Lane> {
        let slips = self.lanes.get(&Lane::Slips)?.usage;
        let exceed_share = slips > 1.0 && self.lanes.values().all(|it| it.usage <= slips);
        (exceed_share && self.are_half_taken(now)).then_some(Lane::Slips)
    }

    fn decay(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.decayed_at);
        let kept = (-passed.div_duration_f64(limits::LANE_HALF_LIFE)).exp2();
        self.decayed_at = now;
        for lane in self.lanes.values_mut() {
            lane.usage *= kept;
        }
    }

    fn queue(&mut self, lane: Lane) -> &mut Queue<T> {
        self.lanes.entry(lane).or_insert_with(|| Queue {
            calls: BTreeMap::new(),
            continuing: BTreeSet::new(),
            beginning: FairQueue::default(),
            usage: 0.0,
        })
    }
}
