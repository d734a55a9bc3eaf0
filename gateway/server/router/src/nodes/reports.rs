//! The stream of this gateway's reports to one node. No sale depends on it.

use std::sync::Arc;

use futures_util::{StreamExt as _, future::pending, stream::BoxStream};
use quorate_proto::internal::GatewayReport;
use tokio::sync::oneshot;

use super::{Context, dial::NodeConnection};
use crate::limits;

/// What a gateway tells its nodes about itself.
pub trait Reporter: Send + Sync {
    /// Whether its calls keep waiting.
    fn is_behind(&self) -> bool;

    /// Whether it cannot sell because it lacks the cluster's pepper.
    fn lacks_pepper(&self) -> bool;

    /// The reports for one connection to a node.
    fn reports(self: Arc<Self>) -> BoxStream<'static, GatewayReport>;
}

/// Is dropped with the connection.
pub(super) async fn send(context: &Context, connection: &dyn NodeConnection) -> ! {
    let Some(activity) = &context.activity else {
        pending::<!>().await
    };
    loop {
        // The transport would go on sending after the call is dropped, and so keep the connection open.
        let (open, closed) = oneshot::channel::<()>();
        let reports = activity.clone().reports().take_until(closed).boxed();
        if let Err(error) = connection.report_activity(reports).await {
            tracing::debug!(%error, "a node takes no reports");
        }
        drop(open);
        context.env.sleep(limits::REPORT_REFUSED_PAUSE).await;
    }
}
