//! Customers are checked again soon after a storm, a stall or an outage.

use quorate_proto::ids::SiteType;

use super::{
    SECOND,
    cluster::{Fault, Limit},
    pharmacies, post_offices, seconds, stage,
    stage::Crowd,
    terminal::Software,
};

#[test]
fn customers_are_checked_again_soon_after_a_storm() {
    for (is_plain, storm, after) in [(false, 40, 45), (true, 10, 10)] {
        let mut crowd = post_offices(1600, 0.7);
        crowd.storm = Some((seconds(0..storm), 5.0));
        if is_plain {
            (crowd.software, crowd.writes_slips) = (&[Software::Plain], false);
        }
        let [seen] = stage(Limit::Together, storm + after..storm + after + 5).play([crowd]);
        assert!(seen.checked >= 0.99, "after {storm} s: {seen:?}");
    }
}

#[test]
fn a_short_overload_of_the_gateways_causes_only_short_pauses() {
    let mut crowd = pharmacies(0.7);
    crowd.storm = Some((seconds(0..9), 1.4));
    let [seen] = stage(Limit::Gateways, 25..30).play([crowd]);
    assert!(seen.checked >= 0.99, "{seen:?}");
}

#[test]
fn a_stall_of_the_gateways_delays_no_later_customer() {
    let mut stage = stage(Limit::Gateways, 12..14);
    stage.fault = Some(Fault::Gateways(10 * SECOND..23 * SECOND / 2));
    let [seen] = stage.play([Crowd::new(SiteType::MART, 200, 200, 0.3)]);
    assert!(seen.checked >= 0.999 && seen.p99 <= SECOND / 4, "{seen:?}");
}

#[test]
fn an_election_leaves_nobody_unchecked_and_a_lost_shard_only_its_own_holders() {
    for (shards, during, least) in [(3, 25..26, 0.999), (1, 10..60, 0.65), (3, 0..15, 0.99)] {
        let mut stage = stage(Limit::Nodes, 20..40);
        stage.fault = Some(Fault::Shards(shards, seconds(during)));
        let [seen] = stage.play([Crowd::new(SiteType::PHARMACY, 2000, 2000, 0.7)]);
        assert!(seen.checked >= least, "{:?}: {seen:?}", stage.fault);
    }
}

#[test]
fn servers_with_many_counters_sell_through_a_slow_election() {
    let mut crowd = Crowd::new(SiteType::MART, 64, 64, 0.8);
    crowd.software = &[Software::Library];
    let mut stage = stage(Limit::Nodes, 10..15);
    stage.fault = Some(Fault::Shards(3, 10 * SECOND..25 * SECOND / 2));
    let [seen] = stage.play([crowd]);
    assert!(seen.checked >= 0.79, "{seen:?}");
}

#[test]
fn rejections_during_an_outage_keep_nobody_away_afterwards() {
    let mut crowd = post_offices(8000, 0.5);
    (crowd.storm, crowd.writes_slips) = (Some((seconds(5..18), 2.5)), false);
    let mut stage = stage(Limit::Nodes, 26..31);
    stage.fault = Some(Fault::Shards(3, seconds(5..20)));
    let [seen] = stage.play([crowd]);
    assert!(seen.checked >= 0.99, "{seen:?}");
}
