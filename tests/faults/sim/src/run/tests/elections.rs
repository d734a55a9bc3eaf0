//! When a leader keeps its shards, and when it makes way for another.

use super::*;

/// Longer than a leader's lease, and shorter than the silence after which its followers begin an election.
const STALL: Duration = Duration::from_millis(700);

fn terms(driver: &Driver) -> Vec<u64> {
    let replicas = driver.cluster.replicas();
    replicas.iter().map(|(_, seen)| seen.term).collect()
}

#[test]
fn a_short_stall_of_a_leader_or_of_its_followers_causes_no_election() {
    with_cluster(plan(3, 3), |driver| async move {
        assert!(driver.cluster.leaders().contains(&1));
        let before = terms(&driver);
        for (citizen, nodes) in (1..).zip([&[1][..], &[2, 3], &[1, 2, 3]]) {
            assert!(nodes.iter().all(|node| driver.cluster.pause(*node)));
            driver.env.sleep(STALL).await;
            nodes.iter().for_each(|node| driver.cluster.resume(*node));
            assert!(sell(&driver, citizen, 1).await.granted());
            driver.env.sleep(5 * STALL).await;
            assert_eq!(terms(&driver), before, "after a stall of {nodes:?}");
        }
    });
}

#[test]
fn a_leader_whose_answers_all_come_too_late_makes_way() {
    with_cluster(plan(3, 3), |driver| async move {
        assert!(driver.cluster.leaders().contains(&1));
        // A cut would soon break the connections, and so stop the leader's heartbeats too.
        for follower in [2, 3] {
            driver.cluster.network().slow(follower, 1, 100_000);
        }
        driver.env.sleep(Duration::from_secs(4)).await;
        let replicas = driver.cluster.replicas();
        let others = replicas.iter().filter(|(node, _)| *node != 1);
        assert_eq!(others.filter(|(_, seen)| seen.leads).count(), 4);
    });
}
