//! When each customer comes, and to which terminal. Pure.

use std::{ops::Range, time::Duration};

use quorate_workload::prng::Prng;
use serde::{Deserialize, Serialize};

use crate::{clock::Window, outage, size::Size};

/// One holder in so many comes again, for a second ration.
const GREEDY_ONE_IN: u32 = 50;

/// One visit. Customers come whether or not earlier ones have been served.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Customer {
    /// From the start of the run.
    pub(crate) due: Duration,
    pub(crate) terminal: u32,
    pub(crate) arrival: Arrival,
    pub(crate) holder: u32,
    /// The text of the holder's card, if the program has cards.
    pub(crate) card: Option<String>,
}

/// How a customer gets to a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Arrival {
    /// The terminal connects and logs in for this customer.
    First,
    /// Waits until the terminal is free.
    Queues,
    /// Goes to another terminal of the same generator if this one is busy.
    Roams,
}

/// Gives each customer a holder who has not bought this week, or a greedy one who has just come.
#[derive(Default)]
pub(crate) struct Turnout {
    /// The holders before this one have come.
    pub(crate) next_holder: u32,
    returning: Option<u32>,
}

/// Whether this holder comes twice.
pub(crate) const fn is_greedy(holder: u32) -> bool {
    holder.is_multiple_of(GREEDY_ONE_IN)
}

impl Turnout {
    /// The customers of a morning and of its outage, by time and without cards.
    ///
    /// Terminals open at even intervals. From then on, the customers of each come at random (a Poisson process).
    pub(crate) fn morning(&mut self, size: &Size) -> Vec<Customer> {
        let (mut arrivals, mut prng) = (Vec::new(), Prng::new(1));
        for terminal in 0..size.terminals() {
            let mut due = match terminal.checked_sub(size.early_terminals) {
                None => size.opening * terminal / size.early_terminals,
                Some(late) => size.nine_o_clock() + size.arrival * late / size.late_terminals,
            };
            let mut arrival = Arrival::First;
            while due < size.end() {
                arrivals.push((due, terminal, arrival));
                arrival = Arrival::Queues;
                let intervals = (1.0 - prng.fraction()).ln().abs();
                due += size.customer_interval.mul_f64(intervals);
            }
        }
        // The last holder of an earlier morning has a card that this one does not know.
        self.next_holder = self.next_holder.next_multiple_of(GREEDY_ONE_IN);
        self.returning = None;
        let mut customers = self.customers(arrivals);
        let interval = size.customer_interval.as_secs_f64();
        let rate = |terminals: Range<u32>| {
            let per_second = outage::LOAD_PART * terminals.len() as f64 / interval;
            (terminals, per_second)
        };
        let kinds = [
            0..size.early_terminals,
            size.early_terminals..size.terminals(),
        ];
        customers.extend(self.steady(size.outage_watch(), kinds.map(rate)));
        customers
    }

    /// Customers at random times of a window, by time. Each range of terminals gets so many a second.
    pub(crate) fn steady(
        &mut self,
        window: Window,
        rates: [(Range<u32>, f64); 2],
    ) -> Vec<Customer> {
        let (mut arrivals, mut prng) = (Vec::new(), Prng::new(self.next_holder.into()));
        let length = window.to - window.from;
        for (terminals, per_second) in rates {
            let until = |at: Duration| (per_second * at.as_secs_f64()) as u64;
            for _ in until(window.from)..until(window.to) {
                let due =
                    window.from + Duration::from_micros(prng.below(length.as_micros() as u64));
                let terminal = terminals.start + prng.index(terminals.len()) as u32;
                arrivals.push((due, terminal, Arrival::Roams));
            }
        }
        self.customers(arrivals)
    }

    fn customers(&mut self, mut arrivals: Vec<(Duration, u32, Arrival)>) -> Vec<Customer> {
        arrivals.sort_by_key(|(due, ..)| *due);
        let customer = |(due, terminal, arrival)| Customer {
            due,
            terminal,
            arrival,
            holder: self.holder(),
            card: None,
        };
        arrivals.into_iter().map(customer).collect()
    }

    fn holder(&mut self) -> u32 {
        if let Some(holder) = self.returning.take() {
            return holder;
        }
        self.next_holder += 1;
        if is_greedy(self.next_holder) {
            self.returning = Some(self.next_holder - GREEDY_ONE_IN);
        }
        self.next_holder - 1
    }
}
