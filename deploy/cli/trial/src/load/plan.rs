//! The requests of a load. They depend on the seed only, not on the answers or the number of clients.

use quorate_proto::quantity::Amount;
use quorate_workload::prng::Prng;

/// One customer at a site, with one order or, for a family, several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Visit {
    /// Index of the site.
    pub(crate) site: usize,
    pub(crate) orders: Vec<Order>,
}

/// The requests for one person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Order {
    /// Index into the population.
    pub(crate) person: u64,
    pub(crate) quantity: Amount,
    pub(crate) act: Act,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    Check,
    Sell,
    /// Sells whatever the answer to the check was.
    CheckThenSell,
    /// Repeats the request, as if its answer were lost.
    SellTwice,
}

impl Act {
    /// The number of calls.
    pub(crate) const fn calls(self) -> u64 {
        match self {
            Self::Check | Self::Sell => 1,
            Self::CheckThenSell | Self::SellTwice => 2,
        }
    }
}

/// A source of visits; `None` at its end.
pub(crate) trait Plan: Send {
    fn next_visit(&mut self) -> Option<Visit>;
}

/// One order per visit, for one person after the other.
pub(crate) struct Steady {
    prng: Prng,
    sites: u64,
    persons: u64,
    quantity: Amount,
    check_share: f64,
    next_person: u64,
}

impl Steady {
    pub(crate) fn new(
        seed: u64,
        sites: usize,
        persons: u64,
        quantity: Amount,
        check_share: f64,
    ) -> Self {
        Self {
            prng: Prng::new(seed),
            sites: sites as u64,
            persons,
            quantity,
            check_share,
            next_person: 0,
        }
    }
}

impl Plan for Steady {
    fn next_visit(&mut self) -> Option<Visit> {
        let act = match self.prng.happens(self.check_share) {
            true => Act::Check,
            false => Act::Sell,
        };
        let person = self.next_person;
        self.next_person = (person + 1) % self.persons;
        Some(Visit {
            site: self.prng.below(self.sites) as usize,
            orders: vec![Order {
                person,
                quantity: self.quantity,
                act,
            }],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_steady_load_cycles_through_the_people() {
        let mut plan = Steady::new(1, 4, 3, Amount::ONE, 0.0);
        let persons: Vec<_> = (0..7)
            .filter_map(|_| plan.next_visit())
            .map(|visit| visit.orders[0].person)
            .collect();
        assert_eq!(persons, [0, 1, 2, 0, 1, 2, 0]);
    }

    #[test]
    fn checks_take_their_share() {
        let mut plan = Steady::new(1, 4, 1_000, Amount::ONE, 0.25);
        let checks = (0..10_000)
            .filter_map(|_| plan.next_visit())
            .filter(|visit| visit.orders[0].act == Act::Check)
            .count();
        assert!((2_300..2_700).contains(&checks), "{checks}");
    }
}
