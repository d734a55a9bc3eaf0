//! No crowd takes the share of another.

use quorate_proto::ids::SiteType;

use super::{
    SECOND,
    cluster::Limit,
    is_served_well, pharmacies, post_offices, stage,
    stage::{Crowd, Seen, Stage},
    terminal::Software,
};
use crate::admission::Kind;

#[test]
fn a_type_of_site_that_asks_for_more_than_half_is_served_beside_an_overloaded_one() {
    for limit in [Limit::Nodes, Limit::Gateways] {
        let [own, _] = stage(limit, 15..30).play([pharmacies(0.55), post_offices(1600, 3.0)]);
        assert!(is_served_well(&own), "{limit:?}: {own:?}");
    }
}

/// What 200 small sites see beside one with 2,000 terminals.
fn small_sites(limit: Limit, load: f64, software: Option<&'static [Software]>) -> Seen {
    let crowds = [(1, 2000, 3.5), (200, 200, load)].map(|(sites, terminals, load)| {
        let mut crowd = Crowd::new(SiteType::MART, sites, terminals, load);
        crowd.software = software.unwrap_or(crowd.software);
        crowd
    });
    let [large, small] = stage(limit, 20..40).play(crowds);
    assert!(large.sales + small.sales >= 0.8, "{limit:?}: {large:?}");
    small
}

#[test]
fn small_sites_sell_beside_an_overloaded_one_with_many_terminals() {
    // Only permits are given by turn. Reads are not, so small sites get less where those are the limit.
    let tills: Option<&[Software]> = Some(&[Software::Till]);
    for (limit, load, software) in [
        (Limit::Nodes, 0.5, None),
        (Limit::Gateways, 0.3, tills),
        (Limit::Together, 0.3, tills),
    ] {
        let small = small_sites(limit, load, software);
        assert!(is_served_well(&small), "{limit:?}: {small:?}");
    }
}

#[test]
fn small_sites_whose_connections_are_deferred_with_those_of_a_large_one_still_sell() {
    let small = small_sites(Limit::Gateways, 0.3, None);
    assert!(small.checked >= 0.99, "{small:?}");
}

#[test]
fn terminals_with_a_short_time_limit_get_their_turns() {
    for (time_limit, least) in [(3 * SECOND, 0.4), (SECOND, 0.28)] {
        let mut hasty = post_offices(1000, 1.0);
        hasty.time_limit = time_limit;
        let [hasty, others] = stage(Limit::Nodes, 15..30).play([hasty, post_offices(1000, 1.0)]);
        assert!(
            hasty.sales.min(others.sales) >= least,
            "{hasty:?} {others:?}"
        );
    }
}

/// How many times as much a terminal sells at twice the capacity if it ignores its delays.
fn gain_by_ignoring_delays(limit: Limit, seed: u64) -> f64 {
    let (mut obeying, mut plain) = (post_offices(1440, 1.44), post_offices(160, 0.16));
    (obeying.software, plain.software) = (&[Software::Library], &[Software::Plain]);
    let [_, obeying, plain] = Stage {
        seed,
        ..stage(limit, 15..45)
    }
    .play([pharmacies(0.4), obeying, plain]);
    assert!(plain.connections <= 1.2, "{plain:?}");
    9.0 * plain.sales / obeying.sales
}

#[test]
fn ignoring_delays_gains_little_at_small_gateways() {
    let gains = [1, 2, 3].map(|seed| gain_by_ignoring_delays(Limit::Gateways, seed));
    assert!(gains.iter().sum::<f64>() / 3.0 <= 1.55, "{gains:?}");
}

#[test]
fn ignoring_delays_gains_little_on_a_shared_core() {
    let gain = gain_by_ignoring_delays(Limit::Together, 1);
    assert!(gain <= 1.75, "{gain}");
}

#[test]
fn ignoring_delays_at_most_doubles_the_sales_at_small_nodes() {
    // Such a terminal finds every moment in which no call waits.
    let gain = gain_by_ignoring_delays(Limit::Nodes, 1);
    assert!(gain <= 2.0, "{gain}");
}

#[test]
fn a_site_that_ignores_rejections_keeps_no_other_from_selling_or_logging_in() {
    let (mut flood, mut logins) = (Crowd::new(SiteType::PHARMACY, 1, 2, 2.0), pharmacies(0.05));
    (flood.software, logins.calls) = (&[Software::Plain], &[Kind::Login]);
    let [flood, other, logins] =
        stage(Limit::Nodes, 15..30).play([flood, pharmacies(0.05), logins]);
    assert!(flood.sales >= 0.7, "{flood:?}");
    assert!(
        is_served_well(&other) && is_served_well(&logins),
        "{other:?} {logins:?}"
    );
}

#[test]
fn deferred_connections_are_read_beside_a_flood_that_cannot_be_deferred() {
    let mut flood = Crowd::new(SiteType::MART, 1, 4000, 3.5);
    let mut small = Crowd::new(SiteType::MART, 200, 200, 0.3);
    (flood.software, small.software) = (&[Software::Plain], &[Software::Library]);
    let [_, small] = stage(Limit::Gateways, 15..30).play([flood, small]);
    assert!(small.checked >= 0.99, "{small:?}");
}
