//! Tells a gateway what this node has for a repair, repairs the system shard, and lists kept sales (`docs/internals/adr/0031`).

use std::sync::Arc;

use quorate_core::{ReadError, codec, keys, system};
use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::ShardId;
use quorate_proto::internal::{KeptSalesRequest, KeptSalesResponse};
use quorate_proto::repair::{Inventory, SystemRepair};
use tokio::sync::oneshot;

use crate::limits;
use crate::raft::read_to_last_entry;
use crate::running::RunningNode;

impl RunningNode {
    /// What this node has. `None` while its disk hangs: it then counts for no majority, and cannot be a source.
    #[must_use]
    pub fn inventory(&self) -> Option<Inventory> {
        let system = &self.system;
        if system.health.condition().disk_hangs {
            return None;
        }
        let now = self.env.monotonic();
        let mut heard = system.contacts.responsive_at();
        heard.retain(|_, at| now < *at + limits::ANSWER_AGE_MAX);
        let groups = self.replicas.groups();
        let followers = groups.iter().filter(|group| group.vitals().is_led);
        let followers = followers.filter_map(|group| {
            let leader = group.leadership().borrow().leader?;
            (leader != system.this).then_some((group.shard(), group.replica(), leader))
        });
        Some(Inventory {
            disk: system.process.incarnation,
            view_version: system.view_version(),
            heard: heard.into_keys().collect(),
            followers: followers.collect(),
            replicas: groups
                .iter()
                .filter_map(|group| group.inventory())
                .collect(),
        })
    }

    /// A page of the sales that this node has kept of replicas which repairs gave up. `None`: the node stops.
    pub async fn kept_sales(&self, request: KeptSalesRequest) -> Option<KeptSalesResponse> {
        let (keeper, failure) = (Arc::clone(&self.keeper), self.failure.clone());
        let (sender, page) = oneshot::channel();
        // In a task, so that a caller who leaves does not separate a write from its count.
        self.env.spawn("kept sales", async move {
            match keeper.page(&request).await {
                Ok(page) => drop(sender.send(page)),
                Err(error) => failure.raise(error),
            }
        });
        page.await.ok()
    }

    /// How many such sales it has.
    #[must_use]
    pub fn kept_sales_count(&self) -> u64 {
        u64::try_from(self.system.metrics.kept_sales.get()).unwrap_or(0)
    }

    /// Publishes the view in which the system shard starts again. Returns the number of the repair.
    ///
    /// # Errors
    /// It is refused, and nothing was changed; the reason as a sentence.
    pub fn repair_system(&self, repair: &SystemRepair) -> Result<u64, String> {
        let known = self.system.views.borrow().clone();
        let known = known.ok_or("this node has no cluster view")?;
        let own = self.replicas.group(ShardId::SYSTEM);
        let own = own.filter(|group| !known.system().has_given_up(group.replica()));
        if own.is_some_and(|group| group.vitals().is_led) {
            return Err("the system shard has a leader".to_owned());
        }
        let newest = self
            .logged_view(known.view())
            .unwrap_or_else(|| known.view().clone());
        let view = system::repaired_view(newest, repair, self.env.unix_ms())?;
        self.system
            .publish(&view)
            .map_err(|error| error.to_string())?;
        tracing::warn!(node = %repair.node, "the system shard is repaired, and starts again on one node");
        Ok(view.repairs())
    }

    /// The view after the last entry in this node's log of the system shard, if those entries continue the `known` view. They may
    /// have been acknowledged, although no node that is left has applied them.
    fn logged_view(&self, known: &ClusterView) -> Option<ClusterView> {
        let shard = ShardId::SYSTEM;
        let applied = self
            .replicas
            .group(shard)?
            .state()
            .read(|state, _| system::view(state))?;
        applied
            .ok()?
            .filter(|applied| applied.version == known.version)?;
        let mut logged = None;
        let mut visit = |key: &[u8], value: &[u8]| {
            if key == keys::cluster_view() {
                logged = Some(codec::decode(value).map_err(ReadError::new)?);
            }
            Ok(())
        };
        read_to_last_entry(&*self.engine, shard, shard, &mut visit).ok()?;
        logged
    }
}
