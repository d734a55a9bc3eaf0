//! When rejected callers return: one after the other, more slowly than calls are served, so that a crowd returns in
//! order and finds room. Sites take turns, so a site with many terminals returns no more often than one with a single
//! terminal. For logins, connections do.

use std::{collections::HashMap, time::Duration};

use super::queue::Origin;

/// Shortest time to wait: less would only repeat the rejection.
const WAIT_MIN: Duration = Duration::from_millis(250);

/// Longest time to wait. Service must be normal within 5 s after a storm, and its last customers still wait for half of that time.
const WAIT_MAX: Duration = Duration::from_millis(2250);
/// The same for terminals that log in.
const LOGIN_WAIT_MAX: Duration = Duration::from_secs(20);

/// Calls that are served between the returns of two terminals. Others keep calling meanwhile, and a terminal that has waited
/// brings several customers. With 1, a gateway rejects as many calls as it serves, which takes a quarter of its time. Larger
/// values keep terminals away for longer after a storm.
const CALLS_PER_RETURN: u32 = 2;

/// 2^16 divided by the golden ratio. Its multiples are evenly spread, however many are taken.
const GOLDEN_STEP: u16 = 40_503;

/// Time between two removals of origins whose callers are back.
const REMOVE_INTERVAL: Duration = Duration::from_secs(1);

/// See the module's documentation.
#[derive(Debug, Default)]
pub(crate) struct Returns {
    /// When the first caller of the last rejected origin should be back.
    last: Duration,
    /// When the last rejected caller of each origin should be back.
    origins: HashMap<Origin, Duration>,
    /// When origins whose callers are back were last removed.
    removed_at: Duration,
    /// Where in the last third of the longest wait the last caller without a turn was placed, in 2^16 parts.
    scattered: u16,
}

impl Returns {
    /// How long one more rejected caller should wait. `interval`: between two served calls.
    pub(crate) fn next(&mut self, origin: Origin, now: Duration, interval: Duration) -> Duration {
        let (wait_max, gap) = match origin {
            Origin::Site(_) => (WAIT_MAX, interval * CALLS_PER_RETURN),
            Origin::Connection(_) => (LOGIN_WAIT_MAX, interval),
        };
        self.remove_returned(now);
        let latest = now + wait_max;
        let round = gap * u32::try_from(self.origins.len()).unwrap_or(u32::MAX);
        let turn = match self.origins.get(&origin).filter(|back| **back > now) {
            // However often it is rejected, it delays no other origin.
            Some(back) => (*back + round).max(now + WAIT_MIN),
            None => {
                let turn = (self.last + gap).max(now + WAIT_MIN);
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
            let mut returns = Returns::default();
            let waits = (0..100_000).map(|_| returns.next(flood, now, MS));
            assert!(waits.max() >= Some(WAIT_MAX));
            assert!(returns.next(other, now, MS) < WAIT_MIN + 5 * MS);
        }
    }

    #[test]
    fn a_crowd_comes_back_one_by_one() {
        let mut returns = Returns::default();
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
        let mut returns = Returns::default();
        let now = Duration::from_secs(100);
        let mut ninths = [0; 9];
        for terminal in 0..30_000 {
            let wait = returns.next(site(terminal % 1000), now, MS) - MS;
            ninths[(9 * wait.as_millis() / WAIT_MAX.as_millis()) as usize] += 1;
        }
        let thousands = ninths.map(|count| (count + 500) / 1000);
        assert_eq!(thousands, [0, 0, 0, 0, 0, 0, 10, 10, 10]);
    }

    #[test]
    fn terminals_return_more_slowly_than_calls_are_served() {
        let mut returns = Returns::default();
        let now = Duration::from_secs(100);
        let waits = (0..=100).map(|number| returns.next(site(number), now, MS));
        assert_eq!(waits.max(), Some(WAIT_MIN + 200 * MS));
    }

    #[test]
    fn a_site_with_many_terminals_returns_no_more_often() {
        let mut returns = Returns::default();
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
