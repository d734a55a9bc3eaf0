//! An earlier cluster with the same configuration, of which only the disks are left.

use std::sync::Arc;

use quorate_core::version::SUPPORTED;
use quorate_link::env::with_current_env;

use super::{Driver, HEAL_TIME_MAX, complete, prepare};
use crate::cluster::{Rehearsal, StopKind};
use crate::invariants::Invariants;
use crate::plan::Plan;

/// Founds the cluster of a plan in a simulation of its own. Its violations are reported to `invariants`.
pub(super) fn run(plan: &Plan, invariants: &Invariants) -> Rehearsal {
    let seed = !plan.seed;
    let plan = Plan {
        seed,
        first_build: SUPPORTED,
        faults: Vec::new(),
        outage: Vec::new(),
        extended: None,
        ..plan.clone()
    };
    let (mut executor, driver) = prepare(plan, None, None);
    let (cluster, env) = (driver.cluster.clone(), Arc::new(driver.env.clone()));
    let own = driver.invariants.clone();
    if let Some(Err(what)) = complete(&mut executor, &own, rehearse(driver)) {
        own.report("a new cluster serves", what);
    }
    for violation in own.violations() {
        let detail = format!("in the rehearsal: {}", violation.detail);
        invariants.report(violation.invariant, detail);
    }
    with_current_env(&env, || cluster.end());
    let disks = cluster.plan().node_ids();
    let disks = disks
        .map(|node| (node, cluster.disk(node).copy()))
        .collect();
    Rehearsal { seed, disks }
}

/// Leaves logs of later terms than those of a new cluster, which would win its elections.
async fn rehearse(driver: Driver) -> Result<(), String> {
    driver.form().await?;
    for node in driver.plan.node_ids() {
        driver.cluster.stop(node, StopKind::Kill).await;
    }
    driver.cluster.heal().await;
    driver.cluster.healthy(HEAL_TIME_MAX).await
}
