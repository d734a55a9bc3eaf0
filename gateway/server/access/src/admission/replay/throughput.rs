//! More load never gives fewer sales.

use quorate_proto::ids::SiteType;

use super::{
    SECOND,
    cluster::Limit,
    is_served_well, pharmacies, post_offices, stage,
    stage::{Crowd, Stage},
    terminal::Software,
};
use crate::admission::Kind;

/// As in `make morning-curves`, the sales are the median of three runs.
fn sales_stay_level(limit: Limit) {
    for (load, least) in [(2.0, 0.9), (5.0, 0.8)] {
        let mut sales = [1, 2, 3].map(|seed| {
            let stage = Stage {
                seed,
                ..stage(limit, 15..35)
            };
            let [own, flood] = stage.play([pharmacies(0.4), post_offices(1600, load - 0.4)]);
            assert!(
                is_served_well(&own) && flood.connections <= 1.2,
                "seed {seed} at {load}: {own:?} {flood:?}"
            );
            own.sales + flood.sales
        });
        sales.sort_by(f64::total_cmp);
        assert!(sales[1] >= least, "at {load}: {sales:?}");
    }
}

#[test]
fn sales_stay_level_with_small_nodes() {
    sales_stay_level(Limit::Nodes);
}

#[test]
fn sales_stay_level_with_slow_disks() {
    sales_stay_level(Limit::Disks);
}

#[test]
fn sales_stay_level_with_small_gateways() {
    sales_stay_level(Limit::Gateways);
}

#[test]
fn sales_stay_level_on_a_shared_core() {
    sales_stay_level(Limit::Together);
}

#[test]
fn a_shared_core_serves_nine_tenths_of_its_capacity_quickly() {
    let [seen] = stage(Limit::Crowded, 10..50).play([post_offices(2000, 0.9)]);
    assert!(seen.checked >= 0.999 && seen.p99 <= SECOND / 2, "{seen:?}");
}

#[test]
fn tills_sell_and_keep_their_connections_at_small_gateways() {
    let mut tills = post_offices(1600, 4.6);
    tills.software = &[Software::Till];
    let [own, tills] = stage(Limit::Gateways, 15..35).play([pharmacies(0.4), tills]);
    assert!(
        own.sales + tills.sales >= 0.88 && tills.connections <= 1.2,
        "{own:?} {tills:?}"
    );
}

#[test]
fn a_sudden_crowd_with_our_library_sells_and_keeps_its_connections() {
    let mut crowd = post_offices(12_000, 5.0);
    crowd.software = &[Software::Library];
    let [own, crowd] = stage(Limit::Gateways, 5..20).play([pharmacies(0.3), crowd]);
    assert!(
        own.sales + crowd.sales >= 0.8 && crowd.connections <= 1.05,
        "{own:?} {crowd:?}"
    );
}

#[test]
fn a_sudden_crowd_of_tills_sells_a_little_although_not_all_can_be_read() {
    let mut crowd = post_offices(12_000, 5.0);
    crowd.software = &[Software::Till];
    let [own, crowd] = stage(Limit::Gateways, 5..20).play([pharmacies(0.3), crowd]);
    assert!(is_served_well(&own), "{own:?}");
    assert!(crowd.sales >= 0.04 && crowd.connections <= 2.4, "{crowd:?}");
}

#[test]
fn a_few_busy_terminals_that_obey_their_delays_keep_the_cluster_busy() {
    for (limit, terminals, load, least) in [
        (Limit::Nodes, 16, 8.0, 0.92),
        (Limit::Together, 32, 3.0, 0.92),
        (Limit::Together, 128, 3.0, 0.75),
        (Limit::Together, 128, 10.0, 0.55),
    ] {
        let mut crowd = Crowd::new(SiteType::MART, terminals, terminals, load);
        (crowd.calls, crowd.time_limit) = (&[Kind::Sale], 2 * SECOND);
        crowd.software = &[Software::Library];
        let [seen] = stage(limit, 20..40).play([crowd]);
        // Without checks, the cluster has twice its capacity. Such terminals have sent many calls before the first is rejected, so the
        // highest load misses the aim of 0.8. Its bound only guards against a collapse.
        assert!(seen.sales >= 2.0 * least, "at {load}: {seen:?}");
    }
}

#[test]
fn a_sale_that_was_served_is_also_settled() {
    let mut crowd = post_offices(1600, 3.0);
    crowd.calls = &[Kind::Sale, Kind::Correction];
    let [seen] = stage(Limit::Nodes, 15..30).play([crowd]);
    assert!(seen.sales >= 0.9, "{seen:?}");
}

#[test]
fn calls_that_cannot_end_in_time_take_no_permits() {
    let mut hasty = post_offices(1000, 1.0);
    hasty.time_limit = SECOND / 2;
    let [_, others] = stage(Limit::Nodes, 15..30).play([hasty, post_offices(1000, 1.0)]);
    assert!(others.sales >= 0.68, "{others:?}");
}

#[test]
fn servers_with_many_counters_sell_in_a_mild_overload_of_a_shared_core() {
    let mut crowd = Crowd::new(SiteType::MART, 100, 100, 1.3);
    crowd.software = &[Software::Library];
    let [seen] = stage(Limit::Crowded, 20..35).play([crowd]);
    assert!(seen.sales >= 0.78, "{seen:?}");
}
