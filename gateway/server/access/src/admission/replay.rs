//! Overload on virtual time: many terminals with a customer now and then, and a small cluster. Each seed gives the same run.

mod clock;
mod cluster;
mod stage;

use std::time::Duration;

use quorate_proto::ids::SiteType;

pub(super) use self::clock::VirtualClock;
use self::{
    cluster::{Limit, Outage},
    stage::{Crowd, Seen, Stage},
};
use super::Kind;

const SECOND: Duration = Duration::from_secs(1);

fn stage(limit: Limit) -> Stage {
    Stage {
        seed: 1,
        limit,
        outage: Outage::default(),
        measured: 20 * SECOND..40 * SECOND,
    }
}

fn pharmacies(load: f64) -> Crowd {
    Crowd::new(SiteType::PHARMACY, 1000, 1000, load)
}

fn post_offices(load: f64) -> Crowd {
    Crowd::new(SiteType::POST_OFFICE, 101, 2000, load)
}

fn is_served_well(seen: &Seen) -> bool {
    seen.checked >= 0.999 && seen.p99 <= 2 * SECOND
}

#[test]
fn more_load_never_gives_fewer_sales_and_pharmacies_are_served() {
    for (seed, limit) in (1..).zip(Limit::ALL) {
        for (load, least) in [(2.0, 0.9), (5.0, 0.8)] {
            let stage = Stage {
                seed,
                ..stage(limit)
            };
            let [own, flood] = stage.play([pharmacies(0.4), post_offices(load - 0.4)]);
            let run = format!("seed {seed}, {limit:?} at {load}: {own:?} {flood:?}");
            assert!(
                own.sales + flood.sales >= least && is_served_well(&own),
                "{run}"
            );
        }
    }
}

#[test]
fn small_sites_sell_beside_an_overloaded_one_with_many_terminals() {
    // Only permits are given by turn. Reads are not, so small sites get less where those are the limit.
    for (limit, load) in [
        (Limit::Nodes, 0.5),
        (Limit::Gateways, 0.3),
        (Limit::Together, 0.3),
    ] {
        let large = Crowd::new(SiteType::MART, 1, 2000, 3.5);
        let small = Crowd::new(SiteType::MART, 200, 200, load);
        let [large, small] = stage(limit).play([large, small]);
        assert!(is_served_well(&small), "{limit:?}: {small:?}");
        assert!(large.sales + small.sales >= 0.8, "{limit:?}: {large:?}");
    }
}

#[test]
fn a_few_busy_terminals_that_obey_their_delays_keep_the_cluster_busy() {
    // The higher load differs much from seed to seed.
    for (seed, load, least) in [
        (1, 3.0, 0.75),
        (1, 10.0, 0.55),
        (2, 10.0, 0.55),
        (3, 10.0, 0.55),
    ] {
        let mut crowd = Crowd::new(SiteType::MART, 64, 64, load);
        (crowd.calls, crowd.time_limit, crowd.plain_one_in) =
            (&[Kind::Sale], 2 * SECOND, usize::MAX);
        let stage = Stage {
            seed,
            ..stage(Limit::Together)
        };
        let [seen] = stage.play([crowd]);
        // Without checks, the cluster has twice its capacity. Such terminals have sent many calls before the first is rejected, so
        // they miss the aims of 0.9 and 0.8. These bounds only guard against a collapse.
        assert!(seen.sales >= 2.0 * least, "seed {seed}: {seen:?}");
    }
}

#[test]
fn terminals_with_a_short_time_limit_get_their_turns() {
    let mut hasty = post_offices(1.0);
    hasty.time_limit = 3 * SECOND;
    let [hasty, others] = stage(Limit::Nodes).play([hasty, post_offices(1.0)]);
    assert!(hasty.sales.min(others.sales) >= 0.4, "{hasty:?} {others:?}");
}

#[test]
fn customers_are_checked_again_soon_after_a_storm() {
    for (plain_one_in, storm, after) in [(10, 40, 45), (1, 10, 10)] {
        let (mut crowd, mut stage) = (post_offices(0.7), stage(Limit::Together));
        (crowd.plain_one_in, crowd.storm) = (plain_one_in, Some((storm * SECOND, 5.0)));
        stage.measured = (storm + after) * SECOND..(storm + after + 5) * SECOND;
        let [seen] = stage.play([crowd]);
        assert!(seen.checked >= 0.99, "after {storm} s: {seen:?}");
    }
}

#[test]
fn a_short_overload_of_the_gateways_causes_only_short_pauses() {
    let (mut crowd, mut stage) = (pharmacies(0.7), stage(Limit::Gateways));
    crowd.storm = Some((9 * SECOND, 1.4));
    stage.measured = 25 * SECOND..30 * SECOND;
    let [seen] = stage.play([crowd]);
    assert!(seen.checked >= 0.99, "{seen:?}");
}

#[test]
fn an_election_leaves_nobody_unchecked_and_a_lost_shard_only_its_own_holders() {
    for (shards, during, least) in [(3, 25..26, 0.999), (1, 10..60, 0.65), (3, 0..15, 0.99)] {
        let mut stage = stage(Limit::Nodes);
        let during = during.start * SECOND..during.end * SECOND;
        stage.outage = Outage { shards, during };
        let [seen] = stage.play([pharmacies(0.7)]);
        assert!(seen.checked >= least, "{:?}: {seen:?}", stage.outage.during);
    }
}

#[test]
fn a_site_that_ignores_rejections_keeps_no_other_from_selling_or_logging_in() {
    let (mut flood, mut logins) = (Crowd::new(SiteType::PHARMACY, 1, 2, 2.0), pharmacies(0.05));
    (flood.plain_one_in, logins.calls) = (1, &[Kind::Login]);
    let [flood, other, logins] = stage(Limit::Nodes).play([flood, pharmacies(0.05), logins]);
    assert!(flood.sales >= 0.7, "{flood:?}");
    assert!(
        is_served_well(&other) && is_served_well(&logins),
        "{other:?} {logins:?}"
    );
}

#[test]
fn sales_go_on_beside_a_storm_of_logins_or_slips() {
    for calls in [&[Kind::Login], &[Kind::Slip]] {
        let mut others = pharmacies(3.0);
        others.calls = calls;
        let [sales, others] = stage(Limit::Nodes).play([pharmacies(0.5), others]);
        assert!(is_served_well(&sales), "{calls:?}: {sales:?}");
        assert!(others.sales >= 0.6, "{calls:?}: {others:?}");
    }
}
