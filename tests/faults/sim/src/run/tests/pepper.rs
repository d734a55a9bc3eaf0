//! The pepper is replaced while clients make calls through two gateways.

use quorate_core::limits::PEPPER_KEPT_MS;

use super::*;

const REPLACE: SettingChange = SettingChange::ReplacePepper {
    name: PEPPERS[1],
    proposed_at_ms: 0,
};

/// The plans with two gateways and several shards that do not replace the pepper themselves.
fn plans() -> impl Iterator<Item = Plan> {
    (0..)
        .map(Plan::new)
        .filter(|plan| plan.gateways == 2 && plan.shards > 1)
        .filter(|plan| plan.extended.is_none_or(|it| it.pepper_at.is_none()))
}

/// Proposes a change until it is recorded.
async fn change(cluster: &Cluster, env: &Env, change: &SettingChange) {
    for attempt in 0..1000 {
        if cluster.change_setting(attempt, change).await {
            return;
        }
        env.sleep(PAUSE).await;
    }
    panic!("{change:?} is not recorded");
}

/// Runs the plan with all its checks, and replaces the pepper after a third of the load. Returns the replies.
async fn replace_under_load(driver: Driver) -> Vec<Reply> {
    let (cluster, env, load) = (
        driver.cluster.clone(),
        driver.env.clone(),
        driver.load.clone(),
    );
    let (plan, invariants) = (driver.plan.clone(), driver.invariants.clone());
    let replace = async {
        while load.history().records.is_empty() && !invariants.has_violations() {
            env.sleep(PAUSE).await;
        }
        env.sleep(plan.lasts / 3).await;
        change(&cluster, &env, &REPLACE).await;
    };
    futures_util::future::join(driver.drive(), replace).await;
    assert_eq!(invariants.violations(), [], "seed {}", plan.seed);
    let records = load.history().records;
    let mut first_shards = BTreeMap::new();
    let mut placed = records
        .iter()
        .filter_map(|it| Some((it.holder, it.reply.position()?.shard)));
    let has_moved =
        placed.any(|(citizen, shard)| *first_shards.entry(citizen).or_insert(shard) != shard);
    assert!(
        has_moved,
        "seed {}: nobody has moved to another shard",
        plan.seed
    );
    records.into_iter().map(|record| record.reply).collect()
}

#[test]
fn no_call_fails_while_the_pepper_is_replaced() {
    let mut plan = plans().next().unwrap();
    plan.faults.clear();
    plan.clocks.clear();
    plan.lasts = Duration::from_secs(3);
    with_plan(plan, |driver| async move {
        let mut failed = replace_under_load(driver).await;
        failed.retain(|reply| reply.position().is_none());
        assert_eq!(failed, []);
    });
}

#[test]
fn the_history_is_right_if_the_pepper_is_replaced_during_faults() {
    for plan in plans().take(3) {
        with_plan(plan, |driver| async move {
            replace_under_load(driver).await;
        });
    }
}

#[test]
fn every_shard_deletes_the_records_of_a_retired_pepper() {
    with_right_clocks(|driver| async move {
        let (cluster, env) = (&driver.cluster, &driver.env);
        for citizen in 0..8 {
            assert!(sell(&driver, citizen, LIMIT).await.granted());
        }
        change(cluster, env, &REPLACE).await;
        assert!(!sell(&driver, 0, 1).await.granted());
        let retire = SettingChange::RetireCountedPepper {
            name: PEPPERS[0],
            abandon_sales: true,
            proposed_at_ms: i64::MAX,
        };
        assert!(
            !cluster.change_setting(0, &retire).await,
            "nodes set the time"
        );

        for node in driver.plan.node_ids() {
            cluster.jump_clock(node, PEPPER_KEPT_MS);
        }
        change(cluster, env, &retire).await;
        for citizen in 0..8 {
            assert!(sell(&driver, citizen, LIMIT).await.granted());
        }
        env.sleep(Duration::from_secs(2)).await;
        let mut deleted = BTreeMap::new();
        for (_, node) in cluster.running() {
            for shard in node.shards() {
                let state = node.observe_state(shard).unwrap().unwrap();
                deleted.insert(shard, state.totals.grants_retired);
            }
        }
        assert_eq!(deleted.values().sum::<u64>(), 8);
    });
}
