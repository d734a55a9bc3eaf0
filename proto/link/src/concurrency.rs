//! How many calls a process serves at once, adapted to the time they take. Pure: the caller passes the time.
//!
//! A cluster decides calls in batches, so more calls at once are cheaper, up to the point where only their time grows. After each round
//! of answers, the limit moves towards the number at which calls take a target time. The target is longer for a lower limit. So a slow
//! cluster keeps its batches, and processes that share a cluster arrive at the same limit.
//!
//! A call that takes several times as long as the others is stalled: its shard has no leader. It no longer counts, so that it keeps
//! out no calls for other shards.

#[cfg(test)]
mod tests;

use std::{collections::VecDeque, time::Duration};

/// The limit before any call has ended. A lower one returns to it while calls are fast.
const PLACES_FIRST: f64 = 160.0;
/// Below this limit, a delay that no load causes is looked for.
const PLACES_LOW: f64 = 256.0;
/// The lowest limit: a few calls for each shard of a small cluster.
const PLACES_MIN: f64 = 16.0;
/// The highest limit: each call needs about 4 KiB.
const PLACES_MAX: f64 = 16_384.0;

/// Divided by the square root of the limit, this is added to the target: 79 ms at the first limit, and 31 ms at 1,024.
const SHARING_TIME: Duration = Duration::from_secs(1);
/// The target at a limit so low that batches get small. It falls with the square of a higher limit, and doubles at most for a lower one.
const SMALL_BATCHES: (f64, Duration) = (72.0, Duration::from_millis(420));

/// A round ends when as many calls were answered as the limit allows, or after this time.
const ROUND_MAX: Duration = Duration::from_millis(500);
/// The smallest and the largest factor by which a round changes the limit. The slow answers after an election must not close it.
const STEP: (f64, f64) = (0.75, 2.0);

/// Two times count as equal if neither is longer by this factor.
const SAME_TIME: f64 = 1.2;
/// The part of the fixed delay that each round keeps. Under constant overload, nothing else would show that the delay has ended.
const DELAY_KEPT: f64 = 0.99;

/// A call is stalled when it has taken this many times as long as a typical one.
const STALLED_TYPICALS: u32 = 3;
/// The shortest and the longest such time.
const STALLED: (Duration, Duration) = (Duration::from_millis(600), Duration::from_secs(5));
/// Calls that start within this time stall together.
const PERIOD: Duration = Duration::from_millis(100);

/// An adaptive limit on the calls that a process serves at once.
#[derive(Clone, Debug)]
pub struct ConcurrencyLimit {
    target_min: Duration,
    places: f64,
    /// The calls in progress that count, by the period in which they have started. Oldest first.
    periods: VecDeque<(u64, u32)>,
    /// Their sum.
    taken: u32,
    round: Round,
    /// The mean time of the answers in the last round.
    typical: Duration,
    /// The limit and the typical time of an earlier round with a higher limit, which was reached.
    reference: (f64, Duration),
    /// The time that calls take however few they are, as with a slow disk. It is added to the target.
    fixed_delay: Duration,
}

/// The start of a call that counts as in progress.
#[derive(Clone, Copy, Debug)]
pub struct Started {
    at: Duration,
    /// The limit at that time.
    places: u32,
}

/// What has happened since the limit was last adapted.
#[derive(Clone, Debug, Default)]
struct Round {
    began_at: Duration,
    was_full: bool,
    answers: u32,
    /// The sum over the answered calls, as is `places`.
    time: Duration,
    places: f64,
}

impl ConcurrencyLimit {
    /// `target`: how long calls may take on average while the limit is high.
    #[must_use]
    pub fn new(target: Duration) -> Self {
        Self {
            target_min: target,
            places: PLACES_FIRST,
            periods: VecDeque::new(),
            taken: 0,
            round: Round::default(),
            typical: Duration::ZERO,
            reference: (0.0, Duration::ZERO),
            fixed_delay: Duration::ZERO,
        }
    }

    /// Calls that may be in progress at once.
    #[must_use]
    pub fn places(&self) -> u32 {
        self.places as u32
    }

    /// The places that are taken now, without those of stalled calls.
    pub fn taken(&mut self, now: Duration) -> u32 {
        self.advance(now);
        self.taken
    }

    /// Whether a call that begins now is likely to end within this time.
    pub fn can_end_within(&mut self, time: Duration, now: Duration) -> bool {
        self.advance(now);
        // Times beyond the target do not last.
        time >= 2 * self.typical.min(self.target())
    }

    /// Takes a place for a call, if one is free.
    pub fn start(&mut self, now: Duration) -> Option<Started> {
        if self.taken(now) >= self.places() {
            self.round.was_full = true;
            return None;
        }
        Some(self.start_anyway(now))
    }

    /// Takes a place for a call that is entitled to one. The limit may be exceeded.
    pub fn start_anyway(&mut self, now: Duration) -> Started {
        self.advance(now);
        let at = self
            .periods
            .binary_search_by_key(&period_of(now), |it| it.0);
        match at {
            Ok(index) => self.periods[index].1 += 1,
            Err(index) => self.periods.insert(index, (period_of(now), 1)),
        }
        self.taken += 1;
        Started {
            at: now,
            places: self.places(),
        }
    }

    /// Returns the place of a call that was answered.
    pub fn finish(&mut self, started: Started, now: Duration) {
        self.abandon(started, now);
        self.round.answers += 1;
        self.round.time += now.saturating_sub(started.at);
        self.round.places += f64::from(started.places);
    }

    /// Returns the place of a call that has failed or was cancelled. Its time is ignored: anybody can make a call fail slowly.
    pub fn abandon(&mut self, started: Started, now: Duration) {
        self.advance(now);
        let mut periods = self.periods.iter_mut().rev();
        if let Some((_, calls @ 1..)) = periods.find(|it| it.0 == period_of(started.at)) {
            *calls -= 1;
            self.taken -= 1;
        }
    }

    fn target(&self) -> Duration {
        let usual = self.target_min + SHARING_TIME.div_f64(self.places.sqrt());
        let (places, time) = SMALL_BATCHES;
        let for_batches = time.mul_f64((places / self.places).powi(2).min(2.0));
        // Beside a long delay, the usual time would raise the limit too slowly.
        self.fixed_delay + usual.max(for_batches).max(self.fixed_delay / 2)
    }

    fn advance(&mut self, now: Duration) {
        if self.round.answers >= self.places() || now >= self.round.began_at + ROUND_MAX {
            let ended = std::mem::take(&mut self.round);
            self.round.began_at = now;
            self.adapt(&ended, now);
        }
        let stalled_after = (self.typical * STALLED_TYPICALS).clamp(STALLED.0, STALLED.1);
        let last_stalled = now.checked_sub(stalled_after).map(period_of);
        while let Some((_, calls)) = self.periods.pop_front_if(|it| Some(it.0) <= last_stalled) {
            self.taken -= calls;
        }
    }

    fn adapt(&mut self, round: &Round, now: Duration) {
        if round.answers > 0 {
            self.typical = round.time / round.answers;
            let places_then = round.places / f64::from(round.answers);
            self.estimate_fixed_delay(if round.was_full { places_then } else { 0.0 });
            let room = self.target().div_duration_f64(self.typical);
            // Answers show the limit of a round ago, so a full step would overshoot.
            let step = room.sqrt().clamp(STEP.0, STEP.1);
            let highest = if round.was_full {
                PLACES_MAX
            } else {
                self.places.max(PLACES_FIRST)
            };
            // Calls that began under a higher limit must not lower this one again.
            let lowest = self.places.min(places_then * step);
            self.places = (self.places * step).max(lowest).clamp(PLACES_MIN, highest);
        }
        // An old estimate must not keep new calls out.
        let rounds = now
            .saturating_sub(round.began_at)
            .div_duration_f64(ROUND_MAX) as u32;
        let silent_rounds = rounds.saturating_sub(round.answers.min(1));
        self.typical /= 1 << silent_rounds.min(16);
    }

    /// If calls take as long with half the load, they do not wait for one another, and a lower limit would only serve fewer.
    /// `load`: the limit under which the calls began, or 0 if it was not reached.
    fn estimate_fixed_delay(&mut self, load: f64) {
        let (earlier_load, earlier_time) = self.reference;
        let slowdown = self.typical.div_duration_f64(earlier_time);
        let is_same_time = (SAME_TIME.recip()..SAME_TIME).contains(&slowdown);
        let has_halved = load <= earlier_load / 2.0;
        // Other processes may have taken the load over, so this is believed only where it saves the limit from closing.
        let is_closing = load > 0.0 && self.places < PLACES_LOW && self.typical > self.target();
        self.fixed_delay = if is_same_time && has_halved && is_closing {
            self.typical
        } else {
            self.fixed_delay.mul_f64(DELAY_KEPT).min(self.typical)
        };
        if has_halved || load > earlier_load || !is_same_time {
            self.reference = (load, self.typical);
        }
    }
}

fn period_of(at: Duration) -> u64 {
    (at.as_millis() / PERIOD.as_millis()) as u64
}
