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

/// The customers of a morning, by generator and terminal. They are the holders from `first_holder` on, and have no cards yet.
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
    customers.sort_by_key(|customer| generator(size, customer));
    customers
}

/// The customers of each generator.
pub(crate) fn by_generator<'c>(
    size: &Size,
    customers: &'c [Customer],
) -> impl Iterator<Item = &'c [Customer]> + use<'c> {
    let size = *size;
    customers.chunk_by(move |one, next| generator(&size, one) == generator(&size, next))
}

/// Pharmacies have their own generators, so that the handshakes of post offices do not delay them there. Generators of one kind
/// take turns: a single one would get too little of a busy processor for all handshakes.
fn generator(size: &Size, customer: &Customer) -> (bool, u32) {
    let is_late = customer.terminal >= size.early_terminals;
    let terminals = if is_late {
        size.late_terminals
    } else {
        size.early_terminals
    };
    let generators = terminals.div_ceil(size.terminals_per_generator);
    (is_late, customer.terminal % generators)
}
