//! The driver and faults on a simulated cluster.

use super::*;

#[test]
fn a_cluster_without_a_majority_fails_to_sell() {
    with_driver(|driver| async move {
        driver.form().await.unwrap();
        driver.load.sell_everywhere().await.unwrap();
        let majority = driver.plan.nodes / 2 + 1;
        for process in driver
            .plan
            .node_ids()
            .take(usize::try_from(majority).unwrap())
        {
            driver.cluster.stop(process, StopKind::Kill).await;
        }
        driver.load.sell_everywhere().await.unwrap_err();
    });
}

#[test]
fn a_power_cut_affects_the_disk_of_a_stopped_node() {
    let lines = with_driver(|driver| async move {
        driver.form().await.unwrap();
        assert!(driver.cluster.stop(1, StopKind::Kill).await);
        assert!(!driver.cluster.stop(1, StopKind::Kill).await);
        assert!(!driver.cluster.stop(1, StopKind::PowerCut).await);
    });
    let crashes = lines.iter().filter(|line| line.contains("disk of node 1:"));
    assert_eq!(crashes.count(), 2, "the kill and the power cut");
}

/// The full disk of node 1 is replaced by an empty one, on which nothing can be written either.
#[test]
fn a_node_may_stop_on_an_empty_disk_that_is_full() {
    let lines = with_driver(|driver| async move {
        driver.form().await.unwrap();
        let fault = |at_ms, lasts_ms, kind| PlannedFault {
            at: Duration::from_millis(at_ms),
            lasts: Duration::from_millis(lasts_ms),
            kind,
            choice: 0,
        };
        let full = fault(0, 3_000, FaultKind::DiskFull);
        let empty = fault(1, 1_000, FaultKind::EmptyDisk);
        driver.injector().run(vec![full, empty]).await;
        driver.cluster.healthy(HEAL_TIME_MAX).await.unwrap();
        assert_eq!(driver.invariants.violations(), []);
    });
    let replaced = lines
        .iter()
        .position(|line| line.contains("start: node 1 disk 2"));
    let after = &lines[replaced.unwrap()..];
    let is_stop =
        |line: &String| line.contains("node 1 stopped itself") && line.contains("no space");
    assert!(after.iter().any(is_stop), "{after:#?}");
}
