//! How many calls a process serves at once, adapted to the time they take. Pure: the caller passes the time.
//!
//! While most calls take longer than a target, the limit falls; while they are faster and the limit is reached, it
//! rises. A cluster decides calls in batches, so more of them at once are cheaper, up to the point where only the
//! waiting time grows.
//!
//! A call that has taken longer than [`STALLED`] no longer counts: its shard has no leader, and it uses only memory. So
//! a shard without a leader does not use up the places of the others. Such calls, and those that failed, also say nothing about how
//! long a call takes.

use std::time::Duration;

/// Time between two changes of the limit.
const PERIOD: Duration = Duration::from_millis(100);

/// Periods after which a call no longer counts.
const STALLED_PERIODS: u64 = 6;

/// Calls that must have ended in a period before it changes the limit.
const SAMPLES_MIN: u32 = 8;

/// The fewest calls whose average time counts as typical.
const AVERAGED_MIN: u32 = 16;

/// How much longer than usual the slowest calls take.
const SLOWEST: u32 = 4;

/// The first and lowest limit. On a slow machine, calls exceed the target even in small batches. A lower limit would make them more
/// expensive and hardly faster, and would reject a load that can be served.
const PLACES_MIN: f64 = 224.0;

/// The highest limit: each call needs about 4 KiB.
const PLACES_MAX: f64 = 16_384.0;

/// An adaptive limit on the calls that a process serves at once.
#[derive(Clone, Debug)]
pub struct ConcurrencyLimit {
    target: Duration,
    places: f64,
    /// The current period, counted from the start of the clock.
    period: u64,
    /// Calls in progress that started in each of the last periods.
    in_progress: [u32; STALLED_PERIODS as usize],
    // Since the period began:
    fast: u32,
    slow: u32,
    answered: u32,
    was_full: bool,
    /// The average time of answered calls.
    typical: Duration,
}

/// The start of a call that counts as in progress.
#[derive(Clone, Copy, Debug)]
pub struct Started(Duration);

impl ConcurrencyLimit {
    /// `target`: how long most calls may take.
    #[must_use]
    pub fn new(target: Duration) -> Self {
        Self {
            target,
            places: PLACES_MIN,
            period: 0,
            in_progress: [0; STALLED_PERIODS as usize],
            fast: 0,
            slow: 0,
            answered: 0,
            was_full: false,
            typical: Duration::ZERO,
        }
    }

    /// Calls that may be in progress at once.
    #[must_use]
    pub fn places(&self) -> u32 {
        self.places as u32
    }

    /// Calls in progress that count.
    fn in_progress(&self) -> u32 {
        self.in_progress.iter().sum()
    }

    /// The places that are taken now, without those of stalled calls.
    pub fn taken(&mut self, now: Duration) -> u32 {
        self.advance(now);
        self.in_progress()
    }

    /// Whether a call that begins now is likely to end within this time.
    pub fn can_end_within(&mut self, time: Duration, now: Duration) -> bool {
        time >= self.typical(now) * SLOWEST
    }

    /// How long a call takes at present.
    fn typical(&mut self, now: Duration) -> Duration {
        self.advance(now);
        self.typical
    }

    /// The time between two calls that end while the limit is reached.
    pub fn interval(&mut self, now: Duration) -> Duration {
        self.typical(now) / self.in_progress().max(self.places())
    }

    /// Takes a place for a call, if one is free.
    pub fn start(&mut self, now: Duration) -> Option<Started> {
        self.advance(now);
        if self.in_progress() >= self.places() {
            self.was_full = true;
            return None;
        }
        Some(self.start_anyway(now))
    }

    /// Takes a place for a call that is entitled to one. The limit may be exceeded.
    pub fn start_anyway(&mut self, now: Duration) -> Started {
        self.advance(now);
        self.in_progress[slot(self.period)] += 1;
        Started(now)
    }

    /// Returns the place of a call that was answered.
    pub fn finish(&mut self, started: Started, now: Duration) {
        self.release(started, now);
        if !self.is_stalled(started) {
            self.answered += 1;
            // Calls end in batches, which differ widely. So the average covers as many calls as are in progress.
            let calls = self.in_progress().max(AVERAGED_MIN);
            self.typical = (self.typical * (calls - 1) + now.saturating_sub(started.0)) / calls;
        }
    }

    /// Returns the place of a call that has failed or was cancelled.
    pub fn abandon(&mut self, started: Started, now: Duration) {
        self.release(started, now);
    }

    /// Frees the place of a call, and counts the call as fast or slow.
    fn release(&mut self, started: Started, now: Duration) {
        self.advance(now);
        if !self.is_stalled(started) {
            let count = &mut self.in_progress[slot(period_of(started.0))];
            *count = count.saturating_sub(1);
        }
        match now.saturating_sub(started.0) > self.target {
            true => self.slow += 1,
            false => self.fast += 1,
        }
    }

    fn is_stalled(&self, started: Started) -> bool {
        period_of(started.0) + STALLED_PERIODS <= self.period
    }

    fn advance(&mut self, now: Duration) {
        let period = period_of(now);
        let passed = period.saturating_sub(self.period);
        if passed == 0 {
            return;
        }
        for ended in (self.period + 1..=period).take(STALLED_PERIODS as usize) {
            self.in_progress[slot(ended)] = 0;
        }
        self.period = period;
        if self.fast + self.slow >= SAMPLES_MIN {
            if self.slow > self.fast {
                self.places *= 0.9;
            } else if self.was_full {
                // With 50% more calls at once, each takes at most 50% longer.
                let has_room = self.typical * 3 / 2 < self.target;
                self.places *= if has_room { 1.5 } else { 1.1 };
            }
            self.places = self.places.clamp(PLACES_MIN, PLACES_MAX);
        }
        if self.answered < SAMPLES_MIN {
            // An old estimate must not keep new calls out.
            self.typical /= 1 << passed.min(16);
        }
        (self.fast, self.slow, self.answered, self.was_full) = (0, 0, 0, false);
    }
}

fn period_of(at: Duration) -> u64 {
    (at.as_nanos() / PERIOD.as_nanos()) as u64
}

fn slot(period: u64) -> usize {
    (period % STALLED_PERIODS) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET: Duration = Duration::from_millis(60);
    const MS: Duration = Duration::from_millis(1);

    /// Serves a crowd that always has another call, in batches: each takes 3 ms and another 0.1 ms for each of its
    /// calls. Returns the calls in a second and the time of the last one.
    fn overload(limit: &mut ConcurrencyLimit, from: Duration, seconds: u32) -> (u32, Duration) {
        let mut now = from;
        let (mut queued, mut served, mut took) = (Vec::new(), 0, Duration::ZERO);
        while now < from + seconds * 1000 * MS {
            queued.extend(std::iter::from_fn(|| limit.start(now)));
            // While one batch is served, the next one waits.
            let batch: Vec<_> = queued.drain(..queued.len().div_ceil(2)).collect();
            now += 3 * MS + batch.len() as u32 * MS / 10;
            for call in batch {
                took = now - call.0;
                served += 1;
                limit.finish(call, now);
            }
        }
        (served / seconds, took)
    }

    #[test]
    fn a_crowd_is_served_at_full_speed_within_the_target() {
        let mut limit = ConcurrencyLimit::new(TARGET);
        overload(&mut limit, Duration::ZERO, 10);
        let (per_second, took) = overload(&mut limit, 10_000 * MS, 10);
        // 10,000 a second with endless batches.
        assert!(per_second > 8_500, "{per_second}");
        assert!(took < TARGET * 5 / 4, "{took:?}");
    }

    #[test]
    fn batches_stay_large_on_a_machine_that_is_too_slow_for_the_target() {
        // Two batches take this long even if they are empty.
        let mut limit = ConcurrencyLimit::new(6 * MS);
        let (per_second, _) = overload(&mut limit, Duration::ZERO, 10);
        // 5,200 with 64 places.
        assert!(per_second > 7_500, "{per_second}");
    }

    #[test]
    fn a_sudden_crowd_finds_enough_places_within_a_second() {
        let mut limit = ConcurrencyLimit::new(TARGET);
        overload(&mut limit, Duration::ZERO, 1);
        // 540 calls take as long as the target.
        assert!((450..650).contains(&limit.places()), "{limit:?}");
    }

    #[test]
    fn a_shard_without_a_leader_leaves_places_for_the_others() {
        let mut limit = ConcurrencyLimit::new(TARGET);
        let mut now = Duration::ZERO;
        let stuck = std::iter::from_fn(|| limit.start(now)).count();
        assert_eq!(stuck, PLACES_MIN as usize);
        now += 500 * MS;
        assert!(limit.start(now).is_none());
        now += 100 * MS;
        let call = limit.start(now).expect("the others do not count any more");
        limit.finish(call, now + MS);
        assert_eq!(limit.in_progress(), 0);
    }

    #[test]
    fn calls_that_stall_or_are_cancelled_keep_no_other_out() {
        let mut limit = ConcurrencyLimit::new(TARGET);
        let calls: Vec<_> = std::iter::from_fn(|| limit.start(Duration::ZERO)).collect();
        let (cancelled, stalled) = calls.split_at(calls.len() / 2);
        for call in cancelled {
            limit.abandon(*call, 400 * MS);
        }
        assert!(limit.can_end_within(10 * MS, 400 * MS));
        for call in stalled {
            limit.finish(*call, 3000 * MS);
        }
        assert!(limit.can_end_within(10 * MS, 3000 * MS));
    }

    #[test]
    fn one_fast_batch_does_not_let_short_deadlines_in() {
        let mut limit = ConcurrencyLimit::new(TARGET);
        overload(&mut limit, Duration::ZERO, 10);
        let now = 10_050 * MS;
        for _ in 0..30 {
            let call = limit.start_anyway(now - 10 * MS);
            limit.finish(call, now);
        }
        assert!(!limit.can_end_within(2 * TARGET, now), "{limit:?}");
    }

    #[test]
    fn an_old_estimate_is_forgotten() {
        let mut limit = ConcurrencyLimit::new(TARGET);
        let calls: Vec<_> = std::iter::from_fn(|| limit.start(Duration::ZERO)).collect();
        for call in calls {
            limit.finish(call, 400 * MS);
        }
        assert!(limit.typical(400 * MS) > 200 * MS);
        assert!(
            limit.typical(2000 * MS) > 200 * MS,
            "the calls of the last period count"
        );
        assert!(limit.typical(3000 * MS) < MS);
    }
}
