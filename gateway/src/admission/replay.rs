//! The scenarios of `make storm` with their targets, on virtual time.

mod clock;
mod stage;

use std::time::Duration;

use quorate_proto::ids::SiteType;

pub(super) use self::clock::VirtualClock;
use self::stage::{CAPACITY, Crowd, Manner, play};
use super::Kind;

const SECOND: Duration = Duration::from_secs(1);
const P99_MAX: Duration = Duration::from_millis(250);

/// 5,000 terminals at 1,000 sites, which get this multiple of the capacity.
fn pharmacies(load: f64) -> Crowd {
    Crowd::new(SiteType::PHARMACY, 1000, 5000, load)
}

fn post_offices(load: f64) -> Crowd {
    Crowd::new(SiteType::POST_OFFICE, 1000, 5000, load)
}

#[test]
fn goodput_stays_near_its_peak_under_overload() {
    let seen = [1.0, 2.0, 5.0, 10.0].map(|load| {
        let [seen] = play([pharmacies(load)], 2 * SECOND..6 * SECOND);
        seen
    });
    let peak = seen.iter().map(|it| it.per_second).fold(0.0, f64::max);
    for (seen, share) in seen[1..].iter().zip([0.95, 0.9, 0.8]) {
        assert!(seen.per_second >= share * peak, "{seen:?} of {peak}");
        assert!(seen.call_p99 <= P99_MAX, "{seen:?}");
        assert!(seen.rejection_p99 <= SECOND / 50, "{seen:?}");
    }
}

#[test]
fn pharmacies_sell_while_post_offices_send_twenty_times_their_share() {
    let [own, flood] = play(
        [pharmacies(0.4), post_offices(10.0)],
        2 * SECOND..8 * SECOND,
    );
    assert!(own.served >= 0.99 && own.sale_p99 <= P99_MAX, "{own:?}");
    assert!(own.per_second + flood.per_second >= CAPACITY, "{flood:?}");
}

#[test]
fn small_sites_sell_beside_an_overloaded_one_with_fifty_terminals() {
    let large = Crowd::new(SiteType::MART, 1, 50, 3.5);
    let small = Crowd::new(SiteType::MART, 50, 50, 0.5);
    let [large, small] = play([large, small], 2 * SECOND..8 * SECOND);
    assert!(small.served >= 0.99, "{small:?}");
    assert!(large.per_second + small.per_second >= CAPACITY, "{large:?}");
}

#[test]
fn service_is_normal_five_seconds_after_a_storm() {
    let mut crowd = pharmacies(0.8);
    crowd.storm = Some((10 * SECOND, 5.0));
    let [after] = play([crowd], 15 * SECOND..18 * SECOND);
    assert!(after.served >= 0.99, "{after:?}");
}

#[test]
fn clients_that_retry_at_once_do_not_keep_a_storm_alive() {
    let mut crowd = pharmacies(0.8);
    (crowd.manner, crowd.storm) = (Manner::RetriesAtOnce, Some((2 * SECOND, 3.0)));
    let [after] = play([crowd], 3 * SECOND..7 * SECOND);
    assert!(after.served >= 0.9, "{after:?}");
}

#[test]
fn a_site_that_ignores_rejections_keeps_no_other_from_selling_or_logging_in() {
    let mut flood = Crowd::new(SiteType::PHARMACY, 1, 1, 2.0);
    flood.manner = Manner::RetriesAtOnce;
    let other = Crowd::new(SiteType::PHARMACY, 1, 1, 0.01);
    let logins = pharmacies(0.01).of(Kind::Login);
    let [flood, other, logins] = play([flood, other, logins], 2 * SECOND..6 * SECOND);
    assert!(flood.per_second >= 0.8 * CAPACITY, "{flood:?}");
    for seen in [other, logins] {
        assert!(seen.served >= 0.99 && seen.sale_p99 <= SECOND, "{seen:?}");
    }
}

#[test]
fn sales_go_on_beside_a_storm_of_other_calls() {
    for kind in [Kind::Login, Kind::Check, Kind::Slip] {
        let crowds = [pharmacies(0.5), pharmacies(3.0).of(kind)];
        let [sales, others] = play(crowds, 2 * SECOND..6 * SECOND);
        assert!(sales.served >= 0.99, "{kind:?}: {sales:?}");
        assert!(others.per_second >= 0.2 * CAPACITY, "{kind:?}: {others:?}");
    }
}
