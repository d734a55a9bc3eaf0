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

/// The visits of a load, in order.
pub(crate) type Plan = Box<dyn Iterator<Item = Visit> + Send>;

/// One order for each visit, for one person after the other, without an end.
pub(crate) fn steady(
    seed: u64,
    sites: usize,
    persons: u64,
    quantity: Amount,
    check_share: f64,
) -> Plan {
    let mut prng = Prng::new(seed);
    Box::new((0..persons).cycle().map(move |person| {
        let act = if prng.happens(check_share) {
            Act::Check
        } else {
            Act::Sell
        };
        Visit {
            site: prng.index(sites),
            orders: vec![Order {
                person,
                quantity,
                act,
            }],
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_steady_load_cycles_through_the_people() {
        let visits = steady(1, 4, 3, Amount::ONE, 0.0).take(7);
        let persons = Vec::from_iter(visits.map(|visit| visit.orders[0].person));
        assert_eq!(persons, [0, 1, 2, 0, 1, 2, 0]);
    }

    #[test]
    fn checks_take_their_share() {
        let visits = steady(1, 4, 1_000, Amount::ONE, 0.25).take(10_000);
        let checks = visits
            .filter(|visit| visit.orders[0].act == Act::Check)
            .count();
        assert!((2_300..2_700).contains(&checks), "{checks}");
    }
}
