//! Random scenarios at a filling station with two terminals.

use quorate_workload::prng::Prng;

use crate::scenario::{Event, Link, Order, Scenario, Shown, Step};

/// Steps of one scenario. With more, most customers have used their ration and only get refusals.
const STEPS: usize = 30;
const CUSTOMERS: u64 = 8;

/// The hours that pass during a scenario. There are few patterns, because scenarios share the cluster's clock. An hour ends the time
/// for which a slip is held, and a day that for settlements and voids.
const HOURS: [&[u32]; 3] = [&[], &[2, 26], &[26, 168]];

/// The scenario of a seed.
#[must_use]
pub fn scenario(seed: u64) -> Scenario {
    let mut draw = Draw {
        prng: Prng::new(seed),
        sales: 0,
        unsettled: Vec::new(),
        fixed: Vec::new(),
    };
    let hours = HOURS[(seed % HOURS.len() as u64) as usize];
    let mut steps = Vec::new();
    for pause in hours.iter().map(Some).chain([None]) {
        steps.extend((0..STEPS / (hours.len() + 1)).map(|_| draw.step()));
        steps.extend(pause.map(|&hours| Step {
            at: 1,
            event: Event::HoursPass { hours },
        }));
    }
    let shown = |number: u64| [Shown::Card, Shown::Id][(number % 2) as usize];
    Scenario {
        name: format!("seed-{seed}"),
        rule: format!(
            "The ledger has what was handed over, or a terminal shows a problem. Repeat it with `--seeds {seed}..{}`.",
            seed + 1
        ),
        program: "fuel".to_owned(),
        customers: (0..CUSTOMERS).map(|it| (customer(it), shown(it))).collect(),
        steps,
        ledger: None,
        or_problem: Vec::new(),
    }
}

struct Draw {
    prng: Prng,
    sales: usize,
    /// Orders with `or_less`, and without, each with its terminal. The terminal may refuse any of them.
    unsettled: Vec<(u8, String)>,
    fixed: Vec<(u8, String)>,
}

impl Draw {
    fn step(&mut self) -> Step {
        let at = if self.prng.one_in(5) { 2 } else { 1 };
        let (at, event) = match self.prng.below(20) {
            0..=3 if !self.unsettled.is_empty() => {
                let index = self.prng.index(self.unsettled.len());
                let ((at, sale), quantity) = (self.unsettled.remove(index), self.pumped());
                if self.prng.one_in(4) {
                    (3 - at, Event::Finish { sale, quantity })
                } else {
                    (at, Event::Settle { sale, quantity })
                }
            }
            4 if !self.fixed.is_empty() => {
                let (at, sale) = self.fixed.remove(self.prng.index(self.fixed.len()));
                (at, Event::Undo { sale })
            }
            5..=8 => {
                let states = [Link::Up, Link::Up, Link::Down, Link::Down, Link::Deaf];
                let state = *self.prng.pick(&states);
                (at, Event::Link { state })
            }
            9..=10 => (at, Event::HandIn),
            11 => (at, Event::PowerCut),
            12 => {
                let (customer, quantity) = (self.customer(), self.quantity());
                (at, Event::BuyElsewhere { customer, quantity })
            }
            _ => (at, Event::Order(self.order(at))),
        };
        Step { at, event }
    }

    fn order(&mut self, at: u8) -> Order {
        self.sales += 1;
        let (sale, or_less) = (format!("sale-{}", self.sales), !self.prng.one_in(3));
        let quantity = if or_less {
            self.unsettled.push((at, sale.clone()));
            "40".to_owned()
        } else {
            self.fixed.push((at, sale.clone()));
            self.quantity()
        };
        Order {
            customer: self.customer(),
            quantity,
            or_less,
            sale: Some(sale),
            power_cut: or_less && self.prng.one_in(10),
            expect: None,
        }
    }

    fn customer(&mut self) -> String {
        customer(self.prng.below(CUSTOMERS))
    }

    fn quantity(&mut self) -> String {
        format!("{}.{}", self.prng.between(1, 7), self.prng.between(1, 9))
    }

    /// Nothing, as much as the pump gives, or a part.
    fn pumped(&mut self) -> String {
        match self.prng.below(6) {
            0 => "0".to_owned(),
            1 => "40".to_owned(),
            _ => self.quantity(),
        }
    }
}

fn customer(number: u64) -> String {
    format!("customer-{number}")
}
