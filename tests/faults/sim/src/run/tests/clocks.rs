//! Nodes whose clocks jump.

use quorate_check::history::Verdict;
use quorate_proto::sale::DenialReason;

use super::super::*;
use super::driver::with_driver;
use crate::cluster::StopKind;
use crate::plan::LIMIT;
use crate::point_of_sale::request_id;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Makes a sale, and repeats it until it is decided.
pub(super) async fn sell(driver: &Driver, citizen: u64, quantity: u32) -> Verdict {
    let request = request_id(driver.env.unix_ms(), driver.env.random_u64());
    for attempt in 0..100 {
        let (gateway, env) = driver.cluster.gateway(attempt).unwrap();
        let deadline = env.monotonic() + Duration::from_secs(2);
        let call = Call::Sell { request, quantity };
        let point_of_sale = PointOfSale { site: 0 };
        let reply = point_of_sale.call(&gateway, citizen, call, deadline).await;
        if let Reply::Verdict(verdict) = reply {
            return verdict;
        }
        driver.env.sleep(PAUSE).await;
    }
    panic!("the sale to citizen {citizen} is not decided");
}

fn leader(driver: &Driver, shard: u32) -> ProcessId {
    let replicas = driver.cluster.replicas();
    let leads = replicas
        .iter()
        .filter(|(_, seen)| seen.shard == ShardId::new(shard) && seen.leads);
    let newest = leads.max_by_key(|(_, seen)| seen.term);
    newest.map(|(process, _)| *process).unwrap()
}

/// Sets all clocks of the nodes right.
pub(super) fn set_clocks_right(driver: &Driver) {
    for node in driver.plan.node_ids() {
        let skew_ms = driver.plan.clocks[&node].skew_ms;
        driver.cluster.jump_clock(node, -skew_ms);
    }
}

#[test]
fn a_leader_whose_clock_jumps_a_week_ahead_sells_no_second_ration() {
    with_driver(|driver| async move {
        set_clocks_right(&driver);
        driver.form().await.unwrap();
        let first = sell(&driver, 1, LIMIT).await;
        assert!(first.granted());

        let wrong = leader(&driver, first.position.shard);
        driver.cluster.jump_clock(wrong, 8 * DAY_MS);
        let second = sell(&driver, 1, 1).await;
        assert_eq!(second.denied, Some(DenialReason::OverLimit));
        let late_ms = driver.env.unix_ms().abs_diff(second.decided_ms);
        assert!(
            late_ms < 20_000,
            "decided at a time that is off by {late_ms} ms"
        );

        // The other nodes lead every shard, although the node has not stopped.
        driver.env.sleep(Duration::from_secs(5)).await;
        assert!(!driver.cluster.leaders().contains(&wrong));
        let other = sell(&driver, 2, LIMIT).await;
        assert!(other.granted());

        driver.cluster.jump_clock(wrong, -8 * DAY_MS);
        driver.cluster.healthy(HEAL_TIME_MAX).await.unwrap();
        let third = sell(&driver, 1, 1).await;
        assert_eq!(third.denied, Some(DenialReason::OverLimit));
        assert_eq!(driver.invariants.violations(), []);
    });
}

/// Of two nodes, the one whose clock has not jumped goes on.
#[test]
fn a_clock_that_jumps_while_a_node_is_down_stops_no_sales() {
    with_driver(|driver| async move {
        set_clocks_right(&driver);
        driver.form().await.unwrap();
        let first = sell(&driver, 1, LIMIT).await;
        let wrong = leader(&driver, first.position.shard);
        let mut others = driver.plan.node_ids().filter(|node| *node != wrong);
        let down = others.next().unwrap();
        driver.cluster.stop(down, StopKind::Kill).await;
        driver.cluster.jump_clock(wrong, -400 * DAY_MS);
        let second = sell(&driver, 1, 1).await;
        assert_eq!(second.denied, Some(DenialReason::OverLimit));
        assert_eq!(driver.invariants.violations(), []);
    });
}

/// A node that is about to stop hands over its shards while it still runs.
#[test]
fn a_node_hands_over_its_shards_before_it_stops() {
    with_driver(|driver| async move {
        set_clocks_right(&driver);
        driver.form().await.unwrap();
        let leaving = leader(&driver, 1);
        let node = driver
            .cluster
            .running()
            .into_iter()
            .find(|(process, _)| *process == leaving);
        let (_, node) = node.unwrap();
        let drained = node.clone();
        let (sender, done) = tokio::sync::oneshot::channel();
        driver.cluster.run_on(leaving, async move {
            drained.drain().await;
            let _ = sender.send(());
        });
        done.await.unwrap();
        // If a message was late, the group holds an election instead.
        driver.env.sleep(Duration::from_secs(3)).await;
        for _ in 0..40 {
            let leads = |shard: &ShardId| node.observe(*shard).is_some_and(|seen| seen.leads);
            assert!(!node.shards().iter().any(leads));
            driver.env.sleep(PAUSE).await;
        }
        assert!(sell(&driver, 1, 1).await.granted());
    });
}

/// The leader may not send to that node again yet, and gateways may not reach it.
#[test]
fn a_node_that_stops_waits_for_one_that_has_just_returned() {
    with_driver(|driver| async move {
        set_clocks_right(&driver);
        driver.form().await.unwrap();
        let leaving = leader(&driver, 1);
        let mut replicas = driver.cluster.replicas().into_iter();
        let (returning, _) = replicas
            .find(|(_, seen)| seen.shard == ShardId(1) && !seen.leads)
            .unwrap();
        driver.cluster.stop(returning, StopKind::Kill).await;
        driver.env.sleep(Duration::from_secs(5)).await;
        driver.cluster.start(returning).await;
        driver.env.sleep(Duration::from_millis(400)).await;

        let mut running = driver.cluster.running().into_iter();
        let (_, node) = running.find(|(process, _)| *process == leaving).unwrap();
        driver
            .cluster
            .run_on(leaving, async move { node.drain().await });
        driver.env.sleep(Duration::from_millis(600)).await;
        assert_eq!(leader(&driver, 1), leaving);
        driver.env.sleep(Duration::from_secs(4)).await;
        assert_ne!(leader(&driver, 1), leaving);
    });
}
