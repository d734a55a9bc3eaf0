//! New terminals get in, and do not stop those that sell.

use super::{
    SECOND,
    cluster::Limit,
    is_served_well, mean_sales, pharmacies, post_offices, seconds, stage,
    stage::{Crowd, Start},
    terminal::Software,
};
use crate::admission::Kind;

/// Post offices that open within half a minute.
fn opening(terminals: usize, load: f64) -> Crowd {
    let mut crowd = post_offices(terminals, load);
    crowd.start = Start::Opening(seconds(5..35));
    crowd
}

#[test]
fn sales_go_on_beside_a_storm_of_logins() {
    let mut logins = pharmacies(3.0);
    (logins.calls, logins.counters, logins.writes_slips) = (&[Kind::Login], u32::MAX, false);
    let [sales, logins] = stage(Limit::Nodes, 15..30).play([pharmacies(0.5), logins]);
    assert!(sales.checked >= 0.999 && sales.p99 <= SECOND, "{sales:?}");
    assert!(logins.sales >= 0.6, "{logins:?}");
}

#[test]
fn every_terminal_of_a_morning_soon_sells_at_overloaded_nodes() {
    let [own, late] = stage(Limit::Nodes, 5..50).play([pharmacies(0.3), opening(1200, 1.2)]);
    assert!(
        is_served_well(&own) && late.first_sale <= 10 * SECOND,
        "{own:?} {late:?}"
    );
}

#[test]
fn new_terminals_take_few_sales_from_an_overloaded_core() {
    let [own, late] = stage(Limit::Together, 5..60).play([pharmacies(0.3), opening(2400, 1.5)]);
    assert!(
        is_served_well(&own) && own.sales + late.sales >= 0.74,
        "{own:?} {late:?}"
    );
}

#[test]
fn tills_that_open_on_an_overloaded_core_do_not_spend_it_on_handshakes() {
    let mut tills = opening(4000, 0.9);
    tills.software = &[Software::Till];
    let sales = mean_sales(Limit::Together, 15..45, &[pharmacies(0.4), tills]);
    assert!(sales >= 0.71, "{sales}");
}
