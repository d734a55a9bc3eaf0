//! When each customer comes, and to which terminal. Pure.

use std::time::Duration;

use quorate_workload::prng::Prng;
use serde::{Deserialize, Serialize};

use crate::size::Size;

/// One visit. Customers come whether or not earlier ones have been served.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Customer {
    /// From the start of the morning.
    pub(crate) due: Duration,
    pub(crate) terminal: u32,
    /// Whether the terminal connects and logs in for this customer.
    pub(crate) is_first: bool,
    pub(crate) holder: u32,
    /// The text of the holder's card, if the program has cards.
    pub(crate) card: Option<String>,
}

/// The customers of a morning, by terminal. They are the holders from `first_holder` on, and have no cards yet.
///
/// Terminals open at even intervals. From then on, the customers of each come at random (a Poisson process).
pub(crate) fn customers(size: &Size, first_holder: u32) -> Vec<Customer> {
    let (mut customers, mut prng) = (Vec::new(), Prng::new(1));
    for terminal in 0..size.terminals() {
        let mut due = match terminal.checked_sub(size.early_terminals) {
            None => size.opening * terminal / size.early_terminals,
            Some(late) => size.nine_o_clock() + size.arrival * late / size.late_terminals,
        };
        let mut is_first = true;
        while due < size.end() {
            customers.push(Customer {
                due,
                terminal,
                is_first,
                holder: first_holder + customers.len() as u32,
                card: None,
            });
            is_first = false;
            let intervals = (1.0 - prng.fraction()).ln().abs();
            due += size.customer_interval.mul_f64(intervals);
        }
    }
    customers
}

/// The customers of each generator. Pharmacies have their own, so that the handshakes of post offices do not delay them there.
pub(crate) fn by_generator<'c>(
    size: &Size,
    customers: &'c [Customer],
) -> impl Iterator<Item = &'c [Customer]> + use<'c> {
    let (early, per_generator) = (size.early_terminals, size.terminals_per_generator);
    let generator = move |customer: &Customer| match customer.terminal.checked_sub(early) {
        None => (false, customer.terminal / per_generator),
        Some(late) => (true, late / per_generator),
    };
    customers.chunk_by(move |one, next| generator(one) == generator(next))
}
