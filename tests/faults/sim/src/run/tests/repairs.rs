//! Repairs of lost shards, in clusters that nothing else disturbs.

use quorate_proto::ids::NodeId;
use quorate_proto::operation::{ReplicaMove, ShardSplit};

use super::super::repair::NOTICE_TIME;
use super::*;

/// Runs `test` in a cluster that has sold for a while, and then the checks of every run.
fn check<F>(plan: Plan, test: impl FnOnce(Arc<Driver>) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    with_plan(plan, |driver| async move {
        let driver = Arc::new(driver);
        driver.form().await.unwrap();
        driver.sell_for(SECOND).await;
        test(driver.clone()).await;
        assert_eq!(driver.invariants.violations(), []);
        driver.finish().await;
        assert_eq!(driver.invariants.violations(), []);
    });
}

/// A plan whose stock is checked as that of a repair which has lost sales.
fn lossy(nodes: u64, shards: u32) -> Plan {
    Plan {
        repair: Some(0),
        ..plan(nodes, shards)
    }
}

impl Driver {
    async fn sell_for(&self, time: Duration) {
        self.load.start();
        self.env.sleep(time).await;
        self.load.stop().await;
        self.env.sleep(SECOND).await;
    }

    /// Loses all nodes of a shard but the first.
    async fn lose_two(&self, shard: u32, lose_power: bool) -> Outage {
        let lost = &hosts(self, shard)[1..];
        self.injector().silence(lost, lose_power).await
    }

    /// Loses two nodes of shard 1 after the third has missed what `meanwhile` does.
    async fn lose_two_after(&self, meanwhile: impl Future<Output = ()>) -> Outage {
        let hosts = hosts(self, 1);
        let behind = self.injector().silence(&hosts[..1], false).await;
        self.env.sleep(3 * SECOND).await;
        meanwhile.await;
        let outage = self.injector().silence(&hosts[1..], true).await;
        self.injector().end(behind).await;
        outage
    }

    async fn repair_and_bring_back(&self, outage: Outage) {
        assert_eq!(self.repair(None).await, Ok(true));
        self.sell_for(SECOND).await;
        self.bring_back(outage).await.unwrap();
    }

    fn kept_sales(&self) -> u64 {
        let nodes = self.cluster.running().into_iter();
        nodes.map(|(_, node)| node.kept_sales_count()).sum()
    }

    fn count(&self, event: Event) -> u64 {
        self.coverage
            .counts()
            .events
            .get(&event)
            .copied()
            .unwrap_or(0)
    }
}

#[test]
fn an_old_majority_that_returns_decides_nothing_and_the_stock_is_exact() {
    for (nodes, lose_power) in [(5, true), (5, false), (3, true)] {
        check(plan(nodes, 3), move |driver| async move {
            let outage = driver.lose_two(0, lose_power).await;
            driver.repair_and_bring_back(outage).await;
            assert_eq!(driver.count(Event::SystemRepaired), 1);
            assert_eq!(driver.count(Event::WriteLost), 0);
            assert_eq!(driver.kept_sales(), 0);
        });
    }
}

#[test]
fn a_shard_with_a_majority_is_not_repaired() {
    check(plan(5, 3), |driver| async move {
        let outage = driver.lose_two(1, true).await;
        driver.env.sleep(NOTICE_TIME).await;
        let (gateway, env) = driver.cluster.gateway(0).unwrap();
        let planned = gateway.plan_repair().await.unwrap();
        driver.injector().end(outage).await;
        driver.cluster.healthy(HEAL_TIME_MAX).await.unwrap();
        let refused = gateway.repair(&planned, env.monotonic() + SECOND).await;
        assert!(refused.unwrap_err().to_string().contains("has a majority"));
        assert_eq!(driver.cluster.view().unwrap().repairs(), 0);
    });
}

/// The sites of other shards have seen higher outbox rows than the last replica has, and its own sites lack rows that are
/// acknowledged.
#[test]
fn every_sale_reaches_its_site_although_the_last_replica_was_behind() {
    check(lossy(5, 3), |driver| async move {
        let outage = driver.lose_two_after(driver.sell_for(3 * SECOND)).await;
        // Longer than acknowledged rows are kept otherwise.
        driver.sell_for(2 * SECOND).await;
        driver.env.sleep(150 * SECOND).await;
        driver.repair_and_bring_back(outage).await;
        assert!(driver.count(Event::WriteLost) > 0);
    });
}

#[test]
fn a_replica_that_has_missed_a_split_is_the_source_of_both_parts() {
    check(lossy(5, 1), |driver| async move {
        let split = async {
            let info = &driver.cluster.shards()[1];
            let (shard, at) = (info.shard, info.range.unwrap().middle());
            operate(&driver, OperationKind::SplitShard(ShardSplit { shard, at })).await;
            driver.sell_for(SECOND).await;
        };
        let outage = driver.lose_two_after(split).await;
        driver.repair_and_bring_back(outage).await;
        assert_eq!(driver.count(Event::ShardRepaired), 2);
    });
}

/// The operation begins before the node counts as unresponsive, and ends without it.
#[test]
fn replicas_that_have_missed_a_merge_are_the_source_of_the_new_shard() {
    check(lossy(3, 2), |driver| async move {
        driver.sell_for(SECOND).await;
        let behind = driver.injector().silence(&[3], false).await;
        operate(&driver, OperationKind::MergeUntil { shards: 1 }).await;
        driver.env.sleep(3 * SECOND).await;
        driver.sell_for(2 * SECOND).await;
        assert_eq!(driver.count(Event::ShardsMerged), 1);
        let outage = driver.injector().silence(&[1, 2], true).await;
        driver.injector().end(behind).await;
        driver.repair_and_bring_back(outage).await;
        assert!(driver.count(Event::WriteLost) > 0 && driver.count(Event::ShardRepaired) > 0);
    });
}

#[test]
fn a_power_cut_at_any_step_of_a_repair_loses_nothing_more() {
    for (place, after_ms) in [(0, 4), (0, 10), (0, 25), (0, 60), (1, 8), (2, 15)] {
        check(plan(5, 2), move |driver| async move {
            // The source comes first.
            let hosts = hosts(&driver, 0);
            let others = driver.plan.node_ids().filter(|it| !hosts.contains(it));
            let left: Vec<_> = [hosts[0]].into_iter().chain(others).collect();
            let outage = driver.lose_two(0, true).await;
            let crash = (left[place], Duration::from_millis(after_ms));
            assert_eq!(driver.repair(Some(crash)).await, Ok(true));
            assert_eq!(driver.count(Event::SystemRepaired), 1);
            assert_eq!(driver.count(Event::WriteLost), 0);
            driver.injector().end(outage).await;
        });
    }
}

#[test]
fn the_system_shard_is_repaired_without_any_replica_and_keeps_its_settings() {
    check(plan(6, 1), |driver| async move {
        let system = hosts(&driver, 0);
        let shared = hosts(&driver, 1)
            .into_iter()
            .filter(|it| system.contains(it));
        for from in shared.skip(1) {
            let moved = ReplicaMove {
                shard: ShardId(1),
                from: NodeId(from),
                // The other node of its zone.
                to: NodeId(if from % 2 == 1 { from + 1 } else { from - 1 }),
            };
            let start = start_of(OperationKind::MoveReplica(moved));
            let (gateway, _) = driver.cluster.gateway(0).unwrap();
            gateway.propose(&start, 5 * SECOND).await.unwrap();
            driver.cluster.healthy(HEAL_TIME_MAX).await.unwrap();
        }
        let before = driver.cluster.view().unwrap();
        let outage = driver.injector().silence(&system, false).await;
        assert_eq!(driver.repair(None).await, Ok(true));
        assert_eq!(driver.cluster.view().unwrap().programs, before.programs);
        assert_eq!(driver.count(Event::SystemRepaired), 1);
        assert_eq!(driver.count(Event::ShardRepaired), 0);
        assert!(driver.cluster.change_program(5).await);
        driver.bring_back(outage).await.unwrap();
    });
}

/// Runs `test` in a cluster with a gateway for each side of a wrong repair.
fn check_apart<F>((nodes, shards): (u64, u32), test: impl FnOnce(Arc<Driver>) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    let plan = Plan {
        gateways: 2,
        ..plan(nodes, shards)
    };
    with_plan(plan, |driver| async move {
        let driver = Arc::new(driver);
        driver.form().await.unwrap();
        test(driver.clone()).await;
        assert_eq!(driver.invariants.violations(), []);
    });
}

/// Four citizens have three sales each, of which one is undone. Two slips are sent again, and those two citizens buy twice.
#[test]
fn the_sales_of_a_living_majority_are_kept_across_restarts_and_recorded_once() {
    for size in [(3, 2), (5, 4)] {
        check_apart(size, |driver| async move {
            let books = driver.repair_wrongly(&[]).await.unwrap().unwrap();
            driver.mend(true, false).await.unwrap();
            for node in driver.plan.node_ids() {
                driver.cluster.stop(node, StopKind::PowerCut).await;
                driver.cluster.start(node).await;
                driver.cluster.healthy(HEAL_TIME_MAX).await.unwrap();
            }
            assert_eq!(driver.kept_sales(), 2 * 10);
            let planned = driver.mend(true, false).await.unwrap();
            assert_eq!((planned.recorded, planned.voided), (10, 4));
            let mended = driver.mend(false, false).await.unwrap();
            let counts = (mended.recorded, mended.voided, mended.over_ration);
            assert_eq!((counts, mended.left), ((10, 4, 2), 0));
            assert_eq!(driver.kept_sales(), 0);
            driver.check_mended(&books).await.unwrap();
        });
    }
}

#[test]
fn a_power_cut_while_sales_are_being_kept_loses_none() {
    for after_ms in [5, 50, 250, 600] {
        check_apart((3, 2), move |driver| async move {
            let crashes = [Duration::from_millis(after_ms), Duration::ZERO];
            let books = driver.repair_wrongly(&crashes).await.unwrap().unwrap();
            driver.mend(false, false).await.unwrap();
            driver.check_mended(&books).await.unwrap();
        });
    }
}

#[test]
fn discarded_sales_are_listed_once_and_not_recorded() {
    check_apart((3, 1), |driver| async move {
        let books = driver.repair_wrongly(&[]).await.unwrap().unwrap();
        assert_eq!(driver.mend(true, true).await.unwrap().discarded, 10);
        assert_eq!(driver.kept_sales(), 2 * 10);
        assert_eq!(driver.mend(false, true).await.unwrap().sales.len(), 10);
        assert_eq!(driver.kept_sales(), 0);
        let lost = driver.check_mended(&books).await.unwrap_err();
        assert!(lost.starts_with("citizen"), "{lost}");
    });
}
