//! The extended program under a new pepper, and in a cluster that is upgraded.

use std::collections::BTreeSet;

use quorate_core::version::SUPPORTED;
use quorate_proto::version::SupportedVersions;

use super::*;
use crate::plan::Extended;

/// Time for a restarted node to register, and for the version to rise.
const RESTART_TIME: Duration = Duration::from_secs(3);

/// Three nodes without faults.
fn calm(pepper_at: Option<Duration>) -> Plan {
    Plan {
        extended: Some(Extended { pepper_at }),
        faults: Vec::new(),
        outage: Vec::new(),
        repair: None,
        lasts: Duration::from_secs(5),
        ..plan(3, 3)
    }
}

fn has_answered(load: &Load, outcome: Decided) -> bool {
    let records = load.extended().unwrap().history().records;
    let mut answers = records.iter().filter_map(|it| it.reply.answer());
    answers.any(|it| it.decision.outcome == outcome)
}

#[test]
fn rows_and_settlements_follow_their_holders_to_a_new_pepper() {
    with_plan(calm(Some(Duration::from_secs(2))), |driver| async move {
        let (load, invariants) = (driver.load.clone(), driver.invariants.clone());
        driver.drive().await;
        assert_eq!(invariants.violations(), []);
        assert!(has_answered(&load, Decided::Settled));
        let records = load.extended().unwrap().history().records;
        let placed = records
            .iter()
            .filter_map(|it| Some((it.holder, it.reply.position()?.shard)));
        let placed: BTreeSet<_> = placed.collect();
        let holders: BTreeSet<_> = placed.iter().map(|(holder, _)| holder).collect();
        assert!(
            holders.len() < placed.len(),
            "nobody has moved to another shard"
        );
    });
}

/// Finishes the upgrade, and lets the load go on for a while.
async fn finish_upgrade(driver: &Driver) {
    let finishing = driver.finish_upgrade();
    let _never_ends = driver.env.timeout(RESTART_TIME * 3, finishing).await;
}

#[test]
fn sales_of_the_last_release_go_on_after_the_upgrade() {
    let first_build = SupportedVersions::only(SUPPORTED.first);
    let plan = Plan {
        first_build,
        ..calm(None)
    };
    with_plan(plan, |driver| async move {
        let (cluster, extended) = (&driver.cluster, driver.load.extended().unwrap());
        let version = || cluster.view().unwrap().cluster_version;
        driver.form().await.unwrap();
        driver.load.start();
        let mut calls_before = 0;
        for node in driver.plan.node_ids() {
            driver.env.sleep(RESTART_TIME).await;
            assert_eq!(version(), SUPPORTED.first, "before node {node}");
            calls_before = extended.history().records.len();
            assert!(cluster.stop(node, StopKind::Graceful).await);
            cluster.start(node).await;
        }
        finish_upgrade(&driver).await;
        driver.load.stop().await;
        assert!(version() >= SUPPORTED.last);
        assert!((1..extended.history().records.len()).contains(&calls_before));
        driver.finish().await;
        assert_eq!(driver.invariants.violations(), []);
    });
}
