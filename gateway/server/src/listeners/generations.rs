//! Sends the HTTP/2 clients of a gateway away while it stays unready.
//!
//! tonic sends GOAWAY to all connections of a server when that server stops. So the server is replaced by a new one, and finishes its
//! calls beside it. The listener stays open, because operators must reach a gateway that cannot sell.

use std::{pin::pin, sync::Arc};

use futures_util::{
    FutureExt as _, Stream, StreamExt as _, TryStreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream, FuturesUnordered},
};
use quorate_gateway_access::readiness::Readiness;
use tokio::sync::{mpsc, oneshot};

/// Serves until `shutdown`, and returns when all calls are finished. `start` makes a server from its connections and its signal to stop.
pub(super) async fn serve<'a, Connection: Send + 'static, E>(
    incoming: impl Stream<Item = Connection>,
    shutdown: impl Future<Output = ()>,
    readiness: &Arc<Readiness>,
    start: impl Fn(
        BoxStream<'static, Connection>,
        BoxFuture<'static, ()>,
    ) -> BoxFuture<'a, Result<(), E>>,
) -> Result<(), E> {
    let mut incoming = Box::pin(incoming.take_until(shutdown));
    let mut servers = FuturesUnordered::new();
    'listening: loop {
        let (queue, mut queued) = mpsc::channel(1);
        let (_stops_when_dropped, stopped) = oneshot::channel::<()>();
        let connections = stream::poll_fn(move |cx| queued.poll_recv(cx));
        servers.push(start(connections.boxed(), stopped.map(drop).boxed()));
        let mut forwarded = pin!(async {
            while let Ok(room) = queue.reserve().await
                && let Some(connection) = incoming.next().await
            {
                room.send(connection);
            }
        });
        let mut dismissal = pin!(readiness.clone().dismissal());
        loop {
            tokio::select! {
                biased;
                () = &mut forwarded => break 'listening,
                Some(served) = servers.next() => served?,
                () = &mut dismissal => break,
            }
        }
    }
    // This closes the listener.
    drop(incoming);
    servers.try_collect().await
}
