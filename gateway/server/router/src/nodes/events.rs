//! Reads the cluster events of one node.

use futures_util::StreamExt as _;
use quorate_gateway_view::directory::{ClusterUpdate, Directory};
use quorate_proto::{
    cluster::ClusterView,
    ids::FoundingId,
    internal::{ClusterEvent, WatchRequest},
    shard_map::ShardMap,
};

use super::{
    Context,
    dial::{Incoming, LinkError, NodeConnection},
    founding::{self, Kinship},
};

/// The stream of a node's events.
pub(super) struct Events(Incoming<ClusterEvent>);

/// Why there are no more events.
#[derive(Debug, thiserror::Error)]
pub(super) enum EventsEnd {
    #[error("the stream of cluster events was refused or broken")]
    Broken(#[source] LinkError),
    #[error("the node ended the stream of cluster events")]
    Ended,
}

/// Events of one node that have not been applied yet.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) founding: Option<FoundingId>,
    pub(super) update: ClusterUpdate,
}

impl Events {
    pub(super) async fn open(
        context: &Context,
        connection: &dyn NodeConnection,
    ) -> Result<Events, EventsEnd> {
        let request = WatchRequest {
            cluster_id: context.cluster_id.clone(),
            reads_extended_programs: true,
        };
        let opened = connection.watch(request).await;
        opened.map(Events).map_err(EventsEnd::Broken)
    }

    /// Adds the next event to `report`.
    pub(super) async fn read_into(&mut self, report: &mut Report) -> Result<(), EventsEnd> {
        let event = self.0.next().await.ok_or(EventsEnd::Ended)?;
        let event = event.map_err(EventsEnd::Broken)?;
        let (update, error) = ClusterUpdate::read(&event);
        if let Some(error) = error {
            tracing::error!(%error, "a node sent an invalid cluster view; ignored");
        }
        report.founding = (event.founding != 0).then_some(FoundingId::new(event.founding));
        report.update.append(update);
        Ok(())
    }
}

impl Report {
    pub(super) fn view(&self) -> Option<&ClusterView> {
        self.update.view.as_ref().map(ShardMap::view)
    }

    /// Whether its node is of the founding of `own`.
    pub(super) fn kinship(&self, own: &ClusterView) -> Kinship {
        founding::kinship(own, self.founding, self.view())
    }

    /// Whether its node is of the founding that this gateway serves.
    pub(super) fn kinship_in(&self, directory: &Directory) -> Kinship {
        let own = directory.view();
        own.map_or(Kinship::Unproven, |own| self.kinship(own.view()))
    }
}
