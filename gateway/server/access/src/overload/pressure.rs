//! How far behind a gateway is. Every other decision of overload control reads it from here.
//!
//! A lane is behind in two ways. Its **lag** is the time that its calls wait in the gateway. Its **delay** is the time for which its
//! terminals are asked to stay away. The lane is **overloaded** while its delay and its wait to be read add up to more than
//! half a second.
//!
//! A gateway is short of **processor time** if it has lately been slow to read its connections. If calls wait otherwise, the nodes are
//! the limit.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use quorate_link::intake::Activity;

use super::{Caller, Lane, sites::SiteDemand};
use crate::limits;

/// The lag and the delay of each lane of one gateway, and what that gateway is short of. All times are monotonic.
#[derive(Default)]
pub(crate) struct Pressure {
    lanes: BTreeMap<Lane, LanePressure>,
    lacks_time_until: Duration,
    busy_until: Duration,
    /// The calls that were answered in each of the last seconds.
    answers: BTreeMap<u64, u32>,
    /// The calls of any lane that have waited.
    late: Streak,
    /// Until when the nodes should make larger entries, and the rate of answers at which that began.
    batching: (Duration, u32),
}

#[derive(Default)]
struct LanePressure {
    /// The calls that found a lag.
    lagging: Streak,
    /// The lag that the latest of them found.
    lag: Duration,
    /// The part of that lag in which calls waited to be read.
    unread: Duration,
    /// The lane's delay when the first of them came.
    delay_before: Duration,
    /// From when a terminal was last sent away, until the mean time of return.
    away: Range<Duration>,
    demand: SiteDemand,
}

/// From the first of some events that have followed each other closely, until the next one is overdue.
#[derive(Default)]
struct Streak(Range<Duration>);

/// What the gateway observes.
impl Pressure {
    /// Notes a call that was just read. `permit_wait`: how long the oldest call of its lane has waited for a permit.
    pub(super) fn note_call(
        &mut self,
        caller: Caller,
        permit_wait: Duration,
        reads: Activity,
        now: Duration,
    ) {
        if let Some(at) = reads.slow_round_at {
            self.lacks_time_until = at + limits::SHORT_OF_TIME_KEPT;
        }
        if caller.lane() == Lane::Slips {
            return;
        }
        let wait = caller.unread + permit_wait;
        if wait >= limits::USUAL_WAIT_MAX {
            self.note_busy(now);
        }
        self.update_batching(wait >= limits::LATE_CALL_WAIT, now);

        // A gateway with idle time lets calls wait for permits, and then rejects them. Unlike pauses, that leaves no permit unused.
        let mut lag = caller.unread;
        if self.lacks_time(now) {
            lag += permit_wait.saturating_sub(limits::USUAL_WAIT_MAX);
        }
        if lag >= limits::LATE_CALL_WAIT {
            let delay = self.delay(caller.lane(), now);
            let lane = self.lanes.entry(caller.lane()).or_default();
            if lane.lagging.length(now).is_none() {
                lane.delay_before = delay;
            }
            lane.lagging.add(now + limits::LAG_KEPT, now);
            (lane.lag, lane.unread) = (lag, caller.unread);
        }
    }

    /// Notes that a visit begins.
    pub(super) fn note_visit(&mut self, caller: Caller, now: Duration) {
        if let Some(lane) = self.lanes.get_mut(&caller.lane())
            && let Some(site) = caller.source.site()
            && lane.lagging.length(now).is_some()
        {
            lane.demand.note_visit(site, now);
        }
    }

    pub(super) fn note_answer(&mut self, now: Duration) {
        *self.answers.entry(now.as_secs()).or_default() += 1;
        if self.answers.len() > limits::ANSWER_RATE_SECONDS {
            self.answers.pop_first();
        }
    }

    /// Notes that a terminal was sent away, or has waited for long.
    pub(super) const fn note_busy(&mut self, now: Duration) {
        self.busy_until = now.saturating_add(limits::BUSY_TIME);
    }

    /// Adds `step` to the delay of a lane, up to `delay_max`, and returns the result.
    pub(super) fn lengthen_delay(
        &mut self,
        lane: Lane,
        step: Duration,
        delay_max: Duration,
        now: Duration,
    ) -> Duration {
        let before = self.delay(lane, now);
        let delay = delay_max.min(before + step);
        // A rejection must not shorten the pauses of its lane, which can be longer.
        self.lanes.entry(lane).or_default().away = now..now + delay.max(before);
        delay
    }

    /// Larger entries make each call slower, so a short stall must not cause them. They also end the waits, which would return at once
    /// without them. So they last while about as many calls come. Callers that wait for each answer then make far fewer, and so end them.
    fn update_batching(&mut self, is_late: bool, now: Duration) {
        if is_late {
            self.late.add(now + limits::LATE_CALL_KEPT, now);
        }
        let (until, rate) = (now + limits::BATCHES_TIME, self.batching.1);
        if self.wants_batches(now) {
            let answers = self.answers.get(&now.as_secs()).copied().unwrap_or(0);
            let is_as_loaded = f64::from(answers) >= limits::BATCHES_LOAD_PART * f64::from(rate);
            if is_late || (is_as_loaded && now < self.late.0.end + limits::BATCHES_TIME_MAX) {
                self.batching = (until, rate);
            }
        } else if self.late.length(now) >= Some(limits::LATE_BEFORE_BATCHES) {
            self.batching = (until, self.best_rate());
        }
    }
}

/// What follows from it.
impl Pressure {
    /// How long the calls of a lane wait; zero while they are timely.
    pub(super) fn lag(&self, lane: Lane, now: Duration) -> Duration {
        self.lagging(lane, now).map_or(Duration::ZERO, |it| it.lag)
    }

    /// The same, but zero unless it has lasted. After a mere stall of the gateway, calls catch up by themselves.
    pub(super) fn lasting_lag(&self, lane: Lane, now: Duration) -> Duration {
        let has_lasted = |it: &&LanePressure| {
            // Terminals that were away are just returning, so this is no stall.
            let is_relapse = !it.away.is_empty() && now < it.away.end + limits::DELAY_HALF_LIFE;
            let time = if is_relapse {
                limits::LASTING_RELAPSE
            } else {
                limits::LASTING_LAG
            };
            it.lagging.length(now) >= Some(time)
        };
        let lane = self.lagging(lane, now).filter(has_lasted);
        lane.map_or(Duration::ZERO, |it| it.lag)
    }

    /// The mean delay that the next terminal of a lane gets. It shrinks as time passes, and faster once no terminal is sent away.
    pub(crate) fn delay(&self, lane: Lane, now: Duration) -> Duration {
        self.lanes.get(&lane).map_or(Duration::ZERO, |it| {
            let quiet = now.saturating_sub(it.away.start + limits::BUSY_TIME);
            let kept = (-quiet.div_duration_f64(limits::DELAY_HALF_LIFE)).exp2();
            it.away.end.saturating_sub(now).mul_f64(kept)
        })
    }

    pub(crate) fn is_overloaded(&self, lane: Lane, now: Duration) -> bool {
        self.behind_by(lane, now) > limits::USUAL_WAIT_MAX
    }

    /// Whether processor time is short. A rejection then takes time from sales.
    pub(crate) fn lacks_time(&self, now: Duration) -> bool {
        now < self.lacks_time_until
    }

    /// Whether work that can wait, such as a report, must give way to customers.
    pub(crate) fn is_busy(&self, now: Duration) -> bool {
        now < self.busy_until
    }

    /// Whether the nodes should make fewer and larger entries, which leaves more time for sales.
    pub(crate) fn wants_batches(&self, now: Duration) -> bool {
        now < self.batching.0
    }

    /// A lane's share of the reads and of the permits, in relation to those of the others.
    pub(crate) fn weight(&self, lane: Lane, now: Duration) -> f64 {
        let customers = || self.lanes.keys().filter(|it| it.has_customers());
        let is_worst = || {
            let own = self.behind_by(lane, now);
            customers().all(|other| self.behind_by(*other, now) <= 2 * own)
        };
        let customers_lag = || customers().any(|it| self.lag(*it, now) > limits::LAG_BEFORE_PAUSE);
        match lane {
            // A stall sets every lane back. With equal weights, one that needs almost its share would take many seconds to catch up.
            Lane::Customers(_) if self.is_overloaded(lane, now) && is_worst() => 1.0,
            Lane::Customers(_) => 2.0,
            // A new terminal then adds no sale, and costs several.
            Lane::Logins if customers_lag() => 1.0 / 8.0,
            Lane::Logins => 1.0 / 2.0,
            // Every slip that is served in an overload leaves a customer unchecked.
            Lane::Slips => 1.0 / 32.0,
        }
    }

    /// Whether the caller's site asks for little, compared with the others of a lane that lags.
    pub(super) fn is_modest(&self, caller: Caller) -> bool {
        let lane_and_site = self.lanes.get(&caller.lane()).zip(caller.source.site());
        lane_and_site.is_some_and(|(lane, site)| lane.demand.is_modest(site))
    }

    /// The time between the returns of two terminals that were sent away. Under a lasting overload, each return costs a rejection, so they
    /// get a small part of the rate of answers, however many they are. It is zero in an outage, so that all are back as soon as that ends.
    pub(super) fn spacing(&self, caller: Caller, now: Duration) -> Duration {
        let mut recent = self.answers.range(now.as_secs().saturating_sub(1)..);
        let is_outage = recent.next().is_none() && caller.unread < limits::LATE_CALL_WAIT;
        let spacing =
            Duration::from_secs(limits::CALLS_PER_REJECTION).checked_div(self.best_rate());
        spacing.filter(|_| !is_outage).unwrap_or_default()
    }

    /// The least time between two slips. While customers are kept away for lack of processor time, idle time must shorten their delays
    /// instead, and a node on the same machine may need it.
    pub(crate) fn slip_interval(&self, now: Duration) -> Duration {
        let is_away = |lane: &Lane| self.delay(*lane, now) > limits::USUAL_WAIT_MAX;
        let mut customers = self.lanes.keys().filter(|it| it.has_customers());
        let interval = Duration::from_secs(limits::CALLS_PER_SLIP).checked_div(self.best_rate());
        let interval = interval.filter(|_| self.lacks_time(now) && customers.any(is_away));
        interval.unwrap_or_default().min(limits::SLIP_WAIT_MAX)
    }

    /// A pause lowers the load only at its terminal's next customer. So pauses grow by at most a second in each second. Otherwise they
    /// would reach their maximum before the first has had any effect.
    pub(super) fn pauses_may_grow(&self, lane: Lane, now: Duration) -> bool {
        let bound = |it: &LanePressure| Some(it.delay_before + it.lagging.length(now)?);
        self.lanes.get(&lane).and_then(bound) > Some(self.delay(lane, now))
    }

    /// Waits for permits do not count. A slow node causes them in every lane, also in one that asks for little.
    fn behind_by(&self, lane: Lane, now: Duration) -> Duration {
        let unread = self.lagging(lane, now).map(|it| it.unread);
        unread.unwrap_or_default() + self.delay(lane, now)
    }

    fn lagging(&self, lane: Lane, now: Duration) -> Option<&LanePressure> {
        let lane = self.lanes.get(&lane);
        lane.filter(|it| it.lagging.length(now).is_some())
    }

    /// The answers of the best recent second. The few during an election say nothing about the time after it.
    fn best_rate(&self) -> u32 {
        self.answers.values().copied().max().unwrap_or(0)
    }
}

impl Streak {
    fn add(&mut self, until: Duration, now: Duration) {
        self.0 = now - self.length(now).unwrap_or_default()..until;
    }

    /// For how long it has lasted. `None`: it has ended.
    fn length(&self, now: Duration) -> Option<Duration> {
        self.0.contains(&now).then(|| now - self.0.start)
    }
}
