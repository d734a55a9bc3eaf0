//! Reads the state of a gateway for a scrape or a probe.

use std::{sync::Arc, time::Duration};

use quorate_gateway_router::dispatch::Dispatcher;
use quorate_link::{
    Certificates,
    monitoring::{Monitored, Page},
};
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::{LastBackup, Metrics, Reading};
use crate::{activity::Activity, admission::Admission, readiness::Readiness};

/// Returns the age of the public data; `None` while it is incomplete.
type DataAge = Box<dyn Fn() -> Option<Duration> + Send + Sync>;

/// The parts of a gateway that are monitored.
pub struct Monitor {
    /// The counters of calls.
    pub metrics: Arc<Metrics>,
    /// For the time at which the gateway's certificate ends.
    pub certificates: Arc<Certificates>,
    /// Decides `/ready`, unless the certificate has expired.
    pub readiness: Arc<Readiness>,
    /// For the cluster view and the connections to nodes.
    pub shards: Dispatcher,
    /// `None` in a gateway for the public.
    pub admission: Option<Arc<Admission>>,
    /// When the last backup was completed.
    pub last_backup: Arc<LastBackup>,
    /// `None` in a gateway for the public.
    pub activity: Option<Arc<Activity>>,
    /// `None` if the gateway does not serve the public.
    pub public_data_age: Option<DataAge>,
    /// By the monotonic clock.
    pub started_at: Duration,
}

impl Monitored for Monitor {
    fn metrics(&self) -> Page {
        let Dispatcher {
            directory,
            nodes,
            env,
        } = &self.shards;
        let view = directory.view();
        let members = view.iter().flat_map(|map| map.nodes());
        let expects_archive = view.iter().any(|map| map.view().expects_archive());
        let activity = self.activity.as_ref().filter(|_| expects_archive);
        self.metrics.page(&Reading {
            uptime: env.monotonic().saturating_sub(self.started_at),
            certificate: Some(self.certificates.state()),
            is_ready: self.readiness().is_ok(),
            nodes: members.map(|it| (it.id, nodes.is_open(it.id))).collect(),
            shards_unreachable: view.as_ref().map(|map| self.shards_unreachable(map)),
            admission: self.admission.as_ref().map(|it| it.counts()),
            connections: self.admission.as_ref().map(|it| it.connections.in_use()),
            last_backup_ms: self.last_backup.read(),
            has_restorable_archive: activity.map(|it| it.has_restorable_archive()),
            serves_public: self.public_data_age.is_some(),
            public_data_age: self.public_data_age.as_ref().and_then(|age| age()),
        })
    }

    fn readiness(&self) -> Result<(), String> {
        self.certificates.check_unexpired()?;
        self.readiness.state().map_err(|why| why.to_string())
    }
}

impl Monitor {
    fn shards_unreachable(&self, map: &ShardMap) -> usize {
        let is_unreachable = |info: &&ShardInfo| !self.shards.reaches_leader(info.shard);
        map.shards().iter().filter(is_unreachable).count()
    }
}
