//! Nodes whose clocks jump.

use super::*;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

fn leader(driver: &Driver, shard: u32) -> ProcessId {
    let replicas = driver.cluster.replicas();
    let leads = replicas
        .iter()
        .filter(|(_, seen)| seen.shard == ShardId::new(shard) && seen.leads);
    let newest = leads.max_by_key(|(_, seen)| seen.term);
    newest.map(|(process, _)| *process).unwrap()
}

#[test]
fn a_leader_whose_clock_jumps_a_week_ahead_sells_no_second_ration() {
    with_right_clocks(|driver| async move {
        let first = sell(&driver, 1, LIMIT).await;
        assert!(first.granted());

        let wrong = leader(&driver, first.position.unwrap().shard);
        driver.cluster.jump_clock(wrong, 8 * DAY_MS);
        let second = sell(&driver, 1, 1).await;
        assert_eq!(second.decision.outcome, Decided::OverLimit);
        let late_ms = driver.env.unix_ms().abs_diff(second.decided_ms.unwrap());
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
        assert_eq!(third.decision.outcome, Decided::OverLimit);
        assert_eq!(driver.invariants.violations(), []);
    });
}

/// Of two nodes, the one whose clock has not jumped goes on.
#[test]
fn a_clock_that_jumps_while_a_node_is_down_stops_no_sales() {
    with_right_clocks(|driver| async move {
        let first = sell(&driver, 1, LIMIT).await;
        let wrong = leader(&driver, first.position.unwrap().shard);
        let mut others = driver.plan.node_ids().filter(|node| *node != wrong);
        let down = others.next().unwrap();
        driver.cluster.stop(down, StopKind::Kill).await;
        driver.cluster.jump_clock(wrong, -400 * DAY_MS);
        let second = sell(&driver, 1, 1).await;
        assert_eq!(second.decision.outcome, Decided::OverLimit);
        assert_eq!(driver.invariants.violations(), []);
    });
}

/// A node that is about to stop hands over its shards while it still runs.
#[test]
fn a_node_hands_over_its_shards_before_it_stops() {
    with_right_clocks(|driver| async move {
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
    with_right_clocks(|driver| async move {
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
