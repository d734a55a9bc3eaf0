//! Everyday mistakes and failures, one at a time, in clusters that nothing else disturbs.

use quorate_check::history::Decimal;
use quorate_proto::cluster::{NodeInfo, SystemCommand};
use quorate_proto::ids::NodeId;
use quorate_proto::operation::ReplicaMove;

use super::*;
use crate::net::address::{address, clone_of};
use crate::point_of_sale::citizen_key;

/// A calm cluster that replaces silent nodes.
fn repairing(nodes: u64, shards: u32) -> Plan {
    Plan {
        node_silence_max: Some(3 * SECOND),
        ..plan(nodes, shards)
    }
}

fn fault(kind: FaultKind, choice: u64) -> PlannedFault {
    PlannedFault {
        at: Duration::ZERO,
        lasts: SECOND,
        kind,
        choice,
    }
}

/// Checks the progress during an outage, ends it, and checks the history.
async fn endure(driver: &Driver, outage: Outage) {
    let outages = [outage];
    driver.check_progress(&outages).await.unwrap();
    let [outage] = outages;
    driver.injector().end(outage).await;
    driver.finish().await;
}

async fn begin(driver: &Driver, victim: ProcessId, kind: FaultKind, choice: u64) -> Outage {
    let outage = driver.injector().begin(victim, fault(kind, choice)).await;
    outage.expect("nothing is in its way")
}

/// Waits until `missing` returns nothing.
async fn until(driver: &Driver, seconds: u32, missing: impl Fn() -> Option<String>) {
    let deadline = driver.env.monotonic() + seconds * SECOND;
    while let Some(what) = missing() {
        driver.wait(deadline, &what).await.unwrap();
    }
}

#[test]
fn a_disk_of_a_rehearsal_stops_its_node_and_grants_no_second_ration() {
    let plan = Plan {
        outage: vec![fault(FaultKind::ForeignDisk, 0)],
        ..plan(3, 3)
    };
    let counts = with_cluster(plan, |driver| async move {
        for citizen in 0..6 {
            assert!(sell(&driver, citizen, LIMIT).await.granted());
        }
        let outage = begin(&driver, 3, FaultKind::ForeignDisk, 0).await;
        driver.check_progress(&[outage]).await.unwrap();
        for citizen in 0..6 {
            assert!(!sell(&driver, citizen, 1).await.granted());
        }
    });
    assert_eq!(counts.events[&Event::ForeignDiskStopped], 1);
}

#[test]
fn a_node_that_advertises_a_wrong_address_stops_no_sales() {
    for choice in 0..3 {
        with_cluster(plan(3, 3), move |driver| async move {
            let outage = begin(&driver, 1, FaultKind::WrongAddress, choice).await;
            endure(&driver, outage).await;
        });
    }
}

/// Only an outdated copy looks like a disk that was rolled back.
#[test]
fn a_clone_stops_and_leaves_the_original_alone() {
    for is_outdated in [false, true] {
        let counts = with_cluster(plan(3, 3), move |driver| async move {
            driver.env.sleep(5 * SECOND).await;
            let copy = driver.cluster.copy_disk(2);
            if is_outdated {
                driver.load.sell_everywhere().await.unwrap();
            }
            assert!(driver.cluster.start_clone(&copy, address(clone_of(2))));
            // A sale would make every copy outdated.
            driver.env.sleep(SECOND).await;
            driver.check_progress(&[]).await.unwrap();
            driver.finish().await;
        });
        assert_eq!(counts.events[&Event::CloneStopped], 1);
    }
}

/// As after a start without the volume, whose proposal was decided only after that of the next start.
#[test]
fn a_node_corrects_a_late_registration_of_another_disk() {
    with_cluster(plan(3, 1), |driver| async move {
        let view = driver.cluster.view().unwrap();
        let late = SystemCommand::RegisterNode {
            node: NodeInfo {
                incarnation: 1,
                ..view.nodes[2].clone()
            },
            fingerprint: view.fingerprint,
            has_system_replica: false,
        };
        for (process, node) in driver.cluster.running() {
            let (late, founding) = (late.clone(), view.founding.unwrap().get());
            driver.cluster.run_on(process, async move {
                // Only the leader decides it.
                let _ = node.propose_system(NodeId::new(3), founding, late).await;
            });
        }
        driver.env.sleep(SECOND).await;
        driver.finish().await;
        let now = driver.cluster.view().unwrap();
        assert_eq!(now.removed, [(NodeId::new(3), 1)]);
        assert_eq!(now.nodes, view.nodes);
    });
}

#[test]
fn a_leader_that_no_gateway_reaches_hands_over() {
    with_cluster(plan(3, 3), |driver| async move {
        let outage = begin(&driver, 1, FaultKind::GatewayCut, 0).await;
        endure(&driver, outage).await;
    });
}

/// Nodes that have started together must not only watch each other, as they might after a while.
#[test]
fn every_change_reaches_thirty_nodes_within_a_second() {
    with_cluster(plan(30, 10), |driver| async move {
        for held in [true, false].into_iter().cycle().take(8) {
            let change = SettingChange::HoldVersion { held };
            let version = driver.cluster.propose(0, &change).await.unwrap();
            driver.progress(&[]).await_view(version).await.unwrap();
            driver.env.sleep(14 * SECOND).await;
        }
    });
}

#[test]
fn a_shard_that_cannot_learn_a_new_rule_does_not_decide_by_the_old_one() {
    with_cluster(plan(9, 4), |driver| async move {
        let (cluster, network) = (&driver.cluster, driver.cluster.network());
        let island = hosts(&driver, 4);
        assert!(hosts(&driver, 0).iter().all(|node| !island.contains(node)));
        for other in driver.plan.node_ids().filter(|node| !island.contains(node)) {
            for node in &island {
                network.cut(*node, other);
                network.cut(other, *node);
            }
        }
        let rule = cluster.second_rule(driver.env.unix_ms() + 1_000);
        assert!(cluster.change_setting(0, &rule).await);
        driver.env.sleep(2 * SECOND).await;

        let range = cluster.shards()[4].range.unwrap();
        let citizen = (0..)
            .find(|it| range.contains(citizen_key(*it).position()))
            .unwrap();
        let call = Call::Sell {
            request: request_id(driver.env.unix_ms(), 1),
            order: masks(LIMIT),
        };
        let reply = try_to_sell(&driver, 0, citizen, call, 3 * SECOND).await;
        assert!(matches!(reply, Reply::NotDone { .. }), "{reply:?}");

        network.mend_all();
        assert_eq!(
            sell(&driver, citizen, 1)
                .await
                .decision
                .window
                .unwrap()
                .limit,
            Decimal::whole(crate::plan::SECOND_LIMIT)
        );
    });
}

/// The replicas in the empty directory catch up, but cannot get their votes while a neighbour is down.
#[test]
fn a_volume_that_was_missing_while_another_node_is_down_costs_no_shard() {
    with_cluster(plan(5, 4), |driver| async move {
        let cluster = &driver.cluster;
        let system = hosts(&driver, 0);
        let others: Vec<ProcessId> = driver
            .plan
            .node_ids()
            .filter(|it| !system.contains(it))
            .collect();
        let (victim, down) = (others[0], others[1]);
        let shared = |shard| {
            [victim, down]
                .iter()
                .all(|it| hosts(&driver, shard).contains(it))
        };
        let shard = (1..=4).find(|shard| shared(*shard)).unwrap();
        let third = hosts(&driver, shard)
            .into_iter()
            .find(|it| !others.contains(it));
        let transfer = OperationKind::TransferLeader {
            shard: ShardId::new(shard),
            to: NodeId::new(third.unwrap()),
        };
        operate(&driver, transfer).await;
        driver.env.sleep(2 * SECOND).await;

        let outage = driver.injector().silence(&[down], true).await;
        cluster.stop(victim, StopKind::Kill).await;
        cluster.unmount_volume(victim);
        cluster.start(victim).await;
        driver.env.sleep(3 * SECOND).await;
        cluster.stop(victim, StopKind::Kill).await;
        cluster.exchange_volumes(victim);
        // The leader hears from the old replica before the system shard can tell it that the volume is back.
        let paused: Vec<ProcessId> = system.into_iter().filter(|it| Some(*it) != third).collect();
        for node in &paused {
            cluster.pause(*node);
        }
        cluster.start(victim).await;
        driver.env.sleep(3 * SECOND).await;
        for node in paused {
            cluster.resume(node);
        }
        endure(&driver, outage).await;
    });
}

#[test]
fn the_replicas_of_a_silent_zone_are_replaced() {
    let counts = with_cluster(repairing(9, 9), |driver| async move {
        let outage = driver.injector().silence(&[1, 2, 3], true).await;
        driver.check_progress(&[outage]).await.unwrap();
    });
    assert_eq!(counts.events[&Event::RedundancyReturned], 1);
}

/// More shards are lost than replicas may move at once.
#[test]
fn lost_shards_do_not_hold_up_the_repair_of_others() {
    let counts = with_cluster(repairing(6, 18), |driver| async move {
        let outages = [driver.injector().silence(&[2, 4], true).await];
        let live = driver.progress(&outages).live_shards().len();
        assert!(driver.cluster.shards().len() - live > quorate_core::limits::MOVES_AT_ONCE);
        driver.check_progress(&outages).await.unwrap();
    });
    assert_eq!(counts.events[&Event::RedundancyReturned], 1);
}

#[test]
fn two_nodes_that_return_empty_are_refilled_with_the_shards_that_are_left() {
    with_cluster(plan(6, 6), |driver| async move {
        let (cluster, emptied) = (&driver.cluster, [2, 4]);
        let has_majority =
            |shard: &u32| !emptied.iter().all(|it| hosts(&driver, *shard).contains(it));
        let left: Vec<u32> = (0..=6).filter(has_majority).collect();
        assert!(left.len() < 7);
        for node in emptied {
            cluster.stop(node, StopKind::PowerCut).await;
            cluster.replace_disk(node);
        }
        for node in emptied {
            cluster.start(node).await;
        }
        until(&driver, 30, || {
            let (shards, replicas) = (cluster.shards(), cluster.replicas());
            let mut shards = shards
                .iter()
                .filter(|info| left.contains(&info.shard.get()));
            shards.find_map(|info| crate::cluster::missing_in(info, &replicas))
        })
        .await;
    });
}

#[test]
fn a_node_whose_disk_hangs_hands_over_and_is_replaced() {
    with_cluster(plan(3, 3), |driver| async move {
        assert!(driver.cluster.leaders().contains(&1));
        let outages = [begin(&driver, 1, FaultKind::HungDisk, 0).await];
        driver.check_progress(&outages).await.unwrap();
        let replicas = driver.cluster.replicas();
        let led_by_others = replicas
            .iter()
            .filter(|(node, seen)| *node != 1 && seen.leads);
        assert_eq!(led_by_others.count(), 4);
    });
    let counts = with_cluster(repairing(4, 3), |driver| async move {
        let outage = begin(&driver, 1, FaultKind::HungDisk, 0).await;
        endure(&driver, outage).await;
    });
    assert_eq!(counts.events[&Event::RedundancyReturned], 1);
}

#[test]
fn a_snapshot_that_does_not_fit_is_refused_and_stops_no_node() {
    let counts = with_cluster(
        Plan {
            zones: 4,
            ..plan(4, 1)
        },
        |driver| async move {
            assert!(!hosts(&driver, 1).contains(&4));
            driver.cluster.disk(4).fill_nearly(true);
            let to_full_disk = ReplicaMove {
                shard: ShardId::new(1),
                from: NodeId::new(3),
                to: NodeId::new(4),
            };
            operate(&driver, OperationKind::MoveReplica(to_full_disk)).await;
            until(&driver, 90, || {
                let mut operations = driver.cluster.operations().into_iter();
                let has_ended = operations.next().is_some_and(|it| it.result.is_some());
                (!has_ended).then(|| "the move is not given up".to_owned())
            })
            .await;
            assert!(!hosts(&driver, 1).contains(&4));
            assert_eq!(driver.cluster.stops(4), 0);
            driver.finish().await;
        },
    );
    assert!(counts.events[&Event::SnapshotDidNotFit] > 0);
}
