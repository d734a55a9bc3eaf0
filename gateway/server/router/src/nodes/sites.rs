//! The site feed of one node: every site of the shards it leads, then every change. A feed that ends or is silent is
//! opened again after a pause; the connection stays open.

use futures_util::StreamExt as _;
use quorate_link::client::cause_of;
use quorate_proto::{ids::NodeId, internal::WatchSitesRequest};

use super::{
    Context,
    connection::Backoff,
    dial::{LinkError, NodeConnection},
};
use crate::limits;

/// Why a feed ended.
#[derive(Debug, thiserror::Error)]
enum FeedEnd {
    #[error("the stream of sites was refused or broken")]
    Broken(#[source] LinkError),
    #[error("the node ended the stream of sites")]
    Ended,
    #[error("the node was silent")]
    Silent,
}

/// Never returns; dropped with the connection.
pub(super) async fn follow(context: &Context, node: NodeId, connection: &dyn NodeConnection) -> ! {
    let mut backoff = Backoff::new();
    loop {
        let end = read(context, connection, &mut backoff).await;
        log_end(node, &end);
        backoff.pause(&context.env).await;
    }
}

// A function, because the error cannot be held across the pause.
fn log_end(node: NodeId, end: &FeedEnd) {
    let error = cause_of(end);
    tracing::debug!(node = node.get(), error, "lost the site feed of a node");
}

async fn read(
    context: &Context,
    connection: &dyn NodeConnection,
    backoff: &mut Backoff,
) -> FeedEnd {
    let request = WatchSitesRequest {
        cluster_id: context.cluster_id.clone(),
        stock_can_wait: !context.snapshot.is_public(),
    };
    let mut frames = match connection.watch_sites(request).await {
        Ok(frames) => frames,
        Err(error) => return FeedEnd::Broken(error),
    };
    loop {
        let next = frames.next();
        let received = context.env.timeout(limits::SITE_FEED_SILENCE_MAX, next);
        match received.await {
            Ok(Some(Ok(frame))) => {
                context.reach.set_served();
                context.snapshot.apply(&frame);
                backoff.reset();
                // More frames may have arrived already. A frame takes up to a few milliseconds.
                if !frame.sites.is_empty() {
                    tokio::task::yield_now().await;
                }
            }
            Ok(None) => return FeedEnd::Ended,
            Ok(Some(Err(error))) => return FeedEnd::Broken(error),
            Err(_) => return FeedEnd::Silent,
        }
    }
}
