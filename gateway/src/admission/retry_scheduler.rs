//! When rejected callers return: one after the other, more slowly than calls are served, so that a crowd returns in
//! order and finds room. Sites take turns, so a site with many terminals returns no more often than one with a single
//! terminal. For logins, connections do.
//!
//! A large crowd gets long waits. Its customers then buy on paper instead of overloading the cluster again after the storm. When no call is
//! rejected any more, terminals are called back before their time.

use std::{collections::HashMap, time::Duration};

use super::caller::Origin;

/// Shortest time to wait: less would only repeat the rejection.
const WAIT_MIN: Duration = Duration::from_millis(250);

/// A customer can wait for this long at the counter. A short stall should make nobody wait longer.
const SHORT_WAIT_MAX: Duration = Duration::from_millis(2250);

/// Longest time to wait. A terminal that does not ask to be called back stays away for this long after a storm.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The same for terminals that log in.
const LOGIN_WAIT_MAX: Duration = Duration::from_secs(20);

/// Calls that are served between the returns of two terminals. Others keep calling meanwhile, and a terminal that has waited
/// brings several customers. With 1, a gateway rejects as many calls as it serves, which takes a quarter of its time.
const CALLS_PER_RETURN: u32 = 2;
/// The same beyond [`SHORT_WAIT_MAX`].
const CALLS_PER_LATE_RETURN: u32 = 6;

/// Terminals are called back when every call has got a permit for this long: twice the usual time of a call.
const CALM_TIME: Duration = Duration::from_millis(150);

/// They may be this far ahead of their pace, so that one timer serves many of them.
const CALL_BACKS_AHEAD_MAX: Duration = Duration::from_millis(10);

/// 2^16 divided by the golden ratio. Its multiples are evenly spread, however many are taken.
const GOLDEN_STEP: u16 = 40_503;

/// Time between two removals of origins whose callers are back.
const REMOVE_INTERVAL: Duration = Duration::from_secs(1);

/// Chooses the retry-after delays of one class.
#[derive(Debug, Default)]
pub(super) struct RetryScheduler {
    /// When the first caller of the last rejected origin should be back.
    last: Duration,
    /// When the last rejected caller of each origin should be back.
    origins: HashMap<Origin, Duration>,
    /// When origins whose callers are back were last removed.
    removed_at: Duration,
    /// Where in the last third of the longest wait the last caller without a turn was placed, in 2^16 parts.
    scattered: u16,
    /// When the next terminal can be called back.
    next_call_back: Duration,
}

impl RetryScheduler {
    /// How long one more rejected caller should wait. `interval`: between two served calls.
    pub(super) fn next(&mut self, origin: Origin, now: Duration, interval: Duration) -> Duration {
        let wait_max = match origin {
            Origin::Site(_) => WAIT_MAX,
            Origin::Connection(_) => LOGIN_WAIT_MAX,
        };
        self.remove_returned(now);
        let latest = now + wait_max;
        let gap_after = |turn: Duration| gap(origin, turn.saturating_sub(now), interval);
        let turn = match self.origins.get(&origin).filter(|back| **back > now) {
            // However often it is rejected, it delays no other origin.
            Some(back) => (*back + gap_after(*back) * self.count()).max(now + WAIT_MIN),
            None => {
                let turn = (self.last + gap_after(self.last)).max(now + WAIT_MIN);
                self.last = turn.min(latest);
                turn
            }
        };
        self.origins.insert(origin, turn.min(latest));
        match turn <= latest {
            true => turn - now,
            false => self.scatter(wait_max),
        }
    }

    /// Notes that a call got no permit.
    pub(super) fn note_full(&mut self, now: Duration) {
        self.next_call_back = now + CALM_TIME + CALL_BACKS_AHEAD_MAX;
    }

    /// Lets a terminal return before its time, and frees its turn. Terminals do so as often as calls can be served.
    ///
    /// # Errors
    /// Not yet: ask again after this long.
    pub(super) fn call_back(
        &mut self,
        origin: Origin,
        now: Duration,
        interval: Duration,
    ) -> Result<(), Duration> {
        if self.next_call_back > now + CALL_BACKS_AHEAD_MAX {
            return Err(self.next_call_back - now);
        }
        self.next_call_back = self.next_call_back.max(now) + interval;
        let gap_before = |turn: Duration| gap(origin, turn.saturating_sub(now), interval);
        let origins = self.count();
        if let Some(back) = self.origins.get_mut(&origin) {
            *back = back.saturating_sub(gap_before(*back) * origins);
        }
        self.last = self.last.saturating_sub(gap_before(self.last));
        Ok(())
    }

    /// Origins that take turns.
    fn count(&self) -> u32 {
        u32::try_from(self.origins.len()).unwrap_or(u32::MAX)
    }

    /// The wait of a caller whose turn is too far away. If all of these waited equally long, a crowd that came at once would
    /// keep returning at once.
    fn scatter(&mut self, wait_max: Duration) -> Duration {
        self.scattered = self.scattered.wrapping_add(GOLDEN_STEP);
        wait_max - wait_max / 3 * u32::from(self.scattered) / (1 << u16::BITS)
    }

    fn remove_returned(&mut self, now: Duration) {
        if now >= self.removed_at + REMOVE_INTERVAL {
            self.origins.retain(|_, back| *back > now);
            self.removed_at = now;
        }
    }
}

/// The time between two callers that return after this wait.
fn gap(origin: Origin, wait: Duration, interval: Duration) -> Duration {
    match origin {
        Origin::Connection(_) => interval,
        Origin::Site(_) if wait < SHORT_WAIT_MAX => interval * CALLS_PER_RETURN,
        Origin::Site(_) => interval * CALLS_PER_LATE_RETURN,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::ids::SiteCode;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn site(number: u32) -> Origin {
        Origin::Site(SiteCode::parse(&format!("site-{number}")).unwrap())
    }

    fn connection(port: u16) -> Origin {
        Origin::Connection(Some(([127, 0, 0, 1], port).into()))
    }

    #[test]
    fn a_caller_that_ignores_its_turn_delays_no_other() {
        let now = Duration::from_secs(100);
        for (flood, other) in [(site(1), site(2)), (connection(1), connection(2))] {
            let mut returns = RetryScheduler::default();
            let waits = (0..100_000).map(|_| returns.next(flood, now, MS));
            assert!(waits.max() >= Some(WAIT_MAX));
            assert!(returns.next(other, now, MS) < WAIT_MIN + 5 * MS);
        }
    }

    #[test]
    fn a_crowd_comes_back_one_by_one() {
        let mut returns = RetryScheduler::default();
        let now = Duration::from_secs(100);
        let waits: Vec<_> = (0..1000)
            .map(|port| returns.next(connection(port), now, MS))
            .collect();
        assert_eq!(waits[0], WAIT_MIN);
        assert_eq!(waits[999], WAIT_MIN + 999 * MS);
        // Long after, nobody waits for them.
        assert_eq!(returns.next(connection(0), now * 2, MS), WAIT_MIN);
    }

    #[test]
    fn a_crowd_that_is_too_large_shares_the_last_third_of_the_time() {
        let mut returns = RetryScheduler::default();
        let now = Duration::from_secs(100);
        let mut ninths = [0; 9];
        let mut next = |terminal: u32| returns.next(site(terminal % 1000), now, MS) - MS;
        // These get turns.
        (0..5000).for_each(|terminal| _ = next(terminal));
        for terminal in 0..30_000 {
            ninths[(9 * next(terminal).as_millis() / WAIT_MAX.as_millis()) as usize] += 1;
        }
        let thousands = ninths.map(|count| (count + 500) / 1000);
        assert_eq!(thousands, [0, 0, 0, 0, 0, 0, 10, 10, 10]);
    }

    #[test]
    fn terminals_return_more_slowly_than_calls_are_served() {
        let mut returns = RetryScheduler::default();
        let now = Duration::from_secs(100);
        let waits = (0..=100).map(|number| returns.next(site(number), now, MS));
        assert_eq!(waits.max(), Some(WAIT_MIN + 200 * MS));
    }

    #[test]
    fn late_returns_are_further_apart() {
        let mut returns = RetryScheduler::default();
        let now = Duration::from_secs(100);
        let waits: Vec<_> = (0..=2000)
            .map(|number| returns.next(site(number), now, MS))
            .collect();
        assert_eq!(waits[1000], SHORT_WAIT_MAX);
        assert_eq!(waits[2000], SHORT_WAIT_MAX + 6000 * MS);
    }

    #[test]
    fn terminals_are_called_back_one_by_one_when_calls_find_places() {
        let mut returns = RetryScheduler::default();
        let mut now = Duration::from_secs(100);
        for number in 0..2000 {
            returns.next(site(number), now, MS);
        }
        returns.note_full(now);
        assert!(
            returns
                .call_back(site(0), now + CALM_TIME - MS, MS)
                .is_err()
        );

        let calm = now + CALM_TIME;
        for number in 0..2000 {
            while let Err(pause) = returns.call_back(site(number), now, MS) {
                now += pause;
            }
        }
        assert!((2000 * MS).abs_diff(now - calm) <= 2 * CALL_BACKS_AHEAD_MAX);
        assert_eq!(
            returns.next(site(2000), now, MS),
            WAIT_MIN,
            "all turns are free"
        );
    }

    #[test]
    fn a_site_whose_terminals_were_called_back_has_its_turns_again() {
        let mut returns = RetryScheduler::default();
        let now = Duration::from_secs(100);
        let interval = 100 * MS;
        let waits = (0..15).map(|_| returns.next(site(0), now, interval));
        assert!(waits.max() > Some(2 * SHORT_WAIT_MAX));
        for number in 0..15 {
            returns
                .call_back(site(0), now + interval * number, interval)
                .unwrap();
        }
        assert_eq!(
            returns.next(site(0), now + interval * 15, interval),
            WAIT_MIN
        );
    }

    #[test]
    fn a_site_with_many_terminals_returns_no_more_often() {
        let mut returns = RetryScheduler::default();
        let now = Duration::from_secs(100);
        for small in 1..=50 {
            assert!(returns.next(site(small), now, MS) < 2 * WAIT_MIN);
        }
        let large: Vec<_> = (0..8).map(|_| returns.next(site(0), now, MS)).collect();
        let turns = large.windows(2).map(|pair| pair[1] - pair[0]);
        assert!(turns.min().unwrap() >= 100 * MS, "{large:?}");
        assert_eq!(returns.origins.len(), 51);
        returns.next(site(0), now * 2, MS);
        assert_eq!(returns.origins.len(), 1, "the others are back");
    }
}
