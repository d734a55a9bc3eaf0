//! Which call gets a permit. Pure.
//!
//! 1. A call that finds no free permit waits in its [`Lane`].
//! 2. A free permit goes to the lane that has lately had the fewest for its weight. Beyond that share, slips leave half of the permits free.
//! 3. There it goes to a call that continues a [visit](super::terminals), and otherwise [by turn](super::fair_queue).
//! 4. A rejected terminal gets a [delay](super::retry_schedule). If it returns early, it is served only while nobody waits.
//! 5. While the calls of a lane keep waiting in a gateway that lacks processor time, the answer to a sale has such a delay too, as a
//!    pause. That saves a rejection. Sites that [ask for little](super::site_demand) get none.
//! 6. While uploads are rejected or terminals are paused, answers also ask for a pause of uploads.
//!
//! Invariants: no permit is given beyond the limit; no call gets one while another that could have it waits, except through the queue.

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, ops::Range, time::Duration};

use quorate_link::{ConcurrencyLimit, Started};

use super::{
    caller::{Caller, Kind, Lane},
    fair_queue::FairQueue,
    retry_schedule::RetrySchedule,
    site_demand::SiteDemand,
    terminals::{Rejection, Terminals},
};
use crate::limits;

/// The permits, and the calls that wait for one. `T` wakes such a call. All times are monotonic.
pub(super) struct Policy<T> {
    pub(super) limit: ConcurrencyLimit,
    lanes: BTreeMap<Lane, LaneCalls<T>>,
    pub(super) terminals: Terminals,
    pub(super) retries: RetrySchedule,
    arrivals: u64,
    /// When the lanes' `usage` was last lowered.
    decayed_at: Duration,
}

/// What becomes of a call that arrives.
pub(super) enum Decision {
    Start(Started),
    Wait(Ticket),
    /// Its lane is full, its terminal has returned early, or the gateway cannot even read its calls in time.
    Reject,
}

/// Identifies a waiting call.
#[derive(Clone, Copy)]
pub(super) struct Ticket(u64);

struct LaneCalls<T> {
    /// By ticket.
    continuing: BTreeMap<u64, T>,
    beginning: FairQueue<(u64, T)>,
    /// When each call in those two has arrived, by ticket.
    waiting: BTreeMap<u64, Duration>,
    /// Recent permits, divided by the lane's weight.
    usage: f64,
    /// Counts the calls that were read late.
    late: u64,
    /// From the first to the last of its latest calls that found a longer lag than usual.
    behind: Option<Range<Duration>>,
    /// The mean delay of its terminals when it fell behind.
    delay_before: Duration,
    demand: SiteDemand,
}

impl<T> Policy<T> {
    pub(super) fn new() -> Self {
        Self {
            limit: ConcurrencyLimit::new(limits::CALL_TIME_TARGET),
            lanes: BTreeMap::new(),
            terminals: Terminals::default(),
            retries: RetrySchedule::default(),
            arrivals: 0,
            decayed_at: Duration::ZERO,
        }
    }

    /// Whether a call with this time left would probably be wasted. Without load it is tried, whatever the last calls took.
    pub(super) fn is_too_short(&mut self, time_left: Duration, now: Duration) -> bool {
        self.is_half_full(now) && !self.limit.can_end_within(time_left, now)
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
        let delay = self.retries.length(caller.lane(), now);
        let lane = self.lane(caller.lane());
        lane.note_lag(lane.lag(caller, now), now, delay);
        if let Some(site) = caller
            .source
            .site()
            .filter(|_| lane.behind.is_some() && !continues)
        {
            lane.demand.note_visit(site, now);
        }
        let others_wait = !lane.waiting.is_empty() || lane.behind.is_some();
        let is_early = others_wait && self.terminals.is_early(caller, now);
        if !continues && (is_early || self.lane(caller.lane()).is_too_late(caller)) {
            return Decision::Reject;
        }
        let held = self.held_lane(now);
        if held != Some(caller.lane())
            && self.next_lane(held).is_none()
            && let Some(started) = self.limit.start(now)
        {
            self.charge(caller.lane(), now);
            return Decision::Start(started);
        }
        let all_waiting: usize = self.lanes.values().map(|it| it.waiting.len()).sum();
        self.arrivals += 1;
        let (number, lanes) = (self.arrivals, self.lanes.len());
        let is_overloaded = self.retries.is_overloaded(caller.lane(), now);
        let lane = self.lane(caller.lane());
        if continues {
            lane.continuing.insert(number, waiter());
        } else if all_waiting.min(lane.waiting.len() * lanes) >= limits::WAITING_MAX {
            // The queues are full, and this lane has its part of them.
            return Decision::Reject;
        } else {
            lane.beginning.set_overloaded(is_overloaded);
            lane.beginning
                .push(caller.source, number, (number, waiter()));
        }
        lane.waiting.insert(number, now);
        Decision::Wait(Ticket(number))
    }

    /// Gives a free permit to the call whose turn it is. `None`: no permit is free, or no call waits.
    pub(super) fn next(&mut self, now: Duration) -> Option<(T, Started)> {
        let held = self.held_lane(now);
        let lane = self.next_lane(held)?;
        let started = self.limit.start(now)?;
        let calls = self.lane(lane);
        let call = calls.continuing.pop_first();
        let call = call.or_else(|| calls.beginning.pop());
        let (number, waiter) = call.expect("the lane has a waiting call");
        calls.waiting.remove(&number);
        self.charge(lane, now);
        Some((waiter, started))
    }

    /// Removes a call that no longer waits, unless it has got a permit.
    pub(super) fn give_up(&mut self, caller: Caller, Ticket(number): Ticket) {
        let lane = self.lane(caller.lane());
        lane.continuing.remove(&number);
        lane.beginning.remove(caller.source, number);
        lane.waiting.remove(&number);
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
            self.retries.note_answer(now);
        } else {
            self.limit.abandon(started, now);
        }
    }

    /// Notes that a call got no permit. `jitter` is random, from 0 to 1: terminals that were rejected together must not return together.
    pub(super) fn reject(&mut self, caller: Caller, now: Duration, jitter: f64) -> Rejection {
        let left = self.terminals.delay_left(caller, now);
        let is_repeated = left.is_some() && self.terminals.paused_at(caller).is_none();
        let delay = match left {
            None => self
                .retries
                .add(caller, 1.0, limits::RETRY_AFTER_MAX, now)
                .mul_f64(1.0 + jitter),
            Some(left) if is_repeated => self.retries.extend(caller, left, now),
            Some(left) => left.min(limits::RETRY_AFTER_MAX),
        };
        self.terminals.send_away(caller, now + delay);
        Rejection { delay, is_repeated }
    }

    /// The time for which a terminal should begin no visit after this answered call. `jitter`: see [`Self::reject`].
    pub(super) fn pause(
        &mut self,
        caller: Caller,
        now: Duration,
        jitter: impl FnOnce() -> f64,
    ) -> Option<Duration> {
        let lag = self.lane(caller.lane()).lag(caller, now);
        let lateness = lag.div_duration_f64(limits::LAG_BEFORE_PAUSE);
        if caller.kind != Kind::Sale || lateness <= 1.0 || !self.stays_behind(caller.lane(), now) {
            return None;
        }
        let lane = self.lane(caller.lane());
        if lane.is_modest(caller) {
            return None;
        }
        // A pause lowers the load only at its terminal's next customer. Without this bound, pauses would reach their maximum before
        // the first has had any effect, and an overload of seconds would leave customers unchecked for minutes.
        let mean_max = lane.delay_before + (now - lane.behind.as_ref()?.start);
        self.terminals.delay_left(caller, now).or_else(|| {
            let is_long_enough = self.retries.length(caller.lane(), now) >= mean_max;
            let weight = if is_long_enough {
                0.0
            } else {
                lateness.min(limits::PAUSE_WEIGHT_MAX)
            };
            let pause = self
                .retries
                .add(caller, weight, limits::PAUSE_MAX, now)
                .mul_f64(1.0 + jitter());
            self.terminals.pause(caller, now, pause);
            // It will have slips when it returns. Its upload would be rejected, and so lengthen the overload.
            self.reject_upload(now);
            Some(pause)
        })
    }

    /// Notes that an upload of slips was rejected, or would be.
    pub(super) fn reject_upload(&mut self, now: Duration) {
        let mean_max = limits::UPLOAD_PAUSE_MAX / limits::UPLOAD_PAUSE_FACTOR;
        self.retries
            .lengthen(Lane::Slips, limits::REJECTED_UPLOAD_SPACING, mean_max, now);
    }

    /// The time for which a terminal should send no slips. Some get almost none, so that uploads keep arriving.
    /// `jitter`: see [`Self::reject`].
    pub(super) fn upload_pause(
        &self,
        now: Duration,
        jitter: impl FnOnce() -> f64,
    ) -> Option<Duration> {
        let longest = limits::UPLOAD_PAUSE_FACTOR * self.retries.length(Lane::Slips, now);
        (longest > limits::RETRY_AFTER_OVERLOADED).then(|| longest.mul_f64(jitter()))
    }

    /// Whether slips use more than their share, or several of them wait.
    pub(super) fn has_enough_slips(&self) -> bool {
        let slips = self.lanes.get(&Lane::Slips);
        self.slips_exceed_share()
            || slips.is_some_and(|it| it.waiting.len() >= limits::BUSY_SLIP_STREAMS_MAX)
    }

    /// The time for which the oldest slip has been waiting for a permit.
    pub(super) fn slip_wait(&self, now: Duration) -> Duration {
        let slips = self.lanes.get(&Lane::Slips);
        slips.map_or(Duration::ZERO, |it| it.longest_wait(now))
    }

    /// A lane's share in relation to those of the others.
    pub(super) fn weight(&self, lane: Lane, now: Duration) -> f64 {
        match lane {
            // With equal weights, a lane that needs almost its share would take many seconds to catch up after a short stall.
            Lane::Customers(_) if !self.retries.is_most_overloaded(lane, now) => 2.0,
            Lane::Customers(_) => 1.0,
            Lane::Logins => 1.0 / 2.0,
            // Every slip that is served in an overload leaves a customer unchecked.
            Lane::Slips => 1.0 / 32.0,
        }
    }

    /// The lane whose turn it is. `None`: no call waits outside the `held` lane.
    fn next_lane(&self, held: Option<Lane>) -> Option<Lane> {
        let lanes = self.lanes.iter();
        let waiting = lanes.filter(|(lane, it)| held != Some(**lane) && !it.waiting.is_empty());
        let next = waiting.min_by(|one, other| one.1.usage.total_cmp(&other.1.usage));
        next.map(|(lane, _)| *lane)
    }

    /// The lane that must wait although a permit may be free. A batch returns many permits at once. If slips took them all, every
    /// customer would wait for the next batch, and a cluster with room to spare would count as behind.
    fn held_lane(&mut self, now: Duration) -> Option<Lane> {
        (self.slips_exceed_share() && self.is_half_full(now)).then_some(Lane::Slips)
    }

    /// Whether slips have lately had more permits for their weight than any other lane.
    fn slips_exceed_share(&self) -> bool {
        self.lanes.get(&Lane::Slips).is_some_and(|slips| {
            slips.usage > 1.0 && self.lanes.values().all(|it| it.usage <= slips.usage)
        })
    }

    fn is_half_full(&mut self, now: Duration) -> bool {
        self.limit.taken(now) >= self.limit.places() / 2
    }

    fn stays_behind(&mut self, lane: Lane, now: Duration) -> bool {
        let time = if self.retries.is_recovering(lane, now) {
            limits::BEHIND_BEFORE_PAUSE
        } else {
            limits::BEHIND_BEFORE_FIRST_PAUSE
        };
        self.lane(lane)
            .behind
            .as_ref()
            .is_some_and(|it| now >= it.start + time)
    }

    fn decay(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.decayed_at);
        let kept = (-passed.div_duration_f64(limits::LANE_HALF_LIFE)).exp2();
        self.decayed_at = now;
        for lane in self.lanes.values_mut() {
            lane.usage *= kept;
        }
    }

    fn charge(&mut self, lane: Lane, now: Duration) {
        self.lane(lane).usage += self.weight(lane, now).recip();
    }

    fn lane(&mut self, lane: Lane) -> &mut LaneCalls<T> {
        self.lanes.entry(lane).or_insert_with(|| LaneCalls {
            continuing: BTreeMap::new(),
            beginning: FairQueue::new(),
            waiting: BTreeMap::new(),
            usage: 0.0,
            late: 0,
            behind: None,
            delay_before: Duration::ZERO,
            demand: SiteDemand::default(),
        })
    }
}

impl<T> LaneCalls<T> {
    /// How far the lane is behind: the time that its calls wait to be read, and then for a permit beyond what is usual. A gateway with
    /// idle time ignores the latter. It can afford rejections, and unlike pauses they leave no permit unused.
    fn lag(&self, caller: Caller, now: Duration) -> Duration {
        if !caller.gateway_lacks_time {
            return caller.unread;
        }
        let for_permit = self.longest_wait(now);
        caller.unread + for_permit.saturating_sub(limits::PERMIT_WAIT_USUAL)
    }

    fn longest_wait(&self, now: Duration) -> Duration {
        let oldest = self.waiting.first_key_value();
        oldest.map_or(Duration::ZERO, |(_, since)| now.saturating_sub(*since))
    }

    /// One timely call does not show that the lane has caught up: the first of a connection waits in another queue.
    fn note_lag(&mut self, lag: Duration, now: Duration, delay: Duration) {
        if self.behind.is_none() {
            self.delay_before = delay;
        }
        if lag > limits::UNREAD_USUAL {
            self.behind.get_or_insert(now..now).end = now;
        }
        self.behind
            .take_if(|it| now > it.end + limits::LAG_BEFORE_PAUSE);
    }

    fn is_modest(&self, caller: Caller) -> bool {
        caller
            .source
            .site()
            .is_some_and(|it| self.demand.is_modest(it))
    }

    /// A few late calls are served, because there can be more than the gateway could ever reject.
    fn is_too_late(&mut self, caller: Caller) -> bool {
        let is_late = caller.unread > limits::UNREAD_MAX && !self.is_modest(caller);
        self.late += u64::from(is_late);
        is_late && !self.late.is_multiple_of(limits::LATE_CALLS_PER_SERVED)
    }
}
