//! Slips get the time that customers leave.

use super::{
    SECOND,
    cluster::Limit,
    is_served_well, mean_sales, pharmacies, post_offices, stage,
    stage::{Crowd, Start},
};

const TERMINALS: usize = 2000;

/// Terminals that return after an outage with so many slips each, at 0.7 of the capacity.
fn after_outage(slips: usize) -> Crowd {
    let mut crowd = post_offices(TERMINALS, 0.7);
    crowd.start = Start::AfterOutage(slips);
    crowd
}

#[test]
fn slips_take_the_time_that_customers_leave() {
    // The part of the slips that is in after a minute and a half.
    for (limit, least) in [
        (Limit::Nodes, 0.9),
        (Limit::Gateways, 0.1),
        (Limit::Together, 0.6),
    ] {
        let [seen] = stage(limit, 45..90).play([after_outage(4)]);
        let recorded = 1.0 - seen.slips_left as f64 / (4 * TERMINALS) as f64;
        assert!(
            is_served_well(&seen) && recorded >= least,
            "{limit:?}: {seen:?}"
        );
    }
}

#[test]
fn slips_hardly_slow_the_customers_of_small_nodes() {
    let [seen] = stage(Limit::Nodes, 30..70).play([after_outage(10)]);
    assert!(seen.p99 <= SECOND * 2 / 3, "{seen:?}");
}

#[test]
fn the_slips_of_an_overload_take_few_sales() {
    let [seen] = stage(Limit::Gateways, 15..45).play([post_offices(TERMINALS, 1.15)]);
    assert!(seen.sales >= 0.92, "{seen:?}");
}

#[test]
fn slips_leave_an_overloaded_core_to_sales() {
    let crowds = [pharmacies(0.4), post_offices(1600, 1.6)];
    let sales = mean_sales(Limit::Crowded, 15..45, &crowds);
    assert!(sales >= 0.95, "{sales}");
}

#[test]
fn the_uploads_of_very_many_terminals_hardly_slow_customers() {
    let mut returning = post_offices(6000, 0.4);
    returning.start = Start::AfterOutage(20);
    let [_, seen] = stage(Limit::Nodes, 15..50).play([pharmacies(0.3), returning]);
    assert!(seen.checked >= 0.999 && seen.p99 <= SECOND, "{seen:?}");
}
