//! Purges log entries by age. The flusher leaves the last ones of each log, which on a quiet shard would name people for ever.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::replica_set::ReplicaSet;
use crate::storage::{Engine, on_own_thread};

/// Once in every `interval`, purges the entries that were durable the time before. Runs until the node stops.
pub(crate) async fn run_log_expiry(
    replicas: Arc<ReplicaSet>,
    engine: Weak<dyn Engine>,
    interval: Duration,
) {
    let env = &replicas.system.env;
    let mut durable = BTreeMap::new();
    loop {
        let earlier = std::mem::take(&mut durable);
        for group in replicas.groups() {
            let id = (group.shard(), group.replica());
            if let Some(index) = earlier.get(&id) {
                group.expire_log(*index).await;
            }
            durable.insert(id, group.state().durable_point().index());
        }
        env.sleep(interval).await;
        let Some(engine) = engine.upgrade().filter(|_| !replicas.has_stopped()) else {
            return;
        };
        let dropped = on_own_thread(
            env,
            "log expiry",
            async move { engine.release_deleted_rows() },
        );
        if let Err(error) = dropped.await.and_then(|dropped| dropped) {
            return replicas.system.failure.raise(error);
        }
    }
}
