//! When rejected callers return: one after the other, more slowly than calls are served, so that a crowd returns in
//! order and finds room. Sites take turns, so a site with many terminals returns no more often than one with a single
//! terminal.

use std::{collections::HashMap, time::Duration};

use quorate_proto::ids::SiteCode;

/// Shortest time to wait: less would only repeat the rejection.
const WAIT_MIN: Duration = Duration::from_millis(250);

/// Longest time to wait: a customer stands at the counter, and service must be normal within 5 s after a storm. A crowd
/// that needs longer shares its second half.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// The same for terminals that log in.
const LOGIN_WAIT_MAX: Duration = Duration::from_secs(20);

/// Calls that are served between the returns of two terminals. Others keep calling meanwhile, and a terminal that has waited
/// brings several customers. With 1, a gateway rejects as many calls as it serves, which takes a quarter of its time.
const CALLS_PER_RETURN: u32 = 4;

/// Time between two removals of sites whose terminals are back.
const REMOVE_INTERVAL: Duration = Duration::from_secs(1);

/// See the module's documentation.
#[derive(Debug, Default)]
pub(crate) struct Returns {
    /// When the last rejected caller should be back.
    last: Duration,
    /// When the last rejected terminal of each site should be back.
    sites: HashMap<SiteCode, Duration>,
    /// When sites whose terminals are back were last removed.
    removed_at: Duration,
}

impl Returns {
    /// How long one more rejected caller should wait. `interval`: between two served calls.
    pub(crate) fn next(
        &mut self,
        site: Option<SiteCode>,
        now: Duration,
        interval: Duration,
    ) -> Duration {
        let (wait_max, gap) = match site {
            Some(_) => (WAIT_MAX, interval * CALLS_PER_RETURN),
            None => (LOGIN_WAIT_MAX, interval),
        };
        let next = (self.last + gap).max(now + WAIT_MIN);
        self.last = match next > now + wait_max {
            // The first half is booked already.
            true => now + wait_max / 2,
            false => next,
        };
        let Some(site) = site else {
            return self.last - now;
        };
        if now >= self.removed_at + REMOVE_INTERVAL {
            self.sites.retain(|_, back| *back > now);
            self.removed_at = now;
        }
        let round = interval * u32::try_from(self.sites.len()).unwrap_or(u32::MAX);
        let back = self.sites.entry(site).or_default();
        *back = (*back + round).max(self.last).min(now + wait_max);
        *back - now
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn site(number: u32) -> Option<SiteCode> {
        SiteCode::parse(&format!("site-{number}")).ok()
    }

    #[test]
    fn a_crowd_comes_back_one_by_one() {
        let mut returns = Returns::default();
        let now = Duration::from_secs(100);
        let waits: Vec<_> = (0..1000).map(|_| returns.next(None, now, MS)).collect();
        assert_eq!(waits[0], WAIT_MIN);
        assert_eq!(waits[999], WAIT_MIN + 999 * MS);
        // Long after, nobody waits for them.
        assert_eq!(returns.next(None, now * 2, MS), WAIT_MIN);
    }

    #[test]
    fn a_crowd_that_is_too_large_shares_the_second_half_of_the_time() {
        let mut returns = Returns::default();
        let now = Duration::from_secs(100);
        let mut quarters = [0; 4];
        for _ in 0..100_000 {
            let wait = returns.next(None, now, MS) - MS;
            quarters[(4 * wait.as_millis() / LOGIN_WAIT_MAX.as_millis()) as usize] += 1;
        }
        assert_eq!(quarters.map(|count| (count + 500) / 1000), [5, 5, 45, 45]);
    }

    #[test]
    fn terminals_return_more_slowly_than_calls_are_served() {
        let mut returns = Returns::default();
        let now = Duration::from_secs(100);
        let waits = (0..=100).map(|number| returns.next(site(number), now, MS));
        assert_eq!(waits.max(), Some(WAIT_MIN + 400 * MS));
    }

    #[test]
    fn a_site_with_many_terminals_returns_no_more_often() {
        let mut returns = Returns::default();
        let now = Duration::from_secs(100);
        for small in 1..=50 {
            assert!(returns.next(site(small), now, MS) < 2 * WAIT_MIN);
        }
        let large: Vec<_> = (0..50).map(|_| returns.next(site(0), now, MS)).collect();
        let turns = large.windows(2).map(|pair| pair[1] - pair[0]);
        assert!(turns.min().unwrap() >= 50 * MS, "{large:?}");
        assert_eq!(returns.sites.len(), 51);
        returns.next(site(0), now * 2, MS);
        assert_eq!(returns.sites.len(), 1, "the others are back");
    }
}
