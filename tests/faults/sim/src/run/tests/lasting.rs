//! Long lines, partial partitions and slow disks, one at a time, in clusters that nothing else disturbs.

use quorate_proto::admin::{GetStatusResponse, Health, ProblemKind};

use super::*;
use crate::lasting::{Obstacle, PoorNode};
use crate::net::{Drops, Line};
use crate::plan::FIRST_GATEWAY;

const MS: Duration = Duration::from_millis(1);

/// Checks the three invariants with three nodes and two gateways.
fn endure(lasting: Conditions) -> Counts {
    let plan = Plan {
        gateways: 2,
        lasting,
        ..plan(3, 2)
    };
    with_cluster(plan, |driver| async move {
        driver.check_lasting_conditions().await.unwrap();
        driver.finish().await;
    })
}

/// A node behind the narrowest line that a plan can have.
fn narrowest(node: ProcessId) -> PoorNode {
    PoorNode {
        node,
        bytes_per_second: Some(32_000),
        loss_per_mille: 0,
    }
}

async fn status(driver: &Driver) -> GetStatusResponse {
    let (gateway, env) = driver.cluster.gateway(0).unwrap();
    gateway.status(env.monotonic() + 5 * SECOND).await.unwrap()
}

fn detail(status: &GetStatusResponse, kind: ProblemKind) -> &str {
    let problem = status.problems.iter().find(|it| it.kind() == kind);
    &problem.unwrap_or_else(|| panic!("{status:?}")).detail
}

#[test]
fn slow_disks_and_long_lines_elect_a_leader() {
    let cases = [
        (0, 450, StopKind::Graceful),
        (0, 2_950, StopKind::Kill),
        (600, 0, StopKind::Kill),
        (600, 2_950, StopKind::PowerCut),
    ];
    for (round_trip_ms, sync_ms, how) in cases {
        let zones = [(1, 2), (1, 3), (2, 3)];
        let counts = endure(Conditions {
            round_trips: zones.map(|it| (it, MS * round_trip_ms)).into(),
            syncs: [1, 2, 3].map(|node| (node, MS * sync_ms)).into(),
            stop: Some((1, how)),
            ..Conditions::default()
        });
        assert_eq!(counts.events[&Event::StoppedWhileGreen], 1);
    }
}

#[test]
fn a_follower_catches_up_over_the_narrowest_line() {
    let caught_up = (1..=3).map(|node| {
        let counts = endure(Conditions {
            poor_node: Some(narrowest(node)),
            ..Conditions::default()
        });
        counts.events.get(&Event::CaughtUp).copied().unwrap_or(0)
    });
    assert!(caught_up.sum::<u64>() >= 2, "only a leader is not behind");
}

/// The large entry of the catch-up takes longer than a link may be silent, and no new leader may send it again.
#[test]
fn a_majority_that_needs_the_narrowest_line_sells() {
    for (node, stopped) in [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] {
        endure(Conditions {
            poor_node: Some(narrowest(node)),
            stop: Some((stopped, StopKind::PowerCut)),
            ..Conditions::default()
        });
    }
}

#[test]
fn a_gateway_that_is_cut_off_with_its_zone_advises_no_repair() {
    let counts = endure(Conditions {
        obstacle: Some((Obstacle::Zone(1), Drops::Everything)),
        ..Conditions::default()
    });
    assert_eq!(counts.events[&Event::AskedWhileCutOff], 1);
}

#[test]
fn the_status_names_a_link_between_followers_that_is_cut_or_drops_large_frames() {
    for drops in [Drops::Everything, Drops::LargeFrames] {
        with_cluster(plan(3, 1), move |driver| async move {
            let line = Line {
                drops,
                ..Line::default()
            };
            assert_eq!(status(&driver).await.health(), Health::Ok);
            driver.cluster.network().set_line(2, 3, line);
            driver.env.sleep(10 * SECOND).await;
            let broken = status(&driver).await;
            assert_eq!(broken.health(), Health::Bad);
            assert!(detail(&broken, ProblemKind::LinkDown).contains("node 2 and node 3"));
            driver.cluster.heal().await;
            driver.env.sleep(10 * SECOND).await;
            assert_eq!(status(&driver).await.health(), Health::Ok);
        });
    }
}

#[test]
fn leaders_leave_a_slow_node_and_return_when_it_is_fast() {
    for kind in [ProblemKind::LinkSlow, ProblemKind::DiskSlow] {
        with_cluster(plan(3, 3), move |driver| async move {
            assert!(driver.cluster.leaders().contains(&1));
            let line = Line {
                round_trip: MS * 490,
                ..Line::default()
            };
            if kind == ProblemKind::LinkSlow {
                for other in [2, 3] {
                    driver.cluster.network().set_line(1, other, line);
                }
            } else {
                driver.cluster.disk(1).set_sync_time(MS * 490);
            }
            for citizen in 0..4 {
                assert!(sell(&driver, citizen, 1).await.granted());
            }
            driver.env.sleep(25 * SECOND).await;
            assert!(!driver.cluster.leaders().contains(&1), "{kind:?}");
            assert!(detail(&status(&driver).await, kind).contains("node 1"));
            driver.cluster.heal().await;
            driver.env.sleep(10 * SECOND).await;
            assert!(driver.cluster.leaders().contains(&1), "{kind:?}");
            assert_eq!(status(&driver).await.problems, []);
        });
    }
}

#[test]
fn a_gateway_that_reaches_only_one_node_attracts_no_leaders() {
    let plan = Plan {
        gateways: 2,
        ..plan(3, 3)
    };
    with_cluster(plan, |driver| async move {
        let (cluster, useless) = (&driver.cluster, FIRST_GATEWAY + 1);
        driver.env.sleep(5 * SECOND).await;
        let before = cluster.leaders();
        assert_eq!(before, [1, 2, 3]);
        cluster.kill_gateway(useless);
        for node in [1, 2] {
            cluster.network().cut(useless, node);
        }
        cluster.start_gateway(useless);
        driver.env.sleep(15 * SECOND).await;
        assert_eq!(cluster.leaders(), before);
    });
}

/// The nodes' measurements must not delay the usual failover.
#[test]
fn a_fast_network_fails_over_within_1400_ms() {
    for how in [StopKind::Kill, StopKind::PowerCut] {
        with_cluster(plan(3, 3), move |driver| async move {
            assert!(driver.cluster.leaders().contains(&1));
            driver.cluster.stop(1, how).await;
            driver.env.sleep(MS * 1_400).await;
            let replicas = driver.cluster.replicas();
            assert_eq!(replicas.iter().filter(|(_, seen)| seen.leads).count(), 4);
        });
    }
}
