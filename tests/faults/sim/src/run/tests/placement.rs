//! The placement goal in whole clusters.

use quorate_proto::placement::GoalChange;

use super::*;

/// Long enough for a node to count as unresponsive, and for all handovers.
const SETTLED: Duration = Duration::from_secs(40);

async fn change_goal(driver: &Driver, change: GoalChange) {
    let change = SettingChange::ChangeGoal {
        change,
        operator: "operator".to_owned(),
        dry_run: false,
    };
    assert!(driver.cluster.change_setting(0, &change).await);
    driver.env.sleep(SETTLED).await;
}

#[test]
fn the_second_zone_leads_only_while_the_first_is_silent() {
    with_cluster(plan(3, 4), |driver| async move {
        let leaders = |silent: u64| {
            let replicas = driver.cluster.replicas().into_iter();
            let leading = replicas.filter(|(node, it)| it.leads && *node != silent);
            leading.map(|(node, _)| node).collect::<Vec<_>>()
        };
        let leader_zones = Some(vec!["zone-3".to_owned(), "zone-2".to_owned()]);
        change_goal(
            &driver,
            GoalChange {
                replicas: None,
                leader_zones,
            },
        )
        .await;
        assert_eq!(leaders(0), [3; 5]);
        let outage = driver.injector().silence(&[3], true).await;
        driver.env.sleep(SETTLED).await;
        assert_eq!(leaders(3), [2; 5]);
        driver.injector().end(outage).await;
        driver.env.sleep(SETTLED).await;
        assert_eq!(leaders(0), [3; 5]);
        driver.finish().await;
    });
}

#[test]
fn five_replicas_sell_without_any_two_nodes() {
    with_cluster(plan(5, 2), |driver| async move {
        change_goal(
            &driver,
            GoalChange {
                replicas: Some(5),
                leader_zones: None,
            },
        )
        .await;
        for (one, other) in (1..=5).flat_map(|one| (1..one).map(move |other| (one, other))) {
            let outages = [driver.injector().silence(&[one, other], true).await];
            let progress = driver.progress(&outages);
            assert_eq!(progress.live_shards().len(), 3);
            progress.sell((one * 5 + other) as u32).await.unwrap();
            let [outage] = outages;
            driver.injector().end(outage).await;
            driver.recover().await.unwrap();
        }
        driver.finish().await;
    });
}
