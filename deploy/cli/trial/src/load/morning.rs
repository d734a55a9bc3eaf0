//! A national morning: one sale for each person, some of them by family members; some people try again at another site,
//! and some requests are repeated because their answer was lost.
//!
//! Family sizes, quantities and shares are plausible and not measured. The sizes of the sites follow Zipf's law.

use std::{cmp::Reverse, collections::BinaryHeap};

use quorate_proto::quantity::Amount;
use quorate_workload::prng::Prng;

use super::plan::{Act, Order, Visit};

/// The shares of visits for 1, 2, 3 and 4 persons.
const FAMILY_SHARES: [f64; 4] = [0.55, 0.20, 0.13, 0.12];

/// The most persons of one visit.
pub(super) const FAMILY_MAX: u64 = FAMILY_SHARES.len() as u64;

/// The share of sales with two units; the others have one.
const TWO_UNITS_SHARE: f64 = 0.9;

/// The share of persons who try again at another site.
const SECOND_ATTEMPT_SHARE: f64 = 0.08;

/// The share of sales that are repeated.
const LOST_ANSWER_SHARE: f64 = 0.01;

/// Visits of others before a second attempt, at least and at most.
const WALK_VISITS: (u64, u64) = (2_000, 60_000);

/// Exponent of Zipf's law. With 0.8, the largest of 25,000 sites has 3 % of the visits.
const ZIPF_EXPONENT: f64 = 0.8;

pub(crate) struct Morning {
    prng: Prng,
    sites: Zipf,
    persons: u64,
    next_person: u64,
    check_share: f64,
    quantity_max: u32,
    visits: u64,
    /// By the visit after which they are due.
    second_attempts: BinaryHeap<Reverse<SecondAttempt>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SecondAttempt {
    due: u64,
    person: u64,
    quantity: u32,
    /// The site of the first attempt.
    first_site: usize,
}

impl Morning {
    /// Nobody asks for more units than `quantity_max`.
    pub(crate) fn new(
        seed: u64,
        sites: usize,
        persons: u64,
        check_share: f64,
        quantity_max: u32,
    ) -> Self {
        let mut prng = Prng::new(seed);
        Self {
            sites: Zipf::new(sites, &mut prng),
            prng,
            persons,
            next_person: 0,
            check_share,
            quantity_max,
            visits: 0,
            second_attempts: BinaryHeap::new(),
        }
    }

    fn family_visit(&mut self) -> Visit {
        let site = self.sites.pick(&mut self.prng);
        let size = self.family_size().min(self.persons - self.next_person);
        let mut orders = Vec::with_capacity(size as usize);
        for _ in 0..size {
            let person = self.next_person;
            self.next_person += 1;
            let quantity = 1 + u32::from(self.prng.happens(TWO_UNITS_SHARE));
            orders.push(self.order(person, quantity));
            if self.prng.happens(SECOND_ATTEMPT_SHARE) {
                let (least, most) = WALK_VISITS;
                self.second_attempts.push(Reverse(SecondAttempt {
                    due: self.visits + least + self.prng.below(most - least),
                    person,
                    quantity,
                    first_site: site,
                }));
            }
        }
        Visit { site, orders }
    }

    fn second_visit(&mut self, attempt: &SecondAttempt) -> Visit {
        let mut site = self.sites.pick(&mut self.prng);
        if site == attempt.first_site {
            site = (site + 1) % self.sites.by_rank.len();
        }
        let order = self.order(attempt.person, attempt.quantity);
        Visit {
            site,
            orders: vec![order],
        }
    }

    fn order(&mut self, person: u64, quantity: u32) -> Order {
        let act = if self.prng.happens(LOST_ANSWER_SHARE) {
            Act::SellTwice
        } else if self.prng.happens(self.check_share) {
            Act::CheckThenSell
        } else {
            Act::Sell
        };
        Order {
            person,
            quantity: Amount::whole(quantity.min(self.quantity_max)),
            act,
        }
    }

    fn family_size(&mut self) -> u64 {
        let mut rest = self.prng.fraction();
        for (size, share) in (1..).zip(FAMILY_SHARES) {
            if rest < share {
                return size;
            }
            rest -= share;
        }
        1
    }
}

impl Iterator for Morning {
    type Item = Visit;

    fn next(&mut self) -> Option<Visit> {
        let all_served = self.next_person == self.persons;
        let due = self
            .second_attempts
            .peek()
            .is_some_and(|Reverse(attempt)| attempt.due <= self.visits || all_served);
        let visit = if due {
            let Reverse(attempt) = self.second_attempts.pop()?;
            self.second_visit(&attempt)
        } else if all_served {
            return None;
        } else {
            self.family_visit()
        };
        self.visits += 1;
        Some(visit)
    }
}

/// Sites in a random order, the first with the most visits.
struct Zipf {
    by_rank: Vec<usize>,
    /// Sums of the weights up to and including each rank.
    cumulative: Vec<f64>,
}

impl Zipf {
    /// # Panics
    /// There are no sites.
    fn new(sites: usize, prng: &mut Prng) -> Self {
        assert!(sites > 0, "a morning needs at least one site");
        let mut by_rank: Vec<_> = (0..sites).collect();
        prng.shuffle(&mut by_rank);
        let mut sum = 0.0;
        let cumulative = (1..=sites).map(|rank| {
            sum += (rank as f64).powf(-ZIPF_EXPONENT);
            sum
        });
        Self {
            cumulative: cumulative.collect(),
            by_rank,
        }
    }

    fn pick(&self, prng: &mut Prng) -> usize {
        let total = self.cumulative.last().copied().unwrap_or(0.0);
        let point = prng.fraction() * total;
        let rank = self.cumulative.partition_point(|sum| *sum <= point);
        self.by_rank[rank.min(self.by_rank.len() - 1)]
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    const PERSONS: u64 = 100_000;

    fn visits(seed: u64) -> Vec<Visit> {
        Morning::new(seed, 1_000, PERSONS, 0.25, u32::MAX).collect()
    }

    #[test]
    fn each_person_buys_and_eight_percent_try_again_elsewhere() {
        let mut sites_by_person: HashMap<u64, Vec<usize>> = HashMap::new();
        for visit in visits(1) {
            for order in visit.orders {
                sites_by_person
                    .entry(order.person)
                    .or_default()
                    .push(visit.site);
            }
        }
        assert_eq!(sites_by_person.len() as u64, PERSONS);
        let again = sites_by_person
            .values()
            .filter(|sites| sites.len() == 2)
            .inspect(|sites| assert_ne!(sites[0], sites[1]))
            .count();
        assert!(sites_by_person.values().all(|sites| sites.len() <= 2));
        let share = again as f64 / PERSONS as f64;
        assert!((share - SECOND_ATTEMPT_SHARE).abs() < 0.004, "{share}");
    }

    #[test]
    fn a_second_attempt_comes_later() {
        let mut first_visit = HashMap::new();
        let visits = visits(1);
        let last_family = visits.iter().rposition(|visit| visit.orders.len() > 1);
        for (index, visit) in visits.iter().enumerate() {
            for order in &visit.orders {
                let first = *first_visit.entry(order.person).or_insert(index);
                // After the last family the remaining attempts follow at once.
                if first != index && Some(index) < last_family {
                    assert!((index - first) as u64 >= WALK_VISITS.0);
                }
            }
        }
    }

    #[test]
    fn sites_follow_zipfs_law() {
        let mut by_site = vec![0_u64; 1_000];
        for visit in visits(1) {
            by_site[visit.site] += 1;
        }
        by_site.sort_unstable_by_key(|count| Reverse(*count));
        assert!(by_site[900] > 0);
        let expected = 10_f64.powf(ZIPF_EXPONENT);
        let found = by_site[0] as f64 / by_site[9] as f64;
        assert!((found / expected - 1.0).abs() < 0.2, "{found}");
    }

    #[test]
    fn families_and_repeats_have_their_shares() {
        let visits = visits(2);
        let families = visits.iter().filter(|visit| visit.orders.len() > 1).count();
        assert!(families * 3 > visits.len(), "{families}");
        let orders: Vec<_> = visits.iter().flat_map(|visit| &visit.orders).collect();
        let lost = orders
            .iter()
            .filter(|order| order.act == Act::SellTwice)
            .count();
        let share = lost as f64 / orders.len() as f64;
        assert!((share - LOST_ANSWER_SHARE).abs() < 0.002, "{share}");
    }

    #[test]
    fn the_same_seed_is_the_same_morning() {
        assert_eq!(visits(5), visits(5));
        assert_ne!(visits(5), visits(6));
    }
}
