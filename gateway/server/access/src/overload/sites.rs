//! Which sites ask for little while their lane lags.
//!
//! Pauses and the rejections of late calls take no account of turns. So without this, one site with many terminals would stop the
//! small sites of its type.

use std::{collections::HashMap, time::Duration};

use quorate_proto::ids::SiteCode;

use crate::limits;

/// The recent visits at each site of a lane. All times are monotonic.
#[derive(Default)]
pub(super) struct SiteDemand {
    visits: HashMap<SiteCode, u64>,
    /// The sum of those counts, and that of their squares.
    sums: (u64, u64),
    /// The half-lives that had passed when the counts were last halved.
    half_lives: u64,
}

impl SiteDemand {
    pub(super) fn note_visit(&mut self, site: SiteCode, now: Duration) {
        self.decay(now);
        let (count, (sum, squares)) = (self.visits.entry(site).or_default(), &mut self.sums);
        *squares += 2 * *count + 1;
        *sum += 1;
        *count += 1;
    }

    /// Whether this site has had far fewer visits than the site of an average visit.
    pub(super) fn is_modest(&self, site: SiteCode) -> bool {
        let (count, (sum, squares)) = (self.visits.get(&site).copied().unwrap_or(1), self.sums);
        limits::MODEST_SITE_PART * count * sum < squares
    }

    fn decay(&mut self, now: Duration) {
        let half_lives = now.as_secs() / limits::SITE_DEMAND_HALF_LIFE.as_secs();
        let halvings = half_lives - std::mem::replace(&mut self.half_lives, half_lives);
        if halvings == 0 {
            return;
        }
        self.visits.retain(|_, count| {
            *count >>= halvings.min(63);
            *count > 0
        });
        let counts = self.visits.values();
        self.sums = (counts.clone().sum(), counts.map(|it| it * it).sum());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(number: u32) -> SiteCode {
        SiteCode::parse(&format!("site-{number}")).expect("a code")
    }

    fn is_modest_after_visit(demand: &mut SiteDemand, number: u32, half_lives: u32) -> bool {
        demand.note_visit(site(number), half_lives * limits::SITE_DEMAND_HALF_LIFE);
        demand.is_modest(site(number))
    }

    #[test]
    fn none_of_equal_sites_is_modest() {
        let mut demand = SiteDemand::default();
        assert!((0..1000).all(|it| !is_modest_after_visit(&mut demand, it % 100, 0)));
    }

    #[test]
    fn small_sites_are_modest_until_the_large_one_is_forgotten() {
        let mut demand = SiteDemand::default();
        assert!((0..100).all(|_| !is_modest_after_visit(&mut demand, 0, 0)));
        assert!((1..200).all(|it| is_modest_after_visit(&mut demand, it, 0)));
        assert!(is_modest_after_visit(&mut demand, 1, 1));
        assert!(!is_modest_after_visit(&mut demand, 2, 100));
        assert_eq!(demand.visits.len(), 1);
    }
}
