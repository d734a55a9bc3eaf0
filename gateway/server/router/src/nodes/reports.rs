//! The stream of this gateway's reports to one node. No sale depends on it.

use std::convert::Infallible;

use futures_util::{StreamExt as _, future::pending};
use tokio::sync::oneshot;

use super::{Context, dial::NodeConnection};
use crate::limits;

/// Never returns; dropped with the connection.
pub(super) async fn send(context: &Context, connection: &dyn NodeConnection) -> Infallible {
    let Some(activity) = &context.activity else {
        return pending().await;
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
